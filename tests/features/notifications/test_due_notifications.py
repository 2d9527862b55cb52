"""What a receiver gets while alerts come, change and end."""

from __future__ import annotations

from datetime import timedelta

from controller.core.model.conditions import Condition, ConditionStatus
from controller.core.status.alerts import Alert, FleetAlerts, Kind, find_alerts
from controller.core.status.notifications import Records, after_delivery, find_due
from tests.harness.builders import NOW

CLEAR = FleetAlerts("web")
UNKNOWN = FleetAlerts("web", unknown=frozenset(Kind))


def stalled(cause: str = "Locked") -> FleetAlerts:
    return FleetAlerts("web", alerts=(Alert(Kind.STALLED, cause, cause),))


def play(*steps: tuple[int, FleetAlerts | None]) -> list[tuple[int, str]]:
    """Return the minute and state of each notification. None is a fleet that was removed."""
    sent: Records = {}
    got = []
    for minute, fleet in steps:
        sent, due = find_due(sent, {"key": fleet} if fleet else {}, NOW + timedelta(minutes=minute))
        for one in due:
            sent = after_delivery(sent, one)
            got.append((minute, one.state))
    return got


def test_flapping_alert_is_sent_once() -> None:
    """An alert that is absent for five minutes at a time is neither resolved nor repeated."""
    steps = ((minute, CLEAR if minute % 10 else stalled()) for minute in range(0, 300, 5))
    assert play(*steps) == [(0, "Firing")]


def test_each_cause_is_sent_once() -> None:
    """Two causes that alternate are sent once each."""
    steps = ((minute, stalled(f"cause {minute % 2}")) for minute in range(120))
    assert play(*steps) == [(0, "Firing"), (11, "Firing")]


def test_unknown_is_not_resolved() -> None:
    """While a fleet is not observed, its alert is neither resolved nor repeated."""
    assert play((0, stalled()), (1, CLEAR), (2, UNKNOWN), (3000, UNKNOWN)) == [(0, "Firing")]


def test_removed_fleet_is_resolved() -> None:
    """The alert of a fleet that was removed is resolved once."""
    assert play((0, stalled()), (1, None), (11, None), (30, None))[1:] == [(11, "Resolved")]


def test_clock_set_back() -> None:
    """If the clock was a year ahead at the first notification, the reminder still comes a day after its correction."""
    assert play((525_600, stalled()), (0, stalled()), (1440, stalled()))[1:] == [(1440, "Reminder")]


def test_pass_without_plan_ends_nothing() -> None:
    """After a pass without a plan, the true conditions are alerts and all other kinds are unknown."""
    retiring = Condition("Retiring", ConditionStatus.TRUE, "SizeRetiring", "in 2028")
    alerts, unknown = find_alerts([retiring], None, None)
    assert alerts == (Alert(Kind.RETIRING, "SizeRetiring", "in 2028"),)
    assert unknown == set(Kind) - {Kind.RETIRING}
