"""What a fleet costs before and after a plan. Only the compute time of VMs is counted."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from decimal import Decimal
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.model.availability import Phase, classify, is_surely_off
from controller.core.model.existing_set import as_it_exists
from controller.core.model.pools import read_pools
from controller.core.model.prices import Cost, PlanCost, PricedVm
from controller.core.model.reasons import Reason
from controller.core.model.serials import serial_of
from controller.core.model.steps import Create, Delete, Operate
from controller.core.placement import spot_mix
from controller.core.warm_pool import record
from controller.core.warm_pool.record import WarmStage
from controller.spec.values import Action
from providers.base import PowerState, Priority
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.core.model.prices import Prices
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet, Pool
    from providers.base import Document

_NOT_BILLED = frozenset({PowerState.DEALLOCATING, PowerState.DEALLOCATED})
"""A VM that is only stopped keeps its host, and is billed."""


def with_cost(prices: Prices | None, fleet: Fleet, observed: Observed, plan: Plan) -> Plan:
    """Return the plan with its cost, including the steps of later passes if it has them. Unchanged without prices."""
    if prices is None:
        return plan
    location = location_of(fleet, observed)
    before = billed(fleet, observed)
    after = _after(fleet, observed, plan, before)
    warm = _warm_after(fleet, observed, plan)
    costs = (cost_of(prices, location, one.values()) for one in (before, after))
    cost = PlanCost(next(costs), next(costs), location, observed.observed_at, prices)
    if warm:
        cost = replace(cost, warm=cost_of(prices, location, warm.values()))
    if any(pool.spare for pool in fleet.pools) and (spare := _spare(fleet, observed)):
        cost = replace(cost, spare=cost_of(prices, location, spare))
    return replace(plan, cost=cost)


def _spare(fleet: Fleet, observed: Observed) -> list[PricedVm]:
    """Describe the VMs that ``spare: Zone`` adds, with the preferred size of their pools."""
    found: list[PricedVm] = []
    for pool in () if fleet.absent else with_counts(fleet, observed).pools:
        size = min(pool.sizes, key=lambda one: one.rank).name
        added = Counter(spot_mix.targets(pool.spot, pool.count))
        added -= Counter(spot_mix.targets(pool.spot, pool.count - pool.spare_in_force))
        found += (vm_of(pool, size, priority) for priority in added.elements())
    return found


def cost_of(prices: Prices, location: str, vms: Iterable[PricedVm]) -> Cost:
    """Add up the prices of VMs."""
    kinds = Counter(vms)
    amount, savings, unpriced = Decimal(0), [], {}
    for vm, count in sorted(kinds.items()):
        price = prices.hourly(location, *vm)
        if price is None:
            unpriced[vm] = count
            continue
        amount += count * price
        regular = prices.hourly(location, vm.size, Priority.REGULAR, vm.is_windows)
        if vm.priority is Priority.SPOT and regular is not None:
            savings.append(count * (regular - price))
    return Cost(amount, kinds.total(), unpriced, sum(savings, Decimal(0)) if savings else None)


def vm_of(pool: Pool, size: str, priority: Priority) -> PricedVm:
    """Describe a new VM of a pool."""
    return PricedVm(size, priority, _pays_for_windows(pool.template.os, pool.template.document))


def location_of(fleet: Fleet, observed: Observed) -> str:
    """Return the region in which the VMs of a fleet are billed."""
    return as_it_exists(fleet, observed.scale_set).ref.location


def billed(fleet: Fleet, observed: Observed) -> dict[str, PricedVm]:
    """Return the managed VMs whose compute time is billed, by name."""
    off = {one.name for one in observed.members if not _is_billed(one, observed.observed_at)}
    return {name: vm for name, vm in _managed(fleet, observed).items() if name not in off}


def _managed(fleet: Fleet, observed: Observed) -> dict[str, PricedVm]:
    adopting = {name.lower() for name in fleet.adopt}
    members = [one for one in observed.members if one.owned or one.name.lower() in adopting]
    pools = read_pools(fleet, observed, members)
    return {one.name: existing_vm(one, pools.get(one.name)) for one in members}


def existing_vm(member: Member, pool: Pool | None) -> PricedVm:
    """Describe a VM by what Azure shows of it, or else by its template."""
    found = member.instance
    document = found.document or {}
    os = mapping_in(mapping_in(document, "storageProfile"), "osDisk").get("osType")
    if os is None and pool is not None:
        return vm_of(pool, found.size, found.priority)
    return PricedVm(found.size, found.priority, _pays_for_windows(str(os), document))


def _pays_for_windows(os: str, document: Document) -> bool:
    # With Azure Hybrid Benefit, a Windows VM has the price of a Linux VM.
    has_licence = str(document.get("licenseType") or "").lower().startswith("windows")
    return os.lower() == "windows" and not has_licence


def _is_billed(member: Member, now: datetime) -> bool:
    found = member.instance
    if found.power_state is PowerState.STOPPED:
        return classify(found, now) is not Phase.DELETING
    is_off = found.power_state in _NOT_BILLED or is_surely_off(found, now)
    return not is_off and classify(found, now) is not Phase.DELETING


def _warm_after(fleet: Fleet, observed: Observed, plan: Plan) -> dict[str, PricedVm]:
    """Return the VMs that are in a warm pool after the plan, by name."""
    is_wanted = any(pool.autoscale and pool.autoscale.warm_members for pool in fleet.pools)
    if not (is_wanted or fleet.scale_in.deallocates):
        return {}
    pools, known = {pool.name: pool for pool in fleet.pools}, _managed(fleet, observed)
    listed = record.read_entries(observed, dict(plan.records))
    staying = {serial for serial, one in listed.items() if one.stage is not WarmStage.STARTING}
    warm = {one.name for one in observed.warm if serial_of(one.name) in staying}
    for step in (*plan.steps, *plan.later):
        match step:
            case Create():
                known[step.instance] = vm_of(pools[step.pool], step.size, step.priority)
                warm |= {step.instance} if step.reason is Reason.WARM_POOL else set()
            case Delete():
                warm -= {victim.instance for victim in step.victims}
            case Operate(action=Action.DEALLOCATE, reason=Reason.WARM_POOL):
                warm.add(step.instance)
            case Operate(action=Action.START):
                warm.discard(step.instance)
    return {name: known[name] for name in warm}


def _after(
    fleet: Fleet, observed: Observed, plan: Plan, before: Mapping[str, PricedVm]
) -> dict[str, PricedVm]:
    pools = {pool.name: pool for pool in fleet.pools}
    known, after = _managed(fleet, observed), dict(before)
    for step in (*plan.steps, *plan.later):
        match step:
            case Create() if step.reason is not Reason.WARM_POOL:
                after[step.instance] = vm_of(pools[step.pool], step.size, step.priority)
            case Delete():
                for victim in step.victims:
                    after.pop(victim.instance, None)
            case Operate(action=Action.DEALLOCATE):
                after.pop(step.instance, None)
            case Operate(action=Action.START) if step.instance in known:
                after[step.instance] = known[step.instance]
    return after
