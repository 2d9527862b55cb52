"""Azure's rules for Flexible scale sets and for the place of a VM in them."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers import regions
from providers.base import ProvisioningState, ScaleSet
from providers.simulated.world import error_texts

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.base import InstanceRequest, ScaleSetRef, ScaleSetRequest
    from providers.simulated.world.records import ScaleSetRecord

# Azure: at most 1,000 VMs in a Flexible scale set, 600 if they use a managed image.
MAX_MEMBERS = 1000
MAX_MEMBERS_MANAGED_IMAGE = 600

# Azure: at most 50 tags on a resource, names of up to 512 characters, values of up to 256.
_MAX_TAGS = 50
_MAX_TAG_NAME = 512
_MAX_TAG_VALUE = 256

# Assumed: seconds until a new scale set is Succeeded, and until a deleted one is removed.
CREATE_SECONDS = (2.0, 5.0)
DELETE_SECONDS = (3.0, 8.0)


def check_request(ref: ScaleSetRef, request: ScaleSetRequest) -> None:
    """Raise ``Rejected`` if Azure would refuse this request for a new or existing scale set."""
    region = regions.region(ref.location)
    if region is None:
        kind = "virtualMachineScaleSets"
        raise error_texts.location_unknown(ref.location, kind, regions.known_locations())
    if request.zones:
        _check_zones(request, region)
    elif not 1 <= request.fault_domain_count <= region.max_fault_domains:
        raise error_texts.fault_domain_count(request.fault_domain_count, region.max_fault_domains)
    check_tags(request.tags)


def _check_zones(request: ScaleSetRequest, region: regions.Region) -> None:
    if not region.zones:
        raise error_texts.zones_unsupported(region.location, "virtualMachineScaleSets")
    if request.fault_domain_count > 1:
        raise error_texts.zones_with_fault_domains()
    if request.fault_domain_count < 1:
        raise error_texts.fault_domain_count(request.fault_domain_count, 1)
    wrong = sorted(set(request.zones) - set(region.zones))
    if wrong or len(set(request.zones)) != len(request.zones):
        invalid = ", ".join(wrong) or "one of them twice"
        raise error_texts.invalid(
            f"The zones {invalid} are not valid at location '{region.location}'. "
            f"Valid zones are: {', '.join(region.zones)}."
        )


def check_single_placement_group(value: object) -> None:
    """Raise ``Rejected`` unless ``singlePlacementGroup`` is false or absent."""
    if value:
        raise error_texts.single_placement_group()


def check_tags(tags: Mapping[str, str]) -> None:
    """Raise ``Rejected`` if there are too many tags or they are too long."""
    if len(tags) > _MAX_TAGS:
        raise error_texts.invalid(
            f"A resource has at most {_MAX_TAGS} tags; {len(tags)} were given."
        )
    for name, value in tags.items():
        if len(name) > _MAX_TAG_NAME or len(value) > _MAX_TAG_VALUE:
            raise error_texts.invalid(
                f"The tag '{name[:60]}' is too long: names have at most {_MAX_TAG_NAME} characters, "
                f"values at most {_MAX_TAG_VALUE}."
            )


def changed(record: ScaleSetRecord, request: ScaleSetRequest) -> ScaleSetRecord:
    """The scale set after a change. Zones can only be added; the fault domain count is fixed."""
    if request.fault_domain_count != record.fault_domain_count:
        raise error_texts.property_fixed("platformFaultDomainCount")
    if bool(request.zones) != bool(record.zones) or not set(record.zones) <= set(request.zones):
        raise error_texts.property_fixed("zones")
    return replace(record, zones=request.zones, tags=dict(request.tags), etag=record.etag + 1)


def check_place(record: ScaleSetRecord, request: InstanceRequest) -> None:
    """Raise ``Rejected`` if a VM cannot be in its zone or fault domain, given its scale set."""
    if request.zone is None and record.zones:
        raise error_texts.required("zones")
    if request.zone is not None and request.zone not in record.zones:
        zones = ", ".join(record.zones) or "none: it is regional"
        raise error_texts.invalid(
            f"Virtual Machine '{request.name}' cannot be in zone '{request.zone}': the zones of the Virtual "
            f"Machine Scale Set '{record.ref.name}' are {zones}."
        )
    if request.fault_domain is None:
        return
    if record.fault_domain_count <= 1:
        raise error_texts.fault_domain_on_spread_set(request.name, record.ref.name)
    if not 0 <= request.fault_domain < record.fault_domain_count:
        raise error_texts.invalid(
            f"The value '{request.fault_domain}' of parameter 'platformFaultDomain' must fall in the range "
            f"0 to {record.fault_domain_count - 1}."
        )


def shown(record: ScaleSetRecord) -> ScaleSet:
    """The scale set as the provider interface shows it."""
    return ScaleSet(
        etag=record.shown_etag,
        provisioning_state=record.state,
        zones=record.zones,
        fault_domain_count=record.fault_domain_count,
        tags=dict(record.tags),
        flexible=not record.is_uniform,
        location=record.ref.location,
    )


def is_settled(record: ScaleSetRecord) -> bool:
    """Whether no operation on the scale set is running."""
    return record.state is ProvisioningState.SUCCEEDED


def check_location(record: ScaleSetRecord, ref: ScaleSetRef) -> None:
    """Raise ``Rejected`` if the request gives another location than that of the scale set."""
    if _plain(record.ref.location) != _plain(ref.location):
        raise error_texts.location_fixed(record.ref, ref.location)


def _plain(location: str) -> str:
    return "".join(location.split()).casefold()
