"""The prices and limits of one plan: whether a change of the fleet's VMs is within them."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from decimal import Decimal
from typing import TYPE_CHECKING

from controller.core.cost import estimate
from controller.core.cost.record import PoolVm, in_pool
from controller.core.cost.usage import no_price
from controller.core.placement.offerings import PoolOfferings
from controller.core.rollout.progress import State, key_of_pool, read_progress
from providers.base import Priority

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.cost_limits import CostFacts
    from controller.core.model.prices import PricedVm
    from controller.spec.values import Pool

_NO_FILE = "no usable price file is set (--prices)"


@dataclass(frozen=True, slots=True)
class Terms:
    """Prices and limits. ``apart`` are billed VMs that have no part: those in quarantine, and some without their tags."""

    context: PlanningContext
    facts: CostFacts
    apart: Counter[PoolVm] = field(default_factory=Counter)

    def price(self, vm: PricedVm) -> Decimal | None:
        """Return the price of a VM; None if it is unknown."""
        prices = self.facts.prices
        return prices.hourly(self.context.fleet.ref.location, *vm) if prices else None

    def by_price(self, one: PoolVm) -> tuple[bool, Decimal, PoolVm]:
        """Rank VMs, the cheapest first and those without a price last."""
        price = self.price(one.vm)
        return price is None, price or Decimal(0), one

    def costs_more(self, before: Counter[PoolVm], after: Counter[PoolVm]) -> bool:
        """Whether a change may cost more. A VM without a price may, unless it takes the place of an equal one."""
        change = Counter(one.vm for one in after.elements())
        change.subtract(one.vm for one in before.elements())
        prices = {vm: self.price(vm) for vm, count in change.items() if count}
        if any(price is None and change[vm] > 0 for vm, price in prices.items()):
            return True
        return sum((price or 0) * change[vm] for vm, price in prices.items()) > 0

    def excess(self, after: Counter[PoolVm]) -> str:
        """Say which limit the fleet exceeds, or may exceed, with these VMs; empty if none."""
        prices, location = self.facts.prices, self.context.fleet.ref.location
        vms = after + self.apart
        unpriced = next((one.vm for one in vms if self.price(one.vm) is None), None)
        own = self._known_cost(vms)
        for limit in self.facts.limits:
            unknown = no_price(unpriced, location) if unpriced else limit.unknown
            if prices is None or unknown:
                return f"{limit.name} cannot be checked: {unknown if prices else _NO_FILE}"
            if own + limit.others > limit.amount:
                words = f"{_number(own + limit.others)} {prices.currency} an hour"
                words += f" with {_number(limit.others)} of other fleets" if limit.others else ""
                return f"the cost would be {words}, and {limit.name} is {_number(limit.amount)}"
        return ""

    def surely_exceeds(self, after: Counter[PoolVm]) -> bool:
        """Whether the known prices and the known fleets are enough to exceed a limit."""
        own = self._known_cost(after + self.apart)
        return any(own + one.others > one.amount for one in self.facts.limits)

    def _known_cost(self, vms: Counter[PoolVm]) -> Decimal | int:
        return sum((self.price(one.vm) or 0) * count for one, count in vms.items())

    def is_rolled_back(self, pool: Pool) -> bool:
        """Whether a pool returns to its earlier template and sizes."""
        progress = read_progress(self.context.observed).get(key_of_pool(pool.name))
        return progress is not None and progress.state is State.ROLLED_BACK

    def successor(self, pool: Pool, one: PoolVm) -> PoolVm:
        """Return the kind of VM that replaces one: the same if the pool still has it, and else its cheapest."""
        priority = one.vm.priority if pool.spot else Priority.REGULAR
        if any(one == new_vm(pool, size.name, priority) for size in pool.sizes):
            return one
        return new_vm(pool, self.cheapest_size(pool, priority), priority)

    def cheapest_size(self, pool: Pool, priority: Priority) -> str:
        """Return the cheapest size of a pool that is offered; of all its sizes if none is."""
        offers = PoolOfferings(pool, self.context.observed.catalog, self.context.memory)
        offered = offers.available(None, priority) or pool.sizes
        sizes = (size.name for size in offered)
        return min(sizes, key=lambda size: self.by_price(new_vm(pool, size, priority)))


def new_vm(pool: Pool, size: str, priority: Priority) -> PoolVm:
    """Describe a new VM of a pool."""
    return in_pool(pool.name, estimate.vm_of(pool, size, priority))


def _number(amount: Decimal | int) -> str:
    return f"{Decimal(amount).normalize():f}"
