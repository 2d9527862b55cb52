"""Which disks a VM has had, so that a missing one is not taken for one that was never created.

The tag ``evenkeel-slots`` of the scale set has entries such as ``1-5:0,1`` and ``data/2,4:0+1``: the pool, slot numbers, LUNs, and
the copy. Scattered numbers are bits: ``501x5`` is 501 and 503. In case that tag is lost, each resource of a slot lists the disks that existed before it in ``evenkeel-slot-disks``.
"""

from __future__ import annotations

import re
from collections import defaultdict
from typing import TYPE_CHECKING

from controller.core.model import tag_values, tags
from controller.core.model.serials import format_ranges, parse_ranges
from controller.core.stateful.names import DiskName, Slot

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.core.model.observed import Observed
    from providers.slots import SlotResource

_ENTRY = re.compile(
    r"(?:([a-z0-9-]+)/)?([0-9,-]+|[0-9]{1,4}x[0-9a-f]+):([0-9,-]+)(?:\+([0-9]{1,4}))?"
)
_DISK = re.compile(r"([0-9]{1,2})(?:\+([0-9]{1,4}))?")
_MAX_LUN = 63
_MAX_RANGES = 16
_BITS = 250


def recorded_disks(observed: Observed) -> set[DiskName]:
    """Return the disks that ``evenkeel-slots`` names."""
    entries = map(_ENTRY.fullmatch, tag_values.read(observed, tags.SLOTS).split())
    return {
        DiskName(Slot(one[1] or "", number), lun, int(one[4] or 0))
        for one in entries
        if one
        for lun in parse_ranges(one[3].replace(",", " "))
        if lun <= _MAX_LUN
        for number in _numbers(one[2])
    }


def format_record(disks: Iterable[DiskName]) -> str:
    """Return the value of ``evenkeel-slots``, with the highest copy of each disk."""
    latest = {(one.slot, one.lun): one for one in sorted(disks)}
    luns: defaultdict[tuple[Slot, int], list[int]] = defaultdict(list)
    for one in latest.values():
        luns[one.slot, one.copy].append(one.lun)
    numbers: defaultdict[tuple[str, str], list[int]] = defaultdict(list)
    for (slot, copy), found in luns.items():
        after = format_ranges(found, tags.VALUE_LIMIT).replace(" ", ",")
        numbers[slot.pool, f"{after}+{copy}" if copy else after].append(slot.number)
    return " ".join(
        f"{pool}{'/' * bool(pool)}{part}:{after}"
        for (pool, after), found in numbers.items()
        for part in _short_ranges(found)
    )


def fits(text: str) -> bool:
    """Whether the tags of a scale set have room for a record."""
    parts = tag_values.split(text)
    return len(parts) <= tag_values.MAX_PARTS and all(len(one) <= tags.VALUE_LIMIT for one in parts)


def _short_ranges(numbers: list[int]) -> Iterator[str]:
    """After a zone was lost, every third slot has a copy. As ranges, some 200 slots would fill the tags."""
    ranges = format_ranges(numbers, 1 << 20).split()
    if len(ranges) <= _MAX_RANGES:
        yield ",".join(ranges)
        return
    bits: defaultdict[int, int] = defaultdict(int)
    for number in numbers:
        block, bit = divmod(number - 1, _BITS)
        bits[block * _BITS + 1] |= 1 << bit
    yield from (f"{first}x{value:x}" for first, value in bits.items())


def _numbers(text: str) -> Iterable[int]:
    first, _, digits = text.partition("x")
    if not digits:
        return parse_ranges(text.replace(",", " "))
    bits = int(digits, 16)
    return (int(first) + bit for bit in range(bits.bit_length()) if bits >> bit & 1)


def format_disks(disks: Iterable[DiskName]) -> str:
    """Return the value of ``evenkeel-slot-disks``, such as ``0 1+2``."""
    text = " ".join(f"{one.lun}+{one.copy}" if one.copy else str(one.lun) for one in disks)
    return next(iter(tag_values.split(text)), "")


def disks_named_by(slot: Slot, resources: Iterable[SlotResource]) -> set[DiskName]:
    """Return the disks that existed when other resources of a slot were written."""
    words = (word for one in resources for word in one.tags.get(tags.SLOT_DISKS, "").split())
    return {
        DiskName(slot, int(one[1]), int(one[2] or 0)) for one in map(_DISK.fullmatch, words) if one
    }
