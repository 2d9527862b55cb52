"""Checks whether a resource of Microsoft.Network can be deleted, or is in use.

Recorded (``test_delete_dependent_resources``): Azure returns 400, not 409, for all of these errors; the request can
be retried.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError
from providers.emulator.network.types import (
    BALANCERS,
    GATEWAYS,
    GROUPS,
    NETWORKS,
    NICS,
    PREFIXES,
    PUBLIC_ADDRESSES,
    ROUTE_TABLES,
    SECURITY_LABELS,
    kind_of,
)
from providers.simulated.world import error_texts, locks
from providers.simulated.world.documents import references

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.network.types import Kind

_CODES = {
    BALANCERS.name: "LoadBalancerInUseByVirtualMachineScaleSet",
    NICS.name: "NicInUse",
    PUBLIC_ADDRESSES.name: "PublicIPAddressCannotBeDeleted",
    NETWORKS.name: "InUseSubnetCannotBeDeleted",
    GROUPS.name: "InUseNetworkSecurityGroupCannotBeDeleted",
    ROUTE_TABLES.name: "InUseRouteTableCannotBeDeleted",
    GATEWAYS.name: "InUseNatGatewayCannotBeDeleted",
    PREFIXES.name: "InUsePublicIpPrefixCannotBeDeleted",
    SECURITY_LABELS.name: "InUseApplicationSecurityGroupCannotBeDeleted",
}
# The texts from route tables on are not Azure's; the others are recorded.
_TEXTS = {
    NICS.name: "Network Interface {id} is used by existing resource {users}. In order to delete the network "
    "interface, it must be dissociated from the resource. To learn more, see aka.ms/deletenic.",
    PUBLIC_ADDRESSES.name: "Public IP address {id} can not be deleted since it is still allocated to resource {users}. "
    "In order to delete the public IP, disassociate/detach the Public IP address from the resource.  To learn "
    "how to do this, see aka.ms/deletepublicip.",
    NETWORKS.name: "Subnet {name} is in use by {users} and cannot be deleted. In order to delete the subnet, "
    "delete all the resources within the subnet. See aka.ms/deletesubnet.",
    GROUPS.name: "Network security group {id} cannot be deleted because it is in use by the following "
    "resources: {users}. In order to delete the Network security group, remove the association with the "
    "resource(s). To learn how to do this, see aka.ms/deletensg.",
    ROUTE_TABLES.name: "Route table {name} is in use by {users} and cannot be deleted.",
    GATEWAYS.name: "Nat gateway {id} cannot be deleted because it is in use by the following resources: {users}.",
    PREFIXES.name: "Public IP prefix {id} cannot be deleted because it is in use by {users}.",
    SECURITY_LABELS.name: "Application security group {id} cannot be deleted because it is in use by {users}.",
    BALANCERS.name: "Cannot delete load balancer {id} since its child resources are in use by virtual machine "
    "scale set {users}.",
}


def check_deletable(emulator: Emulator, kind: Kind, document: Mapping[str, object]) -> None:
    """Raise Azure's error for a DELETE: a lock (409), or the resource is in use or reserved (400)."""
    resource_id = str(document["id"])
    locks.check_delete(emulator.world.locks(), resource_id)
    if kind is NICS:
        _check_nic(emulator, resource_id)
    elif kind is NETWORKS:
        for subnet in mappings_in(mapping_in(document, "properties"), "subnets"):
            check_unused(emulator, kind, f"{resource_id}/subnets/{subnet.get('name')}")
    elif users := dependents_of(emulator, document):
        raise _in_use(kind, resource_id, users)


def dependents_of(emulator: Emulator, document: Mapping[str, object]) -> list[str]:
    """Ids of the resources whose use of this one prevents its deletion."""
    kind, resource_id = kind_of(str(document["type"])), str(document["id"])
    if kind is NICS:
        return list(filter(None, [emulator.network.owner_of(resource_id)]))
    if kind is BALANCERS:
        return [
            one.ref.id
            for one in emulator.world.sets.values()
            if _refers_to(emulator, one.key, resource_id)
        ]
    if kind is NETWORKS:
        subnets = mappings_in(mapping_in(document, "properties"), "subnets")
        ids = (f"{resource_id}/subnets/{subnet.get('name')}" for subnet in subnets)
        return [user for one in ids for user in emulator.network.users_of(one)]
    return emulator.network.users_of(resource_id) if kind and kind.name in _TEXTS else []


def _refers_to(emulator: Emulator, set_id: str, resource_id: str) -> bool:
    profile = mapping_in(emulator.documents.get(set_id) or {}, "profile")
    return any(locks.covers(resource_id, one) for one in references(profile))


def check_unused(emulator: Emulator, kind: Kind, resource_id: str) -> None:
    """Raise ``ArmError`` (400) if another resource refers to this one."""
    users = emulator.network.users_of(resource_id)
    if users and kind.name in _TEXTS and kind is not BALANCERS:
        raise _in_use(kind, resource_id, users)


def check_nics_free(emulator: Emulator, document: Mapping[str, object], vm_id: str) -> None:
    """Raise an error if a NIC in a new VM's document belongs to another VM or is reserved for one."""
    for entry in mappings_in(mapping_in(document, "networkProfile"), "networkInterfaces"):
        _check_nic(emulator, str(entry.get("id")), for_vm=vm_id)


def _check_nic(emulator: Emulator, nic_id: str, *, for_vm: str = "") -> None:
    owner = emulator.network.owner_of(nic_id)
    if owner is not None:
        raise _in_use(NICS, nic_id, [owner])
    _check_reservation(emulator, nic_id, for_vm)


def _check_reservation(emulator: Emulator, nic_id: str, for_vm: str) -> None:
    note = emulator.documents.get(f"{nic_id}/evenkeel/reserved") or {}
    until, instance = note.get("until"), str(note.get("instance"))
    if instance.lower() != for_vm.lower() and isinstance(until, float) and until > emulator.now:
        raise error_texts.nic_reserved(instance)


def _in_use(kind: Kind, resource_id: str, users: list[str]) -> ArmError:
    name = resource_id.rpartition("/")[2]
    text = _TEXTS[kind.name].format(id=resource_id, name=name, users=", ".join(users))
    return ArmError(400, _CODES[kind.name], text)
