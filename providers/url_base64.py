"""Decodes the tokens in URLs, such as the position of the next page."""

from __future__ import annotations

import base64


def decode_url_base64(token: str) -> bytes:
    """Decode URL-safe base64, with or without padding. Raises ValueError for any other character.

    For ``+`` and ``/``, ``urlsafe_b64decode`` would let a client write a warning to the log.
    """
    return base64.b64decode(token, b"-_", padded=False, ignorechars=b"=")
