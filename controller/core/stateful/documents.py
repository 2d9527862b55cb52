"""The parts of a template that belong to a slot, and the VM that attaches them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from controller.core.stateful.names import disk_named, parse_slot
from providers.documents import mapping_in, mappings_in
from providers.slots import ResourceType

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.steps import Create
    from controller.core.stateful.names import Slot
    from controller.spec.values import Fleet, Template
    from providers.base import Document

_OF_ATTACHMENT = ("lun", "caching", "writeAcceleratorEnabled")
_NOT_OF_NIC = ("primary", "deleteOption")


def kept_disks(fleet: Fleet, template: Template) -> dict[int, Mapping[str, Any]]:
    """Return the data disks of a template that belong to slots, by LUN in ascending order."""
    if fleet.identity is None or not fleet.identity.keeps_disks:
        return {}
    disks = mappings_in(mapping_in(template.document, "storageProfile"), "dataDisks")
    return dict(sorted(((int(str(one["lun"])), one) for one in disks), key=lambda one: one[0]))


def kept_nics(fleet: Fleet, template: Template, slot: Slot) -> dict[str, Document]:
    """Return the ARM properties of the NICs of a slot by id, the primary one first."""
    if fleet.identity is None or not fleet.identity.keeps_address:
        return {}
    profile, ref = mapping_in(template.document, "networkProfile"), fleet.ref
    found: dict[str, Any] = {}
    for one in mappings_in(profile, "networkInterfaceConfigurations"):
        name = str(one["name"]).replace("{name}", slot.prefix(ref))
        properties = mapping_in(one, "properties").items()
        found[ResourceType.NIC.id_of(ref, name)] = {
            key: value for key, value in properties if key not in _NOT_OF_NIC
        }
    return found


def attaching(fleet: Fleet, template: Template, step: Create, document: Document) -> Document:
    """Return the document of a new VM with the disks, NICs and host name of its slot. Its deletion keeps them."""
    slot = parse_slot(step.slot)
    if slot is None or fleet.identity is None:
        return document
    changed: dict[str, Any] = dict(document)
    if disks := kept_disks(fleet, template):
        ids = {disk.lun: one for one in step.attached if (disk := disk_named(fleet.ref, one))}
        attached = [_attachment(wanted, ids[lun]) for lun, wanted in disks.items()]
        storage = mapping_in(document, "storageProfile")
        changed["storageProfile"] = {**storage, "dataDisks": attached}
    if nics := kept_nics(fleet, template, slot):
        changed["networkProfile"] = {
            "networkInterfaces": [
                {"id": one, "properties": {"primary": index == 0, "deleteOption": "Detach"}}
                for index, one in enumerate(nics)
            ]
        }
    if fleet.identity.keeps_host_name:
        system = mapping_in(document, "osProfile")
        changed["osProfile"] = {**system, "computerName": slot.host_name(fleet)}
    return changed


def _attachment(wanted: Mapping[str, Any], disk_id: str) -> dict[str, Any]:
    own = {name: wanted[name] for name in _OF_ATTACHMENT if name in wanted}
    return {
        **own,
        "createOption": "Attach",
        "managedDisk": {"id": disk_id},
        "deleteOption": "Detach",
    }


def is_of_attachment(path: str, wanted: str, found: str) -> bool:
    """Whether a VM differs from its template in a field only because its disk is that of a slot, which never shrinks."""
    disk, _, name = path.partition("].")
    if not disk.startswith("storageProfile.dataDisks["):
        return False
    is_larger = name == "diskSizeGB" and found.isdecimal() and int(found) > int(wanted)
    return is_larger or name in {"createOption", "deleteOption"}
