"""Lets a dry run over many fleets list the scale sets of a resource group instead of reading each of them.

That halves its requests. A list may be outdated, so nothing that changes a fleet uses one. Nobody waits for a list: until
it is there, and whenever it leaves a doubt, scale sets are read by name.
"""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

from providers.azure.shared_reads import SHARED_SECONDS
from providers.base import ProvisioningState
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Mapping

    from providers.azure.http.rate_limits import Clock
    from providers.base import ScaleSet, ScaleSetRef

MIN_CALLS = 20
"""A group is listed if this many of its scale sets were asked for within ``SHARED_SECONDS``."""

CALLS_PER_PAGE = 4
"""It takes at least this many for each page of its last list, so that a list saves requests."""


class SetReader(Protocol):
    """Reads the scale set ``ref``, and the others of its resource group."""

    ref: ScaleSetRef

    async def scale_set(self) -> ScaleSet | None:
        """Read it by name."""
        ...

    def scale_sets_of_group(self) -> AsyncGenerator[Mapping[str, ScaleSet]]:
        """Yield the pages of the list, by name in lower case."""
        ...


@dataclass(slots=True)
class _Group:
    """``task`` stays set after a list that has failed or was too slow, so that no other is started."""

    calls: deque[float] = field(default_factory=deque)
    rows: dict[str, ScaleSet] = field(default_factory=dict)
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

    async def scale_set(self, reader: SetReader, clock: Clock) -> ScaleSet | None:
        """Return the reader's scale set, as it was at most ``SHARED_SECONDS`` ago; None if it does not exist."""
        now = clock.elapsed
        group = self._groups.setdefault(reader.ref.resource_group_id.lower(), _Group())
        group.note_call(now)
        if now <= group.valid_until:
            if row := group.rows.get(reader.ref.name.lower()):
                return row
        elif group.is_worth_listing:
            group.task = asyncio.create_task(_list(reader, clock, group))
        return await reader.scale_set()

    async def close(self) -> None:
        """Cancel the lists that have not ended."""
        running = [one.task for one in self._groups.values() if one.task and one.task.cancel()]
        self._groups.clear()
        if running:
            await asyncio.wait(running)


async def _list(reader: SetReader, clock: Clock, group: _Group) -> None:
    valid_until = clock.elapsed + SHARED_SECONDS
    pages: list[Mapping[str, ScaleSet]] = []
    with suppress(ProviderError):
        async with aclosing(reader.scale_sets_of_group()) as reading:
            async for page in reading:
                if clock.elapsed > valid_until:
                    return
                pages.append(page)
        group.rows = {name: row for page in pages for name, row in page.items() if _is_settled(row)}
        group.valid_until, group.pages, group.task = valid_until, len(pages), None


def _is_settled(row: ScaleSet) -> bool:
    """Whether a row has all that a read by name shows, and no change is in progress."""
    return bool(row.etag) and row.provisioning_state is ProvisioningState.SUCCEEDED
