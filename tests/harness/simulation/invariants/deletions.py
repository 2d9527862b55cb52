"""Which VMs may be deleted, why, and how many."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.tags import MANAGER, TOMBSTONE
from controller.core.protection.locks import deletion_lock
from providers.base import ScaleSetRequest
from providers.simulated.world.lifecycle import Phase
from tests.harness.simulation.invariants.serving import approvals_work_once
from tests.harness.simulation.moments import domain_of
from tests.harness.simulation.options import Coordination

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.engine.pass_report import PassReport
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.ground_truth import GroundTruth
    from tests.harness.simulation.process import Process


OBSERVATION_SECONDS = 30.0
"""Maximum age of the last read by name when a deletion is sent."""

DISRUPTION_SECONDS = 600.0
"""Deletions in two zones within this time count as simultaneous."""
ASKED_FOR = frozenset({"ScaleIn", "Tombstone", "PoolRemoved"})
SERVING = frozenset({Phase.RUNNING, Phase.DEGRADED})


def only_own_vms_deleted(truth: GroundTruth, process: Process, change: Change) -> None:
    """I3: every VM to delete was read by name at most 30 s before, and was managed by us."""
    view = truth.view(process, change.ref)
    if not change.names:
        truth.world.report(
            "I3", f"a deletion in {change.ref.name} names no VM, which Azure may read as all VMs"
        )
    for name in change.names:
        at, ours = view.read_by_name.get(name.lower(), (-1e9, False))
        if change.fenced_at - at > OBSERVATION_SECONDS:
            truth.world.report(
                "I3", f"{name} is deleted without a recent read: {change.fenced_at - at:.0f} s old"
            )
        elif not ours:
            truth.world.report(
                "I3", f"{name} is deleted and was not managed by us when it was read"
            )


def deletion_has_reason(truth: GroundTruth, process: Process, change: Change) -> None:
    """I4: a VM is deleted only for a reason in the spec: fewer replicas, an expired tombstone, or a failed VM."""
    if change.intent is None or change.intent.fleet is None:
        return
    fleet = change.intent.fleet
    for name, reason in change.intent.reasons.items():
        truth.world.record.hit(f"deleted as {reason}")
        if reason == "Tombstone" and not (fleet.absent and fleet.deletion_policy == "Delete"):
            truth.world.report("I4", f"{name} is deleted with its fleet, whose spec keeps it")
        record = truth.record(change.ref, name)
        if record is None or reason not in {"FailedCreate", "Evicted"}:
            continue
        if record.life.phase in {Phase.RUNNING, Phase.PROVISIONING_OS, Phase.DEGRADED}:
            truth.world.report("I4", f"{name} is deleted as {reason} and is {record.life.phase}")
        is_set_up = any(one.due <= truth.world.now and not one.problem for one in record.extensions)
        if reason == "FailedCreate" and record.life.phase is Phase.START_FAILED and is_set_up:
            truth.world.report("I4", f"{name} has run, and is deleted as a failed creation")
    if fleet.absent and not truth.world.history.hold_is_over(process.host, fleet):
        truth.world.report(
            "I4", f"{change.names} are deleted before the tombstone's hold time is over"
        )


def guard_accepts_plan(report: PassReport) -> Iterator[str]:
    """I9: the guard rejects no plan, because the planner never asks for too much."""
    if report.violations:
        yield f"the guard rejected {report.violations}"


def large_deletions_approved(truth: GroundTruth, change: Change) -> None:
    """I9: more than ten VMs and 30 % are deleted for one spec only after an approval.

    The additional VMs of an operation are part of its budget. They need none, as long as the VMs that they stood in for stay.
    If both go, they count once: docs/concepts/protection.md. So do a VM and one substitute, unless its zone is given up.
    """
    intent = change.intent
    if intent is None or intent.fleet is None:
        return
    plan = truth.world.explicit_by_plan.setdefault(intent.plan, set())
    staying = {vm.name for vm in truth.active_members(change.ref)} - intent.reasons.keys()
    asked = {name for name, why in intent.reasons.items() if why in {"ScaleIn", "Tombstone"}}
    originals = {vm.name: vm.tags.get(tags.REPLACES) for vm in truth.members(change.ref)}
    helpers = {name for name, original in originals.items() if original in staying}
    # Only one successor shares the place of its original.
    successors = {originals[name]: name for name in sorted(asked) if originals.get(name) in asked}
    helpers.update(successors.values())
    members = truth.active_members(change.ref)
    kept = {vm.name for vm in members if vm.zone not in intent.fleet.placement.excluded}
    substitutes = {vm.tags.get(tags.SUBSTITUTE_FOR): vm.name for vm in members if vm.name in asked}
    helpers.update(name for original, name in substitutes.items() if original in kept)
    plan |= asked if intent.fleet.absent else asked - helpers
    # The plan may have counted a VM that has gone since.
    active = max([len(plan | {vm.name for vm in members}), *(vms for _, vms in change.true_counts)])
    too_many = len(plan) > 10 and len(plan) * 100 > 30 * active
    if too_many and truth.world.approved(intent.fleet):
        approvals_work_once(truth, change, plan)
    elif too_many:
        truth.world.report("I9", f"{len(plan)} of {active} are deleted at once without an approval")


def note_replacements(truth: GroundTruth, change: Change) -> None:
    """Remember when each VM is deleted for a replacement, and by which plan."""
    if intent := change.intent:
        replaced = (name for name, why in intent.reasons.items() if why in truth.replacements)
        truth.replaced_by_plan |= dict.fromkeys(replaced, (intent.plan, truth.world.now))


def scale_in_keeps_replicas(
    truth: GroundTruth, process: Process, change: Change, was: dict[str, InstanceRecord]
) -> None:
    """I10: a scale-in never leaves fewer VMs in a pool than its spec wants.

    VMs that others have deleted since they were counted, at most 30 s before the check, are ignored, because the
    process could not know of them. If a spec with fewer VMs caused deletions while this one was on its way, that spec
    counts. Replacements of the same plan or a later one come after the scale-in, and I28 says how many VMs they leave.
    """
    intent = change.intent
    if intent is None or intent.fleet is None or intent.fleet.absent:
        return
    deleted = [
        name
        for name in change.names
        if intent.reasons.get(name) == "ScaleIn"
        and name in was
        and was[name].life.phase is not Phase.DELETING
    ]
    wanted = change.wanted
    sent_at, later = truth.deletions_sent.get(change.ref.id, (0.0, wanted))
    if sent_at > change.fenced_at:
        wanted = {pool: min(count, later.get(pool, count)) for pool, count in wanted.items()}
    left = {vm.name for vm in truth.active_members(change.ref)}
    replaced = truth.replaced_by_plan.items()
    left |= {name for name, (plan, at) in replaced if plan == intent.plan or at > change.fenced_at}
    for pool in sorted({_pool_when_sent(truth, change, name) for name in deleted}):
        active = sum(_pool_when_sent(truth, change, name) == pool for name in left)
        others = _deleted_by_others(truth, process, change, pool, left)
        if active + others < wanted.get(pool, 0):
            truth.world.report(
                "I10",
                f"{deleted} are deleted from {change.ref.name}: {active} left of {wanted.get(pool, 0)} {pool}",
            )


def _pool_when_sent(truth: GroundTruth, change: Change, name: str) -> str:
    """A later spec may move a VM to another pool, but cannot withdraw a deletion that is on its way."""
    return change.pools.get(name.lower(), truth.pools.get(name.lower(), ""))


def _deleted_by_others(
    truth: GroundTruth, process: Process, change: Change, pool: str, there: set[str]
) -> int:
    view = truth.view(process, change.ref)
    # The process may have made another observation since it sent this.
    is_known = 0 <= change.fenced_at - view.counted_at <= OBSERVATION_SECONDS
    counted = view.counted if is_known else change.active
    left = counted - there - set(change.names)
    of_pool = {name.lower() for name in left if _pool_when_sent(truth, change, name) == pool}
    # No process knows the deletions of a killed one (decision 0029), nor those of a process that it does not know.
    is_unknown = truth.world.options.coordination is Coordination.NONE and _is_late(truth, change)
    # The next process chooses the same VMs as a killed one, but not from a fleet that has got another VM.
    is_unknown |= process.dead and not there <= counted
    known = {
        name for name, who in truth.deleted_by.items() if not is_unknown or who == process.name
    }
    if truth.world.options.coordination is Coordination.NONE:
        # Without leases, the two choose the same VMs only for the same count.
        known -= _deleted_for_fewer(truth, process, change, pool)
    return len(of_pool - (known - truth.deleted_after_crash))


def _deleted_for_fewer(truth: GroundTruth, process: Process, change: Change, pool: str) -> set[str]:
    """Return the VMs that other processes have deleted for a lower count of a pool than that of this change."""
    return {
        name
        for name, wanted in truth.wanted_at_deletion.items()
        if truth.deleted_by.get(name) != process.name
        if wanted.get(pool, 0) < change.wanted.get(pool, 0)
    }


def _is_late(truth: GroundTruth, change: Change) -> bool:
    """Whether a change took so long that other processes may have observed, planned and acted in the meantime."""
    return truth.world.now - change.fenced_at > OBSERVATION_SECONDS


def one_zone_at_a_time(truth: GroundTruth, change: Change) -> None:
    """I11: running VMs are not deleted in two zones at the same time, except by a scale-in or a tombstone."""
    intent, now = change.intent, truth.world.now
    if intent is None:
        return
    recent = [
        (at, zone)
        for at, zone in truth.disruptions.get(change.ref.id, [])
        if at >= now - DISRUPTION_SECONDS
    ]
    for name, reason in intent.reasons.items():
        record = truth.record(change.ref, name)
        if record is None or reason in ASKED_FOR or record.life.phase not in SERVING:
            continue
        if reason not in truth.replacements:
            recent.append((now, domain_of(record)))
    truth.disruptions[change.ref.id] = recent
    if len({zone for _, zone in recent}) > 1:
        truth.world.report("I11", f"{change.names} are deleted in more than one zone: {recent}")


def locks_respected(truth: GroundTruth, process: Process, change: Change) -> None:
    """I14: no VM is deleted that had a lock when its process last read the locks."""
    view = truth.view(process, change.ref)
    if not view.locks_known:
        truth.world.report("I8", f"{change.names} are deleted although the locks could not be read")
    locks = truth.world.locks_since(view.locks_at)
    for name in change.names:
        record = truth.record(change.ref, name)
        mine = [change.ref.instance_id(name), change.ref.id]
        mine += [part.id for part in record.resources] if record else []
        if any(deletion_lock(one, locks) for one in mine):
            truth.world.report(
                "I14", f"{name} is deleted under a lock that the last observation showed"
            )


def instance_protection_respected(truth: GroundTruth, process: Process, change: Change) -> None:
    """I14: no VM is deleted that had Azure's instance protection when the pass began."""
    began = truth.view(process, change.ref).pass_started_at
    for name in change.names:
        record = truth.record(change.ref, name)
        if record and record.protected and truth.world.lasting.protected.get(name, 0.0) < began:
            truth.world.report("I14", f"{name} is deleted despite its instance protection")


