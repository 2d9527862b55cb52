"""The program as a process whose output cannot be written."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from controller.cli.output.exit_codes import Exit

_BUFFERED = {**os.environ, "PYTHONUNBUFFERED": ""}
_FULL = "evenkeel: the output could not be written: No space left on device\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "code", "message"),
    [
        ("--help >/dev/full", Exit.ERROR, _FULL),
        ("--version >/dev/full", Exit.ERROR, _FULL),
        ("audit --help >/dev/full", Exit.ERROR, _FULL),
        ("audit show --help >/dev/full", Exit.ERROR, _FULL),
        ("--no-such-option 2>/dev/full", Exit.USAGE, ""),
        ("--help >&-", Exit.DONE, ""),
    ],
)
def test_streams_that_cannot_be_written(words: str, code: Exit, message: str) -> None:
    """A full disk or a closed stream gives a documented exit code, and no internal error."""
    program = "from controller.cli.launcher import main; main()"
    command = ["/bin/sh", "-c", f'exec "$@" {words}', "sh", sys.executable, "-c", program]
    ran = subprocess.run(command, env=_BUFFERED, capture_output=True, text=True, check=False)  # noqa: S603 -- this Python
    assert (ran.returncode, ran.stderr) == (code, message)
