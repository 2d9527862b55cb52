"""Number and names of VMs."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.serials import LATE_REQUEST
from tests.harness.crash import is_off
from tests.harness.simulation.moments import REGULAR_PRICE, SPOT_PRICE, first_name

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.ground_truth import GroundTruth


def no_surplus_members(truth: GroundTruth, change: Change) -> None:
    """I1: a pool never has more VMs than a spec wants for which a creation may still arrive.

    VMs that were requested for a deleted scale set and arrive in a new one of the same name do not count, nor do failed
    creations and evicted VMs, which can be replaced before they are deleted, nor VMs that people have added or started
    again, nor one whose name was requested for two pools (docs/concepts/leases.md, "Late requests"). VMs with the former name of a
    pool count only as far as it has places for them, and they may still join it: the others are kept for an approval.
    """
    recent = truth.world.now - LATE_REQUEST.total_seconds()
    sent = [one for one in truth.creations_sent.get(change.ref.id, []) if one[0] >= recent]
    truth.creations_sent[change.ref.id] = sent
    pool = truth.pools.get(change.names[0].lower(), "")
    wanted = max((wanted.get(pool, 0) for _, _, wanted in sent), default=None)
    asked_for = {
        (made.names[0], first_name(made.request.tags.get(tags.POOL, ""))) for _, made, _ in sent
    }
    pools_of = Counter(name for name, _ in asked_for)
    for name in (name for name, pools in pools_of.items() if pools > 1):
        if vm := truth.record(change.ref, name):
            truth.requested_for_two_pools[name] = (
                SPOT_PRICE if vm.eviction_policy else REGULAR_PRICE
            )
    peers = truth.peers(change.ref, change.names[0])
    counted = [
        one
        for one in peers
        if not is_off(one)
        and pools_of[one.name] <= 1
        and not _joined_meanwhile(truth, one, change)
        and one.name.lower() not in truth.ignored_deletions
        and one.name.lower() not in truth.by_people
        and truth.is_of_this_set(one.name.lower())
    ]
    named = change.request.tags.get(tags.POOL)
    own = [vm.name for vm in counted if vm.tags.get(tags.POOL) == named]
    earlier = [
        vm for vm in peers if vm.tags.get(tags.POOL) == named and vm.name not in change.names
    ]
    counted = [vm for vm in counted if vm.name in own or _may_join(truth, vm, earlier, change)]
    places = max(0, change.wanted.get(pool, 0) - len(set(own) - set(change.names)))
    active = min(len(counted), len(own) + places)
    if wanted is not None and active > wanted:
        truth.world.report(
            "I1", f"{change.names[0]} is VM {active} of {change.ref.name}: {wanted} wanted"
        )


def _joined_meanwhile(truth: GroundTruth, vm: InstanceRecord, creation: Change) -> bool:
    """Whether a later edit has moved a VM into the pool while the request was on its way. It cannot be withdrawn."""
    move = truth.moved.get(vm.name.lower())
    if move is None or move.fenced_at <= creation.fenced_at:
        return False
    return move.intent.fleet.spec_digest != creation.intent.fleet.spec_digest


def _may_join(
    truth: GroundTruth, vm: InstanceRecord, present: Sequence[InstanceRecord], creation: Change
) -> bool:
    """Whether a renamed pool is new, or has the template of a VM or others from its former pool: docs/concepts/placement.md."""
    templates = {one.tags.get(tags.TEMPLATE) for one in (*present, creation.request)}
    # An adopted VM moves with its entry in the spec, whatever its template, and new VMs beside it name its former pool.
    own = [one for one in present if tags.ADOPTED not in one.tags]
    joined = [one for one in own if len(own) == len(present) or one.name.lower() in truth.moved]
    has_neighbour = any(one.tags.get(tags.FORMER_POOL) == vm.tags.get(tags.POOL) for one in joined)
    is_free = not vm.tags.get(tags.POOL)
    return is_free or not present or has_neighbour or vm.tags.get(tags.TEMPLATE) in templates


def no_reused_names(truth: GroundTruth, change: Change) -> None:
    """I1: the name of a VM that we have deleted is never used again."""
    who = truth.deleted_by.get(change.names[0].lower())
    if who is not None:
        truth.world.report("I1", f"{change.names[0]} is created again after {who} deleted it")
