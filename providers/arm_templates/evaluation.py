"""Evaluates the expressions and the copy loops of properties in a template."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from providers.arm_templates import arithmetic, cidr, containers, dates, hashes, lambdas, strings
from providers.arm_templates.errors import TemplateError
from providers.arm_templates.scope import FUNCTIONS, Scope, id_below
from providers.arm_templates.syntax import (
    Call,
    Literal,
    Member,
    Node,
    invalid_expression,
    parse_expression,
)
from providers.arm_templates.values import (
    UNKNOWN,
    Unknown,
    as_text,
    boolean,
    bounded,
    lowered,
    text,
    unknown_among,
    unknown_in,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

__all__ = [
    "FUNCTION_NAMES",
    "MAX_COPIES",
    "UNKNOWN",
    "Scope",
    "evaluate",
    "invalid_template",
    "iterations",
    "loop_values",
    "resource_id",
]

MAX_COPIES = 800
"""Azure's limit for a loop, and for the resources of a template."""

_TABLES = (arithmetic, cidr, containers, dates, hashes, lambdas, strings)
_PLAIN: dict[str, Callable[..., object]] = {
    name.lower(): one for table in _TABLES for name, one in table.FUNCTIONS.items()
}
_WITH_SCOPE = {name.lower(): one for name, one in FUNCTIONS.items()}
_WITH_LAMBDA = frozenset(name.lower() for name in lambdas.FUNCTIONS)
# The result of these is unknown if any part of an argument is.
_COMPARING = frozenset({"equals", "contains", "indexof", "lastindexof", "intersection", "distinct"})


class _UnknownResultError(Exception):
    """A lambda returned an unknown value, so the function that called it cannot continue."""


def invalid_template(why: str) -> TemplateError:
    """The template is invalid."""
    return TemplateError(f"Deployment template validation failed: '{why}'.")


def resource_id(group_scope: str, kind: str, name: str) -> str:
    """ARM id of a resource by type (``Microsoft.Network/virtualNetworks/subnets``) and name (``net/web``)."""
    try:
        return id_below(group_scope, kind, name)
    except ValueError as error:
        raise invalid_template(f"In a template resource, {error}") from error


def evaluate(value: object, scope: Scope) -> object:
    """Evaluate all expressions in a JSON value. Raises ``TemplateError`` for invalid or unsupported ones."""
    try:
        return bounded(_value(value, scope))
    except ValueError as error:
        raise invalid_template(f"A value cannot be evaluated: {error}") from error


def iterations(loop: object, scope: Scope, *, is_default: bool) -> list[Scope] | None:
    """A scope for each iteration of a copy loop; None if the count is unknown.

    ``is_default``: ``copyIndex()`` without a name means this loop.
    """
    parts = lowered(loop)
    count, name = evaluate(parts.get("count"), scope), str(parts.get("name", ""))
    if count is UNKNOWN:
        return None
    if isinstance(count, str) and count.isascii() and count.isdigit() and len(count) < 9:
        count = int(count)
    if isinstance(count, bool) or not isinstance(count, int) or not 0 <= count <= MAX_COPIES:
        raise invalid_template(f"The copy count of '{name}' is not a number from 0 to {MAX_COPIES}")
    try:
        scope.budget.spend(count)
    except ValueError as error:
        raise invalid_template(f"The copy loop '{name}' cannot be evaluated: {error}") from error
    names = (name.lower(), "") if is_default else (name.lower(),)
    return [
        replace(scope, loops={**scope.loops, **dict.fromkeys(names, index)})
        for index in range(count)
    ]


def loop_values(loop: object, scope: Scope, *, is_default: bool = False) -> object:
    """The array that the copy loop of a property, variable or output makes."""
    if "input" not in lowered(loop):
        raise invalid_template(f"The copy loop '{lowered(loop).get('name', '')}' has no input")
    scopes = iterations(loop, scope, is_default=is_default)
    if scopes is None:
        return UNKNOWN
    return [evaluate(lowered(loop)["input"], one) for one in scopes]


def _value(value: object, scope: Scope) -> object:
    if isinstance(value, dict):
        return _object(value, scope)
    if isinstance(value, list):
        return [_value(inner, scope) for inner in value]
    node = parse_expression(value)
    return value if node is None else _node(node, scope)


def _object(value: Mapping[str, object], scope: Scope) -> object:
    found: dict[object, object] = {}
    for name, inner in value.items():
        if name.lower() == "copy" and _are_loops(inner):
            for loop in inner if isinstance(inner, list) else ():
                found[_key(lowered(loop).get("name"), scope)] = loop_values(loop, scope)
        else:
            found[_key(name, scope)] = _value(inner, scope)
    return UNKNOWN if UNKNOWN in found else found


