"""How far the rollouts of a fleet are, and what they wait for. Notes, conditions, commands and the status page use these words."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.disruption.causes import all_candidates
from controller.core.disruption.pace import MAX_NOT_SERVING
from controller.core.model.availability import Answer, Phase, classify
from controller.core.model.disruptions import PoolRollout, Stage
from controller.core.model.events import EventReason
from controller.core.model.phrases import counted, some, time_of_day
from controller.core.model.reasons import OUTAGES, Blocked, Prevented, Reason
from controller.core.model.steps import Create
from controller.core.model.suggestions import suggest
from controller.core.protection import suspension
from controller.core.rollout import (
    adopted,
    advance,
    failures,
    followed_images,
    members,
    pause_record,
    sources,
    steps,
    versions,
)
from controller.core.rollout.expected_end import expected_end
from controller.core.rollout.image_history import order
from controller.core.rollout.obstacles import not_serving, pause_of
from controller.core.rollout.outage import LONGEST_OUTAGE_OF_ONE
from controller.core.rollout.progress import Pause, State, word
from controller.core.scaling.kept_workers import is_switched_off
from controller.spec.values import Action, Process

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.disruptions import Disruption
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool, PoolVersion
    from providers.base import Json

WAITING = "Waiting"
"""The state of a rollout that waits for other fleets, or until its deallocated VMs run."""
_DEALLOCATED = "it continues when its deallocated VMs run again"
_ALL_OFF = "it continues when one of its new VMs serves again"
NOT_STORED = "is not stored here"
TAGS_LOST = (
    "the scale set has lost the tags of Evenkeel, which writes them again; "
    "rollouts and requests that were not complete are forgotten"
)

_ORDINARY = frozenset({Prevented.BUDGET, Prevented.ROLLOUT_STEP})
"""What the later VMs of every rollout wait for."""

_SHORT = {"storageProfile.imageReference": "image", "storageProfile.osDisk": "osDisk"}
"""Parts of a template whose values are shown, and their names in the spec."""


def find_rollouts(context: PlanningContext, draft: PlanDraft) -> tuple[PoolRollout, ...]:
    """Return the rollout of each pool. A fleet that is deleted or released has none."""
    progress = {} if context.fleet.absent else advance.advance(context)
    pools = (pool for pool in context.fleet.pools if pool.name in progress)
    return tuple(_rollout(context, pool, progress[pool.name], draft) for pool in pools)


def describe(one: PoolRollout) -> str:
    """Say how far a rollout is and what it waits for; empty if it is complete, or no rollout was requested."""
    if one.idle or not (one.outdated or one.proving or one.is_rolled_back):
        return ""
    where = f" of pool {one.pool}" if one.pool else ""
    # During a surge there can be more.
    done = min(one.updated, one.desired)
    share = f"{done} of {counted(one.desired, 'VM')}"
    waits = f"it is {one.pause}" if one.pause else one.waits
    if one.is_rolled_back:
        why = "new VMs failed" if one.cause else "a person undid it"
        verb = "has" if done == 1 else "have"
        words = f"rollout{where} rolled back, because {why}: {share} {verb} the earlier template"
        waits = waits if one.outdated or one.until else after_rollback(one)
        return f"{words}; {waits}" if waits else words
    verb = "is" if 1 in {done, one.desired} else "are"
    words = f"rollout{where}: {share} {verb} up to date"
    if one.state not in {word(State.DONE), WAITING}:
        words += f", step {one.step} of {one.steps}"
    if one.failed:
        words += f", {one.failed} failed"
    return f"{words}; {waits}" if waits else words


def describe_end(rollouts: Sequence[PoolRollout], now: datetime | None) -> str:
    """Say when the last of these rollouts will probably end; empty unless that is known for each that is running."""
    ends = [one.expected_end for one in rollouts if not one.idle and (one.outdated or one.proving)]
    last = max(filter(None, ends)) if ends and all(ends) else None
    return f"expected to end at {time_of_day(last, now)}" if last else ""


def way_out(one: PoolRollout) -> str:
    """Say what ends a rollback, apart from a restart. A followed image changes without an edit of the template."""
    if one.changes and one.source == one.target:
        return "add the version to update.image.skip, wait for the next one"
    return "edit the template"


def after_rollback(one: PoolRollout) -> str:
    """Say what a person can do when a rollback is complete."""
    return f"{way_out(one)}, or try again with {suggest('rollout restart', one.fleet)}"


def describe_all(plan: Plan) -> str:
    """Describe the rollouts of all pools that are not complete."""
    return "; ".join(filter(None, map(describe, plan.rollouts)))


def notes(context: PlanningContext, rollouts: Sequence[PoolRollout]) -> Iterator[str]:
    """Describe the rollouts that are not complete, and images and templates that they lack."""
    for one in rollouts:
        if one.outdated and one.idle:
            where = f" of pool {one.pool}" if one.pool else ""
            verb = "is" if one.outdated == 1 else "are"
            why = "for which no rollout is recorded"
            if has_lost_tags(context.observed):
                why = "and the scale set has lost the tags that recorded its rollout"
            yield (
                f"{counted(one.outdated, 'VM')}{where} {verb} older than the last edit, {why}; "
                f"to replace {'it' if one.outdated == 1 else 'them'}: {suggest('rollout restart', one.fleet)}"
            )
        elif words := describe(one):
            yield words
        elif one.state == WAITING:
            yield f"rollout{f' of pool {one.pool}' * bool(one.pool)}: {one.waits}"
    for pool, progress in advance.running(context):
        yield from _without_rollback(context, pool, progress)
    yield from _missing_versions(context)
    yield from image_notes(context)
    if context.memory.store_error and rollouts and not context.observed.versions_error:
        yield f"templates cannot be stored, so a new process could not roll back: {context.memory.store_error}"


def image_notes(context: PlanningContext) -> Iterator[str]:
    """Say which version of a followed image is next and when, which VMs are behind, and that the versions could not be read."""
    if context.fleet.update.image is None or context.fleet.absent:
        return
    for pool in followed_images.unread_pools(context):
        where = f" of pool {pool.name}" if pool.name else ""
        yield f"the versions of the image{where} could not be read, so no new one is rolled out"
    for pool, version in followed_images.paused_versions(context, advance.advance(context)):
        where = f" of pool {pool.name}" if pool.name else ""
        yield f"version {version} of the image{where} waits for {suggest('rollout resume', context.fleet.title)}"
    for pool, version, due in followed_images.next_versions(context, advance.advance(context)):
        where, end = f" of pool {pool.name}" if pool.name else "", time_of_day(due, context.now)
        yield f"version {version} of the image{where} is younger than update.image.minAgeDays until {end}"
    yield from _earlier_versions(context)


def _earlier_versions(context: PlanningContext) -> Iterator[str]:
    """Name the VMs that lack the version of their pool while no rollout is recorded, such as kept ones after the tags were lost."""
    for pool in context.fleet.pools:
        progress = advance.advance(context).get(pool.name)
        if not (progress and progress.state is State.IDLE and progress.image):
            continue
        names = [
            vm.name
            for vm in members.updated(context, pool, progress)
            if order(vm.instance.image_version or progress.image) < order(progress.image)
        ]
        if names:
            verb, them = ("has", "it") if len(names) == 1 else ("have", "them")
            yield (
                f"{some(names)} {verb} an earlier version of the image than {progress.image}, and no rollout is recorded; "
                f"to replace {them}: {suggest('rollout restart', context.fleet.title)}"
            )


def has_lost_tags(observed: Observed) -> bool:
    """Whether the scale set lacks the tags of Evenkeel, although it has VMs that Evenkeel created."""
    is_bare = observed.scale_set is not None and observed.serials is None
    return is_bare and any(not one.adopted for one in observed.owned)


def _without_rollback(context: PlanningContext, pool: Pool, progress: Progress) -> Iterator[str]:
    if (
        progress.state is not State.ROLLING
        or progress.has_failed
        or progress.good in {"", progress.target}
    ):
        return
    obstacle, where = (
        failures.rollback_obstacle(context, progress),
        f" of pool {pool.name}" if pool.name else "",
    )
    if (
        obstacle
        and not sources.has_earlier(context, pool)
        and members.outdated(context, pool, progress)
        and not context.observed.versions_error
    ):
        why = (
            NOT_STORED
            if obstacle is Pause.TEMPLATE_UNKNOWN
            else "has an image that no longer exists"
        )
        result = (
            "no VM is created until the rollout may begin"
            if progress.waits
            else "all new VMs get the new one, and a failure pauses the rollout"
        )
        yield f"the earlier template{where} {why}: {result}"


def _missing_versions(context: PlanningContext) -> Iterator[str]:
    for pool in context.fleet.pools if context.observed.missing_images else ():
        progress = advance.advance(context).get(pool.name)
        if (
            progress
            and progress.image
            and not sources.existing_version(context, pool.template, progress.image)
        ):
            yield f"version {progress.image} of the image no longer exists, so new VMs get the latest one, which was not tried"


def _rollout(
    context: PlanningContext, pool: Pool, progress: Progress, draft: PlanDraft
) -> PoolRollout:
    found = _numbers(context, pool, progress)
    if found.state == "Done" and progress.state is State.ROLLING and is_switched_off(context, pool):
        first = progress.waits or Blocked(Prevented.SWITCHED_OFF, _DEALLOCATED)
        return replace(found, state=WAITING, waits=first.detail, until=first.until)
    goes_on = not advance.is_stopped(context)
    if goes_on and followed_images.has_next_version(context, pool, progress):
        return replace(found, waits="a later version of the image is next", until=context.now)
    if found.idle and progress.waits:
        found = replace(found, waits=progress.waits.detail, until=progress.waits.until)
    if found.idle or not (found.outdated or found.proving):
        return replace(found, held=found.is_rolled_back)
    if stop := _stop(context, progress):
        stopped = replace(found, waits=stop[0], until=stop[1])
        return _held_or_stuck(stopped, context, pool, progress, draft)
    if waits := progress.waits:
        found = replace(found, starts_by_itself=waits.passes or waits.until is not None)
        is_stuck = waits.stalls and not _is_ended_by_scale_in(context, pool, progress)
        return replace(found, waits=waits.detail, until=waits.until, stuck=is_stuck)
    return _in_steps(found, context, pool, progress, draft)


def _held_or_stuck(
    found: PoolRollout, context: PlanningContext, pool: Pool, progress: Progress, draft: PlanDraft
) -> PoolRollout:
    """Add whether a paused or suspended rollout needs a person. A rollback does not if it has begun with its last VMs."""
    is_failure = progress.pause not in {None, Pause.ASKED}
    if found.is_rolled_back and not not_serving(context, pool, progress):
        trusted = _expected_to_serve(context, after_failure=is_failure)
        begun = {work.instance for work in draft.disruptions if _ends_in_pause(work, trusted)}
        is_ending = all(vm.name in begun for vm in members.outdated(context, pool, progress))
        if is_ending and not _running(found, context, pool, progress, draft).stuck:
            return found
    is_stuck = is_failure and not _is_ended_by_scale_in(context, pool, progress)
    return replace(found, held=not is_stuck, stuck=is_stuck)


def _expected_to_serve(context: PlanningContext, *, after_failure: bool) -> set[str]:
    """Return the VMs that can be expected to take the places of others. After a failure, these must serve already."""
    # No replacement ends while creations or deletions are suspended.
    needed = (Process.CREATE, Process.DELETE)
    if any(suspension.active(context.fleet, process, context.now) for process in needed):
        return set()
    return {
        name for name, health in context.health.items() if health is Answer.YES or not after_failure
    }


def _ends_in_pause(work: Disruption, trusted: Collection[str]) -> bool:
    """Whether the change or removal of a VM has begun and goes on. Until its drain, that takes a ``trusted`` successor."""
    if work.waits and work.waits.reason in {Prevented.PAUSED, Prevented.SUSPENDED}:
        return False
    is_under_way = work.stage in {Stage.DRAINING, Stage.IN_PROGRESS}
    # A VM that returns to service keeps its mark, and is drained again.
    is_marked = work.stage in {Stage.MARKED, Stage.RESTORING}
    has_begun = is_under_way or (is_marked and work.successor in trusted)
    return has_begun and (work.action is Action.REPLACE or work.reason is Reason.DRIFTED)


def _is_ended_by_scale_in(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a scale-in takes the VMs that a rollout could not change, and leaves none that has to prove the template."""
    if not pool.wanted.desired:
        return True
    outdated = {vm.name for vm in members.outdated(context, pool, progress)}
    records = context.disruption_records.items()
    leaving = {name for name, record in records if record.reason is Reason.SCALE_IN}
    staying = (vm for vm in members.active(context, pool) if vm.name not in leaving)
    return bool(outdated) and outdated <= leaving and all(vm.adopted for vm in staying)


