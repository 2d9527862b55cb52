"""The actions ``pause``, ``resume`` and ``approve`` as tags of the scale set, for what an edit of the spec does not achieve."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.interventions import PAUSED, RESUMED, Intervention, pause_of, spec_of
from controller.core.model.suggestions import suggest
from controller.core.model.tags import APPROVAL, PAUSE
from controller.engine.actions.changes import Change, outcome_word

if TYPE_CHECKING:
    from controller.engine.actions.changes import Situation
    from controller.engine.actions.requests import ActionRequest

_ENDS_WITH_EDIT = "The spec is not edited. The next edit of the spec ends this"


def pause(request: ActionRequest, situation: Situation) -> Change:
    """Return the tag that pauses a fleet, unless it is paused."""
    what, fleet = "pauses the fleet", situation.context.fleet
    if fleet.suspended:
        by_spec = pause_of(fleet, situation.context.observed.scale_set) is None
        note = f"It is already paused{' by its spec, until an edit removes suspend' * by_spec}."
        return _change(request, situation, what, {}, note)
    tags = {PAUSE: _text(request, situation, PAUSED)}
    note = f"The spec is not edited, and no edit ends the pause: it lasts until {suggest('resume', fleet.title)}."
    return _change(request, situation, what, tags, note)


def resume(request: ActionRequest, situation: Situation) -> Change:
    """Return the removal of the tag that pauses a fleet, or the tag that overrules ``suspend`` in its spec."""
    what, spec = "resumes the fleet", situation.spec
    if not situation.context.fleet.suspended:
        return _change(request, situation, what, {}, "It is not paused.")
    if not spec.suspended:
        return _change(request, situation, what, {PAUSE: ""}, f"This removes the tag {PAUSE}.")
    tags = {PAUSE: _text(request, situation, RESUMED, spec_of(spec))}
    note = f"{_ENDS_WITH_EDIT}: remove suspend: true with it, or the fleet is paused again."
    return _change(request, situation, what, tags, note)


def approve(request: ActionRequest, situation: Situation) -> Change:
    """Return the tag with the token of an approval, unless the fleet has that token."""
    token = request.approval
    what = f"approves the change {token}"
    if token in (situation.context.fleet.approval or "").split():
        return _change(request, situation, what, {}, "It is already approved.")
    tags = {APPROVAL: _text(request, situation, token, spec_of(situation.spec))}
    note = f"{_ENDS_WITH_EDIT} approval, unless its work has begun."
    return _change(request, situation, what, tags, note)


def _text(request: ActionRequest, situation: Situation, what: str, spec: str = "") -> str:
    return Intervention(what, request.person.name, request.reason, situation.context.now, spec).text


def _change(
    request: ActionRequest, situation: Situation, what: str, tags: dict[str, str], note: str
) -> Change:
    title, dry_run = situation.spec.title, situation.is_dry_run
    result = outcome_word("recorded" if tags else "unchanged", dry_run=dry_run)
    return Change(
        what=what,
        headline=f"{request.action} {title}: {result}",
        tags=tags,
        notes=(note,),
        document={
            "action": str(request.action),
            "fleet": title,
            "dryRun": dry_run,
            "changed": bool(tags),
            "result": result,
        },
    )
