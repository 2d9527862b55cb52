"""The rules that keep VMs in a scale-in, besides locks and holds."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.protection.min_serving import count_serving
from controller.core.protection.quorum import voting_group
from controller.core.scaling import last_proven, substitutes

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.scaling.victims import DeletionGuard


def for_scale_in(
    context: PlanningContext, active: Sequence[Member], missing: int
) -> tuple[DeletionGuard, ...]:
    """Return all rules. ``missing`` serving VMs may be deleted early."""
    # VMs that are being replaced serve until they are deleted.
    counted = {member.name for member in active}
    replaced = [
        member
        for member in context.by_phase.active
        if member.name in context.decisions.replacing and member.name not in counted
    ]
    present = (*active, *replaced)
    guards: tuple[DeletionGuard, ...] = (
        *substitutes.guards(context, active),
        *last_proven.guards(context),
        count_serving(context, present, missing),
        *_of_features(context),
    )
    if context.fleet.quorum is None:
        return guards
    return *guards, voting_group(context, (*present, *context.by_phase.outside))


def for_substitutes(context: PlanningContext) -> tuple[DeletionGuard, ...]:
    """Return the rules for a VM whose place another one has taken, apart from the number of serving VMs."""
    return *last_proven.guards(context), *_of_features(context)


def _of_features(context: PlanningContext) -> list[DeletionGuard]:
    return [guard for rule in context.scale_in_rules if (guard := rule(context))]
