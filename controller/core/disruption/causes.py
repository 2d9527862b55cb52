"""All reasons to disrupt a VM, and the rules that apply to all of them: locks, holds, suspensions, windows and outages."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.cost.planning import replacement_obstacle, shortage, successor_obstacle
from controller.core.disruption import (
    drain_hooks,
    maintenance,
    operations,
    outdated,
    progress,
    promised_places,
    rebalance,
    repair,
    requests,
    slots,
    template_trial,
    turns,
    windows,
)
from controller.core.disruption.budget import budget_of, restarts_with_substitute
from controller.core.disruption.candidate import Candidate, Effect, begun, present_records
from controller.core.disruption.disruption_notes import PROGRESS_DEADLINE
from controller.core.disruption.hung import hung_vms
from controller.core.disruption.spot_notices import find_noticed
from controller.core.disruption.work import helper_obstacle
from controller.core.gate import successor
from controller.core.model.availability import Answer, Phase
from controller.core.model.disruptions import OPTIONAL
from controller.core.model.reasons import PLANNED_RESTARTS, REPAIRS, Blocked, Prevented, Reason
from controller.core.protection import disruption_blockers, limits, suspension
from controller.core.protection.creation_stop import incomplete_template
from controller.core.rollout import advance, outage, sources
from controller.core.rollout.failures import progress_deadline
from controller.core.scaling.kept_workers import is_switched_off
from controller.core.stateful.names import has_surplus_slot
from controller.spec.values import Action, Process
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord


@dataclass(frozen=True, slots=True)
class Cause:
    """A reason to disrupt VMs: the function that finds them, and the process that a spec suspends to stop it."""

    reason: Reason
    find: Callable[[PlanningContext], Iterable[Candidate]]
    process: Process | None


def _find_requests(context: PlanningContext) -> Iterable[Candidate]:
    # The first one counts. Nothing else that was requested helps a VM in a lost zone.
    return (*slots.find_in_lost_zones(context), *requests.find_requests(context))


def _find_noticed(context: PlanningContext) -> Iterable[Candidate]:
    if context.observed.notices is None and not begun(context, Reason.EVICTION_NOTICE):
        return ()
    return find_noticed(context)


CAUSES = (
    Cause(Reason.ASKED, _find_requests, None),
    Cause(Reason.UNHEALTHY, repair.find_unhealthy, Process.REPAIR),
    Cause(Reason.STOPPED, repair.find_stopped, Process.REPAIR),
    Cause(Reason.FAILED, outdated.find_failed, Process.DRIFT),
    Cause(Reason.EVICTION_NOTICE, _find_noticed, None),
    Cause(Reason.MAINTENANCE, maintenance.find_maintenance, Process.MAINTENANCE),
    Cause(Reason.OPERATION, operations.find_operations, Process.MAINTENANCE),
    Cause(Reason.DRIFTED, outdated.find_outdated, Process.DRIFT),
    Cause(Reason.EXPIRED, outdated.find_expired, Process.DRIFT),
    Cause(Reason.MISPLACED, rebalance.find_misplaced, Process.REBALANCE),
    Cause(Reason.SPOT_RETURN, rebalance.find_spot_returns, Process.REBALANCE),
)
"""The most urgent first. Each reason also needs a letter in ``disruption_records``."""

URGENCY = {cause.reason: rank for rank, cause in enumerate(CAUSES)}
_CAN_WAIT = frozenset({Reason.DRIFTED, Reason.EXPIRED, Reason.MISPLACED, Reason.SPOT_RETURN})
_UNSEEN = Blocked(
    Prevented.AVAILABILITY, "Azure shows no power state, so a person may have switched it off"
)


@once_per_context
def find_candidates(context: PlanningContext) -> Mapping[str, Candidate]:
    """Return what should be done with each VM, by name. If several reasons apply to a VM, one of them is chosen."""
    candidates = progress.with_waits(context, all_candidates(context))
    return _chosen(context, turns.within_steps(context, candidates, _chosen(context, candidates)))


def _chosen(context: PlanningContext, candidates: Iterable[Candidate]) -> Mapping[str, Candidate]:
    found: dict[str, Candidate] = {}
    for candidate in candidates:
        name = candidate.member.name
        if name not in found or _rank(context, candidate) < _rank(context, found[name]):
            found[name] = candidate
    return found


@once_per_context
def all_candidates(context: PlanningContext) -> Sequence[Candidate]:
    """Return each reason that applies to a VM, the most urgent first."""
    if advance.is_stopped(context):
        return ()
    scaled_in = context.marked_for_scale_in
    return [
        _with_rules(context, cause, candidate)
        for cause in CAUSES
        for candidate in cause.find(context)
        if candidate.member.owned and candidate.member.name not in scaled_in
        if _may_take_record(candidate, context.disruption_records.get(candidate.member.name))
        if not _gets_no_successor(context, candidate)
    ]


def resumed_soon(context: PlanningContext) -> Iterator[datetime]:
    """Yield when the suspended replacements of broken VMs go on, if that is soon. A plan may show only a repair that has given up."""
    for candidate in all_candidates(context):
        is_cure = (
            candidate.action is Action.REPLACE
            and context.health[candidate.member.name] is Answer.NO
        )
        if is_cure and candidate.obstacle and candidate.obstacle.reason is Prevented.SUSPENDED:
            needed = (Process.CREATE, Process.DELETE, CAUSES[URGENCY[candidate.reason]].process)
            blocks = (
                suspension.block(context.fleet, process, context.now)
                for process in needed
                if process
            )
            end = max((block.until for block in blocks if block and block.until), default=None)
            if end and end <= context.now + PROGRESS_DEADLINE:
                yield end


def _may_take_record(one: Candidate, record: DisruptionRecord | None) -> bool:
    """The record of a lost zone or a notice ends before other work begins, so that a request which it has deferred applies again."""
    if record is None or one.is_for_zone:
        return True
    return not record.is_for_zone and (record.deferred is None or record.reason is one.reason)


def _gets_no_successor(context: PlanningContext, one: Candidate) -> bool:
    """Whether a replacement that can wait would only delete a VM: its pool wants none that runs, or its slot is not wanted."""
    if one.reason not in _CAN_WAIT or one.action is not Action.REPLACE:
        return False
    pool = context.pools.get(one.member.name)
    is_off = pool is not None and (not pool.count or is_switched_off(context, pool))
    return is_off or has_surplus_slot(context.fleet, one.member.instance)


def _rank(context: PlanningContext, candidate: Candidate) -> int:
    """Rank the reasons of one VM; the lowest is chosen. A VM with a broken template is replaced rather than restarted."""
    member, reason, effect = candidate.member, candidate.reason, candidate.effect
    record = present_records(context).get(member.name)
    has_begun = candidate.has_begun(record)
    is_repair = reason in REPAIRS
    is_unhindered = effect is Effect.NONE
    is_possible = turns.can_proceed(context, candidate)

    waits_for = candidate.obstacle.reason if candidate.obstacle else None
    is_in_grace = is_repair and waits_for is Prevented.GRACE_PERIOD

    is_marked = record is not None and record.reason is reason
    is_down = context.health[member.name] is Answer.NO
    # Unlike other work that can wait, a replacement whose successor can be created makes a repair needless.
    can_wait = reason in OPTIONAL and candidate.action is Action.REPLACE
    cures = can_wait and is_down and is_possible and not successor.obstacle(context, candidate)
    is_given_up = is_down or context.availability[member.name].is_overdue(context.now)
    has_broken_template = reason is Reason.FAILED or (reason is Reason.DRIFTED and is_given_up)
    # A process that has the earlier template may be doing the work, perhaps in place.
    # With ``replace: Never``, the wait for that process has the reason InProgress.
    lacks_template = waits_for in {Prevented.TEMPLATE_UNKNOWN, Prevented.IN_PROGRESS}
    is_in_hand = is_possible or ((has_begun or is_marked) and lacks_template)
    replaces_broken_vm = (has_broken_template and is_in_hand) or (cures and is_marked)

    was_sent = record is not None and record.acted_at is not None
    is_draining = record is not None and record.drained_at is not None and not was_sent
    is_in_progress = record is not None and record.is_in_progress(member.instance, context.now)
    # If an operation has broken a VM, its record is what stops the operation, so repair leaves it alone.
    is_requested = has_begun and was_sent and not is_repair
    must_complete = reason in PLANNED_RESTARTS or is_unhindered
    completes_request = is_requested and must_complete and not candidate.serves_again
    # A drain hook may make the probe fail, which is no reason to cut the drain short.
    yields_to_repair = member.name in hung_vms(context) and candidate.action is not Action.REPLACE
    continues_drain = (
        is_possible and has_begun and is_draining and not (is_repair or yields_to_repair)
    )
    is_busy = is_draining or is_in_progress
    # Only its record tells a repair what it has tried. Other work would erase that, and then give way to it.
    gives_way = reason in PLANNED_RESTARTS or (can_wait and is_down and not cures)
    has_tried = was_sent or (record is not None and record.action is Action.REPLACE)
    erases_repair = gives_way and has_tried and record is not None and record.reason in REPAIRS

    criteria = (
        # An eviction defers a request that has not taken its VM out of service yet.
        is_possible and candidate.is_imminent and not (was_sent or has_begun or is_draining),
        reason is Reason.ASKED,
        is_possible and candidate.is_imminent,
        # A restart keeps its VM until the probe can show the result. Otherwise a VM that works could be deleted as broken.
        has_begun and drain_hooks.may_hide_result(context, member),
        replaces_broken_vm and not is_busy,
        completes_request,
        continues_drain and not erases_repair,
        replaces_broken_vm,
        is_possible and is_repair,
        is_possible and has_begun and not erases_repair,
        is_possible and not erases_repair,
        is_marked,
        reason in {Reason.UNHEALTHY, Reason.DRIFTED} or is_in_grace,
        # Work that can wait must not hide work without which the fleet does not match its spec.
        reason not in OPTIONAL,
    )
    return next((rank for rank, applies in enumerate(criteria) if applies), len(criteria))


def _with_rules(context: PlanningContext, cause: Cause, one: Candidate) -> Candidate:
    if one.effect is Effect.RESTS:
        return one
    record = present_records(context).get(one.member.name)
    if one.has_begun(record) and record and record.acted_at and one.action is not Action.UPDATE:
        return one
    one = one.hindered(_forbidden(context, one), Effect.FORBIDS)
    one = one.hindered(_incomplete(context, one), Effect.FORBIDS, needs_person=True)
    obstacle = slots.replacement_obstacle(context, one) or successor.obstacle_to_marking(
        context, one
    )
    if obstacle:
        # The scale-in empties a slot that is no longer wanted, so nothing waits for its successor.
        is_surplus = has_surplus_slot(context.fleet, one.member.instance)
        obstacle = replace(obstacle, optional=True) if is_surplus else obstacle
        ends = is_surplus or obstacle.until is not None
        one = one.hindered(obstacle, Effect.FORBIDS, needs_person=not ends)
    one = outdated.with_permitted_template(context, one)
    one = slots.unless_unusable(context, one)
    one = one.hindered(_lacking_helper(context, one), Effect.FORBIDS, needs_person=True)
    if one.action is Action.REPLACE:
        one = one.hindered(
            promised_places.obstacle(context, one.member, one.reason), Effect.FORBIDS
        )
    if context.observed.costs and one.action is Action.REPLACE:
        one = _within_cost(context, one)
    elif context.observed.costs and one.reason in PLANNED_RESTARTS:
        one = _with_room_for_substitute(context, one)
    one = one.hindered(_refused(context, one), Effect.FORBIDS, needs_person=True)
    one = turns.unless_indispensable(context, one)
    if cause.process:
        # A rollout completes what it has begun, so that no additional VM is left running.
        effect = Effect.DELAYS if cause.process is Process.DRIFT else Effect.HALTS
        one = one.hindered(suspension.block(context.fleet, cause.process, context.now), effect)
    if one.reason is not Reason.ASKED and one.reason not in REPAIRS:
        one = one.hindered(_outage(context, one), Effect.HALTS)
        has_run = context.availability[one.member.name].phase is not Phase.CREATING
        if has_run and one.member.instance.power_state is PowerState.UNKNOWN:
            one = one.hindered(_UNSEEN, Effect.HALTS)
    one = one.hindered(_reopening(context, one), Effect.DELAYS)
    return _in_window(context, one) if one.is_scheduled and context.fleet.update.windows else one


def _reopening(context: PlanningContext, one: Candidate) -> Blocked | None:
    """Return that a rollback, or work which can wait, would take a VM for broken although it may work again."""
    can_wait = one.is_scheduled or one.reason is Reason.DRIFTED
    may_work = can_wait and drain_hooks.may_hide_cure(context, one.member)
    return Blocked(Prevented.DRAINING, "its drain is undone first") if may_work else None


def _incomplete(context: PlanningContext, one: Candidate) -> Blocked | None:
    """Return that work needs a new VM, for which the template lacks something."""
    needs_helper = one.reason in PLANNED_RESTARTS and restarts_with_substitute(context.fleet)
    needs_vm = one.action is Action.REPLACE or needs_helper
    return incomplete_template(context.pools[one.member.name]) if needs_vm else None


def _lacking_helper(context: PlanningContext, one: Candidate) -> Blocked | None:
    """Return why a planned restart gets no helper VM, if the pool cannot do without one."""
    if one.reason not in PLANNED_RESTARTS or not restarts_with_substitute(context.fleet):
        return None
    pool = context.pools[one.member.name]
    is_strict = context.fleet.update.max_unavailable is not None
    may_lack_one = pool.count > 1 and (budget_of(context.fleet, pool).missing or not is_strict)
    return None if may_lack_one else helper_obstacle(context)


def _with_room_for_substitute(context: PlanningContext, one: Candidate) -> Candidate:
    """Below the replicas, a VM would wait for ever although its substitute serves."""
    found = shortage(context) if restarts_with_substitute(context.fleet) else None
    return one.hindered(found, Effect.DELAYS, needs_person=True) if found else one


def _within_cost(context: PlanningContext, one: Candidate) -> Candidate:
    if slots.depends_on_spec(context, one):
        found = replacement_obstacle(context, one.member)
        if found is None and one.reason is Reason.DRIFTED:
            found = sources.cost_obstacle(context, context.pools[one.member.name])
    else:
        keeps_size = sources.has_earlier(context, context.pools[one.member.name])
        found = None if keeps_size else successor_obstacle(context, one.member)
    if found is None or one.is_imminent:
        return one
    return one.hindered(found, Effect.DELAYS, needs_person=True)


def _forbidden(context: PlanningContext, one: Candidate) -> Blocked | None:
    member, is_asked = one.member, one.reason is Reason.ASKED
    # Unreadable locks stop all work without undoing any.
    if context.observed.locks is not None:
        protected = disruption_blockers.protection(context, member, one.action, is_asked=is_asked)
        if protected:
            return protected
    is_left_alone = not is_asked and one.reason is not Reason.STOPPED
    if is_left_alone and (off := disruption_blockers.switched_off(context, member)):
        return off
    # A VM that Azure is about to evict is drained whether or not a successor can be created. Suspended deletions protect it, above.
    if (one.action is Action.REPLACE and not one.is_imminent) or one.reason in PLANNED_RESTARTS:
        suspended = (
            suspension.block(context.fleet, process, context.now)
            for process in (Process.CREATE, Process.DELETE)
        )
        if found := next(filter(None, suspended), None):
            return found
    return None


def _refused(context: PlanningContext, one: Candidate) -> Blocked | None:
    """Return that Azure has refused the request. If it is the same for all VMs, no other is taken out of service for it."""
    is_for_all = one.reason in PLANNED_RESTARTS or one.action is Action.UPDATE
    needs_permission = one.action is Action.UPDATE or one.reason in REPAIRS
    for failure in context.memory.failed_requests:
        applies = failure.is_forbidden if needs_permission else failure.is_refusal
        applies = applies and (is_for_all or failure.subject == one.member.name)
        if applies and failure.action is one.action and failure.until > context.now:
            words = f"Azure refused {one.action} of {failure.subject}: {failure.detail.rstrip('.')}"
            return Blocked(Prevented.REFUSED, words, until=failure.until)
    return None


def _outage(context: PlanningContext, one: Candidate) -> Blocked | None:
    """During an outage no serving VM is disrupted, and none in a failing zone. Unhealthy VMs may get a repaired template."""
    is_overridden = limits.overridden(context.fleet.limits, "meltdown", context.now)
    serves = context.health[one.member.name] is Answer.YES and not is_overridden
    suspect = outage.suspect_domain(context)
    is_in_suspect = context.topology.domain_of(one.member) == suspect
    if suspect and one.is_imminent and context.fleet.grows_after_zone_loss and not is_in_suspect:
        # Azure evicts it anyway, and its successor is created in a zone that works.
        return None
    if suspect and template_trial.is_part(context, one):
        return None
    if suspect and (serves or is_in_suspect or (_is_starting(context, one) and not is_overridden)):
        return Blocked(Prevented.ZONE_SUSPECT, outage.suspect_words(context, suspect))
    # Unlike a rollout, expiry and the like cannot cure a meltdown, so they spare unhealthy VMs too, except in an excluded zone.
    may_stay = context.topology.domain_of(one.member) in context.topology.eligible
    is_needless = one.reason in OPTIONAL and may_stay and not is_overridden
    if (serves or is_needless) and _is_meltdown(context):
        return Blocked(Prevented.MELTDOWN, limits.unhealthy_words(context))
    return None


def _is_starting(context: PlanningContext, one: Candidate) -> bool:
    """Whether an outdated VM does not serve only because it is new, like a substitute with the last proven template."""
    found = context.availability[one.member.name]
    return one.is_scheduled and (found.is_starting or found.is_unconfirmed)


@once_per_context
def _is_meltdown(context: PlanningContext) -> bool:
    return limits.is_meltdown(context.fleet, context.by_phase)


def _in_window(context: PlanningContext, one: Candidate) -> Candidate:
    if one.action is Action.REPLACE and outdated.is_long_unhealthy(context, one.member):
        return one
    closed, too_short = _windows(context)
    needs_person = too_short is not None and too_short.until is None
    one = one.hindered(closed, Effect.HALTS, needs_person=needs_person)
    return one.hindered(too_short, Effect.DELAYS, needs_person=needs_person)


@once_per_context
def _windows(context: PlanningContext) -> tuple[Blocked | None, Blocked | None]:
    """Return that the windows are closed, and that they are too short for work that begins now; None if they are not."""
    fleet, now = context.fleet, context.now
    if fleet.update.windows is None:
        return None, None
    needed = progress_deadline(fleet) + timedelta(
        minutes=fleet.drain.timeout_minutes if fleet.drain else 0
    )
    slot = windows.next_slot(fleet.update.windows, now, needed)
    if slot == now:
        return None, None
    minutes = int(needed.total_seconds()) // 60
    words = f"no window of update.windows is open for the {minutes} minutes that a VM may take"
    is_open = windows.next_slot(fleet.update.windows, now, timedelta()) == now
    if slot is not None:
        words = (
            f"the window closes in less than {minutes} minutes"
            if is_open
            else "the window is closed"
        )
    found = Blocked(Prevented.WINDOW, words, until=slot)
    return None if is_open else found, found
