"""What the requests to services beside a scale set have in common: checked ids, whole lists, and a short timeout."""

from __future__ import annotations

import asyncio
import re
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any

import msgspec

from providers.azure.views import decode
from providers.companions import NAME, is_id_of
from providers.documents import mapping_in
from providers.errors import NotFound, OutcomeUnknown, Rejected, Throttled, Transient

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping

    from providers.azure.http.pipeline import Connection

MAX_PAGES = 200
NETWORK_QUERY = {"api-version": "2024-03-01"}
MAX_SECONDS = 45.0
"""The work on the fleet waits for these calls."""
_REMEMBERED = 5000


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[dict[str, Any]]
    next_link: str | None = None


def checked(kind: str, resource: str) -> str:
    """Return an ARM id. Raises ``Rejected`` unless it names one resource of this type."""
    if not is_id_of(kind, resource):
        raise Rejected("InvalidResourceId", f"{resource} is not the id of one of {kind}")
    return resource


def checked_name(name: str) -> str:
    """Return a name. Raises ``Rejected`` unless it is one segment of a path."""
    if not re.fullmatch(NAME, name):
        raise Rejected("InvalidResourceName", f"{name} is not the name of a resource")
    return name


@asynccontextmanager
async def bounded(*, mutation: bool = False) -> AsyncIterator[None]:
    """End a call in time, and keep the throttling of its service from stopping the fleet.

    The connection still waits for ``Retry-After`` before it sends more to that service.
    """
    try:
        async with asyncio.timeout(MAX_SECONDS):
            yield
    except TimeoutError:
        kind = OutcomeUnknown if mutation else Transient
        raise kind("Timeout", f"no answer within {MAX_SECONDS:.0f} seconds") from None
    except Throttled as error:
        raise Transient(error.code, error.message) from error


def remember[T](known: dict[str, T], key: str, value: T) -> None:
    """Add an entry, and forget the oldest if there are too many."""
    known[key] = value
    if len(known) > _REMEMBERED:
        del known[next(iter(known))]


async def read_properties(connection: Connection, region: str, resource: str) -> Mapping[str, Any]:
    """Read the properties of a resource of Microsoft.Network."""
    answer = await connection.get(resource, NETWORK_QUERY, region=region)
    properties = mapping_in(decode(answer.body, dict[str, Any]), "properties")
    if not properties:
        raise Transient("TornAnswer", f"Azure's answer has no properties for {resource}")
    return properties


async def whole_list(
    connection: Connection, path: str, query: Mapping[str, str], region: str
) -> list[dict[str, Any]]:
    """Read all pages of a list below a resource. Raises ``NotFound`` only if that resource does not exist."""
    page = decode((await connection.get(path, query, region=region)).body, _Page)
    rows = list(page.value)
    for _ in range(MAX_PAGES):
        if not page.next_link:
            return rows
        try:
            page = decode((await connection.get(page.next_link, region=region)).body, _Page)
        except NotFound as error:
            raise Transient("TornList", f"a page of {path} is missing: {error}") from error
        rows += page.value
    raise Transient("TornList", f"{path} did not end after {MAX_PAGES} pages")
