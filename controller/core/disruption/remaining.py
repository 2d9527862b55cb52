"""The replacements that are still to come, all at once, for the forecast of a plan.

It is known which VMs they delete even if it is unknown when: a rollout can be paused, or wait for quota. Each new VM is
expected in the place of the old one.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import count
from typing import TYPE_CHECKING

from controller.core.disruption import rebalance
from controller.core.model.reasons import REPLACEMENTS, Prevented, Reason
from controller.core.model.serials import member_name
from controller.core.model.steps import Create, Delete, Victim
from controller.core.model.tags import REPLACES
from controller.core.rollout import advance
from controller.core.rollout.members import good_version
from controller.core.rollout.progress import State
from controller.core.rollout.versions import digest_of
from controller.core.stateful.names import slot_key
from controller.spec.values import Action
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.disruptions import Disruption
    from controller.core.model.observed import Member
    from controller.core.model.steps import Plan
    from controller.spec.values import Pool


_NEVER = frozenset(
    {
        Prevented.NEEDS_REPLACEMENT,
        Prevented.SWITCHED_OFF,
        Prevented.MAX_DELETE,
        Prevented.DATA_DISKS,
        Prevented.SLOT,
        Prevented.COST_LIMIT,
        Prevented.TEMPLATE_UNKNOWN,
    }
)


def plan_remaining(
    context: PlanningContext, plan: Plan, forecast: Collection[str] = ()
) -> Plan | None:
    """Return a plan whose steps are the remaining replacements; None if there are none. It must not be executed.

    ``forecast`` are the VMs of earlier such plans, which are not replaced again.
    """
    found = _replaced(context, plan, forecast)
    if not found:
        return None
    reasons = {name: one.reason for name, one in found.items()}
    serials = count(plan.reservation.next)
    creates = [
        _create(
            member_name(context.fleet.vm_prefix, next(serials)), context, old, reasons[old.name]
        )
        for pool in context.fleet.pools
        for old in _needing_successor(context, pool, reasons)
    ]
    deletes = [
        Delete(reason, (Victim(name, found[name].why),), inferred=reason is Reason.UNHEALTHY)
        for name, reason in sorted(reasons.items())
    ]
    reservation = replace(plan.reservation, reserve_to=next(serials))
    return replace(plan, steps=(*creates, *deletes), reservation=reservation)


def _replaced(
    context: PlanningContext, plan: Plan, forecast: Collection[str]
) -> dict[str, Disruption]:
    """Return the VMs that are replaced, by name, without those that must not be deleted."""
    return {
        one.instance: one
        for one in plan.disruptions
        if is_replaced(one)
        and context.blockers.may_delete(one.instance)
        and one.instance not in forecast
    }


def is_replaced(one: Disruption) -> bool:
    """Whether a VM will certainly be replaced, unless it recovers or is protected."""
    is_never = one.waits is not None and one.waits.reason in _NEVER
    # Whether rebalancing finds a place for the next VM is unknown.
    is_certain = (
        one.is_outstanding and one.reason not in rebalance.REASONS
    ) or one.reason is Reason.EXPIRED
    return (
        one.action is Action.REPLACE and one.reason in REPLACEMENTS and is_certain and not is_never
    )


def _needing_successor(
    context: PlanningContext, pool: Pool, replaced: Mapping[str, Reason]
) -> Iterator[Member]:
    """Yield as many of the replaced VMs as the pool lacks without them, first those without a successor."""
    members = context.members_of(pool, context.by_phase.active)
    succeeded = {one.instance.tags.get(REPLACES) for one in members}
    old = [one for one in members if one.name in replaced]
    lacking = max(0, pool.count - (len(members) - len(old)))
    yield from sorted(old, key=lambda one: one.name in succeeded)[:lacking]


def _create(name: str, context: PlanningContext, old: Member, reason: Reason) -> Create:
    pool = context.pools[old.name]
    progress = advance.advance(context).get(pool.name)
    earlier = (
        good_version(context, progress)
        if progress and progress.state is State.ROLLED_BACK
        else None
    )
    return Create(
        instance=name,
        pool=pool.name,
        zone=old.instance.zone,
        fault_domain=old.instance.fault_domain,
        size=(earlier or pool).sizes[0].name,
        priority=old.instance.priority if pool.spot else Priority.REGULAR,
        reason=reason,
        why="its place and size can change until it is created",
        replaces=old.name,
        version=digest_of(earlier) if earlier else "",
        slot=slot_key(context.fleet, old.instance),
    )
