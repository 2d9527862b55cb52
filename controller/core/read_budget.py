"""How many list requests the daemon may send, and how often it can observe idle fleets within that limit.

Durations are in seconds. ``elapsed`` is a monotonic time in seconds.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.schedule import Resync, Urgency
from providers.limits import refilled, seconds_until

if TYPE_CHECKING:
    from collections.abc import Iterable

LISTS_PER_SECOND = 300 / 60
LIST_CAPACITY = 900.0
"""Azure's limit on VM lists per subscription and region: a bucket of 900 requests that gains 300 per minute.

https://learn.microsoft.com/azure/virtual-machines/compute-throttling-limits, "High-cost Get".
"""

RESYNC_SHARE = 1 / 5
TOTAL_SHARE = 1 / 2
"""Shares of that bucket: for observing idle fleets, and for all observations together."""

RESYNC_LOAD = 0.8
"""Share of the idle fleets' requests that regular resyncs use. The rest is for unplanned observations."""

_PAGE = 48
"""VMs on the smallest full page of a list that was recorded from Azure. Others had up to 299."""


def list_pages(members: int) -> int:
    """List requests that one observation of a scale set with this many VMs takes at most."""
    return max(1, -(-members // _PAGE))


def compute_resync(wanted: float, pages: Iterable[int]) -> Resync:
    """The resync interval for the fleets of one subscription and region, longer than ``wanted`` if necessary.

    ``pages`` has the list requests that one observation of each fleet takes. Jitter is not taken into account,
    though it makes the average interval longer.
    """
    total = sum(pages)
    needed = total / (LISTS_PER_SECOND * RESYNC_SHARE * RESYNC_LOAD)
    if needed <= wanted:
        return Resync(wanted, wanted)
    why = (
        f"resync every {needed:.0f} s instead of {wanted:.0f} s: observing all fleets in this region once takes "
        f"{total} list requests, and resyncs may use a fifth of Azure's limit"
    )
    return Resync(wanted, needed, why)


@dataclass(frozen=True, slots=True)
class TokenBucket:
    """A token bucket of list requests: it had ``tokens`` at ``elapsed`` and gains ``per_second`` up to ``capacity``."""

    capacity: float
    per_second: float
    tokens: float
    elapsed: float

    def at(self, elapsed: float) -> TokenBucket:
        """The bucket at a later time."""
        tokens = refilled(
            self.tokens,
            elapsed - self.elapsed,
            capacity=self.capacity,
            per_second=self.per_second,
        )
        return replace(self, tokens=tokens, elapsed=max(elapsed, self.elapsed))

    def wait(self, cost: float) -> float:
        """Seconds until ``cost`` tokens can be taken. If the cost exceeds the capacity, until the bucket is full."""
        return seconds_until(min(cost, self.capacity), self.tokens, per_second=self.per_second)

    def less(self, cost: float) -> TokenBucket:
        """The bucket after ``cost`` tokens were taken. It can become negative."""
        return replace(self, tokens=self.tokens - cost)


def _share_of(share: float, elapsed: float) -> TokenBucket:
    full = LIST_CAPACITY * share
    return TokenBucket(full, LISTS_PER_SECOND * share, full, elapsed)


@dataclass(frozen=True, slots=True)
class ReadBudget:
    """List requests left in one subscription and region: ``resyncs`` for resyncs, ``total`` for all observations."""

    resyncs: TokenBucket
    total: TokenBucket

    @classmethod
    def full(cls, elapsed: float) -> ReadBudget:
        """Both buckets full, as Azure's are at the start."""
        return cls(_share_of(RESYNC_SHARE, elapsed), _share_of(TOTAL_SHARE, elapsed))

    def at(self, elapsed: float) -> ReadBudget:
        """The budget at a later time."""
        return ReadBudget(self.resyncs.at(elapsed), self.total.at(elapsed))

    def wait(self, urgency: Urgency, pages: int) -> float:
        """Seconds until an observation that takes ``pages`` requests may start.

        Resyncs count against both buckets, more urgent observations only against ``total``.
        """
        wait = self.total.wait(pages)
        return max(wait, self.resyncs.wait(pages)) if urgency is Urgency.RESYNC else wait

    def less(self, urgency: Urgency, pages: int) -> ReadBudget:
        """The budget after an observation that took ``pages`` requests."""
        resyncs = self.resyncs.less(pages) if urgency is Urgency.RESYNC else self.resyncs
        return ReadBudget(resyncs, self.total.less(pages))
