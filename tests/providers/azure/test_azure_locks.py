"""Locks at every scope, set at every moment of a scale-in, through the Azure provider.

A pass that deletes VMs reads the locks three times: with the instance list, for the selected VMs, and
immediately before the request.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from datetime import datetime
from itertools import product
from statistics import median
from time import perf_counter
from typing import NamedTuple

import pytest

from controller.engine.pass_report import PassReport
from controller.engine.reconciler import run_pass
from controller.spec.values import DeletionMode
from providers.base import LockLevel
from providers.errors import Locked
from providers.simulated.region import SimulatedRegion
from tests.engine.reconcile_setup import converged_copy, web
from tests.harness.builders import REF
from tests.harness.crash import live_members
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import Reply, SentRequest, an_error

pytestmark = pytest.mark.slow

NETWORK = f"{REF.resource_group_id}/providers/Microsoft.Network"
DISKS = f"{REF.resource_group_id}/providers/Microsoft.Compute/disks"
SUBSCRIPTION = f"/subscriptions/{REF.subscription}"
ELSEWHERE = f"/subscriptions/{REF.subscription}/resourceGroups/data-rg"
DISK = "Microsoft.Compute/disks/moved"
A_LOCK_ELSEWHERE = {
    "id": f"{ELSEWHERE}/providers/{DISK}/providers/Microsoft.Authorization/locks/keep",
    "properties": {"level": "CanNotDelete"},
}
VICTIM = "{victim}"
LOCK_READS = 3
"""How often a pass that deletes VMs reads the locks."""


class Scope(NamedTuple):
    """The scope of a lock, its description in reports, and whether it covers every VM."""

    id: str
    description: str
    covers_all: bool


SCOPES = {
    "subscription": Scope(SUBSCRIPTION, "on the subscription", covers_all=True),
    "group": Scope(REF.resource_group_id, "on the resource group web-rg", covers_all=True),
    "set": Scope(REF.id, "on the scale set", covers_all=True),
    "vm": Scope(REF.instance_id(VICTIM), "on the VM", covers_all=False),
    "nic": Scope(f"{NETWORK}/networkInterfaces/{VICTIM}-nic", "on its NIC", covers_all=False),
    "disk": Scope(f"{DISKS}/{VICTIM}_OsDisk", "on its disk", covers_all=False),
}
LEVELS = tuple(LockLevel)
LOCKS = tuple(product(SCOPES, LEVELS))
AFTER_PLAN, AFTER_LAST_READ = LOCK_READS - 1, LOCK_READS
"""Number of lock reads before a late lock is set: before and after the last read."""


class ScaleIn:
    """A fleet of six running VMs whose spec now asks for three."""

    def __init__(self, mode: DeletionMode = DeletionMode.BATCH) -> None:
        self.region: SimulatedRegion = converged_copy(6).region
        self.cloud = EmulatedCloud(self.region)
        self.fleet = web(3, deletion=mode)
        self.lock_reads = 0
        self.delays: list[tuple[float, float]] = []
        self._pending_lock: tuple[LockLevel, str, int] | None = None
        self._last_read: tuple[float, datetime] = (0.0, self.region.clock.now)
        self._answer = self.cloud.transport.answer
        self.cloud.transport.answer = self._observe_request

    def lock(self, level: LockLevel, scope: str, lock_after: int = 0) -> None:
        """Set a lock now, or after this number of lock reads."""
        self._pending_lock = (level, scope, lock_after)
        self._lock_when_due()

    def reconcile(self) -> PassReport:
        """Make one pass over the fleet."""
        return asyncio.run(run_pass(self.fleet, self.cloud.provider, self.region.clock))

    def victims(self) -> tuple[str, ...]:
        """Return the VMs that a pass would delete now."""
        dry_run = run_pass(self.fleet, self.cloud.provider, self.region.clock, dry_run=True)
        plan = asyncio.run(dry_run).plan
        assert plan is not None
        self.lock_reads = 0
        self.cloud.transport.sent.clear()
        return plan.victims

    def scope_id(self, scope: Scope, victim: str) -> str:
        """Return the ARM id of this scope for one VM."""
        if "disks" not in scope.id:
            return scope.id.replace(VICTIM, victim)
        record = self.region.world.vms.member(REF, victim)
        assert record is not None
        return next(part.id for part in record.resources if "/disks/" in part.id)

    @property
    def requested_deletions(self) -> set[str]:
        """VMs that ARM was asked to delete."""
        named: set[str] = set()
        for sent in self.cloud.transport.sent:
            if sent.method == "POST" and sent.path.endswith("/delete"):
                named |= set(sent.body["instanceIds"])
            elif sent.method == "DELETE":
                named.add(sent.path.rpartition("/")[2])
        return named

    def _observe_request(self, sent: SentRequest) -> Reply | Exception:
        if sent.method in {"POST", "DELETE"}:
            process, region = self._last_read
            passed = (self.region.clock.now - region).total_seconds()
            self.delays.append((perf_counter() - process, passed))
        reply = self._answer(sent)
        if sent.path.endswith("/locks"):
            self.lock_reads += 1
            self._last_read = (perf_counter(), self.region.clock.now)
            self._lock_when_due()
        return reply

    def _lock_when_due(self) -> None:
        if self._pending_lock is not None and self._pending_lock[2] == self.lock_reads:
            level, scope, _ = self._pending_lock
            self.region.add_lock(level, scope)


def pass_with_lock(
    name: str, level: LockLevel, lock_after: int, mode: DeletionMode = DeletionMode.BATCH
) -> tuple[ScaleIn, PassReport, str]:
    """Make a pass during which a lock is set that covers the first selected VM. Also return that VM."""
    scale_in = ScaleIn(mode)
    victim = scale_in.victims()[0]
    scale_in.lock(level, scale_in.scope_id(SCOPES[name], victim), lock_after)
    return scale_in, scale_in.reconcile(), victim


def lock_messages(report: PassReport) -> str:
    """Return everything that a report says about locks."""
    assert report.plan is not None
    blocked = [step.detail for step in report.plan.blocked]
    return "\n".join([*blocked, *(outcome.sentence for outcome in report.outcomes)])


@pytest.mark.parametrize(
    ("mode", "reads"),
    [(DeletionMode.BATCH, LOCK_READS), (DeletionMode.SINGLE, LOCK_READS + 2)],
)
def test_locks_are_read_before_deleting(mode: DeletionMode, reads: int) -> None:
    """Locks are read with the list, for the selected VMs, and before each request."""
    scale_in = ScaleIn(mode)
    scale_in.reconcile()
    assert scale_in.lock_reads == reads
    assert len(scale_in.requested_deletions) == 3


@pytest.mark.parametrize("mode", DeletionMode)
@pytest.mark.parametrize(("name", "level"), LOCKS)
def test_lock_before_planning(name: str, level: LockLevel, mode: DeletionMode) -> None:
    """VMs with a lock are never part of a deletion, and the plan names the lock's scope."""
    scale_in, report, victim = pass_with_lock(name, level, 0, mode)
    scope = SCOPES[name]
    assert victim not in scale_in.requested_deletions
    assert len(scale_in.requested_deletions) == (0 if scope.covers_all else 3)
    if scope.covers_all:
        assert f"{level.value} lock {scope.description}" in lock_messages(report)


