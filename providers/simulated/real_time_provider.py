"""A simulated region whose clock follows real time, for the daemon and the emulator.

A single command advances the region's clock itself. Here each call first advances the clock by the time that has
passed. Before a call returns, its changes are saved; calls at the same time share one save.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from providers.middleware import Middleware
from providers.shielding import shield
from providers.simulated.provider import SimulatedProvider

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence
    from datetime import datetime

    from providers.middleware import Call, Change
    from providers.simulated.region import SimulatedRegion
    from providers.summary import VmSummary


class ScaledClock:
    """A clock that advances the region's clock by ``speed`` seconds for each real second.

    ``elapsed`` counts real seconds. ``now`` and ``elapsed`` of this clock are the region's; ``sleep`` takes region
    seconds.
    """

    def __init__(
        self,
        region: SimulatedRegion,
        elapsed: Callable[[], float],
        *,
        sleep: Callable[[float], Awaitable[None]],
        speed: float = 1.0,
    ) -> None:
        if speed <= 0:
            raise ValueError(f"the speed must be greater than 0, not {speed}")
        self._region = region
        self._elapsed = elapsed
        self._sleep = sleep
        self._speed = speed
        self._last = elapsed()

    def sync(self) -> None:
        """Advance the region's clock by the time that has passed since the last call."""
        now = self._elapsed()
        passed, self._last = max(0.0, now - self._last), now
        self._region.clock.advance(passed * self._speed)

    @property
    def now(self) -> datetime:
        """The region's current time."""
        self.sync()
        return self._region.clock.now

    @property
    def elapsed(self) -> float:
        """Seconds of the region since its start."""
        self.sync()
        return self._region.clock.elapsed

    async def sleep(self, seconds: float) -> None:
        """Wait until this many seconds have passed in the region."""
        await self._sleep(max(0.0, seconds) / self._speed)


class RealTimeProvider(Middleware):
    """The provider interface for a region with a running clock. ``save`` None: the region is only in memory."""

    def __init__(
        self, region: SimulatedRegion, clock: ScaledClock, save: Callable[[], None] | None = None
    ) -> None:
        super().__init__(SimulatedProvider(region))
        self._region = region
        self._clock = clock
        self._save = save
        self._saved = region.world.changes
        self._saving: asyncio.Future[None] | None = None

    async def summarize(self, subscriptions: Sequence[str]) -> Mapping[str, VmSummary]:
        """Advance the clock, then count the VMs of all scale sets."""
        return await self._call(lambda: SimulatedProvider(self._region).summarize(subscriptions))

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Advance the clock, then read."""
        del call
        return await self._call(call_next)

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Advance the clock, then change."""
        del change
        return await self._call(call_next)

    async def _call[T](self, call: Callable[[], Awaitable[T]]) -> T:
        self._clock.sync()
        try:
            return await call()
        finally:
            await self._wait_until_saved()

    async def _wait_until_saved(self) -> None:
        """Wait until all changes so far are saved."""
        if self._save is None or self._saved == self._region.world.changes:
            return
        if self._saving is None:
            loop = asyncio.get_running_loop()
            self._saving = loop.create_future()
            loop.call_soon(self._write, self._save, self._saving)
        await shield(self._saving)

    def _write(self, save: Callable[[], None], saving: asyncio.Future[None]) -> None:
        self._saving = None
        changes = self._region.world.changes
        try:
            save()
        except Exception as error:  # noqa: BLE001 -- passed to the callers that wait for the save
            saving.set_exception(error)
            saving.exception()  # marks it as retrieved, in case no caller waits any more
        else:
            self._saved = changes
            saving.set_result(None)
