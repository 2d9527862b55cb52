"""What is known about the count of a pool: from ``evenkeel-replicas``, and in the daemon also from its metrics."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import read_counts
from controller.core.autoscale.forecast import HORIZON
from controller.core.autoscale.schedules import in_force, occurrences
from controller.formats.text import time_text
from controller.spec.values import Autoscale

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.autoscale.decision import Decision, Need, Occurrence
    from controller.core.model.autoscale import Override, State
    from controller.core.model.observed import Forecast, Observed
    from controller.spec.values import Fleet
    from providers.base import Json


@dataclass(frozen=True, slots=True)
class PoolScaling:
    """The count of a pool at the time ``at``. ``coming`` has the schedules that have not ended, by their start.

    ``forecast`` is the latest check of the quota for the schedules of this spec.
    """

    pool: str
    count: int
    rules: Autoscale
    state: State
    decision: Decision | None
    at: datetime
    coming: list[Occurrence]
    forecast: Forecast | None = None

    @property
    def schedule(self) -> Occurrence | None:
        """The schedule that applies."""
        return in_force(self.coming, self.at)

    @property
    def next_schedule(self) -> Occurrence | None:
        """The next one that starts."""
        return next((one for one in self.coming if one.starts_at > self.at), None)

    @property
    def has_quota(self) -> bool | None:
        """Whether the next schedule can get its VMs; None if that has not been checked."""
        following, forecast = self.next_schedule, self.forecast
        if following is None or forecast is None:
            return None
        if following.starts_at > forecast.checked_at + HORIZON:
            return None
        # A new start-up time moves the start of a schedule, so its shortage is not found by the exact time.
        return not any(one.starts_at < following.until for one in forecast.shortages)

    @property
    def past_schedules(self) -> list[str]:
        """The names of schedules whose date is over."""
        names = {one.name for one in self.coming}
        return [one.name for one in self.rules.schedules if one.name not in names]


def pool_scalings(
    fleet: Fleet, observed: Observed, decisions: Mapping[str, Decision], forecast: Forecast | None
) -> list[PoolScaling]:
    """Return the pools with ``autoscale`` or an override. ``fleet`` has the counts in force."""
    counts, at, found = read_counts(fleet, observed), observed.observed_at, []
    checked = forecast if forecast and forecast.spec_digest == fleet.spec_digest else None
    for pool in (one for one in fleet.pools if one.name in counts):
        rules = pool.autoscale or Autoscale.fixed(pool.replicas)
        state = counts[pool.name].state
        coming = occurrences(rules.schedules, at, state.startup.lead)
        decision = decisions.get(pool.name)
        found.append(
            PoolScaling(pool.name, pool.count, rules, state, decision, at, coming, checked)
        )
    return found


def scaling_document(one: PoolScaling) -> dict[str, Json]:
    """Return every number behind a count. ``decision`` is null unless a daemon has just made one."""
    rules, state = one.rules, one.state
    return {
        "pool": one.pool or None,
        "count": one.count,
        "since": _time(state.since),
        "at": time_text(one.at),
        "autoscale": not rules.is_fixed,
        "minReplicas": rules.min_replicas,
        "maxReplicas": rules.max_replicas,
        "fallbackReplicas": rules.fallback_replicas,
        "stabilizationSeconds": rules.stabilization.total_seconds(),
        "startupSeconds": state.startup.typical.total_seconds(),
        "slowestStartupSeconds": state.startup.slowest.total_seconds(),
        "override": override_entry(state.override),
        "schedule": _occurrence(one.schedule),
        "nextSchedule": _occurrence(one.next_schedule),
        "nextScheduleHasQuota": one.has_quota,
        "pastSchedules": one.past_schedules,
        "decision": _decision(one.decision),
    }


def _decision(one: Decision | None) -> Json:
    if one is None:
        return None
    wait = one.wait
    return {
        "cause": str(one.cause),
        "source": one.source or None,
        "reason": one.reason,
        "wanted": one.wanted,
        "minimum": one.minimum,
        "notServing": one.stuck,
        "limited": one.is_limited,
        "metrics": [_need(need) for need in one.needs],
        "scaleInWaits": None
        if wait is None
        else {"reason": wait.reason, "until": _time(wait.until), "neededAt": _time(wait.needed_at)},
    }


def _need(need: Need) -> Json:
    sample = need.sample
    return {
        "name": need.name,
        "targetPerMember": need.target,
        "demand": need.demand,
        "expected": need.expected,
        "learned": need.learned,
        "needs": need.wish,
        "measuredAt": _time(sample.at if sample else None),
        "membersServing": sample.serving if sample else None,
        "membersMeasured": sample.covered if sample else None,
        "membersNew": sample.new if sample and sample.serving is not None else None,
        "missing": need.missing or None,
        "pending": need.is_pending,
    }


def override_entry(one: Override | None) -> Json:
    """Return an override as JSON."""
    if one is None:
        return None
    return {
        "replicas": one.replicas,
        "isMinimum": one.is_minimum,
        "until": time_text(one.until),
        "owner": one.owner,
        "reason": one.reason,
    }


def _occurrence(one: Occurrence | None) -> Json:
    if one is None:
        return None
    return {
        "name": one.name,
        "minReplicas": one.replicas,
        "startsAt": time_text(one.starts_at),
        "readyAt": time_text(one.ready_at),
        "until": time_text(one.until),
    }


def _time(at: datetime | None) -> str | None:
    return None if at is None else time_text(at)
