"""Azure regions: their zones and the maximum number of fault domains of a regional scale set.

Zones: the public list of locations with ``availabilityZoneMappings`` (2025). Fault domains: Microsoft's table
"number of fault domains per region" for managed disks, last published in 2019. Regions that are newer than the
table have 2, which every region accepts. The Resource SKUs entry ``availabilitySets/Aligned`` of a subscription
overrides this table.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache


def _names(text: str) -> frozenset[str]:
    return frozenset(text.split())


_THREE_FAULT_DOMAINS = _names(
    """
    centralus eastasia eastus eastus2 northcentralus northeurope southcentralus westeurope westus
    """
)

_ZONED = _names(
    """
    australiaeast austriaeast belgiumcentral brazilsouth canadacentral centralindia centralus
    chilecentral denmarkeast eastasia eastus eastus2 francecentral germanywestcentral
    indonesiacentral israelcentral italynorth japaneast japanwest koreacentral malaysiawest
    mexicocentral newzealandnorth northeurope norwayeast polandcentral qatarcentral
    southafricanorth southcentralus southeastasia spaincentral swedencentral switzerlandnorth
    uaenorth uksouth westeurope westus2 westus3
    """
)

_REGIONAL = _names(
    """
    australiacentral australiacentral2 australiasoutheast brazilsoutheast canadaeast francesouth
    germanynorth jioindiacentral jioindiawest koreasouth northcentralus norwaywest
    southafricawest southindia swedensouth switzerlandwest uaecentral ukwest westcentralus
    westindia westus
    """
)


@dataclass(frozen=True, slots=True)
class Region:
    """An Azure region. ``zones`` is empty if it has none.

    ``max_fault_domains`` is the maximum ``platformFaultDomainCount`` of a scale set without zones.
    """

    location: str
    zones: tuple[str, ...]
    max_fault_domains: int


@lru_cache(maxsize=256)
def region(location: str) -> Region | None:
    """Find a region by name (``westeurope``) or display name (``West Europe``); None if it is unknown."""
    name = "".join(location.split()).casefold()
    if name not in _ZONED | _REGIONAL:
        return None
    zones = ("1", "2", "3") if name in _ZONED else ()
    return Region(name, zones, 3 if name in _THREE_FAULT_DOMAINS else 2)


def known_locations() -> tuple[str, ...]:
    """Names of all known regions, sorted."""
    return tuple(sorted(_ZONED | _REGIONAL))
