"""Advances the rollout of each pool by one observation: edits, failures, steps."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context import memory_updates
from controller.core.context.planning_context import once_per_context
from controller.core.model import tag_values
from controller.core.model.tags import IMAGES, ROLLOUT, WAVE
from controller.core.protection import limits
from controller.core.rollout import (
    edits,
    failures,
    former_pools,
    in_place,
    members,
    skipped_sizes,
    steps,
    versions,
)
from controller.core.rollout.followed_images import after_versions, without_following
from controller.core.rollout.followed_images import new_tag_value as images_value
from controller.core.rollout.progress import (
    IMAGE_VERSION,
    Pause,
    Progress,
    State,
    format_progress,
    key_of_pool,
)
from controller.core.rollout.wave_turn import as_untried, can_try, decide, lacks_turn
from controller.core.rollout.wave_turn import new_tag_value as wave_value
from controller.spec.values import Action, ReplacePolicy

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import FailedRequest, Member
    from controller.core.rollout.wave_turn import Turn
    from controller.spec.values import Pool


@once_per_context
def advance(context: PlanningContext) -> Mapping[str, Progress]:
    """Return the progress of each pool after this observation, by pool name; empty if the spec wants no rollouts."""
    recorded = edits.after_edits(context)
    if is_stopped(context):
        return recorded
    recorded, turn = _with_turn(context)
    pools = (pool for pool in context.fleet.pools if pool.name in recorded)
    return {
        pool.name: replace(recorded[pool.name], waits=turn.obstacle, serving_since=None)
        if turn and pool.name in turn.waiting
        else _advance(context, pool, recorded[pool.name])
        for pool in pools
    }


@once_per_context
def _with_turn(context: PlanningContext) -> tuple[Mapping[str, Progress], Turn | None]:
    """Return the rollouts that edits and new images have started, and which of them wait for other fleets."""
    recorded = edits.after_edits(context)
    recorded = {
        pool.name: _after_trial(context, pool, recorded[pool.name])
        for pool in context.fleet.pools
        if pool.name in recorded
    }
    if recorded and context.fleet.update.image:
        recorded = after_versions(context, recorded)
    elif any(one.is_followed and one.state is State.ROLLED_BACK for one in recorded.values()):
        recorded = without_following(context, recorded)
    if not (recorded and (context.observed.waves or tag_values.read(context.observed, WAVE))):
        return recorded, None
    return recorded, decide(context, recorded)


def new_records(context: PlanningContext) -> Iterator[tuple[str, str]]:
    """Yield the tags for waves and followed images whose values change."""
    if is_stopped(context):
        return
    found, turn = dict.fromkeys((WAVE, IMAGES), ""), _with_turn(context)[1]
    if turn:
        found[WAVE] = wave_value(context, turn, advance(context))
    if context.fleet.update.image:
        found[IMAGES] = images_value(context, advance(context))
    yield from (one for one in found.items() if one[1] != tag_values.read(context.observed, one[0]))


def is_stopped(context: PlanningContext) -> bool:
    """Whether no VM is replaced, drained or restarted, because the fleet is suspended or to be deleted."""
    return context.fleet.absent or limits.is_observe_only(context.fleet)


def running(context: PlanningContext) -> Iterator[tuple[Pool, Progress]]:
    """Yield the pools whose outdated VMs are changed, now or later."""
    progress = {} if is_stopped(context) else advance(context)
    for pool in context.fleet.pools:
        if pool.name in progress and progress[pool.name].state is not State.IDLE:
            yield pool, progress[pool.name]


@once_per_context
def all_outdated(context: PlanningContext) -> tuple[Member, ...]:
    """Return the VMs that the rollouts of all pools change, now or later."""
    return tuple(
        one
        for pool, progress in running(context)
        for one in members.outdated(context, pool, progress)
    )


def new_tag_value(context: PlanningContext) -> str | None:
    """Return the new value of ``evenkeel-rollout``; None if it stays as it is."""
    if is_stopped(context):
        return None
    text = tag_value(context, advance(context).values())
    return None if text == tag_values.read(context.observed, ROLLOUT) else text


def tag_value(context: PlanningContext, entries: Iterable[Progress]) -> str:
    """Return the value of ``evenkeel-rollout`` with these entries.

    It keeps those of pools that the spec no longer has while their VMs exist, and unfinished ones whose ``update`` a merge may have lost.
    """
    fleet, stored = context.fleet, edits.on_record(context)
    found = {one.key: one for one in entries}
    copies = [
        replace(found[heir], key=former, is_copy=True)
        for former, heir in former_pools.renames(context, stored)
        if heir in found
    ]
    # If several pools may be the renamed one, a pause must not be lost.
    found |= {one.key: one for one in sorted(copies, key=lambda one: bool(one.pause))}
    kept: set[str] = set()
    if fleet.update.rolling and (staying := former_pools.in_removed_pools(context, stored)):
        kept = {key_of_pool(vm.pool or "") for vm in staying}
        # A new pool that wants no VM yet may be the renamed one. It takes that entry when its VMs join it.
        empty = {key_of_pool(pool.name) for pool in fleet.pools if not pool.count} - stored.keys()
        found = {
            key: one
            for key, one in found.items()
            if key not in empty or one.state is not State.IDLE or one.pause
        }
    elif not (fleet.update.rolling or fleet.update.is_given):
        unfinished = {State.ROLLING, State.ROLLED_BACK}
        kept = {key for key, one in stored.items() if one.pause or one.state in unfinished}
        kept &= {key_of_pool(pool.name) for pool in fleet.pools}
    if fleet.update.rolling and context.unclaimed:
        kept |= former_pools.awaiting_tags(context, stored)
    others = (
        replace(one, is_copy=False)
        for key, one in stored.items()
        if key in kept - found.keys()
        and (not one.is_copy or former_pools.is_last_record(context, one, stored))
    )
    return format_progress((*found.values(), *others))


def _advance(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    progress = skipped_sizes.without_resized(context, pool, progress)
    progress = _after_refusals(context, pool, _with_image_version(context, pool, progress))
    progress = steps.after_edit_of_steps(context, pool, progress)
    if _has_lost_its_cause(context, pool, progress):
        progress = progress.as_idle(is_new=False)
    if _has_nothing_to_try(context, pool, progress):
        pause = None if progress.has_failed else progress.pause
        oldest = progress.oldest if progress.is_followed else 0
        progress = replace(progress, pause=pause, oldest=oldest, serving_since=None)
        if progress.is_new or progress.is_followed:
            return replace(progress, step=0, failed=0, counted=(), steps="")
        passed = len(context.fleet.update.steps) + 1
        return skipped_sizes.as_done(context, pool, replace(progress, step=passed))
    if _is_back_unproven(context, pool, progress):
        return progress.as_idle(is_new=progress.is_new or progress.was_good_untried)
    return _after_failures_and_steps(context, pool, progress)


def _after_failures_and_steps(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    progress = failures.after_template_is_found(context, progress)
    if progress.pause:
        return replace(progress, serving_since=None)
    progress = failures.after_failures(context, pool, progress)
    if progress.pause or progress.state is not State.ROLLING:
        return progress
    if steps.is_held(context, pool, progress):
        return replace(progress, serving_since=None)
    return steps.after_steps(context, pool, progress)


def _has_lost_its_cause(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a rollout that only adopted VMs have started is left with a full pool whose differences are only reported."""
    is_unedited = progress.good == progress.target and progress.is_new and not progress.oldest
    if progress.state is not State.ROLLING or progress.has_failed or not is_unedited:
        return False
    if members.outdated(context, pool, progress) or members.updated(context, pool, progress):
        return False
    is_full = 0 < pool.count <= len(members.active(context, pool))
    return is_full and not members.are_all_adopted(context, pool)


