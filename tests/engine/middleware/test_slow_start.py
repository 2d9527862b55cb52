"""Slow start: creations begin in small numbers, and more are sent as the platform accepts them."""

from __future__ import annotations

import asyncio

import pytest

from controller.core.requeue.slow_start import FORGOTTEN_SECONDS, MOST_CREATIONS, SlowStartWindow
from controller.engine.middleware.retry_after import RetryLater
from controller.engine.middleware.slow_start import SlowStart
from controller.engine.system.clock import LoopClock
from providers.errors import LeaseLost, ProviderError, Rejected, Transient
from providers.simulated.world.clock import VirtualClock
from tests.harness.builders import NOW
from tests.harness.virtual_time import run_in_time_of


async def creations(
    slow_start: SlowStart, clock: LoopClock, count: int, error: ProviderError | None
) -> int:
    """Send this many creations at once, each taking a second. Return the most that were in flight."""
    most = 0

    async def one() -> None:
        nonlocal most
        async with slow_start.creation():
            most = max(most, slow_start.in_flight)
            await clock.sleep(1)
            if error is not None:
                raise error

    await asyncio.gather(*(one() for _ in range(count)), return_exceptions=True)
    return most


@pytest.mark.parametrize(
    ("error", "then"),
    [
        (None, MOST_CREATIONS),
        (Rejected("InvalidParameter", "wrong"), 4),
        (Transient("InternalServerError", "failed"), 1),
        (LeaseLost("LeaseNotHeld", "held by another process"), 4),
        (RetryLater("TooManyRequests", "wait", until=NOW), 4),
    ],
)
def test_limit_follows_the_outcomes(error: ProviderError | None, then: float) -> None:
    """The limit doubles while creations are accepted, falls to one when the platform fails, and otherwise stays."""

    async def story() -> tuple[int, int]:
        clock = LoopClock(NOW)
        slow_start = SlowStart(clock)
        first = await creations(slow_start, clock, 4, error)
        await creations(slow_start, clock, 400 if error is None else 20, error)
        return first, await creations(slow_start, clock, 200, None if error is None else error)

    first, later = run_in_time_of(VirtualClock(NOW), story())
    assert (first, later) == (4, then)


def test_limit_is_reset_after_a_while() -> None:
    """After five minutes without a creation the limit is small again."""
    wide = SlowStartWindow(64, 100.0)
    assert wide.before(100 + FORGOTTEN_SECONDS - 1) == wide
    assert wide.before(100 + FORGOTTEN_SECONDS).size == 4
