"""Rows and pages in the form of Azure's Retail Prices API. The prices are invented."""

from __future__ import annotations

from typing import Any

NEXT = "https://prices.azure.com:443/api/retail/prices?$skip=1000"


def row(size: str, price: float, sku: str = "", product: str = "", **more: Any) -> dict[str, Any]:
    """A row for a size such as ``D2s_v5``. ``sku`` and ``product`` are added to their names."""
    name = f"{size.replace('_', ' ')} {sku}".strip()
    return {
        "currencyCode": "USD",
        "tierMinimumUnits": 0.0,
        "retailPrice": price,
        "unitPrice": price,
        "armRegionName": "westeurope",
        "location": "EU West",
        "effectiveStartDate": "2021-11-01T00:00:00Z",
        "meterName": name,
        "productName": f"Virtual Machines Dsv5 Series {product}".strip(),
        "skuName": name,
        "serviceName": "Virtual Machines",
        "serviceFamily": "Compute",
        "unitOfMeasure": "1 Hour",
        "type": "Consumption",
        "isPrimaryMeterRegion": True,
        "armSkuName": f"Standard_{size}",
    } | more


def page(rows: list[dict[str, Any]], link: str | None = None) -> dict[str, Any]:
    """One response."""
    return {"BillingCurrency": "USD", "Items": rows, "NextPageLink": link, "Count": len(rows)}


WANTED = [
    row("D2s_v5", 0.115),
    row("D2s_v5", 0.0213, "Spot"),
    row("D2s_v5", 0.207, product="Windows"),
    row("D4s_v5", 0.23),
]
OTHERS = [
    row("D2s_v5", 0.923, "Low Priority"),
    row("D2s_v5", 0.915, product="Windows", type="DevTestConsumption"),
    row("D2s_v5", 621.0, type="Reservation", reservationTerm="1 Year"),
    row("D2s_v5", 0.907, productName="Dsv5 Series Cloud Services"),
    row("D2s_v5", 0.996, armRegionName="eastus"),
    row("D2s_v5", 0.93, "Spot", effectiveStartDate="2020-01-01T00:00:00Z"),
    row("D2s_v5", 0.94, effectiveStartDate="2999-01-01T00:00:00Z"),
    row("D2s_v5", 0.95, effectiveStartDate="2022-01-01", effectiveEndDate="2022-02-01"),
    row("D2as_v5", 0.0),
]
"""Rows that do not apply, with prices that would show in every sum."""
PAGES = [page(OTHERS[:4] + WANTED[:2], NEXT), page(WANTED[2:] + OTHERS[4:])]
