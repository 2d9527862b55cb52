"""VMs that a rollout changes, new VMs that have failed, and VMs that are too old."""

from __future__ import annotations

import hashlib
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.candidate import Candidate, Effect, begun, present_records
from controller.core.disruption.work import has_substitutes
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.tags import REPLACES
from controller.core.rollout import adopted, advance, failures, in_place, members, sources, steps
from controller.core.rollout.obstacles import not_serving, pause_of
from controller.core.rollout.progress import Pause, State
from controller.spec.values import Action, ReplacePolicy

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool

_EXPIRY_SPREAD = 0.2
"""VMs expire up to a fifth earlier, so that those which were created together are not replaced together."""

_NEVER = Blocked(
    Prevented.NEEDS_REPLACEMENT, "only a new VM can get this change, and update.replace is Never"
)


def find_outdated(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs that rollouts change, now or later."""
    for pool, progress in advance.running(context):
        if members.outdated(context, pool, progress):
            yield from _of_pool(context, pool, progress)
    old = {one.name for one in advance.all_outdated(context)}
    for member, record in begun(context, Reason.DRIFTED):
        is_late = record.acted_at and context.now >= record.acted_at + failures.progress_deadline(
            context.fleet
        )
        if (
            member.name not in old
            and record.is_in_progress(member.instance, context.now)
            and not is_late
        ):
            yield Candidate(member, Reason.DRIFTED, "it was updated in place", Action.UPDATE)


def _of_pool(context: PlanningContext, pool: Pool, progress: Progress) -> Iterator[Candidate]:
    old = members.outdated(context, pool, progress)
    skipped = steps.skipped(context, pool, progress)
    is_rollback = progress.state is State.ROLLED_BACK
    why = "its template was rolled back" if is_rollback else "its template or size is outdated"
    restarted = (
        "`rollout restart` asked for it"
        if progress.oldest and not progress.is_followed
        else f"version {progress.image} of its image is rolled out"
    )
    common = _obstacle(context, pool, progress)
    is_never = context.fleet.update.replace is ReplacePolicy.NEVER
    for member in old:
        action = in_place.action_for(context, pool, progress, member)
        if action is Action.UPDATE and not is_never and in_place.is_being_replaced(context, member):
            action = Action.REPLACE
        is_scheduled = not is_rollback and not is_long_unhealthy(context, member)
        is_for_all = progress.oldest or (context.fleet.update.image and progress.image)
        is_restarted = is_for_all and not is_rollback and not members.is_outdated(pool, member)
        its_why = restarted if is_restarted else why
        if member.adopted:
            its_why = adopted.why_outdated(context, pool, progress, member) or restarted
        found = Candidate(member, Reason.DRIFTED, its_why, action, is_scheduled=is_scheduled)
        if is_never and action is Action.REPLACE:
            is_unknown = in_place.lacks_template(context, pool, progress, member)
            never = _without_template(context, member) if is_unknown else _NEVER
            found = found.hindered(never, Effect.FORBIDS, needs_person=never.until is None)
        # Only the end of its change shows whether the template has broken a VM.
        is_awaited = common and common[0].reason is Prevented.NOT_SERVING
        if common and not (is_awaited and members.is_half_changed(member)):
            found = found.hindered(common[0], common[1], needs_person=common[2])
        elif skipped.get(member.name) is steps.AFTER_THE_OTHERS:
            found = found.hindered(steps.AFTER_THE_OTHERS, Effect.HALTS)
        yield found


def _without_template(context: PlanningContext, member: Member) -> Blocked:
    """Return why a VM that may not be replaced is not changed in place either. Another process may have the template."""
    record = context.disruption_records.get(member.name)
    is_marked = record is not None and record.action is Action.UPDATE
    since = (record and record.acted_at) or dict(context.memory.marked_at).get(member.name)
    if is_marked and since:
        end = since + failures.progress_deadline(context.fleet)
        if context.now < end:
            return Blocked(Prevented.IN_PROGRESS, "it is being changed in place", until=end)
    # With the reason TemplateUnknown, a forbidden replacement would keep its record, and come before a repair.
    unknown = sources.unknown_template(context).detail
    return replace(_NEVER, detail=f"update.replace is Never, and {unknown}")


def _obstacle(
    context: PlanningContext, pool: Pool, progress: Progress
) -> tuple[Blocked, Effect, bool] | None:
    """Return what keeps all outdated VMs of a pool, its effect, and whether a person must act."""
    if progress.waits and not progress.pause:
        return progress.waits, Effect.HALTS, False
    if paused := pause_of(progress):
        effect = Effect.FORBIDS if progress.pause is Pause.NEEDS_REPLACEMENT else Effect.DELAYS
        return paused, effect, progress.pause is not Pause.ASKED
    is_rollback = progress.state is State.ROLLED_BACK
    if context.observed.versions_error or members.wanted_version(context, pool, progress) is None:
        unread_for = context.now - (context.memory.store_unread_since or context.now)
        is_overdue = unread_for >= failures.progress_deadline(context.fleet)
        return sources.unknown_template(context), Effect.HALTS, is_rollback or is_overdue
    if is_rollback and failures.rollback_obstacle(context, progress):
        words = "the image of the earlier template no longer exists; edit the template"
        return Blocked(Prevented.TEMPLATE_UNKNOWN, words), Effect.HALTS, True
    broken = not_serving(context, pool, progress)
    return (broken, Effect.DELAYS, False) if broken else None


def is_long_unhealthy(context: PlanningContext, member: Member) -> bool:
    """Whether a VM has been unhealthy for the grace period."""
    if context.health[member.name] is not Answer.NO:
        return False
    return context.now >= context.since(member) + failures.grace_period(context.fleet)


def find_failed(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the new VMs of rollouts that have failed. While a rollout is paused, they are kept for a person to look at."""
    for pool, progress in advance.running(context):
        due = {} if progress.pause else failures.failing(context, pool, progress)
        for member in members.updated(context, pool, progress) if due else ():
            has_failed = member.name in due and due[member.name] <= context.now
            if has_failed and failures.is_replaceable(context, progress, member):
                yield Candidate(member, Reason.FAILED, "it is new and has not served in time")


def find_expired(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs that are older than ``update.expireAfterDays`` allows."""
    days = context.fleet.update.expire_after_days
    for member in context.by_phase.active if days else ():
        end = expires_at(member, days or 0)
        if end and end <= context.now and not member.is_exempt(context.fleet):
            why = f"it is older than update.expireAfterDays ({days}) allows"
            found = Candidate(member, Reason.EXPIRED, why, is_scheduled=True)
            yield after_rollout(context, found)


def expires_at(member: Member, days: int) -> datetime | None:
    """Return when a VM expires; None if its age is unknown."""
    share = int.from_bytes(hashlib.sha256(member.name.encode()).digest()[:2]) / 2**16
    created = member.instance.created_at
    return created + timedelta(days=days) * (1 - _EXPIRY_SPREAD * share) if created else None


def with_permitted_template(context: PlanningContext, candidate: Candidate) -> Candidate:
    """Forbid a replacement for whose successor no template is permitted. Azure evicts a VM whether or not it has one."""
    member = candidate.member
    if candidate.action is not Action.REPLACE or candidate.is_imminent:
        return candidate
    missing = sources.successor_obstacle(context, member)
    if missing is None:
        return candidate
    has_begun = candidate.has_begun(present_records(context).get(member.name))
    waits_anyway = candidate.effect is not Effect.NONE and not has_begun
    has_successor = any(
        other.instance.tags.get(REPLACES) == member.name for other in context.by_phase.active
    )
    # A process that has the template may be going on with the substitute of other work, which a scale-in here would take away.
    is_halted = has_begun and candidate.effect is Effect.HALTS
    if waits_anyway or has_successor or (is_halted and _has_stand_ins(context, member)):
        return candidate
    return candidate.hindered(missing, Effect.FORBIDS, needs_person=missing.until is None)


def _has_stand_ins(context: PlanningContext, member: Member) -> bool:
    """Whether the pool of a VM has substitutes, and a surplus VM for each one that is being replaced."""
    pool, records = context.pools[member.name], context.records_in_force
    own = (records.get(vm.name) for vm in members.active(context, pool))
    replaced = sum(record.asks_for_successor for record in own if record)
    return has_substitutes(context, pool) and replaced <= context.surplus()[pool.name]


def after_rollout(context: PlanningContext, candidate: Candidate) -> Candidate:
    """Delay a replacement that can wait while the template of its pool is not proven, or its rollouts are paused."""
    progress = advance.advance(context).get(context.pools[candidate.member.name].name)
    if paused := pause_of(progress):
        return candidate.hindered(replace(paused, detail="rollouts are paused"), Effect.DELAYS)
    if progress and steps.present_step(context.fleet, progress):
        return candidate.hindered(
            Blocked(Prevented.ROLLOUT_STEP, "a rollout is running"), Effect.DELAYS
        )
    return candidate
