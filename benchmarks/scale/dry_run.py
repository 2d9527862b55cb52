"""A dry run over all specs, against an emulator that has their fleets."""

from __future__ import annotations

import os
import subprocess
from typing import TYPE_CHECKING

from benchmarks.large_region import serving
from benchmarks.running_daemon import environment, evenkeel
from benchmarks.scale.table import Row

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from benchmarks.scale.table import Size


def measure(size: Size, directory: Path) -> Iterator[Row]:
    """Measure the CPU time and the memory of ``reconcile --dry-run``."""
    specs, log = directory / "specs", directory / "plan.txt"
    region = serving(size.fleets, size.members, specs, "--throttle", "off")
    with region as url, log.open("wb") as out:
        options = ("--dry-run", "--provider", "azure", "--arm-url", url)
        command = evenkeel("reconcile", "specs", *options)
        process = subprocess.Popen(
            command, cwd=directory, env=environment(), stdout=out, stderr=out
        )
        _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    text = log.read_text(encoding="utf-8")
    if process.returncode or f"{size.fleets * size.members} unchanged" not in text:
        raise RuntimeError(f"the dry run ended with {process.returncode}:\n{text[-2000:]}")
    yield Row("CPU time", usage.ru_utime + usage.ru_stime)
    yield Row("peak memory", usage.ru_maxrss / 1024, "MiB")
