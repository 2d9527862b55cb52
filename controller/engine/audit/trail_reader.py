"""Verifies an audit trail, and lists the changes in it."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from controller.core.audit.records import OBSERVATION
from controller.engine.audit.hash_chain import CHAIN_START, Anchor, ChainBreak, check_chain
from controller.engine.audit.retention import EXPIRED
from controller.engine.audit.trail_files import closed_files, companion_file, read_head, read_lines

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from pathlib import Path

    from controller.engine.audit.hash_chain import Record


_MOVED_AWAY = (
    "if older files were moved away, for example by logrotate, verify the others with --archived"
)


@dataclass(frozen=True, slots=True)
class Change:
    """One change with its intent and result. ``outcome`` is None without a result."""

    intent: Mapping[str, Any]
    seq: int
    outcome: str | None = None
    code: str = ""
    message: str = ""


@dataclass(frozen=True, slots=True)
class TrailVerification:
    """The content of a trail, and where it was modified. ``first`` and ``last`` are record numbers.

    ``notes`` are findings that do not show a modification. ``observations`` are the records of what passes have found.
    """

    files: tuple[str, ...]
    records: int
    first: int
    last: Anchor
    changes: tuple[Change, ...]
    breaks: tuple[ChainBreak, ...]
    notes: tuple[str, ...] = ()
    observations: tuple[Record, ...] = ()

    @property
    def intact(self) -> bool:
        """Whether no modification was found."""
        return not self.breaks

    @property
    def without_result(self) -> int:
        """Number of intents without a result: the process crashed, or the result is still to come."""
        return sum(one.outcome is None for one in self.changes)


@dataclass(slots=True)
class _Reader:
    """Collects the changes while a trail is read."""

    changes: dict[int, Change] = field(default_factory=dict)
    breaks: list[ChainBreak] = field(default_factory=list)
    observations: list[Record] = field(default_factory=list)
    incomplete: str = ""
    first: int = 0
    first_place: str = ""
    expired: set[str] = field(default_factory=set)

    def see(self, place: str, record: Record) -> None:
        """Add a record, and check it against the previous ones."""
        self.first, self.first_place = self.first or record.seq, self.first_place or place
        name, _, number = place.rpartition(":")
        if (record.kind == "header") is not (number == "1"):
            message = "a file must begin with a header, and have only one"
            self.breaks.append(ChainBreak(place, f"{message} ({name})"))
        if record.kind == "intent" and not _is_valid_intent(record.body):
            self.breaks.append(ChainBreak(place, f"record {record.seq} is not a valid intent"))
        elif record.kind == "intent":
            self.changes[record.seq] = Change(record.body, record.seq)
        elif record.kind == "result":
            self._add_result(place, record)
        elif record.kind == OBSERVATION:
            self.observations.append(record)
        elif record.kind == "note" and record.body.get("what") == EXPIRED:
            self.expired.add(str(record.body.get("last")))

    def _add_result(self, place: str, record: Record) -> None:
        asked = record.body.get("intent")
        if isinstance(asked, int) and asked < self.first:
            return  # its intent is in an archived file
        found = self.changes.get(asked) if isinstance(asked, int) else None
        if found is None or found.outcome is not None:
            self.breaks.append(ChainBreak(place, f"a result of record {asked}, which expects none"))
            return
        self.changes[found.seq] = Change(
            found.intent,
            found.seq,
            outcome=str(record.body.get("outcome")),
            code=str(record.body.get("code", "")),
            message=str(record.body.get("message", "")),
        )


def _is_valid_intent(intent: Mapping[str, Any]) -> bool:
    """Whether the lists of an intent have the expected form. The hash alone does not guarantee that."""
    targets, because = intent.get("targets", []), intent.get("because", [])
    if not (isinstance(targets, list) and isinstance(because, list)):
        return False
    reasons = (isinstance(one, dict) and {"reason", "why"} <= set(one) for one in because)
    return all(isinstance(one, str) for one in targets) and all(reasons)


def verify_trail(
    path: Path, *, heads: Sequence[Anchor] = (), archived: bool = False
) -> TrailVerification:
    """Read a trail with its closed files. Raises OSError if the trail does not exist.

    ``heads`` are anchors that were kept elsewhere. ``archived``: older files were moved away, so
    the trail may start with any record. Otherwise it may start only where a note says that its retention has cut it.
    """
    # The anchor is read first, because a running writer may be ahead of it, but never behind.
    head = read_head(path)
    files = (*closed_files(path), path)
    reader = _Reader()
    found = check_chain(
        _complete_lines(files, reader),
        None if archived else CHAIN_START,
        anchors=[*([head] if head else []), *heads],
        see=reader.see,
    )
    first = found.first.seq if found.first else 0
    start_notes = [_MOVED_AWAY] if first > 1 and not archived else []
    if found.first and str(start := Anchor(first - 1, found.first.prev)) in reader.expired:
        found = replace(
            found,
            breaks=tuple(one for one in found.breaks if one.place != reader.first_place),
            missing_anchors=tuple(one for one in found.missing_anchors if one != start),
        )
        start_notes = [f"records 1 to {start.seq} were removed after their retention"]
    # Missing or modified records cause further errors, which are left out.
    breaks = [
        *(found.breaks or reader.breaks),
        *_anchor_breaks(path, head, heads, found.missing_anchors),
    ]
    return TrailVerification(
        files=tuple(one.name for one in files),
        records=found.records,
        first=first,
        last=found.last,
        changes=tuple(reader.changes.values()),
        breaks=tuple(breaks),
        observations=tuple(reader.observations),
        notes=(
            *([reader.incomplete] if reader.incomplete else []),
            *start_notes,
        ),
    )


def _complete_lines(files: Sequence[Path], reader: _Reader) -> Iterator[tuple[str, bytes]]:
    """Return all lines except an incomplete last one, which is being written or was left by a crash."""
    for file in files:
        for place, line in read_lines(file):
            if file is files[-1] and not line.endswith(b"\n"):
                reader.incomplete = (
                    f"{place}: an incomplete record, which is being written or was left by a crash"
                )
                return
            yield place, line


def _anchor_breaks(
    path: Path, head: Anchor | None, heads: Sequence[Anchor], unmet: Sequence[Anchor]
) -> Iterator[ChainBreak]:
    name = companion_file(path, "head").name
    if head is None:
        yield ChainBreak(
            name,
            "the anchor is missing or damaged, so missing records at the end cannot be detected",
        )
    elif head in unmet:
        yield ChainBreak(
            name,
            f"record {head.seq} does not exist as it was written: the end is missing or was replaced",
        )
    for one in heads:
        if one in unmet and one != head:
            yield ChainBreak(str(one), "no record has this number and hash")
