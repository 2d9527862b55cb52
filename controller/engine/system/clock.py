"""Clocks. Only this module reads the time; all others get a clock or a time as an argument."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any, Protocol


class Clock(Protocol):
    """The time of day. The clock of the simulated region has the same methods."""

    @property
    def now(self) -> datetime:
        """The present time in UTC, with time zone."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Return after this many seconds on this clock; immediately for zero or less."""
        ...


class MonotonicClock(Protocol):
    """Measures durations. It is never adjusted, and it keeps running while the machine is suspended."""

    @property
    def elapsed(self) -> float:
        """Seconds since a fixed point in time."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Return after this many seconds; immediately for zero or less."""
        ...


class LoopTimer:
    """Waits with the timers of the running event loop. Base of all clocks whose seconds are real."""

    async def sleep(self, seconds: float) -> None:
        """Return after this many seconds; immediately for zero or less."""
        await asyncio.sleep(max(0.0, seconds))

    async def sleep_unless(self, wake_up: asyncio.Event, seconds: float) -> None:
        """Return when ``wake_up`` is set or after this many seconds. Needs a timer, but no task."""
        with suppress(TimeoutError):
            async with asyncio.timeout(max(0.0, seconds)):
                await wake_up.wait()


_BOOT_TIME: int | None = getattr(time, "CLOCK_BOOTTIME", None)


class WallClock(LoopTimer):
    """The clock of this machine."""

    @property
    def now(self) -> datetime:
        """The present time in UTC, with time zone."""
        return datetime.now(UTC)  # noqa: TID251 -- this is the clock module

    @property
    def elapsed(self) -> float:
        """Seconds since the machine was started, including the time when it was suspended.

        Platforms without such a clock use the monotonic one, which may stop while the machine is
        suspended.
        """
        return time.monotonic() if _BOOT_TIME is None else time.clock_gettime(_BOOT_TIME)

    def wait(self, seconds: float) -> None:
        """Block the calling thread. Do not call it in the thread of the event loop."""
        time.sleep(max(0.0, seconds))


def monotonic_microseconds() -> int:
    """Return the monotonic time as systemd counts it."""
    return time.monotonic_ns() // 1000


class DaemonClock(Clock, MonotonicClock, Protocol):
    """The time of day for people and clouds, and a monotonic time for all durations."""


class LoopClock(LoopTimer):
    """The time of the running event loop, starting at ``start``. In a virtual event loop it is virtual."""

    def __init__(self, start: datetime) -> None:
        self._start = start

    @property
    def now(self) -> datetime:
        """The present time in UTC, with time zone."""
        return self._start + timedelta(seconds=self.elapsed)

    @property
    def elapsed(self) -> float:
        """The time of the event loop in seconds."""
        return asyncio.get_running_loop().time()


async def sleep_unless(wake_up: asyncio.Event, seconds: float, clock: MonotonicClock) -> None:
    """Return when ``wake_up`` is set or after this many seconds on ``clock``, whichever clock it is."""
    if isinstance(clock, LoopTimer):
        await clock.sleep_unless(wake_up, seconds)
        return
    waiters: list[asyncio.Task[Any]] = [
        asyncio.create_task(wake_up.wait()),
        asyncio.create_task(clock.sleep(seconds)),
    ]
    try:
        await asyncio.wait(waiters, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for waiter in waiters:
            waiter.cancel()
