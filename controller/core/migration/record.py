"""The tag ``evenkeel-migration`` of the fleet's scale set: what a migration began with, and which old VMs it works on.

An example: ``3fa9c1d2/6/0/5/p+4 9d1e07aa@hv0k2 !51c0b7e4``. The first entry has the digest of the old set's id, its VMs and those of
the fleet at the beginning, the old VMs that are on, and after ``+`` the new VMs that replace them all. VMs are named by digests,
which keeps the value short. Until a migration can begin, a last entry such as ``=3`` has the number of VMs that the fleet keeps.

A VM has one entry, with the start of its drain. With hooks, another one before it has the time in their ``id``.

``evenkeel-migration-accepted`` is a tag of its own, because version 0.2.0 discards a record with an entry that it does not know.
``3fa9c1d2/6/4/5`` says that six VMs of that old set may give way to four, and that five of them have yet to.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.tags import MIGRATION, MIGRATION_ACCEPTED

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.spec.values import Migration

MAX_MARKS = 20
MAX_LEFT_OFF = 50
_ROOM = 900
"""The characters that entries can have in the four parts of a tag. A VM that is left off takes 10, a marked one up to 30."""

_NUMBER = "([0-9]{1,4})"
_HEAD = re.compile(
    rf"([0-9a-f]{{8}})/{_NUMBER}/{_NUMBER}/{_NUMBER}/(p?)([du]?)(?:@({tag_values.TIME}))?(?:\+{_NUMBER})?"
)
_ACCEPTED = re.compile(rf"([0-9a-f]{{8}})/{_NUMBER}/{_NUMBER}/{_NUMBER}")
_KEPT = re.compile(rf"={_NUMBER}")
_ENTRY = re.compile(rf"(!?)([0-9a-f]{{8}})(?:@({tag_values.TIME}))?")


@dataclass(frozen=True, slots=True)
class Accepted:
    """That ``old`` VMs give way to ``new`` ones needs no approval any more: it has got one, or needed none when it began.

    The migration has yet to switch ``on`` of them off. Any further ones that are on were added, or started after that.
    """

    old: int
    new: int
    on: int


@dataclass(frozen=True, slots=True)
class Record:
    """The state of one migration.

    Attributes:
        source: Digest of the id of the old set.
        old: Old VMs that were on at the beginning.
        new: VMs that the fleet had then.
        on: Old VMs that were on at the last observation.
        worth: New VMs that take the place of all old ones. None: not recorded.
            Raising ``replicas`` later changes it only while it is 0 or awaits an approval.
        is_probed: Whether old VMs have reported their health.
        is_done: Whether all old VMs were off. The old set is then read only for ``migration: Back``.
        is_undone: Whether ``migration: Back`` has reached its end. The old VMs are then left to their owner.
        last_begun: When an old VM was last started, or the work on one began that ``update.perHour`` limits.
        marks: The old VMs that are being taken out of service or put back, with the start of their drain.
        ids: The time in the ``id`` of the hook calls of each drain. It is recorded before the first call, the start after it.
        left_off: Old VMs that were off at the beginning, and are never started.
        accepted: None until the migration begins or is approved, and again once it is complete or goes back.
    """

    source: str
    old: int
    new: int
    on: int
    worth: int | None = None
    is_probed: bool = False
    is_done: bool = False
    is_undone: bool = False
    last_begun: datetime | None = None
    marks: Mapping[str, datetime | None] = field(default_factory=dict)
    ids: Mapping[str, datetime | None] = field(default_factory=dict)
    left_off: frozenset[str] = frozenset()
    accepted: Accepted | None = None

    def count_for_approval(self, vms: int) -> int:
        """Return as how many VMs of the fleet this many old ones count. Accepted ones count as those that they give way to."""
        if self.accepted is None:
            return vms
        added = max(0, self.on - self.accepted.on)
        covered = min(vms - added, self.accepted.old)
        return covered * self.accepted.new // max(1, self.accepted.old) + added


def most_marks(record: Record | None) -> int:
    """Return how many old VMs can be marked at a time."""
    left_off = len(record.left_off) if record else 0
    return min(MAX_MARKS, (_ROOM - 10 * left_off) // 30)


def key_of(name: str) -> str:
    """Return the digest of a VM's name or of an ARM id."""
    return hashlib.sha256(name.lower().encode()).hexdigest()[:8]


def read_record(observed: Observed, migration: Migration | None = None) -> Record | None:
    """Return the record; None if there is none, or it is invalid or that of another old set than ``migration``."""
    head, *rest = with_kept(observed, 0).split() or [""]
    found, entries = _HEAD.fullmatch(head), [_ENTRY.fullmatch(one) for one in rest]
    if not (found and all(entries)) or (migration and found[1] != key_of(migration.source)):
        return None
    marks = [(one[2], tag_values.parse_time(one[3])) for one in entries if one and not one[1]]
    return Record(
        source=found[1],
        old=int(found[2]),
        new=int(found[3]),
        on=int(found[4]),
        worth=int(found[8]) if found[8] else None,
        is_probed=bool(found[5]),
        is_done=found[6] == "d",
        is_undone=found[6] == "u",
        last_begun=tag_values.parse_time(found[7]),
        marks=dict(marks),
        ids=dict(reversed(marks)),
        left_off=frozenset(one[2] for one in entries if one and one[1]),
        accepted=_read_accepted(observed, found[1]),
    )


def _read_accepted(observed: Observed, source: str) -> Accepted | None:
    found = _ACCEPTED.fullmatch(tag_values.read(observed, MIGRATION_ACCEPTED))
    return (
        Accepted(int(found[2]), int(found[3]), int(found[4]))
        if found and found[1] == source
        else None
    )


def tags_of(record: Record) -> dict[str, str]:
    """Return the values of both tags. An empty one is removed."""
    accepted = record.accepted
    numbers = f"{record.source}/{accepted.old}/{accepted.new}/{accepted.on}" if accepted else ""
    return {MIGRATION: format_record(record), MIGRATION_ACCEPTED: numbers}


def format_record(record: Record) -> str:
    """Return the value of ``evenkeel-migration``."""
    flags = "p" * record.is_probed + ("u" if record.is_undone else "d" * record.is_done)
    head = f"{record.source}/{record.old}/{record.new}/{record.on}/{flags}{_at(record.last_begun)}"
    head += "" if record.worth is None else f"+{record.worth}"
    marks = dict.fromkeys(
        f"{key}{_at(moment)}"
        for key, since in sorted(record.marks.items())
        for moment in (record.ids.get(key) or since, since)
    )
    return " ".join((head, *marks, *(f"!{key}" for key in sorted(record.left_off))))


def read_kept(observed: Observed) -> int:
    """Return how many VMs the fleet has had while its migration could not begin."""
    entries = map(_KEPT.fullmatch, tag_values.read(observed, MIGRATION).split())
    return next((int(one[1]) for one in entries if one), 0)


def with_kept(observed: Observed, count: int) -> str:
    """Return the value of ``evenkeel-migration`` with this number.

    The record of another old set stays, because the new id may be a typo.
    """
    others = (
        one for one in tag_values.read(observed, MIGRATION).split() if not _KEPT.fullmatch(one)
    )
    return " ".join((*others, *[f"={count}"] * (count > 0)))


def _at(moment: datetime | None) -> str:
    return f"@{tag_values.format_time(moment)}" if moment else ""
