"""VMs that serve or have served: why they may be deleted, and which deletions a person has to approve."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR
from providers.base import Priority
from providers.simulated.world.lifecycle import Phase
from tests.harness.simulation.options import Coordination

if TYPE_CHECKING:
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.ground_truth import GroundTruth

_FIRST_HOUR_SECONDS = 3600.0
"""A VM that is off in its first hour counts as a creation that failed."""
_WRITTEN = frozenset({"ScaleIn", "PoolRemoved", "Tombstone", "Asked"})
"""Reasons that a person wrote into a spec or asked for."""

_NEVER_SERVED = frozenset(
    {Phase.CREATING, Phase.PROVISIONING_OS, Phase.CREATE_FAILED, Phase.DELETING}
)


def _is_broken_substitute(truth: GroundTruth, change: Change, name: str) -> bool:
    """Whether a VM was created for a replacement and is unhealthy, so that it is deleted rather than a stopped one."""
    found = truth.record(change.ref, name)
    return found is not None and REPLACES in found.tags and name in truth.seen_unhealthy


def enough_keep_serving(truth: GroundTruth, change: Change) -> None:
    """I10: a process deletes only as many running VMs as there were above the desired number when it decided."""
    intent, counts = change.intent, change.true_counts
    is_alone = truth.world.options.coordination is not Coordination.NONE
    if intent is None or intent.fleet is None or intent.fleet.absent or not counts or not is_alone:
        return
    deleted = [name for name in change.names if name in change.running]
    deleted = [name for name in deleted if intent.reasons.get(name) not in truth.replacements]
    deleted = [name for name in deleted if not _is_broken_substitute(truth, change, name)]
    # A scale-in takes unhealthy and stopped VMs in any order: docs/concepts/placement.md.
    deleted = [name for name in deleted if name not in truth.last_unhealthy]
    running, wanted = max(running for running, _ in counts), sum(change.wanted.values())
    # A VM that Azure is starting is as good as a new one. I27 keeps those that are set up.
    running += sum(vm.life.phase is Phase.STARTING for vm in truth.active_members(change.ref))
    early = truth.deleted_early(wanted) if truth.world.options.traits.pools else 0
    is_too_many = len(deleted) > max(0, running - wanted) + early
    is_surplus = len(deleted) <= len(change.active) - wanted
    if is_too_many and not (is_surplus and change.kept_drained.issuperset(deleted)):
        truth.world.report("I10", f"{deleted} are deleted: {running} were running, {wanted} wanted")


def served_vms_stay(truth: GroundTruth, change: Change) -> None:
    """I4: a VM that has served is deleted only for a reason that a person wrote, or because Azure has evicted it."""
    for name, reason in change.intent.reasons.items() if change.intent else ():
        record = truth.record(change.ref, name)
        if record is None or reason in _WRITTEN or record.life.phase in _NEVER_SERVED:
            continue
        is_old = truth.world.now - record.created_at > _FIRST_HOUR_SECONDS
        if is_old and reason not in truth.replacements and record.priority is not Priority.SPOT:
            phase = record.life.phase
            truth.world.report("I4", f"{name} has served, is {phase}, and is deleted as {reason}")


def _places(vm: InstanceRecord) -> set[str]:
    """Return the names of a VM and of those that it was created for. Of two VMs in one place, one goes without any edit."""
    return {vm.name, *filter(None, map(vm.tags.get, (REPLACES, SUBSTITUTE_FOR)))}


def side_effects_approved(truth: GroundTruth, change: Change) -> None:
    """I9: an edit that lowers no number deletes nothing without an approval: a pool was removed, or VMs were adopted."""
    intent = change.intent
    if intent is None or intent.fleet is None or intent.fleet.absent:
        return
    present = {one.name.lower() for one in truth.active_members(change.ref)} & truth.adopted
    named = {name.lower() for name in intent.fleet.adopt} & present
    with_adopted = {truth.pools.get(name, "") for name in named}
    # Without the adopted VMs, so many are too many: the spec asks for their deletion.
    own = Counter(
        truth.pools.get(one.name.lower(), "")
        for one in truth.active_members(change.ref)
        if one.name.lower() not in named
    )
    requested = own - Counter(change.wanted)
    left = {vm.name: _places(vm) for vm in truth.active_members(change.ref)}
    # If the adopted VMs fit beside one VM for each place, the surplus is that of successors, whichever VM goes.
    pools = {name: truth.pools.get(name.lower(), "") for name in left}
    single = Counter(
        pool for name, pool in pools.items() if pool not in map(pools.get, left[name] - {name})
    )
    with_adopted &= (single - Counter(change.wanted)).keys()
    for name, reason in intent.reasons.items():
        places = left.pop(name, set())
        is_shared = any(places & others for others in left.values())
        pool = truth.pools.get(name.lower(), "")
        is_requested = requested[pool] > 0
        requested[pool] -= 1
        adopts = pool in with_adopted and not (is_requested or is_shared)
        is_side_effect = reason == "PoolRemoved" or (reason == "ScaleIn" and adopts)
        if is_side_effect and not truth.world.approved(intent.fleet):
            truth.world.report("I9", f"{name} is deleted as {reason} without an approval")


def approvals_work_once(truth: GroundTruth, change: Change, approved: set[str]) -> None:
    """I9: under one approval, no more VMs are deleted than existed when it was first used."""
    fleet = change.intent.fleet if change.intent else None
    if fleet is None or not fleet.approval:
        return
    key = (change.ref.id.lower(), fleet.approval)
    there = len(approved | {one.name for one in truth.active_members(change.ref)})
    most, deleted = truth.approved_deletions.setdefault(key, (there, set()))
    deleted |= approved
    if len(deleted) > most:
        truth.world.report("I9", f"{len(deleted)} of {most} VMs were deleted under one approval")
