"""Requests for any resource, and a record of all requests. Only the self-test uses them; fleets never do."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, runtime_checkable

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.base import Document


@dataclass(frozen=True, slots=True)
class Exchange:
    """A request and its answer, with all ids and secrets. ``headers`` are those of the answer, in lower case."""

    method: str
    url: str
    sent: bytes
    status: int
    headers: Mapping[str, str]
    received: bytes


@runtime_checkable
class PlainRequests(Protocol):
    """A provider that sends requests as they are given. Methods raise ``ProviderError``."""

    async def send(
        self, method: str, path: str, query: Mapping[str, str], body: Document | None = None
    ) -> Document:
        """Send one request. Return the document for a GET, and an empty one for a change that was accepted."""
        ...

    async def send_list(self, path: str, query: Mapping[str, str]) -> Sequence[Document]:
        """Read all pages of a list."""
        ...
