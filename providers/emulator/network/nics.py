"""NICs and public IP addresses that VMs declare, as resources.

They are derived from the VM. They are only stored when a client changes one, or when they remain after the VM is
deleted.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.network.addresses import private_address, release, release_public
from providers.emulator.network.types import NICS, PUBLIC_ADDRESSES
from providers.simulated.world.documents import copy_document, references
from providers.simulated.world.locks import is_delete_locked
from providers.simulated.world.resources import NIC_RESERVED_SECONDS, address_id, is_nic

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import InstanceRecord, Resource

# Properties that concern the VM's use of the NIC, not the NIC itself.
_OF_THE_VM = ("deleteOption", "primary", "ipConfigurations", "networkInterfaceConfigurations")


def declared_resources(record: InstanceRecord) -> Iterator[dict[str, object]]:
    """The NICs that a VM declares, each followed by its public IP addresses, as documents to store."""
    profile = mapping_in(record.document, "networkProfile")
    configurations = mappings_in(profile, "networkInterfaceConfigurations") or [{}]
    nics = [part for part in record.resources if is_nic(part.id)]
    for part, configuration in zip(nics, configurations, strict=False):
        yield _nic(record, part, configuration)
        for entry in mappings_in(mapping_in(configuration, "properties"), "ipConfigurations"):
            address = _address(record, entry)
            if address is not None:
                yield address


def attached(record: InstanceRecord) -> Iterator[tuple[str, bool]]:
    """Ids of a VM's NICs, and whether each remains when the VM is deleted."""
    profile = mapping_in(record.document, "networkProfile")
    for part in record.resources:
        if is_nic(part.id):
            yield part.id, part.kept
    for nic in mappings_in(profile, "networkInterfaces"):
        option = mapping_in(nic, "properties").get("deleteOption") or nic.get("deleteOption")
        if isinstance(nic.get("id"), str):
            yield str(nic["id"]), option != "Delete"


def assign_addresses(emulator: Emulator, record: InstanceRecord) -> None:
    """Assign addresses to the NICs of a new VM."""
    for document in declared_resources(record):
        if document["type"] == NICS.type:
            private_addresses(emulator, document)


def private_addresses(emulator: Emulator, nic: Mapping[str, object]) -> dict[str, str | None]:
    """The private address of each IP configuration of a NIC, by name. Assigns those that are missing."""
    return {
        holder.rpartition("/")[2]: _private_address(emulator, nic, holder, properties)
        for holder, properties in configurations_of(nic).items()
    }


def configurations_of(document: Mapping[str, object]) -> dict[str, Mapping[str, object]]:
    """The properties of a NIC's IP configurations or of a load balancer's frontends, by id."""
    return {
        f"{document['id']}/{collection}/{entry['name']}": mapping_in(entry, "properties")
        for collection in ("ipConfigurations", "frontendIPConfigurations")
        for entry in mappings_in(mapping_in(document, "properties"), collection)
    }


def frontend_addresses(emulator: Emulator, balancer: Mapping[str, object]) -> dict[str, str | None]:
    """The private address of each frontend that is in a subnet, by id. Assigns those that are missing."""
    return {
        holder: _private_address(emulator, balancer, holder, properties)
        for holder, properties in configurations_of(balancer).items()
        if "subnet" in properties
    }


def release_unused(
    emulator: Emulator, before: Mapping[str, object], document: Mapping[str, object]
) -> None:
    """Release the private addresses of the configurations that were removed or have moved to another subnet."""
    subnets = {
        one.lower(): subnet_of(document, inner).lower()
        for one, inner in configurations_of(document).items()
    }
    for holder, properties in configurations_of(before).items():
        if subnets.get(holder.lower()) != subnet_of(before, properties).lower():
            release(emulator, subnet_of(before, properties), holder)


def _private_address(
    emulator: Emulator,
    document: Mapping[str, object],
    holder: str,
    properties: Mapping[str, object],
) -> str | None:
    is_static = properties.get("privateIPAllocationMethod") == "Static"
    requested = str(properties.get("privateIPAddress") or "") if is_static else ""
    subnet = subnet_of(document, properties)
    return private_address(emulator, subnet, holder, requested=requested, ipv6=is_ipv6(properties))


def remove_deleted(emulator: Emulator, record: InstanceRecord) -> None:
    """Store the NICs that remain after a VM, and delete the others."""
    declared = {str(document["id"]).lower(): document for document in declared_resources(record)}
    for nic_id, remains in attached(record):
        document = declared.get(nic_id.lower())
        is_locked = is_delete_locked(emulator.world.locks(), nic_id)
        remains_or_locked = remains or is_locked or nic_id.lower() in emulator.world.orphans
        if remains_or_locked and document is not None and emulator.documents.get(nic_id) is None:
            emulator.documents.put(nic_id, document)
            _keep_addresses(emulator, document, declared)
        if remains_or_locked and record.problem is not None:
            until = record.problem.at + NIC_RESERVED_SECONDS
            note = {"until": until, "instance": record.id}
            emulator.documents.put(f"{nic_id}/evenkeel/reserved", note)
        if not remains_or_locked:
            delete_nic(emulator, emulator.documents.get(nic_id) or document or {"id": nic_id})


