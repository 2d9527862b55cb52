"""What a person has asked for with a command."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption.candidate import Candidate, Effect, begun
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.rollout.failures import progress_deadline
from controller.spec.values import Action
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.marks import Mark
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
    Action.STOP: (PowerState.DEALLOCATED,),
}
"""The power states in which Azure refuses an action."""


def find_requests(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs with a request that is not carried out yet, and those that stay stopped or drained."""
    for member, mark in begun(context, Reason.ASKED):
        why = _WHY.get(mark.action, f"{mark.action} was requested")
        candidate = Candidate(member, Reason.ASKED, why, mark.action)
        target = f"{context.fleet.title}/{member.name}"
        if (
            mark.action is Action.DRAIN
            and mark.drained_at
            and not (mark.waits or mark.is_provisional)
        ):
            words = f"it stays drained until `evenkeel drain {target} --cancel`"
            yield candidate.hindered(Blocked(Prevented.SWITCHED_OFF, words), Effect.RESTS)
        elif mark.acted_at is None and member.instance.power_state in _NOT_IN.get(mark.action, ()):
            words = f"it is {member.instance.power_state}; start it, or withdraw the request with --cancel"
            off = Blocked(Prevented.SWITCHED_OFF, words)
            yield candidate.hindered(off, Effect.FORBIDS, needs_person=True)
        elif not _is_carried_out(context, member, mark):
            yield candidate
        elif mark.is_by_person and member.instance.power_state is not PowerState.RUNNING:
            words = f"it stays off until `evenkeel start {target}`"
            yield candidate.hindered(Blocked(Prevented.SWITCHED_OFF, words), Effect.RESTS)


def _is_carried_out(context: PlanningContext, member: Member, mark: Mark) -> bool:
    """Whether the action has ended, and the VM serves again if it should. If that takes too long, it is left to repair."""
    if mark.acted_at is None:
        return mark.action is Action.START and member.instance.power_state is PowerState.RUNNING
    if context.now >= mark.acted_at + progress_deadline(context.fleet):
        return True
    is_as_asked = mark.is_by_person or context.health[member.name] is Answer.YES
    return is_as_asked and not mark.is_in_progress(member.instance, context.now)
