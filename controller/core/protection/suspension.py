"""Suspensions of single processes of a fleet, such as creations or deletions, for a limited time."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import interventions
from controller.core.model.phrases import paused_by
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.suggestions import suggest
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.spec.values import Fleet, Suspension
    from providers.base import ScaleSet

_NAMES = {
    Process.CREATE: "creations",
    Process.DELETE: "deletions",
    Process.DRIFT: "the replacement of outdated VMs",
    Process.REPAIR: "repair",
    Process.REBALANCE: "rebalancing",
    Process.MAINTENANCE: "maintenance",
    Process.SWEEP: "cleanup of orphaned resources",
}
_PLURAL = frozenset({Process.CREATE, Process.DELETE})

SUSPENDED_FLEET = "the fleet is suspended by its spec: it is observed but not changed"


def describe_pause(fleet: Fleet) -> str:
    """``the fleet is paused by ana: network outage``; empty unless the whole fleet is suspended."""
    if not fleet.suspended:
        return ""
    if not (fleet.paused_by or fleet.pause_reason):
        return SUSPENDED_FLEET
    why = fleet.pause_reason or "it is observed but not changed"
    return f"the fleet is {paused_by(fleet.paused_by, why)}"


def pause_notes(fleet: Fleet, scale_set: ScaleSet | None) -> Iterator[str]:
    """Say why the whole fleet is paused, or why it is not although its spec says so, and how that ends."""
    if fleet.suspended:
        yield describe_pause(fleet)
    pause = interventions.pause_of(fleet, scale_set)
    if pause is None:
        return
    when = f" at {pause.at:%Y-%m-%d %H:%M} UTC" if pause.at else ""
    if pause.what == interventions.PAUSED:
        yield f"the pause was set{when} in a tag, not in the spec; it lasts until {suggest('resume', fleet.title)}"
    else:
        yield (
            f"{pause.owner} resumed the fleet{when}{f' ({pause.reason})' * bool(pause.reason)}, although its spec has "
            "suspend: true; remove that line, or the next edit of the spec pauses the fleet again"
        )


def active(fleet: Fleet, process: Process, now: datetime) -> Suspension | None:
    """The suspension of a process that is in force at ``now``; None if there is none."""
    return next(
        (one for one in fleet.suspensions if one.process is process and one.until > now), None
    )


def describe(one: Suspension) -> str:
    """``deletions are suspended by ana: the audit runs``."""
    verb = "are" if one.process in _PLURAL else "is"
    return f"{_NAMES[one.process]} {verb} suspended by {one.owner}: {one.reason}"


def block(fleet: Fleet, process: Process, now: datetime) -> Blocked | None:
    """The plan's entry for a change that a suspension prevents; None if the process is not suspended."""
    one = active(fleet, process, now)
    return Blocked(Prevented.SUSPENDED, describe(one), until=one.until) if one else None


def notes(fleet: Fleet, now: datetime) -> Iterator[str]:
    """One note for each suspension in the spec, including those that have ended."""
    for one in fleet.suspensions:
        end = f"{one.until:%Y-%m-%d %H:%M} UTC"
        if one.until <= now:
            yield f"the suspension of {_NAMES[one.process]} by {one.owner} ended at {end}; remove it from the spec"
        else:
            yield f"{describe(one)}, until {end}"
