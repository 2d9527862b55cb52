"""The files of an audit trail: the one being written, the closed ones, and the anchor next to them."""

from __future__ import annotations

import errno
import json
import os
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from controller.engine.audit.hash_chain import (
    CHAIN_START,
    Anchor,
    check_chain,
    next_record,
    read_record,
)
from controller.formats.redact import redact
from providers.private_files import open_private

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from controller.engine.audit.hash_chain import ChainCheck, Record
    from providers.base import Document

PRIVATE = 0o600
"""Only the owner may read names of VMs and reasons."""

MAX_RECORD_BYTES = 16 * 1024 * 1024
"""The longest line that is read."""

MAX_FILE_BYTES = 256 * 1024 * 1024
"""The largest file that is continued. Files of a trail are closed long before that."""

_HEAD_BYTES = 128
_BLOCK_BYTES = 64 * 1024
_NUMBER_DIGITS = 6


class TrailFile:
    """The file that is being written, and its anchor."""

    def __init__(self, path: Path, last: Anchor) -> None:
        self.last = last
        self._path = path
        self._file = open_private(path, os.O_WRONLY | os.O_APPEND)
        self.size = os.fstat(self._file).st_size
        self._changed_at = os.fstat(self._file).st_ctime_ns
        self._head = open_private(companion_file(path, "head"), os.O_WRONLY)
        if not self.size:
            os.fsync(self._head)
            sync_directory(path)

    @property
    def is_in_place(self) -> bool:
        """Whether the path still leads to this file, and only this process has changed it.

        logrotate moves a file away, or empties it, while it is being written. Other processes may have added records.
        The time of the last change cannot be set by programs.
        """
        try:
            stats = self._path.stat()
        except FileNotFoundError:
            return False
        is_same = os.path.samestat(stats, os.fstat(self._file))
        return is_same and (stats.st_size, stats.st_ctime_ns) == (self.size, self._changed_at)

    def append(self, bodies: Sequence[Document]) -> tuple[Record, ...]:
        """Write records without secrets, wait for the disk, then update the anchor.

        After an error the records are removed again.
        """
        records: list[Record] = []
        last = self.last
        for body in bodies:
            records.append(next_record(_redacted(body), last))
            last = records[-1].anchor
        text = b"".join(one.line for one in records)
        try:
            _write_whole(self._file, text)
            os.fsync(self._file)
        except OSError:
            # The caller gets an error, so the record must not remain. If this fails too, the next start repairs it.
            os.ftruncate(self._file, self.size)
            raise
        self.size += len(text)
        self._changed_at = os.fstat(self._file).st_ctime_ns
        self.last = last
        os.pwrite(self._head, _head_text(last, os.fstat(self._head).st_ino), 0)
        return tuple(records)

    def close(self) -> None:
        """Close the files."""
        os.close(self._file)
        os.close(self._head)


@dataclass(frozen=True, slots=True)
class TrailHead:
    """The end of the newest file. ``number`` is that of the file, ``error`` says what was modified.

    ``moved``: the newest file was moved away, so that the next one continues after the anchor. ``missing`` is the number
    of records that are then missing after the closed files. ``ended_early``: the end is missing because the files were
    copied while records were written, for example for a backup.
    """

    last: Anchor
    number: int
    empty: bool = False
    error: str = ""
    moved: bool = False
    missing: int = 0
    ended_early: bool = False

    @classmethod
    def of(cls, path: Path, *, may_be_moved: bool = True, known: Anchor = CHAIN_START) -> TrailHead:
        """Read the newest file of a trail. Closed files may have been archived.

        ``known`` is the last record that this process has written or read. Unlike the anchor on disk, it cannot be
        changed by others.

        ``may_be_moved``: a missing or empty file was moved away by another program, and not cut off.
        """
        parts = closed_files(path)
        before = _last_record(parts[-1]) if parts else None
        number = int(parts[-1].suffix[1:]) + 1 if parts else 1
        if isinstance(before, str):
            return cls(CHAIN_START, number, error=before)
        try:
            lines = list(read_lines(path))
        except FileNotFoundError:
            lines = []
        head, is_copy = read_head(path), is_copied(path)
        end = before or CHAIN_START
        if (may_be_moved or is_copy) and not lines and head and head.seq > end.seq:
            error, missing = anchor_error(known, head, met=True), head.seq - end.seq if parts else 0
            return cls(head, number, empty=True, error=error, moved=True, missing=missing)
        found = check_chain(
            lines, _continued(lines, before), anchors=[one for one in (head, known) if one]
        )
        last = found.last if lines else end
        first = found.first.seq - 1 if found.first else last.seq
        wrong = _file_error(path, found) or anchor_error(
            head, last, met=head not in found.missing_anchors, first=first
        )
        if lines and not wrong:
            wrong = anchor_error(known, last, met=known not in found.missing_anchors, first=first)
        if found.first is not None:
            number_in_header = found.first.body.get("part")
            number = number_in_header if type(number_in_header) is int else number
        if is_copy and lines and not _file_error(path, found) and head and head.seq > last.seq:
            return cls(last, number, ended_early=True)
        return cls(last, number, not lines, wrong)


def _continued(lines: Sequence[tuple[str, bytes]], before: Anchor | None) -> Anchor | None:
    """Return the record after which the newest file continues: the last one ``before`` it, or one that its header names.

    The latter is missing, because the file with it was moved away or is from an incomplete copy.
    """
    first = read_record(lines[0][1]) if lines else ""
    if before is None or isinstance(first, str):
        return before
    is_known = first.body.get("missing") == first.seq - 1 - before.seq
    return Anchor(first.seq - 1, first.prev) if is_known else before


