"""Template functions that take a lambda."""

from __future__ import annotations

from functools import cmp_to_key
from typing import TYPE_CHECKING

from providers.arm_templates.values import array, boolean, members, text

if TYPE_CHECKING:
    from collections.abc import Callable

    type Lambda = Callable[..., object]
    """It ignores the arguments for which it has no name, such as the index."""


def _filter(values: object, keep: Lambda) -> list[object]:
    return [value for index, value in enumerate(array(values)) if boolean(keep(value, index))]


def _map(values: object, change: Lambda) -> list[object]:
    return [change(value, index) for index, value in enumerate(array(values))]


def _reduce(values: object, result: object, combine: Lambda) -> object:
    for index, value in enumerate(array(values)):
        result = combine(result, value, index)
    return result


def _sort(values: object, is_before: Lambda) -> list[object]:
    def order(one: object, other: object) -> int:
        return -1 if boolean(is_before(one, other)) else 1

    return sorted(array(values), key=cmp_to_key(order))


def _to_object(values: object, key: Lambda, value: Lambda | None = None) -> dict[str, object]:
    found: dict[str, object] = {}
    for entry in array(values):
        name = text(key(entry))
        if name in found:
            raise ValueError(f"the key '{name}' occurs twice")
        found[name] = entry if value is None else value(entry)
    return found


def _group_by(values: object, key: Lambda) -> dict[str, list[object]]:
    found: dict[str, list[object]] = {}
    for entry in array(values):
        found.setdefault(text(key(entry)), []).append(entry)
    return found


def _map_values(value: object, change: Lambda) -> dict[str, object]:
    return {name: change(inner) for name, inner in members(value).items()}


FUNCTIONS: dict[str, Callable[..., object]] = {
    "filter": _filter,
    "groupBy": _group_by,
    "map": _map,
    "mapValues": _map_values,
    "reduce": _reduce,
    "sort": _sort,
    "toObject": _to_object,
}
