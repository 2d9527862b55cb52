"""Lets hundreds of fleets share the answers that are the same for all: the locks of their group, the quotas of their region.

Each would otherwise use as many of ARM's reads as the lists of VMs do. While they are asked for rarely, nothing is shared.
"""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from providers.shielding import shield

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from providers.azure.http.rate_limits import Clock


CALLS_PER_MINUTE = 30
"""Answers are shared if there are more calls. Azure allows 120 requests for quotas in a minute."""

SHARED_SECONDS = 5.0
"""The greatest age of a shared answer."""


@dataclass(slots=True)
class SharedReads[T]:
    """The latest read of each kind, and when it was asked for."""

    _calls: dict[str, deque[float]] = field(default_factory=dict)
    _reads: dict[str, tuple[float, asyncio.Task[T]]] = field(default_factory=dict)

    async def read(self, key: str, clock: Clock, read: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """Return the result of ``read``, or that of a recent call with the same key. A failure is not kept."""
        now = clock.elapsed
        calls = self._calls.setdefault(key, deque(maxlen=CALLS_PER_MINUTE + 1))
        calls.append(now)
        if len(calls) <= CALLS_PER_MINUTE or now - calls[0] > 60:
            return await read()
        started, task = self._reads.get(key, (now, None))
        if task is None or now - started > SHARED_SECONDS or _has_failed(task):
            task = asyncio.create_task(read())
            # It can fail while no caller is waiting.
            task.add_done_callback(_has_failed)
            self._reads[key] = now, task
        return await shield(task)

    async def close(self) -> None:
        """Cancel the reads that have not ended."""
        running = [task for _, task in self._reads.values() if task.cancel()]
        self._reads.clear()
        if running:
            await asyncio.wait(running)


def _has_failed(task: asyncio.Task[Any]) -> bool:
    return task.done() and (task.cancelled() or task.exception() is not None)
