"""The last stage of the wanted count: how many VMs the cost limits allow.

The planner takes that number for the size of a pool, so a fleet at its limit is updated and repaired like any other. It
is never below the VMs that exist, except that of a VM, its successor and its substitute only one may be allowed.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.cost.planning import allowance, count_recorded, places_of
from controller.core.cost.terms import new_vm
from controller.core.gate.kept_promises import being_replaced
from controller.core.model.reasons import Prevented
from controller.core.placement import spot_mix
from controller.core.protection.deletion_blockers import DeletionBlocker, DeletionBlockers
from controller.core.rollout.members import has_size
from controller.core.scaling.substitutes import find_doubles
from controller.core.stateful.names import slot_of
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.cost.allowance import Allowance
    from controller.core.model.observed import Member
    from controller.core.model.reasons import Blocked
    from controller.spec.values import Pool


def with_affordable_counts(context: PlanningContext) -> PlanningContext:
    """Return the context in which no pool wants more VMs than the limits allow. A voting group keeps its size."""
    fleet, costs = context.fleet, context.observed.costs
    if costs is None or not costs.limits or fleet.absent or fleet.quorum:
        return context
    by_phase = context.by_phase
    present = (*by_phase.active, *filter(context.counts, by_phase.failed))
    members = [vm for vm in present if vm.name not in context.lost]
    doubles = find_doubles(context, members)
    single = _without_replaced(context, [vm for vm in members if vm.name not in doubles])
    growth = _Growth(context, allowance(context, single), _turning_spot(context, members, doubles))
    # A VM that is there for work on another one gets no place of its own: the planner would want a further one for that work.
    staying = {name for name, other in doubles.items() if other not in context.disruption_records}
    for pool in fleet.pools:
        growth.keep(pool, [vm for vm in context.members_of(pool, members) if vm.name in staying])
    for pool in fleet.pools:
        growth.grow(pool)
    if not growth.refusals:
        return context
    counts = _counts(context, growth, single)
    pools = {pool.name: pool.limited_to(counts[pool.name]) for pool in fleet.pools}
    refused = (why for name, why in growth.refusals.items() for _ in range(pools[name].over_limit))
    return replace(
        context.with_pools(pools),
        over_limit=tuple(refused),
        unaffordable=frozenset(growth.unaffordable),
        blockers=DeletionBlockers({**growth.undecided, **context.blockers.by_name}),
    )


def _without_replaced(context: PlanningContext, members: Sequence[Member]) -> list[Member]:
    """Leave out as many VMs that are being replaced as there are VMs beyond those that were allowed.

    No tag links a VM to its successor if that took the place of a failed one, or a person has removed the tag.
    """
    unrecorded = len(members) - count_recorded(context)
    marked = {name for name, one in context.disruption_records.items() if one.asks_for_successor}
    replaced = [vm.name for vm in members if vm.name in marked][: max(0, unrecorded)]
    return [vm for vm in members if vm.name not in replaced]


def _turning_spot(
    context: PlanningContext, members: Sequence[Member], doubles: Mapping[str, str]
) -> Counter[str]:
    """Count the Regular VMs of each pool that are being replaced and have a Spot successor."""
    spot = {vm.name for vm in members if vm.instance.priority is Priority.SPOT}
    originals = {doubles[name] for name in spot & doubles.keys()} - spot - doubles.keys()
    return Counter(context.pools[name].name for name in originals & being_replaced(context))


def standing_in(context: PlanningContext, members: Sequence[Member]) -> tuple[str, ...]:
    """Return the unaffordable VMs of pools that lack others. They do not count until those exist, and are surplus then.

    While other VMs are replaced, the surge is theirs.
    """
    if not context.unaffordable or context.decisions.replacing:
        return ()
    others = Counter(
        context.pools[vm.name].name for vm in members if vm.name not in context.unaffordable
    )
    found = ((vm.name, context.pools[vm.name]) for vm in members if vm.name in context.unaffordable)
    return tuple(name for name, pool in found if others[pool.name] < pool.count)


def report(context: PlanningContext, draft: PlanDraft) -> None:
    """Add an entry for each VM that a limit does not allow."""
    draft.blocked += context.over_limit


@dataclass(slots=True)
class _Growth:
    """Adds one VM after the other, as long as it fits.

    Attributes:
        context: Input of the plan.
        allowed: The VMs and vacancies so far.
        turning_spot: How many Regular VMs the mix counts as their Spot successors, by pool name.
        refusals: Why a pool gets no further VM, by pool name.
        unaffordable: Existing VMs that do not fit, or may not.
        undecided: Existing VMs of which it is unknown whether they fit.
    """

    context: PlanningContext
    allowed: Allowance
    turning_spot: Counter[str]
    refusals: dict[str, Blocked] = field(default_factory=dict)
    unaffordable: set[str] = field(default_factory=set)
    undecided: dict[str, DeletionBlocker] = field(default_factory=dict)

    def keep(self, pool: Pool, doubles: Sequence[Member]) -> None:
        """Allow VMs that exist beside another one, before any new VM.

        A scale-in may keep any of them. So the most expensive come first, and a cheaper one adds no place after a refusal.
        A Spot VM adds none if the mix asks for a Regular one next, because that would get the place.
        """
        terms = self.allowed.terms
        kinds = {vm.name: new_vm(pool, vm.instance.size, vm.instance.priority) for vm in doubles}
        for member in sorted(doubles, key=lambda vm: terms.by_price(kinds[vm.name]), reverse=True):
            size, priority = member.instance.size, member.instance.priority
            vacancies = self.allowed.vacancies(pool)
            has_place = vacancies[priority] > 0
            if not vacancies and self.allowed.count(pool.name) >= pool.count:
                continue
            # If it was allowed, it stays also with a size that a person has given it.
            is_known_size = has_size(pool, member) or kinds[member.name] in self.allowed.kept
            is_resized = has_place and not is_known_size
            refusal = None if is_resized else self.allowed.refusal(pool, size, priority)
            after = self.allowed.after(pool, size, priority)
            if refusal is None:
                is_kept = pool.name not in self.refusals and self._pays_for_mix(pool, member)
                if has_place or is_kept:
                    self.allowed = after
                continue
            self.refusals[pool.name] = refusal
            self.unaffordable.add(member.name)
            is_given_up = member.instance.zone in self.context.fleet.placement.excluded
            if not (is_given_up or terms.surely_exceeds(after.allowed)):
                words = f"kept, because {terms.excess(after.allowed)}"
                self.undecided[member.name] = DeletionBlocker(Prevented.COST_LIMIT, words)

    def grow(self, pool: Pool) -> None:
        """Allow the cheapest new VMs of a pool, in the order of its Spot mix."""
        found = self.allowed
        self.allowed = replace(found, kept=found.kept + found.vacant, vacant=Counter())
        while self.allowed.count(pool.name) < pool.count and pool.name not in self.refusals:
            size, priority = self._next_in_mix(pool)
            if refusal := self.allowed.refusal(pool, size, priority):
                self.refusals[pool.name] = refusal
            else:
                self.allowed = self.allowed.after(pool, size, priority)

    def _pays_for_mix(self, pool: Pool, member: Member) -> bool:
        """Whether a VM has the priority that the Spot mix asks for next, or costs at least as much as such a VM."""
        size, priority = self._next_in_mix(pool)
        own = new_vm(pool, member.instance.size, member.instance.priority)
        is_cheaper = self.allowed.terms.costs_more(
            Counter([own]), Counter([new_vm(pool, size, priority)])
        )
        return member.instance.priority is priority or not is_cheaper

    def _next_in_mix(self, pool: Pool) -> tuple[str, Priority]:
        """Return the cheapest size and the priority of the VM that the Spot mix of a pool asks for next."""
        present = self.allowed.priorities(pool.name)
        turning = self.turning_spot[pool.name]
        present.update({Priority.REGULAR: -turning, Priority.SPOT: turning})
        split = spot_mix.split_by_priority(pool, present, 1)
        priority = max(split, key=split.__getitem__)
        return self.allowed.terms.cheapest_size(pool, priority), priority


def _counts(context: PlanningContext, growth: _Growth, single: Sequence[Member]) -> dict[str, int]:
    """Return the count of each pool by name."""
    present = Counter(context.pools[vm.name].name for vm in single)
    counts = Counter({pool.name: pool.count for pool in context.fleet.pools})
    places = Counter({pool.name: places_of(pool) for pool in context.fleet.pools})
    # The VMs that an edit takes from a pool serve in place of refused ones, so the fleet goes on wanting them.
    surplus = (present - places).total() + len(context.by_phase.outside)
    undeletable = Counter(vm.pool for vm in growth.allowed.kept.elements()) - places
    serving = min(surplus, growth.allowed.released.total() + undeletable.total())
    for pool in (pool for pool in context.fleet.pools if pool.name in growth.refusals):
        allowed = max(growth.allowed.count(pool.name), _highest_slot(context, pool))
        counts[pool.name] = min(pool.count, allowed + serving)
        serving -= max(0, counts[pool.name] - allowed)
    return counts


def _highest_slot(context: PlanningContext, pool: Pool) -> int:
    """A lower count would give up a slot that has a VM."""
    members = context.members_of(pool, context.by_phase.live) if context.fleet.identity else ()
    slots = (slot_of(context.fleet.ref, vm.instance) for vm in members)
    return max((slot.number for slot in slots if slot), default=0)
