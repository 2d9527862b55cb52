"""Prices of VM sizes, and costs as values. Amounts are for one hour."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime
    from decimal import Decimal

    from providers.base import Priority


class PricedVm(NamedTuple):
    """What the price of a VM depends on in one region. ``is_windows``: the price includes a Windows licence."""

    size: str
    priority: Priority
    is_windows: bool = False


@dataclass(frozen=True, slots=True)
class Prices:
    """Pay-as-you-go prices by region and VM, with region and size in lower case.

    ``source`` names the file, which was written at ``saved_at`` and read at ``read_at``. ``is_partial``: it lacks pages.
    """

    currency: str
    table: Mapping[tuple[str, PricedVm], Decimal] = field(repr=False)
    source: str
    saved_at: datetime
    read_at: datetime
    is_partial: bool = False

    def hourly(
        self, location: str, size: str, priority: Priority, is_windows: bool = False
    ) -> Decimal | None:
        """Return the price of a VM; None if the list has none."""
        return self.table.get((location.lower(), PricedVm(size.lower(), priority, is_windows)))


@dataclass(frozen=True, slots=True)
class Cost:
    """What some VMs cost. ``amount`` leaves out the ``unpriced`` ones, which are counted by kind.

    ``spot_saving`` is how much more the Spot VMs would cost as Regular ones; None without any for which both prices are known.
    """

    amount: Decimal
    vms: int
    unpriced: Mapping[PricedVm, int]
    spot_saving: Decimal | None = None


@dataclass(frozen=True, slots=True)
class PlanCost:
    """What a fleet costs before and after a plan that was made at ``at``.

    ``change`` is None if VMs without a price are added or removed. ``warm`` is what the VMs of warm pools would cost
    if they ran; None without any. ``spare`` is the part of the fleet that ``spare: Zone`` adds.
    """

    before: Cost
    after: Cost
    location: str
    at: datetime
    prices: Prices = field(repr=False, compare=False)
    warm: Cost | None = None
    spare: Cost | None = None

    @property
    def change(self) -> Decimal | None:
        """How much more the fleet costs afterwards."""
        is_known = self.before.unpriced == self.after.unpriced
        return self.after.amount - self.before.amount if is_known else None
