"""The tag ``evenkeel-gone``: the VMs that exist or still need their ``Gone`` hooks, such as ``web:12- web: 3 5-7 =db1``.

``web:12-`` stands for all VMs from ``web-000012`` on, so that a creation needs no update. ``web:`` is the fleet name of the numbers
that follow it, and ``=`` begins any other name. If the tag is full, its ranges include VMs that are cleaned up already.
"""

from __future__ import annotations

import re
from collections import defaultdict
from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.serials import member_name, serial_of
from controller.core.model.tags import VALUE_LIMIT

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

_HEAD = re.compile(r"([\w.-]+):([0-9]{1,9})-")
_RANGE = re.compile(r"([0-9]{1,9})(?:-([0-9]{1,9}))?")
_ROOM = 2 * (VALUE_LIMIT - 20)
"""Characters for ranges: two tags."""


@dataclass(frozen=True, slots=True)
class GoneRecord:
    """The VMs in ``names``, and all with the fleet name ``prefix`` from the serial number ``first`` on."""

    prefix: str
    first: int
    names: frozenset[str]

    def names_below(self, end: int) -> frozenset[str]:
        """Return the names, with those of the open range up to but without the number ``end``."""
        return self.names | {member_name(self.prefix, one) for one in range(self.first, end)}

    def covers(self, name: str) -> bool:
        """Whether the record includes a VM."""
        serial = serial_of(name) or 0
        is_later = serial >= self.first and name == member_name(self.prefix, serial)
        return is_later or name in self.names


def parse_record(text: str, end: int) -> GoneRecord | None:
    """Parse ``evenkeel-gone``; None if it is missing or invalid. No VM has had a serial number from ``end`` on."""
    first, *words = text.split() or [""]
    if not (head := _HEAD.fullmatch(first)):
        return None
    prefix, names = head[1], set[str]()
    for word in words:
        if word.startswith("="):
            names.add(word[1:])
        elif word.endswith(":"):
            prefix = word[:-1]
        elif found := _RANGE.fullmatch(word):
            numbers = range(int(found[1]), min(int(found[2] or found[1]) + 1, end))
            names.update(member_name(prefix, one) for one in numbers)
    return GoneRecord(head[1], min(int(head[2]), end), frozenset(names))


def format_record(record: GoneRecord, end: int) -> str:
    """Return the value of ``evenkeel-gone``. Names for which even four tags have no room are left out."""
    numbers: defaultdict[str, list[int]] = defaultdict(list)
    others: list[str] = []
    for name in sorted(record.names):
        prefix, serial = name.rpartition("-")[0], serial_of(name) or 0
        if 0 < serial < end and name == member_name(prefix, serial):
            numbers[prefix].append(serial)
        else:
            others.append(f"={name}")
    words = [f"{record.prefix}:{record.first}-"]
    for prefix, serials in numbers.items():
        words += (f"{prefix}:", *_ranges(sorted(serials), _ROOM // len(numbers)))
    return " ".join(tag_values.split(" ".join((*words, *others)))[: tag_values.MAX_PARTS])


def _ranges(serials: Sequence[int], room: int) -> list[str]:
    """Return ranges that cover the numbers. If they need more than ``room`` characters, only the widest gaps stay open."""
    gaps = [(low, high) for low, high in pairwise(serials) if high - low > 1]
    exact = list(_between(serials, gaps))
    if len(" ".join(exact)) <= room:
        return exact
    most = max(0, room // (2 * len(str(serials[-1])) + 2) - 1)
    return list(_between(serials, sorted(gaps, key=lambda gap: gap[0] - gap[1])[:most]))


def _between(serials: Sequence[int], gaps: Collection[tuple[int, int]]) -> Iterator[str]:
    ordered: Iterable[tuple[int, int]] = ((0, serials[0]), *sorted(gaps), (serials[-1], 0))
    for (_, first), (last, _) in pairwise(ordered):
        yield f"{first}-{last}" if last > first else str(first)
