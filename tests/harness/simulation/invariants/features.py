"""The guarantees of single features, when a request is sent."""

from __future__ import annotations

from dataclasses import replace
from itertools import dropwhile
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.core.model.serials import LATE_REQUEST
from controller.core.protection import approval_tokens
from controller.core.protection.locks import deletion_lock
from controller.core.rollout.progress import key_of_pool
from controller.core.rollout.versions import has_digest, version_of
from controller.spec.values import Action, Direction
from providers.base import InstanceRequest, PowerOperation
from providers.companions import StopProtection
from providers.migration import OldVmAction, OldVmChange
from providers.simulated import slot_resources
from providers.simulated.world import attachments
from providers.traffic import TrafficChange
from tests.harness.simulation.invariants.counts import count_keeps_its_bounds
from tests.harness.simulation.moments import (
    SPOT_PRICE,
    first_name,
    image_in,
    image_on,
    is_large_edit,
    least_cost,
    pool_of,
    protected_by,
    recorded_count,
    slot_number,
    version_in,
    with_fewest_vms,
    with_latest_image,
    with_most_vms,
)
from tests.harness.simulation.old_set import old_ref

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

    from controller.spec.values import Fleet, Identity, Pool
    from providers.base import ScaleSetRef
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.disruption_checks import DisruptionChecker
    from tests.harness.simulation.invariants.disruptions import Disruption
    from tests.harness.simulation.moments import Moment

_TAKING = frozenset({OldVmAction.DEALLOCATE, OldVmAction.STOP_TRAFFIC})
_NOT_FOR_ADOPTED = frozenset({"Drifted", "Expired", "Unhealthy", "Misplaced", "SpotReturn"})
_MAY_END_JOBS = frozenset({"Unhealthy", "Failed", "Tombstone", "PoolRemoved"})


