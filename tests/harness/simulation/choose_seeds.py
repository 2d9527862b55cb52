"""Choose a few seeds that show all expected events: ``python -m tests.harness.simulation.choose_seeds [SEEDS]``.

Seeds are run until every event was seen in several of them, at most ``SEEDS``, beginning with those that enable the
most faults. The output are the seeds for ``test_coverage.py``, and the events that they show least. The exit code is
1 if an expected event never happened.
"""

from __future__ import annotations

import argparse
import itertools
import multiprocessing
import os
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from tests.harness.simulation.coverage import ENOUGH_SEEDS, EXPECTED, not_covered
from tests.harness.simulation.options import ODDS, Fault, draw
from tests.harness.simulation.run import one
from tests.harness.simulation.summary import Outcome

RUNS = 2
"""Number of chosen seeds that show each event, if there are as many. A change of the controller that alters one run
then leaves the other."""

DRAWN = 1000
LONG = 1200.0
SLOW = frozenset({Fault.TOMBSTONE, Fault.CAPACITY})


def by_coverage(seeds: Iterable[int]) -> list[int]:
    """Sort seeds, alternating between those with the most and rarest faults and those with the fewest faults.

    Of the latter, only long runs with deletions of fleets or missing capacity are used, because those events take
    time.
    """
    runs = [draw(seed) for seed in seeds]
    many_faults = sorted(runs, key=lambda one: -sum(1 / ODDS[fault][0] for fault in one.faults))
    few_faults = sorted(runs, key=lambda one: len(one.faults))
    long_runs = [one for one in few_faults if one.seconds >= LONG and SLOW & one.faults.keys()]
    turns = itertools.chain.from_iterable(itertools.zip_longest(many_faults, long_runs))
    return list(dict.fromkeys(one.seed for one in turns if one is not None))


def cover(outcomes: Iterable[Outcome], runs: int = RUNS) -> tuple[int, ...]:
    """Choose seeds that show each event in ``runs`` runs, preferring those that show the most events per request."""
    left = list(outcomes)
    there = _seen(left)
    lacking = Counter({what: min(runs, there[what]) for what in EXPECTED})
    kept: list[int] = []
    while +lacking:
        best = max(left, key=lambda found: len(+lacking & _shown(found)) / max(1, found.calls))
        left.remove(best)
        kept.append(best.seed)
        lacking -= _shown(best)
    return tuple(sorted(kept))


def until_seen(outcomes: Iterable[Outcome], runs: int = RUNS) -> Iterator[Outcome]:
    """Yield results without violations until each event was seen in ``runs`` of them."""
    seen: Counter[str] = Counter()
    for found in outcomes:
        if found.words:
            continue
        yield found
        seen += _shown(found)
        if all(seen[what] >= runs for what in EXPECTED):
            return


def _shown(found: Outcome) -> Counter[str]:
    """Return the expected events that a run has shown, each once."""
    return Counter(what for what in sorted(EXPECTED) if found.sometimes[what])


def _seen(outcomes: Sequence[Outcome]) -> Counter[str]:
    return sum((_shown(found) for found in outcomes), Counter())


def _printed(outcomes: Iterable[Outcome]) -> Iterator[Outcome]:
    """Print the size and the violations of each run."""
    for found in outcomes:
        print(
            f"seed {found.seed}: {found.calls} calls, {len(_shown(found))} seen {found.words}",
            flush=True,
        )
        yield found


def main() -> int:
    """Run the seeds and print the chosen ones."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", type=int, nargs="?", default=ENOUGH_SEEDS)
    parser.add_argument("--cores", type=int, default=os.cpu_count() or 1)
    asked = parser.parse_args()
    with multiprocessing.Pool(asked.cores) as pool:
        ran = list(until_seen(_printed(pool.imap(one, by_coverage(range(DRAWN))[: asked.seeds]))))
    kept = cover(ran)
    shown = _seen([found for found in ran if found.seed in kept])
    for what, times in sorted(shown.items(), key=lambda row: (row[1], row[0])):
        if times <= RUNS:
            print(f"{times:4} of these runs show: {what}")
    missing = not_covered(shown)
    print(f"never happened in {len(ran)} runs: {', '.join(missing) or 'nothing'}")
    # The test ends when it has seen everything, so a set that is enough comes first.
    enough = cover([found for found in ran if found.seed in kept], runs=1)
    print(f"{len(kept)} of {len(ran)} runs: {tuple(dict.fromkeys((*enough, *kept)))}")
    return 1 if missing else 0


if __name__ == "__main__":
    raise SystemExit(main())
