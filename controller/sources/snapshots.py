"""Compile the files of one revision, and everything that they refer to, to a snapshot."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

from controller.sources.base import (
    Revision,
    Snapshot,
    SourceErrorCode,
    SourceReadError,
    referenced_file,
)
from controller.spec.compile import BrokenSpec, CompileCache, SpecSet, compile_specs
from controller.spec.diagnostic import Diagnostic, sort_diagnostics
from controller.spec.yaml.source import FileRefusedError

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.sources.base import ReferencedFiles
    from controller.spec.yaml.source import ReadFile, SourceFile

DIGEST_DIGITS = 16
"""Number of hex digits of the content digest in a revision (64 bits)."""


class RecordingReader:
    """Reads referenced files and records the results, including refusals."""

    def __init__(self, read: ReadFile) -> None:
        self._read = read
        self.referenced: dict[tuple[str, str], bytes | str] = {}

    def __call__(self, source: SourceFile, relative: str) -> bytes:
        """Read a file once, and return the same result afterwards. Raises ``FileRefusedError``."""
        key = (source.path, relative)
        if key not in self.referenced:
            self.referenced[key] = self._read_file(source, relative)
        return referenced_file(self.referenced, source, relative)

    def _read_file(self, source: SourceFile, relative: str) -> bytes | str:
        try:
            return self._read(source, relative)
        except FileRefusedError as error:
            return str(error)


def compile_revision(
    files: Sequence[SourceFile],
    errors: Sequence[Diagnostic],
    read: ReadFile,
    cache: CompileCache,
) -> SpecSet:
    """Compile the files that were read. Each file that could not be read counts as a broken spec."""
    specs = compile_specs(files, read, cache=cache)
    unreadable = tuple(BrokenSpec(None, None, problem.file, 0) for problem in errors)
    return SpecSet(
        fleets=specs.fleets,
        broken=specs.broken + unreadable,
        diagnostics=sort_diagnostics([*specs.diagnostics, *errors]),
    )


def to_snapshot(
    root: str,
    revision: Revision,
    files: Sequence[SourceFile],
    specs: SpecSet,
    referenced: ReferencedFiles,
) -> Snapshot | SourceReadError:
    """Return the snapshot of a revision, or an error if it has no specs."""
    if not specs.fleets and not specs.broken:
        return no_fleets_error(root)
    return Snapshot(root, revision, tuple(files), specs, referenced)


def no_fleets_error(root: str) -> SourceReadError:
    """Return the error for a source that exists but has no specs."""
    return SourceReadError(
        root,
        SourceErrorCode.EMPTY,
        f"{root} contains no fleets. Check that it is mounted and checked out; nothing is deleted "
        "because of this. To delete a fleet, set `state: Absent` in its spec",
    )


def digest_of(
    files: Iterable[SourceFile], referenced: Mapping[tuple[str, str], bytes | str], *stamps: str
) -> str:
    """Return a digest of names and contents. ``stamps`` are other values to include, such as errors."""
    digest = hashlib.sha256()

    def add(*parts: bytes) -> None:
        for part in parts:
            digest.update(b"%d:" % len(part))
            digest.update(part)

    for one in files:
        add(one.path.encode("utf-8", "surrogateescape"), one.content)
    for (path, relative), content in sorted(referenced.items(), key=lambda item: item[0]):
        kind = b"refused" if isinstance(content, str) else b"read"
        text = content.encode() if isinstance(content, str) else content
        add(kind, path.encode("utf-8", "surrogateescape"), relative.encode(), text)
    for stamp in stamps:
        add(b"stamp", stamp.encode("utf-8", "surrogateescape"))
    return digest.hexdigest()
