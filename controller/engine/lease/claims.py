"""The claims of processes on fleets, published in the lease store: which process may change which fleet.

A process publishes the fleets that it claims with a lease of its own, ``claims/SHARD/PROCESS-NUMBER``. After that it
reads the claims of all processes. It may change a fleet only if no other process claimed it then. Of two processes
that claim a fleet at the same time, the one that reads last sees the other, so they never both change it.

A published claim is never edited: a new one with the next number replaces it. The claim of a crashed process counts
until it has been removed, which the store allows only after its lease has ended.
"""

from __future__ import annotations

import asyncio
import base64
import hashlib
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.engine.lease.shards import shard_of
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.engine.lease.held_leases import HeldLeases
    from providers.leases import Holder, LeaseRecord

CLAIMS = "claims/"

MOST_CLAIMS = 800
"""How many fleets of one shard a process can claim. Azure stores up to 8 KiB of metadata with a blob."""


@lru_cache(maxsize=16384)
def word_of(key: str) -> str:
    """Return the short word for a fleet in published claims."""
    return base64.urlsafe_b64encode(hashlib.sha256(f"claim {key}".encode()).digest()[:6]).decode()


def _mark_of(key: str) -> str:
    """Return the word that a process publishes in addition if it can only report the fleet."""
    return word_of(f"reported {key}")


def only_reports(process: Holder, key: str) -> bool:
    """Whether a process claims a fleet only to report it."""
    return _mark_of(key) in process.claims


@dataclass(slots=True)
class _Published:
    """The claims of this process in one shard. ``sole``: the fleets that only this process claims."""

    name: str
    fleets: frozenset[str]
    sole: frozenset[str]
    reported: frozenset[str]


class FleetClaims:
    """The claims of this process, and those of the others as last read. ``reported``: the fleets that it cannot manage."""

    def __init__(self, leases: HeldLeases) -> None:
        self.reported: frozenset[str] = frozenset()
        self._leases = leases
        self._published: dict[int, _Published] = {}
        self._others: dict[str, list[LeaseRecord]] = {}
        self._count = 0
        self._readings = 0
        self._sole_since: dict[str, int] = {}
        self._last_claimed: dict[str, int] = {}

    def published(self, shard: int) -> frozenset[str]:
        """The fleets of a shard that this process claims."""
        found = self._published.get(shard)
        return frozenset() if found is None or found.name not in self._leases else found.fleets

    def is_published(self, shard: int, fleets: frozenset[str]) -> bool:
        """Whether exactly these fleets of a shard are claimed, and those that are only reported are marked."""
        if self.published(shard) != fleets:
            return False
        return not fleets or self._published[shard].reported == fleets & self.reported

    @property
    def fleets(self) -> frozenset[str]:
        """All fleets that this process claims."""
        return frozenset().union(*map(self.published, self._published))

    def is_sole(self, key: str) -> bool:
        """Whether only this process claims the fleet, so that no other one may change it."""
        found = self._published.get(shard_of(key))
        return found is not None and key in found.sole and found.name in self._leases

    def seconds_left(self, key: str) -> float:
        """How long the claim on a fleet may be relied on; zero or less if it may not."""
        found = self._published.get(shard_of(key))
        return self._leases.seconds_left(found.name) if found and key in found.sole else 0.0

    def tenure(self, key: str) -> int:
        """The number of the reading since which only this process has claimed the fleet; 0 if it has no such claim."""
        return self._sole_since[key] if self.seconds_left(key) > 0 else 0

    def was_claimed_since(self, key: str, tenure: int) -> bool:
        """Whether a reading after the start of this tenure has shown the claim of another process on the fleet."""
        return self._last_claimed.get(word_of(key), 0) > tenure

    def rivals(self, key: str) -> list[Holder]:
        """The other running processes that claim the fleet, as last read."""
        records = self._others.get(word_of(key), ())
        return [one.holder for one in records if one.held and one.holder is not None]

    async def publish(self, shard: int, fleets: frozenset[str]) -> None:
        """Claim exactly these fleets of a shard. Raises the errors of the store; then the previous claims remain."""
        before = self._published.get(shard)
        if self.is_published(shard, fleets):
            return
        if before is not None:
            before.sole &= fleets
        if fleets:
            name, reported = self._next_name(shard), fleets & self.reported
            marks = sorted(map(_mark_of, reported))[: MOST_CLAIMS - len(fleets)]
            try:
                await self._leases.acquire(name, frozenset((*map(word_of, fleets), *marks)))
            except ProviderError:
                await self._remove([name])
                raise
            # Without a gap between the two leases, no other process can have got one of the fleets.
            lasting = before is not None and self._leases.seconds_left(before.name) > 0
            sole = before.sole if before is not None and lasting else frozenset()
            self._published[shard] = _Published(name, fleets, sole, reported)
        else:
            self._published.pop(shard, None)
        if before is not None:
            await self._remove([before.name])

    def read(self, records: Sequence[LeaseRecord]) -> None:
        """Take over what the store shows. ``records`` must have been requested after the last ``publish`` ended."""
        self._others = {}
        self._readings += 1
        for record in records:
            if _is_claim_of_another(record, self._leases.holder.id) and record.holder is not None:
                for word in record.holder.claims:
                    self._others.setdefault(word, []).append(record)
        self._last_claimed |= dict.fromkeys(self._others, self._readings)
        for one in self._published.values():
            if one.name in self._leases:
                gained = {key for key in one.fleets - one.sole if word_of(key) not in self._others}
                one.sole |= gained
                self._sole_since |= dict.fromkeys(gained, self._readings)

    def ended(self, keys: Iterable[str]) -> set[str]:
        """The names of claims on these fleets whose processes have ended. They count until they are removed."""
        found = (record for key in keys for record in self._others.get(word_of(key), ()))
        return {record.name for record in found if not record.held}

    async def withdraw(self) -> None:
        """Withdraw all claims."""
        names = [one.name for one in self._published.values()]
        self._published.clear()
        await self._remove(names)

    async def _remove(self, names: list[str]) -> None:
        """Release and remove claims. What fails is left to other processes, after the lease has ended."""
        await self._leases.release(names)
        await asyncio.gather(*(self._leases.forget(name) for name in names))

    def _next_name(self, shard: int) -> str:
        """Return a new name. The names are listed in their order, so a list never misses both of two claims."""
        self._count += 1
        return f"{CLAIMS}{shard:02d}/{self._leases.holder.id}-{self._count:08d}"


def _is_claim_of_another(record: LeaseRecord, me: str) -> bool:
    holder = record.holder
    return record.name.startswith(CLAIMS) and holder is not None and holder.id != me
