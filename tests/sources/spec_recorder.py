"""Run a spec watcher in a test, and wait for the specs that it accepts."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Sequence
from typing import Any

from controller.core.acceptance.acceptance import AcceptedSpecs
from controller.engine.daemon.spec_watcher import SpecWatcher
from controller.engine.system.clock import WallClock
from controller.sources.base import SpecSource

TIMEOUT_SECONDS = 30.0


class SpecRecorder:
    """Records the accepted specs, and waits for expected ones."""

    def __init__(self) -> None:
        self.accepted: list[AcceptedSpecs] = []
        self._changed = asyncio.Event()

    def __call__(self, accepted: AcceptedSpecs) -> None:
        self.accepted.append(accepted)
        self._changed.set()
        self._changed = asyncio.Event()

    async def changed(self) -> None:
        """Wait until the accepted specs change."""
        changed = self._changed
        await changed.wait()

    async def until(self, condition: Callable[[AcceptedSpecs], bool]) -> AcceptedSpecs:
        """Wait until the latest accepted specs meet a condition, and return them."""

        async def wait() -> AcceptedSpecs:
            while not self.accepted or not condition(self.accepted[-1]):
                await self.changed()
            return self.accepted[-1]

        return await asyncio.wait_for(wait(), TIMEOUT_SECONDS)


def active_replicas(accepted: AcceptedSpecs) -> dict[str, int]:
    """Return the replicas of all fleets that are not frozen."""
    return {
        one.name: one.fleet.replicas
        for one in accepted.specs
        if one.freeze is None and one.fleet is not None
    }


def freeze_reasons(accepted: AcceptedSpecs) -> dict[str, str]:
    """Return the reason for each frozen fleet."""
    return {one.name: str(one.freeze.reason) for one in accepted.specs if one.freeze}


@contextlib.asynccontextmanager
async def watching_specs(
    sources: Sequence[SpecSource], **over: Any
) -> AsyncIterator[tuple[SpecWatcher, SpecRecorder]]:
    """Run a spec watcher until the end of the block."""
    recorder, stop = SpecRecorder(), asyncio.Event()
    watcher = SpecWatcher(sources, recorder, WallClock(), WallClock(), **over)
    running = asyncio.ensure_future(watcher.run(stop))
    try:
        yield watcher, recorder
    finally:
        stop.set()
        await asyncio.wait_for(running, TIMEOUT_SECONDS)
