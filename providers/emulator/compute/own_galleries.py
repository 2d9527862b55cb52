"""Galleries that clients create, with image definitions and versions. Source: the Gallery REST API 2024-03-03."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.compute.image_sources import (
    DISK,
    GALLERY,
    IMAGE,
    SNAPSHOT,
    VERSION,
    VM,
    content_of,
    lun_of,
    source,
)
from providers.emulator.http.errors import (
    ArmError,
    required,
)
from providers.emulator.http.ids import known_region
from providers.emulator.http.messages import timestamp
from providers.emulator.http.resource_rules import invalid
from providers.emulator.http.stored_kinds import Kind
from providers.emulator.http.stored_locations import display_name
from providers.emulator.http.stored_values import check_unchanged, choice
from providers.simulated.world import error_texts

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.http.stored_kinds import Change

_IDENTIFIER = ("publisher", "offer", "sku")


def _gallery(_emulator: Emulator, change: Change) -> Mapping[str, object]:
    unique = f"{change.id.split('/')[2]}-{change.name.upper()}"
    return {**change.properties, "identifier": {"uniqueName": unique}}


def _definition(emulator: Emulator, change: Change) -> Mapping[str, object]:
    sent = change.properties
    for name in _IDENTIFIER:
        if not mapping_in(sent, "identifier").get(name):
            raise required(f"identifier.{name}")
    for other in emulator.documents.children(change.parent_id):
        is_same = mapping_in(other, "properties").get("identifier") == sent["identifier"]
        if is_same and str(other["id"]).lower() != change.id.lower():
            raise error_texts.not_allowed(
                f"The gallery image '{other['name']}' has the same publisher, offer and SKU. "
                "Their combination must be unique in a gallery."
            )
    properties = {
        **sent,
        "osType": choice(sent, "osType", "Linux", "Windows"),
        "osState": choice(sent, "osState", "Generalized", "Specialized"),
        "hyperVGeneration": choice(sent, "hyperVGeneration", "V1", "V2", default="V1"),
        "architecture": choice(sent, "architecture", "x64", "Arm64", default="x64"),
    }
    check_unchanged(
        change.before, properties, "osType", "osState", "hyperVGeneration", "identifier"
    )
    return properties


def _version(emulator: Emulator, change: Change) -> Mapping[str, object]:
    sent = change.properties
    published = mapping_in(change.before, "publishingProfile").get("publishedDate")
    profile = {
        "replicaCount": 1,
        "excludeFromLatest": False,
        "storageAccountType": "Standard_LRS",
        **mapping_in(sent, "publishingProfile"),
        "publishedDate": published or timestamp(emulator.region.clock.now),
    }
    return {
        **sent,
        "publishingProfile": {**profile, "targetRegions": _targets(profile, change.location)},
        "storageProfile": change.before.get("storageProfile") or _storage(emulator, change),
    }


def _targets(profile: Mapping[str, object], home: str) -> list[dict[str, object]]:
    sent = mappings_in(profile, "targetRegions") or [{"name": home}]
    regions = {
        known_region(one.get("name"), "galleries/images/versions").location: one for one in sent
    }
    if home not in regions:
        text = (
            f"The target regions must contain the location of the gallery image version, '{home}'."
        )
        raise invalid("publishingProfile.targetRegions", text)
    defaults = {
        "regionalReplicaCount": profile["replicaCount"],
        "storageAccountType": profile["storageAccountType"],
    }
    return [{**defaults, **one, "name": display_name(name)} for name, one in regions.items()]


def _storage(emulator: Emulator, change: Change) -> dict[str, object]:
    sent = mapping_in(change.properties, "storageProfile")
    whole, os_disk = mapping_in(sent, "source"), mapping_in(sent, "osDiskImage")
    source_id = (
        whole.get("id") or whole.get("virtualMachineId") or mapping_in(os_disk, "source").get("id")
    )
    if not source_id:
        raise required("storageProfile.source.id")
    content = content_of(emulator, source(emulator, source_id, VM, IMAGE, VERSION, DISK, SNAPSHOT))
    os_type = mapping_in(emulator.documents.get(change.parent_id) or {}, "properties").get("osType")
    if content.os_type and content.os_type.lower() != str(os_type).lower():
        text = f"The source '{source_id}' has the OS type {content.os_type}, but the gallery image has {os_type}."
        raise ArmError(409, "Conflict", text)
    disks = [
        {"lun": lun, "sizeInGB": size, "hostCaching": "None"}
        for lun, size in content.data_disks.items()
    ]
    for one in mappings_in(sent, "dataDiskImages"):
        disk = source(emulator, mapping_in(one, "source").get("id"), DISK, SNAPSHOT)
        disks.append({**one, "lun": lun_of(one), "sizeInGB": content_of(emulator, disk).size})
    return {
        **sent,
        "osDiskImage": {"hostCaching": "ReadWrite", **os_disk, "sizeInGB": content.size},
        **({"dataDiskImages": disks} if disks else {}),
    }


def _replication(
    _emulator: Emulator, request: Request, version: Mapping[str, object]
) -> Mapping[str, object]:
    if request.query.get("$expand", "").lower() != "replicationstatus":
        return {}
    properties = mapping_in(version, "properties")
    is_done = properties.get("provisioningState") == "Succeeded"
    progress = {
        "state": "Completed" if is_done else "Replicating",
        "progress": 100 if is_done else 0,
    }
    targets = mappings_in(mapping_in(properties, "publishingProfile"), "targetRegions")
    summary = [{"region": one["name"], **progress} for one in targets]
    return {
        "replicationStatus": {
            "aggregatedState": "Completed" if is_done else "InProgress",
            "summary": summary,
        }
    }


def _check_empty(emulator: Emulator, document: Mapping[str, object]) -> None:
    nested = [str(one["id"]) for one in emulator.documents.children(str(document["id"]))]
    if nested:
        text = (
            "Cannot delete resource while nested resources exist. Some existing nested resource IDs include: "
            f"'{', '.join(nested[:3])}'. Please delete all nested resources before deleting this resource."
        )
        raise ArmError(409, "CannotDeleteResource", text, gateway=True)


# Durations are assumed. Azure needs ten minutes or more for a version.
GALLERIES = Kind(
    GALLERY,
    _gallery,
    check_delete=_check_empty,
    seconds=3.0,
    names=r"[^_\W]([\w.]{0,78}[^_\W])?",
    fields=("identity",),
)
DEFINITIONS = Kind(f"{GALLERY}/images", _definition, check_delete=_check_empty, seconds=3.0)
VERSIONS = Kind(
    VERSION, _version, _replication, seconds=30.0, names=r"[0-9]{1,10}\.[0-9]{1,10}\.[0-9]{1,10}"
)
