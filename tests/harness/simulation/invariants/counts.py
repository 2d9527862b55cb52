"""The count that each pool must have: by its load and its schedules (docs/concepts/autoscaling.md)."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from typing import TYPE_CHECKING

from providers.base import ScaleSetRequest
from tests.harness.simulation.moments import recorded_count

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.spec.values import Fleet, Pool
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.disruption_checks import DisruptionChecker
    from tests.harness.simulation.moments import Moment
    from tests.harness.simulation.spec_traits import Block
    from tests.harness.simulation.world import World

_LEAD_MINUTES = 20
"""VMs are created or started at most this long before they must serve."""


def _applies(period: Block | None, at: float, *, later: int, earlier: int) -> bool:
    """Whether a time is in the period of a schedule, if that begins some minutes later and ends some earlier."""
    if period is None:
        return False
    return bool(period["from"] + later <= at / 60 < (period["until"] or inf) - earlier)


def _bounds(world: World, pool: Pool, at: float) -> tuple[float, float]:
    """Return the lowest and the highest count that schedules leave at a time. Clocks may be wrong by a minute."""
    rules, traits = pool.autoscale, world.options.traits
    if rules is None or not world.options.controllers:
        return 0, inf
    raised = max((schedule.min_replicas for schedule in rules.schedules), default=0)
    low = raised * _applies(traits.schedule, at, later=0, earlier=1)
    if not (rules.off_hours and _applies(traits.off_hours, at, later=1, earlier=_LEAD_MINUTES)):
        return low, inf
    raised *= _applies(traits.schedule, at, later=-_LEAD_MINUTES, earlier=-1)
    return low, max(raised, rules.off_hours[0].min_replicas)


def last_change(world: World) -> float:
    """Return when the last schedule of a run begins or ends."""
    periods = filter(None, (world.options.traits.schedule, world.options.traits.off_hours))
    return 60.0 * max(((period["until"] or period["from"]) + 1 for period in periods), default=0)


def count_keeps_its_bounds(
    truth: DisruptionChecker, change: Change, fleet: Fleet, moments: Sequence[Moment]
) -> Iterator[str]:
    """I45: a count is not lowered below what a schedule asks for, or raised above what it allows."""
    if not isinstance(change.request, ScaleSetRequest):
        return
    written = replace(moments[-1], set_tags=change.request.tags)
    for pool in fleet.pools:
        earlier = [recorded_count(pool, moment) for moment in moments]
        count = recorded_count(pool, written)
        if count is None or None in earlier:
            continue
        bounds = [_bounds(truth.world, pool, moment.at) for moment in moments]
        low = min(*earlier, *(low for low, _ in bounds))
        high = max(*earlier, *(high for _, high in bounds))
        if not low <= count <= high:
            yield f"pool {pool.name!r} gets the count {count}, and must keep {low} to {high}"


def wrong_count(world: World, fleet: Fleet, pool: Pool, now: Moment) -> Iterator[str]:
    """I45: in the end, the count of a pool is what its load and its schedules ask for."""
    rules, count = pool.autoscale, recorded_count(pool, now)
    if rules is None or count is None:
        return
    has_daemon = bool(world.options.controllers and rules.metrics)
    need = world.workload.need(fleet.ref, pool.name) if has_daemon else 0
    low, high = _bounds(world, pool, now.at)
    # The autoscaler tolerates a tenth above its target.
    least = max(rules.min_replicas, low, min(need - need // 10, rules.max_replicas))
    least, most = min(least, high), min(rules.max_replicas, high)
    if not least <= count <= most:
        yield f"pool {pool.name!r} has the count {count}, and needs {least} to {most}"
    elif low or high < inf:
        world.record.sometimes["count raised" if low else "count limited"] = 1