def _are_loops(value: object) -> bool:
    return isinstance(value, list) and all("name" in lowered(loop) for loop in value)


def _key(name: object, scope: Scope) -> object:
    found = _value(name, scope)
    return found if found is UNKNOWN else str(found)


def _node(node: Node, scope: Scope) -> object:
    if isinstance(node, Literal):
        return node.value
    if isinstance(node, Member):
        base, key = _node(node.base, scope), _node(node.key, scope)
        try:
            return containers.member(base, key)
        except LookupError as error:
            raise invalid_expression(str(key), str(error)) from error
    try:
        return _call(node, scope)
    except _UnknownResultError as error:
        return error.args[0]
    except (LookupError, TypeError, ValueError, OverflowError) as error:
        # Python's text for a wrong number of arguments names our own functions.
        is_count = isinstance(error, TypeError) and "positional argument" in str(error)
        why = f"it does not take {len(node.arguments)} arguments" if is_count else error
        raise invalid_expression(
            node.name, f"the template function '{node.name}' failed: {why}"
        ) from error


def _call(node: Call, scope: Scope) -> object:
    name = node.name.lower()
    if name in _LAZY:
        return _LAZY[name](scope, *node.arguments)
    function = _function(node.name, scope)
    given = [
        _lambda(one, scope) if name in _WITH_LAMBDA and _is_lambda(one) else _node(one, scope)
        for one in node.arguments
    ]
    if unknown := unknown_in(given) if name in _COMPARING else unknown_among(given):
        return unknown
    try:
        result = function(*given)
    except TypeError:
        if unknown := unknown_in(given):
            return unknown
        raise
    return bounded(result) if name in _PLAIN else result


def _function(spelled: str, scope: Scope) -> Callable[..., object]:
    name = spelled.lower()
    if name in scope.functions:
        return scope.functions[name]
    if name in _PLAIN:
        return _PLAIN[name]
    if name in _WITH_SCOPE:
        return partial(_WITH_SCOPE[name], scope)
    if name.startswith("list") and "." not in name:
        return lambda target, version, body=None: scope.action(
            spelled, text(target), text(version), body
        )
    raise invalid_expression(spelled, f"the template function '{spelled}' is not valid")


def _is_lambda(node: Node) -> bool:
    return isinstance(node, Call) and node.name.lower() == "lambda" and len(node.arguments) > 1


def _lambda(node: Node, scope: Scope) -> Callable[..., object]:
    *declared, body = node.arguments if isinstance(node, Call) else ()
    names = [as_text(_node(one, scope)).lower() for one in declared]

    def call(*given: object) -> object:
        scope.budget.spend()
        if len(names) > len(given):
            raise ValueError(f"its lambda can have at most {len(given)} variables")
        arguments = {**scope.arguments, **dict(zip(names, given, strict=False))}
        result = _node(body, replace(scope, arguments=arguments))
        if isinstance(result, Unknown):
            raise _UnknownResultError(result)
        return result

    return call


def _if(scope: Scope, condition: Node, then: Node, otherwise: Node) -> object:
    """Evaluate one branch. The other may be invalid, as in Azure."""
    value = _node(condition, scope)
    return unknown_among([value]) or _node(then if boolean(value) else otherwise, scope)


def _until(decisive: bool, scope: Scope, first: Node, second: Node, *others: Node) -> object:
    """Evaluate ``and`` or ``or`` up to the argument that decides."""
    for node in (first, second, *others):
        value = _node(node, scope)
        if isinstance(value, Unknown) or boolean(value) is decisive:
            return value
    return not decisive


def _coalesce(scope: Scope, first: Node, *others: Node) -> object:
    values = (_node(node, scope) for node in (first, *others))
    return next((value for value in values if value is not None), None)


_LAZY: dict[str, Callable[..., object]] = {
    "and": partial(_until, False),  # noqa: FBT003 -- the value that decides
    "coalesce": _coalesce,
    "if": _if,
    "or": partial(_until, True),  # noqa: FBT003 -- the value that decides
}

FUNCTION_NAMES = tuple(
    sorted(
        [*_LAZY, *FUNCTIONS, *(name for one in _TABLES for name in one.FUNCTIONS)], key=str.lower
    )
)
"""All functions, besides ``lambda`` and those that begin with ``list``."""
