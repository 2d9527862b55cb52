"""Scale each pool to its replicas: choose the VMs to delete, or the cells of new VMs.

Each pool is spread evenly, and then the fleet as a whole: of several equally even distributions a pool gets the one
that suits the other pools best. Because the pools depend on each other, they are planned repeatedly until nothing
changes.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.context import pending_deletions
from controller.core.gate import kept_promises, rules
from controller.core.gate.gate import Gate, ScaleInTrial
from controller.core.gate.ledger import ledger_for_removed_pools, ledger_for_scale_in
from controller.core.gate.proposal import Kind, Proposal
from controller.core.lifecycle.availability import start_deadline
from controller.core.model.availability import Answer, Phase, classify
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.topology import for_scale_in
from controller.core.model.unavailable_offerings import learn_from_failures, read_record
from controller.core.model.unclaimed import block as block_unclaimed
from controller.core.placement import (
    nat_ports,
    network_preflight,
    placement,
    spot_mix,
    subnet_choice,
    successor_places,
)
from controller.core.placement.offerings import PoolOfferings, QuotaBudget
from controller.core.protection import limits
from controller.core.protection.creation_stop import creation_stop
from controller.core.scaling import claims, early_deletion, victims
from controller.core.scaling.new_budget import new_budget
from controller.core.scaling.substitutes import find_doubles
from controller.core.scaling.victim_order import VictimSelection
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.model.steps import Victim
    from controller.core.placement.placement import PlacementChoice, PlacementResult
    from controller.core.placement.spread import Layout
    from controller.core.scaling.victim_order import VictimRank
    from controller.core.scaling.victims import ChosenVictims, DeletionGuard
    from controller.spec.values import Pool

MAX_ROUNDS = 4
"""How often all pools are planned at most. Two rounds are enough for nearly all fleets."""


@dataclass(frozen=True, slots=True)
class PoolChange:
    """The changes of one pool.

    ``after`` counts its VMs by domain when all its deletions are made, ``reachable`` after the most even plan of the
    same size. ``deleted`` are the VMs of ``victims``, which have the reasons; ``leaving`` also has those that wait for
    others to serve. ``early`` is as in ``Proposal``.
    """

    pool: Pool
    after: Counter[str]
    reachable: Counter[str]
    placed: PlacementResult | None = None
    deleted: tuple[Member, ...] = ()
    blocked: tuple[Blocked, ...] = ()
    chosen: ChosenVictims | None = None
    victims: tuple[Victim, ...] = ()
    early: int = 0
    leaving: tuple[Member, ...] = ()


@dataclass(frozen=True, slots=True)
class _ScaleIn:
    """The scale-in of a pool, with those of its inputs that can differ between rounds."""

    others: Counter[str]
    guards: tuple[DeletionGuard, ...]
    change: PoolChange


@dataclass(slots=True)
class _Round:
    """One round, in which each pool is planned once.

    Attributes:
        context: Input of the plan.
        active: VMs that are not deleted for another reason.
        after: VMs of each pool by domain, as planned in this round or the one before.
        budget: Remaining quota.
        room: How many more VMs fit into the scale set.
        guards: Rules that keep VMs, after the deletions planned so far.
        ranks: The ranks of VMs for a scale-in, which are the same in all rounds.
        changes: Pools that are already planned in this round.
        addresses: IP addresses used so far, by subnet and by backend pool.
        created: The number of VMs placed so far with each template.
        scale_ins: The last scale-in of each pool in any round, by pool name.
        postponed: Substitutes of the pool in turn that wait for the missing VMs of other pools.
        moves: Where VMs may go and which priority they need, if they are created for a scale-in.
    """

    context: PlanningContext
    active: Sequence[Member]
    after: dict[str, Counter[str]]
    budget: QuotaBudget
    room: int
    guards: tuple[DeletionGuard, ...]
    ranks: dict[str, VictimRank]
    changes: list[PoolChange] = field(default_factory=list)
    addresses: Counter[str] = field(default_factory=Counter)
    created: list[tuple[Pool, int]] = field(default_factory=list)
    scale_ins: dict[str, _ScaleIn] = field(default_factory=dict)
    postponed: int = 0
    moves: kept_promises.Moves | None = None

    def others(self, pool: Pool) -> Counter[str]:
        """Return the VMs of all other pools by domain."""
        found: Counter[str] = Counter()
        for name, counts in self.after.items():
            if name != pool.name:
                found += counts
        return found

    def take_room(self, pool: Pool, created: int) -> None:
        """Count the places in the scale set and the addresses of new VMs."""
        self.room -= created
        self.created.append((pool, created))
        for part, each in network_preflight.needs_of(pool).counted.items():
            self.addresses[part] += each * created


def add_changes(context: PlanningContext, draft: PlanDraft, counted: Sequence[Member]) -> None:
    """Add the deletions that bring each pool to its replicas, and the places of the VMs that it lacks."""
    changes = scale(context, counted)
    if any(change.victims for change in changes):
        _delete_victims(Gate(draft, ledger_for_scale_in(context, counted)), changes)
    for change in changes:
        draft.blocked += change.blocked
        if early_deletion.lacks_room(change.blocked):
            draft.without_room.add(change.pool.name)
        draft.reachable += change.reachable
        if change.placed:
            draft.placed.append((change.pool, change.placed))


def _delete_victims(gate: Gate, changes: Iterable[PoolChange]) -> None:
    for change in changes:
        members = {member.name: member for member in change.deleted}
        gate.admit_and_delete(
            Proposal(
                members[victim.instance],
                Kind.SCALE_IN,
                Reason.SCALE_IN,
                victim.why,
                runner_up=victim.runner_up,
                early=change.early,
            )
            for victim in change.victims
        )


def scale(context: PlanningContext, active: Sequence[Member]) -> tuple[PoolChange, ...]:
    """Plan the changes of all pools, in the order of the spec."""
    changes = _plan(context, active)
    blocked = [*_blocked(changes), *_behind_starts(changes)]
    early: set[str] = set()
    # While there is room for some new VMs, old ones can wait until these serve.
    missing = early_deletion.may_be_missing(context, active, blocked)
    if missing and not _created(changes):
        changes, early = _delete_early(context, active, changes, missing)
    return tuple(_explained(change, early) for change in changes)


def _behind_starts(changes: Iterable[PoolChange]) -> Iterable[Blocked]:
    """Yield why each starting VM is kept, in pools that await one.

    ``blocked`` may name only the awaited VM, but an early deletion depends on whether the floor keeps another.
    """
    for change in changes:
        if change.chosen and any(one.reason is Prevented.IN_PROGRESS for one in change.blocked):
            for name, one in change.chosen.kept.items():
                if name in change.chosen.selection.starting:
                    yield Blocked(one.reason, one.detail, name, one.until)


def _delete_early(
    context: PlanningContext,
    active: Sequence[Member],
    changes: tuple[PoolChange, ...],
    missing: int,
) -> tuple[tuple[PoolChange, ...], set[str]]:
    """Return the changes with up to ``missing`` early deletions, and the names of these VMs."""
    before = _victims(changes)
    kept = {name for change in changes if change.chosen for name in change.chosen.kept}
    waiting = [one for one in active if one.name in kept and context.blockers.may_delete(one.name)]
    if not creatable(context, active, waiting):
        return changes, set()
    for group in early_deletion.by_room(context, waiting):
        only = early_deletion.OnlyThese(frozenset(one.name for one in group) | before)
        earlier = _plan(context, active, missing, (only,))
        early = _victims(earlier) - before
        deleted = [member for member in active if member.name in early]
        if deleted and creatable(context, active, deleted):
            return tuple(replace(change, early=missing) for change in earlier), early
    return changes, set()


def creatable(context: PlanningContext, active: Sequence[Member], deleted: Sequence[Member]) -> int:
    """Count the VMs that can be created after these deletions."""
    names = {member.name for member in deleted}
    others = [member for member in active if member.name not in names]
    return _created(_plan(early_deletion.without(context, deleted), others))


class Trial:
    """Places new VMs beside the ``active`` ones as a plan would, only to see whether they fit.

    No creation tries a half-open refusal, and the cost limits are left to their own rules.
    """

    def __init__(self, context: PlanningContext, active: Sequence[Member]) -> None:
        context = replace(context, observed=replace(context.observed, costs=None))
        self._round = _new_round(context, active, _present(context, active), (), {})
        self._round.budget.tried = frozenset(context.memory.half_open)
        self._changes: list[PoolChange] = []

    def create(
        self, pool: Pool, version: Pool, units: int, domain: str | None = None
    ) -> tuple[Blocked, ...]:
        """Place VMs of a pool with the template and sizes of ``version``, and return why each one that does not fit is blocked."""
        if units <= 0:
            return ()
        current = self._round
        current.changes = [change for change in self._changes if change.pool is not pool]
        own = (change.placed for change in self._changes if change.pool is pool)
        before = [choice for placed in own if placed for choice in placed.choices]
        if domain:
            topology = replace(current.context.topology, eligible=(domain,))
            current = replace(current, context=replace(current.context, topology=topology))
        self._changes.append(_create(current, pool, version, units, before))
        return self._changes[-1].blocked


def removed_early(context: PlanningContext, active: Sequence[Member]) -> tuple[Member, ...]:
    """Return the VMs of removed pools to delete before others serve in their place, because new VMs need their room.

    As in ``scale``, these are one in twenty of the desired VMs, and only if that helps. VMs that are off come first.
    """
    changes = _plan(context, active)
    if _created(changes) or not early_deletion.lacks_room(_blocked(changes)):
        return ()
    deletable = [one for one in context.by_phase.outside if context.blockers.may_delete(one.name)]
    off = [one for one in deletable if context.serving[one.name] is Answer.NO]
    others = [one for one in deletable if context.serving[one.name] is not Answer.NO]
    if not creatable(context, active, deletable):
        return ()
    for group in ((), *early_deletion.by_room(context, others)):
        early = (*off, *early_deletion.spared(context, active, group))
        if early and creatable(context, active, early):
            return early
    return ()


def _explained(change: PoolChange, early: Collection[str]) -> PoolChange:
    """Add the reasons of the victims. Those of VMs that are deleted early also say why that is so."""
    if change.chosen is None:
        return change
    words = "new VMs need its room"
    explained = tuple(
        replace(one, why=f"{one.why}; {words}") if one.instance in early else one
        for one in change.chosen.explain()
    )
    return replace(change, victims=explained)


def _victims(changes: Iterable[PoolChange]) -> set[str]:
    return {member.name for change in changes for member in change.deleted}


def _blocked(changes: Iterable[PoolChange]) -> list[Blocked]:
    return [one for change in changes for one in change.blocked]


def _created(changes: Iterable[PoolChange]) -> int:
    return sum(len(change.placed.choices) for change in changes if change.placed)


def _plan(
    context: PlanningContext,
    active: Sequence[Member],
    missing: int = 0,
    more_guards: tuple[DeletionGuard, ...] = (),
) -> tuple[PoolChange, ...]:
    """Plan all pools until nothing changes. ``missing`` serving VMs may be deleted early."""
    pools = context.fleet.pools
    after = _present(context, active)
    guards: tuple[DeletionGuard, ...] = ()
    if any(after[pool.name].total() > pool.count for pool in pools):
        guards = (ScaleInTrial(ledger_for_scale_in(context, active), missing), *more_guards)
    ranks: dict[str, VictimRank] = {}
    scale_ins: dict[str, _ScaleIn] = {}
    changes: list[PoolChange] = []
    for _ in range(MAX_ROUNDS if len(pools) > 1 else 1):
        before = dict(after)
        current = _new_round(context, active, after, guards, ranks)
        changes = _plan_pools(replace(current, scale_ins=scale_ins))
        # All others were planned with the result for the first pool already.
        if all(after[pool.name] == before[pool.name] for pool in pools[1:]):
            break
    return tuple(changes)


def _present(context: PlanningContext, active: Sequence[Member]) -> dict[str, Counter[str]]:
    return {pool.name: _lasting(context, pool, active) for pool in context.fleet.pools}


def _lasting(context: PlanningContext, pool: Pool, active: Sequence[Member]) -> Counter[str]:
    """Count the VMs that have the places of a pool, by domain."""
    return context.domains(context.members_of(pool, _with_places(context, pool, active)))


def _with_places(
    context: PlanningContext, pool: Pool, counted: Sequence[Member]
) -> Sequence[Member]:
    """Return the ``counted`` VMs as the spread of a pool sees them.

    Those that are being restarted take the places of their substitutes, and those that have lost their tags the empty ones.
    """
    staying = kept_promises.after_restarts(context, pool, counted)
    if not context.unclaimed:
        return staying
    empty = max(0, pool.count - len(context.members_of(pool, staying)))
    return (*staying, *context.members_of(pool, context.unclaimed)[:empty])


def _new_round(
    context: PlanningContext,
    active: Sequence[Member],
    after: dict[str, Counter[str]],
    guards: tuple[DeletionGuard, ...],
    ranks: dict[str, VictimRank],
) -> _Round:
    room = limits.set_limit(context.fleet) - len(context.observed.members)
    return _Round(context, active, after, new_budget(context, active), room, guards, ranks)


def _plan_pools(current: _Round) -> list[PoolChange]:
    for pool, postponed in claims.in_order(current.context, current.active):
        current.postponed = postponed
        change = _change(current, pool)
        current.changes.append(change)
        current.after[pool.name] = change.after
    for change in tuple(current.changes):
        # Of all VMs that are kept, ``blocked`` names only as many as are too many.
        kept = change.chosen.kept.values() if change.chosen else ()
        is_kept = any(blocker.reason is Prevented.PROMISE for blocker in kept)
        is_awaited = kept_promises.awaits_move(current.context, current.active, change.pool)
        if (is_awaited or is_kept) and not change.deleted:
            _move_first(current, change.pool)
    if _keeps_removed_voters(current.context):
        _move_first(current, current.changes[0].pool)
    pools = current.context.fleet.pools
    return sorted(current.changes, key=lambda change: pools.index(change.pool))


def _change(current: _Round, pool: Pool) -> PoolChange:
    members = current.context.members_of(pool, current.active)
    missing = pool.count - len(members) - current.postponed
    if missing > 0:
        return _grow_beside_unclaimed(current, pool, missing)
    present, after = current.context.domains(members), current.after[pool.name]
    change = _shrink(current, pool, -missing) if missing else PoolChange(pool, after, present)
    in_base = current.context.members_of(pool, current.context.decisions.in_base)
    if in_base and len(members) >= pool.count and not change.deleted:
        return _with_regular_successor(current, change, has_surplus=missing < 0)
    beside = current.context.members_of(pool, current.context.unclaimed)
    if not beside:
        return change
    return replace(change, blocked=(*change.blocked, block_unclaimed(beside, 0)))


def _with_regular_successor(
    current: _Round, change: PoolChange, *, has_surplus: bool
) -> PoolChange:
    """Add one VM beyond the count, for a drained one that ``baseRegular`` needs. The Spot mix makes it Regular."""
    _count_costs_after_move(current, change.pool, 1)
    new = _grow_beside_unclaimed(current, change.pool, 1)
    blocked = (*change.blocked, *new.blocked)
    return replace(change if has_surplus else new, placed=_as_moves(new.placed), blocked=blocked)


def _keeps_removed_voters(context: PlanningContext) -> bool:
    """Whether no VM of a removed pool may go, and the quorum's promise is a reason."""
    if not (context.fleet.quorum and context.by_phase.outside):
        return False
    ledger = ledger_for_removed_pools(context)
    refusals = [
        rules.refusal(ledger, Proposal(member, Kind.POOL_REMOVAL, Reason.POOL_REMOVED))
        for member in context.by_phase.outside
    ]
    return all(refusals) and any(found and found.reason is Prevented.PROMISE for found in refusals)


