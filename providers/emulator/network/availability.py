"""Free addresses and DNS labels, quotas, and the services that subnets can use."""

from __future__ import annotations

from ipaddress import ip_address
from itertools import islice
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError, invalid_query_value
from providers.emulator.http.ids import known_region
from providers.emulator.http.messages import Reply
from providers.emulator.http.resource_rules import not_emulated
from providers.emulator.http.routes import Route
from providers.emulator.network import types
from providers.emulator.network.addresses import (
    free_addresses,
    holder_of,
    is_usable,
    subnet_prefixes,
)
from providers.emulator.network.checks import label_holder
from providers.emulator.network.resources import existing

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_SUGGESTIONS = 5
# "Azure subscription and service limits": name, text and default limit for a region.
_LIMITS = (
    (types.NETWORKS, "VirtualNetworks", "Virtual Networks", 1_000),
    (types.PUBLIC_ADDRESSES, "PublicIPAddresses", "Public IP Addresses", 1_000),
    (types.GROUPS, "NetworkSecurityGroups", "Network Security Groups", 5_000),
    (types.NICS, "NetworkInterfaces", "Network Interfaces", 65_536),
    (types.BALANCERS, "LoadBalancers", "Load Balancers", 1_000),
    (types.ROUTE_TABLES, "RouteTables", "Route Tables", 600),
)
# The common ones of "What is subnet delegation?" and "Virtual network service endpoints".
_DELEGATIONS = (
    "Microsoft.App/environments",
    "Microsoft.ContainerInstance/containerGroups",
    "Microsoft.ContainerService/managedClusters",
    "Microsoft.Databricks/workspaces",
    "Microsoft.DBforMySQL/flexibleServers",
    "Microsoft.DBforPostgreSQL/flexibleServers",
    "Microsoft.Netapp/volumes",
    "Microsoft.Network/dnsResolvers",
    "Microsoft.Sql/managedInstances",
    "Microsoft.Web/serverFarms",
)
_ENDPOINTS = (
    "Storage",
    "Sql",
    "AzureActiveDirectory",
    "AzureCosmosDB",
    "Web",
    "KeyVault",
    "EventHub",
    "ServiceBus",
    "ContainerRegistry",
    "CognitiveServices",
)


def check_address(emulator: Emulator, request: Request) -> Reply:
    """Whether a private address is free. If not, the answer suggests five of its subnet."""
    network, text = existing(types.NETWORKS, emulator, request), request.query.get("ipaddress", "")
    try:
        address = ip_address(text)
    except ValueError as error:
        raise invalid_query_value("ipAddress", text) from error
    for subnet in mappings_in(mapping_in(network, "properties"), "subnets"):
        subnet_id = f"{network['id']}/subnets/{subnet['name']}"
        for prefix in (one for one in subnet_prefixes(emulator, subnet_id) if address in one):
            is_reserved = not is_usable(prefix, address)
            is_free = not is_reserved and holder_of(emulator, subnet_id, str(address)) is None
            body: dict[str, object] = {"available": is_free, "isPlatformReserved": is_reserved}
            if not is_free:
                free = free_addresses(emulator, subnet_id, prefix)
                body["availableIPAddresses"] = list(islice(free, _SUGGESTIONS))
            return Reply(200, body, indented=True)
    why = f"IP address {text} does not belong to the range of any subnet of virtual network {network['id']}."
    raise ArmError(400, "PrivateIPAddressNotInAnySubnet", why)


def check_label(emulator: Emulator, request: Request) -> Reply:
    """Whether a DNS label for a public IP address is free."""
    holder = label_holder(emulator, _location(request), request.query.get("domainnamelabel", ""))
    return Reply(200, {"available": holder is None}, indented=True)


def usages(emulator: Emulator, request: Request) -> Reply:
    """Count the resources in a region. The emulator does not enforce these limits."""
    location, scope = _location(request), f"/subscriptions/{request.params['subscription']}"
    found = [one["type"] for one in emulator.network.inside(scope) if one["location"] == location]
    rows = [
        {
            "currentValue": found.count(kind.type),
            "id": f"{request.path}/{name}",
            "limit": limit,
            "name": {"localizedValue": text, "value": name},
            "unit": "Count",
        }
        for kind, name, text, limit in _LIMITS
    ]
    return Reply(200, {"value": rows}, indented=True)


def delegations(_emulator: Emulator, request: Request) -> Reply:
    """List the services that a subnet can be delegated to."""
    _location(request)
    rows = [
        _row(request, "availableDelegations", service.replace("/", "."))
        | {
            "serviceName": service,
            "actions": ["Microsoft.Network/virtualNetworks/subnets/join/action"],
        }
        for service in _DELEGATIONS
    ]
    return Reply(200, {"value": rows}, indented=True)


def endpoint_services(_emulator: Emulator, request: Request) -> Reply:
    """List the services for service endpoints."""
    _location(request)
    rows = [
        _row(request, "virtualNetworkEndpointServices", f"Microsoft.{one}") for one in _ENDPOINTS
    ]
    return Reply(200, {"value": rows}, indented=True)


def _service_tags(_emulator: Emulator, _request: Request) -> Reply:
    raise not_emulated("the address ranges of service tags")


def _row(request: Request, kind: str, name: str) -> dict[str, object]:
    kind = f"{types.NAMESPACE}/{kind}"
    return {
        "name": name,
        "id": f"/subscriptions/{request.params['subscription']}/providers/{kind}/{name}",
        "type": kind,
    }


def _location(request: Request) -> str:
    return known_region(request.params["location"], "locations").location


_OWN = "/subscriptions/{subscription}"
_GROUP = f"{_OWN}/resourceGroups/{{group}}"
_IN = "providers/Microsoft.Network/locations/{location}"

ROUTES = (
    Route(
        "GET",
        f"{_GROUP}/providers/{types.NETWORKS.type}/{{name}}/CheckIPAddressAvailability",
        check_address,
    ),
    Route("GET", f"{_OWN}/{_IN}/CheckDnsNameAvailability", check_label),
    Route("GET", f"{_OWN}/{_IN}/usages", usages),
    Route("GET", f"{_OWN}/{_IN}/availableDelegations", delegations),
    Route("GET", f"{_GROUP}/{_IN}/availableDelegations", delegations),
    Route("GET", f"{_OWN}/{_IN}/virtualNetworkAvailableEndpointServices", endpoint_services),
    Route("GET", f"{_OWN}/{_IN}/serviceTags", _service_tags),
)
