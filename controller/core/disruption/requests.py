"""What a person has asked for with a command."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption.candidate import Candidate, Effect, begun
from controller.core.disruption.drain_hooks import may_hide_result
from controller.core.disruption.spot_notices import about_to_be_evicted
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.suggestions import suggest
from controller.core.rollout.failures import progress_deadline
from controller.spec.values import Action
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member

_WHY = {
    Action.REPLACE: "its replacement was requested",
    Action.RESTART: "its restart was requested",
    Action.REDEPLOY: "its redeployment was requested",
    Action.REIMAGE: "a new OS disk was requested for it",
    Action.START: "its start was requested",
    Action.STOP: "a person asked to stop it",
    Action.DEALLOCATE: "a person asked to deallocate it",
    Action.DRAIN: "a person asked to drain it",
}
_NOT_IN = {
    Action.RESTART: (PowerState.STOPPED, PowerState.DEALLOCATED),
    Action.REDEPLOY: (PowerState.DEALLOCATED,),
    Action.REIMAGE: (PowerState.DEALLOCATED,),
    Action.STOP: (PowerState.DEALLOCATED,),
}
"""The power states in which Azure refuses an action."""


def find_requests(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs with a request that is not carried out yet, and those that stay stopped or drained."""
    evicted = about_to_be_evicted(context)
    for member, record in begun(context, Reason.ASKED):
        why = _WHY.get(record.action, f"{record.action} was requested")
        # A notice defers other requests, and only hurries this one.
        is_imminent = record.action is Action.REPLACE and member.name in evicted
        candidate = Candidate(member, Reason.ASKED, why, record.action, is_imminent=is_imminent)
        if (
            record.action is Action.DRAIN
            and record.drained_at
            and not (record.waits or record.may_be_refused)
        ):
            words = f"it stays drained until {suggest('drain --cancel', context.fleet.title, member.name)}"
            yield candidate.hindered(Blocked(Prevented.SWITCHED_OFF, words), Effect.RESTS)
        elif record.acted_at is None and member.instance.power_state in _NOT_IN.get(
            record.action, ()
        ):
            words = f"it is {member.instance.power_state}; start it, or withdraw the request with --cancel"
            off = Blocked(Prevented.SWITCHED_OFF, words)
            yield candidate.hindered(off, Effect.FORBIDS, needs_person=True)
        elif not _is_carried_out(context, member, record):
            yield candidate
        elif record.is_by_person and member.instance.power_state is not PowerState.RUNNING:
            words = f"it stays off until {suggest('start', context.fleet.title, member.name)}"
            yield candidate.hindered(Blocked(Prevented.SWITCHED_OFF, words), Effect.RESTS)


def _is_carried_out(context: PlanningContext, member: Member, record: DisruptionRecord) -> bool:
    """Whether the action has ended, and the VM serves again if it should. If that takes too long, it is left to repair."""
    if record.acted_at is None:
        return record.action is Action.START and member.instance.power_state is PowerState.RUNNING
    is_overdue = context.now >= record.acted_at + progress_deadline(context.fleet)
    if is_overdue and not may_hide_result(context, member):
        return True
    is_as_asked = record.is_by_person or context.health[member.name] is Answer.YES
    return is_as_asked and not record.is_in_progress(member.instance, context.now)
