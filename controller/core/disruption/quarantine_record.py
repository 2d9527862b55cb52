"""The VMs in quarantine, in a tag of the scale set: ``41?1b2c3 57@1b4d0f``.

Each entry has a serial number and the time at which the VM is deleted. With ``?`` it is still being drained and counts as a
member. ``f`` is a VM that ``repair.keepFailed`` has kept.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model import roles, tag_values
from controller.core.model.tags import QUARANTINE, QUARANTINE_ENTRY

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.model.observed import Observed

MAX_VMS = 15
"""As many as always fit into one tag."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One VM. ``key`` is its serial number."""

    key: str
    until: datetime
    is_draining: bool = False
    has_failed: bool = False

    @property
    def text(self) -> str:
        """The entry in ``evenkeel-quarantine``."""
        sign = "?" if self.is_draining else "@"
        return f"{self.key}{sign}{tag_values.format_time(self.until)}{'f' * self.has_failed}"


def parse_entries(value: str) -> dict[str, Entry]:
    """Parse ``evenkeel-quarantine``, by serial number. Invalid entries are left out."""
    return {
        one[1]: Entry(one[1], until, one[2] == "?", bool(one[4]))
        for one in map(QUARANTINE_ENTRY.fullmatch, value.split())
        if one and (until := tag_values.parse_time(one[3]))
    }


def read_entries(observed: Observed, written: Mapping[str, str] | None = None) -> dict[str, Entry]:
    """Return the entries in force, by serial number. ``written`` are the records of a plan."""
    return parse_entries(roles.read_list(observed, QUARANTINE, written))


def format_entries(entries: Iterable[Entry]) -> str:
    """Return the entries as in ``evenkeel-quarantine``; empty without any."""
    return " ".join(entry.text for entry in entries)


def tag_value(observed: Observed, entries: Iterable[Entry]) -> str:
    """Return the value of ``evenkeel-quarantine`` with which exactly these entries are in force."""
    return roles.list_value(observed, QUARANTINE, format_entries(entries))


def lost_requests(observed: Observed) -> list[str]:
    """Return the serial numbers of the VMs that are to be drained for a quarantine which only their own tags record."""
    stored = parse_entries(tag_values.read(observed, QUARANTINE))
    entries = read_entries(observed).values()
    return [entry.key for entry in entries if entry.is_draining and entry.key not in stored]
