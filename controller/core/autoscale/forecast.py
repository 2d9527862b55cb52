"""Whether quota, subnets and the scale set have room for the schedules of the next 24 hours.

Fleets of one subscription and region share their quotas. Each is checked as if the others got their VMs first.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale import counts, schedules
from controller.core.context.planning_context import build_context
from controller.core.lifecycle.serving import with_serving
from controller.core.model.observed import Forecast, Member, Memory, Shortage
from controller.core.model.reasons import Prevented
from controller.core.placement import network_preflight
from controller.core.protection.limits import is_observe_only
from controller.core.scaling import scaling
from controller.core.scaling.catalog_changes import catalog_after
from providers.base import Instance, NetworkQuestion, PowerState, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.autoscale.decision import Occurrence
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.core.scaling.scaling import PoolChange
    from controller.spec.values import Fleet, Pool
    from providers.base import Catalog, Priority

HORIZON = timedelta(hours=24)
INTERVAL = timedelta(hours=1)
INTERVAL_WITH_SHORTAGE = timedelta(minutes=10)
"""So that the warning ends soon after a quota was raised."""

_LIMITS = frozenset({Prevented.QUOTA, Prevented.SUBNET_FULL, Prevented.SET_LIMIT})


def has_schedules(fleet: Fleet) -> bool:
    """Whether a fleet gets VMs by a schedule."""
    is_scheduled = any(pool.autoscale and pool.autoscale.schedules for pool in fleet.pools)
    return is_scheduled and not (fleet.absent or is_observe_only(fleet))


def is_due(fleet: Fleet, memory: Memory, now: datetime) -> bool:
    """Whether the schedules of a fleet are checked in this pass."""
    last = memory.scaling.forecast
    if last is None or last.spec_digest != fleet.spec_digest:
        return True
    return abs(now - last.checked_at) >= (INTERVAL_WITH_SHORTAGE if last.shortages else INTERVAL)


def network_question(fleet: Fleet) -> NetworkQuestion:
    """Return the parts of the network that the check needs."""
    needs = [network_preflight.needs_of(pool) for pool in fleet.pools]
    subnets = dict.fromkeys(subnet for one in needs for subnet in one.subnets)
    subnets |= dict.fromkeys(subnet for pool in fleet.pools for subnet in pool.subnets)
    pools = dict.fromkeys(pool for one in needs for pool in one.backend_pools)
    return NetworkQuestion(tuple(subnets), tuple(pools))


def check(
    fleet: Fleet, observed: Observed, catalog: Catalog, others: Sequence[tuple[Fleet, Observed]]
) -> Forecast:
    """Check the next occurrence of each schedule. ``others`` are fleets with schedules that share the quotas."""
    now = observed.observed_at
    own, sharing = _context(fleet, observed, now), [_context(*one, now) for one in others]
    later = {
        one.starts_at
        for other in (own, *sharing)
        for pool in other.fleet.pools
        for one in _coming(other, pool)
    }
    found: dict[tuple[str, str], Shortage] = {}
    for pool in own.fleet.pools:
        for one in (one for one in _coming(own, pool) if now < one.starts_at <= now + HORIZON):
            moments = sorted(at for at in later if one.starts_at <= at < one.until)
            shortages = (
                _shortage(own, pool, one, _left_by(sharing, catalog, at), at) for at in moments
            )
            if shortage := next(filter(None, shortages), None):
                found.setdefault((pool.name, one.name), shortage)
    return Forecast(now, fleet.spec_digest, tuple(found.values()))


def _context(fleet: Fleet, observed: Observed, now: datetime) -> PlanningContext:
    """Return the input of a plan without what is temporary, such as refusals for lack of capacity and suspensions."""
    return with_serving(build_context(replace(fleet, suspensions=()), observed, Memory(), now))


def _coming(context: PlanningContext, pool: Pool) -> list[Occurrence]:
    if pool.autoscale is None:
        return []
    lead = counts.read_counts(context.fleet, context.observed)[pool.name].state.startup.lead
    return schedules.occurrences(pool.autoscale.schedules, context.now, lead)


def _count_at(context: PlanningContext, pool: Pool, at: datetime) -> int:
    """Return the count that schedules give a pool at a time. It keeps its present one, unless a schedule is the cause of that."""
    coming = _coming(context, pool)
    present, then = (schedules.in_force(coming, moment) for moment in (context.now, at))
    is_scheduled = present is not None and pool.count <= present.replicas
    least = pool.autoscale.min_replicas if pool.autoscale and is_scheduled else pool.count
    return max(least, then.replicas if then else 0)


def _changes(
    context: PlanningContext, catalog: Catalog, at: datetime
) -> Iterator[tuple[PoolChange, list[Member]]]:
    """Yield the creations that each pool needs at a time, with its present VMs. Warm ones have their quota already."""
    pools = {one.name: one.supposing(_count_at(context, one, at)) for one in context.fleet.pools}
    by_member = {name: pools[pool.name] for name, pool in context.pools.items()}
    by_member |= {
        one.name: pools[pool.name]
        for one in context.observed.warm
        if (pool := context.pool_of(one))
    }
    existing = [
        one for one in (*context.by_phase.active, *context.observed.warm) if one.name in by_member
    ]
    members = {
        name: [one for one in existing if by_member[one.name] is pool]
        for name, pool in pools.items()
    }
    then = replace(
        context,
        fleet=replace(context.fleet, pools=tuple(pools.values())),
        observed=replace(context.observed, catalog=catalog),
        pools=by_member,
    )
    kept = [one for name, pool in pools.items() for one in members[name][: pool.count]]
    for change in scaling.scale(then, kept):
        yield change, members[change.pool.name]


def _left_by(
    others: Sequence[PlanningContext], catalog: Catalog, at: datetime
) -> tuple[Catalog, Counter[str]]:
    """Return the catalog after other fleets have followed their schedules, and how many VMs each of them adds."""
    added: Counter[str] = Counter()
    for other in others:
        # The catalog lacks the subnets that only other fleets use, which must not look like missing ones.
        for change, members in _changes(other, replace(catalog, network=None), at):
            created = [
                (_planned(one.size.name, one.cell.priority), change.pool)
                for one in (change.placed.choices if change.placed else ())
            ]
            surplus = members[change.pool.count + counts.warm_members(change.pool) :]
            catalog = catalog_after(
                catalog, deleted=[(one, change.pool) for one in surplus], created=created
            )
            added[other.fleet.title] += len(created)
    return catalog, +added


def _planned(size: str, priority: Priority) -> Member:
    instance = Instance(
        "", None, None, size, priority, ProvisioningState.SUCCEEDED, PowerState.RUNNING
    )
    return Member(instance, owned=True)


def _shortage(
    context: PlanningContext,
    pool: Pool,
    schedule: Occurrence,
    left: tuple[Catalog, Counter[str]],
    at: datetime,
) -> Shortage | None:
    catalog, added = left
    change = next(one for one, _ in _changes(context, catalog, at) if one.pool.name == pool.name)
    blocked = [one for one in change.blocked if one.reason in _LIMITS]
    possible = change.pool.count - len(blocked)
    if not blocked or possible >= schedule.replicas:
        return None
    where = f" of pool {pool.name}" if pool.name else ""
    shared = ", ".join(f"{number} for {name}" for name, number in sorted(added.items()))
    beside = f", after the VMs of other schedules ({shared})" if shared else ""
    message = (
        f'schedule "{schedule.name}"{where} needs {schedule.replicas} VMs at {schedule.ready_at:%Y-%m-%d %H:%M} UTC, '
        f"but there is room for only {possible}{beside}: {blocked[0].detail}"
    )
    return Shortage(blocked[0].reason, message, schedule.starts_at)
