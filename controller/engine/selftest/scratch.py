"""What one run creates in the scratch resource group: its names, its network, its specs, and the size of its VMs."""

from __future__ import annotations

import base64
import hashlib
import json
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.placement.offerings import REGIONAL_QUOTA
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.base import ScaleSetRef
from providers.sizes import parse_size

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.values import Fleet
    from providers.base import Catalog, Document, Json, SizeFacts

RUN_TAG = "evenkeel-selftest"
"""Has the id of the run, with which the names of all its resources begin."""

WEB, SLOT, NEAR, RESERVED = FLEETS = ("web", "slot", "near", "reserved")
WEB_VMS = 3
MAX_VMS = WEB_VMS + 1
"""The other fleets have one VM, one after the other."""

ADDRESS = "Microsoft.Network/publicIPAddresses"
NAT_GATEWAY = "Microsoft.Network/natGateways"
NETWORK = "Microsoft.Network/virtualNetworks"
BALANCER = "Microsoft.Network/loadBalancers"
PROXIMITY_GROUP = "Microsoft.Compute/proximityPlacementGroups"
RESERVATION_GROUP = "Microsoft.Compute/capacityReservationGroups"
_NAMES = {
    ADDRESS: "ip",
    NAT_GATEWAY: "nat",
    NETWORK: "net",
    BALANCER: "lb",
    PROXIMITY_GROUP: "ppg",
    RESERVATION_GROUP: "crg",
}

SSH_PORT = 22
"""Every image answers here, so probes need no application."""
_IMAGE = {"publisher": "Canonical", "offer": "ubuntu-24_04-lts", "sku": "server"}
_LAST_SCSI_VERSION = 5
_USD_PER_VCPU_HOUR, _USD_PER_HOUR_OF_THE_REST = 0.05, 0.10
"""Pay-as-you-go prices of small Linux VMs; of the NAT gateway, load balancer, address and disks. Rounded up."""


class SelftestError(Exception):
    """A part of the self-test cannot be done. The text says why."""


@dataclass(frozen=True, slots=True)
class Scratch:
    """One run in a resource group. ``size`` and ``zones`` are not needed to clean up."""

    subscription: str
    group: str
    location: str
    run: str
    size: str = ""
    zones: tuple[str, ...] = ()

    @property
    def prefix(self) -> str:
        """The start of the name of every resource of this run."""
        return f"selftest-{self.run}-"

    @property
    def group_id(self) -> str:
        """ARM id of the resource group."""
        return self.ref(WEB).resource_group_id

    @property
    def pool(self) -> str:
        """ARM id of the backend pool."""
        return f"{self.id(BALANCER)}/backendAddressPools/web"

    @property
    def reservation(self) -> str:
        """ARM id of the capacity reservation."""
        return f"{self.id(RESERVATION_GROUP)}/capacityReservations/{self.prefix}zero"

    @property
    def fixed_ids(self) -> list[str]:
        """ARM ids of all resources whose names are known beforehand."""
        sets = (self.ref(fleet).id for fleet in FLEETS)
        return [*map(self.id, _NAMES), self.reservation, *sets]

    def ref(self, fleet: str) -> ScaleSetRef:
        """Return the scale set of a fleet."""
        return ScaleSetRef(self.subscription, self.group, self.prefix + fleet, self.location)

    def id(self, kind: str) -> str:
        """Return the ARM id of the run's resource of a type."""
        return f"{self.group_id}/providers/{kind}/{self.prefix}{_NAMES[kind]}"

    def body(self, properties: Document, **more: Json) -> Document:
        """Return the body of a resource with the tag of the run."""
        tags = {RUN_TAG: self.run}
        return {"location": self.location, "tags": tags, "properties": properties, **more}

    def network(self) -> Iterator[tuple[str, Document]]:
        """Yield ids and bodies in the order of their creation. VMs reach the internet, and nothing reaches them."""
        standard = {"name": "Standard"}
        yield self.id(ADDRESS), self.body({"publicIPAllocationMethod": "Static"}, sku=standard)
        addresses = [{"id": self.id(ADDRESS)}]
        yield self.id(NAT_GATEWAY), self.body({"publicIpAddresses": addresses}, sku=standard)
        subnet: Document = {
            "addressPrefix": "10.0.0.0/24",
            "natGateway": {"id": self.id(NAT_GATEWAY)},
        }
        network: Document = {
            "addressSpace": {"addressPrefixes": ["10.0.0.0/24"]},
            "subnets": [{"name": "vms", "properties": subnet}],
        }
        yield self.id(NETWORK), self.body(network)
        yield self.id(BALANCER), self.body(self._balancer(), sku=standard)

    def reservations(self) -> Iterator[tuple[str, Document]]:
        """Yield the same for a capacity reservation. One of no capacity is free, and VMs can still name it."""
        zones = self.zones[:1]
        yield self.id(RESERVATION_GROUP), self.body({}, zones=zones)
        yield self.reservation, self.body({}, zones=zones, sku={"name": self.size, "capacity": 0})

    def template(self, *, is_balanced: bool = False, **more: Json) -> Document:
        """Return a template with these further fields."""
        pools = [self.pool] if is_balanced else []
        return {
            "image": _IMAGE,
            "sshPublicKeys": [_key_of_nobody(self.run)],
            "osDisk": {"storageAccountType": "StandardSSD_LRS"},
            "network": {
                "subnet": self._subnet,
                "outbound": "natGateway",
                "loadBalancerBackendPools": pools,
            },
            **more,
        }

    def fleet(self, name: str, fields: Document) -> Fleet:
        """Compile a spec with these fields. Only the fleet ``WEB`` has several zones. Raises ``SelftestError``."""
        zones = self.zones if name == WEB else self.zones[:1]
        place = {
            "subscription": self.subscription,
            "resourceGroup": self.group,
            "location": self.location,
        }
        spec = {
            "azure": place,
            "placement": {"zones": zones} if zones else {},
            "sizes": [self.size],
        }
        document = {
            "apiVersion": "evenkeel/v1alpha1",
            "kind": "Fleet",
            "metadata": {"name": self.prefix + name},
            "spec": {**spec, **fields},
        }
        compiled = compile_specs([SourceFile(f"{name}.yaml", json.dumps(document).encode())])
        if compiled.errors:
            raise SelftestError(compiled.errors[0].message)
        return next(iter(compiled.fleets))

    @property
    def _subnet(self) -> str:
        return f"{self.id(NETWORK)}/subnets/vms"

    def _balancer(self) -> Document:
        balancer = self.id(BALANCER)
        to_pool: Document = {
            "frontendIPConfiguration": {"id": f"{balancer}/frontendIPConfigurations/front"},
            "backendAddressPool": {"id": self.pool},
            "protocol": "Tcp",
        }
        probe = {"id": f"{balancer}/probes/ssh"}
        rule: Document = {**to_pool, "frontendPort": 80, "backendPort": 80, "probe": probe}
        ports = {"frontendPortRangeStart": 50000, "frontendPortRangeEnd": 50009}
        nat_rule: Document = {**to_pool, **ports, "backendPort": SSH_PORT}
        return {
            "frontendIPConfigurations": [
                {"name": "front", "properties": {"subnet": {"id": self._subnet}}}
            ],
            "backendAddressPools": [{"name": "web"}],
            "probes": [{"name": "ssh", "properties": {"protocol": "Tcp", "port": SSH_PORT}}],
            "loadBalancingRules": [{"name": "web", "properties": rule}],
            "inboundNatRules": [{"name": "ssh", "properties": nat_rule}],
        }


