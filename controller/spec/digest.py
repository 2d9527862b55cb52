"""Digests of JSON values. Equal values have equal digests, regardless of the order of their keys."""

from __future__ import annotations

import hashlib
import json
import re
from functools import lru_cache
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

_IMAGE = re.compile(rb'"(?:publisher|offer|sku|product)":"[^"]*"')
_SSH_KEY = re.compile(rb'("keyData":"[^\s"\\]+ +[^\s"\\]+)[^"\\]*"')
"""An SSH key: its type, the key and a comment."""
_ARM_ID = re.compile(rb'/subscriptions/[^"]*', re.IGNORECASE)
_TYPES = {
    name.lower(): name
    for name in (
        b"resourceGroups Microsoft.Network virtualNetworks loadBalancers backendAddressPools "
        b"applicationGateways networkSecurityGroups applicationSecurityGroups publicIPPrefixes "
        b"inboundNatRules Microsoft.Compute diskEncryptionSets proximityPlacementGroups "
        b"capacityReservationGroups hostGroups Microsoft.ManagedIdentity userAssignedIdentities "
        b"Microsoft.KeyVault"
    ).split()
}
"""Parts of ARM ids that are not names and have capital letters, in the case of Azure's documentation."""


def canonical(value: object) -> bytes:
    """Serialize a JSON value in a unique way: sorted keys, no whitespace, UTF-8."""
    text = json.dumps(
        value, sort_keys=True, separators=(",", ":"), ensure_ascii=False, allow_nan=False
    )
    return text.encode()


def sha256(value: object) -> str:
    """Return the SHA-256 digest of a JSON value in hexadecimal."""
    return hashlib.sha256(canonical(value)).hexdigest()


def _text_of_v1(text: bytes) -> bytes:
    """Azure ignores the letter case of ARM ids and of the names of images and publishers, and the comments of SSH keys."""
    text = _ARM_ID.sub(lambda found: _fold_id(found[0]), text)
    text = _IMAGE.sub(lambda found: found[0].lower(), text)
    return _SSH_KEY.sub(rb'\1"', text)


FINGERPRINT_VERSIONS: Mapping[str, Callable[[bytes], bytes]] = {"v1": _text_of_v1}
"""For each version, oldest first, the text that it digests, computed from today's canonical template document.

VMs keep the fingerprint that they were created with, so the result of an entry must never change. If the same spec is to
give another document or digest, add a version, and make the earlier entries undo the difference.
"""


class Fingerprints(NamedTuple):
    """Short digests that identify a template in the tag ``evenkeel-template``.

    New VMs get ``current``. Version 0.1.0 stored ``exact``, and later versions one of ``earlier``.
    """

    current: str
    exact: str
    earlier: tuple[str, ...]


def fingerprints(
    document: object, versions: Mapping[str, Callable[[bytes], bytes]] = FINGERPRINT_VERSIONS
) -> Fingerprints:
    """Return the fingerprints of a template document in all versions."""
    text = canonical(document)
    *earlier, current = (_short(version, text_of(text)) for version, text_of in versions.items())
    return Fingerprints(current, _short("v1", text), tuple(earlier))


def _short(version: str, text: bytes) -> str:
    return f"{version}:{hashlib.sha256(text).hexdigest()[:16]}"


@lru_cache(maxsize=4096)
def _fold_id(arm_id: bytes) -> bytes:
    """Return an ARM id with names in lower case and types in the case of Azure's documentation."""
    return b"/".join(_TYPES.get(part, part) for part in arm_id.lower().split(b"/"))
