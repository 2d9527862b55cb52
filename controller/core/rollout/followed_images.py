"""Starts the rollout of a new version of an image when it is old enough, and records what became of each version."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.lifecycle.drift import shows_image
from controller.core.model import tag_values
from controller.core.model.tags import created_from
from controller.core.rollout import edits, failures, image_history, members, versions, wave_turn
from controller.core.rollout.image_history import Entry, Result, order
from controller.core.rollout.progress import (
    IMAGE_VERSION,
    Progress,
    State,
    read_progress,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool, Template

MAX_ENTRIES = 6
"""How many versions of an image are recorded with each result."""
_MAX_IN_USE = 3
"""How many of the proven ones are kept because VMs still have them. Later waves need the other places."""


def after_versions(
    context: PlanningContext, recorded: Mapping[str, Progress]
) -> Mapping[str, Progress]:
    """Return the progress of each pool, or a new rollout if a version of its image is due."""
    edit = edits.next_edit({**read_progress(context.observed), **recorded})
    followed = {
        pool.name: _of_pool(context, pool, _pinned(context, pool, recorded[pool.name]), edit)
        for pool in _pools(context)
    }
    return {**recorded, **followed}


def without_following(
    context: PlanningContext, recorded: Mapping[str, Progress]
) -> dict[str, Progress]:
    """End the rollbacks of versions that the spec no longer follows, as if it skipped them."""
    found = dict(recorded)
    for pool in _pools(context):
        progress = recorded[pool.name]
        if progress.is_followed and progress.state is State.ROLLED_BACK:
            found[pool.name] = _without_skipped(context, pool, progress)
    return found


def _pools(context: PlanningContext) -> list[Pool]:
    return [pool for pool in context.fleet.pools if versions.is_floating(pool.template)]


def _skipped(context: PlanningContext) -> frozenset[str]:
    wanted = context.fleet.update.image
    return wanted.skip if wanted else frozenset()


def _min_age(context: PlanningContext) -> timedelta:
    wanted = context.fleet.update.image
    return timedelta(days=wanted.min_age_days if wanted else 0)


def _published(context: PlanningContext, pool: Pool) -> Sequence[str] | None:
    """Return the versions that VMs can be created from; None if they could not be read."""
    return context.observed.image_versions.get(versions.image_key(versions.image_of(pool.template)))


def _newest(context: PlanningContext, pool: Pool) -> str:
    found = (one for one in _published(context, pool) or () if one not in _skipped(context))
    return max((one for one in found if re.fullmatch(IMAGE_VERSION, one)), key=order, default="")


def _entries(context: PlanningContext, pool: Pool) -> list[Entry]:
    """Return the recorded versions of the image of a pool, with the newest one if it is seen for the first time."""
    image, newest = image_history.image_id(pool.template), _newest(context, pool)
    stored = image_history.read_history(context)
    found, published = image_history.of_image(stored, image), _published(context, pool)
    if published is not None:
        found = [one for one in found if one.result is not Result.SEEN or one.version in published]
    # While the record is full, the waiting versions keep their places, or none would ever be old enough.
    has_room = sum(one.result is Result.SEEN for one in found) < MAX_ENTRIES
    if newest and has_room and all(one.version != newest for one in found):
        found.append(Entry(image, newest, Result.SEEN, tag_values.next_minute(context.now)))
    return image_history.of_image(found, image)


def _pinned(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """An edit or a restart keeps the version of the image: ``latest`` could be too young, or skipped."""
    if progress.is_followed or progress.state is State.ROLLED_BACK:
        return progress
    stored = read_progress(context.observed).get(progress.key)
    is_edited = stored is not None and stored.edit != progress.edit
    if (is_edited or not progress.image) and _has_proven_image(context, pool, progress):
        return replace(progress, image=progress.good_image)
    if progress.image:
        return progress
    if context.observed.serials is None:
        # The tags are lost, so the rollout of a later version may have been incomplete, or have failed.
        good = members.good_version(context, progress)
        earlier = (
            _lowest_version(members.with_untagged(context, pool), good.template) if good else ""
        )
        shown = (_lowest_version(vms, pool.template) for vms in _witnesses(context, pool))
        progress = replace(progress, image=next(filter(None, shown), ""), good_image=earlier)
    if progress.image or members.updated(context, pool, progress):
        return progress
    return replace(progress, image=_newest(context, pool))


def _has_proven_image(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether the proven version is one of the image in the spec.

    If the proven template is lost, the VMs or the recorded versions show that.
    """
    if good := members.good_version(context, progress):
        is_same = image_history.image_id(good.template) == image_history.image_id(pool.template)
        return is_same and bool(progress.good_image)
    shown = (_lowest_version([vm], pool.template) for vm in members.with_untagged(context, pool))
    recorded = (entry.version for entry in _entries(context, pool))
    return progress.good_image in {*shown, *recorded} - {""}


