"""The VMs in quarantine, in a tag of the scale set: ``41?1b2c3 57@1b4d0f``.

Each entry has a serial number and the time at which the VM is deleted. With ``?`` it is still being drained and counts as a
member. ``f`` is a VM that ``repair.keepFailed`` has kept.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.tags import QUARANTINE

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from controller.core.model.observed import Observed

MAX_VMS = 15
"""As many as always fit into one tag."""

_ENTRY = re.compile(rf"([1-9][0-9]{{0,7}})([?@])({tag_values.TIME})(f?)")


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
        for one in map(_ENTRY.fullmatch, value.split())
        if one and (until := tag_values.parse_time(one[3]))
    }


def read_entries(observed: Observed) -> dict[str, Entry]:
    """Return the entries on the scale set, by serial number."""
    return parse_entries(tag_values.read(observed, QUARANTINE))


def format_entries(entries: Iterable[Entry]) -> str:
    """Return the value of ``evenkeel-quarantine``; empty without entries."""
    return " ".join(one.text for one in entries)
