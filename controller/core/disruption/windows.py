"""Maintenance windows: when work that disrupts VMs may start.

A weekly window is open while the clock of its time zone shows one of its times. So it is shorter if the clock skips some
of them, and includes both occurrences of those that the clock repeats.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from controller.spec.values import Period

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from datetime import tzinfo

    from controller.spec.values import WeeklyWindow, Windows

HORIZON = timedelta(days=400)
_SEARCHES = (timedelta(0), timedelta(days=8), timedelta(days=40), HORIZON)
"""How far to look ahead. Short searches come first, because they are cheap and mostly succeed."""
_DAY = timedelta(days=1)
_SECOND = timedelta(seconds=1)

type _Span = tuple[datetime, datetime]
"""From the first moment until just before the second."""


def next_slot(windows: Windows, now: datetime, duration: timedelta) -> datetime | None:
    """Return the earliest moment from ``now`` on, in UTC, from which the windows stay open for ``duration``.

    A duration of 0 asks when they are open. None: there is no such moment within 400 days.
    """
    now = now.astimezone(UTC)
    for reach in _SEARCHES:
        searched = (now, now + reach + duration + _SECOND)
        allowed = _joined(windows.allow, searched) if windows.allow else [searched]
        for start, end in _without(allowed, _joined(windows.deny, searched)):
            if end - start >= duration and start - now <= reach:
                return start
    return None


def _joined(entries: Iterable[WeeklyWindow | Period], searched: _Span) -> list[_Span]:
    """Return the parts of ``searched`` that the entries cover, in order, with a gap between any two."""
    spans = sorted(
        (max(start, searched[0]).astimezone(UTC), min(end, searched[1]).astimezone(UTC))
        for entry in entries
        for start, end in _spans(entry, searched)
        if start < searched[1] and end > searched[0]
    )
    joined: list[_Span] = []
    for start, end in spans:
        if joined and start <= joined[-1][1]:
            joined[-1] = (joined[-1][0], max(end, joined[-1][1]))
        elif start < end:
            joined.append((start, end))
    return joined


def _without(allowed: list[_Span], denied: list[_Span]) -> Iterator[_Span]:
    """Yield the parts of the allowed spans that are not denied, in order."""
    index = 0
    for first, end in allowed:
        start = first
        while index < len(denied) and denied[index][0] < end:
            closes, opens = denied[index]
            if start < closes:
                yield start, closes
            start = max(start, opens)
            if opens > end:
                break  # It may also cover the next allowed span.
            index += 1
        if start < end:
            yield start, end


def _spans(entry: WeeklyWindow | Period, searched: _Span) -> Iterator[_Span]:
    """Yield at least those spans of an entry that overlap ``searched``."""
    if isinstance(entry, Period):
        yield entry.start, entry.end
        return
    # The offset of a time zone is less than a day, and a window lasts at most a day.
    day, last = searched[0].date() - 2 * _DAY, searched[1].date() + _DAY
    while day <= last:
        if day.weekday() in entry.days:
            end_day = day if entry.end > entry.start else day + _DAY
            start, end = datetime.combine(day, entry.start), datetime.combine(end_day, entry.end)
            yield from _while_clock_shows(start, end, entry.zone)
        day += _DAY


def _while_clock_shows(start: datetime, end: datetime, zone: tzinfo) -> tuple[_Span, ...]:
    """Return when the clock of a zone shows a time from ``start`` until ``end``, which are at most a day apart."""
    # For a time that is skipped or repeated, fold 0 gives the offset before the change, and fold 1 that after it.
    before = zone.utcoffset(start) or timedelta(0)
    after = zone.utcoffset(end.replace(fold=1)) or timedelta(0)
    start, end = start.replace(tzinfo=UTC), end.replace(tzinfo=UTC)
    if before == after:
        return ((start - before, end - before),)
    change = _clock_change(start - max(before, after) - _SECOND, end - min(before, after), zone)
    return (start - before, min(end - before, change)), (max(start - after, change), end - after)


def _clock_change(earlier: datetime, later: datetime, zone: tzinfo) -> datetime:
    """Return the first second at which a zone has the offset that it has at ``later``."""
    offset = later.astimezone(zone).utcoffset()
    while later - earlier > _SECOND:
        middle = earlier + (later - earlier) // (2 * _SECOND) * _SECOND
        if middle.astimezone(zone).utcoffset() == offset:
            later = middle
        else:
            earlier = middle
    return later