def _in_steps(
    found: PoolRollout, context: PlanningContext, pool: Pool, progress: Progress, draft: PlanDraft
) -> PoolRollout:
    """Add what a rollout waits for that has begun and is not stopped."""
    skipped = steps.skipped(context, pool, progress)
    is_baking = found.proving or (
        steps.present_step(context.fleet, progress) and not steps.is_held(context, pool, progress)
    )
    if found.outdated == len(skipped) and not is_baking:
        name, first = next(iter(skipped.items()))
        until = min((one.until for one in skipped.values() if one.until), default=None)
        waits = f"{name}: {first.detail}"
        return replace(found, waits=waits, until=until, held=True, held_by=frozenset(skipped))
    found = _running(found, context, pool, progress, draft)
    is_open_ended = found.stuck or found.held or skipped
    end = None if is_open_ended else expected_end(context, pool, progress, draft)
    return replace(found, expected_end=end)


def _numbers(context: PlanningContext, pool: Pool, progress: Progress) -> PoolRollout:
    outdated, count = (
        len(members.outdated(context, pool, progress)),
        len(context.fleet.update.steps) + 1,
    )
    is_rollback = progress.state is State.ROLLED_BACK
    is_empty = not outdated and members.has_no_place(context, pool, progress)
    state = State.DONE if is_empty and progress.state is State.ROLLING else progress.state
    shown = WAITING if progress.waits and not is_empty else word(state)
    scale_set = context.observed.scale_set
    cause = "Failed" if is_rollback and not progress.is_undone else ""
    if progress.is_pause_assumed:
        cause = EventReason.TAGS_LOST.value
    return PoolRollout(
        fleet=context.fleet.title,
        pool=pool.name,
        state="Paused" if progress.pause and not is_rollback else shown,
        step=min(progress.step + 1, count),
        steps=count,
        updated=len(
            adopted.judge(context.fleet, pool, progress, members.active(context, pool)).current
        )
        + sum(
            classify(one.instance, context.now) is not Phase.CREATING
            for one in members.updated(context, pool, progress)
        ),
        outdated=outdated,
        desired=pool.count,
        idle=state is State.IDLE,
        proving=state is State.ROLLING and not outdated,
        failed=progress.failed,
        cause=word(progress.pause)
        if progress.pause and progress.pause is not Pause.ASKED
        else cause,
        source=progress.good,
        target=progress.target,
        changes=_changes(context, pool, progress),
        image_version=progress.good_image if is_rollback else progress.image,
        pause=pause_record.describe(scale_set.tags, progress.key) if scale_set else "",
        returns_to_spec=_returns_to_spec(context, pool, progress),
        is_full_of_adopted=members.is_full_of_adopted(context, pool, pool.count),
    )


