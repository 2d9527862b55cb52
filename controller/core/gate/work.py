"""The ledger for the work on marked VMs: what is already out of service, what is on its way, and what will not come back."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption import drain, marking, promised_places
from controller.core.disruption.candidate import Effect
from controller.core.disruption.causes import find_candidates
from controller.core.disruption.disruption_records import without_traffic
from controller.core.disruption.remaining_budget import NO_SURGE
from controller.core.disruption.work import awaits_drain, substitutes_in
from controller.core.gate import rounds, successor
from controller.core.gate.ledger import TemplateOnTrial, open_ledger
from controller.core.model.availability import Answer, Phase, depends_on_unknown_power
from controller.core.model.reasons import REPAIRS, Prevented, Reason
from controller.core.model.tags import REPLACES
from controller.core.protection import disruption_blockers, limits
from controller.core.rollout import advance, members, steps
from controller.core.rollout.failures import grace_period
from controller.core.scaling import down_surplus, early_deletion, scaling, substitutes
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.disruption.work import Work
    from controller.core.gate.ledger import Ledger
    from controller.core.model.observed import Member


def ledger_for_work(context: PlanningContext, draft: PlanDraft, *waiting: Work) -> Ledger:
    """Return the ledger after the scaling.

    Marked VMs that are drained count as serving at first, so that it is checked again whether the fleet can do without them. So do
    those whose request is repeated. ``waiting`` is work without a place in the budget that is checked like that too.
    """
    records = context.disruption_records
    works = (*marking.select(context).active, *marking.drains_before_requests(context), *waiting)
    serving = {
        **context.serving,
        **{name: Answer.NO for name, record in records.items() if record.has_no_traffic},
        **{
            work.member.name: context.health[work.member.name]
            for work in works
            if can_be_undrained(context, work)
            or _is_repeated(context, work)
            or (work.record.drained_at and awaits_drain(context, work.member, work.record))
        },
    }
    ledger = open_ledger(replace(context, serving=serving), draft.active)
    sizes = ledger.sizes + Counter({pool.name: len(new.choices) for pool, new in draft.placed})
    wanted = Counter({pool.name: pool.count for pool in context.fleet.pools})
    started = Counter(pool.name for vm in draft.started if (pool := context.pool_of(vm)))
    # Room that is being made ends the lack by itself.
    uncreated = Counter[str]() if draft.giving_way else wanted - sizes - started
    in_place = _in_place(context, draft)
    lasting = {
        member.name
        for member in in_place
        # One that is counted as serving would be excused as missing too.
        if Answer.YES not in {context.serving[member.name], serving[member.name]}
        and _is_lasting(context, member, uncreated)
    }
    return replace(
        ledger,
        context=context,
        counts=ledger.counts.not_awaiting(lasting),
        sizes=sizes,
        out_of_service=tuple(_out_of_service(context)),
        short_domains=frozenset(_short_domains(context, draft)),
        lasting=_count(context, lasting, [vm for vm in in_place if serving[vm.name] is Answer.YES]),
        uncreated=uncreated,
        on_trial=dict(_on_trial(context)),
        try_place=partial(promised_places.obstacle_to_deletion, context),
        try_going_first=partial(
            promised_places.obstacle_to_going_first,
            context,
            without_room=draft.without_room,
        ),
        try_round=partial(rounds.obstacle, context),
        try_successor=lambda name, leaving: successor.obstacle(
            context, find_candidates(context)[name], leaving
        ),
    )


def can_be_undrained(context: PlanningContext, work: Work) -> bool:
    """Whether a VM is out of service only by a drain that the gate may undo.

    A change in place never passes the gate, and a person's drain stands once its VM gets no connections, whoever stopped them.
    """
    record = work.record
    is_decided = record.acted_at or record.has_lasting_drain or record.action is Action.UPDATE
    is_asked = record.is_drain_wanted and record.drained_at is not None
    is_out_as_asked = is_asked and drain.is_out_of_service(context, work.member)
    return record.has_no_traffic and not (is_decided or is_out_as_asked)


def _is_repeated(context: PlanningContext, work: Work) -> bool:
    """Whether a VM seems out of service only by the stored time of a request that was not carried out."""
    is_unsent = work.record.acted_at is None and not work.record.has_no_traffic
    return is_unsent and context.disruption_records[work.member.name].acted_at is not None


def _on_trial(context: PlanningContext) -> Iterator[tuple[str, TemplateOnTrial]]:
    for pool in context.fleet.pools:
        progress = advance.advance(context).get(pool.name)
        if progress and steps.present_step(context.fleet, progress) is not None:
            outdated = frozenset(vm.name for vm in members.outdated(context, pool, progress))
            outdated = outdated.difference(steps.skipped(context, pool, progress))
            # If adopted or protected VMs fill the pool, no VM is created that could pass the steps.
            has_place = len(members.active(context, pool)) - len(outdated) < pool.count
            if has_place or members.updated(context, pool, progress):
                yield pool.name, TemplateOnTrial(outdated, steps.baked_at(context.fleet, progress))


def _out_of_service(context: PlanningContext) -> Iterator[Member]:
    """Yield the VMs that served until their request was sent, and those whose drain is not refused.

    That is the drain before an eviction, and one that a person's request takes over now.
    """
    selection = marking.select(context)
    for work in selection.active:
        was_serving = work.candidate.reason not in REPAIRS
        interrupts = work.record.action not in {Action.UPDATE, Action.START}
        is_evicted = work.candidate.is_imminent and drain.is_needed(context, work.member)
        if is_evicted or (work.record.acted_at and was_serving and interrupts):
            yield work.member
    # If the spec has lost its ``drain``, the next request follows at once, and traffic is restored only in the next pass.
    records = {} if context.fleet.drain else context.disruption_records
    for member in context.by_phase.active if records else ():
        record = records.get(member.name)
        is_drained = record and record.acted_at and record.drained_at and not record.waits
        if is_drained and context.health[member.name] is Answer.YES:
            yield member
    for candidate in selection.new:
        record = context.disruption_records.get(candidate.member.name)
        if record and record.waits and record.drained_at and not record.stays_drained:
            yield candidate.member


def _short_domains(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    yield from map(context.topology.domain_of, context.by_phase.creating)
    yield from (choice.cell.domain for _, placed in draft.placed for choice in placed.choices)
    if context.fleet.identity:
        # A slot lacks its VM from the deletion on, also while its disks are prepared.
        yield from map(context.topology.domain_of, context.by_phase.deleting)
        yield from draft.awaited_in


def _count(
    context: PlanningContext, lasting: Collection[str], serving: Collection[Member]
) -> Counter[tuple[str | None, Answer]]:
    """Count the ``lasting`` VMs, which nothing will bring back, by pool or fleet (None) and by whether they may serve.

    Each lowers the floor, so a pool counts only as many as it lacks beside the ``serving`` ones. Those that are down count first.
    """
    filled = Counter(context.pools[vm.name].name for vm in serving)
    found: Counter[tuple[str | None, Answer]] = Counter()
    for name in sorted(lasting, key=lambda name: context.serving[name] is not Answer.NO):
        pool = context.pools[name]
        if filled[pool.name] < pool.count:
            filled[pool.name] += 1
            found.update((key, context.serving[name]) for key in (pool.name, None))
    return found


def _in_place(context: PlanningContext, draft: PlanDraft) -> list[Member]:
    """Return the VMs with a place of their own. Substitutes and surplus VMs have none, so the floor is no lower without them."""
    counted = [vm for vm in draft.remaining if vm.name not in context.lost]
    replacing, surplus = context.decisions.replacing, context.surplus()
    # If its pool has grown since, a leftover substitute has a place.
    doubles = (
        name
        for name, stays in substitutes.find_doubles(context, counted).items()
        if stays in replacing or surplus[context.pools[name].name] > 0
    )
    additional = {*replacing, *doubles, *down_surplus.left_to_scale_in(context, draft.admitted)}
    return [vm for vm in draft.remaining if vm.name not in additional]


def _is_lasting(context: PlanningContext, member: Member, uncreated: Counter[str]) -> bool:
    """Whether nothing will bring back a VM that is not available, so that no other work waits for it."""
    candidate = find_candidates(context).get(member.name)
    record = context.disruption_records.get(member.name)
    if record is None and member.name in without_traffic(context.observed):
        return True  # Somebody else has taken it out of its backend pool.
    if record and record.stays_drained and record.has_no_traffic:
        return True  # No work on it ends the drain of a person.
    # The work that has the surge must not wait for a VM whose own work waits for it.
    if member.name in _waiting_for_surge(context):
        return not _may_recover(context, member)
    if (
        candidate
        and _is_next(context, candidate)
        and not _is_held_up(context, candidate, uncreated)
    ):
        return False
    return _stays_down(context, member, candidate)


def _stays_down(context: PlanningContext, member: Member, candidate: Candidate | None) -> bool:
    """Whether a VM on which no work is coming is taken to be missing for good."""
    # Before the rules for new VMs: a person may stop one of any age.
    if disruption_blockers.is_off_on_purpose(context, member):
        return True
    is_outage = limits.is_meltdown(context.fleet, context.by_phase)
    if is_outage or _is_unproven(context, member, candidate):
        return False
    return not (_may_recover(context, member) or depends_on_unknown_power(member.instance))


@once_per_context
def _waiting_for_surge(context: PlanningContext) -> set[str]:
    """Return the VMs whose work waits because other pools have all additional VMs, if one of those works.

    Their absence lowers the floor, so that the other work can end. If no additional VM works, that work has to wait anyway.
    """
    pending = marking.select(context).pending
    waiting = {one.member.name for one, obstacle in pending if obstacle is NO_SURGE}
    # VMs of a later rollout step in the same pool wait behind these.
    stopped = {context.pools[name].name for name in waiting}
    waiting |= {
        one.member.name
        for one, obstacle in pending
        if obstacle.reason is Prevented.ROLLOUT_STEP
        and context.pools[one.member.name].name in stopped
    }
    additional = (name for pool in context.fleet.pools for name in substitutes_in(context, pool))
    surge_works = bool(waiting) and any(context.health[name] is Answer.YES for name in additional)
    return waiting if surge_works else set()


def _may_recover(context: PlanningContext, member: Member) -> bool:
    """Whether a VM still has time to become available by itself."""
    found = context.availability[member.name]
    may_come_up = found.phase in {Phase.CREATING, Phase.RUNNING} and not found.is_overdue(
        context.now
    )
    return may_come_up or context.now < context.since(member) + grace_period(context.fleet)


def _is_held_up(context: PlanningContext, candidate: Candidate, uncreated: Counter[str]) -> bool:
    """Whether a VM without a surge cannot be deleted first either: it may serve, or its pool already lacks a VM."""
    name = candidate.member.name
    may_serve = context.health[name] is not Answer.NO
    is_pool_short = uncreated[context.pools[name].name] > 0
    return candidate.action is Action.REPLACE and (may_serve or is_pool_short)


def _is_unproven(context: PlanningContext, member: Member, candidate: Candidate | None) -> bool:
    """Whether a VM is so young that the template of new VMs may be why it is down."""
    is_young = members.may_have_broken_template(member, context.now)
    is_substitute = member.instance.tags.get(REPLACES) in context.pools
    is_outdated_and_kept = (
        candidate
        and candidate.reason is Reason.DRIFTED
        and candidate.effect >= Effect.FORBIDS
        and not _is_only_delayed(candidate)
    )
    is_kept = is_outdated_and_kept or (
        candidate
        and candidate.action is Action.REPLACE
        and promised_places.waits_for_serving_surge(context, member, candidate.reason)
    )
    return is_young and (is_substitute or not is_kept)


def _is_only_delayed(candidate: Candidate) -> bool:
    """Whether a VM waits for a late creation request, which takes only some minutes."""
    return candidate.obstacle is not None and candidate.obstacle.reason is Prevented.OPEN_SERIAL


def _is_next(context: PlanningContext, candidate: Candidate) -> bool:
    """Whether a VM that does not serve is being worked on, or will be without waiting for others."""
    waits_for = candidate.obstacle.reason if candidate.obstacle else None
    repair_is_due_later = candidate.reason in REPAIRS and waits_for in {
        Prevented.GRACE_PERIOD,
        Prevented.COOLDOWN,
    }
    is_delayed = _is_only_delayed(candidate)
    record = context.disruption_records.get(candidate.member.name)
    continues = candidate.effect < Effect.FORBIDS and candidate.has_begun(record)
    other_process_continues = (
        candidate.reason is Reason.DRIFTED and waits_for is Prevented.IN_PROGRESS
    )
    is_under_way = continues or other_process_continues
    return candidate.effect is Effect.NONE or repair_is_due_later or is_delayed or is_under_way


def missing_early(context: PlanningContext, draft: PlanDraft) -> int:
    """Return how many VMs are taken out of service before others serve, because there is no room for these."""
    is_creating = any(placed.choices for _, placed in draft.placed) or context.by_phase.creating
    is_forbidden = context.fleet.quorum or context.fleet.update.max_unavailable is not None
    if is_creating or is_forbidden or not early_deletion.lacks_room(draft.blocked):
        return 0
    has_begun = any(record.drained_at for record in context.disruption_records.values())
    if draft.giving_way and not has_begun:
        return 0
    marked = [vm for vm in draft.remaining if vm.name in context.decisions.replacing]
    others = [vm for vm in draft.remaining if vm.name not in context.decisions.replacing]
    if not scaling.creatable(context, others, marked):
        return 0
    return max(1, context.fleet.count // early_deletion.ONE_IN)