def _move_first(current: _Round, shrinking: Pool) -> None:
    """Add new VMs in emptier domains for a scale-in that waits for them."""
    context, changes = current.context, current.changes
    created = _created(changes)
    for moves in kept_promises.moves(context, current.active, shrinking, created):
        pool, units = moves.pool, moves.units
        if context.fleet.quorum and (_victims(changes) or _created(changes)):
            return  # Only one voter changes at a time.
        _count_costs_after_move(current, pool, units)
        new = _grow(replace(current, moves=moves), pool, units)
        # A domain that has enough VMs is not at a cap of the spec.
        reasons = (found for found in new.blocked if found.reason is not Prevented.DOMAIN_CAP)
        position = [change.pool for change in changes].index(pool)
        changes[position] = replace(
            changes[position],
            placed=_as_moves(new.placed),
            blocked=(*changes[position].blocked, *reasons),
        )


def _count_costs_after_move(current: _Round, pool: Pool, units: int) -> None:
    """For the cost limits, let new VMs take the places of those that the scale-in deletes afterwards."""
    leaving = current.context.members_of(pool, current.active)[max(0, pool.count - units) :]
    staying = (member for member in current.active if member not in leaving)
    current.budget.costs = new_budget(current.context, staying).costs


def _as_moves(placed: PlacementResult | None) -> PlacementResult:
    choices = tuple(
        replace(choice, is_move=True, why=f"the scale-in needs it first; {choice.why}")
        for choice in (placed.choices if placed else ())
    )
    return placement.PlacementResult(choices, ())


