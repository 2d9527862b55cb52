"""What the rules of the guard look at."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING

from controller.core.guard import quarantine as guard_quarantine
from controller.core.guard import warm_pool
from controller.core.model.observed import Memory
from controller.core.model.reasons import Reason

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet


@dataclass(frozen=True)
class Proposal:
    """A finished plan, with the spec and the observation that it was made for. ``memory`` has the answers of hooks."""

    fleet: Fleet
    observed: Observed
    plan: Plan
    now: datetime
    memory: Memory = field(default_factory=Memory)

    @cached_property
    def without_quarantine(self) -> Proposal:
        """The proposal without the VMs in quarantine and their deletions."""
        observed, plan = guard_quarantine.for_members(self.fleet, self.observed, self.plan)
        # Other rules take a tag step for an adoption or a change of pool.
        steps = tuple(step for step in plan.steps if step.reason is not Reason.RECORD_COPIED)
        return replace(self, observed=observed, plan=replace(plan, steps=steps))

    @cached_property
    def for_members(self) -> Proposal:
        """The proposal without VMs in quarantine or in a warm pool. A VM that enters a warm pool counts as scaled in."""
        rest = self.without_quarantine
        observed, plan = warm_pool.for_members(self.fleet, rest.observed, rest.plan)
        return replace(self, observed=observed, plan=plan)
