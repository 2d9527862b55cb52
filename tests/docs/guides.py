"""Follows a guide as its reader does: in an empty directory and in one shell, from top to bottom.

A block marked ``saved: PATH`` is a file that the reader saves, and ``examples/GUIDE/PATH`` has the same text. A block marked
``steps`` is a transcript.
"""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import signal
import socket
import subprocess
from typing import TYPE_CHECKING

from tests.docs.pages import blocks
from tests.docs.transcripts import SECONDS, Exchange, environment, exchanges, matches

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

SAVED = "saved"
STEPS = "steps"
_NEXT = "::next command::"
_AUTHOR = {
    f"GIT_{role}_{part}": value
    for role in ("AUTHOR", "COMMITTER")
    for part, value in (("NAME", "Test"), ("EMAIL", "test@example.com"))
}


def saved_files(page: Path) -> dict[str, str]:
    """Return the text of each file that the reader saves, by its path."""
    return {block.argument: block.text for block in blocks(page) if block.mark == SAVED}


def _steps(page: Path) -> Iterator[Exchange]:
    for block in blocks(page):
        if block.mark == STEPS:
            yield from exchanges(block)
        elif block.mark == SAVED:
            path, text = block.argument, shlex.quote(block.text)
            yield Exchange(f'mkdir -p "$(dirname {path})" && printf %s {text} > {path}', ())


def follow(page: Path, place: Path, prelude: str = "") -> None:
    """Save the files of a page and run its commands, after those of ``prelude``. Each must print what the page shows."""
    steps = list(_steps(page))
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{free.getsockname()[1]}"
    script = prelude + "".join(f"echo '{_NEXT}'\n{step.command}\n" for step in steps)
    shell = subprocess.Popen(  # noqa: S603 -- commands from our own page
        ["/bin/bash", "-c", script.replace("127.0.0.1:8080", address)],
        cwd=place,
        env={**environment(place), **_AUTHOR, "EVENKEEL_LISTEN": address},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        start_new_session=True,
        text=True,
    )
    try:
        printed = shell.communicate(timeout=SECONDS)[0]
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
    print(printed)  # shown if the test fails
    assert not re.search(r"^(Traceback|Usage:)", printed, re.MULTILINE)
    for step, output in zip(steps, printed.split(f"{_NEXT}\n")[1:], strict=True):
        assert matches(output, step.lines), f"$ {step.command}\n{output}"
