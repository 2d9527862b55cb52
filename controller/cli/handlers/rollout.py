"""The commands ``rollout pause``, ``resume``, ``undo``, ``restart`` and ``promote``."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.handlers import instance_checks
from controller.cli.handlers.fleet_context import context_of
from controller.cli.handlers.load_specs import select_one
from controller.cli.handlers.rollout_status import daemon_with_other_template, differs_from_record
from controller.cli.handlers.scale_set_tags import CommandOptions, TagChange, open_access
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.model.phrases import some
from controller.core.model.suggestions import suggest
from controller.core.model.tags import ROLLOUT, WAVE
from controller.core.protection import adopted_commands
from controller.core.rollout import advance, control
from controller.core.rollout.control import Command
from controller.core.rollout.progress import (
    Pause,
    State,
    format_progress,
    parse_progress,
    read_progress,
)
from controller.core.rollout.wave_turn import promoted
from controller.spec.values import ReplacePolicy

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext

_DONE = {
    Command.PAUSE: "Paused: no other VM of {} is replaced until you resume",
    Command.RESUME: "Resumed: the rollout of {} continues",
    Command.RESTART: "Restarted: all VMs of {} are replaced, a few at a time",
    Command.UNDO: "Undone: the VMs of {} return to the earlier template",
    Command.PROMOTE: "Promoted: the rollout of {} skips the rest of its present step",
}
_UNDONE = "This lasts until the template is edited. To make the fleet match its spec again, revert the edit."
_NOT_STORED = "use the state directory (--state-dir) or lease container (EVENKEEL_LEASE) of the daemon, or revert the edit of the spec"


@dataclass(frozen=True, slots=True, kw_only=True)
class RolloutRequest(CommandOptions):
    """The options of ``rollout``. ``pool`` None: all pools to which the action applies."""

    fleet: str
    action: Command
    pool: str | None = None


def change_rollout(request: RolloutRequest) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    action, fleet = request.action, select_one(request.load_specs(request.fleet), request.fleet)
    if not fleet.update.rolling:
        raise CommandError(
            f"fleet {fleet.title} has no rollouts",
            hint="remove update.type: OnDelete from its spec"
            if fleet.update.is_given
            else "add spec.update to its spec, such as: update: {}",
        )
    why = request.recording.sentence(
        f"rollout {action.value}" + (f" of pool {request.pool}" if request.pool else "")
    )
    change = TagChange(lambda context: _new_values(context, action, request.pool), why)
    with open_access(request, "rollout") as access:
        report = access.composition.run(access.change_tags(fleet, change))
    headline, *notes = _outcome(context_of(fleet, report), action, request.pool)
    if request.dry_run:
        headline, notes = f"rollout {action.value} {fleet.title}: would be accepted", []
    document = {
        "fleet": fleet.title,
        "action": action.value,
        "pool": request.pool,
        "dryRun": request.dry_run,
    }
    instance_checks.print_outcome(request.printer, headline, notes, document)
    return Exit.DONE


def _new_values(context: PlanningContext, action: Command, pool: str | None) -> dict[str, str]:
    found = {ROLLOUT: _new_value(context, action, pool)}
    if action is Command.PROMOTE and control.waits_for_others(context):
        found[WAVE] = promoted(context, advance.advance(context))
    return found


def _new_value(context: PlanningContext, action: Command, pool: str | None) -> str:
    """Return the value of ``evenkeel-rollout`` after a command. Raises ``CommandError`` if it is not possible."""
    title = context.fleet.title
    if context.fleet.absent:
        raise CommandError(f"fleet {title} has no rollouts, because its spec has state: Absent")
    if error := _other_template(context):
        # The template of this spec must not become the target of the rollout. A pause cannot wait for that.
        if action is not Command.PAUSE or pool:
            raise error
        stored = read_progress(context.observed).values()
        return format_progress(
            replace(one, pause=one.pause or Pause.ASKED, serving_since=None) for one in stored
        )
    if context.observed.versions_error and action in {Command.UNDO, Command.RESTART}:
        raise CommandError(
            f"the earlier templates of {title} cannot be read: {context.observed.versions_error}"
        )
    if why := control.refusal(context, action, pool):
        raise CommandError(
            f"rollout {action.value} {title} is not possible: {why}",
            hint=_NOT_STORED * ("not stored" in why),
        )
    if action is Command.RESTART and context.fleet.update.replace is ReplacePolicy.NEVER:
        progress = advance.advance(context)
        chosen = (progress[name] for name in control.pools_for(context, action, pool))
        if any(one.state is not State.ROLLED_BACK or one.good == one.target for one in chosen):
            raise CommandError(
                f"rollout restart {title} is not possible: it replaces VMs, and update.replace is Never",
                hint="remove update.replace from the spec, or name the VMs in the command `replace`",
            )
    return control.after_command(context, action, pool)


def _other_template(context: PlanningContext) -> CommandError | None:
    """Return the error for a spec that is not the one with which the fleet is reconciled; None if it is."""
    title = context.fleet.title
    if host := daemon_with_other_template(context):
        return CommandError(
            f"the daemon on {host} uses another template for {title} than this spec has",
            hint="use the same specs as the daemon, or wait until it has read them",
        )
    if differs_from_record(context):
        return CommandError(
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
