"""`protection.manageLocks`: Evenkeel's own locks on the VMs that the spec protects."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

import pytest

from controller.core import guard
from controller.core.later_steps import with_later_steps
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, SetLock
from controller.engine.converge import EndReason, converge
from controller.engine.execute.outcome import ExecutionContext
from controller.engine.execute.steps import execute
from controller.engine.pass_report import Verdict
from providers.base import LockChange, LockLevel
from providers.errors import Forbidden
from providers.managed_locks import managed_lock
from providers.middleware import Middleware
from tests.features.companions.companion_fleet import ARM_FIRST, RULE, CompanionFleet
from tests.harness.builders import NOW
from tests.harness.running_fleet import NEW, quick, vm

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.middleware import Change
    from tests.cli.command_line import Shell


NAME = "evenkeel-protection-web"


def protecting(*serials: int, manage: bool = True, **entry: Any) -> dict[str, Any]:
    """The block ``protection`` for these VMs."""
    found = [{"name": vm(one), "owner": "ana", "reason": "analysis", **entry} for one in serials]
    return {"instances": found, "manageLocks": manage}


def locks_of(fleet: CompanionFleet) -> list[tuple[str, str]]:
    """The VM and name of each lock in the region."""
    return sorted((one.scope.rpartition("/")[2], one.name) for one in fleet.region.world.locks())


@dataclass(eq=False)
class WithoutRole(Middleware):
    """Refuses changes of locks."""

    refused: int = 0

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        if isinstance(change.request, LockChange):
            self.refused += 1
            raise Forbidden("AuthorizationFailed", "no locks/write")
        return await call_next()


@ARM_FIRST
def test_lock_follows_the_protection(connect: Any) -> None:
    """A lock is created once, and removed when its time ends, its entry is removed, or the setting is switched off."""
    fleet = CompanionFleet(connect, protection=protecting(1, 2, 3))
    assert locks_of(fleet) == [(vm(one), NAME) for one in (1, 2, 3)]
    assert "held by ana" in " ".join(fleet.plan.notes)
    block = protecting(1, 2)
    block["instances"][0]["until"] = (fleet.region.clock.now + timedelta(minutes=9)).strftime(
        "%FT%TZ"
    )
    fleet.edit(protection=block)
    fleet.run(3)
    assert locks_of(fleet) == [(vm(1), NAME), (vm(2), NAME)]
    fleet.run(15)
    assert locks_of(fleet) == [(vm(2), NAME)]
    fleet.edit(protection=protecting(2, manage=False))
    fleet.converge()
    assert locks_of(fleet) == []
    assert [one.kind for one in fleet.requests] == ["unlock"] * 3


@pytest.mark.parametrize("crash_after", [1, 2])
def test_unlocked_vm_is_the_one_deleted(crash_after: int) -> None:
    """A scale-in deletes the VM that it names if the same edit ends its protection, also after a crash."""
    fleet = CompanionFleet(protection=protecting(2))
    fleet.edit(protection=protecting(), replicas=2, scaleIn={"remove": [vm(2)]})
    assert fleet.crash_after(crash_after, 5)
    fleet.converge()
    assert (fleet.kinds(vm(2)), fleet.names("delete")) == (["unlock", "delete"], [vm(2)])


def test_locks_of_people_stay() -> None:
    """Locks with a similar name, with copied notes, of another fleet, or edited by a person are kept, and keep their VMs."""
    fleet = CompanionFleet(replicas=4, protection=protecting(1, 2, 3, 4))
    own = [managed_lock(fleet.fleet.ref, vm(one)) for one in (1, 2, 3, 4)]
    fleet.region.add_lock(own[0].level, own[0].scope, f"{NAME}-2", notes=own[0].notes)
    fleet.region.add_lock(own[1].level, own[1].scope, NAME, notes=f"{own[1].notes} Keep. Ana")
    fleet.region.add_lock(LockLevel.READ_ONLY, own[2].scope, NAME, notes=own[2].notes)
    fleet.region.add_lock(own[3].level, own[3].scope, "ana", notes=own[3].notes)
    fleet.run(2)
    assert "someone has edited the lock" in " ".join(fleet.plan.notes)
    fleet.edit(protection=protecting(), replicas=1)
    fleet.run(5)
    assert locks_of(fleet) == [(vm(1), f"{NAME}-2"), (vm(2), NAME), (vm(3), NAME), (vm(4), "ana")]
    assert not fleet.sent("delete", "lock")


def test_missing_role_stops_only_the_lock() -> None:
    """Without the role, a rollout ends, the plan names the role, and the lock is created after the role was assigned."""
    fleet = CompanionFleet(update=quick())
    allowed, fleet.provider = fleet.provider, (denied := WithoutRole(fleet.provider))
    fleet.edit(NEW, protection=protecting(1))
    fleet.until(lambda: fleet.images[NEW] == 2 and len(fleet.vms) == 3)
    fleet.until(lambda: "lock-role.json" in str(fleet.plan.blocked))
    assert not fleet.last.converged
    assert denied.refused <= len(fleet.passes) / 2
    fleet.provider = allowed
    fleet.run(11)
    assert locks_of(fleet) == [(vm(1), NAME)]


def test_missing_role_does_not_end_the_command() -> None:
    """`--until-converged` completes a rollout although the lock is refused again and again while a new VM bakes."""
    fleet = CompanionFleet(update=quick(bake=30))
    fleet.edit(NEW, protection=protecting(1))
    verdicts: set[Verdict] = set()
    passes = converge(
        [fleet.fleet],
        WithoutRole(fleet.provider),
        fleet.region.clock,
        timeout_seconds=7200,
        on_pass=lambda report: verdicts.add(report.verdict),
        services=fleet.services,
    )
    assert (asyncio.run(passes).end, fleet.images[NEW]) == (EndReason.BLOCKED, 2)
    assert Verdict.FAILED not in verdicts


@ARM_FIRST
def test_two_processes_change_one_lock(connect: Any) -> None:
    """Two processes that have planned the same change of a lock both succeed."""
    fleet = CompanionFleet(connect)
    for block, left in ((protecting(1), [(vm(1), NAME)]), (None, [])):
        fleet.edit(protection=block)
        late = fleet.preview()
        fleet.one_pass()
        clock = fleet.region.clock
        work = ExecutionContext(fleet.fleet, late.observed, late.plan, fleet.provider, clock)
        outcomes = asyncio.run(execute(work, late.memory)).outcomes
        assert ([one.accepted for one in outcomes], locks_of(fleet)) == ([True], left)


def test_remaining_lock_keeps_its_vm() -> None:
    """A VM is not deleted while its lock stays, although a batch deletion would ignore the lock."""
    fleet = CompanionFleet(replicas=1, protection=protecting(1))
    fleet.provider = WithoutRole(fleet.provider)
    fleet.edit(protection=protecting(), replicas=0)
    fleet.run(20)
    assert not fleet.sent("delete")
    assert "Locked" in {one.reason for one in fleet.plan.blocked}


def test_deleted_fleet_leaves_no_lock() -> None:
    """A fleet that is deleted keeps its protected VM, and leaves nothing when the protection ends; the forecast says so."""
    end = (NOW + timedelta(hours=1)).strftime("%FT%TZ")
    fleet = CompanionFleet(protection=protecting(1, until=end))
    fleet.missing = 3
    fleet.edit(state="Absent", deletionPolicy="Delete")
    fleet.run(30)
    assert (list(fleet.vms), locks_of(fleet)) == ([vm(1)], [(vm(1), NAME)])
    last = fleet.preview()
    later = with_later_steps(fleet.fleet, last.observed, last.memory, last.plan).later
    assert [one.victims[0].instance for one in later if isinstance(one, Delete)] == [vm(1)]
    fleet.until(lambda: not fleet.vms)
    assert locks_of(fleet) == []


def test_nothing_changes_without_a_safe_view() -> None:
    """A suspended fleet and a list that lacks the VM remove no lock, and the lock of a VM that is gone is removed."""
    fleet = CompanionFleet(protection=protecting(1, 9))
    gone = managed_lock(fleet.fleet.ref, vm(9))
    fleet.region.add_lock(gone.level, gone.scope, gone.name, notes=gone.notes)
    fleet.run(2)
    fleet.edit(protection=None, suspend=True)
    fleet.run(2)
    assert len(locks_of(fleet)) == 2
    assert "az lock delete" in " ".join(fleet.plan.notes)
    fleet.edit(suspend=None)
    fleet.converge()
    assert locks_of(fleet) == []


def test_association_waits_for_the_lock() -> None:
    """The association of a locked VM with a rule is removed only after the lock, which would forbid that."""
    fleet = CompanionFleet(dataCollectionRules=[RULE], protection=protecting(1))
    fleet.edit(dataCollectionRules=None)
    fleet.run(15)
    assert list(fleet.associated().values()) == [vm(1)]
    assert not any(one.report.error_messages for one in fleet.passes)
    fleet.edit(protection=None)
    fleet.run(15)
    assert not fleet.associated()


@pytest.mark.parametrize(
    ("serial", "change", "words"),
    [
        (1, LockChange.REMOVE, "its protection has not ended"),
        (2, LockChange.REMOVE, "Evenkeel has not created"),
        (3, LockChange.ADD, "no managed VM that the spec wants locked"),
    ],
)
def test_guard_checks_locks(serial: int, change: LockChange, words: str) -> None:
    """The guard refuses to remove a lock that is wanted or another's, and to create one that is not wanted."""
    fleet = CompanionFleet(protection=protecting(1))
    fleet.lock(vm(2))
    seen = fleet.preview()
    plan = replace(seen.plan, steps=(SetLock(vm(serial), change, Reason.PROTECTION, "why"),))
    [violation] = guard.check(fleet.fleet, seen.observed, plan, seen.observed.observed_at)
    assert words in violation


@pytest.mark.slow
def test_plans_show_locks(shell: Shell) -> None:
    """Plans show the creation and the removal, also from a saved observation, and the audit trail has both with their reasons."""
    spec = shell.spec()
    plain = (shell.folder / spec).read_text()
    assert shell.run("reconcile", spec, "--until-converged").code == 0
    for text, verb, reason in (
        (f"{plain}  protection: {protecting(1)}\n", "lock", "Protection"),
        (plain, "unlock", "ProtectionEnded"),
    ):
        shell.write(spec, text)
        shown = shell.run("reconcile", spec, "--dry-run").out
        assert reason in shown
        assert "1 to change" in shown
        shell.write("seen.json", shell.run("observe", spec, "-o", "json").out)
        planned = shell.run("reconcile", spec, "--dry-run", "--observed", "seen.json", "-o", "json")
        assert f'"verb": "{verb}"' in planned.out
        assert shell.run("reconcile", spec, "--until-converged", "--audit", "trail").code == 0
        trail = (shell.folder / "trail").read_text().replace(": ", ":")
        assert f'"operation":"{verb}"' in trail
        assert f'"reason":"{reason}"' in trail
