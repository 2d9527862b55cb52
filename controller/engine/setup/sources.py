"""Chooses how a path with specs is read."""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from controller.engine.system.clock import WallClock
from controller.sources.base import Revision, Snapshot, SourceReadError
from controller.sources.git_activity import find_repository
from controller.sources.git_source import GitSource
from controller.sources.links import CONFIG_MAP_LINK, links_on
from controller.sources.plain_source import PlainSource
from controller.sources.symlink_source import LinkSource

if TYPE_CHECKING:
    from controller.sources.base import SpecSource, Watched
    from controller.sources.plain_source import Stopwatch
    from controller.spec.compile import CompileCache

SourceKind = Literal["auto", "git", "link", "plain"]


def open_source(
    path: str,
    clock: Stopwatch,
    *,
    kind: SourceKind = "auto",
    ref: str = "HEAD",
    saved: CompileCache | None = None,
) -> SpecSource:
    """Return the source for ``path``.

    ``auto`` uses ``link`` for a mounted ConfigMap and for a link that is replaced atomically, as by
    git-sync, ``git`` for a path in a repository, ``link`` for other paths with links, and ``plain``
    for the rest. ``clock`` is used in the reading thread. ``ref`` is for git only. ``saved`` has
    files that are compiled already.
    """
    opening = _Opening(path, clock, ref, saved)
    return AutoSource(opening) if kind == "auto" else opening.open(kind)


def reads_files(path: str, kind: SourceKind) -> bool:
    """Whether the source of a path is known to read its files as they are, and not commits."""
    if kind == "auto":
        return Path(path).exists() and _kind_of(Path(path)) != "git"
    return kind != "git"


@dataclass(frozen=True, slots=True)
class _Opening:
    path: str
    clock: Stopwatch
    ref: str
    saved: CompileCache | None

    def open(self, kind: SourceKind) -> SpecSource:
        if kind == "git":
            return GitSource(self.path, ref=self.ref, saved=self.saved)
        if kind == "link":
            return LinkSource(self.path, self.clock, saved=self.saved)
        return PlainSource(self.path, self.clock, now=lambda: WallClock().now, saved=self.saved)


class AutoSource:
    """A path whose kind is determined when it is read. After the first successful reading it does not change.

    So a volume may be mounted, or a repository cloned, after the daemon was started.
    """

    def __init__(self, opening: _Opening) -> None:
        self.root = opening.path
        self._opening = opening
        self._source: SpecSource | None = None
        self._fixed = False

    def read(self) -> Snapshot | SourceReadError:
        """Read the path according to its kind."""
        source = self._chosen()
        found = source.read()
        self._fixed = self._fixed or isinstance(found, Snapshot)
        self._source = source if self._fixed else None
        return found

    def watched(self) -> Watched:
        """Return the paths that the source of this kind watches."""
        return self._chosen().watched()

    def descends(self, older: Revision, newer: Revision) -> bool | None:
        """Compare two revisions with the source of this kind."""
        return self._chosen().descends(older, newer)

    def _chosen(self) -> SpecSource:
        if self._source is not None:
            return self._source
        return self._opening.open(_kind_of(Path(self._opening.path)))


def _kind_of(path: Path) -> SourceKind:
    links = links_on(path)
    if any(link.name == CONFIG_MAP_LINK for link in links):
        return "link"
    top = find_repository(Path(os.path.realpath(path)))
    if top is None:
        return "link" if links else "plain"
    # A replaced link points to a linked work tree, whose repository may not be accessible here.

    return "link" if links and (top / ".git").is_file() else "git"
