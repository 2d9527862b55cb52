"""Finds the records about some VMs in an audit trail, also in the files of logrotate.

Files are searched as bytes, the newest first, and only matching lines are parsed. Each of these is checked against its own
hash; the chain is not verified.
"""

from __future__ import annotations

import glob
import gzip
import re
import zlib
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.audit.mentions import parts_of
from controller.core.audit.records import ACCEPTED, OBSERVATION, SPEC_EDITS, Entry, Excerpt, time_in
from controller.core.model.suggestions import suggest
from controller.engine.audit.hash_chain import read_record
from controller.engine.audit.trail_files import MAX_FILE_BYTES, MAX_RECORD_BYTES

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping
    from datetime import datetime
    from io import BufferedIOBase
    from pathlib import Path
    from typing import Any

    from controller.engine.audit.hash_chain import Record

_ROTATED = re.compile(r"[.-]\d[\d-]*(\.gz)?")
"""Suffixes of closed files, and those that logrotate gives with and without ``dateext`` and ``compress``."""

_EDITS = re.compile(f'"call":"(?:{"|".join(SPEC_EDITS)})"'.lower().encode())
_UNREADABLE = (OSError, EOFError, zlib.error)
_FEW_NAMES = 8
"""More names are searched for by what they have before their numbers."""


@dataclass(frozen=True, slots=True)
class _File:
    """A file of a trail. ``version`` changes with its content, ``first`` is the number of its first record."""

    path: Path
    version: tuple[int, int, int]
    first: int
    started_at: datetime | None


@dataclass(frozen=True, slots=True)
class _Matches:
    """The matching records of one file. ``last`` is the number of its last record."""

    entries: tuple[Entry, ...]
    last: int
    damaged: int


def search_trail(
    path: Path, names: Collection[str], *, scale_set: str = "", since: datetime | None = None
) -> Excerpt:
    """Return the records that mention these VMs, and those of edits of specs. What cannot be read is a gap; nothing is raised.

    With ``scale_set``, the search ends at the file in which they were all created there, unless that was simulated. With ``since``, it ends at the file
    that was begun before that time.
    """
    wanted = frozenset(name.lower() for name in names if name)
    gaps: list[str] = []
    entries: list[Entry] = []
    newer: _File | None = None
    for file in _files(path, gaps) if wanted else ():
        try:
            found = _search_file(file, wanted)
            entries[:0] = (_with_late_result(one, newer) for one in found.entries)
        except _UNREADABLE as error:
            gaps.append(_cannot_read(file.path, error))
            continue
        gaps += _gaps(file, found, newer)
        newer = file
        is_old = since is not None and file.started_at is not None and file.started_at < since
        if is_old or _has_creations(entries, wanted, scale_set):
            break
    else:
        if newer is not None and newer.first > 1:
            gaps.append(f"records before {newer.first} were moved away from {path}")
    return Excerpt(tuple(entries), tuple(gaps))


def _files(path: Path, gaps: list[str]) -> list[_File]:
    """Return the files that are not empty, the newest first."""
    found: dict[int, _File] = {}
    for one in sorted(path.parent.glob(f"{glob.escape(path.name)}*"), reverse=True):
        if one.name != path.name and not _ROTATED.fullmatch(one.name[len(path.name) :]):
            continue
        try:
            if file := _file(one):
                # Of two copies, the one with the shorter name is used.
                found[file.first] = file
        except _UNREADABLE as error:
            gaps.append(_cannot_read(one, error))
    return [found[first] for first in sorted(found, reverse=True)]


def _file(path: Path) -> _File | None:
    stats = path.stat()
    if not path.is_file():
        return None
    with _open(path) as stream:
        line = stream.readline(MAX_RECORD_BYTES)
    if not line.endswith(b"\n"):
        return None
    header = read_record(line)
    if isinstance(header, str):
        raise OSError(0, f"in its first record, {header}")
    version = (stats.st_ino, stats.st_size, stats.st_mtime_ns)
    return _File(path, version, header.seq, time_in(header.body, "at"))


def _open(path: Path) -> BufferedIOBase:
    return gzip.open(path) if path.suffix == ".gz" else path.open("rb")


