"""Three daemon processes share the fleets, and one is asked for all of them."""

from __future__ import annotations

import signal
import time
from contextlib import ExitStack
from statistics import median
from typing import TYPE_CHECKING

from benchmarks.large_region import serving
from benchmarks.running_daemon import RunningDaemon, wait_for
from benchmarks.scale import readers
from benchmarks.scale.table import Row
from tests.harness.fakes.azurite import KEY, running_azurite

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from benchmarks.scale.table import Size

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


def measure(size: Size, directory: Path) -> Iterator[Row]:
    """Run the daemons against Azurite and an emulator without limits, and measure once they have divided the fleets."""
    with ExitStack() as running:
        leases = running.enter_context(running_azurite(directory)).container("leases")
        region = serving(size.fleets, size.members, directory / "specs", "--throttle", "off")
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
        wait_for(lambda: _are_shared(daemons), 300 + size.fleets / 2, daemons[0].output)
        for what, path in (("list of all fleets", "/api/v1/fleets"), ("status page", "/")):
            yield Row(what, median(_seconds(daemons[0], path) for _ in range(REPEATS)))
