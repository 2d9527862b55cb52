"""Invented prices, and a running fleet that has them."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from decimal import Decimal
from typing import Any

from controller.core.model.prices import PricedVm, Prices
from providers.base import Priority
from tests.harness.builders import NOW
from tests.harness.running_fleet import RunningFleet

SMALL, OTHER, LARGE = "Standard_D2s_v5", "Standard_D2as_v5", "Standard_D4s_v5"
UNPRICED = "Standard_D8s_v5"
_HOURLY = {
    (SMALL, Priority.REGULAR): "1",
    (SMALL, Priority.SPOT): "0.25",
    (OTHER, Priority.REGULAR): "1",
    (LARGE, Priority.REGULAR): "2",
}
PRICES = Prices(
    "USD",
    {
        ("westeurope", PricedVm(size.lower(), priority)): Decimal(price)
        for (size, priority), price in _HOURLY.items()
    },
    "prices.json",
    NOW,
    NOW,
)


def price_row(price: float, sku: str = "D2s v5") -> dict[str, Any]:
    """A row of a price file for the small size."""
    return {
        "currencyCode": "USD",
        "retailPrice": price,
        "armRegionName": "westeurope",
        "armSkuName": SMALL,
        "skuName": sku,
        "meterName": sku,
        "productName": "Virtual Machines Dsv5 Series",
        "serviceName": "Virtual Machines",
        "type": "Consumption",
        "unitOfMeasure": "1 Hour",
    }


class PricedFleet(RunningFleet):
    """A fleet that has converged, and then got prices and a limit."""

    def __init__(self, most: float, **spec: Any) -> None:
        super().__init__(**spec)
        self.services = replace(self.services, prices=PRICES)
        self.limit(most)
        self.one_pass()

    def limit(self, most: float) -> None:
        """Set ``limits.maxHourlyCost``."""
        self.edit(limits={"maxHourlyCost": most})

    def lose(self, name: str) -> None:
        """Delete a VM without Evenkeel, while no pass is made."""
        self.region.delete_one(self.fleet.ref, name)
        self.skip(15)

    @property
    def sizes(self) -> Counter[str]:
        """The number of VMs of each size."""
        return Counter(one.size for one in self.vms.values())
