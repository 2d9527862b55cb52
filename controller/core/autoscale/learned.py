"""Demand at the same time in past weeks, for ``learnWeeks``."""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from datetime import UTC, timedelta
from itertools import pairwise
from operator import attrgetter
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.model.autoscale import Startup
    from controller.core.model.metric_samples import Sample
    from controller.spec.values import Autoscale

_AROUND = timedelta(minutes=3)
_TIME = attrgetter("at")
_STEP = timedelta(minutes=2)
_MOSTLY = 2 / 3


def history_spans(
    rules: Autoscale, startup: Startup, now: datetime
) -> list[tuple[datetime, datetime]]:
    """Return, for each past week, the minutes around the time of day at which a VM that is requested now would serve."""
    if not rules.learn_weeks:
        return []
    local = (now + startup.typical + startup.one_pass).astimezone(rules.zone)
    weeks = range(1, rules.learn_weeks + 1)
    times = ((local - timedelta(weeks=week)).astimezone(UTC) for week in weeks)
    return [(at - _AROUND, at + _AROUND) for at in times]


def learned_demand(
    history: Sequence[Sample], spans: Sequence[tuple[datetime, datetime]], members: int
) -> float | None:
    """Return the median over the weeks that have values; None if none has.

    Each week contributes its median too, so that a single wrong value is not repeated a week later. If the total has
    followed the number of VMs, as in rollouts, it counts for at most the present number of ``members``.
    """
    most = members if _follows_members(history) else math.inf
    weeks = []
    for start, end in spans:
        found = history[
            bisect_left(history, start, key=_TIME) : bisect_right(history, end, key=_TIME)
        ]
        if totals := [_total_of(one, most) for one in found if not one.fault]:
            weeks.append(_lower_median(totals))
    return _lower_median(weeks) if weeks else None


def _total_of(sample: Sample, most: float) -> float:
    return sample.total * min(1.0, most / sample.serving) if sample.serving else sample.total


def _follows_members(history: Sequence[Sample]) -> bool:
    """Whether the total rose and fell with the number of VMs in the minutes in which that changed, as that of memory does."""
    if not history or history[0].serving is None:
        return False
    of_members = of_total = 0.0
    for before, after in pairwise(sample for sample in history if not sample.fault):
        if before.serving and after.serving and before.total and after.at - before.at <= _STEP:
            change = after.serving / before.serving - 1
            of_members += abs(change)
            same_way = (after.total / before.total - 1) * math.copysign(1, change)
            of_total += min(abs(change), max(0.0, same_way))
    return of_total > _MOSTLY * of_members


def _lower_median(values: list[float]) -> float:
    return sorted(values)[(len(values) - 1) // 2]
