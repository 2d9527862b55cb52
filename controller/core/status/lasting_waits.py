"""Finds work that waits and will not continue by itself: for availability, an outage, a promise of the spec, or other work.

No circle is searched for. If work is outstanding, nothing is in progress and no wait has an end, then there is one.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption.causes import all_candidates
from controller.core.disruption.disruption_notes import PROGRESS_DEADLINE, is_forbidden
from controller.core.disruption.disruption_records import is_busy
from controller.core.disruption.pace import MAX_NOT_SERVING, read_pace
from controller.core.disruption.work import is_drained_by_others
from controller.core.model.availability import Answer
from controller.core.model.disruptions import Stage
from controller.core.model.hooks import HookPhase
from controller.core.model.phrases import some
from controller.core.model.reasons import OUTAGES, REFUSED, REPLACEMENTS, Blocked, Prevented, Reason
from controller.core.model.tags import VACATED
from controller.core.model.unavailable_offerings import place_of
from controller.core.protection.disruption_blockers import LASTING, is_off_on_purpose
from controller.core.rollout.advance import advance
from controller.core.rollout.failures import progress_deadline
from controller.core.rollout.members import was_created
from controller.core.rollout.rollout_notes import WAITING
from controller.core.scaling.last_proven import LAST_PROVEN
from controller.core.status.failing_creations import only_creates, tries
from controller.core.status.remedies import ADVICE_IF_UNHEARD
from controller.core.status.spec_match import is_moving, left_to_rollout, will_change
from controller.spec.values import Action
from providers.azure_errors import AllocationFailure, allocation_failure

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.disruptions import Disruption
    from controller.core.model.observed import Member, UnavailableOffering
    from controller.core.model.steps import Plan

_FOR_PROMISES = frozenset({Prevented.PROMISE})
_FOR_PLACES = _FOR_PROMISES | REFUSED
_FOR_VMS = frozenset({Prevented.AVAILABILITY, Prevented.QUORUM})
_FOR_WORK = frozenset({Prevented.BUDGET, Prevented.OTHER_ZONE, Prevented.ROLLOUT_STEP})
_FOR_FLEETS = frozenset({Prevented.WAVE, Prevented.FLEETS_ROLLING})
_POSTPONED = frozenset({Prevented.SUSPENDED, Prevented.TEMPLATE_UNKNOWN})
_WITHIN_FLEET = OUTAGES | _FOR_PROMISES | _FOR_VMS | _FOR_WORK
"""Waits that only a change of the fleet itself can end."""
_REASONS_OF_FAILURES = {
    AllocationFailure.QUOTA: Prevented.QUOTA,
    AllocationFailure.OTHER: Prevented.AVAILABILITY,
}
"""The reason of a wait, by the error of a creation. The other errors say that capacity is lacking."""


def goes_on(plan: Plan, now: datetime) -> bool:
    """Whether the VMs of a fleet are changing, or soon will without a person. Then what is in its way may not last.

    A gate or a job does not count: either may take days.
    """
    ends = {*(rollout.until for rollout in plan.rollouts), *plan.grace_ends} - next_attempts(plan)
    ends_soon = any(end and end <= now + PROGRESS_DEADLINE for end in ends)
    # A VM that has just failed gets its turn when it has had time to recover.
    free = (
        work for work in plan.disruptions if not (_is_left_to_person(work) or is_forbidden(work))
    )
    recent = _recently_down(plan, now)
    is_soon_due = any(work.instance in recent for work in free)
    return _is_in_progress(plan) or plan.awaits_start or ends_soon or is_soon_due


def _is_left_to_person(work: Disruption) -> bool:
    is_off = work.waits is not None and work.waits.reason is Prevented.SWITCHED_OFF
    return work.needs_person or (is_off and work.stage is Stage.RESTING)


def awaits_job(plan: Plan) -> bool:
    """Whether a scale-in continues when a job has ended."""
    return any(blocked.reason is Prevented.BUSY for blocked in plan.obstacles)


def replaced_later(plan: Plan) -> set[str]:
    """Return the VMs whose replacement waits only for a time, or for other fleets that go on."""
    no_ends = {None, *next_attempts(plan)}
    protected = {blocked.instance for blocked in plan.obstacles if blocked.reason in LASTING}
    given_up = left_to_rollout(plan).difference(protected)
    will_start = {rollout.pool for rollout in plan.rollouts if rollout.starts_by_itself}

    def is_replaced_later(work: Disruption) -> bool:
        if work.instance in given_up and work.pool in will_start:
            return True
        waits = work.waits if work.action is Action.REPLACE else None
        return waits is not None and (waits.passes or waits.until not in no_ends)

    return {work.instance for work in plan.disruptions if is_replaced_later(work)}


def _queued_pools(plan: Plan) -> set[str]:
    """Return the pools whose rollouts wait for other fleets."""
    return {rollout.pool for rollout in plan.rollouts if rollout.state == WAITING}


def _recently_down(plan: Plan, now: datetime) -> set[str]:
    """Return the VMs that may still recover. The scale set has only the oldest times, so to a command all others look recent."""
    times = sorted((found.since, name) for name, found in plan.not_available.items() if found.since)
    return {name for since, name in times[:MAX_NOT_SERVING] if now < since + PROGRESS_DEADLINE}


def find_lasting_wait(context: PlanningContext, plan: Plan) -> Blocked | None:
    """Return the wait that keeps a fleet from its spec, with what is missing; None while it may end by itself."""
    # A scale-in does not wait for the work that a person has to continue.
    waits = list(_blocked_within(plan) if _is_explained(plan) else _waits(plan))
    if plan.awaits_approval:
        return None
    if not waits:
        # While a missing VM is tried again, or a VM is marked for that, the plan shows no obstacle.
        is_retry = _repeats(plan, context.memory.half_open) or _is_attempt_due(context)
        return (
            context.memory.lasting_wait if is_retry and _only_tries_again(context, plan) else None
        )
    missing = [vm for vm in context.by_phase.active if context.serving[vm.name] is not Answer.YES]
    if _is_in_progress(plan):
        if not _only_tries_again(context, plan):
            return None
        return context.memory.lasting_wait or _with_cause(context, plan, waits, missing)
    has_end = plan.awaits_start or any(end > context.now for end in _ends(context, plan, missing))
    has_end = has_end or any(map(_awaits_backend_pool, plan.disruptions))
    # If all VMs serve, what the floor lacks is a substitute, and the busy VM may have the surge.
    # But the end of a job does not help a substitute that Azure refuses.
    is_refused = any(blocked.reason in REFUSED for blocked in plan.obstacles)
    for_work = _FOR_WORK if missing or is_refused else _FOR_WORK | {Prevented.AVAILABILITY}
    is_behind_job = awaits_job(plan) and all(wait.reason in for_work for wait in waits)
    others = [wait for wait in waits if not _is_kept_for_queued_rollout(context, plan, wait)]
    only_await_turns = not missing and all(wait.reason in _FOR_WORK for wait in others)
    is_behind_fleets = len(others) < len(waits) and only_await_turns
    if has_end or is_behind_job or is_behind_fleets or _awaits_event(context, plan, missing):
        return None
    return _with_cause(context, plan, others or waits, missing)


def _is_kept_for_queued_rollout(context: PlanningContext, plan: Plan, wait: Blocked) -> bool:
    """Whether a scale-in keeps the last VM with the earlier template for a rollout that waits for other fleets."""
    pool = context.pools.get(wait.instance or "")
    return bool(pool and pool.name in _queued_pools(plan) and wait.detail == LAST_PROVEN.detail)


def _is_attempt_due(context: PlanningContext) -> bool:
    """Whether the last pass was stalled until the next attempt at a refused creation, and that time has come."""
    wait = context.memory.lasting_wait
    return bool(wait and wait.reason in _FOR_PLACES and wait.until and wait.until <= context.now)


def _with_cause(
    context: PlanningContext, plan: Plan, waits: Sequence[Blocked], missing: Sequence[Member]
) -> Blocked:
    """Return the wait that is nearest to the cause."""
    if outage := next((wait for wait in waits if wait.reason in OUTAGES), None):
        return replace(outage, detail=_with_name(outage))
    if late := _missing_successors(plan, missing):
        verb = "does" if len(late) == 1 else "do"
        words = f"a replacement cannot be completed: {some(late)} {verb} not serve"
        return Blocked(Prevented.REPLACEMENT_STUCK, words)
    if no_place := next((wait for wait in waits if wait.reason in _FOR_PLACES), None):
        return replace(no_place, detail=_with_name(no_place))
    for_vms = next((wait for wait in waits if wait.reason in _FOR_VMS), None)
    causes = list(_causes(context, plan, missing))
    # No other work is to blame if a voting group is too small to do without any of its voters.
    lacks_voter = for_vms and for_vms.reason is Prevented.QUORUM and context.fleet.count <= 2
    is_circle = (
        _waits_for_work(context, plan, missing)
        if causes or lacks_voter
        else any(wait.reason in _FOR_WORK for wait in waits)
    )
    if not is_circle:
        # Work that waits for its turn behind a VM that is down, or cannot be created, waits for that VM.
        wait = for_vms or replace(waits[0], reason=Prevented.AVAILABILITY)
        lacks_only_successor = not missing and wait.reason is not Prevented.QUORUM
        refusal = _refusal(context, plan) if lacks_only_successor else None
        words = "; ".join((_with_name(wait), *causes))
        return replace(wait, reason=(refusal or wait).reason, detail=words)
    first_of_each = {wait.reason: wait for wait in reversed(waits)}.values()
    words = "; ".join((*map(_with_name, first_of_each), *causes))
    return Blocked(Prevented.DEADLOCK, f"all work waits for other work of this fleet: {words}")


def _waits(plan: Plan) -> Iterator[Blocked]:
    """Yield what work waits for within the fleet, each with its VM. Work that has begun comes first."""
    # A rollout that has not begun says itself what its pool waits for.
    queued = _queued_pools(plan)
    others = (work for work in plan.disruptions if work.pool not in queued)
    for work in sorted(others, key=lambda work: work.stage is Stage.PENDING):
        waits = work.waits
        # Expiry and the like can wait for their turn, but no turn ends a wait for a promise.
        reasons = _WITHIN_FLEET | REFUSED if work.is_outstanding else _FOR_PROMISES
        if waits and waits.reason in reasons:
            yield replace(waits, instance=work.instance)
    yield from _blocked_within(plan)


def _blocked_within(plan: Plan) -> Iterator[Blocked]:
    return (blocked for blocked in plan.obstacles if blocked.reason in _WITHIN_FLEET)


def _is_in_progress(plan: Plan) -> bool:
    # The next plan continues from what this one records.
    is_recorded = plan.rollout is not None or plan.leaving is not None or _frees_substitute(plan)
    is_unsettled = plan.undecided or plan.unsettled or is_recorded
    in_flight = any(work.is_in_flight for work in plan.disruptions)
    # A VM on its way into or out of a warm pool changes the members, too.
    is_warming = plan.creates or set(plan.warming) - {blocked.instance for blocked in plan.blocked}
    waits = (*plan.obstacles, *(work.waits for work in plan.disruptions if work.is_outstanding))
    is_delayed = any(map(_ends_soon, filter(None, waits)))
    return bool(is_moving(plan) or in_flight or is_warming or is_delayed or is_unsettled)


def _awaits_backend_pool(work: Disruption) -> bool:
    """Whether a drain begins as soon as a backend pool can be read. ``failing_requests`` finds a read that keeps failing."""
    is_unread = work.waits is not None and work.waits.reason is Prevented.DRAINING
    return is_unread and work.is_outstanding and not work.needs_person


def _frees_substitute(plan: Plan) -> bool:
    """Whether a restart or the like may get its additional VM next. It gets none while a vacated place is recorded."""
    return VACATED in dict(plan.records) and any(
        work.stage is Stage.MARKED and work.action is not Action.REPLACE
        for work in plan.disruptions
    )


def _ends_soon(wait: Blocked) -> bool:
    awaits_new_voter = wait.reason is Prevented.QUORUM and wait.until is not None
    return wait.reason is Prevented.OPEN_SERIAL or awaits_new_voter


def _awaits_event(context: PlanningContext, plan: Plan, missing: Sequence[Member]) -> bool:
    """Whether a gate or an announced eviction is awaited, or a VM that does not serve is replaced after other fleets."""
    awaits_gate = any(call.phase is HookPhase.GATE for call in plan.hook_calls)
    notices, names = context.observed.notices, {member.name for member in missing}
    # The work that the plan shows for such a VM may be a repair, which an outage forbids.
    queued = _queued_pools(plan)
    is_queued = any(context.pools[name].name in queued for name in names.intersection(plan.rolling))
    return (
        awaits_gate
        or is_queued
        or any(
            (work.reason is Reason.EVICTION_NOTICE and notices and notices.by_vm)
            or (work.instance in names and work.waits and work.waits.reason in _FOR_FLEETS)
            for work in plan.disruptions
        )
    )


def _only_tries_again(context: PlanningContext, plan: Plan) -> bool:
    """Whether all that happens is another attempt at a creation that Azure has refused, and none has just succeeded."""
    memory, recently = context.memory, context.now - PROGRESS_DEADLINE
    # An old refusal counts only if the fleet was waiting for a place, or tries it now.
    is_awaited = plan.creating or (
        memory.lasting_wait and memory.lasting_wait.reason in _FOR_PLACES
    )
    is_tried = any(is_awaited or refusal.until > recently for refusal in memory.half_open)
    has_refusal = memory.unavailable or is_tried
    was_refused = memory.lasting_wait and has_refusal and _is_about_creation(context, plan)
    if not (was_refused or (memory.is_first_pass and _earlier_refusal(context, plan))):
        return False
    has_new_vm = any(
        (member.instance.created_at or recently) > recently and member.name not in plan.creating
        for member in context.by_phase.active
    )
    is_remedied = was_refused and _creates_elsewhere(context, plan)
    return only_creates(plan) and not (has_new_vm or is_remedied)


def _creates_elsewhere(context: PlanningContext, plan: Plan) -> bool:
    """Whether a plan creates a VM in a place that has refused none."""
    refused = {found.zone for found in (*context.memory.unavailable, *context.memory.half_open)}
    places = {place_of(step.zone, step.fault_domain) for step in plan.creates}
    return None not in refused and not places <= refused


def _is_about_creation(context: PlanningContext, plan: Plan) -> bool:
    """Whether a plan prepares a creation, makes one, or deletes one that has failed. Refusals are remembered for longer."""
    marked = (work for work in plan.disruptions if work.stage is Stage.MARKED)
    leaving = Counter(work.pool for work in marked if work.action is Action.REPLACE)
    # Any surplus VM takes the place of one that goes, whether it was created for that or not.
    needs_successor = leaving - context.surplus()
    is_requested = plan.steps or plan.creating or plan.deleting or plan.undeleted_failures
    return bool(needs_successor or is_requested or next_attempts(plan))


def _earlier_refusal(context: PlanningContext, plan: Plan) -> Blocked | None:
    """Return how Azure has refused the creations before, as far as a new process can see."""
    long_ago = context.now - PROGRESS_DEADLINE
    for member in context.by_phase.failed:
        failure, created = member.instance.failure, member.instance.created_at
        is_old = created is not None and created < long_ago
        is_current = member.name in plan.victims and not _precedes_edit(context, member)
        if failure and is_old and is_current and _is_missed(context, plan, member):
            return _refused(f"the creation of {member.name} has failed", failure.code)
    repeated = [refusal for refusal in context.memory.half_open if refusal.failures > 1]
    is_retry = plan.creates and _repeats(plan, repeated)
    return _refused("Azure keeps refusing it", repeated[0].code) if is_retry else None


def _refused(words: str, code: str) -> Blocked:
    reason = _REASONS_OF_FAILURES.get(allocation_failure(code), Prevented.NO_CAPACITY)
    return Blocked(reason, f"{words}: {code}")


def _precedes_edit(context: PlanningContext, failed: Member) -> bool:
    """Whether a rollout or rollback has begun since a creation. Its template may be the remedy for its failure."""
    progress = advance(context).get(context.pools[failed.name].name)
    return progress is not None and not was_created(failed, progress)


def _is_missed(context: PlanningContext, plan: Plan, failed: Member) -> bool:
    """Whether the pool of a failed creation still needs a VM. Otherwise that creation is not tried again."""
    # A scale-in that a promise holds up needs a VM in an emptier domain first.
    if any(blocked.reason in _FOR_PROMISES for blocked in plan.obstacles):
        return True
    pool = context.pools[failed.name]
    # A VM that waits for more than its turn or a place, such as a later step of the rollout, needs no successor yet.
    due = (
        work
        for work in plan.disruptions
        if not work.waits or work.waits.reason in {Prevented.BUDGET, *_FOR_PLACES}
    )
    to_replace = (work.instance for work in due if work.reason in REPLACEMENTS)
    apart = {*plan.replacing, *to_replace, *plan.substituted, *plan.creating, *context.lost}
    own = context.members_of(pool, context.by_phase.active)
    return sum(vm.name not in apart for vm in own) < pool.count


def _repeats(plan: Plan, refusals: Sequence[UnavailableOffering]) -> bool:
    """Whether VMs are being created, and the plan asks only for what was refused."""
    is_retry = (any(tries(step, refusal) for refusal in refusals) for step in plan.creates)
    return bool(refusals and (plan.creates or plan.creating) and all(is_retry))


def _is_explained(plan: Plan) -> bool:
    """Whether the work has stopped for a reason that is reported already, such as a pause or a drain that is stuck."""
    # A rollout reports only what its most advanced VM waits for.
    others = (work for work in plan.disruptions if work.reason is not Reason.DRIFTED)
    needs_person = any(work.needs_person and work.is_outstanding for work in others)
    return needs_person or not will_change(plan)


def next_attempts(plan: Plan) -> set[datetime | None]:
    """Return the next attempts at creations that Azure has refused. They end no wait: there is always another one."""
    uncreated = (blocked for blocked in plan.blocked if blocked.stops_creation)
    retries = {blocked.until for blocked in uncreated if blocked.reason not in _POSTPONED}
    return retries | {wait.until for wait in _waits(plan) if wait.reason in _FOR_PLACES}


def _ends(context: PlanningContext, plan: Plan, missing: Sequence[Member]) -> Iterator[datetime]:
    """Yield the times before which the fleet may go on by itself."""
    ends = {blocked.until for blocked in plan.obstacles if not blocked.paces_migration}
    ends.update(plan.continues_at)
    # For a stopped VM that a rollout leaves out, the plan does not show when repair starts it.
    # It starts none that a person has a request for.
    requested = {work.instance for work in plan.disruptions if work.reason is Reason.ASKED}
    starts = (
        candidate
        for candidate in all_candidates(context)
        if candidate.reason is Reason.STOPPED and candidate.member.name not in requested
    )
    ends.update(
        start.obstacle.until for start in starts if start.obstacle and not start.needs_person
    )
    yield from filter(None, ends - next_attempts(plan))
    if not (context.memory.lasting_wait or _only_tries_again(context, plan)):
        # Work that has just begun gets time, but not another attempt of a fleet that is stalled.
        streaks = read_pace(context.observed).streaks
        yield from (streak.changed_at + PROGRESS_DEADLINE for streak in streaks)
    # The age of a successor tells enough, also to a command that sees it for the first time.
    may_recover = _recently_down(plan, context.now).difference(_missing_successors(plan, missing))
    for member in missing:
        found = context.availability[member.name]
        if is_off_on_purpose(context, member):
            continue
        if member.name in may_recover or found.is_starting or is_busy(member.instance):
            yield context.since(member) + PROGRESS_DEADLINE
        if not found.is_available and member.instance.created_at:
            yield member.instance.created_at + progress_deadline(context.fleet)


def _missing_successors(plan: Plan, missing: Sequence[Member]) -> list[str]:
    """Return the successors that do not serve, and for which no work is planned. A rollout reports its own."""
    handled = {work.instance for work in plan.disruptions if not work.needs_person}
    awaited = {
        work.successor
        for work in plan.disruptions
        if work.stage is Stage.MARKED and work.waits and work.reason is not Reason.DRIFTED
    }
    return [member.name for member in missing if member.name in awaited - handled]


def _waits_for_work(context: PlanningContext, plan: Plan, missing: Sequence[Member]) -> bool:
    """Whether a VM that is not available would be repaired or replaced if other work ended.

    If the quorum keeps the one whose turn it is, it would keep the others too. A VM that no work brings back is the cause itself,
    and so is one that somebody else has taken out of service.
    """
    names = {member.name for member in missing}
    if names - {work.instance for work in plan.disruptions if _brings_back(context, work)}:
        return False
    if any(is_drained_by_others(context, member) for member in missing):
        return False
    reasons = {wait.reason for wait in _waits(plan) if wait.instance in names}
    return Prevented.BUDGET in reasons and Prevented.QUORUM not in reasons


def _brings_back(context: PlanningContext, work: Disruption) -> bool:
    """Whether a VM or its successor serves after this work. A drain that a person has asked for outlasts a restart."""
    record = context.disruption_records.get(work.instance)
    stays_drained = record and record.stays_drained and work.action is not Action.REPLACE
    return work.is_outstanding and not (is_forbidden(work) or stays_drained)


def _causes(context: PlanningContext, plan: Plan, missing: Sequence[Member]) -> Iterator[str]:
    """Say which VMs are not available, and why no other is created."""
    if missing:
        names = some([member.name for member in missing])
        cause, advice = _cause_and_advice(context, missing[0])
        yield f"not available: {names} ({cause}); {advice}"
    if refusal := _refusal(context, plan):
        yield f"no VM can be created: {refusal.detail}"


def _cause_and_advice(context: PlanningContext, missing: Member) -> tuple[str, str]:
    found = context.availability[missing.name]
    if not found.cause and is_drained_by_others(context, missing):
        return "its admin state in a backend pool is Down", "set that to None"
    advice = ADVICE_IF_UNHEARD if found.is_unheard else "start, repair or replace what is missing"
    return found.cause or "it is out of service", advice


def _refusal(context: PlanningContext, plan: Plan) -> Blocked | None:
    """Return the first reason why a VM is not created, also while that is tried again."""
    found = (blocked for blocked in plan.obstacles if blocked.stops_creation)
    return next(found, None) or _earlier_refusal(context, plan)


def _with_name(wait: Blocked) -> str:
    return f"{wait.instance} waits: {wait.detail}" if wait.instance else wait.detail
