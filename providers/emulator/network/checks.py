"""Rules for the resources of Microsoft.Network. The codes are from memory unless a comment says otherwise.

Children that a request does not change are not checked, so that resources in older state files can still be changed.
"""

from __future__ import annotations

import re
from ipaddress import ip_address, ip_network
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.ids import known_region
from providers.emulator.http.resource_rules import changed_children, check_network_name, check_zones
from providers.emulator.network import types
from providers.emulator.network.address_checks import check_configurations, check_nic
from providers.emulator.network.addresses import prefixes_of
from providers.emulator.network.balancer_rules import check_balancer
from providers.emulator.network.security_rules import check_security_group

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from ipaddress import IPv4Network, IPv6Network

    from providers.emulator.http.emulator import Emulator

    type Document = Mapping[str, object]

_LABEL = "^[a-z][a-z0-9-]{1,61}[a-z0-9]$"
_LONGEST_IPV4_PREFIX = 29


def check_resource(
    emulator: Emulator, kind: types.Kind, document: Document, before: Document
) -> None:
    """Raise ``ArmError`` if Azure would not store a resource. ``before`` is empty for a new one."""
    if not before:
        check_network_name(str(document["name"]))
        check_zones(
            str(document["id"]),
            document.get("zones"),
            known_region(document["location"], kind.name),
        )
    for child in kind.children:
        names = [
            str(one["name"]).lower()
            for one in mappings_in(mapping_in(document, "properties"), child.name)
        ]
        for name, _ in changed_children(document, before, child.name):
            check_network_name(name)
            if names.count(name.lower()) > 1:
                text = f"Resource {document['id']} has two child resources with the same name ({name})."
                raise ArmError(400, "DuplicateResourceName", text)
    if kind.name in _CHECKS:
        _CHECKS[kind.name](emulator, document, before)
    if kind in (types.NICS, types.BALANCERS):
        check_configurations(emulator, document, before)


def label_holder(emulator: Emulator, location: str, label: str) -> str | None:
    """Id of the stored public IP address that has a DNS label; None if the label is free."""
    for address in emulator.documents.inside("", types.PUBLIC_ADDRESSES.type):
        if _label(address) == label and address["location"] == location:
            return str(address["id"])
    return None


def _network(emulator: Emulator, document: Document, before: Document) -> None:
    spaces = [_prefix(one, str(document["id"])) for one in _spaces(document)]
    subnets = dict(changed_children(document, {}, "subnets"))
    # A smaller address space must still contain all subnets.
    since = before if _spaces(before) == _spaces(document) else {}
    former = {name.lower(): one for name, one in changed_children(before, {}, "subnets")}
    for name, properties in changed_children(document, since, "subnets"):
        subnet_id, old = f"{document['id']}/subnets/{name}", former.get(name.lower())
        is_moved = old is None or prefixes_of(old) != prefixes_of(properties)
        if is_moved and not prefixes_of(properties):
            text = f"Address prefix string for resource {subnet_id} cannot be null or empty."
            raise ArmError(400, "AddressPrefixStringCannotBeNullOrEmpty", text)
        others = [
            one for other, inner in subnets.items() if other != name for one in prefixes_of(inner)
        ]
        for text in prefixes_of(properties) if is_moved or not since else ():
            _check_subnet(subnet_id, _prefix(text, subnet_id), spaces, others if is_moved else [])
        if old is not None and is_moved:
            _check_still_covered(emulator, subnet_id, prefixes_of(properties))


def _spaces(network: Document) -> list[str]:
    properties = {**types.NETWORKS.defaults, **mapping_in(network, "properties")}
    return prefixes_of(mapping_in(properties, "addressSpace"))


def _check_subnet(
    subnet_id: str,
    prefix: IPv4Network | IPv6Network,
    spaces: list[IPv4Network | IPv6Network],
    others: list[str],
) -> None:
    network, _, name = subnet_id.split("/")[-3:]
    start = f"Subnet '{name}' is not valid"
    if not any(prefix[0] in space and prefix[-1] in space for space in spaces):
        text = f"{start} because its IP address range is outside the IP address range of virtual network '{network}'."
        raise ArmError(400, "NetcfgSubnetRangeOutsideVnet", text)
    if prefix.version == 4 and prefix.prefixlen > _LONGEST_IPV4_PREFIX:
        text = f"{start} in virtual network '{network}'. The smallest subnet is /{_LONGEST_IPV4_PREFIX}."
        raise ArmError(400, "NetcfgInvalidSubnet", text)
    if any(prefix.overlaps(_prefix(other, subnet_id)) for other in others):
        text = f"{start} because its IP address range overlaps with that of an existing subnet in virtual network '{network}'."
        raise ArmError(400, "NetcfgSubnetRangesOverlap", text)


