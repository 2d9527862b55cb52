"""Adds up what a fleet costs over several passes."""

from __future__ import annotations

from dataclasses import dataclass, replace
from decimal import Decimal
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.prices import PlanCost, PricedVm

_SECONDS_PER_HOUR = 3600


@dataclass(frozen=True, slots=True)
class Spending:
    """What a fleet has cost until ``until``. The VMs that a pass observes count until the next pass.

    ``course`` compares the VMs of the first pass with those of the last. ``highest`` is the highest cost of an hour.
    Amounts leave out the ``unpriced`` VMs.
    """

    course: PlanCost
    until: datetime
    total: Decimal = Decimal(0)
    highest: Decimal = Decimal(0)
    unpriced: frozenset[PricedVm] = frozenset()

    def continued(self, until: datetime) -> Spending:
        """Return the spending if nothing changes until then."""
        hours = Decimal(max(0.0, (until - self.until).total_seconds())) / _SECONDS_PER_HOUR
        return replace(self, until=until, total=self.total + hours * self.course.after.amount)


def after_pass(spending: Spending | None, cost: PlanCost | None) -> Spending | None:
    """Add a pass whose plan has this cost; None stands for no passes, and for no prices."""
    if cost is None:
        return spending
    so_far = spending.continued(cost.at) if spending else Spending(cost, cost.at)
    return replace(
        so_far,
        course=replace(so_far.course, after=cost.before),
        highest=max(so_far.highest, cost.before.amount),
        unpriced=so_far.unpriced.union(cost.before.unpriced),
    )
