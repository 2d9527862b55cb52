"""Costs as sentences and as JSON."""

from __future__ import annotations

from dataclasses import replace
from decimal import Decimal
from typing import TYPE_CHECKING

from controller.formats.text import time_text
from controller.formats.views.phrases import counted
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from datetime import datetime

    from controller.core.model.cost_meter import Spending
    from controller.core.model.prices import Cost, PlanCost, PricedVm, Prices
    from providers.base import Json

NOT_INCLUDED = "Disks, traffic, licences of images, discounts and deallocated VMs are not included."
_LARGE = 10


def money(amount: Decimal, currency: str) -> str:
    """Return ``1,234.50 USD``, with up to four decimals below 10, where Spot prices need them."""
    if amount >= _LARGE:
        return f"{amount:,.2f} {currency}"
    return f"{amount:.4f}".removesuffix("0").removesuffix("0") + f" {currency}"


def cost_sentences(cost: PlanCost) -> list[str]:
    """Say what a fleet costs, what the plan changes, what Spot saves, and which prices are missing."""
    return [
        _change(cost),
        *_saving(cost.after, cost.prices.currency),
        *([_warm(cost.warm, cost.prices.currency)] if cost.warm else []),
        *([_spare(cost.spare, cost.prices.currency)] if cost.spare else []),
        *missing_sentences({*cost.before.unpriced, *cost.after.unpriced}, cost.location),
    ]


def _spare(cost: Cost, currency: str) -> str:
    amount = _total(cost.amount, bool(cost.unpriced), currency)
    return f"Spare for the loss of a zone: {counted(cost.vms, 'VM')} for {amount}."


def total_sentences(costs: Sequence[PlanCost]) -> list[str]:
    """Say what several fleets cost together, and where the prices come from. Empty without costs."""
    if not costs:
        return []
    source = source_sentence(costs[0].prices, costs[0].at)
    if len(costs) == 1:
        return [source]
    total, currency = total_entry(costs), costs[0].prices.currency
    after = _total(
        sum(one.after.amount for one in costs), any(one.after.unpriced for one in costs), currency
    )
    changes = [one.change for one in costs if one.change is not None]
    if total["changePerHour"] == 0:
        return [f"Cost of all fleets: {after}.", source]
    change = _difference(sum(changes, Decimal(0)) if len(changes) == len(costs) else None, currency)
    return [f"Cost of all fleets: {change}; then {after}.", source]


def source_sentence(prices: Prices, now: datetime) -> str:
    """Say how old the prices are, and what they leave out."""
    days = max(0, (max(now, prices.read_at) - prices.saved_at).days)
    age = f"{counted(days, 'day')} old" if days else "less than a day old"
    partial = " The file lacks the last pages of the list." * prices.is_partial
    return f"List prices from {prices.source}, {age}.{partial} {NOT_INCLUDED}"


def missing_sentences(vms: Iterable[PricedVm], location: str) -> list[str]:
    """Name the VMs without a price; empty if there are none."""
    names = ", ".join(sorted(map(vm_name, vms)))
    return [f"Not counted, because the file has no price in {location}: {names}."] if names else []


def vm_name(vm: PricedVm) -> str:
    """Return ``Standard_D2s_v5 Spot Windows``."""
    return vm.size + " Spot" * (vm.priority is Priority.SPOT) + " Windows" * vm.is_windows


def cost_entry(cost: PlanCost) -> dict[str, Json]:
    """Return the cost of one plan. ``perHour`` is null if a price is missing; ``pricedPerHour`` has the other VMs."""
    return {
        "currency": cost.prices.currency,
        "before": _entry(cost.before),
        "after": _entry(cost.after),
        "changePerHour": number(cost.change),
        **({"warmWhenStarted": _entry(cost.warm)} if cost.warm else {}),
        **({"spare": _entry(cost.spare)} if cost.spare else {}),
        "pricesSavedAt": time_text(cost.prices.saved_at),
    }


