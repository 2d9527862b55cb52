"""When the minimum of a schedule applies."""

from __future__ import annotations

import random
from dataclasses import replace
from datetime import UTC, date, datetime, time, timedelta
from zoneinfo import ZoneInfo

import pytest

from controller.core.autoscale.decide import decide
from controller.core.autoscale.decision import Decision
from controller.core.model.autoscale import Members, Startup
from controller.spec.values import Autoscale, Schedule
from tests.features.autoscale.decisions import MINUTE, MONDAY, DecidedPool, stored
from tests.harness.thorough import one_in

AT_ONCE = Startup(timedelta(0), timedelta(0), timedelta(0))
BERLIN = ZoneInfo("Europe/Berlin")
CHANGES = (
    ("Europe/Berlin", date(2026, 3, 29)),
    ("Europe/Berlin", date(2026, 10, 25)),
    ("America/Santiago", date(2026, 9, 6)),
    ("America/Havana", date(2026, 11, 1)),
    ("Australia/Lord_Howe", date(2026, 4, 5)),
    ("Pacific/Kiritimati", date(2026, 1, 1)),
    ("Pacific/Pago_Pago", date(2026, 1, 1)),
)
"""Days on which clocks change, also at midnight and by half an hour, and the zones that are farthest from UTC."""
STEP = 15 * MINUTE


def decided(now: datetime, *schedules: Schedule, startup: Startup = AT_ONCE) -> Decision:
    state = replace(stored(1), startup=startup)
    return decide(Autoscale(1, 100, schedules=schedules), {}, state, Members(), now)


def test_overlap_over_midnight() -> None:
    """A12: Where a schedule over midnight overlaps another one, the higher minimum applies at each minute."""
    night = Schedule("night", 10, time(22), time(2), days=frozenset({0}))
    backup = Schedule("backup", 20, time(1), time(1, 30), days=frozenset({1}))
    early = Schedule("early", 5, time(1, 45), time(3))
    start = MONDAY + timedelta(hours=21)
    counts = [decided(start + one * MINUTE, night, backup, early).count for one in range(7 * 60)]
    assert counts == [1] * 60 + [10] * 180 + [20] * 30 + [10] * 30 + [5] * 60 + [1] * 60


def test_slowest_start_sets_the_lead() -> None:
    """Story 35: A schedule starts the slowest start-up time and one pass before its members must be ready."""
    opening = Schedule("opening", 25, time(8, 55), time(10), BERLIN)
    startup = Startup(typical=4 * MINUTE, slowest=9 * MINUTE)
    start = datetime(2026, 1, 5, 8, 45, tzinfo=BERLIN)
    before, then = (decided(at, opening, startup=startup) for at in (start - MINUTE / 60, start))
    assert (before.count, before.next_change) == (1, start)
    assert (then.count, then.reason) == (25, 'schedule "opening" needs 25')


def test_friday_ends_on_friday() -> None:
    """After the last occurrence of a week, the count falls in steps, and the next one is on Monday."""
    opening = Schedule("opening", 8, time(9), time(10), days=frozenset(range(5)))
    pool = DecidedPool(
        Autoscale(4, 9, schedules=(opening,)), stored(4), now=MONDAY + timedelta(days=4, hours=9)
    )
    assert [pool.run(59.5).count, pool.run(0.5).count] == [8, 6]
    decision = pool.run(30)
    assert decision.next_schedule is not None
    assert (decision.count, decision.next_schedule.ready_at) == (
        4,
        MONDAY + timedelta(days=7, hours=9),
    )


def test_date_in_the_past() -> None:
    """A schedule with a date is announced months ahead, and is reported as past after its end."""
    sale = Schedule("sale", 40, time(0), time(0), on=date(2026, 11, 27))
    ahead, after = decided(MONDAY, sale), decided(datetime(2026, 11, 28, tzinfo=UTC), sale)
    assert (ahead.past_schedules, ahead.next_change) == ((), datetime(2026, 11, 27, tzinfo=UTC))
    assert (after.past_schedules, after.next_change, after.count) == (("sale",), None, 1)


def by_the_clock(schedule: Schedule, day: date, clock: dict[datetime, datetime]) -> set[datetime]:
    """Return the times of one occurrence, found by watching the clock. A skipped time counts by the more generous offset."""

    def moments(shown: datetime) -> list[datetime]:
        found = [at for at, local in clock.items() if local == shown]
        offsets = {local - at.replace(tzinfo=None) for at, local in clock.items()}
        return found or [(shown - offset).replace(tzinfo=UTC) for offset in offsets]

    last = day + timedelta(days=schedule.until <= schedule.ready_at)
    start = min(moments(datetime.combine(day, schedule.ready_at)))
    end = max(moments(datetime.combine(last, schedule.until)))
    return {at for at in clock if start <= at < end}


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(20, range(280)))
def test_agrees_with_brute_force(seed: int) -> None:
    """A12: Around clock changes, the minimum of random schedules is the one that is found by watching the clock."""
    rng = random.Random(seed)
    name, day = CHANGES[seed % len(CHANGES)]
    zone, noon = ZoneInfo(name), datetime.combine(day, time(12), UTC)
    times = [noon + step * STEP for step in range(-5 * 96, 5 * 96)]
    clock = {at: at.astimezone(zone).replace(tzinfo=None, fold=0) for at in times}
    hours = [time(hour, minute) for hour in (23, 0, 1, 2, 3, 12) for minute in (0, 30, 45)]
    schedules = [
        Schedule(
            f"s{size}",
            size,
            rng.choice(hours),
            rng.choice(hours),
            zone,
            frozenset(rng.sample(range(7), 4)),
        )
        for size in rng.sample(range(2, 50), 3)
    ]
    schedules[0] = replace(schedules[0], on=day)
    days = [day + timedelta(days=offset) for offset in range(-3, 4)]
    occurrences = [
        (one.min_replicas, by_the_clock(one, start, clock))
        for one in schedules
        for start in days
        if (start == one.on if one.on else start.weekday() in one.days)
    ]
    lead = rng.choice([0, 2])
    startup = replace(AT_ONCE, slowest=lead * STEP)
    for at in times[3 * 96 + 48 : 6 * 96 + 48]:
        soon = {at + step * STEP for step in range(lead + 1)}
        expected = max((size for size, when in occurrences if when & soon), default=1)
        assert decided(at, *schedules, startup=startup).count == expected, at
