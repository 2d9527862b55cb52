"""The parts of the benchmark. Other processes run them, and cannot import a function from ``__main__``."""

from __future__ import annotations

import sys
import time
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

from benchmarks.page import machine, table

if TYPE_CHECKING:
    from benchmarks.scale.table import Size

PARTS = ("requests", "takeover", "process", "replicas", "dry_run")
"""The modules that measure. Each has a block of that name on the page."""

_WITH_THREE_DAEMONS = ("takeover", "replicas")
_IN_VIRTUAL_TIME = ("requests", "takeover")


def measure(part: str, size: Size) -> str:
    """Run one part, report its progress, and return its table."""
    rows, started = [], time.monotonic()
    size = size.for_three if part in _WITH_THREE_DAEMONS else size
    with TemporaryDirectory(prefix="evenkeel-scale-") as directory:
        for row in import_module(f"benchmarks.scale.{part}").measure(size, Path(directory)):
            rows.append(row.cells)
            seconds = time.monotonic() - started
            print(f"{part} after {seconds:.0f} s", *row.cells, sep=": ", file=sys.stderr)
    setting = "virtual time" if part in _IN_VIRTUAL_TIME else machine()
    return table((f"{size}; {setting}", "measured"), rows)
