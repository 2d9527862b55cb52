"""How an edit of a template or of sizes starts a rollout."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.model import tag_values
from controller.core.model.availability import Answer
from controller.core.model.serials import serial_of
from controller.core.model.tags import created_from
from controller.core.rollout import (
    adopted,
    former_pools,
    in_place,
    members,
    skipped_sizes,
    versions,
    wave_turn,
)
from controller.core.rollout.progress import Pause, Progress, State, key_of_pool, read_progress

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


@once_per_context
def after_edits(context: PlanningContext) -> Mapping[str, Progress]:
    """Return the recorded progress of each pool, or a new rollout if it was edited since; empty if the spec wants no rollouts.

    A scale set that does not exist yet has one as well: it is created with ``evenkeel-rollout``, so that an edit before the second pass is
    seen as one.
    """
    if not context.fleet.update.rolling:
        return {}
    known = on_record(context)
    return {
        pool.name: _for_adopted(context, pool, _after_edit(context, pool, known), known)
        for pool in context.fleet.pools
    }


def on_record(context: PlanningContext) -> dict[str, Progress]:
    """Return the stored entries. A pool that gets the former name of another one does not own the copy under that name."""
    in_spec = {key_of_pool(pool.name) for pool in context.fleet.pools}
    stored = read_progress(context.observed).items()
    return {key: entry for key, entry in stored if not (entry.is_copy and key in in_spec)}


def _for_adopted(
    context: PlanningContext, pool: Pool, progress: Progress, known: Mapping[str, Progress]
) -> Progress:
    """Start a rollout without an edit for adopted VMs that differ. After one that they took part in, they follow like other VMs."""
    if not progress.baseline or progress.state not in {State.IDLE, State.DONE}:
        return progress
    took_part = progress.state is State.DONE and known.get(progress.key, progress).baseline
    is_proven = took_part and members.updated(context, pool, progress)
    if is_proven or not any(vm.adopted for vm in members.outdated(context, pool, progress)):
        return progress
    started = _started(context, pool, progress, next_edit(known))
    if tag_values.may_be_lost(context.observed):
        started = replace(started, pause=Pause.ASKED, is_pause_assumed=True)
    return replace(started, is_new=True, image=progress.image)


def _after_edit(context: PlanningContext, pool: Pool, known: Mapping[str, Progress]) -> Progress:
    key, version = key_of_pool(pool.name), versions.version_of(pool)
    before = former_pools.inherited(context, pool, known) or known.get(key)
    if before is None:
        idle = Progress(key, versions.digest_of(version), State.IDLE)
        # If no pool is on record, one without VMs may have had the edit of the others.
        has_vms = any(context.pool_of(vm) is pool for vm in context.observed.managed)
        witnesses = [pool] if known or has_vms else context.fleet.pools
        if any(_predates_template(context, witness) for witness in witnesses):
            # It counts as an edit, so that new VMs wait for earlier waves.
            idle = replace(idle, is_new=True, edit=next_edit(known))
        elif context.observed.scale_set:
            # The record of a failing rollout may be lost, or a new pool may replace another, so later waves wait until a VM serves.
            idle = replace(idle, is_new=not members.has_served(context, pool, pool))
        idle = adopted.with_baseline(context, pool, idle)
        return idle if known else _with_proven(context, pool, idle)
    before = former_pools.with_joined(context, pool, before, known)
    before = adopted.with_baseline(context, pool, before)
    if versions.has_digest(version, before.target):
        # An idle pool replaces nothing, so a merge that brings VMs of other sizes, or outdated new ones, counts as its edit.
        is_merged = before.state is State.IDLE and former_pools.is_merged(
            context, pool, before, known
        )
        return _started(context, pool, before, next_edit(known)) if is_merged else before
    started = _started(context, pool, before, next_edit(known))
    passed = len(context.fleet.update.steps) + 1
    if versions.has_digest(version, started.good) and not started.oldest:
        # The edit was undone. The VMs that it changed get the template back without steps.
        first = min((started.first, *_created_by(context, pool, before)))
        undone = replace(started, target=started.good, image=started.good_image, first=first)
        return replace(undone, step=passed, is_new=False)
    is_settled = before.state in {State.IDLE, State.DONE} or not started.is_new
    own = (vm for vm in members.active(context, pool) if vm.owned and not vm.adopted)
    has_proof = any(not started.is_new or members.is_healthy(context, member) for member in own)
    if is_settled and has_proof and not members.outdated(context, pool, started):
        done = skipped_sizes.as_done(context, pool, replace(started, step=passed))
        # If no size has left the spec, an unlisted one of a deallocated VM is a person's choice.
        earlier = members.good_version(context, started) if started.good == before.target else None
        keeps_sizes = earlier is not None and set(earlier.sizes) <= set(pool.sizes)
        return replace(done, skipped=started.skipped) if keeps_sizes else done
    return started


def _predates_template(context: PlanningContext, pool: Pool) -> bool:
    """Whether a pool has VMs from before an edit that no rollout has seen, because ``update`` or the tags were missing."""
    own = (vm for vm in context.observed.managed if context.pool_of(vm) is pool)
    return any(members.is_outdated(pool, vm) for vm in own)


def _created_by(context: PlanningContext, pool: Pool, undone: Progress) -> list[int]:
    """Return serial numbers from which on VMs were created by a rollout. A rollback no longer records where that began."""
    if undone.state is State.ROLLING:
        return [undone.first]
    version = versions.find_version(context.observed.versions, undone.target)
    if version is None or undone.state is not State.ROLLED_BACK:
        return []
    found = (one for one in members.active(context, pool) if members.is_updated(version, one))
    return [serial for one in found if (serial := serial_of(one.name))]


def _with_proven(context: PlanningContext, pool: Pool, idle: Progress) -> Progress:
    """If the record was lost after a rollback, the VMs still show which template is proven."""
    serving = _serving_by_version(context, pool, idle)
    most = max(serving, key=serving.__getitem__, default="")
    return replace(idle, good=most) if serving[most] and not serving[idle.target] else idle


def next_edit(known: Mapping[str, Progress]) -> int:
    """Return the number of the next edit."""
    return 1 + max((one.edit for one in known.values()), default=0)


def _started(context: PlanningContext, pool: Pool, before: Progress, edit: int) -> Progress:
    """Return a rollout in its first step."""
    good, good_image = last_proven(context, pool, before)
    proven, previous = (
        versions.find_version(context.observed.versions, one) for one in (good, before.target)
    )
    following, present = context.open_serials.serials.next, members.active(context, pool)
    # An edit of the sizes alone neither proves the template nor ends its trial.
    same_template = previous is not None and created_from(
        pool.template, previous.template.fingerprint
    )
    continues = same_template and before.state is State.ROLLING and not before.is_followed
    was_good_untried = returns_to_untried(context, pool, before, good)
    is_proven = (
        created_from(pool.template, proven.template.fingerprint)
        if proven and not was_good_untried
        else any(
            members.is_updated(pool, member) and not _is_on_trial(member, before, good)
            for member in present
            if members.is_healthy(context, member)
        )
    )
    is_restarting = (
        before.state is not State.ROLLED_BACK
        and not before.is_followed
        and any(_awaits_restart(one, before) for one in members.with_untagged(context, pool))
    )
    return Progress(
        key=key_of_pool(pool.name),
        target=versions.digest_of(versions.version_of(pool)),
        state=State.ROLLING,
        pause=Pause.ASKED if before.pause is Pause.ASKED else None,
        is_pause_assumed=before.is_pause_assumed,
        good=good,
        is_good_admitted=wave_turn.was_admitted(context, before, good),
        was_good_untried=was_good_untried,
        first=before.first if continues else following,
        oldest=before.oldest if is_restarting else 0,
        image=before.image
        if previous
        and in_place.needs_no_new_vm(previous.template, pool.template)
        and before.state is not State.ROLLED_BACK
        else "",
        good_image=good_image,
        is_new=not is_proven,
        before=older_below(context, pool, before),
        edit=edit,
        baseline=before.baseline,
        skipped=before.skipped,
    )


def _awaits_restart(member: Member, progress: Progress) -> bool:
    if member.adopted:
        return bool(progress.baseline) and progress.state is State.ROLLING
    return (serial_of(member.name) or 0) < progress.oldest


def _is_on_trial(member: Member, before: Progress, good: str) -> bool:
    """Whether a VM was created by a rollout that has proven no template since."""
    is_unproven = before.state is State.ROLLING and good == before.good
    return is_unproven and 0 < before.before <= (serial_of(member.name) or 0)


def returns_to_untried(context: PlanningContext, pool: Pool, before: Progress, good: str) -> bool:
    """Whether no VM has served with ``good``, to which the rollout after ``before`` returns."""
    if before.is_untried and good == before.target:
        version = versions.find_version(context.observed.versions, good)
        return not (version and members.has_served(context, pool, version))
    is_same = before.state is not State.DONE and good == before.good
    return is_same and members.is_good_still_untried(context, pool, before)


def older_below(context: PlanningContext, pool: Pool, progress: Progress) -> int:
    """Return the serial number below which VMs can have a template or size that no rollout has given them."""
    own = (member for member in members.active(context, pool) if not member.adopted)
    # The rollout of an edit is for all VMs, also for those that it had to skip.
    was_for_all = progress.state is State.DONE and progress.good != progress.target
    is_untried = progress.is_untried or members.is_good_a_stand_in(context, pool, progress)
    if was_for_all or not (is_untried or any(member.template is None for member in own)):
        return 0
    return context.open_serials.serials.next if progress.state is State.IDLE else progress.before


def last_proven(context: PlanningContext, pool: Pool, progress: Progress) -> tuple[str, str]:
    """Return the digest of the template and sizes to return to if the next rollout fails, and the version of its image."""
    target, good = (progress.target, progress.image), (progress.good, progress.good_image)
    if progress.baseline and _lacks_own_proof(context, pool, progress):
        # An imported template only describes VMs. None was created from it, and it may lack what a new one needs.
        return "", ""
    if progress.state is State.DONE:
        return target
    serving = _serving_by_version(context, pool, progress)
    if progress.state is State.IDLE:
        # After the tags were lost, the spec may have a template that was never proven.
        most = max(serving, key=lambda one: (serving[one], one == progress.target), default="")
        other = good if most == progress.good else (most, "")
        return other if serving[most] > serving[progress.target] else target
    has_passed = progress.step >= len(context.fleet.update.steps) and not progress.has_failed
    is_proven = has_passed and serving[progress.target] > serving[progress.good]
    return target if is_proven else good


def _lacks_own_proof(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether all VMs of a pool are adopted, apart from those that have yet to serve with an untried template."""
    own = (vm for vm in members.with_untagged(context, pool) if not vm.adopted)
    is_unproven = progress.is_untried and not any(members.is_healthy(context, vm) for vm in own)
    return is_unproven or members.are_all_adopted(context, pool)


def _serving_by_version(context: PlanningContext, pool: Pool, progress: Progress) -> Counter[str]:
    """Count the serving VMs by the digest of each known template and sizes."""
    serving = [
        one for one in members.active(context, pool) if context.health[one.name] is Answer.YES
    ]
    found: Counter[str] = Counter()
    tagged = filter(None, [versions.find_in_tags(serving, pool.sizes, progress.good)])
    for version in (*tagged, *context.observed.versions):
        recorded = (
            one for one in (progress.target, progress.good) if versions.has_digest(version, one)
        )
        digest = next(recorded, versions.digest_of(version))
        found[digest] = sum(members.is_updated(version, one) for one in serving)
    return found
