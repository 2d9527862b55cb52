"""The queue of fleets to reconcile.

A fleet is queued at most once, at its earliest due time, however often it is added. It is given to
one worker at a time; if it is added while a worker has it, it waits until that worker is done. Due
times are monotonic, so changes of the time of day have no effect.

Fleets that were queued for the same reason, such as one commit, are a batch. Batches take turns, so that a fix for one
fleet does not wait behind a commit for all.
"""

from __future__ import annotations

import asyncio
import heapq
import math
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.requeue.schedule import Urgency, rank
from controller.engine.system.clock import sleep_unless

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from controller.engine.system.clock import MonotonicClock

LONGEST_SLEEP_SECONDS = 60.0
"""The longest time until a waiting worker checks the queue again."""


@dataclass(slots=True, eq=False)
class Batch:
    """``size`` fleets that were queued together. ``turn`` tells when a worker last got one of them; 0 if none has."""

    size: float
    turn: int = 0


@dataclass(frozen=True, slots=True)
class QueueEntry:
    """A fleet that is due at the monotonic time ``due``. ``failing``: its last pass failed."""

    key: str
    urgency: Urgency
    due: float
    failing: bool = False
    batch: Batch | None = field(default=None, compare=False)


type _Heap = list[tuple[float, str, int]]
"""Due times, keys and numbers of entries. An item whose number is no longer that of its key is outdated."""
type _Kind = tuple[str, Urgency, bool, Batch | None, tuple[tuple[str, int], ...]]
"""Lane, urgency, failing, batch and shares. Entries that agree in these are taken in the order of their due times."""


def _admit_all(_entry: QueueEntry) -> float:
    return 0.0


def _own_lane(entry: QueueEntry) -> str:
    return entry.key


def _no_shares(_entry: QueueEntry) -> Mapping[str, int]:
    return {}


