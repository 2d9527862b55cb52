"""How far each of ``spec.operations`` is, as recorded in a tag of the scale set: ``5d41aa:17/42,3,9``.

Each entry has a digest of the id, the highest serial number that has had the operation, the last one that it includes, and lower
numbers that were passed over and still need it. A digest alone means complete. An entry changes in the same write that records
the request for a VM, so that no VM gets the operation twice, and none is left out.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.tags import OPERATIONS

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from controller.core.model.observed import Observed
    from controller.spec.values import FleetOperation

_ENTRY = re.compile(r"([0-9a-f]{6})(?::(\d{1,8})/(\d{1,8})((?:,\d{1,8})*))?")
_PARTS = 2


@dataclass(frozen=True, slots=True)
class Reach:
    """The serial numbers in ``passed``, and those above ``highest`` up to ``last``, still need the operation."""

    highest: int = 0
    last: int = 0
    passed: frozenset[int] = frozenset()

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


def read_operations(observed: Observed) -> dict[str, Reach]:
    """Read ``evenkeel-operation``."""
    return parse_operations(tag_values.read(observed, OPERATIONS))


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
    texts = (
        key
        if one.is_complete
        else ",".join((f"{key}:{one.highest}/{one.last}", *map(str, sorted(one.passed))))
        for key, one in entries.items()
    )
    return " ".join(tag_values.split(" ".join(texts))[:_PARTS])
