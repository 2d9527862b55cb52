"""How many list requests the daemon may send, and how often it can observe idle fleets within that limit.

Durations are in seconds. ``elapsed`` is a monotonic time in seconds.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from math import ceil
from typing import TYPE_CHECKING

from controller.core.requeue.schedule import Resync, Urgency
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

START_SHARE = 4 / 5
"""The same with the first observation of each fleet, after a start or after another process has ended."""

KEPT_FOR_CHANGES = 45.0
"""Requests that first observations leave for those that follow a change."""

SUMMARY_LISTS_PER_SECOND = LISTS_PER_SECOND / 5
"""How fast the states of all VMs are listed if they cannot be counted."""

WATCHED_SHARE = 1 / 4
"""Share of the resyncs that fleets get at least while summaries show their changes."""

WATCHED_LISTS_PER_SECOND = 0.5
"""The most that they get. Their resyncs rarely find anything, and are most of the CPU time of an idle daemon."""

FEW_FLEETS = 48
"""Up to this many fleets, each of the processes that share them has the whole budget."""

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
    return Resync(wanted, max(wanted, needed), _why(needed, wanted, total))


def compute_resyncs(
    wanted: float, pages: int, watched: int, share: float = 1.0
) -> tuple[Resync, Resync]:
    """The resync intervals of fleets that depend on their passes, and of those whose changes summaries show.

    One observation of each fleet takes ``pages`` requests, of which ``watched`` are for the second kind. This process has
    a ``share`` of the budget. The first interval is never longer than it would be without summaries.
    """
    even = compute_resync(wanted, [ceil(pages / share)])
    if not watched or not even.why:
        return even, even
    rate, others = LISTS_PER_SECOND * RESYNC_SHARE * RESYNC_LOAD * share, pages - watched
    short = max(wanted, min(even.seconds, others / (rate * (1 - WATCHED_SHARE))))
    long = watched / min(rate - others / short, WATCHED_LISTS_PER_SECOND * share)
    long = max(long, short)
    why = f"resync every {long:.0f} s; lost or stopped VMs are noticed earlier, in a summary of all VMs in this region"
    return Resync(wanted, short, _why(short, wanted, ceil(pages / share))), Resync(
        wanted, long, why
    )


def own_share(held: int, fleets: int) -> float:
    """The share of the budget for a process that holds some of the fleets that it knows: others hold the rest."""
    if fleets <= FEW_FLEETS or not held:
        return 1.0
    return max(held / fleets, 1 / 16)


def _why(seconds: float, wanted: float, pages: int) -> str:
    if seconds <= wanted:
        return ""
    return (
        f"resync every {seconds:.0f} s instead of {wanted:.0f} s: observing all fleets in this region once takes "
        f"{pages} list requests, and resyncs may use a fifth of Azure's limit"
    )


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
    """List requests left in one subscription and region.

    ``resyncs`` is for resyncs, ``total`` for all observations but the first of each fleet, and ``overall`` for all.
    """

    resyncs: TokenBucket
    total: TokenBucket
    overall: TokenBucket

    @classmethod
    def full(cls, elapsed: float) -> ReadBudget:
        """All buckets full, as Azure's are at the start."""
        return cls(*(_share_of(one, elapsed) for one in (RESYNC_SHARE, TOTAL_SHARE, START_SHARE)))

    def at(self, elapsed: float) -> ReadBudget:
        """The budget at a later time."""
        return ReadBudget(
            self.resyncs.at(elapsed), self.total.at(elapsed), self.overall.at(elapsed)
        )

    def wait(self, urgency: Urgency, pages: float, *, is_first: bool = False) -> float:
        """Seconds until an observation that takes ``pages`` requests may start."""
        is_resync = urgency is Urgency.RESYNC
        wait = self.overall.wait(pages + (KEPT_FOR_CHANGES if is_resync else 0))
        if is_first:
            return wait
        return max(wait, self.total.wait(pages), self.resyncs.wait(pages) if is_resync else 0.0)

    def less(self, urgency: Urgency, pages: float, *, is_first: bool = False) -> ReadBudget:
        """The budget after an observation that took ``pages`` requests."""
        if is_first:
            return replace(self, overall=self.overall.less(pages))
        resyncs = self.resyncs.less(pages) if urgency is Urgency.RESYNC else self.resyncs
        return ReadBudget(resyncs, self.total.less(pages), self.overall.less(pages))
