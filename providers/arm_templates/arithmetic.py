"""Template functions for numbers, comparisons and logic."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from providers.arm_templates.values import boolean, expect, fingerprint, integer

if TYPE_CHECKING:
    from collections.abc import Callable


def _quotient(dividend: object, divisor: object) -> int:
    """Divide as .NET does: the result is rounded towards zero."""
    above, below = integer(dividend), integer(divisor)
    if below == 0:
        raise ValueError("it cannot divide by zero")
    return abs(above) // abs(below) * (1 if (above < 0) == (below < 0) else -1)


def _numbers(given: tuple[object, ...]) -> list[int]:
    values = given[0] if len(given) == 1 and isinstance(given[0], list) else given
    if not values:
        raise ValueError("it expects at least one number")
    return [integer(value) for value in values]


def _order(one: object, other: object) -> int:
    if isinstance(one, str):
        # The reference's examples: 'A' is greater than 'a'.
        left, right = ((word.lower(), word.swapcase()) for word in (one, expect(other, "String")))
        return (left > right) - (left < right)
    first, second = (expect(value, "Integer", "Float") for value in (one, other))
    return int(first > second) - int(first < second)


def _bool(value: object) -> bool:
    if not isinstance(value, str):
        return bool(expect(value, "Integer", "Boolean"))
    if value.strip().lower() not in {"true", "false"}:
        raise ValueError("the string is neither 'true' nor 'false'")
    return value.strip().lower() == "true"


def _float(value: object) -> float:
    number = float(expect(value, "String", "Integer", "Float"))
    if not math.isfinite(number):
        raise ValueError("the number is not finite")
    return number


def _fail(message: object) -> object:
    raise ValueError(message)


FUNCTIONS: dict[str, Callable[..., object]] = {
    "add": lambda one, other: integer(integer(one) + integer(other)),
    "bool": _bool,
    "div": _quotient,
    "equals": lambda one, other: fingerprint(one) == fingerprint(other),
    "fail": _fail,
    "false": lambda: False,
    "float": _float,
    "greater": lambda one, other: _order(one, other) > 0,
    "greaterOrEquals": lambda one, other: _order(one, other) >= 0,
    "int": lambda value: integer(int(expect(value, "String", "Integer", "Float"))),
    "less": lambda one, other: _order(one, other) < 0,
    "lessOrEquals": lambda one, other: _order(one, other) <= 0,
    "max": lambda *given: max(_numbers(given)),
    "min": lambda *given: min(_numbers(given)),
    "mod": lambda one, other: integer(one) - _quotient(one, other) * integer(other),
    "mul": lambda one, other: integer(integer(one) * integer(other)),
    "not": lambda value: not boolean(value),
    "null": lambda: None,
    "sub": lambda one, other: integer(integer(one) - integer(other)),
    "true": lambda: True,
}
