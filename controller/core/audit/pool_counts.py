"""Why a pool has fewer VMs, if its count is not the one in its spec."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.autoscale.counts import read_counts
from controller.core.autoscale.events import override_text
from controller.core.model.reasons import Reason

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.autoscale.decision import Decision
    from controller.core.autoscale.replicas import PoolCount
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet, Pool


def count_reasons(
    fleet: Fleet, observed: Observed, plan: Plan, decisions: Mapping[str, Decision]
) -> list[str]:
    """Return a sentence for each pool that a plan scales in to a count that an override or ``autoscale`` has set."""
    victims = {
        one.instance
        for step in plan.deletes
        if step.reason is Reason.SCALE_IN
        for one in step.victims
    }
    counts = read_counts(fleet, observed) if victims else {}
    shrinking = {one.pool or "" for one in observed.members if one.name in victims}
    return [
        f"pool {pool.name}: " * bool(pool.name)
        + _why(pool, counts[pool.name], decisions.get(pool.name))
        for pool in fleet.pools
        if pool.name in counts and pool.name in shrinking
    ]


def _why(pool: Pool, found: PoolCount, decision: Decision | None) -> str:
    override = found.state.override
    if override and override.replicas == found.count:
        return f"override of {override_text(override)}"
    if pool.autoscale is None:
        return f"{found.count}, because an override has ended"
    count = min(found.count, pool.autoscale.max_replicas)
    return f"{count}, set by autoscale" + (f": {decision.reason}" if decision else "")
