"""What a person can do with the rollouts of a fleet."""

from __future__ import annotations

from dataclasses import replace
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records
from controller.core.model.reasons import Reason
from controller.core.model.tags import IMAGES, LEAVING, REPLACES, ROLLOUT
from controller.core.protection import adopted_commands
from controller.core.rollout import (
    advance,
    edits,
    failures,
    followed_images,
    former_pools,
    members,
    steps,
    wave_turn,
)
from controller.core.rollout.progress import Pause, Progress, State, key_of_pool, read_progress
from controller.core.rollout.wave_turn import is_waiting

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


class Command(StrEnum):
    """The commands of ``evenkeel rollout`` that change something."""

    PAUSE = "pause"
    RESUME = "resume"
    RESTART = "restart"
    UNDO = "undo"
    PROMOTE = "promote"


def tags_after_command(
    context: PlanningContext, command: Command, pool_name: str | None = None
) -> dict[str, str]:
    """Return the tags that a command writes, with their values."""
    found = {ROLLOUT: after_command(context, command, pool_name)}
    after = _progress_after(context, command, pool_name)
    if context.fleet.update.image and any(progress.has_failed for progress in after.values()):
        # Any command can store a rollback. An edit or a later version may end that before a pass has recorded the failed version.
        found[IMAGES] = followed_images.new_tag_value(context, after)
    if command is Command.UNDO and (marked := _only_marked(context, pool_name)):
        # A process without the earlier template would take these marks for those of the rollback.
        records = disruption_records.read_records(context.observed)
        kept = disruption_records.withdraw(records, marked)
        found[LEAVING] = disruption_records.format_records(kept)
    return found


def _only_marked(context: PlanningContext, pool_name: str | None) -> list[Member]:
    """Return the VMs that the rollouts to undo have marked, and for which nothing has been done yet."""
    chosen, present = pools_for(context, Command.UNDO, pool_name), context.by_phase.active
    succeeded = {vm.instance.tags.get(REPLACES) for vm in present}
    return [
        vm
        for vm in present
        if context.pools[vm.name].name in chosen and vm.name not in succeeded
        if (record := context.disruption_records.get(vm.name))
        if record.reason is Reason.DRIFTED and not (record.has_no_traffic or record.acted_at)
    ]


def after_command(context: PlanningContext, command: Command, pool_name: str | None = None) -> str:
    """Return the value of ``evenkeel-rollout`` after a command for one pool, or for all to which it applies."""
    entries = list(_progress_after(context, command, pool_name).values())
    if command in {Command.PAUSE, Command.RESUME}:
        entries += (_with_pause(former, command) for former in _former_entries(context, pool_name))
    return advance.tag_value(context, entries)


def _progress_after(
    context: PlanningContext, command: Command, pool_name: str | None
) -> dict[str, Progress]:
    progress, chosen = advance.advance(context), pools_for(context, command, pool_name)
    return {
        pool.name: _after(context, pool, progress[pool.name], command)
        if pool.name in chosen
        else progress[pool.name]
        for pool in context.fleet.pools
    }


def _former_entries(context: PlanningContext, pool_name: str | None) -> list[Progress]:
    """Return the entries of removed pools that still have VMs. Such a pool may come back, or a new one may take its entry."""
    stored = read_progress(context.observed)
    if pool_name is not None and key_of_pool(pool_name) in stored:
        return []
    keys = {key_of_pool(vm.pool or "") for vm in former_pools.in_removed_pools(context, stored)}
    return [entry for key, entry in stored.items() if key in keys and not entry.is_copy]


def pools_for(context: PlanningContext, command: Command, pool_name: str | None = None) -> set[str]:
    """Return the pools that a command changes.

    ``undo`` changes those of the latest edit. If a rollout has failed, ``restart`` tries only that one again.
    """
    progress = {
        name: one for name, one in advance.advance(context).items() if pool_name in {None, name}
    }
    if command is Command.UNDO:
        latest = max((one.edit for one in progress.values()), default=0)
        started = {State.ROLLING, State.DONE}
        return {
            name
            for name, one in progress.items()
            if one.edit == latest
            and ((one.has_earlier and one.state in started) or _is_only_restart(one))
        }
    failed = {name for name, one in progress.items() if one.has_failed}
    return failed if failed and command is Command.RESTART else set(progress)


