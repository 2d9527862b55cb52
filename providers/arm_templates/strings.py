"""Template functions for strings."""

from __future__ import annotations

import base64
import re
from typing import TYPE_CHECKING
from urllib.parse import quote, unquote

from providers.arm_templates.relaxed_json import parse_relaxed
from providers.arm_templates.values import array, as_string, as_text, check_size, integer, text

if TYPE_CHECKING:
    from collections.abc import Callable

_PLACEHOLDER = re.compile(r"\{\{|\}\}|\{([0-9]+)(?:, *(-?[0-9]{1,4}))?(?::([^{}]*))?\}|[{}]")
_NUMBER_FORMAT = re.compile(r"([dDxXnNfF])([0-9]{0,2})|(0+)(?:\.(0+))?")


def _format(pattern: object, *given: object) -> str:
    """Format as .NET does. A number format that is not supported is refused, and not left in the result."""
    size = 0

    def filled(found: re.Match[str]) -> str:
        nonlocal size
        if found[0] in {"{{", "}}"}:
            return found[0][0]
        if found[1] is None or int(found[1]) >= len(given):
            raise ValueError(f"there is no argument for '{found[0]}'")
        value, width = given[int(found[1])], int(found[2] or 0)
        is_number = isinstance(value, int | float) and not isinstance(value, bool)
        shown = _number(value, found[3]) if found[3] and is_number else as_string(value)
        size += len(shown) + abs(width)
        check_size(size)
        return shown.rjust(width).ljust(-width)

    return _PLACEHOLDER.sub(filled, text(pattern))


def _number(value: object, form: str) -> str:
    found = _NUMBER_FORMAT.fullmatch(form)
    if found is None:
        raise ValueError(f"the number format '{form}' is not emulated")
    letter, digits, zeros, decimals = found.groups()
    if letter in {"n", "N", "f", "F"}:
        return format(value, f"{',' if letter in 'nN' else ''}.{digits or 2}f")
    if letter in {"x", "X"}:
        return format(integer(value) % 2**64, f"0{digits or 1}{letter}")
    shown = str(integer(value)) if letter else format(value, f".{len(decimals or '')}f")
    whole, point, rest = shown.lstrip("-").partition(".")
    width = int(digits or 0) if letter else len(zeros)
    return f"{'-' * shown.startswith('-')}{whole.zfill(width)}{point}{rest}"


def _substring(value: object, start: object = 0, length: object = None) -> str:
    whole, first = text(value), integer(start)
    end = len(whole) if length is None else first + integer(length)
    if not 0 <= first <= end <= len(whole):
        raise ValueError("the index and length must refer to a location within the string")
    return whole[first:end]


def _pad_left(value: object, length: object, filler: object = " ") -> str:
    check_size(integer(length))
    if integer(length) < 0 or len(text(filler)) != 1:
        raise ValueError("it expects a length that is not negative, and one character")
    return as_text(value).rjust(integer(length), text(filler))


def _replace(value: object, old: object, new: object) -> str:
    if not text(old):
        raise ValueError("the string to replace is empty")
    check_size(text(value).count(text(old)) * len(text(new)))
    return text(value).replace(text(old), text(new))


def _split(value: object, delimiter: object) -> list[str]:
    marks = [text(one) for one in (delimiter if isinstance(delimiter, list) else [delimiter])]
    pattern = "|".join(re.escape(mark) for mark in marks if mark)
    return re.split(pattern, text(value)) if pattern else [text(value)]


def _join(values: object, delimiter: object) -> str:
    check_size(len(array(values)) * len(text(delimiter)))
    return text(delimiter).join(map(as_text, array(values)))


def _encoded(value: object) -> str:
    return base64.b64encode(as_text(value).encode()).decode()


def _decoded(value: object) -> str:
    return base64.b64decode(text(value), validate=True).decode(errors="replace")


def _from_data_uri(value: object) -> str:
    head, comma, data = text(value).partition(",")
    if not comma or not head.startswith("data:"):
        raise ValueError("it expects a data URI")
    return _decoded(data) if head.endswith(";base64") else unquote(data)


def _uri(base: object, relative: object) -> str:
    scheme, slashes, rest = text(base).partition("://")
    if not slashes:
        raise ValueError("the base is not an absolute URI")
    if "://" in text(relative).partition("?")[0]:
        return text(relative)
    # What follows the last slash of the base is replaced.
    folder = rest.partition("?")[0].rsplit("/", 1)[0]
    return f"{scheme}://{folder}/{text(relative).removeprefix('/')}"


FUNCTIONS: dict[str, Callable[..., object]] = {
    "base64": _encoded,
    "base64ToJson": lambda value: parse_relaxed(_decoded(value)),
    "base64ToString": _decoded,
    "dataUri": lambda value: f"data:text/plain;charset=utf8;base64,{_encoded(as_string(value))}",
    "dataUriToString": _from_data_uri,
    "endsWith": lambda value, end: text(value).lower().endswith(text(end).lower()),
    "format": _format,
    "join": _join,
    "json": lambda value: parse_relaxed(text(value)),
    "padLeft": _pad_left,
    "replace": _replace,
    "split": _split,
    "startsWith": lambda value, start: text(value).lower().startswith(text(start).lower()),
    "string": as_string,
    "substring": _substring,
    "toLower": lambda value: as_text(value).lower(),
    "toUpper": lambda value: as_text(value).upper(),
    "trim": lambda value: text(value).strip(),
    "uri": _uri,
    "uriComponent": lambda value: quote(text(value), safe=""),
    "uriComponentToString": lambda value: unquote(text(value)),
}
