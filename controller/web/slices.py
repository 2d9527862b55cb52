"""Divides long work on the event loop into slices, so that probes and passes do not wait for it."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable


SLICE_VMS = 75
"""The work between two pauses, as a number of VMs to describe: about 4 ms. A new connection waits for several slices."""


async def in_slices[T](items: Iterable[T], work: Callable[[T], int]) -> AsyncIterator[T]:
    """Yield the items, and let other tasks run after each slice. ``work`` estimates that of one item, in VMs."""
    done = 0
    for item in items:
        if done >= SLICE_VMS:
            done = 0
            await asyncio.sleep(0)
        done += work(item)
        yield item
