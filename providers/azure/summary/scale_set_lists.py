"""Lets a dry run over many fleets list the scale sets of a resource group instead of reading each of them.

That halves its requests. A list may be outdated, so nothing that changes a fleet uses one. Nobody waits for a list: until
it is there, and whenever it leaves a doubt, scale sets are read by name.
"""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import msgspec

from providers.azure.documents.views import ScaleSetBody, scale_set_of
from providers.azure.paging import read_pages
from providers.azure.reading import COMPUTE_API
from providers.azure.summary.shared_reads import SHARED_SECONDS
from providers.errors import ProviderError

if TYPE_CHECKING:
    from providers.azure.reading import Reader
    from providers.base import ScaleSet

MIN_CALLS = 20
"""A group is listed if this many of its scale sets were asked for within ``SHARED_SECONDS``."""

CALLS_PER_PAGE = 4
"""It takes at least this many for each page of its last list, so that a list saves requests."""


class _Row(ScaleSetBody, frozen=True, gc=False):
    name: str = ""


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_Row]
    next_link: str | None = None


@dataclass(slots=True)
class _Group:
    """``task`` stays set after a list that has failed or was too slow, so that no other is started."""

    calls: deque[float] = field(default_factory=deque)
    rows: dict[str, _Row] = field(default_factory=dict)
    valid_until: float = float("-inf")
    pages: int = 0
    task: asyncio.Task[None] | None = None

    def note_call(self, now: float) -> None:
        self.calls.append(now)
        while now - self.calls[0] > SHARED_SECONDS:
            self.calls.popleft()

    @property
    def is_worth_listing(self) -> bool:
        return self.task is None and len(self.calls) >= max(MIN_CALLS, CALLS_PER_PAGE * self.pages)


class ScaleSetLists:
    """The latest list of each resource group."""

    def __init__(self) -> None:
        self._groups: dict[str, _Group] = {}

    async def scale_set(self, reader: Reader) -> ScaleSet | None:
        """Return the reader's scale set, as it was at most ``SHARED_SECONDS`` ago; None if it does not exist."""
        now = reader.connection.clock.elapsed
        group = self._groups.setdefault(reader.ref.resource_group_id.lower(), _Group())
        group.note_call(now)
        if now <= group.valid_until:
            if row := group.rows.get(reader.ref.name.lower()):
                return scale_set_of(row)
        elif group.is_worth_listing:
            group.task = asyncio.create_task(_list(reader, group))
        return await reader.scale_set()

    async def close(self) -> None:
        """Cancel the lists that have not ended."""
        running = [one.task for one in self._groups.values() if one.task and one.task.cancel()]
        self._groups.clear()
        if running:
            await asyncio.wait(running)


async def _list(reader: Reader, group: _Group) -> None:
    connection, ref = reader.connection, reader.ref
    valid_until = connection.clock.elapsed + SHARED_SECONDS
    path = f"{ref.resource_group_id}/providers/Microsoft.Compute/virtualMachineScaleSets"
    request = path, {"api-version": COMPUTE_API}
    reading = read_pages(
        connection, request, _Page, region=ref.location, name="the list of scale sets"
    )
    pages: list[list[_Row]] = []
    with suppress(ProviderError):
        async with aclosing(reading):
            async for page in reading:
                if connection.clock.elapsed > valid_until:
                    return
                pages.append(list(page.value))
        group.rows = {row.name.lower(): row for page in pages for row in page if _is_settled(row)}
        group.valid_until, group.pages, group.task = valid_until, len(pages), None


def _is_settled(row: _Row) -> bool:
    """Whether a row has all that a read by name shows, and no change is in progress."""
    return bool(row.etag) and row.properties.provisioning_state == "Succeeded"
