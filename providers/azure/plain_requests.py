"""The methods of ``PlainRequests`` for Azure."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any

from providers.azure.companion_requests import whole_list
from providers.azure.views import decode

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.azure.http.pipeline import Connection
    from providers.base import Document


class AzurePlainRequests(ABC):
    """The part of the Azure provider for the self-test. The roles in ``deploy/azure`` do not allow its changes."""

    async def send(
        self, method: str, path: str, query: Mapping[str, str], body: Document | None = None
    ) -> Document:
        """Send one request. Return the document for a GET, and an empty one for a change that was accepted."""
        if method == "GET":
            answer = await self._connection().get(path, query, region="")
            return decode(answer.body, dict[str, Any])
        await self._connection().change(method, path, query, region="", body=body)
        return {}

    async def send_list(self, path: str, query: Mapping[str, str]) -> Sequence[Document]:
        """Read all pages of a list."""
        return await whole_list(self._connection(), path, query, "")

    @abstractmethod
    def _connection(self) -> Connection: ...