@pytest.mark.parametrize(
    ("answer", "reported"),
    [
        (Reply(200, {"value": [A_LOCK_ELSEWHERE]}), True),
        (an_error(403, "AuthorizationFailed", "no role"), True),
        (Reply(200, {"value": []}), False),
    ],
)
def test_locks_of_another_resource_group(answer: Reply, reported: bool) -> None:
    """If a disk is in another group, the locks there are read too: a VM with a locked disk is not deleted by half."""
    scale_in = ScaleIn()
    victim = scale_in.victims()[0]
    disk = scale_in.scope_id(SCOPES["disk"], victim)
    answer_here = scale_in.cloud.transport.answer

    def with_disk_elsewhere(sent: SentRequest) -> Reply | Exception:
        if sent.path.lower().startswith(ELSEWHERE.lower()):
            return answer
        reply = answer_here(sent)
        if not isinstance(reply, Reply):
            return reply
        moved = reply.content.decode().replace(disk, f"{ELSEWHERE}/providers/{DISK}")
        return replace(reply, body=moved.encode())

    scale_in.cloud.transport.answer = with_disk_elsewhere
    scale_in.reconcile()
    assert (victim not in scale_in.requested_deletions) is reported
    assert len(scale_in.requested_deletions) == 3


@pytest.mark.slow
@pytest.mark.parametrize("mode", DeletionMode)
@pytest.mark.parametrize(("name", "level"), LOCKS)
def test_lock_after_planning(name: str, level: LockLevel, mode: DeletionMode) -> None:
    """A lock that is set after planning still prevents the deletion and is reported with its scope."""
    scale_in, report, victim = pass_with_lock(name, level, AFTER_PLAN, mode)
    scope = SCOPES[name]
    assert victim not in scale_in.requested_deletions
    assert len(scale_in.requested_deletions) == (0 if scope.covers_all else 2)
    assert f"{level.value} lock {scope.description}" in lock_messages(report)


