"""Reads JSON as ARM does for templates.

az sends a template file as it is, behind a key without quotes (``JsonCTemplatePolicy`` in its source). The file can
have comments, commas before a closing bracket, and line breaks in strings.
"""

from __future__ import annotations

import json
import math
import re

_STRING = r"""(?P<string>"[^"\\]*+(?:\\.[^"\\]*+)*+(?:"|\Z))"""
_SINGLE = r"""'(?P<single>[^'\\]*+(?:\\.[^'\\]*+)*+)'"""
_COMMENTS = re.compile(rf"{_STRING}|{_SINGLE}|//[^\r\n]*|/\*.*?(?:\*/|\Z)|\ufeff", re.DOTALL)
_KEYS_AND_COMMAS = re.compile(
    rf"{_STRING}|(?<![\w$])(?P<key>[\w$]++)(?=\s*+:)|,(?=\s*+[\]}}])", re.DOTALL
)
_ESCAPES = re.compile(r'\\.|"', re.DOTALL)


def parse_relaxed(text: str) -> object:
    """Parse JSON with the extensions above. Raises ``ValueError`` if it is invalid or has half of a character."""
    try:
        try:
            found = _parse(text)
        except ValueError:
            found = _parse(_KEYS_AND_COMMAS.sub(_strict, _COMMENTS.sub(_without_comment, text)))
        json.dumps(found, ensure_ascii=False).encode()
    except RecursionError as error:
        raise ValueError("it has too many levels") from error
    except UnicodeEncodeError as error:
        raise ValueError("it contains half of a surrogate pair") from error
    return found


def _parse(text: str) -> object:
    return json.loads(text, strict=False, parse_constant=_finite, parse_float=_finite)


def _finite(text: str) -> float:
    if not math.isfinite(float(text)):
        raise ValueError(f"{text} is not a JSON number")
    return float(text)


def _without_comment(found: re.Match[str]) -> str:
    if found["single"] is not None:
        changes = {'"': '\\"', "\\'": "'"}
        return '"' + _ESCAPES.sub(lambda one: changes.get(one[0], one[0]), found["single"]) + '"'
    # Line breaks stay, so that an error names the right line.
    return found["string"] or " " + "\n" * found[0].count("\n")


def _strict(found: re.Match[str]) -> str:
    return f'"{found["key"]}"' if found["key"] else found["string"] or ""
