"""Finds secrets also where they are escaped, as in URLs, JSON and HTML."""

from __future__ import annotations

import re
from bisect import bisect_left
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.spec.yaml.secret_patterns import find_secrets

if TYPE_CHECKING:
    from collections.abc import Iterator

_MAX_LEVELS = 4
"""How many times a text can be escaped, for example a URL within JSON within a JSON string."""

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


def find_escaped_secrets(text: str, levels: int = _MAX_LEVELS) -> Iterator[tuple[int, int]]:
    """Yield the start and end of each secret in a text, escaped or not."""
    yield from find_secrets(text)
    plain = decoded(text) if levels else None
    if plain is not None:
        for start, end in find_escaped_secrets(plain.text, levels - 1):
            yield plain.position(start), plain.position(end)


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
