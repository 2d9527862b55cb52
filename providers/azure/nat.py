"""The ports that inbound NAT rules give the VMs of a backend pool. Shapes: Network REST API 2024-03-01."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from providers.azure.companion_requests import checked, read_properties
from providers.companions import BALANCER_POOLS, NatPort, is_id_of, parent_of
from providers.documents import mapping_in, mappings_in
from providers.errors import Forbidden

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.azure.http.pipeline import Connection
    from providers.base import Instance


async def ports(
    connection: Connection, region: str, pool: str, instances: Sequence[Instance]
) -> dict[str, list[NatPort]]:
    """Return the ports of these instances, by name."""
    balancer = await read_properties(connection, region, parent_of(checked(BALANCER_POOLS, pool)))
    frontends = {
        str(rule.get("name")): _id_in(rule, "frontendIPConfiguration")
        for rule in mappings_in(balancer, "inboundNatRules")
        if _id_in(rule, "backendAddressPool") == pool.lower()
    }
    if not frontends:
        return {}
    addresses = {
        one: await _address(connection, region, balancer, one) for one in {*frontends.values()}
    }
    owners = {resource.lower(): one.name for one in instances for resource in one.resources}
    found: dict[str, list[NatPort]] = {}
    backend = _child(balancer, "backendAddressPools", pool.lower())
    for entry in mappings_in(mapping_in(backend, "properties"), "loadBalancerBackendAddresses"):
        nic = _id_in(entry, "networkInterfaceIPConfiguration").partition("/ipconfigurations/")[0]
        for one in mappings_in(mapping_in(entry, "properties"), "inboundNatRulesPortMapping"):
            rule, port = str(one.get("inboundNatRuleName")), one.get("frontendPort")
            if nic in owners and rule in frontends and isinstance(port, int):
                found.setdefault(owners[nic], []).append(
                    NatPort(rule, addresses[frontends[rule]], port)
                )
    return found


async def _address(
    connection: Connection, region: str, balancer: Mapping[str, Any], frontend_id: str
) -> str:
    """Return the IP address of a frontend; empty if the identity may not read it."""
    frontend = _child(balancer, "frontendIPConfigurations", frontend_id)
    public = _id_in(frontend, "publicIPAddress")
    if not is_id_of("Microsoft.Network/publicIPAddresses", public):
        return str(mapping_in(frontend, "properties").get("privateIPAddress") or "")
    try:
        return str((await read_properties(connection, region, public)).get("ipAddress") or "")
    except Forbidden:
        return ""


def _child(balancer: Mapping[str, Any], collection: str, key: str) -> Mapping[str, Any]:
    found = (one for one in mappings_in(balancer, collection) if str(one.get("id")).lower() == key)
    return next(found, {})


def _id_in(document: Mapping[str, Any], name: str) -> str:
    return str(mapping_in(mapping_in(document, "properties"), name).get("id") or "").lower()
