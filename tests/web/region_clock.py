"""A clock for tests of pages: it shows the region's time and sleeps without waiting."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime

    from tests.web.state_setup import StateSetup


class SteppedClock:
    """Shows the time of a simulated region. ``sleep`` returns after other ready tasks have run."""

    def __init__(self, setup: StateSetup) -> None:
        self._setup = setup
        self.elapsed = 0.0
        """Sum of all sleeps in seconds."""

    @property
    def now(self) -> datetime:
        """The region's time."""
        return self._setup.provider.region.clock.now

    async def sleep(self, seconds: float) -> None:
        """Let other ready tasks run."""
        self.elapsed += max(0.0, seconds)
        turn = asyncio.get_running_loop().create_future()
        asyncio.get_running_loop().call_soon(lambda: turn.done() or turn.set_result(None))
        await turn
