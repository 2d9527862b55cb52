"""The format in which the earlier templates of a fleet are stored: JSON with a version and a checksum."""

from __future__ import annotations

import hashlib
import json
from typing import TYPE_CHECKING, Any

from controller.spec.values import PoolVersion, SizeChoice, Template

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.base import ScaleSetRef

FORMAT_VERSION = 1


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
    except (ValueError, LookupError, TypeError, RecursionError):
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
