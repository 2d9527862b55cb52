"""The guard's rules about counts that do not come from the spec alone. It reads their tag on its own."""

from __future__ import annotations

import hashlib
import re
from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason
from controller.core.model.steps import Create, Install, Operate, Prepare, Traffic
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.guard.proposal import Proposal
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet, Pool

_TAG = "evenkeel-replicas"


def check(proposal: Proposal) -> Iterator[str]:
    """VMs are created and deleted only for a count that is within its limits and recorded. A frozen fleet only grows."""
    fleet, observed, plan = proposal.fleet, proposal.observed, proposal.plan
    if fleet.is_frozen:
        yield from _frozen(fleet, plan)
    if fleet.absent or not (plan.creates or plan.deletes or plan.operations):
        return
    found = observed.scale_set.tags if observed.scale_set else {}
    stored = " ".join(text for name, text in sorted(found.items()) if name.startswith(_TAG))
    recorded = dict(plan.records).get(_TAG, stored)
    for pool in fleet.pools:
        if pool.count > pool.wanted.total or (
            pool.count < pool.wanted.total and not fleet.migration
        ):
            yield f"{_subject(pool, pool.count)}, but only a migration explains that it is not {pool.wanted.total}"
        if pool.autoscale or pool.wanted.total != pool.replicas:
            yield from _count(pool, pool.wanted.total, recorded)


def _subject(pool: Pool, count: int) -> str:
    return f"the count of {f'pool {pool.name}' if pool.name else 'the fleet'} is {count}"


def _count(pool: Pool, count: int, recorded: str) -> Iterator[str]:
    key, rules = hashlib.sha256(pool.name.encode()).hexdigest()[:4], pool.autoscale
    entry = re.search(rf"(?:^| ){key}=([0-9]+)/", recorded)
    least = (
        min((rules.min_replicas, *(one.min_replicas for one in rules.off_hours))) if rules else 0
    )
    if rules and not least <= count <= rules.max_replicas:
        yield f"{_subject(pool, count)}, but must be between {least} and {rules.max_replicas}"
    elif entry is None or _within_maximum(pool, int(entry[1])) != count:
        yield f"{_subject(pool, count)}, but the scale set would not record that"


def without_approval(fleet: Fleet) -> int:
    """Return how many VMs may be deleted for a lower count. Those above ``maxReplicas`` are deleted for an edit."""
    return sum(max(0, _within_maximum(pool, pool.wanted.left) - pool.count) for pool in fleet.pools)


def _within_maximum(pool: Pool, number: int) -> int:
    return min(number, pool.autoscale.max_replicas) if pool.autoscale else number


def _frozen(fleet: Fleet, plan: Plan) -> Iterator[str]:
    growing = {pool.name for pool in fleet.pools if pool.autoscale}
    for step in plan.steps:
        adds = (isinstance(step, Create) and step.pool in growing) or isinstance(step, Install)
        prepares = isinstance(step, Prepare) and step.slot.rpartition("/")[0] in growing
        starts = isinstance(step, Operate) and step.action is Action.START
        restores = isinstance(step, Traffic) and not step.stops
        if not (adds or prepares or restores or (starts and step.reason is Reason.WARM_POOL)):
            yield f"a frozen fleet would get a change that adds no VM ({step.reason})"