def _content(path: Path) -> bytes:
    """Return the complete lines of a file."""
    with _open(path) as stream:
        data = stream.read(MAX_FILE_BYTES + 1)
    if len(data) > MAX_FILE_BYTES:
        raise OSError(0, f"it is larger than {MAX_FILE_BYTES // 2**20} MiB")
    return data[: data.rfind(b"\n") + 1]


def _search_file(file: _File, names: frozenset[str]) -> _Matches:
    # An open page asks for the same VM after each change, and only the newest file has changed then.
    return (_cached_search if len(names) == 1 else _search)(file, names)


def _search(file: _File, names: frozenset[str]) -> _Matches:
    data = _content(file.path)
    entries: list[Entry] = []
    damaged = 0
    for start in sorted({data.rfind(b"\n", 0, at) + 1 for at in _positions(data.lower(), names)}):
        record = _record_at(data, start)
        damaged += record is None
        if record is not None and record.kind in {"intent", OBSERVATION}:
            result = _result(data, record.seq, start) if record.kind == "intent" else {}
            entries.append(Entry(record.seq, record.body, result))
    last = _record_at(data, len(data) - 1)
    return _Matches(tuple(entries), last.seq if last else 0, damaged)


@lru_cache(maxsize=1024)
def _cached_search(file: _File, names: frozenset[str]) -> _Matches:
    """Keep only what is about the one VM: a record can have a thousand, and a mistyped name can be in every line."""
    found = _search(file, names)
    parts = (part for one in found.entries for part in parts_of(one, names).values())
    return replace(found, entries=tuple(parts))


def _positions(text: bytes, names: frozenset[str]) -> Iterator[int]:
    """Yield where a text in lower case has one of these names, or the record of an edit."""
    yield from (one.start() for one in _EDITS.finditer(text))
    encoded = {name.encode(errors="replace") for name in names}
    if len(encoded) <= _FEW_NAMES:
        for name in encoded:
            at = text.find(name)
            while at >= 0:
                if not (
                    text[at - 1 : at].isalnum()
                    or text[at + len(name) : at + len(name) + 1].isalnum()
                ):
                    yield at
                at = text.find(name, at + len(name))
        return
    for name_prefix in {name.rstrip(b"0123456789") for name in encoded}:
        found = re.finditer(re.escape(name_prefix) + rb"\d*", text)
        yield from (one.start() for one in found if one[0] in encoded)


def _record_at(data: bytes, at: int) -> Record | None:
    found = read_record(data[data.rfind(b"\n", 0, at) + 1 : data.find(b"\n", at) + 1])
    return None if isinstance(found, str) else found


def _result(data: bytes, intent: int, start: int = 0) -> Mapping[str, Any]:
    at = data.find(b'"intent":%d,' % intent, start)
    found = _record_at(data, at) if at >= 0 else None
    return found.body if found is not None and found.kind == "result" else {}


def _with_late_result(entry: Entry, newer: _File | None) -> Entry:
    """Add the result of an intent if the file was closed between the two."""
    if entry.result or newer is None or entry.text("kind") != "intent":
        return entry
    return replace(entry, result=_late_result(newer, entry.seq))


@lru_cache(maxsize=1024)
def _late_result(file: _File, intent: int) -> Mapping[str, Any]:
    return _result(_content(file.path), intent)


def _gaps(file: _File, found: _Matches, newer: _File | None) -> Iterator[str]:
    if found.damaged:
        yield f"{file.path} has modified or damaged records about this VM; run {suggest('audit verify')}"
    if newer is not None and found.last + 1 < newer.first:
        yield f"records {found.last + 1} to {newer.first - 1} are missing"


def _has_creations(entries: Collection[Entry], names: frozenset[str], scale_set: str) -> bool:
    created = {
        str(row.get("target")).lower()
        for one in entries
        if (one.text("call"), one.outcome, one.text("scaleSet")) == ("create", ACCEPTED, scale_set)
        # Records of a real VM of the same name may be older.
        and not one.is_simulated
        for row in one.rows("because")
    }
    return names <= created


def _cannot_read(path: Path, error: Exception) -> str:
    return f"{path} cannot be read: {getattr(error, 'strerror', None) or error}"
