"""Specs from a directory or file that is edited in place.

Nothing signals that an edit is complete. Therefore the content is accepted only if it stays the
same for some time, while git is not changing the directory. It is also read in between, so that the
wait starts again as soon as something changes. An edit of one file waits less, and much less if it only adds VMs or protection.
"""

from __future__ import annotations

import os
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from controller.sources.additions import only_adds
from controller.sources.base import OnlyEntry, Revision, Snapshot, SourceErrorCode, SourceReadError
from controller.sources.file_cache import FileCache
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.git_activity import (
    checkout_fingerprint,
    find_repository,
    operation_in_progress,
)
from controller.sources.links import nearest_directory
from controller.sources.snapshots import (
    DIGEST_DIGITS,
    RecordingReader,
    compile_revision,
    digest_of,
    to_snapshot,
)
from controller.sources.spec_files import read_sources
from controller.spec.compile import CompileCache
from controller.spec.error_codes import Code
from controller.spec.yaml.source import FileRefusedError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from datetime import datetime

    from controller.sources.base import Watched
    from controller.spec.compile import SpecSet
    from controller.spec.diagnostic import Diagnostic
    from controller.spec.yaml.source import SourceFile


class Stopwatch(Protocol):
    """Clock for the thread that reads a source."""

    @property
    def elapsed(self) -> float:
        """Seconds since a fixed time."""
        ...

    def wait(self, seconds: float) -> None:
        """Block for the given time; return at once if it is zero or less."""
        ...


SETTLE_SECONDS = 2.0
"""How long the content must stay the same. With 100 ms, a checkout that stalled for 250 ms was accepted."""
ONE_FILE_SHARE = 0.5
"""The part of the settle time that an edit of one file waits, so that the first change follows within two seconds.

The snapshot names the rest of the time. Until that has passed without a change, the daemon only adds VMs and changes tags.
"""
OLD_FILES = 2
"""At the start, files that have not changed for this many times the settle time have settled.

The margin is for the clock of a file server.
"""
STEP_SECONDS = 0.25
"""Interval of the readings in between. A change is noticed at most this late."""
LOCK_SECONDS, LOCK_TRIES = 0.2, 10
"""Git holds its lock for milliseconds, unless it is changing files."""
ROUNDS = 4
"""If the content keeps changing, reading stops with an error after this many times the settle time."""

_ROOT_ERRORS = {
    Code.PATH_MISSING: SourceErrorCode.MISSING,
    Code.PATH_UNREADABLE: SourceErrorCode.UNREADABLE,
    Code.NOT_A_SPEC_FILE: SourceErrorCode.UNREADABLE,
    Code.NO_SPEC_FILE: SourceErrorCode.EMPTY,
}


@dataclass(frozen=True, slots=True)
class _Reading:
    """Result of one reading. ``digest`` covers the content and all errors.

    ``stamp`` also changes if git writes the same content again, because more changes may follow.
    ``read_at`` is the time after reading the spec files; the files that they refer to are read
    later.
    """

    files: tuple[SourceFile, ...]
    errors: tuple[Diagnostic, ...]
    referenced: dict[tuple[str, str], bytes | str]
    specs: SpecSet
    digest: str
    stamp: str
    read_at: float


