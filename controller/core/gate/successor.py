"""Checks the successor before a VM that works is drained or removed.

A VM that is gone cannot be brought back. So its successor is first placed on trial, by the code that will create it, in the
fleet as it will be by then.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.cost.planning import rivals_for_part
from controller.core.disruption import promised_places
from controller.core.disruption.budget import budget_of
from controller.core.model import unavailable_offerings, unclaimed
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Reason
from controller.core.model.tags import REPLACES
from controller.core.placement.offerings import ONE_VM_TRIES
from controller.core.rollout import advance, sources
from controller.core.rollout.progress import State
from controller.core.scaling import claims, early_deletion
from controller.core.scaling.new_budget import new_budget
from controller.core.scaling.scaling import Trial
from controller.core.stateful.names import bound_zone, slot_of
from controller.spec.values import Action, WhenUnsatisfiable
from providers.azure_errors import AllocationFailure, allocation_failure
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.model.observed import Member, UnavailableOffering
    from controller.spec.values import Pool


def obstacle(
    context: PlanningContext, candidate: Candidate, leaving: Collection[str] = ()
) -> Blocked | None:
    """Return why a VM that works would get no successor, if it was replaced after those that are ``leaving``."""
    if not _is_a_loss(context, candidate):
        return None
    refusal = _refusal(context, candidate.member, candidate.reason, leaving)
    return refusal and _explained(context, candidate.member, refusal)


def obstacle_to_marking(context: PlanningContext, candidate: Candidate) -> Blocked | None:
    """As ``obstacle``, before any work begins, in a pool without a surge. Elsewhere the mark is what has a successor tried."""
    member, fleet = candidate.member, context.fleet
    pool = context.pools[member.name]
    has_surge = not fleet.identity and budget_of(fleet, pool).surge > 0
    if has_surge or not _is_a_loss(context, candidate):
        return None
    # VMs of one kind get the same answer.
    vm, reason = member.instance, candidate.reason
    place = (context.topology.domain_of(member), _home(context, member, reason))
    kind = (_refusal, pool.name, member.fingerprint, vm.size, vm.priority, place, reason)
    refusal = context.cached(kind, lambda facts: _refusal(facts, member, reason, ()))
    return refusal and replace(_explained(context, member, refusal), instance=member.name)


def _is_a_loss(context: PlanningContext, candidate: Candidate) -> bool:
    """Whether a VM is deleted that would go on working. A broken one is no loss, nor is one that Azure is about to evict."""
    if candidate.action is not Action.REPLACE or candidate.is_imminent:
        return False
    is_down = context.health[candidate.member.name] is Answer.NO
    is_broken = candidate.reason in {Reason.FAILED, Reason.UNHEALTHY} or is_down
    return candidate.is_scheduled or not is_broken


def _refusal(
    context: PlanningContext, member: Member, reason: Reason, leaving: Collection[str]
) -> Blocked | None:
    """Return why the successor of a VM cannot be created; None if it can, or exists."""
    pool = context.pools[member.name]
    # A creation may still be refused, so such a VM is placed again.
    removed = {member.name, *leaving, *(vm.name for vm in context.by_phase.creating)}
    removed |= _broken_and_marked(context)
    # The successor of another VM is not this one's: that VM goes too.
    removed |= promised_places.succeeded_by_others(context, removed)
    absent = removed | context.lost
    staying = [vm for vm in context.by_phase.active if vm.name not in absent]
    lacking = {
        each.name: each.count - len(context.members_of(each, staying))
        for each in context.fleet.pools
    }
    # A slot gets its own VM back, whatever the others have.
    if not context.fleet.identity:
        untagged = context.members_of(pool, context.unclaimed)
        if lacking[pool.name] <= 0:
            return None
        if lacking[pool.name] <= len(untagged):
            # VMs without their tags count against creations, so none would follow. The successor of another VM may fill a vacancy.
            has_successor = any(vm.instance.tags.get(REPLACES) == member.name for vm in staying)
            return None if has_successor else unclaimed.block(untagged, 1)
        if rivals := rivals_for_part(context, member, _target(context, pool, reason)):
            return unclaimed.block(rivals, 1)
    lacking[pool.name] -= 1
    gone = [vm for vm in context.by_phase.live if vm.name in removed]
    # A successor may be only where it keeps the promises, also if the VM is deleted first.
    # Marked VMs without a successor stay in this trial, so their places are not free.
    marked = context.decisions.replacing
    replacing = {name: marked.get(name, reason) for name in (member.name, *leaving)}
    creating = context.by_phase.creating
    decisions = promised_places.with_replacing(context, context.decisions, replacing, creating)
    home = _home(context, member, reason)
    if home and context.fleet.identity:
        # A slot returns to its place whichever other slots are empty.
        decisions = replace(decisions, awaited=None)
    trial = Trial(replace(_after_removal(context, member, gone), decisions=decisions), staying)
    units = max(0, lacking[pool.name]) + 1
    target = _affordable(context, _target(context, pool, reason), staying, units)
    # Missing VMs have the first claim on what the removal frees.
    for other in context.fleet.pools:
        version = target if other is pool else _target(context, other)
        trial.create(other, version, lacking[other.name])
    return next(iter(trial.create(pool, target, 1, home)), None)


def _affordable(
    context: PlanningContext, pool: Pool, staying: Sequence[Member], units: int
) -> Pool:
    """Return a pool without its fallback if the cost limits do not allow that many Regular VMs. A trial does not know these."""
    if not (pool.spot and pool.spot.fallback_to_regular):
        return pool
    costs = new_budget(context, staying).costs
    if costs is None:
        return pool
    for _ in range(units):
        sizes = [
            size for size in pool.sizes if not costs.refusal(pool, size.name, Priority.REGULAR)
        ]
        if not sizes:
            return replace(pool, spot=replace(pool.spot, fallback_to_regular=False))
        costs = costs.after(pool, sizes[0].name, Priority.REGULAR)
    return pool


def _broken_and_marked(context: PlanningContext) -> set[str]:
    """Return the VMs that are down and being replaced. They go whatever the trial finds, so none is the successor of another."""
    return {
        name
        for name, record in context.disruption_records.items()
        if record.asks_for_successor and context.health.get(name) is Answer.NO
    }


def _home(context: PlanningContext, member: Member, reason: Reason) -> str | None:
    """Return the domain that a slot waits for: that of its disks, or that of a VM which it gives up voluntarily."""
    domain = context.topology.domain_of(member)
    returns = context.fleet.identity and domain in context.topology.eligible
    is_tied = returns and promised_places.is_bound(context, member, reason)
    return domain if is_tied else bound_zone(context.fleet, member.instance)


def _explained(context: PlanningContext, member: Member, refusal: Blocked) -> Blocked:
    detail = refusal.detail.replace(
        ONE_VM_TRIES, "a VM that works is given up for another attempt only after an hour"
    )
    slot = slot_of(context.fleet.ref, member.instance) if context.fleet.identity else None
    if slot is None:
        return replace(refusal, detail=f"no VM could be created in its place: {detail}")
    zone = bound_zone(context.fleet, member.instance)
    disks = f"its disks are in zone {zone}, and " if zone else ""
    return replace(refusal, detail=f"slot {slot.key} could get no new VM: {disks}{detail}")


def _target(context: PlanningContext, pool: Pool, reason: Reason | None = None) -> Pool:
    """Return a pool with the template and sizes of its next VM. For a rollout, the earlier ones would be no progress."""
    source = _sources(context).get(pool.name)
    if source is None or source.earlier is None or source.allowed != 0:
        return pool
    is_rollback = advance.advance(context)[pool.name].state is State.ROLLED_BACK
    if reason is Reason.DRIFTED and not is_rollback:
        return pool
    return replace(pool, template=source.earlier.template, sizes=source.earlier.sizes)


_sources = once_per_context(lambda context: sources.find_sources(context, ()))


def _after_removal(
    context: PlanningContext, member: Member, gone: Sequence[Member]
) -> PlanningContext:
    """Return the context with the room that these VMs free, and that of the VMs which give way."""
    after = early_deletion.without(
        context, (*gone, *context.by_phase.deleting, *claims.spare_vms(context))
    )
    # A refusal counts until a new VM has run. A VM that works is not given up to try that.
    half_open = tuple(
        refusal
        for refusal in context.memory.half_open
        if not _frees_quota(context, member, refusal)
    )
    fleet = context.fleet
    if fleet.identity:
        # A slot returns to its place whatever the spread and the caps say.
        anywhere = replace(
            fleet.placement,
            when_unsatisfiable=WhenUnsatisfiable.RELAX,
            max_per_domain=None,
            max_percent_per_domain=None,
        )
        fleet = replace(fleet, placement=anywhere)
    return replace(after, fleet=fleet, memory=replace(context.memory, half_open=half_open))


def _frees_quota(context: PlanningContext, member: Member, refusal: UnavailableOffering) -> bool:
    is_for_quota = allocation_failure(refusal.code) is AllocationFailure.QUOTA
    return is_for_quota and unavailable_offerings.covers(refusal, context.observed.catalog, member)
