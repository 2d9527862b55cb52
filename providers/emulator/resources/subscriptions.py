"""Tenants, subscriptions, locations with their zones, and resource providers."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers import regions
from providers.emulator.http.errors import ArmError
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route, segments
from providers.emulator.http.stored_locations import display_name
from providers.emulator.http.versions import COMPUTE_VERSIONS
from providers.emulator.resources.empty_lists import TYPES

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_SPELLED = {
    "microsoft.compute": "Microsoft.Compute",
    "microsoft.network": "Microsoft.Network",
    "microsoft.resources": "Microsoft.Resources",
    "microsoft.authorization": "Microsoft.Authorization",
    "microsoft.managedidentity": "Microsoft.ManagedIdentity",
    "microsoft.storage": "Microsoft.Storage",
}
# Versions that clients use for other services: networks, groups, locks.
_OTHER_VERSIONS = (
    "2026-03-01",
    "2025-05-01",
    "2024-03-01",
    "2022-09-01",
    "2020-06-01",
    "2015-06-15",
)


def tenants(emulator: Emulator, _request: Request) -> Reply:
    """List the only tenant."""
    tenant = emulator.settings.tenant
    tenant_document = {
        "id": f"/tenants/{tenant}",
        "tenantId": tenant,
        "countryCode": "NL",
        "displayName": "Evenkeel",
        "domains": ["evenkeel.onmicrosoft.com"],
        "tenantCategory": "Home",
        "defaultDomain": "evenkeel.onmicrosoft.com",
        "tenantType": "AAD",
    }
    return Reply(200, {"value": [tenant_document]})


def subscriptions(emulator: Emulator, _request: Request) -> Reply:
    """List the only subscription."""
    subscription = _subscription(emulator, emulator.settings.subscription)
    return Reply(200, {"value": [subscription], "count": {"type": "Total", "value": 1}})


def subscription(emulator: Emulator, request: Request) -> Reply:
    """Show a subscription."""
    return Reply(200, _subscription(emulator, request.params["subscription"]))


def locations(_emulator: Emulator, request: Request) -> Reply:
    """List the locations, with the physical zone of each logical one."""
    subscription = request.params["subscription"]
    known_regions = (regions.region(name) for name in regions.known_locations())
    return Reply(
        200,
        {
            "value": [
                _location(subscription, region) for region in known_regions if region is not None
            ]
        },
    )


def providers(emulator: Emulator, request: Request) -> Reply:
    """List the resource providers."""
    subscription = request.params["subscription"]
    return Reply(
        200, {"value": [_provider(emulator, subscription, name) for name in _known(emulator)]}
    )


def provider(emulator: Emulator, request: Request) -> Reply:
    """Show or register a resource provider. All are registered already."""
    wanted = request.params["namespace"]
    name = next((known for known in _known(emulator) if known.lower() == wanted.lower()), None)
    if name is None:
        text = f"The resource namespace '{wanted}' is invalid. The emulator has only: {', '.join(_known(emulator))}."
        raise ArmError(404, "InvalidResourceNamespace", text, gateway=True)
    return Reply(200, _provider(emulator, request.params["subscription"], name))


def _subscription(emulator: Emulator, subscription: str) -> dict[str, object]:
    return {
        "id": f"/subscriptions/{subscription}",
        "authorizationSource": "RoleBased",
        "managedByTenants": [],
        "subscriptionId": subscription,
        "tenantId": emulator.settings.tenant,
        "displayName": "Evenkeel emulator",
        "state": "Enabled",
        "subscriptionPolicies": {
            "locationPlacementId": "Public_2014-09-01",
            "quotaId": "PayAsYouGo_2014-09-01",
            "spendingLimit": "Off",
        },
    }


def _location(subscription: str, region: regions.Region) -> dict[str, object]:
    name = region.location
    location: dict[str, object] = {
        "id": f"/subscriptions/{subscription}/locations/{name}",
        "name": name,
        "type": "Region",
        "displayName": display_name(name),
        "regionalDisplayName": display_name(name),
        "metadata": {"regionType": "Physical", "regionCategory": "Recommended"},
    }
    if region.zones:
        # The physical zone of a logical one differs between subscriptions. Here it is the next number.
        physical = (*region.zones[1:], region.zones[0])
        location["availabilityZoneMappings"] = [
            {"logicalZone": logical, "physicalZone": f"{name}-az{other}"}
            for logical, other in zip(region.zones, physical, strict=True)
        ]
    return location


def _known(emulator: Emulator) -> list[str]:
    parts = (part for route in emulator.router.routes for part in segments(route.pattern))
    served = {part.lower(): part for part in (*TYPES, *parts) if part.startswith("Microsoft.")}
    return sorted((served | _SPELLED).values())


def _provider(emulator: Emulator, subscription: str, namespace: str) -> dict[str, object]:
    is_compute = namespace == "Microsoft.Compute"
    locations = [display_name(name) for name in regions.known_locations()]
    versions = list(COMPUTE_VERSIONS if is_compute else _OTHER_VERSIONS)
    return {
        "id": f"/subscriptions/{subscription}/providers/{namespace}",
        "namespace": namespace,
        "resourceTypes": [
            {
                "resourceType": kind,
                "locations": locations,
                "apiVersions": versions,
                "defaultApiVersion": versions[0],
                "capabilities": "SupportsTags, SupportsLocation",
            }
            for kind in _kinds(emulator, namespace)
        ],
        "registrationState": "Registered",
        "registrationPolicy": "RegistrationRequired",
    }


def _kinds(emulator: Emulator, namespace: str) -> list[str]:
    found = set(TYPES.get(namespace, "").split())
    for route in emulator.router.routes:
        parts = segments(route.pattern)
        if namespace in parts:
            rest = parts[parts.index(namespace) + 1 :]
            kind = "/".join(part for part in rest[::2] if not part.startswith("{"))
            found.add(kind)
    return sorted(kind for kind in found if kind)


_OWN = "/subscriptions/{subscription}"

ROUTES = (
    Route("GET", "/tenants", tenants),
    Route("GET", "/subscriptions", subscriptions),
    Route("GET", _OWN, subscription),
    Route("GET", f"{_OWN}/locations", locations),
    Route("GET", f"{_OWN}/providers", providers),
    Route("GET", f"{_OWN}/providers/{{namespace}}", provider),
    Route("POST", f"{_OWN}/providers/{{namespace}}/register", provider),
)
