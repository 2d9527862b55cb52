"""Planned maintenance of Azure's hosts, and when that or an operation of the spec is finished on a VM."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption import drain_hooks
from controller.core.disruption.candidate import Candidate, Effect, begun
from controller.core.model.availability import Answer, AvailabilitySource, Phase
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.suggestions import suggest
from controller.core.protection import disruption_blockers
from controller.core.rollout.failures import progress_deadline
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member

_PATCH_TIME = timedelta(hours=4)
"""Azure installs patches for this long at most."""
_AGAIN_AFTER = timedelta(days=1)


def find_maintenance(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs whose host Azure will maintain, so that it happens within the budget and the windows."""
    if not context.fleet.update.is_given:
        return
    records = {one.name: record for one, record in begun(context, Reason.MAINTENANCE)}
    for member in context.by_phase.active:
        record, offered = records.get(member.name), is_offered(context, member)
        if not (record or offered) or member.adopted:
            continue
        why = "Azure has planned a maintenance of its host"
        found = Candidate(
            member, Reason.MAINTENANCE, why, Action.PERFORM_MAINTENANCE, is_scheduled=True
        )
        if record is None or record.acted_at is None:
            if offered and not off_after_failure(context, member):
                yield unless_broken(context, found)
        elif running := unfinished(context, found, record):
            yield running
        elif offered and context.now < record.acted_at + _AGAIN_AFTER:
            again = Blocked(
                Prevented.COOLDOWN,
                "Azure still offers it after one attempt",
                until=record.acted_at + _AGAIN_AFTER,
            )
            yield replace(found, serves_again=True).hindered(again, Effect.RESTS)


def off_after_failure(context: PlanningContext, member: Member) -> Blocked | None:
    """Return that a VM has not started, so that Azure would refuse to restart, maintain or patch it."""
    if context.availability[member.name].phase is not Phase.FAILED:
        return None
    return Blocked(Prevented.SWITCHED_OFF, "it is off after a failed operation", member.name)


def is_offered(context: PlanningContext, member: Member) -> bool:
    """Whether Azure lets the owner of a VM start the maintenance now."""
    until = member.instance.maintenance_until
    return until is not None and until > context.now


def unfinished(
    context: PlanningContext, candidate: Candidate, record: DisruptionRecord
) -> Candidate | None:
    """Return the candidate while its action is in progress or has failed, or its VM has not served since; otherwise None."""
    member = candidate.member
    if failure := failed_patches(context, member, record):
        resting = replace(candidate, serves_again=True)
        return resting.hindered(failure, Effect.RESTS, needs_person=True)
    # Once ``Cancel`` is done, the deadline judges a VM that served before.
    is_unjudged = record.was_down or record.has_no_traffic
    if is_unjudged and drain_hooks.may_hide_result(context, member):
        return candidate
    if not is_unfinished(context, member, record):
        return None
    if not is_request_overdue(context, member, record):
        return candidate
    words = f"it has not served since the action {record.action}; repair or replace it"
    return candidate.hindered(
        Blocked(Prevented.NOT_SERVING, words), Effect.RESTS, needs_person=True
    )


def failed_patches(
    context: PlanningContext, member: Member, record: DisruptionRecord
) -> Blocked | None:
    """Return how the installation of patches on a VM has failed, and what to do."""
    result = record.patch_result(member.instance)
    if result is None or not result.is_failure:
        return None
    words = (
        f"the installation of patches on {member.name} has failed ({result.summary}); "
        f"to try again, change the id of the operation, or run {suggest('replace', context.fleet.title, member.name)}"
    )
    return Blocked(Prevented.PATCHES_FAILED, words)


def is_unfinished(context: PlanningContext, member: Member, record: DisruptionRecord) -> bool:
    """Whether the action of a record is in progress, or may have broken its VM."""
    if record.is_in_progress(member.instance, context.now):
        return True
    if record.was_down:
        return False
    # What extensions, hooks and metrics say has nothing to do with the action, or may need the end of its drain.
    found = context.availability[member.name]
    is_own_state = found.source in {AvailabilitySource.AZURE, AvailabilitySource.HEALTH}
    is_back = not is_own_state or (found.is_unknown and found.phase is Phase.DEGRADED)
    return not is_back and not disruption_blockers.is_off_on_purpose(context, member)


def is_request_overdue(context: PlanningContext, member: Member, record: DisruptionRecord) -> bool:
    """Whether a VM has had its time to serve again after its request."""
    if record.acted_at is None or drain_hooks.awaits_cancel(context, member, record):
        return False
    if record.action is not Action.INSTALL_PATCHES:
        return context.now >= record.acted_at + progress_deadline(context.fleet)
    # The reboot comes at the end, so the time to start counts from there.
    is_down = not member.instance.is_patching and context.health[member.name] is not Answer.YES
    since = (
        max(record.acted_at, context.since(member)) if is_down else record.acted_at + _PATCH_TIME
    )
    return context.now >= since + progress_deadline(context.fleet)


def unless_broken(context: PlanningContext, candidate: Candidate) -> Candidate:
    """Stop at the first VM that does not come back, because the action would probably break the others, too."""
    return candidate.hindered(
        _broken(context).get(candidate.action), Effect.HALTS, needs_person=True
    )


@once_per_context
def _broken(context: PlanningContext) -> Mapping[Action, Blocked]:
    found = {}
    for reason in (Reason.OPERATION, Reason.MAINTENANCE):
        for one, record in begun(context, reason):
            if failure := failed_patches(context, one, record):
                found[record.action] = failure
            elif is_request_overdue(context, one, record) and is_unfinished(context, one, record):
                words = f"{one.name} has not served since the action {record.action}"
                found[record.action] = Blocked(Prevented.NOT_SERVING, words)
    return found
