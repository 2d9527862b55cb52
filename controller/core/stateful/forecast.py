"""The resources of slots after a plan was carried out, for the forecast of later passes."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.stateful.names import Slot, disks_of, slot_of, zone_of_disk
from providers.slots import DiskGrowth, ResourceState, SlotResource

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

_READY = ResourceState.READY


def carried_out(
    fleet: Fleet, observed: Observed, plan: Plan
) -> dict[str, tuple[SlotResource, ...]]:
    """Return the resources of each slot as ready and free. Those that were not read are taken from their VMs."""
    if fleet.identity is None:
        return {}
    wanted = (Slot(pool.name, n + 1) for pool in fleet.pools for n in range(pool.count))
    found: dict[str, dict[str, SlotResource]] = {one.key: {} for one in wanted}
    for member in observed.owned:
        slot = slot_of(fleet.ref, member.instance)
        for disk in disks_of(fleet.ref, member.instance) if slot else ():
            one = SlotResource(disk.id(fleet.ref), _READY, zone=zone_of_disk(member.instance, disk))
            found.setdefault(disk.slot.key, {})[one.id.lower()] = _as_kept(fleet, one)
    deleted = {name.lower() for name in plan.victims}
    for key, resources in observed.slots.items():
        for one in resources:
            is_detached = one.used_by and one.used_by.rpartition("/")[2].lower() in deleted
            found.setdefault(key, {})[one.id.lower()] = replace(
                one,
                state=_READY if one.state is ResourceState.BUSY else one.state,
                used_by=None if is_detached else one.used_by,
            )
    for step in plan.preparations:
        request, of_slot = step.request, found[step.slot]
        of_slot[request.id.lower()] = (
            replace(of_slot[request.id.lower()], size_gib=request.size_gib)
            if isinstance(request, DiskGrowth)
            else SlotResource(request.id, _READY, request.tags, request.zone)
        )
    return {key: tuple(resources.values()) for key, resources in found.items()}


def _as_kept(fleet: Fleet, disk: SlotResource) -> SlotResource:
    """A VM in a lost zone is replaced only if its disks can follow, so without snapshots they are zone-redundant."""
    identity = fleet.identity
    is_redundant = (
        identity
        and disk.zone in identity.lost_zones
        and not (identity.copies_disks or identity.start_empty)
    )
    return replace(disk, zone=None) if is_redundant else disk
