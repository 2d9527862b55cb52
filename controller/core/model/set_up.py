"""Which VMs have had all extensions of their template once, so that one that a person removes is not installed again.

The tag ``evenkeel-set-up`` of the scale set has a value such as ``12;3 7-9 @hu2x1``: VMs with serial numbers below 12 are set up,
except 3, 7, 8 and 9. The time is when Azure created the newest VM. It tells later VMs of the same names apart if older tags come
back. Such VMs, and all in sets of version 0.1, which have no such tag, count as set up after an hour, unless an extension has failed.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model import tag_values, tags
from controller.core.model.availability import has_failed_extension
from controller.core.model.serials import format_ranges, parse_ranges, serial_of
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Collection
    from datetime import datetime

    from providers.base import Instance

MAX_SETUP_TIME = timedelta(hours=1)
"""How long version 0.1 took at most to install all extensions of a new VM, if it ran all the time."""
_NEWEST = re.compile(f"@({tag_values.TIME})$")


@dataclass(frozen=True, slots=True)
class SetUpSerials:
    """The VMs with serial numbers below ``below`` are set up, except those in ``pending``. None was created after ``newest``."""

    below: int
    pending: frozenset[int]
    newest: datetime | None = None

    def lists(self, serial: int) -> bool:
        """Whether the record says that the VM with this serial number is set up."""
        return serial < self.below and serial not in self.pending

    def mistakes(self, instance: Instance) -> bool:
        """Whether it lists an earlier VM of this name. A VM that was rebuilt from its disk shows no image, and is taken for the same."""
        serial, created_at = serial_of(instance.name), instance.created_at
        if not (serial and created_at and self.newest and created_at > self.newest):
            return False
        storage = mapping_in(instance.document or {}, "storageProfile")
        return self.lists(serial) and bool(storage.get("imageReference"))


def parse_set_up(value: str | None) -> SetUpSerials | None:
    """Parse the value of ``evenkeel-set-up``. Return None if it is missing or invalid."""
    below, _, pending = (value or "").partition(";")
    if not below.isdecimal():
        return None
    time = _NEWEST.search(pending)
    newest = tag_values.parse_time(time[1]) if time else None
    return SetUpSerials(int(below), parse_ranges(pending), newest)


def format_set_up(below: int, pending: Collection[int], newest: datetime | None = None) -> str:
    """Format the value of ``evenkeel-set-up``. If not all pending numbers fit into it, ``below`` is lowered to the first that does not."""
    time = f" @{tag_values.format_start(newest)}" if newest else ""
    ranges = format_ranges(pending, tags.VALUE_LIMIT - len(f"{below};{time}"))
    below = min({*pending} - parse_ranges(ranges), default=below)
    text = f"{ranges}{time}".lstrip()
    return f"{below};{text}" if text else f"{below}"


def is_set_up(instance: Instance, known: SetUpSerials | None, now: datetime) -> bool:
    """Whether a VM has had all extensions of its template."""
    if known is None or (serial := serial_of(instance.name)) is None or known.mistakes(instance):
        is_old = instance.created_at is None or now - instance.created_at > MAX_SETUP_TIME
        return is_old and not has_failed_extension(instance)
    return known.lists(serial)


def is_being_set_up(instance: Instance, known: SetUpSerials | None, now: datetime) -> bool:
    """Whether the tag says that a VM lacks extensions, and it is too young to have been in use without them."""
    is_young = instance.created_at is not None and now - instance.created_at <= MAX_SETUP_TIME
    return known is not None and is_young and not is_set_up(instance, known, now)
