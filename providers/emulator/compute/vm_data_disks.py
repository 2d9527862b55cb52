"""``attachDetachDataDisks``: attaches and detaches data disks of a VM without sending its other properties."""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.compute.vm_changes import store, updated_vm
from providers.emulator.compute.vm_disks import storage_profile
from providers.emulator.compute.vm_requests import wanted_vm
from providers.emulator.compute.vms import existing, start_timed_operation
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import required
from providers.emulator.http.resource_rules import invalid
from providers.emulator.http.routes import Route
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Reply, Request

# Assumed.
_SECONDS = 4.0
_SETTINGS = ("caching", "deleteOption", "writeAcceleratorEnabled")


def attach_and_detach(emulator: Emulator, request: Request) -> Reply:
    """Start to attach and detach disks (202). The result is the VM's storage profile."""
    record, body = existing(emulator, request), request.document()
    to_attach, to_detach = (
        mappings_in(body, "dataDisksToAttach"),
        mappings_in(body, "dataDisksToDetach"),
    )
    if not to_attach and not to_detach:
        raise required("dataDisksToAttach")
    present = {
        str(mapping_in(disk, "managedDisk").get("id", disk.get("lun"))).lower(): disk
        for disk in mappings_in(storage_profile(record), "dataDisks")
    }
    for disk_id in (str(one.get("diskId")) for one in to_detach):
        if present.pop(disk_id.lower(), None) is None:
            raise invalid("dataDisksToDetach", f"Disk {disk_id} is not attached to VM {record.id}.")
    disks = list(present.values())
    for one in to_attach:
        disks.append(_entry(one, [disk.get("lun") for disk in (*disks, *to_attach)]))
    newer = updated_vm(
        emulator, record, wanted_vm({"properties": {"storageProfile": {"dataDisks": disks}}})
    )
    stored = record if newer is None else store(emulator, record, newer)
    operation = start_timed_operation(emulator, stored, _SECONDS, result=storage_profile(stored))
    return accepted(emulator, request, operation, status=202)


def _entry(sent: Mapping[str, object], taken: list[object]) -> dict[str, object]:
    lun = sent.get("lun")
    return {
        "lun": next(one for one in count() if one not in taken) if lun is None else lun,
        "createOption": "Attach",
        "managedDisk": {"id": sent.get("diskId")},
        **{name: sent[name] for name in _SETTINGS if name in sent},
    }


_VM = "/subscriptions/{subscription}/resourceGroups/{group}/providers/Microsoft.Compute/virtualMachines/{name}"

ROUTES = (
    Route(
        "POST", f"{_VM}/attachDetachDataDisks", attach_and_detach, ("UpdateVM",), call=Call.OPERATE
    ),
)
