"""Which VM sizes can be created in a zone: offered by Azure, not refused recently, and within quota."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Protocol

from controller.core.model import unavailable_offerings
from controller.core.model.reasons import Blocked, Prevented
from controller.spec.values import SizeAllocation
from providers.base import Priority
from providers.documents import mapping_in, mappings_in

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.core.model.observed import Member, Memory, UnavailableOffering
    from controller.spec.values import Fleet, Pool, SizeChoice
    from providers.base import Catalog, SizeFacts

REGIONAL_QUOTA = "cores"
SPOT_QUOTA = "lowPriorityCores"


class Costs(Protocol):
    """What cost limits and paid sizes allow."""

    def paid_first(self, sizes: Sequence[SizeChoice], priority: Priority) -> tuple[SizeChoice, ...]:
        """Move the sizes of which paid VMs are left to the front."""
        ...

    def vacancies(self, pool: Pool) -> Counter[Priority]:
        """Count the VMs of a pool that were allowed before, and are lost or about to be replaced."""
        ...

    def stand_ins(self, pool: Pool) -> Counter[Priority]:
        """Count the VMs of a pool that have the part of a more expensive one."""
        ...

    def refusal(self, pool: Pool, size: str, priority: Priority) -> Blocked | None:
        """Return why a pool gets no VM of this size; None if it does."""
        ...

    def why_size(self, pool: Pool, size: str, preferred: str, priority: Priority) -> str:
        """Say why a VM does not get the preferred size, if the cost is the reason."""
        ...

    def after(self, pool: Pool, size: str, priority: Priority) -> Costs:
        """Return what is allowed after a pool has got a new VM."""
        ...


@dataclass(slots=True)
class QuotaBudget:
    """The vCPUs that remain under each quota while a plan is made. Without a catalog there are no limits.

    Azure counts Spot VMs only against the low-priority quota, and Regular VMs against the quotas of their family and
    of the region. ``tried`` are the half-open refusals that a running or planned creation tries. ``costs`` is what the cost
    limits and paid sizes allow; None without any.
    """

    catalog: Catalog | None
    taken: Counter[str] = field(default_factory=Counter)
    tried: frozenset[UnavailableOffering] = frozenset()
    costs: Costs | None = None

    def lacking(self, facts: SizeFacts | None, priority: Priority) -> str | None:
        """Return the name of the quota that one more VM would exceed, or None."""
        if self.catalog is None or facts is None:
            return None
        for name in _quotas(facts, priority):
            quota = self.catalog.quotas.get(name)
            if quota and quota.used + self.taken[name] + facts.vcpus > quota.limit:
                return name
        return None

    def copy(self) -> QuotaBudget:
        """Return an independent copy."""
        return replace(self, taken=Counter(self.taken))

    def take_all(self, vms: Iterable[tuple[SizeFacts | None, Priority, int]]) -> bool:
        """Add these numbers of VMs if the quotas have room for all of them. Return whether they have."""
        after = self.copy()
        for facts, priority, number in vms:
            if facts is None:
                continue
            # ``lacking`` checks the last one.
            for name in _quotas(facts, priority):
                after.taken[name] += facts.vcpus * (number - 1)
            if after.lacking(facts, priority):
                return False
            after.take(facts, priority)
        self.continue_from(after)
        return True

    def continue_from(self, copy: QuotaBudget) -> None:
        """Take what has been taken from a copy since it was made."""
        self.taken, self.tried, self.costs = copy.taken, copy.tried, copy.costs

    def take(
        self, facts: SizeFacts | None, priority: Priority, tries: Iterable[UnavailableOffering] = ()
    ) -> None:
        """Add one VM, whose creation ``tries`` these half-open refusals."""
        if tries:
            self.tried |= frozenset(tries)
        if facts is not None:
            for name in _quotas(facts, priority):
                self.taken[name] += facts.vcpus

    def describe(self, name: str) -> str:
        """Describe a quota: ``standardDSv5Family: 4 of 100 vCPUs left after this plan``."""
        quota = self.catalog.quotas.get(name) if self.catalog else None
        if quota is None:
            return name
        left = max(0, quota.limit - quota.used - self.taken[name])
        return f"{name}: {left} of {quota.limit} vCPUs left after this plan"


@dataclass(frozen=True, slots=True)
class PoolOfferings:
    """The available sizes of one pool, by zone and priority. ``zone`` can be a fault domain (``Topology.place_of``).

    ``trials`` has the zone and priority in which each half-open refusal is tried. Elsewhere it still applies. With
    ``spent``, sizes for which this budget has no quota left are unavailable. ``members`` show which failures a new VM has followed.
    """

    pool: Pool
    catalog: Catalog | None
    memory: Memory
    members: Sequence[Member] = field(default=(), kw_only=True)
    trials: Mapping[UnavailableOffering, tuple[str | None, Priority]] = field(default_factory=dict)
    spent: QuotaBudget | None = None
    _available: dict[tuple[str | None, Priority], tuple[SizeChoice, ...]] = field(
        default_factory=dict, init=False, repr=False, compare=False
    )
    _counted: dict[str, SizeFacts | None] = field(
        default_factory=dict, init=False, repr=False, compare=False
    )

    @property
    def ranked(self) -> tuple[SizeChoice, ...]:
        """The sizes of the pool by rank; sizes of equal rank in the order of the spec."""
        return tuple(sorted(self.pool.sizes, key=lambda choice: choice.rank))

    def available(self, zone: str | None, priority: Priority) -> tuple[SizeChoice, ...]:
        """Return the available sizes by rank. Quotas count only if they are ``spent``."""
        if (zone, priority) not in self._available:
            self._available[zone, priority] = tuple(
                choice for choice in self.ranked if self.refusal(choice, zone, priority) is None
            )
        return self._available[zone, priority]

    def refusal(self, choice: SizeChoice, zone: str | None, priority: Priority) -> Blocked | None:
        """Return why a size is not available in a zone, or None if it is."""
        facts = self.facts(choice.name)
        if facts is None and self.pool.has_selected_sizes and self.catalog and self.catalog.sizes:
            where = self.catalog.location
            return Blocked(Prevented.NOT_OFFERED, f"{choice.name} is not offered in {where}")
        if facts is not None:
            reason = _not_offered(facts, unavailable_offerings.zone_in(zone), priority)
            if not (reason or facts.accelerated_networking) and _is_accelerated(self.pool):
                reason = "does not support accelerated networking"
            if reason:
                return Blocked(Prevented.NOT_OFFERED, f"{choice.name} {reason}")
        if self.spent and (quota := self.spent.lacking(self.counted(choice.name), priority)):
            return Blocked(Prevented.QUOTA, f"the quota {quota} has no room for {choice.name}")
        unavailable = unavailable_offerings.find_unavailable(
            self.memory,
            self.catalog,
            zone=zone,
            size=choice.name,
            priority=priority,
            template=self.pool.template.fingerprint,
            within=unavailable_offerings.within(self.pool.template.document),
        )
        if unavailable is None:
            return self._half_open(choice, zone, priority)
        where = unavailable_offerings.describe(unavailable.zone)
        detail = f"no {priority} capacity for {choice.name}{where} ({unavailable.code})"
        # Only a failure without a known lack of capacity is limited to a template.
        if unavailable.template and unavailable.code != unavailable_offerings.EVICTED:
            detail = (
                f"a creation of {choice.name}{where} has failed ({unavailable.code}) and is tried again later; "
                "its error says whether the template is the cause"
            )
        return Blocked(Prevented.NO_CAPACITY, detail, until=unavailable.until)

    def tries(
        self, choice: SizeChoice, zone: str | None, priority: Priority
    ) -> tuple[UnavailableOffering, ...]:
        """Return the half-open refusals that a creation of this size would try."""
        if not self.memory.half_open:
            return ()
        return unavailable_offerings.half_open_for(
            self.memory,
            self.catalog,
            zone=zone,
            size=choice.name,
            priority=priority,
            template=self.pool.template.fingerprint,
            within=unavailable_offerings.within(self.pool.template.document),
        )

    def keeps_failing(self, choice: SizeChoice, zone: str | None, priority: Priority) -> bool:
        """Whether the delay of a size is over, and no VM has been created since it began.

        Other sizes are tried first then. If passes are rare, none falls into the delay.
        """
        return any(map(self._is_unresolved, self.tries(choice, zone, priority)))

    def without_failing(self, remembered: Iterable[UnavailableOffering]) -> PoolOfferings:
        """Return the offerings as they were during the delays of those failures that no new VM has followed."""
        failing = tuple(filter(self._is_unresolved, remembered))
        if not failing:
            return self
        memory = replace(self.memory, unavailable=(*self.memory.unavailable, *failing))
        return replace(self, memory=memory)

    def _is_unresolved(self, refusal: UnavailableOffering) -> bool:
        had_delay = bool(unavailable_offerings.delay(refusal.failures))
        failed_at = unavailable_offerings.last_failure(refusal)
        return had_delay and not unavailable_offerings.has_new_vm(self.members, failed_at)

    def is_trial(self, zone: str | None, priority: Priority) -> bool:
        """Whether every available size is half-open, so that only one VM may be created."""
        sizes = self.available(zone, priority)
        return bool(sizes) and all(self.tries(one, zone, priority) for one in sizes)

    def _half_open(
        self, choice: SizeChoice, zone: str | None, priority: Priority
    ) -> Blocked | None:
        here = (zone, priority)
        waiting = [
            one for one in self.tries(choice, zone, priority) if self.trials.get(one) != here
        ]
        return half_open_block(choice, waiting[0]) if waiting else None

    def first_refusal(self, zone: str | None, priority: Priority) -> Blocked | None:
        """Return the refusal that ends first among all sizes, or None if none is refused."""
        found = [self.refusal(choice, zone, priority) for choice in self.pool.sizes]
        known = [one for one in found if one is not None]
        ending = [one for one in known if one.until is not None]
        if ending:
            return min(ending, key=lambda one: (str(one.until), one.detail))
        return min(known, key=lambda one: one.reason is not Prevented.QUOTA, default=None)

    def refusal_in(self, zone: str | None, wanted: Priority | None = None) -> Blocked | None:
        """Return why no VM of the pool, or none of a ``wanted`` priority, can even be tried in a zone; None if one can."""
        spot = self.pool.spot
        priorities = [Priority.SPOT] if spot else []
        if (
            not spot
            or spot.fallback_to_regular
            or spot.base_regular
            or spot.regular_percentage_above_base
        ):
            priorities.append(Priority.REGULAR)
        falls_back = wanted is Priority.SPOT and spot and spot.fallback_to_regular
        if wanted and not falls_back:
            priorities = [wanted]
        found = (
            self.refusal(size, zone, priority)
            for size in self.pool.sizes
            for priority in priorities
        )
        if any(refusal is None or refusal.reason is Prevented.PROBING for refusal in found):
            return None
        return self.first_refusal(zone, priorities[0])

    def choose(
        self, zone: str | None, priority: Priority, budget: QuotaBudget, present: Counter[str]
    ) -> SizeChoice | str | Blocked:
        """Return the size of one more VM, the name of the quota that is exhausted, or that all sizes cost too much.

        ``present`` counts the VMs of the pool by size in lower case. If all sizes are being tried, the result is empty.
        """
        lacking, costs, too_dear = "", budget.costs, None
        choices = self.available(zone, priority)
        if self.pool.size_allocation is SizeAllocation.CAPACITY_SPREAD:
            choices = tuple(sorted(choices, key=lambda one: (_load(one, present), one.rank)))
        if costs:
            choices = costs.paid_first(choices, priority)
        for choice in sorted(choices, key=lambda size: self.keeps_failing(size, zone, priority)):
            if budget.tried and budget.tried & frozenset(self.tries(choice, zone, priority)):
                continue
            if costs and (found := costs.refusal(self.pool, choice.name, priority)):
                too_dear = too_dear or found
                continue
            refused = budget.lacking(self.counted(choice.name), priority)
            if refused is None:
                return choice
            lacking = lacking or refused
        return lacking or too_dear or ""

    def counted(self, size: str) -> SizeFacts | None:
        """Return the properties of a size for the quota, or None if a VM of it uses none.

        A capacity reservation counts against the quota already, so its VMs do not count again.
        """
        if size not in self._counted:
            reservation = mapping_in(self.pool.template.document, "capacityReservation")
            self._counted[size] = None if reservation else self.facts(size)
        return self._counted[size]

    def facts(self, size: str) -> SizeFacts | None:
        """Return the properties of a size in the catalog, or None if they are unknown."""
        return self.catalog.sizes.get(size) if self.catalog else None


def offers_all(catalog: Catalog, fleets: Iterable[Fleet]) -> bool:
    """Whether the catalog has all sizes of the fleets in its location, in all their zones."""
    return all(
        (facts := catalog.sizes.get(choice.name)) is not None
        and not _not_offered(facts, zone, Priority.SPOT if pool.spot else Priority.REGULAR)
        for fleet in fleets
        if fleet.ref.location.lower() == catalog.location.lower()
        for pool in fleet.pools
        for choice in pool.sizes
        for zone in fleet.placement.zones or (None,)
    )


def most_quota(pool: Pool, catalog: Catalog) -> Counter[str]:
    """Return the most vCPUs that one new VM of a pool can need of each quota."""
    needed: Counter[str] = Counter()
    for facts in filter(None, (catalog.sizes.get(choice.name) for choice in pool.sizes)):
        for priority in tuple(Priority) if pool.spot else (Priority.REGULAR,):
            needed |= Counter(dict.fromkeys(_quotas(facts, priority), facts.vcpus))
    return needed


ONE_VM_TRIES = "one VM is created as a test, and others follow when it runs"


def half_open_block(choice: SizeChoice, one: UnavailableOffering) -> Blocked:
    """Return why a VM waits: one creation tries a refused size first."""
    where = unavailable_offerings.describe(one.zone)
    detail = f"Azure refused {choice.name}{where} ({one.code}); {ONE_VM_TRIES}"
    return Blocked(
        Prevented.PROBING, detail, until=one.until + unavailable_offerings.HALF_OPEN_TIME
    )


def _load(choice: SizeChoice, present: Counter[str]) -> float:
    """Return the number of VMs of a size for its weight, with one more VM."""
    return (present[choice.name.lower()] + 1) / choice.weight


def _quotas(facts: SizeFacts, priority: Priority) -> tuple[str, ...]:
    if priority is Priority.SPOT:
        return (SPOT_QUOTA,)
    return (facts.family, REGIONAL_QUOTA)


def _is_accelerated(pool: Pool) -> bool:
    network = mapping_in(pool.template.document, "networkProfile")
    nics = mappings_in(network, "networkInterfaceConfigurations")
    return any(mapping_in(one, "properties").get("enableAcceleratedNetworking") for one in nics)


def _not_offered(facts: SizeFacts, zone: str | None, priority: Priority) -> str:
    if facts.unavailable:
        return f"is not offered to this subscription ({facts.unavailable})"
    if zone is not None and (zone not in facts.zones or zone in facts.restricted_zones):
        return f"is not offered in zone {zone}"
    if priority is Priority.SPOT and not facts.spot:
        return "is not offered as Spot"
    return ""
