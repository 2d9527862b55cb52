"""The file with the alerts that each receiver has accepted. Without it, they are sent once more."""

from __future__ import annotations

import json
from datetime import datetime
from typing import TYPE_CHECKING

from controller.core.status.alerts import Kind
from controller.core.status.notifications import Sent
from providers.private_files import Sync, replace_file

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from controller.core.status.notifications import Records

_FIRST_KINDS = frozenset({Kind.APPROVAL_NEEDED, Kind.ROLLED_BACK, Kind.STALLED, Kind.RETIRING})
"""Version 0.2 takes ``receivers`` for damaged if it has other kinds, so these are in ``outcomes``."""


def read_sent(path: Path) -> dict[str, Records]:
    """Return the records by receiver. Raises OSError, and ValueError if the file is damaged."""
    try:
        return parse_sent(path.read_bytes())
    except FileNotFoundError:
        return {}


def parse_sent(content: bytes) -> dict[str, Records]:
    """Return the records by receiver. Raises ValueError if they are damaged."""
    try:
        document = json.loads(content)
        sent: dict[str, Records] = {}
        for name, entries in document["receivers"].items():
            records = map(_record, [*entries, *document.get("outcomes", {}).get(name, ())])
            sent[name] = {(one.key, one.kind): one for one in records}
    except (KeyError, TypeError, AttributeError) as error:
        raise ValueError("it has another format") from error
    return sent


def format_sent(sent: Mapping[str, Records]) -> str:
    """Return the records of some receivers as JSON."""
    receivers: dict[str, list[object]] = {name: [] for name in sent}
    outcomes: dict[str, list[object]] = {name: [] for name in sent}
    for name, records in sent.items():
        for one in records.values():
            (receivers if one.kind in _FIRST_KINDS else outcomes)[name].append(_entry(one))
    return json.dumps({"formatVersion": "1.0", "receivers": receivers, "outcomes": outcomes})


def write_sent(path: Path, sent: Mapping[str, Records]) -> None:
    """Replace the file in one step. Raises OSError."""
    temporary = path.with_name(f"{path.name}.new")
    replace_file(path, format_sent(sent).encode(), temporary=temporary, sync=Sync.CONTENT)


def _entry(one: Sent) -> dict[str, object]:
    return {
        "scaleSetId": one.key,
        "event": one.kind.value,
        "fleet": one.fleet,
        "causes": one.causes,
        "firstSentAt": one.first_at.isoformat(),
        "lastSentAt": one.last_at.isoformat(),
    }


def _record(entry: Mapping[str, str]) -> Sent:
    first, last = (datetime.fromisoformat(entry[one]) for one in ("firstSentAt", "lastSentAt"))
    if first.tzinfo is None or last.tzinfo is None:
        raise ValueError("a time has no time zone")
    key, fleet = str(entry["scaleSetId"]), str(entry["fleet"])
    return Sent(key, Kind(entry["event"]), fleet, tuple(map(str, entry["causes"])), first, last)
