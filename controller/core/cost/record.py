"""The tag ``evenkeel-cost``: the VMs that the cost limits have allowed, so that a lost one can be told from growth.

An entry is ``POOL/SIZE/KIND=COUNT``. The kind is ``r`` for Regular or ``s`` for Spot, and ``w`` with a Windows licence.
Parts that are borrowed and not used yet are listed again after a ``+``. Older versions skip those entries.
"""

from __future__ import annotations

import re
from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from controller.core.model import tag_values
from controller.core.model.prices import PricedVm
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Mapping

_ENTRY = re.compile(r"([\w.-]*)/([\w.-]+)/([rs])(w?)=([0-9]{1,4})", re.ASCII)


class PoolVm(NamedTuple):
    """A kind of VM in a pool, with the size in lower case."""

    pool: str
    vm: PricedVm


def in_pool(pool: str, vm: PricedVm) -> PoolVm:
    """Describe a VM of a pool."""
    return PoolVm(pool, vm._replace(size=vm.size.lower()))


def by_pool(vms: Counter[PoolVm]) -> Counter[str]:
    """Count VMs by pool name."""
    return Counter(vm.pool for vm in vms.elements())


def parse_record(text: str) -> Counter[PoolVm]:
    """Parse the value of ``evenkeel-cost``. Invalid entries are ignored."""
    found: Counter[PoolVm] = Counter()
    for entry in filter(None, map(_ENTRY.fullmatch, text.split())):
        priority = Priority.SPOT if entry[3] == "s" else Priority.REGULAR
        found[in_pool(entry[1], PricedVm(entry[2], priority, bool(entry[4])))] = int(entry[5])
    return found


def parse_borrowed(text: str) -> Counter[PoolVm]:
    """Return the borrowed parts in ``evenkeel-cost``."""
    return parse_record(" ".join(entry[1:] for entry in text.split() if entry.startswith("+")))


def format_record(
    allowed: Mapping[PoolVm, int], borrowed: Mapping[PoolVm, int] | None = None
) -> str:
    """Return the value of ``evenkeel-cost``. VMs that it has no room for count only while they exist."""
    text = " ".join(
        f"{mark}{pool}/{vm.size}/{'s' if vm.priority is Priority.SPOT else 'r'}{'w' * vm.is_windows}={count}"
        for mark, parts in (("", allowed), ("+", borrowed or {}))
        for (pool, vm), count in sorted(parts.items())
        if count > 0
    )
    return " ".join(tag_values.split(text)[: tag_values.MAX_PARTS])
