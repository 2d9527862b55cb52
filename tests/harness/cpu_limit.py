"""Limits of CPU time that allow for slow machines. They detect endless loops and are no benchmarks."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

_REFERENCE_SECONDS = 0.045
"""CPU time of a million additions on the reference machine. The slowest machine so far took 0.16 s."""
_ADDITIONS = 1_000_000


@contextmanager
def at_most(seconds: float, of: object = "it") -> Iterator[None]:
    """Fail if the block takes more than this CPU time on the reference machine.

    The speed of this machine is measured briefly before the block, and after a slow one, because other processes may slow it down.
    """
    before = _slowness(_ADDITIONS // 10)
    began = time.process_time()
    yield
    took = time.process_time() - began
    bound = seconds * max(1.0, before)
    if took >= bound:
        bound = max(bound, seconds * _slowness(_ADDITIONS))
    assert took < bound, f"{of} took {took:.2f} s of CPU, at most {bound:.2f} s are allowed here"


def _slowness(additions: int) -> float:
    """Return how many times slower this machine currently is than the reference."""
    began = time.process_time()
    total = 0
    for number in range(additions):
        total += number
    return (time.process_time() - began) / _REFERENCE_SECONDS * _ADDITIONS / additions
