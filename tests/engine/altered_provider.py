"""Providers whose observations are altered, as after an incomplete or outdated answer."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from providers.middleware import Middleware

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence
    from random import Random

    from providers.base import (
        Catalog,
        NetworkQuestion,
        OrphanQuery,
        ScaleSetRef,
        ScaleSetSnapshot,
    )
    from providers.middleware import Call, Change


@dataclass(eq=False)
class AlteredProvider(Middleware):
    """``alter`` gets each snapshot, and whether VMs were read by name. ``quotas`` False hides the quotas."""

    alter: Callable[[ScaleSetSnapshot, bool], ScaleSetSnapshot] = lambda snapshot, _: snapshot
    quotas: bool = True

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Return the altered snapshot."""
        snapshot = await super().observe(ref, names, leftovers)
        return self.alter(snapshot, names is not None)

    async def catalog(
        self, subscription: str, location: str, network: NetworkQuestion | None = None
    ) -> Catalog:
        """Return the catalog with or without quotas."""
        catalog = await super().catalog(subscription, location, network)
        return catalog if self.quotas else replace(catalog, quotas={})


@dataclass(eq=False, kw_only=True)
class TurnTakingProvider(Middleware):
    """Lets other tasks run before each call, a random number of times."""

    turns: Random

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Wait, then observe."""
        del call
        await self._wait()
        return await call_next()

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Wait, then send the change."""
        del change
        await self._wait()
        return await call_next()

    async def _wait(self) -> None:
        for _ in range(self.turns.randrange(4)):
            await asyncio.sleep(0)
