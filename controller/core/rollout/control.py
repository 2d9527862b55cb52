"""What a person can do with the rollouts of a fleet."""

from __future__ import annotations

from dataclasses import replace
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.records.progress import Pause, Progress, State, format_progress
from controller.core.rollout import advance, edits, failures, steps

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Pool


class Command(StrEnum):
    """The commands of ``evenkeel rollout`` that change something."""

    PAUSE = "pause"
    RESUME = "resume"
    RESTART = "restart"
    UNDO = "undo"
    PROMOTE = "promote"


def after_command(context: PlanningContext, command: Command) -> str:
    """Return the value of the tag after a command for all pools to which it applies."""
    progress = advance.advance(context)
    undone = _to_undo(context)
    return format_progress(
        _after(context, pool, progress[pool.name], command)
        if command is not Command.UNDO or pool.name in undone
        else progress[pool.name]
        for pool in context.fleet.pools
    )


def refusal(context: PlanningContext, command: Command) -> str:
    """Return why a command cannot be carried out, or an empty text."""
    progress = advance.advance(context)
    if command is Command.PROMOTE:
        has_step = any(steps.present_step(context.fleet, one) for one in progress.values())
        return "" if has_step else "no rollout is waiting in a step"
    if command is not Command.UNDO:
        return ""
    undone = _to_undo(context)
    if not undone:
        is_undone = any(one.state is State.ROLLED_BACK for one in progress.values())
        return "it is already rolled back" if is_undone else "there is no earlier template"
    obstacles = {failures.rollback_obstacle(context, progress[name]) for name in undone}
    if Pause.TEMPLATE_UNKNOWN in obstacles:
        return "the earlier template is not stored here"
    return "the image of the earlier template no longer exists" if any(obstacles) else ""


def _to_undo(context: PlanningContext) -> set[str]:
    """Return the pools of the latest edit: those whose rollout is running, or else those whose rollout began last."""
    progress = advance.advance(context)
    edited = {name: one for name, one in progress.items() if one.good not in {"", one.target}}
    rolling = {name for name, one in edited.items() if one.state is State.ROLLING}
    if rolling or any(one.state is State.ROLLING for one in progress.values()):
        return rolling
    latest = max((one.first for one in edited.values()), default=0)
    return {name for name, one in edited.items() if one.state is State.DONE and one.first == latest}


def _after(context: PlanningContext, pool: Pool, progress: Progress, command: Command) -> Progress:
    match command:
        case Command.PAUSE:
            return replace(progress, pause=progress.pause or Pause.ASKED, serving_since=None)
        case Command.RESUME:
            is_retry = progress.pause not in {None, Pause.ASKED}
            return replace(progress, pause=None, failed=0 if is_retry else progress.failed)
        case Command.UNDO:
            return replace(failures.rolled_back(context, progress), is_undone=True)
        case Command.PROMOTE:
            has_step = steps.present_step(context.fleet, progress) is not None
            return steps.next_step(context.fleet, pool, progress) if has_step else progress
        case Command.RESTART:
            return _restarted(context, pool, progress)


def _restarted(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Replace all VMs, with the newest image. After a rollback, try the template of the spec again."""
    good, good_image = edits.last_proven(context, pool, progress)
    following = context.open_serials.serials.next
    is_retry = progress.state is State.ROLLED_BACK
    return Progress(
        key=progress.key,
        target=progress.target,
        state=State.ROLLING,
        good=good,
        first=following,
        oldest=0 if is_retry else following,
        good_image=good_image,
        is_new=is_retry,
    )
