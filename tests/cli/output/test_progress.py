"""The progress of ``reconcile --until-converged``, as lines and as a live view."""

from __future__ import annotations

import os
import pty
import subprocess
import sys
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from controller.cli.output.progress import FleetProgress, LineProgress
from controller.cli.output.screen import Screen
from controller.cli.output.zone_picture import DomainRow, Letter
from controller.core import plan as planner
from controller.core.model.observed import Memory
from controller.core.model.reasons import Blocked, Prevented
from controller.core.status.status import compute_status
from controller.engine.execute.outcome import Verb, accepted, refused
from controller.engine.pass_report import PassReport
from providers.base import ProvisioningState
from providers.errors import NoCapacity, Transient
from tests.cli.output import example_plans

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow

_OBSERVED = example_plans.observed(example_plans.member(1))
_PLAN = example_plans.plan(
    before={"1": 1, "2": 0, "3": 0}, after={"1": 1, "2": 0, "3": 0}, desired=1
)
_REPORT = PassReport(
    "web",
    1,
    example_plans.NOON,
    30,
    observed=_OBSERVED,
    plan=_PLAN,
    status=compute_status(example_plans.fleet(1), _OBSERVED, _PLAN),
)


def _progress() -> tuple[LineProgress, list[str]]:
    lines: list[str] = []
    return LineProgress(
        {"web": example_plans.fleet(1)}, Screen(), lines.append, example_plans.NOON
    ), lines


def _after(seconds: int, report: PassReport = _REPORT) -> PassReport:
    return replace(report, ended_at=example_plans.NOON + timedelta(seconds=seconds))


def test_each_change_is_a_line() -> None:
    """Each change is printed at once, and an unchanged state is not repeated."""
    progress, lines = _progress()
    started = replace(_REPORT, outcomes=(accepted(Verb.CREATE, "web-000002", "started"),))
    for report in (_after(0), _after(10), _after(20, started)):
        progress.note(report)
    assert lines == [
        "    0s  web  1/1  1 R  2 ·  3 ·  matches its spec",
        "   20s  web  1/1  1 R  2 ·  3 ·  creating 1 VM",
    ]


def test_created_vms_are_not_ready() -> None:
    """VMs that are still being created do not count as ready."""
    progress, lines = _progress()
    creating = ProvisioningState.CREATING
    observed = example_plans.observed(example_plans.member(1, state=creating))
    plan = planner.plan(example_plans.fleet(1), observed, Memory(), example_plans.NOON)
    status = compute_status(example_plans.fleet(1), observed, plan)
    progress.note(_after(0, replace(_REPORT, observed=observed, plan=plan, status=status)))
    assert lines == ["    0s  web  0/1  1 r  2 ·  3 ·  creating 1 VM"]


def test_interval_of_repetitions() -> None:
    """An unchanged line is repeated after 30 s, then at growing intervals."""
    progress, lines = _progress()
    for seconds in range(0, 3600, 15):
        progress.note(_after(seconds))
    assert [line.split()[0] for line in lines] == [
        "0s",
        "30s",
        "90s",
        "3m30s",
        "7m30s",
        "15m",
        "25m",
        "35m",
        "45m",
        "55m",
    ]


def test_started_and_earlier_changes() -> None:
    """What a pass starts is shown together with what was in progress before, each VM once."""
    progress, lines = _progress()
    plan = replace(_PLAN, creating=("web-000002", "web-000003"), deleting=("web-000009",))
    outcomes = (
        accepted(Verb.CREATE, "web-000003", "again"),
        accepted(Verb.OPERATE, "web-000001", "started"),
    )
    progress.note(_after(0, replace(_REPORT, plan=plan, outcomes=outcomes)))
    assert lines[0].endswith("creating 2 VMs, deleting 1 VM, installing extensions on 1 VM")


def test_reasons_of_blocked_changes() -> None:
    """Each reason of blocked changes is named once."""
    progress, lines = _progress()
    reasons = (Prevented.LOCKED, Prevented.TOMBSTONE_HOLD, Prevented.LOCKED)
    plan = replace(_PLAN, blocked=tuple(Blocked(reason, "no") for reason in reasons))
    progress.note(_after(0, replace(_REPORT, plan=plan)))
    assert lines[0].endswith("3 changes blocked (Locked, TombstoneHold)")


def test_rejected_changes() -> None:
    """Rejected changes are counted with their error codes."""
    progress, lines = _progress()
    error = NoCapacity("AllocationFailed", "none left")
    outcomes = (
        refused(Verb.CREATE, "web-000002", error),
        refused(Verb.CREATE, "web-000003", error),
    )
    progress.note(_after(0, replace(_REPORT, outcomes=outcomes)))
    assert lines[0].endswith("2 rejected (AllocationFailed)")


def test_fleet_that_cannot_be_observed() -> None:
    """If a fleet cannot be observed, the reason is printed."""
    progress, lines = _progress()
    failed = replace(
        _REPORT, observed=None, plan=None, error=Transient("ServiceUnavailable", "later")
    )
    progress.note(_after(0, failed))
    assert "could not be observed: ServiceUnavailable: later" in lines[0]


def test_long_lines_are_wrapped() -> None:
    """A line that is too long is wrapped, with and without colour."""
    rows = tuple(DomainRow(f"zone {n}", (Letter.REGULAR,) * 300, ()) for n in (1, 2, 3))
    progress = FleetProgress("900/900", rows, "waiting " * 6)
    for colour in (False, True):
        shown = progress.text(Screen(colour=colour), 20)
        assert shown.count("\n") == 1
        assert "x38" in shown


def test_live_view_on_terminal(shell: Shell) -> None:
    """On a terminal the line of a fleet is redrawn, and the last state remains."""
    shell.spec()
    terminal, stderr = pty.openpty()
    env = dict(os.environ, PYTHONPATH=str(Path.cwd()), TERM="xterm", CI="")
    words = ["reconcile", "specs", "--until-converged", "--state", "none"]
    script = "from controller.cli.main import main; main()"
    ran = subprocess.run(  # noqa: S603 -- the interpreter that runs this test
        [sys.executable, "-c", script, *words],
        cwd=shell.folder,
        env=env,
        stdout=subprocess.PIPE,
        stderr=stderr,
        check=True,
    )
    os.close(stderr)
    drawn = os.read(terminal, 65536).decode()
    os.close(terminal)
    assert "\x1b[2K" in drawn
    assert "matches its spec" in drawn
    assert "\x1b[" not in ran.stdout.decode()