def _grow_beside_unclaimed(current: _Round, pool: Pool, missing: int) -> PoolChange:
    """Create the missing VMs, except as many as probably exist without being managed."""
    context = current.context
    beside = context.members_of(pool, context.unclaimed)
    waiting = min(missing, len(beside))
    if not waiting:
        return _grow(current, pool, missing)
    blocked = block_unclaimed(beside, waiting)
    if waiting == missing:
        present = context.domains(context.members_of(pool, current.active))
        return PoolChange(pool, current.after[pool.name], present, blocked=(blocked,))
    change = _grow(current, pool, missing - waiting)
    # The skew that a plan reports is that of the managed VMs.
    reachable = change.reachable - context.domains(beside)
    return replace(change, reachable=reachable, blocked=(*change.blocked, blocked))


def _shrink(current: _Round, pool: Pool, units: int) -> PoolChange:
    others, last = current.others(pool), current.scale_ins.get(pool.name)
    if last is None or (last.others, last.guards) != (others, current.guards):
        last = _ScaleIn(others, current.guards, _choose_victims(current, pool, units))
        current.scale_ins[pool.name] = last
    if last.change.chosen:
        current.guards = last.change.chosen.guards
    return last.change


def _choose_victims(current: _Round, pool: Pool, units: int) -> PoolChange:
    topology = for_scale_in(current.context.fleet, current.context.topology, current.active)
    context = replace(current.context, topology=topology)
    layout = context.layout(pool, current.active, current.others(pool))
    members = context.members_of(pool, current.active)
    selection = VictimSelection(
        pool=context.as_wanted(pool),
        scale_in=context.fleet.scale_in,
        topology=context.topology,
        layout=layout,
        members=members,
        doubles=find_doubles(context, members),
        mix=spot_mix.targets(pool.spot, pool.count),
        now=context.now,
        unanswered=_requested_before(context),
        ranks=current.ranks,
        drained=context.marked_for_scale_in,
        to_drain={name for name, one in context.disruption_records.items() if one.is_drain_wanted},
        starting={
            vm.name: deadline
            for vm in members
            if vm.name not in context.disruption_records
            and (deadline := start_deadline(context, vm))
        },
        restarted={
            vm.name: vm for vm in context.members_of(pool, kept_promises.being_restarted(context))
        },
    )
    chosen = victims.choose(selection, units, context.blockers, current.guards)
    # New VMs of other pools are placed as if those that wait for them were already deleted.
    leaving = chosen.members
    if chosen.blocked:
        leaving = tuple(victims.chosen_in_the_end(selection, units, context.blockers))
    lost = context.domains(leaving)
    return PoolChange(
        pool=pool,
        after=layout.by_domain() - lost,
        reachable=victims.reachable(selection, len(chosen.members), chosen.kept),
        deleted=chosen.members,
        blocked=chosen.blocked,
        chosen=chosen,
        leaving=leaving,
    )