def _check_still_covered(emulator: Emulator, subnet_id: str, prefixes: list[str]) -> None:
    ranges = [ip_network(one) for one in prefixes]
    taken = emulator.documents.get(f"{subnet_id}/evenkeel/addresses") or {}
    if not all(
        any(ip_address(str(address)) in one for one in ranges) for address in taken.values()
    ):
        text = f"Subnet {subnet_id.rpartition('/')[2]} is in use and cannot be updated."
        raise ArmError(400, "InUseSubnetCannotBeUpdated", text)


def _prefix(text: str, resource_id: str) -> IPv4Network | IPv6Network:
    try:
        prefix = ip_network(text if "/" in text else "", strict=False)
    except ValueError as error:
        why = f"Address prefix {text} of resource {resource_id} is not formatted correctly. It should follow CIDR notation, for example 10.0.0.0/24."
        raise ArmError(400, "InvalidAddressPrefixFormat", why) from error
    if ip_address(text.partition("/")[0]) != prefix.network_address:
        raise ArmError(
            400,
            "InvalidCIDRNotation",
            f"The address prefix {text} in resource {resource_id} has an invalid CIDR notation. For the given prefix "
            f"length, the address prefix should be {prefix}.",
        )
    return prefix


def _public_address(emulator: Emulator, document: Document, before: Document) -> None:
    address_id, properties = document["id"], mapping_in(document, "properties")
    is_standard = mapping_in(document, "sku").get("name") != "Basic"
    if is_standard and properties.get("publicIPAllocationMethod") == "Dynamic":
        text = f"Standard sku publicIp {address_id} must have AllocationMethod set to Static."
        raise ArmError(400, "StandardAndStandardV2SkuPublicIPAddressesMustBeStatic", text)
    zones = [
        sorted(map(str, one)) if isinstance(one, list) else []
        for one in (before.get("zones"), document.get("zones"))
    ]
    if before and zones[1] and zones[0] != zones[1]:
        text = f"Resource {address_id} has an existing availability zone constraint {', '.join(zones[0]) or 'NoZone'} and the request has availability zone constraint {', '.join(zones[1])}, which do not match."
        raise ArmError(400, "ResourceAvailabilityZonesCannotBeModified", text)
    if properties.get("idleTimeoutInMinutes", 4) not in range(4, 31):
        text = f"Public IP address {address_id} has invalid Idle Timeout. The value must be between 4 and 30."
        raise ArmError(400, "PublicIpIdleTimeoutIsOutOfRange", text)
    label, location = _label(document), str(document["location"])
    if not label or label == _label(before):
        return
    if not re.fullmatch(_LABEL, label):
        text = f"The domain name label {label} is invalid. It must conform to the following regular expression: {_LABEL}."
        raise ArmError(400, "InvalidDomainNameLabel", text)
    if label_holder(emulator, location, label):
        text = f"DNS record {label}.{location}.cloudapp.azure.com is already used by another public IP."
        raise ArmError(400, "DnsRecordInUse", text)


def _label(address: Document) -> str:
    settings = mapping_in(mapping_in(address, "properties"), "dnsSettings")
    return str(settings.get("domainNameLabel") or "")


def _public_prefix(_emulator: Emulator, document: Document, _before: Document) -> None:
    properties = mapping_in(document, "properties")
    bits = 128 if properties.get("publicIPAddressVersion") == "IPv6" else 32
    if properties.get("prefixLength", bits - 4) not in range(bits - 11, bits):
        # Assumed.
        text = f"The prefix length of {document['id']} must be between {bits - 11} and {bits - 1}."
        raise ArmError(400, "PublicIpPrefixLengthOutOfRange", text)


def _route_table(_emulator: Emulator, document: Document, before: Document) -> None:
    for name, route in changed_children(document, before, "routes"):
        route_id, prefix = f"{document['id']}/routes/{name}", str(route.get("addressPrefix") or "")
        # A prefix can also be a service tag.
        if not prefix[:1].isalpha():
            _prefix(prefix, route_id)
        is_appliance = route.get("nextHopType") == "VirtualAppliance"
        if is_appliance and not route.get("nextHopIpAddress"):
            text = f"NextHopIpAddress of route {route_id} cannot be null or empty when NextHopType is VirtualAppliance."
            raise ArmError(400, "MissingNextHopIpAddress", text)
        if route.get("nextHopIpAddress") and not is_appliance:
            text = f"NextHopIpAddress of route {route_id} is only allowed when NextHopType is VirtualAppliance."
            raise ArmError(400, "NextHopIpAddressNotAllowed", text)


_CHECKS: dict[str, Callable[[Emulator, Document, Document], None]] = {
    types.NETWORKS.name: _network,
    types.PUBLIC_ADDRESSES.name: _public_address,
    types.PREFIXES.name: _public_prefix,
    types.ROUTE_TABLES.name: _route_table,
    types.GROUPS.name: check_security_group,
    types.BALANCERS.name: check_balancer,
    types.NICS.name: check_nic,
}
