"""Gives the places in the budget to candidates. Work on a VM begins when an observation has shown its record."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption import drain, promised_places, turns
from controller.core.disruption.budget import budget_of, fleet_budget
from controller.core.disruption.candidate import Effect, present_records
from controller.core.disruption.causes import URGENCY, find_candidates
from controller.core.disruption.order import in_order, state_rank
from controller.core.disruption.remaining_budget import RemainingBudget
from controller.core.disruption.work import (
    Work,
    has_substitutes,
    is_kept_drained,
    is_overdue,
    is_under_way,
    needs_substitute,
    successors,
)
from controller.core.gate import floor
from controller.core.gate.ledger import ledger_for_scale_in
from controller.core.gate.proposal import Kind, Proposal
from controller.core.gate.quorum import voting_group
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.tags import REPLACES
from controller.core.placement import proven_surge
from controller.core.placement.vacated import read_vacated
from controller.core.scaling.down_surplus import left_to_scale_in
from controller.core.scaling.substitutes import is_shrinking
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


@dataclass(slots=True)
class Selection:
    """The candidates of one pass.

    Attributes:
        active: Work that continues, in the order in which VMs may be taken out of service.
        new: Candidates that are marked in this pass.
        pending: Candidates that wait, each with the reason.
        resting: Records that only remember something.
    """

    active: list[Work] = field(default_factory=list)
    new: list[Candidate] = field(default_factory=list)
    pending: list[tuple[Candidate, Blocked]] = field(default_factory=list)
    resting: list[Work] = field(default_factory=list)


@once_per_context
def select(context: PlanningContext) -> Selection:
    """Decide which work continues, which begins, and which waits."""
    candidates, records = find_candidates(context), present_records(context)
    found = Selection()
    if not candidates:
        return found
    in_line: list[Member] = []
    for name, one in candidates.items():
        has_begun = one.has_begun(records.get(name))
        if one.effect is Effect.RESTS and name in records:
            found.resting.append(Work(one, records[name]))
        elif one.obstacle and (not has_begun or _is_withdrawn(one)):
            found.pending.append((one, one.obstacle))
        else:
            in_line.append(one.member)
    remaining_budget = RemainingBudget(context)
    for member in in_order(context, in_line, lambda one: _rank(context, candidates[one.name])):
        one, record = candidates[member.name], records.get(member.name)
        work = Work(one, record) if record and one.has_begun(record) else None
        can_proceed = turns.can_proceed(context, one)
        obstacle = remaining_budget.take(one, work) if can_proceed else one.obstacle
        if (
            obstacle
            and work
            and has_substitutes(context, context.pools[member.name])
            and not _is_named_victim(context, member)
            and remaining_budget.take_substitute(one)
        ):
            # It keeps its record, or a scale-in would delete it or its substitute now.
            found.active.append(Work(one.hindered(obstacle, Effect.HALTS), work.record))
        elif obstacle:
            found.pending.append((one, obstacle))
        elif work:
            found.active.append(work)
        else:
            found.new.append(one)
    return found


def _is_named_victim(context: PlanningContext, member: Member) -> bool:
    """Whether a scale-in is to delete this VM by its name, so that it needs no successor."""
    is_named = context.fleet.scale_in.names(member.name)
    return is_named and is_shrinking(context, context.pools[member.name].name)


def _is_withdrawn(one: Candidate) -> bool:
    """Whether work that has begun leaves its substitute to a scale-in. Suspended work needs it again at a known time."""
    is_suspended = one.obstacle is not None and one.obstacle.reason is Prevented.SUSPENDED
    return one.effect >= Effect.FORBIDS and not is_suspended


def drains_before_requests(context: PlanningContext) -> Iterator[Work]:
    """Yield the waiting requests that follow a person's drain which is not carried out yet. They do not hold it up."""
    selection = select(context)
    for one, _ in selection.pending if context.observed.locks is not None else ():
        record = present_records(context).get(one.member.name)
        if record is None or not record.stays_drained or record.acted_at:
            continue
        is_due = (
            drain.is_unfinished(context, one, record) if record.drained_at else not record.restoring
        )
        if is_due and record.reason is Reason.ASKED:
            yield Work(one, replace(record, waits=True))


