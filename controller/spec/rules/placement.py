"""Rules for zones, fault domains and the limits per zone."""

from __future__ import annotations

import math
from difflib import get_close_matches
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.model.placement import MAX_SPREADING
from controller.spec.rules.view import PLACEMENT, Finding, duplicates, pools_of
from providers.regions import known_locations, region

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.placement import Placement
    from controller.spec.yaml.nodes import Path

_EXCLUSIVE = (
    "Azure's error: Specifying Availability Zones is not allowed when Virtual Machine Scale Set "
    "has platformFaultDomainCount higher than 1 with OrchestrationMode: 'Flexible'."
)
_LOCATION: Path = ("spec", "azure", "location")
_ZONES: Path = (*PLACEMENT, "zones")
_FAULT_DOMAINS: Path = (*PLACEMENT, "faultDomains")


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the placement."""
    placement = document.spec.placement
    if placement.zones and placement.fault_domains is not None:
        yield _zones_and_fault_domains()
        return
    yield from _region(placement, document.spec.azure.location)
    for index, zone in duplicates(placement.zones or ()):
        yield Finding(
            Code.DUPLICATE_ENTRY,
            (*_ZONES, index),
            f"zone `{zone}` is listed twice",
            "remove one of the entries",
        )
    yield from _domains(placement)
    yield from _zone_limits(placement, sum(pool.replicas for pool in pools_of(document)))


def _zones_and_fault_domains() -> Finding:
    return Finding(
        Code.ZONES_WITH_FAULT_DOMAINS,
        _FAULT_DOMAINS,
        "`zones` and `faultDomains` cannot be combined",
        "use `zones` for an SLA of 99.99 %, or `faultDomains` in a location without zones",
        (
            _EXCLUSIVE,
            "A zonal scale set has a fault domain count of 1; Azure spreads the VMs inside each zone.",
        ),
        also=(_ZONES,),
        at_key=True,
    )


def _region(placement: Placement, location: str) -> Iterator[Finding]:
    known = region(location)
    if known is None:
        similar = get_close_matches(location, known_locations(), n=1)
        yield Finding(
            Code.LOCATION_UNKNOWN,
            _LOCATION,
            f"the bundled catalog does not contain the location `{location}`",
            f"did you mean `{similar[0]}`?"
            if similar
            else "check the name; the provider will reject it if it does not exist",
            severity=Severity.WARNING,
        )
        return
    for index, zone in enumerate(placement.zones or ()):
        if zone not in known.zones:
            has = f"zones {', '.join(known.zones)}" if known.zones else "no availability zones"
            yield Finding(
                Code.ZONE_NOT_IN_REGION,
                (*_ZONES, index),
                f"{location} has {has}",
                "use `faultDomains`, or another location" if not known.zones else "",
                also=(_LOCATION,),
            )
            return
    count = placement.fault_domains
    if isinstance(count, int) and count > known.max_fault_domains:
        yield Finding(
            Code.FAULT_DOMAIN_COUNT,
            _FAULT_DOMAINS,
            f"{location} has at most {known.max_fault_domains} fault domains",
            f"write {known.max_fault_domains}, or `max` to let Azure spread the VMs",
            (fault_domain_range(count, known.max_fault_domains),),
            also=(_LOCATION,),
        )


def fault_domain_range(count: int, most: int) -> str:
    """Return Azure's error for a fault domain count that the region does not have."""
    return (
        f"Azure's error: InvalidParameter. The specified fault domain count {count} must fall in "
        f"the range 1 to {most}."
    )


def domains(placement: Placement) -> tuple[str, ...]:
    """Return the domains that can be distinguished: zones, fault domains from 0, or none with max spreading."""
    if placement.zones:
        return tuple(dict.fromkeys(placement.zones))
    count = placement.fault_domains
    return tuple(str(index) for index in range(count)) if isinstance(count, int) else ()


def _domains(placement: Placement) -> Iterator[Finding]:
    known = domains(placement)
    named: list[tuple[Path, str]] = [
        ((*PLACEMENT, "exclude", index), name) for index, name in enumerate(placement.exclude)
    ]
    named += [((*PLACEMENT, "weights", name), name) for name in placement.weights]
    for path, name in named:
        if name not in known:
            shown = ", ".join(known) or f"none with `faultDomains: {MAX_SPREADING}`"
            yield Finding(
                Code.UNKNOWN_DOMAIN,
                path,
                f"the placement has no zone or fault domain `{name}`",
                f"valid values: {shown}",
                also=(_ZONES, _FAULT_DOMAINS),
                at_key=path[-2] == "weights",
            )
    left = [name for name in known if name not in placement.exclude]
    if known and not left:
        yield Finding(
            Code.NO_DOMAIN_LEFT,
            (*PLACEMENT, "exclude"),
            "`exclude` leaves no zone or fault domain",
            "remove at least one entry",
            also=(_ZONES, _FAULT_DOMAINS),
        )
    elif placement.min_domains > max(len(left), 1):
        yield Finding(
            Code.MIN_DOMAINS,
            (*PLACEMENT, "minDomains"),
            f"`minDomains` is {placement.min_domains}, but the number of available domains is "
            f"{len(left) or 1}",
            f"write {len(left) or 1} or less",
            also=(_ZONES, _FAULT_DOMAINS, (*PLACEMENT, "exclude")),
        )


def _zone_limits(placement: Placement, replicas: int) -> Iterator[Finding]:
    limits = {
        "maxPerZone": placement.max_per_zone,
        "maxPercentPerZone": placement.max_percent_per_zone,
    }
    left = [zone for zone in domains(placement) if zone not in placement.exclude]
    for name, limit in limits.items():
        path = (*PLACEMENT, name)
        if limit is None:
            continue
        if not placement.zones:
            yield Finding(
                Code.ZONE_FIELD_WITHOUT_ZONES,
                path,
                f"`{name}` requires `zones`",
                "add `zones`, or remove the field",
                at_key=True,
                also=(_ZONES,),
            )
            continue
        is_percentage = name == "maxPercentPerZone"
        each = math.ceil(replicas * limit / 100) if is_percentage else limit
        room = each * len(left)
        if left and room < replicas:
            needed = math.ceil(replicas / len(left))
            least = (needed - 1) * 100 // replicas + 1 if is_percentage else needed
            yield Finding(
                Code.CAPS_TOO_LOW,
                path,
                f"`{name}` allows only {room} of {replicas} replicas in {len(left)} zones",
                f"write {least} or more",
                also=(_ZONES, (*PLACEMENT, "exclude"), ("spec", "replicas"), ("spec", "pools")),
            )
