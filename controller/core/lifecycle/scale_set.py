"""The scale set of a fleet: when it is created, and when an existing one cannot be used."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import EnsureSet
from controller.core.placement import network_preflight
from controller.core.protection import locks, suspension
from controller.spec.values import Process

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext


def refusal(context: PlanningContext) -> Blocked | None:
    """Return why the existing scale set cannot be used; None if it can, or if there is none."""
    scale_set = context.observed.scale_set
    if scale_set is not None and not scale_set.flexible:
        detail = (
            f"scale set {context.fleet.ref.name} has Uniform orchestration, which cannot be changed; "
            "use another name in spec.azure.scaleSet"
        )
        return Blocked(Prevented.UNIFORM_SET, detail)
    return None


def ensure(context: PlanningContext, draft: PlanDraft) -> None:
    """Add the step that creates the scale set, if it is missing."""
    # Azure would reject the scale set for the same reasons as the VMs; the plan reports those with the VMs.
    if context.observed.exists or locks.creation_lock(context.fleet.ref, context.observed.locks):
        return
    if network_preflight.blocks_all_pools(context):
        return
    if suspension.active(context.fleet, Process.CREATE, context.now):
        return
    where = context.fleet.placement
    why = f"scale set {context.fleet.ref.name} does not exist in {context.fleet.ref.resource_group}"
    draft.add_step(EnsureSet(Reason.SET_MISSING, why, where.zones, where.fault_domains))
