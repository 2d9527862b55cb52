"""A daemon with many fleets as its readers see it: memory, status page, lists, metrics and probes."""

from __future__ import annotations

import subprocess
import sys
import time
import urllib.request
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING

from benchmarks.running_daemon import environment, evenkeel
from benchmarks.scale.table import Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benchmarks.running_daemon import RunningDaemon
    from benchmarks.scale.table import Size

SCRAPE_SECONDS = 15


def rows(daemon: RunningDaemon, size: Size) -> Iterator[Row]:
    """Read from a daemon that has observed all fleets."""
    start = time.monotonic()
    read(daemon, "/", encoding="identity")
    yield Row("status page", time.monotonic() - start)
    yield Row("`get fleets`", median(_get(daemon, "fleets", size.fleets) for _ in range(3)))
    yield Row("`get instances`", _get(daemon, "instances", size.fleets * size.members))
    yield Row("`/metrics`, CPU time", median(_cpu_of_scrape(daemon) for _ in range(3)))


def _get(daemon: RunningDaemon, kind: str, rows: int) -> float:
    """Run ``evenkeel get``, and return the seconds that it took."""
    command, start = evenkeel("get", kind, "--server", daemon.url), time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment()) as process:
        lines = iter(process.stdout or ())
        next(lines)
        count = sum(1 for _ in lines)
    if process.returncode or count != rows:
        raise RuntimeError(f"get {kind} ended with {process.returncode} after {count} rows")
    return time.monotonic() - start


def read(daemon: RunningDaemon, path: str, encoding: str = "gzip") -> bytes:
    """Return the body of an answer as it was sent."""
    request = urllib.request.Request(daemon.url + path, headers={"Accept-Encoding": encoding})  # noqa: S310 -- loopback
    with urllib.request.urlopen(request, timeout=60) as answer:  # noqa: S310 -- loopback
        return bytes(answer.read())


def _cpu_of_scrape(daemon: RunningDaemon) -> float:
    """Return the CPU time of the daemon's main thread during a scrape. Passes at the same time count, too."""
    counter = Path(f"/proc/{daemon.pid}/schedstat")
    time.sleep(SCRAPE_SECONDS)
    before = int(counter.read_text(encoding="ascii").split()[0])
    read(daemon, "/metrics")
    # The kernel adds the time of a running thread only when it stops.
    time.sleep(0.01)
    return (int(counter.read_text(encoding="ascii").split()[0]) - before) / 1e9


def memory(daemon: RunningDaemon, name: str) -> float:
    """Return a line of the kernel's status of the daemon, such as ``VmRSS``, in MiB."""
    status = Path(f"/proc/{daemon.pid}/status").read_text(encoding="ascii")
    return int(status.partition(f"{name}:")[2].split()[0]) / 1024


@contextmanager
def probing(daemon: RunningDaemon) -> Iterator[list[float]]:
    """Request ``/livez`` again and again from another process, each time on a new connection. Yields the waits afterwards."""
    waits: list[float] = []
    command = [sys.executable, "-c", _PROBE, f"{daemon.url}/livez"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            yield waits
            if process.poll() is not None:
                raise RuntimeError("/livez has failed")
        finally:
            process.terminate()
        waits += map(float, process.communicate()[0].split())


_PROBE = """
import sys, time, urllib.request
longest = 0
while True:
    start = time.monotonic()
    urllib.request.urlopen(sys.argv[1], timeout=60).read()
    if (waited := time.monotonic() - start) > longest:
        print(longest := waited, flush=True)
    time.sleep(0.1)
"""
