"""Certificates without which Evenkeel cannot manage a fleet, from a month before they expire."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.early_warnings.findings import CERTIFICATE_EXPIRING, Finding, by_date

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import date

NOTICE = timedelta(days=30)


def certificate_findings(name: str, expires_on: date | None, today: date) -> Iterator[Finding]:
    """Warn of a certificate that expires soon. ``expires_on`` is None if it could not be read."""
    if expires_on is not None and expires_on - today <= NOTICE:
        words = f"{name} {by_date(expires_on, today, 'expires', 'expired')}; renew it"
        yield Finding(CERTIFICATE_EXPIRING, CERTIFICATE_EXPIRING, words)
