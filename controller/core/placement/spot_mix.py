"""How many Regular and Spot VMs a pool should have, by the formula of Azure's Spot Priority Mix."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.spec.values import Pool, Spot


def targets(spot: Spot | None, members: int) -> dict[Priority, int]:
    """Return how many of ``members`` VMs are Regular and Spot.

    Regular are ``base + floor((members - base) * percentage / 100)``, so an odd VM above the base is Spot: 41 VMs
    with base 10 and 50 % are 25 Regular and 16 Spot.
    """
    if spot is None:
        regular = members
    else:
        above = max(0, members - spot.base_regular)
        share = above * spot.regular_percentage_above_base // 100
        regular = min(members, spot.base_regular) + share
    return {Priority.REGULAR: regular, Priority.SPOT: members - regular}


def split_by_priority(
    pool: Pool, present: Mapping[Priority, int], units: int
) -> dict[Priority, int]:
    """Return how many of ``units`` new VMs should be Regular and Spot to come closest to the target mix."""
    wanted = targets(pool.spot, sum(present.values()) + units)
    # The result has exactly ``units`` VMs: if one priority has too many already, the other gets all of them.
    return {
        priority: min(units, max(0, wanted[priority] - present.get(priority, 0)))
        for priority in Priority
    }
