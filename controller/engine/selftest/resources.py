"""Reads, creates and deletes single resources by ARM id, and waits for the result."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from controller.engine.observe.retries import read_with_retries
from controller.engine.selftest.scratch import SelftestError
from providers.documents import mapping_in
from providers.errors import CallError, Conflict, Locked, NotFound, Rejected

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from controller.engine.system.clock import DaemonClock
    from providers.base import Document
    from providers.plain_requests import PlainRequests

_VERSIONS = {
    "microsoft.compute/disks": "2023-04-02",
    "microsoft.compute/": "2024-07-01",
    "microsoft.network/": "2024-03-01",
    "microsoft.authorization/": "2022-04-01",
    "/subscriptions/": "2021-04-01",
}
"""The api-version by the start of a resource's type. The first match applies."""

_WAIT_SECONDS = 600
_LAG_SECONDS = 180
"""For this long Azure may refuse a deletion because of a lock or a VM that is gone."""
_MAX_PAUSE_SECONDS = 5


@dataclass(frozen=True, slots=True)
class Resources:
    """Methods raise ``ProviderError``, and ``SelftestError`` if a change fails or does not end."""

    provider: PlainRequests
    clock: DaemonClock

    async def read(self, resource: str, expand: str = "") -> Document | None:
        """Read a resource; None if it does not exist."""
        query = _query(resource) | ({"$expand": expand} if expand else {})
        try:
            return await read_with_retries(
                partial(self.provider.send, "GET", resource, query), self.clock
            )
        except NotFound:
            return None

    async def read_list(self, path: str) -> Sequence[Document]:
        """Read a whole list."""
        read = partial(self.provider.send_list, path, _query(path))
        return await read_with_retries(read, self.clock)

    async def create(self, resource: str, body: Document) -> None:
        """Create a resource, and wait until it is ready."""
        await self.provider.send("PUT", resource, _query(resource), body)
        async for _ in self._attempts():
            found = await self.read(resource)
            if _state(found) in {"Failed", "Canceled"}:
                raise SelftestError(f"Azure could not create {name_of(resource)}")
            # Some types have no state.
            if found is not None and _state(found) in {"Succeeded", None}:
                return
        raise SelftestError(f"Azure has not created {name_of(resource)} in time")

    async def delete(
        self, resource: str, send: Callable[[], Awaitable[None]] | None = None
    ) -> None:
        """Delete a resource if it exists, with a DELETE or with ``send``, and wait until it is gone."""
        why, started = "", self.clock.elapsed
        async for _ in self._attempts():
            try:
                found = await self.read(resource)
                if found is None:
                    return
                if _state(found) != "Deleting":
                    await (
                        send or partial(self.provider.send, "DELETE", resource, _query(resource))
                    )()
            except (CallError, Conflict, NotFound) as error:
                why = f": {error}"
            except Locked, Rejected:
                if self.clock.elapsed - started > _LAG_SECONDS:
                    raise
        raise SelftestError(f"Azure has not deleted {name_of(resource)} in time{why}")

    async def _attempts(self) -> AsyncIterator[None]:
        end, pause = self.clock.elapsed + _WAIT_SECONDS, 1
        while self.clock.elapsed < end:
            yield
            await self.clock.sleep(pause)
            pause = min(pause + 1, _MAX_PAUSE_SECONDS)


def name_of(resource: str) -> str:
    """Return the last part of an ARM id."""
    return resource.rpartition("/")[2]


def _state(resource: Document | None) -> object:
    return mapping_in(resource or {}, "properties").get("provisioningState")


def _query(path: str) -> dict[str, str]:
    kind = path.lower().rpartition("/providers/")[2]
    return {"api-version": next(one for start, one in _VERSIONS.items() if kind.startswith(start))}
