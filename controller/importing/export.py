"""The resources of fleets, as ARM ids or as a Terraform file that imports and describes them."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, NamedTuple

from controller.importing import terraform_arguments as arguments
from controller.importing.hcl import Block, Code, block
from controller.importing.inventory import at, entries, text
from controller.importing.terraform_resources import ASSOCIATIONS

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from controller.importing.inventory import Inventory, Resource

_ATTACHMENT = "azurerm_virtual_machine_data_disk_attachment"
_FIRST_STEP = """\
# To hand these resources over to Terraform 1.5 or newer:
#   1. Set `state: Absent` and `deletionPolicy: Retain` in each spec, so that Evenkeel changes nothing any more.
"""
_STEPS_WITHOUT_RESOURCES = """\
#   2. Add a resource block for each. With `--format terraform-config`, export writes this file with them.
#   3. terraform plan, which must only import
#   4. terraform apply
"""
_STEPS_WITH_RESOURCES = """\
#   2. terraform plan, with a recent version 4 of the azurerm provider. It must only import.
#   3. terraform apply
# Azure returns neither passwords nor custom data nor protected settings. Add them, and what `ignore_changes` names,
# before Terraform creates one of these resources again.
"""


class Exported(NamedTuple):
    """A resource: its type in the azurerm provider, a name for it, the id by which Terraform imports it, and its arguments."""

    kind: str
    name: str
    id: str
    arguments: Mapping[str, Any] = frozendict()


def exported_resources(inventory: Inventory, names: Iterable[str]) -> Iterator[Exported]:
    """Yield a scale set, and the VMs with these names with their extensions, interfaces, addresses and data disks."""
    ref, kind = inventory.ref, "azurerm_orchestrated_virtual_machine_scale_set"
    yield Exported(kind, ref.name, ref.id, arguments.of_scale_set(inventory.scale_set))
    wanted = {one.lower() for one in names}
    for vm in inventory.vms:
        if text(vm, "name").lower() in wanted:
            yield from _of_vm(vm, ref.instance_id(text(vm, "name")), inventory)


def _of_vm(vm: Resource, vm_id: str, inventory: Inventory) -> Iterator[Exported]:
    name, storage = text(vm, "name"), at(vm, "properties.storageProfile")
    system = "windows" if text(storage, "osDisk.osType").lower() == "windows" else "linux"
    described = arguments.of_vm({**vm, "id": vm_id}, inventory)
    yield Exported(f"azurerm_{system}_virtual_machine", name, vm_id, described)
    for extension in entries(vm, "resources"):
        described = arguments.of_extension(extension, vm_id)
        own, kind = described["name"], "azurerm_virtual_machine_extension"
        yield Exported(kind, f"{name}_{own}", f"{vm_id}/extensions/{own}", described)
    for nic in entries(vm, "properties.networkProfile.networkInterfaces"):
        yield from _of_interface(inventory.find(nic), inventory)
    # The OS disk is a part of the VM for Terraform.
    if os_disk := at(storage, "osDisk.managedDisk"):
        yield _by_id("", os_disk, {})
    for disk in entries(storage, "dataDisks"):
        if stored := inventory.find(at(disk, "managedDisk")):
            managed = _by_id("azurerm_managed_disk", stored, arguments.of_disk(stored))
            yield managed
            described = arguments.of_attachment(disk, vm_id)
            yield Exported(
                _ATTACHMENT, managed.name, f"{vm_id}/dataDisks/{managed.name}", described
            )


def _of_interface(nic: Resource, inventory: Inventory) -> Iterator[Exported]:
    own = _by_id("azurerm_network_interface", nic, arguments.of_interface(nic))
    yield own
    if group := text(nic, "properties.networkSecurityGroup.id"):
        yield _association(own, "security_group", "network_security_group_id", group)
    groups = {}
    for address in entries(nic, "properties.ipConfigurations"):
        if public := inventory.find(at(address, "properties.publicIPAddress")):
            yield _by_id("azurerm_public_ip", public, arguments.of_public_ip(public))
        for path, (_, kind, argument) in ASSOCIATIONS.items():
            for target in (text(one, "id") for one in entries(address, f"properties.{path}")):
                # For Terraform, such a group belongs to the whole interface.
                if kind == "application_security_group":
                    groups[target] = _association(own, kind, argument, target)
                else:
                    yield _association(own, kind, argument, target, text(address, "name"))
    yield from groups.values()


def _association(
    nic: Exported, kind: str, argument: str, target: str, address: str = ""
) -> Exported:
    described = {"network_interface_id": nic.id, argument: target}
    source = nic.id
    if address:
        described["ip_configuration_name"] = address
        source = f"{nic.id}/ipConfigurations/{address}"
    kind = f"azurerm_network_interface_{kind}_association"
    return Exported(kind, nic.name, f"{source}|{target}", described)


def _by_id(kind: str, resource: Resource, described: Mapping[str, Any]) -> Exported:
    arm_id = text(resource, "id")
    return Exported(kind, arm_id.rpartition("/")[2], arm_id, described)


def arm_ids(resources: Sequence[Exported]) -> list[str]:
    """Return the ids of the resources that exist in ARM."""
    links = (_ATTACHMENT, "_association")
    return [one.id for one in resources if one.id and not one.kind.endswith(links)]


def import_blocks(resources: Sequence[Exported], *, with_resources: bool = False) -> str:
    """Return a Terraform file with an ``import`` block for each resource, and its ``resource`` block if wanted."""
    # A disk can be shared by VMs.
    distinct = {one.id.lower(): one for one in resources if one.kind}
    by_address: dict[str, Exported] = {}
    for one in distinct.values():
        label = re.sub(r"[^a-z0-9_]+", "_", one.name.lower())
        address = first = f"{one.kind}.{label if label[:1].isalpha() else f'_{label}'}"
        count = 1
        while address in by_address:
            count += 1
            address = f"{first}_{count}"
        by_address[address] = one
    references = {one.id.lower(): Code(f"{address}.id") for address, one in by_address.items()}
    blocks = [_FIRST_STEP + (_STEPS_WITH_RESOURCES if with_resources else _STEPS_WITHOUT_RESOURCES)]
    for address, one in by_address.items():
        blocks.append(block("import", {"to": Code(address), "id": one.id}))
        if with_resources:
            head = f'resource "{one.kind}" "{address.partition(".")[2]}"'
            blocks.append(block(head, _linked(Block(one.arguments), references).body))
    return "\n".join(blocks)


def _linked(value: Any, references: Mapping[str, Code]) -> Any:
    """Replace the ids of exported resources by references, from which Terraform learns their order."""
    if isinstance(value, Block):
        return Block({name: _linked(one, references) for name, one in value.body.items()})
    if isinstance(value, list | tuple):
        return type(value)(_linked(one, references) for one in value)
    return references.get(value.lower(), value) if isinstance(value, str) else value
