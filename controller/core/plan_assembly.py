"""Builds the finished plan from the draft: spread before and after, notes, approval, time of the next observation."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale import planning
from controller.core.autoscale.counts import has_open_edit
from controller.core.cleanup import fleet_deletion
from controller.core.context import pending_deletions
from controller.core.disruption import marking, repair
from controller.core.disruption.causes import resumed_soon
from controller.core.lifecycle import naming, set_up_record
from controller.core.model.availability import AVAILABLE, is_being_stopped
from controller.core.model.disruptions import Stage
from controller.core.model.fleet_intent import desired_vms
from controller.core.model.reasons import REPLACEMENTS, Blocked, Reason
from controller.core.model.steps import (
    Create,
    Install,
    Operate,
    Plan,
    SetLock,
    SpreadReport,
    Tag,
)
from controller.core.model.tags import MIGRATION_ACCEPTED
from controller.core.model.topology import FAULT_DOMAIN, ZONE
from controller.core.placement import spread
from controller.core.placement.spread import Layout
from controller.core.protection import approvals, creation_stop, large_removal
from controller.core.protection.approval_tokens import approved_tag
from controller.core.protection.requested_removal import judged_removal
from controller.core.requeue.next_observation import seconds_to_next_observation
from controller.core.rollout import advance, failures, outage, rollout_notes, steps
from controller.core.status import notes
from controller.core.status.spec_match import is_released
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.steps import Approval

_CHANGES = (Tag, Install, Operate)


def finish(context: PlanningContext, draft: PlanDraft, approval: Approval | None) -> Plan:
    """Build the plan. The same draft always gives the same order of everything in it."""
    rollouts = rollout_notes.find_rollouts(context, draft)
    creates = [step for step in draft.steps if type(step) is Create]
    live = context.by_phase.live
    others = [step for step in draft.steps if not isinstance(step, Create)]
    changed = {step.instance for step in others if isinstance(step, _CHANGES)}
    if locked := {step.instance for step in others if isinstance(step, SetLock)}:
        # A lock can outlast its VM.
        changed |= locked & {member.name for member in live}
    touched = changed | {member.name for member in draft.deleted}
    if with_role := context.observed.with_role:
        touched -= {member.name for member in with_role} - {one.name for one in live}
    for_warm_pool = Reason.WARM_POOL
    report = _spread_report(
        context, draft, [one for one in creates if one.reason is not for_warm_pool]
    )
    plan = Plan(
        fleet=context.fleet.title,
        desired=desired_vms(context.fleet),
        counts={pool.name: pool.wanted for pool in context.fleet.pools if not context.fleet.absent},
        observed=context.size,
        steps=tuple(draft.steps),
        blocked=_once_for_each_vm(draft.blocked),
        approval=approval,
        spread=report,
        notes=notes.compute_notes(context, draft, report, rollouts),
        drift=draft.drift,
        reservation=naming.reserve(context, creates),
        unchanged=len(live) - len(touched),
        next_pass_seconds=seconds_to_next_observation(context, draft),
        overshoot_frozen=creation_stop.is_overshot(context),
        rollouts=rollouts,
        migration=draft.migration,
        released=is_released(context.fleet) and bool(live),
    )
    plan = _with_changes_in_progress(plan, context, draft)
    plan = _with_replacements(plan, context, draft)
    return _with_scale_set_tags(plan, context, draft)


def _once_for_each_vm(blocked: Sequence[Blocked]) -> tuple[Blocked, ...]:
    """Several rules can meet the same obstacle at one VM. Equal entries without a VM each stand for another change."""
    distinct = {(one if one.instance else place): one for place, one in enumerate(blocked)}
    return tuple(distinct.values())


def _with_changes_in_progress(plan: Plan, context: PlanningContext, draft: PlanDraft) -> Plan:
    return replace(
        plan,
        creating=(*(member.name for member in context.by_phase.creating), *draft.preparing),
        unadmitted=tuple(draft.unadmitted),
        not_available={
            name: found for name, found in context.availability.items() if found is not AVAILABLE
        },
        deleting=tuple(member.name for member in context.by_phase.deleting),
        scale_set_deleting=fleet_deletion.is_set_deleting(context),
        stuck=tuple(sorted(pending_deletions.stuck_names(context.memory, context.now))),
        installing=tuple(draft.installing),
        warming=tuple(draft.warming),
        undeleted_failures=tuple(member.name for member in context.decisions.undeleted_failures),
        undecided=tuple(
            one.name
            for one in context.by_phase.active
            if not one.is_normal and is_being_stopped(one.instance)
        ),
    )


def _with_replacements(plan: Plan, context: PlanningContext, draft: PlanDraft) -> Plan:
    begun = [one for one in draft.disruptions if one.stage not in {Stage.PENDING, Stage.RESTING}]
    replaced = [
        one
        for one in draft.disruptions
        if one.action is Action.REPLACE and one.reason in REPLACEMENTS
    ]
    active = (
        {one.member.name for one in marking.select(context).active} if draft.disruptions else set()
    )
    resumed = resumed_soon(context) if draft.disruptions else ()
    gates = (
        steps.gate_call(context, pool, progress)
        for pool, progress in advance.running(context)
        if not context.fleet.is_frozen
    )
    return replace(
        plan,
        disruptions=tuple(sorted(draft.disruptions, key=lambda one: one.instance)),
        substituted=draft.substituted,
        grace_ends=(
            *draft.grace_ends,
            *pending_deletions.arrival_deadlines(context.memory),
            *resumed,
        ),
        replacing=tuple(one.instance for one in replaced if one.instance in active),
        waiting=tuple(replace(one.waits, instance=one.instance) for one in begun if one.waits),
        to_replace=tuple(
            one.instance
            for one in replaced
            if one.reason is Reason.ASKED and one.stage is Stage.PENDING
        ),
        rolling=tuple(one.name for one in advance.all_outdated(context)),
        hook_calls=() if plan.is_managed_elsewhere else (*draft.hook_calls, *filter(None, gates)),
        outages=_outages(context),
        excused_until=failures.excused_until(context),
    )


def _outages(context: PlanningContext) -> tuple[str, ...]:
    """Return where VMs seem to be unhealthy for a common cause."""
    fleet = context.fleet
    if not (fleet.repair or fleet.update.rolling):
        return ()
    return (
        *(f"domain {name}" for name in sorted(outage.failing_domains(context))),
        *(f"pool {pool.name}" for pool in fleet.pools if outage.affects_old_vms(context, pool)),
        *["fleet"] * repair.is_stopped_by_outage(context),
    )


def _with_scale_set_tags(plan: Plan, context: PlanningContext, draft: PlanDraft) -> Plan:
    approval = plan.approval
    is_deleting = draft.deleted or context.by_phase.deleting or plan.draining_for_scale_in
    # The autoscaler deletes the VMs of an edit later, as it does for falling demand.
    accepts_edit = has_open_edit(context.fleet, context.observed) and not plan.awaits_approval
    # The accepted numbers are written when a migration begins or is approved, and whenever it has switched an old VM off.
    replaces_old_vms = bool(draft.records.get(MIGRATION_ACCEPTED))
    follows_edit = plan.requested_deletions or accepts_edit or replaces_old_vms
    # A frozen fleet records what no later pass could find out: the rollout behind a new VM, and what was made up for lost tags.
    must_record = plan.creates or rollout_notes.has_lost_tags(context.observed)
    is_passive = plan.is_managed_elsewhere or (context.fleet.is_frozen and not must_record)
    return replace(
        plan,
        set_up=set_up_record.new_tag_value(context, draft),
        approved=approvals.new_tag_value(
            approval,
            approved_tag(context.observed),
            context.now,
            complete=not (is_deleting or approvals.is_put_to_use(context, plan)),
            unfinished=approvals.is_unfinished(context, approvals.read_used(context)),
            adopts=bool(context.adopting),
        ),
        scaled_in=large_removal.new_tag_value(
            context.fleet,
            context.observed,
            approval,
            context.now,
            deleted=judged_removal(context) if follows_edit else 0,
        ),
        rollout=None if is_passive else advance.new_tag_value(context),
        leaving=draft.disruption_tag,
        records=(
            *draft.records.items(),
            *planning.new_records(context, plan),
            *(() if is_passive else advance.new_records(context)),
        ),
    )


def _spread_report(
    context: PlanningContext, draft: PlanDraft, creates: Sequence[Create]
) -> SpreadReport:
    before = context.domains(
        [one for one in context.by_phase.live if one.is_normal or context.counts(one)]
    )
    deleted = context.domains(one for one in draft.deleted if context.counts(one))
    after = before - deleted + Counter(_domains(context, creates))
    after += context.domains(draft.started)
    where = context.fleet.placement
    layout = Layout({}, context.topology.eligible, where.weights)
    # Without a reachable layout to compare with, the plan is compared with itself.
    gone = {one.name for one in draft.deleted}
    outside = (
        one for one in context.by_phase.outside if one.name not in gone and context.counts(one)
    )
    reachable = draft.reachable + context.domains(outside) if draft.reachable else after
    skews = [
        spread.skew(counts, layout, where.min_domains) for counts in (before, after, reachable)
    ]
    eligible = context.topology.eligible
    return SpreadReport(
        domain=context.topology.kind,
        before={name: before[name] for name in eligible},
        after={name: after[name] for name in eligible},
        skew_before=skews[0],
        skew_after=skews[1],
        reachable_skew=skews[2],
        wanted_skew=where.max_skew,
        outside={name: after[name] for name in sorted(after) if name not in eligible},
    )


def _domains(context: PlanningContext, creates: Sequence[Create]) -> list[str]:
    if context.topology.kind == ZONE:
        return [str(one.zone) for one in creates]
    if context.topology.kind == FAULT_DOMAIN:
        return [str(one.fault_domain) for one in creates]
    return [context.topology.eligible[0] for _ in creates]
