"""Slots and the names of their resources.

A name follows from the scale set, the pool and the number alone. So every process asks for the same disk, and a repeated request
creates no second one.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model import tags
from providers.documents import mapping_in, mappings_in
from providers.slots import ResourceType

if TYPE_CHECKING:
    from controller.spec.values import Fleet
    from providers.base import Instance, ScaleSetRef

_KEY = re.compile(r"(?:([a-z0-9-]+)/)?([1-9][0-9]{0,3})")
_AFTER_SET = re.compile(
    r"(?:([a-z0-9-]+)-)?slot([1-9][0-9]{0,3})-(?:lun([0-9]{1,2})(?:-copy([1-9][0-9]{0,3}))?|.+)"
)


@dataclass(frozen=True, slots=True, order=True)
class Slot:
    """A number in a pool, from 1. ``pool`` is empty if the fleet has no pools."""

    pool: str
    number: int

    @property
    def key(self) -> str:
        """How tags and messages name it: ``2`` or ``data/2``."""
        return f"{self.pool}/{self.number}" if self.pool else str(self.number)

    def host_name(self, fleet: Fleet) -> str:
        """Return ``db-2`` or ``db-data-2``, unless the spec has a pattern."""
        if fleet.naming and fleet.naming.host:
            return fleet.naming.host_name(0, self.key)
        return f"{fleet.vm_prefix}-{self.key.replace('/', '-')}"

    def prefix(self, ref: ScaleSetRef) -> str:
        """Return what the names of its resources begin with, before a hyphen."""
        return "-".join(filter(None, (ref.name, self.pool, f"slot{self.number}")))


@dataclass(frozen=True, slots=True, order=True)
class DiskName:
    """A data disk of a slot. ``copy`` counts its moves to other zones; only the highest copy is used."""

    slot: Slot
    lun: int
    copy: int = 0

    def name(self, ref: ScaleSetRef) -> str:
        """Return ``db-slot2-lun0``, or ``db-slot2-lun0-copy1`` after a move."""
        return f"{self.slot.prefix(ref)}-lun{self.lun}" + (f"-copy{self.copy}" if self.copy else "")

    def id(self, ref: ScaleSetRef) -> str:
        """Return the ARM id of the disk."""
        return ResourceType.DISK.id_of(ref, self.name(ref))

    def snapshot_id(self, ref: ScaleSetRef) -> str:
        """Return the ARM id of the snapshot that this copy is made from."""
        return ResourceType.SNAPSHOT.id_of(ref, self.name(ref))


def parse_slot(key: str | None) -> Slot | None:
    """Parse the key of a slot; None if it is invalid."""
    found = _KEY.fullmatch(key or "")
    return Slot(found[1] or "", int(found[2])) if found else None


def disk_named(ref: ScaleSetRef, resource_id: str) -> DiskName | None:
    """Return which disk of which slot has an ARM id; None if it is another resource."""
    found = _match(ref, ResourceType.DISK, resource_id)
    if found is None or found[3] is None:
        return None
    return DiskName(Slot(found[1] or "", int(found[2])), int(found[3]), int(found[4] or 0))


def disks_of(ref: ScaleSetRef, instance: Instance) -> list[DiskName]:
    """Return the disks of slots that a VM has."""
    return [found for one in instance.resources if (found := disk_named(ref, one))]


def nic_slot(ref: ScaleSetRef, resource_id: str) -> Slot | None:
    """Return which slot has the NIC with an ARM id; None if it is another resource."""
    found = _match(ref, ResourceType.NIC, resource_id)
    return Slot(found[1] or "", int(found[2])) if found else None


def slot_of(ref: ScaleSetRef, instance: Instance) -> Slot | None:
    """Return the slot of a VM. Its NIC and disks count before its tag, which a script may have removed.

    A person may have attached the disk of another slot as well, to read its files.
    """
    for one in instance.resources:
        if found := nic_slot(ref, one):
            return found
    tagged = parse_slot(instance.tags.get(tags.SLOT))
    of_disks = [one.slot for one in disks_of(ref, instance)]
    return of_disks[0] if of_disks and tagged not in of_disks else tagged


def has_wanted_slot(fleet: Fleet, instance: Instance) -> bool:
    """Whether a VM is in a slot that its pool wants."""
    slot = slot_of(fleet.ref, instance)
    pools = (pool for pool in fleet.pools if slot and pool.name == slot.pool)
    return slot is not None and any(slot.number <= pool.count for pool in pools)


def has_surplus_slot(fleet: Fleet, instance: Instance) -> bool:
    """Whether a fleet has slots, and a VM is in none that is wanted. Such a VM gets no successor."""
    return fleet.identity is not None and not has_wanted_slot(fleet, instance)


def slot_key(fleet: Fleet, instance: Instance) -> str:
    """Return the key of the slot of a VM; empty without one."""
    slot = slot_of(fleet.ref, instance) if fleet.identity else None
    return slot.key if slot else ""


def slot_words(fleet: Fleet, instance: Instance) -> str:
    """Return what to add to the reason for which a VM is replaced."""
    key = slot_key(fleet, instance)
    return f"; slot {key} gets a new VM when it is deleted" if key else ""


def bound_zone(fleet: Fleet, instance: Instance) -> str | None:
    """Return the zone that the disks of a VM tie its successor to. A disk does unless the VM shows that it is zone-redundant."""
    slot = slot_of(fleet.ref, instance) if fleet.identity else None
    if fleet.identity is None or slot is None or fleet.identity.leaves(slot.key, instance.zone):
        return None
    is_zonal = any(zone_of_disk(instance, disk) for disk in disks_of(fleet.ref, instance))
    return instance.zone if is_zonal else None


def zone_of_disk(instance: Instance, disk: DiskName) -> str | None:
    """Return the zone of a disk of a VM; None if the VM shows that it is zone-redundant."""
    shown = mappings_in(mapping_in(instance.document or {}, "storageProfile"), "dataDisks")
    is_redundant = any(
        str(mapping_in(entry, "managedDisk").get("storageAccountType")).endswith("_ZRS")
        for entry in shown
        if entry.get("lun") == disk.lun
    )
    return None if is_redundant else instance.zone


def unusable_zone(zone: str, lost_zones: frozenset[str] = frozenset()) -> str:
    """Say that the disks of a slot are in a zone without new VMs, and what to do."""
    if zone in lost_zones:
        return (
            f"its disks are in zone {zone}, which is in identity.lostZones; take it out there, "
            "set identity.otherZone to Snapshot to copy them, "
            "or add the slot to identity.startEmpty for empty disks"
        )
    return (
        f"its disks are in zone {zone}, where no VM may be created; allow that zone, "
        "or add it to identity.lostZones and set identity.otherZone to Snapshot"
    )


def _match(ref: ScaleSetRef, kind: ResourceType, resource_id: str) -> re.Match[str] | None:
    start, key = kind.id_of(ref, f"{ref.name}-").lower(), resource_id.lower()
    return _AFTER_SET.fullmatch(key, len(start)) if key.startswith(start) else None
