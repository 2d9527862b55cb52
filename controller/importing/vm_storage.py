"""Converts the image and the disks of a VM to fields of a template."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.importing.commented_yaml import quoted
from controller.importing.inventory import mapping, present, text, unless
from controller.importing.left_over import OF_A_DISK

if TYPE_CHECKING:
    from controller.importing.inventory import Fields, Inventory, Resource
    from controller.importing.source import Source

_IMAGE_IDS = ("id", "sharedGalleryImageId", "communityGalleryImageId")
_SPEED = ("diskIOPSReadWrite", "diskMBpsReadWrite", "diskIOPSReadOnly", "diskMBpsReadOnly")
_ADJUSTABLE = frozenset({"premiumv2_lrs", "ultrassd_lrs"})
"""Types of disks whose speed does not follow from their size."""
_TIERS = ("P1", "P2", "P3", "P4", "P6", "P10", "P15", "P20", "P30", "P40", "P50", "P60", "P70", "P80")  # fmt: skip
"""The performance tiers of premium disks. The first is that of 4 GiB, and each next one that of twice the size."""


def image_fields(storage: Source) -> Fields:
    """Return ``image``; empty if it is not known."""
    image = storage["imageReference"]
    exact = image.text("exactVersion")
    if by_id := present(**{name: image.text(name) for name in _IMAGE_IDS}):
        return by_id
    named = present(**{name: image.text(name) for name in ("publisher", "offer", "sku")})
    version = image.text("version")
    if len(named) < 3:
        image.report("image", "the image is unknown, for example because a disk was attached")
        return {}
    if exact and version.lower() == "latest":
        words = f"version {quoted(exact)} is in use; new VMs get the latest one"
        image["exactVersion"].report("image", words)
    return named | present(version=version)


def os_disk(disk: Source, vm: Resource, inventory: Inventory) -> Fields:
    """Return ``osDisk``."""
    fields = _disk(disk, vm, inventory, "ReadWrite")
    if disk["vhd"]:
        disk["vhd"].report("osDisk", "the OS disk is unmanaged; new VMs get a managed one")
    placement = disk.text("diffDiskSettings.placement")
    if mapping(disk.value, "diffDiskSettings"):
        fields["ephemeral"] = present(placement=placement)
    return fields


def data_disks(storage: Source, vm: Resource, inventory: Inventory) -> list[Fields]:
    """Return ``dataDisks``."""
    found = []
    for disk in sorted(storage.entries("dataDisks"), key=lambda one: one.number("lun") or 0):
        lun, option = disk.number("lun"), disk.text("createOption").lower()
        source = disk.text("sourceResource.id") if option == "copy" else ""
        creation = "Copy" if source else "FromImage" if option == "fromimage" else None
        if creation is None and option != "empty":
            words = f"LUN {lun} is an existing disk that was attached; new VMs get an empty one"
            disk["createOption"].report("dataDisks", words)
        if source:
            disk.skip("managedDisk.properties.creationData.sourceResourceId")
        fields = _disk(disk, vm, inventory, "None")
        found.append(present(lun=lun, **fields, createOption=creation, sourceResourceId=source))
    return found


def take_inherited_tags(resource: Source, vm: Resource) -> None:
    """Take the tags of a disk, interface or address that its VM has as well, and those of Evenkeel."""
    for name, tag in resource["tags"].parts().items():
        if name.lower().startswith("evenkeel-") or mapping(vm, "tags").get(name) == tag.value:
            tag.skip("")


def _disk(disk: Source, vm: Resource, inventory: Inventory, caching: str) -> Fields:
    # Azure shows neither type nor size in a deallocated VM.
    stored = disk["managedDisk"].follow(inventory.find(disk["managedDisk"].value))
    kinds = (disk.text("managedDisk.storageAccountType"), stored.text("sku.name"))
    sizes = (disk.number("diskSizeGB"), stored.number("properties.diskSizeGB"))
    encryption_sets = (
        disk.text("managedDisk.diskEncryptionSet.id"),
        stored.text("properties.encryption.diskEncryptionSetId"),
    )
    kind, size, encryption_set = (own or other for own, other in (kinds, sizes, encryption_sets))
    _take_implied(stored, str(kind), int(size or 0))
    take_inherited_tags(stored, vm)
    if encryption_set:
        stored.skip("properties.encryption.type")
    # Unless a file says otherwise, the disks of a VM stay; those of a VM profile do not.
    is_kept = text(vm, "name") and not disk["diffDiskSettings"]
    return present(
        storageAccountType=kind,
        sizeGiB=size,
        caching=unless(disk.text("caching"), caching),
        diskEncryptionSetId=encryption_set,
        deleteOption=unless(disk.text("deleteOption") or ("Detach" if is_kept else ""), "Delete"),
        writeAccelerator=disk.flag("writeAcceleratorEnabled") or None,
    )


def _take_implied(stored: Source, kind: str, size: int) -> None:
    """Take the properties of a managed disk that a new one of this type and size gets, too."""
    stored.skip(*OF_A_DISK)
    if kind.lower() not in _ADJUSTABLE:
        stored.skip(*(f"properties.{name}" for name in _SPEED))
    usual = next((tier for power, tier in enumerate(_TIERS, start=2) if size <= 2**power), "")
    if text(stored.value, "properties.tier") == usual:
        stored.skip("properties.tier")
