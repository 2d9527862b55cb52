"""Results of simulation runs: progress, final numbers, and the sum of several runs."""

from __future__ import annotations

import io
import threading
from collections import Counter
from multiprocessing.pool import ThreadPool
from typing import TYPE_CHECKING

import pytest

from tests.harness.simulation import add_up, run
from tests.harness.simulation.coverage import ENOUGH_SEEDS
from tests.harness.simulation.summary import Outcome, Summary, sum_runs

if TYPE_CHECKING:
    from pathlib import Path

NUMBER_OF_SEEDS = 4


def ran(first: int, *broken: int, took: float = 4.0) -> Summary:
    """Return the results of four seeds."""
    seeds = range(first, first + NUMBER_OF_SEEDS)
    summary = Summary([seeds], took=took, cores={2}, commits={"0123456789ab"})
    for seed in seeds:
        words = f"seed {seed} violated 1 invariants:" if seed in broken else ""
        counted = Counter({"sent create": 3})
        summary.add(Outcome(seed, words, seconds=21_600.0, calls=5, writes=2, sometimes=counted))
    return summary


def test_summary_lists_violations() -> None:
    """The summary ends with the seeds that violated an invariant."""
    counted, numbers, commit, bad = ran(3, 4).lines()
    assert counted == "       12 sent create"
    assert numbers == (
        "4 seeds (3 to 6), 1 with violations; 4 s on 2 cores, 1.00 seeds/s; 1 virtual days, 20 calls, "
        "8 changes sent"
    )
    assert (commit, bad) == ("of 0123456789ab", "violations in: 4")


def test_progress_shows_remaining_time() -> None:
    """After half of the seeds, the remaining time equals the elapsed time."""
    summary = Summary([range(3, 7)])
    summary.add(Outcome(3))
    summary.add(Outcome(4, "seed 4 violated 1 invariants:"))
    assert summary.progress(120.0) == (
        "2 of 4 seeds, 1 with violations, 0.02 seeds/s, 2.0 min left"
    )


def test_saved_results_are_added(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Saved results of several runs are printed as one, with all violations."""
    for summary in (ran(7, 8), ran(3), ran(20, took=2.0)):
        add_up.append_run(tmp_path / "tally", summary)
    assert add_up.main([str(tmp_path / "tally")]) == 1
    assert capsys.readouterr().out.splitlines() == [
        "       36 sent create",
        (
            "12 seeds (3 to 10, 20 to 23), 1 with violations; 10 s on 2 cores, 1.20 seeds/s; 3 virtual days, "
            "60 calls, 24 changes sent"
        ),
        "of 0123456789ab",
        "violations in: 8",
    ]


def test_duplicate_seeds_are_rejected() -> None:
    """Results that contain the same seed twice are rejected."""
    with pytest.raises(ValueError, match="seeds 5 to 6 were run twice"):
        sum_runs([ran(3).document, ran(5).document])


def test_missing_events_need_many_seeds() -> None:
    """Missing events are reported only for some thousand seeds, also if they come from several runs."""
    parts = [ran(first).document for first in range(0, ENOUGH_SEEDS, NUMBER_OF_SEEDS)]
    assert not sum_runs(parts[:-1]).missing
    assert "fault crash-before" in sum_runs(parts).missing


def test_log_has_one_line_a_minute() -> None:
    """In a log, the progress is one line a minute, without control characters."""
    log = io.StringIO()
    progress = run.ProgressPrinter(log)
    for second in range(150):
        progress.update(f"after {second} s", float(second))
        progress.clear()
    assert log.getvalue() == "after 60 s\nafter 120 s\n"


def test_endless_seed_fails() -> None:
    """A seed that does not end is named, and ends the run."""
    ended = threading.Event()
    with ThreadPool(1) as pool:
        with pytest.raises(SystemExit, match="seed 7 has not ended after 0 s"):
            list(run.outcomes_of(pool, lambda _: ended.wait(), range(7, 9), seconds=0))
        ended.set()
