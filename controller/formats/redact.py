r"""Removes secrets from everything that the program prints, logs or records.

Secrets are recognized by their keys, and by patterns within a text. Both are needed, because each misses some. A
secret is replaced by ``***``.

Neither can recognize a password within a script. Therefore first-boot data, settings of extensions and templates are
never printed, logged or recorded at all.

Names of files and users that are not UTF-8 become text here: ``J\xf6rg``. Otherwise no document could contain them.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.spec.yaml.escaped_secrets import find_escaped_secrets
from controller.spec.yaml.secrets import MASK, is_secret_key

if TYPE_CHECKING:
    from providers.base import Json

_APPROVAL = re.compile(r"[0-9a-f]{12}")
"""An approval token. It is not a secret and must be shown."""

_INSTANCE = re.compile(r".+-\d{6}")
"""The name of a VM. Some documents have them as keys."""

_NOT_UTF_8 = re.compile("[\ud800-\udfff]")
"""What Python puts in the place of bytes that are not UTF-8."""

_CACHED_LENGTH = 400
"""Short texts, such as reasons and times, recur in each document of a pass."""

_SUSPECT = re.compile(rf"[=:%<\\\s]|eyJ|gh._|github_|Q~|{_NOT_UTF_8.pattern}")
"""Every text that is changed contains one of these. Most names and sizes do not, and are skipped quickly."""

_TIME = re.compile(r"[0-9-]{10}T[0-9:.+Z-]{8,21}")
"""Times are too many for the cache, and contain no secret."""

_NO_TEXT = frozenset({type(None), bool, int, float})


class ByName(dict[str, "Json"]):
    """A part of a document whose keys are names, for example of fleets. Such a key says nothing about its value."""


def redact_text(text: str) -> str:
    """Return a text without the secrets that the patterns find, also if they are escaped. It can be encoded as UTF-8."""
    if _SUSPECT.search(text) is None or _TIME.fullmatch(text):
        return text
    return _redact_short(text) if len(text) <= _CACHED_LENGTH else _redact_suspect(text)


def redacted_part(text: str, first: int, last: int) -> str:
    """Return ``text[first:last]`` with stars for the secrets. After the cut, the patterns may no longer find them."""
    begin = max(0, first - _CACHED_LENGTH)
    around = list(text[begin : last + _CACHED_LENGTH])
    for start, end in find_escaped_secrets("".join(around)):
        around[start:end] = "*" * (end - start)
    return "".join(around[first - begin : last - begin])


def _redact_suspect(text: str) -> str:
    text = _encodable(text)
    parts: list[str] = []
    at = 0
    for start, end in sorted(find_escaped_secrets(text)):
        if start >= at:
            parts += (text[at:start], MASK)
        at = max(at, end)
    return "".join((*parts, text[at:])) if parts else text


_redact_short = lru_cache(maxsize=1024)(_redact_suspect)


def _encodable(text: str) -> str:
    try:
        text.encode()
    except UnicodeEncodeError:
        return _NOT_UTF_8.sub(_escaped_byte, text)
    return text


def _escaped_byte(found: re.Match[str]) -> str:
    code = ord(found[0])
    return f"\\x{code - 0xDC00:02x}" if 0xDC80 <= code <= 0xDCFF else f"\\u{code:04x}"


def redact(value: Json) -> Json:
    """Return a JSON value without secrets. Values of secret keys are masked completely, other texts by patterns."""
    if isinstance(value, str):
        return redact_text(value)
    # Checks for abstract classes are slow, so plain values come first.
    if type(value) in _NO_TEXT:
        return value
    if isinstance(value, ByName):
        return {_encodable(key): redact(part) for key, part in value.items()}
    if isinstance(value, Mapping):
        return {
            key if key.isascii() else _encodable(key): _masked(key, part)
            if is_secret_key(key)
            else redact(part)
            for key, part in value.items()
        }
    if isinstance(value, Sequence):
        return [redact(part) for part in value]
    return value


def _masked(key: str, value: Json) -> Json:
    # Booleans and null contain no secret.
    if not _INSTANCE.fullmatch(key) and value is not None and not isinstance(value, bool):
        approval = key == "token" and isinstance(value, str) and _APPROVAL.fullmatch(value)
        return value if approval else MASK
    return redact(value)
