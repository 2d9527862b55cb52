"""VM sizes that Azure retires within a year, and which size fits instead."""

from __future__ import annotations

import re
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.early_warnings.findings import RETIRING, Finding, by_date
from controller.core.model.phrases import counted, of_pool
from controller.spec.values import SizeAllocation

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import date

    from controller.core.model.observed import Member
    from controller.spec.values import Fleet, Pool
    from providers.base import SizeFacts

NOTICE = timedelta(days=366)

_ORDINARY = re.compile(r"Standard_(?P<series>[BDEF])\d+(?P<features>[a-z]*)_v(?P<version>\d+)")
"""Sizes for Flexible scale sets that are not confidential or constrained, and have no accelerator."""
_GENERAL_SERIES = frozenset("ABDEFG")
"""The others have GPUs, fast networks or large local disks, which the catalog does not describe."""
_USUAL_VERSION = 5
"""Later versions need an image with NVMe drivers."""


def retiring_sizes(
    fleet: Fleet, sizes: Mapping[str, SizeFacts], today: date, members: Sequence[Member] = ()
) -> Iterator[Finding]:
    """Warn of the sizes in the spec, and of those that only ``members`` still have."""
    for pool in () if fleet.absent else fleet.pools:
        for name in _in_use(pool, sizes, members):
            if when := _retirement(sizes.get(name), today):
                words = f"{when}; {_remedy(fleet, pool, sizes[name], sizes)}"
                yield Finding(RETIRING, "SizeRetiring", of_pool(pool.name, words))
    named = {choice.name for pool in fleet.pools for choice in pool.sizes}
    for name in sorted({one.instance.size for one in members} - named):
        if when := _retirement(sizes.get(name), today):
            count = counted(sum(one.instance.size == name for one in members), "VM")
            yield Finding(RETIRING, "SizeRetiring", f"{when}; replace the {count} of that size")


def _in_use(pool: Pool, sizes: Mapping[str, SizeFacts], members: Sequence[Member]) -> list[str]:
    """Return the sizes that matter. Most of those that requirements select are never used."""
    names = [one.name for one in pool.sizes]
    if not pool.has_selected_sizes or pool.size_allocation is not SizeAllocation.RANKED:
        return names
    offered = [name for name in names if name in sizes and not sizes[name].unavailable]
    used = {*offered[:1], *(one.instance.size for one in members)}
    return [name for name in names if name in used]


def _remedy(fleet: Fleet, pool: Pool, old: SizeFacts, sizes: Mapping[str, SizeFacts]) -> str:
    if pool.has_selected_sizes:
        return "leave it out with `versions` or `families` in `sizes`"
    other = _successor(fleet, pool, old, sizes)
    return f"{other} fits instead" if other else "choose another size"


def _retirement(facts: SizeFacts | None, today: date) -> str:
    if facts is None or facts.retires_on is None or facts.retires_on - today > NOTICE:
        return ""
    return f"size {facts.name} {by_date(facts.retires_on, today, 'retires', 'was retired')}"


def _successor(fleet: Fleet, pool: Pool, old: SizeFacts, sizes: Mapping[str, SizeFacts]) -> str:
    """Return the smallest size that can do what the old one does; empty if there is none."""
    series = old.name.partition("_")[2][:1]
    if series not in _GENERAL_SERIES:
        return ""
    zones = (frozenset(fleet.placement.zones) & old.zones) - old.restricted_zones
    ranked = (
        (
            one.vcpus,
            one.memory_gib,
            int(name["version"]) > _USUAL_VERSION,
            name["series"] != series,
            abs(int(name["version"]) - _USUAL_VERSION),
            # The older series have a temporary disk, which newer ones have only with this letter.
            "d" not in name["features"],
            len(name["features"]),
            one.name,
        )
        for one in sizes.values()
        if (name := _ORDINARY.fullmatch(one.name)) and name["series"] in {series, "D", "E", "F"}
        if _can_replace(one, old) and zones <= one.zones - one.restricted_zones
        if one.spot or not pool.spot
    )
    best = min(ranked, default=None)
    return best[-1] if best else ""


def _can_replace(new: SizeFacts, old: SizeFacts) -> bool:
    return (
        new.retires_on is None
        and not new.unavailable
        and new.memory_preserving
        and new.architecture == old.architecture
        and new.vcpus >= old.vcpus
        and new.memory_gib >= old.memory_gib
        and new.premium_storage >= old.premium_storage
        and new.accelerated_networking >= old.accelerated_networking
    )