def _witnesses(context: PlanningContext, pool: Pool) -> Iterator[Sequence[Member]]:
    """Yield the groups of VMs that show which version a pool had, the most reliable first.

    A pool without VMs has had the same versions as the others that follow the image.
    """
    for pools in ([pool], _pools(context)):
        yield [vm for one in pools for vm in members.with_untagged(context, one)]
        yield [vm for vm in context.observed.warm if context.pool_of(vm) in pools]


def _lowest_version(vms: Sequence[Member], template: Template) -> str:
    """Return the lowest version that VMs have of the image of a template, also if the rest of their template differs."""
    shown = (
        member.instance.image_version or ""
        for member in (vms if versions.is_floating(template) else ())
        if not member.adopted
        if created_from(template, member.fingerprint) or shows_image(template, member)
    )
    valid = (version for version in shown if re.fullmatch(IMAGE_VERSION, version))
    return min(valid, key=order, default="")


def _of_pool(context: PlanningContext, pool: Pool, progress: Progress, edit: int) -> Progress:
    is_own = progress.is_followed and progress.state is not State.DONE
    if is_own and progress.state is State.ROLLING and _may_choose_again(context, pool, progress):
        return _chosen_again(context, pool, progress, edit)
    if is_own and progress.image in _skipped(context):
        return _without_skipped(context, pool, progress)
    is_free = progress.state in {State.IDLE, State.DONE} or (
        is_own and progress.state is State.ROLLED_BACK
    )
    if not is_free or progress.pause or not progress.image:
        return progress
    version = _due(context, pool, progress.image)
    return _started(context, pool, progress, version, edit) if version else progress


