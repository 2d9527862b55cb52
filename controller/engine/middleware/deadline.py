"""Ends the calls of a command at its time limit, however slowly the cloud answers."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING

from providers.errors import OutcomeUnknown, Transient
from providers.middleware import Call, Change, Middleware

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.engine.system.clock import MonotonicClock
    from providers.base import Provider


LAST_CALL_SECONDS = 10.0
"""How long a call may take at least. A short time limit still allows one pass."""

LAST_CHANGE_SECONDS = 30.0
"""How long after the time limit the last pass may start changes."""


class DeadlinePassed(Transient):
    """No answer came before the time limit of the command. Trying again would exceed it."""


class Deadline(Middleware):
    """A provider whose calls end ``seconds`` after it was made, or after ``LAST_CALL_SECONDS``."""

    def __init__(self, provider: Provider, clock: MonotonicClock, seconds: float) -> None:
        super().__init__(provider)
        self._clock = clock
        self._end = clock.elapsed + seconds
        self._passed = False

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Read. Raises ``DeadlinePassed`` at the time limit, and for all later reads."""
        del call
        if not self._passed:
            with suppress(TimeoutError):
                return await self._limited(call_next)
        self._passed = True
        raise DeadlinePassed("Timeout", "no answer came before the time limit")

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Send a change. Raises ``OutcomeUnknown`` at the time limit, because it may have been made."""
        del change
        if self._clock.elapsed > self._end + LAST_CHANGE_SECONDS:
            raise DeadlinePassed("Timeout", "the time limit has passed, so the change was not sent")
        try:
            return await self._limited(call_next)
        except TimeoutError as error:
            raise OutcomeUnknown(
                "Timeout", "no answer came before the time limit; the change may have been made"
            ) from error

    async def _limited[T](self, call_next: Callable[[], Awaitable[T]]) -> T:
        left = self._end - self._clock.elapsed
        async with asyncio.timeout(max(left, LAST_CALL_SECONDS)):
            return await call_next()
