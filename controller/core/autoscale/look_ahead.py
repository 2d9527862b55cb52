"""The demand that is expected when a VM that is requested now serves.

The constants were chosen on the tuning seeds of ``benchmarks/autoscale.py``. Constant demand is expected to stay.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from itertools import pairwise
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.model.autoscale import Startup
    from controller.core.model.metric_samples import Sample, Series

TREND = timedelta(minutes=2)
"""Growth is measured over this time, so that a burst is seen early."""
_BEFORE = timedelta(minutes=5)
"""It is measured from the highest value of this time, so that a low one does not look like growth."""
_NOISE = 0.08
_CONTINUES = 0.5
"""Share of the growth that is expected to continue until new members serve."""
_MOST_GROWTH = 1 / 3
_DIP = 0.8
_RESERVE = (0.015, 0.06)
"""Lowest and highest reserve as a share of demand, if new members serve after ``_USUAL_DELAY``."""
_USUAL_DELAY = timedelta(minutes=6)


def expected_demand(series: Series, target: float, window: timedelta, startup: Startup) -> float:
    """Return the newest demand, with growth and a reserve if it is the highest of the stabilization window."""
    newest = series.samples[-1]
    found, _ = series.window(window + TREND)
    then = newest.at - TREND
    earlier = [one for one in _with_later_members(found) if one.at <= then]
    highest = max([one.total for one in earlier], default=newest.total)
    if newest.total <= highest:
        return newest.total
    start = earlier[0].at
    before = max(one.total for one in earlier if start - one.at <= _BEFORE)
    if before < _DIP * highest:
        before = highest  # Demand that returns after a dip has not grown.
    growth = newest.total - before
    ahead = _CONTINUES * (startup.typical + startup.one_pass) / (newest.at - start)
    more = min(growth * ahead, _MOST_GROWTH * newest.total) if growth > _NOISE * before else 0.0
    recent = [one for one in found if newest.at - one.at <= window]
    return newest.total + more + reserve_for(recent, target, startup)


def _with_later_members(samples: Sequence[Sample]) -> Iterator[Sample]:
    """Yield the samples, newest first, with what members have added to the total just by beginning to serve since.

    That is no growth. If they take over load from the others, the total does not rise with them, and nothing changes.
    """
    yield from samples[:1]
    factor = 1.0
    for later, earlier in pairwise(samples):
        if earlier.serving and later.serving and earlier.total:
            factor *= max(1.0, min(later.total / earlier.total, later.serving / earlier.serving))
        yield earlier if factor == 1 else replace(earlier, total=earlier.total * factor)


def reserve_for(samples: Sequence[Sample], target: float, startup: Startup) -> float:
    """Return the demand that is added for fluctuation: about half a member's, and no more than the samples differ.

    It is larger if new members take longer to serve. The first sample is the newest.
    """
    totals = [one.total for one in samples]
    least, most = _RESERVE
    usual = min(max(target / 2, least * totals[0]), most * totals[0])
    delay = min(startup.typical + startup.one_pass, 3 * _USUAL_DELAY)
    # A total that changes only with the number of members does not fluctuate.
    present = samples[0].serving or 1
    for_present = [one.total / (one.serving or 1) * present for one in samples]
    fluctuation = min(max(values) - min(values) for values in (totals, for_present))
    return min(fluctuation, usual * (delay / _USUAL_DELAY))
