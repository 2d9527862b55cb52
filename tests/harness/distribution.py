"""Distributes tests to the workers of a run, the longest first, so that all workers finish at the same time.

``pytest-xdist`` gives each worker a part of the list of tests, in order. Workers that finish early take half of
another one's remaining tests, from the end. Long tests in one directory would thus run last in one worker. Here each
part begins with long tests. Those that mostly wait go to the extra workers, so that the others keep the cores busy.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import islice
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

SLOW_SECONDS = 3.0
"""Assumed duration of a slow test; ``@pytest.mark.slow(seconds=40)`` sets another one."""
EXTRA_WORKERS = 3
"""``make test`` starts this many workers more than there are cores."""
_TOGETHER_SECONDS = 60.0
"""The long tests of a file stay in one worker if they take at most this long, so that they share their fixtures."""


@dataclass(frozen=True, slots=True)
class Cost:
    """The duration of a test, 0 for a short one, its file, and whether it mostly waits."""

    seconds: float
    file: str
    waits: bool = False


def part_sizes(count: int, workers: int) -> list[int]:
    """Return the number of tests that each worker gets at the start with ``--dist worksteal``."""
    sizes: list[int] = []
    for number in range(workers):
        sizes.append((count - sum(sizes)) // (workers - number))
    return sizes


def distribute(costs: Sequence[Cost], workers: int) -> list[int]:
    """Return the indexes of the tests in their new order.

    Each long test is given to the worker with the least work so far. Short tests keep their order.
    """
    sizes = part_sizes(len(costs), workers)
    parts: list[list[int]] = [[] for _ in sizes]
    loads = [0.0] * workers
    first_extra = workers - EXTRA_WORKERS if workers > EXTRA_WORKERS else 0
    for group in _groups(costs):
        first = first_extra if costs[group[0]].waits else 0
        preferred = sorted(range(workers), key=lambda one: (one < first, loads[one]))
        for at in group:
            worker = next(one for one in preferred if len(parts[one]) < sizes[one])
            parts[worker].append(at)
            loads[worker] += costs[at].seconds
    short = iter([at for at, cost in enumerate(costs) if not cost.seconds])
    ordered: list[int] = []
    for part, size in zip(parts, sizes, strict=True):
        ordered += [*part, *islice(short, size - len(part))]
    return ordered


def _groups(costs: Sequence[Cost]) -> list[list[int]]:
    """Return the long tests in groups that stay together: those that wait, then the others, the longest first."""

    def seconds(group: list[int]) -> float:
        return sum(costs[at].seconds for at in group)

    files: dict[tuple[str, bool], list[int]] = {}
    for at, cost in enumerate(costs):
        if cost.seconds:
            files.setdefault((cost.file, cost.waits), []).append(at)
    groups: list[list[int]] = []
    for tests in files.values():
        groups += [tests] if seconds(tests) <= _TOGETHER_SECONDS else [[at] for at in tests]
    return sorted(groups, key=lambda group: (not costs[group[0]].waits, -seconds(group)))
