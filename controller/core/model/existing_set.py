"""What Azure fixes when a scale set is created: its region, and whether it has zones or fault domains.

Evenkeel uses these values of the existing scale set, whatever the spec says. If the spec has other ones, because a line was
lost or edited, a note reports the difference. Zones can be added, but not removed.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.interventions import with_interventions

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.values import Fleet, Placement
    from providers.base import ScaleSet


def as_it_exists(fleet: Fleet, scale_set: ScaleSet | None) -> Fleet:
    """Return the fleet with the region, zones and fault domains of its scale set, and with the interventions in its tags."""
    if scale_set is None:
        return fleet
    fleet = with_interventions(fleet, scale_set)
    location = scale_set.location or fleet.ref.location
    placement = _placement(fleet.placement, scale_set)
    # The usual case. Each pass calls this several times.
    if location == fleet.ref.location and placement is fleet.placement:
        return fleet
    return replace(fleet, ref=replace(fleet.ref, location=location), placement=placement)


def differences(fleet: Fleet, scale_set: ScaleSet | None) -> Iterator[str]:
    """Notes about how an existing scale set differs from the spec."""
    yield from unchangeable(fleet, scale_set)
    if scale_set is None or not scale_set.zones:
        return
    added = [zone for zone in fleet.placement.zones if zone not in scale_set.zones]
    if added:
        yield f"the scale set gets zone {', '.join(added)} before the first VM is created there"


def unchangeable(fleet: Fleet, scale_set: ScaleSet | None) -> Iterator[str]:
    """Notes about what the spec asks for and an existing scale set cannot have."""
    if scale_set is None:
        return
    if scale_set.location and _plain(scale_set.location) != _plain(fleet.ref.location):
        yield (
            f"the scale set is in {scale_set.location} and cannot move to {fleet.ref.location}; correct "
            "spec.azure.location, or name another scale set in spec.azure.scaleSet"
        )
    wanted, found = _words(fleet.placement), _words(_placement(fleet.placement, scale_set))
    if wanted != found:
        yield (
            f"the scale set has {found}, which cannot be changed to {wanted}; correct spec.placement, or name another "
            "scale set in spec.azure.scaleSet"
        )


def zones_to_write(fleet: Fleet, scale_set: ScaleSet) -> tuple[str, ...]:
    """Return the zones of an existing scale set, and those that the spec adds."""
    if not scale_set.zones:
        return ()
    return tuple(sorted({*scale_set.zones, *fleet.placement.zones}))


def _placement(wanted: Placement, scale_set: ScaleSet) -> Placement:
    zones = (wanted.zones or scale_set.zones) if scale_set.zones else ()
    if (zones, scale_set.fault_domain_count) == (wanted.zones, wanted.fault_domains):
        return wanted
    actual = replace(wanted, zones=zones, fault_domains=scale_set.fault_domain_count)
    if bool(zones) == bool(wanted.zones):
        return actual
    # Names of zones mean nothing for fault domains, and vice versa.
    return replace(actual, excluded=frozenset(), weights={})


def _words(placement: Placement) -> str:
    if placement.zones:
        return f"zones {', '.join(placement.zones)}"
    if placement.fault_domains > 1:
        return f"{placement.fault_domains} fault domains"
    return "no zones"


def _plain(location: str) -> str:
    return "".join(location.split()).lower()
