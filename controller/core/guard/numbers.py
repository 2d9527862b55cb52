"""The guard's rules about numbers: how many VMs are created and deleted, and how many are left. It counts on its own."""

from __future__ import annotations

import re
from collections import Counter
from typing import TYPE_CHECKING

from controller.core.guard import autoscale, disruption, promises
from controller.core.guard import cost as guard_cost
from controller.core.guard import zone_loss as guard_zone_loss
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import Reason
from controller.core.model.tags import REPLACES
from providers.azure_errors import AllocationFailure, allocation_failure
from providers.base import Health, LockLevel, PowerState, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator
    from datetime import datetime

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet
    from providers.base import Instance

_NEED_APPROVAL = frozenset({Reason.SCALE_IN, Reason.TOMBSTONE})
_OF_EDITS = frozenset({Reason.SCALE_IN, Reason.POOL_REMOVED})
_OUT_OF_SERVICE = re.compile(r"[@-]|/[^u]\+")
"""A record with a drain, with one that is being undone, or with a request other than a change in place."""


def check(proposal: Proposal) -> Iterator[str]:
    """Describe each rule about numbers that the plan breaks."""
    members = proposal.for_members
    fleet, observed, plan, now = members.fleet, members.observed, members.plan, members.now
    yield from _deletion_limits(fleet, observed, plan, now)
    yield from _room_for_adopted(members, proposal.observed)
    yield from _removed_pools(fleet, observed, plan)
    unused = _without_traffic(members)
    yield from _availability(fleet, observed, plan, now, unused & set(plan.victims))
    for name in guard_cost.taken_for_the_limit(fleet, observed, plan):
        yield f"{name} would be deleted for a cost limit, although no other VM has its place"
    no_loss = unused & {*plan.victims, *disruption.restarted_names(plan)}
    yield from _replacements(fleet, observed, plan, now, no_loss)
    yield from _numbers(fleet, observed, plan, now)


def _without_traffic(proposal: Proposal) -> frozenset[str]:
    """Return the VMs that serve nobody although they may run: unreached, drained or restarting. A scale-in's own drain does not count."""
    observed, companions = proposal.observed, proposal.memory.companions
    records = disruption.read_records(observed)
    pools = observed.backend_pools.values()
    names = {name for pool in pools for name, is_on in pool.enabled.items() if not is_on}
    names.update(name for name, record in records.items() if _OUT_OF_SERVICE.search(record))
    names.update(companions.unreached if companions else ())
    # With ``!``, the scale-in has only taken over the drain of a person.
    own = {name for name, record in records.items() if record[0] == "i" and "!" not in record}
    return frozenset(names - own if proposal.fleet.drain else names)