class WorkQueue:
    """Fleets to reconcile, by key. Use it in one event loop only.

    ``admit`` returns how many seconds a due entry has to wait, for example for its read budget; 0
    admits and charges it. ``lane`` names the resource that an entry shares with others. While the
    first entry of a lane waits, later ones wait too, so that an expensive entry is not overtaken
    forever. At most a quarter of the ``workers`` get failing fleets, so fleets that wait for a throttled
    platform do not block the others. Beyond that, up to half of them get the first failing fleet of each other region.

    ``shares`` names what an entry depends on, such as its region, so that some workers always remain for the
    others if one region does not answer. With the share 1, entries that depend on the same thing get another
    worker only while they have fewer than are free, which is half of all workers; with 2, while they have
    fewer than half of those that are free, which is a third.
    """

    def __init__(
        self,
        clock: MonotonicClock,
        *,
        workers: int,
        admit: Callable[[QueueEntry], float] = _admit_all,
        lane: Callable[[QueueEntry], str] = _own_lane,
        shares: Callable[[QueueEntry], Mapping[str, int]] = _no_shares,
    ) -> None:
        self._clock = clock
        self._admit = admit
        self._lane = lane
        self._shares = shares
        self.workers = workers
        self._max_failing = max(1, workers // 4)
        self._waiting: dict[str, QueueEntry] = {}
        self._numbers: dict[str, int] = {}
        self._count = self._turns = 0
        self._later: _Heap = []
        self._due_by_kind: dict[_Kind, _Heap] = {}
        self._unbatched = Batch(math.inf)
        self._running: dict[str, QueueEntry] = {}
        self._idle: Counter[str] = Counter()
        self._wake_up = asyncio.Event()
        self._taking = asyncio.Lock()
        self._closed = False

    def __len__(self) -> int:
        return len(self._waiting)

    def __contains__(self, key: str) -> bool:
        return key in self._waiting or key in self._running

    @property
    def running(self) -> tuple[str, ...]:
        """The keys that workers have, sorted."""
        return tuple(sorted(self._running))

    def waiting(self, key: str) -> QueueEntry | None:
        """Return the entry of a queued key, or None."""
        return self._waiting.get(key)

    def add(
        self,
        key: str,
        urgency: Urgency,
        delay: float = 0.0,
        *,
        failing: bool = False,
        batch: Batch | None = None,
    ) -> None:
        """Queue a key to be due in ``delay`` seconds. An earlier due time is kept.

        One exception: if a pass has failed, its pause replaces what was requested while the pass
        ran, unless that was for a change.
        """
        if self._closed:
            return
        now = self._clock.elapsed
        entry = QueueEntry(key, urgency, now + max(0.0, delay), failing, batch)
        self._waiting[key] = _merge(self._waiting.get(key), entry, now)
        self._schedule(key)
        self._wake_up.set()

    def remove(self, key: str) -> None:
        """Remove a key from the queue. A worker that has it finishes its pass."""
        self._waiting.pop(key, None)
        self._numbers.pop(key, None)

    def done(self, key: str) -> None:
        """Report that the worker with this key has finished, so that the key can be taken again."""
        self._running.pop(key, None)
        self._schedule(key)
        self._wake_up.set()

    @contextmanager
    def idle(self, key: str) -> Iterator[None]:
        """Do not count the pass over this key against any limit while the block runs. The key stays taken."""
        self._idle[key] += 1
        self._wake_up.set()
        try:
            yield
        finally:
            self._idle -= Counter([key])

    def close(self) -> None:
        """Accept no more keys, and let ``take`` return None."""
        self._closed = True
        self._wake_up.set()

    async def take(self) -> QueueEntry | None:
        """Wait for the next due entry and return it; None when the queue is closed.

        Resyncs come last unless they are overdue. Of the others, the batch that has waited longest for its turn
        comes first, then the smallest. Within a batch the most urgent entry comes first, then the one that was due first.
        """
        async with self._taking:
            while not self._closed:
                self._wake_up.clear()
                entry, wait = self._next()
                if entry is not None:
                    return entry
                await sleep_unless(self._wake_up, wait, self._clock)
        return None

    def _schedule(self, key: str) -> None:
        """Let the entry of a key become due, unless a worker has the key."""
        if key in self._waiting and key not in self._running:
            self._count += 1
            self._numbers[key] = self._count
            heapq.heappush(self._later, (self._waiting[key].due, key, self._count))

    def _first(self, heap: _Heap) -> QueueEntry | None:
        while heap and self._numbers.get(heap[0][1]) != heap[0][2]:
            heapq.heappop(heap)
        return self._waiting[heap[0][1]] if heap else None

    def _next(self) -> tuple[QueueEntry | None, float]:
        """Return the next due entry, or None and the time to wait for one."""
        now = self._clock.elapsed
        while (later := self._first(self._later)) is not None and later.due <= now:
            shares = tuple(self._shares(later).items())
            kind = self._lane(later), later.urgency, later.failing, later.batch, shares
            heapq.heappush(self._due_by_kind.setdefault(kind, []), heapq.heappop(self._later))
        sleep = min(LONGEST_SLEEP_SECONDS, later.due - now if later else math.inf)
        for entry in self._first_of_lanes(now):
            wait = self._admit(entry)
            if wait <= 0:
                self.remove(entry.key)
                self._running[entry.key] = entry
                self._turns += 1
                (entry.batch or self._unbatched).turn = self._turns
                return entry, 0.0
            sleep = min(sleep, wait)
        return None, sleep

    def _first_of_lanes(self, now: float) -> Iterable[QueueEntry]:
        first: dict[str, QueueEntry] = {}
        for lane, entry in sorted(self._due(), key=lambda one: self._sort_key(one[1], now)):
            first.setdefault(lane, entry)
        return first.values()

    def _due(self) -> Iterator[tuple[str, QueueEntry]]:
        """Yield the first entry of each kind that may have a worker now, with its lane."""
        busy = [entry for key, entry in self._running.items() if key not in self._idle]
        failing = [self._shares(entry) for entry in busy if entry.failing]
        used = Counter(name for entry in busy for name in self._shares(entry))
        free = self.workers - len(busy)
        for kind, heap in list(self._due_by_kind.items()):
            entry = self._first(heap)
            if entry is None:
                del self._due_by_kind[kind]
                continue
            lane, _, _, _, shares = kind
            is_full = entry.failing and len(failing) >= self._max_failing
            if is_full and (dict(shares) in failing or len(failing) >= free):
                continue
            if all(used.get(name, 0) * n < free for name, n in shares):
                yield lane, entry

    def _sort_key(self, entry: QueueEntry, now: float) -> tuple[bool, int, float, int, float, str]:
        batch, ranked = entry.batch or self._unbatched, rank(entry.urgency, now - entry.due)
        can_wait = entry.urgency is Urgency.RESYNC and ranked > 0
        return can_wait, batch.turn, batch.size, ranked, entry.due, entry.key


def _merge(one: QueueEntry | None, other: QueueEntry, now: float) -> QueueEntry:
    """Return the earlier of two entries, or the pause of a failed pass.

    If both are due, the higher urgency and the smaller batch count.
    """
    if one is None or (other.failing and one.urgency is not Urgency.CHANGE):
        return other
    first, second = sorted((one, other), key=lambda entry: entry.due)
    if second.due > now:
        return replace(first, failing=other.failing)
    batch = min(filter(None, (one.batch, other.batch)), key=lambda each: each.size, default=None)
    urgency = min(one.urgency, other.urgency)
    return replace(first, urgency=urgency, failing=other.failing, batch=batch)
