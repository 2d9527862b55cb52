"""What other fleets use of the budgets and of the paid sizes, and what that leaves for one fleet."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from decimal import Decimal
from typing import TYPE_CHECKING

from controller.core.cost import estimate
from controller.core.cost.record import parse_record
from controller.core.model import tag_values, tags
from controller.core.model.cost_limits import CostFacts, CostLimit
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.core.cost.policy import CostBudget, CostPolicy
    from controller.core.model.observed import Observed
    from controller.core.model.prices import PricedVm, Prices
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet


@dataclass(frozen=True, slots=True)
class Usage:
    """What a fleet uses. ``unknown`` says why ``amount`` is too low. ``regular`` counts Regular VMs by size in lower case."""

    amount: Decimal
    unknown: str
    regular: Mapping[str, int]


def usage_of(
    prices: Prices | None, fleet: Fleet, observed: Observed, plan: Plan | None = None
) -> Usage:
    """Count the VMs that are billed or planned, or those that are recorded as allowed if these are more."""
    by_name = estimate.billed(fleet, observed)
    billed = list(by_name.values())
    record = tag_values.read(observed, tags.COST)
    if plan is not None:
        pools = {pool.name: pool for pool in fleet.pools}
        billed += (estimate.vm_of(pools[one.pool], one.size, one.priority) for one in plan.creates)
        record = dict(plan.records).get(tags.COST, record)
    allowed = [] if fleet.absent else [one.vm for one in parse_record(record).elements()]
    allowed += (by_name[one.name] for one in observed.quarantined if one.name in by_name)
    regular = _regular(billed) | _regular(allowed)
    if prices is None:
        return Usage(Decimal(0), "", regular)
    location = estimate.location_of(fleet, observed)
    costs = [estimate.cost_of(prices, location, one) for one in (billed, allowed)]
    unpriced = next((vm for one in costs for vm in one.unpriced), None)
    unknown = f"{no_price(unpriced, location)}, which {fleet.title} has" if unpriced else ""
    return Usage(max(one.amount for one in costs), unknown, regular)


def no_price(vm: PricedVm, location: str) -> str:
    """Say that a price is missing."""
    kind = f"{vm.priority}{' Windows' * vm.is_windows}"
    return f"the price file has no {kind} price for {vm.size} in {location}"


def _regular(vms: Iterable[PricedVm]) -> Counter[str]:
    return Counter(one.size.lower() for one in vms if one.priority is Priority.REGULAR)


def budgets_of(policy: CostPolicy, fleet: Fleet) -> list[CostBudget]:
    """Return the budgets that apply to a fleet."""
    return [one for one in policy.budgets if one.selector.matches(fleet.labels)]


def paid_for(policy: CostPolicy, fleet: Fleet) -> Counter[str]:
    """Count the paid VMs that a fleet can use, by size in lower case."""
    found: Counter[str] = Counter()
    for one in policy.paid:
        size = one.size.lower()
        is_listed = any(size == own.name.lower() for pool in fleet.pools for own in pool.sizes)
        if is_listed and one.region == fleet.ref.location.lower():
            found[size] += one.count
    return found


def peers_of(policy: CostPolicy, fleet: Fleet, known: Iterable[Fleet]) -> list[Fleet]:
    """Return the other fleets that share a budget with one, or may have VMs of its paid sizes, whatever their specs say now."""
    budgets, paid = budgets_of(policy, fleet), paid_for(policy, fleet)
    return [
        one
        for one in known
        if one.ref.id.lower() != fleet.ref.id.lower()
        if any(budget.selector.matches(one.labels) for budget in budgets)
        or (paid and _is_beside(fleet, one))
    ]


def _is_beside(fleet: Fleet, other: Fleet) -> bool:
    return fleet.ref.location.lower() == other.ref.location.lower()


def facts_for(
    policy: CostPolicy,
    prices: Prices | None,
    fleet: Fleet,
    peers: Sequence[tuple[Fleet, Usage | None]] | None,
    invalid: str = "",
) -> CostFacts:
    """Return the limits of a fleet. ``peers`` is None before they are read; a usage is None if it cannot be read.

    ``invalid`` is the file of an invalid spec. Its labels are unknown, so its fleet may be in any budget.
    """
    own = fleet.limits.max_hourly_cost
    limits = [] if own is None else [CostLimit("limits.maxHourlyCost", Decimal(str(own)))]
    limits += (_shared(one, peers, invalid) for one in budgets_of(policy, fleet))
    paid = paid_for(policy, fleet)
    for other, usage in peers or ():
        if usage and _is_beside(fleet, other):
            paid -= Counter(usage.regular)
    return CostFacts(prices, tuple(limits), paid)


def _shared(
    budget: CostBudget, peers: Sequence[tuple[Fleet, Usage | None]] | None, invalid: str
) -> CostLimit:
    name = f"the budget for {budget.text or 'all fleets'}"
    if peers is None:
        return CostLimit(name, budget.amount, unknown="its other fleets were not read")
    found = [(one, usage) for one, usage in peers if budget.selector.matches(one.labels)]
    unknown = (usage.unknown if usage else f"{one.title} cannot be read" for one, usage in found)
    others = sum(usage.amount for _, usage in found if usage)
    otherwise = f"the spec in {invalid} is invalid" if invalid else ""
    return CostLimit(name, budget.amount, others, next(filter(None, unknown), otherwise))
