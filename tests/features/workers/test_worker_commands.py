"""What ``validate`` and ``simulate`` say about the examples of docs/concepts/workers.md."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest

from tests.cli.command_line import Shell
from tests.docs.pages import DOCS, blocks

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow
IDLE, _, _, NIGHTS = (one.text for one in blocks(DOCS / "concepts/workers.md"))


def with_fields(folder: Path, fields: str) -> Shell:
    """A folder whose ``fleet.yaml`` has these lines in place of ``replicas``."""
    shell = Shell(folder)
    shell.write(
        "fleet.yaml", (folder / shell.spec()).read_text().replace("  replicas: 6\n", fields)
    )
    return shell


def test_metric_is_not_checked(tmp_path: Path) -> None:
    """Without the operator's metrics, validation says that it has not checked the one of ``idleFirst``."""
    ran = with_fields(tmp_path, f"  replicas: 6\n{IDLE}").run("validate", "fleet.yaml")
    assert (ran.code, "its metrics (jobs) were not checked" in ran.err) == (0, True)


def test_simulated_night(tmp_path: Path) -> None:
    """The VMs are deallocated at 19:00 in Berlin and serve again before 07:00, however rare the resyncs are."""
    words = ("simulate", "fleet.yaml", "--hours", "22", "--resync", "7200")
    ran = with_fields(tmp_path, NIGHTS).run(*words)
    ready = re.findall(r"^\+(\d\d:\d)\d:\d\d +web +Ready: (\d) VMs", ran.out, re.MULTILINE)
    assert ready == [("00:0", "6"), ("09:0", "0"), ("20:5", "6")], ran.out
    assert (ran.code, "Monday 2026-01-05 09:00 UTC" in ran.err) == (0, True)


def test_schedules_with_metrics(tmp_path: Path) -> None:
    """A simulation that cannot follow the schedules says so."""
    fields = f"{NIGHTS}    metrics: [{{name: jobs, targetPerMember: 1}}]\n"
    ran = with_fields(tmp_path, fields).run("simulate", "fleet.yaml", "--hours", "0.1")
    assert "schedules are not followed" in ran.err
