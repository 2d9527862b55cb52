"""Planned maintenance of Azure's hosts, and ``spec.operations``: actions that are taken once on each VM."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.candidates.candidate import Candidate, Effect, begun, present_marks
from controller.core.context.planning_context import once_per_context
from controller.core.model.phase import Answer, Phase, classify
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.serials import serial_of
from controller.core.records.marks import Mark, key_of
from controller.core.records.operations import Reach, key_of_operation, read_operations
from controller.core.rollout.failures import progress_deadline
from controller.core.safety import disruption_blockers
from controller.core.safety.budget import fleet_budget
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import FleetOperation

MAX_QUEUED = 20
"""How many VMs are marked for operations at most, including those that wait for the end of a hold."""

_PATCH_TIME = timedelta(hours=4)
"""Azure installs patches for this long at most."""
_AGAIN_AFTER = timedelta(days=1)
_LATER = Blocked(Prevented.BUDGET, "VMs with a lower number come first")


@dataclass(frozen=True, slots=True)
class Queue:
    """The marks that this plan adds for operations, by VM name, and how far each operation is with them.

    ``later`` has the next action of each VM that is not marked yet.
    """

    marks: Mapping[str, Mark]
    reach: Mapping[str, Reach]
    later: Mapping[str, FleetOperation]


def find_maintenance(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs whose host Azure will maintain, so that it happens within the budget and the windows."""
    if not context.fleet.update.is_given:
        return
    marks = {one.name: mark for one, mark in begun(context, Reason.MAINTENANCE)}
    for member in context.by_phase.staying:
        mark, is_offered = marks.get(member.name), _is_offered(context, member)
        if not (mark or is_offered) or member.adopted:
            continue
        why = "Azure has planned a maintenance of its host"
        found = Candidate(
            member, Reason.MAINTENANCE, why, Action.PERFORM_MAINTENANCE, is_scheduled=True
        )
        if mark is None or mark.acted_at is None:
            yield from [_unless_broken(context, found)] * is_offered
        elif unfinished := _unfinished(context, found, mark):
            yield unfinished
        elif is_offered and context.now < mark.acted_at + _AGAIN_AFTER:
            again = Blocked(
                Prevented.COOLDOWN,
                "Azure still offers it after one attempt",
                until=mark.acted_at + _AGAIN_AFTER,
            )
            yield replace(found, serves_again=True).hindered(again, Effect.RESTS)


def _is_offered(context: PlanningContext, member: Member) -> bool:
    until = member.instance.maintenance_until
    return until is not None and until > context.now