def _requested_before(context: PlanningContext) -> frozenset[str]:
    """Return the VMs whose deletion was requested without success. It is requested again before any other."""
    failed = {one.instance for one in context.memory.failed_deletes}
    return frozenset(
        {name for name, _ in context.memory.unanswered_deletes}
        | {name for name in failed if context.blockers.may_delete(name)}
    )


def _grow(current: _Round, pool: Pool, units: int) -> PoolChange:
    """Create VMs, with the last proven template beyond what the step of a rollout allows."""
    source = current.context.decisions.sources.get(pool.name)
    allowed = units if source is None or source.allowed is None else min(units, source.allowed)
    if source is None or allowed == units:
        return _create(current, pool, pool, units)
    if source.earlier is None:
        change = _create(current, pool, pool, allowed)
        return replace(
            change, blocked=(*change.blocked, *filter(None, [source.blocked] * (units - allowed)))
        )
    # These come first, because they replace VMs that are lost, and the others VMs that still serve.
    earlier = replace(pool, template=source.earlier.template, sizes=source.earlier.sizes)
    first = _create(current, pool, earlier, units - allowed)
    choices = tuple(
        replace(one, is_earlier=True) for one in (first.placed.choices if first.placed else ())
    )
    rest = (
        _create(current, pool, pool, allowed, choices)
        if allowed
        else replace(first, placed=None, blocked=())
    )
    placed = placement.PlacementResult(
        (*choices, *(rest.placed.choices if rest.placed else ())), ()
    )
    return replace(rest, placed=placed, blocked=(*first.blocked, *rest.blocked))


