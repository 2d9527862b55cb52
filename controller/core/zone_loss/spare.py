"""What ``spare: Zone`` adds to a fleet, and whether its present spread keeps the promise."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.model.phrases import counted
from controller.core.rollout import outage

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext


def is_wanted(context: PlanningContext) -> bool:
    """Whether a pool has spare VMs."""
    return any(pool.spare for pool in context.fleet.pools)


def add_notes(context: PlanningContext, draft: PlanDraft) -> None:
    """Add the notes about spare VMs."""
    draft.notes += notes(context, draft)


def notes(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """Say how many VMs are spare, and warn if the loss of a zone would leave too few nevertheless."""
    deleted = {one.name for one in draft.deleted}
    for pool in () if context.fleet.absent else context.fleet.pools:
        if not pool.spare_in_force:
            continue
        name, needed = f"pool {pool.name}: " * bool(pool.name), pool.count - pool.spare_in_force
        yield (
            f"{name}spare: Zone adds {counted(pool.spare_in_force, 'VM')} to {counted(needed, 'replica')} "
            f"({round(100 * pool.spare_in_force / needed)} % more)"
        )
        members = context.members_of(pool, context.by_phase.active)
        zones = context.domains(one for one in members if one.name not in deleted)
        for other, placed in draft.placed:
            zones += Counter(one.cell.domain for one in placed.choices if other.name == pool.name)
        for zone, most in zones.most_common(1):
            left = zones.total() - most
            if left < needed and not outage.failing_domains(context):
                yield f"warning: {name}the loss of zone {zone} would leave {left} of {needed} VMs"
