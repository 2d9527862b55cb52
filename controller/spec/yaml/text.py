"""Decode spec files and check their size, encoding and characters.

Characters that are invisible or change how a line is displayed are rejected everywhere. They could
make a reviewer approve text that differs from what the controller reads ("Trojan Source",
CVE-2021-42574).
"""

from __future__ import annotations

import re
import unicodedata
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Span
from controller.spec.error_codes import Code
from controller.spec.yaml.source import LINE_BREAK, Problem
from controller.spec.yaml.spaces import with_plain_spaces
from providers.encodings import NotTextError, decode_text

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

MAX_BYTES = 256 * 1024
"""Maximum size of a spec file: ten times the largest realistic set of fleets."""

_BOM = "\ufeff"
_JOINED = re.compile(f"^{_BOM}+", re.MULTILINE)
FORBIDDEN = re.compile(
    "[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f"
    "\u061c\u200e\u200f\u2028\u2029\u202a-\u202e\u2066-\u2069\ufeff\ufffe\uffff\ud800-\udfff]"
)
"""C0 and C1 controls, bidirectional controls, hidden line breaks, byte order marks, noncharacters, surrogates."""

INVISIBLE = re.compile(
    FORBIDDEN.pattern
    # Characters without width: soft hyphen, fillers, zero width space, word joiner, tags.
    + "|[\u00ad\u034f\u115f\u1160\u180e\u200b\u2060-\u2064\u3164\uffa0\ufff9-\ufffb\U000e0000-\U000e007f]"
    # Joiners are part of emoji and of several scripts, but have no meaning next to ASCII characters.
    + "|[\u200c\u200d](?=[\x00-\x7f]|$)|(?:^|(?<=[\x00-\x7f]))[\u200c\u200d]"
)
"""Characters that a reader of the spec does not see."""

_SURROGATES = re.compile(
    r"(?<!\\)((?:\\\\)*)\\u(d[89ab][0-9a-f]{2})\\u(d[c-f][0-9a-f]{2})", re.IGNORECASE
)
_SHOWN_AT_MOST = 20


def split_lines(text: str) -> list[str]:
    """Split ``text`` at YAML's line breaks, so that line numbers match those of the parser."""
    return LINE_BREAK.split(text)


def decode(content: bytes) -> str | Problem:
    """Decode a spec file without its byte order mark, or return why it cannot be decoded."""
    if len(content) > MAX_BYTES:
        return Problem(
            Code.FILE_TOO_LARGE,
            f"the file has {len(content):,} bytes; the limit is {MAX_BYTES:,} bytes",
            help="put each fleet into a separate file",
        )
    try:
        text = decode_text(content)
    except NotTextError as error:
        lines = split_lines(error.before)
        column = len(lines[-1]) + 1
        span = Span(len(lines), column, column + 1)
        return Problem(Code.NOT_UTF8, str(error), span, help=error.remedy)
    # YAML allows a byte order mark before each document, as in files that were joined.
    return with_plain_spaces(_JOINED.sub("", text) if _BOM in text else text)


def forbidden_characters(lines: Sequence[str]) -> Iterator[Problem]:
    """Yield a problem for each forbidden character, up to a limit."""
    found = 0
    for number, line in enumerate(lines, start=1):
        if line.isascii() and line.isprintable():
            continue
        for match in INVISIBLE.finditer(line):
            found += 1
            if found > _SHOWN_AT_MOST:
                return
            yield Problem(
                Code.FORBIDDEN_CHARACTER,
                f"{character_name(match[0][-1])} is not allowed here",
                Span(number, match.end(), match.end() + 1),
                help="remove it, or type a normal space; the text looks different from what is read",
            )


def character_name(character: str) -> str:
    """Describe an invisible character by its code point and, if it has one, its Unicode name."""
    name = unicodedata.name(character, "")
    return f"character U+{ord(character):04X}" + (f" ({name.lower()})" if name else "")


def join_surrogates(text: str) -> str:
    """Replace the two escape sequences with which JSON writes an emoji by the one of YAML."""
    if not text.lstrip().startswith(("{", "[")):
        return text

    def join(found: re.Match[str]) -> str:
        pair = bytes.fromhex(found[2] + found[3])
        return f"{found[1]}\\U{ord(pair.decode('utf-16-be')):08x}"

    return _SURROGATES.sub(join, text)
