"""Template stores: one document for each fleet, in files or blobs; or in memory."""

from __future__ import annotations

import hashlib
import json
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from controller.spec.values import PoolVersion, SizeChoice, Template
from providers.errors import Rejected
from providers.leases import TEMPLATES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.base import ScaleSetRef
    from providers.leases import DocumentStore


FORMAT_VERSION = 1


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


class DamagedError(Exception):
    """The content is not what was written."""


class NewerFormatError(Exception):
    """A newer version of Evenkeel has written the content. The argument is its format."""


def to_bytes(ref: ScaleSetRef, versions: Sequence[PoolVersion]) -> bytes:
    """Return the stored form. The order of keys is kept."""
    body = {"scaleSet": ref.id, "versions": [_entry(one) for one in versions]}
    document = {"formatVersion": FORMAT_VERSION, "sha256": _checksum(body), "body": body}
    return json.dumps(document, default=dict).encode()


def from_bytes(content: bytes) -> tuple[PoolVersion, ...]:
    """Read the stored form. Raises ``DamagedError`` or ``NewerFormatError``."""
    try:
        document = json.loads(content)
        if document["formatVersion"] > FORMAT_VERSION:
            raise NewerFormatError(document["formatVersion"])
        if _checksum(document["body"]) != document["sha256"]:
            raise DamagedError
        return tuple(_version(one) for one in document["body"]["versions"])
    except ValueError, LookupError, TypeError, RecursionError:
        # The cause may quote the content.
        raise DamagedError from None


def _checksum(body: object) -> str:
    return hashlib.sha256(json.dumps(body, default=dict).encode()).hexdigest()


def _entry(version: PoolVersion) -> dict[str, object]:
    template = version.template
    return {
        "document": template.document,
        "fingerprint": template.fingerprint,
        "os": template.os,
        "identityIds": template.identity_ids,
        "exactFingerprint": template.exact_fingerprint,
        "earlierFingerprints": template.earlier_fingerprints,
        "sizes": [
            {"name": one.name, "rank": one.rank, "weight": one.weight} for one in version.sizes
        ],
    }


def _version(entry: dict[str, Any]) -> PoolVersion:
    template = Template(
        document=entry["document"],
        fingerprint=entry["fingerprint"],
        os=entry["os"],
        identity_ids=tuple(entry["identityIds"]),
        exact_fingerprint=entry["exactFingerprint"],
        earlier_fingerprints=tuple(entry["earlierFingerprints"]),
    )
    sizes = (SizeChoice(one["name"], one["rank"], one["weight"]) for one in entry["sizes"])
    return PoolVersion(template, tuple(sizes))
