"""Which disks, snapshots and NICs a pass reads: those of slots without a VM. A complete fleet costs no request."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.rollout.versions import known_templates
from controller.core.stateful import documents, record
from controller.core.stateful.names import DiskName, Slot, disk_named, slot_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet
    from providers.slots import SlotResource


def vacant_slots(fleet: Fleet, observed: Observed) -> list[Slot]:
    """Return the slots that the spec wants and that no VM has, in whichever state."""
    if fleet.identity is None or fleet.absent:
        return []
    taken = {slot_of(fleet.ref, one.instance) for one in observed.members}
    wanted = (Slot(pool.name, n + 1) for pool in fleet.pools for n in range(pool.count))
    return [one for one in wanted if one not in taken]


def ids_to_read(
    fleet: Fleet, observed: Observed, slots: Sequence[Slot], found: Sequence[SlotResource]
) -> list[str]:
    """Return the ids that the resources of slots can have. Each disk that was ``found`` may have a later copy."""
    ref, templates = fleet.ref, list(known_templates(fleet, observed))
    luns = {lun for template in templates for lun in documents.kept_disks(fleet, template)}
    disks = {DiskName(slot, lun) for slot in slots for lun in luns}
    disks |= {one for one in record.recorded_disks(observed) if one.slot in slots}
    disks |= {name for one in found if (name := disk_named(ref, one.id)) and name.slot in slots}
    ids = [
        nic for one in slots for each in templates for nic in documents.kept_nics(fleet, each, one)
    ]
    for disk in sorted(disks):
        following = replace(disk, copy=disk.copy + 1)
        ids += [disk.id(ref), following.id(ref), following.snapshot_id(ref)]
    return list(dict.fromkeys(ids))


def by_slot(
    fleet: Fleet, slots: Iterable[Slot], found: Sequence[SlotResource]
) -> dict[str, tuple[SlotResource, ...]]:
    """Return the resources of each slot, by its key."""
    starts = {slot.key: f"{slot.prefix(fleet.ref)}-".lower() for slot in slots}
    return {
        key: tuple(one for one in found if one.name.lower().startswith(start))
        for key, start in starts.items()
    }
