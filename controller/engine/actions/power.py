"""The actions ``start``, ``stop``, ``deallocate``, ``restart``, ``redeploy``, ``reimage`` and ``drain``, each for one VM.

The disruption record of the VM is written before the request is sent. So a daemon, or a second command, counts the VM as out of service
before Azure shows that.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records, drain, power
from controller.core.disruption.actions import request_for
from controller.core.gate import commands
from controller.core.model.availability import Answer
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Reason
from controller.core.model.suggestions import suggest
from controller.core.model.tags import LEAVING, TAG_LIMIT
from controller.core.protection import disruption_blockers
from controller.core.rollout import advance
from controller.engine.actions import instance_checks
from controller.engine.actions.changes import Change, Situation, outcome_word
from controller.engine.actions.instance_checks import find_member, records_value, with_record
from controller.engine.actions.requests import ActionError, ActionRequest
from controller.spec.values import Action
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member
    from controller.core.model.steps import Operate, Plan

_REQUESTED, _RECORDED, _WITHDRAWN, _UNCHANGED = "requested", "recorded", "withdrawn", "unchanged"


@dataclass(frozen=True, slots=True)
class Decision:
    """What follows from one observation: the result, the tags to write, and what to say."""

    result: str
    tags: dict[str, str]
    notes: tuple[str, ...] = ()


def decide(request: ActionRequest, situation: Situation) -> Change:
    """Return the disruption record, and the request to Azure if it is due. Raises ``ActionError``."""
    context, action, verb = situation.context, _action(request), str(request.action)
    member = find_member(context, request.instance, must_stay=not request.cancel)
    if request.cancel:
        decision = _withdraw(request, context, member)
    else:
        decision = _decide(request, context, member, is_drained=_is_drained(situation.plan, member))
    step = None
    if decision.result == _REQUESTED:
        why = request.sentence(f"{verb} was requested")
        step = commands.operation(member, action, verb, why, request_for(context, member, action))
    what = "withdraws the request" if request.cancel else "requests"
    title, result = context.fleet.title, outcome_word(decision.result, dry_run=situation.is_dry_run)
    return Change(
        what=f"{what} to {verb} {member.name}{' with --force' * request.force}",
        headline=f"{verb} {title}/{member.name}: {result}",
        tags=decision.tags,
        step=step,
        notes=decision.notes,
        document={"operation": verb, "fleet": title, "instance": member.name, "result": result},
    )


def _action(request: ActionRequest) -> Action:
    return Action(request.action.capitalize())


def _is_drained(plan: Plan, member: Member) -> bool:
    """Whether the drain of a VM on request is complete."""
    return any(
        (one.instance, one.action, one.stage) == (member.name, Action.DRAIN, Stage.RESTING)
        for one in plan.disruptions
    )


def _decide(
    request: ActionRequest, context: PlanningContext, member: Member, *, is_drained: bool
) -> Decision:
    action, record = _action(request), context.disruption_records.get(member.name)
    is_changing = record is not None and record.is_in_progress(member.instance, context.now)
    if (
        action is Action.START
        and member.instance.power_state is PowerState.RUNNING
        and not is_changing
    ):
        return _already_running(context, member)
    _check(request, context, member)
    notes = (
        *instance_checks.overridden(context, member, action),
        *_afterwards(request, context, member),
        *instance_checks.lost_zone(context, member),
    )
    if _drains_first(request, context, member) and not is_drained:
        if advance.is_stopped(context):
            raise ActionError(
                f"{member.name} cannot be drained while its fleet is paused or being removed",
                hint=f"to {request.action} it without a drain, add --force",
            )
        # The disruption record of an earlier stop would make this one look complete, although somebody has started the VM since.
        present = (
            replace(one, acted_at=None, waits=True)
            if one == record and one.acted_at and not is_changing
            else one
            for one in disruption_records.read_records(context.observed)
        )
        wanted = disruption_records.request(tuple(present), [member], action)
        first = "It is drained first, because the spec has drain; --force sends the request at once, --cancel withdraws it."
        return Decision(
            _RECORDED,
            records_value(context, wanted),
            (first, instance_checks.WHO_ACTS, *notes),
        )
    wanted = _records_now(context, member, action)
    if action is Action.START and not (
        _has_tag(context) and instance_checks.has_room(context, wanted)
    ):
        return Decision(_REQUESTED, {})
    return Decision(
        _RECORDED if action is Action.DRAIN else _REQUESTED,
        records_value(context, wanted),
        notes,
    )


def _has_tag(context: PlanningContext) -> bool:
    """Whether the scale set has the tag for disruption records, or room for it."""
    found = context.observed.scale_set.tags if context.observed.scale_set else {}
    return LEAVING in found or len(found) < TAG_LIMIT


def _records_now(
    context: PlanningContext, member: Member, action: Action
) -> tuple[DisruptionRecord, ...]:
    """Return the disruption records for work that begins at once.

    A drain keeps a person's stop, so that repair does not start the VM later.
    """
    record = instance_checks.find_request(context, member) if action is Action.DRAIN else None
    if record:
        record = power.overwritten_stop(member, record, context.now) or record
    if not (record and record.is_by_person and record.acted_at):
        return power.records_before_request(context, member, action)
    drained = replace(record.draining(context.now), stays_drained=True)
    return tuple(
        drained if one.key == record.key else one
        for one in disruption_records.read_records(context.observed)
    )


def _already_running(context: PlanningContext, member: Member) -> Decision:
    """Decide about the start of a VM that runs. It must not be switched off later for an earlier request."""
    record, runs = instance_checks.find_request(context, member), "It is already running."
    if (
        record is None
        or not record.is_by_person
        or record.action is Action.DRAIN
        or record.acted_at
    ):
        return Decision(_UNCHANGED, {}, (runs,))
    notes = (
        f"{runs} The request to {record.action.lower()} it is withdrawn.",
        *_restoration(context, record),
    )
    return Decision(_RECORDED, with_record(context, member, record.ended()), notes)


def _restoration(context: PlanningContext, record: DisruptionRecord) -> tuple[str, ...]:
    """Say that a pass has to undo the drain of a VM whose request ends."""
    is_restored = record.has_no_traffic and not record.stays_drained
    return ("Its drain is undone.", instance_checks.next_pass(context)) if is_restored else ()


def _check(request: ActionRequest, context: PlanningContext, member: Member) -> None:
    """Raise ``ActionError`` if the VM must not be changed. ``--force`` overrides no lock and no hold."""
    if protected := disruption_blockers.protection(
        context, member, _action(request), is_asked=True
    ):
        raise ActionError(f"{member.name} was not changed: {protected.detail}")
    if _action(request) is Action.REIMAGE and not request.erase_os_disk:
        raise ActionError(
            f"{member.name} was not changed: reimaging erases its OS disk",
            hint="to erase the disk and its data, add --erase-os-disk",
        )
    why = commands.refusal(context, member, _action(request))
    if why and not request.force:
        raise ActionError(
            f"{member.name} was not changed: {why}", hint="to proceed anyway, add --force"
        )


def _drains_first(request: ActionRequest, context: PlanningContext, member: Member) -> bool:
    if request.force or _action(request) in {Action.START, Action.DRAIN}:
        return False
    return (
        drain.is_needed(context, member)
        and context.health.get(member.name, Answer.NO) is not Answer.NO
    )


def _afterwards(request: ActionRequest, context: PlanningContext, member: Member) -> Iterator[str]:
    """Say what lasts after the command."""
    record = context.disruption_records.get(member.name)
    if _action(request) is Action.DRAIN:
        yield from instance_checks.traffic_warning(context, member)
        yield instance_checks.next_pass(context)
    if _action(request) is Action.DRAIN or (record and record.is_drain_wanted):
        yield f"It stays drained until {suggest('drain --cancel', context.fleet.title, member.name)}."
    elif _action(request) is Action.START and record:
        yield from _restoration(context, record)


def _withdraw(request: ActionRequest, context: PlanningContext, member: Member) -> Decision:
    """End a drain, or withdraw a request that was not sent. Records of other commands and of the controller stay."""
    record = instance_checks.find_request(context, member)
    if record and record.stays_drained and _action(request) is Action.DRAIN:
        note = f"It gets traffic again when it runs after the other request ({record.action})."
        return Decision(
            _WITHDRAWN,
            with_record(context, member, replace(record, stays_drained=False)),
            (note,),
        )
    if record is None or (record.reason, record.action) != (Reason.ASKED, _action(request)):
        return Decision(_UNCHANGED, {}, (f"There is no request to {request.action} it.",))
    if record.acted_at is not None:
        raise ActionError(
            f"the request to {request.action} {member.name} was already sent to Azure",
            hint=f"to undo it, run {suggest('start', context.fleet.title, member.name)}"
            * record.is_by_person,
        )
    if stop := power.overwritten_stop(member, record, context.now):
        note = f"It stays off until {suggest('start', context.fleet.title, member.name)}."
        return Decision(_WITHDRAWN, with_record(context, member, stop), (note,))
    return Decision(
        _WITHDRAWN,
        with_record(context, member, record.ended()),
        _restoration(context, record),
    )


def taken_back(before: PlanningContext, step: Operate, context: PlanningContext) -> dict[str, str]:
    """Give a VM the disruption record that it had before a request that Azure refused, unless another process has changed it since."""
    member = find_member(before, step.instance)
    key = disruption_records.key_of(member)
    written = next(
        one for one in power.records_before_request(before, member, step.action) if one.key == key
    )
    if context.disruption_records.get(member.name) != written:
        return {}
    return with_record(context, member, before.disruption_records.get(member.name))
