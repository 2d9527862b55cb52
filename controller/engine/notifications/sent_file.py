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


def read_sent(path: Path) -> dict[str, Records]:
    """Return the records by receiver. Raises OSError, and ValueError if the file is damaged."""
    try:
        return parse_sent(path.read_bytes())
    except FileNotFoundError:
        return {}


def parse_sent(content: bytes) -> dict[str, Records]:
    """Return the records by receiver. Raises ValueError if they are damaged."""
    try:
        return {
            name: {(one.key, one.kind): one for one in map(_record, entries)}
            for name, entries in json.loads(content)["receivers"].items()
        }
    except (KeyError, TypeError, AttributeError) as error:
        raise ValueError("it has another format") from error


def format_sent(sent: Mapping[str, Records]) -> str:
    """Return the records of some receivers as JSON."""
    receivers = {name: list(map(_entry, records.values())) for name, records in sent.items()}
    return json.dumps({"formatVersion": "1.0", "receivers": receivers})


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