def _create(
    current: _Round, pool: Pool, version: Pool, units: int, before: Sequence[PlacementChoice] = ()
) -> PoolChange:
    """Place VMs of a pool with the template and sizes of ``version``, after those that were placed ``before``."""
    context = current.context
    if current.moves and current.moves.must_be_regular:
        # The Spot mix could ask for a VM that ``baseRegular`` would not let stay.
        version = replace(version, spot=None)
    layout = _layout_for_creation(current, pool, before)
    present = layout.by_domain()
    stop = creation_stop(context, pool) or network_preflight.creation_blocker(context, version)
    if stop:
        return PoolChange(pool, present, present, blocked=(stop,) * units)
    returning = () if before else pending_deletions.may_return(context, pool)[:units]
    fitting, no_room = _with_room(current, version, units - len(returning))
    taken = Counter(one.cell.domain for one in before)
    request = placement.PlacementRequest(
        pool=version,
        placement=context.fleet.placement,
        topology=context.topology,
        layout=layout,
        offers=PoolOfferings(
            version, context.observed.catalog, context.memory, members=context.observed.managed
        ),
        sizes=Counter(
            member.instance.size.lower() for member in context.members_of(pool, current.active)
        ),
        domain_room={name: room - taken[name] for name, room in _domain_room(current).items()},
    )
    request = _around_failures(current, pool, request, fitting, before)
    placed = _place(current, pool, request, fitting, before)
    current.take_room(version, len(placed.choices))
    after = present + Counter(choice.cell.domain for choice in placed.choices)
    blocked = (*placed.blocked, *returning, *no_room)
    return PoolChange(pool, after, after, placed=placed, blocked=blocked)


