"""Reads when the certificates in a PEM file expire. Nothing is verified."""

from __future__ import annotations

import base64
import re
import warnings
from typing import TYPE_CHECKING

from cryptography import x509
from cryptography.utils import CryptographyDeprecationWarning

if TYPE_CHECKING:
    from datetime import date
    from pathlib import Path

_PEM = re.compile(rb"-----BEGIN CERTIFICATE-----([^-]+)-----END CERTIFICATE-----")
"""The library's reader of PEM refuses files that OpenSSL accepts, such as one with a block that is commented out."""


def expiry(path: Path, *, is_bundle: bool = False) -> date | None:
    """Return the last day of the first certificate in a file; None if it cannot be read.

    ``is_bundle``: the file has several CAs, and the one that lasts longest counts, because it may succeed the others.
    """
    try:
        blocks = _PEM.findall(path.read_bytes())
        # The library warns of CAs with the serial number 0, which common bundles contain.
        with warnings.catch_warnings(action="ignore", category=CryptographyDeprecationWarning):
            days = [
                x509.load_der_x509_certificate(base64.b64decode(block)).not_valid_after_utc.date()
                for block in (blocks if is_bundle else blocks[:1])
            ]
    except OSError, ValueError, x509.InvalidVersion:
        return None
    return max(days, default=None)
