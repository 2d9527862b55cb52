"""Measures CPU time and memory, and prints the table of docs/benchmarks.md.

Every figure is CPU time, the lowest of several runs, each in its own process. ``relative`` compares it with
a fixed piece of plain Python measured in the same run, so that results from different machines can be compared.

    python benchmarks/run.py            print the table
    python benchmarks/run.py --write    write it to docs/benchmarks.md
"""

from __future__ import annotations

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
MARKER = "<!-- table -->"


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
COMMANDS = {
    "`evenkeel --help`": (["--help"], 0.15),
    "`evenkeel validate specs/web.yaml`": (["validate", "specs/web.yaml"], 0.35),
}


def main() -> None:
    """Measure everything and print or write the table."""
    if len(sys.argv) == 3 and sys.argv[1] == "--one":
        print(json.dumps(_measure_here(sys.argv[2])))
        return
    reference = _best([_in_process("reference") for _ in range(RUNS)])
    rows = ["| task | target | CPU | relative | peak memory |", "|---|---:|---:|---:|---:|"]
    rows.append(f"| reference | | {_ms(reference.cpu_seconds)} | 1.0 | |")
    for title, (name, target) in WORKLOADS.items():
        rows.append(_row(title, target, _best([_in_process(name) for _ in range(RUNS)]), reference))
    for title, (arguments, target) in COMMANDS.items():
        figure = _best([_command(arguments) for _ in range(RUNS)])
        rows.append(_row(title, target, figure, reference))
    rows += ["", _memory_of_vm()]
    table = "\n".join(rows)
    print(table)
    if "--write" in sys.argv:
        _write(table)


def _memory_of_vm() -> str:
    sys.path.insert(0, str(ROOT))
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
    sys.path.insert(0, str(ROOT))
    from benchmarks import workloads

    work = getattr(workloads, name)()
    started = time.process_time()
    work()
    spent = time.process_time() - started
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    return {"cpu_seconds": spent, "peak_mib": peak}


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


def _command(arguments: list[str]) -> Figure:
    """Measure a command, including the start of Python."""
    command = [str(Path(sys.executable).with_name("evenkeel")), *arguments]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, check=True, capture_output=True, cwd=ROOT, env=_environment())
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    spent = (after.ru_utime + after.ru_stime) - (before.ru_utime + before.ru_stime)
    return Figure(spent, after.ru_maxrss / 1024)


def _environment() -> dict[str, str]:
    """Return the caller's environment with bytecode caching, as an installed program has it."""
    variables = {
        name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"
    }
    return {**variables, "NO_COLOR": "1"}


def _write(table: str) -> None:
    page = ROOT / "docs" / "benchmarks.md"
    before, _, rest = page.read_text(encoding="utf-8").partition(MARKER)
    _, _, after = rest.partition(MARKER)
    page.write_text(f"{before}{MARKER}\n{table}\n{MARKER}{after}", encoding="utf-8")


if __name__ == "__main__":
    main()
