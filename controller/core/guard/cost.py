"""What the guard allows a fleet that a cost limit keeps below its replicas."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.cost.record import parse_record
from controller.core.model import tag_values
from controller.core.model.availability import Answer, serves
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.tags import COST

if TYPE_CHECKING:
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet


def wanted(fleet: Fleet, observed: Observed, plan: Plan) -> int:
    """Return the replicas of the fleet, or the VMs that it was allowed if a limit blocks more."""
    if fleet.quorum or not _is_limited(plan):
        return fleet.count
    recorded = parse_record(tag_values.read(observed, COST)).elements()
    allowed = Counter(one.pool for one in recorded)
    scale_ins = (step for step in plan.deletes if step.reason is Reason.SCALE_IN)
    surplus = {one.instance for step in scale_ins for one in step.victims}
    others = (one for one in observed.owned if one.name not in surplus)
    serving = Counter(one.pool or "" for one in others if _serves(one, observed))
    # A pool that has become smaller keeps its VMs until another one may grow.
    most = Counter({pool.name: max(pool.count, serving[pool.name]) for pool in fleet.pools})
    return min(fleet.count, (most & (allowed or serving)).total())


def _is_limited(plan: Plan) -> bool:
    return any(one.reason is Prevented.COST_LIMIT for one in plan.blocked)


def _serves(member: Member, observed: Observed) -> bool:
    return serves(member.instance, observed.observed_at) is Answer.YES
