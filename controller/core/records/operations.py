"""How far each of ``spec.operations`` is, as recorded in a tag of the scale set: ``5d41aa:17/42``.

Each entry has a digest of the id, the last serial number that was marked for the operation, and the last one that it includes.
An entry changes in the same write that marks a VM, so no VM is marked twice.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.tags import OPERATIONS, VALUE_LIMIT
from controller.core.records import values

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.observed import Observed
    from controller.spec.values import FleetOperation

_ENTRY = re.compile(r"([0-9a-f]{6})(?::(\d{1,8})/(\d{1,8}))?")


@dataclass(frozen=True, slots=True)
class Reach:
    """The serial numbers above ``marked``, up to ``last``, still need the operation."""

    marked: int = 0
    last: int = 0

    @property
    def is_complete(self) -> bool:
        """Whether all VMs were marked."""
        return self.marked >= self.last


def key_of_operation(operation: FleetOperation) -> str:
    """Identify an operation in the tag."""
    return hashlib.sha256(operation.id.encode()).hexdigest()[:6]


def read_operations(observed: Observed) -> dict[str, Reach]:
    """Read the tag."""
    entries = filter(None, map(_ENTRY.fullmatch, values.read(observed, OPERATIONS).split()))
    return {entry[1]: Reach(int(entry[2] or 0), int(entry[3] or 0)) for entry in entries}


def format_operations(entries: Mapping[str, Reach]) -> str:
    """Return the value of the tag, without the last entries if it has no room for them."""
    texts = (
        key if one.is_complete else f"{key}:{one.marked}/{one.last}" for key, one in entries.items()
    )
    text = " ".join(texts)
    return text if len(text) <= VALUE_LIMIT else text[: VALUE_LIMIT + 1].rpartition(" ")[0]
