"""The commands ``start``, ``stop``, ``deallocate``, ``restart``, ``redeploy``, ``reimage`` and ``drain``, each for one VM.

The disruption record of the VM is written before the request is sent. So a daemon, or a second command, counts the VM as out of service
before Azure shows that.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.handlers import instance_checks
from controller.cli.handlers.fleet_context import context_of
from controller.cli.handlers.instance_checks import find_member, records_value, with_record
from controller.cli.handlers.load_specs import select_one
from controller.cli.handlers.scale_set_tags import (
    CommandOptions,
    NotWrittenError,
    TagChange,
    open_access,
    refused,
)
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.disruption import disruption_records, drain, power
from controller.core.disruption.actions import request_for
from controller.core.gate import commands
from controller.core.model.availability import Answer
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Reason
from controller.core.model.suggestions import suggest
from controller.core.placement.network_preflight import backend_pools_in
from controller.core.protection import disruption_blockers
from controller.core.rollout import advance
from controller.engine.execute.instance_requests import add_password
from controller.spec.values import Action
from providers.base import PowerState
from providers.errors import OutcomeUnknown, ProviderError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.cli.handlers.scale_set_tags import FleetAccess
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet

_REQUESTED, _RECORDED, _WITHDRAWN, _UNCHANGED = "requested", "recorded", "withdrawn", "unchanged"
_IN_DRY_RUN = {
    _REQUESTED: "would be accepted",
    _RECORDED: "would be recorded",
    _WITHDRAWN: "would be withdrawn",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class PowerRequest(CommandOptions):
    """The options of a command for one VM. ``instance`` is a pair of a fleet and a VM. ``force`` ignores availability and drains."""

    action: Action
    instance: tuple[str, str]
    force: bool = False
    cancel: bool = False
    erase_os_disk: bool = False

    @property
    def verb(self) -> str:
        """The name of the command."""
        return self.action.lower()


@dataclass(frozen=True, slots=True)
class Decision:
    """What a command does after one observation: the tags that it writes, and then prints."""

    member: Member
    result: str
    tags: dict[str, str]
    notes: tuple[str, ...] = ()


def operate(request: PowerRequest) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    fleet = select_one(request.load_specs(request.instance[0]), request.instance[0])
    with open_access(request, request.verb) as access:
        done = access.composition.run(carry_out(request, fleet, access))
    result = _IN_DRY_RUN.get(done.result, done.result) if request.dry_run else done.result
    name = done.member.name
    instance_checks.print_outcome(
        request.printer,
        f"{request.verb} {fleet.title}/{name}: {result}",
        done.notes,
        {"operation": request.verb, "fleet": fleet.title, "instance": name, "result": result},
    )
    return Exit.DONE


async def carry_out(request: PowerRequest, fleet: Fleet, access: FleetAccess) -> Decision:
    """Write the disruption record, then send the request if it is due. Raises ``CommandError``."""
    is_start = request.action is Action.START
    report = await access.observe(fleet, by_name=not request.cancel)
    drained = _drained(report)

    def decide(context: PlanningContext) -> Decision:
        member = find_member(context, request.instance[1], must_stay=not request.cancel)
        if request.cancel:
            return _withdraw(request, context, member)
        return _decide(request, context, member, is_drained=member.name in drained)

    what = (
        f"withdraws the request to {request.verb}"
        if request.cancel
        else f"requests to {request.verb}"
    )
    why = request.recording.sentence(
        f"{what} {request.instance[1]}{' with --force' * request.force}"
    )
    change = TagChange(
        lambda context: decide(context).tags, why, by_name=not request.cancel, is_urgent=is_start
    )
    try:
        report = await access.change_tags(fleet, change, report)
    except NotWrittenError as error:
        # Starting a VM takes nothing out of service, and may be what ends an outage.
        if not is_start:
            raise
        request.printer.message(
            f"evenkeel: warning: the start is not recorded on the scale set: {error.message}"
        )
    decision = decide(context_of(fleet, report))
    if decision.result == _REQUESTED and not request.dry_run:
        await _send(request, fleet, access, report, decision.member)
    return decision


def _drained(report: PassReport) -> set[str]:
    """Return the VMs whose drain on request is complete."""
    found = report.plan.disruptions if report.plan else ()
    return {
        one.instance for one in found if one.action is Action.DRAIN and one.stage is Stage.RESTING
    }


def _decide(
    request: PowerRequest, context: PlanningContext, member: Member, *, is_drained: bool
) -> Decision:
    action, record = request.action, context.disruption_records.get(member.name)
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
    )
    if _drains_first(request, context, member) and not is_drained:
        if advance.is_stopped(context):
            raise CommandError(
                f"{member.name} cannot be drained while the spec suspends or removes its fleet",
                hint=f"to {request.verb} it without a drain, add --force",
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
            member,
            _RECORDED,
            records_value(context, wanted),
            (first, instance_checks.WHO_ACTS, *notes),
        )
    wanted = _records_now(context, member, action)
    if action is Action.START and not instance_checks.has_room(context, wanted):
        return Decision(member, _REQUESTED, {})
    return Decision(
        member,
        _RECORDED if action is Action.DRAIN else _REQUESTED,
        records_value(context, wanted),
        notes,
    )


def _records_now(
    context: PlanningContext, member: Member, action: Action
) -> tuple[DisruptionRecord, ...]:
    """Return the disruption records for work that begins at once.

    A drain keeps a person's stop, so that repair does not start the VM later.
    """
    record = context.disruption_records.get(member.name)
    if (
        action is not Action.DRAIN
        or record is None
        or not (record.is_by_person and record.acted_at)
    ):
        return power.records_before_request(context, member, action)
    drained = replace(record.draining(context.now), stays_drained=True)
    return tuple(
        drained if one.key == record.key else one
        for one in disruption_records.read_records(context.observed)
    )


def _already_running(context: PlanningContext, member: Member) -> Decision:
    """Decide about the start of a VM that runs. It must not be switched off later for an earlier request."""
    record, runs = context.disruption_records.get(member.name), "It is already running."
    if (
        record is None
        or not record.is_by_person
        or record.action is Action.DRAIN
        or record.acted_at
    ):
        return Decision(member, _UNCHANGED, {}, (runs,))
    notes = (
        f"{runs} The request to {record.action.lower()} it is withdrawn.",
        *_restoration(context, record),
    )
    return Decision(member, _RECORDED, with_record(context, member, record.ended()), notes)


def _restoration(context: PlanningContext, record: DisruptionRecord) -> tuple[str, ...]:
    """Say that a pass has to undo the drain of a VM whose request ends."""
    is_restored = record.has_no_traffic and not record.stays_drained
    return ("Its drain is undone.", instance_checks.next_pass(context)) if is_restored else ()


def _check(request: PowerRequest, context: PlanningContext, member: Member) -> None:
    """Raise ``CommandError`` if the VM must not be changed. ``--force`` overrides no lock and no hold."""
    if protected := disruption_blockers.protection(context, member, request.action, is_asked=True):
        raise CommandError(f"{member.name} was not changed: {protected.detail}")
    if request.action is Action.REIMAGE and not request.erase_os_disk:
        raise CommandError(
            f"{member.name} was not changed: reimaging erases its OS disk",
            hint="to erase the disk and its data, add --erase-os-disk",
        )
    why = commands.refusal(context, member, request.action)
    if why and not request.force:
        raise CommandError(
            f"{member.name} was not changed: {why}", hint="to proceed anyway, add --force"
        )


def _drains_first(request: PowerRequest, context: PlanningContext, member: Member) -> bool:
    if request.force or request.action in {Action.START, Action.DRAIN}:
        return False
    return (
        drain.is_needed(context, member)
        and context.health.get(member.name, Answer.NO) is not Answer.NO
    )


def _afterwards(request: PowerRequest, context: PlanningContext, member: Member) -> Iterator[str]:
    """Say what lasts after the command."""
    record = context.disruption_records.get(member.name)
    if request.action is Action.DRAIN:
        pool, wanted = context.pools.get(member.name), context.fleet.drain
        template = member.template or (pool.template if pool else None)
        if not (template and any(backend_pools_in(template))) and not (wanted and wanted.hooks):
            yield "Warning: it has no backend pool and the spec has no drain.hooks, so its traffic does not stop."
        yield instance_checks.next_pass(context)
    if request.action is Action.DRAIN or (record and _is_drained_by_person(record)):
        yield f"It stays drained until {suggest('drain --cancel', context.fleet.title, member.name)}."
    elif request.action is Action.START and record:
        yield from _restoration(context, record)


def _is_drained_by_person(record: DisruptionRecord) -> bool:
    return record.stays_drained or (record.reason is Reason.ASKED and record.action is Action.DRAIN)


def _withdraw(request: PowerRequest, context: PlanningContext, member: Member) -> Decision:
    """End a drain, or withdraw a request that was not sent. Records of other commands and of the controller stay."""
    record = context.disruption_records.get(member.name)
    if record and record.stays_drained and request.action is Action.DRAIN:
        note = f"It gets traffic again when it runs after the other request ({record.action})."
        return Decision(
            member,
            _WITHDRAWN,
            with_record(context, member, replace(record, stays_drained=False)),
            (note,),
        )
    if record is None or (record.reason, record.action) != (Reason.ASKED, request.action):
        return Decision(member, _UNCHANGED, {}, (f"There is no request to {request.verb} it.",))
    if record.acted_at is not None:
        raise CommandError(
            f"the request to {request.verb} {member.name} was already sent to Azure",
            hint=f"to undo it, run {suggest('start', context.fleet.title, member.name)}"
            * record.is_by_person,
        )
    return Decision(
        member,
        _WITHDRAWN,
        with_record(context, member, record.ended()),
        _restoration(context, record),
    )


async def _send(
    request: PowerRequest, fleet: Fleet, access: FleetAccess, report: PassReport, member: Member
) -> None:
    operation = add_password(request_for(context_of(fleet, report), member, request.action))
    why = request.recording.sentence(f"{request.verb} was requested")
    step = commands.operation(member, request.action, request.verb, why, operation)
    try:
        await access.provider_for(fleet, report, step).operate(fleet.ref, member.name, operation)
    except OutcomeUnknown as error:
        raise CommandError(
            f"{member.name}: it is unknown whether Azure has accepted the request: {error}",
            hint=f"check the VM with {suggest('get vms', fleet.title)} before you repeat the command",
        ) from error
    except ProviderError as error:
        await _take_back(request, access, context_of(fleet, report), member)
        raise refused(
            member.name, error, f"Microsoft.Compute/virtualMachines/{operation}/action"
        ) from error


async def _take_back(
    request: PowerRequest, access: FleetAccess, before: PlanningContext, member: Member
) -> None:
    """Give a VM the disruption record that it had before a request that Azure refused, unless another process has changed it since."""
    key = disruption_records.key_of(member)
    written = next(
        one
        for one in power.records_before_request(before, member, request.action)
        if one.key == key
    )

    def values(context: PlanningContext) -> dict[str, str]:
        is_own = context.disruption_records.get(member.name) == written
        return (
            with_record(context, member, before.disruption_records.get(member.name))
            if is_own
            else {}
        )

    why = f"takes back the request to {request.verb} {member.name}, which has failed"
    try:
        await access.change_tags(before.fleet, TagChange(values, why, is_urgent=True))
    except CommandError as error:
        request.printer.message(
            f"evenkeel: warning: {member.name} counts as out of service for a few minutes, because its mark could not be "
            f"removed: {error.message}"
        )
