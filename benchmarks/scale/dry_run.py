"""A dry run over all specs: of fleets that exist in a region file or in the emulator, and of fleets that are all new."""

from __future__ import annotations

import os
import subprocess
import sys
from typing import TYPE_CHECKING

from benchmarks import large_region
from benchmarks.running_daemon import ROOT, environment, evenkeel
from benchmarks.scale.table import Row

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from benchmarks.scale.table import Size


def measure(size: Size, directory: Path) -> Iterator[Row]:
    """Measure the CPU time and the memory of ``reconcile --dry-run``."""
    specs, vms = directory / "specs", size.fleets * size.members
    _write_region(size, directory)
    options = ["--state", "region.json"]
    yield from _dry_run("region file", directory, options, f"{vms} unchanged", "simulated region")
    (directory / "region.json").unlink()
    with large_region.serving(size.fleets, size.members, specs, "--throttle", "off") as url:
        options = ["--provider", "azure", "--arm-url", url]
        yield from _dry_run("no changes", directory, options, f"{vms} unchanged", "emulator")
    expected = f"Plan: {vms} to add"
    yield from _dry_run(
        "all VMs new", directory, ["--state", "none"], expected, "empty simulated region"
    )


def _write_region(size: Size, directory: Path) -> None:
    # In another process: the peak memory of a child is at least that of its parent.
    sizes, specs = (str(size.fleets), str(size.members)), str(directory / "specs")
    command = [sys.executable, "-m", large_region.__name__, *sizes, specs]
    command += ["--state", str(directory / "region.json")]
    subprocess.run(command, cwd=ROOT, env=environment(), check=True)


def _dry_run(
    case: str, directory: Path, options: list[str], expected: str, method: str
) -> Iterator[Row]:
    command, log = evenkeel("reconcile", "specs", "--dry-run", *options), directory / "plan.txt"
    with log.open("wb") as out:
        process = subprocess.Popen(
            command, cwd=directory, env=environment(), stdout=out, stderr=out
        )
        _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    text = log.read_text(encoding="utf-8")
    if process.returncode or expected not in text:
        raise RuntimeError(f"the dry run ended with {process.returncode}:\n{text[-2000:]}")
    yield Row(f"dry run, {case}: CPU", usage.ru_utime + usage.ru_stime, "s", 5, method)
    yield Row(f"dry run, {case}: memory", usage.ru_maxrss * 1024 / 1e6, "MB", 300, method)
