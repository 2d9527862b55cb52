"""Crash points in file operations: every system call of the controller that reads or writes a file.

``sys.setprofile`` reports each call of a C function, so that no crash point has to be listed. A killed process must
leave exactly the data that it had given to the kernel. Python writes buffered data when files are closed, so that the
directory is copied at the crash and restored after the process has ended.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any

from tests.harness.crashpoints.points import CrashInjector, Kind, Mode, Point
from tests.harness.crashpoints.stable_paths import opened_in
from tests.harness.simulation.process import Process, ProcessKilledError

Files = dict[str, bytes]

_CALLS = frozenset(
    {
        ("posix", "open"),
        ("posix", "read"),
        ("posix", "pread"),
        ("posix", "write"),
        ("posix", "pwrite"),
        ("posix", "fsync"),
        ("posix", "replace"),
        ("posix", "rename"),
        ("posix", "truncate"),
        ("posix", "ftruncate"),
        ("posix", "unlink"),
        ("posix", "mkdir"),
        ("fcntl", "flock"),
        ("_io", "open"),
        ("io", "open"),
        ("BufferedReader", "read"),
        ("BufferedWriter", "write"),
        ("BufferedWriter", "flush"),
        ("FileIO", "readall"),
        ("FileIO", "write"),
    }
)
_EVENTS = frozenset({"c_call", "c_return", "c_exception"})
_NAMES = frozenset(name for _, name in _CALLS)
_WRITES = frozenset({"write", "pwrite", "flush"})
_SECTOR = 512
"""A write within one sector is atomic. The head file of the audit trail relies on this."""


def copy_of(directory: Path) -> Files:
    """Return the content of all files in a directory."""
    # ``Path`` would be too slow, because this is called at every crash point.
    found: Files = {}
    if directory.is_dir():
        _take(os.fspath(directory), "", found)
    return found


def _take(directory: str, name: str, found: Files) -> None:
    with os.scandir(directory) as entries:
        for one in sorted(entries, key=lambda one: one.name):
            if one.is_dir(follow_symlinks=False):
                _take(one.path, f"{name}{one.name}/", found)
            elif one.is_file():
                with open(one.path, "rb", buffering=0) as file:  # noqa: PTH123 -- as above
                    found[name + one.name] = file.readall()


def restore_files(directory: Path, copy: Files) -> None:
    """Restore the files of a directory. Their inodes stay the same, because locks refer to them."""
    for name in copy_of(directory).keys() - copy.keys():
        (directory / name).unlink()
    for name, content in copy.items():
        file = directory / name
        if not file.exists() or file.read_bytes() != content:
            file.write_bytes(content)


def half_written(before: Files, after: Files) -> Files | None:
    """Return the files with half of what a write has added; None if the write cannot be interrupted."""
    for name, content in after.items():
        was = before.get(name, b"")
        is_added = content.startswith(was) and len(content) > len(was) + 1
        if is_added and not (len(was) == 0 and len(content) <= _SECTOR and name.endswith(".head")):
            half = len(was) + (len(content) - len(was)) // 2
            return {**after, name: content[:half]}
    return None


@contextmanager
def untraced() -> Iterator[None]:
    """Disable the profiler, so that file operations of the test are not traced."""
    is_traced = sys.getprofile()
    sys.setprofile(None)
    try:
        yield
    finally:
        sys.setprofile(is_traced)


def close_all(directory: Path) -> None:
    """Close all open files in a directory, which releases their locks."""
    for number, _ in opened_in(directory):
        os.close(number)


@dataclass(slots=True)
class Disk:
    """The state directory of one host. ``left`` are the files that the last killed process has left."""

    directory: Path
    injector: CrashInjector
    left: Files | None = None
    _process: Process | None = None
    _what: str = ""
    _open: list[tuple[Point, Files | None]] = field(default_factory=list)

    def run[T](self, process: Process, what: str, call: Callable[[], T]) -> T:
        """Call a function of the controller, with a crash point at each system call."""
        if process.dead:
            raise ProcessKilledError(process.reason)
        if not self.injector.is_traced(what):
            return call()
        self._process, self._what = process, what
        sys.setprofile(self._on_profile_event)
        try:
            return call()
        finally:
            sys.setprofile(None)
            self._open.clear()

    def clean_up(self) -> None:
        """Close the files of a killed process, as the kernel does, and restore the directory."""
        close_all(self.directory)
        if self.left is not None:
            restore_files(self.directory, self.left)
            self.left = None

    def _on_profile_event(self, frame: FrameType, event: str, called: Any) -> None:
        # Most reported calls are of Python functions; sort them out first.
        if event not in _EVENTS or called.__name__ not in _NAMES:
            return
        owner = called.__self__
        directory = owner.__name__ if isinstance(owner, ModuleType) else type(owner).__name__
        if (directory, called.__name__) not in _CALLS:
            return
        # Only the first run of a process imports modules, and all runs must have the same crash points.
        if frame.f_globals.get("__name__", "").startswith("importlib"):
            return
        if event == "c_call":
            self._enter(called.__name__)
        elif self._open:
            self._leave(*self._open.pop())

    def _enter(self, operation: str) -> None:
        point = self.injector.point(Kind(self._what, operation))
        self._crash(point, Mode.BEFORE, None)
        is_torn = self.injector.records_states or self.injector.is_due(point, Mode.TORN)
        before = copy_of(self.directory) if is_torn and operation in _WRITES else None
        self._open.append((point, before))

    def _leave(self, point: Point, before: Files | None) -> None:
        half = None if before is None else half_written(before, copy_of(self.directory))
        if half is not None:
            self._crash(point, Mode.TORN, half)
        self._crash(point, Mode.AFTER, None)

    def _crash(self, point: Point, mode: Mode, left: Files | None) -> None:
        assert self._process is not None
        if self.injector.kill(self._process, point, mode, left):
            self.left = copy_of(self.directory) if left is None else left
            raise ProcessKilledError(f"{point.kind} {mode}")
