"""What the rules of the guard look at."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING

from controller.core.guard import quarantine as guard_quarantine
from controller.core.guard import warm_pool
from controller.core.model.observed import Memory
from controller.core.model.steps import Tag
from controller.core.model.tags import POOL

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
        return replace(self, observed=observed, plan=plan)

    @cached_property
    def for_members(self) -> Proposal:
        """The proposal without VMs in quarantine or in a warm pool.

        A VM that enters a warm pool counts as scaled in. One that is adopted, or assigned to another pool, counts as that already.
        """
        rest = self.without_quarantine
        observed, plan = warm_pool.for_members(self.fleet, rest.observed, rest.plan)
        return replace(self, observed=_with_joined(observed, plan), plan=plan)


def _with_joined(observed: Observed, plan: Plan) -> Observed:
    steps = (step for step in plan.steps if isinstance(step, Tag))
    pools = {step.instance: step.tags[POOL] for step in steps if POOL in step.tags}
    if not pools:
        return observed
    members = (
        replace(vm, owned=True, pool=pools[vm.name]) if vm.name in pools else vm
        for vm in observed.members
    )
    return replace(observed, members=tuple(members))
