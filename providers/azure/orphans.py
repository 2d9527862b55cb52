"""Orphaned resources: listed for the whole resource group, read by id, tagged and deleted.

ARM's resource list has all three kinds with their tags, 1,000 rows for each request, but is some seconds old and
does not show whether a resource is in use. So resources are read by id before they are changed. Tags are changed
with ARM's tags API, which needs no permission to write the resource.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime  # noqa: TC003 -- msgspec looks for it when it decodes
from typing import TYPE_CHECKING

import msgspec

from providers.azure.group_lists import Row  # noqa: TC001 -- msgspec looks for it when it decodes
from providers.azure.network import NETWORK_API
from providers.azure.paging import read_pages
from providers.azure.reading import COMPUTE_API, gather_limited
from providers.azure.states import in_utc
from providers.azure.tags import RESOURCES_API, change_tags
from providers.azure.views import decode
from providers.azure.vm_model import Reference  # noqa: TC001 -- msgspec looks for it when it decodes
from providers.base import OrphanedResource, OrphanKind, SingleDelete
from providers.errors import Forbidden, NotFound

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator

    from providers.azure.group_lists import GroupLists
    from providers.azure.http.pipeline import Connection
    from providers.azure.http.responses import Answer
    from providers.azure.paging import Page
    from providers.base import OrphanQuery, ScaleSetRef, SweepOperation

DISKS_API = "2024-03-02"

_KINDS = {
    "microsoft.network/networkinterfaces": OrphanKind.INTERFACE,
    "microsoft.compute/disks": OrphanKind.DISK,
    "microsoft.network/publicipaddresses": OrphanKind.ADDRESS,
}
_FILTER = " or ".join(
    f"resourceType eq '{kind}'"
    for kind in (
        "Microsoft.Network/networkInterfaces",
        "Microsoft.Compute/disks",
        "Microsoft.Network/publicIPAddresses",
    )
)
_MAX_PAGES = 2000
_FREE_DISK = "unattached"


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[Row]
    next_link: str | None = None


class _Properties(msgspec.Struct, frozen=True, rename="camel"):
    """The properties of all three kinds that show whether the resource is in use."""

    virtual_machine: Reference | None = None
    private_endpoint: Reference | None = None
    ip_configuration: Reference | None = None
    nat_gateway: Reference | None = None
    disk_state: str = ""
    os_type: str | None = None
    delete_option: str = ""
    # Unlike the others, this name begins with a capital letter.
    last_used: datetime | None = msgspec.field(default=None, name="LastOwnershipUpdateTime")
    time_created: datetime | None = None


class _Resource(msgspec.Struct, frozen=True, rename="camel"):
    id: str
    properties: _Properties = _Properties()
    tags: dict[str, str] | None = None
    managed_by: str | None = None
    managed_by_extended: list[str] | None = None


class _OsDisk(msgspec.Struct, frozen=True, rename="camel"):
    create_option: str = ""


class _Storage(msgspec.Struct, frozen=True, rename="camel"):
    os_disk: _OsDisk = _OsDisk()


class _OwnerProperties(msgspec.Struct, frozen=True, rename="camel"):
    time_created: datetime | None = None
    storage_profile: _Storage = _Storage()


class _Owner(msgspec.Struct, frozen=True, rename="camel"):
    """The properties of a VM that tell whether a disk may belong to it."""

    properties: _OwnerProperties = _OwnerProperties()

    @property
    def created_with_disk(self) -> datetime | None:
        """Creation time of the VM and its OS disk; None if it is unknown or the disk is older than the VM."""
        properties = self.properties
        from_image = properties.storage_profile.os_disk.create_option.lower() == "fromimage"
        return in_utc(properties.time_created) if from_image else None


@dataclass(frozen=True, slots=True)
class OrphanedResources:
    """The orphaned resources of one resource group."""

    connection: Connection
    ref: ScaleSetRef
    lists: GroupLists

    async def search(self, wanted: OrphanQuery) -> tuple[OrphanedResource, ...] | None:
        """The requested resources that exist; None without the permission to list them."""
        if wanted.named:
            return await self._named(wanted)
        try:
            rows = await self.lists.rows(self.ref, wanted, self.connection.clock, self._pages())
        except Forbidden:
            return None
        return tuple(
            OrphanedResource(row.id, _KINDS[row.type.lower()], row.tags or {})
            for row in rows
            if row.type.lower() in _KINDS and row.name.lower().startswith(wanted.prefix.lower())
        )

    async def sweep(self, resource_id: str, operation: SweepOperation) -> None:
        """Tag an orphaned resource, or start to delete it. Deleting one that does not exist succeeds."""
        if isinstance(operation, SingleDelete):
            query = {"api-version": _version(resource_id)}
            try:
                await self.connection.change("DELETE", resource_id, query, region=self.ref.location)
            except NotFound:
                return
            return
        await change_tags(self.connection, self.ref.location, resource_id, operation.tags)

    def _pages(self) -> AsyncGenerator[Page[Row]]:
        query = {"api-version": RESOURCES_API, "$filter": _FILTER}
        return read_pages(
            self.connection,
            (f"{self.ref.resource_group_id}/resources", query),
            _Page,
            region=self.ref.location,
            name="the list of resources",
            max_pages=_MAX_PAGES,
        )

    async def _named(self, wanted: OrphanQuery) -> tuple[OrphanedResource, ...]:
        owners = sorted(set(wanted.named.values()))
        clock = self.connection.clock
        vms = dict(zip(owners, await gather_limited(self._vm, owners, clock), strict=True))
        resources = await gather_limited(self._resource, tuple(wanted.named), clock)
        return tuple(
            _confirmed(_KINDS[_type_of(resource_id)], found, vms[wanted.named[resource_id]])
            for resource_id, found in zip(wanted.named, resources, strict=True)
            if found is not None
        )

    async def _resource(self, resource_id: str) -> _Resource | None:
        try:
            answer = await self._get(resource_id, {"api-version": _version(resource_id)})
        except NotFound:
            return None
        return decode(answer.body, _Resource)

    async def _vm(self, name: str) -> _Owner | None:
        """The VM with this name in the resource group, in any scale set or none."""
        try:
            answer = await self._get(self.ref.instance_id(name), {"api-version": COMPUTE_API})
        except NotFound:
            return None
        return decode(answer.body, _Owner)

    async def _get(self, path: str, query: dict[str, str]) -> Answer:
        return await self.connection.get(path, query, region=self.ref.location)


def _confirmed(kind: OrphanKind, found: _Resource, owner: _Owner | None) -> OrphanedResource:
    return OrphanedResource(
        id=found.id,
        kind=kind,
        tags=found.tags or {},
        confirmed=True,
        used_by=_used_by(found),
        owner_exists=owner is not None,
        created_at=in_utc(found.properties.time_created) if kind is OrphanKind.DISK else None,
        owner_created_at=None if owner is None else owner.created_with_disk,
        os_disk=found.properties.os_type is not None,
        deleted_with_nic=found.properties.delete_option == "Delete",
        last_used_at=in_utc(found.properties.last_used),
    )


def _used_by(found: _Resource) -> str | None:
    """The resource that uses this one. For a disk that is not free and has no user, its state."""
    properties = found.properties
    links = (properties.virtual_machine, properties.private_endpoint, properties.ip_configuration)
    users = [link.id for link in (*links, properties.nat_gateway) if link is not None and link.id]
    users += [one for one in (found.managed_by, *(found.managed_by_extended or ())) if one]
    if not users and properties.disk_state.lower() not in {"", _FREE_DISK}:
        users = [f"state {properties.disk_state}"]
    return users[0] if users else None


def _type_of(resource_id: str) -> str:
    """The resource type, such as ``microsoft.network/networkinterfaces``. Raises ``NotFound`` for other types."""
    kind = "/".join(resource_id.rpartition("/providers/")[2].split("/")[:2]).lower()
    if kind not in _KINDS:
        raise NotFound("ResourceNotFound", f"{resource_id} is not a NIC, disk or public IP address")
    return kind


def _version(resource_id: str) -> str:
    return DISKS_API if _KINDS[_type_of(resource_id)] is OrphanKind.DISK else NETWORK_API