def _may_choose_again(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a rollout waits for its turn, or no VM has its version or is about to get it.

    A pool may be empty because the rollout has deleted its last VM. Another version would need a new turn, so the successor
    would get the earlier one, and be deleted again.
    """
    if wave_turn.is_waiting(context, progress):
        return True
    has_own_vms = any(not member.adopted for member in members.active(context, pool))
    if has_own_vms or members.outdated(context, pool, progress):
        return False
    allowed = {entry.version for entry in _candidates(context, pool, progress.good_image)}
    return members.has_no_place(context, pool, progress) or progress.image not in allowed


def _chosen_again(context: PlanningContext, pool: Pool, progress: Progress, edit: int) -> Progress:
    """A rollout that has not begun takes the version that is due now, or ends if none is."""
    if _published(context, pool) is None and progress.image not in _skipped(context):
        return progress
    version = _due(context, pool, progress.good_image)
    if not version:
        return _ended(context, pool, progress)
    if version == progress.image:
        return progress
    return _started(context, pool, progress, version, edit)


def _without_skipped(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Roll back a version that was added to ``skip``. Afterwards the pool matches its spec."""
    if progress.state is State.ROLLING:
        if failures.rollback_obstacle(context, progress):
            return progress
        progress = replace(failures.rolled_back(context, progress), is_undone=True)
    if members.outdated(context, pool, progress):
        return progress
    return _ended(context, pool, progress)


def _ended(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    pause = None if progress.has_failed else progress.pause
    if progress.was_good_untried:
        untried = wave_turn.as_untried(context, pool, progress)
        return replace(untried, pause=pause, image=progress.good_image)
    return Progress(
        key=progress.key,
        target=progress.target,
        state=State.DONE,
        step=len(context.fleet.update.steps) + 1,
        pause=pause,
        good=progress.good,
        first=progress.first,
        image=progress.good_image,
        good_image=progress.good_image,
        before=progress.before,
        edit=progress.edit,
        baseline=progress.baseline,
        skipped=progress.skipped,
    )


def _candidates(context: PlanningContext, pool: Pool, present: str) -> list[Entry]:
    """Return the later versions that may be rolled out when they are old enough, the highest first."""
    return [
        one
        for one in reversed(_entries(context, pool))
        if one.result is not Result.FAILED
        and order(one.version) > order(present)
        and one.version not in _skipped(context)
        and one.version in (_published(context, pool) or ())
    ]


def _due(context: PlanningContext, pool: Pool, present: str) -> str:
    """Return the highest version that is old enough, if possible one that the earlier waves have proven."""
    age, waves = _min_age(context), context.observed.waves
    found = _candidates(context, pool, present)
    aged = [
        one
        for one in found
        if not age or one.result is Result.PROVEN or one.at + age <= context.now
    ]
    if waves and waves.overview:
        overview, wave = waves.overview, waves.policy.wave_of(context.fleet.labels)
        # Without VMs, a version that has had its turn gives way to a later one. Going back to it would never end.
        has_vms = any(not member.adopted for member in members.active(context, pool))
        aged.sort(
            key=lambda one: (
                (one.result is Result.PROVEN and not has_vms)
                or overview.image_obstacle(wave, one.image, one.version) is not None
            )
        )
    return aged[0].version if aged else ""


def _started(
    context: PlanningContext, pool: Pool, progress: Progress, version: str, edit: int
) -> Progress:
    following = context.open_serials.serials.next
    is_proven = progress.state in {State.IDLE, State.DONE}
    return Progress(
        key=progress.key,
        target=progress.target,
        state=State.ROLLING,
        pause=None if progress.has_failed else progress.pause,
        good=progress.target,
        is_good_admitted=wave_turn.was_admitted(context, progress, progress.target),
        was_good_untried=edits.returns_to_untried(context, pool, progress, progress.target),
        first=following,
        oldest=following,
        image=version,
        good_image=progress.image if is_proven else progress.good_image,
        is_followed=True,
        before=edits.older_below(context, pool, progress),
        edit=edit,
        baseline=progress.baseline,
        skipped=progress.skipped,
    )


def new_tag_value(context: PlanningContext, progress: Mapping[str, Progress]) -> str:
    """Return the value of ``evenkeel-images`` after the rollouts have advanced."""
    by_image: dict[str, list[Pool]] = {}
    for pool in _pools(context) if progress else ():
        by_image.setdefault(image_history.image_id(pool.template), []).append(pool)
    return image_history.format_history(
        entry
        for pools in by_image.values()
        for entry in _trimmed(context, pools, _with_results(context, pools, progress))
    )


def _with_results(
    context: PlanningContext, pools: Sequence[Pool], progress: Mapping[str, Progress]
) -> list[Entry]:
    image, own = image_history.image_id(pools[0].template), [progress[pool.name] for pool in pools]
    results = {one.image: Result.FAILED for one in own if one.is_followed and one.has_failed}
    is_settled = all(_is_settled(context, pool, progress[pool.name]) for pool in pools)
    reached = (_reached(context, pool, progress[pool.name]) for pool in pools)
    lowest = min(filter(None, reached), key=order, default="")
    if is_settled and lowest:
        results.setdefault(lowest, Result.PROVEN)
    found = {one.version: one for one in _entries(context, pools[0])}
    for version, result in results.items():
        if version not in found or found[version].result is not result:
            found[version] = Entry(image, version, result, tag_values.next_minute(context.now))
    passed = order(lowest) if is_settled else ()
    kept = (
        one
        for one in found.values()
        if one.result is not Result.SEEN or order(one.version) > passed
    )
    return image_history.of_image(kept, image)


def _reached(context: PlanningContext, pool: Pool, progress: Progress) -> str:
    """Return the version of a pool. If its edit waits for a first VM, it keeps no other fleet from the version that is due."""
    is_edit = progress.state is State.ROLLING and not (progress.is_followed or progress.pause)
    if is_edit and progress.image and _is_settled(context, pool, progress):
        return _due(context, pool, progress.image) or progress.image
    return progress.image


def _is_settled(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a pool has tried its version, or has no VM to try it on. The first one had no rollout, so a VM must serve."""
    if progress.state is State.DONE:
        return True
    serving = (vm for vm in members.active(context, pool) if members.is_healthy(context, vm))
    if progress.state is State.IDLE and any(serving):
        return True
    return not (
        wave_turn.can_try(context, pool, progress) or wave_turn.is_waiting(context, progress)
    )


def _trimmed(
    context: PlanningContext, pools: Sequence[Pool], entries: Sequence[Entry]
) -> list[Entry]:
    """Leave out old results. Later waves need a proven version whose bake time is over.

    A VM that has missed rollouts is only replaced if its version is on record.
    """
    waves = context.observed.waves
    bake = (
        waves.policy.bake_of(waves.policy.wave_of(context.fleet.labels)) if waves else timedelta()
    )
    failed, proven = (
        [one for one in entries if one.result is result]
        for result in (Result.FAILED, Result.PROVEN)
    )
    dropped = failed[:-MAX_ENTRIES]
    if len(proven) > MAX_ENTRIES:
        vms = (vm for pool in pools for vm in members.with_untagged(context, pool))
        in_use = {vm.instance.image_version for vm in vms}
        kept = [one for one in proven[:-1] if one.version in in_use][:_MAX_IN_USE]
        others = [one for one in proven if one not in kept]
        dropped.append(others[0] if others[1].at + bake <= context.now else others[-2])
    return [one for one in entries if one not in dropped]


def unread_pools(context: PlanningContext) -> list[Pool]:
    """Return the pools whose image has versions that could not be read."""
    return [pool for pool in _pools(context) if _published(context, pool) is None]


def next_versions(
    context: PlanningContext, progress: Mapping[str, Progress]
) -> Iterator[tuple[Pool, str, datetime]]:
    """Yield for each pool the version that will be old enough next, and when."""
    age = _min_age(context)
    for pool in _pools(context) if age and progress else ():
        present = progress[pool.name].image
        found = _candidates(context, pool, present) if present else []
        young = (one for one in found if one.result is Result.SEEN and one.at + age > context.now)
        if first := min(young, key=lambda one: one.at, default=None):
            yield pool, first.version, first.at + age


def has_next_version(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether the next pass ends a rollback that this one has decided, because a later version is due."""
    if progress.state is not State.ROLLED_BACK or not context.fleet.update.image:
        return False
    return _of_pool(context, pool, progress, progress.edit).state is State.ROLLING


def is_withdrawn(context: PlanningContext, progress: Progress) -> bool:
    """Whether a pool rolls back a version that its spec skips or no longer follows."""
    is_unwanted = context.fleet.update.image is None or progress.image in _skipped(context)
    return progress.is_followed and progress.state is State.ROLLED_BACK and is_unwanted


def paused_versions(
    context: PlanningContext, progress: Mapping[str, Progress]
) -> Iterator[tuple[Pool, str]]:
    """Yield for each pool the version that is due, but whose rollout a pause keeps from beginning."""
    for pool in _pools(context) if progress else ():
        own = progress[pool.name]
        if own.pause and own.image and (version := _due(context, pool, own.image)):
            yield pool, version
