"""The command ``quarantine``: records in tags of the scale set that a VM is drained, kept, and deleted later."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.cli.handlers import instance_checks
from controller.cli.handlers.fleet_context import context_of
from controller.cli.handlers.load_specs import select_one
from controller.cli.handlers.scale_set_tags import CommandOptions, TagChange, open_access
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.disruption import disruption_records, power
from controller.core.disruption.quarantine_record import (
    MAX_VMS,
    Entry,
    read_entries,
    tag_value,
)
from controller.core.gate import commands
from controller.core.lifecycle import tag_copies
from controller.core.model import roles, tag_values
from controller.core.model.reasons import Reason
from controller.core.model.steps import Tag
from controller.core.model.suggestions import suggest
from controller.core.model.tags import QUARANTINE, ROLE
from controller.core.placement.network_preflight import backend_pools_in
from controller.core.protection.data_disks import data_disks_deleted_with
from controller.formats.views.phrases import moment
from controller.spec.choices import Action
from providers import operations
from providers.base import PowerState
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet


@dataclass(frozen=True, slots=True, kw_only=True)
class QuarantineRequest(CommandOptions):
    """The options of ``quarantine``. ``instance`` is a pair of a fleet and a VM."""

    instance: tuple[str, str]
    seconds: float | None = None
    cancel: bool = False
    force: bool = False
    delete_data_disks: bool = False

    def until(self, now: datetime) -> datetime:
        """Return when the VM is deleted."""
        return tag_values.next_minute(now + timedelta(seconds=self.seconds or 0))


def quarantine(request: QuarantineRequest) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    fleet, name = (
        select_one(request.load_specs(request.instance[0]), request.instance[0]),
        request.instance[1],
    )
    if not request.cancel:
        _check_fleet(fleet, name)
    what = "ends the quarantine of" if request.cancel else "requests the quarantine of"
    why = request.recording.sentence(f"{what} {name}{' with --force' * request.force}")
    change = TagChange(lambda context: new_tags(request, context), why, by_name=not request.cancel)
    with open_access(request, "quarantine") as access:
        report = access.composition.run(access.change_tags(fleet, change))
        context = context_of(fleet, report)
        if not request.dry_run and (step := _role_step(request, context, why)):
            provider = access.provider_for(fleet, report, step)
            # The scale set has the request, so the next pass writes the tag or says why it cannot.
            with suppress(ProviderError):
                access.composition.run(
                    provider.operate(fleet.ref, step.instance, operations.TagChange(step.tags))
                )
    member, result = _member(request, context), "withdrawn" if request.cancel else "recorded"
    result = f"would be {result}" if request.dry_run else result
    until = None if request.cancel else request.until(context.now).isoformat()
    instance_checks.print_outcome(
        request.printer,
        f"quarantine {fleet.title}/{member.name}: {result}",
        [*_notes(request, context, member), instance_checks.next_pass(context)],
        {"fleet": fleet.title, "instance": member.name, "result": result, "until": until},
    )
    return Exit.DONE


def new_tags(request: QuarantineRequest, context: PlanningContext) -> dict[str, str]:
    """Return the tags that the command writes. Raises ``CommandError``."""
    return _cancelled(request, context) if request.cancel else _requested(request, context)


def _role_step(request: QuarantineRequest, context: PlanningContext, why: str) -> Tag | None:
    """Return the change of the VM's own tag: the scale set may lose its tags before the next pass."""
    name = _member(request, context).name
    for member, role in roles.outdated_tags(context.observed, new_tags(request, context)):
        if member.name == name and not tag_copies.obstacle(context, member, {ROLE: role}):
            return Tag(name, {ROLE: role}, Reason.ASKED, why)
    return None


