"""Accept other spellings of a value if only one meaning is possible.

A spec is first read strictly. Only a value that a field rejects is looked up here, so that specs in the
documented format keep their meaning and their digest, and cost no extra time.
"""

from __future__ import annotations

import re
from dataclasses import replace
from fractions import Fraction
from typing import TYPE_CHECKING

from controller.spec.error_codes import Code
from controller.spec.yaml.nodes import MappingNode, Path, ScalarNode, find, walk
from controller.spec.yaml.spaces import NO_BREAK_SPACES

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from pydantic_core import ErrorDetails

    from controller.spec.yaml.nodes import Node
    from controller.spec.yaml.source import Problem
    from providers.base import Json

YAML_1_1_BOOLEANS = dict.fromkeys(("yes", "on", "y", "true"), True) | dict.fromkeys(
    ("no", "off", "n", "false"), False
)
"""Strings that YAML 1.1 reads as booleans, in lower case."""

FREE_FORM = frozenset({"settings", "overlay"})
"""Fields that are passed to Azure unchanged, so that the type of each value matters."""

_UNITS = {"percent": {"%": 1}, "gib": {"gib": 1, "gi": 1, "tib": 1024, "ti": 1024}}
"""Units that a value may have, with their factors, by the unit in the name of the field."""
_AMOUNT = r"(\d{1,9}(?:\.\d{1,2})?) ?"
"""With three digits, a point could separate thousands."""
_WITH_UNIT = re.compile(rf"{_AMOUNT} *([a-z%]+)", re.ASCII)
_TIMES = {"days": 86_400, "minutes": 60, "seconds": 1}
_TIME_UNITS = {
    "d(?:ays?)?": 86_400,
    "h(?:ours?)?": 3600,
    "m(?:in(?:utes?)?)?": 60,
    "s(?:ec(?:onds?)?)?": 1,
}
_TIME = re.compile("(?:pt)?" + " ?".join(f"(?:{_AMOUNT}{unit})?" for unit in _TIME_UNITS), re.ASCII)
"""A time with units, such as ``1h30m``, ``10 minutes`` or Azure's ``PT10M``, in lower case."""

_INTEGER = re.compile(r"[-+]?(?:0|[1-9]\d{0,17})", re.ASCII)
_NUMBER = re.compile(r"[-+]?(?:0|[1-9]\d{0,17})(?:\.\d+)?", re.ASCII)
_ALLOWED = re.compile(r"'([^']*)'")
_DISPLAY_NAME = re.compile(r"(?:\([A-Za-z ]+\) ?)?([A-Za-z][A-Za-z0-9 ]+)")
_GUID = re.compile(
    r"(?:/subscriptions/|\{)?([0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12})[/}]?"
)
_URN = re.compile(r"([^\s:/]+):([^\s:/]+):([^\s:/]+)(?::([^\s:/]+))?")
_SEPARATORS = re.compile(r"[\s_-]+")
_IMAGE_IDS = {
    "/subscriptions/": "id",
    "/sharedgalleries/": "sharedGalleryImageId",
    "/communitygalleries/": "communityGalleryImageId",
}


def respell(error: ErrorDetails, path: Path, node: Node | None) -> Json:
    """Return the value that was meant, in the spelling that the field accepts; None if that is not clear."""
    if not isinstance(node, ScalarNode):
        return None
    read, plain = _READERS.get(error["type"]), _with_spaces(node)
    found = None if read is None else read(plain, path, error)
    return plain.text if found is None and plain is not node else found


def spelled_as(kind: type, node: Node, key: str) -> Json:
    """Return a value of another file as a field of a spec with this name and type reads it; None if that rejects it.

    ``kind`` is ``bool``, ``int``, ``float`` or ``str``.
    """
    if not isinstance(node, ScalarNode) or node.value is None:
        return None
    if isinstance(node.value, bool):
        return node.value if kind is bool else None
    if type(node.value) is kind or (kind is float and isinstance(node.value, int)):
        return node.value
    name = "string_type" if kind is str else f"{kind.__name__}_type"
    error: ErrorDetails = {"type": name, "loc": (key,), "msg": "", "input": node.value}
    if kind is float and _INTEGER.fullmatch(node.text.strip()):
        return int(node.text)
    return _READERS[name](_with_spaces(node), (key,), error)


def _with_spaces(node: ScalarNode) -> ScalarNode:
    text = node.text.translate(NO_BREAK_SPACES)
    return node if text == node.text else replace(node, value=text.strip(), text=text.strip())


def _text(node: ScalarNode, _path: Path, _error: ErrorDetails) -> Json:
    return node.text


def _choice(node: ScalarNode, _path: Path, error: ErrorDetails) -> Json:
    if isinstance(node.value, bool):
        return None
    allowed = _ALLOWED.findall(str(error.get("ctx", {}).get("expected", "")))
    return {_letters(choice): choice for choice in allowed}.get(_letters(node.text))


