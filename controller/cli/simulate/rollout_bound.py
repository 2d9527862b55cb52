"""The least time that a rollout needs in the simulated region."""

from __future__ import annotations

from collections import Counter
from statistics import fmean
from typing import TYPE_CHECKING

from controller.core.disruption import bound
from controller.core.model.reasons import Reason
from controller.spec.values import Action
from providers.simulated.world.extensions import INSTALL_SECONDS
from providers.simulated.world.lifecycle import TRANSITIONS, Phase

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet, Pool


def average_seconds(*phases: Phase) -> float:
    """Return how long a simulated VM takes for these phases."""
    return sum(fmean(TRANSITIONS[phase].seconds) for phase in phases)


def region_times(startup: float = 0.0) -> bound.RegionTimes:
    """Return the average times of the simulated region. ``startup`` is that of its scenario."""
    return bound.RegionTimes(
        creation=average_seconds(Phase.CREATING, Phase.PROVISIONING_OS),
        extension=fmean(INSTALL_SECONDS),
        deletion=average_seconds(Phase.DELETING),
        startup=startup,
    )


def rollout_bound(fleet: Fleet, observed: Observed, plan: Plan, times: bound.RegionTimes) -> float:
    """Return the bound in seconds for the rollouts that begin with a plan: that of the slowest pool."""
    return max((_of_pool(fleet, pool, observed, plan, times) for pool in fleet.pools), default=0)


def _of_pool(
    fleet: Fleet, pool: Pool, observed: Observed, plan: Plan, times: bound.RegionTimes
) -> float:
    own = (
        one for one in plan.disruptions if one.pool == pool.name and one.reason is Reason.DRIFTED
    )
    actions = {one.instance: one.action for one in own if one.instance not in plan.victims}
    if not actions:
        return 0
    if Action.UPDATE in actions.values():
        return bound.update_in_place(fleet, pool, len(actions))
    vms = (member.instance for member in observed.owned if member.name in actions)
    domains = Counter(vm.zone or str(vm.fault_domain) for vm in vms)
    return bound.rollout(fleet, pool, [count for _, count in sorted(domains.items())], times)
