"""Builds the finished plan from the draft: spread before and after, notes, approval, time of the next observation."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.capacity import spread
from controller.core.capacity.spread import Layout
from controller.core.cleanup import fleet_deletion
from controller.core.context import pending_deletions
from controller.core.desired import large_removal
from controller.core.members import adoption, naming, set_up_record
from controller.core.model.phase import is_being_stopped
from controller.core.model.steps import (
    Create,
    Delete,
    Install,
    Plan,
    SpreadReport,
    Tag,
    requested_deletions,
)
from controller.core.model.topology import FAULT_DOMAIN, ZONE
from controller.core.replace import marking, rollout
from controller.core.report import notes, rollout_notes
from controller.core.report.next_observation import seconds_to_next_observation
from controller.core.report.spec_match import is_released
from controller.core.safety import approvals, creation_stop

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.steps import Approval


def finish(context: PlanningContext, draft: PlanDraft) -> Plan:
    """Build the plan. The same draft always gives the same order of everything in it."""
    draft = replace(draft, blocked=[*draft.blocked, *rollout_notes.find_skipped(context, draft)])
    creates = tuple(step for step in draft.steps if isinstance(step, Create))
    live = context.by_phase.live
    changed = {step.instance for step in draft.steps if isinstance(step, Tag | Install)}
    touched = changed | {member.name for member in draft.deleted}
    report = _spread_report(context, draft, creates)
    plan = Plan(
        fleet=context.fleet.title,
        desired=fleet_deletion.desired(context.fleet),
        observed=context.size,
        steps=tuple(draft.steps),
        blocked=tuple(draft.blocked),
        approval=needed_approval(context, draft),
        spread=report,
        notes=notes.compute_notes(context, draft, report),
        drift=draft.drift,
        reservation=naming.reserve(context, creates),
        unchanged=len(live) - len(touched),
        next_pass_seconds=seconds_to_next_observation(context, draft),
        overshoot_frozen=creation_stop.is_overshot(context),
        released=is_released(context.fleet) and bool(live),
    )
    plan = _with_changes_in_progress(plan, context, draft)
    plan = _with_replacements(plan, context, draft)
    return _with_scale_set_tags(plan, context, draft)


def _with_changes_in_progress(plan: Plan, context: PlanningContext, draft: PlanDraft) -> Plan:
    return replace(
        plan,
        creating=tuple(member.name for member in context.by_phase.creating),
        deleting=tuple(member.name for member in context.by_phase.deleting),
        scale_set_deleting=fleet_deletion.is_set_deleting(context),
        stuck=tuple(sorted(pending_deletions.stuck_names(context.memory, context.now))),
        installing=tuple(draft.installing),
        remains=tuple(member.name for member in context.remains),
        undecided=tuple(
            one.name for one in context.by_phase.staying if is_being_stopped(one.instance)
        ),
    )


def _with_replacements(plan: Plan, context: PlanningContext, draft: PlanDraft) -> Plan:
    return replace(
        plan,
        replacing=tuple(context.replacing),
        waiting=tuple(draft.waiting),
        to_replace=marking.find_waiting(context),
        to_repair=tuple(rollout_notes.find_repairs(context, draft).items()),
        broken_successors=rollout_notes.find_broken_successors(context, draft),
        rolling=tuple(one.name for one in rollout.all_outdated(context)),
        rollouts=rollout_notes.find_rollouts(context, draft),
    )


def _with_scale_set_tags(plan: Plan, context: PlanningContext, draft: PlanDraft) -> Plan:
    approval = plan.approval
    return replace(
        plan,
        set_up=set_up_record.new_tag_value(context, draft),
        approved=approvals.new_tag_value(
            approval,
            _set_tags(context),
            context.now,
            complete=not (draft.deleted or context.by_phase.deleting),
            unfinished=approvals.is_unfinished(context, approvals.read_used(context)),
            adopts=bool(context.adopting),
        ),
        scaled_in=large_removal.new_tag_value(
            context.observed, approval, context.now, deleted=_requested_deletions(draft)
        ),
        rollout=rollout.new_tag_value(context),
        leaving=marking.new_tag_value(context),
    )


def needed_approval(context: PlanningContext, draft: PlanDraft) -> Approval | None:
    """The approval that the deletions decided so far need, or those of VMs whose pool was removed."""
    fleet, explicit = context.fleet, len(draft.explicit)
    used = approvals.read_used(context)
    return approvals.approval(
        fleet,
        explicit,
        context.size,
        used,
        context.now,
        adopted=adoption.surplus(context),
        outside=0 if fleet.absent else len(context.by_phase.outside),
        in_large_removal=large_removal.must_wait(
            fleet, context.observed, explicit, used, context.now
        ),
    )


def _requested_deletions(draft: PlanDraft) -> int:
    return requested_deletions(step for step in draft.steps if isinstance(step, Delete))


def _set_tags(context: PlanningContext) -> Mapping[str, str]:
    scale_set = context.observed.scale_set
    return scale_set.tags if scale_set else {}


def _spread_report(
    context: PlanningContext, draft: PlanDraft, creates: tuple[Create, ...]
) -> SpreadReport:
    before = context.domains(one for one in context.by_phase.live if context.counts(one))
    deleted = context.domains(one for one in draft.deleted if context.counts(one))
    after = before - deleted + Counter(_domain(context, create) for create in creates)
    where = context.fleet.placement
    layout = Layout({}, context.topology.eligible, where.weights)
    # Without a reachable layout to compare with, the plan is compared with itself.
    reachable = draft.reachable or after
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


def _domain(context: PlanningContext, create: Create) -> str:
    if context.topology.kind == ZONE:
        return str(create.zone)
    if context.topology.kind == FAULT_DOMAIN:
        return str(create.fault_domain)
    return context.topology.eligible[0]
