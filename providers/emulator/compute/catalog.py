"""VM sizes with their zones and restrictions, quotas, and images.

The format of the sizes is that of a recorded answer (``skus_response_selection``). All values are strings.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers import regions
from providers.base import ScaleSetRef
from providers.emulator.compute.disk_documents import tier_of
from providers.emulator.compute.galleries import existing_image
from providers.emulator.compute.marketplace import IMAGES
from providers.emulator.compute.marketplace_rules import architecture_of, is_known
from providers.emulator.http.emulator import GROUP
from providers.emulator.http.errors import ArmError
from providers.emulator.http.filters import parse_filter
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.spelling import DISK_SKUS
from providers.images import Image, ImageKind
from providers.limits import size_limits
from providers.simulated.world import error_texts, images
from providers.simulated.world.offers import sizes_in
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from providers.base import Quota, SizeFacts
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_NAMES = {"cores": "Total Regional vCPUs", "lowPriorityCores": "Total Regional Spot vCPUs"}


def skus(emulator: Emulator, request: Request) -> Reply:
    """List the VM sizes of the location in ``$filter``.

    Without a filter, only the emulator's location and those in use are listed. Azure lists all locations; with
    those known here, that would be 33 MB and take the Azure CLI half a minute each time.
    """
    wanted = parse_filter(request.query.get("$filter", ""))
    if wanted.keys() - {"location"}:
        text = "The $filter query parameter supports the location alone."
        raise ArmError(400, "InvalidParameter", text, target="$filter")
    names = [wanted["location"]] if "location" in wanted else _locations_in_use(emulator)
    rows: list[dict[str, object]] = []
    for name in names:
        region = regions.region(name)
        if region is not None:
            rows += _skus_of(emulator, region)
    return Reply(200, {"value": rows})


def _locations_in_use(emulator: Emulator) -> list[str]:
    found = [emulator.settings.location]
    found += [str(group.get("location")) for group in emulator.documents.inside("", GROUP)]
    found += [record.ref.location for record in emulator.world.sets.values()]
    found += [record.ref.location for record in emulator.world.vms]
    return list(dict.fromkeys(found))


def usages(emulator: Emulator, request: Request) -> Reply:
    """Show the quotas of a location in vCPUs, and their usage."""
    region = regions.region(request.params["location"])
    if region is None:
        locations = regions.known_locations()
        raise error_texts.location_unknown(
            request.params["location"], "locations/usages", locations
        )
    ref = ScaleSetRef(request.params["subscription"], "", "", region.location)
    found = emulator.world.vms.usage.report(ref, emulator.region.scenario)
    return Reply(200, {"value": [_usage(quota) for quota in found.values()]}, indented=True)


def sizes(emulator: Emulator, request: Request) -> Reply:
    """List the VM sizes of a location in an older, shorter format."""
    region = regions.region(request.params["location"])
    offered = sizes_in(region, emulator.region.scenario) if region is not None else {}
    rows = [
        {
            "name": facts.name,
            "numberOfCores": facts.vcpus,
            "osDiskSizeInMB": 1_047_552,
            "resourceDiskSizeInMB": 0,
            "memoryInMB": int(facts.memory_gib * 1024),
            "maxDataDiskCount": _disks(facts),
        }
        for facts in offered.values()
        if facts.unavailable is None
    ]
    return Reply(200, {"value": rows})


def image_versions(emulator: Emulator, request: Request) -> Reply:
    """List the versions of a marketplace image, newest first."""
    _check_offer(emulator, request)
    found = images.versions(emulator.region.scenario, _image(request), emulator.now)
    rows: list[dict[str, object]] = [
        {"location": request.params["location"], "name": version, "id": f"{request.path}/{version}"}
        for version in reversed(found)
    ]
    if request.query.get("$expand", "").lower() == "properties/imagedeprecationstatus":
        rows = [row | {"properties": {"imageDeprecationStatus": _ACTIVE}} for row in rows]
    return Reply(200, rows[:1] if request.query.get("$top") == "1" else rows, indented=True)


def _check_offer(emulator: Emulator, request: Request) -> None:
    """Raise ``ArmError`` (404) for an image of a well-known publisher from which no VM could be created."""
    publisher, offer, sku = (request.params[part] for part in ("publisher", "offer", "sku"))
    name = _image(request).name
    is_named = any(
        (one.image or "").lower() == name.lower() for one in emulator.region.scenario.images
    )
    if (
        publisher.lower() in map(str.lower, IMAGES)
        and not is_named
        and not is_known(publisher, offer, sku)
    ):
        raise ArmError(404, "NotFound", f"Artifact: VMImage '{name}' was not found.")


def _image(request: Request) -> Image:
    name = ":".join(request.params[part] for part in ("publisher", "offer", "sku"))
    return Image(ImageKind.MARKETPLACE, name, request.params.get("version"))


def image_version(emulator: Emulator, request: Request) -> Reply:
    """Show a version of a marketplace image."""
    _check_offer(emulator, request)
    existing_image(emulator, _image(request))
    windows = request.params["publisher"].lower().startswith("microsoftwindows")
    return Reply(
        200,
        {
            "properties": {
                "hyperVGeneration": "V2",
                "architecture": architecture_of(_image(request)),
                "replicaType": "Managed",
                "disallowed": {"vmDiskType": "Unmanaged"},
                "automaticOSUpgradeProperties": {"automaticOSUpgradeSupported": True},
                "imageDeprecationStatus": _ACTIVE,
                "features": [
                    {"name": "IsAcceleratedNetworkSupported", "value": "True"},
                    {"name": "DiskControllerTypes", "value": "SCSI, NVMe"},
                ],
                "osDiskImage": {
                    "operatingSystem": "Windows" if windows else "Linux",
                    "sizeInGb": 127 if windows else 30,
                },
                "dataDiskImages": [],
            },
            "location": request.params["location"],
            "name": request.params["version"],
            "id": request.path,
        },
        indented=True,
    )


def _skus_of(emulator: Emulator, region: regions.Region) -> list[dict[str, object]]:
    offered = sizes_in(region, emulator.region.scenario)
    rows = [_size(region, facts) for facts in offered.values()]
    aligned = {"MaximumPlatformFaultDomainCount": str(region.max_fault_domains)}
    availability_sets: list[dict[str, object]] = [
        {
            "resourceType": "availabilitySets",
            "name": name,
            "locations": [region.location],
            "locationInfo": [{"location": region.location, "zones": [], "zoneDetails": []}],
            "capabilities": _capabilities(aligned),
            "restrictions": [],
        }
        for name in ("Classic", "Aligned")
    ]
    disks: list[dict[str, object]] = [
        {
            "resourceType": "disks",
            "name": name,
            "tier": tier_of(name),
            "locations": [region.location],
            "locationInfo": [
                {"location": region.location, "zones": list(region.zones), "zoneDetails": []}
            ],
            "capabilities": [],
            "restrictions": [],
        }
        for name in DISK_SKUS
        if region.zones or not name.endswith("_ZRS")
    ]
    return rows + availability_sets + disks


def _size(region: regions.Region, facts: SizeFacts) -> dict[str, object]:
    capabilities = {
        "MaxResourceVolumeMB": "0",
        "OSVhdSizeMB": "1047552",
        "vCPUs": str(facts.vcpus),
        "vCPUsAvailable": str(facts.vcpus),
        "MemoryPreservingMaintenanceSupported": str(facts.memory_preserving),
        "HyperVGenerations": "V1,V2",
        "MemoryGB": f"{facts.memory_gib:g}",
        "MaxDataDiskCount": str(_disks(facts)),
        "CpuArchitectureType": "Arm64" if facts.architecture.lower() == "arm64" else "x64",
        "LowPriorityCapable": str(facts.spot),
        "PremiumIO": str(facts.premium_storage),
        "VMDeploymentTypes": "IaaS",
        "EphemeralOSDiskSupported": "False",
        "EncryptionAtHostSupported": "True",
        "AcceleratedNetworkingEnabled": str(facts.accelerated_networking),
        "MaxNetworkInterfaces": str(min(8, max(2, facts.vcpus))),
    }
    if facts.retires_on:
        capabilities["RetirementDateUtc"] = f"{facts.retires_on:%m/%d/%Y}"
    tier, _, short = facts.name.partition("_")
    return {
        "resourceType": "virtualMachines",
        "name": facts.name,
        "tier": tier,
        "size": short,
        "family": facts.family,
        "locations": [region.location],
        "locationInfo": [
            # Recorded: the zones are not sorted.
            {
                "location": region.location,
                "zones": sorted(facts.zones, reverse=True),
                "zoneDetails": [],
            }
        ],
        "capabilities": _capabilities(capabilities),
        "restrictions": _restrictions(region, facts),
    }


def _restrictions(region: regions.Region, facts: SizeFacts) -> list[dict[str, object]]:
    if facts.unavailable is not None:
        return [
            {
                "type": "Location",
                "values": [region.location],
                "restrictionInfo": {"locations": [region.location]},
                "reasonCode": facts.unavailable,
            }
        ]
    if not facts.restricted_zones:
        return []
    return [
        {
            "type": "Zone",
            "values": [region.location],
            "restrictionInfo": {
                "locations": [region.location],
                "zones": sorted(facts.restricted_zones),
            },
            "reasonCode": "NotAvailableForSubscription",
        }
    ]


def _capabilities(found: dict[str, str]) -> list[dict[str, str]]:
    return [{"name": name, "value": value} for name, value in found.items()]


def _disks(facts: SizeFacts) -> int:
    known = size_limits(facts)
    return min(64, facts.vcpus * 2) if known is None else known.data_disks


def _usage(quota: Quota) -> dict[str, object]:
    return {
        "limit": quota.limit,
        "unit": "Count",
        "currentValue": quota.used,
        "name": {
            "value": quota.name,
            "localizedValue": _NAMES.get(quota.name, f"{quota.name} vCPUs"),
        },
    }


_OWN = "/subscriptions/{subscription}/providers/Microsoft.Compute"
_IN = f"{_OWN}/locations/{{location}}"
_ACTIVE = {"imageState": "Active"}
_VERSIONS = (
    f"{_IN}/publishers/{{publisher}}/artifacttypes/vmimage/offers/{{offer}}/skus/{{sku}}/versions"
)

ROUTES = (
    Route("GET", f"{_OWN}/skus", skus, call=Call.CATALOG),
    Route("GET", f"{_IN}/usages", usages, ("GetSubscriptionInfo",), call=Call.CATALOG),
    Route("GET", f"{_IN}/vmSizes", sizes, ("GetSubscriptionInfo",), call=Call.CATALOG),
    Route("GET", _VERSIONS, image_versions, ("ListImages",)),
    Route("GET", f"{_VERSIONS}/{{version}}", image_version, ("GetImage",)),
)
