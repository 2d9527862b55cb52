"""The data disks that the deletion of a VM would delete, too."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in

if TYPE_CHECKING:
    from controller.spec.values import Fleet
    from providers.base import Document, Instance


def data_disks_deleted_with(instance: Instance) -> tuple[str, ...] | None:
    """Return the names of the data disks that Azure deletes together with a VM; None if its disks are unknown."""
    return None if instance.document is None else data_disks_deleted_in(instance.document)


def data_disks_deleted_in(document: Document) -> tuple[str, ...]:
    """Return the names of the data disks with the delete option in the properties of a VM, or in a template."""
    disks = mappings_in(mapping_in(document, "storageProfile"), "dataDisks")
    deleted = (disk for disk in disks if disk.get("deleteOption") == "Delete")
    return tuple(str(disk.get("name") or f"LUN {disk.get('lun')}") for disk in deleted)


def has_data_disks(fleet: Fleet) -> bool:
    """Whether a template of a fleet has data disks."""
    profiles = (mapping_in(pool.template.document, "storageProfile") for pool in fleet.pools)
    return any(mappings_in(profile, "dataDisks") for profile in profiles)
