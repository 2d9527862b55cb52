"""The actions ``hold`` and ``release``: set or remove ``evenkeel-hold``, which keeps a VM from being deleted or changed."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason
from controller.core.model.steps import Tag
from controller.core.model.suggestions import suggest
from controller.core.model.tags import HOLD
from controller.core.protection.deletion_blockers import hold_of
from controller.engine.actions.changes import Change, outcome_word
from controller.engine.actions.hold_tag import held_by_other, hold_problem, hold_tags
from controller.engine.actions.instance_checks import find_member
from controller.engine.actions.requests import ActionError, BadRequestError
from controller.engine.actions.table import ActionName
from controller.formats.text import time_text
from controller.formats.views.phrases import moment
from controller.spec.values import Hold

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.engine.actions.changes import Situation
    from controller.engine.actions.requests import ActionRequest


def decide(request: ActionRequest, situation: Situation) -> Change:
    """Return the change of the VM's tag. Raises ``ActionError``."""
    context, is_release = situation.context, request.action is ActionName.RELEASE
    removes = is_release or request.cancel
    member = find_member(context, request.instance, must_stay=not removes, may_be_warm=True)
    hold, owner = None if removes else _hold(request, context.now), request.person.name
    other, verb = held_by_other(member, owner, context.now), "replace" if hold else "remove"
    if other and not request.force:
        raise ActionError(other, hint=f"to {verb} this hold as {owner}, add --force")
    end = f" until {moment(hold.until)}" if hold and hold.until else ""
    what = f"holds {member.name}{end}" if hold else f"releases {member.name}"
    removed = "released" if is_release else "removed"
    result = "set" if hold else removed if member.hold else "unchanged"
    result = outcome_word(result, dry_run=situation.is_dry_run)
    step = Tag(member.name, hold_tags(member, hold), Reason.ASKED, request.sentence(what))
    until = time_text(hold.until) if hold and hold.until else None
    return Change(
        what=what,
        headline=f"{request.action} {context.fleet.title}/{member.name}: {result}",
        step=step if hold or member.hold else None,
        warnings=(f"{other}. This {verb}s that hold.",) if other else (),
        notes=tuple(_notes(context, member, hold)),
        document={
            "operation": str(request.action),
            "fleet": context.fleet.title,
            "instance": member.name,
            "result": result,
            "hold": {"owner": owner, "until": until, "reason": hold.reason} if hold else None,
        },
    )


def _hold(request: ActionRequest, now: datetime) -> Hold:
    end = request.end(now)
    if end is not None and end <= now:
        raise BadRequestError(f"--until is in the past: it is now {moment(now)}")
    until = end.replace(microsecond=0) if end else None
    hold = Hold(owner=request.person.name, reason=request.reason.strip(), until=until)
    if problem := hold_problem(hold, "--owner", "--reason"):
        raise BadRequestError(f"the hold cannot be stored in the tag {HOLD}", hint=problem)
    return hold


def _notes(context: PlanningContext, member: Member, hold: Hold | None) -> Iterator[str]:
    fleet = context.fleet
    if hold:
        release = suggest("hold --cancel", fleet.title, member.name)
        yield f"{hold.owner} holds it until {moment(hold.until) if hold.until else release}."
        return
    if member.hold is None:
        yield f"It has no tag {HOLD}."
    if other := hold_of(fleet, context.observed, replace(member, hold=None), context.now):
        yield f"The spec or the scale set still has a hold: it is {other.detail}."
