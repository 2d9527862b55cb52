"""Credentials for the Azure SDKs that need no request. The emulator accepts any token."""

from __future__ import annotations

from typing import NamedTuple, Self


class Token(NamedTuple):
    """What the SDKs call an ``AccessToken``. ``expires_on`` is in seconds since 1970."""

    token: str = "emulator"  # noqa: S105 -- any text is accepted
    expires_on: int = 2**33


class Credential:
    """For synchronous clients."""

    def get_token(self, *_scopes: str, **_options: object) -> Token:
        """Return a token that does not expire."""
        return Token()

    def close(self) -> None:
        """Do nothing; there is no connection."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()


class AsyncCredential:
    """For the clients in the ``aio`` modules."""

    async def get_token(self, *_scopes: str, **_options: object) -> Token:
        """Return a token that does not expire."""
        return Token()

    async def close(self) -> None:
        """Do nothing; there is no connection."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.close()
