"""Microsoft.Compute/images, made from a generalized VM or from disks and snapshots.

Recorded: ``test_disk_controller_type`` and ``Test_Compute_v1api_CreationAndDeletion``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.compute.image_sources import DISK, IMAGE, SNAPSHOT, VM, lun_of, source
from providers.emulator.compute.os_state import is_generalized
from providers.emulator.http.errors import (
    required,
)
from providers.emulator.http.resource_rules import not_emulated
from providers.emulator.http.stored_kinds import Kind
from providers.emulator.http.stored_values import choice
from providers.simulated.world import error_texts

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.stored_kinds import Change

_COPIED = ("osType", "lun", "diskSizeGB", "caching")


def _image(emulator: Emulator, change: Change) -> Mapping[str, object]:
    if change.before:
        # Only the tags of an image can change, and its source may be deleted by now.
        return change.before
    sent = change.properties
    storage = mapping_in(sent, "storageProfile")
    vm_id = mapping_in(sent, "sourceVirtualMachine").get("id")
    disks = _of_vm(emulator, str(vm_id)) if vm_id else _of_disks(emulator, storage)
    generation = choice(sent, "hyperVGeneration", "V1", "V2", default="V1")
    return {**sent, "storageProfile": {**storage, **disks}, "hyperVGeneration": generation}


def _of_vm(emulator: Emulator, vm_id: str) -> dict[str, object]:
    vm = source(emulator, vm_id, VM)
    if not is_generalized(emulator, vm_id):
        raise error_texts.not_allowed(
            f"The operation 'Create Image' requires the Virtual Machine '{vm['name']}' to be Generalized."
        )
    storage = mapping_in(mapping_in(vm, "properties"), "storageProfile")
    return {
        "osDisk": _copy(mapping_in(storage, "osDisk")) | {"osState": "Generalized"},
        "dataDisks": [_copy(one) for one in mappings_in(storage, "dataDisks")],
    }


def _copy(disk: Mapping[str, object]) -> dict[str, object]:
    managed = mapping_in(disk, "managedDisk")
    return {
        **{name: disk[name] for name in _COPIED if name in disk},
        "managedDisk": {"id": managed.get("id")},
        "storageAccountType": managed.get("storageAccountType", "Standard_LRS"),
    }


def _of_disks(emulator: Emulator, storage: Mapping[str, object]) -> dict[str, object]:
    os_disk = mapping_in(storage, "osDisk")
    if not os_disk:
        raise required("storageProfile.osDisk")
    system = {
        "osType": choice(os_disk, "osType", "Linux", "Windows"),
        "osState": choice(os_disk, "osState", "Generalized", "Specialized"),
    }
    return {
        "osDisk": _with_size(emulator, os_disk) | system,
        "dataDisks": [
            _with_size(emulator, one) | {"lun": lun_of(one)}
            for one in mappings_in(storage, "dataDisks")
        ],
    }


def _with_size(emulator: Emulator, disk: Mapping[str, object]) -> dict[str, object]:
    if "blobUri" in disk:
        raise not_emulated("images from blobs (blobUri). Use a disk or a snapshot")
    source_id = mapping_in(disk, "snapshot").get("id") or mapping_in(disk, "managedDisk").get("id")
    if not source_id:
        raise required("managedDisk.id")
    size = mapping_in(source(emulator, source_id, DISK, SNAPSHOT), "properties").get("diskSizeGB")
    return {"diskSizeGB": size, "caching": "None", "storageAccountType": "Standard_LRS", **disk}


IMAGES = Kind(IMAGE, _image, seconds=5.0)