def choose_size(catalog: Catalog, wanted: str | None) -> SizeFacts:
    """Return the wanted size, or the smallest in the most zones that has quota. Raises ``SelftestError``."""
    usable = [
        size
        for size in catalog.sizes.values()
        if (size.name.lower() == wanted.lower() if wanted else _runs_the_image(size))
        and size.unavailable is None
        and (zones_of(size) or not size.zones)
        and _has_quota(catalog, size)
    ]
    if not usable:
        what = f"the size {wanted} is not" if wanted else "no small size is"
        why = "".join(f"; {words}" for words in catalog.unread)
        raise SelftestError(
            f"{what} offered in {catalog.location} with quota for {MAX_VMS} VMs{why}"
        )
    return min(
        usable, key=lambda size: (size.vcpus, -len(zones_of(size)), size.memory_gib, size.name)
    )


def zones_of(size: SizeFacts) -> tuple[str, ...]:
    """Return the zones in which the subscription can use a size."""
    return tuple(sorted(size.zones - size.restricted_zones))[:WEB_VMS]


def usd_per_hour(size: SizeFacts) -> float:
    """Estimate what a run costs while it has the most VMs."""
    return MAX_VMS * size.vcpus * _USD_PER_VCPU_HOUR + _USD_PER_HOUR_OF_THE_REST


def _runs_the_image(size: SizeFacts) -> bool:
    name = parse_size(size.name)
    is_ordinary = name is not None and name.family in {"B", "D"} and size.memory_preserving
    # Sizes with Premium storage run images of generation 2.
    boots = size.architecture == "x64" and size.premium_storage and size.memory_gib >= 1
    return name is not None and is_ordinary and boots and name.version <= _LAST_SCSI_VERSION


def _has_quota(catalog: Catalog, size: SizeFacts) -> bool:
    quotas = (catalog.quotas.get(name) for name in (size.family, REGIONAL_QUOTA))
    return all(quota.limit - quota.used >= MAX_VMS * size.vcpus for quota in quotas if quota)


def _key_of_nobody(run: str) -> str:
    """Azure wants a public key. This one is a hash, so nobody has its private key."""
    kind = b"ssh-ed25519"
    parts = (kind, hashlib.sha256(run.encode()).digest())
    blob = b"".join(len(part).to_bytes(4) + part for part in parts)
    return f"{kind.decode()} {base64.b64encode(blob).decode()}"
