"""Alerts on what becomes of a fleet, whatever the cause, and the rule for when any alert is due."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.conditions import ACTIVE, ConditionStatus
from controller.core.model.reasons import Prevented
from controller.core.rollout import rollout_notes
from controller.core.status.alerts import Alert, Kind
from controller.core.status.notifications import QUIET

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.model.conditions import Condition
    from controller.core.model.steps import Plan
    from controller.core.status.alerts import FleetAlerts

LASTING = timedelta(minutes=15)
"""Longer than a restart, a takeover and the longest pause between two failed passes."""
SHORT_FOR = timedelta(minutes=30)
"""A large scale-out takes this long."""
PAUSED_FOR = timedelta(hours=4)

_OUTCOMES = (Kind.NOT_HELD, Kind.NOT_OBSERVED, Kind.NEEDS_ATTENTION, Kind.INSTANCES_MISSING)
_ORDER = (Kind.APPROVAL_NEEDED, Kind.STALLED, *_OUTCOMES)
"""An alert explains the outcomes after it, unless they begin much later."""

_UNWANTED = {
    "Frozen": ConditionStatus.TRUE,
    "Throttled": ConditionStatus.TRUE,
    ACTIVE: ConditionStatus.FALSE,
}
"""Conditions that usually pass by themselves, and need a person if they do not."""

Starts = dict[tuple[Kind, str], "datetime | None"]
"""Since when each alert of a fleet has applied, by kind and cause. None: another one that is due explains it."""


@dataclass(frozen=True, slots=True)
class LastPass:
    """The last pass of the holder. ``failure`` says why it failed, or is empty; ``missing`` VMs should serve and do not."""

    conditions: Sequence[Condition]
    plan: Plan | None
    failure: str = ""
    missing: int = 0


def not_held(why: str) -> Alert:
    """Return the alert of a fleet whose lease no process has."""
    return Alert(Kind.NOT_HELD, Kind.NOT_HELD, why, LASTING)


def overdue(due_at: datetime, now: datetime) -> Iterator[Alert]:
    """Yield the alert of a fleet whose pass is much too late."""
    if now - due_at > LASTING:
        words = f"its pass was due at {due_at:%Y-%m-%d %H:%M:%S} UTC, and has not ended"
        yield Alert(Kind.NOT_OBSERVED, due_at.isoformat(), words, LASTING)


def find_outcomes(last: LastPass) -> Iterator[Alert]:
    """Yield the outcomes of a pass. Their cause is their kind, so that one whose reason changes is still the same."""
    conditions = {one.type: one for one in last.conditions}
    if last.plan is None and last.failure:
        yield Alert(Kind.NOT_OBSERVED, Kind.NOT_OBSERVED, last.failure, LASTING)
    for reason, words in _needs(last, conditions):
        yield Alert(Kind.NEEDS_ATTENTION, Kind.NEEDS_ATTENTION, f"{reason}: {words}", LASTING)
    rollouts = last.plan.rollouts if last.plan else ()
    if last.plan and any(one.state == "Paused" and not one.cause for one in rollouts):
        words = f"RolloutPaused: {rollout_notes.describe_all(last.plan)}"
        yield Alert(Kind.NEEDS_ATTENTION, "RolloutPaused", words, PAUSED_FOR)
    if last.missing:
        words = "; ".join(_shortage(last, conditions))
        yield Alert(Kind.INSTANCES_MISSING, Kind.INSTANCES_MISSING, words, SHORT_FOR)


def _needs(last: LastPass, conditions: Mapping[str, Condition]) -> Iterator[tuple[str, str]]:
    """Yield what needs a person if it lasts, with its message. Reasons of Stalled have their own alerts."""
    attention, stalled = conditions["NeedsAttention"], conditions["Stalled"]
    if attention.status is ConditionStatus.TRUE and attention.reason != stalled.reason:
        yield attention.reason, attention.message
    for name, status in _UNWANTED.items():
        found = conditions.get(name)
        if found and found.status is status and found.reason != stalled.reason:
            yield found.reason, found.message
    if last.plan is None:
        return
    for work in last.plan.disruptions:
        if work.waits and work.waits.reason is Prevented.DRAIN_STUCK:
            yield work.waits.reason.value, f"{work.instance}: {work.waits.detail}"
    if last.failure and not last.missing:
        yield "PassesFail", last.failure


def _shortage(last: LastPass, conditions: Mapping[str, Condition]) -> Iterator[str]:
    yield f"{last.missing} {'VM is' if last.missing == 1 else 'VMs are'} missing"
    yield conditions["Ready"].message
    for name in ("CapacityBlocked", "QuotaBlocked"):
        if conditions[name].status is ConditionStatus.TRUE:
            yield conditions[name].message


def find_lasting(fleet: FleetAlerts, before: Starts, now: datetime) -> tuple[FleetAlerts, Starts]:
    """Return one alert of each kind that has lasted long enough, and the starts for the next call.

    The kinds of the others become unknown, so that they are neither sent nor resolved.
    """
    starts: Starts = {name: at for name, at in before.items() if name[0] in fleet.unknown}
    due: dict[Kind, Alert] = {}
    explaining: dict[Kind, datetime] = {}
    for alert in sorted(fleet.alerts, key=lambda one: _rank(one.kind)):
        name = alert.kind, alert.cause
        known = alert.since or before.get(name, now)
        start = min(known or now, now)
        explained_by = {
            kind
            for kind, at in explaining.items()
            if kind is not alert.kind and (known is None or start < at + QUIET)
        }
        if alert.kind in _OUTCOMES and explained_by:
            # An alert that ends before it is sent has told no one, so the time of the outcome runs on.
            starts[name] = None if explained_by & due.keys() else known
            continue
        starts[name] = start
        if alert.kind in _ORDER and alert.wait <= SHORT_FOR:
            explaining.setdefault(alert.kind, start)
        if now - start >= alert.wait:
            due.setdefault(alert.kind, alert)
    unknown = (fleet.unknown | {one.kind for one in fleet.alerts}) - due.keys()
    return replace(fleet, alerts=tuple(due.values()), unknown=frozenset(unknown)), starts


def _rank(kind: Kind) -> int:
    return _ORDER.index(kind) if kind in _ORDER else len(_ORDER)
