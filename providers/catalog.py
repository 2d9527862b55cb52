"""What a cloud offers in a location: VM sizes, quotas and the network. Part of the interface in ``providers.base``."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import date


@dataclass(frozen=True, slots=True)
class SizeFacts:
    """What Azure's Resource SKUs API reports about a VM size in one location.

    Attributes:
        family: Name of the quota that its vCPUs count against.
        zones: Zones that have the size, including ``restricted_zones``.
        memory_preserving: Whether maintenance preserves memory, which Flexible scale sets require.
        restricted_zones: Zones in which the subscription cannot use it.
        unavailable: Azure's reason why the subscription cannot use it anywhere in the location; None if it can.
        retires_on: When Azure retires it; None if that is not announced.
    """

    name: str
    family: str
    vcpus: int
    memory_gib: float
    zones: frozenset[str]
    architecture: str = "x64"
    spot: bool = True
    premium_storage: bool = True
    accelerated_networking: bool = True
    memory_preserving: bool = True
    restricted_zones: frozenset[str] = frozenset()
    unavailable: str | None = None
    retires_on: date | None = None


@dataclass(frozen=True, slots=True)
class Quota:
    """One quota, in vCPUs. ``cores`` is the total of the region, ``lowPriorityCores`` that of Spot VMs."""

    name: str
    limit: int
    used: int


@dataclass(frozen=True, slots=True)
class NetworkQuestion:
    """Which parts of the network to read: ARM ids of subnets and of backend pools of load balancers."""

    subnets: tuple[str, ...]
    pools: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class SubnetFacts:
    """A subnet: whether it has a NAT gateway or route table, and its free IP addresses (None: unknown)."""

    nat_gateway: bool
    route_table: bool = False
    free_addresses: int | None = None


@dataclass(frozen=True, slots=True)
class NatRule:
    """An inbound NAT rule that has ``ports`` for the VMs in a backend pool, of which ``used`` are taken.

    ``pool`` is an id in lower case. It is empty for a rule of version 1, which targets a single VM.
    """

    name: str
    pool: str = ""
    ports: int = 0
    used: int = 0


@dataclass(frozen=True, slots=True)
class BalancerFacts:
    """A load balancer. ``outbound``: its pools reach the internet through it. ``pools``: ids in lower case.

    ``shows_all_rules``: a rule that is not in ``nat_rules`` does not exist. A simulated region may imply it.
    """

    standard: bool
    outbound: bool
    pools: frozenset[str]
    nat_rules: tuple[NatRule, ...] = ()
    shows_all_rules: bool = False


@dataclass(frozen=True, slots=True)
class NetworkFacts:
    """Subnets and load balancers, by ARM id in lower case.

    ``missing`` are those that do not exist, and their resource groups if these do not exist either. A requested resource that is in none of the three could not be read.
    """

    subnets: Mapping[str, SubnetFacts] = field(default_factory=dict)
    balancers: Mapping[str, BalancerFacts] = field(default_factory=dict)
    missing: frozenset[str] = frozenset()


def group_of(resource: str) -> str:
    """Return the ARM id of the resource group of a resource."""
    return "/".join(resource.split("/")[:5])


@dataclass(frozen=True, slots=True)
class Catalog:
    """VM sizes and quotas of a subscription in one location.

    Attributes:
        network: None if it was not requested.
        unread: What could not be read, in sentences for users. Unknown sizes and quotas prevent nothing.
    """

    location: str
    max_fault_domains: int
    sizes: Mapping[str, SizeFacts]
    quotas: Mapping[str, Quota]
    network: NetworkFacts | None = None
    unread: tuple[str, ...] = ()


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
