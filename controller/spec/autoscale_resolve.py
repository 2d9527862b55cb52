"""Convert a valid ``autoscale`` block to its values."""

from __future__ import annotations

from datetime import date, timedelta
from typing import TYPE_CHECKING

from controller.spec import autoscale_values
from controller.spec.model.windows import DAYS, time_of_day, time_zone

if TYPE_CHECKING:
    from controller.spec.model.autoscale import Autoscale, Schedule

_STABILIZATION_MINUTES = {"LookAhead": 15, "HPA": 5}


def resolve_autoscale(block: Autoscale) -> autoscale_values.Autoscale:
    """Return the values of a block, with all defaults filled in."""
    minutes = block.stabilization_minutes or _STABILIZATION_MINUTES[block.algorithm]
    return autoscale_values.Autoscale(
        min_replicas=block.min_replicas,
        max_replicas=block.max_replicas,
        metrics=tuple(
            autoscale_values.MetricTarget(one.name, float(one.target_per_member))
            for one in block.metrics
        ),
        schedules=tuple(
            _schedule(one, block.time_zone) for one in block.schedules if one.running is None
        ),
        off_hours=tuple(
            _schedule(one, block.time_zone) for one in block.schedules if one.running is not None
        ),
        stabilization=timedelta(minutes=minutes),
        fallback_replicas=block.fallback_replicas,
        learn_weeks=block.learn_weeks,
        algorithm=autoscale_values.Algorithm(block.algorithm),
        warm_members=block.warm.members if block.warm else 0,
        zone=time_zone(block.time_zone),
    )


def _schedule(schedule: Schedule, default_zone: str) -> autoscale_values.Schedule:
    return autoscale_values.Schedule(
        name=schedule.name,
        min_replicas=schedule.min_replicas or schedule.running or 0,
        ready_at=time_of_day(schedule.ready_at or schedule.start or ""),
        until=time_of_day(schedule.until),
        zone=time_zone(schedule.time_zone or default_zone),
        days=frozenset(map(DAYS.index, schedule.days or DAYS)),
        on=date.fromisoformat(schedule.date) if schedule.date else None,
    )
