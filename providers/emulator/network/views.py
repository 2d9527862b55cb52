"""The documents of Microsoft.Network's resources with their addresses and the resources that use them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from providers.documents import mapping_in, mappings_in
from providers.emulator.network.addresses import public_address, public_prefix
from providers.emulator.network.admin_states import add_addresses
from providers.emulator.network.derived import add_host_name, add_peering_states, default_rules
from providers.emulator.network.documents import ADDRESSES, RULES, etag_of, guid, shown
from providers.emulator.network.nics import frontend_addresses, private_addresses
from providers.emulator.network.types import (
    BALANCERS,
    GATEWAYS,
    GROUPS,
    NETWORKS,
    NICS,
    PREFIXES,
    PUBLIC_ADDRESSES,
    ROUTE_TABLES,
    kind_of,
)
from providers.simulated.world import balancers
from providers.simulated.world.documents import references

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.companions import NatRange


def view(emulator: Emulator, document: Mapping[str, object]) -> dict[str, object]:
    """The document of a resource."""
    kind = kind_of(str(document["type"]))
    if kind is None:
        return dict(document)
    found = shown(kind, document)
    properties = found["properties"]
    add = _ADDED.get(kind.name)
    if add is not None and isinstance(properties, dict):
        add(emulator, document, properties)
    return found


def _nic(emulator: Emulator, document: Mapping[str, object], properties: dict[str, object]) -> None:
    addresses = private_addresses(emulator, document)
    for number, entry in enumerate(mappings_in(properties, "ipConfigurations")):
        inner = entry["properties"]
        if isinstance(inner, dict):
            inner.setdefault("privateIPAllocationMethod", "Dynamic")
            inner.setdefault("primary", number == 0)
            address = addresses.get(str(entry["name"]))
            if address is not None:
                inner["privateIPAddress"] = address
    owner = emulator.network.owner_of(str(document["id"]))
    if owner is not None:
        digits = guid(str(document["id"]).lower())
        properties["macAddress"] = f"00-0D-3A-{digits[:2]}-{digits[2:4]}-{digits[4:6]}".upper()
        properties.setdefault("primary", True)
        properties["virtualMachine"] = {"id": owner}


def _address(
    emulator: Emulator, document: Mapping[str, object], properties: dict[str, object]
) -> None:
    add_host_name(document, properties)
    ipv6 = properties.get("publicIPAddressVersion") == "IPv6"
    address = public_address(emulator, str(document["id"]), ipv6=ipv6)
    users = emulator.network.users_of(str(document["id"]))
    is_static = properties.get("publicIPAllocationMethod") == "Static"
    # Azure: a dynamic address exists only while the resource is in use.
    if address is not None and (is_static or users):
        properties["ipAddress"] = address
    configurations = [user for user in users if "/natgateways/" not in user.lower()]
    if configurations:
        properties["ipConfiguration"] = {"id": configurations[0]}


def _network(
    emulator: Emulator, document: Mapping[str, object], properties: dict[str, object]
) -> None:
    _add_users(emulator, properties, "subnets", "ipConfigurations")
    add_peering_states(emulator, str(document["id"]), properties)


def _balancer(
    emulator: Emulator, document: Mapping[str, object], properties: dict[str, object]
) -> None:
    _add_users(emulator, properties, "backendAddressPools", "backendIPConfigurations")
    _add_rule_links(emulator, document, properties)
    add_addresses(emulator, properties)
    add_ports(emulator, str(document["id"]), properties)


def _add_rule_links(
    emulator: Emulator, document: Mapping[str, object], properties: dict[str, object]
) -> None:
    """Add the addresses of frontends, the rules that use each frontend, pool and probe, and the NICs of NAT rules."""
    children: dict[str, dict[str, object]] = {
        str(entry["id"]).lower(): inner
        for child in BALANCERS.children
        for entry in mappings_in(properties, child.name)
        if isinstance(inner := entry["properties"], dict)
    }
    for holder, address in frontend_addresses(emulator, document).items():
        children[holder.lower()]["privateIPAddress"] = address
    for collection in RULES:
        for rule in mappings_in(properties, collection):
            for target in filter(
                None, (children.get(one.lower()) for one in set(references(rule["properties"])))
            ):
                target[collection] = [*mappings_in(target, collection), {"id": rule["id"]}]
    for rule in mappings_in(properties, "inboundNatRules"):
        for user in emulator.network.users_of(str(rule["id"]))[:1]:
            children[str(rule["id"]).lower()]["backendIPConfiguration"] = {"id": user}


def _prefix(
    emulator: Emulator, document: Mapping[str, object], properties: dict[str, object]
) -> None:
    length = properties["prefixLength"]
    # Older state files can have any length.
    if isinstance(length, int) and (21 <= length <= 31 or 117 <= length <= 127):
        properties["ipPrefix"] = str(public_prefix(emulator, str(document["id"]), length))


def _add_users(
    emulator: Emulator, properties: dict[str, object], collection: str, name: str
) -> None:
    for entry in mappings_in(properties, collection):
        users = emulator.network.users_of(str(entry["id"]))
        inner = entry["properties"]
        found = [{"id": user} for user in users if "/ipconfigurations/" in user.lower()]
        if found and isinstance(inner, dict):
            inner[name] = found


def _used(
    emulator: Emulator, document: Mapping[str, object], properties: dict[str, object]
) -> None:
    users = emulator.network.users_of(str(document["id"]))
    for name in ("networkInterfaces", "subnets"):
        found = [{"id": user} for user in users if f"/{name.lower()}/" in user.lower()]
        if found:
            properties[name] = found


def _group(
    emulator: Emulator, document: Mapping[str, object], properties: dict[str, object]
) -> None:
    properties["defaultSecurityRules"] = default_rules(str(document["id"]), etag_of(document))
    _used(emulator, document, properties)


_ADDED: dict[str, Callable[[Emulator, Mapping[str, object], dict[str, object]], None]] = {
    NICS.name: _nic,
    PUBLIC_ADDRESSES.name: _address,
    NETWORKS.name: _network,
    BALANCERS.name: _balancer,
    GROUPS.name: _group,
    PREFIXES.name: _prefix,
    GATEWAYS.name: _used,
    ROUTE_TABLES.name: _used,
}


def add_ports(emulator: Emulator, balancer: str, properties: dict[str, Any]) -> None:
    """Add the scenario's rules and the port mappings to the shown properties of a load balancer."""
    for rule in balancers.nat_ranges(emulator.world, balancer):
        if rule.address:
            _add_rule(balancer, properties, rule)
        ports = balancers.ports(emulator.world, rule)
        for pool in mappings_in(properties, "backendAddressPools"):
            is_target = str(pool["id"]).lower() == rule.pool.lower()
            for address in (
                mappings_in(mapping_in(pool, "properties"), ADDRESSES) if is_target else ()
            ):
                _add_mapping(emulator, address["properties"], rule.name, ports)


def _add_mapping(emulator: Emulator, address: Any, rule: str, ports: Mapping[str, int]) -> None:
    configuration = str(mapping_in(address, "networkInterfaceIPConfiguration").get("id")).lower()
    owner = emulator.network.owner_of(configuration.partition("/ipconfigurations/")[0]) or ""
    if port := ports.get(owner.lower()):
        mapping = {"inboundNatRuleName": rule, "frontendPort": port}
        address.setdefault("inboundNatRulesPortMapping", []).append(mapping)


def _add_rule(balancer: str, properties: dict[str, Any], rule: NatRange) -> None:
    frontend = f"{balancer}/frontendIPConfigurations/{rule.name}"
    children = {
        "frontendIPConfigurations": {"privateIPAddress": rule.address},
        "inboundNatRules": {
            "frontendPortRangeStart": rule.first_port,
            "frontendPortRangeEnd": rule.last_port,
            "frontendIPConfiguration": {"id": frontend},
            "backendAddressPool": {"id": rule.pool},
        },
    }
    for collection, inner in children.items():
        child = {
            "name": rule.name,
            "id": f"{balancer}/{collection}/{rule.name}",
            "properties": inner,
        }
        properties[collection] = [*mappings_in(properties, collection), child]
