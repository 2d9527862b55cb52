"""Reads when the certificates in a PEM file expire. Nothing is verified."""

from __future__ import annotations

import warnings
from typing import TYPE_CHECKING

from cryptography import x509
from cryptography.utils import CryptographyDeprecationWarning

if TYPE_CHECKING:
    from datetime import date
    from pathlib import Path


def expiry(path: Path, *, is_bundle: bool = False) -> date | None:
    """Return the last day of the first certificate in a file; None if it cannot be read.

    ``is_bundle``: the file has several CAs, and the one that lasts longest counts, because it may succeed the others.
    """
    try:
        pem = path.read_bytes()
        # The library warns of CAs with the serial number 0, which common bundles contain.
        with warnings.catch_warnings(action="ignore", category=CryptographyDeprecationWarning):
            if is_bundle:
                certificates = x509.load_pem_x509_certificates(pem)
            else:
                certificates = [x509.load_pem_x509_certificate(pem)]
        return max(certificate.not_valid_after_utc for certificate in certificates).date()
    except (OSError, ValueError, x509.InvalidVersion):
        return None
