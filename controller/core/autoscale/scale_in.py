"""How far a pool may shrink now, and what it waits for."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale.decision import Wait
from controller.core.autoscale.demand import TOLERANCE, demand_to_keep, members_for
from controller.core.autoscale.look_ahead import reserve_for
from controller.core.model.autoscale import Peak
from controller.spec.values import Algorithm

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.autoscale.decision import Need
    from controller.core.autoscale.demand import Question
    from controller.core.model.autoscale import Members, State
    from controller.core.model.metric_samples import Sample, Series
    from controller.spec.values import Autoscale

SHORTEST_PERIOD = timedelta(minutes=15)
"""A quarter of the members may be removed within this time, however short the stabilization window is."""
SMALLEST_STEP = 0.05
"""A metric does not remove a smaller share of the members."""


def obstacle(needs: Sequence[Need], members: Members) -> Wait | None:
    """Return why no member may be removed, whatever the demand."""
    if members.frozen:
        return Wait("the fleet is frozen")
    if members.meltdown:
        return Wait("too many VMs are unhealthy")
    return next(
        (Wait(f"{one.name} is missing: {one.missing}") for one in needs if one.missing), None
    )


def lowest_count(
    needs: Sequence[Need], samples: Mapping[str, Series], question: Question
) -> tuple[int, Wait | None]:
    """Return the lowest count that recent demand and the speed limit allow, and why it is not lower."""
    rules, state, members, now = question
    bounds = [_recent_demand(need, samples[need.name], question) for need in needs]
    bounds.append(_speed_limit(rules, state, members.existing, now))
    if state.kept_until is not None and now < state.kept_until:
        bounds.append((state.count, Wait("the count was set recently", state.kept_until)))
    # Of several reasons to keep the count, the one that lasts longest is shown.
    count, wait = max(bounds, key=lambda one: (min(one[0], state.count), one[1].until or now))
    return min(count, state.count), wait


def _recent_demand(need: Need, series: Series, question: Question) -> tuple[int, Wait]:
    """Return how many of the present members the highest demand of the window needs, and since when."""
    rules, state, members, now = question
    window, target, stuck = rules.stabilization, need.target, members.stuck
    if series.problem:
        return state.count, Wait(f"the last read of {need.name} has failed: {series.problem}")
    found, is_covered = series.window(window)
    if not is_covered:
        why = f"{need.name} has not been read for a whole stabilization window"
        return state.count, Wait(why, (found[-1].at if found else now) + window)
    demands = [demand_to_keep(one, target) for one in found]
    demands[0] += _demand_of_absent(found[0], question)
    if rules.algorithm is Algorithm.HPA:
        close = (state.count - stuck) * target * (1 - TOLERANCE)
        demands = [state.count * target if one >= close else one for one in demands]
    else:
        reserve = reserve_for(found, target, state.startup)
        demands = [one + reserve for one in demands]
    wish = min(state.count, members_for(max(demands), target, stuck))
    at = next(
        one.at
        for one, demand in zip(found, demands, strict=True)
        if members_for(demand, target, stuck) >= wish
    )
    if at == found[0].at and wish > (need.wish or 0):
        return wish, Wait(f"{need.name} is too close to the capacity of {wish} VMs")
    return wish, Wait(f"{need.name} needed {wish}", at + window, at)


def _demand_of_absent(newest: Sample, question: Question) -> float:
    """Return what the members that are out of service for a while would add to a metric that does not rise without them."""
    if not newest.serving:
        return 0.0
    count, members = question.state.count, question.members
    # Other VMs that do not exist may lack quota, and must not keep the count up for ever.
    expected = count if members.is_being_replaced else min(count, members.existing)
    absent = expected - members.stuck - newest.serving - newest.new
    return max(0, absent) * newest.total / newest.serving


def _period(rules: Autoscale) -> timedelta:
    return max(SHORTEST_PERIOD, rules.stabilization)


def _speed_limit(rules: Autoscale, state: State, existing: int, now: datetime) -> tuple[int, Wait]:
    """Members that an earlier scale-in has not deleted yet count too, so that removals do not add up."""
    period = _period(rules)
    peak = max((one for one in state.peaks if now < one.until + period), default=None)
    highest = max(state.count, existing, peak.replicas if peak else 0)
    why = (
        f"at most a quarter of {highest} VMs is removed in {period.total_seconds() / 60:g} minutes"
    )
    until = (
        None if peak is None and existing > state.count else (peak.until if peak else now) + period
    )
    return highest - max(1, highest // 4), Wait(why, until)


def peaks_after(rules: Autoscale, state: State, count: int, now: datetime) -> tuple[Peak, ...]:
    """Return the peaks after a change to ``count``. Two are merged into one that limits at least as much as both."""
    period = _period(rules)
    peaks = [one for one in state.peaks if now < one.until + period]
    if count < state.count:
        peaks = [*(one for one in peaks if one.replicas > state.count), Peak(state.count, now)]
    return tuple(peaks) if len(peaks) <= 2 else (peaks[0], Peak(peaks[1].replicas, now))
