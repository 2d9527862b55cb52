"""What becomes of the rollout of a pool that is renamed, merged or removed.

``evenkeel-rollout`` has one entry for each pool name. No spec says that a pool was renamed: only its VMs show it, which
``model/pools.py`` assigns to the new pools, and which get their new ``evenkeel-pool`` some passes later. So:

- A new pool whose VMs come from a removed one inherits that entry, with its pause and its proven template.
- A pool that has an entry keeps it. Joining VMs of a size that it does not list are added to ``skipped``, and so replaced.
- A creation can arrive after the entry of its pool is gone. That VM is replaced if it differs from the pool that it joins.
- The entry of a removed pool stays while VMs have its tag or may get it back. After a rename it stays as a copy of the new one.

``stored`` are the entries on the scale set, by key of the pool.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.serials import serial_of
from controller.core.model.tags import FORMER_POOL, created_from
from controller.core.rollout import members, skipped_sizes, versions
from controller.core.rollout.progress import State, key_of_pool
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool
    from providers.base import Document


def inherited(
    context: PlanningContext, pool: Pool, stored: Mapping[str, Progress]
) -> Progress | None:
    """Return the progress that a pool takes over in this pass from the former pool of its VMs."""
    own = stored.get(key_of_pool(pool.name))
    if own is None or (own.state is State.IDLE and _has_only_joined(context, pool, stored)):
        former = _of_former_name(context, pool, stored)
        if former and own and own.pause and not former.pause:
            return replace(former, pause=own.pause, is_pause_assumed=own.is_pause_assumed)
        return former
    return None


def with_joined(
    context: PlanningContext, pool: Pool, progress: Progress, stored: Mapping[str, Progress]
) -> Progress:
    """List joining VMs of other sizes for replacement, if their former pool had another version or was going to replace them."""
    removed, resting = _removed_pools(context, stored), {State.IDLE, State.DONE}

    def is_due(member: Member, former: Progress) -> bool:
        loses_rollout = progress.state in resting and former.state is not State.IDLE
        was_outdated = loses_rollout and member in members.outdated(context, pool, former)
        return former.target != progress.target or was_outdated

    # A VM without an owner is assigned to some pool in any case, also if the others of its former pool join none.
    left_out = {vm.pool for vm in context.by_phase.outside}
    own = members.with_untagged(context, pool) if removed else ()
    present = (vm for vm in own if vm.owned or vm.pool not in left_out)
    formers = ((vm, removed.get(key_of_pool(vm.pool or ""))) for vm in present)
    joining = [vm for vm, former in formers if former and is_due(vm, former)]
    joining += _late_and_outdated(context, pool, stored)
    return skipped_sizes.with_joining(context, pool, progress, joining) if joining else progress


def _late_and_outdated(
    context: PlanningContext, pool: Pool, stored: Mapping[str, Progress]
) -> list[Member]:
    """Return the outdated VMs whose creation arrived after their pool had left the spec and lost its entry.

    Their serial numbers are still open, so they are too new for a person to have resized them.
    """
    if context.open_serials.closed:
        return []
    new = (vm for vm in members.active(context, pool) if context.open_serials.is_open(vm.name))
    joined = (vm for vm in new if (vm.pool or "") != pool.name)
    late = (vm for vm in joined if key_of_pool(vm.pool or "") not in stored)
    return [vm for vm in late if members.is_outdated(pool, vm)]


def is_merged(
    context: PlanningContext, pool: Pool, idle: Progress, stored: Mapping[str, Progress]
) -> bool:
    """Whether joining VMs start a rollout in an idle pool.

    Those of an unlisted size do. A late one with another template does only if no other VM is outdated: all would be replaced.
    """
    late = _late_and_outdated(context, pool, stored)
    others = (vm for vm in members.active(context, pool) if vm not in late)
    are_only_outdated = bool(late) and not any(members.is_outdated(pool, vm) for vm in others)
    return bool(idle.skipped) or are_only_outdated


def _removed_pools(context: PlanningContext, stored: Mapping[str, Progress]) -> dict[str, Progress]:
    """Return the entries of the pools that the spec no longer has."""
    in_spec = {key_of_pool(pool.name) for pool in context.fleet.pools}
    return {key: entry for key, entry in stored.items() if key not in in_spec}


def awaiting_tags(context: PlanningContext, stored: Mapping[str, Progress]) -> set[str]:
    """Return the keys of removed pools whose VMs may come back with their tags, unless a pool takes over an entry now."""
    pools = context.fleet.pools
    if any(inherited(context, pool, stored) for pool in pools):
        return set()

    def may_be_from(member: Member, entry: Progress) -> bool:
        if member.pool:
            return key_of_pool(member.pool) == entry.key
        digests = filter(None, (entry.target, entry.good))
        recorded = (versions.find_version(context.observed.versions, one) for one in digests)
        had_size = any(one is None or members.has_size(one, member) for one in recorded)
        fits_spec = any(members.has_size(pool, member) for pool in pools)
        return not fits_spec and (had_size or entry.has_skipped(serial_of(member.name) or 0))

    removed = _removed_pools(context, stored).items()
    return {key for key, entry in removed for vm in context.unclaimed if may_be_from(vm, entry)}


def _has_only_joined(context: PlanningContext, pool: Pool, stored: Mapping[str, Progress]) -> bool:
    """Whether a pool was empty until VMs came from one that has just been removed. For them, it is like a renamed pool."""
    removed = _removed_pools(context, stored)
    own = [vm for vm in context.observed.managed if context.pool_of(vm) is pool] if removed else []
    former = (vm.instance.tags.get(FORMER_POOL) if vm.pool == pool.name else vm.pool for vm in own)
    return bool(own) and all(name and key_of_pool(name) in removed for name in former)


def _of_former_name(
    context: PlanningContext, pool: Pool, stored: Mapping[str, Progress]
) -> Progress | None:
    """Return the progress of a renamed pool, whose VMs come from a pool that the spec no longer has.

    With the image of another publisher, it may be a new pool that got the VMs of a removed one only because of their size.
    """
    # A VM without tags fills any pool that lacks one, so only its size shows that it belongs there.
    sizes = {size.name.lower() for size in pool.sizes}
    untagged = (vm for vm in context.unclaimed if vm.instance.size.lower() in sizes)
    every = (*context.observed.managed, *untagged)
    own = [member for member in every if context.pool_of(member) is pool]
    tagged = Counter(key_of_pool(vm.pool or "") for vm in own if (vm.pool or "") != pool.name)
    former = [stored[key] for key, _ in tagged.most_common() if key in stored]
    paused = next((entry for entry in former if entry.pause), None)
    with_vms = {key_of_pool(member.pool or "") for member in context.observed.managed}
    removed = list(_removed_pools(context, stored).values())
    # VMs that have lost their tags will come back with the former name.
    if own or any(context.pool_of(vm) is pool for vm in context.unclaimed):
        former += [entry for entry in removed if entry.key not in with_vms]
    # These VMs do not show their former pool. A crash may have come after some got the new name, and before the scale set did.
    if any(not vm.owned or (vm.pool == pool.name and not vm.adopted) for vm in own):
        former += removed
    version, origin = versions.version_of(pool), _origin(pool.template.document)
    unedited = [progress for progress in former if versions.has_digest(version, progress.target)]
    shown = {_origin(member.instance.document or {}) for member in own} - {""}
    is_same_kind = origin in shown or not shown
    # For VMs that have the name and the template of a pool on record, the entry of another template would feign an edit.
    is_settled = key_of_pool(pool.name) in stored and all(
        vm.pool == pool.name and created_from(pool.template, vm.fingerprint) for vm in own
    )
    found = next(iter(unedited or (former if is_same_kind and not is_settled else ())), None)
    # Pools that are renamed together can exchange VMs, and a pause must go on protecting these.
    if found and paused and not found.pause and found.state is not State.ROLLED_BACK:
        found = replace(found, pause=paused.pause, is_pause_assumed=paused.is_pause_assumed)
    return replace(found, key=key_of_pool(pool.name), is_copy=False) if found else None


def _origin(document: Document) -> str:
    """Return the publisher of the image of a template or VM, or the gallery or resource group that has it; empty if unknown."""
    image = mapping_in(mapping_in(document, "storageProfile"), "imageReference")
    keys = ("publisher", "id", "sharedGalleryImageId", "communityGalleryImageId")
    name = next((str(image[key]) for key in keys if image.get(key)), "")
    return name.lower().partition("/images/")[0]


def is_last_record(
    context: PlanningContext, copy: Progress, stored: Mapping[str, Progress]
) -> bool:
    """Whether the renamed pool has left the spec too, and VMs with its former name belong to no pool. It may come back."""
    in_spec = (stored.get(key_of_pool(pool.name)) for pool in context.fleet.pools)
    is_needed = any(key_of_pool(vm.pool or "") == copy.key for vm in context.by_phase.outside)
    return is_needed and not any(map(copy.is_copy_of, filter(None, in_spec)))


def renames(context: PlanningContext, stored: Mapping[str, Progress]) -> Iterator[tuple[str, str]]:
    """Yield the former key of each renamed pool whose VMs do not have their new tags yet, with each key that may be the new one.

    A further edit can send these VMs to a pool that needs their entry, so the former name keeps a copy of it. Slots cannot move.
    """
    if context.fleet.identity:
        return
    pools = {pool.name: pool for pool in context.fleet.pools}
    joined: defaultdict[str, set[str | None]] = defaultdict(set)
    for vm in (vm for vm in context.observed.managed if (vm.pool or "") not in pools):
        pool = context.pool_of(vm)
        joined[key_of_pool(vm.pool or "")].add(pool.name if pool else None)
    for former, names in joined.items():
        if former not in stored:
            continue
        if None in names:
            # VMs without a pool may yet join any, so their copy goes on following the renamed pool.
            heirs = _repeated_by(context, stored[former], stored)
        else:
            heirs = [name for name in pools if names == {name}]
        for name in heirs:
            heir = key_of_pool(name)
            is_copy = heir in stored and stored[former].is_copy_of(stored[heir])
            if is_copy or inherited(context, pools[name], stored):
                yield former, heir


def _repeated_by(
    context: PlanningContext, copy: Progress, stored: Mapping[str, Progress]
) -> list[str]:
    """Return the pools whose entry a copy repeats, including one that takes over its entry now, in a further rename.

    Among pools with equal entries, VMs that have come from the former name show the renamed one. Without such VMs it can be any.
    """
    equal = [
        pool.name
        for pool in context.fleet.pools
        if (own := stored.get(key_of_pool(pool.name)) or inherited(context, pool, stored))
        if copy.is_copy_of(own)
    ]
    joined = {
        vm.pool
        for vm in context.observed.managed
        if key_of_pool(vm.instance.tags.get(FORMER_POOL, "")) == copy.key
    }
    return [name for name in equal if name in joined] or equal


def in_removed_pools(context: PlanningContext, stored: Mapping[str, Progress]) -> list[Member]:
    """Return the VMs with the tag of a pool which the spec no longer has, unless they take its entry along to another one.

    Until a VM has its new tag, a further edit can send it to a pool that needs that entry. Slots cannot move.
    """
    pools = context.fleet.pools
    present = {pool.name for pool in pools}
    tagged = [vm for vm in context.observed.managed if (vm.pool or "") not in present]
    if tagged and not context.fleet.identity:
        heirs = [pool for pool in pools if inherited(context, pool, stored)]
        on_record = (vm for vm in tagged if key_of_pool(vm.pool or "") in stored)
        # An idle entry is handed on once. If it stayed, it would overwrite that of its heir in each pass.
        idle = {key for key, entry in stored.items() if entry.state is State.IDLE}
        taken = {key_of_pool(vm.pool or "") for vm in tagged if context.pool_of(vm) in heirs}
        tagged = [
            vm
            for vm in on_record
            if context.pool_of(vm) not in heirs and key_of_pool(vm.pool or "") not in idle & taken
        ]
    return [*context.by_phase.outside, *tagged]