def _file_error(path: Path, found: ChainCheck) -> str:
    """Return what was modified in the newest file, as far as the file itself shows it."""
    if found.breaks:
        return f"{found.breaks[0].place}: {found.breaks[0].sentence}"
    if found.first is not None and found.first.kind != "header":
        return f"{path.name}:1: the first record of a file must be its header"
    return ""


def companion_file(path: Path, ending: str) -> Path:
    """Return the path of a file that belongs to a trail, such as its anchor or its lock."""
    return path.with_name(f"{path.name}.{ending}")


def closed_files(path: Path) -> tuple[Path, ...]:
    """Return the closed files of a trail, the oldest first."""
    known = [
        # Files with shorter numbers are those of logrotate, which gives the newest the lowest number.
        one
        for one in path.parent.glob(f"{path.name}.*")
        if one.suffix[1:].isdecimal() and len(one.suffix) > _NUMBER_DIGITS
    ]
    return tuple(sorted(known, key=lambda one: int(one.suffix[1:])))


def read_lines(path: Path) -> Iterator[tuple[str, bytes]]:
    """Return the lines of a file, each with its place ``name:number``. Raises OSError."""
    with path.open("rb") as file:
        for number, line in enumerate(iter(partial(file.readline, MAX_RECORD_BYTES + 1), b""), 1):
            _check_size(f"line {number}", len(line), MAX_RECORD_BYTES)
            yield f"{path.name}:{number}", line


def _check_size(what: str, size: int, limit: int) -> None:
    if size > limit:
        raise OSError(errno.EFBIG, f"{what} is larger than {limit // 2**20} MiB")


def _head_bytes(head: Path) -> bytes:
    with head.open("rb") as file:
        return file.read(_BLOCK_BYTES)


def read_head(path: Path) -> Anchor | None:
    """Return the anchor next to a trail; None if it is missing or damaged."""
    try:
        found = json.loads(_head_bytes(companion_file(path, "head")))
        return Anchor(int(found["seq"]), str(found["hash"]))
    except OSError, ValueError, LookupError, TypeError, OverflowError, RecursionError:
        return None


def is_copied(path: Path) -> bool:
    """Whether the files next to a trail were copied, for example from a backup. The anchor has the number of its own file."""
    head = companion_file(path, "head")
    try:
        number = json.loads(_head_bytes(head))["inode"]
        return type(number) is int and number != head.stat().st_ino
    except OSError, ValueError, LookupError, TypeError, RecursionError:
        return False


def anchor_error(anchor: Anchor | None, last: Anchor, *, met: bool, first: int = 0) -> str:
    """Return how a file that ends at ``last`` contradicts its anchor; empty if it does not.

    The file may be ahead of the anchor, because a crash can happen between the two writes. A trail
    with one record may have no anchor yet. An anchor from before ``first`` says nothing about this
    file.
    """
    if anchor is None:
        return (
            ""
            if last.seq <= 1
            else "its anchor, the file with the suffix .head, is missing or damaged"
        )
    if anchor.seq > last.seq:
        return f"its end is missing: the last record is {last.seq}, but record {anchor.seq} was written"
    if not met and anchor.seq > first:
        return f"record {anchor.seq} is not the one that was written"
    return ""


def _last_record(part: Path) -> Anchor | str:
    """Return the last record of a closed file, or what is wrong with it."""
    place, line = part.name, b""
    for place, line in read_lines(part):  # noqa: B007 -- only the last line is used
        pass
    found = read_record(line)
    return f"{place}: {found}" if isinstance(found, str) else found.anchor


def file_stats(path: Path) -> object:
    """Return a value that changes when the files of a trail are changed."""
    marks: list[tuple[str, int, int]] = []
    for one in (path, companion_file(path, "head"), *closed_files(path)):
        try:
            stat = one.stat()
        except OSError:
            continue
        marks.append((one.name, stat.st_size, stat.st_mtime_ns))
    return tuple(marks)


def closed_path(path: Path, number: int) -> Path:
    """Return the path of a file after it was closed."""
    return companion_file(path, f"{number:0{_NUMBER_DIGITS}d}")


def _head_text(anchor: Anchor, inode: int) -> bytes:
    """Return the anchor in a fixed length within one disk sector, so that it is overwritten completely or not at all."""
    text = json.dumps({"seq": anchor.seq, "hash": anchor.hash, "inode": inode})
    return text.ljust(_HEAD_BYTES - 1).encode() + b"\n"


def _redacted(body: Document) -> Document:
    found = redact(body)
    return found if isinstance(found, dict) else {}


def _write_whole(file: int, text: bytes) -> None:
    while text:
        text = text[os.write(file, text) :]


def sync_directory(path: Path) -> None:
    """Write the names of new files to disk."""
    directory = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


def incomplete_tail(path: Path) -> tuple[int, bytes]:
    """Return the size of the complete lines of a file, and the bytes after them. Raises ``OSError``.

    The file is read from its end, because it may have 16 MiB and is checked at each start.
    """
    tail = b""
    with path.open("rb") as file:
        at = file.seek(0, os.SEEK_END)
        _check_size("the file", at, MAX_FILE_BYTES)
        while at > 0:
            _check_size("the last line", len(tail), MAX_RECORD_BYTES)
            size = min(_BLOCK_BYTES, at)
            at -= size
            file.seek(at)
            block = file.read(size)
            cut = block.rfind(b"\n") + 1
            if cut:
                return at + cut, block[cut:] + tail
            tail = block + tail
    return 0, tail
