"""Three daemon processes share three times as many fleets with a tenth of the VMs, and one is asked for all of them."""

from __future__ import annotations

import signal
import time
from contextlib import ExitStack
from statistics import median
from typing import TYPE_CHECKING

from benchmarks.large_region import serving
from benchmarks.running_daemon import RunningDaemon, wait_for
from benchmarks.scale import readers
from benchmarks.scale.table import Row, Size
from tests.harness.fakes.azurite import KEY, running_azurite

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

METHOD = "daemon processes, real time"
REPEATS = 5


def _are_shared(daemons: list[RunningDaemon]) -> bool:
    """Whether each daemon has fleets, all have been observed, and none has moved for a while."""

    def holders() -> list[str]:
        time.sleep(10)
        found = daemons[0].get("/api/v1/fleets") or {"error": "no answer"}
        is_complete = not found.keys() & {"error", "outdated"}
        return [one["daemon"]["holder"] for one in found["items"]] if is_complete else []

    before = holders()
    return len(set(before)) == len(daemons) and before == holders()


def _seconds(daemon: RunningDaemon, path: str) -> float:
    # A page is cached for a second.
    time.sleep(2.1)
    start = time.monotonic()
    answer = readers.read(daemon, path, encoding="identity")
    if b"no answer for" in answer.lower():
        raise RuntimeError(f"fleets are missing in {path}")
    return time.monotonic() - start


def _rows(daemon: RunningDaemon, size: Size) -> Iterator[Row]:
    title = f"{size.fleets:,} fleets of {size.members} on 3 daemons: list of all fleets through one"
    for what, path in ((title, "/api/v1/fleets"), ("… status page", "/")):
        yield Row(what, median(_seconds(daemon, path) for _ in range(REPEATS)), "s", 1, METHOD)
    seconds = median(readers.get(daemon, "fleets", size.fleets)[1] for _ in range(REPEATS))
    yield Row("… get fleets", seconds, "s", None, METHOD)
    _, seconds = readers.get(daemon, "instances", size.fleets * size.members)
    yield Row("… get instances, all pages", seconds, "s", None, METHOD)


def measure(size: Size, directory: Path) -> Iterator[Row]:
    """Run the daemons against Azurite and an emulator without limits, and measure once they have divided the fleets."""
    shared = Size(3 * size.fleets, max(2, size.members // 10))
    with ExitStack() as running:
        leases = running.enter_context(running_azurite(directory)).container("leases")
        region = serving(shared.fleets, shared.members, directory / "specs", "--throttle", "off")
        args = ["specs", "--provider", "azure", "--arm-url", running.enter_context(region)]
        daemons = []
        for name in ("a", "b", "c"):
            own = [*args, "--lease", leases, "--state-dir", name]
            daemon = RunningDaemon(
                own, directory, directory / f"{name}.log", {"AZURE_STORAGE_KEY": KEY}
            )
            running.callback(daemon.stop, signal.SIGKILL)
            daemon.start()
            daemons.append(daemon)
        wait_for(lambda: _are_shared(daemons), 300 + shared.fleets / 2, daemons[0].output)
        yield from _rows(daemons[0], shared)
