"""How many members one metric needs, or why it cannot be used."""

from __future__ import annotations

import math
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

from controller.core.autoscale.decision import Need
from controller.core.autoscale.learned import history_spans, learned_demand
from controller.core.autoscale.look_ahead import TREND, expected_demand
from controller.core.model.metric_samples import MAX_AHEAD
from controller.spec.values import Algorithm

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.model.autoscale import Members, Startup, State
    from controller.core.model.metric_samples import Sample, Series
    from controller.spec.values import Autoscale, MetricTarget

TOLERANCE = 0.10
"""Demand may exceed the target of the members by this much without a scale-out."""
OUTLIER = 10
CONFIRMATION = timedelta(minutes=1)
"""How long a value that is ``OUTLIER`` times higher than all before must last until it is believed."""
_USUAL_ZONES = 3
"""A pool that is not spread gets the share of one that has this many zones."""
_MOST = 1_000_000
"""More members than any pool can have. Larger quotients may be infinite."""
_LARGEST = math.nextafter(math.inf, 0)
"""Limits the expected demand, because JSON has no infinity."""


class Question(NamedTuple):
    """What all metrics of a pool are evaluated with."""

    rules: Autoscale
    state: State
    members: Members
    now: datetime


def samples_needed(rules: Autoscale, startup: Startup, max_age: timedelta) -> timedelta:
    """Return for how long the samples of a metric must be kept."""
    return rules.stabilization + max(TREND, startup.typical) + 2 * max_age


def members_for(demand: float, target: float, stuck: int) -> int:
    """Return how many members carry a demand. A rounding error of the division adds none."""
    return math.ceil(min(demand / target, _MOST) * (1 - 1e-9)) + stuck if demand > 0 else 0


def need_of(metric: MetricTarget, series: Series, question: Question) -> Need:
    """Return what a metric needs now, or why it cannot be used."""
    rules, state, members, now = question
    name, target = metric.name, metric.target_per_member
    if not series.samples:
        is_early = series.started is not None and now - series.started <= series.max_age
        why = series.problem or "it has not been read yet"
        return Need(name, target, missing=why, is_pending=is_early)
    newest = series.samples[-1]
    if fault := _lateness(newest, series, now) or newest.fault:
        return Need(name, target, newest, missing=fault)
    if newest.serving == 0 and state.count:
        is_starting = not (members.stuck or members.meltdown)
        return Need(name, target, newest, missing="no VM serves", is_pending=is_starting)
    if _is_outlier(series, max(1, state.count) * target):
        why = f"its value is {OUTLIER} times higher than before, and not confirmed yet"
        return Need(name, target, newest, missing=why, is_pending=True)
    demand, expected = _demand(series, target, question)
    learned = None
    if series.history:
        spans = history_spans(rules, state.startup, now)
        learned = learned_demand(series.history, spans, _wanted(question))
        expected = max(expected, learned or 0)
    needed = members_for(expected, target, 0)
    added = _added(max(needed, rules.min_replicas), members) if needed else 0
    need = Need(name, target, newest, demand, expected, learned, needed + added, added=added)
    return need._replace(problem=series.problem)


def _wanted(question: Question) -> int:
    """Return how many members would serve if nothing was being replaced."""
    return max(0, question.state.count - question.members.stuck)


def _demand(series: Series, target: float, question: Question) -> tuple[float, float]:
    """Return the present and the expected demand."""
    rules, state, members, _ = question
    newest = series.samples[-1]
    serving = newest.serving or 0
    # VMs that a scale-in has not deleted yet are no surge: demand that returns keeps them.
    regular = max(_wanted(question), members.highest - members.stuck)
    is_overloaded = newest.total > serving * target * (1 + TOLERANCE)
    if serving > regular and not is_overloaded:
        # With a metric such as memory, each surge VM adds to the total, and would ask for another VM and more surge.
        without_surge = newest.total / serving * regular
        return without_surge, without_surge
    if rules.algorithm is Algorithm.HPA:
        return newest.total, newest.total
    expected = expected_demand(series, target, rules.stabilization, state.startup)
    return newest.total, min(expected, _LARGEST)


def _added(needed: int, members: Members) -> int:
    """Return how many VMs are added for stuck ones: at most one zone's share, because new VMs may fail for the same reason.

    The share is that of the ``needed`` VMs, so that it does not grow with those that are added. A lost zone may have had more.
    """
    even_share = math.ceil(needed / (members.zones if members.zones > 1 else _USUAL_ZONES))
    return min(members.stuck, max(even_share, min(members.lost_with_zone, needed)))


def _lateness(newest: Sample, series: Series, now: datetime) -> str | None:
    age = now - newest.at
    if age > series.max_age:
        return (
            series.problem
            or f"its newest value is older than {series.max_age.total_seconds() / 60:g} minutes"
        )
    return "its newest value has a time in the future" if -age > MAX_AHEAD else None


def _is_outlier(series: Series, capacity: float) -> bool:
    """Whether the newest value is far above all that have lasted, and above what the members can carry."""
    newest = series.samples[-1]
    if newest.total * (1 + 1e-9) < 2 * capacity:
        return False
    usable = [one for one in series.samples if one.at <= newest.at and not one.fault]
    highest = max(_lasting(usable), default=None)
    return highest is not None and newest.total >= OUTLIER * highest * (1 - 1e-9)


def _lasting(samples: Sequence[Sample]) -> Iterator[float]:
    """Yield each level that demand has kept for the time of ``CONFIRMATION``. So one wrong value confirms no other."""
    first = 0
    for last, one in enumerate(samples):
        settled = one.at - CONFIRMATION
        while first < last and samples[first + 1].at <= settled:
            first += 1
        if samples[first].at <= settled:
            yield min(found.total for found in samples[first : last + 1])


def demand_to_keep(sample: Sample, target: float) -> float:
    """Return the demand that a scale-in must leave room for. A member without a value is taken to be at its target."""
    if not sample.serving:
        return sample.total
    members, covered = sample.serving + sample.new, sample.covered or 0
    average = sample.total / sample.serving
    if 2 * covered < members:
        return members * max(target, average)
    return sample.total + sample.new * average + (members - covered) * max(0.0, target - average)
