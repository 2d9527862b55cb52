"""A log of events that counts repeated ones, combines similar ones and limits their number.

The rules and numbers are those of client-go's event correlator (``tools/record/events_cache.go``), so that the log
reads like ``kubectl get events``:

- A repeated event raises a count.
- From the tenth different message of one object and reason within ten minutes on, one event stands for all.
- Each object can have 25 new events at once, and then one every five minutes.
- An event is forgotten an hour after it last happened. Above ``CAPACITY`` events, the oldest are forgotten first.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping
    from datetime import datetime

    from controller.core.model.events import Event

CAPACITY = 4096
"""Largest number of entries in each mapping of the log, as in client-go. Usually ``KEPT`` removes entries earlier."""

KEPT = timedelta(hours=1)
"""How long an event is kept after it last happened: the default of kube-apiserver's ``--event-ttl``."""

SIMILAR_MESSAGES = 10
SIMILAR_WITHIN = timedelta(seconds=600)
"""So many different messages of one object and reason are combined, if each follows the last within this time."""

BURST = 25
REFILL_SECONDS = 300.0
"""New events that one object can have at once, and the time after which it can have one more."""

COMBINED = "(combined from similar events): "

_KIND = 4
"""Length of the key of a combined event. The keys of other events also have the message."""


@dataclass(frozen=True, slots=True)
class LoggedEvent:
    """An event with its first and last time and its count. ``combined``: it stands for several messages."""

    event: Event
    first: datetime
    last: datetime
    count: int = 1
    combined: bool = False


@dataclass(frozen=True, slots=True)
class Entry:
    """The present count of an event, and the event as last published; None if it was always suppressed."""

    counted: LoggedEvent
    published: LoggedEvent | None


@dataclass(frozen=True, slots=True)
class _Similar:
    """Recent messages of one object and reason."""

    messages: tuple[str, ...]
    last: datetime

    def is_over(self, now: datetime) -> bool:
        """Whether the next message comes too late to be combined with these."""
        return now - self.last > SIMILAR_WITHIN


@dataclass(frozen=True, slots=True)
class _Allowance:
    """How many more events of one object could be published at ``at``."""

    left: float
    at: datetime

    def at_time(self, now: datetime) -> float:
        """The allowance at ``now``."""
        refilled = max(0.0, (now - self.at).total_seconds()) / REFILL_SECONDS
        return min(float(BURST), self.left + refilled)

    def is_full(self, now: datetime) -> bool:
        """Whether it is that of an object without events, so it need not be kept."""
        return self.at_time(now) >= BURST


_Key = tuple[str, ...]


@dataclass(frozen=True, slots=True)
class EventLog:
    """The events of all fleets. It is immutable; ``record`` returns a new one.

    ``suppressed`` counts how often an event was counted but not published. The mappings are ordered by last change.
    """

    entries: Mapping[_Key, Entry] = field(default_factory=dict)
    similar: Mapping[_Key, _Similar] = field(default_factory=dict)
    allowances: Mapping[_Key, _Allowance] = field(default_factory=dict)
    suppressed: int = 0

    @property
    def events(self) -> tuple[LoggedEvent, ...]:
        """All published events, the most recent last."""
        published = (one.published for one in self.entries.values() if one.published is not None)
        return tuple(sorted(published, key=lambda one: (one.last, one.event.subject)))

    def of(self, fleet: str) -> tuple[LoggedEvent, ...]:
        """The published events of one fleet, the most recent last."""
        return tuple(one for one in self.events if one.event.fleet == fleet)


def record(log: EventLog, events: Iterable[Event], now: datetime) -> EventLog:
    """Add events in their order and remove old ones. An event without a time gets ``now``.

    Returns the same object if nothing changes, as after most observations.
    """
    new_events = tuple(events)
    if not new_events and not _is_outdated(log, now):
        return log
    builder = _LogBuilder(log)
    for event in new_events:
        builder.add(event, event.at or now)
    return builder.build(now)


