"""The document of a disk after a PUT or PATCH request, and what Azure refuses in them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers import limits
from providers.documents import mapping_in
from providers.emulator.compute import disk_documents
from providers.emulator.compute.disk_performance import TIERS, is_adjustable, performance
from providers.emulator.http.errors import ArmError, property_fixed, required
from providers.emulator.http.ids import known_region, tags_in
from providers.emulator.http.messages import timestamp
from providers.emulator.http.resource_rules import (
    check_compute_name,
    check_location,
    check_zones,
    invalid,
    not_allowed,
    not_emulated,
)
from providers.emulator.http.spelling import DISK_SKUS
from providers.emulator.network.references import is_implied
from providers.simulated import slot_resources
from providers.simulated.world import error_texts
from providers.simulated.world.resources import is_disk

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator

# Read-only properties, which clients send back.
_SHOWN_ONLY = frozenset(
    {"provisioningState", "diskState", "diskSizeBytes", "uniqueId", "timeCreated", "shareInfo"}
)
_SPEED = ("diskIOPSReadWrite", "diskMBpsReadWrite")
_MAX_ADJUSTABLE_GIB = 65_536
_VHD_FOOTER_BYTES = 512


def new_disk(emulator: Emulator, disk_id: str, body: Mapping[str, object]) -> dict[str, object]:
    """The document of a new disk. Raises ``ArmError`` if Azure would refuse it."""
    region = known_region(body.get("location"), "disks")
    name, sku, sent = disk_id.rpartition("/")[2], disk_documents.sku_of(body), _sent(body)
    check_compute_name(name, "disk.name")
    check_zones(disk_id, body.get("zones"), region)
    properties = {**_content(emulator, sent), **sent}
    document: dict[str, object] = {
        "name": name,
        "id": disk_id,
        "type": disk_documents.KIND,
        "location": region.location,
        **({} if (tags := tags_in(body)) is None else {"tags": tags}),
        **({"zones": zones} if (zones := _zones(body)) else {}),
        "sku": {"name": sku},
        "properties": properties,
    }
    _check(document)
    properties = slot_resources.new_content(emulator.world, disk_id, properties)
    return document | {
        "properties": properties | {"timeCreated": timestamp(emulator.region.clock.now)}
    }


def changed_disk(
    emulator: Emulator, before: Mapping[str, object], body: Mapping[str, object], *, is_put: bool
) -> dict[str, object]:
    """The document of a disk after a change. Omitted properties stay; a PUT without tags removes them."""
    present, sent = mapping_in(before, "properties"), _sent(body)
    if is_put:
        check_location(before, known_region(body.get("location"), "disks").location)
        # Version 0.1.0 accepted a PUT without zones. No recording shows whether Azure does.
        if _zones(body) and _zones(body) != _zones(before):
            raise property_fixed("zones")
    creation = mapping_in(present, "creationData")
    for name, value in mapping_in(sent, "creationData").items():
        if value is not None and str(value).lower() != str(creation.get(name, value)).lower():
            raise property_fixed("creationData")
    sku = str(mapping_in(body, "sku").get("name") or disk_documents.sku_of(before))
    properties = {**present, **sent, "creationData": creation}
    shown = mapping_in(disk_documents.shown(emulator, before), "properties")
    _drop_derived(properties, present, shown, sku)
    document = {**before, "sku": {"name": sku}, "properties": properties}
    tags = tags_in(body)
    if tags is not None or (is_put and "tags" in before):
        document["tags"] = tags or {}
    _check(document)
    _check_change(emulator, before, document)
    return document


def source_of(emulator: Emulator, source_id: str) -> Mapping[str, object]:
    """The disk or snapshot to copy. Empty if it is a snapshot that exists only because it is named."""
    found = (
        disk_documents.find(emulator, source_id)
        if is_disk(source_id)
        else emulator.documents.get(source_id)
    )
    if found is not None:
        return found
    if is_disk(source_id) or not (
        emulator.region.scenario.strict or is_implied(emulator, source_id)
    ):
        raise ArmError(404, "NotFound", f"Resource {source_id} is not found.")
    return {}


def check_size(gib: int, sku: str, target: str) -> None:
    """Raise ``ArmError`` (400) if there is no disk of this size and type."""
    largest = _MAX_ADJUSTABLE_GIB if is_adjustable(sku) else limits.MAX_DATA_DISK_GIB
    if not 1 <= gib <= largest:
        text = f"The value '{gib}' of parameter '{target}' is out of range. It must be between '1' and '{largest}', inclusive."
        raise invalid(target, text)


def _sent(body: Mapping[str, object]) -> dict[str, object]:
    properties = mapping_in(body, "properties").items()
    return {name: one for name, one in properties if one is not None and name not in _SHOWN_ONLY}


def _zones(document: Mapping[str, object]) -> list[str]:
    zones = document.get("zones")
    return [str(zone) for zone in zones] if isinstance(zones, list) else []


def _content(emulator: Emulator, sent: Mapping[str, object]) -> dict[str, object]:
    """The properties that a new disk gets from its source."""
    creation = mapping_in(sent, "creationData")
    option = creation.get("createOption")
    if option == "Empty":
        if "diskSizeGB" not in sent:
            raise required("disk.diskSizeGB")
        return {}
    if option in ("Copy", "CopyStart"):
        return _copied(emulator, str(creation.get("sourceResourceId") or ""), sent)
    if option == "FromImage":
        image = {
            **mapping_in(creation, "galleryImageReference"),
            **mapping_in(creation, "imageReference"),
        }
        if not any(image.values()):
            raise required("creationData.imageReference")
        windows = "/microsoftwindows" in str(image.get("id")).lower()
        return {"osType": "Windows" if windows else "Linux", "diskSizeGB": 127 if windows else 30}
    if option == "Upload":
        size = creation.get("uploadSizeBytes")
        if not isinstance(size, int):
            raise required("creationData.uploadSizeBytes")
        return {"diskSizeGB": -((_VHD_FOOTER_BYTES - size) >> 30), "diskState": "ReadyToUpload"}
    raise (
        not_emulated(f"disks with createOption '{option}'") if option else required("creationData")
    )


def _copied(emulator: Emulator, source_id: str, sent: Mapping[str, object]) -> dict[str, object]:
    if not source_id:
        raise required("creationData.sourceResourceId")
    source = mapping_in(source_of(emulator, source_id), "properties")
    had, wanted = source.get("diskSizeGB"), sent.get("diskSizeGB")
    if isinstance(had, int) and isinstance(wanted, int) and wanted < had:
        text = f"The disk size {wanted} GB is smaller than the size {had} GB of its source {source_id}."
        raise invalid("disk.diskSizeGB", text)
    return {
        name: source[name]
        for name in ("osType", "hyperVGeneration", "diskSizeGB")
        if name in source
    }


def _drop_derived(
    properties: dict[str, object],
    present: Mapping[str, object],
    shown: Mapping[str, object],
    sku: str,
) -> None:
    """Remove the performance values that a client only sends back, so that they follow a new size or type."""
    is_sent_back = "tier" not in present and properties.get("tier") == shown.get("tier")
    if is_sent_back or not sku.startswith("Premium_"):
        properties.pop("tier", None)
    for name in () if is_adjustable(sku) else _SPEED:
        if properties.get(name) == shown.get(name):
            properties.pop(name, None)


def _check(document: Mapping[str, object]) -> None:
    sku, gib, zones = (
        disk_documents.sku_of(document),
        disk_documents.size_of(document),
        _zones(document),
    )
    if sku not in DISK_SKUS:
        raise invalid(
            "sku.name",
            f"The value '{sku}' of parameter 'sku.name' is invalid. It must be one of {', '.join(DISK_SKUS)}.",
        )
    check_size(gib, sku, "disk.diskSizeGB")
    # The texts below are assumed; the rules are in "Azure managed disk types" and "Redundancy options for managed disks".
    if len(zones) > (0 if sku.endswith("_ZRS") else 1):
        raise invalid(
            "zones", f"A disk of type {sku} cannot be in the zone(s) '{','.join(zones)}'."
        )
    properties = mapping_in(document, "properties")
    tier = properties.get("tier")
    if tier is not None and performance(sku, gib, tier).get("tier") != tier:
        text = f"A disk of type {sku} with {gib} GB cannot have the tier '{tier}'. Premium SSDs have {', '.join(TIERS)}, from the tier of their size."
        raise invalid("tier", text)


def _check_change(
    emulator: Emulator, before: Mapping[str, object], document: Mapping[str, object]
) -> None:
    had, gib = disk_documents.size_of(before), disk_documents.size_of(document)
    if gib < had:
        raise error_texts.invalid(
            f"Disk {before['id']} has {had} GiB; its size can only be increased."
        )
    user = disk_documents.allocated_user(emulator, str(before["id"]))
    if user is None:
        return
    # "Troubleshoot Azure disk resize failures". Data disks can grow while in use, but not across 4 TiB.
    crosses = had <= 4_096 < gib and not is_adjustable(disk_documents.sku_of(before))
    if gib > had and (crosses or disk_documents.is_os_disk_of(user, str(before["id"]))):
        raise not_allowed(
            f"Cannot resize disk {before['name']} while it is attached to running VM {user.id}. Resizing a disk of an "
            "Azure Virtual Machine requires the virtual machine to be deallocated. Please stop your VM and retry "
            "the operation."
        )
    if disk_documents.sku_of(before) != disk_documents.sku_of(document):
        raise not_allowed(
            f"Cannot change the account type of disk {before['name']} while it is attached to running VM {user.id}. "
            "Please deallocate your VM and retry the operation."
        )
    shares = [mapping_in(one, "properties").get("maxShares", 1) for one in (before, document)]
    if shares[0] != shares[1]:
        raise property_fixed("maxShares")
