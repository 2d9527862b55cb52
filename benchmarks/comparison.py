"""Compares Evenkeel with az and the Azure SDKs on the emulator, and its start with that of Python.

In each run all clients do each task in turn, each in its own process and resource group, and the result is checked.
Requests are counted in one more run, because recording them takes time. Clients that are not installed are skipped.
"""

from __future__ import annotations

import os
import sys
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

from benchmarks import clients
from benchmarks import comparison_tables as tables
from benchmarks.clients import AZ, BIN, NODE, ROOT, Arm, emulator, evenkeel, plain, script
from benchmarks.comparison_tables import EVENKEEL, PYTHON, SDK, Task

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from benchmarks.clients import Figure

    Result = tuple[Task, str, Figure]

FAST = 60
"""The emulator's time runs this much faster, so that a VM starts within about a second."""

FEW, LOST, MANY = 50, 5, 1000
AZ_RUNS = 3
"""az takes longer than all other clients together, so it has at most this many timed runs."""

STARTS = 3
"""Starts of each short command in one run."""

STAGGER_SECONDS = 4.0
"""Time between the starts of two clients at real speed, so that they do not load at the same time."""

JAVASCRIPT = "JavaScript SDK"
_WAIT = "--until-converged"
_HAS_NODE = (NODE / "node_modules").is_dir()


def compare(runs: int, *, real_speed: bool) -> str:
    """Measure all clients, and return the tables."""
    for name, is_there in (("az", AZ.exists()), ("the JavaScript SDK", _HAS_NODE)):
        if not is_there:
            _say(f"{name} is not installed and is skipped; make clients installs it")
    results = list(_starts(runs * STARTS))
    for run in range(runs):
        _say(f"run {run + 1} of {runs} at {FAST} times the speed")
        with emulator(speed=FAST, seed=run, traffic=False) as arm:
            results += _life_of_a_fleet(arm, az=AZ.exists() and run < AZ_RUNS)
    _say(f"a fleet of {MANY:,} VMs")
    with emulator(speed=FAST, seed=0, traffic=False) as arm:
        results += _large_fleet(arm, runs)
    _say("counting requests" + (", and all runs at real speed" if real_speed else ""))
    with ThreadPoolExecutor(max_workers=3 * runs) as pool:
        waiting = []
        for run in range(runs if real_speed else 0):
            for client in (SDK, EVENKEEL, *([JAVASCRIPT] if _HAS_NODE else [])):
                waiting.append(pool.submit(_at_real_speed, client, run))
                time.sleep(STAGGER_SECONDS)
        with emulator(speed=FAST, seed=0, traffic=True) as arm:
            counted = [*_life_of_a_fleet(arm, az=AZ.exists()), *_large_fleet(arm, 1)]
            second = _checked(arm, "second-rg", FEW, evenkeel(arm, "second-rg", FEW, _WAIT))
        results += (one.result() for one in waiting)
    load = os.getloadavg()[1]
    setting = f"{clients.versions()};\n{runs} runs; load average at the end: {load:.0f}"
    return tables.render(_grouped(results, counted), second, setting)


def _grouped(results: Iterable[Result], counted: Iterable[Result]) -> tables.Figures:
    """Group the timed runs by task and client, with the requests of the run that counted them."""
    requests = {(task, client): figure.requests for task, client, figure in counted}
    grouped: defaultdict[tuple[Task, str], list[Figure]] = defaultdict(list)
    for task, client, figure in results:
        number = requests.get((task, client), figure.requests)
        grouped[task, client].append(replace(figure, requests=number))
    return dict(grouped)


