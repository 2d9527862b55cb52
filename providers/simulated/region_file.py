"""The file that stores a simulated region between commands. It is locked while in use and replaced atomically.

Writing a large region takes seconds, so its changes are appended to the document instead: see ``region_changes``.

A file that cannot be read is reported and never changed.
"""

from __future__ import annotations

import gc
import json
import os
import sys
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from typing import TYPE_CHECKING

from pydantic_core import from_json

from providers.documents import without_gc
from providers.encodings import MAX_DOCUMENT_BYTES, read_limited
from providers.private_files import (
    Sync,
    lock_file,
    make_private_directory,
    open_lock,
    replace_file,
)
from providers.simulated.region import SimulatedRegion
from providers.simulated.region_changes import ChangeLog, replay
from providers.simulated.scenario_file import from_document, to_document
from providers.simulated.vm_reader import VmReader
from providers.simulated.world.clock import VirtualClock
from providers.simulated.world.rng import SeededRng
from providers.simulated.world.saved_state import (
    Saved,
    convertible,
    instance_converter,
    saved_converter,
)
from providers.simulated.world.world import World

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path
    from typing import BinaryIO

    from providers.simulated.world.records import InstanceRecord

FORMAT = "evenkeel-region"
VERSION = 1
APPEND_FROM_VMS = 2000
STREAM_FROM_BYTES = 2_000_000
_START = f'{{"format": "{FORMAT}"'.encode()
_INSTANCES = '"instances": [\n'
_END = "\n]}\n"
_WRONG_SHAPE = "scenario or instances have the wrong shape"
_BUFFER_BYTES = 256 * 1024


class RegionFileError(Exception):
    """A region file cannot be used: what is wrong, with which file, and how to fix it."""

    def __init__(self, what: str, where: object, remedy: str) -> None:
        super().__init__(f"{where}: {what}; {remedy}")
        self.what = what
        self.where = str(where)
        self.remedy = remedy


class Encoder:
    """Converts a region to text, with one line for each VM. Lines of unchanged VMs are reused."""

    def __init__(self) -> None:
        self._lines: dict[str, tuple[InstanceRecord, str]] = {}

    def encode(self, region: SimulatedRegion) -> str:
        """The region as a JSON document. Equal regions give equal texts."""
        world = region.world
        head = {
            "format": FORMAT,
            "version": VERSION,
            "start": world.clock.start.isoformat(),
            "scenario": to_document(world.scenario),
            "region": saved_converter().dump_python(_saved(world), mode="json"),
        }
        lines = {record.key: (record, self._line(record)) for record in world.vms}
        self._lines = lines if len(lines) < APPEND_FROM_VMS else {}
        listed = ",\n".join(line for _, line in lines.values())
        return f"{json.dumps(head)[:-1]}, {_INSTANCES}{listed}{_END}"

    def _line(self, record: InstanceRecord) -> str:
        cached = self._lines.get(record.key)
        if cached is not None and cached[0] is record:
            return cached[1]
        return json.dumps(instance_converter().dump_python(convertible(record), mode="json"))


def encode(region: SimulatedRegion) -> str:
    """The region as a JSON document."""
    return Encoder().encode(region)


def decode(text: str, where: object = "<text>") -> SimulatedRegion:
    """Create a region from its JSON document. Raises ``RegionFileError``."""
    remedy = "move the file away, or use another one with --state"
    try:
        document, changes = _parse(text)
    except (ValueError, RecursionError) as error:
        raise RegionFileError(f"the file is not JSON ({error})", where, remedy) from error
    if not isinstance(document, dict) or document.get("format") != FORMAT:
        raise RegionFileError("this is not the file of a simulated region", where, remedy)
    if document.get("version") != VERSION:
        what = (
            f"the file was written by a newer version of Evenkeel, in format {document.get('version')!r}; this version "
            f"reads format {VERSION}"
        )
        raise RegionFileError(what, where, remedy)
    try:
        with without_gc():
            return _region(document, _records(document["instances"]), changes)
    except (ValueError, LookupError, TypeError) as error:
        first = str(error).splitlines()[0]
        raise RegionFileError(f"the file is damaged ({first})", where, remedy) from error


def _parse(text: str) -> tuple[object, list[str]]:
    """The document and the complete lines after it. The VMs stay text, which needs far less memory."""
    if not _has_own_layout(text):
        return json.loads(text), []
    start, end = text.index("\n") + 1, text.index(_END)
    document = json.loads(f"{text[:start]}]}}")
    if isinstance(document, dict):
        document["instances"] = _Lines(text, start, end)
    return document, text[end + len(_END) :].split("\n")[:-1]


