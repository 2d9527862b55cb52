"""Commands that change fleets during an outage, and plans that are saved to special files."""

from __future__ import annotations

import json
import os
from typing import TYPE_CHECKING

import pytest

from controller.cli.output.exit_codes import Exit

if TYPE_CHECKING:
    from tests.cli.command_line import Shell


@pytest.mark.parametrize(
    ("command", "call"),
    [
        ("reconcile specs --apply plan.json", "observe"),
        ("replace web/web-000001", "observe"),
        ("restart web/web-000001 --force", "operate"),
    ],
)
def test_throttling_has_its_exit_code(shell: Shell, command: str, call: str) -> None:
    """A throttled command has the exit code that asks to try again, and does not call a saved plan outdated."""
    shell.run(
        "reconcile", shell.spec(replicas=3), "--state", "none", "--dry-run", "--out", "plan.json"
    )
    fault = f"{{failures: [{{call: {call}, error: throttled, times: 99, retryAfter: 900}}]}}"
    shell.run("reconcile", "specs", "--scenario", shell.scenario(fault))
    ran = shell.run(*command.split())
    assert ran.code == Exit.THROTTLED, ran.err
    assert "out of date" not in ran.err


def test_plan_is_saved_to_a_pipe(shell: Shell) -> None:
    """``--out`` accepts the path of a pipe, as a shell passes it for ``>(command)``."""
    reading, writing = os.pipe()
    with os.fdopen(reading) as reader:
        ran = shell.run("reconcile", shell.spec(), "--dry-run", "--out", f"/dev/fd/{writing}")
        os.close(writing)
        assert ran.code == 0, ran.err
        assert json.load(reader)["fleets"]


def test_saved_plan_stays_private(shell: Shell) -> None:
    """A plan gets the permissions of the file that it replaces."""
    file = shell.folder / "plan.json"
    file.touch(0o600)
    assert shell.run("reconcile", shell.spec(), "--dry-run", "--out", "plan.json").code == 0
    assert file.stat().st_mode & 0o777 == 0o600
