"""What the cloud says about the caller and its subscription."""

from __future__ import annotations

from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Protocol, runtime_checkable

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime


@dataclass(frozen=True, slots=True)
class Grant:
    """What one role allows. ``not_actions`` limit only this role. Both may have ``*`` for any characters."""

    actions: tuple[str, ...]
    not_actions: tuple[str, ...] = ()

    def allows(self, action: str) -> bool:
        """Whether the role has a permission."""
        return _matches(action, self.actions) and not _matches(action, self.not_actions)


def _matches(action: str, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(action.lower(), pattern.lower()) for pattern in patterns)


@runtime_checkable
class AccountReader(Protocol):
    """A provider with an identity, roles and resource groups. Providers need not have these methods."""

    async def sign_in(self, subscription: str) -> datetime | None:
        """Send one request with the credential, and return the cloud's time; None if the answer has none."""
        ...

    async def grants(self, scope: str) -> Sequence[Grant]:
        """List what the caller may do in a subscription, a resource group or a resource."""
        ...

    async def registration(self, subscription: str, namespace: str) -> str:
        """Return the state of a resource provider, such as ``Registered``."""
        ...

    async def group_exists(self, group_id: str) -> bool:
        """Whether a resource group exists."""
        ...
