"""Maintenance windows open and close by the clock of their time zone."""

from __future__ import annotations

import random
from collections.abc import Iterable
from datetime import UTC, datetime, time, timedelta
from zoneinfo import ZoneInfo

import pytest

from controller.core.disruption.windows import next_slot
from controller.spec.values import Period, WeeklyWindow, Windows
from tests.harness.thorough import one_in

BERLIN = ZoneInfo("Europe/Berlin")
MINUTE, HOUR, DAY = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)
NO_TIME = timedelta(0)
CLOCK_CHANGES = [
    ("Europe/Berlin", "2026-03-29T01:00"),
    ("Europe/Berlin", "2026-10-25T01:00"),
    ("America/Santiago", "2024-09-08T04:00"),  # midnight is skipped
    ("America/Havana", "2024-11-03T05:00"),  # midnight is repeated
    ("America/Sao_Paulo", "2018-02-18T02:00"),  # back to the previous day
    ("Australia/Lord_Howe", "2024-04-06T15:00"),  # by half an hour
    ("Pacific/Apia", "2011-12-30T10:00"),  # a whole day is skipped
]


def utc(text: str) -> datetime:
    return datetime.fromisoformat(text).replace(tzinfo=UTC)


def weekly(start: str, end: str, days: Iterable[int] = range(7)) -> WeeklyWindow:
    return WeeklyWindow(frozenset(days), time.fromisoformat(start), time.fromisoformat(end), BERLIN)


def test_open_window_gives_now() -> None:
    """While the work fits, the answer is exactly the given moment, in UTC."""
    now = datetime(2026, 6, 1, 23, 0, 1, 500, tzinfo=BERLIN)
    for windows in (Windows(), Windows(allow=(weekly("22:00", "05:00"),))):
        slot = next_slot(windows, now, HOUR)
        assert (slot, slot.tzinfo) == (now, UTC)


def test_work_must_end_before_window_closes() -> None:
    """Work may end when the window closes, but not later, and at that moment the window is closed."""
    windows = Windows(allow=(weekly("22:00", "05:00", days=[0]),))
    last, next_monday = utc("2026-06-02T02:00"), utc("2026-06-08T20:00")
    assert next_slot(windows, last, HOUR) == last
    assert next_slot(windows, last + timedelta.resolution, HOUR) == next_monday
    assert next_slot(windows, last + HOUR, NO_TIME) == next_monday
    assert next_slot(windows, last, 8 * HOUR) is None


def test_adjacent_windows_join() -> None:
    """Work that is longer than each window fits into windows that follow each other."""
    weekend = (weekly("00:00", "00:00", days=[5, 6]), weekly("18:00", "00:00", days=[4]))
    slot = next_slot(Windows(allow=weekend), utc("2026-06-01T00:00"), 54 * HOUR)
    assert slot == utc("2026-06-05T16:00")


def test_search_ends_after_400_days() -> None:
    """A slot in 400 days is found, and a later one is not."""
    now = utc("2026-06-01T00:00")
    end = now + 400 * DAY
    assert next_slot(Windows(deny=(Period(now, end),)), now, HOUR) == end
    assert next_slot(Windows(deny=(Period(now, end + MINUTE),)), now, HOUR) is None


def test_l21_deny_wins_in_repeated_hour() -> None:
    """A denied time that the clock shows twice is denied both times."""
    windows = Windows(allow=(weekly("02:00", "04:00"),), deny=(weekly("02:00", "02:30"),))
    assert next_slot(windows, utc("2026-10-25T00:00"), NO_TIME) == utc("2026-10-25T00:30")
    assert next_slot(windows, utc("2026-10-25T00:00"), HOUR) == utc("2026-10-25T01:30")


def test_l21_skipped_times_do_not_count() -> None:
    """A window that starts in the skipped hour opens at the clock change, and one inside it does not open."""
    now = utc("2026-03-28T12:00")
    partly, wholly = weekly("02:30", "04:00"), weekly("02:15", "02:45")
    assert next_slot(Windows(allow=(partly,)), now, HOUR) == utc("2026-03-29T01:00")
    assert next_slot(Windows(allow=(wholly,)), now, NO_TIME) == utc("2026-03-30T00:15")


def covers(entry: WeeklyWindow | Period, moment: datetime) -> bool:
    if isinstance(entry, Period):
        return entry.start <= moment < entry.end
    local = moment.astimezone(entry.zone)
    today, clock = local.weekday() in entry.days, local.time()
    if entry.start < entry.end:
        return today and entry.start <= clock < entry.end
    yesterday = (local.weekday() - 1) % 7 in entry.days
    return (today and clock >= entry.start) or (yesterday and clock < entry.end)


def slot_by_the_minute(
    windows: Windows, now: datetime, duration: timedelta, limit: datetime
) -> datetime | None:
    start = moment = now
    while start <= limit:
        allowed = not windows.allow or any(covers(one, moment) for one in windows.allow)
        is_open = allowed and not any(covers(one, moment) for one in windows.deny)
        moment += MINUTE
        if not is_open:
            start = moment
        elif moment - start >= duration:
            return start
    return None


def random_entry(rng: random.Random, zone: ZoneInfo, change: datetime) -> WeeklyWindow | Period:
    def near_change() -> datetime:
        minutes = rng.choice((rng.randint(-6, 6) * 15, rng.randint(-720, 720)))
        return change.astimezone(zone) + minutes * MINUTE

    if rng.random() < 0.2:
        return Period(*sorted(near_change().astimezone(UTC) for _ in range(2)))
    days = frozenset(rng.sample(range(7), rng.randint(3, 7)))
    own_zone = zone if rng.random() < 0.9 else UTC
    return WeeklyWindow(days, near_change().time(), near_change().time(), own_zone)


def compare_with_oracle(name: str, change: datetime, seeds: Iterable[int]) -> None:
    zone = ZoneInfo(name)
    for seed in seeds:
        rng = random.Random(f"{name} {change} {seed}")
        allow, deny = (
            tuple(random_entry(rng, zone, change) for _ in range(rng.randint(0, most)))
            for most in (3, 2)
        )
        windows = Windows(allow, deny)
        now = change + rng.randint(-180, 90) * MINUTE
        duration = rng.choice((0, 1, 15, 30, 60, 90, 300)) * MINUTE
        limit = now + 30 * HOUR
        found = next_slot(windows, now, duration)
        within_limit = found if found and found <= limit else None
        assert within_limit == slot_by_the_minute(windows, now, duration, limit), f"seed {seed}"


@pytest.mark.parametrize(("name", "change"), CLOCK_CHANGES)
def test_l21_agrees_with_brute_force(name: str, change: str) -> None:
    """Around a clock change, random windows give the slot that a look at the clock in every minute finds."""
    compare_with_oracle(name, utc(change), one_in(25, range(500)))
