"""Plans one fleet: from its spec, an observation, the controller's memory and the time to a list of steps.

The order of decisions: the scale set, adoption, failed VMs, scale-in and scale-out of each pool, replacements, drains, extensions,
warm pools, orphaned resources. The planner has no side effects.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.core import plan_assembly, plan_hash
from controller.core.acceptance import without_spec
from controller.core.autoscale import frozen
from controller.core.cleanup import fleet_deletion, orphan_deletion
from controller.core.companions.planning import with_companions
from controller.core.context import failed_deletions, pending_deletions
from controller.core.context.plan_draft import PlanDraft
from controller.core.context.planning_context import Decisions, build_context
from controller.core.cost.planning import new_record
from controller.core.disruption import mark_updates, marking, replacement, scale_in_drain
from controller.core.disruption.outcome import Outcomes
from controller.core.disruption.quarantine import advance
from controller.core.lifecycle import (
    adoption,
    drift,
    extensions,
    failed_instances,
    naming,
    naming_record,
    pool_changes,
    serving,
)
from controller.core.lifecycle.gone_hooks import clean_up
from controller.core.migration.planning import migrate
from controller.core.model import tag_values
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import Delete, EnsureSet, Plan
from controller.core.model.tags import COST, MIGRATION, QUARANTINE
from controller.core.placement import network_preflight, subnet_choice
from controller.core.protection import admission, suspension, takeover
from controller.core.protection.limits import is_observe_only
from controller.core.protection.locks import creation_lock
from controller.core.rollout import member_tags, sources, versions
from controller.core.scaling import above_limit, scaling
from controller.core.stateful import refusals
from controller.core.stateful import scaling as slot_scaling
from controller.core.warm_pool import listing, starting
from controller.core.warm_pool import planning as warm_pools
from controller.core.zone_loss import planning as zone_loss
from controller.core.zone_loss import spare
from controller.core.zone_loss.lost import find_lost
from controller.core.zone_loss.tagging import remove_tags
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member, Memory, Observed
    from controller.spec.values import Fleet


def plan(fleet: Fleet, observed: Observed, memory: Memory, now: datetime) -> Plan:
    """Decide what to change in one fleet, with a reason for each step. Never raises for a valid spec."""
    context = observe_context(fleet, observed, memory, now)
    obstacle = (
        _unsupported(context)
        or naming_record.refusal(fleet, observed)
        or takeover.block(fleet, observed, now)
        or without_spec.block(fleet, observed)
        or refusals.refusal(context)
    )
    if obstacle:
        return _finish(context, PlanDraft(blocked=[obstacle]))
    draft = PlanDraft()
    if fleet.is_frozen and not is_observe_only(fleet):
        frozen.only_grow(context, draft)
        _record_cost(context, draft)
        _migrate(context, draft, acts=False)
        return _finish(context, draft)
    fleet_deletion.cancel_deletion(context, draft)
    if is_observe_only(fleet):
        draft.drift = () if fleet.absent else drift.find_drift(context)
        _migrate(context, draft, acts=False)
        return _finish(context, draft)
    draft.blocked += pending_deletions.stuck_deletions(context)
    if fleet.absent:
        fleet_deletion.delete_fleet(context, draft)
        _clean_up(context, draft)
        _migrate(context, draft, acts=False)
        return _finish(context, draft)
    _ensure_set(context, draft)
    adoption.adopt(context, draft)
    removal = failed_instances.remove(context)
    draft.add_steps(removal.steps)
    draft.blocked += removal.blocked
    draft.deleted += removal.deleted
    substituted = marking.substituted(context)
    context = context.with_decisions(
        Decisions(removal.remains, substituted, sources.find_sources(context, substituted))
    )
    staying = sorted(context.by_phase.staying + removal.counted, key=lambda member: member.name)
    _change_members(context, draft, staying)
    _record_cost(context, draft)
    _clean_up(context, draft)
    _migrate(context, draft, acts=True)
    return _finish(context, draft)


def observe_context(
    fleet: Fleet, observed: Observed, memory: Memory, now: datetime
) -> PlanningContext:
    """Return the input of a plan, for commands that decide by the same facts."""
    if fleet.update.rolling:
        observed = versions.with_versions(
            observed, versions.with_those_of_spec(fleet, observed.versions)
        )
    context = serving.with_serving(build_context(fleet, observed, memory, now))
    if not fleet.grows_after_zone_loss or fleet.absent:
        return context
    lost = find_lost(context)
    return replace(context, lost=lost) if lost else context


def _change_members(context: PlanningContext, draft: PlanDraft, staying: Sequence[Member]) -> None:
    outcomes = Outcomes(context, draft)
    draft.substituted = tuple(context.decisions.replacing)
    warm = listing.open_listing(context, draft)
    scaled, joining = starting.take(warm, staying) if warm else (context, [])
    apart = {*context.decisions.replacing, *_end_substitutes(context, draft)}
    _scale(scaled, draft, [one for one in (*staying, *joining) if one.name not in apart])
    replacement.advance_work(outcomes, staying, partial(plan_assembly.needed_approval, context))
    failed_instances.explain_lack_of_room(context, draft, staying)
    failed_instances.end_holds(context, draft)
    adoption.remove_surplus_tags(context, draft)
    pool_changes.tag_members(context, draft)
    for_quarantine = pool_changes.remove_members(
        context,
        draft,
        approval=plan_assembly.needed_approval(context, draft),
        early=partial(scaling.removed_early, context, staying),
    )
    scale_in_drain.drain_for_quarantine(outcomes, for_quarantine)
    scale_in_drain.drain_first(outcomes, plan_assembly.needed_approval(context, draft))
    mark_updates.update_marks(outcomes)
    _quarantine(context, draft)
    admission.ask_voters(context, draft)
    extensions.install(context, draft)
    member_tags.update_tags(context, draft)
    _keep_substitutes(context, draft)
    draft.drift = drift.find_drift(context)
    if warm:
        warm_pools.finish(warm, plan_assembly.needed_approval(context, draft))
    orphan_deletion.plan_cleanup(context, draft)


def _end_substitutes(context: PlanningContext, draft: PlanDraft) -> Collection[str]:
    """Delete the substitutes that a cost limit has no room for, and return the names of all of them."""
    if context.observed.costs is None or context.fleet.identity:
        return ()
    above_limit.delete(context, draft)
    draft.above_limit = tuple(above_limit.find(context))
    return draft.above_limit


def _keep_substitutes(context: PlanningContext, draft: PlanDraft) -> None:
    if context.fleet.grows_after_zone_loss:
        remove_tags(context, draft)


def _record_cost(context: PlanningContext, draft: PlanDraft) -> None:
    scale_set = context.observed.scale_set
    if not (context.observed.costs or (scale_set and COST in scale_set.tags)):
        return
    if (text := new_record(context, draft)) != tag_values.read(context.observed, COST):
        draft.records[COST] = text


def _clean_up(context: PlanningContext, draft: PlanDraft) -> None:
    if context.fleet.gone_hooks:
        clean_up(context, draft)


def _quarantine(context: PlanningContext, draft: PlanDraft) -> None:
    scale_set = context.observed.scale_set
    if scale_set and QUARANTINE in scale_set.tags:
        advance(context, draft)


def _migrate(context: PlanningContext, draft: PlanDraft, *, acts: bool) -> None:
    scale_set = context.observed.scale_set
    if context.fleet.migration or (scale_set and MIGRATION in scale_set.tags):
        migrate(context, draft, acts=acts)


def _finish(context: PlanningContext, draft: PlanDraft) -> Plan:
    failed_deletions.postpone(context, draft)
    if any(pool.spare for pool in context.fleet.pools):
        draft.notes += spare.notes(context, draft)
    if any(pool.subnets for pool in context.fleet.pools):
        subnet_choice.choose(context, draft)
    finished = with_companions(context, plan_assembly.finish(context, draft))
    return replace(
        finished, hash=plan_hash.plan_hash(context, finished.steps, finished.companions.steps)
    )


def _unsupported(context: PlanningContext) -> Blocked | None:
    scale_set = context.observed.scale_set
    if scale_set is not None and not scale_set.flexible:
        detail = (
            f"scale set {context.fleet.ref.name} has Uniform orchestration, which cannot be changed; "
            "use another name in spec.azure.scaleSet"
        )
        return Blocked(Prevented.UNIFORM_SET, detail)
    return None


def _ensure_set(context: PlanningContext, draft: PlanDraft) -> None:
    # Azure would reject the scale set for the same reasons as the VMs; the plan reports those with the VMs.
    if context.observed.exists or creation_lock(context.fleet.ref, context.observed.locks):
        return
    if network_preflight.blocks_all_pools(context):
        return
    if suspension.active(context.fleet, Process.CREATE, context.now):
        return
    where = context.fleet.placement
    why = f"scale set {context.fleet.ref.name} does not exist in {context.fleet.ref.resource_group}"
    draft.add_step(EnsureSet(Reason.SET_MISSING, why, where.zones, where.fault_domains))


def _scale(context: PlanningContext, draft: PlanDraft, staying: Sequence[Member]) -> None:
    """Add the steps that bring each pool to its replicas, deletions before creations."""
    if context.fleet.identity:
        slot_scaling.scale(context, draft, staying)
        return
    if not context.fleet.grows_after_zone_loss:
        _scale_pools(context, draft, staying)
        return
    counted = [one for one in staying if one.name not in context.lost]
    _scale_pools(zone_loss.without_suspect_zone(context), draft, counted)
    zone_loss.finish(context, draft)


def _scale_pools(context: PlanningContext, draft: PlanDraft, staying: Sequence[Member]) -> None:
    for change in scaling.scale(context, staying):
        draft.blocked += change.blocked
        draft.reachable += change.reachable
        if any(one.reason is Prevented.COST_LIMIT for one in change.blocked):
            draft.limited_pools.add(change.pool.name)
        if change.victims:
            draft.add_step(Delete(Reason.SCALE_IN, change.victims, inferred=False))
            draft.explicit += change.victims
            draft.deleted += change.deleted
        if change.placed:
            draft.placed.append((change.pool, change.placed))
    admission.limit_creations(context, draft)
    naming.add_creations(context, draft)
