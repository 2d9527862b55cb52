"""Whether the network, the sizes and the quota allow the VMs of a fleet, by the rules of the planner."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.context.planning_context import count_active
from controller.core.doctor.checks import Topic
from controller.core.early_warnings import headroom
from controller.core.model.observed import Memory
from controller.core.model.phrases import counted, of_pool
from controller.core.model.reasons import Blocked, Prevented
from controller.core.placement import network_preflight
from controller.core.placement.offerings import PoolOfferings
from controller.core.stateful.nat_rules import missing_rules
from controller.spec.values import WhenUnsatisfiable
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.doctor.checks import Check
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.core.placement.offerings import QuotaBudget
    from controller.spec.values import Fleet, Pool
    from providers.base import Catalog, NetworkFacts

_NO_ADDRESS = frozenset({Prevented.SUBNET_FULL, Prevented.NO_NAT_PORT})
REPORTED = _NO_ADDRESS | {
    Prevented.NETWORK_MISSING,
    Prevented.BASIC_LOAD_BALANCER,
    Prevented.NO_OUTBOUND,
    Prevented.NOT_OFFERED,
    Prevented.QUOTA,
}
"""The obstacles of a plan that the checks of this module report."""


class Capacity:
    """The checks of one fleet. ``planned`` is None if the fleet could not be planned; ``remedies`` are by reason."""

    def __init__(
        self,
        fleet: Fleet,
        catalog: Catalog,
        planned: tuple[Observed, Plan] | None,
        remedies: Mapping[Prevented, str],
    ) -> None:
        self._observed = planned[0] if planned else None
        self._plan = planned[1] if planned else None
        self._fleet = with_counts(fleet, self._observed) if self._observed else fleet
        self._catalog = catalog
        self._remedies = remedies

    def checks(self, shared: QuotaBudget) -> Iterator[Check]:
        """Yield all checks. The missing VMs are added to ``shared``, the quota that other fleets use too."""
        for pool in self._fleet.pools:
            yield self._network(pool)
            yield self._sizes(pool)
        yield self._quota(shared)

    def _network(self, pool: Pool) -> Check:
        topic, facts = Topic("network", self._fleet.title), self._catalog.network
        if facts is None:
            return topic.unknown("the provider does not show the network")
        full = (one for one in self._blocked if one.reason in _NO_ADDRESS)
        if fault := network_preflight.fault_of(pool, facts) or next(full, None):
            return self._failure(topic, pool, fault)
        if missing := list(missing_rules(self._fleet, pool, facts)):
            return topic.failed("; ".join(missing), "create the rules, or correct inboundNatRules")
        if unread := network_preflight.unread_parts(network_preflight.question_of([pool]), facts):
            return topic.unknown(of_pool(pool.name, f"{', '.join(unread)} could not be read"))
        if limit := next(self._network_limits(pool, facts), None):
            return topic.warning(limit, "correct or enlarge the subnet, or use another one")
        return topic.ok(of_pool(pool.name, "its subnets exist, and VMs have outbound access"))

    def _network_limits(self, pool: Pool, facts: NetworkFacts) -> Iterator[str]:
        yield from network_preflight.unusable_spares(pool, facts)
        for need in self._later_needs():
            if need.pool.name == pool.name:
                yield from (one.message for one in headroom.address_findings(need, facts))

    def _sizes(self, pool: Pool) -> Check:
        topic, where = Topic("sizes", self._fleet.title), self._fleet.placement
        if not self._catalog.sizes:
            return topic.unknown("; ".join(self._catalog.unread) or "Azure lists no sizes")
        # A pass tries a named size that Azure does not list. Here that is what the user wants to know.
        offerings = PoolOfferings(replace(pool, has_selected_sizes=True), self._catalog, Memory())
        zones = [one for one in where.zones or (None,) if one not in where.excluded]
        closed = [found for zone in zones if (found := offerings.refusal_in(zone))]
        is_blocking = where.when_unsatisfiable is WhenUnsatisfiable.BLOCK
        if closed and (is_blocking or len(closed) == len(zones)):
            return self._failure(topic, pool, closed[0])
        named = () if pool.has_selected_sizes else pool.sizes
        priority = Priority.SPOT if pool.spot else Priority.REGULAR
        refusals = (offerings.refusal(size, zone, priority) for size in named for zone in zones)
        if limits := dict.fromkeys(one.detail for one in (*closed, *refusals) if one):
            words = of_pool(pool.name, "; ".join(limits))
            return topic.warning(words, self._remedies[Prevented.NOT_OFFERED])
        return topic.ok(of_pool(pool.name, f"offered in {self._catalog.location}"))

    def _quota(self, shared: QuotaBudget) -> Check:
        topic, remedy = Topic("quota", self._fleet.title), self._remedies[Prevented.QUOTA]
        if self._catalog.unread or not self._catalog.quotas:
            return topic.unknown("; ".join(self._catalog.unread) or "Azure lists no quota")
        if self._observed is None or self._plan is None:
            return topic.unknown("it is unknown how many VMs the fleet has")
        if shortage := next(self._shortages(self._observed, self._plan, shared), None):
            return topic.failed(shortage, remedy)
        for pool in self._fleet.pools:
            if not any(one.name in self._catalog.sizes for one in pool.sizes):
                return topic.unknown(of_pool(pool.name, "Azure lists none of the sizes"))
        if later := [words for need in self._later_needs() for words in self._lacking(need)]:
            return topic.warning("; ".join(later), remedy)
        return topic.ok(f"enough for {counted(self._fleet.count, 'VM')}")

    def _shortages(self, observed: Observed, plan: Plan, shared: QuotaBudget) -> Iterator[str]:
        needs = [self._need(observed, pool, "the spec", pool.count) for pool in self._fleet.pools]
        # A plan that the network blocks does not get as far as the quota.
        yield from (words for need in needs for words in self._lacking(need))
        yield from (one.detail for one in self._blocked if one.reason is Prevented.QUOTA)
        if not all(self._fits_beside_others(need, plan, shared) for need in needs):
            yield "the quota has no room for its new VMs beside those of the other pools and fleets"

    def _fits_beside_others(self, need: headroom.Need, plan: Plan, shared: QuotaBudget) -> bool:
        """Take the missing VMs of a pool from ``shared``. The plan may have only some, as with slots or a quorum."""
        offerings = PoolOfferings(need.pool, self._catalog, Memory())
        steps = [step for step in plan.creates if step.pool == need.pool.name]
        planned = ((offerings.counted(step.size), step.priority, 1) for step in steps)
        others = replace(need, more=need.more - len(steps))
        return shared.take_all(planned) and not self._lacking(others, shared)

    def _later_needs(self) -> Iterator[headroom.Need]:
        """Yield what rollouts, schedules and autoscaling can ask for."""
        if self._observed is None:
            return
        yield from headroom.needs(self._fleet, self._observed, None)
        for pool in self._fleet.pools:
            if pool.autoscale and pool.autoscale.max_replicas > pool.count:
                yield self._need(self._observed, pool, "maxReplicas", pool.autoscale.max_replicas)

    def _need(self, observed: Observed, pool: Pool, cause: str, total: int) -> headroom.Need:
        present = count_active(self._fleet, observed, observed.observed_at)[pool.name]
        present += sum((one.pool or "") == pool.name for one in observed.warm)
        # With its count, a shortage below it would be left to the blocked creations of a plan.
        return headroom.Need(pool.supposing(0), cause, total, total - present)

    def _lacking(self, need: headroom.Need, shared: QuotaBudget | None = None) -> list[str]:
        found = headroom.quota_findings(need, self._catalog, self._fleet.placement.zones, shared)
        return [one.message for one in found]

    @property
    def _blocked(self) -> tuple[Blocked, ...]:
        return self._plan.blocked if self._plan else ()

    def _failure(self, topic: Topic, pool: Pool, fault: Blocked) -> Check:
        return topic.failed(of_pool(pool.name, fault.detail), self._remedies[fault.reason])
