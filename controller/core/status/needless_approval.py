"""Finds an approval that nobody has to give, because the surplus leaves by itself. The fleet is not stalled for it."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_notes import PROGRESS_DEADLINE
from controller.core.disruption.disruption_records import parse_records, read_records
from controller.core.disruption.quarantine_record import read_entries
from controller.core.lifecycle import adoption
from controller.core.model.availability import Phase, classify
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import BEHIND_OTHERS, SELF_ENDING, Reason
from controller.core.protection.approvals import needed_approval
from controller.core.protection.locks import read_only_lock
from controller.core.protection.requested_removal import requested_removal
from controller.core.status.failing_creations import creations_keep_failing
from controller.core.status.lasting_waits import goes_on
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.steps import Plan


def surplus_is_leaving(
    context: PlanningContext,
    plan: Plan,
    context_without: Callable[[Collection[str]], PlanningContext],
) -> bool:
    """Whether an approval is asked for only because of VMs that leave without one: failed creations, and those for a quarantine.

    ``context_without`` returns the input that the plan would have if some VMs were gone.
    """
    if not (plan.approval and plan.awaits_approval and 0 < plan.desired < plan.observed):
        return False
    kept = {blocked.instance for blocked in plan.blocked if blocked.reason not in SELF_ENDING}
    if not plan.held:
        # The approval would delete nothing, and what keeps a failed creation is reported itself.
        kept -= {blocked.instance for blocked in plan.obstacles}
    # A failed creation that is tried again leaves no room for a VM of a removed pool.
    refilled = {step.pool for step in plan.creates if step.reason is Reason.FAILED_CREATE}
    going = {
        vm.name
        for vm in context.by_phase.failed
        if classify(vm.instance, context.now) in {Phase.FAILED_CREATE, Phase.HUNG}
        if vm.name not in kept and context.pools[vm.name].wanted.desired
        if context.pools[vm.name].name not in refilled
    }
    going |= _entering_quarantine(context, plan)
    if not going:
        return False
    after = context_without(going)
    # This plan records the wait. Except for an adoption, that outlasts smaller numbers.
    is_lasting = not adoption.surplus(context) or context.observed.others
    return not (needed_approval(after) or (is_lasting and requested_removal(after)))


def _entering_quarantine(context: PlanningContext, plan: Plan) -> set[str]:
    """Return the VMs whose drain for a quarantine goes on, or follows work that does."""
    if read_only_lock(context.fleet.ref.id, context.observed.locks):
        return set()  # The scale set cannot record a quarantine.
    entries = read_entries(context.observed)
    in_time = {
        name
        for name, record in context.disruption_records.items()
        if record.key in entries and record.action is Action.DRAIN
        if not _is_late(context, record)
    }
    continues = _goes_on_without_approval(context, plan)
    return in_time & {
        work.instance
        for work in plan.disruptions
        if work.waits is None
        or (work.stage is Stage.DRAINING and not work.needs_person)
        or (work.waits.reason in BEHIND_OTHERS and continues)
    }


def _is_late(context: PlanningContext, record: DisruptionRecord) -> bool:
    """Whether a drain should long have begun, or become a quarantine. A plan cannot tell failing requests from missing passes."""
    drain = context.fleet.drain
    due = record.first_drained_at if record.is_provisional else record.drained_at
    if due and drain and drain.hooks and not record.is_provisional:
        # Without hooks, a quarantine does not wait for the timeout.
        due += timedelta(minutes=drain.timeout_minutes)
    return due is not None and context.now - due >= PROGRESS_DEADLINE


def _goes_on_without_approval(context: PlanningContext, plan: Plan) -> bool:
    """Whether a fleet goes on by more than the deletions that wait for an approval, and creations that keep failing."""
    held = plan.held
    unheld = replace(plan, steps=tuple(step for step in plan.steps if step not in held))
    if _only_gives_up_turns(context, plan):
        unheld = replace(unheld, leaving=None)
    return goes_on(unheld, context.now) and not creations_keep_failing(context.observed)


def _only_gives_up_turns(context: PlanningContext, plan: Plan) -> bool:
    """Whether a plan records nothing but that work waits for its turn, which is no progress."""
    planned = set(parse_records(plan.leaving))
    changed = {record.key for record in planned ^ set(read_records(context.observed))}
    return changed <= {record.key for record in planned if record.waits}
