"""Events of autoscaling: new counts, overrides, missing metrics and the maximum."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.autoscale.decision import Cause
from controller.core.model.conditions import ACTIVE, LIMITED, ConditionStatus
from controller.core.model.events import Event, EventReason
from controller.core.model.phrases import of_pool

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.autoscale.decision import Decision
    from controller.core.model.autoscale import Override
    from controller.core.model.conditions import Condition

_RESTORED = (ConditionStatus.FALSE, ConditionStatus.TRUE)


def count_events(
    fleet: str, before: Mapping[str, Decision], after: Mapping[str, Decision], at: datetime
) -> Iterator[Event]:
    """Yield what has changed between the decisions of two passes, by pool name."""
    for pool in dict.fromkeys((*before, *after)):
        old, new = before.get(pool), after.get(pool)
        for reason, words in (*_overrides(old, new), *_counts(old, new)):
            yield Event(fleet, fleet, reason, of_pool(pool, words), at=at)


def condition_events(
    fleet: str, before: Sequence[Condition], after: Sequence[Condition], at: datetime
) -> Iterator[Event]:
    """Yield an event when a metric goes missing or returns, and when the maximum begins to limit the count."""
    known = {one.type: one.status for one in before}
    for one in (one for one in after if known.get(one.type) is not one.status):
        if (one.type, one.status) == (ACTIVE, ConditionStatus.FALSE):
            yield Event(fleet, fleet, EventReason.METRIC_MISSING, one.message, warning=True, at=at)
        elif (one.type, one.status) == (LIMITED, ConditionStatus.TRUE):
            yield Event(fleet, fleet, EventReason.SCALING_LIMITED, one.message, warning=True, at=at)
        elif one.type == ACTIVE and (known.get(ACTIVE), one.status) == _RESTORED:
            yield Event(fleet, fleet, EventReason.METRIC_RESTORED, one.message, at=at)


def change_reason(decision: Decision, previous: int) -> str:
    """Return why the count has changed from ``previous``. The reason of a limited scale-in only says why it is not larger."""
    is_limited = decision.count < previous and decision.cause is Cause.KEPT
    return f"fewer are needed now, but {decision.reason}" if is_limited else decision.reason


def override_text(override: Override) -> str:
    """Describe an override: ``12 VMs until 2026-11-21 14:00 UTC, set by ana: load test``."""
    least = "at least " if override.is_minimum else ""
    members = f"{override.replicas} VM{'' if override.replicas == 1 else 's'}"
    owner = f", set by {override.owner}" if override.owner else ""
    reason = f": {override.reason}" if override.reason else ""
    return f"{least}{members} until {override.until:%Y-%m-%d %H:%M} UTC{owner}{reason}"


def _overrides(old: Decision | None, new: Decision | None) -> Iterator[tuple[EventReason, str]]:
    before, after = (one.state.override if one else None for one in (old, new))
    if after is not None and after != before:
        yield EventReason.OVERRIDE_STARTED, override_text(after)
    elif before is not None and after is None:
        yield EventReason.OVERRIDE_ENDED, f"it was {override_text(before)}"


def _counts(old: Decision | None, new: Decision | None) -> Iterator[tuple[EventReason, str]]:
    if new is None:
        return
    previous = old.count if old else new.previous
    if new.count != previous:
        yield (
            EventReason.RESCALED,
            f"from {previous} to {new.count}: {change_reason(new, previous)}",
        )
