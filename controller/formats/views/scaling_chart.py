"""The geometry of the picture of a pool's last day. Positions are percentages from the left and from the top."""

from __future__ import annotations

import math
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from itertools import groupby, pairwise
from typing import TYPE_CHECKING, NamedTuple

from controller.core.autoscale.decision import Cause
from controller.core.autoscale.history import KEPT

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.autoscale.history import History, Point

REASONS = {
    "metric": "metrics",
    "schedule": "schedule",
    "override": "override",
    "limit": "limit of the spec",
    "missing": "metric missing",
}
"""The kinds of bands below the picture, and their words."""

_KINDS = {
    Cause.METRIC: "metric",
    Cause.KEPT: "metric",
    Cause.SCHEDULE: "schedule",
    Cause.OVERRIDE: "override",
}
_SHORTEST = timedelta(minutes=30)
_LONGEST_GAP = timedelta(minutes=30)
"""Without a decision for this long, for example while another process held the fleet, nothing is drawn."""
_TICK_MINUTES = (5, 10, 15, 30, 60, 120, 180)
_MAX_TICKS, _MAX_LEVELS = 8, 5


class Tick(NamedTuple):
    """A label of an axis."""

    position: float
    text: str


class Band(NamedTuple):
    """A period in which one of the ``REASONS`` set the count."""

    start: float
    width: float
    kind: str
    text: str


@dataclass(frozen=True, slots=True)
class Chart:
    """Paths for an SVG of 100 by 100 units. ``loads`` has the path of each metric; ``maximum`` is None above the picture."""

    count: str
    area: str
    loads: dict[str, str]
    maximum: float | None
    times: list[Tick]
    levels: list[Tick]
    bands: list[Band]
    description: str


class _Scale(NamedTuple):
    start: datetime
    end: datetime
    top: int

    def x(self, at: datetime) -> float:
        return round(100 * max(0.0, (at - self.start) / (self.end - self.start)), 2)

    def y(self, members: float) -> float:
        return round(100 - 100 * min(1.0, members / self.top), 2)


def chart_of(history: History, max_replicas: int | None, now: datetime) -> Chart | None:
    """Return the picture up to ``now``; None without a decision in the last day."""
    points = [one for one in history.points if now - KEPT <= one.at <= now]
    if not points:
        return None
    counts = [one.replicas for one in points]
    # One wrong value must not flatten the picture.
    load = min(2 * max(counts) + 1, max((v for one in points for _, v in one.loads), default=0))
    step = _level_step(max(*counts, load, 1) * 1.05)
    top = step * math.ceil(max(*counts, load, 1) * 1.05 / step)
    scale = _Scale(min(points[0].at, now - _SHORTEST), now, top)
    runs = list(_runs(points, now))
    names = sorted({name for one in points for name, _ in one.loads})
    return Chart(
        count=" ".join(_steps(run, scale) for run in runs),
        area=" ".join(f"{_steps(run, scale)}V100H{scale.x(run[0].at):g}Z" for run in runs),
        loads={name: " ".join(_line(run, name, scale) for run in runs) for name in names},
        maximum=scale.y(max_replicas) if max_replicas and max_replicas <= top else None,
        times=list(_times(scale)),
        levels=[Tick(scale.y(level), str(level)) for level in range(0, top + 1, step)],
        bands=[band for run in runs for band in _bands(run, scale)],
        description=(
            f"VMs from {points[0].at:%H:%M} to {now:%H:%M} UTC: at least {min(counts)}, "
            f"at most {max(counts)}, last {counts[-1]}"
        ),
    )


def _level_step(highest: float) -> int:
    steps = (first * power for power in (1, 10, 100, 1000, 10_000) for first in (1, 2, 5))
    return next(step for step in steps if highest <= step * _MAX_LEVELS)


def _runs(points: Sequence[Point], now: datetime) -> Iterator[list[Point]]:
    """Yield the points in groups without long gaps. The last count lasts until now."""
    run = [points[0]]
    for one in (*points[1:], points[-1]._replace(at=now, loads=())):
        if one.at - run[-1].at > _LONGEST_GAP:
            yield run
            run = []
        run.append(one)
    yield run


def _steps(run: Sequence[Point], scale: _Scale) -> str:
    changes = (two for one, two in pairwise(run) if one.replicas != two.replicas)
    moves = "".join(f"H{scale.x(one.at):g}V{scale.y(one.replicas):g}" for one in changes)
    return f"M{scale.x(run[0].at):g} {scale.y(run[0].replicas):g}{moves}H{scale.x(run[-1].at):g}"


def _line(run: Sequence[Point], name: str, scale: _Scale) -> str:
    """Return a line that is interrupted where the metric was missing. ``h0`` makes a single value a dot."""
    values = ((one.at, dict(one.loads).get(name)) for one in run)
    return "".join(
        "M" + "L".join(f"{scale.x(at):g} {scale.y(value or 0):g}" for at, value in part) + "h0"
        for is_known, part in groupby(values, key=lambda one: one[1] is not None)
        if is_known
    )


def _bands(run: Sequence[Point], scale: _Scale) -> Iterator[Band]:
    starts = [(kind, next(points).at) for kind, points in groupby(run, key=_kind)]
    for (kind, start), (_, end) in pairwise([*starts, ("", run[-1].at)]):
        width = round(scale.x(end) - scale.x(start), 2)
        yield Band(scale.x(start), width, kind, f"{start:%H:%M} to {end:%H:%M}: {REASONS[kind]}")


def _kind(point: Point) -> str:
    kind = _KINDS.get(point.cause, "limit")
    return "missing" if point.is_missing and kind in {"metric", "limit"} else kind


def _times(scale: _Scale) -> Iterator[Tick]:
    minutes = (scale.end - scale.start).total_seconds() / 60
    step = 60 * next(
        (one for one in _TICK_MINUTES if minutes <= one * _MAX_TICKS), _TICK_MINUTES[-1]
    )
    first = math.ceil(scale.start.timestamp() / step) * step
    for second in range(first, int(scale.end.timestamp()) + 1, step):
        at = datetime.fromtimestamp(second, UTC)
        yield Tick(scale.x(at), f"{at:%H:%M}")