def _around_failures(
    current: _Round,
    pool: Pool,
    request: placement.PlacementRequest,
    units: int,
    before: Sequence[PlacementChoice],
) -> placement.PlacementRequest:
    """Leave out what keeps failing if all missing VMs fit elsewhere. A replacement may have begun in order to try it again."""
    context = current.context
    # The record outlasts a shortage, and a scale-in may have deleted the VMs that followed it.
    has_just_failed = any(
        classify(vm.instance, context.now) in {Phase.FAILED_CREATE, Phase.HUNG}
        for vm in context.members_of(pool, context.by_phase.failed)
        if vm not in context.decisions.undeleted_failures
    )
    # A process that keeps running has made a pass during the delay.
    if not (has_just_failed and context.memory.is_first_pass) or context.decisions.replacing:
        return request
    # With rare passes, one place is no longer half-open when the next has failed.
    recorded = learn_from_failures(read_record(context.observed), context.observed, context.now)
    offers = request.offers.without_failing((*context.memory.half_open, *recorded.half_open))
    if offers is request.offers:
        return request
    elsewhere = replace(request, offers=offers)
    trial = _place(replace(current, budget=current.budget.copy()), pool, elsewhere, units, before)
    return elsewhere if len(trial.choices) == units else request


def _place(
    current: _Round,
    pool: Pool,
    request: placement.PlacementRequest,
    units: int,
    before: Sequence[PlacementChoice],
) -> PlacementResult:
    """Place VMs where the promises of the spec allow them, after all that this round has placed."""
    context = current.context
    awaited, avoided = context.decisions.awaited, context.decisions.avoided.get(pool.name, ())
    if current.moves is not None:
        room = {name: current.moves.room.get(name, 0) for name in context.topology.eligible}
        for name, number in Counter(choice.cell.domain for choice in before).items():
            room[name] -= number
        request = successor_places.within(request, room, "the scale-in needs no further VM there")
        return placement.place(request, units, current.budget)
    why = "the new template has failed there, and is tried elsewhere"
    request = successor_places.within(request, dict.fromkeys(avoided, 0), why)
    if awaited is None:
        return placement.place(request, units, current.budget)
    for change in current.changes:
        awaited = awaited.after(change.pool.name, change.placed.choices if change.placed else ())
    present = _lasting(context, pool, current.active).total()
    lacking = pool.count - present - len(before) - current.postponed
    awaited = awaited.after(pool.name, before)
    return successor_places.place(request, units, current.budget, awaited, lacking)


