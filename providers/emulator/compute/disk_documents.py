"""Finds disks, and shows them with the VMs that use them.

A disk that was created with a VM is derived from the VM. It is only stored when a client changes it, or when it
remains without the VM; the region then also has it as an orphaned resource, whose tags count.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.compute.disk_performance import is_adjustable, performance
from providers.emulator.compute.vm_disks import storage_profile
from providers.emulator.http.messages import timestamp
from providers.emulator.network.documents import guid
from providers.simulated.world import attachments
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.locks import covers
from providers.simulated.world.resources import is_disk, is_os_disk

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import InstanceRecord, OrphanRecord

KIND = "Microsoft.Compute/disks"
_USUAL_GIB = 30


def find(emulator: Emulator, disk_id: str) -> dict[str, object] | None:
    """A disk as it is or would be stored; None if it does not exist."""
    key = disk_id.lower()
    orphan, stored = emulator.world.orphans.get(key), emulator.documents.get(key)
    if stored is not None and "type" in stored:
        return stored | {"tags": dict(orphan.tags)} if orphan and orphan.tags else stored
    if orphan is not None:
        return _of_orphan(emulator, orphan)
    user = attachments.user_of(emulator.world, key)
    own = () if user is None else _of_vm(emulator, user)
    return next((one for one in own if str(one["id"]).lower() == key), None)


def find_all(emulator: Emulator, scope: str) -> dict[str, dict[str, object]]:
    """The disks with this id or inside this scope, by their ids in lower case."""
    world = emulator.world
    found = {
        str(document["id"]).lower(): document
        for record in world.vms.with_prefix(attachments.ids_of, [scope])
        for document in _of_vm(emulator, record)
    }
    found |= {str(one["id"]).lower(): one for one in emulator.documents.inside(scope, KIND)}
    for key in [key for key in world.orphans if is_disk(key) and covers(scope, key)]:
        found[key] = find(emulator, key) or {}
    return {key: disk for key, disk in found.items() if covers(scope, key)}


def shown(emulator: Emulator, document: Mapping[str, object]) -> dict[str, object]:
    """The document of a disk with its state, its VMs and Azure's defaults."""
    disk_id, stored = str(document["id"]), mapping_in(document, "properties")
    sku, gib = sku_of(document), size_of(document)
    users = attachments.users_of(emulator.world, disk_id)
    speed = performance(sku, gib, stored.get("tier"))
    properties = {
        "encryption": {"type": "EncryptionAtRestWithPlatformKey"},
        "networkAccessPolicy": "AllowAll",
        "publicNetworkAccess": "Enabled",
        "provisioningState": "Succeeded",
        **({**speed, **stored} if is_adjustable(sku) else {**stored, **speed}),
        "diskSizeGB": gib,
        "diskState": state_of(emulator, document),
        "diskSizeBytes": gib << 30,
        "uniqueId": guid(f"{disk_id.lower()}@{stored.get('timeCreated')}"),
    }
    found = {**document, "sku": {"name": sku, "tier": tier_of(sku)}, "properties": properties}
    if users:
        found["managedBy"] = users[0].id
    if users and stored.get("maxShares", 1) != 1:
        found["managedByExtended"] = [user.id for user in users]
    return found


def state_of(emulator: Emulator, document: Mapping[str, object]) -> str:
    """The ``diskState``, as Compute's API documents describe its values."""
    disk_id = str(document["id"])
    until = attachments.note(emulator.world, disk_id, "access").get("until")
    has_access = isinstance(until, float) and until > emulator.now
    if mapping_in(document, "properties").get("diskState") == "ReadyToUpload":
        return "ActiveUpload" if has_access else "ReadyToUpload"
    if has_access:
        return "ActiveSAS"
    if not attachments.users_of(emulator.world, disk_id):
        return "Unattached"
    return "Reserved" if allocated_user(emulator, disk_id) is None else "Attached"


def allocated_user(emulator: Emulator, disk_id: str) -> InstanceRecord | None:
    """A VM that has the disk and is not deallocated."""
    users = attachments.users_of(emulator.world, disk_id)
    return next((user for user in users if user.life.phase is not Phase.DEALLOCATED), None)


