"""Reads resources outside a fleet: whole JSON documents, and the scale sets and VMs of a subscription."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

import msgspec

from providers.azure.fallbacks import Fallback
from providers.azure.network import NETWORK_API
from providers.azure.paging import read_list, read_pages
from providers.azure.reading import COMPUTE_API, gather_limited
from providers.azure.states import power_state, provisioning_state
from providers.azure.views import decode
from providers.azure.vm_model import Reference  # noqa: TC001 -- msgspec reads the annotations
from providers.base import ScaleSetRef
from providers.early_warnings import CapacityReservation
from providers.errors import NotFound, ProviderError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable, Mapping, Sequence

    from providers.azure.http.pipeline import Connection
    from providers.base import Document
    from providers.summary import VmState

_SUBSCRIPTIONS_API = "2022-12-01"
_MAX_STATE_PAGES = 10_000
_VERSIONS = {
    "microsoft.compute/disks": "2023-04-02",
    "microsoft.compute/": COMPUTE_API,
    "microsoft.network/": NETWORK_API,
    "microsoft.insights/datacollectionruleassociations": "2023-03-11",
    "microsoft.insights/": "2022-10-01",
    "microsoft.recoveryservices/": "2024-04-01",
}
"""The api-version by the start of a resource's type. The first match applies."""


class _Resource(msgspec.Struct, frozen=True):
    """What an answer must have to be a resource."""

    id: str
    properties: dict[str, Any]


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[dict[str, Any]]
    next_link: str | None = None


async def read_resources(
    connection: Connection, ids: Sequence[str], query: Mapping[str, str]
) -> list[Document | None]:
    """Read resources by ARM id; None for one that does not exist. Raises ``ProviderError``."""

    async def read(arm_id: str) -> Document | None:
        try:
            answer = await connection.get(arm_id, _query(arm_id, query), region="")
        except NotFound:
            return None
        decode(answer.body, _Resource)
        return decode(answer.body, dict[str, Any])

    return await gather_limited(read, ids, connection.clock)


async def list_resources(connection: Connection, path: str) -> Sequence[Document]:
    """Read all pages of the list at ``path``. Raises ``ProviderError`` if it is incomplete."""
    name = f"the list of {path.rpartition('/')[2]}"
    return await read_list(connection, path, _query(path, {}), _Page, region="", name=name)


def _query(path: str, more: Mapping[str, str]) -> dict[str, str]:
    kind = path.lower().rpartition("/providers/")[2]
    versions = (version for start, version in _VERSIONS.items() if kind.startswith(start))
    return {"api-version": next(versions, _SUBSCRIPTIONS_API), **more}


_GROUP = re.compile(r"/resourceGroups/([^/]+)/", re.IGNORECASE)


class _SetRow(msgspec.Struct, frozen=True):
    id: str
    name: str
    location: str = ""
    tags: dict[str, str] | None = None


class _SetPage(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_SetRow]
    next_link: str | None = None


async def list_vm_states(
    connection: Connection, subscription: str, location: str
) -> AsyncIterator[dict[str, VmState]]:
    """Yield the states of all VMs page by page. The requests count against the limits of ``location``."""
    path = f"/subscriptions/{subscription}/providers/Microsoft.Compute/virtualMachines"
    request = path, {"api-version": COMPUTE_API, "statusOnly": "true"}
    async for page in read_pages(
        connection,
        request,
        StatePage,
        region=location,
        name="the list of VMs",
        max_pages=_MAX_STATE_PAGES,
    ):
        yield states_of(page.value)


async def list_scale_sets(
    connection: Connection, subscription: str
) -> dict[ScaleSetRef, Mapping[str, str]]:
    """The tags of all scale sets that the identity may read. Raises ``ProviderError``."""
    rows = await read_list(
        connection,
        f"/subscriptions/{subscription}/providers/Microsoft.Compute/virtualMachineScaleSets",
        {"api-version": COMPUTE_API},
        _SetPage,
        region="",
        name="the list of scale sets",
    )
    return {
        ScaleSetRef(subscription, group[1], row.name, row.location): row.tags or {}
        for row in rows
        if (group := _GROUP.search(row.id))
    }


class _ReservedSize(msgspec.Struct, frozen=True):
    name: str
    capacity: int


class _ReservationProperties(msgspec.Struct, frozen=True, rename="camel"):
    virtual_machines_associated: list[Reference] | None = None


class _Reservation(msgspec.Struct, frozen=True):
    sku: _ReservedSize
    name: str = ""
    zones: list[str] | None = None
    properties: _ReservationProperties = _ReservationProperties()


class _ReservationPage(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_Reservation]
    next_link: str | None = None


async def list_reservations(
    connection: Connection, location: str, group: str
) -> list[CapacityReservation] | None:
    """List the reservations of a capacity reservation group; None if they cannot be read."""
    path, query = f"{group}/capacityReservations", {"api-version": COMPUTE_API}
    try:
        rows = await read_list(
            connection, path, query, _ReservationPage, region=location, name="the reservations"
        )
        rows = [await _with_users(connection, location, path, row) for row in rows]
    except ProviderError:
        return None
    return [
        CapacityReservation(
            row.sku.name,
            row.zones[0] if row.zones else None,
            row.sku.capacity,
            frozenset(
                one.id.lower() for one in row.properties.virtual_machines_associated or () if one.id
            ),
        )
        for row in rows
    ]


async def _with_users(
    connection: Connection, location: str, path: str, listed: _Reservation
) -> _Reservation:
    """Return a reservation with its VMs. It is read by name if the list says nothing about them."""
    if listed.properties.virtual_machines_associated is not None or not listed.name:
        return listed
    query = {"api-version": COMPUTE_API}
    answer = await connection.get(f"{path}/{listed.name}", query, region=location)
    whole = decode(answer.body, _Reservation)
    if whole.properties.virtual_machines_associated:
        connection.fallbacks.note(Fallback.RESERVATIONS_BY_NAME)
    return whole


class _Status(msgspec.Struct, frozen=True):
    code: str = ""


class _View(msgspec.Struct, frozen=True):
    statuses: tuple[_Status, ...] = ()


class _Properties(msgspec.Struct, frozen=True, rename="camel"):
    provisioning_state: str = ""
    instance_view: _View = _View()


class _Row(msgspec.Struct, frozen=True):
    id: str
    properties: _Properties = _Properties()


class StatePage(msgspec.Struct, frozen=True, rename="camel"):
    """One page of the list."""

    value: list[_Row]
    next_link: str | None = None


def states_of(rows: Iterable[_Row]) -> dict[str, VmState]:
    """The state of each VM, by its ARM id in lower case."""
    return {row.id.lower(): _state(row.properties) for row in rows}


def _state(properties: _Properties) -> VmState:
    # Codes look like ProvisioningState/failed/AllocationFailed and PowerState/running.
    codes = {
        kind.lower(): rest.partition("/")[0]
        for kind, _, rest in (one.code.partition("/") for one in properties.instance_view.statuses)
    }
    provisioning = properties.provisioning_state or codes.get("provisioningstate", "")
    return provisioning_state(provisioning), power_state(codes.get("powerstate", ""))
