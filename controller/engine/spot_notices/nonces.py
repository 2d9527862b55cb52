"""The nonces that VMs have Azure sign. They are computed, not stored, so no number of requests displaces one."""

from __future__ import annotations

import hmac
from typing import TYPE_CHECKING

from controller.engine.system.passwords import new_password

if TYPE_CHECKING:
    from collections.abc import Callable

PERIOD_SECONDS = 30
"""A nonce is valid in the period in which it was given, and in the next one."""
_DIGITS = 10
"""The only format that Azure accepts."""


class Nonces:
    """Each is valid for one type of notice, so that sending a proof again can only repeat its notice."""

    def __init__(self, seconds: Callable[[], float]) -> None:
        self._seconds = seconds
        self._key = new_password().encode()

    def give(self, purpose: str) -> str:
        """Return a nonce."""
        return self._of(purpose, 0)

    def is_valid(self, nonce: str, purpose: str) -> bool:
        """Whether this process has given the nonce for this purpose, at most a minute ago."""
        return nonce in {self._of(purpose, 0), self._of(purpose, 1)}

    def _of(self, purpose: str, age: int) -> str:
        period = int(self._seconds() // PERIOD_SECONDS) - age
        digest = hmac.digest(self._key, f"{period} {purpose}".encode(), "sha256")
        return str(int.from_bytes(digest) % 10**_DIGITS).zfill(_DIGITS)
