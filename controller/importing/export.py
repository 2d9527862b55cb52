"""The resources of fleets, as ARM ids or as Terraform's import blocks."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, NamedTuple

from controller.importing.commented_yaml import quoted
from controller.importing.inventory import at, entries, text

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from controller.importing.inventory import Inventory, Resource

_ATTACHMENT = "azurerm_virtual_machine_data_disk_attachment"
_STEPS = """\
# To hand these resources over to Terraform 1.5 or newer:
#   1. Set `state: Absent` and `deletionPolicy: Retain` in each spec, so that Evenkeel changes nothing any more.
#   2. terraform plan -generate-config-out=generated.tf
#   3. Edit generated.tf until the plan only imports, and replaces nothing. Azure returns neither passwords nor custom data.
#   4. terraform apply
"""


class Exported(NamedTuple):
    """A resource: its type in the azurerm provider, a name for it, and the id by which Terraform imports it."""

    kind: str
    name: str
    id: str


def exported_resources(inventory: Inventory, names: Iterable[str]) -> Iterator[Exported]:
    """Yield a scale set, and the VMs with these names with their extensions, interfaces, addresses and data disks."""
    ref = inventory.ref
    yield Exported("azurerm_orchestrated_virtual_machine_scale_set", ref.name, ref.id)
    wanted = {one.lower() for one in names}
    for vm in inventory.vms:
        if text(vm, "name").lower() in wanted:
            yield from _of_vm(vm, ref.instance_id(text(vm, "name")), inventory)


def _of_vm(vm: Resource, vm_id: str, inventory: Inventory) -> Iterator[Exported]:
    name, storage = text(vm, "name"), at(vm, "properties.storageProfile")
    system = "windows" if text(storage, "osDisk.osType").lower() == "windows" else "linux"
    yield Exported(f"azurerm_{system}_virtual_machine", name, vm_id)
    for extension in entries(vm, "resources"):
        own = text(extension, "name").rpartition("/")[2]
        yield Exported(
            "azurerm_virtual_machine_extension", f"{name}_{own}", f"{vm_id}/extensions/{own}"
        )
    for nic in entries(vm, "properties.networkProfile.networkInterfaces"):
        yield _by_id("azurerm_network_interface", text(nic, "id"))
        for address in entries(inventory.find(nic), "properties.ipConfigurations"):
            if public := text(address, "properties.publicIPAddress.id"):
                yield _by_id("azurerm_public_ip", public)
    # The OS disk is a part of the VM for Terraform.
    if os_disk := text(storage, "osDisk.managedDisk.id"):
        yield _by_id("", os_disk)
    for disk in entries(storage, "dataDisks"):
        managed = _by_id("azurerm_managed_disk", text(disk, "managedDisk.id"))
        if managed.id:
            yield managed
            yield Exported(_ATTACHMENT, managed.name, f"{vm_id}/dataDisks/{managed.name}")


def _by_id(kind: str, arm_id: str) -> Exported:
    return Exported(kind, arm_id.rpartition("/")[2], arm_id)


def arm_ids(resources: Sequence[Exported]) -> list[str]:
    """Return the ids of the resources that exist in ARM."""
    return [one.id for one in resources if one.kind != _ATTACHMENT]


def import_blocks(resources: Sequence[Exported]) -> str:
    """Return a Terraform file with an ``import`` block for each resource."""
    blocks, used = [_STEPS], set()
    for one in (one for one in resources if one.kind):
        label = re.sub(r"[^a-z0-9_]+", "_", one.name.lower())
        address = first = f"{one.kind}.{label if label[:1].isalpha() else f'_{label}'}"
        count = 1
        while address in used:
            count += 1
            address = f"{first}_{count}"
        used.add(address)
        blocks.append(f"import {{\n  to = {address}\n  id = {_hcl_string(one.id)}\n}}\n")
    return "\n".join(blocks)


def _hcl_string(value: str) -> str:
    """HCL has the escapes of YAML, and would also evaluate ``${`` and ``%{``."""
    return quoted(value).replace("${", "$${").replace("%{", "%%{")
