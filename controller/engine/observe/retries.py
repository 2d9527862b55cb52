"""Tries a failed read again."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tenacity import AsyncRetrying, retry_if_exception, stop_after_attempt

from controller.engine.middleware.deadline import DeadlinePassed
from providers.errors import CallError, ProviderError, Throttled

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from tenacity import RetryCallState

    from controller.engine.system.clock import Clock

ATTEMPTS = 4
"""How often a read is tried in one pass."""

MAX_PAUSE_SECONDS = 60.0
"""The longest pause before a retry. If ``Retry-After`` is longer, the pass ends."""

MAX_RETRY_SECONDS = 60.0
"""A read that has failed for this long is not tried again, so that a command reports soon that Azure does not answer."""


async def read_with_retries[T](read: Callable[[], Awaitable[T]], clock: Clock) -> T:
    """Try a read up to ``ATTEMPTS`` times, with pauses of 1, 2 and 4 seconds or as given by ``Retry-After``."""
    started = clock.now
    # Nearly all reads succeed at once, and preparing retries for each took a twentieth of a pass.
    try:
        return await read()
    except ProviderError as error:
        first = [error]

    async def attempt() -> T:
        if first:
            raise first.pop()
        return await read()

    def pause(state: RetryCallState) -> float:
        error = state.outcome.exception() if state.outcome else None
        if isinstance(error, Throttled):
            return _seconds_until(error, clock)
        return float(2 ** (state.attempt_number - 1))

    def worth_repeating(error: BaseException) -> bool:
        if isinstance(error, Throttled):
            return _seconds_until(error, clock) <= MAX_PAUSE_SECONDS
        if isinstance(error, DeadlinePassed):
            return False
        took = (clock.now - started).total_seconds()
        return isinstance(error, CallError) and took < MAX_RETRY_SECONDS

    retrying = AsyncRetrying(
        sleep=clock.sleep,
        stop=stop_after_attempt(ATTEMPTS),
        wait=pause,
        retry=retry_if_exception(worth_repeating),
        reraise=True,
    )
    return await retrying(attempt)


def _seconds_until(error: Throttled, clock: Clock) -> float:
    return max(0.0, (error.until - clock.now).total_seconds())