def _check_fleet(fleet: Fleet, name: str) -> None:
    conflicts = {
        "quorum: the VM could still vote": fleet.quorum,
        "identity: the next VM needs the disks and the address of its slot": fleet.identity,
    }
    for words in filter(conflicts.get, conflicts):
        raise CommandError(
            f"fleet {fleet.title} has no quarantine, because its spec has {words}",
            hint=f"use {suggest('drain', fleet.title, name)} and {suggest('hold', fleet.title, name)}",
        )


def _member(request: QuarantineRequest, context: PlanningContext) -> Member:
    return instance_checks.find_member(context, request.instance[1], may_be_quarantined=True)


def _requested(request: QuarantineRequest, context: PlanningContext) -> dict[str, str]:
    member, entries = _member(request, context), read_entries(context.observed)
    key, until = disruption_records.key_of(member), request.until(context.now)
    if member in context.observed.quarantined:
        entries[key] = replace(entries[key], until=until, has_failed=False)
        return {QUARANTINE: tag_value(context.observed, entries.values())}
    _check_member(request, context, member)
    entries[key] = Entry(key, until, is_draining=True)
    if len(entries) > MAX_VMS:
        raise CommandError(
            f"fleet {context.fleet.title} already has {MAX_VMS} VMs in quarantine",
            hint="end one earlier: repeat the command for it with --for 1m",
        )
    drained = power.records_before_request(context, member, Action.DRAIN)
    return {
        **instance_checks.records_value(context, drained),
        QUARANTINE: tag_value(context.observed, entries.values()),
    }


def _check_member(request: QuarantineRequest, context: PlanningContext, member: Member) -> None:
    refused = f"{member.name} was not changed"
    if member.adopted or member.name not in context.pools:
        why = "it is adopted" if member.adopted else "its pool is not in the spec"
        raise CommandError(
            f"{refused}: {why}",
            hint=f"use {suggest('drain', context.fleet.title, member.name)}, later {suggest('replace', context.fleet.title, member.name)}",
        )
    if member.instance.power_state is not PowerState.RUNNING or member in context.by_phase.creating:
        raise CommandError(
            f"{refused}: it is not running, so it cannot be drained",
            hint=f"to keep it as it is, use {suggest('hold', context.fleet.title, member.name)}",
        )
    disks = data_disks_deleted_with(member.instance)
    if disks != () and not request.delete_data_disks:
        why = (
            f"its data disks would be deleted with it: {', '.join(disks)}"
            if disks
            else "its disks are unknown"
        )
        raise CommandError(
            f"{refused}: {why}",
            hint="to delete these disks and their data, add --delete-data-disks",
        )
    if (why := commands.refusal(context, member, Action.DRAIN)) and not request.force:
        raise CommandError(f"{refused}: {why}", hint="to proceed anyway, add --force")


def _cancelled(request: QuarantineRequest, context: PlanningContext) -> dict[str, str]:
    member, entries = _member(request, context), read_entries(context.observed)
    key = disruption_records.key_of(member)
    if entries.pop(key, None) is None:
        raise CommandError(f"{member.name} is not in quarantine")
    others = (one for one in disruption_records.read_records(context.observed) if one.key != key)
    wanted = (*others, disruption_records.DisruptionRecord(key, Reason.DRAIN_ENDED, restoring=True))
    return {
        **instance_checks.records_value(context, wanted),
        QUARANTINE: tag_value(context.observed, entries.values()),
    }


def _notes(request: QuarantineRequest, context: PlanningContext, member: Member) -> Iterator[str]:
    if request.cancel:
        yield "It counts again and its drain is undone. If it was already replaced, a scale-in deletes one VM, which may be this one."
        return
    end = f"deleted at {moment(request.until(context.now))}"
    if member in context.observed.quarantined:
        yield f"It is now {end}."
        return
    yield f"It is drained, another VM takes its place, and it is {end}."
    template, drain = member.template or context.pools[member.name].template, context.fleet.drain
    if not (any(backend_pools_in(template)) or (drain and drain.hooks)):
        yield "Warning: it has no backend pool and the spec has no drain.hooks, so its traffic does not stop."
