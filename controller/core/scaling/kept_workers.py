"""Pools whose VMs are deallocated for now, but will run again."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Pool


def is_switched_off(context: PlanningContext, pool: Pool) -> bool:
    """Whether a pool with ``how: Deallocate`` has the count 0 but is not empty: it keeps VMs, or a schedule limits it."""
    if pool.count or not (pool.autoscale and context.fleet.scale_in.deallocates):
        return False
    members = (*context.observed.owned, *context.observed.warm)
    return pool.autoscale.min_replicas > 0 or any((one.pool or "") == pool.name for one in members)
