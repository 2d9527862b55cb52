"""The replacements that are still to come, all at once, for the forecast of a plan.

It is known which VMs they delete even if it is unknown when: a rollout can be paused, or wait for quota. Each new VM is
expected in the place of the old one.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import count
from typing import TYPE_CHECKING

from controller.core.model.serials import member_name
from controller.core.model.steps import Create, Delete, Reason, Victim
from controller.core.model.tags import REPLACES
from controller.core.safety.limits import is_observe_only
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.model.steps import Plan
    from controller.spec.values import Pool

_WHY = {
    Reason.DRIFTED: "it is outdated, and is replaced when the rollout reaches it",
    Reason.ASKED: "its replacement was requested",
    Reason.UNHEALTHY: "it is unhealthy",
}


def plan_remaining(context: PlanningContext, plan: Plan) -> Plan | None:
    """Return a plan whose steps are the remaining replacements; None if there are none. It must not be executed."""
    reasons = _reasons(context, plan)
    if not reasons:
        return None
    serials = count(plan.reservation.next)
    creates = [
        _create(member_name(context.fleet.name, next(serials)), pool, old, reasons[old.name])
        for pool in context.fleet.pools
        for old in _needing_successor(context, pool, reasons)
    ]
    deletes = [
        Delete(reason, (Victim(name, _WHY[reason]),), inferred=reason is Reason.UNHEALTHY)
        for name, reason in sorted(reasons.items())
    ]
    reservation = replace(plan.reservation, reserve_to=next(serials))
    return replace(plan, steps=(*creates, *deletes), reservation=reservation)


def _reasons(context: PlanningContext, plan: Plan) -> dict[str, Reason]:
    """Return why VMs are replaced, by name, without those that must not be deleted."""
    if context.fleet.absent or is_observe_only(context.fleet) or plan.is_managed_elsewhere:
        return {}
    reasons = dict.fromkeys((*plan.replacing, *plan.to_replace), Reason.ASKED)
    reasons |= dict.fromkeys(plan.rolling, Reason.DRIFTED)
    reasons |= dict.fromkeys(dict(plan.to_repair), Reason.UNHEALTHY)
    return {name: why for name, why in reasons.items() if context.blockers.may_delete(name)}


def _needing_successor(
    context: PlanningContext, pool: Pool, replaced: Mapping[str, Reason]
) -> Iterator[Member]:
    """Yield as many of the replaced VMs as the pool lacks without them, first those without a successor."""
    members = context.members_of(pool, context.by_phase.staying)
    succeeded = {one.instance.tags.get(REPLACES) for one in members}
    old = [one for one in members if one.name in replaced]
    lacking = max(0, pool.replicas - (len(members) - len(old)))
    yield from sorted(old, key=lambda one: one.name in succeeded)[:lacking]


def _create(name: str, pool: Pool, old: Member, reason: Reason) -> Create:
    return Create(
        instance=name,
        pool=pool.name,
        zone=old.instance.zone,
        fault_domain=old.instance.fault_domain,
        size=pool.sizes[0].name,
        priority=old.instance.priority if pool.spot else Priority.REGULAR,
        reason=reason,
        why="its place and size can change until it is created",
        replaces=old.name,
    )
