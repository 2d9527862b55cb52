"""The commands ``hold`` and ``release``: set or remove ``evenkeel-hold``, which keeps a VM from being deleted or changed."""

from __future__ import annotations

import os
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.cli.handlers.fleet_context import context_of
from controller.cli.handlers.instance_checks import find_member, print_outcome
from controller.cli.handlers.load_specs import select_one
from controller.cli.handlers.scale_set_tags import CommandOptions, open_access, refused
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.model.reasons import Reason
from controller.core.model.steps import Tag
from controller.core.model.suggestions import suggest
from controller.core.model.tags import HOLD
from controller.core.protection.deletion_blockers import hold_of
from controller.engine.actions.hold_tag import held_by_other, hold_problem, hold_tags
from controller.engine.system.users import person_of
from controller.formats.text import time_text
from controller.formats.views.phrases import moment
from controller.spec.values import Hold
from providers.base import TagChange
from providers.errors import ProviderError

if TYPE_CHECKING:
    from datetime import datetime

    from controller.cli.handlers.scale_set_tags import FleetAccess
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldRequest(CommandOptions):
    """The options of ``hold``. ``instance`` is a pair of a fleet and a VM. ``force``: another owner's hold may be changed."""

    instance: tuple[str, str]
    owner: str | None = None
    until: datetime | None = None
    seconds: float | None = None
    cancel: bool = False
    force: bool = False
    program: str = "hold"


def hold_instance(request: HoldRequest) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    fleet = select_one(request.load_specs(request.instance[0]), request.instance[0])
    with open_access(request, request.program, always_recorded=True) as access:
        context, member, hold = access.composition.run(_change(request, fleet, access))
    removed = "removed" if request.program == "hold" else "released"
    result = "set" if hold else removed if member.hold else "unchanged"
    result = f"would be {result}" if request.dry_run and result != "unchanged" else result
    notes = [] if hold or member.hold else [f"It has no tag {HOLD}."]
    if hold:
        end = (
            moment(hold.until) if hold.until else suggest("hold --cancel", fleet.title, member.name)
        )
        notes.append(f"{hold.owner} holds it until {end}.")
    elif other := hold_of(fleet, context.observed, replace(member, hold=None), context.now):
        notes.append(f"The spec or the scale set still has a hold: it is {other.detail}.")
    shown = (
        {
            "owner": hold.owner,
            "until": time_text(hold.until) if hold.until else None,
            "reason": hold.reason,
        }
        if hold
        else None
    )
    print_outcome(
        request.printer,
        f"{request.program} {fleet.title}/{member.name}: {result}",
        notes,
        {
            "operation": request.program,
            "fleet": fleet.title,
            "instance": member.name,
            "result": result,
            "hold": shown,
        },
    )
    return Exit.DONE


async def _change(
    request: HoldRequest, fleet: Fleet, access: FleetAccess
) -> tuple[PlanningContext, Member, Hold | None]:
    report = await access.observe(fleet, by_name=True)
    context = context_of(fleet, report)
    member = find_member(
        context, request.instance[1], must_stay=not request.cancel, may_be_warm=True
    )
    owner = (request.owner or person_of(os.environ)).strip()
    hold = (
        None
        if request.cancel
        else Hold(
            owner=owner, reason=request.recording.reason.strip(), until=_end(request, context.now)
        )
    )
    if hold and (problem := hold_problem(hold, "--owner", "--reason")):
        raise CommandError(
            f"the hold cannot be stored in the tag {HOLD}", hint=problem, code=Exit.USAGE
        )
    if not request.force and (other := held_by_other(member, owner, context.now)):
        verb = "replace" if hold else "remove"
        raise CommandError(other, hint=f"to {verb} this hold as {owner}, add --force")
    if request.dry_run or not (hold or member.hold):
        return context, member, hold
    tags = hold_tags(member, hold)
    why = request.recording.sentence("sets a hold" if hold else "removes the hold")
    provider = access.provider_for(fleet, report, Tag(member.name, tags, Reason.ASKED, why))
    try:
        await provider.operate(fleet.ref, member.name, TagChange(tags))
    except ProviderError as error:
        raise refused(member.name, error, "Microsoft.Resources/tags/write") from error
    return context, member, hold


def _end(request: HoldRequest, now: datetime) -> datetime | None:
    end = request.until if request.seconds is None else now + timedelta(seconds=request.seconds)
    if end is not None and end <= now:
        raise CommandError(f"--until is in the past: it is now {moment(now)}", code=Exit.USAGE)
    return end.replace(microsecond=0) if end else None
