"""Runs parts of the benchmark in other processes. These cannot import a function from ``__main__``."""

from __future__ import annotations

import sys
import time
import traceback
from concurrent.futures import ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from contextlib import ExitStack
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

from benchmarks.scale.table import Row, Size, failed_row

if TYPE_CHECKING:
    from collections.abc import Sequence


def measure(part: str, size: Size) -> list[Row]:
    """Run one part, and report its progress."""
    rows, started = [], time.monotonic()
    try:
        with TemporaryDirectory(prefix="evenkeel-scale-") as directory:
            for row in import_module(f"benchmarks.scale.{part}").measure(size, Path(directory)):
                rows.append(row)
                seconds = time.monotonic() - started
                print(f"{part} after {seconds:.0f} s: {row.what}: {row.text}", file=sys.stderr)
    except (Exception, SystemExit):  # noqa: BLE001 -- the rows of a long run must not be lost
        traceback.print_exc()
        rows.append(failed_row(part))
    return rows


def side_by_side(parts: Sequence[str], size: Size) -> dict[str, list[Row]]:
    """Run each part in a process of its own, and return their rows."""
    found = {}
    with ExitStack() as pools:
        running = {
            part: pools.enter_context(ProcessPoolExecutor(1)).submit(measure, part, size)
            for part in parts
        }
        for part, result in running.items():
            try:
                found[part] = result.result()
            except BrokenProcessPool:
                found[part] = [failed_row(part)]
    return found
