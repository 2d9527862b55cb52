"""Convert pydantic's errors to problems with a position and a suggestion."""

from __future__ import annotations

import re
from difflib import get_close_matches
from typing import TYPE_CHECKING

from controller.spec.azure.unsupported import unsupported_parameter, unsupported_value
from controller.spec.error_codes import Code
from controller.spec.model.lookup import fields_at
from controller.spec.suggest import (
    describe_value,
    shorten,
    suggest_field,
    suggest_type_fix,
    suggest_value,
)
from controller.spec.yaml.nodes import (
    Node,
    Path,
    ScalarNode,
    find,
    format_path,
    key_span,
    value_span,
)
from controller.spec.yaml.source import Problem

if TYPE_CHECKING:
    from pydantic_core import ErrorDetails

_EXPECTED = {
    "string_type": "a string",
    "int_type": "an integer",
    "int_from_float": "an integer",
    "float_type": "a number",
    "bool_type": "`true` or `false`",
    "dict_type": "a mapping",
    "model_type": "a mapping",
    "model_attributes_type": "a mapping",
    "tuple_type": "a list",
    "list_type": "a list",
}
_NOT_IN_PATH = frozenset({"[key]", "[list]", "[mapping]", "[flag]", "[number]", "[percentage]"})
"""Elements of an error's location that are not part of the path in the spec."""
_QUOTED = re.compile(r"'([^']*)'")


def path_of(error: ErrorDetails) -> Path:
    """Return the path in the spec at which pydantic reports an error."""
    return tuple(step for step in error["loc"] if step not in _NOT_IN_PATH)


def to_problem(error: ErrorDetails, root: Node) -> Problem:
    """Convert one of pydantic's errors to a problem at its position in the text."""
    path = path_of(error)
    kind = error["type"]
    if kind == "extra_forbidden":
        return _unknown_field(path, root)
    if kind == "missing":
        return _missing(path, root)
    if kind.startswith("EK"):
        context = error.get("ctx", {})
        return _problem_at(Code(kind), str(context["message"]), path, root, remedy=context["help"])
    if kind in _EXPECTED:
        return _wrong_type(_EXPECTED[kind], path, root)
    if kind == "literal_error":
        return _unknown_value(error, path, root)
    return _out_of_range(error, path, root)


def _problem_at(
    code: Code, message: str, path: Path, root: Node, *, remedy: str = "", label: str = ""
) -> Problem:
    return Problem(
        code, message, value_span(root, path), label=label or f"at {format_path(path)}", help=remedy
    )


def _unknown_field(path: Path, root: Node) -> Problem:
    name, parent = str(path[-1]), path[:-1]
    span = key_span(root, path) or value_span(root, path)
    unsupported = unsupported_parameter(name)
    known = fields_at(parent)
    if unsupported is not None:
        return Problem(
            unsupported.code,
            unsupported.message,
            span,
            label=f"at {format_path(path)}",
            help=unsupported.help,
            notes=unsupported.notes,
        )
    return Problem(
        Code.UNKNOWN_FIELD,
        f"unknown field `{name}`",
        span,
        label=f"at {format_path(path)}",
        help=suggest_field(name, parent, known),
    )


def _missing(path: Path, root: Node) -> Problem:
    parent = path[:-1]
    parent_node = find(root, parent)
    place = format_path(parent) or "the document"
    close = get_close_matches(str(path[-1]), list(getattr(parent_node, "entries", {})), n=1)
    return Problem(
        Code.MISSING_FIELD,
        f"missing required field `{path[-1]}` in {'`' + place + '`' if parent else place}",
        value_span(root, parent),
        label=f"requires `{path[-1]}`",
        help=f"is `{close[0]}` a misspelling of `{path[-1]}`?" if close else f"add `{path[-1]}:`",
    )


def _wrong_type(expected: str, path: Path, root: Node) -> Problem:
    node = find(root, path)
    message = f"expected {expected}, found {describe_value(node)}"
    return _problem_at(
        Code.WRONG_TYPE, message, path, root, remedy=suggest_type_fix(expected, path, node)
    )


def _unknown_value(error: ErrorDetails, path: Path, root: Node) -> Problem:
    node = find(root, path)
    context = error.get("ctx", {})
    allowed = _QUOTED.findall(str(context.get("expected", "")))
    if isinstance(node, ScalarNode) and isinstance(node.value, bool):
        message = f"expected a string, found {describe_value(node)}"
        remedy = suggest_value(node.text, allowed)
        return _problem_at(Code.WRONG_TYPE, message, path, root, remedy=remedy)
    name = next((str(step) for step in reversed(path) if isinstance(step, str)), "")
    value = node.text if isinstance(node, ScalarNode) else describe_value(node)
    unsupported = unsupported_value(name, value)
    if unsupported is not None:
        return Problem(
            unsupported.code,
            unsupported.message,
            value_span(root, path),
            unsupported.label,
            unsupported.help,
        )
    message = f"`{shorten(value)}` is not a valid value for `{name}`"
    return _problem_at(
        Code.UNKNOWN_VALUE, message, path, root, remedy=suggest_value(value, allowed)
    )


def _out_of_range(error: ErrorDetails, path: Path, root: Node) -> Problem:
    context = error.get("ctx", {})
    node = find(root, path)
    kind = error["type"]
    sentences = {
        "greater_than_equal": f"{describe_value(node)} is less than the minimum of {context.get('ge')}",
        "less_than_equal": f"{describe_value(node)} is greater than the maximum of {context.get('le')}",
        "too_short": "the list is empty",
        "too_long": f"the list has more than {context.get('max_length')} entries",
        "string_too_short": "the string is empty",
        "string_pattern_mismatch": "the value is not an `https://` URL",
    }
    remedies = {
        "greater_than_equal": f"write {context.get('ge')} or more",
        "less_than_equal": f"write {context.get('le')} or less",
        "too_short": "add at least one entry, or remove the field",
        "too_long": "remove entries that are no longer needed",
        "string_too_short": "add a value, or remove the field",
    }
    message = sentences.get(kind, error["msg"].lower())
    return _problem_at(Code.OUT_OF_RANGE, message, path, root, remedy=remedies.get(kind, ""))
