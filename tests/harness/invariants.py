"""The safety rules for plans. Each is a function that yields a message for everything in a plan that breaks it.

The rules use only the observation, and no code of the planner or its guard except the reading of tags. They are simple
rather than fast, so that they are easy to check. The current time is that of the observation.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime
from itertools import product

from controller.core.model import tags
from controller.core.model.existing_set import as_it_exists
from controller.core.model.observed import Member, Observed
from controller.core.model.reasons import Reason
from controller.core.model.steps import DeleteSet, Plan, Tag
from controller.spec.values import Fleet
from providers.base import PowerState, ProvisioningState

Rule = Callable[[Fleet, Observed, Plan], Iterator[str]]

_MAX_COMBINATIONS = 20_000
"""The skew of larger fleets is not checked, because every combination of deletions is tried."""


def violations(fleet: Fleet, observed: Observed, plan: Plan) -> list[str]:
    """Return a message for everything in a plan that breaks a safety rule; empty for a safe plan."""
    fleet = as_it_exists(fleet, observed.scale_set)
    return [
        f"{rule.__name__}: {message}" for rule in RULES for message in rule(fleet, observed, plan)
    ]


def no_surplus_vms(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """Creations never lead to more VMs than desired in a pool, or than Azure allows in a scale set."""
    if not plan.creates:
        return
    # VMs of a removed pool are not counted, because they may be kept in addition to those of other pools.
    pools = {pool.name for pool in fleet.pools}
    staying = [
        one
        for one in _present(fleet, observed)
        if one.name not in plan.victims and (not one.pool or one.pool in pools)
    ]
    after = sum(_may_run(member) for member in staying) + len(plan.creates)
    if len(fleet.pools) == 1 and after > fleet.replicas:
        yield f"{after} VMs, {fleet.replicas} desired"
    created = Counter(create.pool for create in plan.creates)
    for pool in fleet.pools:
        if created[pool.name] > pool.replicas:
            yield f"{created[pool.name]} creations in a pool of {pool.replicas}"
    limit = 600 if fleet.managed_image else 1000
    if len(observed.members) + len(plan.creates) > limit:
        yield f"{len(observed.members) + len(plan.creates)} VMs in a scale set with a limit of {limit}"


def scale_in_keeps_replicas(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """Scale-in never leaves fewer VMs than desired."""
    asked = [
        victim.instance
        for step in plan.deletes
        if step.reason is Reason.SCALE_IN
        for victim in step.victims
    ]
    left = len(_present(fleet, observed)) - len(set(plan.victims))
    if asked and len(fleet.pools) == 1 and left < fleet.replicas:
        yield f"{left} VMs left, {fleet.replicas} desired"


def only_managed_vms_deleted(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """Only VMs with the fleet's owner tag are deleted."""
    managed = {member.name for member in observed.members if member.owned}
    for name in plan.victims:
        if name not in managed:
            yield f"{name} of {fleet.name} is not managed"


