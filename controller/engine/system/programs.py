"""Runs the programs of the operator, for hooks and metrics, a limited number at a time.

The process is polled. asyncio's subprocesses wait for children that keep the output open.
"""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
from collections import defaultdict
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import IO, TYPE_CHECKING
from weakref import WeakKeyDictionary

from controller.engine.system.clock import LoopTimer

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence
    from pathlib import Path

MAX_PROGRAMS = 32
"""How many run at once. Small scripts then fit into the memory limit of the shipped manifests."""

MAX_OF_ONE_COMMAND = 24
"""A command that hangs leaves places to the others."""

REAP_SECONDS = 2.0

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


class _Pool:
    """The places of one event loop, and so of one process."""

    def __init__(self) -> None:
        self.places = asyncio.Semaphore(MAX_PROGRAMS)
        self.shares: defaultdict[Sequence[str], asyncio.Semaphore] = defaultdict(
            lambda: asyncio.Semaphore(MAX_OF_ONE_COMMAND)
        )


_pools: WeakKeyDictionary[asyncio.AbstractEventLoop, _Pool] = WeakKeyDictionary()
_running: set[int] = set()
"""The ids of the programs whose exit codes are still needed."""


@asynccontextmanager
async def place_for(command: tuple[str, ...]) -> AsyncIterator[None]:
    """Wait for a place in the pool, in the order of arrival. Call ``run_program`` and start its timeout within the block.

    A hook or a metric without a command needs no place.
    """
    if not command:
        yield
        return
    pool = _pools.setdefault(asyncio.get_running_loop(), _Pool())
    async with pool.shares[command], pool.places:
        yield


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
    _running.add(process.pid)
    try:
        if stdin is not None and process.stdin is not None:
            # The input is far smaller than the buffer of a pipe, and the program need not read it.
            with suppress(BrokenPipeError), process.stdin:
                process.stdin.write(stdin)
        output, errors = await _read(process, capture)
    finally:
        _running.discard(process.pid)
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
        if process.poll() is not None and _reap_group(process.pid):
            return


def _reap_group(group: int) -> bool:
    """Reap the killed children of a program, which process 1 inherits. Return whether none is left."""
    try:
        while os.waitpid(-group, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        return True
    return False


async def reap_orphans() -> None:
    """Reap what else process 1 inherits, such as the background jobs of programs, until this is cancelled."""
    seen = None
    while True:
        await LoopTimer().sleep(REAP_SECONDS)
        seen = _reap_ended(seen)


def _reap_ended(seen: int | None) -> int | None:
    """Reap the children that have ended, up to one whose exit code may be needed. Return that one, to be ``seen`` next time."""
    if sys.platform != "linux":
        return None
    with suppress(ChildProcessError, ProcessLookupError):
        while ended := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT):
            pid = ended.si_pid
            # Threads run git and Azure's tools in this session, and have until the next call to wait for them.
            if pid in _running or (pid != seen and os.getsid(pid) == os.getsid(0)):
                return pid
            os.waitpid(pid, os.WNOHANG)
    return None
