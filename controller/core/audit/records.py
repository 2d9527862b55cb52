"""Records of the audit trail as values. Keys that a record lacks, as in trails of earlier versions, are empty."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any

OBSERVATION = "observation"
"""The kind of records about what was observed: deleted VMs, failures and drift."""

SPEC_EDITS = ("editSpec", "applySpec")
"""The calls of commands that write a spec file. Their records have the digest of the new spec."""

ACCEPTED, REFUSED = "accepted", "refused"

MAX_LAG = timedelta(hours=1)
"""A VM that is listed this long after its deletion, and is not being deleted, exists."""


@dataclass(frozen=True, slots=True)
class Entry:
    """An intent with its result, or an observation. ``result`` is empty if none was recorded."""

    seq: int
    body: Mapping[str, Any]
    result: Mapping[str, Any] = field(default_factory=dict)

    @property
    def at(self) -> datetime | None:
        """When it was recorded."""
        return time_in(self.body, "at")

    @property
    def outcome(self) -> str:
        """``accepted``, ``refused`` or ``unknown``; empty without a result."""
        return text_in(self.result, "outcome")

    @property
    def correlation_id(self) -> str:
        """The id under which Azure's activity log has the request."""
        return text_in(self.result, "correlationId") or self.text("correlationId")

    @property
    def is_simulated(self) -> bool:
        """Whether it is about a simulated region."""
        return self.body.get("simulated") is True

    def text(self, key: str) -> str:
        """The value of a key as text."""
        return text_in(self.body, key)

    def part(self, key: str) -> Mapping[str, Any]:
        """The object under a key."""
        found = self.body.get(key)
        return found if isinstance(found, Mapping) else {}

    def rows(self, key: str) -> list[Mapping[str, Any]]:
        """The objects in the list under a key."""
        found = self.body.get(key)
        return [one for one in found if isinstance(one, Mapping)] if isinstance(found, list) else []

    def row(self, key: str, target: str) -> Mapping[str, Any]:
        """The object about one VM in the list under a key. The case of the name does not matter."""
        found = (one for one in self.rows(key) if text_in(one, "target").lower() == target.lower())
        return next(found, {})

    def is_call(self, call: str, target: str) -> bool:
        """Whether it is the intent of this call for this VM."""
        return self.text("call") == call and bool(self.row("because", target))


@dataclass(frozen=True, slots=True)
class Excerpt:
    """The records of a trail that mention some VMs, the oldest first. ``gaps`` say what could not be read."""

    entries: tuple[Entry, ...] = ()
    gaps: tuple[str, ...] = ()


def text_in(part: Mapping[str, Any], key: str) -> str:
    """Return a value as text; empty if it is missing."""
    found = part.get(key)
    return "" if found is None else str(found)


def time_in(part: Mapping[str, Any], key: str) -> datetime | None:
    """Return a time; None if it is missing or invalid."""
    try:
        found = datetime.fromisoformat(text_in(part, key))
    except ValueError:
        return None
    return found if found.tzinfo else None
