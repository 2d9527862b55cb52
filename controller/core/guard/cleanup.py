"""The guard's rules about orphaned resources. They read resource names independently of the planner."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.availability import UNHEALTHY_PHASES, Phase, classify
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan, Sweep
    from controller.spec.values import Fleet
    from providers.base import OrphanedResource

_DELETION_DELAY_SECONDS = 30 * 60
_MIN_AGE_DIFFERENCE_SECONDS = 60


def check(proposal: Proposal) -> Iterator[str]:
    """Describe each rule about orphaned resources that the plan breaks."""
    fleet, observed, plan, now = proposal.fleet, proposal.observed, proposal.plan, proposal.now
    if not plan.sweeps:
        return
    if observed.locks is None or fleet.suspended or fleet.absent:
        yield (
            "orphaned resources would be changed although the fleet is suspended or Absent, "
            "or the locks could not be read"
        )
    suspended = {suspension.process for suspension in fleet.suspensions if suspension.until > now}
    deletes = any(not step.marks for step in plan.sweeps)
    if Process.SWEEP in suspended or (deletes and Process.DELETE in suspended):
        yield "orphaned resources would be changed while that is suspended"
    for step, times in Counter(plan.sweeps).items():
        if times > 1:
            yield f"{step.name} would be marked or deleted {times} times"
        # Removing a mark can only keep a resource.
        if not (step.marks and step.unmarks):
            yield from _resource(fleet, observed, step, now)
    yield from _limits(fleet, proposal.for_members.observed, plan, now)


def _resource(fleet: Fleet, observed: Observed, step: Sweep, now: datetime) -> Iterator[str]:
    """The resource was read individually, is unused, and a former VM of this fleet left it behind."""
    verb = "marked" if step.marks else "deleted"
    found = next((one for one in observed.orphans or () if one.id == step.leftover), None)
    if found is None or not found.confirmed:
        yield f"{step.name} would be {verb} but was not read individually"
        return
    # The address of an orphaned NIC is marked together with the NIC, and deleted after it.
    is_used = found.used_by is not None and not (step.marks and found.deleted_with_nic)
    if is_used or (found.owner_exists and not _is_older(found, found.owner_created_at)):
        yield f"{step.name} would be {verb} but is in use"
    if found.deleted_vm != step.instance:
        yield f"{step.name} would be {verb} but may have been detached from {step.instance} on purpose"
    if not _belonged_to(fleet, observed, found, step.instance):
        yield f"{step.name} would be {verb} but no former VM of this fleet left it behind"
    owner, ours = found.tags.get(tags.OWNER), tags.owner_mark(fleet.ref)
    if owner not in ({ours} if "/disks/" in found.id.lower() else {ours, None}):
        yield f"{step.name} would be {verb} but is not managed by this fleet"
    if not step.marks:
        yield from _deletion(observed, step, found, now)


def _belonged_to(fleet: Fleet, observed: Observed, found: OrphanedResource, member: str) -> bool:
    """Whether a resource is named after a VM of this fleet with a settled serial number, and is not a present VM's."""
    prefix, _, digits = member.lower().rpartition("-")
    if prefix != fleet.vm_prefix.lower() or not digits.isdecimal() or observed.serials is None:
        return False
    recorded = observed.scale_set.tags.get(tags.NAMING) if observed.scale_set else None
    if recorded is not None and recorded.partition("-{")[0] != prefix:
        return False
    has_name = found.name.lower().startswith((f"{member.lower()}-", f"{member.lower()}_"))
    namesakes = [one for one in observed.members if one.name.lower() == member.lower()]
    of_earlier_vm = all(
        one.owned
        and _is_older(found, one.instance.created_at)
        and found.id.lower() not in {part.lower() for part in one.instance.resources}
        for one in namesakes
    )
    return has_name and of_earlier_vm and 0 < int(digits) < observed.serials.floor


def _is_older(found: OrphanedResource, vm_created_at: datetime | None) -> bool:
    """Whether a disk is at least a minute older than the VM of its name, so an earlier VM left it behind."""
    if "/disks/" not in found.id.lower() or found.created_at is None or vm_created_at is None:
        return False
    return (vm_created_at - found.created_at).total_seconds() >= _MIN_AGE_DIFFERENCE_SECONDS


def _deletion(
    observed: Observed, step: Sweep, found: OrphanedResource, now: datetime
) -> Iterator[str]:
    """A resource is deleted half an hour after it was marked, and only without a hold or a lock."""
    moment, _, vm = found.tags.get(tags.LEFT_OVER, "").partition(";")
    since = tags.parse_time(moment) if vm == step.instance else None
    if since is None or (now - since).total_seconds() < _DELETION_DELAY_SECONDS:
        yield f"{step.name} would be deleted but has not been marked for 30 minutes"
    hold = tags.parse_hold(tags.lower_case(found.tags).get(tags.HOLD))
    if hold is not None and (hold.until is None or hold.until > now):
        yield f"{step.name} would be deleted but is held by {hold.owner}"
    scope = found.id.strip("/").lower() + "/"
    if any(scope.startswith(lock.scope.strip("/").lower() + "/") for lock in observed.locks or ()):
        yield f"{step.name} would be deleted but is locked"


def _limits(fleet: Fleet, observed: Observed, plan: Plan, now: datetime) -> Iterator[str]:
    """Orphaned resources count as automatic deletions, and none is deleted while too many VMs are unhealthy."""
    deleted = sum(not step.marks for step in plan.sweeps)
    if not deleted:
        return
    overridden = {one.guard for one in fleet.limits.overrides if one.until > now}
    live = sum(classify(vm.instance, now) is not Phase.DELETING for vm in observed.owned)
    inferred = deleted + sum(len(step.victims) for step in plan.deletes if step.inferred)
    cap = fleet.limits.max_delete
    cap = max(1, live // 10) if cap is None else cap
    if inferred > cap and "maxDelete" not in overridden:
        yield f"{inferred} VMs and orphaned resources would be deleted automatically; the limit is {cap}"
    pools = {None, *(pool.name for pool in fleet.pools)}
    wanted = (vm for vm in observed.owned if vm.pool in pools)
    unhealthy = sum(classify(vm.instance, now) in UNHEALTHY_PHASES for vm in wanted)
    tolerated = fleet.limits.unhealthy_percent * live + 99
    if unhealthy * 100 > tolerated and "meltdown" not in overridden:
        yield f"orphaned resources would be deleted while {unhealthy} of {live} VMs are unhealthy"
