"""A scale-out takes VMs from the warm pool before it creates any."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.memory_updates import failure_of
from controller.core.disruption import disruption_records, rebalance
from controller.core.model import unavailable_offerings
from controller.core.model.availability import (
    LEAVING,
    Answer,
    Availability,
    AvailabilitySource,
    AvailabilityState,
    Phase,
    classify,
)
from controller.core.model.reasons import Prevented
from controller.core.model.tags import REPLACES
from controller.core.placement import spot_mix
from controller.core.protection import suspension
from controller.core.scaling import scaling
from controller.core.scaling.new_budget import new_budget
from controller.core.warm_pool import fitness
from controller.core.warm_pool.draft import open_draft
from controller.core.warm_pool.record import WarmStage, is_deallocated
from controller.spec.values import Action, Process, WhenUnsatisfiable
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.warm_pool.draft import WarmPoolDraft
    from controller.spec.values import Pool

START_TIMEOUT = timedelta(minutes=10)
"""A VM that does not run after this time is no longer waited for."""
_AFTER_ERROR = timedelta(minutes=10)
_GOING_OFF = frozenset({PowerState.DEALLOCATING, PowerState.DEALLOCATED})
_NO_ROOM = frozenset(
    {
        Prevented.QUOTA,
        Prevented.NO_CAPACITY,
        Prevented.NOT_OFFERED,
        Prevented.SUBNET_FULL,
        Prevented.NO_NAT_PORT,
        Prevented.SET_LIMIT,
    }
)
"""Reasons against a new VM that do not apply to one that exists."""
_WHY = "a VM is missing, and this one from the warm pool starts faster than a new one"


def start_warm_vms(context: PlanningContext, draft: PlanDraft) -> None:
    """Begin the decisions about warm pools, if the fleet has or wants any: start VMs for the pools that lack some."""
    draft.warm_pool = open_draft(context, draft)
    if draft.warm_pool:
        take(draft.warm_pool, draft.active)


def with_started(context: PlanningContext, draft: PlanDraft) -> PlanningContext:
    """Return a context in which the VMs that the plan takes from warm pools count for their pools."""
    pools = {member.name: pool for member in draft.started if (pool := context.pool_of(member))}
    return with_pools(context, pools)


def take(warm_draft: WarmPoolDraft, active: Sequence[Member]) -> None:
    """Start VMs for the pools that lack some."""
    context, draft = warm_draft.context, warm_draft.draft
    for pool in context.fleet.pools:
        if context.fleet.is_frozen and not pool.autoscale:
            continue
        available = [vm for vm in warm_draft.of_pool(pool) if _is_available(warm_draft, pool, vm)]
        available = _in_right_places(warm_draft, pool, available, active)
        # A VM and its successor take one place, also if the successor is deallocated. Otherwise a second one would be created.
        succeeded = {_replaced_by(context, vm) for vm in (*active, *available)}
        staying = [member for member in active if member.name not in succeeded]
        present = context.members_of(pool, (*staying, *context.unclaimed))
        for member in _chosen(warm_draft, pool, available, present):
            if _is_affordable(warm_draft, pool, member, active):
                _bring_in(warm_draft, member)
        if available and context.fleet.placement.when_unsatisfiable is WhenUnsatisfiable.RELAX:
            larger = with_started(context, draft)
            for member in _in_place_of_new(larger, pool, available, [*active, *draft.started]):
                if _is_affordable(warm_draft, pool, member, active):
                    _bring_in(warm_draft, member)


def _in_right_places(
    warm_draft: WarmPoolDraft, pool: Pool, available: list[Member], active: Sequence[Member]
) -> list[Member]:
    """If a pool lacks only successors, leave out the VMs that would weaken a promise or rebalance nothing: a scale-in would put them back."""
    context, awaited = warm_draft.context, warm_draft.context.decisions.awaited
    successors = len(awaited.origins_of(pool.name)) if awaited else 0
    staying = [vm for vm in active if vm.name not in context.decisions.replacing]
    if awaited is None or not 0 < pool.count - len(context.members_of(pool, staying)) <= successors:
        return available
    return [
        vm
        for vm in available
        if warm_draft.entry(vm).stage is WarmStage.STARTING
        or (
            awaited.origin_for(pool.name, context.topology.domain_of(vm))
            and not rebalance.is_no_better(context, pool, vm)
        )
    ]


def _replaced_by(context: PlanningContext, successor: Member) -> str | None:
    """Return the VM in whose place this one was created, if it is being replaced now."""
    name = successor.instance.tags.get(REPLACES)
    return name if name in context.decisions.replacing else None


def _is_affordable(
    warm_draft: WarmPoolDraft, pool: Pool, member: Member, active: Sequence[Member]
) -> bool:
    """Whether the cost limits allow the start of a VM. If not, the creation that is tried instead reports them."""
    context, found = warm_draft.context, member.instance
    if context.observed.costs is None or _is_on_its_way(warm_draft, member):
        return True
    costs = new_budget(context, (*active, *warm_draft.draft.started)).costs
    return not (costs and costs.refusal(pool, found.size, found.priority))


def _in_place_of_new(
    context: PlanningContext, pool: Pool, available: list[Member], active: Sequence[Member]
) -> Iterator[Member]:
    """Yield VMs that exceed ``maxSkew``, if new ones would be created in their domains as well, or cannot be created."""
    present = context.members_of(pool, active)
    if len(present) >= pool.count:
        return
    change = next(one for one in scaling.scale(context, active) if one.pool.name == pool.name)
    planned = Counter(one.cell.domain for one in (change.placed.choices if change.placed else ()))
    blocked, domains = sum(one.reason in _NO_ROOM for one in change.blocked), change.after.copy()
    for member in sorted(available, key=lambda one: domains[context.topology.domain_of(one)]):
        name = context.topology.domain_of(member)
        if planned[name]:
            planned[name] -= 1
            yield member
        elif blocked and _is_below_caps(context, domains, member):
            blocked -= 1
            domains[name] += 1
            yield member


def with_pools(context: PlanningContext, pools: dict[str, Pool]) -> PlanningContext:
    """Return the context with the pools of more VMs, which do not serve."""
    if not pools:
        return context
    off = dict.fromkeys(pools, Answer.NO)
    starting = Availability(
        AvailabilityState.STARTING,
        Phase.STOPPED,
        AvailabilitySource.AZURE,
        "it comes from the warm pool",
    )
    return replace(
        context,
        pools={**context.pools, **pools},
        availability={**context.availability, **dict.fromkeys(pools, starting)},
        serving={**context.serving, **off},
        health={**context.health, **off},
    )


def is_late(warm_draft: WarmPoolDraft, member: Member) -> bool:
    """Whether a VM has been starting for too long."""
    started_at = warm_draft.entry(member).started_at
    return started_at is not None and abs(warm_draft.context.now - started_at) > START_TIMEOUT


def _is_available(warm_draft: WarmPoolDraft, pool: Pool, member: Member) -> bool:
    context, stage = warm_draft.context, warm_draft.entry(member).stage
    is_running = member.instance.power_state is PowerState.RUNNING
    # If the VM runs, it may be only the pass that is late.
    has_timed_out = is_late(warm_draft, member) and not is_running
    if fitness.defect(context, pool, member) or has_timed_out:
        return False
    if is_deallocated(member):
        return stage is not WarmStage.NEW and _may_start(context, pool, member)
    if stage is WarmStage.NEW:
        is_leaving = classify(member.instance, context.now) in LEAVING
        return not (is_leaving or fitness.broken_since(context, pool, member))
    # A new VM would stay for good beside one that keeps its disks, so the end of its deallocation is awaited.
    is_awaited = warm_draft.entry(member).is_kept and member.instance.power_state in _GOING_OFF
    is_free = is_running and not disruption_records.is_busy(member.instance)
    return stage is WarmStage.STARTING or is_awaited or is_free


def _may_start(context: PlanningContext, pool: Pool, member: Member) -> bool:
    """Whether a start can succeed. If that is doubtful, a new VM is faster, because it may get another size or zone."""
    found, failure = member.instance, failure_of(context.memory, member.name, Action.START)
    if failure and failure.detail and context.now < max(failure.until, failure.at + _AFTER_ERROR):
        return False
    refused = unavailable_offerings.find_unavailable(
        context.memory,
        context.observed.catalog,
        zone=unavailable_offerings.place_of(found.zone, found.fault_domain),
        size=found.size,
        priority=found.priority,
        template=pool.template.fingerprint,
        within=unavailable_offerings.within(pool.template.document),
    )
    is_suspended = suspension.active(context.fleet, Process.CREATE, context.now)
    return not (refused or is_suspended or fitness.is_locked(context, member))


def _chosen(
    warm_draft: WarmPoolDraft, pool: Pool, available: list[Member], present: Sequence[Member]
) -> Iterator[Member]:
    """Yield the VMs to take: those on their way, and others where the spread allows one. The rest is left to creations."""
    context = warm_draft.context
    domains = context.domains(present)
    priorities = Counter(one.instance.priority for one in present)
    targets = spot_mix.targets(pool.spot, pool.count)

    def rank(one: Member) -> tuple[bool, bool, bool, float, str]:
        priority, share = (
            one.instance.priority,
            _share(context, domains, context.topology.domain_of(one)),
        )
        return (
            not _is_on_its_way(warm_draft, one),
            _replaced_by(context, one) is None,
            priorities[priority] >= targets[priority],
            share,
            one.name,
        )

    for _ in range(pool.count - len(present)):
        if not available:
            return
        fitting = (
            one
            for one in available
            if _is_on_its_way(warm_draft, one) or _fits(context, domains, one)
        )
        member = min(fitting, key=rank, default=None)
        if member is None:
            domains[
                min(context.topology.eligible, key=lambda name: _share(context, domains, name))
            ] += 1
            continue
        available.remove(member)
        domains[context.topology.domain_of(member)] += 1
        priorities[member.instance.priority] += 1
        yield member


def _is_on_its_way(warm_draft: WarmPoolDraft, member: Member) -> bool:
    return not is_deallocated(member) or warm_draft.entry(member).stage is WarmStage.STARTING


def _share(context: PlanningContext, domains: Counter[str], name: str) -> float:
    return domains[name] / max(1, context.fleet.placement.weights.get(name, 1))


def _fits(context: PlanningContext, domains: Counter[str], member: Member) -> bool:
    """Whether one more VM in the domain of this one keeps to ``maxSkew`` and the caps. ``domains`` counts those of its pool."""
    where, name = context.fleet.placement, context.topology.domain_of(member)
    lowest = min(_share(context, domains, one) for one in context.topology.eligible)
    is_even = _share(context, domains, name) - lowest < where.max_skew
    return (is_even or fitness.is_kept(context, member)) and _is_below_caps(
        context, domains, member
    )


def _is_below_caps(context: PlanningContext, domains: Counter[str], member: Member) -> bool:
    cap, name = context.fleet.placement.cap(context.fleet.count), context.topology.domain_of(member)
    if not cap:
        return True
    other_pools = sum(
        context.topology.domain_of(one) == name
        and context.pool_of(one) is not context.pool_of(member)
        for one in context.by_phase.active
    )
    return domains[name] + other_pools < cap


def _bring_in(warm_draft: WarmPoolDraft, member: Member) -> None:
    warm_draft.joining.add(member.name)
    warm_draft.draft.started.append(member)
    is_new = warm_draft.entry(member).stage is WarmStage.NEW
    if is_deallocated(member):
        warm_draft.start(member, _WHY)
    elif is_new or member.instance.power_state is PowerState.RUNNING:
        warm_draft.release(member)
