"""Plans one fleet: from its spec, an observation, the controller's memory and the time to a list of steps.

``plan`` determines the mode of the fleet, and runs the rows of ``PHASES`` for that mode from top to bottom. Each phase reads the
context, and adds to the draft. The planner has no side effects.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import Flag, auto
from functools import partial
from typing import TYPE_CHECKING

from controller.core import plan_assembly, plan_hash
from controller.core.acceptance import without_spec
from controller.core.autoscale import frozen
from controller.core.cleanup import fleet_deletion, orphan_deletion
from controller.core.companions.planning import with_companions
from controller.core.context import pending_deletions
from controller.core.context.plan_draft import PlanDraft
from controller.core.context.planning_context import build_context
from controller.core.cost import affordable
from controller.core.cost import planning as cost
from controller.core.disruption import (
    closed_vms,
    marking,
    operations,
    promised_places,
    quarantine,
    record_updates,
    replacement,
    scale_in_drain,
)
from controller.core.disruption import quarantine_scale_in as quarantine_rules
from controller.core.disruption.outcome import Outcomes
from controller.core.gate import steps
from controller.core.lifecycle import (
    adoption,
    drift,
    extensions,
    failed_instances,
    gone_hooks,
    naming,
    naming_record,
    pool_changes,
    scale_set,
    serving,
    tag_copies,
)
from controller.core.migration import planning as migration
from controller.core.model.interventions import with_interventions
from controller.core.placement import subnet_choice
from controller.core.protection import admission, managed_locks, takeover
from controller.core.protection.approvals import needed_approval
from controller.core.protection.limits import is_observe_only
from controller.core.rollout import member_tags, rollout_notes, sources, versions
from controller.core.scaling import (
    claims,
    down_surplus,
    idle_workers,
    kept_quota,
    misplaced_helpers,
    restarting,
    scaling,
)
from controller.core.stateful import refusals
from controller.core.stateful import scaling as slot_scaling
from controller.core.status.failing_creations import find_retried_refusal
from controller.core.status.lasting_waits import find_lasting_wait, goes_on
from controller.core.status.needless_approval import surplus_is_leaving
from controller.core.warm_pool import deallocation, starting
from controller.core.warm_pool import planning as warm_pools
from controller.core.zone_loss import planning as zone_loss
from controller.core.zone_loss import spare, tagging
from controller.core.zone_loss.lost import find_lost

if TYPE_CHECKING:
    from collections.abc import Callable, Collection
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member, Memory, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

SCALE_IN_RULES = (
    deallocation.scale_in_rule,
    idle_workers.scale_in_rule,
    quarantine_rules.scale_in_rule,
    restarting.scale_in_rule,
)
"""How features keep VMs in a scale-in. The plan reports the first that objects."""


class Mode(Flag):
    """What a plan may do. A plan has one mode; a phase runs in one or several."""

    BLOCKED = auto()
    """Nothing: the scale set is another controller's or does not fit the spec, or a second fleet is not approved."""
    FROZEN = auto()
    """Only grow autoscaled pools, because a newer spec is not accepted."""
    OBSERVE_ONLY = auto()
    """Only report, because the fleet is suspended or no longer managed."""
    DELETING = auto()
    """Delete the fleet."""
    NORMAL = auto()
    """Make the fleet match its spec."""
    ANY = BLOCKED | FROZEN | OBSERVE_ONLY | DELETING | NORMAL


@dataclass(frozen=True, slots=True)
class PlanPhase:
    """A row of ``PHASES``. It runs in these ``modes``, if it ``applies`` to the fleet."""

    name: str
    modes: Mode
    run: Callable[[PlanningContext, PlanDraft], None]
    applies: Callable[[PlanningContext], bool] = lambda _: True


