"""The action ``replace``: records in a tag of the scale set which VMs are to be replaced."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records, power
from controller.core.model.reasons import REPLACEMENTS
from controller.core.model.suggestions import suggest
from controller.core.model.tags import LEAVING
from controller.core.protection import disruption_blockers
from controller.engine.actions import instance_checks
from controller.engine.actions.changes import Change, Situation
from controller.engine.actions.requests import ActionError, ActionRequest
from controller.formats.views.phrases import counted
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def decide(request: ActionRequest, situation: Situation) -> Change:
    """Return the disruption records with or without the requests. Raises ``ActionError``."""
    context = situation.context
    # It is too late to keep a VM that is being deleted, and harmless to request its replacement.
    members = [
        instance_checks.find_member(context, name, must_stay=request.cancel)
        for name in request.instances
    ]
    verb = "withdraws the request to replace" if request.cancel else "requests to replace"
    names = [f"{context.fleet.title}/{one.name}" for one in members]
    return Change(
        what=f"{verb} {', '.join(one.name for one in members)}",
        headline=headline(names, cancel=request.cancel),
        tags=_new_tags(request, context, members),
        notes=tuple(_notes(request, context, members)),
        document={"requested": not request.cancel, "instances": [*names]},
    )


def headline(names: Sequence[str], *, cancel: bool) -> str:
    """Say what was done with these VMs, which may be of several fleets."""
    what = "Kept" if cancel else f"Requested to replace {counted(len(names), 'VM')}"
    return f"{what}: {', '.join(names)}"


def _new_tags(
    request: ActionRequest, context: PlanningContext, members: Sequence[Member]
) -> dict[str, str]:
    present = disruption_records.read_records(context.observed)
    if request.cancel:
        # A VM that a person has stopped or drained stays so.
        kept = _replaced_among(context, members)
        left = power.with_stops(
            disruption_records.withdraw(present, kept), power.stopped_among(kept), context.now
        )
        return {LEAVING: disruption_records.format_records(left)}
    for member in () if request.delete_data_disks else members:
        if why := instance_checks.data_disks_at_risk(member):
            raise ActionError(
                f"{member.name} is not replaced, because {why}", hint=instance_checks.DELETE_DISKS
            )
    wanted = disruption_records.request(present, members)
    return instance_checks.records_value(context, wanted)


def _replaced_among(context: PlanningContext, members: Sequence[Member]) -> list[Member]:
    found = ((one, instance_checks.find_request(context, one)) for one in members)
    return [
        one
        for one, record in found
        if record and record.action is Action.REPLACE and record.reason in REPLACEMENTS
    ]


def _notes(
    request: ActionRequest, context: PlanningContext, members: Sequence[Member]
) -> Iterator[str]:
    if request.cancel:
        if context.fleet.update.rolling:
            yield "A rollout still replaces those that are outdated."
        for member in members:
            yield from instance_checks.lost_zone(context, member)
        for member in power.stopped_among(_replaced_among(context, members)):
            yield f"{member.name} stays off until {suggest('start', context.fleet.title, member.name)}."
        return
    yield instance_checks.next_pass(context)
    for member in members:
        yield from instance_checks.overridden(context, member, Action.REPLACE)
        if protected := disruption_blockers.protection(context, member, Action.REPLACE):
            yield f"{member.name} is kept for now: {protected.detail}."
