"""Prints the tables of docs/reference/benchmarks.md: the comparison with other clients, then CPU time and memory.

Every figure of the second table is CPU time, the lowest of several runs, each in its own process. ``relative`` compares it with
a fixed piece of plain Python measured in the same run, so that results from different machines can be compared.

    python -m benchmarks.run [--only clients|cpu] [--runs N] [--no-real-speed] [--write]
"""

from __future__ import annotations

import argparse
import gc
import json
import os
import resource
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
RUNS = 5


@dataclass(frozen=True, slots=True)
class Figure:
    """CPU seconds and peak memory of one workload."""

    cpu_seconds: float
    peak_mib: float


WORKLOADS = {
    "plan 1,000 creations in one fleet": ("plan_1000_creations", 0.050),
    "plan a fleet of 1,000 VMs without changes": ("plan_1000_vms", 0.025),
    "plan 500 deletions in a fleet of 1,000 VMs": ("plan_500_deletions", 0.050),
    "plan a pass of a rollout in a fleet of 1,000 VMs": ("plan_rollout", 0.050),
    "plan the change from one pool of 500 VMs to another": ("plan_pool_change", 0.050),
    "plan the same for 1,000 VMs in a full scale set": ("plan_full_pool_change", 0.050),
    "plan 10 fleets of 1,000 VMs without changes": ("plan_10000_vms", 2.5),
    "plan 1,000 fleets of 100 VMs without changes (512 MiB)": ("plan_1000_fleets", 5.0),
    "render the status page for 50 fleets of 100 VMs": ("render_50_fleets", 0.100),
    "validate 500 specs": ("validate_500_specs", 1.0),
    "decode 1,000 VMs from Azure (8 MB)": ("decode_1000_vms", 0.025),
}


def main() -> None:
    """Measure everything and print or write the table."""
    parser = argparse.ArgumentParser(
        description="Print the tables of docs/reference/benchmarks.md."
    )
    parser.add_argument("--only", choices=("clients", "cpu"), help="print one of the tables")
    parser.add_argument("--runs", type=int, default=RUNS, help="runs of each client")
    parser.add_argument("--no-real-speed", action="store_true", help="skip the slowest task")
    parser.add_argument("--write", action="store_true", help="update docs/reference/benchmarks.md")
    parser.add_argument("--one", help=argparse.SUPPRESS)
    given = parser.parse_args()
    if given.runs < 1:
        parser.error("--runs must be at least 1")
    sys.path.insert(0, str(ROOT))
    if given.one:
        print(json.dumps(_measure_here(given.one)))
        return
    if given.only != "cpu":
        from benchmarks.comparison import compare

        tables = compare(given.runs, real_speed=not given.no_real_speed)
        _show("<!-- clients -->", tables, write=given.write)
    if given.only != "clients":
        _show("<!-- table -->", _cpu_table(), write=given.write)


def _cpu_table() -> str:
    reference = _best([_in_process("reference") for _ in range(RUNS)])
    rows = ["| task | target | CPU | relative | peak memory |", "|---|---:|---:|---:|---:|"]
    rows.append(f"| reference | | {_ms(reference.cpu_seconds)} | 1.0 | |")
    for title, (name, target) in WORKLOADS.items():
        rows.append(_row(title, target, _best([_in_process(name) for _ in range(RUNS)]), reference))
    rows += ["", _memory_of_vm()]
    return "\n".join(rows)


def _memory_of_vm() -> str:
    from benchmarks.workloads import memory_per_vm

    return f"A decoded VM takes {memory_per_vm(1000):.1f} KiB of memory (target: under 4 KiB)."


def _row(title: str, target: float | None, figure: Figure, reference: Figure) -> str:
    limit = _ms(target) if target else ""
    ratio = figure.cpu_seconds / reference.cpu_seconds
    missed = " (missed)" if target and figure.cpu_seconds > target else ""
    spent = _ms(figure.cpu_seconds)
    return f"| {title} | {limit} | {spent}{missed} | {ratio:.1f} | {figure.peak_mib:.0f} MiB |"


def _ms(seconds: float) -> str:
    return f"{seconds * 1000:.0f} ms"


def _best(figures: list[Figure]) -> Figure:
    return min(figures, key=lambda figure: figure.cpu_seconds)


def _measure_here(name: str) -> dict[str, float]:
    from benchmarks import workloads

    work = getattr(workloads, name)()
    # Otherwise a full collection of what the imports and the setup have created can fall into the work.
    gc.collect()
    started = time.process_time()
    work()
    spent = time.process_time() - started
    return {"cpu_seconds": spent, "peak_mib": _peak_mib()}


def _peak_mib() -> float:
    """Return the peak memory of this process. On Linux, ``ru_maxrss`` is at least that of the process that started it."""
    status = Path("/proc/self/status")
    if not status.exists():
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 2**20  # macOS counts bytes
    return int(status.read_text(encoding="utf-8").partition("VmHWM:")[2].split()[0]) / 1024


def _in_process(name: str) -> Figure:
    result = subprocess.run(
        [sys.executable, str(Path(__file__)), "--one", name],
        check=True,
        capture_output=True,
        text=True,
        cwd=ROOT,
        env=_environment(),
    )
    return Figure(**json.loads(result.stdout))


def _environment() -> dict[str, str]:
    """Return the caller's environment with bytecode caching, as an installed program has it."""
    variables = {
        name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"
    }
    return {**variables, "NO_COLOR": "1"}


def _show(marker: str, table: str, *, write: bool) -> None:
    print(table, end="\n\n", flush=True)
    if not write:
        return
    page = ROOT / "docs" / "reference/benchmarks.md"
    before, _, rest = page.read_text(encoding="utf-8").partition(marker)
    _, _, after = rest.partition(marker)
    page.write_text(f"{before}{marker}\n{table}\n{marker}{after}", encoding="utf-8")


if __name__ == "__main__":
    main()
