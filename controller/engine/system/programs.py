"""Runs a program of the operator, for a hook or a metric.

The process is polled. asyncio's subprocesses need a thread each in Python 3.11, and wait for children that keep the
output open.
"""

from __future__ import annotations

import os
import signal
import subprocess
from contextlib import suppress
from dataclasses import dataclass
from typing import IO, TYPE_CHECKING

from controller.engine.system.clock import LoopTimer

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

KILL_SECONDS = 0.25
"""How long a killed process is waited for."""

INHERITED = ("PATH", "HOME", "USER", "LOGNAME", "LANG", "LC_ALL", "TZ", "TMPDIR")
"""All other variables are withheld: Azure's tools read credentials from too many to list them."""

_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.002, 0.1
_PIPE_BYTES = 65536


@dataclass(frozen=True, slots=True)
class Capture:
    """How much of what a program prints is kept.

    Attributes:
        output_bytes: The most that is kept of its output.
        error_bytes: The most that is kept of its errors; None makes them part of the output.
        needs_whole_output: Whether a part of the output is useless. If so, a program that reaches ``output_bytes`` is
            killed. If not, the rest is read and dropped.
    """

    output_bytes: int
    error_bytes: int | None = None
    needs_whole_output: bool = False


@dataclass(frozen=True, slots=True)
class Finished:
    """A program that has ended. A negative ``code`` is a signal; ``secrets`` are the lines of the passed variables."""

    code: int
    output: bytes
    errors: bytes
    secrets: tuple[str, ...]


async def run_program(
    command: Sequence[str],
    *,
    directory: Path,
    environment: Mapping[str, str],
    pass_env: Sequence[str],
    capture: Capture,
    stdin: bytes | None = None,
) -> Finished:
    """Run a program without a shell. If this is cancelled, its process group is killed.

    Of ``environment`` it gets only ``INHERITED`` and ``pass_env``. Raises OSError if it cannot be started.
    """
    process = subprocess.Popen(  # noqa: ASYNC220, S603 -- the operator's command; it is polled
        command,
        bufsize=0,
        stdin=subprocess.DEVNULL if stdin is None else subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT if capture.error_bytes is None else subprocess.PIPE,
        cwd=directory,
        env={name: environment[name] for name in (*INHERITED, *pass_env) if name in environment},
        start_new_session=True,
    )
    try:
        if stdin is not None and process.stdin is not None:
            # The input is far smaller than the buffer of a pipe, and the program need not read it.
            with suppress(BrokenPipeError), process.stdin:
                process.stdin.write(stdin)
        output, errors = await _read(process, capture)
    finally:
        await end_process(process)
    code = -signal.SIGKILL if process.returncode is None else process.returncode
    secrets = tuple(line for name in pass_env for line in environment.get(name, "").splitlines())
    return Finished(code, output, errors, secrets)


async def _read(process: subprocess.Popen[bytes], capture: Capture) -> tuple[bytes, bytes]:
    """Return the output and the errors, when the process has ended or has printed too much."""
    output, errors, pause = b"", b"", _SHORTEST_PAUSE
    while True:
        has_ended = process.poll() is not None
        chunk = _available(process.stdout)
        output += chunk[: capture.output_bytes - len(output)]
        errors = (errors + _available(process.stderr))[: capture.error_bytes]
        if capture.needs_whole_output:
            is_done = (has_ended and not chunk) or len(output) == capture.output_bytes
        else:
            is_done = has_ended
        if is_done:
            return output, errors
        pause = _SHORTEST_PAUSE if chunk else min(pause * 1.5, _LONGEST_PAUSE)
        await LoopTimer().sleep(pause)


def _available(stream: IO[bytes] | None) -> bytes:
    if stream is None:
        return b""
    os.set_blocking(stream.fileno(), False)
    return stream.read(_PIPE_BYTES) or b""


async def end_process(process: subprocess.Popen[bytes]) -> None:
    """Close the output of a process, and kill its process group unless it has ended."""
    for stream in filter(None, (process.stdout, process.stderr)):
        stream.close()
    if process.returncode is not None:
        return
    # The process has not been waited for, so its id cannot belong to another one.
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
    for _ in range(10):
        await LoopTimer().sleep(KILL_SECONDS / 10)
        if process.poll() is not None:
            return
