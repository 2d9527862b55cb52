"""Which VMs of a fleet must not be deleted, and why.

A VM is protected by Azure locks on it or above it, by holds, by its protection policy, by a suspension of
deletions, and while its creation may still be in progress. If the locks could not be read, no VM may be deleted.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.tags import HOLD, parse_hold
from controller.core.protection import suspension
from controller.core.protection.locks import MemberLocks, describe_scope, scale_set_deletion_lock
from controller.core.stateful.names import disk_named, nic_slot
from controller.spec.values import Process
from providers.managed_locks import locked_instance

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.core.model.serials import OpenSerials
    from controller.spec.values import Fleet, Hold
    from providers.base import Lock, ScaleSetRef


@dataclass(frozen=True, slots=True)
class DeletionBlocker:
    """Why one VM must not be deleted. ``until`` is when the reason ends on its own; None if that is unknown."""

    reason: Prevented
    detail: str
    until: datetime | None = None


_OWN_LOCK = DeletionBlocker(
    Prevented.LOCKED, "CanNotDelete lock on the VM, left from a protection that has ended"
)


@dataclass(frozen=True, slots=True)
class DeletionBlockers:
    """The blocker of each VM that must not be deleted, by VM name."""

    by_name: Mapping[str, DeletionBlocker]

    def may_delete(self, name: str) -> bool:
        """Whether the VM may be deleted."""
        return name not in self.by_name

    def with_adopted(self, members: Iterable[Member]) -> DeletionBlockers:
        """Add VMs that the fleet adopts in this pass. They are not deleted in the same pass."""
        adopted = DeletionBlocker(Prevented.NOT_OURS, "it is being adopted in this pass")
        return DeletionBlockers({**self.by_name, **{member.name: adopted for member in members}})


def find_deletion_blockers(
    fleet: Fleet,
    observed: Observed,
    serials: OpenSerials,
    now: datetime,
    being_unlocked: frozenset[str] = frozenset(),
) -> DeletionBlockers:
    """Check each VM of the fleet. If several reasons apply, the first of the list below is reported.

    Evenkeel's own locks on the VMs in ``being_unlocked`` do not count.
    """
    found: dict[str, DeletionBlocker] = {}
    own = {
        lock: name for lock in observed.locks or () if (name := locked_instance(fleet.ref, lock))
    }
    member_locks = MemberLocks(fleet.ref, (one for one in observed.locks or () if one not in own))
    with_own_lock = {name.lower() for name in own.values()} - being_unlocked
    by_spec = {name.lower(): hold for name, hold in fleet.holds.items()}
    on_all = scale_set_hold(observed)
    suspended = _suspended(fleet, now)
    members: Iterable[Member] = observed.managed
    is_unlocked = observed.locks is not None and not observed.locks
    if is_unlocked and serials.can_close and not (by_spec or on_all or suspended or fleet.identity):
        # The usual case: only the VMs themselves can have a reason.
        members = [one for one in members if one.hold or one.instance.protected]
    for member in members:
        blocker = (
            _unreadable(observed)
            or _locked(fleet.ref, member_locks.lock_of(member))
            or _held((member.hold, by_spec.get(member.name.lower()), on_all), now)
            or (_OWN_LOCK if member.name.lower() in with_own_lock else None)
            or _protected(member)
            or (_with_part_of_slot(fleet.ref, member) if fleet.identity else None)
            or suspended
            or _with_open_serial(member, serials)
        )
        if blocker:
            found[member.name] = blocker
    return DeletionBlockers(found)


def scale_set_hold(observed: Observed) -> Hold | None:
    """The hold in the tags of the scale set, which applies to all its VMs."""
    return parse_hold(observed.scale_set.tags.get(HOLD)) if observed.scale_set else None


def hold_of(
    fleet: Fleet, observed: Observed, member: Member, now: datetime
) -> DeletionBlocker | None:
    """The hold that applies to a VM, from its tags, those of the scale set, or the spec."""
    by_spec = (hold for name, hold in fleet.holds.items() if name.lower() == member.name.lower())
    return _held((member.hold, *by_spec, scale_set_hold(observed)), now)


def scale_set_blocker(ref: ScaleSetRef, observed: Observed, now: datetime) -> Blocked | None:
    """Why the scale set must not be deleted: a lock, a hold, or locks that could not be read. None if it may be."""
    if observed.locks is None:
        detail = "the scale set is kept because the locks could not be read"
        return Blocked(Prevented.LOCKS_UNREADABLE, detail)
    lock = scale_set_deletion_lock(ref, observed.locks)
    if lock is None:
        held = _held((scale_set_hold(observed),), now)
        return (
            Blocked(held.reason, f"the scale set is {held.detail}", until=held.until)
            if held
            else None
        )
    where = describe_scope(ref, lock.scope)
    return Blocked(Prevented.LOCKED, f"{lock.level} lock {where} forbids deleting the scale set")


def _unreadable(observed: Observed) -> DeletionBlocker | None:
    if observed.locks is None:
        words = "the locks could not be read, so no VM is deleted"
        return DeletionBlocker(Prevented.LOCKS_UNREADABLE, words)
    return None


def _locked(ref: ScaleSetRef, lock: Lock | None) -> DeletionBlocker | None:
    if lock is None:
        return None
    if not lock.is_known:
        words = f"the locks {describe_scope(ref, lock.scope)} could not be read, and it has a disk or NIC there"
        return DeletionBlocker(Prevented.LOCKS_UNREADABLE, words)
    return DeletionBlocker(Prevented.LOCKED, f"{lock.level} lock {describe_scope(ref, lock.scope)}")


def _held(holds: Iterable[Hold | None], now: datetime) -> DeletionBlocker | None:
    """The hold that ends last, from ``evenkeel-hold`` or the spec."""
    active = [hold for hold in holds if hold and (hold.until is None or hold.until > now)]
    if not active:
        return None
    hold = max(active, key=lambda one: (one.until is None, one.until or now))
    words = f"held by {hold.owner}" + (f": {hold.reason}" if hold.reason else "")
    return DeletionBlocker(Prevented.HELD, words, hold.until)


def _protected(member: Member) -> DeletionBlocker | None:
    if member.instance.protected:
        return DeletionBlocker(Prevented.PROTECTED, "its protection policy forbids scale-in")
    return None


def _with_part_of_slot(ref: ScaleSetRef, member: Member) -> DeletionBlocker | None:
    for one in member.instance.owned_resources:
        if disk_named(ref, one) or nic_slot(ref, one):
            kind = "NIC" if nic_slot(ref, one) else "disk"
            words = f"the {kind} {one.rpartition('/')[2]} of its slot would be deleted with it; set its deleteOption to Detach on the VM"
            return DeletionBlocker(Prevented.DATA_DISKS, words)
    return None


def _suspended(fleet: Fleet, now: datetime) -> DeletionBlocker | None:
    found = suspension.block(fleet, Process.DELETE, now)
    return DeletionBlocker(found.reason, found.detail, found.until) if found else None


def _with_open_serial(member: Member, serials: OpenSerials) -> DeletionBlocker | None:
    if serials.can_close or not serials.is_open(member.name):
        return None
    if serials.all_listed:
        words = "an earlier creation request may still arrive and would create it again"
        return DeletionBlocker(Prevented.OPEN_SERIAL, words, serials.late_retries_until)
    return DeletionBlocker(Prevented.OPEN_SERIAL, "its creation may still be in progress")
