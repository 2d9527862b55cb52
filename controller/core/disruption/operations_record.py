"""How far each of ``spec.operations`` is, as recorded in a tag of the scale set: ``5d41aa:17/42,3,9``.

Each entry has a digest of the id, the highest serial number that has had the operation, the last one that it includes, and lower
numbers that were passed over and still need it. A digest alone means complete. An entry changes in the same write that records
the request for a VM, so that no VM gets the operation twice, and none is left out.

Each VM also has the digests of the operations that it still needs in its tag ``evenkeel-needs``. These count if the scale set has lost its
tags, or has no room for all numbers: the number 0 then stands for the VMs with that tag.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass, replace
from itertools import starmap
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.serials import serial_of
from controller.core.model.tags import NEEDS, OPERATIONS, VALUE_LIMIT

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from controller.core.model.observed import Member, Observed
    from controller.spec.values import FleetOperation

_ENTRY = re.compile(r"([0-9a-f]{6})(?::(\d{1,8})/(\d{1,8})((?:,\d{1,8})*))?")
_PARTS = 2
_TAGGED = 0


@dataclass(frozen=True, slots=True)
class Reach:
    """The serial numbers in ``passed``, and those above ``highest`` up to ``last``, still need the operation.

    ``follows_tags``: ``passed`` is not stored in full, and includes the VMs whose own tag names the operation.
    """

    highest: int = 0
    last: int = 0
    passed: frozenset[int] = frozenset()
    follows_tags: bool = False

    @property
    def is_complete(self) -> bool:
        """Whether no VM needs it."""
        return self.highest >= self.last and not self.passed

    def is_needed(self, serial: int) -> bool:
        """Whether the VM with a number still needs it."""
        return self.highest < serial <= self.last or serial in self.passed

    def after(self, done: Collection[int], remaining: Collection[int]) -> Reach:
        """Return the entry after the request for some VMs. ``remaining`` are the numbers of all that needed it."""
        highest = max((self.highest, *done))
        passed = frozenset(one for one in remaining if one <= highest and one not in done)
        return replace(self, highest=highest, passed=passed)

    def again(self, serial: int) -> Reach:
        """Return the entry with a VM whose request was not carried out."""
        return replace(self, passed=self.passed | {serial})


def key_of_operation(operation: FleetOperation) -> str:
    """Identify an operation in ``evenkeel-operation``."""
    return hashlib.sha256(operation.id.encode()).hexdigest()[:6]


def needs_of(member: Member) -> list[str]:
    """Return the keys of the operations in the tag of a VM."""
    return member.instance.tags.get(NEEDS, "").split()


def from_tags(observed: Observed, key: str) -> Reach:
    """Return how far an operation is, by the tags of the VMs alone."""
    tagged = (vm for vm in observed.managed if key in needs_of(vm) and not vm.adopted)
    serials = frozenset(serial for member in tagged if (serial := serial_of(member.name)))
    last = max(serials, default=0)
    return Reach(last, last, serials, follows_tags=True)


def read_operations(observed: Observed) -> dict[str, Reach]:
    """Read ``evenkeel-operation``, and the tags of the VMs as far as it refers to them or is lost."""
    entries = parse_operations(tag_values.read(observed, OPERATIONS))
    if observed.serials is None:
        keys = sorted({key for vm in observed.managed for key in needs_of(vm)} - entries.keys())
        entries |= {key: from_tags(observed, key) for key in keys if _ENTRY.fullmatch(key)}
    for key, reach in entries.items():
        if _TAGGED in reach.passed:
            passed = (reach.passed - {_TAGGED}) | from_tags(observed, key).passed
            entries[key] = replace(reach, passed=passed, follows_tags=True)
    return entries


def tag_value(observed: Observed, entries: Mapping[str, Reach]) -> str:
    """Return the value of ``evenkeel-operation``. If it is long, it leaves the VMs that were passed over to their own tags."""
    is_long = len(" ".join(starmap(_text, entries.items()))) > VALUE_LIMIT
    stored = dict(entries)
    for key, reach in entries.items():
        may_refer = reach.passed and (is_long or reach.follows_tags)
        if may_refer and (tagged := reach.passed & from_tags(observed, key).passed):
            stored[key] = replace(reach, passed=(reach.passed - tagged) | {_TAGGED})
    return format_operations(stored)


def parse_operations(value: str) -> dict[str, Reach]:
    """Parse ``evenkeel-operation``. Invalid entries are left out."""
    entries = filter(None, map(_ENTRY.fullmatch, value.split()))
    return {
        entry[1]: Reach(
            int(entry[2] or 0),
            int(entry[3] or 0),
            frozenset(map(int, (entry[4] or "").split(",")[1:])),
        )
        for entry in entries
    }


def format_operations(entries: Mapping[str, Reach]) -> str:
    """Return the value of ``evenkeel-operation``, without the last entries if it has no room for them."""
    texts = starmap(_text, entries.items())
    return " ".join(tag_values.split(" ".join(texts))[:_PARTS])


def _text(key: str, reach: Reach) -> str:
    if reach.is_complete:
        return key
    return ",".join((f"{key}:{reach.highest}/{reach.last}", *map(str, sorted(reach.passed))))
