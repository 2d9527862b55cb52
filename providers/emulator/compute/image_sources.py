"""The content of what images are made from, and what a VM gets from an image that a client created."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import (
    entity_missing,
    required,
)
from providers.emulator.http.ids import same_location
from providers.emulator.http.stored_lookup import resource
from providers.images import ImageKind
from providers.simulated.world import error_texts
from providers.simulated.world.images import image_of

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator

IMAGE = "Microsoft.Compute/images"
GALLERY = "Microsoft.Compute/galleries"
VERSION = f"{GALLERY}/images/versions"
VM = "Microsoft.Compute/virtualMachines"
DISK, SNAPSHOT = "Microsoft.Compute/disks", "Microsoft.Compute/snapshots"


@dataclass(frozen=True, slots=True)
class Content:
    """The operating system of an image, and the sizes of its disks in GiB. ``data_disks`` is by LUN."""

    os_type: str
    size: object
    data_disks: Mapping[object, object]
    version: str | None = None
    architecture: str = "x64"


def source(emulator: Emulator, source_id: object, *types: str) -> dict[str, object]:
    """The resource from which an image is made. Raises ``ArmError`` (404), as recorded for a snapshot."""
    found = resource(emulator, source_id, *types)
    if found is None:
        refusal = entity_missing()
        refusal.target = str(source_id)
        raise refusal
    return found


def content_of(emulator: Emulator, document: Mapping[str, object]) -> Content:
    """The content of a VM, disk, snapshot, managed image or image version."""
    properties = mapping_in(document, "properties")
    storage = mapping_in(properties, "storageProfile")
    if document["type"] == VERSION:
        definition = emulator.documents.get(str(document["id"]).rsplit("/", 2)[0]) or {}
        return Content(
            str(mapping_in(definition, "properties").get("osType")),
            mapping_in(storage, "osDiskImage").get("sizeInGB"),
            {one.get("lun"): one.get("sizeInGB") for one in mappings_in(storage, "dataDiskImages")},
            str(document["name"]),
            str(mapping_in(definition, "properties").get("architecture") or "x64"),
        )
    os_disk = mapping_in(storage, "osDisk") or properties
    disks = {lun_of(one): one.get("diskSizeGB") for one in mappings_in(storage, "dataDisks")}
    return Content(str(os_disk.get("osType") or ""), os_disk.get("diskSizeGB"), disks)


def lun_of(disk: Mapping[str, object]) -> object:
    """The LUN of a data disk as a number. Raises ``ArmError`` (400) if it has none."""
    if not str(disk.get("lun")).isdecimal():
        raise required("dataDisk.lun")
    return int(str(disk["lun"]))


def is_managed_by_client(emulator: Emulator, image_id: str) -> bool:
    """Whether a client has created this managed image, or the gallery of this image."""
    return emulator.documents.get("/".join(image_id.split("/")[:9])) is not None


def content_for(
    emulator: Emulator, document: Mapping[str, object], location: str
) -> Content | None:
    """The content of the image in the properties of a new VM; None unless a client has created the image.

    Raises ``NotFound`` if its gallery has no such version in this location.
    """
    image = image_of(document)
    is_own = image is not None and image.kind in {ImageKind.MANAGED, ImageKind.GALLERY}
    if image is None or not is_own or not is_managed_by_client(emulator, image.name):
        return None
    if image.kind is ImageKind.MANAGED or image.version is not None:
        one = emulator.documents.get(
            f"{image.name}/versions/{image.version}" if image.version else image.name
        )
        found = [] if one is None else [one]
    else:
        found = [
            one
            for one in emulator.documents.children(image.name)
            if not _is_excluded(one, location)
        ]
        found.sort(key=lambda one: [int(part) for part in re.findall(r"\d+", str(one["name"]))])
    usable = [one for one in found if one.get("type") in {IMAGE, VERSION} and _is_in(one, location)]
    if not usable:
        raise error_texts.image_missing(image, location)
    return content_of(emulator, usable[-1])


def with_content(document: Mapping[str, object], content: Content | None) -> Mapping[str, object]:
    """The properties of a new VM with the operating system and the disks of its image."""
    if content is None:
        return document
    storage = mapping_in(document, "storageProfile")
    os_disk = _from_image(mapping_in(storage, "osDisk"), content.size) | {"osType": content.os_type}
    sent = {lun_of(one): one for one in mappings_in(storage, "dataDisks")}
    own = {
        lun: _from_image(sent.get(lun, {"lun": lun}), size)
        for lun, size in content.data_disks.items()
    }
    disks = list((sent | own).values())
    return {**document, "storageProfile": {**storage, "osDisk": os_disk, "dataDisks": disks}}


def record_version(emulator: Emulator, vm_id: str, content: Content | None) -> None:
    """Store in a new VM the version of its image. The region knows only the versions of the scenario."""
    vm = emulator.world.vms.get(vm_id.lower())
    if vm is not None and content is not None and content.version is not None:
        emulator.world.vms.put(replace(vm, image_version=content.version))


def _from_image(disk: Mapping[str, object], size: object) -> dict[str, object]:
    wanted = disk.get("diskSizeGB") or size
    if isinstance(wanted, int) and isinstance(size, int) and wanted < size:
        raise error_texts.not_allowed(
            f"Disk with size {wanted}GB, which is smaller than the size {size}GB of corresponding disk in Image, "
            "is not allowed."
        )
    return {**disk, "createOption": "FromImage", **({"diskSizeGB": wanted} if wanted else {})}


def _is_excluded(version: Mapping[str, object], location: str) -> bool:
    profile = mapping_in(mapping_in(version, "properties"), "publishingProfile")
    targets = mappings_in(profile, "targetRegions")
    here = (one for one in targets if same_location(str(one.get("name")), location))
    return any(one.get("excludeFromLatest") is True for one in (profile, *here))


def _is_in(image: Mapping[str, object], location: str) -> bool:
    properties = mapping_in(image, "properties")
    targets = mappings_in(mapping_in(properties, "publishingProfile"), "targetRegions")
    places = {image["location"], *(str(one["name"]).replace(" ", "").lower() for one in targets)}
    return location in places and properties.get("provisioningState") not in {
        "Creating",
        "Deleting",
    }
