"""Measures daemons with a thousand fleets each, and prints a table for each part. Exits with 1 if a part fails.

Each part runs in a process of its own, so that its memory does not disturb the next.
"""

from __future__ import annotations

import argparse
import os
import sys
import traceback
from concurrent.futures import ProcessPoolExecutor

from benchmarks.page import show
from benchmarks.scale.parts import PARTS, measure
from benchmarks.scale.table import Size


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.scale", description=__doc__)
    parser.add_argument("--fleets", type=int, default=Size().fleets, help="default: %(default)s")
    parser.add_argument("--members", type=int, default=Size().members, help="default: %(default)s")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS, help="parts to run")
    parser.add_argument("--write", action="store_true", help="update docs/reference/benchmarks.md")
    asked = parser.parse_args()
    if asked.fleets < 10 or not 2 <= asked.members <= 990:
        parser.error("there must be at least 10 fleets, with 2 to 990 members")
    return asked


def main() -> int:
    """Run the chosen parts, print their tables, and return the exit code."""
    asked, has_failed = _arguments(), False
    # An installed program has its bytecode.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    for part in asked.only:
        with ProcessPoolExecutor(1) as process:
            result = process.submit(measure, part, Size(asked.fleets, asked.members))
        if error := result.exception():
            traceback.print_exception(error)
            has_failed = True
        else:
            show(part, result.result(), write=asked.write)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
