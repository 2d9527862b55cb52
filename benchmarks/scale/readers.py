"""A daemon with many fleets as its readers see it: memory, status page, lists, metrics and probes."""

from __future__ import annotations

import json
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

METHOD = "daemon process, real time"
SCRAPE_SECONDS = 15
MIB = 1024 * 1024


def rows(daemon: RunningDaemon, size: Size) -> Iterator[Row]:
    """Read from a daemon that has observed all fleets."""
    yield from _status_page(daemon)
    yield from _commands(daemon, size)
    yield from _metrics(daemon)


def _status_page(daemon: RunningDaemon) -> Iterator[Row]:
    start = time.monotonic()
    page = read(daemon, "/", encoding="identity")
    yield Row("status page, first request", time.monotonic() - start, "s", 0.5, METHOD)
    # A page is cached for a second.
    yield Row("status page, CPU", _cpu_of(daemon, "/", 5, 1.1), "s", 0.1, METHOD)
    yield Row("status page, size", len(page) / MIB, "MiB", 0.2, "not compressed")


def _commands(daemon: RunningDaemon, size: Size) -> Iterator[Row]:
    _, seconds = get(daemon, "fleets", size.fleets)
    yield Row("get fleets, first call", seconds, "s", 1, METHOD)
    seconds = median(get(daemon, "fleets", size.fleets)[1] for _ in range(3))
    yield Row("get fleets", seconds, "s", 1, METHOD)
    first, seconds = get(daemon, "instances", size.fleets * size.members)
    yield Row("get instances, first page", first, "s", 1, METHOD)
    yield Row("get instances, all pages", seconds, "s", None, METHOD)
    items = json.loads(read(daemon, "/api/v1/instances", encoding="identity"))["items"]
    if len(items) != size.fleets * size.members:
        raise RuntimeError(f"the list without a limit has only {len(items)} VMs")


def _metrics(daemon: RunningDaemon) -> Iterator[Row]:
    yield Row(
        "/metrics, CPU of the first scrape", _cpu_of(daemon, "/metrics", 1, 0), "s", None, METHOD
    )
    seconds = _cpu_of(daemon, "/metrics", 3, SCRAPE_SECONDS)
    yield Row("/metrics, CPU", seconds, "s", 0.05, f"a scrape every {SCRAPE_SECONDS} s")


def get(daemon: RunningDaemon, kind: str, rows: int) -> tuple[float, float]:
    """Run ``evenkeel get``, and return the seconds until its first line and until its end."""
    command, start = evenkeel("get", kind, "--server", daemon.url), time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment()) as process:
        lines = iter(process.stdout or ())
        next(lines)
        first = time.monotonic() - start
        count = sum(1 for _ in lines)
    if process.returncode or count != rows:
        raise RuntimeError(f"get {kind} ended with {process.returncode} after {count} rows")
    return first, time.monotonic() - start


def read(daemon: RunningDaemon, path: str, encoding: str = "gzip") -> bytes:
    """Return the body of an answer as it was sent."""
    request = urllib.request.Request(daemon.url + path, headers={"Accept-Encoding": encoding})  # noqa: S310 -- loopback
    with urllib.request.urlopen(request, timeout=60) as answer:  # noqa: S310 -- loopback
        return bytes(answer.read())


def _cpu_of(daemon: RunningDaemon, path: str, times: int, pause: float) -> float:
    """Return the median CPU time of the daemon's main thread during a request. Passes at the same time count, too."""
    counter, found = Path(f"/proc/{daemon.pid}/schedstat"), []
    for _ in range(times):
        time.sleep(pause)
        before = int(counter.read_text(encoding="ascii").split()[0])
        read(daemon, path)
        # The kernel adds the time of a running thread only when it stops.
        time.sleep(0.01)
        found.append((int(counter.read_text(encoding="ascii").split()[0]) - before) / 1e9)
    return median(found)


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