class PlainSource:
    """A directory of spec files, or a single spec file.

    With ``now``, the time of day, old files are accepted sooner, and are not read at each rescan.
    """

    def __init__(
        self,
        path: str,
        clock: Stopwatch,
        *,
        settle_seconds: float = SETTLE_SECONDS,
        now: Callable[[], datetime] | None = None,
        saved: CompileCache | None = None,
    ) -> None:
        self.root = path
        self._cache = CompileCache(saved)
        self._clock = clock
        self._now = now
        self._files = now and FileCache(lambda: now().timestamp(), lambda: clock.elapsed)
        self._settle_seconds = settle_seconds
        self._settled: tuple[_Reading, Snapshot | SourceReadError] | None = None

    def read(self) -> Snapshot | SourceReadError:
        """Read until the content has settled. If it has not changed since then, return the same result at once."""
        if self._files is not None:
            self._files.expire()
        if self._settled is not None and self._compare(self._settled[0])[0]:
            return self._settled[1]
        began = self._clock.elapsed
        while self._clock.elapsed <= began + ROUNDS * self._settle_seconds:
            reading = self._read_once()
            seconds = self._wait_seconds(reading)
            if not self._stays_unchanged(reading, seconds):
                continue
            at_work = self._wait_for_git()
            if at_work:
                return SourceReadError(self.root, SourceErrorCode.UNSETTLED, at_work)
            if self._compare(reading) == (True, True):
                result = self._result(reading)
                if self._settled is not None and isinstance(result, Snapshot):
                    left = max(0.0, self._settle_seconds - seconds)
                    result = replace(result, unsettled_seconds=left)
                self._settled = (reading, result)
                return result
        return self._unsettled()

    def watched(self) -> Watched:
        """Return the parent directory, the directory itself, and all subdirectories."""
        path = Path(self.root)
        parent, below = nearest_directory(path.absolute().parent), directories_below(path)
        # In a repository, a spec can be a link to a file beside the directory.
        if not below or path.is_symlink() or path.name == ".." or find_repository(path.resolve()):
            return (parent, *below)
        # Otherwise each line of a log beside the directory would start a reading.
        return (OnlyEntry(path.absolute()), *below)

    def descends(self, older: Revision, newer: Revision) -> bool | None:  # noqa: ARG002 -- edits have no order
        """Return None, because edits have no order."""
        return None

    def _read_once(self) -> _Reading:
        stamp = checkout_fingerprint(Path(self.root))
        found = read_sources([self.root], self._files)
        recorder = RecordingReader(read_referenced_file)
        read_at = self._clock.elapsed
        specs = compile_revision(found.files, found.diagnostics, recorder, self._cache)
        digest = _digest(found.files, found.diagnostics, recorder.referenced)
        return _Reading(
            found.files, found.diagnostics, recorder.referenced, specs, digest, stamp, read_at
        )

    def _stays_unchanged(self, reading: _Reading, seconds: float) -> bool:
        """Wait until a reading is this old. Return False as soon as something has changed."""
        settled_at = reading.read_at + seconds
        while (left := settled_at - self._clock.elapsed) > 0:
            self._clock.wait(min(STEP_SECONDS, left))
            if self._compare(reading) != (True, True):
                return False
        return True

    def _wait_seconds(self, reading: _Reading) -> float:
        """Return how long the content must stay the same."""
        if self._settled is None:
            return STEP_SECONDS if self._is_old(reading) else self._settle_seconds
        last = self._settled[0]
        edited = _single_edit(last, reading)
        if edited is None:
            return self._settle_seconds
        # A file that it refers to may be copied next, and new VMs would keep the old content.
        stands_alone = all(path != edited.path for path, _ in reading.referenced)
        if only_adds(last.specs, reading.specs, may_grow=stands_alone):
            return STEP_SECONDS
        return ONE_FILE_SHARE * self._settle_seconds

    def _is_old(self, reading: _Reading) -> bool:
        """Whether the files and directories of a reading were last changed long enough ago."""
        if self._now is None or reading.errors:
            return False
        paths = [*directories_below(Path(self.root)), *(Path(one.path) for one in reading.files)]
        paths += [Path(os.path.realpath(path)).parent / name for path, name in reading.referenced]
        try:
            # Unlike the modification time, this one cannot be set by the program that copies a file.
            changed = max(max(one.lstat().st_ctime, one.stat().st_ctime) for one in paths)
        except OSError, ValueError:
            return False
        return self._now().timestamp() - changed >= OLD_FILES * self._settle_seconds

    def _compare(self, reading: _Reading) -> tuple[bool, bool]:
        """Read again. Return whether the content is the same, and whether git has written nothing."""
        found = read_sources([self.root], self._files)
        by_path = {one.path: one for one in found.files}
        referenced: dict[tuple[str, str], bytes | str] = {}
        for path, relative in reading.referenced:
            referenced[path, relative] = _referenced(by_path.get(path), relative)
        same = _digest(found.files, found.diagnostics, referenced) == reading.digest
        return same, checkout_fingerprint(Path(self.root)) == reading.stamp

    def _wait_for_git(self) -> str:
        """Wait briefly for git to finish. Return an error message if it does not."""
        lock = operation_in_progress(Path(self.root))
        for _try in range(LOCK_TRIES):
            if lock is None:
                return ""
            self._clock.wait(LOCK_SECONDS)
            lock = operation_in_progress(Path(self.root))
        return (
            f"git is changing {self.root}: {lock} exists. Finish the merge, rebase or checkout; if "
            "git is not running, delete that file"
        )

    def _result(self, reading: _Reading) -> Snapshot | SourceReadError:
        for problem in reading.errors:
            if problem.file == str(Path(self.root)) and problem.code in _ROOT_ERRORS:
                message = f"{problem.message}: {problem.help}"
                return SourceReadError(self.root, _ROOT_ERRORS[problem.code], message)
        revision = Revision("content", reading.digest[:DIGEST_DIGITS])
        return to_snapshot(self.root, revision, reading.files, reading.specs, reading.referenced)

    def _unsettled(self) -> SourceReadError:
        seconds = round(ROUNDS * self._settle_seconds)
        return SourceReadError(
            self.root,
            SourceErrorCode.UNSETTLED,
            f"{self.root} has been changing for {seconds} s. Changes are accepted when nothing has "
            f"changed for {self._settle_seconds:g} s",
        )


def _single_edit(last: _Reading, reading: _Reading) -> SourceFile | None:
    """Return the spec file that has changed, if nothing else has and its last line is complete."""
    if (last.errors, last.referenced) != (reading.errors, reading.referenced):
        return None
    if [one.path for one in last.files] != [one.path for one in reading.files]:
        return None
    edited = [new for old, new in zip(last.files, reading.files, strict=True) if old != new]
    # Without the end of its last line, a number may have been cut off.
    return edited[0] if len(edited) == 1 and edited[0].content.endswith(b"\n") else None


def directories_below(path: Path) -> tuple[Path, ...]:
    """Return the directory and its subdirectories, without hidden ones and without following links."""
    found: list[Path] = []
    for above, below, _names in os.walk(path):
        below[:] = sorted(name for name in below if not name.startswith("."))
        found.append(Path(above))
    return tuple(found)


def _digest(
    files: Iterable[SourceFile],
    errors: Iterable[Diagnostic],
    referenced: dict[tuple[str, str], bytes | str],
) -> str:
    return digest_of(files, referenced, *(f"{one.code} {one.file}" for one in errors))


def _referenced(source: SourceFile | None, relative: str) -> bytes | str:
    if source is None:
        return "no longer exists"
    try:
        return read_referenced_file(source, relative)
    except FileRefusedError as error:
        return str(error)