def _layout_for_creation(current: _Round, pool: Pool, before: Sequence[PlacementChoice]) -> Layout:
    """Return the distribution of a pool, with the VMs that were placed ``before``."""
    context = current.context
    staying = _with_places(context, pool, current.active)
    layout = context.layout(pool, staying, current.others(pool))
    if context.decisions.replacing:
        # Of domains that are equal without the VMs that are being replaced, the one that is emptier until then comes first.
        apart = context.decisions.replacing.keys() - {vm.name for vm in staying}
        replaced = (one for one in context.by_phase.active if one.name in apart)
        leaving = context.members_of(pool, replaced)
        # A successor belongs to the VM in its domain. With another priority, the withdrawal of one could cost the Regular base.
        regular = (vm for vm in leaving if pool.spot and vm.instance.priority is Priority.REGULAR)
        layout = replace(
            layout,
            active=Counter(layout.active) + context.domains(leaving),
            regular_leaving=context.domains(regular),
        )
    if before:
        counts = Counter(layout.counts)
        counts.update(one.cell for one in before)
        layout = replace(layout, counts=counts)
    return layout


def _with_room(current: _Round, pool: Pool, units: int) -> tuple[int, tuple[Blocked, ...]]:
    """Return how many of ``units`` new VMs fit into the scale set and the network, and an entry for each other one."""
    in_set = max(0, min(units, current.room))
    addressed, no_address = _with_address(current, pool, in_set)
    limit = limits.set_limit(current.context.fleet)
    words = f"a scale set can have at most {limit} VMs, including unmanaged ones"
    full = Blocked(Prevented.SET_LIMIT, words)
    return addressed, (full,) * (units - in_set) + (no_address,) * (in_set - addressed)


def _with_address(current: _Round, pool: Pool, units: int) -> tuple[int, Blocked]:
    """Return how many of ``units`` new VMs get an IP address and their NAT ports, and why the others do not."""
    catalog = current.context.observed.catalog
    facts = catalog.network if catalog else None
    left: int | None
    if facts and any(one.subnets[1:] for one in current.context.fleet.pools):
        left, reason = subnet_choice.room(facts, pool, units, current.created)
    else:
        left, reason = network_preflight.address_room(facts, pool, current.addresses)
    fitting = units if left is None else min(units, left)
    backend_pools = network_preflight.needs_of(pool).backend_pools
    ports, rule = nat_ports.room(facts, backend_pools, current.addresses)
    if ports is not None and ports < fitting:
        return ports, Blocked(Prevented.NO_NAT_PORT, rule)
    return fitting, Blocked(Prevented.SUBNET_FULL, reason)


def _domain_room(current: _Round) -> dict[str, int]:
    """Return how many more VMs each domain may get under the caps of the spec; empty without caps."""
    context = current.context
    cap = context.fleet.placement.cap(context.fleet.count)
    if cap is None:
        return {}
    # Unlike for the spread, VMs that wait for others to serve count until they are deleted.
    deleted = _victims(current.changes)
    is_complete = len(current.active) + _created(current.changes) == context.fleet.count
    if context.fleet.quorum and is_complete:
        # A voter is never deleted early. In a complete group, the next one to go shares its place, as in a replacement.
        leaving = [vm.name for last in current.scale_ins.values() for vm in last.change.leaving]
        deleted = deleted or set(leaving[:1])
    staying: Sequence[Member] = [one for one in current.active if one.name not in deleted]
    for pool in context.fleet.pools:
        staying = _with_places(context, pool, staying)
    present = context.domains(staying)
    for change in current.changes:
        if change.placed:
            present.update(choice.cell.domain for choice in change.placed.choices)
    return {name: max(0, cap - present[name]) for name in context.topology.eligible}
