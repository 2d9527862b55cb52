"""A quorum with an ``admit`` hook: a VM counts as a voter when the hook says so."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model import tags
from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.engine.reconciler import run_pass
from controller.spec.values import Action
from providers.base import (
    OrphanQuery,
    PowerOperation,
    PowerState,
    ScaleSetRef,
    ScaleSetSnapshot,
    SingleDelete,
)
from providers.middleware import Middleware
from providers.simulated.world.scenario import BadTemplate
from tests.harness.running_fleet import DISRUPTIVE, NEW, OLD, RunningFleet, quick, vm
from tests.harness.slot_fleet import SlotFleet, with_disks

pytestmark = pytest.mark.slow


class Voters:
    """The hook: a VM votes unless it is ``out``."""

    def __init__(self) -> None:
        self.out: set[str] = set()

    def __call__(self, call: HookCall) -> HookResult:
        is_out = call.phase is HookPhase.ADMIT and call.member in self.out
        return HookResult.PENDING if is_out else HookResult.DONE


def group(kind: type[RunningFleet] = RunningFleet, **spec: Any) -> tuple[Any, Voters]:
    """A converged fleet of voters that are no longer new."""
    voters = Voters()
    web = kind({"etcd": voters}, **{"quorum": {"admit": "etcd"}, "update": quick(0), **spec})
    web.skip(30)
    return web, voters


def test_new_voter_must_be_admitted() -> None:
    """L29: the old voter stays until the hook has admitted the new one, although that serves."""
    web, voters = group(update=quick(0, progressDeadlineMinutes=60))
    voters.out = {vm(4)}
    web.edit(NEW)
    web.run(20)
    assert (vm(4) in web.serving, web.sent("delete"), len(web.sent("create"))) == (True, [], 1)
    assert f"{vm(4)} is not admitted: hook etcd is not done" in web.said
    voters.out = set()
    web.converge()
    assert (web.images, web.tags[tags.ADMITTED]) == ({NEW: 3}, "4 5 6")


@pytest.mark.parametrize("how", ["unhealthy", "denied"])
@pytest.mark.parametrize("action", [Action.REPLACE, Action.RESTART])
def test_no_second_voter_is_taken(how: str, action: Action) -> None:
    """L29: if one of three is unhealthy or does not vote, no other is deleted or restarted."""
    web, voters = group(update=quick(0, maxSurge=0, maxUnavailable=2))
    web.ask(vm(2), action=action)
    web.one_pass()
    voters.out = {vm(1)}
    if how == "unhealthy":
        web.region.make_unhealthy(vm(1))
    web.run(30)
    assert (web.sent(*DISRUPTIVE), web.tags[tags.ADMITTED]) == ([], "2 3")


def test_three_voters_with_slots() -> None:
    """L29, Story 29: three voters with ``identity`` are replaced one at a time, each after the last one was admitted."""
    web, voters = group(SlotFleet, update={})
    voters.out = {vm(4), vm(5), vm(6)}
    web.edit(template=with_disks(NEW))
    for number in (1, 2, 3):
        web.until(lambda number=number: vm(3 + number) in web.serving)
        web.run(10)
        assert len(web.sent("delete")) == number
        voters.out.remove(vm(3 + number))
    web.converge()
    assert web.images == {NEW: 3}


def test_voter_never_admitted_is_rolled_back() -> None:
    """New VMs that serve but are never admitted have failed, and no old voter is deleted for them."""
    web, voters = group()
    voters.out = {vm(serial) for serial in range(4, 10)}
    web.edit(NEW)
    web.settle("RolledBack")
    assert (web.images, set(web.vms)) == ({OLD: 3}, {vm(1), vm(2), vm(3)})


def test_broken_hook_causes_no_rollback() -> None:
    """While the hook fails for all VMs, the rollout waits and no new VM counts as failed."""
    web, voters = group(SlotFleet)
    web.edit(template=with_disks(NEW))
    web.until(lambda: "5" in web.tags[tags.ADMITTED])
    web.hooks.scripts["etcd"] = HookResult.FAILED
    web.run(30)
    assert (web.rollout.failed, len(web.sent("delete"))) == (0, 2)
    web.hooks.scripts["etcd"] = voters
    web.converge()
    assert (web.images, len(web.sent("delete"))) == ({NEW: 3}, 3)


def test_voters_join_one_at_a_time() -> None:
    """A working group grows by one voter at a time, and one that has lost its majority gets all missing VMs at once."""
    web, voters = group(update=quick(0, progressDeadlineMinutes=60))
    voters.out = {vm(4)}
    web.edit(replicas=5)
    web.run(10)
    assert (web.names("create"), web.waits, web.stalled) == ([vm(4)], {"NotAdmitted"}, None)
    voters.out = set()
    web.converge()
    voters.out = {vm(serial) for serial in range(1, 10)}
    for serial in (1, 2, 3):
        web.by_hand(vm(serial), SingleDelete())
    web.run(5)
    assert len(web.vms) == 5


class _ListShowsStarting(Middleware):
    """Lists are behind: only a read by name shows that a VM runs."""

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        found = await super().observe(ref, names, leftovers)
        starting = (replace(one, power_state=PowerState.STARTING) for one in found.instances)
        return found if names else replace(found, instances=tuple(starting))


def test_late_seen_voter_is_asked() -> None:
    """If the last voter is seen running only just before its deletion, the hook is asked in that pass, and the guard accepts it."""
    web, _ = group(replicas=1, drain={"timeoutMinutes": 30, "hooks": ["node"]})
    web.hooks.scripts["node"] = HookResult.PENDING
    web.edit(replicas=0)
    web.run(5)
    web.provider = _ListShowsStarting(web.provider)
    web.hooks.scripts["node"] = HookResult.DONE
    web.run(1)
    assert web.names("delete") == [vm(1)]


def test_only_present_answers_count() -> None:
    """A process that calls no hooks takes no voter away, although the scale set records all as admitted."""
    web, _ = group(replicas=5)
    web.edit(replicas=3)
    report = asyncio.run(run_pass(web.fleet, web.provider, web.region.clock))
    assert web.sent("delete") == []
    assert "hook etcd has not confirmed the others in this pass" in report.violations[0]
    web.converge()
    assert len(web.vms) == 3


def test_quiet_time_is_not_repeated() -> None:
    """``quietSeconds`` delays a new voter, and a new process does not take the admission of the others back."""
    web, _ = group()
    web.hooks.quiet_seconds = 240
    web.new_process()
    web.edit(replicas=4)
    web.until(lambda: vm(4) in web.serving)
    web.run(2)
    assert web.tags[tags.ADMITTED] == "1 2 3"
    web.converge()
    web.edit(quorum={})
    web.converge()
    assert tags.ADMITTED not in web.tags


@pytest.mark.parametrize("stopped", [[vm(1)], [vm(1), vm(2), vm(3)]], ids=["drained", "all"])
def test_quiet_time_begins_after_a_stop(stopped: list[str]) -> None:
    """Answers from before a voter was off do not count towards its ``quietSeconds``."""
    web, _ = group(update=quick(0, maxUnavailable=1))
    web.hooks.quiet_seconds = 240
    web.ask(vm(1), action=Action.DRAIN)
    web.run(10)
    for name in stopped:
        web.by_hand(name, PowerOperation.DEALLOCATE)
    web.run(3)
    for name in stopped:
        web.by_hand(name, PowerOperation.START)
    started = web.minute
    web.skip(2)
    web.until(lambda: "1" in web.tags.get(tags.ADMITTED, "").split())
    assert web.minute - started >= 2 + 4


def test_one_hook_drains_and_admits() -> None:
    """A hook that is named for both gets each phase, and the rollout ends."""
    web, _ = group(SlotFleet, drain={"hooks": ["etcd"], "timeoutMinutes": 5})
    web.edit(template=with_disks(NEW))
    web.converge()
    calls = {(one.call.phase, one.call.slot) for one in web.hooks.called}
    assert calls == {(phase, slot) for phase in ("Admit", "Drain") for slot in "123"}


def test_guard_counts_admitted_voters() -> None:
    """L29: the guard rejects a plan that leaves no majority of recorded voters, or replaces two at once."""
    web, voters = group(replicas=5)
    voters.out = {vm(1), vm(2)}
    web.run(2)
    observed = web.preview().observed

    def complaints(*names: str) -> str:
        step = Delete(Reason.ASKED, tuple(Victim(name, "") for name in names), inferred=False)
        wrong = replace(web.plan, steps=(step,))
        return "\n".join(guard.check(web.fleet, observed, wrong, observed.observed_at))

    assert "voters" not in complaints(vm(1))
    assert "only 2 admitted voters would be left; a majority is 3" in complaints(vm(3))
    assert "would be changed at the same time" in complaints(vm(3), vm(4))


@pytest.mark.parametrize("answer", [HookResult.UNDEFINED, HookResult.FAILED])
def test_silent_hook_stalls_the_fleet(answer: HookResult) -> None:
    """Without an admitted majority nothing continues, so the fleet is stalled after the deadline, or at once if the hook is not defined."""
    web, voters = group()
    web.hooks.scripts["etcd"] = answer
    web.edit(NEW)
    start = web.minute
    web.until(lambda: web.stalled, 15)
    assert (web.stalled, web.minute - start > 5) == ("NotAdmitted", answer is HookResult.FAILED)
    assert "check the hook and the database" in web.said
    web.hooks.scripts["etcd"] = voters
    web.converge()


def test_coming_voter_ends_the_stall() -> None:
    """A group without an admitted majority is not stalled while a VM is created that may bring it back."""
    web, voters = group(replicas=2)
    voters.out = {vm(2)}
    web.until(lambda: web.stalled == "NotAdmitted", 15)
    web.edit(replicas=3)
    web.until(lambda: web.sent("create"), 5)
    assert web.stalled is None
    web.until(lambda: web.tags[tags.ADMITTED] == "1 3", 10)


@pytest.mark.parametrize("bake", [20, 120])
def test_next_step_may_bring_the_majority(bake: int) -> None:
    """A group whose outdated voters are no longer admitted is stalled only if the next step of its rollout is not soon."""
    web, voters = group(update=quick(bake))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    voters.out = web.vms.keys() - {vm(4)}
    web.run(12)
    assert web.stalled == ("NotAdmitted" if bake > 30 else None)


def test_trial_may_bring_the_majority() -> None:
    """The hook is not blamed while the only voter has a bad image, which its rollout is about to take back."""
    web, voters = group(replicas=1)
    web.region.add(BadTemplate(image=NEW))
    voters.out = {vm(2), vm(3)}
    web.edit(NEW)
    web.by_hand(vm(1), SingleDelete())
    stalls = set()
    for _ in range(25):
        web.run(1)
        stalls.add(web.stalled)
    assert stalls == {None, "RolledBack"}