def foreign_vms_unchanged(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """No step changes an unmanaged VM, except for the tags of one that the spec adopts."""
    adopted = {name.lower() for name in fleet.adopt}
    for member in observed.members:
        changed = {*plan.victims, *(create.replaces for create in plan.creates)}
        if not member.owned and member.name in changed:
            yield f"{member.name} is not managed and would be changed"
    owned = {member.name.lower() for member in observed.members if member.owned}
    for step in plan.steps:
        if isinstance(step, Tag) and step.instance.lower() not in adopted | owned:
            yield f"{step.instance} is not managed and would be tagged"


def locked_vms_stay(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """No VM is deleted under a lock: on itself, its NICs and disks, the scale set or anything above it."""
    locks = [_parts(lock.scope) for lock in observed.locks or ()]
    for member in _victims(observed, plan):
        resources = [fleet.ref.instance_id(member.name), fleet.ref.id, *member.instance.resources]
        for scope in locks:
            if any(_parts(one)[: len(scope)] == scope for one in resources):
                yield f"{member.name} is locked by {'/'.join(scope)}"


def unknown_locks_block_deletions(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """Nothing is deleted if the locks could not be read."""
    if observed.locks is None and plan.victims:
        yield f"{len(plan.victims)} VMs of {fleet.name} would be deleted"


def held_vms_stay(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """No VM with a hold in its tag or in the spec is deleted. The spec may write its name in any letter case."""
    by_spec = {name.lower(): hold for name, hold in fleet.holds.items()}
    for member in _victims(observed, plan):
        for hold in (member.hold, by_spec.get(member.name.lower())):
            if hold and (hold.until is None or hold.until > observed.observed_at):
                yield f"{member.name} is held by {hold.owner}"


def protected_vms_stay(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """No VM with a protection policy in Azure is deleted."""
    for member in _victims(observed, plan):
        if member.instance.protected:
            yield f"{member.name} of {fleet.name} is protected"


def pending_serials_stay(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """No VM with an open serial number is deleted until the VMs of all open numbers are listed."""
    serials = observed.serials
    if serials is None or serials.floor == serials.next:
        return
    prefix = (
        observed.scale_set.tags.get(tags.FLEET, fleet.name) if observed.scale_set else fleet.name
    )
    listed = {member.name.lower() for member in observed.members if member.listed}
    names = [f"{prefix}-{serial:06d}" for serial in range(serials.floor, serials.next)]
    if all(name.lower() in listed for name in names):
        return
    for name in plan.victims:
        if name.lower() in {one.lower() for one in names}:
            yield f"the serial number of {name} is open"


def names_are_new(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """New VMs have different names, which no existing VM has, and no settled serial numbers."""
    seen = {member.name.lower() for member in observed.members}
    for name, times in Counter(create.instance.lower() for create in plan.creates).items():
        if times > 1:
            yield f"{name} of {fleet.name} would be created {times} times"
        if name in seen:
            yield f"{name} exists"
        if observed.serials and int(name[-6:]) < observed.serials.floor:
            yield f"the serial number of {name} is settled"


def victims_are_unique(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """No VM is deleted twice, or while it is being deleted."""
    for name, times in Counter(plan.victims).items():
        if times > 1:
            yield f"{name} of {fleet.name} would be deleted {times} times"
    for member in _victims(observed, plan):
        if member.instance.provisioning_state is ProvisioningState.DELETING:
            yield f"{member.name} is already being deleted"


def domains_are_allowed(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """Every new VM is in a domain that the spec contains and does not exclude."""
    where = fleet.placement
    known = where.zones or tuple(str(n) for n in range(where.fault_domains))
    for create in plan.creates:
        place = create.zone if where.zones else str(create.fault_domain)
        if where.fault_domains == 1 and not where.zones:
            allowed = create.zone is None and create.fault_domain is None
        else:
            allowed = place in known and place not in where.excluded
        if not allowed:
            yield f"{create.instance} would be in domain {place}, beside {len(observed.members)} VMs"


def skew_is_reachable(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """No plan with as many creations and deletions could reach a lower skew.

    All combinations are tried. Fleets with several pools, weights or capacity limits, or with VMs that are deleted for
    other reasons than the spread, are not checked.
    """
    names = list(plan.spread.after)
    if not _is_plain(fleet, observed, plan) or not names:
        return
    room = Counter(
        _domain(fleet, member)
        for member in observed.members
        if _may_be_deleted(fleet, observed, member)
    )
    deletions = len(plan.victims)
    limits = [range(min(room[name], deletions) + 1) for name in names]
    best = None
    for combination in product(*limits):
        if sum(combination) == deletions:
            left = [
                plan.spread.before[name] - deleted
                for name, deleted in zip(names, combination, strict=True)
            ]
            reached = _fill(left, len(plan.creates))
            best = reached if best is None else min(best, reached)
    if best is not None and plan.spread.skew_after > best:
        yield f"the skew is {plan.spread.skew_after}, and {best} is possible"


def fleet_deletion_needs_tombstone(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """A fleet is deleted only if its scale set has been marked for deletion for the whole hold time."""
    set_deletions = [step for step in plan.steps if isinstance(step, DeleteSet)]
    vm_deletions = [step for step in plan.deletes if step.reason.value == "Tombstone"]
    if not set_deletions and not vm_deletions:
        return
    mark = observed.scale_set.tags.get("evenkeel-tombstone", "") if observed.scale_set else ""
    moment, _, digest = mark.partition(";")
    wanted = fleet.absent and fleet.deletion_policy.value == "Delete" and not fleet.suspended
    # The first is the mark of version 0.1.0.
    digests = (
        fleet.spec_digest,
        hashlib.sha256(f"delete {fleet.ref.id.lower()}".encode()).hexdigest(),
    )
    if not wanted or digest not in {one[:16] for one in digests}:
        yield f"{fleet.name} is not marked for deletion by its spec"
        return
    minutes = (observed.observed_at - datetime.fromisoformat(moment)).total_seconds() / 60
    if not fleet.deletion_hold_minutes <= minutes:
        yield f"{fleet.name} would be deleted {minutes:.1f} minutes after the mark"
    if set_deletions and observed.members:
        yield f"the scale set of {fleet.name} would be deleted with {len(observed.members)} VMs"


def suspensions_are_respected(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """Nothing is created or deleted while the spec suspends that, or the whole fleet, or no longer manages it."""
    suspended = {one.process.value for one in fleet.suspensions if one.until > observed.observed_at}
    is_unchanged = fleet.suspended or (fleet.absent and fleet.deletion_policy.value == "Retain")
    if plan.creates and (is_unchanged or fleet.absent or "create" in suspended):
        yield f"{len(plan.creates)} VMs would be created"
    deletes_set = any(isinstance(step, DeleteSet) for step in plan.steps)
    if (plan.victims or deletes_set) and (is_unchanged or "delete" in suspended):
        yield f"{len(plan.victims)} VMs would be deleted"


def extensions_are_due(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[str]:
    """Extensions are installed one at a time, on managed VMs that run, are not deleted and lack the extension."""
    by_name = {member.name: member for member in observed.members}
    for name, times in Counter(step.instance for step in plan.installs).items():
        if times > 1:
            yield f"{name} of {fleet.name} would get {times} extensions at once"
    for step in plan.installs:
        member = by_name.get(step.instance)
        if member is None or not member.owned or step.instance in plan.victims:
            yield f"{step.instance} is not managed, or would be deleted"
            continue
        found = member.instance
        if (found.provisioning_state.value, found.power_state.value) != ("Succeeded", "running"):
            yield f"{step.instance} is not running"
        if found.extensions is None:
            yield f"the extensions of {step.instance} are unknown"
        elif step.extension.lower() in {one.name.lower() for one in found.extensions}:
            yield f"{step.instance} already has {step.extension}"


RULES: Sequence[Rule] = (
    no_surplus_vms,
    scale_in_keeps_replicas,
    only_managed_vms_deleted,
    foreign_vms_unchanged,
    locked_vms_stay,
    unknown_locks_block_deletions,
    held_vms_stay,
    protected_vms_stay,
    pending_serials_stay,
    names_are_new,
    victims_are_unique,
    domains_are_allowed,
    skew_is_reachable,
    fleet_deletion_needs_tombstone,
    suspensions_are_respected,
    extensions_are_due,
)


def _present(fleet: Fleet, observed: Observed) -> list[Member]:
    """Return the managed VMs that are not being deleted, including those that are adopted in this pass."""
    adopted = {name.lower() for name in fleet.adopt}
    return [
        member
        for member in observed.members
        if (member.owned or member.name.lower() in adopted)
        and member.instance.provisioning_state is not ProvisioningState.DELETING
    ]


def _may_run(member: Member) -> bool:
    """Whether a VM runs or may still start. One that is certainly off may be replaced before it is deleted."""
    on = {PowerState.RUNNING, PowerState.STARTING}
    unknown = (
        {PowerState.UNKNOWN, PowerState.CREATING} if member.instance.failure is None else set()
    )
    return member.instance.power_state in on | unknown


def _victims(observed: Observed, plan: Plan) -> list[Member]:
    names = set(plan.victims)
    return [member for member in observed.members if member.name in names]


def _parts(scope: str) -> list[str]:
    return [part for part in scope.lower().split("/") if part]


def _domain(fleet: Fleet, member: Member) -> str:
    found = member.instance.zone if fleet.placement.zones else member.instance.fault_domain
    return str(found)


def _may_be_deleted(fleet: Fleet, observed: Observed, member: Member) -> bool:
    """Whether a VM can be deleted. Every lock and hold counts, even if it does not forbid the deletion."""
    name = member.name.lower()
    locked = any(name in _parts(lock.scope) for lock in observed.locks or ())
    return not (locked or member.hold or name in {held.lower() for held in fleet.holds})


def _is_plain(fleet: Fleet, observed: Observed, plan: Plan) -> bool:
    where = fleet.placement
    if len(fleet.pools) > 1 or where.weights or where.min_domains > 1 or fleet.quorum:
        return False
    if where.max_per_domain is not None or where.max_percent_per_domain is not None:
        return False
    states = {
        (one.instance.provisioning_state.value, one.instance.power_state.value, one.owned)
        for one in observed.members
    }
    combinations = (len(plan.victims) + 1) ** len(plan.spread.after)
    return (
        states <= {("Succeeded", "running", True)}
        and not (plan.blocked and plan.creates)
        and not any(_domain(fleet, one) not in plan.spread.after for one in observed.members)
        and not fleet.scale_in.remove
        and all(member.instance.health.value != "Unhealthy" for member in observed.members)
        and combinations <= _MAX_COMBINATIONS
        and observed.catalog is None
    )


def _fill(counts: Sequence[int], units: int) -> int:
    """Return the skew after ``units`` VMs were added, each to the domain with the fewest."""
    filled = list(counts)
    for _ in range(units):
        filled[filled.index(min(filled))] += 1
    return max(filled) - min(filled)