def _has_own_layout(text: str) -> bool:
    return text[: text.find("\n") + 1].endswith(_INSTANCES) and _END in text


@dataclass(frozen=True, slots=True)
class _Lines:
    """A part of a text with one VM in each line."""

    text: str
    start: int
    end: int

    def records(self) -> Iterator[InstanceRecord]:
        """The VMs. Raises ``ValueError``."""
        position = self.start
        while position < self.end:
            stop = self.text.index("\n", position)
            yield _record(self.text[position:stop].removesuffix(","))
            position = stop + 1


def _record(line: str) -> InstanceRecord:
    return instance_converter().validate_python(_parse_line(line))


def _parse_line(line: str) -> object:
    """As ``json.loads``, with one object for equal short texts of all lines. That halves the memory of a region."""
    try:
        return from_json(line)
    except ValueError, TypeError:
        # It refuses some texts that Python writes, such as half of a surrogate pair.
        return json.loads(line)


class _Stream:
    """Reads a file as ``Encoder`` writes it, line by line. ``size`` is that of the document, without the changes."""

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        self.size = 0
        self.is_cut_short = False

    def region(self) -> SimulatedRegion:
        """The region. Raises ``ValueError``, ``LookupError``, ``TypeError`` or ``RecursionError`` for any other file."""
        if self._file.read(len(_START)) != _START:
            raise ValueError("another format")
        head = (_START + self._file.readline()).decode()
        document = json.loads(f"{head}]}}") if head.endswith(_INSTANCES) else {}
        if (document["format"], document["version"]) != (FORMAT, VERSION):
            raise ValueError("another format")
        return _region(document, self._records(), self._changes())

    def _records(self) -> Iterator[InstanceRecord]:
        read, last = VmReader(_record).read, _END[1:].encode()
        for line in self._file:
            if line == last:
                self.size = self._file.tell()
                return
            yield read(line[: -2 if line.endswith(b",\n") else -1])
        raise ValueError("the list of VMs has no end")

    def _changes(self) -> Iterator[str]:
        for line in map(bytes.decode, self._file):
            self.is_cut_short = not line.endswith("\n")
            if not self.is_cut_short:
                yield line


@contextmanager
def open_region(
    path: Path, append_from: int = APPEND_FROM_VMS, stream_from: int = STREAM_FROM_BYTES
) -> Iterator[RegionFile]:
    """Lock a region file for one command. Changes are appended if the region has ``append_from`` VMs or more.

    A file of ``stream_from`` bytes or more is read line by line.
    Raises ``RegionFileError`` if another command uses it or the directory is not writable.
    """
    lock = path.with_name(f"{path.name}.lock")
    try:
        make_private_directory(path.parent)
        descriptor = open_lock(lock)
    except OSError as error:
        remedy = "use a writable directory with --state"
        raise RegionFileError(error.strerror or "not writable", lock, remedy) from error
    try:
        lock_file(descriptor)
    except OSError as error:
        holder = _named(descriptor)
        os.close(descriptor)
        remedy = "wait until that command has ended, or use another file with --state"
        raise RegionFileError(f"in use by another command{holder}", path, remedy) from error
    _name(descriptor)
    try:
        yield RegionFile(path, append_from, stream_from)
    finally:
        os.close(descriptor)


def _name(descriptor: int) -> None:
    """Write this process's id into the lock file. If that fails, the lock is still valid."""
    with suppress(OSError):
        os.ftruncate(descriptor, 0)
        os.pwrite(descriptor, f"{os.getpid()}\n".encode(), 0)


def _named(descriptor: int) -> str:
    try:
        found = os.pread(descriptor, 20, 0).decode().strip()
    except OSError, UnicodeDecodeError:
        return ""
    return f" (process {found})" if found.isdigit() else ""


