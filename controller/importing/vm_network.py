"""Converts the network interfaces of a VM to ``network`` and ``nics`` of a template."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.importing.inventory import at, entries, mapping, number, present, text, unless

if TYPE_CHECKING:
    from controller.importing.inventory import Fields, Inventory, Resource
    from controller.importing.vm_extensions import Remarks

_LISTS = {
    "applicationSecurityGroups": "applicationSecurityGroups",
    "loadBalancerBackendAddressPools": "loadBalancerBackendPools",
    "applicationGatewayBackendAddressPools": "applicationGatewayBackendPools",
}
_NAT = ("loadBalancerInboundNatRules", "loadBalancerInboundNatPools")


def network_fields(vm: Resource, inventory: Inventory, remarks: Remarks) -> Fields:
    """Return the primary interface as ``network``, and the others as ``nics``."""
    profile = mapping(vm, "properties.networkProfile")
    listed = entries(profile, "networkInterfaces")
    inline = [] if listed else entries(profile, "networkInterfaceConfigurations")
    nics = [*map(inventory.find, _primary_first(listed)), *_primary_first(inline)]
    if not nics:
        return {}
    if any(text(one, "properties.deleteOption").lower() != "delete" for one in listed):
        words = "the interfaces stay when their VM is deleted; those of new VMs are deleted with it"
        remarks.append(("network", words))
    first, *others = (
        _interface(mapping(one, "properties"), text(vm, "name"), inventory, remarks) for one in nics
    )
    return present(
        network=first | present(outbound=_outbound(first, inventory, remarks)),
        nics=[{"name": f"nic{index}", **one} for index, one in enumerate(others, start=2)],
    )


def _primary_first(found: list[Resource]) -> list[Resource]:
    return sorted(found, key=lambda one: not at(one, "properties.primary"))


def _interface(nic: Resource, vm: str, inventory: Inventory, remarks: Remarks) -> Fields:
    addresses = [
        mapping(one, "properties") for one in _primary_first(entries(nic, "ipConfigurations"))
    ]
    ipv4 = [one for one in addresses if text(one, "privateIPAddressVersion").lower() != "ipv6"]
    first = next(iter(ipv4), {})
    if len(ipv4) > 1:
        remarks.append(("network", "an interface has several IPv4 addresses; new VMs get one"))
    if text(first, "privateIPAllocationMethod").lower() == "static":
        remarks.append(("network", "the private address is static; new VMs get a dynamic one"))
    if any(at(first, name) for name in _NAT):
        remarks.append(("network", "inbound NAT rules of the interface are not imported"))
    lists = {
        field: sorted((text(one, "id") for one in entries(first, name)), key=str.lower)
        for name, field in _LISTS.items()
    }
    fields = present(
        subnet=text(first, "subnet.id"),
        networkSecurityGroup=text(nic, "networkSecurityGroup.id"),
        **lists,
        acceleratedNetworking=at(nic, "enableAcceleratedNetworking"),
        ipForwarding=at(nic, "enableIPForwarding") or None,
        dnsServers=entries(nic, "dnsSettings.dnsServers"),
        ipv6=len(ipv4) < len(addresses) or None,
    )
    if at(first, "publicIPAddress") or at(first, "publicIPAddressConfiguration"):
        address = inventory.find(at(first, "publicIPAddress"))
        inline = mapping(first, "publicIPAddressConfiguration")
        fields["publicIp"] = _public_ip(address or inline, vm, remarks)
    return fields


def _public_ip(address: Resource, vm: str, remarks: Remarks) -> Fields:
    if not address:
        remarks.append(("network", "the settings of the public address are unknown"))
    if text(address, "sku.name").lower() == "basic":
        remarks.append(("network", "the public address is Basic; new VMs get a Standard one"))
    label = text(address, "properties.dnsSettings.domainNameLabel")
    has_name = bool(vm) and vm.lower() in label
    if label and not has_name:
        words = "the DNS label of the public address is not imported, because each VM needs its own"
        remarks.append(("network", words))
    return present(
        idleTimeoutMinutes=unless(number(address, "properties.idleTimeoutInMinutes"), 4),
        prefix=text(address, "properties.publicIPPrefix.id"),
        domainNameLabel=label.replace(vm.lower(), "{name}") if has_name else None,
    )


def _outbound(network: Fields, inventory: Inventory, remarks: Remarks) -> str | None:
    """Return how the VM reaches the internet, if that is certain. A NAT gateway has priority in Azure, too."""
    subnet = inventory.find({"id": network.get("subnet")})
    if at(subnet, "properties.natGateway"):
        return "natGateway"
    if "publicIp" in network:
        return "publicIp"
    if not subnet:
        why = "the subnet could not be read"
    elif at(subnet, "properties.routeTable"):
        why = "the subnet has a route table; write `userDefinedRoute` if that leads to a firewall"
    elif "loadBalancerBackendPools" in network:
        why = "write `loadBalancer` if the load balancer has an outbound rule"
    else:
        why = "no NAT gateway, load balancer or public address was found, and new VMs need one"
    remarks.append(("network", f"`outbound` is not set: {why}"))
    return None
