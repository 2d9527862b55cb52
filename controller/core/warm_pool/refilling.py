"""Refills warm pools: with VMs that a scale-in would delete, and else with new ones."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.cost.planning import allowance_after
from controller.core.disruption import drain_hooks
from controller.core.lifecycle import naming
from controller.core.lifecycle.availability import first_boot_ends
from controller.core.lifecycle.extensions import ExtensionState, extension_progress
from controller.core.model import tags
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.serials import serial_of
from controller.core.model.steps import Create, Operate
from controller.core.protection import limits, suspension
from controller.core.protection.deletion_blockers import scale_set_hold
from controller.core.rollout.versions import pool_for
from controller.core.scaling import scaling
from controller.core.warm_pool import failures, fitness, starting
from controller.core.warm_pool.record import WarmEntry, WarmStage, is_named
from controller.spec.values import Action, Process
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.warm_pool.draft import WarmPoolDraft
    from controller.spec.values import Pool

_OF_ONE_VM = frozenset({Prevented.HELD, Prevented.PROTECTED})


def keep_victims(warm_draft: WarmPoolDraft, deleted: Collection[Member]) -> None:
    """Deallocate VMs that a scale-in would delete now, as far as their warm pools lack some. ``deleted`` are warm VMs."""
    context, draft = warm_draft.context, warm_draft.draft
    chosen = {
        name
        for name, proposal in draft.admitted.items()
        if proposal.reason is Reason.SCALE_IN and proposal.deletes
    }
    if context.fleet.scale_in.deallocates:
        _keep_disks(warm_draft, chosen)
        return
    kept: set[str] = set()
    for pool in (
        one for one in context.fleet.pools if chosen and not fitness.is_rolling(context, one)
    ):
        lacking = _lacking(warm_draft, pool, deleted)
        victims = context.members_of(pool, (one for one in draft.deleted if one.name in chosen))
        for member in [one for one in victims if _is_reusable(context, pool, one)][:lacking]:
            why = "it is no longer needed, and the warm pool lacks a VM"
            warm_draft.deallocate(member, why, was_drained=_was_drained(context, member))
            kept.add(member.name)
    kept |= _expected(warm_draft, deleted, chosen)
    draft.disruptions = [
        replace(one, is_kept=True) if one.instance in kept else one for one in draft.disruptions
    ]


def _expected(
    warm_draft: WarmPoolDraft, deleted: Collection[Member], chosen: Collection[str]
) -> set[str]:
    """Return the VMs of a scale-in that still wait for their drain, and for which a warm pool has room afterwards."""
    context = warm_draft.context
    names = [
        one.instance
        for one in warm_draft.draft.disruptions
        if one.reason is Reason.SCALE_IN and one.instance not in chosen
    ]
    active = {one.name: one for one in context.by_phase.active} if names else {}
    waiting = [active[name] for name in names if name in active]
    found: set[str] = set()
    for pool in context.fleet.pools if waiting else ():
        members = (one for one in waiting if context.pools[one.name].name == pool.name)
        reusable = [one.name for one in members if _is_reusable(context, pool, one)]
        if not fitness.is_rolling(context, pool):
            found.update(
                reusable[: min(_lacking(warm_draft, pool, deleted), warm_draft.room - len(found))]
            )
    return found


def _lacking(warm_draft: WarmPoolDraft, pool: Pool, deleted: Collection[Member]) -> int:
    """Return how many more VMs the warm pool of a pool takes."""
    present = sum(one not in deleted for one in warm_draft.of_pool(pool))
    return max(0, min(fitness.wanted(pool) - present, warm_draft.room))


def _keep_disks(warm_draft: WarmPoolDraft, chosen: Collection[str]) -> None:
    """Deallocate all VMs of a scale-in that ``scaleIn.remove`` does not name. It has chosen only those for which that is possible."""
    context, draft = warm_draft.context, warm_draft.draft
    kept = {
        one.name: one
        for one in draft.deleted
        if one.name in chosen and not is_named(context.fleet, one)
    }
    for member in kept.values():
        why = "it is no longer needed, and keeps its disks"
        warm_draft.deallocate(member, why, was_drained=_was_drained(context, member), is_kept=True)


def _was_drained(context: PlanningContext, member: Member) -> bool:
    """Whether a victim needs its traffic back at its next start. A command or an earlier spec may have drained it, too."""
    record = context.disruption_records.get(member.name)
    return context.fleet.drain is not None or (record is not None and record.has_no_traffic)


def _is_reusable(context: PlanningContext, pool: Pool, member: Member) -> bool:
    """Whether a VM is as good as a new one, and no person wants it deleted."""
    record = context.disruption_records.get(member.name)
    if member.adopted or tags.SERIAL not in member.instance.tags:
        return False
    if record and (record.as_requested.reason is not Reason.SCALE_IN or record.stays_drained):
        return False
    # A drain hook may have made its probe fail.
    started = record.hooks_act_from if record and drain_hooks.of_spec(context) else None
    was_well = started is not None and context.since(member) >= started
    return (
        (context.health[member.name] is Answer.YES or was_well)
        and not first_boot_ends(context, pool, member)
        and member.instance.power_state is PowerState.RUNNING
        and extension_progress(pool, member).state is ExtensionState.COMPLETE
        and not (
            fitness.defect(context, pool, member) or fitness.must_keep_running(context, member)
        )
    )


def create_missing(warm_draft: WarmPoolDraft) -> None:
    """Create the VMs that warm pools lack, while nothing else changes: members need the quota first."""
    context, draft = warm_draft.context, warm_draft.draft
    lacking: dict[str, int] = {}
    for pool in context.fleet.pools:
        missing = fitness.wanted(pool) - len(warm_draft.of_pool(pool))
        missing = min(missing, warm_draft.room - sum(lacking.values()))
        if missing > 0 and _is_quiet(warm_draft, pool):
            lacking[pool.name] = missing
    if not lacking:
        return
    larger, present = _with_warm_members(warm_draft, lacking)
    changes = [one for one in scaling.scale(larger, present) if one.pool.name in lacking]
    placed = [(one.pool, one.placed) for one in changes if one.placed]
    blocked = [found for change in changes for found in change.blocked]
    for step in naming.creations(larger, placed):
        if refusal := _over_cost_limit(warm_draft, step):
            blocked.append(refusal)
            break
        why = f"for the warm pool; {step.why}"
        draft.add_step(replace(step, reason=Reason.WARM_POOL, why=why, replaces=None))
        warm_draft.entries[serial_of(step.instance) or 0] = WarmEntry(WarmStage.NEW)
    for found in blocked:
        # The fleet can do without warm VMs. But without a template, its next scale-out would get no VM either.
        may_pass = found.until is not None or context.observed.versions_error
        needs_edit = found.reason is Prevented.TEMPLATE_UNKNOWN and not may_pass
        detail = f"for the warm pool: {found.detail}"
        draft.blocked.append(replace(found, detail=detail, optional=not needs_edit))


def _over_cost_limit(warm_draft: WarmPoolDraft, step: Create) -> Blocked | None:
    """Return that a warm VM does not fit. Unlike a member, it cannot have the part of the limits that a lost VM had."""
    context = warm_draft.context
    if context.observed.costs is None:
        return None
    pool = pool_for(context.fleet, context.observed, step)
    return allowance_after(context, warm_draft.draft).refusal(pool, step.size, step.priority)


def _is_quiet(warm_draft: WarmPoolDraft, pool: Pool) -> bool:
    context, draft = warm_draft.context, warm_draft.draft
    by_phase, members = context.by_phase, context.members_of(pool, context.by_phase.active)
    is_changing = any(proposal.deletes for proposal in draft.admitted.values()) or any(
        isinstance(step, Create | Operate) for step in draft.steps
    )
    is_busy = (
        draft.warming
        or warm_draft.joining
        or by_phase.creating
        or by_phase.deleting
        or context.decisions.replacing
    )
    if is_changing or is_busy or not context.observed.exists or len(members) != pool.count:
        return False
    if limits.is_meltdown(context.fleet, by_phase) or fitness.waits_for_rollout(context):
        return False
    if obstacle := failures.obstacle(context, pool) or _obstacle(context, members):
        draft.blocked.append(
            replace(
                obstacle, detail=f"the warm pool is not refilled: {obstacle.detail}", optional=True
            )
        )
    return obstacle is None


def _obstacle(context: PlanningContext, members: Collection[Member]) -> Blocked | None:
    """Return why a new VM could not be deallocated."""
    hold = scale_set_hold(context.observed)
    if hold and (hold.until is None or hold.until > context.now):
        return Blocked(Prevented.HELD, f"the scale set is held by {hold.owner}", until=hold.until)
    for one in context.memory.failed_requests:
        if one.action is Action.DEALLOCATE and one.is_refusal:
            return Blocked(
                Prevented.REFUSED,
                f"Azure refused to deallocate {one.subject}: {one.detail}",
                until=one.until,
            )
    if context.fleet.drain is None:
        return None
    # A new VM is drained by a scale-in, which must be possible and must not prefer another VM.
    # A VM shows only its first blocker, so its hold would hide a suspension.
    if suspended := suspension.block(context.fleet, Process.DELETE, context.now):
        return replace(suspended, detail=f"no VM can be drained for it: {suspended.detail}")
    blockers = [context.blockers.by_name.get(one.name) for one in members]
    # The hold or instance protection of a member says nothing about a new VM.
    shared = [one for one in blockers if one and one.reason not in _OF_ONE_VM]
    if shared and all(blockers):
        first = shared[0]
        return Blocked(
            first.reason, f"no VM can be drained for it: {first.detail}", until=first.until
        )
    down = [one.name for one in members if context.serving[one.name] is Answer.NO]
    return Blocked(Prevented.NOT_SERVING, f"{down[0]} does not serve") if down else None


def _with_warm_members(
    warm_draft: WarmPoolDraft, lacking: Mapping[str, int]
) -> tuple[PlanningContext, list[Member]]:
    """Return the fleet as if all warm VMs were started, so that new ones are placed where a scale-out needs them."""
    context = warm_draft.context
    present = [*context.by_phase.active]
    warm = {
        one.name: pool
        for pool in context.fleet.pools
        if pool.name in lacking
        for one in warm_draft.of_pool(pool)
    }
    present += (one for one in warm_draft.members.values() if one.name in warm)
    context = starting.with_pools(context, warm)
    # The VMs that other pools lack keep their part of the cost limits.
    pools = {
        pool.name: pool.supposing(
            max(pool.count, len(context.members_of(pool, present)) + lacking.get(pool.name, 0))
        )
        for pool in context.fleet.pools
    }
    return context.with_pools(pools), present
