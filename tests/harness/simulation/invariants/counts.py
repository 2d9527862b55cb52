"""The count that each pool must have: by its load, its schedules and its override (docs/concepts/autoscaling.md)."""

from __future__ import annotations

from dataclasses import dataclass, replace
from math import ceil, inf
from typing import TYPE_CHECKING

from controller.core.autoscale.replicas import parse_counts
from controller.core.model.tag_values import joined
from controller.core.model.tags import FORMER_POOL, POOL, REPLACES, REPLICAS, SUBSTITUTE_FOR
from controller.core.rollout.progress import key_of_pool
from providers.base import ScaleSetRequest
from tests.harness.simulation.moments import first_name, pool_of, recorded_count

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.autoscale.replicas import PoolCount
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet, Pool
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.disruption_checks import DisruptionChecker
    from tests.harness.simulation.moments import Moment
    from tests.harness.simulation.spec_traits import Block
    from tests.harness.simulation.world import World

_LEAD_MINUTES = 20
"""VMs are created or started at most this long before they must serve, unless one has taken longer."""
_ASSUMED_STARTUP_MINUTES = 10
_SHORTEST_OFF_MINUTES = 30
_FALLBACK_SECONDS = 480.0
_DAY = 86_400.0


@dataclass(slots=True)
class AskedCount:
    """An override with its spare VMs, and the ``replicas`` of the pool when it was set.

    That is None if a daemon used another spec then. The override holds for the ``replicas`` that it reads next.
    ``takes_surplus``: no large edit was unfinished then, so the VMs beyond these ``replicas`` have become those of the override.
    """

    count: int
    is_minimum: bool
    since: float
    until: float
    replicas: int | None
    takes_surplus: bool


def _applies(period: Block | None, at: float, *, later: float, earlier: int) -> bool:
    """Whether a time is in the period of a schedule, if that begins some minutes later and ends some earlier."""
    if period is None:
        return False
    return bool(period["from"] + later <= at / 60 < (period["until"] or inf) - earlier)


def _entry(pool: Pool, moment: Moment) -> PoolCount | None:
    return parse_counts(joined(moment.set_tags, REPLICAS)).get(key_of_pool(pool.name))


def _lead(pool: Pool, moments: Sequence[Moment]) -> int:
    """Return how many minutes early VMs may be started. Only the scale set records when a process saw each one serve."""
    own = filter(None, (_entry(pool, moment) for moment in moments))
    leads = (ceil(entry.state.startup.lead.total_seconds() / 60) + 1 for entry in own)
    return max([_LEAD_MINUTES, *leads])


def _scheduled(
    world: World, fleet: Fleet, pool: Pool, moment: Moment, lead: int
) -> tuple[float, float]:
    """Return the lowest and the highest count that schedules leave at a time. Clocks may be wrong by a minute."""
    rules, traits, at = pool.autoscale, world.options.traits, moment.at
    if rules is None or not world.options.controllers:
        return 0, inf
    raised = max((schedule.min_replicas for schedule in rules.schedules), default=0)
    low = raised * _applies(traits.schedule, at, later=0, earlier=1)
    running = min((schedule.min_replicas for schedule in rules.off_hours), default=inf)
    if not _applies(traits.off_hours, at, later=1, earlier=lead):
        return low, inf
    left = max(_left_by_override(world, fleet, pool, moment), _left_by_maximum(fleet, pool, moment))
    if not _applies(traits.off_hours, at, later=1, earlier=lead + _SHORTEST_OFF_MINUTES):
        # It is too late to lower the count, but it must not rise.
        running = max(running, recorded_count(pool, moment) or 0, left)
    elif not all(_has_same(spec, pool) for spec in world.specs_of(fleet.ref)):
        # After an edit, the count falls only when a plan has found that this needs no approval.
        running = max(running, left)
    raised *= _applies(traits.schedule, at, later=-lead, earlier=-1)
    return low, max(raised, running)


def _bounds(
    world: World, fleet: Fleet, pool: Pool, moment: Moment, lead: int
) -> tuple[float, float] | None:
    """Return the same with overrides; None if one may have ended: by the clock, by an edit, or with the tags."""
    (low, high), at = _scheduled(world, fleet, pool, moment, lead), moment.at
    overrides = _overrides(world, fleet, pool, moment)
    asked = next((found for found in overrides[::-1] if found.since <= at), None)
    if asked is None or at > asked.until + 60:
        return low, high
    if pool.autoscale is None and asked.replicas not in {None, pool.replicas}:
        return low, high
    is_lost = fleet.ref.name in world.checker.wiped or world.checker.names_reset
    specs = world.specs_of(fleet.ref)
    if at > asked.until - 60 or is_lost or not all(_has_same(spec, pool) for spec in specs):
        return None
    if asked.is_minimum:
        return max(low, asked.count), max(high, asked.count)
    return asked.count, asked.count


