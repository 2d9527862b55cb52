"""The records about VMs that daemons with the same leases share, so that each can say why another has deleted one."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from controller.core.audit.deletions import find_deletion
from controller.core.audit.records import SPEC_EDITS

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.audit.records import Entry, Excerpt

RETENTION = timedelta(days=90)
"""How long the records of a VM are kept after its last one: as long as Azure keeps its activity log."""

MAX_VMS = 1000
"""Of a fleet, only the records of the latest VMs are kept. No fleet has more at one time."""

_LONG_AGO = datetime.min.replace(tzinfo=UTC)


def records_to_share(excerpt: Excerpt, scale_set: str, name: str) -> list[Entry]:
    """Return the records of an excerpt about one VM, without the edits of specs that have not led to its deletion."""
    deletion = find_deletion(excerpt, scale_set, name)
    edit = deletion.edited if deletion else None
    return [
        one
        for one in excerpt.entries
        if one.text("scaleSet") == scale_set and (one.text("call") not in SPEC_EDITS or one is edit)
    ]


def merged(own: Sequence[Entry], shared: Sequence[Entry]) -> tuple[Entry, ...]:
    """Return the records of a trail with those of other trails, the oldest first."""
    known = set(map(_identity, own))
    others = [one for one in shared if _identity(one) not in known]
    return tuple(sorted((*others, *own), key=_time) if others else own)


def retained(records: Mapping[str, Sequence[Entry]], now: datetime) -> dict[str, Sequence[Entry]]:
    """Return the records that are still kept, by VM."""
    latest = {name: max(map(_time, entries)) for name, entries in records.items() if entries}
    names = sorted(
        (name for name in latest if now - latest[name] <= RETENTION), key=latest.__getitem__
    )
    return {name: records[name] for name in names[-MAX_VMS:]}


def _identity(entry: Entry) -> tuple[int, str, str]:
    """Each trail numbers its records from 1."""
    return entry.seq, entry.text("at"), entry.text("actor")


def _time(entry: Entry) -> datetime:
    return entry.at or _LONG_AGO
