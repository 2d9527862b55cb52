"""A VM whose repair is due waits for no job and no hook, whichever reason has marked it.

A drain hook may itself make the probe fail while a job goes on. So a VM that fails after its drain began counts as hung only if
it was seen to serve after the hooks had acted. The scale set records that, because a new process could not tell.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption import repair
from controller.core.disruption.candidate import Effect
from controller.core.disruption.disruption_records import START_ROUNDING
from controller.core.disruption.pace import read_pace
from controller.core.model.availability import Answer, Phase
from controller.core.model.hooks import HookPhase, HookResult
from controller.core.model.serials import number_of
from controller.core.protection import suspension
from controller.spec.values import Action, Process
from providers.base import PowerState

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.hooks import HookAnswer
    from controller.core.model.observed import Member

PROBE_DELAY = timedelta(minutes=2)
"""If a hook makes the probe fail or pass, Azure shows that within this time."""


@once_per_context
def hung_vms(context: PlanningContext) -> frozenset[str]:
    """Return the VMs on which repair would act now if they had no other reason."""
    if context.fleet.drain is None or suspension.active(context.fleet, Process.REPAIR, context.now):
        return frozenset()
    due = (found.member for found in repair.find_unhealthy(context) if found.effect is Effect.NONE)
    down = (member for member in due if context.health[member.name] is Answer.NO)
    return frozenset(member.name for member in down if not may_be_due_to_hook(context, member))


def drain_start(context: PlanningContext, member: Member) -> datetime:
    """Return the start to record for a drain that begins now. It is late enough to show that an unhealthy VM failed before."""
    is_unhealthy = context.availability[member.name].phase is Phase.UNHEALTHY
    return max(context.now, context.since(member) + START_ROUNDING) if is_unhealthy else context.now


def earliest_request(context: PlanningContext, record: DisruptionRecord) -> datetime:
    """Return when the hooks may first be called. A failure that they caused earlier would count as one from before the drain."""
    first, drain = record.hooks_act_from, context.fleet.drain
    return first if first and record.is_provisional and drain and drain.hooks else context.now


def awaits_record_of_recovery(
    context: PlanningContext, member: Member, record: DisruptionRecord
) -> bool:
    """Whether hooks must wait until the scale set no longer lists a VM as down. After a crash, their effect would pass for that failure."""
    is_running = member.instance.power_state is PowerState.RUNNING
    may_work = is_running and context.health[member.name] is not Answer.NO
    if not (may_work and record.is_provisional and _is_closed_by_hooks(context, member)):
        return False
    pace = read_pace(context.observed)
    if context.availability[member.name].phase is Phase.DEGRADED:
        # It stays listed for its failed operation, but that time does not count for the probe.
        return number_of(member) in dict(pace.unhealthy)
    return number_of(member) in dict((*pace.not_serving, *pace.unhealthy))


def failed_before_drain(context: PlanningContext, member: Member) -> bool:
    """Whether a VM that does not serve was already so before its drain began."""
    record = context.disruption_records.get(member.name)
    started = (record and record.hooks_act_from) or context.now - START_ROUNDING
    return context.health[member.name] is Answer.NO and context.since(member) <= started


def failed_after_call(context: PlanningContext, member: Member) -> bool:
    """Whether a VM ran well until the call of its drain hook, and a later read of the same pass shows it unhealthy."""
    was_down = any(name == member.name for name, *_ in context.memory.not_serving_since)
    is_unhealthy = context.availability[member.name].phase is Phase.UNHEALTHY
    return is_unhealthy and not was_down and bool(_drain_answers(context, member))


def may_be_due_to_hook(context: PlanningContext, member: Member) -> bool:
    """Whether a VM may fail its probe only because a drain hook has closed it."""
    if not _is_closed_by_hooks(context, member) or failed_before_drain(context, member):
        return False
    return number_of(member) not in read_pace(context.observed).served_closed


def _is_closed_by_hooks(context: PlanningContext, member: Member) -> bool:
    drain, record = context.fleet.drain, context.disruption_records.get(member.name)
    return bool(drain and drain.hooks and record and record.drained_at)


def served_closed(context: PlanningContext, stored: tuple[int, ...]) -> tuple[int, ...]:
    """Return the serial numbers of the VMs in a drain whose probe the hooks have not made fail."""
    if context.fleet.repair is None or not context.disruption_records:
        return ()
    own = (member for member in context.by_phase.active if not member.is_exempt(context.fleet))
    closed = (member for member in own if _is_closed_by_hooks(context, member))
    return tuple(
        number_of(member)
        for member in closed
        if _has_served(context, member, was_recorded=number_of(member) in stored)
    )


def _has_served(context: PlanningContext, member: Member, *, was_recorded: bool) -> bool:
    """Whether a drained VM has passed its probe after its hooks had acted. If this pass cannot tell, the record decides."""
    record = context.disruption_records[member.name]
    if record.acted_at or record.action is Action.DRAIN:
        return False
    passes = passes_despite_hooks(context, member)
    return was_recorded if passes is None else passes


def passes_despite_hooks(context: PlanningContext, member: Member) -> bool | None:
    """Whether a drained VM passes its probe although its hooks have acted; None if this pass cannot tell."""
    record = context.disruption_records[member.name]
    if record.is_in_progress(member.instance, context.now):
        return None
    answers = _drain_answers(context, member)
    if member.is_closed or context.health.get(member.name) is not Answer.YES or not answers:
        return None
    is_settled = (
        not record.is_provisional
        and (record.drained_at or context.now) + PROBE_DELAY <= context.now
    )
    return is_settled and all(_has_acted(context, answer) for answer in answers)


def _drain_answers(context: PlanningContext, member: Member) -> list[HookAnswer]:
    return [
        answer
        for answer in context.memory.hook_answers
        if answer.call.member == member.name and answer.call.phase is HookPhase.DRAIN
    ]


def _has_acted(context: PlanningContext, answer: HookAnswer) -> bool:
    """Whether a hook waits for the job, or was done so long ago that the probe would show it."""
    if answer.done_since:
        return answer.done_since + PROBE_DELAY <= context.now
    return answer.result is HookResult.PENDING
