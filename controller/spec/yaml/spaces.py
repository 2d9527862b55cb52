"""No-break spaces, which text from web pages and word processors has in place of spaces.

Within a value that its field accepts, such as a tag or a script, they stay: otherwise VMs would be changed for them.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

NO_BREAK_SPACES = dict.fromkeys(map(ord, "\u00a0\u2007\u202f"), " ")
"""A table for ``str.translate``."""

_START = re.compile(r"""^[\s-]*+(?:[\w./"'-]++:\s*)?""")
"""The indentation, and a key with the spaces after it."""
_IN_BRACKETS = re.compile(r"""("[^"]*"|'[^']*')|(?<=[\[{,:])\s++|(?<!\s)\s++(?=[\]}])""")
_BEFORE_COMMENT = re.compile(r"""("[^"]*"|'[^']*')|(?<!\s)\s++(?=#\s)""")
_BLOCK = re.compile(r"[|>][-+0-9]{0,2}\s*(?:#.*)?")


def with_plain_spaces(text: str) -> str:
    """Replace no-break spaces where YAML needs a space. All positions stay."""
    if text.isascii() or text.translate(NO_BREAK_SPACES) == text:
        return text
    return "".join(_lines(text))


def _lines(text: str) -> Iterator[str]:
    block_depth = None
    for line in text.splitlines(keepends=True):
        body, depth = line.rstrip(), len(line) - len(line.lstrip())
        end = line[len(body) :]
        if body and block_depth is not None and depth <= block_depth:
            block_depth = None
        rest = _START.sub("", body)
        start = body[: len(body) - len(rest)]
        if block_depth is None:
            rest = _BEFORE_COMMENT.sub(_unless_quoted, rest)
            rest = _IN_BRACKETS.sub(_unless_quoted, rest) if rest[:1] in "[{" else rest
            block_depth = depth if _BLOCK.fullmatch(rest) else None
        plain_end = end if "#" in body else end.translate(NO_BREAK_SPACES)
        yield start.translate(NO_BREAK_SPACES) + rest + plain_end


def _unless_quoted(found: re.Match[str]) -> str:
    return found[1] or found[0].translate(NO_BREAK_SPACES)
