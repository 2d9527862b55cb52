"""The actions ``rollout pause``, ``resume``, ``undo``, ``restart`` and ``promote``."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model import manager
from controller.core.model.phrases import some
from controller.core.model.suggestions import suggest
from controller.core.model.tags import MANAGER, ROLLOUT, ROLLOUT_PAUSE, WAVE
from controller.core.protection import adopted_commands
from controller.core.rollout import advance, control, pause_record
from controller.core.rollout.control import Command
from controller.core.rollout.progress import (
    Pause,
    Progress,
    State,
    format_progress,
    parse_progress,
    read_progress,
)
from controller.core.rollout.wave_turn import promoted
from controller.engine.actions import instance_checks
from controller.engine.actions.changes import Change, Situation
from controller.engine.actions.requests import ActionError, ActionRequest
from controller.spec.values import ReplacePolicy

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext

_DONE = {
    Command.PAUSE: "Paused: no other VM of {} is replaced until you resume",
    Command.RESUME: "Resumed: the rollout of {} continues",
    Command.RESTART: "Restarted: all VMs of {} are replaced, a few at a time",
    Command.UNDO: "Undone: the VMs of {} return to the earlier template",
    Command.PROMOTE: "Promoted: the rollout of {} skips the rest of its present step",
}
_VERBS = {
    Command.PAUSE: "pauses",
    Command.RESUME: "resumes",
    Command.RESTART: "restarts",
    Command.UNDO: "undoes",
    Command.PROMOTE: "promotes",
}
_UNDONE = "This lasts until the template is edited. To make the fleet match its spec again, revert the edit."
_NOT_STORED = "use --server, or the state directory (--state-dir) or lease container (EVENKEEL_LEASE) of the daemon, or revert the edit of the spec"


def decide(request: ActionRequest, situation: Situation) -> Change:
    """Return the progress of the rollouts after an action. Raises ``ActionError``."""
    context, action, pool = situation.context, Command(request.action.words[1]), request.pool
    fleet = context.fleet
    if not fleet.update.rolling:
        raise ActionError(
            f"fleet {fleet.title} has no rollouts",
            hint="remove update.type: OnDelete from its spec"
            if fleet.update.is_given
            else "add spec.update to its spec, such as: update: {}",
        )
    tags = _new_values(context, action, pool)
    found = context.observed.scale_set.tags if context.observed.scale_set else {}
    asked = request.person.name, request.reason, context.now
    record = pause_record.after_command(found, tags[ROLLOUT], pool, asked)
    if record != found.get(ROLLOUT_PAUSE, ""):
        tags[ROLLOUT_PAUSE] = record
    headline, *notes = _outcome(context, action, pool)
    if situation.is_dry_run:
        headline = f"rollout {action.value} {fleet.title}: would be accepted"
    return Change(
        what=f"{_VERBS[action]} the rollout" + (f" of pool {pool}" if pool else ""),
        headline=headline,
        tags=tags,
        basis=_basis(context, action, pool),
        notes=tuple(notes),
        document={
            "fleet": fleet.title,
            "action": action.value,
            "pool": pool,
            "dryRun": situation.is_dry_run,
        },
    )


def _basis(context: PlanningContext, action: Command, pool: str | None) -> tuple[str, ...]:
    """Say what an action applies to. The same VMs are replaced whichever step is promoted, so the plan does not show that."""
    if action is Command.PAUSE:
        return ()
    progress = advance.advance(context)
    return tuple(
        f"{one.key} {one.target} {one.image} {one.good} {one.state}"
        + f" {one.pause}" * (action is not Command.UNDO)
        + f" {one.step} {one.waits is None}" * (action is Command.PROMOTE)
        for one in map(progress.__getitem__, sorted(control.pools_for(context, action, pool)))
    )


def _new_values(context: PlanningContext, action: Command, pool: str | None) -> dict[str, str]:
    found = _checked_values(context, action, pool)
    if action is Command.PROMOTE and control.waits_for_others(context):
        found[WAVE] = promoted(context, advance.advance(context))
    return found


def _checked_values(context: PlanningContext, action: Command, pool: str | None) -> dict[str, str]:
    """Return the tags of the rollouts after a command. Raises ``ActionError`` if it is not possible."""
    title = context.fleet.title
    if context.fleet.absent:
        raise ActionError(f"fleet {title} has no rollouts, because its spec has state: Absent")
    if error := _other_template(context):
        # The template of this spec must not become the target of the rollout. A pause cannot wait for that.
        if action is not Command.PAUSE or pool:
            raise error
        stored = read_progress(context.observed).values()
        paused = (
            replace(one, pause=one.pause or Pause.ASKED, serving_since=None) for one in stored
        )
        return {ROLLOUT: format_progress(paused)}
    if context.observed.versions_error and action in {Command.UNDO, Command.RESTART}:
        raise ActionError(
            f"the earlier templates of {title} cannot be read: {context.observed.versions_error}"
        )
    if why := control.refusal(context, action, pool):
        raise ActionError(
            f"rollout {action.value} {title} is not possible: {why}",
            hint=_NOT_STORED * ("not stored" in why),
        )
    if action is Command.RESTART and context.fleet.update.replace is ReplacePolicy.NEVER:
        progress = advance.advance(context)
        chosen = (progress[name] for name in control.pools_for(context, action, pool))
        if any(one.state is not State.ROLLED_BACK or one.good == one.target for one in chosen):
            raise ActionError(
                f"rollout restart {title} is not possible: it replaces VMs, and update.replace is Never",
                hint="remove update.replace from the spec, or name the VMs in the command `replace`",
            )
    return control.tags_after_command(context, action, pool)


def _other_template(context: PlanningContext) -> ActionError | None:
    """Return the error for a spec that is not the one with which the fleet is reconciled; None if it is."""
    title = context.fleet.title
    if host := daemon_with_other_template(context):
        return ActionError(
            f"the daemon on {host} uses another template for {title} than this spec has",
            hint="use the same specs as the daemon, or wait until it has read them",
        )
    if differs_from_record(context):
        return ActionError(
            f"{title} was last reconciled with another template than this spec has",
            hint=f"use the specs that were last applied; to apply this edit, run {suggest('reconcile')} first",
        )
    return None


def _outcome(before: PlanningContext, action: Command, pool: str | None) -> list[str]:
    """Say what a command has changed, and in which pools unless that is all of them."""
    title, chosen = before.fleet.title, sorted(control.pools_for(before, action, pool))
    progress = [advance.advance(before)[name] for name in chosen]
    subject = (
        title if len(chosen) == len(before.fleet.pools) else f"{title} (pool {', '.join(chosen)})"
    )
    is_paused = any(one.pause for one in progress)
    if action is Command.RESUME and not is_paused:
        return [f"The rollout of {subject} is not paused"]
    lines = [_DONE[action].format(subject)]
    if action is Command.RESTART and all(one.state is State.ROLLED_BACK for one in progress):
        lines = [f"Restarted: the template in the spec of {subject} is tried again"]
    if action is Command.PROMOTE and control.waits_for_others(before):
        lines = [f"Promoted: the rollout of {title} no longer waits for other fleets"]
    written = parse_progress(control.after_command(before, action, pool))
    after = [written[one.key] for one in progress]
    if action is Command.UNDO and all(one.state is State.DONE for one in after):
        lines = [f"Undone: the restart of {subject} is withdrawn, and its remaining VMs are kept"]
    elif action is Command.UNDO:
        lines.append(_UNDONE)
    if action is Command.PAUSE:
        return lines
    if left_out := adopted_commands.left_out(before, action, chosen):
        lines.append(f"This leaves out {some(left_out)}: {adopted_commands.WHY[action]}.")
    if any(one.pause for one in after):
        return [*lines, f"It stays paused until {suggest('rollout resume', title)}."]
    if is_paused and action is not Command.RESUME:
        lines.append("This also ends the pause.")
    return [*lines, instance_checks.next_pass(before)]


def differs_from_record(context: PlanningContext) -> bool:
    """Whether the fleet was last reconciled with other templates or pools than this spec has."""
    own = parse_progress(advance.tag_value(context, advance.advance(context).values()))
    stored = _targets(read_progress(context.observed))
    return not stored.items() <= _targets(own).items()


def _targets(entries: Mapping[str, Progress]) -> dict[str, str]:
    """Return the target of each pool, without the copy that a renamed one has under its former name."""
    return {key: one.target for key, one in entries.items() if not one.is_copy}


def daemon_with_other_template(context: PlanningContext) -> str:
    """Return the host of a daemon whose spec has other templates or pools than this one; empty if there is none."""
    scale_set = context.observed.scale_set
    record = manager.parse(scale_set.tags.get(MANAGER)) if scale_set else None
    if (
        record is None
        or record.is_command
        or not record.is_valid(context.now)
        or record.spec == manager.spec_of(context.fleet)
    ):
        return ""
    stored = _targets(read_progress(context.observed))
    own = {one.key: one.target for one in advance.advance(context).values()}
    return record.host if stored and stored != own else ""
