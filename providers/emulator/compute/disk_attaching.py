"""The disks in the requests for a VM: new ones, attached ones, and detached ones."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.compute import disk_documents
from providers.emulator.compute.disk_changes import check_size, source_of
from providers.emulator.compute.vm_disks import storage_profile
from providers.emulator.http.errors import ArmError, property_fixed, required
from providers.emulator.http.ids import same_location
from providers.emulator.http.resource_rules import (
    check_compute_name,
    check_not_deleted,
    invalid,
    not_allowed,
    not_emulated,
)
from providers.simulated.world import attachments, locks
from providers.simulated.world.records import Resource
from providers.simulated.world.resources import detached_disks, is_disk

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.base import ScaleSetRef
    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import InstanceRecord

    type Entry = Mapping[str, object]
    """The ``osDisk`` of a VM, or one of its ``dataDisks``."""


@dataclass(frozen=True, slots=True)
class Place:
    """The resource group, region and zone of a VM."""

    ref: ScaleSetRef
    zone: str | None

    def disk_id(self, name: object) -> str:
        """The id of a disk that is created with the VM."""
        return f"{self.ref.resource_group_id}/providers/{disk_documents.KIND}/{name}"


def with_checked_disks(
    emulator: Emulator, place: Place, document: Mapping[str, object]
) -> dict[str, object]:
    """The properties of a new VM with name, size and type of the disks that it attaches or copies.

    Raises ``ArmError`` or an error of the region if it cannot have one of its disks.
    """
    storage = dict(mapping_in(document, "storageProfile"))
    if "osDisk" in storage:
        storage["osDisk"] = _added(emulator, place, mapping_in(storage, "osDisk"), is_os=True)
    if disks := mappings_in(storage, "dataDisks"):
        storage["dataDisks"] = [_added(emulator, place, one, is_os=False) for one in disks]
    _check_distinct(place, _entries(storage))
    return {**document, "storageProfile": storage} if storage else dict(document)


def with_changed_disks(
    emulator: Emulator, before: InstanceRecord, newer: InstanceRecord, sent: Mapping[str, object]
) -> InstanceRecord:
    """A changed VM with the disks of the ``storageProfile`` that was sent. Changes nothing in the region."""
    place, shown = Place(before.ref, before.zone), storage_profile(before)
    os_disk = _os_disk(emulator, before, mapping_in(shown, "osDisk"), mapping_in(sent, "osDisk"))
    present, disks = mappings_in(shown, "dataDisks"), []
    for entry in present if sent.get("dataDisks") is None else mappings_in(sent, "dataDisks"):
        if entry.get("toBeDetached"):
            continue
        old = next((one for one in present if _is_same(one, entry)), None)
        if old is not None:
            disks.append(_updated(before, old, entry))
        else:
            added = _added(emulator, place, entry, is_os=False)
            disks.append(_with_id(emulator, before, added, len(disks) + 2))
    storage = {
        **mapping_in(newer.document, "storageProfile"),
        "osDisk": os_disk,
        "dataDisks": disks,
    }
    _check_distinct(place, _entries(storage))
    resources = _resources(before, _entries(storage))
    return replace(
        newer, document={**newer.document, "storageProfile": storage}, resources=resources
    )


def hand_over(emulator: Emulator, before: InstanceRecord | None, newer: InstanceRecord) -> None:
    """Call before a changed VM is stored, or after a new one: detached disks remain, attached ones are no orphans."""
    world = emulator.world
    if before is not None:
        for orphan in detached_disks(before, newer.resources, emulator.now):
            disk_documents.keep(emulator, orphan.id)
            tags = mapping_in(attachments.stored(world, orphan.id), "tags")
            world.orphans[orphan.id.lower()] = replace(
                orphan, tags={name: str(one) for name, one in tags.items()}
            )
    for disk_id, _ in attachments.attached_to(newer.document):
        if is_disk(disk_id) and disk_id.lower() in world.orphans:
            emulator.documents.put(disk_id, disk_documents.find(emulator, disk_id) or {})
            del world.orphans[disk_id.lower()]


def update_users(emulator: Emulator, disk: Mapping[str, object]) -> None:
    """Show the new size and type of a disk in the VMs that have it."""

    def updated(entry: Entry) -> Entry:
        return _with_facts(entry, disk) if _id(entry) == str(disk["id"]).lower() else entry

    for record in attachments.users_of(emulator.world, str(disk["id"])):
        shown = storage_profile(record)
        disks = [updated(one) for one in mappings_in(shown, "dataDisks")]
        storage: dict[str, object] = {
            "osDisk": updated(mapping_in(shown, "osDisk")),
            "dataDisks": disks,
        }
        if _entries(storage) != _entries(shown):
            storage = {**mapping_in(record.document, "storageProfile"), **storage}
            emulator.world.store(
                replace(record, document={**record.document, "storageProfile": storage})
            )


def _added(emulator: Emulator, place: Place, sent: Entry, *, is_os: bool) -> Entry:
    """The entry of a disk that the VM does not have yet."""
    target, option = "osDisk" if is_os else "dataDisk", sent.get("createOption")
    if "vhd" in _given(sent):
        return sent
    if option == "Attach":
        return _attached(emulator, place, sent, is_os=is_os)
    if _id(sent):
        text = (
            f"Parameter '{target}.managedDisk.id' is not allowed unless 'createOption' is 'Attach'."
        )
        raise invalid(f"{target}.managedDisk.id", text)
    if option == "Restore":
        raise not_emulated("disks from restore points")
    if sent.get("name"):
        _check_new_name(emulator, place, str(sent["name"]))
    if option == "Copy":
        source = source_of(emulator, str(mapping_in(sent, "sourceResource").get("id")))
        sent = {"diskSizeGB": disk_documents.size_of(source), **_given(sent)}
    gib = sent.get("diskSizeGB")
    if isinstance(gib, int):
        kind = str(mapping_in(sent, "managedDisk").get("storageAccountType"))
        check_size(gib, kind, f"{target}.diskSizeGB")
    elif option == "Empty":
        raise required(f"{target}.diskSizeGB")
    return sent


def _check_new_name(emulator: Emulator, place: Place, name: str) -> None:
    check_compute_name(name, "disk.name")
    if attachments.exists(emulator.world, place.disk_id(name)):
        # From memory.
        raise ArmError(
            409,
            "ConflictingUserInput",
            f"Disk {name} already exists in resource group {place.ref.resource_group.upper()}. Only "
            "CreateOption.Attach is supported.",
            target=place.disk_id(name),
        )


def _attached(emulator: Emulator, place: Place, sent: Entry, *, is_os: bool) -> Entry:
    target = "osDisk" if is_os else "dataDisk"
    if not _id(sent):
        raise required(f"{target}.managedDisk.id")
    disk_id, world = str(mapping_in(sent, "managedDisk")["id"]), emulator.world
    disk = disk_documents.find(emulator, disk_id) if is_disk(disk_id) else None
    if disk is None or not same_location(str(disk["location"]), place.ref.location):
        # Compute knows only the disks of its own region.
        text = f"Disk {disk_id} is not found in location '{place.ref.location}'."
        raise ArmError(404, "NotFound", text)
    locks.check_write(world.locks(), disk_id)
    check_not_deleted(disk)
    attachments.check_disk(world, disk_id, attachments.user_of(world, disk_id), place.zone)
    state = disk_documents.state_of(emulator, disk)
    if state in {"ActiveSAS", "ActiveUpload", "ReadyToUpload"}:
        raise not_allowed(
            f"Disk {disk['name']} cannot be attached in state '{state}'. Revoke its access first."
        )
    if str(sent.get("name") or disk["name"]).lower() != str(disk["name"]).lower():
        raise property_fixed(f"{target}.name")
    system = sent.get("osType") or mapping_in(disk, "properties").get("osType")
    if is_os and not system:
        raise required("osDisk.osType")
    return _with_facts({**_given(sent), **({"osType": system} if is_os else {})}, disk)


def _with_facts(entry: Entry, disk: Mapping[str, object]) -> Entry:
    facts = {"id": disk["id"], "storageAccountType": disk_documents.sku_of(disk)}
    managed = {**mapping_in(entry, "managedDisk"), **facts}
    return {
        **entry,
        "name": disk["name"],
        "diskSizeGB": disk_documents.size_of(disk),
        "managedDisk": managed,
    }


def _os_disk(emulator: Emulator, record: InstanceRecord, old: Entry, sent: Entry) -> Entry:
    if _id(sent) in {"", _id(old)}:
        return _updated(record, old, sent)
    # "Change the OS disk used by an Azure VM": the former disk remains.
    return _attached(
        emulator, Place(record.ref, record.zone), {**old, "name": None, **_given(sent)}, is_os=True
    )


def _is_same(old: Entry, sent: Entry) -> bool:
    """Whether an entry means a disk that the VM has. A template that is deployed again has no ids."""
    if _id(sent):
        return _id(sent) == _id(old)
    name = str(old.get("name")).lower()
    return sent.get("lun") == old.get("lun") and str(sent.get("name") or name).lower() == name


def _updated(record: InstanceRecord, old: Entry, sent: Entry) -> Entry:
    """The entry of a disk that the VM keeps. Size and type are changed on the disk, not on the VM (from memory)."""
    managed, given = mapping_in(old, "managedDisk"), _given(sent)
    if old.get("createOption") != "Attach" and "vhd" not in old:
        if given.get("diskSizeGB") not in (None, old.get("diskSizeGB")):
            text = f"Managed disk resize via Virtual Machine '{record.name}' is not allowed. Please resize disk resource at {managed.get('id')}."
            raise ArmError(400, "ResizeDiskError", text)
        kind = mapping_in(sent, "managedDisk").get("storageAccountType")
        if kind is not None and kind != managed.get("storageAccountType", kind):
            raise not_allowed(
                f"Managed disk storage account type change through Virtual Machine '{record.name}' is not allowed. "
                f"Please update disk resource at {managed.get('id')}."
            )
    fixed = {
        name: old[name]
        for name in ("name", "createOption", "diskSizeGB", "managedDisk")
        if name in old
    }
    return {**old, **given, **fixed}


def _with_id(emulator: Emulator, record: InstanceRecord, entry: Entry, number: int) -> Entry:
    if _id(entry):
        return entry
    name = entry.get("name") or f"{record.name}_disk{number}_{emulator.world.rng.hexadecimal(32)}"
    disk_id = Place(record.ref, record.zone).disk_id(name)
    managed = {**_given(mapping_in(entry, "managedDisk")), "id": disk_id}
    return {**_given(entry), "name": name, "managedDisk": managed}


def _resources(record: InstanceRecord, entries: Sequence[Entry]) -> tuple[Resource, ...]:
    """The NICs of a VM, and the disks that were created with it and that it still has."""
    own = {part.id.lower() for part in record.resources}
    disks = [
        Resource(str(mapping_in(entry, "managedDisk")["id"]), entry.get("deleteOption") != "Delete")
        for number, entry in enumerate(entries)
        if _id(entry) in own or (number and entry.get("createOption") != "Attach")
    ]
    return (*(part for part in record.resources if not is_disk(part.id)), *disks)


def _check_distinct(place: Place, entries: Sequence[Entry]) -> None:
    seen = set()
    for entry in entries:
        key = _id(entry) or (place.disk_id(entry["name"]).lower() if entry.get("name") else "")
        if key and key in seen:
            raise invalid("dataDisk.name", f"A disk named '{entry.get('name')}' already exists.")
        seen.add(key)


def _entries(storage: Mapping[str, object]) -> list[Entry]:
    return [mapping_in(storage, "osDisk"), *mappings_in(storage, "dataDisks")]


def _id(entry: Entry) -> str:
    return str(mapping_in(entry, "managedDisk").get("id") or "").lower()


def _given(entry: Entry) -> dict[str, object]:
    return {name: value for name, value in entry.items() if value is not None}