def _letters(text: str) -> str:
    return _SEPARATORS.sub("", text).lower()


def _integer(node: ScalarNode, path: Path, _error: ErrorDetails) -> Json:
    if isinstance(node.value, float):
        return int(node.value) if node.value.is_integer() else None
    text = node.text.strip().lower()
    if _INTEGER.fullmatch(text):
        return int(text)
    amount = _converted(text, unit_of(path))
    return int(amount) if amount is not None and amount.denominator == 1 else None


def unit_of(path: Path) -> str:
    """Return the unit in the name of a field, in lower case; empty if it has none."""
    name = next((step.lower() for step in reversed(path) if isinstance(step, str)), "")
    return next((unit for unit in (*_UNITS, *_TIMES) if unit in name), "")


def _converted(text: str, unit: str) -> Fraction | None:
    """Convert a value with a unit to the unit of its field; None if that is not possible."""
    if unit in _TIMES and (found := _TIME.fullmatch(text)) and any(found.groups()):
        parts = zip(found.groups("0"), _TIME_UNITS.values(), strict=True)
        return Fraction(sum(Fraction(part) * seconds for part, seconds in parts), _TIMES[unit])
    factors = _UNITS.get(unit, {})
    found = _WITH_UNIT.fullmatch(text)
    return Fraction(found[1]) * factors[found[2]] if found and found[2] in factors else None


def _number_or_percentage(node: ScalarNode, path: Path, error: ErrorDetails) -> Json:
    if error["loc"][-1] != "[percentage]":
        return None
    percent = _converted(node.text.strip(), "percent")
    if percent is not None and percent.denominator == 1:
        return f"{percent}%"
    return _integer(node, path, error)


def _number(node: ScalarNode, _path: Path, _error: ErrorDetails) -> Json:
    return float(node.text) if _NUMBER.fullmatch(node.text.strip()) else None


def _boolean(node: ScalarNode, _path: Path, _error: ErrorDetails) -> Json:
    return YAML_1_1_BOOLEANS.get(node.text.strip().lower())


def _location(node: ScalarNode, _path: Path, _error: ErrorDetails) -> Json:
    name = _DISPLAY_NAME.fullmatch(node.text.strip())
    return "".join(name[1].split()).lower() if name else None


def _subscription(node: ScalarNode, _path: Path, _error: ErrorDetails) -> Json:
    found = _GUID.fullmatch(node.text.strip())
    return found[1] if found else None


def _fault_domains(node: ScalarNode, path: Path, error: ErrorDetails) -> Json:
    return "max" if node.text.strip().lower() == "max" else _integer(node, path, error)


def _mapping(node: ScalarNode, path: Path, _error: ErrorDetails) -> Json:
    if path[-1] != "image":
        return None
    text = node.text.strip()
    for start, field in _IMAGE_IDS.items():
        if text.lower().startswith(start):
            return {field: text}
    parts = _URN.fullmatch(text)
    if parts is None:
        return None
    named = zip(("publisher", "offer", "sku", "version"), parts.groups(), strict=True)
    return {name: part for name, part in named if part is not None}


_READERS: Mapping[str, Callable[[ScalarNode, Path, ErrorDetails], Json]] = {
    "string_type": _text,
    "literal_error": _choice,
    "int_type": _integer,
    "int_from_float": _integer,
    "float_type": _number,
    "bool_type": _boolean,
    "model_type": _mapping,
    "model_attributes_type": _mapping,
    Code.OUT_OF_RANGE: _number_or_percentage,
    Code.LOCATION: _location,
    Code.SUBSCRIPTION_ID: _subscription,
    Code.UNKNOWN_VALUE: _fault_domains,
}
"""By the type of pydantic's error, which for the rules of single fields is an error code."""


NUMBER_PROBLEMS = frozenset({Code.LEADING_ZERO, Code.NUMBER_UNUSABLE, Code.KEY_NOT_TEXT})
"""Problems of numbers that do not matter where the number is only text."""


def numbers_read_as_text(root: Node, problems: Iterable[Problem]) -> set[tuple[int, int]]:
    """Return the positions of numbers that YAML cannot read reliably, but that only serve as text.

    Examples are an approval token such as ``012345`` and the zones in ``weights: {1: 2}``. ``problems``
    are those of the fields: where one of them is reported, the field expects a number.
    """
    reported = {(one.span.line, one.span.column) for one in problems}
    weights = find(root, ("spec", "placement", "weights"))
    keys = weights.keys.values() if isinstance(weights, MappingNode) else ()
    texts: set[tuple[int, int]] = set()
    for path, node in walk(root):
        if (
            isinstance(node, ScalarNode)
            and isinstance(node.value, str)
            and FREE_FORM.isdisjoint(path)
        ):
            texts.add((node.span.line, node.span.column))
    return (texts - reported) | {(span.line, span.column) for span in keys}
