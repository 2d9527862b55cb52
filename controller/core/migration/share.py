"""How many of its replicas a migrating fleet has for now. All other parts of the planner take that for its size."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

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


def whole(fleet: Fleet) -> Fleet:
    """Return the fleet with all its replicas, and with the budget of its spec."""
    migration = fleet.migration
    if migration is None or migration.spec_update is None:
        return fleet
    pools = (replace(one, replicas=one.count + one.withheld, withheld=0) for one in fleet.pools)
    return replace(
        fleet,
        pools=tuple(pools),
        update=migration.spec_update,
        migration=replace(migration, spec_update=None),
    )


def with_share(
    fleet: Fleet, migration: Migration, observed: Observed, existing: Mapping[str, int]
) -> Fleet:
    """Return a whole fleet with the replicas that it has for now. ``existing`` are its VMs by pool name."""
    kept = {one.name: min(one.count, existing[one.name]) for one in fleet.pools}
    total = _total(
        read_state(fleet, migration, observed, sum(kept.values())), observed, sum(kept.values())
    )
    if total >= fleet.count:
        return fleet
    counts = _divided(fleet, kept, total)
    pools = (
        replace(one, replicas=counts[one.name], withheld=one.count - counts[one.name])
        for one in fleet.pools
    )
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


def _total(state: State, observed: Observed, existing: int) -> int:
    """Only ``migration: Back`` removes VMs. It replaces lost ones for which no old VM can return."""
    record, direction = state.record, state.migration.direction
    if record is None:
        return size_before(state.fleet, observed, existing)
    if state.is_undone:
        return max(existing, own_vms(state.fleet, record))
    if direction is Direction.BACK and not state.obstacle:
        needed = min(existing, state.new_needed(len(state.serving())))
        return max(needed, state.new_needed(len(state.returnable())))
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
    return max(existing, needed)


def _divided(fleet: Fleet, existing: Mapping[str, int], total: int) -> dict[str, int]:
    """Grow the pool with the smallest part of its replicas, or shrink that with the largest."""
    counts, replicas = (
        dict(existing),
        {one.name: one.count for one in fleet.pools if one.replicas},
    )
    difference = total - sum(counts.values())
    for _ in range(abs(difference)):
        choose = min if difference > 0 else max
        name = choose(replicas, key=lambda one: counts[one] / replicas[one])
        counts[name] += 1 if difference > 0 else -1
    return counts
