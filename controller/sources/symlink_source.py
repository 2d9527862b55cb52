"""Specs behind a symbolic link that is replaced: a mounted ConfigMap, git-sync, a release directory.

The links are resolved once, all files are read from the resulting directory, and then the links are
checked again. A tool that replaces a link has finished writing the new target, so that a new target
is accepted at once. If the content of a known target changes, it is being edited in place and has
to settle like a plain directory.
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from controller.sources.base import Revision, Snapshot, SourceErrorCode, SourceReadError
from controller.sources.directory_tree import DirectoryTree, TreeRemovedError
from controller.sources.links import Link, links_on, nearest_directory
from controller.sources.plain_source import ROUNDS, SETTLE_SECONDS, directories_below
from controller.sources.snapshots import (
    DIGEST_DIGITS,
    RecordingReader,
    compile_revision,
    digest_of,
    no_fleets_error,
    to_snapshot,
)
from controller.spec.compile import CompileCache
from controller.spec.yaml.source import FileRefusedError

if TYPE_CHECKING:
    from controller.sources.plain_source import Stopwatch
    from controller.spec.compile import SpecSet

ATTEMPTS = 5
"""Number of attempts before giving up, if the link is replaced during each of them."""


@dataclass(frozen=True, slots=True)
class _ResolvedPath:
    """A resolved path: its links, the directory that the last link leads to, and the path inside it."""

    links: tuple[Link, ...]
    target: Path
    prefix: str


@dataclass(frozen=True, slots=True)
class _Reading:
    """Result of one reading. ``place`` is the device and inode of the directory."""

    resolved: _ResolvedPath
    place: tuple[int, int]
    tree: DirectoryTree
    specs: SpecSet
    referenced: dict[tuple[str, str], bytes | str]
    digest: str


class LinkSource:
    """A path that contains at least one symbolic link."""

    def __init__(
        self,
        path: str,
        clock: Stopwatch,
        *,
        settle_seconds: float = SETTLE_SECONDS,
        saved: CompileCache | None = None,
    ) -> None:
        self.root = path
        self._cache = CompileCache(saved)
        self._clock = clock
        self._settle_seconds = settle_seconds
        self._last: tuple[_Reading, Snapshot | SourceReadError] | None = None

    def read(self) -> Snapshot | SourceReadError:
        """Read the current target of the links."""
        reading = self._read_once()
        for _round in range(ROUNDS):
            if isinstance(reading, SourceReadError):
                return reading
            if self._last is not None and _same(self._last[0], reading):
                return self._last[1]
            if self._last is not None and self._last[0].resolved.links != reading.resolved.links:
                return self._result(reading)
            self._clock.wait(self._settle_seconds)
            again = self._read_once()
            if not isinstance(again, SourceReadError) and _same(again, reading):
                return self._result(reading)
            reading = again
        message = f"{self.root} keeps changing in place. Replace the link instead of its content"
        return SourceReadError(self.root, SourceErrorCode.UNSETTLED, message)

    def watched(self) -> tuple[Path, ...]:
        """Return the directories that contain the links, and those that are read."""
        links = links_on(Path(self.root))
        resolved = _resolve(Path(self.root), links)
        real = resolved.target / resolved.prefix
        parents = (nearest_directory(link.parent) for link in links)
        return (*parents, nearest_directory(real), *directories_below(real))

    def descends(self, older: Revision, newer: Revision) -> bool | None:  # noqa: ARG002 -- link targets have no order
        """Return None, because link targets have no order."""
        return None

    def _read_once(self) -> _Reading | SourceReadError:
        """Read once, and check that the links have not changed in the meantime."""
        for _attempt in range(ATTEMPTS):
            resolved = _resolve(Path(self.root), links_on(Path(self.root)))
            reading: _Reading | SourceReadError
            try:
                reading = self._read(resolved)
            except TreeRemovedError:
                continue
            except OSError as error:
                reading = self._unreadable(resolved, error)
            except FileRefusedError as error:
                message = f"{self.root} {error}. Check the target of the link"
                reading = SourceReadError(self.root, SourceErrorCode.UNREADABLE, message)
            if links_on(Path(self.root)) == resolved.links and _is_at(resolved, reading):
                return reading
        message = f"{self.root} was replaced {ATTEMPTS} times while it was being read"
        return SourceReadError(self.root, SourceErrorCode.UNSETTLED, message)

    def _read(self, resolved: _ResolvedPath) -> _Reading:
        descriptor = os.open(resolved.target, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            status = os.fstat(descriptor)
            tree = DirectoryTree(descriptor, resolved.prefix, Path(self.root))
            tree.collect()
            recorder = RecordingReader(tree.referenced)
            specs = compile_revision(tree.files, tree.errors, recorder, self._cache)
        finally:
            os.close(descriptor)
        errors = [f"{one.code} {one.file}" for one in tree.errors]
        digest = digest_of(tree.files, recorder.referenced, *errors)
        place = (status.st_dev, status.st_ino)
        return _Reading(resolved, place, tree, specs, recorder.referenced, digest)

    def _unreadable(self, resolved: _ResolvedPath, error: OSError) -> SourceReadError:
        reason = (error.strerror or "unknown error").lower()
        is_missing = isinstance(error, FileNotFoundError)
        return SourceReadError(
            self.root,
            SourceErrorCode.MISSING if is_missing else SourceErrorCode.UNREADABLE,
            f"{self.root} leads to {resolved.target}, which cannot be opened: {reason}. Check the "
            "mount, and the tool that updates the link",
        )

    def _result(self, reading: _Reading) -> Snapshot | SourceReadError:
        name = (
            reading.resolved.links[-1].target.rstrip("/").rpartition("/")[2]
            if reading.resolved.links
            else ""
        )
        revision = Revision("link", f"{name}@{reading.digest[:DIGEST_DIGITS]}")
        result: Snapshot | SourceReadError = no_fleets_error(self.root)
        if reading.tree.files or reading.tree.errors:
            result = to_snapshot(
                self.root, revision, reading.tree.files, reading.specs, reading.referenced
            )
        self._last = (reading, result)
        return result


def _resolve(path: Path, links: tuple[Link, ...]) -> _ResolvedPath:
    """Resolve a path, and split it at the target of the last link, because nothing below it is replaced."""
    real = Path(os.path.realpath(path))
    if not links:
        return _ResolvedPath(links, real, "")
    last = links[-1]
    target = Path(os.path.realpath(last.parent / last.name))
    if target.is_file():
        target = target.parent
    if not real.is_relative_to(target):
        return _ResolvedPath(
            links, target, ""
        )  # the link is inside the directory, as in a ConfigMap
    return _ResolvedPath(links, target, "/".join(real.relative_to(target).parts))


def _same(one: _Reading, other: _Reading) -> bool:
    return (one.place, one.digest) == (other.place, other.digest)


def _is_at(resolved: _ResolvedPath, reading: _Reading | SourceReadError) -> bool:
    """Whether the path of the target still leads to the directory that was read."""
    if isinstance(reading, SourceReadError):
        return True
    try:
        now = resolved.target.stat()
    except OSError:
        return False
    return (now.st_dev, now.st_ino) == reading.place