@pytest.mark.parametrize(
    ("name", "level", "refused"),
    [
        (name, level, level is LockLevel.READ_ONLY and SCOPES[name].covers_all)
        for name, level in LOCKS
    ],
)
def test_lock_during_a_batch(name: str, level: LockLevel, refused: bool) -> None:
    """Of the locks set during a batch deletion, only ReadOnly on the scale set or above prevents it.

    ARM does not apply CanNotDelete to a POST, so this short interval remains.
    """
    scale_in, report, victim = pass_with_lock(name, level, AFTER_LAST_READ)
    assert victim in scale_in.requested_deletions
    assert (victim in live_members(scale_in.region, REF)) is refused
    if refused:
        assert SCOPES[name].id in lock_messages(report)


@pytest.mark.slow
@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize(
    ("name", "refused", "kept"),
    [
        ("subscription", 1, 2),
        ("group", 1, 2),
        ("set", 0, 2),
        ("vm", 1, 0),
        ("nic", 0, 0),
        ("disk", 0, 0),
    ],
)
def test_lock_during_single_deletions(name: str, level: LockLevel, refused: int, kept: int) -> None:
    """A lock set just before the first of three DELETEs: ARM refuses this one, the provider the others.

    In ARM, a VM is not below its scale set, NIC or disk, so locks on those do not prevent its DELETE.
    """
    scale_in, report, victim = pass_with_lock(name, level, AFTER_LAST_READ, DeletionMode.SINGLE)
    errors = [one.error for one in report.outcomes if isinstance(one.error, Locked)]
    assert len(errors) == refused
    assert len(scale_in.requested_deletions) == 3 - kept
    assert len(live_members(scale_in.region, REF)) == 3 + refused + kept
    scope = scale_in.scope_id(SCOPES[name], victim)
    assert all(scope in str(error) for error in errors)


def test_unreadable_locks_stop_deletions() -> None:
    """While locks cannot be read, nothing is deleted."""
    scale_in = ScaleIn()
    scale_in.victims()

    answer = scale_in.cloud.transport.answer
    scale_in.cloud.transport.answer = lambda sent: (
        an_error(403, "AuthorizationFailed") if sent.path.endswith("/locks") else answer(sent)
    )
    scale_in.reconcile()
    assert scale_in.requested_deletions == set()


@pytest.mark.parametrize("mode", DeletionMode)
def test_deletion_follows_the_lock_read_immediately(mode: DeletionMode) -> None:
    """The first deletion is sent immediately after the last read of the locks."""
    gaps = []
    for _ in range(5):
        scale_in = ScaleIn(mode)
        scale_in.reconcile()
        gaps.append(scale_in.delays[0])
    local, simulated = zip(*gaps, strict=True)
    print(f"{mode.value}: {median(local) * 1000:.1f} ms, at most {max(local) * 1000:.1f} ms")
    assert max(simulated) == 0
    assert max(local) < 1
