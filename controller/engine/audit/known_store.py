"""Stores what was last observed of each fleet in ``FILE.vms``, a directory beside the audit trail.

If a file is lost or damaged, only the VMs that were deleted since its last update are not noticed.
"""

from __future__ import annotations

import hashlib
import json
from dataclasses import fields, replace
from datetime import datetime
from typing import TYPE_CHECKING, Any

from controller.core.audit.known_vms import KnownFleet, KnownVm, shared
from controller.core.model.availability import Phase
from controller.core.model.events import Event, EventReason
from controller.engine.audit.trail_files import companion_file
from controller.formats.redact import redact_text
from controller.formats.text import time_text
from providers.private_files import Sync, make_private_directory, replace_file

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

FORMAT_VERSION = 1
_FIELDS = tuple(one.name for one in fields(KnownVm))


class KnownStore:
    """The files of one trail. A simulated region has its own, because real VMs do not exist in it."""

    def __init__(self, trail: Path, *, simulated: bool) -> None:
        self._directory = companion_file(trail, "vms")
        self._prefix = "simulated-" if simulated else ""

    def version(self, key: str) -> object:
        """Return a value that changes when the file of a scale set is written."""
        try:
            stats = self._path(key).stat()
        except OSError:
            return None
        return stats.st_ino, stats.st_mtime_ns, stats.st_size

    def read(self, key: str) -> KnownFleet:
        """Return what is known of a scale set; nothing if its file cannot be read."""
        try:
            return from_bytes(self._path(key).read_bytes())
        except OSError:
            return KnownFleet()

    def write(self, key: str, known: KnownFleet) -> None:
        """Replace the file of a scale set in one step. Raises ``OSError``."""
        make_private_directory(self._directory, ignored_by_git=False)
        path = self._path(key)
        replace_file(
            path, to_bytes(key, known), temporary=path.with_suffix(".new"), sync=Sync.NOTHING
        )

    def _path(self, key: str) -> Path:
        digest = hashlib.sha256(key.encode(errors="replace")).hexdigest()[:16]
        return self._directory / f"{self._prefix}{digest}.json"


def to_bytes(key: str, known: KnownFleet) -> bytes:
    """Return the stored form."""
    return json.dumps({"scaleSet": key, **_document(known)}, default=time_text).encode()


def from_bytes(content: bytes) -> KnownFleet:
    """Read the stored form; nothing is known if it is damaged."""
    try:
        return _fleet(json.loads(content))
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return KnownFleet()


def _document(known: KnownFleet) -> dict[str, Any]:
    def entries(vms: Mapping[str, KnownVm]) -> dict[str, Any]:
        return {
            name: {key: getattr(one, key) for key in _FIELDS if getattr(one, key)}
            for name, one in vms.items()
        }

    return {
        "formatVersion": FORMAT_VERSION,
        "seenAt": known.seen_at,
        "vms": entries(known.vms),
        "vacancies": entries(known.vacancies),
        "deletions": [
            [one.subject, one.reason, redact_text(one.message), one.warning, one.at]
            for one in known.deletions
        ],
        "drift": dict(known.drift),
        "spec": [known.spec, known.spec_after, known.edits_after],
    }


def _fleet(document: Mapping[str, Any]) -> KnownFleet:
    if document["formatVersion"] != FORMAT_VERSION:
        return KnownFleet()
    spec, spec_after, edits_after = document.get("spec", ("", 0, 0))
    return KnownFleet(
        spec=str(spec),
        spec_after=int(spec_after),
        edits_after=int(edits_after),
        seen_at=_time(document["seenAt"]),
        vms={name: shared(_vm(one)) for name, one in document["vms"].items()},
        vacancies={name: shared(_vm(one)) for name, one in document["vacancies"].items()},
        deletions=tuple(
            Event("", str(name), EventReason(reason), str(message), bool(warning), _time(at))
            for name, reason, message, warning, at in document["deletions"]
        ),
        drift={path: int(count) for path, count in document["drift"].items()},
    )


def _vm(entry: Mapping[str, Any]) -> KnownVm:
    found = KnownVm(**{key: entry[key] for key in _FIELDS if key in entry})
    requested_at = _time(entry["requested_at"]) if "requested_at" in entry else None
    return replace(
        found, phase=Phase(entry["phase"]), since=_time(entry["since"]), requested_at=requested_at
    )


def _time(text: str) -> datetime:
    found = datetime.fromisoformat(text)
    if found.tzinfo is None:
        raise ValueError(text)
    return found
