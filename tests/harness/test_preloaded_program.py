"""Commands in forks of a loaded program behave like the program itself."""

from __future__ import annotations

import signal
import subprocess
from pathlib import Path

import pytest

from tests.harness.preloaded_program import preloaded


@pytest.mark.slow
def test_killed_command_ends(tmp_path: Path) -> None:
    """If a command is killed, nothing keeps running in its place, so its output ends."""
    (tmp_path / "specs").mkdir()
    words = [*preloaded(), "run", "specs", "--listen", "127.0.0.1:0"]
    with subprocess.Popen(words, cwd=tmp_path, stderr=subprocess.PIPE) as command:  # noqa: S603 -- our own program
        assert command.stderr is not None
        assert command.stderr.readline()
        command.kill()
        command.stderr.read()
    assert command.returncode == -signal.SIGKILL
