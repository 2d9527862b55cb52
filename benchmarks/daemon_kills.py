"""Kills the daemon with SIGKILL at random times while it scales fleets in the emulator.

Meanwhile a thread counts the VMs in the emulator: no fleet may ever have more VMs than its largest spec, or fewer than its
smallest. In the end all fleets match their specs, and the audit trail is complete.
"""

from __future__ import annotations

import io
import json
import random
import signal
import subprocess
import threading
import time
import urllib.request
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from benchmarks.running_daemon import (
    SUBSCRIPTION,
    RunningDaemon,
    environment,
    wait_for,
    write_spec,
)

if TYPE_CHECKING:
    from pathlib import Path

FLEETS = ("ada", "bob", "cyd", "dan", "eve")
MIN_REPLICAS, MAX_REPLICAS = 6, 9
SEED = 20261125
MAX_UPTIME_SECONDS = 3.0
_LIST = f"/subscriptions/{SUBSCRIPTION}/providers/Microsoft.Compute/virtualMachines?api-version=2024-07-01"
"""That of the subscription, because the resource group does not exist before the first fleet."""


@dataclass
class Watcher:
    """Counts the VMs of each fleet in a thread. ``errors`` has each count that was out of range."""

    url: str
    complete: set[str] = field(default_factory=set)
    errors: list[str] = field(default_factory=list)
    observations: int = 0
    latest: Counter[str] = field(default_factory=Counter)
    stop: threading.Event = field(default_factory=threading.Event)

    def run(self) -> None:
        """Count until ``stop`` is set."""
        while not self.stop.wait(0.2):
            counts = self.latest = self.count()
            self.observations += 1
            for name in FLEETS:
                count = counts[name]
                self.complete |= {name} if count >= MIN_REPLICAS else set()
                if count > MAX_REPLICAS or (name in self.complete and count < MIN_REPLICAS):
                    self.errors.append(f"{name} has {count} VMs")

    def count(self) -> Counter[str]:
        """Return the number of VMs of each fleet, without those that are being deleted."""
        return Counter(
            vm["name"].rpartition("-")[0].lower()
            for vm in self.vms()
            if vm["properties"]["provisioningState"] != "Deleting"
        )

    def vms(self) -> list[dict[str, Any]]:
        """Return all VMs."""
        found: list[dict[str, Any]] = []
        link = self.url + _LIST
        while link:
            request = urllib.request.Request(link, headers={"Authorization": "Bearer proof"})  # noqa: S310 -- loopback
            with urllib.request.urlopen(request, timeout=20) as answer:  # noqa: S310 -- loopback
                page = json.load(answer)
            found += page["value"]
            link = page.get("nextLink", "")
        return found


def kills(directory: Path, times: int, program: list[str]) -> bool:
    """Kill the daemon this often, wait until all fleets match their specs, and check the results. ``program`` starts Evenkeel."""
    rng = random.Random(SEED)
    replicas = dict.fromkeys(FLEETS, MIN_REPLICAS)
    _write_specs(directory, replicas)
    emulator = subprocess.Popen(
        [
            *(*program, "emulator", "--http", "--port", "0", "--state", "none"),
            *("--speed", "30", "--throttle", "off"),
        ],
        cwd=directory,
        env=environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
    )
    url = json.loads((emulator.stdout or io.BytesIO()).readline())["url"]
    watcher = Watcher(url)
    thread = threading.Thread(target=watcher.run, daemon=True)
    thread.start()
    args = ["specs", "--provider", "azure", "--arm-url", url, "--resync", "10"]
    daemon = RunningDaemon(args, directory, directory / "log", program=program)
    print(f"seed {SEED}", flush=True)
    try:
        for number in range(times):
            if number % 3 == 2:
                name = rng.choice(FLEETS)
                replicas[name] = MIN_REPLICAS + MAX_REPLICAS - replicas[name]
                _write_specs(directory, replicas)
            _run_and_kill(daemon, rng.uniform(0.0, MAX_UPTIME_SECONDS))
            if number % 20 == 19:
                print(
                    f"{number + 1} kills, {watcher.observations} observations, {replicas}",
                    flush=True,
                )
        daemon.start()
        wait_for(
            lambda: dict(watcher.latest) == replicas and daemon.has_converged(), 300, daemon.output
        )
        daemon.stop()
        watcher.stop.set()
        thread.join()
        return _check(directory, watcher, program)
    finally:
        emulator.terminate()
        emulator.communicate(timeout=30)


def _write_specs(directory: Path, replicas: dict[str, int]) -> None:
    """Replace all specs at once by swapping a symbolic link."""
    releases = directory / "releases"
    release = releases / str(len(list(releases.iterdir())) if releases.exists() else 0)
    release.mkdir(parents=True)
    for name, count in replicas.items():
        write_spec(release, name, count)
    link = directory / "new-specs"
    link.symlink_to(release)
    link.rename(directory / "specs")


def _run_and_kill(daemon: RunningDaemon, seconds: float) -> None:
    """Start the daemon, and kill it after this time."""
    daemon.start()
    time.sleep(seconds)
    daemon.stop(signal.SIGKILL)


def _check(directory: Path, watcher: Watcher, program: list[str]) -> bool:
    verified = subprocess.run(
        [*program, "audit", "verify", ".evenkeel/audit.jsonl"],
        cwd=directory,
        env=environment(),
        check=False,
        capture_output=True,
        text=True,
    )
    trail = directory / ".evenkeel" / "audit.jsonl"
    records = [json.loads(line) for line in trail.read_text(encoding="utf-8").splitlines()]
    entries = [one.get("body", one) for one in records]
    intents = [one for one in entries if one.get("kind") == "intent"]
    created = Counter(name for one in intents if one["call"] == "create" for name in one["targets"])
    reasons = Counter(
        reason["reason"] for one in intents if one["call"] == "delete" for reason in one["because"]
    )
    print(
        f"{len(intents)} intents, {len(created)} VMs created, deletions by reason {dict(reasons)}"
    )
    print(
        f"{watcher.observations} observations of the emulator, errors: {watcher.errors[:5] or 'none'}"
    )
    print(f"audit verify: exit {verified.returncode}: {verified.stdout.strip().splitlines()[-1:]}")
    unexpected = set(reasons) - {"ScaleIn", "FailedCreate"}
    return not watcher.errors and verified.returncode == 0 and not unexpected
