"""The quota and the cost that the new VMs of a plan may use."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.cost.planning import allowance
from controller.core.model import unavailable_offerings
from controller.core.placement.offerings import QuotaBudget

if TYPE_CHECKING:
    from collections.abc import Iterable

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def new_budget(context: PlanningContext, active: Iterable[Member]) -> QuotaBudget:
    """Return the budget before any creation. ``active`` are the VMs that count towards their pools."""
    observed = context.observed
    tried = unavailable_offerings.in_trial(context.memory, observed)
    if observed.costs is None:
        return QuotaBudget(observed.catalog, tried=tried)
    return QuotaBudget(observed.catalog, tried=tried, costs=allowance(context, active))
