"""Characters of word processors and input methods in place of those that YAML needs.

Most of them cause a syntax error elsewhere, or become a part of a value without a word.
"""

# ruff: noqa: RUF001 -- such characters are the subject

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.yaml.source import Problem

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.spec.diagnostic import Span

_SEARCHED = 400
"""Characters of a line that are searched. The time grows with the square of this number."""
_OPENING, _CLOSING = "“”„‟«‘’‚", "“”‟»‘’"
_MEANT = {
    **dict.fromkeys("‐‑‒–—−•·", "-"),
    **dict.fromkeys("：﹕", ":"),
    **dict.fromkeys("，、", ","),
    **dict.fromkeys("“”„‟«»", '"'),
    **dict.fromkeys("‘’‚", "'"),
}
_IN_SYNTAX = re.compile(
    r"^\s*([‐‑‒–—−•·])\s"  # before an entry of a list
    r"|^\s*(?:- +)?[\w./-]+\s*([：﹕])"  # after a key
    r"|[\[{][^#]*([，、])"  # between entries
    rf"|[:,\[{{-]\s*([{_OPENING}])"  # before a value
)


def look_alike_near(lines: Sequence[str], line: int) -> str:
    """Return which character caused a syntax error at ``line`` or next to it; empty if none is suspect."""
    for number in (line, line - 1, line + 1):
        line_start = lines[number - 1][:_SEARCHED] if 0 < number <= len(lines) else ""
        found = _IN_SYNTAX.search(line_start)
        if found is not None:
            character = next(filter(None, found.groups()))
            return f"type `{_MEANT[character]}` in place of `{character}` in line {number}"
    return ""


def quotes_in_value(text: str, span: Span) -> Problem | None:
    """Return a warning if an unquoted value has typographic quotes around it, which are a part of it."""
    if len(text) < 2 or text[0] not in _OPENING or text[-1] not in _CLOSING:
        return None
    return Problem(
        Code.FORBIDDEN_CHARACTER,
        f"the quotes around `{text}` are not those of YAML, so they are a part of the value",
        span,
        help=f'type `"{text[1:-1]}"`; to keep the quotes, write `"{text}"`',
        severity=Severity.WARNING,
    )