def _starts(times: int) -> Iterator[Result]:
    program, spec = str(BIN / "evenkeel"), str(ROOT / "specs" / "web.yaml")
    commands = {
        Task.HELP: [program, "--help"],
        Task.VALIDATE: [program, "validate", spec],
        Task.DRY_RUN: [program, "reconcile", spec, "--dry-run"],
    }
    environment = clients.plain_environment()
    with TemporaryDirectory(prefix="evenkeel-starts-") as name:
        for task, command in commands.items():
            # The first start may have to write bytecode.
            clients.timed(command, Path(name), environment)
            for _ in range(times):
                yield task, EVENKEEL, clients.timed(command, Path(name), environment)
                empty = [sys.executable, "-c", "pass"]
                yield task, PYTHON, clients.timed(empty, Path(name), environment)


def _life_of_a_fleet(arm: Arm, *, az: bool) -> Iterator[Result]:
    """Create a fleet, read it, replace lost VMs, and halve it."""
    for client in (EVENKEEL, SDK, *([JAVASCRIPT] if _HAS_NODE else [])):
        yield Task.CREATE, client, _create(arm, client)
    if az:
        clients.log_in(arm)
        commands = clients.az_creations()
        yield Task.CREATE, "az vm create --count", _checked(arm, "az-rg", FEW, *commands)
    yield from _reads(arm, Task.READ, "web-rg", FEW, az=az)
    arm.delete("web-rg", LOST)
    command = evenkeel(arm, "web-rg", FEW, _WAIT)
    yield Task.REPLACE, EVENKEEL, _checked(arm, "web-rg", FEW, command)
    arm.delete("sdk-rg", LOST)
    yield Task.REPLACE, SDK, _checked(arm, "sdk-rg", FEW, plain(arm, "fill", "sdk-rg", FEW))
    half = FEW // 2
    command = evenkeel(arm, "web-rg", half)
    command += [_WAIT, "--approve", arm.approval(command)]
    yield Task.SHRINK, EVENKEEL, _checked(arm, "web-rg", half, command)
    yield Task.SHRINK, SDK, _checked(arm, "sdk-rg", half, plain(arm, "shrink", "sdk-rg", half))


def _large_fleet(arm: Arm, runs: int) -> Iterator[Result]:
    arm.run(evenkeel(arm, "big-rg", MANY, _WAIT))
    for _ in range(runs):
        yield from _reads(arm, Task.READ_MANY, "big-rg", MANY, az=False)


def _at_real_speed(client: str, seed: int) -> Result:
    with emulator(speed=1, seed=seed, traffic=True) as arm:
        return Task.CREATE_REAL, client, _create(arm, client)


def _create(arm: Arm, client: str) -> Figure:
    if client == EVENKEEL:
        return _checked(arm, "web-rg", FEW, evenkeel(arm, "web-rg", FEW, _WAIT))
    if client == SDK:
        return _checked(arm, "sdk-rg", FEW, plain(arm, "run", "sdk-rg", FEW))
    return _checked(arm, "node-rg", FEW, script(arm, "run", "node-rg", FEW))


def _reads(arm: Arm, task: Task, group: str, count: int, *, az: bool) -> Iterator[Result]:
    yield task, EVENKEEL, arm.run(evenkeel(arm, group, count, "--detailed-exitcode"))
    yield task, SDK, arm.run(plain(arm, "list", group, count))
    if _HAS_NODE:
        yield task, JAVASCRIPT, arm.run(script(arm, "list", group, count))
    if az:
        listing = [str(AZ), "vm", "list", "--resource-group", group, "--output", "none"]
        yield task, "az vm list", arm.run(listing)
        yield task, "az vm list -d", arm.run([*listing, "--show-details"])


def _checked(arm: Arm, group: str, count: int, *commands: list[str]) -> Figure:
    """Run commands. Raises ``RuntimeError`` unless the group has exactly ``count`` finished VMs afterwards."""
    figure = arm.run(*commands)
    states = list(arm.states(group).values())
    if states != ["Succeeded"] * count:
        raise RuntimeError(f"{' '.join(commands[-1])}\nexpected {count} VMs, found {states}")
    return figure


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)
