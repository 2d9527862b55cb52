"""Decides what one receiver gets now: each alert once, a reminder every day, and its end."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.status.alerts import Alert, FleetAlerts, Kind

REMINDER = timedelta(days=1)
QUIET = timedelta(minutes=10)
"""An alert must be absent this long before it is resolved, and another cause is sent no sooner after the last one."""
_CAUSES_KEPT = 20


class State(StrEnum):
    """Why a notification is sent."""

    FIRING = "Firing"
    REMINDER = "Reminder"
    RESOLVED = "Resolved"


@dataclass(frozen=True, slots=True)
class Sent:
    """An alert that a receiver has accepted, and that is not resolved. ``key`` is that of the fleet."""

    key: str
    kind: Kind
    fleet: str
    causes: tuple[str, ...]
    first_at: datetime
    last_at: datetime
    absent_since: datetime | None = None


@dataclass(frozen=True, slots=True)
class Notification:
    """What is due. ``record`` is to be kept when it is delivered, unless it is resolved."""

    state: State
    record: Sent
    message: str = ""


Records = dict[tuple[str, str], Sent]
"""What was sent, by the key of the fleet and the kind."""


def find_due(
    sent: Records, fleets: Mapping[str, FleetAlerts], now: datetime
) -> tuple[Records, list[Notification]]:
    """Return the updated records, and the notifications to send. The alerts of fleets that are missing have ended."""
    present = {(key, one.kind): one for key, fleet in fleets.items() for one in fleet.alerts}
    records: Records = {}
    due: list[Notification] = []
    for name, before in sent.items():
        fleet = fleets.get(before.key)
        is_absent = (before.key, before.kind) not in present and not (
            fleet and before.kind in fleet.unknown
        )
        # After the clock was set back, the waiting times start again.
        since = min(before.absent_since or now, now) if is_absent else None
        records[name] = replace(before, last_at=min(before.last_at, now), absent_since=since)
        if since and now - since >= QUIET:
            due.append(Notification(State.RESOLVED, records[name]))
    firing = (
        _firing(key, fleets[key].name, alert, records.get((key, kind)), now)
        for (key, kind), alert in present.items()
    )
    return records, [*filter(None, firing), *due]


def after_delivery(sent: Records, delivered: Notification) -> Records:
    """Return the records after a receiver has accepted a notification."""
    name = delivered.record.key, delivered.record.kind
    if delivered.state is State.RESOLVED:
        return {other: one for other, one in sent.items() if other != name}
    return {**sent, name: delivered.record}


def after_takeover(sent: Records, key: str, shared: Records, since: datetime) -> Records:
    """Return the records after this daemon has got a fleet at ``since``, whose records by all daemons are ``shared``.

    An earlier alert that only this daemon remembers may have been resolved by another one, so it is sent again if it lasts.
    """
    found = {
        name: replace(one, causes=()) if one.key == key and one.last_at < since else one
        for name, one in sent.items()
    }
    return found | {
        name: one
        for name, one in shared.items()
        if one.key == key and (name not in sent or sent[name].last_at <= one.last_at)
    }


def _firing(
    key: str, fleet: str, alert: Alert, before: Sent | None, now: datetime
) -> Notification | None:
    if before is None:
        record = Sent(key, alert.kind, fleet, (alert.cause,), now, now)
        return Notification(State.FIRING, record, alert.message)
    is_new = alert.cause not in before.causes
    if now - before.last_at < (QUIET if is_new else REMINDER):
        return None
    causes = (*before.causes, alert.cause)[-_CAUSES_KEPT:] if is_new else before.causes
    record = replace(before, fleet=fleet, causes=causes, last_at=now)
    return Notification(State.FIRING if is_new else State.REMINDER, record, alert.message)
