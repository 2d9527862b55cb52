"""When a daemon maintains its leases, and in which order it removes old names."""

from __future__ import annotations

import asyncio
import random

import pytest

from controller.engine.lease.sharded_lease import PROCESSES, REMOVE_AFTER_LEASES
from controller.engine.lease.shards import SHARDS
from providers.simulated.leases import LeaseTable
from providers.simulated.world.clock import VirtualClock
from tests.engine.lease.lease_processes import TIMES, World
from tests.harness.builders import NOW

pytestmark = pytest.mark.slow


def test_old_names_are_removed_in_order() -> None:
    """Names of ended processes of version 0.1 are removed in alphabetical order, independent of the hash seed."""

    class RecordingTable(LeaseTable):
        """A store that records removed names in order."""

        def __init__(self, clock: VirtualClock) -> None:
            super().__init__(clock)
            self.removed: list[str] = []

        def forget(self, name: str) -> None:
            super().forget(name)
            self.removed.append(name)

    async def story() -> None:
        here = World(random.Random(1))
        here.table = table = RecordingTable(here.clock)
        here.join("ann")
        ended = [f"{PROCESSES}{name}" for name in ("fay", "cat", "eve", "ben", "dan", "gus")]
        for name in ended:
            await here.leases(name).acquire(name)
        await here.run((REMOVE_AFTER_LEASES + 3) * TIMES.lease_seconds)
        removed = [name for name in table.removed if name.startswith(PROCESSES)]
        assert removed == sorted(ended)

    asyncio.run(story())


def test_daemon_wakes_up_only_when_needed() -> None:
    """Maintaining leases for an hour takes at most two waits in five seconds, and no lease is lost."""

    class CountingClock(VirtualClock):
        """A clock that counts waits and stops the daemon after an hour."""

        waits = 0

        def __init__(self, stop: asyncio.Event) -> None:
            super().__init__(NOW)
            self.stop = stop

        async def sleep(self, seconds: float) -> None:
            self.waits += 1
            if self.elapsed >= 3600:
                self.stop.set()
            await super().sleep(seconds)

    async def story() -> None:
        here, stop = World(random.Random(1)), asyncio.Event()
        ann = here.join("ann")
        ann.fleet_lease.leases.clock = here.table.clock = here.clock = clock = CountingClock(stop)
        await ann.fleet_lease.maintain(stop)
        assert len(ann.shards) == SHARDS
        assert here.problems == []
        print(f"{clock.waits} waits")
        assert clock.waits < 3600 / TIMES.poll_seconds * 2 + 10

    asyncio.run(story())
