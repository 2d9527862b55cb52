"""Reads from templates whether a resource is kept when its VM is deleted."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import tags
from providers.base import OrphanKind
from providers.documents import mapping_in, mappings_in

if TYPE_CHECKING:
    from controller.spec.values import Fleet, Template
    from providers.base import Document, OrphanedResource

_PUBLIC_IP = "publicIPAddressConfiguration"


def is_retained(fleet: Fleet, resource: OrphanedResource) -> bool:
    """Whether the spec says that a resource is kept when its VM is deleted.

    A disk has the fingerprint of its template in a tag. If that template is no longer in the spec, the answer is False.
    Other resources have no such tag: one template that keeps them is enough.
    """
    if resource.kind is OrphanKind.DISK:
        template = _template_of(fleet, resource)
        return template is not None and _keeps(_disks(template, resource))
    return any(_keeps(_network_entries(pool.template, resource.kind)) for pool in fleet.pools)


def _keeps(entries: list[Document]) -> bool:
    return not entries or any(entry.get("deleteOption") != "Delete" for entry in entries)


def _template_of(fleet: Fleet, disk: OrphanedResource) -> Template | None:
    fingerprint = disk.tags.get(tags.TEMPLATE)
    found = (pool.template for pool in fleet.pools if tags.created_from(pool.template, fingerprint))
    return next(found, None)


def _disks(template: Template, disk: OrphanedResource) -> list[Document]:
    profile = mapping_in(template.document, "storageProfile")
    return [mapping_in(profile, "osDisk")] if disk.os_disk else mappings_in(profile, "dataDisks")


def _network_entries(template: Template, kind: OrphanKind) -> list[Document]:
    """The properties of the NICs or public IP addresses in a template."""
    profile = mapping_in(template.document, "networkProfile")
    nics = [
        mapping_in(nic, "properties")
        for nic in mappings_in(profile, "networkInterfaceConfigurations")
    ]
    if kind is OrphanKind.INTERFACE:
        return nics
    return [
        mapping_in(configuration, "properties")
        for nic in nics
        for entry in mappings_in(nic, "ipConfigurations")
        if (configuration := mapping_in(mapping_in(entry, "properties"), _PUBLIC_IP))
    ]
