"""Reads saved responses of Azure's Retail Prices API.

A text may have any number of JSON values: responses, rows, or lists of either. Only pay-as-you-go prices of VMs count;
reservations, Dev/Test, low priority (Azure Batch), Cloud Services and dedicated hosts have rows for the same sizes.
"""

from __future__ import annotations

import json
import re
from decimal import Decimal
from typing import TYPE_CHECKING, Any

from controller.core.model.prices import PricedVm, Prices
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

_SPACE = re.compile(r"\s*")
_OTHER_OFFER = re.compile(r"low priority|cloud ?services|dedicated ?host", re.IGNORECASE)
_WINDOWS = re.compile(r"\bwin(dows)?\b", re.IGNORECASE)
_SPOT = re.compile(r"\bspot\b", re.IGNORECASE)
_CURRENCY = re.compile(r"[A-Z]{3}")
_HIGHEST = 1e12
"""Far above the price of any VM in any currency, and low enough for exact sums."""


class PriceFileError(ValueError):
    """A price file cannot be used. The text says why."""


class PriceReader:
    """Collects the prices that apply at ``now`` from one or more texts."""

    def __init__(self, now: datetime) -> None:
        self._now = now
        self._today = now.date().isoformat()
        self._found: dict[tuple[str, PricedVm], tuple[str, bool, float]] = {}
        self._currencies: set[str] = set()
        self._has_next_page: set[bool] = set()

    def read(self, text: str) -> None:
        """Add the rows of a text. Raises ``PriceFileError``."""
        # Rows are dropped as soon as they are parsed, so that a large file needs little more memory than its text.
        decoder, at = json.JSONDecoder(object_hook=self._take), 0
        try:
            while (space := _SPACE.match(text, at)) and space.end() < len(text):
                _, at = decoder.raw_decode(text, space.end())
        except json.JSONDecodeError as error:
            where = f"line {error.lineno}, column {error.colno}"
            raise PriceFileError(f"it is not JSON, or was cut off ({where})") from None
        except RecursionError, ValueError:
            raise PriceFileError("it is not a response of the Retail Prices API") from None

    def prices(self, source: str, saved_at: datetime) -> Prices:
        """Return all prices that were read. Raises ``PriceFileError``."""
        if not self._found:
            raise PriceFileError("it has no pay-as-you-go price of a VM")
        if len(self._currencies) > 1:
            raise PriceFileError(f"it mixes currencies: {', '.join(sorted(self._currencies))}")
        table = {key: Decimal(str(price)) for key, (_, _, price) in self._found.items()}
        (currency,) = self._currencies
        is_partial = self._has_next_page == {True}
        return Prices(currency, table, source, saved_at, self._now, is_partial)

    def _take(self, row: dict[str, Any]) -> None:
        if "NextPageLink" in row:
            self._has_next_page.add(bool(row["NextPageLink"]))
        price = row.get("retailPrice")
        # New sizes are listed with the price 0 before they are sold.
        if not isinstance(price, int | float) or not 0 < price < _HIGHEST:
            return
        key, start = _key(row), _day(row, "effectiveStartDate")
        if key is None or not start <= self._today <= (_day(row, "effectiveEndDate") or "9999"):
            return
        self._currencies.add(row["currencyCode"])
        found = (start, row.get("isPrimaryMeterRegion") is not False, price)
        self._found[key] = max(found, self._found.get(key, found))


def _key(row: Mapping[str, Any]) -> tuple[str, PricedVm] | None:
    """Return which VM a row has the hourly price of; None if it is about something else."""
    if row.get("type") != "Consumption" or row.get("unitOfMeasure") != "1 Hour":
        return None
    size, region = row.get("armSkuName"), row.get("armRegionName")
    product, sku = str(row.get("productName")), f"{row.get('skuName')} {row.get('meterName')}"
    if (
        not (size and region and _CURRENCY.fullmatch(str(row.get("currencyCode"))))
        or row.get("serviceName", "Virtual Machines") != "Virtual Machines"
        or _OTHER_OFFER.search(f"{product} {sku}")
    ):
        return None
    priority = Priority.SPOT if _SPOT.search(sku) else Priority.REGULAR
    return str(region).lower(), PricedVm(
        str(size).lower(), priority, bool(_WINDOWS.search(product))
    )


def _day(row: Mapping[str, Any], name: str) -> str:
    """Return a date as ``2026-01-31``; empty if the row has none in that form."""
    text = str(row.get(name) or "")[:10]
    return text if text[4:5] == "-" else ""
