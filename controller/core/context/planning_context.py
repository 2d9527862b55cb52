"""The data that all parts of one plan use: VMs by phase, deletion blockers, domains and open serial numbers."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from functools import wraps
from operator import attrgetter
from typing import TYPE_CHECKING, Any

from controller.core.autoscale.counts import with_counts
from controller.core.context import pending_deletions
from controller.core.disruption import disruption_records
from controller.core.model import existing_set, serials, unavailable_offerings
from controller.core.model.availability import (
    AVAILABLE,
    FAILED_OR_EVICTED,
    LEAVING,
    UNHEALTHY_PHASES,
    Phase,
    classify,
    is_surely_off,
)
from controller.core.model.pools import assign_with_role, read_pools
from controller.core.model.reasons import Reason
from controller.core.model.topology import Topology, read_topology
from controller.core.model.unclaimed import find_unclaimed
from controller.core.placement.spread import Cell, Layout
from controller.core.protection import deletion_blockers
from controller.core.protection.managed_locks import being_unlocked
from providers.base import Priority
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence
    from datetime import datetime

    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.availability import Answer, Availability
    from controller.core.model.observed import Member, Memory, Observed
    from controller.core.model.reasons import Blocked
    from controller.core.model.serials import OpenSerials
    from controller.core.placement.successor_places import Awaited
    from controller.core.protection.deletion_blockers import DeletionBlockers
    from controller.core.scaling.victims import DeletionGuard
    from controller.spec.values import Fleet, Pool, PoolVersion

type ScaleInRule = Callable[[PlanningContext], DeletionGuard | None]
"""Returns the guard of a feature; None if the fleet does not use it."""

_NAME = attrgetter("name")
_FACTS = sentinel("_FACTS")
"""The key of ``facts`` among the results of a context with decisions."""


@dataclass(frozen=True, slots=True)
class MembersByPhase:
    """The VMs of the scale set by phase.

    Attributes:
        unmanaged: Not managed, and not adopted in this pass.
        deleting: Being deleted.
        failed: Failed creations and evicted VMs, which are replaced.
        active: All other managed VMs.
        creating: Those of ``active`` that are being created.
        unhealthy: Those of ``active`` that are unhealthy, degraded or failed.
        stuck_deleting: Being deleted for so long that other changes do not wait for them.
        outside: In none of the groups above but ``deleting``, because the spec no longer has their pool.
    """

    unmanaged: tuple[Member, ...]
    deleting: tuple[Member, ...]
    failed: tuple[Member, ...]
    active: tuple[Member, ...]
    creating: tuple[Member, ...]
    unhealthy: tuple[Member, ...]
    stuck_deleting: tuple[Member, ...] = ()
    outside: tuple[Member, ...] = ()

    @property
    def live(self) -> tuple[Member, ...]:
        """Managed VMs that are not being deleted, by name."""
        return tuple(sorted(self.active + self.failed + self.outside, key=_NAME))


@dataclass(frozen=True, slots=True)
class Source:
    """What the new VMs of a pool are created from.

    Attributes:
        image_version: The version to use if the template of the spec says ``latest``.
        allowed: How many more VMs may get the template of the spec; None if all may.
        earlier: The template and sizes for the others.
        earlier_image_version: As ``image_version``, for these.
        blocked: Why the others cannot be created, if ``earlier`` is unknown.
        kept: A scale-in keeps VMs with this template and these sizes rather than others; None: those of the spec.
        proven: Serving VMs with the earlier template, while the new one has not passed its steps.
    """

    image_version: str = ""
    allowed: int | None = None
    earlier: PoolVersion | None = None
    earlier_image_version: str = ""
    blocked: Blocked | None = None
    kept: PoolVersion | None = None
    proven: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Decisions:
    """What early phases of a plan decide, and later ones take as given.

    Attributes:
        undeleted_failures: VMs that are off and replaced, but cannot be deleted yet.
        replacing: VMs in whose place others are created, with the reason.
        sources: What the new VMs of pools with a rollout are created from, by pool name.
        awaited: The successors whose places must keep the promises of the spec.
        avoided: The domains that get no new VM, by pool name.
        in_base: VMs that get a successor beyond the count of their pool, to keep ``baseRegular``.
    """

    undeleted_failures: tuple[Member, ...] = ()
    replacing: Mapping[str, Reason] = field(default_factory=dict)
    sources: Mapping[str, Source] = field(default_factory=dict)
    awaited: Awaited | None = None
    avoided: Mapping[str, frozenset[str]] = field(default_factory=dict)
    in_base: tuple[Member, ...] = ()


UNDECIDED = Decisions()


@dataclass(frozen=True, slots=True)
class PlanningContext:
    """One fleet at one moment: the facts, which follow from the input of the plan, and the ``decisions`` made so far.

    Attributes:
        fleet: The spec, with the region and zones of its scale set, and the counts in force.
        observed: The observation.
        memory: What the process remembers.
        now: Time of the plan.
        open_serials: Serial numbers whose VMs may still appear.
        blockers: Why VMs must not be deleted.
        topology: The zones or fault domains.
        by_phase: The VMs by phase.
        pools: The pool of each VM.
        disruption_records: The entries of ``evenkeel-leaving``, by VM name.
        availability: The availability of each member. ``lifecycle/serving.py`` adds it and the next three.
        health: The same as an answer: yes if it is available, no if it is unavailable or being created.
        serving: As ``health``, but a VM that is drained or being restarted does not serve.
        unreached: VMs of an abandoned template that get no traffic, so that they stand in for no other VM.
        adopting: VMs to adopt.
        differences: What the spec asks for and the scale set cannot have.
        unclaimed: VMs that probably belong to the fleet but are not managed.
        lost: VMs that are kept but do not count, because their zone has failed.
        over_limit: For each VM that a cost limit has taken from the count of a pool, why.
        unaffordable: The successors and substitutes to which a cost limit gives no place of their own.
        scale_in_rules: The rules with which features keep VMs in a scale-in.
        decisions: The only field that is no fact.
    """

    fleet: Fleet
    observed: Observed
    memory: Memory
    now: datetime
    open_serials: OpenSerials
    blockers: DeletionBlockers
    topology: Topology
    by_phase: MembersByPhase
    pools: Mapping[str, Pool]
    disruption_records: Mapping[str, DisruptionRecord]
    availability: Mapping[str, Availability] = field(default_factory=dict)
    health: Mapping[str, Answer] = field(default_factory=dict)
    serving: Mapping[str, Answer] = field(default_factory=dict)
    unreached: frozenset[str] = frozenset()
    adopting: tuple[Member, ...] = ()
    differences: tuple[str, ...] = ()
    unclaimed: tuple[Member, ...] = ()
    lost: frozenset[str] = frozenset()
    over_limit: tuple[Blocked, ...] = ()
    unaffordable: frozenset[str] = frozenset()
    scale_in_rules: Sequence[ScaleInRule] = ()
    decisions: Decisions = UNDECIDED
    _results: dict[object, Any] = field(default_factory=dict, init=False, repr=False, compare=False)
    """What was computed from exactly this context. A changed copy starts without results."""

    @property
    def facts(self) -> PlanningContext:
        """This context without its decisions."""
        if self.decisions is UNDECIDED:
            return self
        return self.cached_with_decisions(_FACTS, lambda _: replace(self, decisions=UNDECIDED))

    def with_decisions(self, decisions: Decisions) -> PlanningContext:
        """Return a context with these decisions. It has the same ``facts``, so results that follow from these are kept."""
        if decisions is self.decisions:
            return self
        decided = replace(self, decisions=decisions)
        decided._results[_FACTS] = self.facts  # noqa: SLF001 -- of this class
        return decided

    def with_pools(self, pools: Mapping[str, Pool]) -> PlanningContext:
        """Return a context with other versions of all pools, by name."""
        fleet = replace(self.fleet, pools=tuple(pools.values()))
        by_member = {name: pools[pool.name] for name, pool in self.pools.items()}
        return replace(self, fleet=fleet, pools=by_member)

    def cached[Result](self, key: object, compute: Callable[[PlanningContext], Result]) -> Result:
        """Compute a result once from the ``facts`` and ``key``, so that no decision outdates it. Callers must not change it."""
        return self.facts.cached_with_decisions(key, compute)

    def cached_with_decisions[Result](
        self, key: object, compute: Callable[[PlanningContext], Result]
    ) -> Result:
        """As ``cached``, but ``compute`` sees the decisions, and is called again for other ones."""
        if key not in self._results:
            self._results[key] = compute(self)
        result: Result = self._results[key]
        return result

    def as_wanted(self, pool: Pool) -> Pool:
        """Return a pool with the template and sizes that a scale-in keeps: the earlier ones while the new ones are not proven."""
        source = self.decisions.sources.get(pool.name)
        if source is None or source.kept is None:
            return pool
        return replace(pool, template=source.kept.template, sizes=source.kept.sizes)

    def since(self, member: Member) -> datetime:
        """Return since when a VM is known not to be available; now if no time counts against it."""
        return self.availability.get(member.name, AVAILABLE).since or self.now

    @property
    def size(self) -> int:
        """The number of managed VMs, without failed and evicted ones that are certainly off."""
        by_phase = self.by_phase
        off = sum(not self.counts(member) for member in (*by_phase.failed, *by_phase.outside))
        return len(by_phase.active) + len(by_phase.failed) + len(by_phase.outside) - off

    @property
    def records_in_force(self) -> Mapping[str, DisruptionRecord]:
        """The disruption records without those of stuck deletions, which are only kept in case the VM comes back."""
        stuck = {member.name for member in self.by_phase.stuck_deleting}
        records = self.disruption_records
        return (
            {name: one for name, one in records.items() if name not in stuck} if stuck else records
        )

    @property
    def unclaimed_in_pools(self) -> list[Member]:
        """The ``unclaimed`` VMs that take a place in a pool of the spec."""
        return [member for member in self.unclaimed if member.name in self.pools]

    @property
    def marked_for_scale_in(self) -> set[str]:
        """The VMs whose drain a scale-in has begun. It prefers them."""
        records = self.disruption_records.items()
        return {name for name, record in records if record.reason is Reason.SCALE_IN}

    def counts(self, member: Member) -> bool:
        """Whether a VM counts towards the size of the fleet: it is no failed or evicted VM that is certainly off."""
        return member.is_normal or not is_surely_off(member.instance, self.now)

    def surplus(self) -> Counter[str]:
        """Count the VMs that each pool has beyond its replicas, by pool name."""
        members = (*self.by_phase.active, *self.by_phase.failed)
        counted = (one for one in members if self.counts(one) and one.name not in self.lost)
        present = Counter(self.pools[one.name].name for one in counted)
        return present - Counter({pool.name: pool.count for pool in self.fleet.pools})

    def pool_of(self, member: Member) -> Pool | None:
        """Return the pool of any VM, also of a warm, kept or quarantined one; None if the spec no longer has it."""
        return self.pools.get(member.name) or self.cached(
            assign_with_role,
            lambda facts: assign_with_role(facts.fleet, facts.observed, facts.pools),
        ).get(member.name)

    def members_of(self, pool: Pool, members: Iterable[Member]) -> tuple[Member, ...]:
        """Return the VMs that belong to a pool."""
        pool_of = self.pools.get
        return tuple([member for member in members if pool_of(member.name) is pool])

    def layout(self, pool: Pool, members: Iterable[Member], others: Counter[str]) -> Layout:
        """Return the distribution of the VMs of a pool. ``others`` counts the VMs of other pools by domain."""
        topology = self.topology
        counts = {
            Cell(priority, domain, inner): 0
            for priority in Priority
            for domain in topology.eligible
            for inner in topology.inner
        }
        active: Counter[str] = Counter()
        # These may be about to leave, so their zone is the best of equal ones for a new VM.
        to_drain = {
            name for name, record in self.disruption_records.items() if record.is_drain_wanted
        }
        # As ``cell_of``, which takes longer than all the rest.
        alike = Counter(
            (
                one.instance.priority,
                topology.domain_of(one),
                topology.inner_of(one),
                one.name not in to_drain
                and (one.is_normal or classify(one.instance, self.now) is Phase.RUNNING),
            )
            for one in self.members_of(pool, members)
        )
        for (priority, domain, inner, is_active), number in alike.items():
            cell = Cell(priority, domain, inner)
            counts[cell] = counts.get(cell, 0) + number
            active[domain] += number * is_active
        return Layout(
            counts=counts,
            eligible=topology.eligible,
            weights=self.fleet.placement.weights,
            others=others,
            active=active,
            order=topology.order,
        )

    def domains(self, members: Iterable[Member]) -> Counter[str]:
        """Count VMs by domain."""
        return self.topology.count(members)


def once_per_context[Result](
    function: Callable[[PlanningContext], Result],
) -> Callable[[PlanningContext], Result]:
    """Cache a function of the facts. It gets the context without decisions, in whichever phase it is first called."""

    @wraps(function)
    def cached(context: PlanningContext) -> Result:
        return context.cached(function, function)

    return cached


def once_per_decisions[Result](
    function: Callable[[PlanningContext], Result],
) -> Callable[[PlanningContext], Result]:
    """Cache a function that reads ``context.decisions``."""

    @wraps(function)
    def cached(context: PlanningContext) -> Result:
        return context.cached_with_decisions(function, function)

    return cached


def build_context(
    fleet: Fleet,
    observed: Observed,
    memory: Memory,
    now: datetime,
    scale_in_rules: Sequence[ScaleInRule] = (),
) -> PlanningContext:
    """Collect the data for a plan, in an order that does not depend on that of the lists."""
    differences = tuple(existing_set.differences(fleet, observed.scale_set))
    fleet = with_counts(existing_set.as_it_exists(fleet, observed.scale_set), observed)
    observed = _ordered(observed)
    window = serials.read_open_serials(fleet, observed)
    adopting = _adopting(fleet, observed, now)
    # The warm pool is deleted with its fleet.
    owned = observed.managed if fleet.absent else observed.owned
    managed = tuple(sorted((*owned, *adopting), key=_NAME))
    unclaimed = find_unclaimed(fleet, observed, window, now)
    pools = read_pools(fleet, observed, (*managed, *unclaimed), now)
    outside = tuple([member for member in managed if member.name not in pools])
    in_pools = tuple([member for member in managed if member.name in pools]) if outside else managed
    return PlanningContext(
        fleet=fleet,
        observed=observed,
        memory=unavailable_offerings.in_effect(memory, observed, now),
        now=now,
        open_serials=window,
        blockers=deletion_blockers.find_deletion_blockers(
            fleet, observed, window, now, being_unlocked(fleet, observed, memory, now)
        ).with_adopted(adopting),
        topology=read_topology(fleet, observed.catalog),
        by_phase=_sort(
            observed, in_pools, outside, pending_deletions.stuck_names(memory, now), now
        ),
        pools=pools,
        disruption_records=disruption_records.records_by_name(observed),
        adopting=adopting,
        differences=differences,
        unclaimed=unclaimed,
        scale_in_rules=scale_in_rules,
    )


def count_active(fleet: Fleet, observed: Observed, now: datetime) -> Counter[str]:
    """Count the ``active`` VMs by pool name, faster than by building the whole context."""
    managed = (*observed.owned, *_adopting(fleet, observed, now))
    active = [one for one in managed if one.is_normal or classify(one.instance, now) not in LEAVING]
    pools = read_pools(fleet, observed, managed, now)
    return Counter([pools[one.name].name for one in active if one.name in pools])


def _adopting(fleet: Fleet, observed: Observed, now: datetime) -> tuple[Member, ...]:
    # A fleet that is to be deleted adopts no VM.
    if fleet.absent or not fleet.adopt:
        return ()
    wanted = {name.lower() for name in fleet.adopt}
    return tuple(
        member
        for member in observed.members
        if not member.owned
        and member.name.lower() in wanted
        and classify(member.instance, now) is not Phase.DELETING
    )


def _ordered(observed: Observed) -> Observed:
    members = tuple(sorted(observed.members, key=_NAME))
    locks = observed.locks and tuple(sorted(set(observed.locks), key=str))
    if members == observed.members and locks == observed.locks:
        return observed  # A copy would lose the cached results.
    return replace(observed, members=members, locks=locks)


def _sort(
    observed: Observed,
    managed: tuple[Member, ...],
    outside: tuple[Member, ...],
    stuck: frozenset[str],
    now: datetime,
) -> MembersByPhase:
    everyone = (*managed, *outside)
    phases = dict.fromkeys(map(_NAME, everyone), Phase.RUNNING)
    phases |= {one.name: classify(one.instance, now) for one in everyone if not one.is_normal}
    present = set(phases.values())

    def in_phase(*wanted: Phase) -> tuple[Member, ...]:
        if present.isdisjoint(wanted):
            return ()
        return tuple(member for member in managed if phases[member.name] in wanted)

    leaving = [one for one in everyone if not one.is_normal and phases[one.name] is Phase.DELETING]
    return MembersByPhase(
        unmanaged=tuple(one for one in observed.members if not (one.owned or one.name in phases)),
        deleting=tuple(one for one in leaving if one.name not in stuck),
        failed=in_phase(*FAILED_OR_EVICTED),
        active=tuple([member for member in managed if phases[member.name] not in LEAVING]),
        creating=in_phase(Phase.CREATING),
        unhealthy=in_phase(*UNHEALTHY_PHASES),
        stuck_deleting=tuple(one for one in leaving if one.name in stuck),
        outside=tuple(one for one in outside if phases[one.name] is not Phase.DELETING),
    )


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
