"""The tasks and goals of the comparison with other clients, and its two tables."""

from __future__ import annotations

import os
import platform
import re
from enum import StrEnum
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from benchmarks.clients import Figure

    Figures = Mapping[tuple["Task", str], Sequence[Figure]]

EVENKEEL, SDK, PYTHON = "Evenkeel", "Python SDK", "`python -c pass`"


class Task(StrEnum):
    """What is measured, in the order of the tables."""

    CREATE_REAL = "0 → 50 running, real speed"
    CREATE = "0 → 50 running"
    REPLACE = "replace 5 deleted VMs"
    SHRINK = "50 → 25"
    READ = "no changes, 50 VMs"
    READ_MANY = "no changes, 1,000 VMs"
    HELP = "`--help`"
    VALIDATE = "`validate` of one spec"
    DRY_RUN = "`--dry-run` of one spec"


GOALS = (
    (Task.CREATE_REAL, SDK, "seconds", 0.5),
    (Task.CREATE, SDK, "seconds", 0.9),
    (Task.REPLACE, SDK, "seconds", 1),
    (Task.SHRINK, SDK, "seconds", 0.9),
    (Task.READ, SDK, "seconds", 1.2),
    (Task.READ, SDK, "cpu", 1.2),
    (Task.VALIDATE, PYTHON, "seconds", 35),
    (Task.DRY_RUN, PYTHON, "seconds", 50),
)
"""Task, base, attribute of a figure, and the highest wanted ratio of Evenkeel to the base."""

REQUEST_GOAL = 60


def render(figures: Figures, second: Figure, setting: str) -> str:
    """Return the machine, the table of goals and the table of all clients as Markdown.

    ``second`` is the creation of another fleet, for which the list of VM sizes is already in the state directory.
    """
    goals = ["| task | compared with | Evenkeel | goal | |", "|---|---|---:|---:|---|"]
    goals += [*_goal_rows(figures), *_request_rows(figures, second)]
    times = ["| task | client | seconds | CPU seconds | requests |", "|---|---|---:|---:|---:|"]
    head = f"{os.cpu_count()} cores ({_processor()}), {setting}."
    return "\n".join([head, "", *goals, "", *times, *_time_rows(figures)])


def _goal_rows(figures: Figures) -> Iterator[str]:
    for task, base, attribute, goal in GOALS:
        if (task, base) not in figures:
            continue
        pairs = zip(figures[task, EVENKEEL], figures[task, base], strict=True)
        ratios = [getattr(own, attribute) / getattr(other, attribute) for own, other in pairs]
        title = f"{task}, CPU time" if attribute == "cpu" else task
        shown = _spread(ratios, 1 if base == PYTHON else 2, " x")
        yield f"| {title} | {base} | {shown} | {goal} x | {_verdict(median(ratios), goal)} |"


def _request_rows(figures: Figures, second: Figure) -> Iterator[str]:
    first, other = (_requests(figures[Task.CREATE, client]) for client in (EVENKEEL, SDK))
    for case, own in (("sizes stored", _requests([second])), ("empty state directory", first)):
        title, verdict = f"requests for {Task.CREATE}, {case}", _verdict(own, REQUEST_GOAL)
        yield f"| {title} | {SDK}: {other} | {own} | {REQUEST_GOAL} | {verdict} |"


def _time_rows(figures: Figures) -> Iterator[str]:
    order = list(Task)
    for task, client in sorted(figures, key=lambda key: (order.index(key[0]), key[1] != EVENKEEL)):
        runs = figures[task, client]
        seconds = [one.seconds for one in runs]
        digits = 3 if max(seconds) < 0.5 else 2 if max(seconds) < 10 else 1
        cpu = f"{median(one.cpu for one in runs):.{max(digits, 2)}f}"
        yield f"| {task} | {client} | {_spread(seconds, digits)} | {cpu} | {_requests(runs) or ''} |"


def _requests(runs: Sequence[Figure]) -> int:
    return round(median(one.requests or 0 for one in runs))


def _spread(values: Sequence[float], digits: int, unit: str = "") -> str:
    middle, low, high = (f"{one:.{digits}f}" for one in (median(values), min(values), max(values)))
    return f"{middle}{unit} ({low} to {high})"


def _verdict(value: float, goal: float) -> str:
    return "met" if value <= goal else "missed"


def _processor() -> str:
    described = Path("/proc/cpuinfo")
    text = described.read_text(encoding="utf-8") if described.exists() else ""
    names = re.findall(r"(?m)^model name\s*: (.+)$", text)
    return names[0] if names else platform.machine()
