"""Reads lists that Azure divides into pages. A list is whole, or an error."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from providers.azure.views import decode
from providers.errors import NotFound, Transient

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Mapping, Sequence

    from providers.azure.http.pipeline import Connection

MAX_PAGES = 200
"""A scale set has at most 1,000 VMs. Azure's pages rarely have fewer than 100, but some are empty."""

_NO_RESOURCE_GROUP = "ResourceGroupNotFound"


class Page[T](Protocol):
    """One page of a list."""

    @property
    def value(self) -> Sequence[T]:
        """The rows. An answer without them is not a list, whatever its status."""
        ...

    @property
    def next_link(self) -> str | None:
        """The URL of the next page; None on the last one."""
        ...


async def read_list[T](
    connection: Connection,
    path: str,
    query: Mapping[str, str],
    page_type: type[Page[T]],
    *,
    region: str,
    name: str,
) -> list[T]:
    """Read all pages of a list. ``name`` describes it in errors.

    The list is empty if Azure says that its resource group does not exist. Any other missing page makes the
    list incomplete, which is ``Transient``.
    """
    pages = read_pages(connection, (path, query), page_type, region=region, name=name)
    return [row async for page in pages for row in page.value]


async def read_pages[T](
    connection: Connection,
    request: tuple[str, Mapping[str, str]],
    page_type: type[Page[T]],
    *,
    region: str,
    name: str,
    max_pages: int = MAX_PAGES,
) -> AsyncGenerator[Page[T]]:
    """Yield the pages of the list with this path and query, with the errors of ``read_list``."""
    pages = 0
    try:
        answer = await connection.get(*request, region=region)
        while pages < max_pages:
            page = decode(answer.body, page_type)
            yield page
            if not page.next_link:
                return
            pages += 1
            answer = await connection.get(page.next_link, region=region)
    except NotFound as error:
        if error.code == _NO_RESOURCE_GROUP and not pages:
            return
        raise Transient("TornList", f"a page of {name} is missing: {error}") from error
    raise Transient("TornList", f"{name} did not end after {max_pages} pages")
