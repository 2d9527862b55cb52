"""The clock and the random numbers of the simulated region."""

from __future__ import annotations

from datetime import datetime, timedelta

import pytest

from providers.simulated.world.clock import VirtualClock
from providers.simulated.world.rng import SeededRng
from tests.providers.region_setup import START, run


def test_time_is_advanced() -> None:
    """Time changes only when it is advanced, or by sleeping."""
    clock = VirtualClock(START)
    clock.advance(30)
    run(clock.sleep(12.5))
    assert clock.now == START + timedelta(seconds=42.5)


def test_time_never_goes_back() -> None:
    """Time never goes back."""
    clock = VirtualClock(START, elapsed=10)
    with pytest.raises(ValueError, match="cannot advance by -1 seconds"):
        clock.advance(-1)
    run(clock.sleep(-1))
    clock.advance_to(START)
    assert clock.elapsed == 10


def test_advance_to_time() -> None:
    """The clock can be advanced to a given time."""
    clock = VirtualClock(START)
    clock.advance_to(START + timedelta(minutes=1))
    assert clock.elapsed == 60


def test_naive_start_refused() -> None:
    """The start time must be timezone-aware."""
    with pytest.raises(ValueError, match="aware start in UTC"):
        VirtualClock(datetime(2026, 11, 21, 12, 0))  # noqa: DTZ001 -- the mistake under test


def test_random_numbers_continue() -> None:
    """Random numbers continue from seed and count as if uninterrupted."""
    rng = SeededRng(seed=7)
    for _ in range(3):
        rng.uniform(0, 1)
    assert SeededRng(7, rng.drawn).hexadecimal(32) == rng.hexadecimal(32)


def test_random_numbers_stay_in_range() -> None:
    """Random numbers are spread over their range."""
    rng = SeededRng(seed=1)
    numbers = [rng.uniform(30, 60) for _ in range(1000)]
    assert min(numbers) >= 30
    assert max(numbers) <= 60
    assert 44 < sum(numbers) / 1000 < 46