def plan(fleet: Fleet, observed: Observed, memory: Memory, now: datetime) -> Plan:
    """Decide what to change in one fleet, with a reason for each step. Never raises for a valid spec."""
    fleet = with_interventions(fleet, observed.scale_set)
    context = observe_context(fleet, observed, memory, now)
    obstacle = (
        scale_set.refusal(context)
        or naming_record.refusal(fleet, observed)
        or takeover.block(fleet, observed, now)
        or without_spec.block(fleet, observed)
        or refusals.refusal(context)
    )
    mode = Mode.BLOCKED if obstacle else _mode_of(fleet)
    draft = PlanDraft(blocked=[obstacle] if obstacle else [])
    for phase in PHASES:
        if mode in phase.modes and phase.applies(context):
            phase.run(context, draft)
            context = context.with_decisions(draft.decisions)
    # It refers to the draft. The cycle would keep the observation, and the daemon rarely searches for cycles.
    draft.warm_pool = None
    approval = None if obstacle else needed_approval(context)
    finished = with_companions(context, plan_assembly.finish(context, draft, approval))
    if goes_on(finished, now):
        finished = rollout_notes.without_stuck(context, finished)

    def context_without(gone: Collection[str]) -> PlanningContext:
        # This plan tags the VMs that it adopts, so they will not turn to a pool that gets room.
        joining = {vm.name: context.pools[vm.name].name for vm in context.adopting}
        members = tuple(
            replace(vm, pool=joining[vm.name]) if vm.name in joining else vm
            for vm in observed.members
            if vm.name not in gone
        )
        return observe_context(fleet, replace(observed, members=members), memory, now)

    return replace(
        finished,
        lasting_wait=find_lasting_wait(context, finished) if mode is Mode.NORMAL else None,
        retried_refusal=find_retried_refusal(context, finished) if mode is Mode.NORMAL else None,
        surplus_is_leaving=surplus_is_leaving(context, finished, context_without),
        # Other plans ask for no approval, which must not end the wait for one.
        scaled_in=finished.scaled_in if mode in Mode.NORMAL | Mode.DELETING else "",
        hash=plan_hash.plan_hash(context, finished.steps, finished.companions.steps),
    )


def observe_context(
    fleet: Fleet, observed: Observed, memory: Memory, now: datetime
) -> PlanningContext:
    """Return the input of a plan, for commands that decide by the same facts."""
    if fleet.update.rolling:
        observed = versions.with_versions(
            observed, versions.with_those_of_spec(fleet, observed.versions)
        )
    observed = closed_vms.as_before_drains(extensions.as_owned_by(fleet, observed), now)
    context = serving.with_serving(build_context(fleet, observed, memory, now, SCALE_IN_RULES))
    if fleet.grows_after_zone_loss and not fleet.absent and (lost := find_lost(context)):
        context = replace(context, lost=lost)
    return affordable.with_affordable_counts(context)


def _mode_of(fleet: Fleet) -> Mode:
    if is_observe_only(fleet):
        return Mode.OBSERVE_ONLY
    if fleet.is_frozen:
        return Mode.FROZEN
    return Mode.DELETING if fleet.absent else Mode.NORMAL


# The phases that join several features. All others are functions of their feature.


def _counted(context: PlanningContext, draft: PlanDraft) -> list[Member]:
    """Return the VMs that the scaling compares with the replicas."""
    apart = context.decisions.replacing
    return [member for member in (*draft.active, *draft.started) if member.name not in apart]


def _scale_slots(context: PlanningContext, draft: PlanDraft) -> None:
    slot_scaling.scale(starting.with_started(context, draft), draft, _counted(context, draft))


def _counted_in_pools(context: PlanningContext, draft: PlanDraft) -> list[Member]:
    apart = {*context.lost, *draft.substituted}
    return [member for member in _counted(context, draft) if member.name not in apart]


def _scale_pools(context: PlanningContext, draft: PlanDraft) -> None:
    context = starting.with_started(context, draft)
    draft.substituted += affordable.standing_in(context, _counted_in_pools(context, draft))
    context = zone_loss.without_suspect_zone(context)
    draft.substituted += misplaced_helpers.standing_in(context, _counted_in_pools(context, draft))
    scaling.add_changes(context, draft, _counted_in_pools(context, draft))
    admission.limit_creations(context, draft)
    naming.add_creations(context, draft)


def _find_room(context: PlanningContext, draft: PlanDraft) -> None:
    context = starting.with_started(context, draft)
    counted = _counted_in_pools(context, draft)
    if not failed_instances.start_held_vms(context, draft, counted):
        creatable = partial(scaling.creatable, context, counted)
        draft.giving_way = claims.giving_way(context, draft, creatable)


