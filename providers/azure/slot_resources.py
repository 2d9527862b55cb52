"""Disks, snapshots and NICs of slots. Shapes: Disks REST API 2024-03-02, Network REST API 2023-11-01.

The Disks API has no conditional requests. A PUT that arrives for an existing disk all the same cannot erase it: Azure refuses
other creation data, another zone and a smaller size.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime  # noqa: TC003 -- msgspec looks for it when it decodes
from typing import TYPE_CHECKING, Any

import msgspec

from providers import nic_settings
from providers.azure.network import NETWORK_API
from providers.azure.orphans import DISKS_API
from providers.azure.paging import read_list
from providers.azure.reading import gather_limited
from providers.azure.request_bodies import tags_body
from providers.azure.states import in_utc
from providers.azure.tags import change_tags
from providers.azure.views import decode
from providers.azure.vm_model import Reference  # noqa: TC001 -- msgspec looks for it when it decodes
from providers.errors import PRECONDITION_FAILED, Conflict, NotFound, need_etag
from providers.slots import DiskGrowth, ResourceState, ResourceType, SlotResource

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.azure.http.pipeline import Connection
    from providers.base import ScaleSetRef
    from providers.slots import ResourceRequest


class _Row(msgspec.Struct, frozen=True):
    id: str
    name: str = ""


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_Row]
    next_link: str | None = None


class _Properties(msgspec.Struct, frozen=True, rename="camel"):
    provisioning_state: str = ""
    virtual_machine: Reference | None = None
    size: int = msgspec.field(default=0, name="diskSizeGB")
    last_used: datetime | None = msgspec.field(default=None, name="LastOwnershipUpdateTime")
    time_created: datetime | None = None


class _Sku(msgspec.Struct, frozen=True):
    name: str = ""


class _Resource(msgspec.Struct, frozen=True, rename="camel"):
    id: str
    properties: _Properties
    sku: _Sku = _Sku()
    tags: dict[str, str] | None = None
    zones: list[str] | None = None
    managed_by: str | None = None


@dataclass(frozen=True, slots=True)
class SlotResources:
    """The resources of slots in one resource group."""

    connection: Connection
    ref: ScaleSetRef

    async def read(self, ids: Sequence[str], prefixes: Sequence[str]) -> tuple[SlotResource, ...]:
        """Read these resources, and the listed disks whose names begin with one of ``prefixes``."""
        listed = await self._disks(tuple(one.lower() for one in prefixes)) if prefixes else []
        wanted = tuple({one.lower(): one for one in (*ids, *listed)}.values())
        found = await gather_limited(self._resource, wanted, self.connection.clock)
        return tuple(one for one in found if one is not None)

    async def put(self, request: ResourceRequest | DiskGrowth) -> None:
        """Start to create a resource, to change a NIC, or to enlarge a disk."""
        if isinstance(request, DiskGrowth):
            await self._change(
                "PATCH", request.id, {"properties": {"diskSizeGB": request.size_gib}}
            )
            return
        found = await self._read(request.id)
        if found is None:
            await self._create(request)
        elif ResourceType.NIC.includes(request.id):
            await self._change_nic(request, found)
        else:
            raise Conflict(PRECONDITION_FAILED, f"{request.id} already exists")

    async def _change_nic(self, request: ResourceRequest, found: bytes) -> None:
        """A PUT replaces the whole NIC, so it has all that was read, and is sent only for a change of the settings."""
        tags, nic = decode(found, _Resource).tags or {}, decode(found, dict[str, Any])
        properties = nic_settings.changed(nic["properties"], request.document, request.earlier)
        if properties is None:
            await change_tags(self.connection, self.ref.location, request.id, request.tags)
            return
        body = {**nic, **tags_body(tags, request.tags), "properties": properties}
        await self._change("PUT", request.id, body, need_etag(nic.get("etag"), request.id))

    async def _create(self, request: ResourceRequest) -> None:
        body: dict[str, object] = {
            "location": self.ref.location,
            "tags": dict(request.tags),
            "properties": dict(request.document),
        }
        if request.zone is not None:
            body["zones"] = [request.zone]
        if request.sku:
            body["sku"] = {"name": request.sku}
        await self._change("PUT", request.id, body)

    async def _disks(self, prefixes: tuple[str, ...]) -> list[str]:
        rows = await read_list(
            self.connection,
            f"{self.ref.resource_group_id}/providers/{ResourceType.DISK}",
            {"api-version": DISKS_API},
            _Page,
            region=self.ref.location,
            name="the list of disks",
        )
        return [row.id for row in rows if row.name.lower().startswith(prefixes)]

    async def _read(self, resource_id: str) -> bytes | None:
        try:
            answer = await self.connection.get(
                resource_id, _query(resource_id), region=self.ref.location
            )
        except NotFound:
            return None
        return answer.body

    async def _resource(self, resource_id: str) -> SlotResource | None:
        body = await self._read(resource_id)
        if body is None:
            return None
        found = decode(body, _Resource)
        properties, vm = found.properties, found.properties.virtual_machine
        return SlotResource(
            id=found.id,
            state=ResourceState.of(properties.provisioning_state),
            tags=found.tags or {},
            zone=found.zones[0] if found.zones else None,
            used_by=found.managed_by or (vm.id if vm else None) or None,
            size_gib=properties.size,
            sku=found.sku.name,
            created_at=in_utc(properties.time_created),
            last_used_at=in_utc(properties.last_used),
        )

    async def _change(
        self, method: str, resource_id: str, body: dict[str, object], etag: str | None = None
    ) -> None:
        await self.connection.change(
            method, resource_id, _query(resource_id), region=self.ref.location, body=body, etag=etag
        )


def _query(resource_id: str) -> dict[str, str]:
    return {"api-version": NETWORK_API if ResourceType.NIC.includes(resource_id) else DISKS_API}