def find_operations(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs on which an operation of the spec is still to be made, or is in progress."""
    queue = queue_operations(context)
    marks = {one.name: mark for one, mark in begun(context, Reason.OPERATION)} | dict(queue.marks)
    for member in context.by_phase.staying if marks or queue.later else ():
        if mark := marks.get(member.name):
            yield from filter(None, [_marked(context, member, mark)])
        elif operation := queue.later.get(member.name):
            later = _candidate(member, operation.action, operation.id)
            yield _unless_broken(context, later).hindered(_LATER, Effect.DELAYS)


def _candidate(member: Member, action: Action, name: str) -> Candidate:
    why = f"spec.operations asks for it: {name}" if name else "spec.operations asked for it"
    return Candidate(member, Reason.OPERATION, why, action, is_scheduled=True)


def _marked(context: PlanningContext, member: Member, mark: Mark) -> Candidate | None:
    asking = [
        one for one in context.fleet.operations if one.action is mark.action and _names(one, member)
    ]
    found = _candidate(member, mark.action, asking[-1].id if asking else "")
    if mark.acted_at is not None:
        # Removing the operation from the spec ends the wait for a VM that it has broken.
        unfinished = _unfinished(context, found, mark)
        return unfinished if unfinished and (asking or unfinished.effect is Effect.NONE) else None
    is_wanted = asking and _applies(context, member, mark.action)
    return _unless_broken(context, found) if is_wanted else None


def _unfinished(context: PlanningContext, candidate: Candidate, mark: Mark) -> Candidate | None:
    """Return the candidate while its action is in progress, or its VM has not served since; otherwise None."""
    member = candidate.member
    if not _is_unfinished(context, member, mark):
        return None
    if not _is_overdue(context, member, mark):
        return candidate
    words = f"it has not served since {mark.action}; repair or replace it"
    return candidate.hindered(
        Blocked(Prevented.NOT_SERVING, words), Effect.RESTS, needs_person=True
    )


def _is_unfinished(context: PlanningContext, member: Member, mark: Mark) -> bool:
    if mark.is_in_progress(member.instance, context.now):
        return True
    is_back = (
        context.health[member.name] is not Answer.NO
        and classify(member.instance, context.now) is Phase.DEGRADED
    )
    is_back = is_back or context.health[member.name] is Answer.YES
    return not is_back and not disruption_blockers.is_off_on_purpose(context, member)


def _is_overdue(context: PlanningContext, member: Member, mark: Mark) -> bool:
    if mark.acted_at is None:
        return False
    if mark.action is not Action.INSTALL_PATCHES:
        return context.now >= mark.acted_at + progress_deadline(context.fleet)
    # The reboot comes at the end, so the time to start counts from there.
    is_down = not member.instance.is_patching and context.health[member.name] is not Answer.YES
    since = max(mark.acted_at, context.since(member)) if is_down else mark.acted_at + _PATCH_TIME
    return context.now >= since + progress_deadline(context.fleet)


def _unless_broken(context: PlanningContext, candidate: Candidate) -> Candidate:
    """Stop at the first VM that does not come back, because the action would probably break the others, too."""
    return candidate.hindered(
        _broken(context).get(candidate.action), Effect.HALTS, needs_person=True
    )


@once_per_context
def _broken(context: PlanningContext) -> Mapping[Action, Blocked]:
    return {
        mark.action: Blocked(
            Prevented.NOT_SERVING, f"{one.name} has not served since {mark.action}"
        )
        for reason in (Reason.OPERATION, Reason.MAINTENANCE)
        for one, mark in begun(context, reason)
        if _is_overdue(context, one, mark) and _is_unfinished(context, one, mark)
    }


@once_per_context
def queue_operations(context: PlanningContext) -> Queue:
    """Mark the next VMs of the operations, in the order of the spec and of their serial numbers."""
    recorded = read_operations(context.observed)
    if not context.fleet.operations:
        return Queue({}, recorded, {})
    # A scale set that is new, or has lost its tags, has no VM that certainly needs an operation.
    last = context.open_serials.serials.next - 1 if context.observed.serials else 0
    keys = {key_of_operation(one): one for one in context.fleet.operations}
    reach = {key: recorded.get(key, Reach(0, last)) for key in keys}
    marks: dict[str, Mark] = {}
    later: dict[str, FleetOperation] = {}
    room = _room(context)
    for key, operation in keys.items():
        waiting = _remaining(context, operation, reach[key])
        while waiting and not later and len(marks) < room and _is_free(context, waiting[0], marks):
            member = waiting.pop(0)
            marks[member.name] = Mark(
                key_of(member), Reason.OPERATION, waits=True, action=operation.action
            )
            reach[key] = replace(reach[key], marked=serial_of(member.name) or 0)
        if not waiting and not later:
            reach[key] = Reach()
        later = dict.fromkeys((one.name for one in waiting), operation) | later
    # Earlier operations stay on record, so that undoing an edit does not repeat them.
    return Queue(marks, reach | {key: Reach() for key in recorded if key not in reach}, later)


def _room(context: PlanningContext) -> int:
    """Return how many more VMs are marked. Those that are protected wait beside the others."""
    marked = begun(context, Reason.OPERATION)
    free = sum(
        not disruption_blockers.protection(context, one, mark.action) for one, mark in marked
    )
    return min(fleet_budget(context.fleet).total + 1 - free, MAX_QUEUED - len(marked))


def _remaining(context: PlanningContext, operation: FleetOperation, reach: Reach) -> list[Member]:
    if reach.is_complete:
        return []
    found = (
        one
        for one in context.by_phase.staying
        if not one.adopted
        and reach.marked < (serial_of(one.name) or 0) <= reach.last
        and _names(operation, one)
        and _applies(context, one, operation.action)
    )
    return sorted(found, key=lambda one: serial_of(one.name) or 0)


def _names(operation: FleetOperation, member: Member) -> bool:
    names = operation.members
    return names is None or member.name.lower() in {name.lower() for name in names}


def _applies(context: PlanningContext, member: Member, action: Action) -> bool:
    """Whether a VM gets an operation. Those that are off, or that a person has drained, do not."""
    if disruption_blockers.switched_off(context, member):
        return False
    if classify(member.instance, context.now) is Phase.FAILED:
        return False
    return action is not Action.PERFORM_MAINTENANCE or _is_offered(context, member)


def _is_free(context: PlanningContext, member: Member, queued: Mapping[str, Mark]) -> bool:
    is_marked = member.name in present_marks(context) or member.name in queued
    return not is_marked and classify(member.instance, context.now) is not Phase.CREATING
