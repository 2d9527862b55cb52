"""What cost limits and paid sizes leave for one fleet, as values."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping
    from decimal import Decimal

    from controller.core.model.prices import Prices


@dataclass(frozen=True, slots=True)
class CostLimit:
    """A limit for one fleet, of which ``others`` is used by other fleets. ``unknown`` says why that sum is unknown."""

    name: str
    amount: Decimal
    others: Decimal | int = 0
    unknown: str = ""


@dataclass(frozen=True, slots=True)
class CostFacts:
    """The limits of one fleet. ``paid`` is how many paid VMs other fleets leave, by size in lower case."""

    prices: Prices | None
    limits: tuple[CostLimit, ...] = ()
    paid: Mapping[str, int] = field(default_factory=dict)