def jobs_are_not_ended(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I40: with ``idleFirst``, a healthy VM is not deleted, deallocated or restarted while it has a job."""
    is_ended = one.action not in {Action.DRAIN, Action.UPDATE, Action.START}
    is_protected = one.fleet.scale_in.idle_metric and one.reason not in _MAY_END_JOBS
    has_job = one.was_healthy and one.vm.name in truth.world.workload.busy
    # A VM whose repair is due waits for no job.
    seems_hung = one.fleet.repair and truth.world.hooks.prolongs_failed_probe(one.vm.name)
    if is_ended and is_protected and has_job and not (seems_hung or one.is_preempted(truth)):
        yield f"{one}: it has a job"


def protected_vms_stay(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I14: a VM that the spec protects is not deleted, drained, restarted or changed, except by a person's restart or drain."""
    is_allowed = one.action is Action.START or (
        one.reason == "Asked" and one.action is not Action.REPLACE
    )
    # Clocks may be wrong by a minute.
    soon = truth.world.region.clock.at(truth.world.now + 60)
    if one.vm.name in protected_by(one.fleet, soon) and not is_allowed:
        yield f"{one}: its spec protects it"


def adopted_vms_stay(truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I28: rollouts, expiry, repair and rebalancing take adopted VMs only with ``adoptionPolicy: Replace``, and never in place."""
    if one.vm.name in truth.adopted and one.reason in _NOT_FOR_ADOPTED:
        truth.world.record.hit("adopted VM disrupted")
        if not one.fleet.replaces_adopted or one.action is Action.UPDATE:
            yield f"{one}: it is adopted"


def replacements_are_allowed(_truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I28: no VM is replaced for its template with ``replace: Never`` or ``OnDelete``, or for its priority without ``returnToSpot``."""
    fleet, is_deleted = one.fleet, one.action is Action.REPLACE
    if is_deleted and one.reason == "Drifted" and fleet.update.replace == "Never":
        yield f"{one}: update.replace is Never"
    if one.reason == "Drifted" and fleet.update.is_given and not fleet.update.rolling:
        yield f"{one}: update.type is OnDelete"
    if one.reason == "SpotReturn" and not (fleet.rebalance and fleet.rebalance.return_to_spot):
        yield f"{one}: returnToSpot is off"


def pause_tag_is_respected(
    _truth: DisruptionChecker, change: Change, _fleet: Fleet, moments: Sequence[Moment]
) -> Iterator[str]:
    """I4: no VM is changed by a pass that began while a tag paused its fleet."""
    if change.verb != "putGroup" and all(tags.PAUSE in moment.set_tags for moment in moments):
        yield f"a tag pauses the fleet, and {change.verb} is sent for {change.names}"


def kept_vms_stay(_truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I4: a VM that keeps its disks is deleted only with its fleet, and no other VM as if it had a role."""
    roles = [moment.roles.get(one.vm.name) for moment in one.moments]
    is_kept = all(role and role.lstrip("d").startswith("k") for role in roles)
    if one.action is Action.REPLACE and is_kept and one.reason != "Tombstone":
        yield f"{one}: it keeps its disks"
    if one.reason == "QuarantineEnded" and roles == [None] * len(roles):
        yield f"{one}: it is not in quarantine"


def highest_slots_are_emptied(_truth: DisruptionChecker, one: Disruption) -> Iterator[str]:
    """I10: with ``identity``, a scale-in deletes only the VMs of slots above the count of their pool."""
    slot = slot_number(one.vm)
    is_scale_in = one.action is Action.REPLACE and one.reason == "ScaleIn"
    if is_scale_in and 0 < slot <= one.pool.replicas:
        yield f"{one}: it has slot {slot} of {one.pool.replicas}"


def slots_keep_their_data(
    truth: DisruptionChecker, change: Change, _fleet: Fleet, _moments: Sequence[Moment]
) -> Iterator[str]:
    """I41: each VM of a slot gets the NIC that the first one had, and its disks unless a zone was lost; these are never deleted."""
    if change.verb == "sweep" and "-slot" in change.names[0]:
        yield f"{change.names[0]} belongs to a slot and is swept"
    request = change.request
    if isinstance(request, InstanceRequest) and tags.SLOT in request.tags:
        slot = (change.ref.name, request.tags.get(tags.POOL, ""), request.tags[tags.SLOT])
        parts = sorted(attachments.attached_to(request.document))
        before, truth.slot_parts[slot] = truth.slot_parts.get(slot, parts), parts
        needed = {part for part in before if not _giving_up(truth, change, part[0])}
        if len(parts) != len(before) or needed - set(parts) or any(lost for _, lost in parts):
            yield f"{request.name} gets {parts}; its slot has {before}"


def _giving_up(truth: DisruptionChecker, change: Change, part: str) -> list[Identity]:
    """Return ``identity`` of each spec that has given up the zone of a disk."""
    zones = attachments.stored(truth.world.region.world, part).get("zones", ())
    blocks = filter(None, (spec.identity for spec in truth.world.specs_of(change.ref)))
    return [block for block in blocks if block.lost_zones.intersection(zones)]


def new_vm_finds_data(truth: DisruptionChecker, change: Change) -> Iterator[str]:
    """I41: a VM that Azure has created finds what the last one of its slot wrote, unless the spec has given that up."""
    region, request = truth.world.region.world, change.request
    parts = attachments.attached_to(request.document) if tags.SLOT in request.tags else ()
    for disk in (part for part, _ in parts if "/disks/" in part):
        slot, found = request.tags[tags.SLOT], slot_resources.files_on(region, disk)
        earlier = truth.last_disks.get((change.ref.name, slot), disk)
        is_given_up = any(slot in block.start_empty for block in _giving_up(truth, change, earlier))
        if found != slot_resources.files_on(region, earlier) and (found or not is_given_up):
            yield f"{request.name} finds {sorted(found)} on {disk}, and not what is on {earlier}"
        if earlier != disk:
            truth.world.record.hit("slot moved" if found else "slot emptied")
        truth.last_disks[change.ref.name, slot] = disk
        slot_resources.write_file(region, disk, request.name, str(truth.world.now))


def kept_disks_stay(
    truth: DisruptionChecker, change: Change, _fleet: Fleet, _moments: Sequence[Moment]
) -> Iterator[str]:
    """I22: a disk with ``deleteOption: Detach`` is neither marked nor deleted."""
    if change.verb == "sweep" and truth.is_kept_disk(change.names[0]):
        yield f"the spec keeps {change.names[0]}, and it is swept"


def backups_outlast_their_vm(
    _truth: DisruptionChecker, change: Change, fleet: Fleet, moments: Sequence[Moment]
) -> Iterator[str]:
    """I22: the backups of a VM that exists are stopped only when its fleet is deleted."""
    is_stopped = isinstance(change.request, StopProtection) and not fleet.absent
    if is_stopped and change.names[0] in moments[-1].vms:
        yield f"{change.names[0]} exists, and its backups are stopped"


def old_vms_stay_until_replaced(
    truth: DisruptionChecker, change: Change, fleet: Fleet, moments: Sequence[Moment]
) -> Iterator[str]:
    """I27: in a migration, an old VM is taken out of service only if enough old and new ones serve."""
    request = change.request
    if not (isinstance(request, OldVmChange) and request.action in _TAKING):
        return
    name = request.vm.name
    truth.old_vms_taken.add(name)
    if all(moment.old_vms.get(name) for moment in moments):
        yield from _both_sets_keep_floor(truth, change, fleet, moments, {name})


def new_vms_stay_until_replaced(
    truth: DisruptionChecker, change: Change, fleet: Fleet, moments: Sequence[Moment]
) -> Iterator[str]:
    """I27: the same holds for a new VM, when a migration goes back."""
    is_back = fleet.migration and fleet.migration.direction is Direction.BACK
    if not (is_back and fleet.replicas and change.intent):
        return
    stopped = change.request.stop if isinstance(change.request, TrafficChange) else ()
    taken = {
        name
        for name in (change.names if change.deletes else stopped)
        if change.intent.reasons[name] in {"ScaleIn", "PoolRemoved"}
        if all(name in moment.proven & moment.serving for moment in moments)
    }
    if taken:
        truth.world.record.hit("migration went back")
        yield from _both_sets_keep_floor(truth, change, fleet, moments, taken)


def _both_sets_keep_floor(
    truth: DisruptionChecker,
    change: Change,
    fleet: Fleet,
    moments: Sequence[Moment],
    taken: set[str],
) -> Iterator[str]:
    serving = {old for moment in moments for old, serves in moment.old_vms.items() if serves}
    down = {old for old, serves in moments[-1].old_vms.items() if not serves}
    # No process can know that a VM has failed since it last read the old set, unless it has caused that.
    seen = truth.old_vms_seen(change.ref) - truth.old_vms_taken
    serving |= {new for moment in moments for new in moment.serving}
    serving -= taken | (down - seen)
    wanted = min(spec.replicas for spec in truth.world.specs_of(change.ref) if spec.replicas)
    # An override sets the count of old and new VMs together.
    counts = [with_most_vms(fleet, [moment]).replicas for moment in moments]
    wanted = min(wanted, *counts, len(truth.members(old_ref(change.ref))))
    # Old VMs have no pool, so a percentage is of the whole fleet.
    share = fleet.update.max_unavailable
    least = wanted - (share.rounded_down(max(counts)) if share else 0)
    if len(serving) < least:
        yield f"{change.verb} of {sorted(taken)}: only {sorted(serving)} serve, and the floor is {least}"


def cost_limit_is_kept(
    truth: DisruptionChecker, change: Change, fleet: Fleet, moments: Sequence[Moment]
) -> Iterator[str]:
    """I42: a fleet does not grow beyond its cost limit."""
    limit, intent = fleet.limits.max_hourly_cost, change.intent
    if limit is None or change.verb != "create" or intent is None:
        return
    if intent.reasons[change.names[0]] not in {"ScaleOut", "WarmPool"}:
        return
    first, last = moments[0], moments[-1]
    others = (first.vms.keys() & last.vms.keys()) - {*change.names, *first.disruption_records}
    cost = SPOT_PRICE + least_cost(fleet, moments, [last.vms[name] for name in others])
    # A VM in quarantine is billed, but has left its place to a successor.
    in_place = [last.vms[name] for name in others if "@" not in last.roles.get(name, "")]
    most = truth.most_billed.get(change.ref.name, 0)
    is_growth = SPOT_PRICE + least_cost(fleet, moments, in_place) > most
    if is_growth and cost > limit:
        yield f"{change.names[0]} raises the cost to at least {cost}, and the limit is {limit}"


def is_move_between_pools(
    truth: DisruptionChecker, change: Change, fleet: Fleet, moments: Sequence[Moment]
) -> bool:
    """Whether a VM is created or started while an edit has taken VMs from a pool, which still exist and could be deleted."""
    if change.verb != "create" and change.request is not PowerOperation.START:
        return False
    had = {name: vm for moment in moments for name, vm in moment.members.items()}
    vms = [vm for vm in had.values() if vm.tags.get(tags.REPLACES) not in had]
    # A hold or a lock that is younger than the pass cannot have kept it from creating a VM.
    began = moments[0]
    locks = [
        lock
        for lock in truth.world.region.world.own_locks
        if truth.world.lock_times.get(lock.name, 0) < began.at
    ]
    free = [
        pool_of(fleet, vm)
        for vm in vms
        if vm.name not in began.held and not deletion_lock(fleet.ref.instance_id(vm.name), locks)
    ]
    pools = [pool_of(fleet, vm) for vm in vms]
    has_surplus = any(pools.count(pool) > _left_by_edit(pool) for pool in filter(None, free))
    return None in free or (has_surplus and len(fleet.pools) > 1)


def parted_originals(fleet: Fleet, now: Moment) -> Iterator[str]:
    """Yield the VMs for which another of the same pool was created, if an edit has given the two to different pools."""
    for vm in now.members.values():
        original = now.members.get(vm.tags.get(tags.REPLACES) or vm.tags.get(tags.SUBSTITUTE_FOR))
        former = vm.tags.get(tags.FORMER_POOL)
        was_beside = original and former and original.tags.get(tags.FORMER_POOL) == former
        if was_beside and pool_of(fleet, vm) is not pool_of(fleet, original):
            yield original.name


def _is_edit(
    truth: DisruptionChecker, ref: ScaleSetRef, name: str, image: str, began: Moment
) -> bool:
    """Whether a pool had another image before. The first template that a scale set records for a pool is no edit.

    Only VMs show that a pool was renamed, and with another image only those that have one of its sizes.
    """
    pools = [pool for spec in truth.world.specs_of(ref) for pool in spec.pools]
    sizes = {size.name for pool in pools if pool.name == name for size in pool.sizes}
    fitting = (
        vm for vm in began.vms.values() if vm.size in sizes or vm.tags.get(tags.POOL) == name
    )
    if first_name(name) in {first_name(vm.tags.get(tags.POOL, "")) for vm in fitting}:
        own = [pool for pool in pools if pool.name in {name, first_name(name)}]
        return any(version_in(pool).image != image for pool in own)
    since, first = truth.first_on_record.get((ref.name, key_of_pool(name)), (0.0, None))
    if first is None or since > began.at:
        return False
    own = [pool for pool in pools if pool.name == name]
    unedited = (pool for pool in own if has_digest(version_of(pool), first.target))
    is_first = not first.edit and any(version_in(pool).image == image for pool in unedited)
    return not is_first and any(version_in(pool).image != image for pool in own)


def waves_keep_their_order(
    truth: DisruptionChecker, change: Change, fleet: Fleet, moments: Sequence[Moment]
) -> Iterator[str]:
    """I43: a fleet does not get an image that is waiting for an earlier wave, where no VM has worked with it."""
    world, request = truth.world, change.request
    is_later = world.options.traits.waves and change.ref != world.refs[0]
    if not (is_later and isinstance(request, InstanceRequest) and fleet.update.rolling):
        return
    image = image_in(request.document)
    earlier = world.spec_of(world.refs[0])
    # A fleet that has lost its tags no longer knows that its rollout waits.
    if earlier is None or change.ref.name in truth.wiped:
        return
    if (change.ref.name, image) in world.events.promoted:
        return
    earlier = with_latest_image(earlier, lambda _: world.events.latest_image)
    is_waiting = any(image_in(pool.template.document) == image for pool in earlier.pools)
    in_use = {image_on(vm) for vm in moments[0].vms.values()}
    is_edit = _is_edit(truth, change.ref, request.tags.get(tags.POOL, ""), image[1], moments[0])
    is_new = is_edit and in_use and image not in in_use
    if is_waiting and is_new and image not in truth.images_that_worked | truth.images_not_tried:
        yield f"{request.name} gets image {':'.join(image)}, which has not worked in the first wave"


def large_edits_are_approved(
    truth: DisruptionChecker, change: Change, fleet: Fleet, moments: Sequence[Moment]
) -> Iterator[str]:
    """I9: an edit that leaves more than ten and 30 % fewer VMs removes none without an approval, however slowly it would.

    Until then, no other work deletes a healthy VM that is surplus by the edit, unless its successor serves.
    """
    world = truth.world
    reasons = change.intent.reasons if change.intent and change.deletes else {}
    is_old_vm = isinstance(change.request, OldVmChange) and change.request.action in _TAKING
    is_removal = is_old_vm or "ScaleIn" in reasons.values()
    is_removal |= any(_leaves_for_good(name, reasons, fleet, moments) for name in reasons)
    if not is_removal or fleet.absent or world.approved(fleet) or _is_unedited(truth, fleet):
        return
    if not is_old_vm and all(_is_unused_successor(truth, one, moments) for one in change.names):
        return
    # An approved edit of autoscale has lowered the count, and the drains that it has begun go on after a later one.
    were_approved = truth.approved_victims.get(change.ref.name, set()).issuperset(change.names)
    if fleet.pools[0].autoscale and were_approved and not is_old_vm:
        return
    left = sum(map(_left_by_edit, fleet.pools))
    # VMs beyond what any spec or the load has wanted go without an edit. Only a daemon follows the load.
    needed = max(spec.replicas for spec in world.specs_of(change.ref))
    if fleet.pools[0].autoscale and world.options.controllers:
        needed = sum(world.workload.need(change.ref, pool.name) for pool in fleet.pools)
    # The edit removes no old VM while a migration is paused, goes back or has no replicas.
    is_stopped = not left or (
        fleet.migration and fleet.migration.direction is not Direction.FORWARD
    )
    counted = (
        moments
        if is_old_vm or not is_stopped
        else [replace(moment, old_vms={}) for moment in moments]
    )
    added = _added_by_overrides(truth, fleet, moments[0])
    had = min(needed, *(_in_place(moment, added) for moment in counted))
    # An approved edit of autoscale lets the count fall, whatever smaller edit follows it.
    is_on_its_way = approval_tokens.parse(moments[0].set_tags.get(tags.APPROVED)).since is not None
    if is_old_vm or (fleet.pools[0].autoscale and is_on_its_way):
        had = min([had, *_last_approved(world.specs_of(change.ref), moments[0])])
    elif any(not pool.autoscale and recorded_count(pool, moments[0]) for pool in fleet.pools):
        # An override only delays an edit that was approved meanwhile, unless a later spec has wanted the VMs back.
        specs = world.specs_of(change.ref)
        since = dropwhile(lambda spec: not list(_last_approved([spec], moments[0])), specs)
        had = min(had, max((sum(map(_left_by_edit, spec.pools)) for spec in since), default=had))
    # Old VMs count as the number for which they may give way. The fleet's own VMs count in full.
    for worth in _approved_for_old_vms(world.specs_of(change.ref), moments[0]):
        own = min(_in_place(replace(moment, old_vms={}), added) for moment in moments)
        had = min(had, max(own, worth))
    if is_large_edit(had, left):
        yield f"{change.names} go without an approval, for an edit from {had} VMs to {left}"


def _is_unused_successor(truth: DisruptionChecker, name: str, moments: Sequence[Moment]) -> bool:
    """Whether a VM is still being created for one that serves. No edit is carried out by deleting it."""
    return name not in truth.began_to_work and all(
        (vm := moment.vms.get(name))
        and vm.life.due is not None
        and vm.tags.get(tags.REPLACES) in moment.proven & moment.members.keys()
        for moment in moments
    )


def _is_unedited(truth: DisruptionChecker, fleet: Fleet) -> bool:
    """Whether all VMs were created for this very spec, so that none is from before an edit. The old VMs of a migration may be."""
    digests = {truth.created_with.get(vm.name) for vm in truth.members(fleet.ref)}
    return not fleet.migration and digests == {fleet.spec_digest}


def _last_approved(specs: Iterable[Fleet], moment: Moment) -> Iterator[int]:
    """Yield the count whose approval was used last. The fleet is on its way there, so a later edit begins at it."""
    latest = approval_tokens.parse(moment.set_tags.get(tags.APPROVED)).tokens[:1]
    for spec in specs:
        if any(approval_tokens.is_token_of(spec, token) for token in latest):
            yield sum(map(_left_by_edit, spec.pools))


def _approved_for_old_vms(specs: Iterable[Fleet], moment: Moment) -> Iterator[int]:
    """Yield the count to which a migration was approved, or the higher one that a pass has recorded since."""
    if accepted := moment.set_tags.get(tags.MIGRATION_ACCEPTED):
        recorded = int(accepted.split("/")[2])
        yield from (max(count, recorded) for count in _last_approved(specs, moment))


def _left_by_edit(pool: Pool) -> int:
    rules = pool.autoscale
    if rules is None:
        return pool.replicas
    return rules.max_replicas if rules.metrics else rules.min_replicas


def _leaves_for_good(
    name: str, victims: Collection[str], fleet: Fleet, moments: Sequence[Moment]
) -> bool:
    """Whether a VM is healthy, none serves in its place, and the spec would create none after its deletion."""
    if not all(name in moment.proven and name not in moment.roles for moment in moments):
        return False
    replaced = {
        moment.vms[other].tags.get(tags.REPLACES) for moment in moments for other in moment.serving
    }
    members = moments[-1].members
    pool = pool_of(fleet, members[name])
    if pool is None or name in replaced:
        return False
    # A VM that goes in the same request for its successor leaves one place to that successor.
    staying = (vm for vm in members.values() if vm.name not in replaced.intersection(victims))
    place = slot_number(members[name]) or sum(pool_of(fleet, vm) is pool for vm in staying)
    # While an edit of autoscale waits for its approval, the earlier count stays in force. A cost limit makes no VM surplus.
    unlimited = replace(fleet, limits=replace(fleet.limits, max_hourly_cost=None))
    in_force = with_fewest_vms(unlimited, moments).pools[fleet.pools.index(pool)].replicas
    return place > max(_left_by_edit(pool), in_force)


def _added_by_overrides(truth: DisruptionChecker, fleet: Fleet, moment: Moment) -> set[str]:
    """Return the VMs that an override has added or kept after the edit of ``replicas``. Its end removes them, not the edit."""
    added: set[str] = set()
    for pool in (one for one in fleet.pools if not one.autoscale):
        for asked in truth.world.events.overrides.get((fleet.ref.name, first_name(pool.name)), ()):
            own = [vm for _, vm in sorted(moment.members.items()) if pool_of(fleet, vm) is pool]
            earlier = [vm.name for vm in own if vm.created_at < asked.since]
            # A creation that was planned for the override may reach Azure after its end.
            last = asked.until + LATE_REQUEST.total_seconds()
            created = [
                vm.name
                for vm in own
                if tags.REPLACES not in vm.tags and asked.since <= vm.created_at <= last
            ]
            taken = earlier[pool.replicas :] if asked.takes_surplus else []
            # An edit that ends the override may add more VMs in its time.
            if asked.replicas in {None, pool.replicas}:
                added.update([*taken, *created][: max(0, asked.count - pool.replicas)])
    return added


def _in_place(moment: Moment, added: set[str]) -> int:
    """Count the working VMs that are in nobody else's place. A new VM of a migration is in that of an old one."""
    records = moment.disruption_records.items()
    replaced = {name for name, record in records if record.reason is not Reason.SCALE_IN}
    own = moment.proven - moment.roles.keys() - replaced - added
    return max(len(own), sum(moment.old_vms.values()))


CHECKS = (
    ("I4", pause_tag_is_respected),
    ("I41", slots_keep_their_data),
    ("I22", kept_disks_stay),
    ("I22", backups_outlast_their_vm),
    ("I27", old_vms_stay_until_replaced),
    ("I27", new_vms_stay_until_replaced),
    ("I42", cost_limit_is_kept),
    ("I43", waves_keep_their_order),
    ("I9", large_edits_are_approved),
    ("I45", count_keeps_its_bounds),
)
"""Each gets the change, its spec, and the true states at the observations of its pass and now."""
