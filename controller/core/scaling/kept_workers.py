"""Pools whose VMs are deallocated for now, but will run again."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Pool


def is_switched_off(context: PlanningContext, pool: Pool) -> bool:
    """Whether a pool with ``how: Deallocate`` runs no VM but is not empty: it keeps VMs, or a schedule limits it.

    Adopted VMs that stay do not count: they are never deallocated, and try no template.
    """
    if not (pool.autoscale and context.fleet.scale_in.deallocates):
        return False
    present = () if context.fleet.replaces_adopted else context.by_phase.active
    if pool.count > sum(member.adopted for member in context.members_of(pool, present)):
        return False
    members = (*context.observed.owned, *context.observed.warm)
    keeps_vms = not pool.count and any((member.pool or "") == pool.name for member in members)
    return keeps_vms or pool.autoscale.min_replicas > pool.count
