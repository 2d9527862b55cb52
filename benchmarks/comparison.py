"""Compares Evenkeel with Terraform, az and the Azure SDKs on the emulator, and its start with that of Python.

In each run, each client has its own emulator. They run at real speed, because Terraform has pauses of a fixed length,
which a faster region would count against it. So clients mostly wait during a change, and make it side by side. For
tasks without changes they take turns. The result of each task is checked.
"""

from __future__ import annotations

import sys
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import astuple, replace
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

from benchmarks.clients import EVENKEEL, JAVASCRIPT_SDK, PYTHON_SDK, ROOT, Task, installed
from benchmarks.page import amount, machine, table
from benchmarks.running_emulator import BIN, emulator, plain_environment, timed

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from benchmarks.clients import Client
    from benchmarks.running_emulator import Arm, Figure

    Result = tuple[Client, Figure]

FEW, LOST, MANY = 50, 5, 1000
TURNS = 3
"""How often a short command is repeated in one run."""

STAGGER_SECONDS = 4.0
"""Time between the starts of two clients that run side by side, so that they do not load at the same time."""


def compare(runs: int) -> str:
    """Measure all clients, and return the block of the page."""
    clients = installed()
    with ExitStack() as emulators:
        pairs = [
            (client, emulators.enter_context(emulator(speed=1, seed=run, traffic=True)))
            for run in range(runs)
            for client in clients
        ]
        versions = dict.fromkeys(client.prepare(arm) for client, arm in pairs)
        rows = [
            *task_rows(f"0 → {FEW} VMs", _side_by_side(pairs, Task.CREATE, FEW)),
            *task_rows("no changes", _in_turns(pairs * TURNS, FEW)),
            *task_rows(f"replace {LOST} lost VMs", _side_by_side(pairs, Task.REPLACE, FEW)),
            *task_rows(f"{FEW} → {FEW // 2} VMs", _side_by_side(pairs, Task.SHRINK, FEW // 2)),
        ]
    readers = [one for one in clients if one in (EVENKEEL, PYTHON_SDK, JAVASCRIPT_SDK)]
    rows += task_rows(f"no changes, {MANY:,} VMs", _large_fleet(readers, runs * TURNS))
    starts = _starts(runs * TURNS)
    setting = f"{machine()}; runs: {runs}.\n{', '.join(filter(None, versions))}."
    head = ("task", "client", "seconds", "CPU seconds", "MiB", "requests")
    return f"{setting}\n\n{table(head, rows, labels=2)}\n\n{starts}"


def task_rows(task: str, results: Iterable[Result]) -> Iterator[list[str]]:
    """Yield a row with the medians of each client. Only the first row names the task."""
    print(task, file=sys.stderr, flush=True)
    figures = defaultdict(list)
    for client, figure in results:
        figures[client.name].append(astuple(figure))
    for number, (name, runs) in enumerate(figures.items()):
        medians = (amount(median(column)) for column in zip(*runs, strict=True))
        yield ["" if number else task, name, *medians]


def _side_by_side(pairs: Sequence[tuple[Client, Arm]], task: Task, count: int) -> Iterator[Result]:
    waiting = []
    with ThreadPoolExecutor(len(pairs)) as pool:
        for client, arm in pairs:
            if task in client.tasks:
                waiting.append(pool.submit(_measure, client, arm, task, count))
                time.sleep(STAGGER_SECONDS)
    yield from (one.result() for one in waiting)


def _in_turns(pairs: Iterable[tuple[Client, Arm]], count: int) -> Iterator[Result]:
    return (_measure(client, arm, Task.READ, count) for client, arm in pairs)


def _measure(client: Client, arm: Arm, task: Task, count: int) -> Result:
    """Let a client do a task. Raises ``RuntimeError`` unless there are exactly ``count`` finished VMs afterwards."""
    if task is Task.REPLACE:
        arm.delete(LOST)
    figure = arm.run(*client.commands(arm, task, count))
    states = list(arm.states().values())
    if states != ["Succeeded"] * count:
        raise RuntimeError(f"{client.name}, {task}: expected {count} VMs, found {states}")
    return client, figure


def _large_fleet(clients: Sequence[Client], turns: int) -> Iterator[Result]:
    """Recording a long list takes time, so the requests are counted on another emulator."""

    def reads(times: int, *, traffic: bool) -> list[Result]:
        with emulator(speed=60, seed=0, traffic=traffic) as arm:
            for client in clients:
                client.prepare(arm)
            arm.run(*EVENKEEL.commands(arm, Task.CREATE, MANY))
            return [
                (client, arm.run(*client.commands(arm, Task.READ, MANY)))
                for client in [*clients] * times
            ]

    counted = dict(reads(1, traffic=True))
    for client, figure in reads(turns, traffic=False):
        yield client, replace(figure, requests=counted[client].requests)


def _starts(turns: int) -> str:
    program, spec = str(BIN / "evenkeel"), str(ROOT / "specs" / "web.yaml")
    commands = (
        [program, "validate", spec],
        [program, "reconcile", spec, "--dry-run"],
        [sys.executable, "-c", "pass"],
    )
    with TemporaryDirectory(prefix="evenkeel-starts-") as name:
        seconds = [
            [timed(command, Path(name), plain_environment()).seconds for command in commands]
            for _ in range(turns)
        ]
    validate, dry_run, python = (amount(median(one)) for one in zip(*seconds, strict=True))
    return f"For one spec, `validate` takes {validate} s and a simulated dry run {dry_run} s; `python -c pass` takes {python} s."
