"""Slow start: after a start or a mass eviction, creations begin in small numbers that grow with success.

This limits all fleets of a subscription and region together. Within one pass, creations are also sent
in growing waves.
"""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from controller.core.requeue.slow_start import SlowStartWindow
from controller.engine.middleware.read_budget import budget_scope
from controller.engine.middleware.retry_after import RetryLater
from providers.errors import CallError, LeaseLost

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from controller.engine.system.clock import MonotonicClock
    from providers.base import ScaleSetRef


class SlowStarts:
    """The limit of each subscription and region, so that a region that does not answer delays no other."""

    def __init__(self, clock: MonotonicClock) -> None:
        self._clock = clock
        self._by_scope: dict[str, SlowStart] = {}

    def of(self, ref: ScaleSetRef) -> SlowStart:
        """Return the limit that applies to a scale set."""
        return self._by_scope.setdefault(budget_scope(ref), SlowStart(self._clock))


class SlowStart:
    """Limits how many creations are in flight at the same time."""

    def __init__(self, clock: MonotonicClock) -> None:
        self._clock = clock
        self._window = SlowStartWindow(at=clock.elapsed)
        self._in_flight = 0
        self._changed = asyncio.Condition()

    @property
    def in_flight(self) -> int:
        """Creations that have been sent and not answered yet."""
        return self._in_flight

    @asynccontextmanager
    async def creation(self) -> AsyncIterator[None]:
        """Wait until the creation in the block may be sent, and adjust the limit to its outcome."""
        async with self._changed:
            await self._changed.wait_for(self._has_room)
            self._in_flight += 1
        try:
            yield
        except LeaseLost, RetryLater:
            # The request was not sent, so it says nothing about the platform.
            raise
        except CallError:
            self._window = self._window.failed(self._clock.elapsed)
            raise
        else:
            self._window = self._window.accepted(self._clock.elapsed)
        finally:
            self._in_flight -= 1
            async with self._changed:
                self._changed.notify_all()

    def _has_room(self) -> bool:
        self._window = self._window.before(self._clock.elapsed)
        return self._in_flight < int(self._window.size)
