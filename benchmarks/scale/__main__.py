"""Measures a daemon with a thousand fleets, and prints the results with their goals. Exits with 1 if one is missed.

Each part runs in a process of its own, so that its memory does not disturb the next. A part that fails keeps the rows
that it has measured, and the others continue.
"""

from __future__ import annotations

import argparse
import json
import os
import sys
import time
from dataclasses import asdict
from pathlib import Path

from benchmarks.running_daemon import ROOT
from benchmarks.scale.parts import side_by_side
from benchmarks.scale.table import Row, Size, markdown, setting, with_table

STAGES = (("requests", "daemons"), ("process",), ("replicas",), ("dry_run",))
"""The modules that measure, in the order of the table. Those in virtual time run side by side."""

PARTS = tuple(part for stage in STAGES for part in stage)
PAGE = ROOT / "docs" / "reference/benchmarks.md"


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.scale", description=__doc__)
    parser.add_argument("--fleets", type=int, default=Size().fleets, help="default: %(default)s")
    parser.add_argument("--members", type=int, default=Size().members, help="default: %(default)s")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS, help="parts to run")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the rows to a file")
    parser.add_argument(
        "--write",
        action="store_true",
        help="replace the rows of these parts in docs/reference/benchmarks.md",
    )
    asked = parser.parse_args()
    if asked.fleets < 10 or not 2 <= asked.members <= 990:
        parser.error("there must be at least 10 fleets, with 2 to 990 members")
    return asked


def main() -> int:
    """Run the chosen parts, print the table, and return the exit code."""
    asked = _arguments()
    # An installed program has its bytecode.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    size, started = Size(asked.fleets, asked.members), time.monotonic()
    parts: dict[str, list[Row]] = {}
    for stage in STAGES:
        parts |= side_by_side([part for part in stage if part in asked.only], size)
    heading = setting(size, time.monotonic() - started)
    print(f"{heading}\n\n{markdown(parts)}")
    rows = [row for each in parts.values() for row in each]
    if asked.json:
        asked.json.write_text(json.dumps([asdict(row) for row in rows], indent=2), encoding="utf-8")
    if asked.write:
        page = with_table(PAGE.read_text(encoding="utf-8"), heading, parts, PARTS)
        PAGE.write_text(page, encoding="utf-8")
    return int(any(row.is_missed for row in rows))


if __name__ == "__main__":
    sys.exit(main())
