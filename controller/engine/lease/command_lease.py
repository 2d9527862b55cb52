"""The leases of a command that makes a few passes and ends: exactly those on its fleets.

It takes all of them or none. Daemons see its claims and wait.
"""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from typing import TYPE_CHECKING

from controller.engine.lease.sharded_lease import DAEMON, ShardLease
from controller.engine.lease.shards import priority, shard_name, shard_of
from controller.engine.system.clock import sleep_unless
from providers.errors import LeaseHeld, ProviderError

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

_ATTEMPTS = 4
"""How often the claims of others are read, if another command claimed a fleet at the same time and may give way."""


class CommandShardLease(ShardLease):
    """The leases of a few fleets, for the duration of one command. It is bound to one event loop."""

    async def claim(self, keys: Sequence[str]) -> str | None:
        """Acquire the leases of these fleets. Return the refusal if another process has one, else None.

        Raises ``ProviderError`` if the lease store fails. After an error or a refusal nothing is
        held.
        """
        try:
            refusal = await self._claim(keys)
        except BaseException:
            await self.claims.withdraw()
            raise
        if refusal is not None:
            await self.claims.withdraw()
        self.notify_change()
        return refusal

    def set_fleets(self, keys: Collection[str], reported: Collection[str] = ()) -> None:
        """Do nothing: a command calls ``claim``."""

    @contextmanager
    def working_on(self, key: str) -> Iterator[None]:
        """Do nothing: a command hands nothing over before it ends."""
        del key
        yield

    async def maintain(self, stop: asyncio.Event) -> None:
        """Renew the leases until ``stop`` is set. A lost lease is not acquired again, so the command stops changing that fleet."""
        while not stop.is_set():
            await self.leases.renew_due()
            await sleep_unless(stop, self.leases.times.retry_seconds, self.leases.clock)

    async def release(self) -> None:
        """Release all leases."""
        try:
            await self.claims.withdraw()
            self.notify_change()
        finally:
            await self.leases.store.close()

    async def _claim(self, keys: Sequence[str]) -> str | None:
        await self.read(keys)
        if self._must_give_way(keys):
            return self._refusal(keys)
        shards = sorted({shard_of(key) for key in keys})
        answers = await asyncio.gather(*(self._share(shard_name(shard)) for shard in shards))
        for error in answers:
            if error is not None and not isinstance(error, LeaseHeld):
                raise error
        if any(answers):
            return self._refusal(keys)
        for shard in shards:
            fleets = frozenset(key for key in keys if shard_of(key) == shard)
            await self.claims.publish(shard, fleets)
        for _ in range(_ATTEMPTS):
            await self.read(keys)
            if all(map(self.has, keys)):
                return None
            if self._must_give_way(keys):
                break
            await self.leases.clock.sleep(self.leases.times.retry_seconds)
        return self._refusal(keys)

    def _must_give_way(self, keys: Sequence[str]) -> bool:
        """Whether a daemon claims one of the fleets, or a command with a higher priority."""
        me = self.leases.holder.id
        return any(
            one.role == DAEMON or priority(shard_of(key), one.id) > priority(shard_of(key), me)
            for key in keys
            for one in self.claims.rivals(key)
        )

    async def _share(self, name: str) -> ProviderError | None:
        try:
            await self.leases.share(name)
        except ProviderError as error:
            return error
        return None

    def _refusal(self, keys: Sequence[str]) -> str:
        """Name the processes that hold the leases, as far as the lease store shows them."""
        missing = [key for key in keys if not self.has(key)]
        # The lease on a shard names any one of the processes that share it.
        claimed = [key for key in missing if self.claims.rivals(key)]
        found = {key: self.holder_of(key) for key in claimed or missing}
        known = {key: holder for key, holder in found.items() if holder is not None}
        holders = sorted(set(known.values())) or ["another process"]
        names = sorted({shard_name(shard_of(key)) for key in known or found})
        return f"{' and '.join(holders)} holds the lease ({', '.join(names)})"
