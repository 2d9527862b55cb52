"""A suspect domain stops repairs, but not a new template, which may be the cure: one VM tries it, and the next follows if it serves."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption import outdated
from controller.core.disruption.candidate import Effect, begun
from controller.core.disruption.order import in_order
from controller.core.model.availability import Answer
from controller.core.model.reasons import Reason
from controller.core.placement.vacated import read_vacated
from controller.core.protection import disruption_blockers
from controller.core.rollout import advance, members, outage

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.model.observed import Member


def is_part(context: PlanningContext, candidate: Candidate) -> bool:
    """Whether a VM makes room for the trial, or has failed it and is replaced in another domain."""
    if candidate.reason is Reason.FAILED:
        return context.topology.domain_of(candidate.member) in read_vacated(context.observed).down
    return candidate.reason is Reason.DRIFTED and candidate.member is _next_to_try(context)


@once_per_context
def _next_to_try(context: PlanningContext) -> Member | None:
    suspect = outage.suspect_domain(context)
    # With ``zoneLoss: Grow`` no VM is created there, so nothing would be tried.
    if suspect is None or context.fleet.grows_after_zone_loss:
        return None
    # Only work on a VM that has been down for the grace period is not scheduled.
    down = [
        found.member
        for found in outdated.find_outdated(context)
        if context.topology.domain_of(found.member) == suspect
        if context.health[found.member.name] is Answer.NO and not found.is_scheduled
        if found.effect < Effect.HALTS
        if not disruption_blockers.protection(context, found.member, found.action)
        if not disruption_blockers.switched_off(context, found.member)
    ]
    marked = [member for member, _ in begun(context, Reason.DRIFTED) if member in down]
    if not marked and _is_tried(context, suspect):
        return None
    # A surplus VM of its pool would take its place, and nothing would be tried.
    surplus = context.surplus()
    free = [member for member in down if not surplus[context.pools[member.name].name]]
    return next(in_order(context, marked or free), None)


def _is_tried(context: PlanningContext, domain: str) -> bool:
    """Whether a new VM in a domain does not serve yet, or has failed there."""
    was_tried = domain in read_vacated(context.observed).down
    for pool, progress in advance.running(context):
        waiting = (
            member
            for member in members.updated(context, pool, progress)
            if members.is_new(member, progress) and context.health[member.name] is not Answer.YES
        )
        lacks_vm = len(members.active(context, pool)) < pool.count
        if domain in context.domains(waiting) or (was_tried and (progress.failed or lacks_vm)):
            return True
    return False