def _rank(context: PlanningContext, one: Candidate) -> tuple[int, ...]:
    """A VM in a worse state, or a person's request, takes the place of one that is not yet out of service."""
    record = present_records(context).get(one.member.name)
    has_begun = one.has_begun(record)
    # The next attempt of a repair continues the previous one.
    continues = (
        record is not None
        and is_under_way(context, one.member, record)
        and (has_begun or record.reason is one.reason)
    )
    # A VM that is closed for its last job keeps its successor, or it would take new jobs after each eviction of another.
    is_behind_closed = continues and one.is_imminent and bool(context.fleet.scale_in.idle_metric)
    # Without its record, its successor would be a surplus VM in a place that may suit no other.
    successor = successors(context).get(one.member.name) if has_begun else None
    can_end = (
        successor is not None
        and context.health[successor] is Answer.YES
        and one.effect < Effect.HALTS
        and not _needs_another_successor(context, one.member)
    )
    return (
        not (continues and has_begun),
        state_rank(context, one.member),
        _awaits_vacancy(context, one),
        not continues,
        is_behind_closed,
        not one.is_imminent,
        not can_end,
        one.reason is not Reason.ASKED,
        one.effect is Effect.HALTS,
        not has_begun,
        not (record and record.has_no_traffic),
        URGENCY[one.reason],
        one.position,
    )


def _awaits_vacancy(context: PlanningContext, candidate: Candidate) -> bool:
    """Whether a restart or the like gets no additional VM until a vacated place is filled. That may take a replacement."""
    pool = context.pools[candidate.member.name].name
    if candidate.action is Action.REPLACE or context.surplus()[pool]:
        return False
    return pool in _vacated_pools(context) and needs_substitute(
        context, candidate.reason, candidate.action
    )


@once_per_context
def _vacated_pools(context: PlanningContext) -> set[str]:
    """Return the pools in which an additional VM would stay, in the place of one that was deleted first, whatever its zone."""
    return {pool for pool, _ in read_vacated(context.observed).had}


