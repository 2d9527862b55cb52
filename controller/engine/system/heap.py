"""Settings of the garbage collector and of the C library's memory allocator, for a process that runs for months.

By default glibc creates heaps for threads, and after the first large blocks were freed it places
later ones between small ones. A daemon that reads many files in threads and writes large JSON
documents then leaves gaps in every heap. With a single heap, and large blocks outside of it, freed
memory is reused.
"""

from __future__ import annotations

import ctypes
import gc
import sys
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from controller.engine.system.clock import MonotonicClock

LARGE_BYTES = 128 * 1024
"""Blocks of at least this size get memory pages of their own, which are returned when they are freed. This is glibc's initial threshold."""

YOUNG_OBJECTS = 10_000
"""New objects between two garbage collections of a daemon. With the 200,000 of a command, each stops it for 0.15 s."""

YOUNG_COLLECTIONS = 2
"""Collections of new objects between two that also search their survivors."""

SWITCH_SECONDS = 0.001
"""How long a thread that compiles specs may keep the event loop waiting after each system call. A request has dozens."""

START_SECONDS = 900.0
GROWTH = 1.25
"""All objects are searched if their number has grown this much since the last such search, or since ``START_SECONDS``."""

# From malloc.h.
_M_MMAP_THRESHOLD, _M_ARENA_MAX = -3, -8


@dataclass(slots=True)
class OldObjects:
    """A callback of the garbage collector that exempts old objects from its searches, while memory does not grow.

    A search of all observations of 100,000 VMs stops the process for half a second and finds next to nothing, because
    they have no cycles: they are freed when they are replaced, exempt or not. ``elapsed`` returns the seconds since the start.
    """

    elapsed: Callable[[], float]
    count_blocks: Callable[[], int] = sys.getallocatedblocks
    _usual: int = 0
    _has_grown: bool = False

    def __call__(self, phase: str, info: Mapping[str, int]) -> None:
        """Exempt the survivors of a collection, or end all exemptions until Python has searched everything."""
        generation = info["generation"]
        if phase != "stop" or generation < (2 if self._has_grown else 1):
            return
        blocks = self.count_blocks()
        if self._has_grown or self.elapsed() < START_SECONDS or not self._usual:
            self._usual = blocks
        self._has_grown = blocks > GROWTH * self._usual
        if self._has_grown:
            gc.unfreeze()
        else:
            gc.freeze()


@contextmanager
def short_pauses(clock: MonotonicClock) -> Iterator[None]:
    """Keep garbage collections and threads from delaying a probe while the block runs. Old objects stay exempt afterwards."""
    before, interval, started = gc.get_threshold(), sys.getswitchinterval(), clock.elapsed
    callback = OldObjects(lambda: clock.elapsed - started)
    sys.setswitchinterval(SWITCH_SECONDS)
    gc.set_threshold(min(YOUNG_OBJECTS, before[0]), YOUNG_COLLECTIONS)
    gc.callbacks.append(callback)
    try:
        yield
    finally:
        gc.callbacks.remove(callback)
        gc.set_threshold(*before)
        sys.setswitchinterval(interval)


def limit_heaps(environment: Mapping[str, str]) -> bool:
    """Use one heap and keep large blocks out of it. Call this before any thread is started.

    Returns False if ``environment`` has settings for the allocator, or if the C library has none.
    """
    if any(name.startswith("MALLOC_") or name == "GLIBC_TUNABLES" for name in environment):
        return False
    try:
        mallopt = ctypes.CDLL(None).mallopt
    except OSError, AttributeError:
        return False
    accepted = [mallopt(_M_ARENA_MAX, 1), mallopt(_M_MMAP_THRESHOLD, LARGE_BYTES)]
    return all(accepted)
