"""Template functions for arrays and objects. Some of them also take strings."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from providers.arm_templates.values import (
    UNKNOWN,
    array,
    as_text,
    expect,
    fingerprint,
    integer,
    lowered,
    members,
    text,
    unknown_among,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

_LONGEST_RANGE = 10_000


def member(base: object, key: object) -> object:
    """A property, in any letter case, or an element. Raises ``LookupError`` with the reason."""
    if unknown := unknown_among((base, key)):
        return unknown
    if isinstance(base, Mapping):
        if isinstance(key, str) and key in base:
            return base[key]
        found = lowered(base)
        if str(key).lower() in found:
            return found[str(key).lower()]
        raise LookupError(
            f"The language expression property '{key}' doesn't exist, available properties are "
            f"'{', '.join(map(str, base))}'"
        )
    if isinstance(base, list | str) and isinstance(key, int):
        if 0 <= key < len(base):
            return base[key]
        raise LookupError(f"The language expression property array index '{key}' is out of bounds")
    raise LookupError(f"The language expression property '{key}' can't be evaluated")


def _try_get(base: object, key: object, *keys: object) -> object:
    for one in (key, *keys):
        try:
            base = member(base, one)
        except LookupError:
            return unknown_among(base) if isinstance(base, Mapping) else None
    return base


def _from_end(values: object, index: object) -> object:
    return member(values, len(array(values)) - integer(index))


def _try_from_end(values: object, index: object, *keys: object) -> object:
    if not isinstance(values, list):
        return None
    return _try_get(values, len(values) - integer(index), *keys)


def _concat(*given: object) -> object:
    if any(isinstance(one, list) for one in given):
        return [entry for one in given for entry in array(one)]
    return "".join(map(as_text, given))


def _distinct(values: Iterable[object]) -> list[object]:
    return list({fingerprint(value): value for value in values}.values())


def _union(first: object, *others: object) -> object:
    parts = [one for one in (first, *others) if one is not None]
    if all(isinstance(one, list) for one in parts):
        return _distinct(entry for one in parts for entry in array(one))
    return _merged(parts, is_deep=True)


def _merged(parts: list[Any], *, is_deep: bool) -> dict[str, Any]:
    found: dict[str, Any] = {}
    names: dict[str, str] = {}
    for part in parts:
        for spelled, value in members(part).items():
            name = names.setdefault(str(spelled).lower(), spelled)
            both = [found.get(name), value]
            is_nested = is_deep and all(isinstance(one, Mapping) for one in both)
            found[name] = _merged(both, is_deep=True) if is_nested else value
    return found


def _intersection(first: object, second: object, *others: object) -> object:
    rest = (second, *others)
    if isinstance(first, list):
        common = set.intersection(*({fingerprint(entry) for entry in array(one)} for one in rest))
        return _distinct(entry for entry in first if fingerprint(entry) in common)
    tables = [lowered(members(one)) for one in rest]
    return {
        name: value
        for name, value in members(first).items()
        if all(fingerprint(one.get(name.lower(), UNKNOWN)) == fingerprint(value) for one in tables)
    }


def _contains(container: object, part: object) -> bool:
    if isinstance(container, Mapping):
        return as_text(part).lower() in lowered(container)
    if isinstance(container, list):
        return fingerprint(part) in map(fingerprint, container)
    return as_text(part) in text(container)


def _index_of(container: object, part: object, *, last: bool) -> int:
    if isinstance(container, list):
        wanted = fingerprint(part)
        places = [at for at, entry in enumerate(container) if fingerprint(entry) == wanted]
        return (max if last else min)(places, default=-1)
    whole = text(container).lower()
    return (whole.rfind if last else whole.find)(text(part).lower())


def _end(value: object, index: int) -> object:
    sequence = expect(value, "Array", "String")
    if sequence:
        return sequence[index]
    return "" if isinstance(sequence, str) else None


def _range(start: object, count: object) -> list[int]:
    if not 0 <= integer(count) <= _LONGEST_RANGE or integer(start) + integer(count) >= 2**31:
        raise ValueError(f"the count must be from 0 to {_LONGEST_RANGE}, and the end below 2^31")
    return list(range(integer(start), integer(start) + integer(count)))


def _create_object(*given: object) -> dict[str, object]:
    if len(given) % 2:
        raise ValueError("it expects an even number of arguments")
    return dict(zip(map(as_text, given[::2]), given[1::2], strict=True))


def _keys(value: object) -> list[str]:
    return sorted(members(value), key=str.lower)


def _length(value: object) -> int:
    return len(expect(value, "Array", "Object", "String"))


FUNCTIONS: dict[str, Callable[..., object]] = {
    "array": lambda value: value if isinstance(value, list) else [value],
    "concat": _concat,
    "contains": _contains,
    "createArray": lambda *given: list(given),
    "createObject": _create_object,
    "distinct": lambda values: _distinct(array(values)),
    "empty": lambda value: value is None or _length(value) == 0,
    "first": lambda value: _end(value, 0),
    "flatten": lambda values: [entry for one in array(values) for entry in array(one)],
    "indexFromEnd": _from_end,
    "indexOf": lambda container, part: _index_of(container, part, last=False),
    "intersection": _intersection,
    "items": lambda value: [{"key": name, "value": value[name]} for name in _keys(value)],
    "last": lambda value: _end(value, -1),
    "lastIndexOf": lambda container, part: _index_of(container, part, last=True),
    "length": _length,
    "objectKeys": _keys,
    "range": _range,
    "shallowMerge": lambda values: _merged(array(values), is_deep=False),
    "skip": lambda value, count: expect(value, "Array", "String")[max(integer(count), 0) :],
    "take": lambda value, count: expect(value, "Array", "String")[: max(integer(count), 0)],
    "tryGet": _try_get,
    "tryIndexFromEnd": _try_from_end,
    "union": _union,
}