def _needs_another_successor(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is being replaced, and any VM that was created for it has filled a vacancy."""
    is_replaced = context.disruption_records[member.name].asks_for_successor
    return is_replaced and member.name not in promised_places.succeeded_by_others(context, ())


def choose_substituted(context: PlanningContext, draft: PlanDraft) -> None:
    """Decide in place of which VMs the scaling creates others."""
    replacing = substituted(context)
    draft.decisions = promised_places.with_replacing(context, draft.decisions, replacing)
    draft.substituted = tuple(replacing)


def substituted(context: PlanningContext) -> dict[str, Reason]:
    """Return the VMs that do not count towards their pools, with the reason: as many as may exist in addition.

    If a pool has too many VMs, these are also the ones that a scale-in would otherwise delete in addition.
    """
    selection, fleet = select(context), context.fleet
    if fleet.identity or not (selection.active or selection.new):
        return {}
    counted = (one for one in context.by_phase.active if one.name not in context.lost)
    present = Counter(context.pools[one.name].name for one in counted)
    wanted = Counter({pool.name: pool.count for pool in fleet.pools})
    surplus, lacking = present - wanted, (wanted - present).total()
    works = [
        one
        for one in selection.active
        if needs_substitute(context, one.candidate.reason, one.record.action)
    ]
    # A VM whose successor a scale-in drains counts again. Otherwise the successor of another would become the surplus, and back.
    victims = context.marked_for_scale_in
    works.sort(key=lambda work: successors(context).get(work.member.name) in victims)
    down = Counter(context.pools[name].name for name in left_to_scale_in(context))
    leaving = _unfit_victims(context) | ((_broken_leftovers(context, works) + down) & surplus)
    surplus -= leaving
    room: Counter[str | None] = Counter({pool.name: _surge(context, pool) for pool in fleet.pools})
    room[None] = fleet_budget(fleet).surge
    found: dict[str, Reason] = {}
    others: list[Work] = []
    for work in works:
        pool, is_extra = context.pools[work.member.name].name, is_overdue(context, work.record)
        if surplus[pool] > 0 or is_extra:
            found[work.member.name] = work.candidate.reason
            surplus[pool] -= 1
            room.subtract(() if is_extra else (pool, None))
            # A VM that an edit has made surplus is no surge while another pool lacks one. It waits for the work there.
            if lacking and not is_extra and is_shrinking(context, pool):
                lacking, room[None] = lacking - 1, room[None] + 1
        elif _may_get_substitute(context, work):
            others.append(work)
    if others:
        leftovers = _leftovers(context, found) & surplus
        room[None] -= sum(max(0, min(count, room[pool])) for pool, count in leftovers.items())
    for work in others:
        pool = context.pools[work.member.name].name
        would_stay = pool in _vacated_pools(context) and work.record.action is not Action.REPLACE
        if min(room[pool], room[None]) > 0 and not (would_stay or leaving[pool]):
            found[work.member.name] = work.candidate.reason
            room.subtract((pool, None))
    return found | _taking_over(context, surplus)


def _may_get_substitute(context: PlanningContext, work: Work) -> bool:
    goes_on = work.candidate.effect < Effect.HALTS and work.record.acted_at is None
    return goes_on and not _awaits_drained_voter(context, work.member)


def _awaits_drained_voter(context: PlanningContext, member: Member) -> bool:
    """Whether the majority would keep a voter even beside its successor, until a drained one is replaced. That one needs the surge."""
    if not context.fleet.quorum or context.serving[member.name] is not Answer.YES:
        return False
    candidates = find_candidates(context).values()
    replaced = (candidate.member for candidate in candidates if candidate.action is Action.REPLACE)
    if not any(is_kept_drained(context, vm) for vm in replaced):
        return False
    voters = voting_group(context, (*context.by_phase.active, *context.by_phase.outside))
    with_successor = replace(voters, healthy=voters.healthy + 1, left=voters.left + 1)
    return with_successor.shortage(member, stays=context.fleet.drain is not None) is not None


def _surge(context: PlanningContext, pool: Pool) -> int:
    """Return how many substitutes a pool may have now.

    A VM in doubt gets one beyond the proven surge, because the floor keeps the VMs that have the others until it is gone.
    """
    surge = budget_of(context.fleet, pool).surge
    marked = context.members_of(pool, (work.member for work in select(context).active))
    in_doubt = sum(context.health[vm.name] is Answer.UNKNOWN for vm in marked)
    return min(surge, proven_surge.limit(context.memory, pool.name, surge) + in_doubt)


def _unfit_victims(context: PlanningContext) -> Counter[str]:
    """Count the VMs of each pool that a scale-in drains, and that would not just serve again: in doubt, or taken by a person.

    None becomes a substitute. Work on one would take the place of the VM that it stands in for, and make it surplus again.
    """
    marked = context.marked_for_scale_in
    victims = [vm.name for vm in context.by_phase.active if vm.name in marked] if marked else []
    return Counter(
        context.pools[name].name
        for name in victims
        if context.health[name] is not Answer.YES
        or context.disruption_records[name].is_claimed_by_person
    )


def _broken_leftovers(context: PlanningContext, works: Collection[Work]) -> Counter[str]:
    """Count the unhealthy successors of VMs that stay. Work that took one for its substitute would wait until it is repaired.

    A VM that is down itself waits for no substitute. Its work takes the surplus, or the scale-in would delete one VM too many.
    """
    staying = context.pools.keys() - {work.member.name for work in works}
    down = (work.member.name for work in works if context.health[work.member.name] is Answer.NO)
    taken = {context.pools[name].name for name in down}
    found = Counter(
        context.pools[vm.name].name
        for vm in context.by_phase.unhealthy
        if vm.name in staying and vm.instance.tags.get(REPLACES) in staying
        if context.health[vm.name] is Answer.NO and context.blockers.may_delete(vm.name)
        if context.pools[vm.name].name not in taken
    )
    if not (found and context.fleet.scale_in.deallocates):
        return found
    # One that stands in for a missing VM would be started again as soon as it is off.
    succeeded = (work.member.name for work in works if work.member.name in successors(context))
    return found & (context.surplus() - Counter(context.pools[name].name for name in succeeded))


def _leftovers(context: PlanningContext, replaced: Collection[str]) -> Counter[str]:
    """Count the substitutes of each pool that a scale-in is about to remove.

    One that is protected, or that the floor keeps for a VM which does not serve, would make other pools wait for good.
    A VM that is starting ends that wait by itself.
    """
    originals = context.pools.keys() - replaced
    unused = [vm for vm in context.by_phase.active if vm.instance.tags.get(REPLACES) in originals]
    if not unused:
        return Counter()
    ledger = ledger_for_scale_in(context, context.by_phase.active)
    starting = {
        context.pools[vm.name].name
        for vm in context.by_phase.active
        if context.availability[vm.name].is_starting
    }
    return Counter(
        context.pools[vm.name].name
        for vm in unused
        if context.blockers.may_delete(vm.name)
        if context.pools[vm.name].name in starting
        or not floor.shortage(ledger, Proposal(vm, Kind.SCALE_IN, Reason.SCALE_IN))
    )


def _taking_over(context: PlanningContext, surplus: Counter[str]) -> dict[str, Reason]:
    """Return newly marked VMs that get the substitutes of VMs whose records end, so that no scale-in deletes these in between."""
    selection = select(context)
    active = {one.member.name for one in selection.active}
    ending = Counter(
        context.pools[name].name
        for name, record in context.records_in_force.items()
        if name not in active and name in context.pools and not record.waits
        if needs_substitute(context, record.reason, record.action)
        or record.reason is Reason.DRAIN_ENDED
    )
    left = ending & surplus
    found: dict[str, Reason] = {}
    for one in selection.new:
        pool = context.pools[one.member.name].name
        # A VM that a lower count has made surplus is no substitute: the scale-in would keep its disks.
        is_kept = (
            left[pool] > 0 and context.fleet.scale_in.deallocates and is_shrinking(context, pool)
        )
        if left[pool] > 0 and not is_kept and needs_substitute(context, one.reason, one.action):
            found[one.member.name] = one.reason
            left[pool] -= 1
    return found
