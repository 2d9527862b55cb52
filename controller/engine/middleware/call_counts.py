"""Measures each call to a provider, for metrics."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Protocol

from providers.errors import ProviderError
from providers.middleware import Call, Change, Middleware

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from controller.engine.system.clock import MonotonicClock
    from providers.base import Provider


ACCEPTED = "ok"
FAILED = "broken"
"""The outcome of a call that ended with an unexpected exception. It is a value of a metric label."""


class CallObserver(Protocol):
    """Receives each call that has ended."""

    def called(self, call: str, outcome: str, seconds: float) -> None:
        """``outcome`` is ``ok``, ``broken``, or the name of the exception class in ``providers.errors``."""
        ...


class MeteringMiddleware(Middleware):
    """A provider that reports its calls to an observer."""

    def __init__(self, provider: Provider, clock: MonotonicClock, observer: CallObserver) -> None:
        super().__init__(provider)
        self._clock = clock
        self._observer = observer

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Measure an observation."""
        with self._timed(call):
            return await call_next()

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Measure a change."""
        with self._timed(change.call):
            return await call_next()

    @contextmanager
    def _timed(self, call: Call) -> Iterator[None]:
        started = self._clock.elapsed
        outcome = FAILED
        try:
            yield
            outcome = ACCEPTED
        except ProviderError as error:
            outcome = type(error).__name__
            raise
        finally:
            self._observer.called(call, outcome, max(0.0, self._clock.elapsed - started))
