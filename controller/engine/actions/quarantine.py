"""The action ``quarantine``: records in tags of the scale set that a VM is drained, kept, and deleted later."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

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
from controller.engine.actions import instance_checks
from controller.engine.actions.changes import Change, Situation, outcome_word
from controller.engine.actions.requests import ActionError, ActionRequest
from controller.formats.views.phrases import moment
from controller.spec.choices import Action
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet


def decide(request: ActionRequest, situation: Situation) -> Change:
    """Return the tags that begin, prolong or end a quarantine. Raises ``ActionError``."""
    context = situation.context
    tags = new_tags(request, context)
    title, member = context.fleet.title, _member(request, context)
    verb = "ends the quarantine of" if request.cancel else "requests the quarantine of"
    what = f"{verb} {member.name}{' with --force' * request.force}"
    result = "withdrawn" if request.cancel else "recorded"
    result = outcome_word(result, dry_run=situation.is_dry_run)
    until = None if request.cancel else _until(request, context).isoformat()
    return Change(
        what=what,
        headline=f"quarantine {title}/{member.name}: {result}",
        tags=tags,
        step=_role_step(context, member, tags, request.sentence(what)),
        is_step_optional=True,
        notes=(*_notes(request, context, member), instance_checks.next_pass(context)),
        document={"fleet": title, "instance": member.name, "result": result, "until": until},
    )


def new_tags(request: ActionRequest, context: PlanningContext) -> dict[str, str]:
    """Return the tags of the scale set that the action writes. Raises ``ActionError``."""
    return _cancelled(request, context) if request.cancel else _requested(request, context)


def _until(request: ActionRequest, context: PlanningContext) -> datetime:
    """Return when the VM is deleted."""
    return tag_values.next_minute(request.end(context.now) or context.now)


def _role_step(
    context: PlanningContext, member: Member, tags: dict[str, str], why: str
) -> Tag | None:
    """Return the change of the VM's own tag: the scale set may lose its tags before the next pass."""
    for one, role in roles.outdated_tags(context.observed, tags):
        if one.name == member.name and not tag_copies.obstacle(context, one, {ROLE: role}):
            return Tag(member.name, {ROLE: role}, Reason.ASKED, why)
    return None


def _check_fleet(fleet: Fleet, name: str) -> None:
    conflicts = {
        "quorum: the VM could still vote": fleet.quorum,
        "identity: the next VM needs the disks and the address of its slot": fleet.identity,
    }
    for words in filter(conflicts.get, conflicts):
        raise ActionError(
            f"fleet {fleet.title} has no quarantine, because its spec has {words}",
            hint=f"use {suggest('drain', fleet.title, name)} and {suggest('hold', fleet.title, name)}",
        )


def _member(request: ActionRequest, context: PlanningContext) -> Member:
    return instance_checks.find_member(context, request.instance, may_be_quarantined=True)


def _requested(request: ActionRequest, context: PlanningContext) -> dict[str, str]:
    _check_fleet(context.fleet, request.instance)
    member, entries = _member(request, context), read_entries(context.observed)
    key, until = disruption_records.key_of(member), _until(request, context)
    if member in context.observed.quarantined:
        entries[key] = replace(entries[key], until=until, has_failed=False)
        return {QUARANTINE: tag_value(context.observed, entries.values())}
    _check_member(request, context, member)
    entries[key] = Entry(key, until, is_draining=True)
    if len(entries) > MAX_VMS:
        raise ActionError(
            f"fleet {context.fleet.title} already has {MAX_VMS} VMs in quarantine",
            hint="end one earlier: repeat the command for it with --for 1m",
        )
    drained = power.records_before_request(context, member, Action.DRAIN)
    return {
        **instance_checks.records_value(context, drained),
        QUARANTINE: tag_value(context.observed, entries.values()),
    }


def _check_member(request: ActionRequest, context: PlanningContext, member: Member) -> None:
    refused, title = f"{member.name} was not changed", context.fleet.title
    if member.adopted or member.name not in context.pools:
        why = "it is adopted" if member.adopted else "its pool is not in the spec"
        raise ActionError(
            f"{refused}: {why}",
            hint=f"use {suggest('drain', title, member.name)}, later {suggest('replace', title, member.name)}",
        )
    if member.instance.power_state is not PowerState.RUNNING or member in context.by_phase.creating:
        raise ActionError(
            f"{refused}: it is not running, so it cannot be drained",
            hint=f"to keep it as it is, use {suggest('hold', title, member.name)}",
        )
    if (risk := instance_checks.data_disks_at_risk(member)) and not request.delete_data_disks:
        raise ActionError(f"{refused}: {risk}", hint=instance_checks.DELETE_DISKS)
    if (why := commands.refusal(context, member, Action.DRAIN)) and not request.force:
        raise ActionError(f"{refused}: {why}", hint="to proceed anyway, add --force")


def _cancelled(request: ActionRequest, context: PlanningContext) -> dict[str, str]:
    member, entries = _member(request, context), read_entries(context.observed)
    key = disruption_records.key_of(member)
    if entries.pop(key, None) is None:
        raise ActionError(f"{member.name} is not in quarantine")
    others = (one for one in disruption_records.read_records(context.observed) if one.key != key)
    wanted = (*others, disruption_records.DisruptionRecord(key, Reason.DRAIN_ENDED, restoring=True))
    return {
        **instance_checks.records_value(context, wanted),
        QUARANTINE: tag_value(context.observed, entries.values()),
    }


def _notes(request: ActionRequest, context: PlanningContext, member: Member) -> Iterator[str]:
    if request.cancel:
        yield "It counts again and its drain is undone. If it was already replaced, a scale-in deletes one VM, which may be this one."
        return
    end = f"deleted at {moment(_until(request, context))}"
    if member in context.observed.quarantined:
        yield f"It is now {end}."
        return
    yield f"It is drained, another VM takes its place, and it is {end}."
    yield from instance_checks.traffic_warning(context, member)
