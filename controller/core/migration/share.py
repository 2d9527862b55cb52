"""How many of its replicas a migrating fleet has for now. All other parts of the planner take that for its size."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.migration.record import read_kept, read_record
from controller.core.migration.state import (
    budget_of,
    closed_window,
    is_on,
    own_vms,
    protection,
    read_state,
    size_before,
)
from controller.spec.values import Direction, Share

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.migration.state import State
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet, Migration


@dataclass(frozen=True, slots=True)
class NewVms:
    """The VMs of a migrating fleet. A VM and its successor count once.

    Attributes:
        kept: Those for which their pool has replicas, by pool name.
        present: These and the VMs that an edit has taken from their pool, up to the replicas of the fleet.
    """

    kept: Mapping[str, int]
    present: int

    def size(self, migration: Migration, observed: Observed) -> int:
        """Return the size of the fleet. Once one is recorded, VMs that leave a pool would count twice: others are created for them."""
        is_recorded = read_record(observed, migration) or read_kept(observed)
        return sum(self.kept.values()) if is_recorded else self.present


def whole(fleet: Fleet) -> Fleet:
    """Return the fleet with all its replicas, and with the budget of its spec."""
    migration = fleet.migration
    if migration is None:
        return fleet
    pools = (
        replace(pool, in_force=replace(pool.wanted, share=None, affordable=None))
        for pool in fleet.pools
    )
    return replace(
        fleet,
        pools=tuple(pools),
        update=migration.spec_update or fleet.update,
        migration=replace(migration, spec_update=None),
    )


def resumed(fleet: Fleet) -> Fleet:
    """Return the fleet as it will be when a migration that is paused or goes back continues."""
    if fleet.migration is None:
        return fleet
    return replace(fleet, migration=replace(fleet.migration, direction=Direction.FORWARD))


def with_share(fleet: Fleet, migration: Migration, observed: Observed, new: NewVms) -> Fleet:
    """Return a whole fleet with the replicas that it has for now."""
    kept = new.kept
    state = read_state(fleet, migration, observed, new.size(migration, observed))
    total = _total(state, observed, new)
    if total >= fleet.count and not _is_going_back(state):
        return fleet
    shares = _divided(fleet, kept, min(total, fleet.count))
    pools = (
        replace(pool, in_force=replace(pool.wanted, share=shares[pool.name]))
        for pool in fleet.pools
    )
    if _is_going_back(state):
        left = _divided(fleet, kept, min(total, state.new_needed(len(state.returnable()))))
        pools = (
            replace(pool, in_force=replace(pool.wanted, left=left[pool.name])) for pool in pools
        )
    if total >= fleet.count:
        return replace(fleet, pools=tuple(pools))
    # The migration uses the VMs that may be missing, so rollouts must not use them as well.
    update = (
        replace(fleet.update, max_unavailable=Share(0))
        if fleet.update.max_unavailable
        else fleet.update
    )
    return replace(
        fleet,
        pools=tuple(pools),
        update=update,
        migration=replace(migration, spec_update=fleet.update),
    )


def old_vms_in_place(fleet: Fleet, observed: Observed, new: int) -> int:
    """Count the old VMs that the migration will switch off, and in whose place none of the ``new`` VMs exists yet."""
    fleet = whole(fleet)
    if (
        fleet.absent
        or fleet.migration is None
        or fleet.migration.direction is not Direction.FORWARD
    ):
        return 0
    record = read_state(fleet, fleet.migration, observed, min(new, fleet.count)).record
    if record is None or record.is_done or not fleet.count:
        return 0
    worth, on = map(record.count_for_approval, (record.old, record.on))
    surge, _ = budget_of(fleet)
    return max(0, min(on, max(record.new + worth - new, on - surge)))


def _is_going_back(state: State) -> bool:
    is_back = state.migration.direction is Direction.BACK
    return is_back and state.record is not None and not (state.is_undone or state.obstacle)


def _total(state: State, observed: Observed, new: NewVms) -> int:
    """Only ``migration: Back`` removes VMs. It replaces lost ones for which no old VM can return."""
    record, direction = state.record, state.migration.direction
    existing = new.size(state.migration, observed)
    if record is None:
        return size_before(state.fleet, observed, existing)
    if state.is_undone:
        return max(existing, own_vms(state.fleet, record))
    # A VM that an edit has taken from its pool is needed as much as any other.
    in_use = min(new.present, state.new_needed(len(state.serving())))
    if _is_going_back(state):
        return max(in_use, state.new_needed(len(state.returnable())))
    needed = state.new_needed(record.on)
    if direction is Direction.FORWARD and not (state.obstacle or closed_window(state)):
        surge, missing = budget_of(state.fleet)
        # A VM that must stay on and does not serve needs a successor, or no other could be spared.
        on = record.on - sum(
            is_on(one) and not state.works(one) and protection(state, one) is not None
            for one in state.vms
        )
        # If an old VM is worth several new ones, that many are added, whatever the surge.
        needed = max(state.new_needed(on) + surge, state.new_needed(on - 1) - missing)
        if on == 1:
            # The last old VM stays until a new one serves, whatever may be missing.
            needed = max(needed, 1)
    return max(existing, in_use, needed)


def _divided(fleet: Fleet, existing: Mapping[str, int], total: int) -> dict[str, int]:
    """Grow the pool with the smallest part of its replicas, or shrink that with the largest."""
    counts, replicas = (
        dict(existing),
        {one.name: one.count for one in fleet.pools if one.count},
    )
    difference = total - sum(counts.values())
    for _ in range(abs(difference)):
        choose = min if difference > 0 else max
        name = choose(replicas, key=lambda one: counts[one] / replicas[one])
        counts[name] += 1 if difference > 0 else -1
    return counts
