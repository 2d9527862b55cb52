"""Converts the network interfaces of a VM to ``network`` and ``nics`` of a template."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.importing.inventory import at, entries, flag, mapping, present, text, unless
from controller.importing.source import Remark
from controller.importing.vm_storage import take_inherited_tags
from providers.base import balancer_of

if TYPE_CHECKING:
    from controller.importing.inventory import Fields, Inventory, Resource
    from controller.importing.source import Source

_LISTS = {
    "applicationSecurityGroups": "applicationSecurityGroups",
    "loadBalancerBackendAddressPools": "loadBalancerBackendPools",
    "applicationGatewayBackendAddressPools": "applicationGatewayBackendPools",
}
_NAT = ("loadBalancerInboundNatRules", "loadBalancerInboundNatPools")


def network_fields(profile: Source, vm: Resource, inventory: Inventory) -> Fields:
    """Return the primary interface as ``network``, and the others as ``nics``."""
    listed = _primary_first(profile.entries("networkInterfaces"))
    inline = [] if listed else _primary_first(profile.entries("networkInterfaceConfigurations"))
    if listed:
        # Azure repeats the request from which it has made these interfaces.
        profile.skip("networkInterfaceConfigurations")
    for reference in listed:
        if reference.text("properties.deleteOption").lower() != "delete":
            words = "interfaces stay when their VM is deleted; those of new VMs are deleted with it"
            reference["properties.deleteOption"].report("network", words)
    nics = [*(one.follow(inventory.find(one.value)) for one in listed), *inline]
    if not nics:
        return {}
    first, *others = (_interface(nic.resource(), vm, inventory) for nic in nics)
    for index, nic in enumerate(nics[1:], start=2):
        nic["name"].report("nics", f"the name of this interface of new VMs ends with -nic{index}")
    return present(
        network=first | present(outbound=_outbound(first, inventory, profile)),
        nics=[{"name": f"nic{index}", **one} for index, one in enumerate(others, start=2)],
    )


def _primary_first(found: list[Source]) -> list[Source]:
    return sorted(found, key=lambda one: not one.flag("properties.primary"))


def _interface(nic: Source, vm: Resource, inventory: Inventory) -> Fields:
    take_inherited_tags(nic, vm)
    nic.skip("kind", "properties.primary")
    model = nic["properties"]
    by_version: dict[bool, list[Source]] = {False: [], True: []}
    for entry in _primary_first(model.entries("ipConfigurations")):
        version = entry.resource().choice("properties.privateIPAddressVersion", "IPv4", "IPv6")
        by_version[version == "IPv6"].append(entry["properties"])
    first, *more = by_version[False] or [model["ipConfigurations.none"]]
    for address in more:
        address.report("network", "an interface has several IPv4 addresses; new VMs get one")
    for address in by_version[True][:1]:
        # Azure requires the same subnet for all addresses of an interface.
        address.skip("subnet")
    _report_address(first)
    fields = present(
        subnet=_id(first["subnet"]),
        networkSecurityGroup=_id(model["networkSecurityGroup"]),
        **{field: _ids(first.entries(name)) for name, field in _LISTS.items()},
        acceleratedNetworking=model.flag("enableAcceleratedNetworking"),
        ipForwarding=model.flag("enableIPForwarding") or None,
        dnsServers=model.whole("dnsSettings.dnsServers"),
        ipv6=bool(by_version[True]) or None,
    )
    if first and (first["publicIPAddress"] or first["publicIPAddressConfiguration"]):
        fields["publicIp"] = _public_ip(first, vm, inventory)
    return fields


def _ids(references: list[Source]) -> list[str]:
    return sorted(filter(None, map(_id, references)), key=str.lower)


def _id(reference: Source) -> str:
    """Take a reference. Azure ignores all but its id, so that a template can give a whole resource."""
    if found := reference.text("id"):
        reference.skip("")
    return found


def _report_address(address: Source) -> None:
    if text(address.value, "privateIPAllocationMethod").lower() == "static":
        words = "the private address is static; new VMs get a dynamic one"
        address["privateIPAllocationMethod"].report("network", words)
    for name in _NAT:
        if at(address.value, name):
            address[name].report("network", "inbound NAT rules of the interface are not imported")


def _public_ip(configuration: Source, vm: Resource, inventory: Inventory) -> Fields:
    address = configuration["publicIPAddressConfiguration"].resource()
    if reference := configuration["publicIPAddress"]:
        address = reference.follow(inventory.find(reference.value))
        take_inherited_tags(address, vm)
        address.skip("zones")
    if not address:
        reference["id"].report("network", "the settings of the public address are unknown")
    if address.text("sku.name").lower() == "basic":
        words = "the public address is Basic; new VMs get a Standard one"
        address["sku.name"].report("network", words)
    label, name = address["properties.dnsSettings.domainNameLabel"], text(vm, "name").lower()
    has_name = bool(name) and name in text(address.value, "properties.dnsSettings.domainNameLabel")
    if label and not has_name:
        words = "the DNS label of the public address is not imported, because each VM needs its own"
        label.report("network", words)
    return present(
        idleTimeoutMinutes=unless(address.number("properties.idleTimeoutInMinutes"), 4),
        prefix=address.text("properties.publicIPPrefix.id"),
        domainNameLabel=label.text().replace(name, "{name}") if has_name else None,
    )


def _outbound(network: Fields, inventory: Inventory, profile: Source) -> str | None:
    """Return how the VM reaches the internet, if that is certain. A NAT gateway has priority in Azure, too."""
    subnet = inventory.find({"id": network.get("subnet")})
    pools = network.get("loadBalancerBackendPools", ())
    balancers = [inventory.find({"id": balancer_of(pool)}) for pool in pools]
    if mapping(subnet, "properties.natGateway"):
        return "natGateway"
    if "publicIp" in network:
        return "publicIp"
    if any(map(_leads_out, balancers)):
        return "loadBalancer"
    missing = ""
    if any(path.startswith(profile.path) for path in profile.account.unknown):
        why = "a part of the network is unknown"
    elif not subnet:
        why = "the subnet could not be read"
    elif at(subnet, "properties.routeTable"):
        why = "the subnet has a route table; write `userDefinedRoute` if that leads to a firewall"
    elif not all(balancers):
        why = "write `loadBalancer` if the load balancer has an outbound rule"
    else:
        why = "no NAT gateway, outbound rule or public address was found, and new VMs need one"
        missing = "network.outbound"
    words = f"`outbound` is not set: {why}"
    profile.account.remarks.append(Remark("network", words, missing=missing))
    return None


def _leads_out(balancer: Resource) -> bool:
    """A load balancing rule provides outbound access, too, unless that is disabled or the load balancer is internal."""
    frontends = entries(balancer, "properties.frontendIPConfigurations")
    is_internal = bool(frontends) and all(at(one, "properties.subnet") for one in frontends)
    rules = entries(balancer, "properties.loadBalancingRules")
    by_rule = any(not flag(rule, "properties.disableOutboundSnat") for rule in rules)
    return not is_internal and (by_rule or bool(at(balancer, "properties.outboundRules")))
