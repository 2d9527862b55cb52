"""Schedules with ``running``, which limit the count. Those that touch or overlap form one period."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale.schedules import occurrences

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.autoscale.decision import Occurrence
    from controller.core.model.autoscale import State
    from controller.spec.values import Autoscale

SHORTEST = timedelta(minutes=30)
"""VMs are not deallocated for less than this, so that a new estimate of the start-up time does not stop them again."""


def limit_at(rules: Autoscale, at: datetime) -> Occurrence | None:
    """Return the schedule with the lowest limit at a time. Its ``until`` is when more VMs may run."""
    coming = occurrences(rules.off_hours, at, timedelta(0))
    found = _lowest(coming, at)
    while found and (later := _lowest(coming, found.until)) and later.replicas <= found.replicas:
        found = found._replace(until=later.until)
    return found


def _lowest(coming: Sequence[Occurrence], at: datetime) -> Occurrence | None:
    active = (one for one in coming if one.starts_at <= at < one.until)
    return min(active, key=lambda one: one.replicas, default=None)


def in_force(rules: Autoscale, state: State, now: datetime) -> Occurrence | None:
    """Return the limit for the count now. It ends early enough for the VMs to serve at its end.

    With less than ``SHORTEST`` left, it lowers the count no further, but still keeps it from rising.
    """
    started_at = now + state.startup.lead
    found = _lasting_beyond(rules, now, started_at)
    if found is None or found.replicas >= state.count:
        return found
    lowering = _lasting_beyond(rules, now, started_at + SHORTEST)
    if lowering and lowering.replicas < state.count:
        return lowering
    return found._replace(replicas=state.count)


def _lasting_beyond(rules: Autoscale, now: datetime, end: datetime) -> Occurrence | None:
    """Return the lowest limit that applies from now until after a time."""
    found = limit_at(rules, now)
    while found and found.until <= end:
        found = limit_at(rules, found.until)
    return found


def next_change(rules: Autoscale, state: State, now: datetime) -> datetime | None:
    """Return when a limit begins or is lifted next."""
    coming, lead = occurrences(rules.off_hours, now, timedelta(0)), state.startup.lead
    times = (at for one in coming for at in (one.starts_at, one.until - lead))
    return min((at for at in times if at > now), default=None)


def lowest_count(rules: Autoscale, now: datetime) -> int:
    """Return ``minReplicas``, or the lower limit that applies now."""
    found = limit_at(rules, now) if rules.off_hours else None
    return min(rules.min_replicas, found.replicas) if found else rules.min_replicas
