"""Lets a pass give up its place among the parallel passes while it waits for hooks, so that they delay no other fleet."""

from __future__ import annotations

from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import asyncio
    from collections.abc import AsyncIterator, Callable, Sequence
    from contextlib import AbstractAsyncContextManager

    from controller.core.model.hooks import HookAnswer, HookCall
    from controller.engine.services import HookRunner, Services
    from controller.spec.values import Fleet

type Waiting = Callable[[], AbstractAsyncContextManager[None]]
"""Returns a block during which a pass does not count as running."""


def with_waiting(services: Services, waiting: Waiting) -> Services:
    """Return the services of a pass that calls its hooks within ``waiting``."""
    if services.hooks is None:
        return services
    return replace(services, hooks=_WaitingHooks(services.hooks, waiting))


def releasing(services: Services, places: asyncio.Semaphore) -> Services:
    """Return the services of a pass that has acquired ``places``, and releases it while its hooks run."""

    @asynccontextmanager
    async def released() -> AsyncIterator[None]:
        places.release()
        try:
            yield
        finally:
            await places.acquire()

    return with_waiting(services, released)


@dataclass(frozen=True, slots=True)
class _WaitingHooks:
    hooks: HookRunner
    waiting: Waiting

    async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
        if not calls:
            return ()
        async with self.waiting():
            return await self.hooks.call(fleet, calls)
