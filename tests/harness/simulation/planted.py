"""Search for planted bugs: ``python -m tests.harness.simulation.planted [NAME ...] [--seeds 500]`` prints a table.

For each bug, seeds are run from 0 until one violates an invariant. The exit code is 1 if a bug was not found.
"""

from __future__ import annotations

import argparse
import multiprocessing
import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial

from controller.engine.system.clock import WallClock
from tests.harness.simulation.bugs import (
    azure_adapter,
    execution,
    features,
    lifecycle,
    old_rules,
    planning,
    reporting,
    request_rates,
    serving_vms,
    spec_acceptance,
    wrong_assumptions,
)
from tests.harness.simulation.bugs.bug import Bug, apply_bug
from tests.harness.simulation.world import failure_report, simulate

SEEDS_AT_MOST = 500
"""`make simulate` would not find a bug either that needs more seeds."""

BUGS: Mapping[str, Bug] = {
    **planning.BUGS,
    **spec_acceptance.BUGS,
    **execution.BUGS,
    **request_rates.BUGS,
    **reporting.BUGS,
    **azure_adapter.BUGS,
    **serving_vms.BUGS,
    **wrong_assumptions.BUGS,
    **lifecycle.BUGS,
    **features.BUGS,
    **old_rules.BUGS,
}
"""All bugs by name. planted.tsv has the number of seeds that each needed."""


@dataclass(frozen=True, slots=True)
class Detection:
    """The seed that found a bug, its first violation, and the full report."""

    seed: int
    what: str
    report: str


@contextmanager
def planted(name: str) -> Iterator[Bug]:
    """Apply a bug while the block runs."""
    with apply_bug(BUGS[name]) as bug:
        yield bug


def detect(name: str, seed: int) -> Detection | None:
    """Run a seed with a bug; None if there is no violation that counts as finding it."""
    with planted(name) as bug:
        result = simulate(seed, bug.search.options_of(seed), bug.script)
    own = bug.own_violation(result.record.violations)
    return Detection(seed, str(own), failure_report(result)) if own else None


def hunt(name: str, seeds: Iterable[int]) -> Detection | None:
    """Return the first of these seeds that finds a bug and has no violation without it."""
    for seed in seeds:
        found = detect(name, seed)
        if found and _passes_without_bug(BUGS[name], seed):
            return found
    return None


def _passes_without_bug(bug: Bug, seed: int) -> bool:
    """Whether a run has no violation without the bug. Otherwise its violation proves nothing about the bug."""
    return simulate(seed, bug.search.options_of(seed), bug.script).ok


def _timed_hunt(name: str, seeds: range) -> tuple[str, Detection | None, float]:
    """Search for a bug in a new process. Return its name, the result and the seconds."""
    clock = WallClock()
    began = clock.elapsed
    return name, hunt(name, seeds), clock.elapsed - began


def main() -> int:
    """Search for some bugs, or all, and print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="names of bugs; default: all")
    parser.add_argument("--seeds", type=int, default=SEEDS_AT_MOST)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--cores", type=int, default=os.cpu_count() or 1)
    asked = parser.parse_args()
    names = asked.names or list(BUGS)
    seeds = range(asked.first, asked.first + asked.seeds)
    missed = 0
    with multiprocessing.Pool(asked.cores, maxtasksperchild=1) as pool:
        for name, found, took in pool.imap(partial(_timed_hunt, seeds=seeds), names):
            number = f"{found.seed - asked.first + 1:4}" if found else f">{asked.seeds:3}"
            what = found.what if found else f"NOT FOUND: {BUGS[name].description}"
            print(f"{number} seeds {took:6.1f} s  {name}: {what}", flush=True)
            missed += found is None
    print(f"{len(names)} bugs, {missed} not found")
    return 1 if missed else 0


if __name__ == "__main__":
    raise SystemExit(main())
