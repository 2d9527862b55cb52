"""The security rules and routes that apply to a NIC, and the NICs behind a load balancer.

Sources: "Diagnose a virtual machine network traffic filter problem" and "Virtual network traffic routing".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.network.addresses import prefixes_of
from providers.emulator.network.nics import configurations_of, subnet_of
from providers.emulator.network.resources import existing
from providers.emulator.network.types import BALANCERS, NICS
from providers.emulator.network.views import view
from providers.simulated.world import attachments
from providers.simulated.world.lifecycle import Phase

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_DROPPED = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10")


def security_groups(emulator: Emulator, request: Request) -> Reply:
    """List the network security groups of a NIC and of its subnet, with all their rules."""
    nic = _running_nic(emulator, request, "SecurityGroups")
    rows = []
    for name, holder in (("subnet", _subnet(emulator, nic)), ("networkInterface", nic)):
        group = _referenced(emulator, holder, "networkSecurityGroup")
        rules = [
            _rule(collection, rule)
            for collection in ("securityRules", "defaultSecurityRules")
            for rule in mappings_in(mapping_in(group, "properties"), collection)
        ]
        if group:
            association = {name: {"id": holder["id"]}}
            rows.append(
                {
                    "networkSecurityGroup": {"id": group["id"]},
                    "association": association,
                    "effectiveSecurityRules": rules,
                }
            )
    return Reply(200, {"value": rows}, indented=True)


def routes(emulator: Emulator, request: Request) -> Reply:
    """List the system routes of a NIC's subnet and those of its route table, which override them."""
    subnet = _subnet(emulator, _running_nic(emulator, request, "Routes"))
    network = mapping_in(
        _shown(emulator, str(subnet.get("id")).rpartition("/subnets/")[0]), "properties"
    )
    system = [(one, "VnetLocal") for one in prefixes_of(mapping_in(network, "addressSpace"))]
    for peering in (
        mapping_in(one, "properties") for one in mappings_in(network, "virtualNetworkPeerings")
    ):
        if peering.get("peeringState") == "Connected":
            system += [
                (one, "VNetPeering")
                for one in prefixes_of(mapping_in(peering, "remoteAddressSpace"))
            ]
    system += [
        ("0.0.0.0/0", "Internet"),
        *((one, "None") for one in _DROPPED if one not in dict(system)),
    ]
    table = mapping_in(_referenced(emulator, subnet, "routeTable"), "properties")
    own = {one["name"]: mapping_in(one, "properties") for one in mappings_in(table, "routes")}
    overridden = [route.get("addressPrefix") for route in own.values()]
    rows = [
        _route(
            {"addressPrefix": prefix, "nextHopType": hop},
            "Default",
            is_active=prefix not in overridden,
        )
        for prefix, hop in system
    ]
    rows += [{"name": name, **_route(route, "User", is_active=True)} for name, route in own.items()]
    return Reply(200, {"value": rows}, indented=True)


def nics_behind(emulator: Emulator, request: Request) -> Reply:
    """List the NICs in the backend pools of a load balancer."""
    balancer = existing(BALANCERS, emulator, request)
    ids = {
        user.rsplit("/", 2)[0]: None
        for pool in mappings_in(mapping_in(balancer, "properties"), "backendAddressPools")
        for user in emulator.network.users_of(
            f"{balancer['id']}/backendAddressPools/{pool['name']}"
        )
        if "/ipConfigurations/" in user
    }
    return Reply(200, {"value": [_shown(emulator, one) for one in ids]}, indented=True)


def _running_nic(emulator: Emulator, request: Request, what: str) -> Mapping[str, object]:
    nic = existing(NICS, emulator, request)
    user = attachments.user_of(emulator.world, str(nic["id"]))
    if user is None or user.life.phase in {Phase.STOPPED, Phase.DEALLOCATED}:
        text = f"The network interface {nic['id']} must be attached to a running virtual machine."
        raise ArmError(400, f"NicMustBeAttachedToRunningVmToGetEffective{what}", text)
    return nic


def _subnet(emulator: Emulator, nic: Mapping[str, object]) -> Mapping[str, object]:
    subnet_id = subnet_of(nic, next(iter(configurations_of(nic).values()), {})).lower()
    network = mapping_in(_shown(emulator, subnet_id.rpartition("/subnets/")[0]), "properties")
    return next(
        (one for one in mappings_in(network, "subnets") if str(one["id"]).lower() == subnet_id), {}
    )


def _referenced(
    emulator: Emulator, holder: Mapping[str, object], name: str
) -> Mapping[str, object]:
    return _shown(emulator, str(mapping_in(mapping_in(holder, "properties"), name).get("id")))


def _shown(emulator: Emulator, resource_id: str) -> Mapping[str, object]:
    document = emulator.network.get(resource_id)
    return {} if document is None else view(emulator, document)


def _rule(collection: str, rule: Mapping[str, object]) -> dict[str, object]:
    properties = mapping_in(rule, "properties")
    protocol = properties.get("protocol")
    row = {
        "name": f"{collection}/{rule['name']}",
        "protocol": "All" if protocol == "*" else protocol,
    }
    for side in ("source", "destination"):
        for name, plural, every in (
            (f"{side}PortRange", "s", "0-65535"),
            (f"{side}AddressPrefix", "es", "0.0.0.0/0"),
        ):
            value = every if properties.get(name) == "*" else properties.get(name)
            if str(value).isdigit():
                value = f"{value}-{value}"
            row |= (
                {name: value, name + plural: [value]}
                if value
                else {name + plural: properties.get(name + plural, [])}
            )
    return row | {name: properties.get(name) for name in ("access", "priority", "direction")}


def _route(route: Mapping[str, object], source: str, *, is_active: bool) -> dict[str, object]:
    hop = route.get("nextHopIpAddress")
    return {
        "disableBgpRoutePropagation": False,
        "source": source,
        "state": "Active" if is_active else "Invalid",
        "addressPrefix": [route.get("addressPrefix")],
        "nextHopIpAddress": [hop] if hop else [],
        "nextHopType": route.get("nextHopType"),
    }


_IN_GROUP = "/subscriptions/{subscription}/resourceGroups/{group}/providers"

ROUTES = (
    Route(
        "POST", f"{_IN_GROUP}/{NICS.type}/{{name}}/effectiveNetworkSecurityGroups", security_groups
    ),
    Route("POST", f"{_IN_GROUP}/{NICS.type}/{{name}}/effectiveRouteTable", routes),
    Route("GET", f"{_IN_GROUP}/{BALANCERS.type}/{{name}}/networkInterfaces", nics_behind),
)