def waits_for_others(context: PlanningContext) -> bool:
    """Whether a rollout waits for other fleets. ``promote`` then ends this wait, and no step."""
    # Its turn may come in this very moment, and then its first step must not be skipped.
    return any(one.waits or is_waiting(context, one) for one in advance.advance(context).values())


def _is_only_restart(progress: Progress) -> bool:
    """Whether a restart is running with no other template or image to return to, so that undoing it means ending it."""
    return progress.state is State.ROLLING and progress.oldest > 0 and not progress.has_earlier


def refusal(context: PlanningContext, command: Command, pool_name: str | None = None) -> str:
    """Return why a command cannot be carried out, or an empty text."""
    progress = {
        name: one for name, one in advance.advance(context).items() if pool_name in {None, name}
    }
    if not progress:
        return f"the fleet has no pool {pool_name}" if pool_name else "the fleet has no rollouts"
    chosen = pools_for(context, command, pool_name)
    if why := adopted_commands.rollout_refusal(context, command, chosen):
        return why
    if command is Command.PROMOTE:
        has_step = any(steps.present_step(context.fleet, one) for one in progress.values())
        is_held_back = any(one.is_untried and is_waiting(context, one) for one in progress.values())
        return "" if has_step or is_held_back else "no rollout is waiting in a step"
    return _undo_refusal(context, progress, chosen) if command is Command.UNDO else ""


def _undo_refusal(
    context: PlanningContext, progress: Mapping[str, Progress], undone: set[str]
) -> str:
    if not undone:
        is_undone = any(one.state is State.ROLLED_BACK for one in progress.values())
        return "it is already rolled back" if is_undone else "there is no earlier template"
    returning = (progress[name] for name in undone if not _is_only_restart(progress[name]))
    obstacles = {failures.rollback_obstacle(context, one) for one in returning}
    if Pause.TEMPLATE_UNKNOWN in obstacles:
        return "the earlier template is not stored here"
    return "the image of the earlier template no longer exists" if any(obstacles) else ""


def _after(context: PlanningContext, pool: Pool, progress: Progress, command: Command) -> Progress:
    match command:
        case Command.PAUSE | Command.RESUME:
            return _with_pause(progress, command)
        case Command.UNDO if _is_only_restart(progress):
            return _without_restart(context, pool, progress)
        case Command.UNDO:
            return replace(failures.rolled_back(context, progress), is_undone=True)
        case Command.PROMOTE:
            has_step = steps.present_step(context.fleet, progress) is not None
            is_ended = has_step and not waits_for_others(context)
            return steps.next_step(context.fleet, pool, progress) if is_ended else progress
        case Command.RESTART:
            return _restarted(context, pool, progress)


def _without_restart(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """End a restart. If it has interrupted the rollout of an edit that has nothing to return to, that one goes on."""
    ended = replace(progress, oldest=0, serving_since=None)
    if not progress.good and members.outdated(context, pool, ended):
        return ended
    if progress.was_good_untried or not progress.good:
        # No VM is known to work with the template, and a rollout that is done would prove it.
        return wave_turn.as_untried(context, pool, progress)
    passed = len(context.fleet.update.steps) + 1
    image = progress.image or progress.good_image
    return replace(ended, state=State.DONE, step=passed, image=image)


def _with_pause(progress: Progress, command: Command) -> Progress:
    if command is Command.PAUSE:
        return replace(progress, pause=progress.pause or Pause.ASKED, serving_since=None)
    is_retry = progress.pause not in {None, Pause.ASKED}
    return replace(progress, pause=None, failed=0 if is_retry else progress.failed)


def _restarted(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Replace all VMs, with the newest image. After a rollback, try the template of the spec again."""
    good, good_image = edits.last_proven(context, pool, progress)
    following = context.open_serials.serials.next
    is_retry = progress.state is State.ROLLED_BACK and good != progress.target
    is_followed = progress.is_followed and progress.has_failed
    was_good_untried = edits.returns_to_untried(context, pool, progress, good)
    return Progress(
        key=progress.key,
        target=progress.target,
        state=State.ROLLING,
        good=good,
        is_good_admitted=wave_turn.was_admitted(context, progress, good),
        was_good_untried=was_good_untried,
        first=following,
        oldest=0 if is_retry else following,
        image=progress.image if is_followed else "",
        is_followed=is_followed,
        good_image=good_image,
        is_new=good != progress.target or was_good_untried,
        before=edits.older_below(context, pool, progress),
        edit=edits.next_edit(advance.advance(context)),
        baseline=progress.baseline,
        skipped=progress.skipped,
    )
