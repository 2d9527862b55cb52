"""The interface between the controller and a lease store.

A lease is a right that expires: its holder renews it in time or loses it. What every store guarantees, and what every
caller must allow for:

1. *At most one holder.* While a lease runs, no other process can acquire it.
2. *The store's clock decides when a lease expires.* The answer may be late, so the caller counts the duration from
   the moment before it sent the request.
3. *Repeating a request is harmless.* ``acquire`` and ``renew`` succeed again with the same token, so a lost answer
   costs one more request.
4. *Any process may acquire an expired lease.* After that, the previous holder's ``renew`` raises ``LeaseLost``.
5. *Lists are current.* A list shows every request that was answered before the list was requested. Azure Storage
   guarantees this: https://learn.microsoft.com/azure/storage/blobs/concurrency-manage.
6. *Names are removed only while they are free.* After ``forget`` has removed a name, its previous holder's ``renew``
   raises ``LeaseLost``.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol
from urllib.parse import urlsplit

if TYPE_CHECKING:
    from collections.abc import Sequence

TEMPLATES = "templates/"
"""The folder of the documents that are stored beside the leases. It sorts after the names of all leases."""


@dataclass(frozen=True, slots=True)
class Holder:
    """A process that acquires leases. ``id`` is unique; the other fields are shown to people.

    ``role`` is the command, such as ``run``; ``since`` is the start time of the process, ISO 8601 in UTC. ``claims``
    are short words that the process publishes with a lease, for other processes. ``address`` is the URL at which other
    daemons reach its HTTP server, and ``secret`` shows it that a request comes from one of them. Both are empty for
    commands, and for daemons up to version 0.2.
    """

    id: str
    host: str
    pid: int
    role: str
    since: str
    claims: frozenset[str] = frozenset()
    address: str = ""
    secret: str = field(default="", repr=False)

    @property
    def words(self) -> str:
        """Text for people: ``evenkeel run, process 4711 on web-admin-1, since 2026-11-25T09:00:00Z``."""
        return f"evenkeel {self.role}, process {self.pid} on {self.host}, since {self.since}"


@dataclass(frozen=True, slots=True)
class LeaseRecord:
    """One lease in the store. ``holder`` is the last known one; ``held`` tells whether the lease still runs."""

    name: str
    holder: Holder | None
    held: bool


class LeaseAddressError(ValueError):
    """An address is not that of a blob container. The message describes the expected form."""


@dataclass(frozen=True, slots=True)
class LeaseAddress:
    """Where the leases are stored: address of the storage account, container, and optionally a folder in it."""

    account_url: str
    container: str
    prefix: str = ""

    @staticmethod
    def parse(url: str) -> LeaseAddress:
        """Parse ``https://ACCOUNT.blob.core.windows.net/CONTAINER[/FOLDER]``. Raises ``LeaseAddressError``.

        If the host is an IP address or has no dots, as with Azurite, the first part of the path is the account.
        """
        try:
            parts = urlsplit(url)
        except ValueError as error:
            raise LeaseAddressError(f"the lease store address is not a URL: {error}") from error
        if parts.query or parts.fragment or parts.username or parts.password:
            raise LeaseAddressError(
                "the lease store address must not contain a signature or password; set a credential in "
                "the environment instead"
            )
        path = [part for part in parts.path.split("/") if part]
        host = parts.hostname or ""
        in_path = "." not in host or host.replace(".", "").isdigit()
        account = path[:1] if in_path else []
        rest = path[len(account) :]
        if parts.scheme not in {"http", "https"} or not host or not rest:
            raise LeaseAddressError(
                f"the lease store address {url!r} is not the address of a blob container, such as "
                "https://ACCOUNT.blob.core.windows.net/CONTAINER"
            )
        at = f"{parts.scheme}://{parts.netloc}"
        return LeaseAddress("/".join([at, *account]), rest[0], "/".join(rest[1:]))


class LeaseStore(Protocol):
    """A store of leases by name, such as ``shards/07``.

    Methods raise the errors of ``providers.errors`` and no others.
    """

    async def acquire(self, name: str, holder: Holder, *, token: str, seconds: int) -> None:
        """Acquire the lease ``name`` for this many seconds, or restart it if ``token`` has it already.

        ``token`` is a UUID that the caller generates for each lease. Raises ``LeaseHeld`` if the lease runs under
        another token.
        """
        ...

    async def renew(self, name: str, *, token: str) -> None:
        """Restart the lease with its original duration. Raises ``LeaseLost`` if it belongs to another token."""
        ...

    async def release(self, name: str, *, token: str) -> None:
        """Release the lease. Does nothing if this token no longer has it."""
        ...

    async def list_leases(self) -> Sequence[LeaseRecord]:
        """List all leases that were ever acquired, by name."""
        ...

    async def forget(self, name: str) -> None:
        """Remove a lease that is not held. Does nothing if it is held or does not exist."""
        ...

    async def close(self) -> None:
        """Close open connections."""
        ...


class DocumentStore(Protocol):
    """A store of JSON documents by name, such as ``templates/web.json``. Methods raise the errors of ``providers.errors``."""

    def place_of(self, name: str) -> str:
        """Return the path or URL of a document, for messages."""
        ...

    async def read_document(self, name: str) -> bytes | None:
        """Return the content; None if there is no such document."""
        ...

    async def write_document(self, name: str, content: bytes) -> None:
        """Create or replace a document, as a whole or not at all."""
        ...

    async def delete_document(self, name: str) -> None:
        """Delete a document. Does nothing if it does not exist."""
        ...

    async def close(self) -> None:
        """Close open connections."""
        ...
