"""How far the rollouts and other replacements of a fleet are, and what they wait for.

Notes, conditions, commands and the status page use these words.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from controller.core.model.phase import Answer, Phase, classify
from controller.core.model.steps import Blocked, Create, PoolRollout, Prevented
from controller.core.model.tags import REPLACES
from controller.core.protection import suspension
from controller.core.replace import repair, rollout
from controller.core.report.phrases import counted, some, time_of_day
from controller.core.safety import limits
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.model.steps import Plan
    from controller.spec.values import Pool

PROGRESS_DEADLINE = timedelta(minutes=10)
"""How long VMs may take to become ready when there is nothing to change, as in a Deployment of Kubernetes."""

_PROTECTIONS = frozenset({Prevented.LOCKED, Prevented.HELD, Prevented.PROTECTED})
_ON_PURPOSE = _PROTECTIONS | {Prevented.SUSPENDED}


def find_rollouts(context: PlanningContext, draft: PlanDraft) -> tuple[PoolRollout, ...]:
    """Return the rollout of each pool. A fleet that is deleted or released has none."""
    progress = {} if context.fleet.absent else rollout.advance(context)
    return tuple(
        _rollout(context, pool, progress[pool.name], draft)
        for pool in context.fleet.pools
        if pool.name in progress
    )


def find_repairs(context: PlanningContext, draft: PlanDraft) -> dict[str, datetime]:
    """Return the unhealthy VMs that later passes replace, each with the earliest time."""
    if context.fleet.absent or context.fleet.suspended:
        return {}
    deleted = {one.name for one in draft.deleted}
    return {
        name: due
        for name, due in repair.find_due_times(context).items()
        if name not in deleted and context.blockers.may_delete(name)
    }


def find_skipped(context: PlanningContext, draft: PlanDraft) -> Iterator[Blocked]:
    """Yield the VMs that a rollout or repair skips because of a lock, a hold, instance protection or unreadable locks."""
    if context.fleet.absent or context.fleet.suspended:
        return
    names = {*(one.name for one in rollout.all_outdated(context)), *repair.find_due_times(context)}
    paused = _paused_vms(context)
    for name in sorted(names.difference(one.instance for one in draft.blocked)):
        blocker = context.blockers.by_name.get(name)
        if blocker and blocker.reason in _PROTECTIONS:
            yield Blocked(blocker.reason, blocker.detail, name, blocker.until, optional=True)
        elif blocker and blocker.reason is Prevented.LOCKS_UNREADABLE:
            yield Blocked(blocker.reason, blocker.detail, name, optional=name in paused)


def _paused_vms(context: PlanningContext) -> set[str]:
    progress = rollout.advance(context)
    return {
        one.name
        for pool in context.fleet.pools
        if pool.name in progress and _pause(context, progress[pool.name])
        for one in rollout.outdated(context, pool, progress[pool.name])
    }


def find_broken_successors(context: PlanningContext, draft: PlanDraft) -> tuple[str, ...]:
    """Return new VMs that have not served for long, and that keep the VMs which they should replace."""
    if not draft.waiting or _is_moving(context, draft):
        return ()
    kept, repaired = {one.instance for one in draft.waiting}, find_repairs(context, draft)
    return tuple(
        one.name
        for one in context.by_phase.staying
        if one.instance.tags.get(REPLACES) in kept
        and one.name not in repaired
        and any(is_late for _, is_late in _not_serving(context, [one]))
    )


def describe(one: PoolRollout) -> str:
    """Say how far a rollout is and what it waits for; empty if there is nothing to replace, or no rollout was requested."""
    if not one.outdated or one.idle:
        return ""
    where = f" of pool {one.pool}" if one.pool else ""
    verb = "is" if one.updated == 1 else "are"
    words = f"rollout{where}: {one.updated} of {one.desired} VMs {verb} up to date"
    if one.state != rollout.State.DONE.word:
        words += f", step {one.step} of {one.steps}"
    return f"{words}; {one.waits}" if one.waits else words


def describe_all(plan: Plan) -> str:
    """Describe the rollouts of all pools that are not complete."""
    return "; ".join(filter(None, map(describe, plan.rollouts)))


def notes(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """Describe the rollouts that are not complete, and the repairs that are to come."""
    yield from _repair_notes(context, draft)
    for one in find_rollouts(context, draft):
        if one.outdated and one.idle:
            where = f" of pool {one.pool}" if one.pool else ""
            verb = "is" if one.outdated == 1 else "are"
            yield (
                f"{counted(one.outdated, 'VM')}{where} {verb} older than the last edit, from before spec.update was added; "
                f"to replace {'it' if one.outdated == 1 else 'them'}: `evenkeel rollout restart {context.fleet.title}`"
            )
        elif words := describe(one):
            yield words


def _repair_notes(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    repairs = find_repairs(context, draft)
    names = [name for name in repairs if name not in context.replacing]
    if not names:
        return
    first = min(repairs[name] for name in names)
    when = f" at {time_of_day(first, context.now)}" if first > context.now else ""
    if len(names) == 1:
        yield f"{names[0]} is unhealthy; unless it recovers, it is replaced{when}"
    else:
        start = f", starting{when}" if when else ""
        yield f"{some(names)} are unhealthy; unless they recover, they are replaced{start}"


def _rollout(
    context: PlanningContext, pool: Pool, entry: rollout.Progress, draft: PlanDraft
) -> PoolRollout:
    outdated = rollout.outdated(context, pool, entry)
    steps = len(context.fleet.update.steps) + 1
    found = PoolRollout(
        pool=pool.name,
        state=entry.state.word,
        step=min(entry.step + 1, steps),
        steps=steps,
        updated=len(_updated(context, pool, entry)),
        outdated=len(outdated),
        desired=pool.replicas,
        idle=entry.state in {rollout.State.IDLE, rollout.State.PAUSED_IDLE},
    )
    if not outdated or found.idle:
        return found
    if pause := _pause(context, entry):
        waits, until = pause
        return replace(found, waits=waits, until=until, held=True)
    if not any(context.blockers.may_delete(one.name) for one in outdated):
        return _without_deletable_vm(found, context, outdated)
    return _running(found, context, pool, entry, draft)


def _updated(context: PlanningContext, pool: Pool, entry: rollout.Progress) -> list[Member]:
    """Return the VMs that have been created from the present template."""
    return [
        one
        for one in context.members_of(pool, context.by_phase.staying)
        if rollout.is_updated(pool, one, entry.oldest)
        and classify(one.instance, context.now) is not Phase.CREATING
    ]


def _pause(context: PlanningContext, entry: rollout.Progress) -> tuple[str, datetime | None] | None:
    """Return how a person has stopped a rollout, and until when; None if it is not stopped."""
    if entry.state is rollout.State.PAUSED:
        return "it is paused", None
    if context.fleet.suspended:
        return "the fleet is suspended", None
    for process in (Process.DRIFT, Process.CREATE):
        if suspended := suspension.active(context.fleet, process, context.now):
            return suspension.describe(suspended), suspended.until
    return None


def _without_deletable_vm(
    found: PoolRollout, context: PlanningContext, outdated: Sequence[Member]
) -> PoolRollout:
    """Add why no outdated VM can be deleted, and whether that is intended."""
    blockers = [context.blockers.by_name[one.name] for one in outdated]
    return replace(
        found,
        waits=f"{outdated[0].name}: {blockers[0].detail}",
        until=min((one.until for one in blockers if one.until), default=None),
        held=all(one.reason in _ON_PURPOSE for one in blockers),
    )


def _running(
    found: PoolRollout,
    context: PlanningContext,
    pool: Pool,
    entry: rollout.Progress,
    draft: PlanDraft,
) -> PoolRollout:
    """Add what a rollout waits for, and whether it is stuck."""
    obstacle = rollout.obstacle(context, pool, entry)
    until = None if obstacle else _observed_until(context, entry)
    failing = dict(_not_serving(context, _updated(context, pool, entry)))
    # New VMs get time to start, even if they are the reason why too many are unhealthy.
    is_broken = (
        any(failing.values()) if failing else limits.is_meltdown(context.fleet, context.by_phase)
    )
    continues = _is_moving(context, draft) or (until is not None and until > context.now)
    waits = obstacle or next(iter(failing), "") or _waits_for(context, pool, draft, until)
    return replace(found, waits=waits, until=until, stuck=is_broken and not continues)


def _is_moving(context: PlanningContext, draft: PlanDraft) -> bool:
    return bool(draft.steps or context.by_phase.creating or context.by_phase.deleting)


def _not_serving(context: PlanningContext, new: Sequence[Member]) -> Iterator[tuple[str, bool]]:
    """Yield why new VMs are not counted as serving, and whether they have had the time to start."""
    long_ago = context.now - PROGRESS_DEADLINE
    for one in new:
        created = one.instance.created_at
        is_late = created is None or created < long_ago
        if context.serving[one.name] is Answer.NO:
            yield f"{one.name} has the new template and does not serve", is_late
        elif context.serving[one.name] is Answer.UNKNOWN:
            yield f"{one.name} has the new template, and it is unknown whether it serves", is_late


def _observed_until(context: PlanningContext, entry: rollout.Progress) -> datetime | None:
    """Return when the VMs of the present step will have served for long enough; None if they do not all serve yet."""
    steps = context.fleet.update.steps
    is_observing = entry.state is rollout.State.ROLLING and entry.step < len(steps)
    if not is_observing or entry.serving_since is None:
        return None
    minutes = entry.serving_since + steps[entry.step].bake_minutes
    return datetime.fromtimestamp(minutes * 60, tz=UTC)


def _waits_for(
    context: PlanningContext, pool: Pool, draft: PlanDraft, until: datetime | None
) -> str:
    """Return what happens before the next VM is replaced."""
    members = context.members_of(pool, context.by_phase.staying)
    deleted = {one.name for one in draft.deleted}
    is_creating = any(isinstance(one, Create) and one.pool == pool.name for one in draft.steps)
    if is_creating or any(one.name in deleted for one in members):
        return ""
    starting = [
        one.name for one in members if classify(one.instance, context.now) is Phase.CREATING
    ]
    if starting:
        return f"{starting[0]} is being created"
    if until is not None:
        return f"the new VMs must serve until {time_of_day(until, context.now)}"
    names = {one.name for one in members}
    for one in draft.blocked:
        if one.instance not in names and not one.optional:
            return one.detail
    return next((one.detail for one in draft.waiting if one.instance in names), "")