def _keep_addresses(
    emulator: Emulator,
    nic: Mapping[str, object],
    declared: Mapping[str, Mapping[str, object]],
) -> None:
    """Store the public IP addresses of a NIC that remains."""
    for entry in mappings_in(mapping_in(nic, "properties"), "ipConfigurations"):
        public = mapping_in(mapping_in(entry, "properties"), "publicIPAddress").get("id")
        document = declared.get(str(public).lower())
        if document is not None:
            emulator.documents.put(str(public), document)


def delete_nic(emulator: Emulator, nic: Mapping[str, object]) -> None:
    """Delete a NIC with the public IP addresses that were declared with it, and release all its addresses."""
    for entry in mappings_in(mapping_in(nic, "properties"), "ipConfigurations"):
        properties = mapping_in(entry, "properties")
        holder = f"{nic['id']}/ipConfigurations/{entry['name']}"
        release(emulator, subnet_of(nic, properties), holder)
        public = mapping_in(properties, "publicIPAddress").get("id")
        if isinstance(public, str) and emulator.documents.get(public) is None:
            release_public(emulator, public)
    nic_id = str(nic["id"])
    emulator.documents.delete(f"{nic_id}/evenkeel/reserved")
    emulator.documents.delete_tree(nic_id)
    emulator.world.orphans.pop(nic_id.lower(), None)


def subnet_of(nic: Mapping[str, object], properties: Mapping[str, object]) -> str:
    """The subnet of an IP configuration. The default is a subnet in the same resource group."""
    named = mapping_in(properties, "subnet").get("id")
    if isinstance(named, str) and named:
        return named
    group = str(nic["id"]).partition("/networkInterfaces/")[0]
    return f"{group}/virtualNetworks/default/subnets/default"


def is_ipv6(properties: Mapping[str, object]) -> bool:
    """Whether an IP configuration is for IPv6."""
    return properties.get("privateIPAddressVersion") == "IPv6"


def external_references(record: InstanceRecord) -> Iterator[str]:
    """Ids that a VM refers to, without the resources that it declares itself."""
    declared = {str(document["id"]).lower() for document in declared_resources(record)}
    yield from (found for found in references(record.document) if found.lower() not in declared)


def _nic(
    record: InstanceRecord, part: Resource, configuration: Mapping[str, object]
) -> dict[str, object]:
    declared_properties = mapping_in(configuration, "properties")
    entries = mappings_in(declared_properties, "ipConfigurations") or [{"name": "ipconfig1"}]
    properties: dict[str, object] = {
        name: value
        for name, value in copy_document(declared_properties).items()
        if name not in _OF_THE_VM and value is not None
    }
    properties["ipConfigurations"] = [
        _configuration(record, entry, is_first=number == 0) for number, entry in enumerate(entries)
    ]
    return {
        "name": part.id.rpartition("/")[2],
        "id": part.id,
        "type": NICS.type,
        "location": record.ref.location,
        "tags": {},
        "properties": properties,
    }


def _configuration(
    record: InstanceRecord, entry: Mapping[str, object], *, is_first: bool
) -> dict[str, object]:
    properties = {
        name: value
        for name, value in copy_document(mapping_in(entry, "properties")).items()
        if name != "publicIPAddressConfiguration" and value is not None
    }
    properties.setdefault("primary", is_first)
    address = _address(record, entry)
    if address is not None:
        properties["publicIPAddress"] = {"id": address["id"]}
    return {"name": str(entry.get("name") or "ipconfig1"), "properties": properties}


def _address(record: InstanceRecord, entry: Mapping[str, object]) -> dict[str, object] | None:
    configuration = mapping_in(mapping_in(entry, "properties"), "publicIPAddressConfiguration")
    if not configuration:
        return None
    public_ip_id = address_id(record.ref, record.name, configuration)
    properties = copy_document(mapping_in(configuration, "properties"))
    return {
        "name": public_ip_id.rpartition("/")[2],
        "id": public_ip_id,
        "type": PUBLIC_ADDRESSES.type,
        "location": record.ref.location,
        "sku": {"name": "Standard", "tier": "Regional", **mapping_in(configuration, "sku")},
        **({"zones": [record.zone]} if record.zone is not None else {}),
        "tags": {},
        "properties": {name: value for name, value in properties.items() if value is not None},
    }
