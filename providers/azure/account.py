"""Reads the caller's permissions, resource providers and groups. Shapes: Authorization 2022-04-01, Resources 2022-09-01."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING

import msgspec

from providers.account import Grant
from providers.azure.http.errors import error_of
from providers.azure.http.retry_after import parse_date
from providers.azure.paging import read_list
from providers.azure.views import decode
from providers.errors import NotFound

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from providers.azure.http.pipeline import Connection

_AUTHORIZATION = {"api-version": "2022-04-01"}
_RESOURCES = {"api-version": "2022-09-01"}


class _Permission(msgspec.Struct, frozen=True, rename="camel"):
    actions: tuple[str, ...] | None = None
    not_actions: tuple[str, ...] | None = None


class _PermissionPage(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_Permission]
    next_link: str | None = None


class _ResourceProvider(msgspec.Struct, frozen=True, rename="camel"):
    registration_state: str


class _Group(msgspec.Struct, frozen=True):
    id: str


class AzureAccount(ABC):
    """The methods of ``AccountReader``."""

    async def sign_in(self, subscription: str) -> datetime | None:
        """Send one request with the credential, and return Azure's time; None if the answer has none."""
        connection, path = self._connection(), _provider_path(subscription, "Microsoft.Compute")
        answer = await connection.get_any(path, _RESOURCES, region="")
        if not answer.is_success:
            error = error_of(answer, mutation=False, now=connection.clock.now)
            # Azure looks at roles only after it has accepted the token and found the subscription.
            if error.code != "AuthorizationFailed":
                raise error
        return parse_date(answer.headers.get("date", ""))

    async def grants(self, scope: str) -> Sequence[Grant]:
        """List what the caller may do in a scope."""
        rows = await read_list(
            self._connection(),
            f"{scope}/providers/Microsoft.Authorization/permissions",
            _AUTHORIZATION,
            _PermissionPage,
            region="",
            name="the list of permissions",
        )
        return [Grant(row.actions or (), row.not_actions or ()) for row in rows]

    async def registration(self, subscription: str, namespace: str) -> str:
        """Return the state of a resource provider."""
        path = _provider_path(subscription, namespace)
        answer = await self._connection().get(path, _RESOURCES, region="")
        return decode(answer.body, _ResourceProvider).registration_state

    async def group_exists(self, group_id: str) -> bool:
        """Whether a resource group exists."""
        try:
            answer = await self._connection().get(group_id, _RESOURCES, region="")
        except NotFound:
            return False
        return bool(decode(answer.body, _Group).id)

    @abstractmethod
    def _connection(self) -> Connection: ...


def _provider_path(subscription: str, namespace: str) -> str:
    return f"/subscriptions/{subscription}/providers/{namespace}"
