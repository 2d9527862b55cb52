"""The audit trail: an append-only file. Each record is on disk before ``append`` returns.

Other files are next to it. ``FILE.head`` is the anchor, the number and hash of the last record,
which shows a missing end. ``FILE.lock`` is the lock. ``FILE.000001`` and so on are closed files,
which are never written, and deleted only by ``expire``.

After a crash, an incomplete last record is moved to a file of its own, and a note records that.
After any other modification nothing can be written until a person has moved the files away. If the
trail cannot be written, for example because the disk is full, it continues as soon as it can.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import hashlib
import os
import threading
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from controller.engine.audit.hash_chain import CHAIN_START
from controller.engine.audit.retention import EXPIRED, began_before, expired_files
from controller.engine.audit.trail_files import (
    PRIVATE,
    TrailFile,
    TrailHead,
    closed_path,
    companion_file,
    file_stats,
    incomplete_tail,
    sync_directory,
)
from controller.engine.system.host import HOST
from controller.formats.text import time_text
from providers.private_files import lock_file, open_lock
from providers.shielding import shield

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from datetime import datetime, timedelta
    from pathlib import Path

    from controller.engine.audit.hash_chain import Anchor, Record
    from controller.engine.system.host import Host
    from providers.base import Document, Json

FORMAT_VERSION = "1.0"
PART_BYTES = 16 * 1024 * 1024
"""A file of this size is closed and the next one started. It has about 20,000 changes and is read in under a second."""

RESERVE_BYTES = 1024 * 1024
"""Space that must be free, so that the results of changes that were already sent can be recorded."""

_UNREPORTED = ".untold"
"""Suffix of an incomplete record's file until a note has recorded it."""

LOCK_TIMEOUT_SECONDS = 10.0
"""Records are written in milliseconds, so a longer wait means that the other process is stopped or of version 0.1."""


class TrailError(Exception):
    """The trail cannot be written. The message says why and what to do. Nothing was recorded.

    ``permanent``: it needs manual action.
    """

    def __init__(self, sentence: str, *, permanent: bool = False) -> None:
        super().__init__(sentence)
        self.permanent = permanent


class TrailHeldError(TrailError):
    """Another process writes this trail."""


@dataclass(frozen=True, slots=True)
class Writer:
    """The writer in the header of each file: the process, as a text for people, and the specs that it was given."""

    controller: str
    scope: tuple[str, ...] = ()


