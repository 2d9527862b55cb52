"""The rules that keep VMs in a scale-in, besides locks and holds."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption.quarantine_scale_in import NotRequested
from controller.core.model.tags import QUARANTINE
from controller.core.protection.min_serving import count_serving
from controller.core.protection.quorum import voting_group
from controller.core.scaling import last_proven, substitutes
from controller.core.scaling.idle_workers import OnlyIdle
from controller.core.warm_pool.deallocation import OnlyDeallocated

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.scaling.victims import DeletionGuard


def for_scale_in(
    context: PlanningContext, staying: Sequence[Member], missing: int
) -> tuple[DeletionGuard, ...]:
    """Return all rules. ``missing`` serving VMs may be deleted early."""
    # VMs that are being replaced serve until they are deleted.
    counted = {one.name for one in staying}
    replaced = [
        one
        for one in context.by_phase.staying
        if one.name in context.decisions.replacing and one.name not in counted
    ]
    present = (*staying, *replaced)
    guards: tuple[DeletionGuard, ...] = (
        *substitutes.guards(context, staying),
        *last_proven.guards(context),
        count_serving(context, present, missing),
        *_for_workers(context),
        *_for_quarantine(context),
    )
    if context.fleet.quorum is None:
        return guards
    return *guards, voting_group(context, (*present, *context.by_phase.outside))


def for_substitutes(context: PlanningContext) -> tuple[DeletionGuard, ...]:
    """Return the rules for a VM whose place another one has taken, apart from the number of serving VMs."""
    return *last_proven.guards(context), *_for_workers(context), *_for_quarantine(context)


def _for_quarantine(context: PlanningContext) -> list[DeletionGuard]:
    scale_set = context.observed.scale_set
    if scale_set is None or QUARANTINE not in scale_set.tags:
        return []
    return [NotRequested(context)]


def _for_workers(context: PlanningContext) -> list[DeletionGuard]:
    rules = context.fleet.scale_in
    found: list[DeletionGuard] = []
    if rules.deallocates:
        found.append(OnlyDeallocated.of(context))
    if rules.idle_metric:
        found.append(OnlyIdle(context))
    return found
