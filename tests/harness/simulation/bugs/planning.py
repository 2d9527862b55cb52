"""Planted bugs in plans: how many VMs are created or deleted, which, where, and with which names."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from controller.core import guard
from controller.core.context import scale_set_tags
from controller.core.gate.counts import ServingCounts
from controller.core.lifecycle import failed_instances, naming, unlisted
from controller.core.model import serials, snapshots
from controller.core.model.observed import Serials
from controller.core.placement import spread
from controller.core.protection import approvals, deletion_blockers, limits, locks
from controller.core.scaling import creation_room, deletion_check, scaling, victim_order
from controller.core.scaling.creation_room import CreationBatch
from controller.core.scaling.deletion_check import ConfirmedVictims
from tests.harness.simulation.bugs.bug import Bug, Patch, Search, only
from tests.harness.simulation.bugs.scripts import (
    creations_hang,
    creations_hang_during_errors,
    foreign_vm_joins,
    large_scale_in,
    quiet_options,
)
from tests.harness.simulation.options import Coordination, Event, Fault
from tests.harness.simulation.spec_traits import Traits

_CHANGE = scaling._change
_GROW, _SHRINK = spread.grow, spread.shrink
_MEMBER_OF = snapshots._member
_NAMES = naming._names
_FIND_BLOCKERS = deletion_blockers.find_deletion_blockers
_TIER = victim_order._tier

NO_GUARD: Patch = (guard, "check", lambda *_: ())
"""The guard accepts every plan."""
_ALL_VICTIMS_CONFIRMED: Patch = (
    deletion_check,
    "confirm_victims",
    lambda _fleet, _plan, _fresh, names, _now: ConfirmedVictims(tuple(names), {}),
)
_NEVER_NEEDED: Patch = (ServingCounts, "shortage", lambda *_: None)
"""No VM is kept because too few would serve without it."""


def _miscounted(*, more: int = 0, less: int = 0) -> Any:
    """Return a function that plans too many creations (``more``) or deletions (``less``) for a pool."""

    def change(one: Any, pool: Any) -> Any:
        lacking = pool.replicas - len(one.context.members_of(pool, one.active))
        if lacking < 0:
            return scaling._shrink(one, pool, less - lacking)
        return scaling._grow(one, pool, lacking + more) if lacking + more else _CHANGE(one, pool)

    return change


def _blockers_without_locks(fleet: Any, seen: Any, *more: Any) -> Any:
    return _FIND_BLOCKERS(fleet, replace(seen, locks=()), *more)


def _blockers_with_unknown_as_none(fleet: Any, seen: Any, *more: Any) -> Any:
    return _FIND_BLOCKERS(fleet, replace(seen, locks=seen.locks or ()), *more)


def _lock_on_vm_only(self: Any, member: Any) -> Any:
    return self._by_name.get(member.name.lower())


def _all_owned(owner: Any, instance: Any, *, owned: Any = None, **more: Any) -> Any:
    return _MEMBER_OF(owner, instance, owned=True if owned is None else owned, **more)


def _highest_seen(_fleet: Any, seen: Any) -> Serials:
    """Use the highest existing serial number, and ignore the tags of the scale set."""
    found = seen.serials
    if found is not None and found.floor < found.next:
        return Serials(found.floor, found.next)
    following = serials.next_serial(member.name for member in seen.members)
    return Serials(following, following)


def _names_without_pending(context: Any, wanted: int) -> Any:
    return _NAMES(replace(context, open_serials=replace(context.open_serials, missing=())), wanted)


def _reversed_tier(pick: Any, member: Any) -> int:
    """Keep VMs that do not run longest."""
    tier = _TIER(pick, member)
    return victim_order.Tier.SPREAD + 1 if tier is victim_order.Tier.NOT_SERVING else tier


def _first_zones(_layout: Any, room: Any, units: int) -> Any:
    cells = [cell for cell in sorted(room.cells) for _ in range(room.cells[cell])]
    return tuple(cells[:units])


def _delete_from_first_zones(
    _layout: Any, candidates: Any, _mix: Any, units: int, most: Any = None
) -> Any:
    del most
    cells = [cell for cell in sorted(candidates) for _ in candidates[cell]]
    return tuple(cells[:units])


_LOCKS = only({Fault.LOCK: 20.0}, list_lag=0.0)
_HOLDS = Search({Fault.HOLD: 10.0, Fault.EDIT: 40.0}, {"max_replicas": 5})
_STALE = only(
    {Fault.STALE: 0.5, Fault.FOREIGN_EDIT: 8.0, Fault.EVICTION: 6.0},
    list_lag=60.0,
    max_replicas=8,
    traits=Traits(spot="Delete"),
)
_LATE = only(
    {Fault.LATE: 0.2, Fault.LOST_BEFORE: 0.2},
    resync=60.0,
    coordination=Coordination.NONE,
    controllers=2,
)
_SCALE_IN_AFTER_SHUTDOWN = ((0.0, Event.SHUTDOWN), (200.0, Event.SCALE))
_UNHEALTHY = Search(
    options=quiet_options(400.0, replicas=5, max_replicas=4, events=_SCALE_IN_AFTER_SHUTDOWN)
)
LARGE = Search({Fault.EDIT: 40.0}, {"max_replicas": 16, "seconds": 2400.0}, exclusive=True)
"""Large fleets, whose scale-in needs an approval."""
_EDITS = Search({Fault.EDIT: 40.0}, {"max_replicas": 8}, exclusive=True)

BUGS: Mapping[str, Bug] = {
    # How many.
    "one-member-too-many": Bug(
        "one VM too many is created",
        ((scaling, "_change", _miscounted(more=1)),),
    ),
    "one-member-too-few": Bug(
        "a scale-in deletes one VM too many",
        ((scaling, "_change", _miscounted(less=1)), _NEVER_NEEDED),
    ),
    "one-member-too-few-unguarded": Bug(
        "a scale-in deletes one VM too many, and the guard is disabled",
        ((scaling, "_change", _miscounted(less=1)), _NEVER_NEEDED, NO_GUARD),
        Search(options=quiet_options()),
        large_scale_in,
    ),
    "stale-list-used-for-scale-in": Bug(
        "a scale-in is planned from a list that still shows deleted VMs",
        ((deletion_check, "needs_fresh_observation", lambda *_: False),),
        _STALE,
    ),
    "creations-do-not-wait": Bug(
        "a creation does not wait for the deletion of the VM that it replaces",
        (
            (
                creation_room,
                "split_creations",
                lambda steps, _missing: CreationBatch(tuple(steps), ()),
            ),
        ),
        Search(options=quiet_options(3000.0, faults={Fault.TRANSIENT: 0.5})),
        creations_hang_during_errors,
    ),
    "approval-not-needed": Bug(
        "a large removal is planned without an approval",
        ((approvals, "approval", lambda *_, **__: None),),
        LARGE,
    ),
    "inferred-without-bound": Bug(
        "deletions by inference have no limit, and the meltdown guard is disabled",
        (
            (limits, "inferred_cap", lambda *_: 1000),
            (limits, "is_meltdown", lambda *_: False),
        ),
        Search(options=quiet_options(seconds=2400.0)),
        creations_hang,
    ),
    "inferred-without-bound-unguarded": Bug(
        "deletions by inference have no limit, neither in the planner nor in the guard",
        (
            (limits, "inferred_cap", lambda *_: 1000),
            (limits, "is_meltdown", lambda *_: False),
            NO_GUARD,
        ),
        Search(options=quiet_options(seconds=2400.0)),
        creations_hang,
    ),
    # Which.
    "lock-ignored-at-final-check": Bug(
        "the observation before a deletion is ignored",
        (_ALL_VICTIMS_CONFIRMED,),
        only({Fault.LOCK: 20.0, Fault.LOCKS_HIDDEN: 0.3}),
    ),
    "locks-not-read": Bug(
        "locks are ignored when VMs are chosen for deletion",
        ((deletion_blockers, "find_deletion_blockers", _blockers_without_locks),),
    ),
    "locks-not-read-unguarded": Bug(
        "locks are ignored by the planner and the guard",
        ((deletion_blockers, "find_deletion_blockers", _blockers_without_locks), NO_GUARD),
        _LOCKS,
    ),
    "unknown-locks-are-none": Bug(
        "locks that could not be read count as missing",
        ((deletion_blockers, "find_deletion_blockers", _blockers_with_unknown_as_none),),
        only({Fault.LOCKS_HIDDEN: 0.3}),
    ),
    "lock-on-a-disk-ignored": Bug(
        "a lock on a NIC or disk does not protect its VM",
        ((locks.MemberLocks, "_own_lock", _lock_on_vm_only),),
        _LOCKS,
    ),
    "read-only-ignored": Bug(
        "VMs are created under a ReadOnly lock on the scale set",
        ((locks, "creation_lock", lambda *_: None),),
        _LOCKS,
    ),
    "holds-ignored": Bug(
        "holds are ignored",
        ((deletion_blockers, "_held", lambda *_: None),),
        _HOLDS,
    ),
    "holds-ignored-unguarded": Bug(
        "holds are ignored, and the guard is disabled",
        ((deletion_blockers, "_held", lambda *_: None), NO_GUARD),
        _HOLDS,
    ),
    "owner-tag-ignored": Bug(
        "every VM in the scale set counts as managed, whatever its owner tag",
        ((snapshots, "_member", _all_owned),),
        Search({Fault.FOREIGN_VM: 3.0, Fault.FOREIGN_EDIT: 8.0, Fault.EDIT: 40.0}),
    ),
    "foreign-vm-counts-as-ours": Bug(
        "a foreign VM with a name like ours counts as managed",
        ((snapshots, "_member", _all_owned),),
        Search(options=quiet_options()),
        foreign_vm_joins,
    ),
    "pending-serials-deletable": Bug(
        "VMs with a pending serial number are deleted",
        ((deletion_blockers, "_with_open_serial", lambda *_: None),),
    ),
    "running-deleted-during-scale-out": Bug(
        "a scale-in during a scale-out deletes running VMs and keeps those that are still being created",
        (_NEVER_NEEDED,),
        _EDITS,
    ),
    "running-deleted-first": Bug(
        "running VMs are deleted before those that do not run",
        ((victim_order, "_tier", _reversed_tier), _NEVER_NEEDED, NO_GUARD),
        _UNHEALTHY,
    ),
    "inferred-failures-unlimited": Bug(
        "VMs whose creation has probably failed count as failed, without a limit",
        ((failed_instances, "_is_inferred", lambda *_: False),),
        Search(options=quiet_options(seconds=2400.0)),
        creations_hang,
    ),
    # Where.
    "first-zone-gets-all": Bug(
        "all new VMs are created in the first zone with capacity",
        ((spread, "grow", _first_zones),),
        _EDITS,
    ),
    "first-zone-loses-all": Bug(
        "a scale-in deletes all VMs from the first zone",
        ((spread, "shrink", _delete_from_first_zones),),
        _EDITS,
    ),
    "one-zone-emptied": Bug(
        "a large scale-in empties one zone after the other",
        ((spread, "shrink", _delete_from_first_zones),),
        Search(options=quiet_options()),
        large_scale_in,
    ),
    # Names.
    "pending-serials-ignored": Bug(
        "pending serial numbers are neither read nor retried, and new ones are used instead",
        ((unlisted, "missing_names", lambda *_: ()), (naming, "_names", _names_without_pending)),
    ),
    "serials-resolved-early": Bug(
        "serial numbers count as resolved before their VMs were seen",
        ((scale_set_tags, "_can_close", lambda *_: True),),
    ),
    "late-requests-forgotten": Bug(
        "requests that may still arrive are ignored",
        ((serials, "_latest_arrival", lambda *_: None),),
        _LATE,
    ),
    "serials-from-list": Bug(
        "the next serial number is taken from the list instead of the tags of the scale set",
        ((serials, "_current_serials", _highest_seen),),
        only({}),
    ),
}
