"""Save the results of searches for planted bugs in planted.tsv: ``python -m tests.harness.simulation.planted_table FILE ...``.

Each FILE is the output of a search. Its lines replace the rows of their bugs; rows of bugs that no longer exist are
removed.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path

from tests.harness.simulation.planted import BUGS

TABLE = Path(__file__).with_name("planted.tsv")
_HEAD = "bug\tseeds\tbroke\n"
_LINE = re.compile(
    r"^ *(?P<seeds>>? *\d+) seeds +[\d.]+ s {2}(?P<name>[a-z-]+): (?P<what>.*)$", re.MULTILINE
)
_MARKS = {"the guard rejected": " (guard)", " plans: ": " (plan)"}


def found_in(printed: str) -> dict[str, tuple[str, str]]:
    """Return for each bug in the output how many seeds it needed and which invariant it violated."""
    return {
        one["name"]: (one["seeds"].replace(" ", ""), _broke(one["what"]))
        for one in _LINE.finditer(printed)
    }


def rows_of(table: str) -> dict[str, tuple[str, str]]:
    """Return the same from the text of the table."""
    rows = (line.split("\t") for line in table.removeprefix(_HEAD).splitlines())
    return {name: (seeds, broke) for name, seeds, broke in rows}


def with_rows(table: str, found: Mapping[str, tuple[str, str]]) -> str:
    """Return the table with one row for each bug, with the new results from ``found``."""
    known = {**rows_of(table), **found}
    return _HEAD + "".join("\t".join((name, *known.get(name, ("?", "?")))) + "\n" for name in BUGS)


def _broke(what: str) -> str:
    if what.startswith("NOT FOUND"):
        return "nothing"
    invariant, _, words = what.partition(" at ")
    mark = next((mark for piece, mark in _MARKS.items() if piece in words), "")
    return f"{invariant}{mark}"


def main(files: Iterable[str]) -> None:
    """Update the table from the output of searches."""
    table = TABLE.read_text(encoding="utf-8")
    for file in files:
        table = with_rows(table, found_in(Path(file).read_text(encoding="utf-8")))
    TABLE.write_text(table, encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1:])
