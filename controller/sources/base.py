"""Interface of spec sources: reading one returns all specs of one revision, or an error.

A snapshot is consistent: its files, and the files that they refer to, existed together in one
revision. A source that cannot guarantee this returns a ``SourceReadError``.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Literal, Protocol

from controller.spec.yaml.source import FileRefusedError

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from controller.spec.compile import SpecSet
    from controller.spec.yaml.source import SourceFile

RevisionKind = Literal["git", "link", "content"]


@dataclass(frozen=True, slots=True)
class Revision:
    """Revision of a source.

    ``git``: ``id`` is the full commit id. ``link``: the last part of the link's target, ``@``, and
    the start of a digest of the content. ``content``: only the start of such a digest.
    """

    kind: RevisionKind
    id: str

    def __str__(self) -> str:
        """Return the form in which revisions are stored and compared, such as ``git:0a1b…``."""
        return f"{self.kind}:{self.id}"

    @property
    def is_known(self) -> bool:
        """Whether there is a revision. If nothing was ever accepted from a source, the id is empty."""
        return bool(self.id)


def parse_revision(text: str) -> Revision | None:
    """Parse the stored form of a revision; None for any other text."""
    kind, _colon, name = text.partition(":")
    if not name:
        return None
    match kind:
        case "git" | "link" | "content":
            return Revision(kind, name)
        case _:
            return None


class SourceErrorCode(StrEnum):
    """Why a source could not be read. ``UNSETTLED`` resolves on its own; the others require action."""

    MISSING = "SourceMissing"
    UNREADABLE = "SourceUnreadable"
    EMPTY = "SourceEmpty"
    UNSETTLED = "SourceUnsettled"
    GIT_MISSING = "GitMissing"
    GIT_REFUSED = "GitRefused"
    NOT_IN_COMMIT = "NotInCommit"
    SLOW = "SourceSlow"


@dataclass(frozen=True, slots=True)
class SourceReadError:
    """A source could not be read completely. This never means that its fleets were removed.

    ``message`` says what is wrong, where, why, and what to do.
    """

    root: str
    code: SourceErrorCode
    message: str

    @property
    def is_transient(self) -> bool:
        """Whether files are being changed, so that the next attempt is likely to succeed."""
        return self.code is SourceErrorCode.UNSETTLED


type ReferencedFiles = Mapping[tuple[str, str], bytes | str]
"""Referenced files, by the path of the spec and the name used in it. A string says why a file was refused."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """All specs of a source in one revision.

    ``files`` are the spec files, ``referenced`` the files that they refer to, ``specs`` the result
    of compiling them. ``work_tree`` is the top of the git checkout of this revision, empty if there is none, and
    ``uncommitted`` are files in it that differ from the revision. ``unsettled_seconds``: the revision was returned
    early, and may be the first part of an edit unless it stays the same for this much longer.
    """

    root: str
    revision: Revision
    files: tuple[SourceFile, ...]
    specs: SpecSet
    referenced: ReferencedFiles = field(default_factory=dict)
    uncommitted: tuple[str, ...] = ()
    work_tree: str = ""
    unsettled_seconds: float = 0.0

    def read_file(self, source: SourceFile, relative: str) -> bytes:
        """Return a file that a spec refers to, from this revision. Raises ``FileRefusedError``."""
        return referenced_file(self.referenced, source, relative)


def referenced_file(referenced: ReferencedFiles, source: SourceFile, relative: str) -> bytes:
    """Return a file that ``source`` refers to. Raises ``FileRefusedError`` if it was refused or not read."""
    found = referenced.get((source.path, relative), "was not read together with the spec")
    if isinstance(found, str):
        raise FileRefusedError(found)
    return found


@dataclass(frozen=True, slots=True)
class OnlyEntry:
    """The parent directory of the absolute ``path`` is watched, but changes of its other entries do not matter."""

    path: Path


type Watched = tuple[Path | OnlyEntry, ...]


class SpecSource(Protocol):
    """A location that specs are read from. Its only state is a cache."""

    @property
    def root(self) -> str:
        """The path as it was configured. It is shown to users and identifies the source."""
        ...

    def read(self) -> Snapshot | SourceReadError:
        """Read one revision completely. Blocks for some seconds at most, and never raises."""
        ...

    def watched(self) -> Watched:
        """Return the directories in which a change can be a new revision, including the parents of links."""
        ...

    def descends(self, older: Revision, newer: Revision) -> bool | None:
        """Whether ``newer`` is a descendant of ``older``; None if this is unknown or revisions have no order."""
        ...
