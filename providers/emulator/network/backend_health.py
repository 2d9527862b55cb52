"""The health of load-balancing rules and application gateways (Network REST API 2024-03-01).

As in Azure, the answer to the POST names a URL that has the result. Gateways cannot be edited: one has the pools that VMs name.
"""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import urlencode

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import resource_missing
from providers.emulator.http.ids import ref_in
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.simulated import companion_faults
from providers.simulated.world import balancers
from providers.simulated.world.documents import references

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_NETWORK = "/subscriptions/{subscription}/resourceGroups/{group}/providers/Microsoft.Network"
_RESULTS = "/subscriptions/{subscription}/providers/Microsoft.Network/locations/{location}/operationResults"
_GATEWAYS = "/applicationgateways/"


def ask_rule(emulator: Emulator, request: Request) -> Reply:
    """Accept the request for the health of a rule."""
    params = request.params
    balancer = emulator.network.get(_resource(request, "loadBalancers")) or {}
    for rule in mappings_in(mapping_in(balancer, "properties"), "loadBalancingRules"):
        if str(rule.get("name")).lower() == params["rule"].lower():
            pool = str(mapping_in(mapping_in(rule, "properties"), "backendAddressPool").get("id"))
            companion_faults.check_read(emulator.world, pool)
            return _accepted(emulator, request, pool)
    raise resource_missing(
        "Microsoft.Network/loadBalancers/loadBalancingRules", params["rule"], params["group"]
    )


def ask_gateway(emulator: Emulator, request: Request) -> Reply:
    """Accept the request for the health of a gateway."""
    gateway = _resource(request, "applicationGateways")
    for pool in _pools(emulator, gateway):
        companion_faults.check_read(emulator.world, pool)
    return _accepted(emulator, request, gateway)


def get_result(emulator: Emulator, request: Request) -> Reply:
    """Show the present health of the pool or gateway that the query names."""
    subject = request.query.get("of", "")
    if _GATEWAYS in subject.lower():
        pools = [_gateway_pool(emulator, pool) for pool in _pools(emulator, subject)]
        return Reply(200, {"backendAddressPools": pools})
    found = _states(emulator, subject)
    addresses = [
        {"networkInterfaceIPConfigurationId": one, "state": "Up" if is_up else "Down"}
        for one, is_up in found.items()
    ]
    up = sum(found.values())
    return Reply(
        200, {"up": up, "down": len(found) - up, "loadBalancerBackendAddresses": addresses}
    )


def _resource(request: Request, kind: str) -> str:
    return f"{ref_in(request).resource_group_id}/providers/Microsoft.Network/{kind}/{request.params['parent']}"


def _accepted(emulator: Emulator, request: Request, subject: str) -> Reply:
    results = _RESULTS.format(
        subscription=request.params["subscription"], location=emulator.settings.location
    )
    query = urlencode({"api-version": request.api_version, "of": subject})
    return Reply(202, headers={"Location": f"{request.origin}{results}/backendHealth?{query}"})


def _pools(emulator: Emulator, gateway: str) -> list[str]:
    named = (one.lower() for vm in emulator.world.vms for one in references(vm.document))
    return sorted(
        {one for one in named if one.startswith(f"{gateway.lower()}/backendaddresspools/")}
    )


def _gateway_pool(emulator: Emulator, pool: str) -> dict[str, object]:
    servers = [
        {"ipConfiguration": {"id": one}, "health": "Healthy" if is_up else "Unhealthy"}
        for one, is_up in _states(emulator, pool).items()
    ]
    return {
        "backendAddressPool": {"id": pool},
        "backendHttpSettingsCollection": [{"servers": servers}],
    }


def _states(emulator: Emulator, pool: str) -> dict[str, bool]:
    """Return whether each IP configuration in a pool is up."""
    found = {}
    for user in emulator.network.users_of(pool):
        owner = emulator.network.owner_of(user.lower().partition("/ipconfigurations/")[0])
        if owner and (record := emulator.world.vms.get(owner.lower())):
            found[user] = balancers.is_up(emulator.world, record, pool)
    return found


ROUTES = (
    Route(
        "POST", f"{_NETWORK}/loadBalancers/{{parent}}/loadBalancingRules/{{rule}}/health", ask_rule
    ),
    Route("POST", f"{_NETWORK}/applicationGateways/{{parent}}/backendhealth", ask_gateway),
    Route("GET", f"{_RESULTS}/backendHealth", get_result),
)
