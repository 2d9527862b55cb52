"""Results of many seeds, of one batch or several."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from tests.harness.simulation.coverage import ENOUGH_SEEDS, not_covered, pair_table, unmet_pairs


@dataclass(frozen=True, slots=True)
class Outcome:
    """Result of one seed. ``words`` describe its violations; empty if there are none."""

    seed: int
    words: str = ""
    seconds: float = 0.0
    calls: int = 0
    writes: int = 0
    sometimes: Counter[str] = field(default_factory=Counter)
    pairs: Counter[str] = field(default_factory=Counter)

    @property
    def brief(self) -> str:
        """The seed and its first violation, on one line."""
        return " ".join(line.strip() for line in self.words.splitlines()[:2])


@dataclass(slots=True)
class Summary:
    """Results so far. ``ranges`` are the seeds to run; ``took`` is in seconds of real time."""

    ranges: list[range]
    done: int = 0
    bad: list[int] = field(default_factory=list)
    days: float = 0.0
    calls: int = 0
    writes: int = 0
    sometimes: Counter[str] = field(default_factory=Counter)
    took: float = 0.0
    cores: set[int] = field(default_factory=set)
    commits: set[str] = field(default_factory=set)
    pairs: Counter[str] = field(default_factory=Counter)

    @property
    def total(self) -> int:
        """Number of seeds to run."""
        return sum(len(one) for one in self.ranges)

    def add(self, one: Outcome) -> None:
        """Add the result of one seed."""
        self.done += 1
        self.days += one.seconds / 86_400
        self.calls += one.calls
        self.writes += one.writes
        self.sometimes += one.sometimes
        self.pairs += one.pairs
        if one.words:
            self.bad.append(one.seed)

    @property
    def missing(self) -> list[str]:
        """Expected events and pairs of features that never happened; empty if there are too few seeds."""
        if self.total < ENOUGH_SEEDS:
            return []
        return [*not_covered(self.sometimes), *unmet_pairs(self.pairs)]

    @property
    def is_good(self) -> bool:
        """Whether there are no violations and no missing events."""
        return not self.bad and not self.missing

    def progress(self, took: float) -> str:
        """Return the progress, and an estimate of the time left."""
        rate = self.done / took if took > 0 else 0.0
        left = f", {(self.total - self.done) / rate / 60:.1f} min left" if rate else ""
        return f"{self.done} of {self.total} seeds, {len(self.bad)} with violations, {rate:.2f} seeds/s{left}"

    def lines(self) -> Iterator[str]:
        """Yield all numbers."""
        yield from (f"{count:9} {what}" for what, count in sorted(self.sometimes.items()))
        yield from pair_table(self.pairs) if self.pairs else ()
        cores = " or ".join(str(one) for one in sorted(self.cores))
        yield (
            f"{self.total} seeds ({_range_text(self.ranges)}), {len(self.bad)} with violations; {self.took:.0f} s on "
            f"{cores} cores, {self.rate:.2f} seeds/s; {self.days:.0f} virtual days, {self.calls} calls, "
            f"{self.writes} changes sent"
        )
        if self.commits:
            yield f"of {', '.join(sorted(self.commits))}"
        if self.missing:
            yield f"never happened: {', '.join(self.missing)}"
        if self.bad:
            yield f"violations in: {' '.join(str(seed) for seed in sorted(self.bad))}"

    @property
    def rate(self) -> float:
        """Seeds per second."""
        return self.total / self.took if self.took > 0 else 0.0

    @property
    def document(self) -> dict[str, Any]:
        """The results of one batch as a JSON object."""
        (seeds,) = self.ranges
        return {
            "first": seeds.start,
            "seeds": len(seeds),
            "violations": sorted(self.bad),
            "seconds": round(self.took, 1),
            "cores": max(self.cores),
            "seedsPerSecond": round(self.rate, 3),
            "commit": next(iter(self.commits), None),
            "virtualDays": round(self.days, 3),
            "calls": self.calls,
            "changes": self.writes,
            "sometimes": dict(sorted(self.sometimes.items())),
            "pairs": dict(sorted(self.pairs.items())),
        }


def sum_runs(documents: Iterable[dict[str, Any]]) -> Summary:
    """Add up saved results. Raises ``ValueError`` if they contain a seed twice."""
    whole = Summary([])
    for one in documents:
        seeds = range(one["first"], one["first"] + one["seeds"])
        for other in whole.ranges:
            if twice := range(max(seeds.start, other.start), min(seeds.stop, other.stop)):
                raise ValueError(f"seeds {_range_text([twice])} were run twice")
        whole.ranges.append(seeds)
        whole.done += len(seeds)
        whole.bad += one["violations"]
        whole.took += one["seconds"]
        whole.cores.add(one["cores"])
        whole.commits |= {one["commit"]} if one["commit"] else set()
        whole.days += one["virtualDays"]
        whole.calls += one["calls"]
        whole.writes += one["changes"]
        whole.sometimes.update(one["sometimes"])
        whole.pairs.update(one["pairs"])
    return whole


def _range_text(ranges: Iterable[range]) -> str:
    """Return ranges of seeds as text, such as ``0 to 999, 2000 to 2499``. Adjacent ranges are joined."""
    joined: list[range] = []
    for one in sorted(ranges, key=lambda one: one.start):
        if joined and joined[-1].stop == one.start:
            joined[-1] = range(joined[-1].start, one.stop)
        elif one:
            joined.append(one)
    return ", ".join(f"{one[0]} to {one[-1]}" for one in joined)
