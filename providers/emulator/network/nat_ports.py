"""Inbound NAT rules for whole backend pools, and the port of each address."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from providers.documents import mapping_in, mappings_in
from providers.emulator.network.documents import ADDRESSES
from providers.simulated.world import balancers

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.companions import NatRange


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
