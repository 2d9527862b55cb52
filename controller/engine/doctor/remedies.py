"""What to do about an error of the provider."""

from __future__ import annotations

from providers.azure_errors import explained_error
from providers.errors import CallError, ProviderError


def remedy_of(error: ProviderError, otherwise: str) -> str:
    """Return the remedy for a known error or a failed connection, and ``otherwise`` for any other."""
    if known := explained_error(error.code, error.message):
        return known.remedy
    return "check the connection, and try again" if isinstance(error, CallError) else otherwise