def _returns_to_spec(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    if not followed_images.is_withdrawn(context, progress):
        return False
    return all(obstacle.until for obstacle in steps.skipped(context, pool, progress).values())


def _changes(context: PlanningContext, pool: Pool, progress: Progress) -> tuple[str, ...]:
    if progress.is_followed:
        return (f"image.version {progress.good_image} -> {progress.image}",)
    good = members.good_version(context, progress)
    return describe_changes(good, versions.version_of(pool)) if good else ()


def _stop(context: PlanningContext, progress: Progress) -> tuple[str, datetime | None] | None:
    """Return how a rollout was paused or suspended, and until when; None if it was not."""
    if paused := pause_of(progress):
        return paused.detail, None
    if context.fleet.suspended:
        return "the fleet is suspended", None
    # Each of these suspensions stops it, so it goes on when the last one ends.
    found = (
        suspension.active(context.fleet, process, context.now)
        for process in (Process.DRIFT, Process.CREATE, Process.DELETE)
    )
    last = max(filter(None, found), key=lambda one: one.until, default=None)
    return (suspension.describe(last), last.until) if last else None


def _running(
    found: PoolRollout, context: PlanningContext, pool: Pool, progress: Progress, draft: PlanDraft
) -> PoolRollout:
    """Add what a rollout waits for, and whether it is stuck."""
    own = [
        one
        for one in draft.disruptions
        if one.pool == pool.name and one.reason in {Reason.DRIFTED, Reason.FAILED}
    ]
    is_creating = any(isinstance(one, Create) and one.pool == pool.name for one in draft.steps)
    if is_creating or any(one.waits is None for one in own):
        return found
    if broken := not_serving(context, pool, progress):
        # Without a time, the failure is not counted, or the VM is not replaced.
        until = broken.until or _repaired_at(draft, members.updated(context, pool, progress))
        is_late = until is None or until <= context.now
        return replace(found, waits=broken.detail, until=None if is_late else until, stuck=is_late)
    has_stuck_drain = any(one.waits and one.waits.reason is Prevented.DRAIN_STUCK for one in own)
    if not has_stuck_drain and (on_trial := _on_trial(found, context, pool, progress)):
        return on_trial
    found = _waiting(found, own, draft)
    if not own and (hidden := _obstacle_behind_rest(context, pool, draft)):
        found = replace(found, waits=hidden.detail, until=None, stuck=True)
    elif not found.waits and (older := _older_vms_down(context, pool, progress, draft)):
        found = replace(found, waits=older.detail, stuck=older.stalls)
    return found


def _on_trial(
    found: PoolRollout, context: PlanningContext, pool: Pool, progress: Progress
) -> PoolRollout | None:
    """Add that new VMs have yet to start, bake or pass the gate; None if they have done so."""
    if starting := _starting(context, pool, progress):
        return replace(found, waits=starting.detail, until=starting.until, stuck=starting.stalls)
    if _is_left_without_trial(context, pool, progress):
        return replace(found, waits=_ALL_OFF, held=True)
    if baking := _baking(context, pool, progress):
        return replace(found, waits=baking[0], until=baking[1])
    return None


def _older_vms_down(
    context: PlanningContext, pool: Pool, progress: Progress, draft: PlanDraft
) -> Blocked | None:
    """Return that a step waits for VMs that cannot fail the template. Work on them, or their silence, is reported by itself."""
    down = steps.awaited_older(context, pool, progress)
    if not down:
        return None
    verb = "does" if len(down) == 1 else "do"
    words = f"{some([vm.name for vm in down])} {verb} not serve, which may be an outage"
    in_hand = {work.instance for work in draft.disruptions}
    is_reported = any(
        vm.name in in_hand or context.availability[vm.name].is_unconfirmed for vm in down
    )
    # The scale set has only the oldest times, so to a command all others look recent.
    began = sorted(map(context.since, down))[:MAX_NOT_SERVING][-1]
    stalls = not is_reported and context.now >= began + LONGEST_OUTAGE_OF_ONE
    return Blocked(Prevented.NOT_SERVING, words, stalls=stalls)


def _obstacle_behind_rest(context: PlanningContext, pool: Pool, draft: PlanDraft) -> Blocked | None:
    """Return why the rollout may not take a VM that other work, such as a repair, has given up.

    A plan shows one piece of work for each VM, so the failed repair hides this obstacle.
    """
    resting = {
        work.instance
        for work in draft.disruptions
        if work.pool == pool.name and work.stage is Stage.RESTING and work.needs_person
    }
    obstacles = (
        candidate.obstacle
        for candidate in all_candidates(context)
        if candidate.member.name in resting
        if candidate.reason is Reason.DRIFTED and candidate.needs_person
    )
    return next(obstacles, None)


def _is_left_without_trial(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether people have switched off all VMs with the new template, and no other VM will get it."""
    new = len(members.updated(context, pool, progress))
    if not new or new > steps.count_off(context, pool, progress):
        return False
    old = len(members.outdated(context, pool, progress))
    is_full = len(members.active(context, pool)) >= pool.count
    return is_full and old == len(steps.skipped(context, pool, progress))


def _starting(context: PlanningContext, pool: Pool, progress: Progress) -> Blocked | None:
    for one in members.active(context, pool):
        if classify(one.instance, context.now) is Phase.CREATING:
            return Blocked(Prevented.IN_PROGRESS, f"{one.name} is being created")
    for one in members.updated(context, pool, progress):
        if context.health[one.name] is Answer.UNKNOWN and members.is_new(one, progress):
            found = context.availability[one.name]
            # Otherwise it never counts as failed.
            has_deadline = found.since or found.is_starting
            until = (
                failures.failing(context, pool, progress).get(one.name) if has_deadline else None
            )
            which = "earlier" if progress.state is State.ROLLED_BACK else "new"
            words = f"{one.name} has the {which} template, and it is unknown whether it serves"
            # A source that says nothing about any VM is reported as the reason itself.
            stalls = until is None and found.is_overdue(context.now) and not found.is_unheard
            return Blocked(Prevented.NOT_SERVING, words, until=until, stalls=stalls)
    return None


def _baking(
    context: PlanningContext, pool: Pool, progress: Progress
) -> tuple[str, datetime | None] | None:
    end = steps.baked_at(context.fleet, progress)
    if end is not None and end > context.now:
        return f"the new VMs must serve until {time_of_day(end, context.now)}", end
    gate = steps.gate_call(context, pool, progress)
    if gate is None:
        return None
    return (
        f"the gate: {hook_answers.describe(gate, hook_answers.last_answer(context.memory, gate))}",
        None,
    )


def _waiting(found: PoolRollout, own: Sequence[Disruption], draft: PlanDraft) -> PoolRollout:
    """Add what the VM waits for that has come furthest. If that is a new VM, say why it cannot be created."""
    waiting = [(one, one.waits) for one in own if one.waits and not one.waits.instance]
    waiting.sort(
        key=lambda pair: (
            pair[1].reason is not Prevented.DRAIN_STUCK,
            pair[0].stage is Stage.PENDING,
            pair[1].reason in _ORDINARY,
            pair[0].stage is Stage.MARKED,
            # An outage lasts until the broken VMs are replaced, so what these wait for is the cause.
            pair[1].reason in OUTAGES,
        )
    )
    uncreated = next(
        (one for one in draft.blocked if one.stops_creation and not one.optional), None
    )
    if uncreated and (not waiting or waiting[0][1].reason in {Prevented.AVAILABILITY, *_ORDINARY}):
        return replace(found, waits=uncreated.detail, until=uncreated.until)
    if not waiting:
        other = next((one.waits for one in own if one.waits), None)
        is_stuck = any(one.needs_person for one in own)
        if other is None:
            return found
        return replace(found, waits=other.detail, until=other.until, stuck=is_stuck)
    first, waits = waiting[0]
    # The broken VMs may be those of another pool.
    is_paced = any(
        one.waits and one.waits.reason is Prevented.PER_HOUR for one in draft.disruptions
    )
    outage_lasts = waits.reason in OUTAGES and not is_paced
    is_stuck = first.needs_person or outage_lasts
    subject = "" if first.stage is Stage.PENDING else f"{first.instance}: "
    return replace(found, waits=subject + waits.detail, until=waits.until, stuck=is_stuck)


def _repaired_at(draft: PlanDraft, vms: Sequence[Member]) -> datetime | None:
    """Return when repair replaces the first of these VMs that it only finds too young; None if there is none."""
    names = {vm.name for vm in vms}
    waits = (one.waits for one in draft.disruptions if one.instance in names and one.waits)
    ends = (one.until for one in waits if one.reason is Prevented.COOLDOWN)
    return min(filter(None, ends), default=None)


def without_stuck(context: PlanningContext, plan: Plan) -> Plan:
    """Return a plan whose work goes on. Only a pause or another fleet keeps one of its rollouts stuck."""
    progress = advance.advance(context) if plan.rollouts else {}
    stopped = {name for name, one in progress.items() if one.pause or one.waits}
    rollouts = (replace(one, stuck=one.stuck and one.pool in stopped) for one in plan.rollouts)
    return replace(plan, rollouts=tuple(rollouts))


def describe_changes(before: PoolVersion, after: PoolVersion) -> tuple[str, ...]:
    """Return the differences, such as ``image.version 1.2 -> 1.3`` or ``userData``."""
    old, new = (", ".join(one.name for one in version.sizes) for version in (before, after))
    sizes = [f"sizes {old} -> {new}"] if sorted(old.lower()) != sorted(new.lower()) else []
    return (*_differences("", before.template.document, after.template.document), *sizes)


def _differences(path: str, before: Json, after: Json) -> Iterator[str]:
    if before == after:
        return
    path = _SHORT.get(path, path)
    is_shown = path.partition(".")[0] in _SHORT.values()
    if isinstance(before, Mapping) and isinstance(after, Mapping) and (is_shown or "." not in path):
        for key in sorted({*before, *after}):
            yield from _differences(f"{path}.{key}".lstrip("."), before.get(key), after.get(key))
    elif is_shown and not any(isinstance(one, Mapping | list) for one in (before, after)):
        yield f"{path} {_value(before)} -> {_value(after)}"
    else:
        yield path


def _value(value: Json) -> str:
    """Shorten an ARM id to its last name."""
    return "none" if value is None else str(value).rpartition("/")[2]
