"""The operators and functions for single values. One that cannot be computed returns null, as in KQL."""

from __future__ import annotations

import json
import operator
import re
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Any

from providers.emulator.http.messages import timestamp
from providers.emulator.resources.kql_columns import QueryError

if TYPE_CHECKING:
    from collections.abc import Callable

_NOT_COMPUTABLE = (TypeError, ValueError, ArithmeticError, IndexError)


def as_json(value: object) -> str:
    """The text of a time or a time span in an answer."""
    return timestamp(value).replace("+00:00", "Z") if isinstance(value, datetime) else str(value)


def text_of(value: object) -> str:
    """The function ``tostring``."""
    if type(value) is str:
        return value
    if isinstance(value, dict | list | bool):
        return json.dumps(value, separators=(",", ":"), default=as_json)
    return "" if value is None else as_json(value)


def sort_key(value: object) -> tuple[int, Any]:
    """A key that orders values of all types; null is the smallest."""
    if isinstance(value, int | float):
        return 1, value
    if isinstance(value, datetime):
        return 2, value
    if isinstance(value, timedelta):
        return 3, value
    return (0, 0) if value is None else (4, text_of(value))


@lru_cache(maxsize=4096)
def _time(text: str) -> datetime:
    moment = datetime.fromisoformat(text)
    return moment.astimezone(UTC) if moment.tzinfo else moment.replace(tzinfo=UTC)


def _or_null(function: Callable[..., object]) -> Callable[..., object]:
    def call(*given: object) -> object:
        try:
            return function(*given)
        except _NOT_COMPUTABLE:
            return None

    return call


def _compared(compare: Callable[[Any, Any], bool], one: Any, other: Any) -> bool:
    # Times in the properties of a resource are texts.
    if isinstance(one, datetime) != isinstance(other, datetime):
        one, other = (_time(text_of(value)) for value in (one, other))
    return compare(one, other)


def _equal(one: object, other: object) -> bool:
    return one is not None and (one == other or text_of(one) == text_of(other))


def _has(text: str, term: str) -> bool:
    """Whether a text has a whole term: ``virtualMachineScaleSets`` does not have ``virtualMachines``."""
    return term in text and _term(term).search(text) is not None


@lru_cache(maxsize=64)
def _term(term: str) -> re.Pattern[str]:
    start, end = term[:1].isalnum(), term[-1:].isalnum()
    return re.compile(r"(?<![^\W_])" * start + re.escape(term) + r"(?![^\W_])" * end)


def _pattern(text: object) -> re.Pattern[str]:
    try:
        return re.compile(text_of(text))
    except re.error as error:
        raise QueryError(f"the regular expression '{text}' is invalid: {error}") from error


def _on_texts(test: Callable[[str, str], bool], *, cased: bool) -> Callable[[object, object], bool]:
    if cased:
        return lambda one, other: test(text_of(one), text_of(other))
    return lambda one, other: test(text_of(one).lower(), text_of(other).lower())


def _negated(test: Callable[[Any, Any], object]) -> Callable[[object, object], bool]:
    return lambda one, other: not test(one, other)


def _among(test: Callable[[Any, Any], object]) -> Callable[[object, Any], bool]:
    return lambda value, others: any(test(value, one) for one in others)


def _divided(one: Any, other: Any) -> object:
    return int(one / other) if isinstance(one, int) and isinstance(other, int) else one / other


def _of_numbers(function: Callable[[Any, Any], object]) -> Callable[..., object]:
    """In Python, strings and lists could be added and multiplied, too."""
    return _or_null(
        lambda *given: (
            None if any(isinstance(one, str | list) for one in given) else function(*given)
        )
    )


_TESTS: dict[str, Callable[[str, str], bool]] = {
    "contains": operator.contains,
    "has": _has,
    "startswith": str.startswith,
    "endswith": str.endswith,
}
_POSITIVE: dict[str, Callable[[Any, Any], object]] = {
    **{name: _on_texts(test, cased=False) for name, test in _TESTS.items()},
    **{f"{name}_cs": _on_texts(test, cased=True) for name, test in _TESTS.items()},
    "in": _among(_equal),
    "in~": _among(_on_texts(operator.eq, cased=False)),
}
_ORDERS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
COMPARISONS: dict[str, Callable[[Any, Any], object]] = {
    **_POSITIVE,
    **{f"!{name}": _negated(test) for name, test in _POSITIVE.items()},
    **{name: _or_null(partial(_compared, test)) for name, test in _ORDERS.items()},
    "==": _equal,
    "!=": _negated(_equal),
    "=~": _on_texts(operator.eq, cased=False),
    "!~": _on_texts(operator.ne, cased=False),
    "has_any": _among(_on_texts(_has, cased=False)),
    "matches": lambda value, pattern: _pattern(pattern).search(text_of(value)) is not None,
}
ARITHMETIC = {
    "+": _of_numbers(operator.add),
    "-": _of_numbers(operator.sub),
    "*": _of_numbers(operator.mul),
    "/": _of_numbers(_divided),
    "%": _of_numbers(operator.mod),
}


