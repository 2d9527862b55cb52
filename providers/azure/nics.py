"""Reads the addresses and backend pools of NICs.

Shapes: Network REST API, ``NetworkInterfaces_List`` and ``NetworkInterfaces_Get``.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any

import msgspec

from providers.azure.network import NETWORK_API
from providers.azure.paging import read_list
from providers.azure.views import decode
from providers.documents import mapping_in, mappings_in
from providers.errors import NotFound, Transient

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.azure.http.pipeline import Connection
    from providers.base import Document, Instance, ScaleSetRef

_QUERY = {"api-version": NETWORK_API}


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[dict[str, Any]]
    next_link: str | None = None


async def read_addresses(connection: Connection, group_id: str, region: str) -> dict[str, str]:
    """List the NICs of the resource group, and return the names of their VMs by private IP address."""
    owners: defaultdict[str, set[str]] = defaultdict(set)
    for nic in await _list(connection, group_id, region):
        vm = mapping_in(mapping_in(nic, "properties"), "virtualMachine").get("id")
        for configuration in _ip_configurations(nic):
            address = configuration.get("privateIPAddress")
            if isinstance(vm, str) and isinstance(address, str):
                owners[address].add(vm.rpartition("/")[2])
    return {address: names.pop() for address, names in owners.items() if len(names) == 1}


async def backend_pools_of(
    connection: Connection, ref: ScaleSetRef, instances: Sequence[Instance]
) -> dict[str, frozenset[str]]:
    """Return the ids of the load balancer backend pools of each instance whose NICs are known, in lower case."""
    nics = await _list(connection, ref.resource_group_id, ref.location)
    listed = {str(nic.get("id")).lower(): nic for nic in nics}
    found: dict[str, frozenset[str]] = {}
    for instance in instances:
        ids = [part for part in instance.resources if "/networkinterfaces/" in part.lower()]
        # The list can lag, and the NIC of an adopted VM can be in another resource group.
        own = [listed.get(nic.lower()) or await _get(connection, nic, ref.location) for nic in ids]
        if own:
            pools = (pool for nic in own if nic is not None for pool in _backend_pools(nic))
            found[instance.name] = frozenset(pools)
    return found


async def _list(connection: Connection, group_id: str, region: str) -> list[dict[str, Any]]:
    path = f"{group_id}/providers/Microsoft.Network/networkInterfaces"
    return await read_list(connection, path, _QUERY, _Page, region=region, name="the list of NICs")


async def _get(connection: Connection, nic_id: str, region: str) -> Document | None:
    try:
        answer = await connection.get(nic_id, _QUERY, region=region)
    except NotFound:
        return None
    return decode(answer.body, dict[str, Any])


def _backend_pools(nic: Document) -> list[str]:
    configurations = _ip_configurations(nic)
    if not configurations:
        raise Transient("TornAnswer", "Azure's answer shows a NIC without an IP configuration")
    return [
        str(pool.get("id")).lower()
        for configuration in configurations
        for pool in mappings_in(configuration, "loadBalancerBackendAddressPools")
    ]


def _ip_configurations(nic: Document) -> list[Document]:
    entries = mappings_in(mapping_in(nic, "properties"), "ipConfigurations")
    return [mapping_in(entry, "properties") for entry in entries]
