"""Planted bugs that only a crash at the right moment reveals."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from controller.engine.audit import recorded_provider, trail, trail_files
from controller.engine.audit.hash_chain import next_record
from controller.engine.daemon import last_good_specs
from providers.middleware import Change
from tests.harness.simulation.bugs.bug import Bug


async def _record_afterwards(
    self: Any, change: Change, call_next: Callable[[], Awaitable[Any]]
) -> Any:
    found = await call_next()
    async with self._recorded(
        recorded_provider._call_name(change),
        self._reasons(change),
        recorded_provider._request_document(change),
    ):
        return found


def _save_in_place(self: Any, accepted: Any, texts: Any) -> None:
    document = last_good_specs._to_bytes(last_good_specs._document(accepted, texts))
    with self._path.open("wb") as stream:
        stream.write(document)
        stream.flush()
        os.fsync(stream.fileno())


def _anchor_first(self: Any, bodies: Sequence[Any]) -> tuple[Any, ...]:
    made: list[Any] = []
    last = self.last
    for body in bodies:
        made.append(next_record(body, last))
        last = made[-1].anchor
    os.pwrite(self._head, trail_files._head_text(last, os.fstat(self._head).st_ino), 0)
    os.write(self._file, b"".join(one.line for one in made))
    os.fsync(self._file)
    self.last = last
    return tuple(made)


def _remove_without_note(self: Any) -> None:
    whole = self.path.read_bytes() if self.path.exists() else b""
    if whole and not whole.endswith(b"\n"):
        os.truncate(self.path, whole.rfind(b"\n") + 1)


BUGS: Mapping[str, Bug] = {
    "recorded-after-change": Bug(
        "a change is recorded after it was made",
        ((recorded_provider._AuditMiddleware, "on_change", _record_afterwards),),
    ),
    "saved-specs-in-place": Bug(
        "the saved specs are overwritten in place",
        ((last_good_specs.LastGoodSpecs, "save", _save_in_place),),
    ),
    "head-written-first": Bug(
        "the head of the audit trail is written before its record",
        ((trail_files.TrailFile, "append", _anchor_first),),
    ),
    "incomplete-record-removed": Bug(
        "an incomplete record is removed without a note",
        ((trail.Trail, "_move_incomplete", _remove_without_note),),
    ),
}