def _is_back_unproven(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a revert has no VM left to change, and none that serves or is about to. The pool is then as before the edit."""
    if progress.state is not State.ROLLING or progress.has_failed or not progress.is_revert:
        return False
    if members.outdated(context, pool, progress) or members.has_served(context, pool, pool):
        return False
    present = members.active(context, pool)
    is_starting = any(context.availability[vm.name].is_starting for vm in present)
    return 0 < pool.count <= len(present) and not (
        is_starting or failures.failing(context, pool, progress)
    )


def _after_trial(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Record whether a template that no rollout tries is still untried, and whether later waves have to wait for that."""
    if progress.was_good_untried and not members.is_good_still_untried(context, pool, progress):
        progress = replace(progress, was_good_untried=False)
    if _is_back_untried(context, pool, progress):
        progress = as_untried(context, pool, progress)
    if not progress.is_untried:
        return progress
    if members.has_served(context, pool, pool):
        return replace(progress, is_new=False, replicas_when_full=None)
    # A pool can get a place before the earlier waves are complete.
    is_open = can_try(context, pool, progress) or lacks_turn(context, progress)
    return replace(progress, replicas_when_full=None if is_open else pool.replicas)


def _is_back_untried(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether an edit was reverted to a template that was never tried, and has left no VM to change."""
    if progress.state is not State.ROLLING or progress.has_failed or not progress.is_revert:
        return False
    is_over = not members.outdated(context, pool, progress)
    return (
        is_over
        and progress.was_good_untried
        and members.is_good_a_stand_in(context, pool, progress)
    )


def _has_nothing_to_try(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a rollout has only adopted VMs, which stay. It ends, unless later VMs have to prove its template."""
    if progress.state is not State.ROLLING or (progress.has_failed and progress.has_earlier):
        return False
    stays = members.are_all_adopted(context, pool) and not members.outdated(context, pool, progress)
    return stays and members.has_no_place(context, pool, progress)


def _with_image_version(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Record which version the first VMs got for ``latest``, so that all later ones get the version that was tried."""
    if (
        progress.image
        or progress.state is State.ROLLED_BACK
        or not versions.is_floating(pool.template)
    ):
        return progress
    found = Counter(one.instance.image_version for one in members.updated(context, pool, progress))
    valid = (one for one, _ in found.most_common() if one and re.fullmatch(IMAGE_VERSION, one))
    return replace(progress, image=next(valid, ""))


def _after_refusals(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Pause if Azure has refused a change in place, until the spec allows replacements instead."""
    if context.fleet.update.replace is ReplacePolicy.ALWAYS:
        is_over = progress.pause is Pause.NEEDS_REPLACEMENT
        return replace(progress, pause=None) if is_over else progress
    refusal = None if progress.pause else refused_update(context, pool)
    if refusal is None:
        return progress
    # A later edit may replace the VM anyway.
    refused = (vm for vm in members.active(context, pool) if vm.name == refusal.subject)
    actions = {in_place.action_for(context, pool, progress, vm) for vm in refused}
    return (
        replace(progress, pause=Pause.NEEDS_REPLACEMENT) if Action.UPDATE in actions else progress
    )


def refused_update(context: PlanningContext, pool: Pool) -> FailedRequest | None:
    """Return the refusal of a change in place that is in progress; None if there is none."""
    for name, record in context.disruption_records.items():
        failure = memory_updates.failure_of(context.memory, name, Action.UPDATE)
        if failure is None or record.acted_at is None or context.pools.get(name) is not pool:
            continue
        is_latest = failure.at > record.acted_at - timedelta(minutes=1)
        if is_latest and failure.is_refusal and not failure.is_forbidden:
            return failure
    return None