def rename_fleets(log: EventLog, names: Mapping[str, str]) -> EventLog:
    """Move the events of fleets to their new names, as when ``web`` becomes ``web-rg/web`` beside a second ``web``."""

    def renamed(one: LoggedEvent) -> LoggedEvent:
        fleet = names.get(one.event.fleet, one.event.fleet)
        return replace(one, event=replace(one.event, fleet=fleet))

    if not names:
        return log
    entries: dict[_Key, Entry] = {}
    for key, entry in log.entries.items():
        counted = renamed(entry.counted)
        published = renamed(entry.published) if entry.published else None
        entries[counted.event.fleet, counted.event.subject, *key[2:]] = Entry(counted, published)
    return replace(log, entries=entries)


def _is_outdated(log: EventLog, now: datetime) -> bool:
    """Whether the log has something to remove."""
    return (
        _is_first(log.entries, lambda one: _is_old(one, now))
        or _is_first(log.similar, lambda one: one.is_over(now))
        or _is_first(log.allowances, lambda one: one.is_full(now))
    )


def _is_old(entry: Entry, now: datetime) -> bool:
    return now - entry.counted.last > KEPT


class _LogBuilder:
    """A mutable copy of a log, used during one call of ``record``."""

    def __init__(self, log: EventLog) -> None:
        self._entries = dict(log.entries)
        self._similar = dict(log.similar)
        self._allowances = dict(log.allowances)
        self._suppressed = log.suppressed

    def add(self, event: Event, at: datetime) -> None:
        """Combine and count an event, and publish it unless its object has too many."""
        combined, key = self._combine(event, at)
        before = self._entries.get(key)
        if before is not None and _is_old(before, at):
            before = None
        entry = _counted(before, combined, at, combined=len(key) == _KIND)
        if self._may_publish((event.fleet, event.subject), at):
            _put(self._entries, key, Entry(entry, entry))
            return
        self._suppressed += 1
        _put(self._entries, key, Entry(entry, before.published if before else None))

    def build(self, now: datetime) -> EventLog:
        """The new log, without what has become old."""
        _drop_first(self._entries, lambda one: _is_old(one, now))
        _drop_first(self._similar, lambda one: one.is_over(now))
        _drop_first(self._allowances, lambda one: one.is_full(now))
        return EventLog(self._entries, self._similar, self._allowances, self._suppressed)

    def _combine(self, event: Event, at: datetime) -> tuple[Event, _Key]:
        kind = (event.fleet, event.subject, event.type, event.reason.value)
        before = self._similar.get(kind)
        messages = before.messages if before and not before.is_over(at) else ()
        if event.message not in messages:
            messages = (*messages, event.message)
        # Only as many messages are kept as are needed to recognize the next one as the tenth.
        kept = messages[-(SIMILAR_MESSAGES - 1) :]
        _put(self._similar, kind, _Similar(kept, at))
        if len(messages) < SIMILAR_MESSAGES:
            return event, (*kind, event.message)
        return replace(event, message=f"{COMBINED}{event.message}"), kind

    def _may_publish(self, subject: _Key, at: datetime) -> bool:
        before = self._allowances.get(subject, _Allowance(BURST, at))
        left = before.at_time(at)
        may = left >= 1
        _put(self._allowances, subject, _Allowance(left - 1 if may else left, max(before.at, at)))
        return may


def _counted(before: Entry | None, event: Event, at: datetime, *, combined: bool) -> LoggedEvent:
    if before is None:
        return LoggedEvent(event, at, at, combined=combined)
    known = before.counted
    first, last = min(known.first, at), max(known.last, at)
    return LoggedEvent(event, first, last, known.count + 1, combined)


def _put[T](entries: dict[_Key, T], key: _Key, value: T) -> None:
    """Set an entry and move it to the end. Above ``CAPACITY``, remove the first entry."""
    entries.pop(key, None)
    entries[key] = value
    if len(entries) > CAPACITY:
        del entries[next(iter(entries))]


def _is_first[T](entries: Mapping[_Key, T], condition: Callable[[T], bool]) -> bool:
    """Whether a condition is true for the first entry."""
    return bool(entries) and condition(next(iter(entries.values())))


def _drop_first[T](entries: dict[_Key, T], is_over: Callable[[T], bool]) -> None:
    """Remove entries from the start until one is not over. Later ones wait until it is their turn."""
    while entries and is_over(entries[first := next(iter(entries))]):
        del entries[first]
