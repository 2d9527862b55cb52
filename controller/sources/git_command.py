"""Run git to read a repository, with a time limit and without hooks, prompts, network or inherited settings.

Only plumbing commands that read the object store are used. The configuration of the repository
cannot make them run a program, and environment variables cannot direct them to another repository.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
import threading
from dataclasses import dataclass
from pathlib import Path
from typing import IO, TYPE_CHECKING

from controller.sources.git_activity import find_repository

if TYPE_CHECKING:
    from collections.abc import Iterator

TIMEOUT_SECONDS = 20.0
"""Time limit of one call. Reading 500 files from a pack takes about 20 ms."""

_SETTINGS = (
    "--no-pager",
    "--no-replace-objects",
    "--literal-pathspecs",
    "-c",
    "core.hooksPath=/dev/null",
    "-c",
    "core.fsmonitor=false",
    "-c",
    "protocol.allow=never",
)
_ROOT = 0
_ENVIRONMENT = {
    "LC_ALL": "C",
    "GIT_TERMINAL_PROMPT": "0",
    "GIT_OPTIONAL_LOCKS": "0",
    "GIT_NO_LAZY_FETCH": "1",
    "GIT_GRAFT_FILE": os.devnull,
}


@dataclass(frozen=True, slots=True)
class GitResult:
    """Exit code and output of git. ``reason`` is its error message."""

    code: int
    output: bytes
    reason: str


class GitError(Exception):
    """Git could not be run, took too long or stopped early. The message has no full stop."""


class GitNotFoundError(GitError):
    """Git was not found."""


def environment() -> dict[str, str]:
    """Return the environment of git: without inherited ``GIT_*`` variables and without prompts."""
    inherited = {key: value for key, value in os.environ.items() if not key.startswith("GIT_")}
    return {**inherited, **_ENVIRONMENT}


def git(directory: str, *arguments: str, timeout_seconds: float = TIMEOUT_SECONDS) -> GitResult:
    """Run git in ``directory`` and return the result, whatever the exit code. Raises ``GitError``."""
    try:
        completed = subprocess.run(  # noqa: S603 -- a fixed program; arguments are no shell text
            _command(directory, *arguments),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=timeout_seconds,
            env=environment(),
            check=False,
        )
    except FileNotFoundError:
        raise _not_found() from None
    except subprocess.TimeoutExpired:
        raise GitError(f"git {arguments[0]} took longer than {timeout_seconds:g} s") from None
    except OSError as error:
        raise GitError(f"git cannot be run: {error.strerror}") from None
    return GitResult(completed.returncode, completed.stdout, _reason(completed.stderr))


class Objects:
    """Reads objects from the store of one repository."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self._process = process

    def blob(self, name: str, most: int) -> bytes | None:
        """Read the object ``name``; None if it exceeds ``most`` bytes. Raises ``GitError``."""
        stdin, stdout = _pipes(self._process)
        try:
            stdin.write(f"{name}\n".encode())
            stdin.flush()
        except OSError:
            raise GitError("git cat-file stopped early or took too long") from None
        header = stdout.readline().split()
        if len(header) != 3:  # `<name> missing`, or no output at all
            raise GitError(_object_error(name, header))
        size = int(header[2])
        content = _read_exactly(stdout, size, keep=size <= most)
        return content if size <= most else None


@contextlib.contextmanager
def open_objects(directory: str, *, timeout_seconds: float = TIMEOUT_SECONDS) -> Iterator[Objects]:
    """Open the object store. Raises ``GitError``; reading fails after ``timeout_seconds``."""
    try:
        process = subprocess.Popen(  # noqa: S603 -- a fixed program; arguments are no shell text
            _command(directory, "cat-file", "--batch"),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env=environment(),
        )
    except FileNotFoundError:
        raise _not_found() from None
    except OSError as error:
        raise GitError(f"git cannot be run: {error.strerror}") from None
    watchdog = threading.Timer(timeout_seconds, process.kill)
    watchdog.daemon = True
    watchdog.start()
    try:
        yield Objects(process)
    finally:
        watchdog.cancel()
        process.kill()
        stdin, stdout = _pipes(process)
        stdout.close()
        with contextlib.suppress(OSError):  # git no longer reads its input
            stdin.close()
        process.wait()


def _command(directory: str, *arguments: str) -> list[str]:
    return ["git", *_SETTINGS, *_trust(directory), "-C", directory, *arguments]


def _trust(directory: str) -> tuple[str, ...]:
    """Return the setting with which git reads a repository of root, which it otherwise refuses to other users.

    Services have users of their own, which often have no home directory for such a setting.
    """
    top = find_repository(Path(os.path.realpath(directory)))
    try:
        is_trusted = top is not None and top.stat().st_uid in {_ROOT, os.geteuid()}
    except OSError:
        return ()
    return ("-c", f"safe.directory={top}") if is_trusted else ()


def _not_found() -> GitNotFoundError:
    return GitNotFoundError("git was not found")


def _reason(stderr: bytes) -> str:
    """Return the error message of git without its prefix."""
    lines = stderr.decode("utf-8", "replace").splitlines()
    line = next((one for one in lines if one.startswith(("fatal:", "error:"))), "")
    return (line or next(iter(lines), "")).partition(": ")[2].strip() or line


def _pipes(process: subprocess.Popen[bytes]) -> tuple[IO[bytes], IO[bytes]]:
    if process.stdin is None or process.stdout is None:
        raise GitError("git was started without pipes")
    return process.stdin, process.stdout


def _object_error(name: str, header: list[bytes]) -> str:
    if header[1:] == [b"missing"]:
        return f"object {name[:12]} is missing from the repository"
    return "git cat-file stopped early or took too long"


def _read_exactly(stream: IO[bytes], size: int, *, keep: bool) -> bytes:
    """Read ``size`` bytes and the line feed after them. Return them only if ``keep`` is set."""
    kept: list[bytes] = []
    left = size + 1
    while left:
        part = stream.read(min(left, 1 << 16))
        if not part:
            raise GitError("git cat-file stopped early or took too long")
        left -= len(part)
        if keep:
            kept.append(part)
    return b"".join(kept)[:size]
