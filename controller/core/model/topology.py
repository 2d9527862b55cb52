"""The zones or fault domains over which a fleet is spread, and the domain of each VM."""

from __future__ import annotations

import hashlib
from collections import Counter
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.unavailable_offerings import place_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.core.model.observed import Member
    from controller.spec.values import Fleet
    from providers.base import Catalog

ZONE, FAULT_DOMAIN, REGION = "zone", "faultDomain", "region"
EVERYWHERE = "region"
"""The only domain of a regional scale set with max spreading: Azure spreads its VMs and does not show how."""


@dataclass(frozen=True, slots=True)
class Topology:
    """The domains of a fleet.

    Attributes:
        kind: ``zone``, ``faultDomain`` or ``region``.
        eligible: The domains over which VMs are spread, in ascending order.
        inner: The fault domains inside each zone; (``""``,) if VMs are spread over one level only.
        order: A rank of the domains that differs between fleets, so that not all of them prefer zone 1.
    """

    kind: str
    eligible: tuple[str, ...]
    inner: tuple[str, ...]
    order: dict[str, int]

    def domain_of(self, member: Member) -> str:
        """Return the domain of a VM, or ``?`` if it is unknown."""
        if self.kind == REGION:
            return EVERYWHERE
        found = member.instance.zone if self.kind == ZONE else _fault_domain(member)
        return "?" if found is None else found

    def count(self, members: Iterable[Member]) -> Counter[str]:
        """Count VMs by domain."""
        if self.kind == ZONE:
            # As ``domain_of``, without a call for each VM.
            return Counter(
                ["?" if (zone := one.instance.zone) is None else zone for one in members]
            )
        return Counter(map(self.domain_of, members))

    def inner_of(self, member: Member) -> str:
        """Return the fault domain of a VM inside its zone. Empty if VMs are spread over one level only."""
        if self.inner == ("",):
            return ""
        return _fault_domain(member) or self.inner[0]

    def place_of(self, domain: str) -> str | None:
        """Return the place that is requested for a VM in a domain, as refusals name it."""
        zone = domain if self.kind == ZONE else None
        return place_of(zone, domain if self.kind == FAULT_DOMAIN else None)

    def name(self, domain: str) -> str:
        """Return a domain for use in sentences: ``zone 2``, ``fault domain 0`` or ``the region``."""
        if self.kind == REGION:
            return "the region"
        return f"{self.noun} {domain}"

    @property
    def noun(self) -> str:
        """What a domain is called in sentences."""
        return "zone" if self.kind == ZONE else "fault domain"


def read_topology(fleet: Fleet, catalog: Catalog | None) -> Topology:
    """Determine the domains of a fleet.

    Domains that the spec excludes are not eligible, nor are zones that offer none of the fleet's VM sizes. A zone
    that has no capacity at the moment stays eligible.
    """
    placement = fleet.placement
    if placement.zones:
        kind, domains = ZONE, placement.zones
    elif placement.fault_domains > 1:
        kind, domains = FAULT_DOMAIN, tuple(str(n) for n in range(placement.fault_domains))
    else:
        kind, domains = REGION, (EVERYWHERE,)
    eligible = tuple(
        name
        for name in domains
        if name not in placement.excluded and (kind != ZONE or _offered(fleet, name, catalog))
    )
    two_levels = kind == ZONE and placement.fault_domains > 1
    inner = tuple(str(n) for n in range(placement.fault_domains)) if two_levels else ("",)
    return Topology(kind, eligible, inner, _order(fleet.ref.id, domains))


def for_scale_in(fleet: Fleet, topology: Topology, members: Iterable[Member]) -> Topology:
    """Return the domains over which existing VMs stay spread. These include zones that offer no new ones."""
    allowed = [zone for zone in fleet.placement.zones if zone not in fleet.placement.excluded]
    if len(allowed) <= len(topology.eligible):
        return topology
    used = {*topology.eligible, *(topology.domain_of(one) for one in members)}
    return replace(topology, eligible=tuple(zone for zone in allowed if zone in used))


def _offered(fleet: Fleet, zone: str, catalog: Catalog | None) -> bool:
    if catalog is None:
        return True
    for pool in fleet.pools:
        for choice in pool.sizes:
            facts = catalog.sizes.get(choice.name)
            if facts is None and pool.has_selected_sizes and catalog.sizes:
                continue  # Unlike a size that the spec names, it is not tried.
            if facts is None or (zone in facts.zones and zone not in facts.restricted_zones):
                return True
    return False


def _fault_domain(member: Member) -> str | None:
    shown = member.instance.fault_domain
    return str(shown) if shown is not None else member.instance.tags.get(tags.PLACE)


def _order(fleet_id: str, domains: Sequence[str]) -> dict[str, int]:
    """Rank domains by a rendezvous hash: a new domain does not change the order of the others."""
    ordered = sorted(domains, key=lambda domain: _weight(fleet_id, domain))
    return {name: rank for rank, name in enumerate(ordered)}


@lru_cache(maxsize=4096)
def _weight(fleet_id: str, domain: str) -> str:
    return hashlib.sha256(f"{fleet_id.lower()}|{domain}".encode()).hexdigest()
