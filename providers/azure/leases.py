"""A lease store in Azure Blob Storage. Each lease is that of an empty blob, whose metadata describe the holder.

Nothing is retried here. Callers can safely repeat a request with the same token.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, unquote

from azure.core.exceptions import HttpResponseError, ResourceExistsError, ResourceNotFoundError
from azure.storage.blob.aio import BlobLeaseClient, ContainerClient

from providers.azure.http.lease_errors import code_of, lease_errors
from providers.azure.http.proxies import proxy_options
from providers.errors import LeaseLost
from providers.leases import TEMPLATES, Holder, LeaseRecord

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from azure.core.credentials_async import AsyncTokenCredential
    from azure.storage.blob import BlobProperties
    from azure.storage.blob.aio import BlobClient

    from providers.leases import LeaseAddress


_LEASED = "leased"
_SPARE_ENTRIES = 100
"""Room for new leases in a page of the list."""


@dataclass(frozen=True, slots=True)
class LeaseAccess:
    """How to authenticate: with a credential, created for each connection, or with the account key."""

    credential: Callable[[], AsyncTokenCredential] | None = None
    key: str | None = None

    def __repr__(self) -> str:
        return f"LeaseAccess({'key' if self.key else 'credential'})"


class AzureLeases:
    """A lease store and document store in a blob container. A call takes at most ``call_seconds``."""

    def __init__(self, address: LeaseAddress, access: LeaseAccess, *, call_seconds: float) -> None:
        self._address = address
        self._access = access
        self._seconds = call_seconds
        self._open: ContainerClient | None = None
        self._credential: AsyncTokenCredential | None = None
        self._page_size: int | None = None

    async def acquire(self, name: str, holder: Holder, *, token: str, seconds: int) -> None:
        """Acquire the lease and store its holder. Creates the blob if it does not exist."""

        async def take() -> None:
            blob = self._blob(name)
            lease = BlobLeaseClient(blob, lease_id=token)
            try:
                await lease.acquire(lease_duration=seconds)
            except ResourceNotFoundError as error:
                if code_of(error) != "BlobNotFound":
                    raise
                await _make(blob)
                await lease.acquire(lease_duration=seconds)
            await blob.set_blob_metadata(_to_metadata(holder), lease=token)

        await self._bounded(take)

    async def renew(self, name: str, *, token: str) -> None:
        """Restart the lease."""
        await self._bounded(BlobLeaseClient(self._blob(name), lease_id=token).renew)

    async def release(self, name: str, *, token: str) -> None:
        """Release the lease."""
        try:
            await self._bounded(BlobLeaseClient(self._blob(name), lease_id=token).release)
        except LeaseLost:
            return

    async def list_leases(self) -> Sequence[LeaseRecord]:
        """List the blobs, with one request for each 5,000. The list ends where the documents begin."""
        prefix = f"{self._address.prefix}/" if self._address.prefix else ""

        async def listed() -> list[LeaseRecord]:
            records: list[LeaseRecord] = []
            async for blob in self._container().list_blobs(
                name_starts_with=prefix, include=["metadata"], results_per_page=self._page_size
            ):
                if blob.name.startswith(f"{prefix}{TEMPLATES}"):
                    # There can be one for each fleet, and leases are listed every few seconds.
                    self._page_size = min(5000, len(records) + _SPARE_ENTRIES)
                    break
                records.append(_record(blob, prefix))
            return records

        return await self._bounded(listed)

    async def forget(self, name: str) -> None:
        """Delete the blob. Azure refuses this while its lease is held."""
        try:
            await self._bounded(self._blob(name).delete_blob)
        except LeaseLost:
            return

    def place_of(self, name: str) -> str:
        """Return the URL of a blob."""
        address = self._address
        return "/".join(
            filter(None, (address.account_url, address.container, address.prefix, name))
        )

    async def read_document(self, name: str) -> bytes | None:
        """Return the content of a blob; None if it does not exist. A missing container is an error."""

        async def download() -> bytes | None:
            try:
                return await (await self._blob(name).download_blob()).readall()
            except ResourceNotFoundError as error:
                if code_of(error) != "BlobNotFound":
                    raise
                return None

        return await self._bounded(download)

    async def write_document(self, name: str, content: bytes) -> None:
        """Replace a blob. Azure shows its new content only when it is complete."""
        await self._bounded(lambda: self._blob(name).upload_blob(content, overwrite=True))

    async def delete_document(self, name: str) -> None:
        """Delete a blob if it exists."""
        await self.forget(name)

    async def close(self) -> None:
        """Close the connection and the credential."""
        container, self._open = self._open, None
        credential, self._credential = self._credential, None
        if container is not None:
            await container.close()
        if credential is not None:
            await credential.close()

    async def _bounded[T](self, call: Callable[[], Awaitable[T]]) -> T:
        with lease_errors(self._seconds):
            async with asyncio.timeout(self._seconds):
                return await call()

    def _blob(self, name: str) -> BlobClient:
        prefix = self._address.prefix
        return self._container().get_blob_client(f"{prefix}/{name}" if prefix else name)

    def _container(self) -> ContainerClient:
        if self._open is None:
            access: Any = self._access.key
            if self._access.credential is not None:
                access = self._credential = self._access.credential()
            self._open = ContainerClient(
                self._address.account_url,
                self._address.container,
                credential=access,
                retry_total=0,
                permit_redirects=False,
                connection_timeout=self._seconds,
                read_timeout=self._seconds,
                **proxy_options(self._address.account_url),
            )
        return self._open


async def _make(blob: BlobClient) -> None:
    try:
        await blob.upload_blob(b"", overwrite=False)
    except HttpResponseError as error:
        # Another process may have created the blob meanwhile, and may have its lease already.
        if not isinstance(error, ResourceExistsError) and code_of(error) != "LeaseIdMissing":
            raise


def _to_metadata(holder: Holder) -> dict[str, str]:
    """Metadata are sent as headers, which must be ASCII."""
    optional = {
        "claims": ".".join(sorted(holder.claims)),
        "address": quote(holder.address, safe=":/"),
        "secret": quote(holder.secret),
    }
    return {
        "holder": quote(holder.id),
        "host": quote(holder.host),
        "pid": str(holder.pid),
        "role": quote(holder.role),
        "since": quote(holder.since, safe=":"),
        **{name: value for name, value in optional.items() if value},
    }


def _record(blob: BlobProperties, prefix: str) -> LeaseRecord:
    held = blob.lease.state == _LEASED
    return LeaseRecord(blob.name.removeprefix(prefix), _holder(blob.metadata or {}), held)


def _holder(metadata: dict[str, str]) -> Holder | None:
    try:
        return Holder(
            id=unquote(metadata["holder"]),
            host=unquote(metadata["host"]),
            pid=int(metadata["pid"]),
            role=unquote(metadata["role"]),
            since=unquote(metadata["since"]),
            claims=frozenset(metadata.get("claims", "").split(".")) - {""},
            address=unquote(metadata.get("address", "")),
            secret=unquote(metadata.get("secret", "")),
        )
    except LookupError, ValueError:
        return None
