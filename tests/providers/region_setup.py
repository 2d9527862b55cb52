"""Regions, scale sets and requests for provider tests: complete and valid, with keyword overrides."""

from __future__ import annotations

import asyncio
from copy import deepcopy
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from providers.base import Instance, InstanceRequest, Priority, ScaleSetRef, ScaleSetRequest
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.scenario import Scenario

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from providers.base import Document


START = datetime(2026, 11, 21, 12, 0, tzinfo=UTC)
SUBSCRIPTION = "00000000-0000-0000-0000-000000000000"
REF = ScaleSetRef(SUBSCRIPTION, "web-rg", "web", "westeurope")
ZONAL = ScaleSetRequest(("1", "2", "3"), 1, {})
FIXED_SPREAD = ScaleSetRequest((), 3, {})
MAX_SPREAD = ScaleSetRequest((), 1, {})
D2S = "Standard_D2s_v5"

# Longer than any successful creation or deletion takes, and shorter than one that times out.
SETTLE_SECONDS = 70.0

ADDRESS: Document = {
    "name": "ip",
    "properties": {
        "subnet": {
            "id": f"{REF.resource_group_id}/providers/Microsoft.Network/virtualNetworks/net/subnets/web"
        }
    },
}

VM_DOCUMENT: Document = {
    "storageProfile": {"osDisk": {"createOption": "FromImage", "deleteOption": "Delete"}},
    "networkProfile": {
        "networkInterfaceConfigurations": [
            {
                "name": "nic",
                "properties": {
                    "primary": True,
                    "deleteOption": "Delete",
                    "ipConfigurations": [ADDRESS],
                },
            }
        ]
    },
}

VM_WITH_PUBLIC_IP: Document = {
    **VM_DOCUMENT,
    "networkProfile": {
        "networkInterfaceConfigurations": [
            {
                "name": "nic",
                "properties": {
                    "primary": True,
                    "deleteOption": "Delete",
                    "ipConfigurations": [
                        {
                            "name": "ipv4",
                            "properties": {"publicIPAddressConfiguration": {"name": "ip"}},
                        }
                    ],
                },
            }
        ]
    },
}
"""A VM document like ``VM_DOCUMENT``, with a public IP address."""

GALLERY_IMAGE = f"{REF.resource_group_id}/providers/Microsoft.Compute/galleries/shop/images/web"
BALANCER = f"{REF.resource_group_id}/providers/Microsoft.Network/loadBalancers/front"
POOL = f"{BALANCER}/backendAddressPools/web"
IMAGES: dict[str, Document] = {
    "marketplace": {
        "publisher": "Canonical",
        "offer": "ubuntu-24_04-lts",
        "sku": "server",
        "version": "latest",
    },
    "gallery": {"id": GALLERY_IMAGE},
    "shared": {"sharedGalleryImageId": "/SharedGalleries/shop-1/Images/web/Versions/latest"},
    "community": {"communityGalleryImageId": "/CommunityGalleries/shop-2/Images/web"},
    "managed": {"id": f"{REF.resource_group_id}/providers/Microsoft.Compute/images/web"},
}
"""An image of each kind, without an exact version."""


def a_vm_document(image: Document | None = None, pool: str = POOL) -> Document:
    """A VM document like ``VM_DOCUMENT`` with an image, by default of a gallery, and a NIC in a backend pool."""
    document: Any = deepcopy(VM_DOCUMENT)
    document["storageProfile"]["imageReference"] = image or {"id": GALLERY_IMAGE}
    document["osProfile"] = {"adminUsername": "ops", "adminPassword": "Not-a-real-0ne!"}
    (nic,) = document["networkProfile"]["networkInterfaceConfigurations"]
    (address,) = nic["properties"]["ipConfigurations"]
    address["properties"]["loadBalancerBackendAddressPools"] = [{"id": pool}]
    return dict(document)


def run[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine in a synchronous test."""
    return asyncio.run(coroutine)


def a_request(
    name: str = "web-000001", zone: str | None = "1", **overrides: Any
) -> InstanceRequest:
    """A request for a Regular D2s v5 whose NIC and disk are deleted with the VM."""
    request = InstanceRequest(
        name=name,
        zone=zone,
        fault_domain=None,
        size=D2S,
        priority=Priority.REGULAR,
        tags={},
        document=VM_DOCUMENT,
    )
    return replace(request, **overrides)


def a_spot_request(
    name: str = "web-000001", zone: str | None = "1", **overrides: Any
) -> InstanceRequest:
    """A request for a Spot D2s v5."""
    return a_request(name, zone, priority=Priority.SPOT, **overrides)


def an_empty_region(seed: int = 1, **scenario: Any) -> SimulatedRegion:
    """A region without resources."""
    return SimulatedRegion.fresh(START, seed=seed, scenario=Scenario(**scenario))


def a_region(
    request: ScaleSetRequest = ZONAL, *, instances: int = 0, seed: int = 1, **scenario: Any
) -> SimulatedRegion:
    """A region with the scale set ``web`` and running instances, spread over its zones."""
    region = an_empty_region(seed, **scenario)
    region.put_set(REF, request, etag=None)
    for number in range(1, instances + 1):
        zone = request.zones[(number - 1) % len(request.zones)] if request.zones else None
        region.create(REF, a_request(f"web-{number:06d}", zone))
    region.clock.advance(SETTLE_SECONDS)
    return region


def read_instance(region: SimulatedRegion, name: str = "web-000001") -> Instance:
    """Return the instance with this name, read by name; fail if it does not exist."""
    (instance,) = region.observe(REF, [name]).instances
    return instance


def instance_names(region: SimulatedRegion) -> list[str]:
    """Return the names in the instance list, sorted."""
    return sorted(instance.name for instance in region.observe(REF).instances)


def states_of(region: SimulatedRegion, name: str = "web-000001") -> tuple[str, str]:
    """Return provisioning state and power state of an instance."""
    instance = read_instance(region, name)
    return instance.provisioning_state.value, instance.power_state.value