class Trail:
    """One audit trail. Several processes can write it, one after the other.

    ``now`` returns the time. ``messages`` are problems for a log. With ``on_records``, written records are added to
    ``unlogged``, and it is called in the event loop.
    """

    def __init__(
        self,
        path: Path,
        writer: Writer,
        now: Callable[[], datetime],
        *,
        part_bytes: int = PART_BYTES,
        host: Host = HOST,
        on_records: Callable[[], None] | None = None,
    ) -> None:
        self.path = path
        self._on_records = on_records
        self._host = host
        self.messages: list[str] = []
        self.unlogged: list[Record] = []
        self._writer = writer
        self.now = now
        self._part_bytes = part_bytes
        self._file: TrailFile | None = None
        self._number = 1
        self._known = CHAIN_START
        self._mutex = threading.RLock()
        self._broken: tuple[object, str] | None = None
        self._failing_since: datetime | None = None
        self._delayed: list[Document] = []
        self._waiting: list[tuple[Document, asyncio.Future[Record]]] = []
        self._flush: asyncio.Task[None] | None = None

    @property
    def head(self) -> Anchor:
        """The last record on disk that this process knows of."""
        return self._file.last if self._file else CHAIN_START

    def open(self, *, timeout_seconds: float = LOCK_TIMEOUT_SECONDS) -> None:
        """Open the trail, or create it. Raises ``TrailError``; the next record tries again."""
        with self._mutex:
            if self._file is None or not self._file.is_in_place:
                with self._locked(timeout_seconds):
                    self._open_file()

    def problem(self) -> str:
        """Return why the trail cannot be written now; empty if it can. Opens the trail if necessary."""
        try:
            self.open(timeout_seconds=0)
        except TrailHeldError:
            return ""  # another process is writing a record at this moment
        except TrailError as error:
            return str(error)
        return ""

    def append(self, *bodies: Document) -> tuple[Record, ...]:
        """Write records, and return when they are on disk. Raises ``TrailError`` if none was written."""
        with self._mutex, self._locked(LOCK_TIMEOUT_SECONDS):
            file = self._open_file()
            delayed = tuple(self._delayed)
            try:
                self._check_room()
                records = self._write(file, [*self._recovery_note(), *delayed, *bodies])
            except OSError as error:
                self._close_file()
                raise self._write_error(error) from error
            # More may have been added while these were written.
            del self._delayed[: len(delayed)]
            self._failing_since = None
            if file.size >= self._part_bytes:
                self._rotate()
        return records[len(records) - len(bodies) :]

    async def record(self, body: Document) -> Record:
        """Write one record without blocking the event loop. Simultaneous records share one write.

        If the caller is cancelled, the trail may have an intent whose change was never sent.
        """
        future: asyncio.Future[Record] = asyncio.get_running_loop().create_future()
        self._waiting.append((body, future))
        if self._flush is None or self._flush.done():
            self._flush = asyncio.get_running_loop().create_task(self._write_waiting())
        return await shield(future)

    def record_later(self, body: Document) -> None:
        """Keep a record that cannot be written now. It is written before the next one."""
        self._delayed.append({**body, "late": True})

    def expire(self, retention: timedelta) -> None:
        """Remove the closed files whose records are all older than ``retention``. Raises ``TrailError``.

        A note comes first, so that the removal cannot be taken for a modification. A file that fills slowly is closed
        when it is as old as the retention.
        """
        before = self.now() - retention
        with self._mutex, self._locked(LOCK_TIMEOUT_SECONDS):
            file = self._open_file()
            try:
                for old, last in list(expired_files(self.path, before)):
                    sentence = (
                        f"{old.name} is removed: its records are from before {time_text(before)}"
                    )
                    self._write(file, [self._note(EXPIRED, sentence, last=last)])
                    old.unlink()
                    sync_directory(self.path)
                if began_before(self.path, before):
                    self._rotate()
            except OSError as error:
                self._close_file()
                words = (
                    f"old files of the audit trail {self.path} cannot be removed ({error.strerror})"
                )
                raise TrailError(words) from error

    def close(self) -> None:
        """Write the remaining records if possible, and close the files."""
        if self._delayed:
            try:
                self.append()
            except TrailError as error:
                self.messages.append(f"{len(self._delayed)} results could not be recorded: {error}")
        self._close_file()

    async def _write_waiting(self) -> None:
        while self._waiting:
            batch, self._waiting = self._waiting, []
            try:
                records = await self._host.run_until_done(
                    partial(self.append, *(body for body, _ in batch))
                )
            except Exception as error:  # noqa: BLE001 -- without an answer the callers would wait for ever
                for _, future in batch:
                    _resolve(future, self._as_trail_error(error))
            else:
                for (_, future), record in zip(batch, records, strict=True):
                    _resolve(future, record)
                if self._on_records is not None:
                    self._on_records()

    def _open_file(self) -> TrailFile:
        if self._file is not None and not self._file.is_in_place:
            self._close_file()
        if self._file is None:
            self._check_unchanged()
            try:
                self._file = self._open_newest()
            except OSError as error:
                raise self._write_error(error) from error
        return self._file

    @contextlib.contextmanager
    def _locked(self, timeout_seconds: float) -> Iterator[None]:
        with contextlib.ExitStack() as lock:
            try:
                lock.enter_context(locked(self.path, timeout_seconds))
            except BlockingIOError as error:
                raise TrailHeldError(f"{self.path}: another process does not release it") from error
            except OSError as error:
                raise self._write_error(error) from error
            yield

    def _write(self, file: TrailFile, bodies: Sequence[Document]) -> tuple[Record, ...]:
        """Write records to the open file. Raises ``OSError``."""
        records = file.append(bodies)
        self._known = file.last
        if self._on_records is not None:
            self.unlogged += records
        return records

    def _open_newest(self) -> TrailFile:
        """Open the newest file, or create one. An incomplete last record is moved away first."""
        is_cut = self._move_incomplete()
        head = TrailHead.of(self.path, may_be_moved=not is_cut, known=self._known)
        if head.ended_early:
            self.path.rename(closed_path(self.path, head.number))
            sync_directory(self.path)
            head = TrailHead.of(self.path, known=self._known)
        self._number = head.number
        if head.moved:
            self.messages.append(_moved_sentence(self.path, head))
        if head.error:
            sentence = (
                f"the audit trail {self.path} was modified: {head.error}. No changes are made until you move "
                f"{self.path}* to another place as evidence; then a new trail is created"
            )
            self._broken = (file_stats(self.path), sentence)
            raise TrailError(sentence, permanent=True)
        file = TrailFile(self.path, head.last)
        try:
            # Without a record this updates only the anchor, because a crash may have prevented that.
            self._write(file, [self._header(head)] if head.empty else [])
            self._report_incomplete(file)
        except OSError:
            file.close()
            raise
        return file

    def _check_unchanged(self) -> None:
        """Raise the known error again unless the files were changed since, because reading them takes time."""
        if self._broken is not None:
            stats, sentence = self._broken
            if stats == file_stats(self.path):
                raise TrailError(sentence, permanent=True)
            self._broken = None

    def _move_incomplete(self) -> bool:
        """Cut off an incomplete last line, and keep its bytes in a file of their own. Return whether there was one."""
        try:
            cut, tail = incomplete_tail(self.path)
        except FileNotFoundError:
            return False
        if tail:
            digest = hashlib.sha256(tail).hexdigest()
            kept = companion_file(self.path, f"torn-{digest[:12]}{_UNREPORTED}")
            kept.touch(PRIVATE)
            kept.write_bytes(tail)
            os.truncate(self.path, cut)
        return bool(tail)

    def _report_incomplete(self, file: TrailFile) -> None:
        """Record which lines were moved away. After a crash before that, the next process does it."""
        for unreported in sorted(self.path.parent.glob(f"{self.path.name}.torn-*{_UNREPORTED}")):
            tail, kept = unreported.read_bytes(), unreported.with_suffix("")
            sentence = f"the last {len(tail)} bytes were an incomplete record after a crash; they are kept in {kept.name}"
            digest = hashlib.sha256(tail).hexdigest()
            self._write(file, [self._note("tornTail", sentence, sha256=digest)])
            unreported.rename(kept)
            self.messages.append(f"{self.path}: {sentence}")

    def _rotate(self) -> None:
        """Close the file and create the next one.

        The records are already on disk. If the next file cannot be created, the next record raises
        the error.
        """
        self._close_file()
        with contextlib.suppress(OSError, TrailError):
            self.path.rename(closed_path(self.path, self._number))
            sync_directory(self.path)
            self._file = self._open_newest()

    def _recovery_note(self) -> list[Document]:
        if self._failing_since is None:
            return []
        sentence = f"could not be written since {time_text(self._failing_since)}; no changes were sent meanwhile"
        return [self._note("recovered", sentence, late=len(self._delayed))]

    def _check_room(self) -> None:
        free = self._host.free_bytes(self.path.parent)
        if free < RESERVE_BYTES:
            raise OSError(errno.ENOSPC, f"the disk has only {free} bytes left")

    def _as_trail_error(self, error: Exception) -> TrailError:
        return error if isinstance(error, TrailError) else self._write_error(error)

    def _write_error(self, error: Exception) -> TrailError:
        self._failing_since = self._failing_since or self.now()
        why = error.strerror if isinstance(error, OSError) else f"{type(error).__name__}: {error}"
        why = why or "no reason given"
        return TrailError(
            f"the audit trail {self.path} cannot be written ({why}); no changes are made until it can"
        )

    def _close_file(self) -> None:
        if self._file is not None:
            self._file.close()
            self._file = None

    def _header(self, head: TrailHead) -> Document:
        missing: Document = {"missing": head.missing} if head.missing else {}
        return {
            "kind": "header",
            "formatVersion": FORMAT_VERSION,
            "at": time_text(self.now()),
            "controller": self._writer.controller,
            "scope": list(self._writer.scope),
            "part": self._number,
            "continues": head.last.seq,
            **missing,
        }

    def _note(self, what: str, sentence: str, **more: Json) -> Document:
        return {
            "kind": "note",
            "at": time_text(self.now()),
            "what": what,
            "sentence": sentence,
            **more,
        }


def _moved_sentence(path: Path, head: TrailHead) -> str:
    if not head.missing:
        return f"{path} was moved away after record {head.last.seq}, for example by logrotate; a new file continues the trail"
    first = head.last.seq - head.missing + 1
    return (
        f"records {first} to {head.last.seq} of {path} are missing: they were moved away, for example by logrotate, or "
        "written while the trail was copied. A new file continues the trail"
    )


def _resolve(future: asyncio.Future[Record], found: Record | TrailError) -> None:
    if future.done():
        return
    if isinstance(found, TrailError):
        future.set_exception(found)
    else:
        future.set_result(found)


@contextmanager
def locked(path: Path, timeout_seconds: float) -> Iterator[None]:
    """Lock a trail while the block runs. Raises ``BlockingIOError`` if another process does not release it in time."""
    path.parent.mkdir(parents=True, exist_ok=True)
    descriptor = open_lock(companion_file(path, "lock"))
    try:
        lock_file(descriptor, wait_seconds=timeout_seconds)
        yield
    finally:
        os.close(descriptor)