def suspensions_respected(truth: GroundTruth, change: Change) -> None:
    """I4: no VM is created or deleted, and no resource cleaned up, while the spec suspends that. A pause stops all changes."""
    fleet = change.intent and change.intent.fleet
    verb = "delete" if change.deletes else change.verb
    # Clocks may be wrong by a minute.
    soon = truth.world.region.clock.at(truth.world.now + 60)
    if fleet and any(one.process == verb and one.until > soon for one in fleet.suspensions):
        truth.world.report("I4", f"{verb} is suspended, and is sent for {change.names}")
    if fleet and fleet.suspended and not _is_allowed_in_pause(truth, change):
        truth.world.report("I4", f"the fleet is paused, and {verb} is sent for {change.names}")


def _is_allowed_in_pause(truth: GroundTruth, change: Change) -> bool:
    """A process that stops ends its claim, a pause cancels the deletion of its fleet (decision 0030), and a lost one is restored."""
    found = truth.world.region.world.sets.get(change.ref.id.lower())
    if found is None or not isinstance(change.request, ScaleSetRequest):
        return False
    changed = {name for name, _ in found.tags.items() ^ change.request.tags.items()} - {MANAGER}
    restores_pause = changed == {tags.FLEET, tags.PAUSE} and changed.isdisjoint(found.tags)
    return restores_pause or changed <= {TOMBSTONE} - change.request.tags.keys()


def no_creation_while_absent(truth: GroundTruth, change: Change) -> None:
    """I4: nothing is created for a fleet with ``state: Absent``."""
    intent = change.intent
    if change.verb == "create" and intent and intent.fleet and intent.fleet.absent:
        truth.world.report("I4", f"{change.names[0]} is created for a fleet that is Absent")


def only_empty_sets_deleted(
    truth: GroundTruth, change: Change, before: list[InstanceRecord]
) -> None:
    """I4: a scale set is deleted only when it is empty."""
    if before:
        truth.world.report("I4", f"{change.ref.name} was deleted with {len(before)} VMs in it")
