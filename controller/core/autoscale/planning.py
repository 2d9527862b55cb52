"""What the counts of pools mean for a plan: which deletions need no approval, and the new value of their tag."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.autoscale import counts
from controller.core.lifecycle import adoption
from controller.core.model import tag_values
from controller.core.model.availability import Answer
from controller.core.model.tags import REPLICAS, SUBSTITUTE_FOR
from controller.core.protection.limits import is_observe_only

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.steps import Plan


def automatic_deletions(context: PlanningContext, draft: PlanDraft) -> int:
    """Count the VMs of a scale-in that no edit of the spec has asked for."""
    found = _for_lower_counts(context, draft)
    if draft.explicit and context.fleet.grows_after_zone_loss:
        found = min(len(draft.explicit), found + _returned(context, draft))
    return found


def _returned(context: PlanningContext, draft: PlanDraft) -> int:
    """Count the substitutes that are deleted because the VMs of a failed zone serve again."""
    victims, active = {one.instance for one in draft.explicit}, context.by_phase.active
    named = {one.instance.tags.get(SUBSTITUTE_FOR) for one in active if one.name in victims}
    back = (one.name for one in active if one.name in named and one.name not in victims)
    return sum(context.health[name] is Answer.YES for name in back)


def _for_lower_counts(context: PlanningContext, draft: PlanDraft) -> int:
    """Count those that the autoscaler or an override has asked for."""
    pools = [pool for pool in context.fleet.pools if pool.scaled_from > pool.count]
    if not (pools and draft.explicit) or adoption.surplus(context):
        return 0
    chosen = Counter(
        pool.name for one in draft.explicit if (pool := context.pools.get(one.instance))
    )
    return sum(min(chosen[pool.name], pool.scaled_from - pool.count) for pool in pools)


def new_records(context: PlanningContext, plan: Plan) -> tuple[tuple[str, str], ...]:
    """Return the name and new value of ``evenkeel-replicas``; nothing if it stays as it is."""
    fleet, observed = context.fleet, context.observed
    if plan.is_managed_elsewhere or is_observe_only(fleet) or fleet.absent:
        return ()
    found = counts.read_counts(fleet, observed)
    if not (plan.awaits_approval or fleet.is_frozen):
        # Until now, reverting a lowered maximum has restored the count.
        found = {
            pool.name: found[pool.name].changed_to(pool.count + pool.withheld, context.now)
            for pool in fleet.pools
            if pool.name in found
        }
    text = counts.tag_value(fleet, observed, found)
    return () if text == tag_values.read(observed, REPLICAS) else ((REPLICAS, text),)
