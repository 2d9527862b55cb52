"""Prints the tables of docs/reference/benchmarks.md: the comparison with other clients, then CPU time and memory.

Each figure of the second table is the lowest of five runs, each in its own process.
"""

from __future__ import annotations

import argparse
import gc
import json
import resource
import subprocess
import sys
import time
from pathlib import Path

from benchmarks.clients import ROOT
from benchmarks.comparison import compare
from benchmarks.page import amount, machine, show, table
from benchmarks.running_emulator import plain_environment

RUNS = 5


WORKLOADS = {
    "`reference`: plain Python, to compare machines": "reference",
    "plan 1,000 creations": "plan_1000_creations",
    "plan 1,000 VMs without changes": "plan_1000_vms",
    "plan 500 deletions of 1,000 VMs": "plan_500_deletions",
    "plan a pass of a rollout of 1,000 VMs": "plan_rollout",
    "plan 1,000 fleets of 100 VMs without changes": "plan_1000_fleets",
    "validate 500 specs": "validate_500_specs",
    "decode 1,000 VMs from Azure": "decode_1000_vms",
}


def main() -> None:
    """Measure everything, and print or write the tables."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=("clients", "cpu"), help="print one of the tables")
    parser.add_argument("--runs", type=int, default=3, help="runs of each client")
    parser.add_argument("--write", action="store_true", help="update docs/reference/benchmarks.md")
    parser.add_argument("--one", help=argparse.SUPPRESS)
    given = parser.parse_args()
    if given.runs < 1:
        parser.error("--runs must be at least 1")
    if given.one:
        print(json.dumps(_measure_here(given.one)))
        return
    if given.only != "cpu":
        show("clients", compare(given.runs), write=given.write)
    if given.only != "clients":
        rows = [(title, *_cells(name)) for title, name in WORKLOADS.items()]
        show("cpu", table((machine(), "CPU ms", "peak MiB"), rows), write=given.write)


def _cells(name: str) -> tuple[str, str]:
    command = [sys.executable, "-m", "benchmarks.run", "--one", name]
    outputs = (
        subprocess.check_output(command, cwd=ROOT, env=plain_environment()) for _ in range(RUNS)
    )
    seconds, mib = min(map(json.loads, outputs))
    return amount(seconds * 1000), amount(mib)


def _measure_here(name: str) -> tuple[float, float]:
    from benchmarks import workloads

    work = getattr(workloads, name)()
    # Otherwise a full collection of what the imports and the setup have created can fall into the work.
    gc.collect()
    started = time.process_time()
    work()
    spent = time.process_time() - started
    return spent, _peak_mib()


def _peak_mib() -> float:
    """Return the peak memory of this process. On Linux, ``ru_maxrss`` is at least that of the process that started it."""
    status = Path("/proc/self/status")
    if not status.exists():
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 2**20  # macOS counts bytes
    return int(status.read_text(encoding="utf-8").partition("VmHWM:")[2].split()[0]) / 1024


if __name__ == "__main__":
    main()
