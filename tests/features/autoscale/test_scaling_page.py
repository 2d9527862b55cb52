"""The picture of load, count and reason on the page of a fleet."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

from controller.core.autoscale.decision import Cause, Decision, Need
from controller.core.autoscale.events import count_events
from controller.core.autoscale.history import MAX_CHANGES, MAX_POINTS, History, with_decisions
from controller.core.model.autoscale import Override, State
from controller.formats.views.scaling_chart import chart_of
from tests.harness.builders import NOW

HOUR = timedelta(hours=1)


def decided(count: int, demand: float | None, cause: Cause = Cause.METRIC) -> Decision:
    need = Need("cpu", 10, None, demand, demand, None, count, "late" if demand is None else "")
    return Decision(count, count, cause, State(count), "cpu", needs=(need,))


def history_of(decisions: list[Decision], minutes: float) -> History:
    histories: dict[str, History] = {}
    for number, one in enumerate(decisions):
        histories = with_decisions(histories, {"": one}, NOW + timedelta(minutes=number * minutes))
    return histories[""]


def test_picture_of_two_hours() -> None:
    """The count is a step line, a missing metric interrupts its line, and bands show the reasons on a time axis."""
    decisions = [decided(2, 15), decided(2, None), decided(4, 30), decided(4, 20, Cause.SCHEDULE)]
    chart = chart_of(history_of(decisions, 30), 5, NOW + 2 * HOUR)
    assert chart is not None
    assert (chart.count, chart.maximum) == ("M0 60H50V20H100", 0)
    assert chart.loads == {"cpu": "M0 70h0M50 40L75 60h0"}
    assert [(one.start, one.width, one.kind) for one in chart.bands] == [
        (0, 25, "metric"),
        (25, 25, "missing"),
        (50, 25, "metric"),
        (75, 25, "schedule"),
    ]
    assert (chart.times[0], chart.times[-1]) == ((0, "12:00"), (100, "14:00"))


def test_gaps_and_wrong_values() -> None:
    """Nothing is drawn for a time without decisions, and one huge value does not flatten the count."""
    chart = chart_of(history_of([decided(4, 1e300), decided(4, 30)], 90), 40, NOW + 1.5 * HOUR)
    assert chart is not None
    assert (chart.count, chart.levels[-1].text) == ("M0 60H0 M100 60H100", "10")


def test_history_is_bounded() -> None:
    """The history has one day, and a limited size even if each pass changes the count."""
    steady = history_of([decided(2, 15)] * 400, 5)
    assert steady.points[-1].at - steady.points[0].at == 24 * HOUR - timedelta(minutes=5)
    assert len(history_of([decided(2, 15)] * 100, 0.5).points) == 14
    busy = history_of([decided(2 + number % 2, 15) for number in range(730)], 0.5)
    assert (len(busy.points), len(busy.changes)) == (MAX_POINTS, MAX_CHANGES)


def test_events_of_an_override() -> None:
    """A14: the start and the end of an override are events with its owner and reason."""
    before = decided(2, 15)
    state = State(9, override=Override(9, NOW + HOUR, "ana", "load test"))
    during = replace(before, count=9, previous=9, cause=Cause.OVERRIDE, state=state)
    words = "9 VMs until 2026-11-21 13:00 UTC, set by ana: load test"
    found = [
        f"{one.reason} {one.message}"
        for old, new in (({"a": before}, {"a": during}), ({"a": during}, {}))
        for one in count_events("web", old, new, NOW)
    ]
    assert found == [
        f"OverrideStarted pool a: {words}",
        "Rescaled pool a: from 2 to 9: an override sets 9",
        f"OverrideEnded pool a: it was {words}",
    ]
