"""A daemon process in real time: its start, its CPU time at rest, its readers, and how soon it follows edits."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import time
import urllib.request
from functools import partial
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING

from benchmarks.large_region import fleet_name, serving, spec_text
from benchmarks.running_daemon import SUBSCRIPTION, RunningDaemon, wait_for
from benchmarks.scale import readers
from benchmarks.scale.table import Row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benchmarks.scale.table import Size

SETTLING_SECONDS, REST_SECONDS = 60, 90
"""The first resync of a fleet is at least a minute after its first pass. The time at rest has three summaries."""


def _serials(url: str, fleet: str) -> dict[str, str]:
    """Return the tags of a scale set, without the record of its daemon. They change when a VM is to be created."""
    group = f"{url}/subscriptions/{SUBSCRIPTION}/resourceGroups/many-rg"
    path = f"{group}/providers/Microsoft.Compute/virtualMachineScaleSets/{fleet}?api-version=2024-07-01"
    request = urllib.request.Request(path, headers={"Authorization": "Bearer emulator"})  # noqa: S310 -- loopback
    with urllib.request.urlopen(request, timeout=60) as answer:  # noqa: S310 -- loopback
        return {
            name: tag for name, tag in json.load(answer)["tags"].items() if "manager" not in name
        }


def _cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _scale_out(specs: Path, fleet: str, members: int, more: str = "") -> None:
    (specs / f"{fleet}.yaml").write_text(spec_text(fleet, members + 1) + more, encoding="utf-8")


def _seconds_to_change(
    daemon: RunningDaemon, url: str, numbers: range, edit: Callable[[str], None]
) -> float:
    """Edit these fleets one after the other, and return the median time until their scale set changes."""
    waits = []
    for fleet in map(fleet_name, numbers):
        before, started = _serials(url, fleet), time.monotonic()
        edit(fleet)
        wait_for(lambda one=fleet, old=before: _serials(url, one) != old, 60, daemon.output)
        waits.append(time.monotonic() - started)
        time.sleep(2)
    return median(waits)


def _wait_for_first_passes(daemon: RunningDaemon, size: Size) -> None:
    wait_for(lambda: time.sleep(1) or daemon.is_ready(), 120 + size.fleets / 2, daemon.output)


def _start(daemon: RunningDaemon, size: Size) -> Iterator[Row]:
    started = time.monotonic()
    daemon.start()
    wait_for(daemon.readiness, 300, daemon.output)
    yield Row("start → ready", time.monotonic() - started)
    _wait_for_first_passes(daemon, size)


def _rest(daemon: RunningDaemon) -> Iterator[Row]:
    time.sleep(SETTLING_SECONDS)
    used = _cpu_seconds(daemon.pid)
    time.sleep(REST_SECONDS)
    share = 100 * (_cpu_seconds(daemon.pid) - used) / REST_SECONDS
    yield Row("CPU at rest", share, "% of a core")
    yield Row("memory at rest", readers.memory(daemon, "VmRSS"), "MiB")


def _in_use(daemon: RunningDaemon, url: str, size: Size, specs: Path) -> Iterator[Row]:
    # Unlike a higher count alone, this could be a part of a larger edit, so the daemon waits longer for the rest.
    edit = partial(_scale_out, specs, members=size.members, more="  tags: {team: platform}\n")
    with readers.probing(daemon) as waits:
        yield from readers.rows(daemon, size)
        yield Row("file edited → first change", _seconds_to_change(daemon, url, range(3), edit))
    yield Row("`/livez`, longest wait", max(waits))
    yield Row("peak memory", readers.memory(daemon, "VmHWM"), "MiB")


def _commit_row(daemon: RunningDaemon, url: str, size: Size, specs: Path) -> Row:
    def git(*words: str) -> None:
        author = ("-c", "user.name=benchmark", "-c", "user.email=benchmark@example.com")
        subprocess.run(["git", *author, *words], cwd=specs, check=True, capture_output=True)  # noqa: S607 -- git of the PATH

    def commit(fleet: str) -> None:
        _scale_out(specs, fleet, size.members)
        git("commit", "--all", "--message", fleet)

    # After a clean shutdown, the next daemon would spend minutes on writing its record to each scale set.
    daemon.stop(signal.SIGKILL)
    git("init")
    git("add", ".")
    git("commit", "--message", "all")
    daemon.start()
    _wait_for_first_passes(daemon, size)
    seconds = _seconds_to_change(daemon, url, range(3, 6), commit)
    return Row("Git commit → first change", seconds)


def measure(size: Size, directory: Path) -> Iterator[Row]:
    """Run a daemon against an emulator process. The adapter expects no limits of an emulator, so it has none."""
    specs = directory / "specs"
    with serving(size.fleets, size.members, specs, "--throttle", "off") as url:
        args = ["specs", "--provider", "azure", "--arm-url", url, "--state-dir", "state"]
        daemon = RunningDaemon(args, directory, directory / "daemon.log")
        try:
            yield from _start(daemon, size)
            yield from _rest(daemon)
            yield from _in_use(daemon, url, size, specs)
            yield _commit_row(daemon, url, size, specs)
        finally:
            daemon.stop(signal.SIGKILL)
