"""Proof that a request comes from a process that may write in the lease container.

The secret of a daemon is no such proof, because all who may read the container have it. A voucher is a random text that
is valid while a blob with its hash in the name exists.
"""

from __future__ import annotations

import hashlib
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.engine.system.passwords import new_password
from controller.web.replicas import NoAnswerError
from providers.errors import ProviderError
from providers.leases import TEMPLATES

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from providers.leases import DocumentStore

_UNUSABLE = "a user in a header is passed on through the lease container, which cannot be used"


@dataclass(frozen=True, slots=True)
class Vouchers:
    """The vouchers in a lease container. Methods raise ``NoAnswerError`` if that fails."""

    documents: DocumentStore

    @asynccontextmanager
    async def issued(self) -> AsyncIterator[str]:
        """Yield a voucher that is valid until the block ends."""
        voucher = new_password()
        try:
            await self.documents.write_document(_name(voucher), b"{}")
        except ProviderError as error:
            raise NoAnswerError(f"{_UNUSABLE}: {error}") from error
        try:
            yield voucher
        finally:
            # The blob does not reveal its voucher, so one that is left does no harm.
            with suppress(ProviderError):
                await self.documents.delete_document(_name(voucher))

    async def is_valid(self, voucher: str) -> bool:
        """Whether a daemon has issued this voucher."""
        try:
            return bool(voucher) and await self.documents.read_document(_name(voucher)) is not None
        except ProviderError as error:
            raise NoAnswerError(f"{_UNUSABLE}: {error}") from error


def _name(voucher: str) -> str:
    digest = hashlib.sha256(voucher.encode(errors="replace")).hexdigest()
    return f"{TEMPLATES}vouchers/{digest}.json"
