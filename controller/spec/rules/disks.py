"""Rules for images and disks."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.error_codes import Code
from controller.spec.rules.view import Finding, duplicates, templates_of
from providers.limits import MAX_CACHED_DISK_GIB, MAX_DATA_DISK_GIB, MAX_OS_DISK_GIB

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.storage import DataDisk, Image, OsDisk
    from controller.spec.model.template import Template
    from controller.spec.yaml.nodes import Path

_UNCACHED = {"PremiumV2_LRS": "Premium SSD v2 disks", "UltraSSD_LRS": "Ultra disks"}
"""Disks without host caching. They can have up to 65,536 GiB."""
_FORMS = "`publisher`, `offer` and `sku`, or `id`, or the id of an image in a shared or community gallery"


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the image and disks of each template."""
    zonal = bool(document.spec.placement.zones)
    for path, template in templates_of(document):
        yield from _image((*path, "image"), template.image)
        yield from _plan(path, template)
        yield from _os_disk((*path, "osDisk"), template.os_disk)
        for index, lun in duplicates(disk.lun for disk in template.data_disks):
            yield Finding(
                Code.DUPLICATE_ENTRY,
                (*path, "dataDisks", index, "lun"),
                f"LUN {lun} is used by another data disk",
                "give each data disk a unique LUN",
            )
        for index, disk in enumerate(template.data_disks):
            yield from _data_disk((*path, "dataDisks", index), disk, zonal=zonal)


def _image(path: Path, image: Image) -> Iterator[Finding]:
    market = {"publisher": image.publisher, "offer": image.offer, "sku": image.sku}
    others = [
        name
        for name, value in (
            ("id", image.id),
            ("sharedGalleryImageId", image.shared_gallery_image_id),
            ("communityGalleryImageId", image.community_gallery_image_id),
        )
        if value is not None
    ]
    named = [name for name, value in market.items() if value is not None]
    absent = [name for name, value in market.items() if value is None]
    if named and absent and not others:
        yield Finding(
            Code.IMAGE,
            path,
            f"a marketplace image requires `{absent[0]}`",
            f"add `{absent[0]}:`",
            also=((*path, absent[0]),),
        )
    elif len(others) + bool(named) != 1 or (others and image.version is not None):
        what = (
            "no image is specified"
            if not others and not named
            else "the image is specified in more than one way"
        )
        yield Finding(Code.IMAGE, path, what, f"specify {_FORMS}")


def _plan(path: Path, template: Template) -> Iterator[Finding]:
    if template.plan is not None and template.image.community_gallery_image_id is not None:
        yield Finding(
            Code.IMAGE,
            (*path, "plan"),
            "images from community galleries have no purchase plan",
            "remove `plan`",
            at_key=True,
        )


def _os_disk(path: Path, disk: OsDisk) -> Iterator[Finding]:
    if disk.storage_account_type in _UNCACHED:
        yield Finding(
            Code.DISK,
            (*path, "storageAccountType"),
            f"{_UNCACHED[disk.storage_account_type]} are supported only for data disks",
            "write `Premium_LRS` for the OS disk",
        )
    if disk.size_gib is not None and disk.size_gib > MAX_OS_DISK_GIB:
        yield _too_large(path, "an OS disk", MAX_OS_DISK_GIB)
    yield from _write_accelerator(path, disk)
    if disk.ephemeral is None:
        return
    if disk.caching != "ReadOnly":
        yield Finding(
            Code.DISK,
            (*path, "caching"),
            f"an ephemeral OS disk requires `caching: ReadOnly`, not `{disk.caching}`",
            "write `caching: ReadOnly`",
            also=((*path, "ephemeral"),),
        )
    if disk.delete_option == "Detach":
        yield Finding(
            Code.DISK,
            (*path, "deleteOption"),
            "an ephemeral OS disk cannot be kept when its VM is deleted",
            "remove `deleteOption`",
            also=((*path, "ephemeral"),),
        )


def _data_disk(path: Path, disk: DataDisk, *, zonal: bool) -> Iterator[Finding]:
    if disk.storage_account_type in _UNCACHED:
        yield from _uncached(path, disk, _UNCACHED[disk.storage_account_type], zonal=zonal)
    yield from _size(path, disk)
    yield from _write_accelerator(path, disk)
    copies = disk.create_option == "Copy"
    if copies != (disk.source_resource_id is not None):
        yield Finding(
            Code.DISK,
            (*path, "createOption"),
            "`createOption: Copy` and `sourceResourceId` require each other",
            "set both, or neither",
            also=((*path, "sourceResourceId"),),
        )
    elif disk.create_option == "Empty" and disk.size_gib is None:
        yield Finding(
            Code.MISSING_FIELD,
            (*path, "sizeGiB"),
            "an empty data disk requires `sizeGiB`",
            "add `sizeGiB:`",
        )


def _size(path: Path, disk: DataDisk) -> Iterator[Finding]:
    size = disk.size_gib or 0
    if disk.storage_account_type not in _UNCACHED and size > MAX_DATA_DISK_GIB:
        yield _too_large(path, "a disk of this type", MAX_DATA_DISK_GIB)
    elif (
        disk.storage_account_type not in _UNCACHED
        and size > MAX_CACHED_DISK_GIB
        and disk.caching != "None"
    ):
        yield Finding(
            Code.DISK,
            (*path, "caching"),
            f"Azure does not cache disks of more than {MAX_CACHED_DISK_GIB:,} GiB",
            "write `caching: None`, or use several smaller disks",
            also=((*path, "sizeGiB"),),
        )


def _too_large(path: Path, what: str, most: int) -> Finding:
    return Finding(
        Code.DISK,
        (*path, "sizeGiB"),
        f"{what} can have at most {most:,} GiB",
        "use a smaller disk, or several disks",
        also=((*path, "storageAccountType"),),
    )


def _write_accelerator(path: Path, disk: OsDisk | DataDisk) -> Iterator[Finding]:
    if disk.write_accelerator and disk.caching == "ReadWrite":
        yield Finding(
            Code.DISK,
            (*path, "caching"),
            "Write Accelerator does not support `caching: ReadWrite`",
            "write `caching: ReadOnly` or `caching: None`",
            also=((*path, "writeAccelerator"),),
        )


def _uncached(path: Path, disk: DataDisk, kind: str, *, zonal: bool) -> Iterator[Finding]:
    if disk.caching != "None":
        yield Finding(
            Code.DISK,
            (*path, "caching"),
            f"{kind} do not support host caching",
            "write `caching: None`",
        )
    if not zonal:
        yield Finding(
            Code.DISK,
            (*path, "storageAccountType"),
            f"{kind} require VMs in availability zones",
            "set `placement.zones`, or write `Premium_LRS`",
            also=(("spec", "placement"),),
        )
