"""Template stores: one document for each fleet, in files or blobs; or in memory."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.engine.observe.template_document import (
    FORMAT_VERSION,
    DamagedError,
    NewerFormatError,
    from_bytes,
    to_bytes,
)
from providers.errors import Rejected
from providers.leases import TEMPLATES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.spec.values import PoolVersion
    from providers.base import ScaleSetRef
    from providers.leases import DocumentStore


@dataclass(slots=True)
class MemoryTemplateStore:
    """Keeps templates until the process ends. ``versions`` has them by the id of the scale set in lower case."""

    versions: dict[str, tuple[PoolVersion, ...]] = field(default_factory=dict, repr=False)

    async def read(self, ref: ScaleSetRef) -> tuple[PoolVersion, ...]:
        """Return what was written last."""
        return self.versions.get(ref.id.lower(), ())

    async def write(self, ref: ScaleSetRef, versions: Sequence[PoolVersion]) -> None:
        """Replace what is stored."""
        self.versions[ref.id.lower()] = tuple(versions)


@dataclass(frozen=True, slots=True)
class DocumentTemplateStore:
    """Keeps the templates of each fleet in a document. ``scope`` distinguishes clouds with the same ids.

    ``is_shared``: the documents are beside the leases, where daemons on other hosts read them.
    """

    documents: DocumentStore
    scope: str = ""
    is_shared: bool = False

    async def read(self, ref: ScaleSetRef) -> tuple[PoolVersion, ...]:
        """Return what was written last. Raises ``ProviderError``."""
        name = self._name(ref)
        content = await self.documents.read_document(name)
        try:
            return () if content is None else from_bytes(content)
        except DamagedError as error:
            raise Rejected(
                "TemplatesDamaged",
                f"the earlier templates in {self.documents.place_of(name)} are damaged; restore the file from a "
                "backup, or delete it and do without a rollback to them",
            ) from error
        except NewerFormatError as error:
            raise Rejected(
                "TemplatesTooNew",
                f"the earlier templates in {self.documents.place_of(name)} were written by a newer version of "
                f"Evenkeel, in format {error}; this version reads format {FORMAT_VERSION}. Upgrade, or delete the file",
            ) from error

    async def write(self, ref: ScaleSetRef, versions: Sequence[PoolVersion]) -> None:
        """Replace the document, unless it cannot be read; without versions, delete it. Raises ``ProviderError``."""
        await self.read(ref)
        if versions:
            await self.documents.write_document(self._name(ref), to_bytes(ref, versions))
        else:
            await self.documents.delete_document(self._name(ref))

    def _name(self, ref: ScaleSetRef) -> str:
        digest = hashlib.sha256(f"{self.scope} {ref.id.lower()}".encode()).hexdigest()
        return f"{TEMPLATES}{ref.name.lower()}-{digest[:24]}.json"
