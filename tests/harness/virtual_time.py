"""An event loop with virtual time: when all tasks wait, the clock advances to the next timer.

Concurrent requests then wait at the same time, as in reality. With a clock whose ``sleep`` only advances the time,
they would wait one after the other.
"""

from __future__ import annotations

import asyncio
import selectors
from typing import TYPE_CHECKING, Any

from controller.engine.system.clock import WallClock

if TYPE_CHECKING:
    from collections.abc import Coroutine
    from datetime import datetime

    from providers.simulated.world.clock import VirtualClock


class LoopClock:
    """A clock whose ``sleep`` waits in the event loop, so that other tasks can run."""

    def __init__(self, clock: VirtualClock) -> None:
        self._clock = clock

    @property
    def now(self) -> datetime:
        return self._clock.now

    @property
    def elapsed(self) -> float:
        return self._clock.elapsed

    async def sleep(self, seconds: float) -> None:
        # WallClock sleeps in the event loop, which takes no real time here.
        await WallClock().sleep(seconds)


class _AdvancingSelector(selectors.DefaultSelector):
    """Advances the clock instead of waiting."""

    def __init__(self, clock: VirtualClock) -> None:
        super().__init__()
        self._clock = clock

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        ready = super().select(0)
        if ready or timeout == 0:
            return ready
        if timeout is None:
            raise RuntimeError("deadlock: all tasks wait, and there is no timer")
        self._clock.advance(timeout)
        return []


class VirtualLoop(asyncio.SelectorEventLoop):
    """An event loop whose time is that of ``clock``."""

    def __init__(self, clock: VirtualClock) -> None:
        super().__init__(_AdvancingSelector(clock))
        self._virtual = clock

    def time(self) -> float:
        return self._virtual.elapsed

    def run_in_executor(self, _executor: Any, call: Any, *arguments: Any) -> asyncio.Future[Any]:
        """Make the call at once. Time would run on while a thread works, for example to compress a page."""

        async def at_once() -> Any:
            return call(*arguments)

        return self.create_task(at_once())


def run_in_time_of[T](clock: VirtualClock, work: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine in an event loop that uses this clock."""
    with asyncio.Runner(loop_factory=lambda: VirtualLoop(clock)) as runner:
        return runner.run(work)
