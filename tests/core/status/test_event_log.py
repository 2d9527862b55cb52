"""The event log counts, combines and limits events as client-go does."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.model.availability import Phase
from controller.core.model.events import Event, EventReason
from controller.core.model.reasons import Prevented
from controller.core.status import event_log
from controller.core.status.event_log import BURST, CAPACITY, EventLog, record
from tests.harness.builders import NOW


def an_event(message: str = "no capacity", subject: str = "web-000001") -> Event:
    return Event("web", subject, Prevented.NO_CAPACITY, message, warning=True)


def after(seconds: float) -> timedelta:
    return timedelta(seconds=seconds)


def messages(log: EventLog) -> list[tuple[str, int]]:
    return [(one.event.message, one.count) for one in log.events]


def test_repeated_event_is_counted() -> None:
    """A repeated event raises the count and the last time."""
    log = EventLog()
    for minute in range(14):
        log = record(log, [an_event()], NOW + after(60 * minute))
    (one,) = log.events
    assert (one.count, one.first, one.last) == (14, NOW, NOW + after(13 * 60))
    assert one.event.type == "Warning"


def test_tenth_message_is_combined() -> None:
    """Nine different messages are separate events; one event stands for the tenth and all that follow."""
    log = EventLog()
    for number in range(12):
        log = record(log, [an_event(f"try {number}")], NOW + after(number))
    assert messages(log) == [
        *((f"try {number}", 1) for number in range(9)),
        (f"{event_log.COMBINED}try 11", 3),
    ]
    assert [one.combined for one in log.events] == [False] * 9 + [True]


def test_combined_event_counts_separately() -> None:
    """A message that already has its own event is counted there, not in the combined one."""
    log = record(EventLog(), [an_event(f"try {number}") for number in range(10)], NOW)
    assert log.events[-1].combined
    log = record(log, [an_event("try 9")], NOW + after(1))
    assert messages(log)[-2:] == [(f"{event_log.COMBINED}try 9", 1), ("try 9", 1)]


def test_combining_ends_after_ten_minutes() -> None:
    """After more than ten minutes without events a message is separate again."""
    log = EventLog()
    for number in range(10):
        log = record(log, [an_event(f"try {number}")], NOW)
    just = record(log, [an_event("late")], NOW + after(600))
    assert messages(just)[-1] == (f"{event_log.COMBINED}late", 2)
    later = record(log, [an_event("late")], NOW + after(601))
    assert messages(later)[-1] == ("late", 1)


def test_nine_repeated_messages_are_not_combined() -> None:
    """Nine messages that are repeated are counted, not combined."""
    log = EventLog()
    for turn in range(2):
        log = record(log, [an_event(f"try {number}") for number in range(9)], NOW + after(turn))
    assert {count for _, count in messages(log)} == {2}


def test_many_events_are_suppressed() -> None:
    """One object can have 25 events at once and then one every five minutes; other objects are not affected."""
    log = record(EventLog(), [an_event()] * (BURST + 5), NOW)
    assert (messages(log), log.suppressed) == ([("no capacity", BURST)], 5)
    log = record(log, [an_event()], NOW + after(299))
    assert messages(log) == [("no capacity", BURST)]
    # Suppressed events are counted: the next one that is recorded has the full count.
    log = record(log, [an_event(), an_event("other", "web-000002")], NOW + after(300))
    assert messages(log) == [("no capacity", BURST + 7), ("other", 1)]


def sizes(log: EventLog) -> list[int]:
    return [len(one) for one in (log.entries, log.similar, log.allowances)]


def test_log_size_is_limited() -> None:
    """The log has a maximum size, above which the oldest events are removed."""
    log = record(EventLog(), [an_event(subject="old"), an_event(subject="kept")], NOW)
    many = [an_event(subject=f"x{number}") for number in range(CAPACITY - 1)]
    log = record(record(log, many[:9], NOW), [an_event(subject="kept")], NOW)
    log = record(log, many[9:], NOW)
    assert sizes(log) == [CAPACITY] * 3
    subjects = {one.event.subject for one in log.events}
    assert "old" not in subjects
    assert "kept" in subjects


def test_events_are_kept_for_an_hour() -> None:
    """An event is removed an hour after it last happened, even without new events."""
    log = record(EventLog(), [an_event(subject="old"), an_event()], NOW)
    log = record(log, [an_event()], NOW + after(1800))
    log = record(log, [], NOW + after(3600))
    assert messages(log) == [("no capacity", 1), ("no capacity", 2)]
    log = record(log, [], NOW + after(3601))
    assert messages(log) == [("no capacity", 2)]
    log = record(log, [an_event(subject="old")], NOW + after(3602))
    assert messages(log) == [("no capacity", 2), ("no capacity", 1)]
    assert record(log, [], NOW + after(9999)).events == ()


def test_old_event_starts_again() -> None:
    """An event that is repeated after more than an hour counts as new."""
    log = record(EventLog(), [an_event(), an_event("other")], NOW + after(60))
    log = record(log, [replace(an_event("old"), at=NOW)], NOW + after(60))
    log = record(log, [an_event("old")], NOW + after(3601))
    assert messages(log)[-1] == ("old", 1)


def test_log_becomes_empty() -> None:
    """After some time without events nothing is left in the log."""
    log = EventLog()
    for number in range(3 * BURST):
        log = record(log, [an_event(f"try {number}"), an_event(subject=f"x{number}")], NOW)
    assert log.suppressed
    assert all(sizes(log))
    refilled = after(BURST * event_log.REFILL_SECONDS)
    assert sizes(record(log, [], NOW + refilled - after(1)))[2] > 0
    assert sizes(record(log, [], NOW + refilled)) == [0, 0, 0]


@pytest.mark.slow
def test_steady_rate_keeps_the_log_small() -> None:
    """At a steady rate of new events the log is as large after a day as after two hours."""
    log, found = EventLog(), []
    for minute in range(24 * 60):
        news = [an_event(subject=f"x{minute}-{number}") for number in range(10)]
        log = record(log, news, NOW + after(60 * minute))
        found.append(sizes(log))
    assert found[120] == found[-1]
    assert found[-1][0] == 61 * 10


def test_unchanged_log_is_returned() -> None:
    """Without new or old events ``record`` returns the same object."""
    log = record(EventLog(), [an_event()], NOW)
    assert record(log, [], NOW + after(299)) is log
    assert record(log, [], NOW + after(300)) is not log


def test_suppressed_event_keeps_published_state() -> None:
    """While an event is suppressed, the log shows it as last published."""
    log = record(EventLog(), [an_event()] * BURST, NOW)
    for minute in range(1, 5):
        log = record(log, [an_event()], NOW + after(60 * minute))
    (one,) = log.events
    assert (one.count, one.last, log.suppressed) == (BURST, NOW, 4)


def test_time_of_the_event_counts() -> None:
    """An event with its own time keeps it, and an earlier one changes only the first time."""
    late = Event("web", "web", EventReason.READY, "well", at=NOW + after(60))
    early = Event("web", "web", EventReason.READY, "well", at=NOW)
    (one,) = record(EventLog(), [late, early], NOW + after(90)).events
    assert (one.first, one.last, one.count) == (NOW, NOW + after(60), 2)


def test_events_of_one_fleet() -> None:
    """The events of one fleet can be listed separately."""
    other = Event("db", "db", EventReason.FROZEN, "held", warning=True, at=NOW)
    log = record(EventLog(), [an_event(), other], NOW + after(1))
    assert [one.event.reason for one in log.of("db")] == [EventReason.FROZEN]
    assert [one.event.fleet for one in log.events] == ["db", "web"]


def test_reasons_are_unique() -> None:
    """No reason of an event has two meanings."""
    lists = [{one.value for one in words} for words in (EventReason, Prevented, Phase)]
    # A member that is being deleted is the one word in common, and it says the same.
    assert lists[0] & lists[1] == set()
    assert lists[0] & lists[2] == {"Deleting"}
    assert lists[1] & lists[2] == set()
