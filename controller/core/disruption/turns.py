"""Work that cannot proceed holds no place, neither in the budget nor in the step of a rollout.

Otherwise the work that it waits for could be waiting for that place. So places are given last, when all other obstacles are known,
and a VM that the fleet could not spare even after all other work is an obstacle of its own.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption.candidate import Effect, present_records
from controller.core.disruption.order import in_order, state_rank
from controller.core.disruption.outdated import is_long_unhealthy
from controller.core.disruption.promised_places import is_capped_everywhere
from controller.core.disruption.work import (
    has_substitutes,
    is_committed,
    is_under_way,
    needs_substitute,
)
from controller.core.gate import floor
from controller.core.gate.ledger import open_ledger
from controller.core.gate.proposal import Kind
from controller.core.model.availability import Answer
from controller.core.model.reasons import PLANNED_RESTARTS, REPLACEMENTS, Blocked, Prevented, Reason
from controller.core.model.tags import created_from
from controller.core.protection.disruption_blockers import is_off_on_purpose
from controller.core.rollout import advance, in_place, members, steps, versions
from controller.core.rollout.failures import grace_period
from controller.core.stateful.names import has_surplus_slot
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.gate.ledger import Ledger
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool

_NEXT_STEP = Blocked(Prevented.ROLLOUT_STEP, "it belongs to a later step of the rollout")
_TWO_VOTERS = Blocked(
    Prevented.QUORUM,
    "one of two voters is no majority, so neither is taken out of service; add a third",
)


def can_proceed(context: PlanningContext, candidate: Candidate) -> bool:
    """Whether work needs nothing but a place. The further it is, the stronger an obstacle must be to stop it."""
    record = present_records(context).get(candidate.member.name)
    if record is None or not candidate.has_begun(record):
        return candidate.effect is Effect.NONE
    return not candidate.must_halt(is_out=is_under_way(context, candidate.member, record))


def within_steps(
    context: PlanningContext, candidates: Sequence[Candidate], chosen: Mapping[str, Candidate]
) -> Sequence[Candidate]:
    """Halt the rollouts on the VMs for which their steps have no place. ``chosen`` is the work that comes first on each VM."""
    able = {
        candidate.member.name
        for candidate in candidates
        if candidate.reason is Reason.DRIFTED and can_proceed(context, candidate)
        if can_proceed(context, chosen[candidate.member.name])
    }
    later: set[str] = set()
    for pool, progress in advance.running(context) if able else ():
        skipped = steps.skipped(context, pool, progress)
        # A VM that has a part of this change has used its place, whether or not it can proceed.
        own = (
            vm
            for vm in members.outdated(context, pool, progress)
            if vm.name in able or (_has_part_of(pool, vm) and vm.name not in skipped)
        )
        ordered = in_order(context, own, partial(_rank_in_step, context, progress))
        later.update(
            vm.name for vm in islice(ordered, steps.may_change(context, pool, progress), None)
        )
    # Work with an obstacle is in line only if it has begun, as before a pause, and is completed.
    return [
        candidate.hindered(_NEXT_STEP, Effect.HALTS)
        if candidate.member.name in later
        and candidate.reason is Reason.DRIFTED
        and not candidate.obstacle
        else candidate
        for candidate in candidates
    ]


def _has_part_of(pool: Pool, member: Member) -> bool:
    """Whether a change in place to the template of the spec has begun on a VM, and not only one to an earlier template."""
    return members.is_half_changed(member) and any(
        created_from(pool.template, one) for one in versions.fingerprints_of(member)
    )


def _can_wait(context: PlanningContext, progress: Progress, member: Member) -> bool:
    """Whether a VM that was changed in place serves, and is to be replaced after all. That may need the deletion of one with a successor."""
    pool = context.pools[member.name]
    return (
        context.serving[member.name] is Answer.YES
        and has_substitutes(context, pool)
        and not in_place.is_being_replaced(context, member)
        and in_place.action_for(context, pool, progress, member) is Action.REPLACE
    )


def _rank_in_step(context: PlanningContext, progress: Progress, member: Member) -> tuple[int, ...]:
    """A marked VM gives way only to one in a worse state that will not come back by itself, because it may be waiting for that."""
    record = present_records(context).get(member.name)
    is_marked = (
        record is not None
        and not record.waits
        and record.reason in REPLACEMENTS
        and record.action in {Action.REPLACE, Action.UPDATE}
    )
    is_silent = context.availability[member.name].is_overdue(context.now)
    is_down = is_long_unhealthy(context, member) or is_silent or member.name in context.unreached
    is_whole = not members.is_half_changed(member)
    is_in_place = not is_whole or (record is not None and record.action is Action.UPDATE)
    if is_in_place and _can_wait(context, progress, member):
        is_whole, is_marked = True, False
    has_part = not is_whole and _has_part_of(context.pools[member.name], member)
    is_changing = has_part or (is_marked and record and is_committed(record))
    worst_first = state_rank(context, member) if is_down else 0
    is_surplus = has_surplus_slot(context.fleet, member.instance)
    is_capped = is_capped_everywhere(context, member)
    # The additional VM of a restart changes the order of the domains. If the rollout then chose its VM, the restart would move to another.
    has_other_work = record is not None and record.reason in PLANNED_RESTARTS and not record.waits
    return (
        not is_changing,
        is_surplus,
        is_capped,
        not is_down,
        worst_first,
        is_whole,
        not is_marked,
        has_other_work,
    )


def unless_indispensable(context: PlanningContext, candidate: Candidate) -> Candidate:
    """Halt work without a substitute that the floor or the majority would refuse even if all VMs that may come back served."""
    member, fleet = candidate.member, context.fleet
    interrupts = candidate.action not in {Action.REPLACE, Action.UPDATE, Action.START}
    if not interrupts or needs_substitute(context, candidate.reason, candidate.action):
        return candidate
    ledger, voters = _at_best(context), _at_best(context).voting_group
    if ledger.context.serving[member.name] is not context.serving[member.name]:
        return candidate  # The fleet is doing without it now.
    no_majority = voters and voters.shortage(member, stays=True)
    shortage = no_majority or floor.shortage(ledger, candidate.proposal(Kind.DISRUPTION))
    if shortage is None:
        return candidate
    # The VM of a surplus slot needs nothing once it is deleted.
    stays = not has_surplus_slot(fleet, member.instance)
    if stays and context.pools[member.name].count == 1 and floor.is_last(ledger, member):
        return candidate.hindered(_only_vm(candidate), Effect.HALTS, needs_person=True)
    if stays and no_majority and fleet.count == 2:
        return candidate.hindered(_TWO_VOTERS, Effect.HALTS, needs_person=True)
    down = (name for name, serves in ledger.counts.serving.items() if serves is not Answer.YES)
    missing = next((f"{name} does not serve" for name in down if name != member.name), None)
    words = f"{missing or 'a VM is missing'}, so no other is taken out of service"
    return candidate.hindered(Blocked(shortage.reason, words), Effect.HALTS)


def _only_vm(candidate: Candidate) -> Blocked:
    words = (
        "no other VM would serve; add one, or withdraw the request with --cancel"
        if candidate.reason is Reason.ASKED
        else "no other VM would serve meanwhile; to allow that, set update.maxUnavailable to 1"
    )
    return Blocked(Prevented.AVAILABILITY, words)


@once_per_context
def _at_best(context: PlanningContext) -> Ledger:
    """Return the ledger in which the VMs serve that are only out for other work, or have not been down for long."""

    def may_come_back(member: Member) -> bool:
        if is_off_on_purpose(context, member):
            return False
        if context.health[member.name] is Answer.YES:
            return member.name in context.disruption_records
        return context.now < context.since(member) + grace_period(context.fleet)

    active = context.by_phase.active
    back = {member.name: Answer.YES for member in active if may_come_back(member)}
    return open_ledger(replace(context, serving={**context.serving, **back}), active)