def _dynamic(value: object) -> object:
    with suppress(ValueError, RecursionError):
        if isinstance(value, str):
            return json.loads(value, parse_constant=str)
    return value


def _real(value: Any) -> float | None:
    return number if abs(number := float(value)) < float("inf") else None


def _split(value: object, mark: object, index: int | None = None) -> list[str]:
    parts = text_of(value).split(text_of(mark))
    return parts if index is None else parts[index : index + 1]


def _extract(pattern: object, group: int, value: object) -> str:
    found = _pattern(pattern).search(text_of(value))
    return "" if found is None else found[group] or ""


def _case(*given: object) -> object:
    return next(
        (value for test, value in zip(given[::2], given[1::2], strict=False) if test), given[-1]
    )


def _is_empty(value: object) -> bool:
    return value is None or value == ""


_TOLERANT: dict[str, tuple[int, int, Callable[..., object]]] = {
    "array_length": (1, 1, lambda value: len(value) if isinstance(value, list) else None),
    "bag_keys": (1, 1, lambda value: list(value) if isinstance(value, dict) else None),
    "case": (3, 129, _case),
    "coalesce": (2, 64, lambda *given: next((one for one in given if not _is_empty(one)), None)),
    "extract": (3, 3, _extract),
    "indexof": (2, 2, lambda value, part: text_of(value).find(text_of(part))),
    "replace_string": (
        3,
        3,
        lambda value, old, new: text_of(value).replace(text_of(old), text_of(new)),
    ),
    "round": (1, 2, round),
    "split": (2, 3, _split),
    "strcat": (1, 64, lambda *given: "".join(map(text_of, given))),
    "strcat_array": (2, 2, lambda values, mark: text_of(mark).join(map(text_of, values))),
    "strlen": (1, 1, lambda value: len(text_of(value))),
    "substring": (2, 3, lambda value, start, length=None: text_of(value)[start:][:length]),
    "tobool": (
        1,
        1,
        lambda value: {"true": True, "false": False, "1": True, "0": False}.get(
            text_of(value).lower()
        ),
    ),
    "todatetime": (1, 1, lambda value: _time(text_of(value))),
    **dict.fromkeys(("iff", "iif"), (3, 3, _case)),
    **dict.fromkeys(("parse_json", "todynamic"), (1, 1, _dynamic)),
    **dict.fromkeys(("todouble", "toreal"), (1, 1, _real)),
    **dict.fromkeys(("toint", "tolong"), (1, 1, int)),
}
FUNCTIONS: dict[str, tuple[int, int, Callable[..., object]]] = {
    **{name: (least, most, _or_null(one)) for name, (least, most, one) in _TOLERANT.items()},
    "isempty": (1, 1, _is_empty),
    "isnotempty": (1, 1, lambda value: value is not None and value != ""),
    "isnotnull": (1, 1, lambda value: value is not None),
    "isnull": (1, 1, lambda value: value is None),
    "not": (1, 1, operator.not_),
    "tolower": (1, 1, lambda value: text_of(value).lower()),
    "tostring": (1, 1, text_of),
    "toupper": (1, 1, lambda value: text_of(value).upper()),
}
"""Each with the least and the most arguments that it takes."""


def _numbers(values: list[object]) -> list[float]:
    return [one for one in values if isinstance(one, int | float)]


def _present(values: list[object]) -> list[object]:
    return [one for one in values if one is not None]


def _distinct(values: list[object]) -> list[object]:
    return list({text_of(one): one for one in _present(values)}.values())


def _average(values: list[object]) -> float | None:
    return sum(numbers) / len(numbers) if (numbers := _numbers(values)) else None


AGGREGATES: dict[str, tuple[str, Callable[[list[object]], object]]] = {
    "any": ("any", lambda values: next(iter(_present(values)), None)),
    "avg": ("avg", _average),
    "countif": ("countif", lambda values: sum(map(bool, values))),
    "dcount": ("dcount", lambda values: len(_distinct(values))),
    "make_list": ("list", _present),
    "make_set": ("set", _distinct),
    "max": ("max", lambda values: max(values, key=sort_key, default=None)),
    "min": ("min", lambda values: min(_present(values), key=sort_key, default=None)),
    "sum": ("sum", lambda values: sum(_numbers(values))),
}
"""Each with the beginning of its column's name."""