def _overrides(world: World, fleet: Fleet, pool: Pool, moment: Moment) -> list[AskedCount]:
    """Return the overrides of a pool. One that gets the VMs of a removed pool may get its override: docs/concepts/placement.md."""
    asked = {
        name: found for (of, name), found in world.events.overrides.items() if of == fleet.ref.name
    }
    entry = _entry(pool, moment)
    if asked.get(first_name(pool.name)) or not (entry and entry.state.override):
        return asked.get(first_name(pool.name), [])
    removed = asked.keys() - {first_name(other.name) for other in fleet.pools}
    own = (vm for vm in moment.members.values() if vm.tags.get(POOL) == pool.name)
    oldest = min((vm.created_at for vm in own if FORMER_POOL not in vm.tags), default=inf)
    # A pool that has had VMs of its own since before an override was not empty.
    found = (override for name in removed for override in asked[name] if override.since < oldest)
    return sorted(found, key=lambda override: override.since)


def _has_same(spec: Fleet, pool: Pool) -> bool:
    wanted = ((other.name, other.replicas, other.autoscale) for other in spec.pools)
    return not spec.absent and (pool.name, pool.replicas, pool.autoscale) in wanted


def last_change(world: World) -> float:
    """Return when the last schedule or override begins or ends, of those that do not outlast the run."""
    periods = filter(None, (world.options.traits.schedule, world.options.traits.off_hours))
    times = [60.0 * (period["until"] or period["from"]) for period in periods]
    times += (asked.until for of_pool in world.events.overrides.values() for asked in of_pool)
    return max((at + 60 for at in times if at < _DAY), default=0.0)


def count_keeps_its_bounds(
    truth: DisruptionChecker, change: Change, fleet: Fleet, moments: Sequence[Moment]
) -> Iterator[str]:
    """I45: a count is not lowered below what a schedule or an override asks for, or raised above what it allows."""
    if not isinstance(change.request, ScaleSetRequest):
        return
    written = replace(moments[-1], set_tags=change.request.tags)
    for pool in fleet.pools:
        *earlier, count = (_count(pool, moment) for moment in (*moments, written))
        lead = _lead(pool, (*moments, written))
        bounds = [_bounds(truth.world, fleet, pool, moment, lead) for moment in moments]
        if count is None or None in earlier or None in bounds:
            continue
        low = min(*earlier, *(low for low, _ in bounds))
        high = max(*earlier, *(high for _, high in bounds))
        if fleet.ref.name in truth.world.checker.wiped:
            high = max(high, *(_missed_by_count(fleet, pool, moment) for moment in moments))
        if _lacks_metric(truth.world, fleet, pool, moments[0]):
            low = min(earlier)
        if not low <= count <= high:
            yield f"pool {pool.name!r} gets the count {count}, and must keep {low} to {high}"


def _lacks_metric(world: World, fleet: Fleet, pool: Pool, moment: Moment) -> bool:
    """Whether only the load could lower a count, and its last value is too old. Clocks may be wrong by a minute."""
    is_edited = not all(_has_same(spec, pool) for spec in world.specs_of(fleet.ref))
    is_limited = world.options.traits.off_hours or world.events.overrides
    return moment.at > world.workload.silent_since + 240 and not (is_edited or is_limited)


def _missed_by_count(fleet: Fleet, pool: Pool, moment: Moment) -> int:
    """Count the VMs of an autoscaled pool if its entry knows fewer, because they had lost their tags too. The count is theirs."""
    entry = _entry(pool, moment)
    originals = (
        vm
        for vm in moment.members.values()
        if moment.vms.keys().isdisjoint(map(vm.tags.get, (REPLACES, SUBSTITUTE_FOR)))
    )
    own = sum(pool_of(fleet, vm) is pool for vm in originals)
    return own if entry and pool.autoscale and own > entry.highest else 0


