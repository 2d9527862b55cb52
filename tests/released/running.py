"""Runs the program: to its end in this process, or beside it."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from tests.cli.command_line import INTERRUPTIBLE
from tests.harness.preloaded_program import preloaded
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.cli.command_line import Shell


def read_json(shell: Shell, *words: str, codes: tuple[int, ...] = (0,)) -> Any:
    """Run a command with ``-o json`` and return the document. Any other exit code fails the test."""
    ran = shell.run(*words, "-o", "json")
    assert ran.code in codes, f"evenkeel {' '.join(words)} ended with {ran.code}: {ran.err}"
    return ran.document


@contextmanager
def started(
    folder: Path, *words: str, stdout: int = subprocess.PIPE
) -> Iterator[subprocess.Popen[str]]:
    """A process of the program. SIGTERM ends it when the block is left."""
    program = preloaded() if words[0] == "emulator" else [sys.executable, "-c", INTERRUPTIBLE]
    process = subprocess.Popen(  # noqa: S603 -- our own program
        [*program, *words],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdin=subprocess.DEVNULL,
        stdout=stdout,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    try:
        yield process
    finally:
        if process.poll() is None:
            process.send_signal(signal.SIGTERM)
        process.communicate(timeout=60)


def first_line(process: subprocess.Popen[str]) -> str:
    """Wait for the first line of a process: it is working then."""
    assert process.stdout is not None
    return process.stdout.readline()
