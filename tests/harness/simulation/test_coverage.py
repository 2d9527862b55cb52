"""A few chosen seeds show all expected events, so that a fault without effect is noticed early."""

from __future__ import annotations

from collections import Counter

import pytest

from tests.harness.simulation.choose_seeds import DRAWN, by_coverage, cover, until_seen
from tests.harness.simulation.coverage import EXPECTED, not_covered
from tests.harness.simulation.summary import Outcome
from tests.harness.simulation.world import failure_report, simulate

# fmt: off
CHOSEN = (
    232, 337, 384, 408, 443, 458, 469, 510, 582, 608, 677, 707, 719, 720, 731, 732, 774, 796, 838,
    923, 108, 381, 447, 450, 488, 529, 543, 556, 564, 575, 614, 642, 663, 664, 775, 951,
)
# fmt: on
"""Seeds that show every event at least once; ``python -m tests.harness.simulation.choose_seeds`` finds such seeds. When the
test below fails, find out why before you choose new ones: an event that never happens is a fault without effect, or a guard
that is never tested."""

OTHERS = 60
"""Number of other seeds that are tried for events that a change of the controller has moved out of the chosen ones."""

ALL = sorted(EXPECTED)


@pytest.mark.slow
def test_chosen_seeds_show_all_events() -> None:
    """Every fault, guard, reason and error happens in one of the chosen runs or a few others."""
    seen: Counter[str] = Counter()
    others = [seed for seed in by_coverage(range(DRAWN))[:OTHERS] if seed not in CHOSEN]
    for seed in (*CHOSEN, *others):
        if not not_covered(seen):
            break
        result = simulate(seed)
        assert result.ok, failure_report(result)
        seen += result.record.sometimes
    assert not not_covered(seen), f"never happened in {CHOSEN} and {others}: {not_covered(seen)}"


def showing(seed: int, *what: str, calls: int = 1, words: str = "") -> Outcome:
    """Return the result of a run with these events and this number of requests."""
    return Outcome(seed, words, calls=calls, sometimes=Counter(what))


def test_one_complete_run_is_enough() -> None:
    """One run that shows everything is chosen instead of several that show less."""
    assert cover([showing(1, *ALL[:3]), showing(2, *ALL)], runs=1) == (2,)


def test_short_runs_are_preferred() -> None:
    """Among runs that show the same events, those with fewer requests are chosen."""
    found = [showing(1, *ALL, calls=900), showing(2, *ALL[:40], calls=9), showing(3, *ALL[40:])]
    assert cover(found, runs=1) == (2, 3)


def test_rare_events_are_covered() -> None:
    """If fewer runs show an event than requested, all of them are chosen."""
    found = [showing(1, *ALL), showing(2, *ALL[1:]), showing(3, *ALL[1:], calls=50)]
    assert cover(found, runs=2) == (1, 2)


def test_search_ends_after_all_events() -> None:
    """No further seeds are run after every event was seen often enough. Runs with violations do not count."""
    found = [showing(1, *ALL, words="I1"), *(showing(seed, *ALL) for seed in (2, 3, 4))]
    assert [one.seed for one in until_seen(found, runs=2)] == [2, 3]
