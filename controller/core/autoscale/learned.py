"""Demand at the same time in past weeks, for ``learnWeeks``."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from datetime import UTC, timedelta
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
    history: Sequence[Sample], spans: Sequence[tuple[datetime, datetime]]
) -> float | None:
    """Return the median over the weeks that have values; None if none has.

    Each week contributes its median too, so that a single wrong value is not repeated a week later.
    """
    weeks = []
    for start, end in spans:
        found = history[
            bisect_left(history, start, key=_TIME) : bisect_right(history, end, key=_TIME)
        ]
        if totals := [one.total for one in found if not one.fault]:
            weeks.append(_lower_median(totals))
    return _lower_median(weeks) if weeks else None


def _lower_median(values: list[float]) -> float:
    return sorted(values)[(len(values) - 1) // 2]
