"""Whether a VM is generalized. A generalized VM can become an image, but can never run again."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.simulated.world import error_texts

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import InstanceRecord


def is_generalized(emulator: Emulator, vm_id: str) -> bool:
    """Whether a VM was generalized."""
    return emulator.documents.get(f"{vm_id}/evenkeel/generalized") is not None


def mark_generalized(emulator: Emulator, vm_id: str) -> None:
    """Record that a VM is generalized. The record is deleted with the VM."""
    emulator.documents.put(f"{vm_id}/evenkeel/generalized", {})


def check_can_run(emulator: Emulator, record: InstanceRecord, operation: str) -> None:
    """Raise Azure's error if an operation would start a generalized VM, or deallocate one with an ephemeral OS disk."""
    os_disk = mapping_in(mapping_in(record.document, "storageProfile"), "osDisk")
    if operation == "deallocate" and mapping_in(os_disk, "diffDiskSettings").get("option"):
        # "Ephemeral OS disks for Azure VMs". The text is from memory.
        raise error_texts.not_allowed(
            "Operation 'Deallocate' is not supported for VMs or VM Scale Set instances using an ephemeral OS disk."
        )
    if operation not in {"powerOff", "deallocate"} and is_generalized(emulator, record.id):
        raise error_texts.not_allowed(
            f"Operation '{operation}' is not allowed on VM '{record.name}' since the VM is generalized."
        )
