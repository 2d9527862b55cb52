"""Results of a comparison with Azure: counts, and every difference with its reason."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from tests.harness.conformance.reasons import REASONS

if TYPE_CHECKING:
    from collections.abc import Mapping

    from tests.harness.conformance.compare import Compared, Difference

PAGE = Path(__file__).parents[3] / "docs" / "emulator/conformance.md"
DIFFERENCES = Path(__file__).parent / "golden" / "differences.tsv"


@dataclass
class Ledger:
    """Counts of one comparison: cases, requests, aspects compared and equal, requests left out, differences.

    ``first`` is the first place where a difference was found.
    """

    cases: int = 0
    asked: int = 0
    compared: int = 0
    equal: int = 0
    left_out: Counter[str] = field(default_factory=Counter)
    times: Counter[Difference] = field(default_factory=Counter)
    first: dict[Difference, str] = field(default_factory=dict)

    def enter(self, place: str, result: Compared) -> None:
        """Add the result of one request. ``place`` identifies the request."""
        self.asked += 1
        self.compared += result.aspects
        self.equal += result.aspects - result.unequal
        for difference in sorted(set(result.differences)):
            self.times[difference] += 1
            self.first.setdefault(difference, place)

    def unexplained(self) -> list[str]:
        """Differences without a reason."""
        return [
            f"{each.operation}: {each.aspect} {each.how} ({self.first[each]})"
            for each in sorted(self.times)
            if reason_for(each) is None
        ]

    def reasons(self) -> str:
        """A table of reasons with the number of differences that each explains; empty without differences."""
        by_reason: defaultdict[str, list[Difference]] = defaultdict(list)
        for difference in self.times:
            by_reason[reason_for(difference) or "Unexplained."].append(difference)
        rows = [
            f"| {reason} | {len(found):,} | {sum(self.times[each] for each in found):,} |"
            for reason, found in sorted(by_reason.items(), key=lambda item: -len(item[1]))
        ]
        head = ["| reason for differences | kinds | times |", "|---|---:|---:|"]
        return "\n".join(head + rows) + "\n" if rows else ""

    def lines(self, part: str) -> list[str]:
        """Every difference as tab-separated text: part, operation, aspect, difference, times, first place."""
        return [
            "\t".join(
                (
                    part,
                    each.operation,
                    each.aspect,
                    each.how,
                    str(self.times[each]),
                    self.first[each],
                )
            )
            for each in sorted(self.times)
        ]


def reason_for(difference: Difference) -> str | None:
    """Return why a difference is accepted; None if there is no reason."""
    text = text_of(difference)
    for reason, patterns in REASONS:
        if any(re.search(pattern, text) for pattern in patterns):
            return reason
    return None


def text_of(difference: Difference) -> str:
    """Return the text in which the patterns of reasons are searched."""
    return f"{difference.operation} {difference.aspect} {difference.how}"


def counted(page: Path, what: str) -> int:
    """Return a number from the page's tables of numbers; 0 if it is missing."""
    found = re.search(rf"^\| {re.escape(what)} \| ([\d,]+) \|", page.read_text(), re.MULTILINE)
    return int(found[1].replace(",", "")) if found else 0


def numbers(rows: Mapping[str, int]) -> str:
    """Return a table of numbers."""
    lines = [f"| {name} | {count:,} |" for name, count in rows.items()]
    return "| | |\n|---|---:|\n" + "\n".join(lines) + "\n"
