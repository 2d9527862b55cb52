r"""Removes secrets from everything that the program prints, logs or records.

Secrets are recognized by their keys, and by patterns within a text. Both are needed, because each misses some. A
secret is replaced by ``***``.

Neither can recognize a password within a script. Therefore first-boot data, settings of extensions and templates are
never printed, logged or recorded at all.

Names of files and users that are not UTF-8 become text here: ``J\xf6rg``. Otherwise no document could contain them.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.formats.secret_patterns import find_secrets
from controller.spec.yaml.secrets import MASK, is_secret_key

if TYPE_CHECKING:
    from collections.abc import Iterator

    from providers.base import Json

_APPROVAL = re.compile(r"[0-9a-f]{12}")
"""An approval token. It is not a secret and must be shown."""

_INSTANCE = re.compile(r".+-\d{6}")
"""The name of a VM. Some documents have them as keys."""

_NOT_UTF_8 = re.compile("[\ud800-\udfff]")
"""What Python puts in the place of bytes that are not UTF-8."""

_MAX_LEVELS = 4
"""How many times a text can be escaped, for example a URL within JSON within a JSON string."""

_CACHED_LENGTH = 400
"""Short texts, such as reasons and times, recur in each document of a pass."""

_SUSPECT = re.compile(rf"[=:%<\\\s]|eyJ|gh._|github_|Q~|{_NOT_UTF_8.pattern}")
"""Every text that is changed contains one of these. Most names and sizes do not, and are skipped quickly."""

_TIME = re.compile(r"[0-9-]{10}T[0-9:.+Z-]{8,21}")
"""Times are too many for the cache, and contain no secret."""

_NO_TEXT = frozenset({type(None), bool, int, float})

_ESCAPE = re.compile(
    r"%([0-9a-fA-F]{2})|\\(?:u([0-9a-fA-F]{4})|x([0-9a-fA-F]{2})|([\"'\\/nrt]))|&(amp|quot|apos|lt|gt|#3[489]|#x2[267]);"
)
_CHARACTERS = {
    "n": "\n",
    "r": "\r",
    "t": "\t",
    "amp": "&",
    "quot": '"',
    "apos": "'",
    "lt": "<",
    "gt": ">",
    "#34": '"',
    "#38": "&",
    "#39": "'",
    "#x22": '"',
    "#x26": "&",
    "#x27": "'",
}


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
    for start, end in _secrets("".join(around), _MAX_LEVELS):
        around[start:end] = "*" * (end - start)
    return "".join(around[first - begin : last - begin])


def _redact_suspect(text: str) -> str:
    text = _encodable(text)
    parts: list[str] = []
    at = 0
    for start, end in sorted(_secrets(text, _MAX_LEVELS)):
        if start >= at:
            parts += (text[at:start], MASK)
        at = max(at, end)
    return "".join((*parts, text[at:])) if parts else text


_redact_short = lru_cache(maxsize=1024)(_redact_suspect)


def _secrets(text: str, levels: int) -> Iterator[tuple[int, int]]:
    yield from find_secrets(text)
    plain = decoded(text) if levels else None
    if plain is not None:
        for start, end in _secrets(plain.text, levels - 1):
            yield plain.position(start), plain.position(end)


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


@dataclass(frozen=True, slots=True)
class Decoded:
    """A text without one level of escapes.

    ``escapes`` are the positions of decoded characters in ``text``, ``ends`` the positions after their escapes in the
    original.
    """

    text: str
    escapes: tuple[int, ...]
    ends: tuple[int, ...]

    def position(self, at: int) -> int:
        """Return where the character at a position of ``text`` begins in the original."""
        before = bisect_left(self.escapes, at) - 1
        return at if before < 0 else self.ends[before] + at - self.escapes[before] - 1


def decoded(text: str) -> Decoded | None:
    """Decode one level of escapes; None if there are none."""
    if not ("%" in text or "\\" in text or "&" in text):
        return None
    parts: list[str] = []
    escapes: list[int] = []
    ends: list[int] = []
    start = length = 0
    for found in _ESCAPE.finditer(text):
        parts += (text[start : found.start()], _character(found))
        length += found.start() - start + 1
        start = found.end()
        escapes.append(length - 1)
        ends.append(start)
    return Decoded("".join((*parts, text[start:])), tuple(escapes), tuple(ends)) if ends else None


def _character(found: re.Match[str]) -> str:
    code = found[1] or found[2] or found[3]
    name = found[4] or found[5]
    return chr(int(code, 16)) if code else _CHARACTERS.get(name, name)
