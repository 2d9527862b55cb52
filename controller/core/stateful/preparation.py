"""The requests that give a slot the disks and NICs of its next VM. None of them deletes or overwrites data."""

from __future__ import annotations

import hashlib
import json
import re
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.core.model.steps import Prepare
from controller.core.stateful import documents, record
from providers import nic_settings
from providers.documents import mapping_in
from providers.slots import DiskGrowth, ResourceRequest

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.stateful.inventory import Disk, Inventory
    from controller.core.stateful.names import DiskName
    from controller.spec.values import Fleet
    from providers.base import Document
    from providers.slots import SlotResource

_SNAPSHOT_SKU = "Standard_ZRS"


class Preparation:
    """The steps for one slot whose next VM is created in ``zone``. ``place`` is that zone, or its fault domain."""

    def __init__(self, fleet: Fleet, inventory: Inventory, zone: str | None, place: str) -> None:
        self._fleet = fleet
        self._inventory = inventory
        self._zone = zone
        self._place = place

    def steps(self) -> list[Prepare]:
        """Return the requests in the order in which they are sent. After one has failed, the others must not be."""
        disks = self._inventory.disks
        found: list[Prepare] = []
        for index, disk in enumerate(disks):
            found += self._of_disk(disk, [one.name for one in disks[:index]])
        # The NIC names the disks as existing, which a copy does only after its snapshot.
        return found if any(one.moves for one in disks) else [*found, *self._of_nics()]

    def _of_disk(self, disk: Disk, before: Sequence[DiskName]) -> Iterator[Prepare]:
        size, found = disk.wanted.get("diskSizeGB") or 0, disk.found
        if found is None:
            why = (
                "it is missing, and identity.startEmpty names the slot"
                if disk.was_used
                else "it is new"
            )
            yield self._step("create disk", why, self._new_disk(disk, before))
        elif disk.is_given_up:
            why = f"{found.name} is in a lost zone, and identity.startEmpty names the slot"
            empty = replace(disk, name=replace(disk.name, copy=disk.name.copy + 1))
            yield self._step("create disk", why, self._new_disk(empty, ()))
        elif disk.moves:
            yield self._move(disk, found)
        elif 0 < found.size_gib < size:
            why = f"it has {found.size_gib} GiB, and the template {size}"
            yield self._step("enlarge disk", why, DiskGrowth(found.id, size))

    def _new_disk(self, disk: Disk, before: Sequence[DiskName]) -> ResourceRequest:
        source = mapping_in(disk.wanted, "sourceResource").get("id")
        sku = str(mapping_in(disk.wanted, "managedDisk").get("storageAccountType", "Standard_LRS"))
        size = {"diskSizeGB": disk.wanted["diskSizeGB"]} if "diskSizeGB" in disk.wanted else {}
        return ResourceRequest(
            disk.name.id(self._fleet.ref),
            self._tags(before),
            {"creationData": _creation(source), **size, **_encryption(disk)},
            zone=None if sku.endswith("_ZRS") else self._zone,
            sku=sku,
        )

    def _move(self, disk: Disk, found: SlotResource) -> Prepare:
        ref, copy = self._fleet.ref, replace(disk.name, copy=disk.name.copy + 1)
        if disk.snapshot is None:
            document = {"creationData": _creation(found.id), "incremental": False}
            request = ResourceRequest(
                copy.snapshot_id(ref), self._tags(()), document, sku=_SNAPSHOT_SKU
            )
            why = f"{found.name} is in zone {found.zone}, which identity.lostZones names"
            return self._step("take snapshot", why, request)
        document = {"creationData": _creation(disk.snapshot.id), **_encryption(disk)}
        request = ResourceRequest(copy.id(ref), self._tags(()), document, self._zone, found.sku)
        return self._step(
            "copy disk", f"it moves from zone {found.zone} to zone {self._zone}", request
        )

    def _of_nics(self) -> Iterator[Prepare]:
        inventory = self._inventory
        disks = [one.name for one in inventory.disks]
        for nic_id, document in inventory.nics.items():
            digest = _nic_digest(document, record.format_disks(disks))
            found = inventory.resources.get(nic_id.lower())
            settings = "".join(nic_settings.digests_of(document))[: tags.VALUE_LIMIT]
            own = {**self._tags(disks), tags.TEMPLATE: digest, tags.SLOT_NETWORK: settings}
            request = ResourceRequest(nic_id, own, document)
            if found is None:
                is_lost = any(one.was_used for one in inventory.disks)
                why = "it is missing, so the slot gets a new address" if is_lost else "it is new"
                yield self._step("create NIC", why, request)
            elif found.tags.get(tags.TEMPLATE) != digest:
                request = replace(request, earlier=self._earlier_settings(nic_id, found))
                yield self._step("update NIC", "the template or the disks have changed", request)

    def _earlier_settings(self, nic_id: str, found: SlotResource) -> frozenset[str]:
        """Return what the last request has set. Version 0.2.0 left only the digest of the whole template."""
        if recorded := found.tags.get(tags.SLOT_NETWORK):
            return frozenset(re.findall("." * nic_settings.DIGEST_LENGTH, recorded))
        slot, disks = self._inventory.slot, found.tags.get(tags.SLOT_DISKS, "")
        for template in self._inventory.templates:
            document = documents.kept_nics(self._fleet, template, slot).get(nic_id, {})
            if _nic_digest(document, disks) == found.tags.get(tags.TEMPLATE):
                return frozenset(nic_settings.digests_of(document))
        return frozenset()

    def _tags(self, before: Sequence[DiskName]) -> dict[str, str]:
        fleet = self._fleet
        own = {
            tags.OWNER: tags.owner_mark(fleet.ref),
            tags.FLEET: fleet.name,
            tags.SLOT: self._inventory.slot.key,
            tags.PLACE: self._place,
            tags.SLOT_DISKS: record.format_disks(before),
        }
        return {**fleet.tags, **{name: value for name, value in own.items() if value}}

    def _step(self, what: str, why: str, request: ResourceRequest | DiskGrowth) -> Prepare:
        key = self._inventory.slot.key
        is_new = request.id.lower() not in self._inventory.resources
        return Prepare(request.id, key, what, Reason.SLOT_EMPTY, why, request, is_new)


def _nic_digest(document: Document, disks: str) -> str:
    return hashlib.sha256(json.dumps([document, disks], sort_keys=True).encode()).hexdigest()[:12]


def _creation(source: object) -> dict[str, Any]:
    return (
        {"createOption": "Copy", "sourceResourceId": source}
        if source
        else {"createOption": "Empty"}
    )


def _encryption(disk: Disk) -> dict[str, Any]:
    key = mapping_in(mapping_in(disk.wanted, "managedDisk"), "diskEncryptionSet").get("id")
    kind = "EncryptionAtRestWithCustomerKey"
    return {"encryption": {"type": kind, "diskEncryptionSetId": key}} if key else {}
