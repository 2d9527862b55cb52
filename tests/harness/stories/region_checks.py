"""Checks of the true state of the region after each change, without lag."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from controller.core.model import tags
from controller.core.model.availability import CREATION_TIMEOUT
from controller.spec.values import DeletionPolicy, Fleet
from providers.base import Priority, ScaleSetRef
from providers.simulated.world import locks
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import InstanceRecord, OrphanRecord
from tests.harness.stories.story_setup import Environment

_HALF_AN_HOUR = 1800.0
_EVICTED = frozenset({Phase.START_FAILED, Phase.DEALLOCATING, Phase.DEALLOCATED})


@dataclass(frozen=True, slots=True)
class Before:
    """The VMs and orphaned resources before a change, by name."""

    members: dict[str, InstanceRecord]
    orphans: dict[str, OrphanRecord] = field(default_factory=dict)

    def active_members(self, ref: ScaleSetRef) -> set[str]:
        """Return the names of the managed VMs that were not being deleted."""
        return {name for name, one in self.members.items() if is_active_member(ref, one)}


class RegionChecks:
    """Checks every change of a story. ``violations`` are the rules that were broken."""

    def __init__(self, env: Environment) -> None:
        self._env = env
        self._before = Before({})
        self._used: dict[str, set[str]] = {}
        self.violations: list[str] = []

    def before_change(self, ref: ScaleSetRef) -> None:
        """Save the state before a change."""
        members = {one.name: one for one in self._env.records(ref)}
        self._before = Before(members, dict(self._env.region.world.orphans))
        self._used.setdefault(ref.id, set()).update(self._before.members)

    def after_change(self, call: str, ref: ScaleSetRef, names: Sequence[str]) -> None:
        """Check the state after a change."""
        fleet = self._env.fleets[ref.id.lower()]
        if ref.id.lower() in self._env.frozen:
            self._add(f"{call} was sent although the spec is {self._env.frozen[ref.id.lower()]}")
        now = {one.name: one for one in self._env.records(ref)}
        active = {name: one for name, one in now.items() if is_active_member(ref, one)}
        if call == "create" and names[0] in now:
            self._check_create(fleet, now[names[0]], active)
        if call == "delete":
            self._check_delete(fleet, ref, names, active)
        if call == "deleteGroup" or (call == "delete" and fleet.absent):
            self._check_fleet_deletion(fleet, call)
        if call == "sweep":
            self._check_orphan_deletion(fleet, names[0], now)

    def _check_create(
        self, fleet: Fleet, created: InstanceRecord, active: dict[str, InstanceRecord]
    ) -> None:
        name = created.name
        if name in self._before.members:
            return
        if name in self._used[fleet.ref.id]:
            self._add(f"{name} was created a second time")
        self._used[fleet.ref.id].add(name)
        # Failed creations and evicted VMs are replaced before they are deleted.
        counted = {one: record for one, record in active.items() if not _is_off(record)}
        wanted, there = _wanted(fleet, created), _peers(created, counted)
        if there > wanted:
            self._add(f"{there} VMs exist after the creation of {name}, but {wanted} are wanted")

    def _check_delete(
        self,
        fleet: Fleet,
        ref: ScaleSetRef,
        names: Sequence[str],
        active: dict[str, InstanceRecord],
    ) -> None:
        if not names:
            self._add("a deletion contained no names")
        gone = self._before.active_members(ref) - set(active)
        for name in sorted(gone):
            record = self._before.members[name]
            wanted, left = _wanted(fleet, record), _peers(record, active)
            if not is_failed(record, self._env.region.clock.elapsed) and left < wanted:
                self._add(
                    f"{left} VMs are left after the deletion of {name}, but {wanted} are wanted"
                )
        self._check_running(fleet, gone, active)
        held = self._env.region.world.locks()
        for name in sorted(set(names) & set(self._before.members)):
            record = self._before.members[name]
            if not tags.is_owned(ref, record.tags):
                self._add(f"{name} was deleted and is not managed by us")
            if name in gone and locks.is_delete_locked(held, record.id):
                self._add(f"{name} was deleted under a lock")
            if name in gone and self._is_held(fleet, record):
                self._add(f"{name} was deleted during a hold")

    def _check_fleet_deletion(self, fleet: Fleet, call: str) -> None:
        """A fleet is deleted only after its spec has said so for the whole hold time."""
        stood = self._env.region.clock.elapsed - self._env.spec_changed_at[fleet.ref.id.lower()]
        if not _ends(fleet):
            self._add(f"{call} was sent although the spec keeps the fleet")
        elif stood < 60 * fleet.deletion_hold_minutes:
            self._add(f"{call} was sent {stood:.0f} s after the spec was changed")
        if call == "deleteGroup" and self._before.members:
            self._add(f"{call} was sent with {len(self._before.members)} VMs in the scale set")

    def _check_orphan_deletion(
        self, fleet: Fleet, orphan_id: str, now: dict[str, InstanceRecord]
    ) -> None:
        """A resource is deleted only if its managed VM was deleted, after half an hour, and without a hold or lock."""
        world = self._env.region.world
        left = self._before.orphans.get(orphan_id.lower())
        if left is None or orphan_id.lower() in world.orphans:
            return
        name = orphan_id.rpartition("/")[2]
        if left.instance_id.rpartition("/")[2] in now:
            self._add(f"{name} was deleted although its VM exists")
        if left.instance_id.rpartition("/")[2] not in self._used[fleet.ref.id]:
            self._add(f"{name} was deleted although its VM was not managed by us")
        if world.clock.elapsed - left.since < _HALF_AN_HOUR:
            self._add(f"{name} was deleted too early")
        if tags.HOLD in left.tags:
            self._add(f"{name} was deleted during a hold")
        if locks.is_delete_locked(world.locks(), left.id):
            self._add(f"{name} was deleted under a lock")

    def _check_running(
        self, fleet: Fleet, gone: set[str], active: dict[str, InstanceRecord]
    ) -> None:
        """No running VM is deleted while its replacements are missing in the lists."""
        now = self._env.region.clock.elapsed
        lost = [
            one for one in map(self._before.members.get, sorted(gone)) if one and _is_running(one)
        ]
        for record in lost:
            peers = [one for one in active.values() if _pool(one) == _pool(record)]
            running = sum(_is_running(one) for one in peers)
            unseen = any(not _is_running(one) and one.listed_from > now for one in peers)
            if unseen and running < _wanted(fleet, record):
                self._add(
                    f"{running} VMs run after the deletion of {record.name}, while others are still being created"
                )

    def _is_held(self, fleet: Fleet, record: InstanceRecord) -> bool:
        hold = tags.parse_hold(record.tags.get(tags.HOLD)) or fleet.holds.get(record.name)
        now = self._env.region.clock.now
        return hold is not None and (hold.until is None or hold.until > now)

    def _add(self, sentence: str) -> None:
        self.violations.append(f"{self._env.seconds:+.0f} s: {sentence}")


def _is_running(record: InstanceRecord) -> bool:
    return record.life.phase is Phase.RUNNING


def _pool(record: InstanceRecord) -> str:
    return record.tags.get(tags.POOL, "")


def _ends(fleet: Fleet) -> bool:
    return fleet.absent and fleet.deletion_policy is DeletionPolicy.DELETE


def _wanted(fleet: Fleet, record: InstanceRecord) -> int:
    """Return the desired replicas of the VM's pool; 0 if the fleet is to be deleted."""
    if _ends(fleet):
        return 0
    return sum(pool.replicas for pool in fleet.pools if pool.name == _pool(record))


def _peers(record: InstanceRecord, active: dict[str, InstanceRecord]) -> int:
    """Count the VMs in the pool of a VM."""
    return sum(_pool(one) == _pool(record) for one in active.values())


def is_active_member(ref: ScaleSetRef, record: InstanceRecord) -> bool:
    """Whether a VM is managed and not being deleted."""
    return tags.is_owned(ref, record.tags) and record.life.phase is not Phase.DELETING


def is_failed(record: InstanceRecord, now: float) -> bool:
    """Whether a VM failed during its creation, hangs or was evicted. Such VMs are always deleted."""
    hangs = now - record.created_at > CREATION_TIMEOUT.total_seconds()
    return _is_off(record) or (record.life.phase is Phase.CREATING and hangs)


def _is_off(record: InstanceRecord) -> bool:
    """Whether a VM failed during its creation or was evicted."""
    phase = record.life.phase
    return phase is Phase.CREATE_FAILED or (record.priority is Priority.SPOT and phase in _EVICTED)
