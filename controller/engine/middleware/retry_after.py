"""Respects ``Retry-After``: a throttled kind of request is not sent to a fleet again before the given time.

This also holds when an edited spec or a new lease starts a pass earlier. Other requests of the pass
are sent, so a throttled creation does not delay a deletion.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING

from providers.errors import Throttled
from providers.middleware import Call, Change, Middleware

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.engine.system.clock import Clock, MonotonicClock
    from providers.base import Provider


_TOLERANCE = 1e-3
"""Seconds by which a timer may end early."""


class RetryLater(Throttled):
    """Raised instead of sending a request before the ``Retry-After`` time of an earlier response."""


@dataclass(slots=True)
class RetryAfterTimes:
    """For each fleet and kind of request, the time before which it is not sent again.

    With a ``monotonic`` clock, these times stay right when the time of day is set.
    """

    clock: Clock
    monotonic: MonotonicClock | None = None
    _until: dict[tuple[str, Call], tuple[float, Throttled]] = field(default_factory=dict)

    def refusal(self, key: str, call: Call) -> RetryLater | None:
        """Return the error for a request that may not be sent yet, or None."""
        until, error = self._until.get((key, call), (0.0, None))
        left = until - self._seconds()
        if error is None or left <= _TOLERANCE:
            self._until.pop((key, call), None)
            return None
        return RetryLater(error.code, error.message, until=self.clock.now + timedelta(seconds=left))

    def record(self, key: str, call: Call, error: Throttled) -> None:
        """Remember a throttled request."""
        left = (error.until - self.clock.now).total_seconds()
        self._until[key, call] = (self._seconds() + left, error)

    def _seconds(self) -> float:
        return self.monotonic.elapsed if self.monotonic else self.clock.now.timestamp()


class RetryAfterMiddleware(Middleware):
    """The provider for passes over one fleet that refuses throttled requests without sending them."""

    def __init__(self, inner: Provider, times: RetryAfterTimes, key: str) -> None:
        super().__init__(inner)
        self._times = times
        self._key = key

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Observe, unless such a request was throttled."""
        return await self._send(call, call_next)

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Send a change, unless such a request was throttled."""
        return await self._send(change.call, call_next)

    async def _send[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        refusal = self._times.refusal(self._key, call)
        if refusal is not None:
            raise refusal
        try:
            return await call_next()
        except Throttled as error:
            self._times.record(self._key, call, error)
            raise
