"""A chain of records: each contains the SHA-256 of the previous one, so that no record can be changed alone.

A record is one line of canonical JSON (sorted keys, no spaces, UTF-8). It has the keys ``seq``,
``prev`` and ``hash`` besides its own. ``hash`` covers everything else in the record. Other JSON
text with the same content is not a valid record.

The chain shows any changed, removed, added or moved record. It does not show missing records at its
end; for that, keep an ``Anchor`` in another place.
"""

from __future__ import annotations

import hashlib
import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from providers.base import Json

START_HASH = "0" * 64
"""The ``prev`` of the first record."""

CHAIN_KEYS = frozenset({"seq", "prev", "hash"})

MAX_SEQ = 2**53 - 1
"""No trail gets this long, and every JSON reader can still represent the number exactly."""

_ENCODER = json.JSONEncoder(
    sort_keys=True, separators=(",", ":"), ensure_ascii=False, allow_nan=False
)


@dataclass(frozen=True, slots=True)
class Anchor:
    """A position in a chain: the number and the hash of a record."""

    seq: int
    hash: str

    def __str__(self) -> str:
        """The printed form, ``41:9f86…``, which the command line accepts as well."""
        return f"{self.seq}:{self.hash}"


CHAIN_START = Anchor(0, START_HASH)
"""The position before the first record."""


@dataclass(frozen=True, slots=True)
class Record:
    """A valid record. ``line`` includes the line break."""

    seq: int
    prev: str
    hash: str
    body: Mapping[str, Any]
    line: bytes

    @property
    def anchor(self) -> Anchor:
        """Its position."""
        return Anchor(self.seq, self.hash)

    @property
    def kind(self) -> str:
        """Its kind, such as ``intent``."""
        return str(self.body.get("kind", ""))


@dataclass(frozen=True, slots=True)
class ChainBreak:
    """A problem in a chain. ``place`` names the line."""

    place: str
    sentence: str


@dataclass(frozen=True, slots=True)
class ChainCheck:
    """The result of checking a chain. ``breaks`` are in the order of the lines; ``first`` is None without records.

    ``missing_anchors`` are the expected anchors that no record matches.
    """

    first: Record | None = None
    last: Anchor = CHAIN_START
    records: int = 0
    breaks: tuple[ChainBreak, ...] = ()
    missing_anchors: tuple[Anchor, ...] = ()


def next_record(body: Mapping[str, Json], after: Anchor) -> Record:
    """Return the record that follows ``after``. Raises ValueError if the body uses a key of the chain."""
    if CHAIN_KEYS & set(body):
        raise ValueError(f"reserved keys: {sorted(CHAIN_KEYS & set(body))}")
    record = {**body, "seq": after.seq + 1, "prev": after.hash}
    digest = hashlib.sha256(_canonical(record)).hexdigest()
    line = _canonical({**record, "hash": digest}) + b"\n"
    return Record(after.seq + 1, after.hash, digest, dict(body), line)


def read_record(line: bytes) -> Record | str:
    """Read one line, including its line break. Return a sentence if it is not a valid record."""
    if not line.endswith(b"\n"):
        return "the line is incomplete"
    try:
        record = json.loads(line)
    except ValueError, RecursionError:
        return "the line is not JSON"
    if not isinstance(record, dict) or not _has_chain_keys(record):
        return "the line is not a record: it has no number or hashes"
    if not _is_canonical(record, line):
        return "the line was rewritten: it is not canonical JSON"
    # The hash covers ``prev``, which links the record to the previous one.
    covered = {key: value for key, value in record.items() if key != "hash"}
    if hashlib.sha256(_canonical(covered)).hexdigest() != record["hash"]:
        return f"record {record['seq']} was modified: its hash does not match"
    body = {key: value for key, value in record.items() if key not in CHAIN_KEYS}
    return Record(record["seq"], record["prev"], record["hash"], body, line)


def chain_error(record: Record, after: Anchor) -> str:
    """Return why a record does not follow ``after``; empty if it does."""
    expected = after.seq + 1
    if record.seq > expected:
        missing = (
            f"record {expected} is"
            if record.seq == expected + 1
            else _range_of(expected, record.seq - 1)
        )
        return f"{missing} missing before record {record.seq}"
    if record.seq < expected:
        return f"record {record.seq} is in the place of record {expected}"
    if record.prev != after.hash:
        return f"record {record.seq} does not follow record {after.seq}"
    return ""


def check_chain(
    lines: Iterable[tuple[str, bytes]],
    after: Anchor | None = CHAIN_START,
    *,
    anchors: Sequence[Anchor] = (),
    see: Callable[[str, Record], None] | None = None,
) -> ChainCheck:
    """Check a chain of lines, each with its place, and return all breaks.

    With ``after`` None the chain may start with any record, because older ones were archived. After
    a break the check continues with the next valid record, so one modification gives one break.
    ``anchors`` were noted elsewhere and must match a record. ``see`` is called with each valid
    record and its place.
    """
    breaks: list[ChainBreak] = []
    last, first, count = after, None, 0
    missing_anchors = [one for one in anchors if one not in {CHAIN_START, after}]
    for place, line in lines:
        found = read_record(line)
        if isinstance(found, str):
            breaks.append(ChainBreak(place, found))
            # The damaged record counts, but its hash is unknown.
            last = Anchor(last.seq + 1, "") if last else None
            continue
        problem = "" if last is None or _follows_damaged(found, last) else chain_error(found, last)
        if problem:
            breaks.append(ChainBreak(place, problem))
        first = first or found
        last, count = found.anchor, count + 1
        if see is not None:
            see(place, found)
        missing_anchors = [one for one in missing_anchors if one != last]
    return ChainCheck(first, last or CHAIN_START, count, tuple(breaks), tuple(missing_anchors))


def _follows_damaged(record: Record, last: Anchor) -> bool:
    return not last.hash and record.seq == last.seq + 1


def _has_chain_keys(record: dict[str, Any]) -> bool:
    seq, prev, digest = record.get("seq"), record.get("prev"), record.get("hash")
    is_number = type(seq) is int and 1 <= seq <= MAX_SEQ
    return is_number and isinstance(prev, str) and isinstance(digest, str)


def _is_canonical(record: dict[str, Any], line: bytes) -> bool:
    """Whether a line has the form that this module writes. Python's JSON reader also accepts other text, such as NaN."""
    try:
        return _canonical(record) + b"\n" == line
    except ValueError, RecursionError:
        return False


def _range_of(first: int, last: int) -> str:
    return f"records {first} to {last} are"


def _canonical(value: object) -> bytes:
    return _ENCODER.encode(value).encode()
