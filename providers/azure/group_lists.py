"""The NICs, disks and addresses of large resource groups, listed once for all their fleets.

A group with 100,000 VMs has 200 pages of them. A list that fits on one page is never kept.
"""

from __future__ import annotations

import asyncio
import re
import zlib
from collections import defaultdict
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

import msgspec

from providers.errors import Transient

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Collection, Sequence

    from providers.azure.http.rate_limits import Clock
    from providers.base import OrphanQuery, ScaleSetRef

SECONDS_PER_PAGE = 5.0
MAX_SECONDS = 900.0
"""A list is used longer the more pages it has, up to this time."""

MAX_WAIT_SECONDS = 15.0
"""How long a routine search waits for a list, so that it delays no replacement. The fleet's next search uses the list."""

MAX_SECONDS_FOR_NAMES = 60.0
"""The same if a new process searches it for VMs that the list of VMs lacks. Azure's own lists may be as old."""

_NAME_PREFIX = re.compile(r"[^_]*?(?=\d{6}|_)|.{0,4}")


class Row(msgspec.Struct, frozen=True):
    """A resource in ARM's list."""

    id: str
    name: str = ""
    type: str = ""
    tags: dict[str, str] | None = None


class Page(Protocol):
    """One page of the list."""

    @property
    def value(self) -> Sequence[Row]:
        """The rows."""
        ...

    @property
    def next_link(self) -> str | None:
        """The URL of the next page; None on the last one."""
        ...


@dataclass(slots=True)
class _Listing:
    """The rows of a group by the beginning of their names, compressed: as objects they take a kilobyte each.

    ``changes`` is the number of changes that were sent before the list was requested.
    """

    started: float
    changes: int
    ended: float = 0.0
    pages: int = 0
    rows: dict[str, list[bytes]] = field(default_factory=lambda: defaultdict(list))
    tag_values: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))

    def add(self, page: Sequence[Row]) -> None:
        self.pages += 1
        by_name_prefix: dict[str, list[Row]] = defaultdict(list)
        for row in page:
            found = _NAME_PREFIX.match(row.name.lower())
            by_name_prefix[found[0] if found else ""].append(row)
        for name_prefix, rows in by_name_prefix.items():
            self.rows[name_prefix].append(zlib.compress(msgspec.msgpack.encode(rows), 1))
            self.tag_values[name_prefix].update(*((row.tags or {}).values() for row in rows))

    def is_recent(self, now: float, longest: float) -> bool:
        is_slow = self.ended - self.started >= MAX_WAIT_SECONDS
        return now - self.ended <= min(
            longest, MAX_SECONDS if is_slow else self.pages * SECONDS_PER_PAGE
        )

    def find(self, prefixes: Collection[str], owner: str) -> list[Row]:
        """At least the rows with one of these prefixes, and those that are named like one with ``owner`` in a tag."""
        starts = tuple(one.lower() for one in prefixes)
        if owner:
            starts += tuple(
                name_prefix for name_prefix, values in self.tag_values.items() if owner in values
            )
        return [
            row
            for name_prefix, parts in self.rows.items()
            if name_prefix.startswith(starts) or any(one.startswith(name_prefix) for one in starts)
            for part in parts
            for row in msgspec.msgpack.decode(zlib.decompress(part), type=list[Row])
        ]


@dataclass(slots=True)
class GroupLists:
    """The latest list of each large resource group."""

    _listings: dict[str, _Listing] = field(default_factory=dict)
    _changes: int = 0
    _changed_at: dict[str, int] = field(default_factory=dict)
    _reading: dict[str, asyncio.Task[_Listing]] = field(default_factory=dict)
    _gave_up: set[str] = field(default_factory=set)

    def note_change(self, ref: ScaleSetRef) -> None:
        """Resources of this scale set have changed, so that it needs a newer list."""
        self._changes += 1
        self._changed_at[ref.id.lower()] = self._changes

    async def close(self) -> None:
        """Cancel the lists that are being read."""
        running = [task for task in self._reading.values() if task.cancel()]
        self._reading.clear()
        if running:
            await asyncio.wait(running)

    async def rows(
        self, ref: ScaleSetRef, wanted: OrphanQuery, clock: Clock, pages: AsyncGenerator[Page]
    ) -> Sequence[Row]:
        """At least the rows that the query asks for. ``pages`` are read if there is no recent list.

        Raises the errors of ``pages``, and ``Transient`` if the list is not ready in time or is older than a change.
        """
        group, new = ref.resource_group_id.lower(), _Listing(clock.elapsed, self._changes)
        listing = self._usable(ref, wanted, new.started)
        if listing is None and group not in self._reading:
            first = await anext(pages, None)
            if first is None or not first.next_link:
                await pages.aclose()
                self._listings.pop(group, None)
                return first.value if first else ()
            listing = self._usable(ref, wanted, clock.elapsed)
            if listing is None and group not in self._reading:
                task = asyncio.create_task(self._read(group, new, first, pages, clock))
                # It can fail while no caller is waiting.
                task.add_done_callback(lambda done: done.cancelled() or done.exception())
                self._reading[group] = task
            else:
                await pages.aclose()
        listing = listing or await self._wait(ref, wanted)
        self._gave_up.discard(ref.id.lower())
        return listing.find(wanted.likely_prefixes or (wanted.prefix,), wanted.owner)

    async def _wait(self, ref: ScaleSetRef, wanted: OrphanQuery) -> _Listing:
        task = self._reading[ref.resource_group_id.lower()]
        await asyncio.wait([task], timeout=MAX_WAIT_SECONDS if wanted.prefix else None)
        if not task.done() or task.cancelled() or self._is_older(task.result(), ref):
            self._gave_up.add(ref.id.lower())
            raise Transient(
                "ListNotReady", f"the resources of {ref.resource_group} are still being listed"
            )
        return task.result()

    async def _read(
        self,
        group: str,
        listing: _Listing,
        first: Page,
        rest: AsyncGenerator[Page],
        clock: Clock,
    ) -> _Listing:
        try:
            listing.add(first.value)
            async for page in rest:
                listing.add(page.value)
            listing.ended = clock.elapsed
            self._listings[group] = listing
            return listing
        finally:
            self._reading.pop(group, None)

    def _is_older(self, listing: _Listing, ref: ScaleSetRef) -> bool:
        return listing.changes < self._changed_at.get(ref.id.lower(), 0)

    def _usable(self, ref: ScaleSetRef, wanted: OrphanQuery, now: float) -> _Listing | None:
        listing = self._listings.get(ref.resource_group_id.lower())
        if listing is None or self._is_older(listing, ref):
            return None
        if wanted.prefix and ref.id.lower() in self._gave_up:
            # A fleet that searches rarely would otherwise give up on each new list.
            return listing
        longest = MAX_SECONDS if wanted.prefix else MAX_SECONDS_FOR_NAMES
        return listing if listing.is_recent(now, longest) else None