def is_os_disk_of(record: InstanceRecord, disk_id: str) -> bool:
    """Whether a VM starts from this disk."""
    managed = mapping_in(mapping_in(storage_profile(record), "osDisk"), "managedDisk")
    return str(managed.get("id")).lower() == disk_id.lower()


def size_of(document: Mapping[str, object]) -> int:
    """The size of a disk or snapshot in GiB."""
    gib = mapping_in(document, "properties").get("diskSizeGB")
    return gib if isinstance(gib, int) else _USUAL_GIB


def sku_of(document: Mapping[str, object]) -> str:
    """The storage type of a disk."""
    return str(mapping_in(document, "sku").get("name") or "Standard_LRS")


def keep(emulator: Emulator, disk_id: str) -> None:
    """Store a disk that is only derived so far."""
    if not attachments.stored(emulator.world, disk_id) and (found := find(emulator, disk_id)):
        emulator.documents.put(disk_id, found)


def release(emulator: Emulator, record: InstanceRecord) -> None:
    """Store the disks that remain after a VM was deleted, and forget the others."""
    own = [part.id.lower() for part in record.resources if is_disk(part.id)]
    remaining = {key for key in own if key in emulator.world.orphans}
    for key in own:
        if key not in remaining:
            emulator.documents.delete_tree(key)
    for document in _of_vm(emulator, record) if remaining else ():
        key = str(document["id"]).lower()
        if key in remaining and not attachments.stored(emulator.world, key):
            emulator.documents.put(key, document)


def _of_vm(emulator: Emulator, record: InstanceRecord) -> Iterator[dict[str, object]]:
    profile = storage_profile(record)
    for disk in (mapping_in(profile, "osDisk"), *mappings_in(profile, "dataDisks")):
        managed = mapping_in(disk, "managedDisk")
        if "id" not in managed:
            continue
        properties = {
            **({"osType": disk["osType"], "hyperVGeneration": "V2"} if "osType" in disk else {}),
            "creationData": _creation_data(disk),
            "diskSizeGB": disk.get("diskSizeGB", _USUAL_GIB),
            "timeCreated": timestamp(emulator.region.clock.at(record.created_at)),
        }
        if encryption_set := mapping_in(managed, "diskEncryptionSet").get("id"):
            kind = "EncryptionAtRestWithCustomerKey"
            properties["encryption"] = {"type": kind, "diskEncryptionSetId": encryption_set}
        sku = str(managed.get("storageAccountType", "Standard_LRS"))
        # Azure: a disk that is created with a VM gets the VM's tags.
        document = _document(str(managed["id"]), record.ref.location, sku, record.tags)
        if record.zone is not None and not sku.endswith("_ZRS"):
            document["zones"] = [record.zone]
        yield document | {"properties": properties}


def _creation_data(disk: Mapping[str, object]) -> dict[str, object]:
    source = mapping_in(disk, "sourceResource").get("id")
    return {
        "createOption": disk["createOption"],
        **({"sourceResourceId": source} if source else {}),
    }


def _of_orphan(emulator: Emulator, orphan: OrphanRecord) -> dict[str, object]:
    """A disk whose VM was deleted without the emulator, or by an older version: its type and size are not known."""
    properties: dict[str, object] = {"creationData": {"createOption": "FromImage"}}
    if is_os_disk(orphan.id):
        properties["osType"] = "Linux"
    if orphan.created_at is not None:
        properties["timeCreated"] = timestamp(emulator.region.clock.at(orphan.created_at))
    document = _document(orphan.id, emulator.settings.location, "Premium_LRS", orphan.tags)
    return document | {"properties": properties}


def _document(disk_id: str, location: str, sku: str, tags: Mapping[str, str]) -> dict[str, object]:
    return {
        "name": disk_id.rpartition("/")[2],
        "id": disk_id,
        "type": KIND,
        "location": location,
        **({"tags": dict(tags)} if tags else {}),
        "sku": {"name": sku},
    }


def tier_of(sku: str) -> str:
    """The tier that Azure shows with a storage type."""
    return next((tier for tier in ("Premium", "Ultra") if sku.startswith(tier)), "Standard")