def total_entry(costs: Sequence[PlanCost]) -> dict[str, Json]:
    """Return the sums of at least one plan; null where a price is missing."""
    return {
        "currency": costs[0].prices.currency,
        "beforePerHour": _sum([_known(one.before) for one in costs]),
        "afterPerHour": _sum([_known(one.after) for one in costs]),
        "changePerHour": _sum([one.change for one in costs]),
    }


def number(amount: Decimal | None) -> float | None:
    """Return an amount for JSON."""
    return None if amount is None else round(float(amount), 6)


def _change(cost: PlanCost) -> str:
    before, after, currency = cost.before, cost.after, cost.prices.currency
    total = f"{_total(after.amount, bool(after.unpriced), currency)} for {counted(after.vms, 'VM')}"
    if cost.change == 0 and before.vms == after.vms:
        return f"{total}."
    more = after.vms - before.vms
    vms = f"{'+' if more > 0 else '-'}{counted(abs(more), 'VM')}, " if more else ""
    return f"{vms}{_difference(cost.change, currency)}; then {total}."


def _difference(change: Decimal | None, currency: str) -> str:
    if change is None:
        return "the change is unknown"
    return f"{money(abs(change), currency)} an hour {'less' if change < 0 else 'more'}"


def _total(amount: Decimal | int, lacks_prices: bool, currency: str) -> str:
    if lacks_prices and not amount:
        return "an unknown amount"
    return f"{'more than ' * lacks_prices}{money(Decimal(amount), currency)} an hour"


def _saving(cost: Cost, currency: str) -> Iterator[str]:
    if cost.spot_saving is not None and cost.spot_saving > 0:
        percent = 100 * cost.spot_saving / (cost.amount + cost.spot_saving)
        share = "" if cost.unpriced else f" ({percent:.0f}%)"
        yield f"Spot saves {money(cost.spot_saving, currency)} an hour{share} compared with Regular VMs."


def _warm(cost: Cost, currency: str) -> str:
    started = _total(cost.amount, bool(cost.unpriced), currency)
    return (
        f"Warm pool of {counted(cost.vms, 'VM')}: no compute while deallocated, {started} when started. "
        "The file has no prices for its disks."
    )


def _entry(cost: Cost) -> dict[str, Json]:
    return {
        "vms": cost.vms,
        "perHour": number(_known(cost)),
        "pricedPerHour": number(cost.amount),
        "spotSavingPerHour": number(cost.spot_saving),
        "unpriced": [
            {"size": vm.size, "priority": str(vm.priority), "windows": vm.is_windows, "vms": count}
            for vm, count in cost.unpriced.items()
        ],
    }


def _known(cost: Cost) -> Decimal | None:
    return None if cost.unpriced else cost.amount


def _sum(amounts: Sequence[Decimal | None]) -> float | None:
    known = [one for one in amounts if one is not None]
    return number(sum(known, Decimal(0))) if len(known) == len(amounts) else None


def spending_sentences(spending: Spending, *, is_change: bool) -> list[str]:
    """Say what a simulated fleet has cost. ``is_change``: it existed before, so that start and end are compared."""
    course, currency = spending.course, spending.course.prices.currency
    bound = "more than " * bool(spending.unpriced)
    total = f"In the simulated time: {bound}{money(spending.total, currency)}"
    if spending.highest > max(course.before.amount, course.after.amount):
        total += f"; at the peak, {bound}{money(spending.highest, currency)} an hour"
    return [
        _change(course if is_change else replace(course, before=course.after)),
        *_saving(course.after, currency),
        *([f"{total}."] if spending.total or not spending.unpriced else []),
        *missing_sentences(spending.unpriced, course.location),
    ]


def spending_entry(spending: Spending | None) -> dict[str, Json]:
    """Return the key ``cost`` of a simulated fleet; nothing without prices."""
    if spending is None:
        return {}
    sums = {"total": spending.total, "highestPerHour": spending.highest}
    known = {key: None if spending.unpriced else number(value) for key, value in sums.items()}
    return {"cost": {**cost_entry(spending.course), **known}}
