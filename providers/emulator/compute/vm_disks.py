"""Image and disks of a VM as Compute shows them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.images import ImageKind
from providers.simulated.world import images
from providers.simulated.world.attachments import attached_to
from providers.simulated.world.documents import copy_document
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.resources import is_nic
from providers.sizes import size_facts

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.simulated.world.records import InstanceRecord

_LINUX_GIB, _WINDOWS_GIB = 30, 127


def is_windows(document: Mapping[str, object]) -> bool:
    """Whether a VM's document describes a Windows VM."""
    storage = mapping_in(document, "storageProfile")
    declared = mapping_in(storage, "osDisk").get("osType")
    if declared is not None:
        return str(declared).lower() == "windows"
    publisher = str(mapping_in(storage, "imageReference").get("publisher", ""))
    has_settings = "windowsConfiguration" in mapping_in(document, "osProfile")
    return has_settings or publisher.lower().startswith("microsoftwindows")


def storage_profile(record: InstanceRecord) -> dict[str, object]:
    """The ``storageProfile`` of a VM. Recorded: disks have names and ids only after the VM got a host."""
    storage = mapping_in(record.document, "storageProfile")
    profile: dict[str, object] = {}
    if "imageReference" in storage:
        profile["imageReference"] = _image_reference(record)
    disks = [part.id for part in record.resources if not is_nic(part.id)]
    is_created = record.life.phase is not Phase.CREATING
    windows = is_windows(record.document)
    defaults: dict[str, object] = {
        "osType": "Windows" if windows else "Linux",
        "createOption": "FromImage",
        "caching": "ReadWrite",
    }
    # Disks without an id in the document are the VM's other resources, in the same order.
    named = {one.lower() for one, _ in attached_to(record.document)}
    disks = [one for one in disks if one.lower() not in named]
    sent = mapping_in(storage, "osDisk")
    own = 0 if mapping_in(sent, "managedDisk").get("id") else 1
    os_disk = _disk(record, sent, disks[:own] if is_created else [], defaults)
    os_disk.setdefault("diskSizeGB", _WINDOWS_GIB if windows else _LINUX_GIB)
    profile["osDisk"] = os_disk
    profile["dataDisks"] = _data_disks(record, storage, disks[own:], is_created=is_created)
    return profile | {
        name: value
        for name, value in storage.items()
        if name not in {"imageReference", "osDisk", "dataDisks"}
    }


def disk_names(record: InstanceRecord) -> list[str]:
    """The names of a VM's disks, including those that it attached."""
    ids = (
        *(part.id for part in record.resources),
        *(one for one, _ in attached_to(record.document)),
    )
    return list({one.lower(): one.rpartition("/")[2] for one in ids if not is_nic(one)}.values())


def _data_disks(
    record: InstanceRecord, storage: Mapping[str, object], ids: list[str], *, is_created: bool
) -> list[dict[str, object]]:
    disks, unnamed = [], list(ids)
    for disk in mappings_in(storage, "dataDisks"):
        disk_id = mapping_in(disk, "managedDisk").get("id")
        taken = [] if disk_id else unnamed[:1]
        unnamed = unnamed[len(taken) :]
        defaults: dict[str, object] = {"createOption": "Empty", "caching": "None"}
        entry = _disk(record, disk, taken if is_created else [], defaults)
        entry["toBeDetached"] = False
        disks.append(entry)
    return disks


def _disk(
    record: InstanceRecord,
    sent: Mapping[str, object],
    ids: list[str],
    defaults: Mapping[str, object],
) -> dict[str, object]:
    requested = {name: value for name, value in copy_document(sent).items() if value is not None}
    disk = {**defaults, **requested}
    facts = size_facts(record.size)
    # Recorded for a VM profile: an ephemeral disk is Standard_LRS.
    premium = facts is not None and facts.premium_storage and "diffDiskSettings" not in sent
    kind = "Premium_LRS" if premium else "Standard_LRS"
    managed = mapping_in(sent, "managedDisk")
    requested_managed = {name: value for name, value in managed.items() if value is not None}
    disk["managedDisk"] = {"storageAccountType": kind, **requested_managed}
    if ids:
        disk.setdefault("name", ids[0].rpartition("/")[2])
        disk["managedDisk"] = {**mapping_in(disk, "managedDisk"), "id": ids[0]}
    # Recorded: the default is Detach.
    disk.setdefault("deleteOption", "Detach")
    return disk


def _image_reference(record: InstanceRecord) -> dict[str, object]:
    """The image reference as Azure shows it, with the version that the VM was created from."""
    result = copy_document(
        mapping_in(mapping_in(record.document, "storageProfile"), "imageReference")
    )
    image = images.image_of(record.document)
    if image is not None and image.kind is not ImageKind.MANAGED:
        # VMs in older state files have no version.
        result["exactVersion"] = (
            record.image_version or image.version or images.first_version(image)
        )
    return result
