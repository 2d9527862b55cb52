"""Load, count and reason of a pool during the last day. Only the memory of the daemon has them."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

from controller.core.autoscale.events import change_reason

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.autoscale.decision import Cause, Decision

KEPT = timedelta(days=1)
STEP = timedelta(minutes=4)
"""While the count and the usable metrics stay the same, points are at least this far apart."""
MAX_POINTS, MAX_CHANGES = 720, 100


class Point(NamedTuple):
    """One decision. ``loads`` has the demand of each usable metric in members: divided by its target."""

    at: datetime
    replicas: int
    cause: Cause
    is_missing: bool
    loads: tuple[tuple[str, float], ...]


class Change(NamedTuple):
    """A new count, and why."""

    at: datetime
    before: int
    after: int
    reason: str


@dataclass(frozen=True, slots=True)
class History:
    """Points and changes, the oldest first. The last point is always that of the latest decision."""

    points: tuple[Point, ...] = ()
    changes: tuple[Change, ...] = ()


def with_decisions(
    histories: Mapping[str, History], decisions: Mapping[str, Decision], now: datetime
) -> dict[str, History]:
    """Return the histories of pools after a pass. Those of pools without a decision expire."""
    kept = {pool: one for pool, one in histories.items() if now - one.points[-1].at < KEPT}
    return kept | {
        pool: _with_decision(kept.get(pool, History()), one, now) for pool, one in decisions.items()
    }


def _with_decision(history: History, decision: Decision, now: datetime) -> History:
    points = [one for one in history.points if now - KEPT < one.at <= now]
    changes = [one for one in history.changes if now - KEPT < one.at <= now]
    before = points[-1].replicas if points else decision.previous
    if decision.count != before:
        changes.append(Change(now, before, decision.count, change_reason(decision, before)))
    loads = tuple(
        (one.name, one.demand / one.target) for one in decision.needs if one.demand is not None
    )
    is_missing = any(not one.is_pending for one in decision.missing)
    if len(points) > 1 and _adds_little(points[-2], points[-1]):
        points.pop()
    points.append(Point(now, decision.count, decision.cause, is_missing, loads))
    return History(tuple(points[-MAX_POINTS:]), tuple(changes[-MAX_CHANGES:]))


def _adds_little(first: Point, second: Point) -> bool:
    is_same = (first.replicas, first.is_missing) == (second.replicas, second.is_missing)
    return is_same and len(first.loads) == len(second.loads) and second.at - first.at < STEP
