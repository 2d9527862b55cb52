"""Reads saved documents with strict types. All errors are reported with their paths."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

from pydantic import BaseModel, ConfigDict, ValidationError
from pydantic.alias_generators import to_camel

from controller.spec.yaml.nodes import ScalarNode, SequenceNode
from controller.spec.yaml.syntax import compose

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from pydantic_core import ErrorDetails

    from controller.spec.yaml.nodes import Node
    from providers.base import Json

FORMAT_VERSION = "1.0"
"""The version that is written. Readers accept all versions with the same major number."""

_MAX_PROBLEMS = 10
_MAX_VALUE_LENGTH = 40
_PLAIN_KEY = re.compile(r"[A-Za-z_][A-Za-z0-9_-]*")

MAX_EVENTS = 5_000_000
"""Enough for observations of thousands of VMs, which have about 100 events each."""
_START = re.compile(r"(?:\s*(?:#.*|---\s*)\n)*\w+:(?:\s|$)")


class DocumentError(Exception):
    """A saved document is invalid. Each of ``problems`` has the path, the expected and the actual value."""

    def __init__(self, source: str, problems: Sequence[str]) -> None:
        shown = [*problems[:_MAX_PROBLEMS]]
        if len(problems) > _MAX_PROBLEMS:
            shown.append(f"and {len(problems) - _MAX_PROBLEMS} more errors")
        super().__init__("\n".join(f"{source}: {problem}" for problem in shown))
        self.source = source
        self.problems = tuple(problems)


class Shape(BaseModel):
    """Base of the models of saved documents: camelCase keys, exact types, unknown keys ignored."""

    model_config = ConfigDict(
        frozen=True, strict=True, extra="ignore", alias_generator=to_camel, allow_inf_nan=False
    )


def read_shape[ShapeT: Shape](text: str, source: str, shape: type[ShapeT], kind: str) -> ShapeT:
    """Parse one document. ``kind`` is its type for messages, such as ``an observation document``.

    Raises ``DocumentError`` for invalid JSON, for another major version, and for all values of a wrong type at once.
    """
    try:
        text = as_json(text.removeprefix("\ufeff"))
    except ValueError as error:
        raise DocumentError(source, [str(error)]) from None
    document = _parse(text, source, kind)
    _check_version(document, source, kind)
    try:
        return shape.model_validate_json(text)
    except ValidationError as error:
        details = error.errors(include_url=False)
        raise DocumentError(source, [_sentence(detail) for detail in details]) from None


def _parse(text: str, source: str, kind: str) -> Mapping[str, object]:
    try:
        document: object = json.loads(
            text, object_pairs_hook=_unique_keys, parse_constant=_no_constant
        )
    except json.JSONDecodeError as error:
        place = f"line {error.lineno}, column {error.colno}"
        raise DocumentError(source, [f"{place}: invalid JSON ({error.msg})"]) from None
    except _RefusedError as error:
        raise DocumentError(source, [str(error)]) from None
    except ValueError:
        raise DocumentError(source, ["it contains a number with too many digits"]) from None
    except RecursionError:
        raise DocumentError(source, ["the values are nested too deeply"]) from None
    if not isinstance(document, dict):
        raise DocumentError(source, [f"expected {kind}, found {_describe(document)}"])
    return document


def _check_version(document: Mapping[str, object], source: str, kind: str) -> None:
    version = document.get("formatVersion")
    if version is None:
        raise DocumentError(source, [f'formatVersion: missing; {kind} has "1.0"'])
    if not isinstance(version, str) or not re.fullmatch(r"\d+\.\d+", version):
        found = _describe(version)
        raise DocumentError(
            source, [f'formatVersion: expected a string such as "1.0", found {found}']
        )
    if version.partition(".")[0] != FORMAT_VERSION.partition(".")[0]:
        problem = f"formatVersion: this program reads versions 1.x, not {version}"
        raise DocumentError(source, [f"{problem}; use the release of evenkeel that wrote the file"])


class _RefusedError(ValueError):
    """JSON that Python accepts, but this program does not."""


def _unique_keys(pairs: list[tuple[str, object]]) -> dict[str, object]:
    found: dict[str, object] = {}
    for key, value in pairs:
        if key in found:
            raise _RefusedError(f"the key {json.dumps(key)} occurs twice in one object")
        found[key] = value
    return found


def _no_constant(name: str) -> object:
    raise _RefusedError(f"{name} is not a valid JSON number")


_EXPECTED: Mapping[str, str] = {
    "string_type": "a string",
    "string_too_short": "a string that is not empty",
    "int_type": "a whole number",
    "int_from_float": "a whole number",
    "float_type": "a number",
    "finite_number": "a finite number",
    "bool_type": "true or false",
    "dict_type": "an object",
    "model_type": "an object",
    "model_attributes_type": "an object",
    "list_type": "a list",
    "tuple_type": "a list",
    "frozen_set_type": "a list",
    "greater_than_equal": "at least {ge}",
    "enum": "{expected}",
    "datetime_type": "a time such as 2026-11-21T12:00:00Z",
    "datetime_parsing": "a time such as 2026-11-21T12:00:00Z",
    "datetime_from_date_parsing": "a time such as 2026-11-21T12:00:00Z",
    "datetime_object_invalid": "a time such as 2026-11-21T12:00:00Z",
    "timezone_aware": "a time with a time zone, such as 2026-11-21T12:00:00Z",
}


def _sentence(detail: ErrorDetails) -> str:
    place = _path(detail["loc"])
    context = detail.get("ctx", {})
    kind = detail["type"]
    if kind == "missing":
        return f"{place}: missing"
    if kind == "value_error":
        return f"{place}: {context.get('error', detail['msg'])}"
    if kind not in _EXPECTED:
        return f"{place}: {detail['msg']}" if place else detail["msg"]
    expected = _EXPECTED[kind].format(**context)
    return f"{place}: expected {expected}, found {_describe(detail['input'])}"


def _path(location: tuple[int | str, ...]) -> str:
    """Return a path such as ``fleets.web.instances[0].zone``, with unusual keys in brackets."""
    path = ""
    for step in location:
        if isinstance(step, int):
            path += f"[{step}]"
        elif _PLAIN_KEY.fullmatch(step):
            path += f".{step}" if path else step
        else:
            path += f"[{json.dumps(step)}]"
    return path


def _describe(value: object) -> str:
    if isinstance(value, dict):
        return "an object"
    if isinstance(value, list):
        return "a list"
    text = json.dumps(value, ensure_ascii=False, default=str)
    short = text if len(text) <= _MAX_VALUE_LENGTH else text[:_MAX_VALUE_LENGTH] + "…"
    return f"the string {short}" if isinstance(value, str) else short


def as_json(text: str) -> str:
    """Return a YAML document as JSON; any other text is returned as it is.

    Raises ``ValueError`` with the line of the first error.
    """
    if _START.match(text) is None:
        return text
    composed = compose(text, max_events=MAX_EVENTS)
    if composed.problems:
        first = composed.problems[0]
        raise ValueError(f"line {first.span.line}: {first.message}")
    if len(composed.documents) != 1 or composed.documents[0].root is None:
        raise ValueError("it must contain exactly one YAML document")
    return json.dumps(_plain(composed.documents[0].root), ensure_ascii=False)


def _plain(node: Node) -> Json:
    """Convert to dicts, lists and scalars. Unlike in specs, an empty value has a meaning: it is unknown."""
    if isinstance(node, ScalarNode):
        return node.value
    if isinstance(node, SequenceNode):
        return [_plain(item) for item in node.items]
    return {key: _plain(value) for key, value in node.entries.items()}
