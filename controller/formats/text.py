"""Documents as JSON text, texts without control characters, and times."""

from __future__ import annotations

import json
import re
from datetime import UTC
from typing import TYPE_CHECKING

from providers.moved import forward

if TYPE_CHECKING:
    from datetime import datetime

    from providers.base import Json

_CONTROLS = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f]")

__getattr__ = forward(__name__)


def json_text(document: Json) -> str:
    """Return JSON with an indentation of two spaces. Raises ValueError for NaN and infinity."""
    text = json.dumps(document, ensure_ascii=False, allow_nan=False, indent=2)
    if text.isascii() and "\x7f" not in text:
        return text + "\n"
    # JSON permits these control characters in strings, but terminals obey some of them.
    return re.sub("[\x7f-\x9f]", lambda found: f"\\u{ord(found[0]):04x}", text) + "\n"


def without_controls(text: str) -> str:
    r"""Return a text in which control characters are visible, such as ``\x1b``. Line ends and tabs are kept."""
    return _CONTROLS.sub(lambda found: f"\\x{ord(found[0]):02x}", text)


def time_text(moment: datetime) -> str:
    """A time as RFC 3339 in UTC: ``2026-11-21T12:00:00Z``."""
    return moment.astimezone(UTC).isoformat().replace("+00:00", "Z")


def whole_seconds(moment: datetime) -> str:
    """A UTC time without fractions of a second: ``2026-11-21T12:00:00Z``."""
    return f"{moment:%Y-%m-%dT%H:%M:%SZ}"