def _empty_removed_pools(context: PlanningContext, draft: PlanDraft) -> None:
    for_quarantine = pool_changes.remove_members(
        context,
        draft,
        early=partial(scaling.removed_early, context, draft.active),
    )
    scale_in_drain.drain_for_quarantine(Outcomes(context, draft), for_quarantine)


def _refill_warm_pools(_context: PlanningContext, draft: PlanDraft) -> None:
    if draft.warm_pool:
        warm_pools.finish(draft.warm_pool)


def _copy_records(context: PlanningContext, draft: PlanDraft) -> None:
    tag_copies.update(context, draft, operations.outdated_tags(context, draft))


PHASES = (
    # --- The fleet as a whole ---
    # Before all phases that continue or end disruption records.
    PlanPhase(
        "store lost records again",
        Mode.FROZEN | Mode.DELETING | Mode.NORMAL,
        record_updates.keep_lost_records,
    ),
    PlanPhase("grow a frozen fleet", Mode.FROZEN, frozen.only_grow),
    PlanPhase(
        "cancel a deletion that the spec no longer asks for",
        Mode.OBSERVE_ONLY | Mode.DELETING | Mode.NORMAL,
        fleet_deletion.cancel_deletion,
        # A suspended fleet may be frozen too.
        applies=lambda context: not context.fleet.is_frozen,
    ),
    PlanPhase(
        "report stuck deletions", Mode.DELETING | Mode.NORMAL, pending_deletions.report_stuck
    ),
    # After stuck deletions: it announces the deletion of the scale set only if nothing is blocked.
    PlanPhase("delete the fleet", Mode.DELETING, fleet_deletion.delete_fleet),
    PlanPhase("create the scale set", Mode.NORMAL, scale_set.ensure),
    # --- Which VMs count, and what new ones are made from ---
    PlanPhase("adopt VMs", Mode.NORMAL, adoption.adopt),
    PlanPhase("delete failed and evicted VMs", Mode.NORMAL, failed_instances.plan_removal),
    PlanPhase("choose the VMs that get substitutes", Mode.NORMAL, marking.choose_substituted),
    # After the substitutes: a VM that is being replaced does not use up the step of a rollout.
    PlanPhase("choose the templates of new VMs", Mode.NORMAL, sources.choose_sources),
    # After failed VMs and templates: it needs the number of missing VMs, and the template that they may have.
    PlanPhase("start warm VMs", Mode.NORMAL, starting.start_warm_vms),
    # --- Scaling: after the group above, which decides what is compared with the replicas ---
    PlanPhase(
        "scale slots",
        Mode.NORMAL,
        _scale_slots,
        applies=lambda context: bool(context.fleet.identity),
    ),
    PlanPhase(
        "scale pools", Mode.NORMAL, _scale_pools, applies=lambda context: not context.fleet.identity
    ),
    PlanPhase("report the VMs above a cost limit", Mode.FROZEN | Mode.NORMAL, affordable.report),
    # After scaling: it assigns the creations to the lost VMs.
    PlanPhase(
        "name the substitutes for a failed zone",
        Mode.NORMAL,
        zone_loss.finish,
        applies=zone_loss.applies,
    ),
    # After scaling: it needs the creations that are blocked.
    PlanPhase("find room for blocked creations", Mode.NORMAL, _find_room),
    # --- Work on single VMs ---
    # After scaling: VMs that the scale-in deletes do not count as serving, and get no other work.
    PlanPhase("continue replacements, repairs and restarts", Mode.NORMAL, replacement.advance_work),
    # These three come after scaling and replacements, so that they tag no VM which those delete.
    PlanPhase("end the holds of VMs that run again", Mode.NORMAL, failed_instances.end_holds),
    PlanPhase(
        "untag adopted VMs that are no longer surplus", Mode.NORMAL, adoption.remove_surplus_tags
    ),
    PlanPhase("tag VMs with their pools", Mode.NORMAL, pool_changes.tag_members),
    # After scaling and replacements: a quorum fleet loses no voter while those take another out of service.
    PlanPhase("delete the VMs of removed pools", Mode.NORMAL, _empty_removed_pools),
    # After the scale-in and removed pools: their VMs are deleted only when they are drained.
    PlanPhase("drain VMs before their deletion", Mode.NORMAL, scale_in_drain.drain_first),
    # After replacements and drains: it stores their disruption records, and ends those that no phase has continued.
    PlanPhase("begin new disruptions and record all", Mode.NORMAL, record_updates.update_records),
    # After replacements: it records what their deletions leave behind.
    PlanPhase("record vacated places", Mode.NORMAL, promised_places.record_deletions),
    # After replacements, which put failed VMs into its record, and after the disruption records: their stages tell which drains are over.
    PlanPhase(
        "begin and end quarantines", Mode.NORMAL, quarantine.advance, applies=quarantine.is_in_use
    ),
    # After the deletions of members: the plan does not wait for a voter that it deletes.
    PlanPhase("ask whether new voters are admitted", Mode.NORMAL, admission.ask_voters),
    # After deletions and restarts: their VMs get no extension.
    PlanPhase("install extensions", Mode.NORMAL, extensions.install),
    # After the phases that delete, restart or change members: it leaves out those VMs.
    PlanPhase("apply spec.tags", Mode.NORMAL, member_tags.update_tags),
    # After the deletions: it leaves out those VMs.
    PlanPhase("untag substitutes that stay for good", Mode.NORMAL, tagging.remove_tags),
    PlanPhase("report drift", Mode.OBSERVE_ONLY | Mode.NORMAL, drift.report),
    # After drains and disruption records: it deallocates VMs that the scale-in would delete now, and adds to these records.
    PlanPhase("refill warm pools", Mode.NORMAL, _refill_warm_pools),
    # After drains and warm pools, which decide that some admitted VMs are not deleted in this pass.
    PlanPhase("delete the VMs that the gate has admitted", Mode.ANY, steps.add_deletions),
    # --- What follows from the steps so far ---
    # After operations, quarantines and warm pools: it copies their records.
    PlanPhase("tag VMs with their roles and pending operations", Mode.NORMAL, _copy_records),
    # After failed VMs and repairs: it gets what they leave of the limit on deletions that no spec asks for.
    PlanPhase("delete orphaned resources", Mode.NORMAL, orphan_deletion.plan_cleanup),
    # After replacements: it records the VMs that they delete first.
    PlanPhase("keep quota for successors", Mode.NORMAL, kept_quota.update_record),
    # After the disruption records: it is stored with the first mark.
    PlanPhase("record the VMs that are down", Mode.NORMAL, down_surplus.update_record),
    # After scaling: the record includes the VMs that are created or started.
    PlanPhase(
        "record what the cost limits allow",
        Mode.FROZEN | Mode.NORMAL,
        cost.update_record,
        applies=cost.is_in_use,
    ),
    # After the deletion of the fleet, which announces that of the scale set only if nothing is blocked.
    PlanPhase("create and remove locks", Mode.DELETING | Mode.NORMAL, managed_locks.plan_locks),
    PlanPhase("report locks that stay", Mode.OBSERVE_ONLY, managed_locks.report_kept_locks),
    # After the deletion of the fleet: it withdraws that of the scale set until the last hook has answered.
    PlanPhase(
        "call the hooks for VMs that are gone",
        Mode.DELETING | Mode.NORMAL,
        gone_hooks.clean_up,
        applies=lambda context: bool(context.fleet.gone_hooks),
    ),
    # After all changes of members: a new VM replaces an old one only if no step takes it out of service.
    PlanPhase(
        "migrate from the old scale set",
        Mode.NORMAL,
        migration.migrate,
        applies=migration.is_in_use,
    ),
    PlanPhase(
        "report the progress of the migration",
        Mode.FROZEN | Mode.OBSERVE_ONLY | Mode.DELETING,
        partial(migration.migrate, acts=False),
        applies=migration.is_in_use,
    ),
    # It judges the spread that the deletions and the creations leave.
    PlanPhase("report spare VMs", Mode.ANY, spare.add_notes, applies=spare.is_wanted),
    # After all creations, including those for warm pools: they share the free addresses.
    PlanPhase(
        "choose the subnets of new VMs",
        Mode.ANY,
        subnet_choice.choose,
        applies=subnet_choice.has_subnets,
    ),
)
"""The order is part of the behaviour: it also is the order of the steps and blocked changes of a plan."""
