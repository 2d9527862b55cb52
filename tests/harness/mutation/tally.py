"""Count the results of mutation testing for each module; ``make mutants`` calls it after a run.

It reads the files of mutmut in ``mutants/``, and prints the rows of a Markdown table and the names of all surviving
mutants; ``mutmut show NAME`` shows one. A timeout counts as killed.
"""

from __future__ import annotations

import argparse
import json
import sys
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

KEPT = Path("mutants/controller/core")
REFUSED, KILLED, SURVIVED, UNTRIED = "refused by mypy", "killed", "survived", "not run"
OUTCOMES = {None: UNTRIED, 2: UNTRIED, 0: SURVIVED, 5: SURVIVED, 33: SURVIVED, 37: REFUSED}
"""Results by mutmut's exit code (2: interrupted; 5 and 33: no test calls the function). All others mean a failed
test."""


def outcomes_of(meta: Path) -> dict[str, str]:
    """Return the result of each mutant of a module, by name."""
    codes = json.loads(meta.read_text())["exit_code_by_key"]
    return {name: OUTCOMES.get(code, KILLED) for name, code in codes.items()}


def row_of(module: str, counts: Counter[str]) -> str:
    """Return a row of the table. The percentage excludes mutants that mypy rejects or that were not run."""
    run = counts[KILLED] + counts[SURVIVED]
    share = f"{100 * counts[KILLED] / run:.0f} %" if run else "-"
    cells = (
        counts.total(),
        counts[REFUSED],
        counts[KILLED],
        counts[SURVIVED],
        counts[UNTRIED],
        share,
    )
    return f"| {module} | {' | '.join(map(str, cells))} |"


def main(arguments: Sequence[str]) -> int:
    """Print the table and the surviving mutants. Returns 1 if nothing was run."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "modules", nargs="*", help="names below controller/core; all if none is given"
    )
    wanted = set(parser.parse_args(arguments).modules)
    found = {
        str(meta.relative_to(KEPT)).removesuffix(".py.meta"): outcomes_of(meta)
        for meta in sorted(KEPT.rglob("*.meta"))
    }
    chosen = {
        module: outcomes
        for module, outcomes in found.items()
        if outcomes and (not wanted or wanted & {module, Path(module).name})
    }
    print(
        "| module | changes | refused by mypy | killed | survived | not run | killed of those run |"
    )
    print("|---|---|---|---|---|---|---|")
    total: Counter[str] = Counter()
    for module, outcomes in chosen.items():
        counts = Counter(outcomes.values())
        total += counts
        print(row_of(module, counts))
    print(row_of("all", total))
    for outcomes in chosen.values():
        for name in (name for name, outcome in outcomes.items() if outcome == SURVIVED):
            print(name)
    return 0 if total[KILLED] else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
