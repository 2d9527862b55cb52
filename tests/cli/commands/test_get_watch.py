"""``get --watch``: a table followed by a line for each change, or a table that is redrawn on a terminal."""

from __future__ import annotations

import json
import os
import pty
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

import pytest

from controller.cli.handlers.fetch_items import ViewResult
from controller.cli.handlers.watch_fleets import heading
from controller.cli.output.live_view import fitting
from controller.formats.views.tables import Item
from tests.cli.command_line import Shell
from tests.harness.preloaded_program import preloaded


@contextmanager
def watched(
    folder: Path, *words: str, stdout: int = subprocess.PIPE
) -> Iterator[subprocess.Popen[str]]:
    """Run ``get --watch`` with ten updates per second."""
    env = dict(os.environ, PYTHONPATH=str(Path.cwd()), TERM="xterm", COLUMNS="80", LINES="24")
    env.pop("CI", None)
    command = [*preloaded(), "get", *words, "--watch", "--interval", "0.1"]
    running = subprocess.Popen(  # noqa: S603 -- our own program
        command, cwd=folder, env=env, stdout=stdout, stderr=subprocess.PIPE, text=True
    )
    try:
        yield running
    finally:
        running.kill()
        running.communicate()


@pytest.mark.slow
def test_changes_are_printed_as_lines(shell: Shell) -> None:
    """Each changed row is printed after the table, and Ctrl-C ends the command without an error."""
    shell.converged()
    with watched(shell.folder, "fleets") as running:
        assert running.stdout is not None
        first = [running.stdout.readline().split() for _ in range(2)]
        assert first[1][:3] == ["web", "6", "6"]
        shell.spec(replicas=8)
        assert running.stdout.readline().split()[:3] == ["web", "6", "8"]
        running.send_signal(signal.SIGINT)
        assert running.wait(30) == 130
        assert running.stderr is not None
        messages = running.stderr.read()
    assert len(messages.splitlines()) == 1
    assert "simulated region" in messages


@pytest.mark.slow
def test_removed_items_are_printed(shell: Shell) -> None:
    """An item that no longer exists is printed once more with the status Gone."""
    shell.converged()
    shell.spec("api")
    with watched(shell.folder, "fleets", "-o", "json") as running:
        assert running.stdout is not None
        seen = [json.loads(running.stdout.readline()) for _ in range(2)]
        assert [one["name"] for one in seen] == ["api", "web"]
        (shell.folder / "specs" / "api.yaml").unlink()
        gone = json.loads(running.stdout.readline())
        assert (gone["name"], gone["status"]) == ("api", "Gone")


@pytest.mark.slow
def test_terminal_is_redrawn(shell: Shell) -> None:
    """On a terminal the table is redrawn when something changes."""
    shell.converged()
    terminal, stdout = pty.openpty()
    with watched(shell.folder, "fleets", stdout=stdout) as running:
        os.close(stdout)
        shown = _until(terminal, "Ready")
        shell.spec(replicas=9)
        shown += _until(terminal, "Reconciling")
        running.send_signal(signal.SIGINT)
        assert running.wait(30) == 130
    os.close(terminal)
    assert "\x1b[" in shown
    assert shown.count("NAME") >= 2


def test_heading_counts_states() -> None:
    """The line above the table has the time and the number of items in each state."""
    items: tuple[Item, ...] = tuple(
        {"name": str(n), "status": "Ready" if n else "Stalled"} for n in range(3)
    )
    now = datetime(2026, 11, 21, 12, 0, 5, tzinfo=UTC)
    assert (
        heading("fleets", ViewResult(items, now)) == "12:00:05 UTC   3 fleets: 2 Ready, 1 Stalled"
    )
    assert heading("events", ViewResult((), now)) == "12:00:05 UTC   0 events"


@pytest.mark.parametrize(
    ("height", "shown"),
    [(3, ["a", "b", "c"]), (2, ["a", "... and 2 more (enlarge the window to see them)"])],
)
def test_lines_that_do_not_fit(height: int, shown: list[str]) -> None:
    """If a table is longer than the window, its last line has the number of missing lines."""
    assert fitting(["a", "b", "c"], height) == shown


def _until(terminal: int, words: str) -> str:
    shown = ""
    while words not in shown:
        shown += os.read(terminal, 65_536).decode()
    return shown
