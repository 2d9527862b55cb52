"""The capabilities of a stream: colour, characters beyond ASCII, width.

Only this module knows ANSI codes. Colour never carries information that the text does not have.
"""

from __future__ import annotations

import re
import shutil
import textwrap
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.model.suggestions import Invocation
from controller.formats.redact import redact_text

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import TextIO

PIPE_WIDTH = 80
"""The width assumed for a stream that is not a terminal."""

_MIN_WIDTH, _MAX_TEXT_WIDTH = 60, 100

_LONGEST = 200
_LONG_WORD = re.compile(rf"\S{{{_LONGEST + 1},}}")
_TO_COPY = re.compile(r"`(?:az|evenkeel|git|kubectl)[ /][^`]*`")
"""A command or an annotation within a text. On two lines, a shell would run each line on its own."""


class Paint(StrEnum):
    """ANSI codes by their purpose."""

    ADDED = "32"
    REMOVED = "31"
    CHANGED = "33"
    WARNED = "33"
    STRONG = "1"
    MUTED = "2"
    REGULAR_CELL = "30;42"
    SPOT_CELL = "30;46"
    LOCKED_CELL = "30;43"
    HELD_CELL = "30;45"
    BROKEN_CELL = "97;41"


@dataclass(frozen=True, slots=True)
class Screen:
    """How to write to one stream.

    ``width`` is for text, which is hard to read in long lines, ``table_width`` for tables. ``live``: it is a terminal
    whose lines can be redrawn. ``invocation`` completes the commands that a text suggests.
    """

    colour: bool = False
    unicode: bool = True
    width: int = PIPE_WIDTH
    table_width: int = PIPE_WIDTH
    live: bool = False
    invocation: Invocation = field(default_factory=Invocation, compare=False)

    def with_columns(self, columns: int) -> Screen:
        """Return the same screen for a stream with this number of columns."""
        table_width = max(_MIN_WIDTH, columns)
        return replace(self, width=min(table_width, _MAX_TEXT_WIDTH), table_width=table_width)

    def paint(self, text: str, paint: Paint) -> str:
        """Colour a text if the stream shows colours."""
        return f"\x1b[{paint}m{text}\x1b[0m" if self.colour and text else text

    def glyph(self, preferred: str, plain: str) -> str:
        """Return ``preferred`` if the stream can encode characters beyond ASCII, else ``plain``."""
        return preferred if self.unicode else plain

    def wrap(self, text: str, indent: str = "", *, first: str | None = None) -> str:
        """Wrap a text to the width of the stream without breaking words or commands.

        Commands get their options. Secrets are masked first, while they are whole.
        """
        text = self.invocation.complete(text)
        wrapped = _wrapped_short if len(text) <= _LONGEST else wrap_text
        return wrapped(text, self.width, indent if first is None else first, indent)

    def flow(self, parts: Sequence[str], indent: str, *, first: str, gap: str = "   ") -> str:
        """Join short texts on lines; a line is broken only between two of them."""
        lines = [first]
        for part in map(legible, parts):
            line = lines[-1]
            joined = line + (gap if line.strip() and not line.endswith(" ") else "") + part
            if len(joined) <= self.width:
                lines[-1] = joined
            else:
                lines.append(indent + part)
        return "\n".join(lines)


def wrap_text(text: str, width: int, first: str, indent: str) -> str:
    """Wrap a text without breaking words or commands, and mask secrets. Lines begin with ``first``, then ``indent``."""
    # Text that is legible contains no such blank, and lines are not broken at it.
    whole = _TO_COPY.sub(
        lambda found: found[0].replace(" ", "\N{NO-BREAK SPACE}"), legible(redact_text(text))
    )
    line = first + whole
    if whole and len(line) <= width and "\n" not in whole and whole == whole.strip():
        return line.replace("\N{NO-BREAK SPACE}", " ")
    wrapped = textwrap.fill(
        whole,
        width=width,
        initial_indent=first,
        subsequent_indent=indent,
        break_long_words=False,
        break_on_hyphens=False,
    )
    return wrapped.replace("\N{NO-BREAK SPACE}", " ")


_wrapped_short = lru_cache(maxsize=2048)(wrap_text)
"""The plans of many fleets give the same reasons."""

_FORCE = ("FORCE_COLOR", "CLICOLOR_FORCE")


def _terminal_columns() -> int:
    return shutil.get_terminal_size((PIPE_WIDTH, 24)).columns


def screen_of(stream: TextIO, color: str, environ: Mapping[str, str]) -> Screen:
    """Detect the capabilities of a stream. ``--color`` overrides all variables; ``NO_COLOR`` overrides ``FORCE_COLOR``."""
    terminal = stream.isatty()
    dumb = environ.get("TERM") == "dumb"
    # CI systems show colours without a terminal, and set one of these variables.
    forced = any(environ.get(name, "0") not in {"", "0"} for name in _FORCE)
    wanted = (forced or (terminal and not dumb)) and not environ.get("NO_COLOR")
    columns = _terminal_columns() if terminal else PIPE_WIDTH
    screen = Screen(
        colour=color == "always" or (color == "auto" and wanted),
        unicode=_encodes_unicode(stream),
        live=terminal and not dumb and not environ.get("CI"),
    )
    return screen.with_columns(columns)


_HARMLESS = "\n\N{ZERO WIDTH JOINER}\N{ZERO WIDTH NON-JOINER}"
"""Joiners are part of emoji and of Persian and Indian words."""


def legible(text: str) -> str:
    """Make control characters visible; texts and tags from the cloud may contain them."""
    if text.isprintable():
        return text
    return "".join(
        char if char.isprintable() or char in _HARMLESS else f"\\x{ord(char):02x}" for char in text
    )


def shorten(value: str) -> str:
    """Return at most 200 characters of a value. The end of a path or an ARM id is its name, so it is kept."""
    return value if len(value) <= _LONGEST else f"{value[:100]}…{value[-99:]}"


def shorten_words(text: str) -> str:
    """Shorten words that would fill lines."""
    return _LONG_WORD.sub(lambda word: shorten(word[0]), text)


def _encodes_unicode(stream: TextIO) -> bool:
    try:
        "■→·".encode(getattr(stream, "encoding", None) or "utf-8")
    except UnicodeEncodeError, LookupError:
        return False
    return True