def _left_by_override(world: World, fleet: Fleet, pool: Pool, moment: Moment) -> int:
    """Count the VMs that an override has not removed, if this pass ends it. They stay, and the count is theirs."""
    entry = _entry(pool, moment)
    has_override = entry is not None and entry.state.override is not None
    has_ended = has_override and entry.state.override.until <= world.region.clock.at(moment.at)
    own = (vm for vm in moment.members.values() if pool_of(fleet, vm) is pool)
    return min(len(list(own)), entry.highest) if has_ended else 0


def _left_by_maximum(fleet: Fleet, pool: Pool, moment: Moment) -> int:
    """Count the VMs that a lower ``maxReplicas`` has not removed, and the present one allows. They stay in a pool with metrics."""
    entry = _entry(pool, moment)
    if entry is None or not pool.autoscale.metrics:
        return 0
    own = sum(pool_of(fleet, vm) is pool for vm in moment.members.values())
    return min(own, entry.uncapped, pool.autoscale.max_replicas)


def schedule_begins_in_time(world: World, fleet: Fleet, report: PassReport) -> Iterator[str]:
    """I45: a pass has the minimum of a schedule at the latest when even the fastest VM would not serve before ``readyAt``."""
    if report.observed is None:
        return
    at = (report.observed.observed_at - world.start).total_seconds()
    lead = min(world.checker.fastest_startup / 60, _ASSUMED_STARTUP_MINUTES)
    if not _applies(world.options.traits.schedule, at, later=-lead, earlier=0):
        return
    for pool in fleet.pools:
        decision = report.decisions.get(pool.name)
        asked = world.events.overrides.get((fleet.ref.name, first_name(pool.name)), ())
        if decision and pool.autoscale and all(override.is_minimum for override in asked):
            needed = max((found.min_replicas for found in pool.autoscale.schedules), default=0)
            if decision.count < needed:
                yield f"pool {pool.name!r} has the count {decision.count}, too late for {needed} VMs at readyAt"


def fallback_applies(world: World, fleet: Fleet, report: PassReport) -> Iterator[str]:
    """I45: a pool has at least its ``fallbackReplicas`` while its metric is missing. A new process gives the metric some minutes."""
    is_settled = world.now > world.faults_ended_at + _FALLBACK_SECONDS
    for pool in fleet.pools if is_settled else ():
        decision, rules = report.decisions.get(pool.name), pool.autoscale
        is_short = decision and rules and decision.count < (rules.fallback_replicas or 0)
        if is_short and _lacks_metric(world, fleet, pool, world.checker.moment(fleet.ref)):
            yield f"pool {pool.name!r} lacks its metric, and has the count {decision.count}"


def _count(pool: Pool, moment: Moment) -> int | None:
    count = recorded_count(pool, moment)
    return pool.replicas if count is None and pool.autoscale is None else count


def wrong_count(world: World, fleet: Fleet, pool: Pool, now: Moment) -> Iterator[str]:
    """I45: in the end, the count of a pool is what its spec, its load, its schedules and its override ask for."""
    rules, count = pool.autoscale, _count(pool, now)
    bounds = _bounds(world, fleet, pool, now, _lead(pool, [now]))
    if count is None or (bounds is None and rules):
        return
    if bounds is None:
        # Only the scale set shows whether an override has ended. The VMs that neither it nor the spec wants go in the end.
        entry = _entry(pool, now)
        kept = entry.state.override.replicas if entry and entry.state.override else 0
        overrides = _overrides(world, fleet, pool, now)
        asked = max(override.count for override in overrides)
        if count > (most := max(pool.replicas, min(kept, asked))):
            yield f"pool {pool.name!r} has the count {count}, and needs at most {most}"
        return
    least, most = pool.replicas, pool.replicas
    if rules:
        has_daemon = bool(world.options.controllers and rules.metrics)
        need = world.workload.expected(fleet.ref, pool.name) if has_daemon else 0
        # The autoscaler tolerates a tenth above its target.
        least, most = (
            max(rules.min_replicas, min(need - need // 10, rules.max_replicas)),
            rules.max_replicas,
        )
        # A single pass follows no schedule, but starts no VM against one.
        if rules.off_hours and _applies(world.options.traits.off_hours, now.at, later=0, earlier=0):
            least = min(least, rules.off_hours[0].min_replicas)
    low, high = bounds
    least, most = (min(max(number, low), high) for number in (least, most))
    if not least <= count <= most:
        yield f"pool {pool.name!r} has the count {count}, and needs {least} to {most}"
    elif bounds != (0, inf):
        world.record.sometimes["count raised" if high == inf else "count limited"] = 1