def _deletion_limits(fleet: Fleet, observed: Observed, plan: Plan, now: datetime) -> Iterator[str]:
    """Automatic deletions stay within their limit, and large requested ones need an approval."""
    inferred = sum(len(step.victims) for step in plan.deletes if step.inferred)
    members = _size(observed, now)
    cap = fleet.limits.max_delete
    cap = max(1, members // 10) if cap is None else cap
    overridden = any(one.guard == "maxDelete" and one.until > now for one in fleet.limits.overrides)
    if inferred > cap and not overridden:
        yield f"{inferred} VMs would be deleted automatically; the limit is {cap}"
    requested = (step for step in plan.deletes if step.reason in _NEED_APPROVAL)
    explicit = {one.instance for step in requested for one in step.victims}
    # Evicted VMs that a scale-in deletes are a part of the total, too.
    members += sum(vm.name in explicit and not _counts(vm.instance, now) for vm in observed.managed)
    # The numbers of the planner's approval rule, repeated on purpose: a shared constant would share a mistake.
    edited = _removed_by_edit(fleet, observed, len(explicit), now) if explicit else 0
    if edited > 10 and edited * 100 > 30 * members and plan.approval is None:
        yield f"{edited} of {members} VMs would be deleted without approval"


def _room_for_adopted(members: Proposal, before: Observed) -> Iterator[str]:
    """A scale-in that makes room for adopted VMs needs an approval."""
    plan = members.plan
    explicit = sum(len(step.victims) for step in plan.deletes if step.reason in _NEED_APPROVAL)
    joins = {vm.name for vm in members.observed.owned} - {vm.name for vm in before.managed}
    if explicit and joins and len(members.fleet.pools) == 1 and plan.approval is None:
        yield f"{explicit} VMs would be deleted for adopted ones without approval"


def _removed_by_edit(fleet: Fleet, observed: Observed, deleted: int, now: datetime) -> int:
    """Count the VMs that an edit removes in the end, if a plan deletes that many now."""
    pools = {pool.name for pool in fleet.pools}
    existing = sum((vm.pool or "") in pools and _counts(vm.instance, now) for vm in observed.owned)
    successors = Counter(vm.instance.tags.get("evenkeel-replaces") for vm in observed.owned)
    substituted = {vm.instance.tags.get("evenkeel-substitute-for") for vm in observed.owned}
    given_up = {vm.name for vm in observed.owned if vm.instance.zone in fleet.placement.excluded}
    substituted -= given_up
    # A VM whose successor was replaced in turn has several.
    doubled = sum(successors[vm.name] or vm.name in substituted for vm in observed.owned)
    return max(deleted, existing - fleet.count) - doubled - autoscale.without_approval(fleet)


def _removed_pools(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """VMs whose pool is no longer in the spec are deleted only with an approval for them."""
    approval = plan.approval
    if approval is not None and approval.removes_pool and approval.given:
        return
    steps = (step for step in plan.deletes if step.reason is Reason.POOL_REMOVED)
    names = {victim.instance for step in steps for victim in step.victims}
    # A victim does not get the tag of a renamed pool any more.
    names.update(vm.name for vm in guard_cost.given_up_places(fleet, observed, plan))
    known = {pool.name for pool in fleet.pools}
    for vm in observed.owned:
        if vm.name in names and vm.pool and vm.pool not in known:
            yield f"{vm.name} would be deleted without approval, although an edit removed its pool"
            return


def _availability(
    fleet: Fleet, observed: Observed, plan: Plan, now: datetime, no_loss: frozenset[str]
) -> Iterator[str]:
    """An edit leaves as many VMs that may serve as are desired, or as there were before."""
    if fleet.absent:
        return
    running = _running(fleet, observed.owned, now) - no_loss
    edits = [step for step in plan.deletes if step.reason in _OF_EDITS]
    victims = {one.instance for step in edits for one in step.victims}
    left = len(running - victims)
    needed = guard_cost.wanted(fleet, observed, plan)
    if len(fleet.pools) > 1 or any(step.reason is Reason.POOL_REMOVED for step in edits):
        # If one pool needs the room of another, one in twenty may be deleted early, besides a few that do not run.
        growing = _growing_pools(fleet, observed)
        lacking = sum(
            _is_lacking(fleet, one, now) for one in observed.owned if one.pool not in growing
        )
        few = max(1, fleet.count // 20)
        needed = max(min(1, needed), needed - min(lacking, few) - few)
    least = min(len(running), needed)
    if running & victims and fleet.count and left < least:
        yield f"only {left} running VMs would be left; {fleet.count} are desired"


def _growing_pools(fleet: Fleet, observed: Observed) -> set[str]:
    """Pools that surely lack VMs. If their new VMs do not run, the old ones must stay."""
    present = Counter(one.pool or "" for one in observed.owned)
    known = {pool.name for pool in fleet.pools}
    # VMs that lack a tag may belong to any pool.
    others = sum(number for name, number in present.items() if name not in known)
    return {pool.name for pool in fleet.pools if present[pool.name] + others < pool.count}


def _replacements(
    fleet: Fleet, observed: Observed, plan: Plan, now: datetime, no_loss: frozenset[str]
) -> Iterator[str]:
    """While VMs are replaced or restarted, as many run as are desired, except those that the spec allows to be missing.

    VMs that are off for other reasons are not waited for, but use up ``maxUnavailable``. Without it, one in twenty may be
    missing besides them, if there is no room for substitutes.
    """
    restarted = disruption.restarted_names(plan)
    taken = disruption.replaced_names(plan) | restarted
    members = observed.owned if taken else ()
    running = _running(fleet, members, now) - no_loss
    if not taken & running:
        return
    left = len(running - restarted - set(plan.victims))
    off = sum(_is_lacking(fleet, one, now) for one in members if one.name not in taken)
    allowed = disruption.allowed_missing(fleet)
    is_strict = fleet.update.max_unavailable is not None and not restarted
    wanted = guard_cost.wanted(fleet, observed, plan)
    # VMs that a cost limit blocks are missing already.
    missing = max(min(1, allowed), allowed - (fleet.count - wanted))
    off += _uncreated(fleet, members, plan, now)
    missing = max(missing, off if is_strict else off + max(1, wanted // 20))
    lowest = 0 if allowed >= fleet.count else 1
    least = min(len(running), wanted, max(lowest, wanted - missing))
    if left < least:
        yield f"only {left} running VMs would be left after replacements; {fleet.count} are desired"


def _uncreated(fleet: Fleet, members: Collection[Member], plan: Plan, now: datetime) -> int:
    """Count the VMs that pools cannot get. A VM that has a substitute which runs and stays does not wait for those of another pool."""
    names, victims = {member.name for member in members}, set(plan.victims)
    substitutes = (vm for vm in members if vm.instance.tags.get(REPLACES) in names)
    staying = (vm for vm in substitutes if vm.name not in victims and _is_on(vm.instance, now))
    if len(fleet.pools) == 1 or not any(staying):
        return 0
    made = (vm for vm in members if vm.instance.provisioning_state is ProvisioningState.SUCCEEDED)
    present = Counter(vm.pool or "" for vm in made if _counts(vm.instance, now))
    present.update(step.pool for step in plan.creates)
    return sum(max(0, pool.count - present[pool.name]) for pool in fleet.pools)


def _is_lacking(fleet: Fleet, member: Member, now: datetime) -> bool:
    """Whether a VM does not run, and nothing replaces it before it is deleted."""
    if _is_given_up(fleet, member):
        return True
    phase = classify(member.instance, now)
    if phase in {Phase.EVICTED, Phase.FAILED_CREATE}:
        wanted = {pool.name for pool in fleet.pools if pool.count}
        return _counts(member.instance, now) or (member.pool or "") not in wanted
    return phase in {Phase.HUNG, Phase.STOPPED, Phase.FAILED, Phase.UNHEALTHY}


def _running(fleet: Fleet, members: Collection[Member], now: datetime) -> set[str]:
    return {vm.name for vm in members if _is_on(vm.instance, now) and not _is_given_up(fleet, vm)}


def _is_given_up(fleet: Fleet, member: Member) -> bool:
    """Whether a VM without a power state is in a zone that the spec calls lost."""
    found = member.instance
    return found.zone in fleet.lost_zones and found.power_state is PowerState.UNKNOWN


def _is_on(found: Instance, now: datetime) -> bool:
    """Whether a VM is on, or may be: Azure does not always show a power state, least of all if the creation failed."""
    is_created = found.provisioning_state not in {
        ProvisioningState.CREATING,
        ProvisioningState.DELETING,
    } and (classify(found, now) is not Phase.FAILED_CREATE)
    may_run = found.power_state in {PowerState.RUNNING, PowerState.STARTING, PowerState.UNKNOWN}
    return is_created and may_run and found.health is not Health.UNHEALTHY


def _numbers(fleet: Fleet, observed: Observed, plan: Plan, now: datetime) -> Iterator[str]:
    """The plan creates no more VMs and leaves no fewer than the spec wants, within the scale set's limit."""
    limit = 600 if fleet.managed_image else 1000
    total = len(observed.members) + len(plan.creates)
    if plan.creates and total > limit:
        yield f"the scale set would have {total} VMs; Azure's limit is {limit}"
    if len(fleet.pools) > 1:
        yield from _pool_counts(fleet, observed, plan, now)
    else:
        yield from _fleet_counts(fleet, observed, plan, now)


def _fleet_counts(fleet: Fleet, observed: Observed, plan: Plan, now: datetime) -> Iterator[str]:
    # VMs of a removed pool count only if the plan assigns them to another one.
    known = {pool.name for pool in fleet.pools}
    outside = {one.name for one in observed.owned if one.pool and one.pool not in known}
    left = _size(observed, now, without={*plan.victims, *outside})
    after = left + len(plan.creates)
    surge = _additional(fleet, observed, plan).total()
    replaced = disruption.replaced_names(plan)
    surge -= len(replaced)
    lost = guard_zone_loss.surplus(fleet, observed, plan).total()
    is_above = bool(plan.creates) and after > fleet.count + max(0, surge) + lost
    if is_above and not promises.may_exceed_count(fleet, observed, plan, fleet.pools[0]):
        yield f"the fleet would have {after} VMs; the spec wants {fleet.count}"
    scale_ins = (step for step in plan.deletes if step.reason is Reason.SCALE_IN)
    explicit = {one.instance for step in scale_ins for one in step.victims}
    missing = disruption.allowed_missing(fleet) if replaced else 0
    # A VM that serves nobody is replaced whatever the count is, so the scale-in does not answer for it.
    taken = (vm.instance for vm in observed.owned if vm.name in replaced)
    missing += sum(_counts(vm, now) and not _is_on(vm, now) for vm in taken)
    # A ReadOnly lock keeps a VM from getting the tag of its renamed pool, in which it has a place.
    sizes = {size.name.lower() for size in fleet.pools[0].sizes}
    missing += sum(
        _counts(vm.instance, now) and vm.instance.size.lower() in sizes
        for vm in observed.owned
        if vm.name in outside and _is_read_only(observed, fleet.ref.instance_id(vm.name))
    )
    if explicit and left < guard_cost.wanted(fleet, observed, plan) - missing:
        yield f"the fleet would be left with {left} VMs; the spec wants {fleet.count}"


def _is_read_only(observed: Observed, resource_id: str) -> bool:
    """Whether a ReadOnly lock is on a resource or above it."""
    own = resource_id.strip("/").lower() + "/"
    scopes = (lock.scope for lock in observed.locks or () if lock.level is LockLevel.READ_ONLY)
    return any(own.startswith(scope.strip("/").lower() + "/") for scope in scopes)


def _pool_counts(fleet: Fleet, observed: Observed, plan: Plan, now: datetime) -> Iterator[str]:
    """No pool grows beyond its replicas, even if another pool cannot shrink."""
    created = Counter(create.pool for create in plan.creates)
    victims = set(plan.victims)
    surge = _additional(fleet, observed, plan)
    surge += guard_zone_loss.surplus(fleet, observed, plan)
    for pool in fleet.pools:
        staying = sum(
            member.pool == pool.name
            and member.name not in victims
            and _counts(member.instance, now)
            for member in observed.owned
        )
        after = staying + created[pool.name]
        is_above = created[pool.name] > 0 and after > pool.count + surge[pool.name]
        if is_above and not promises.may_exceed_count(fleet, observed, plan, pool):
            yield f"pool {pool.name} would have {after} VMs; the spec wants {pool.count}"
    unknown = sorted(set(created) - {pool.name for pool in fleet.pools})
    for name in unknown:
        yield f"VMs would be created in pool {name}, which is not in the spec"


def _additional(fleet: Fleet, observed: Observed, plan: Plan) -> Counter[str]:
    marked = disruption.allowed_surplus(fleet, observed)
    return marked | guard_cost.surplus(fleet, observed) | _for_helper(fleet, observed, plan)


def _for_helper(fleet: Fleet, observed: Observed, plan: Plan) -> Counter[str]:
    """Allow one VM in the fleet beside a helper that the plan does not count, if it is created in another domain."""
    names, apart = {vm.name for vm in observed.owned}, set(plan.substituted)
    known = {pool.name for pool in fleet.pools}
    pools = [
        step.pool
        for vm in observed.owned
        if vm.name in apart and vm.instance.tags.get(REPLACES) in names
        for step in plan.creates
        if vm.pool == step.pool or vm.pool not in known
        if (step.zone or step.fault_domain) != (vm.instance.zone or vm.instance.fault_domain)
    ]
    return Counter(pools[:1])


def _size(observed: Observed, now: datetime, without: Collection[str] = ()) -> int:
    """Count the VMs that count towards the size of the fleet."""
    return sum(one.name not in without and _counts(one.instance, now) for one in observed.managed)


def _counts(found: Instance, now: datetime) -> bool:
    """Whether a VM counts: it is not being deleted, and is not a failed or evicted VM that is certainly off."""
    phase = classify(found, now)
    if phase is Phase.FAILED_CREATE:
        # Without a power state only a refusal proves that it is off, and only if its age is known.
        failure = found.failure
        refused = (
            failure is not None and allocation_failure(failure.code) is not AllocationFailure.OTHER
        )
        is_unknown = found.power_state is PowerState.UNKNOWN
        return is_unknown and not (refused and found.created_at is not None)
    return phase not in {Phase.DELETING, Phase.EVICTED}