class RegionFile:
    """A region file that this process has locked; see ``open_region``."""

    def __init__(
        self, path: Path, append_from: int = APPEND_FROM_VMS, stream_from: int = STREAM_FROM_BYTES
    ) -> None:
        self.path = path
        self._stream_from = stream_from
        self._append_from = append_from
        self._encoder = Encoder()
        self._changes: ChangeLog | None = None
        self._room = 0

    def load(self) -> SimulatedRegion | None:
        """Load the region; None if there is no file yet. Raises ``RegionFileError``."""
        # What is wrong with a file is found out below, so that the message does not depend on its size.
        with suppress(OSError, ValueError, LookupError, TypeError, RecursionError):
            if self.path.is_file() and self.path.stat().st_size >= self._stream_from:
                return self._load_large()
        try:
            text = read_limited(self.path, self._limit()).decode()
        except FileNotFoundError:
            return None
        except (OSError, UnicodeDecodeError) as error:
            reason = getattr(error, "strerror", None) or str(error)
            remedy = "move the file away, or use another one with --state"
            raise RegionFileError(
                f"the file cannot be read ({reason})", self.path, remedy
            ) from error
        region = decode(text, self.path)
        self._track(region, text)
        return region

    def _load_large(self) -> SimulatedRegion:
        with self.path.open("rb", buffering=_BUFFER_BYTES) as file, without_gc():
            stream = _Stream(file)
            region = stream.region()
            if not stream.is_cut_short:
                self._follow(region, stream.size, file.tell() - stream.size)
            if len(region.world.vms) >= APPEND_FROM_VMS:
                # The records have no cycles, and searching them for some would take half as long as reading them.
                gc.freeze()
        return region

    def save(self, region: SimulatedRegion) -> None:
        """Save the region atomically: readers see either the old region or the new one."""
        # If this save fails, the next one writes everything.
        changes, self._changes = self._changes, None
        try:
            if changes is not None and changes.follows(region.world) and self._room > 0:
                self._append(changes.next_line(_saved(region.world)))
                self._changes = changes
            else:
                self._replace(region)
        except OSError as error:
            why = error.strerror or "cannot be written"
            raise RegionFileError(
                why, self.path, "free disk space or make the directory writable"
            ) from error

    def _replace(self, region: SimulatedRegion) -> None:
        text = self._encoder.encode(region)
        temporary = self.path.with_name(f"{self.path.name}.new")
        replace_file(self.path, text.encode(), temporary=temporary, sync=Sync.CONTENT)
        self._track(region, text)

    def _append(self, line: str) -> None:
        descriptor = os.open(self.path, os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC)
        with os.fdopen(descriptor, "w", encoding="utf-8") as file:
            file.write(line)
            file.flush()
            os.fsync(descriptor)
        self._room -= len(line)

    def _track(self, region: SimulatedRegion, text: str) -> None:
        if text.endswith("\n") and _has_own_layout(text):
            size = text.find(_END) + len(_END)
            self._follow(region, size, len(text) - size)

    def _follow(self, region: SimulatedRegion, size: int, appended: int) -> None:
        """Append the next changes if the region is large, until they take half as much space as the document."""
        if len(region.world.vms) >= self._append_from:
            self._room = size // 2 - appended
            self._changes = ChangeLog(region.world, _saved(region.world))

    def _limit(self) -> int:
        """The size limit does not apply to files that this module wrote."""
        if not self.path.is_file():
            return MAX_DOCUMENT_BYTES
        with self.path.open("rb") as file:
            return sys.maxsize if file.read(len(_START)) == _START else MAX_DOCUMENT_BYTES


def _saved(world: World) -> Saved:
    return Saved(
        elapsed=world.clock.elapsed,
        seed=world.rng.seed,
        drawn=world.rng.drawn,
        turn=world.turn,
        changes=world.changes,
        sets=tuple(world.sets.values()),
        ghosts=tuple(
            replace(one, record=convertible(one.record)) for one in world.recently_deleted
        ),
        leftovers=tuple(world.orphans.values()),
        locks=tuple(world.own_locks),
        calls=tuple(world.faults.calls),
        creations=tuple(world.faults.creations),
        pending=tuple(world.pending),
        waiting=tuple(world.waiting),
        documents=world.documents,
        installations=tuple(world.faults.installations),
        deletions=tuple(world.faults.deletions),
        operations_of_deleted=world.operations_of_deleted,
    )


def _records(listed: object) -> Iterator[InstanceRecord]:
    if isinstance(listed, _Lines):
        return listed.records()
    if not isinstance(listed, list):
        raise TypeError(_WRONG_SHAPE)
    return map(instance_converter().validate_python, listed)


def _region(
    document: dict[str, object], records: Iterable[InstanceRecord], changes: Iterable[str]
) -> SimulatedRegion:
    scenario_document = document["scenario"]
    if not isinstance(scenario_document, dict):
        raise TypeError(_WRONG_SHAPE)
    saved, vms = replay(saved_converter().validate_python(document["region"]), records, changes)
    clock = VirtualClock(datetime.fromisoformat(str(document["start"])), saved.elapsed)
    world = World(clock, SeededRng(saved.seed, saved.drawn), from_document(scenario_document))
    world.restore(saved, vms)
    return SimulatedRegion(world)
