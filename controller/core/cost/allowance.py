"""What the cost limits and the paid sizes allow, while a plan adds one VM after the other.

A fleet counts with the VMs that it keeps, and with its vacancies: VMs that were allowed before, and are lost or about to be
replaced. A new VM fills a vacancy if there is one, so that only the difference of the prices must be within the limits.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.cost.terms import new_vm
from controller.core.model.reasons import Blocked, Prevented
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.cost.record import PoolVm
    from controller.core.cost.terms import Terms
    from controller.spec.values import Pool, SizeChoice


@dataclass(frozen=True, slots=True)
class Allowance:
    """The VMs of a fleet so far.

    Attributes:
        terms: Prices and limits.
        kept: VMs that count towards their pools.
        vacant: Vacancies that only their own pool may fill.
        released: Vacancies of pools that have become smaller, which any pool may fill.
        paid: How many more paid VMs there are, by size in lower case.
        cheaper: VMs that count in ``kept`` as the more expensive ones that they stand in for.
    """

    terms: Terms
    kept: Counter[PoolVm]
    vacant: Counter[PoolVm]
    released: Counter[PoolVm]
    paid: Counter[str]
    cheaper: Counter[PoolVm]

    @property
    def allowed(self) -> Counter[PoolVm]:
        """The VMs and the vacancies."""
        return self.kept + self.vacant + self.released

    def paid_first(self, sizes: Sequence[SizeChoice], priority: Priority) -> tuple[SizeChoice, ...]:
        """Move the sizes of which paid VMs are left to the front."""
        is_regular = priority is Priority.REGULAR
        return tuple(
            sorted(sizes, key=lambda one: not (is_regular and self.paid[one.name.lower()]))
        )

    def count(self, pool: str) -> int:
        """Count the VMs and the vacancies of a pool."""
        return self.priorities(pool).total()

    def priorities(self, pool: str) -> Counter[Priority]:
        """Count the VMs and the vacancies of a pool by priority."""
        kinds = (self.kept + self.vacant).elements()
        return Counter(kind.vm.priority for kind in kinds if kind.pool == pool)

    def vacancies(self, pool: Pool) -> Counter[Priority]:
        """Count the vacancies of a pool."""
        return Counter(one.vm.priority for one in self.vacant.elements() if one.pool == pool.name)

    def stand_ins(self, pool: Pool) -> Counter[Priority]:
        """Count the VMs of a pool that have the part of a more expensive one."""
        return Counter(one.vm.priority for one in self.cheaper.elements() if one.pool == pool.name)

    def refusal(self, pool: Pool, size: str, priority: Priority) -> Blocked | None:
        """Return why a pool gets no VM of this size; None if it does."""
        terms, new = self.terms, new_vm(pool, size, priority)
        if not terms.facts.limits:
            return None
        if (old := self._vacancy(new)) is not None:
            if not terms.costs_more(Counter([old]), Counter([new])):
                return None
            # A rollback is not blocked, also if the earlier size is the more expensive one.
            is_next = old.pool == pool.name and terms.successor(pool, old) == new
            if is_next and terms.is_rolled_back(pool):
                return None
        excess = terms.excess(self.with_vm(new).allowed)
        words = f"one more {priority} VM of {size}: {excess}"
        return Blocked(Prevented.COST_LIMIT, words) if excess else None

    def why_size(self, pool: Pool, size: str, preferred: str, priority: Priority) -> str:
        """Return the end of a sentence on why a VM does not get the preferred size; empty if the cost is not the reason."""
        if size == preferred:
            return ""
        if priority is Priority.REGULAR and self.paid[size.lower()]:
            return f"; {size} is paid for"
        is_refused = self.refusal(pool, preferred, priority) is not None
        return f"; a cost limit does not allow {preferred}" if is_refused else ""

    def after(self, pool: Pool, size: str, priority: Priority) -> Allowance:
        """Return the allowance after a pool has got a new VM."""
        return self.with_vm(new_vm(pool, size, priority))

    def with_vm(self, new: PoolVm) -> Allowance:
        """Return the allowance with one more VM."""
        old = self._vacancy(new)
        filled = Counter([old] if old else [])
        is_own = old in self.vacant and old is not None and old.pool == new.pool
        return replace(
            self,
            kept=self.kept + Counter([new]),
            vacant=self.vacant - filled if is_own else self.vacant,
            released=self.released if is_own else self.released - filled,
            paid=self.paid - Counter([new.vm.size] if new.vm.priority is Priority.REGULAR else []),
        )

    def holding(self, like: PoolVm) -> Allowance:
        """Return the allowance in which no other VM can fill the vacancy of this one: of its kind, else the cheapest of its pool."""
        own = [one for one in self.vacant if one.pool == like.pool]
        if not own:
            return self
        return self.with_vm(min(own, key=lambda one: (one != like, self.terms.by_price(one))))

    def _vacancy(self, new: PoolVm) -> PoolVm | None:
        """Return the vacancy that a VM fills: of the same kind, else of the same priority, else the most expensive."""
        found = [one for one in self.vacant if one.pool == new.pool] or list(self.released)
        return max(
            found,
            key=lambda one: (
                one.vm == new.vm,
                one.vm.priority is new.vm.priority,
                self.terms.by_price(one),
            ),
            default=None,
        )
