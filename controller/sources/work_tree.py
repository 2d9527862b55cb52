"""Compares the files in a work tree with the commit that is used, so that edits without a commit do not go unnoticed."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from controller.sources.first_boot_files import read_referenced_file
from controller.sources.git_activity import operation_in_progress
from controller.sources.spec_files import read_sources
from controller.spec.yaml.source import FileRefusedError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from controller.sources.base import Snapshot
    from controller.spec.yaml.source import SourceFile


def uncommitted_files(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the spec files, and files that specs name, whose content differs from the commit, sorted by path.

    The files are only read: git itself could run filter programs that the repository configures. The result is empty
    while git is changing the files, and without a work tree.
    """
    found = _by_path(read_sources([snapshot.root]).files)
    if not found or operation_in_progress(Path(snapshot.root)) is not None:
        return ()
    committed = _by_path(snapshot.files)
    differing = {
        path
        for path in found.keys() | committed.keys()
        if path not in found
        or path not in committed
        or not _is_same(found[path].content, committed[path].content)
    }
    for (path, relative), content in snapshot.referenced.items():
        source = found.get(str(Path(path)))
        if isinstance(content, str) or source is None:
            continue
        if not _is_same(_referenced(source, relative), content):
            differing.add(str(Path(path).parent / relative))
    return tuple(sorted(differing))


def _by_path(files: Iterable[SourceFile]) -> dict[str, SourceFile]:
    return {str(Path(one.path)): one for one in files}


def _referenced(source: SourceFile, relative: str) -> bytes:
    try:
        return read_referenced_file(source, relative)
    except FileRefusedError:
        return b""


def _is_same(one: bytes, other: bytes) -> bool:
    """Compare without regard to line ends, which git can be configured to convert."""
    return one.replace(b"\r\n", b"\n") == other.replace(b"\r\n", b"\n")
