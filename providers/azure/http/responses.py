"""ARM's answers, and the errors in them in all known formats.

The usual format is ``{"error": {"code", "message", "details", "innererror"}}``. Azure also sends it without
``error``, with capitalized names, as HTML, or an empty body.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING

import msgspec

if TYPE_CHECKING:
    from collections.abc import Iterator

_DEEPEST = 8
_LONGEST_TEXT = 2000
_NESTED = ("error", "innererror", "details")


@dataclass(frozen=True, slots=True)
class Answer:
    """An HTTP response. Header names are in lower case; repeated headers are joined."""

    status: int
    headers: Mapping[str, str]
    body: bytes = b""

    @property
    def is_success(self) -> bool:
        """Whether the request was accepted."""
        return HTTPStatus.OK <= self.status < HTTPStatus.MULTIPLE_CHOICES


@dataclass(frozen=True, slots=True)
class ErrorLevel:
    """One level of an error. Code or message may be empty."""

    code: str
    message: str


@dataclass(frozen=True, slots=True)
class Fault:
    """An answer without success. ``levels`` has the outermost level first."""

    status: int
    levels: tuple[ErrorLevel, ...]

    @property
    def code(self) -> str:
        """The first code, or else the name of the status, such as ``ServiceUnavailable``."""
        return next((level.code for level in self.levels if level.code), status_name(self.status))

    @property
    def message(self) -> str:
        """The first message, without control characters and with at most 2,000 characters."""
        text = next((level.message for level in self.levels if level.message), "")
        return printable(text) or f"Azure answered with status {self.status} and no message."

    @property
    def codes(self) -> frozenset[str]:
        """The codes of all levels."""
        return frozenset(level.code for level in self.levels if level.code)

    @property
    def text(self) -> str:
        """The messages of all levels in lower case, to search in them."""
        return "\n".join(level.message for level in self.levels).lower()


def fault_of(answer: Answer) -> Fault:
    """The error in an answer."""
    try:
        document = msgspec.json.decode(answer.body) if answer.body else None
    except msgspec.MsgspecError, UnicodeDecodeError, RecursionError:
        # A gateway may answer with HTML, which contains no useful message.
        return Fault(answer.status, (ErrorLevel("", ""),))
    return Fault(answer.status, tuple(_levels(document, 0)))


def status_name(status: int) -> str:
    """Name of an HTTP status in Azure's spelling: 503 is ``ServiceUnavailable``."""
    try:
        return HTTPStatus(status).phrase.title().replace(" ", "").replace("-", "")
    except ValueError:
        return f"Http{status}"


def printable(text: str) -> str:
    """Remove control characters except line ends, and limit the length."""
    clean = "".join(char for char in text if char == "\n" or char.isprintable())
    return clean.strip()[:_LONGEST_TEXT]


def _levels(node: object, depth: int) -> Iterator[ErrorLevel]:
    if depth > _DEEPEST:
        return
    if isinstance(node, list):
        for entry in node:
            yield from _levels(entry, depth + 1)
    if not isinstance(node, Mapping):
        return
    folded = {str(name).lower(): value for name, value in node.items()}
    code = folded.get("code") or folded.get("internalerrorcode")
    words = ErrorLevel(_text(code), _text(folded.get("message")))
    if words.code or words.message:
        yield words
    for name in _NESTED:
        yield from _levels(folded.get(name), depth + 1)


def _text(value: object) -> str:
    return value if isinstance(value, str) else ""
