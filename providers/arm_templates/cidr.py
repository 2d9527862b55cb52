"""Template functions for address ranges."""

from __future__ import annotations

from ipaddress import ip_network
from typing import TYPE_CHECKING

from providers.arm_templates.values import integer, text

if TYPE_CHECKING:
    from collections.abc import Callable


def _parse(value: object) -> dict[str, object]:
    network = ip_network(text(value), strict=False)
    reserved = int(network.version == 4 and network.prefixlen < 31)
    broadcast = {"broadcast": str(network.broadcast_address)} if network.version == 4 else {}
    return {
        "network": str(network.network_address),
        "netmask": str(network.netmask),
        **broadcast,
        "firstUsable": str(network[reserved]),
        "lastUsable": str(network[-1 - reserved]),
        "cidr": network.prefixlen,
    }


def _subnet(value: object, length: object, index: object) -> str:
    network, bits = ip_network(text(value), strict=False), integer(length)
    if not network.prefixlen <= bits <= network.max_prefixlen:
        raise ValueError(f"{network} has no subnets of length {bits}")
    if not 0 <= integer(index) < 2 ** (bits - network.prefixlen):
        raise ValueError(f"{network} has no subnet of length {bits} with the index {index}")
    return f"{network[integer(index) << network.max_prefixlen - bits]}/{bits}"


def _host(value: object, index: object) -> str:
    network = ip_network(text(value), strict=False)
    if not 0 <= integer(index) < network.num_addresses - (2 if network.version == 4 else 1):
        raise ValueError(f"{network} has no host with the index {index}")
    return str(network[integer(index) + 1])


FUNCTIONS: dict[str, Callable[..., object]] = {
    "cidrHost": _host,
    "cidrSubnet": _subnet,
    "parseCidr": _parse,
}
