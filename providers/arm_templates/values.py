"""The values of templates: their types, equality and size.

The functions that check a type raise ``TypeError`` with the reason.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable

MAX_SIZE = 4 * 1024 * 1024
"""Azure's limit for an evaluated template, in bytes."""


@dataclass(frozen=True, slots=True)
class Unknown:
    """A value that is only known when other resources exist. All its parts are unknown, too.

    ``names`` are those of the unknown values that it is made from, if the caller has named them.
    """

    names: tuple[str, ...] = ()


UNKNOWN = Unknown()

_TYPE_NAMES = (
    (bool, "Boolean"),
    (int, "Integer"),
    (float, "Float"),
    (str, "String"),
    (list, "Array"),
    (Mapping, "Object"),
)


def unknown_among(values: Iterable[object]) -> Unknown | None:
    """The unknown value that is made from these; None if none of them is unknown."""
    found = [value for value in values if isinstance(value, Unknown)]
    names = tuple(dict.fromkeys(name for value in found for name in value.names))
    return (Unknown(names) if names else UNKNOWN) if found else None


def unknown_in(value: object) -> Unknown | None:
    """The same for a value and all its parts."""
    parts = [*value, *value.values()] if isinstance(value, Mapping) else value
    return unknown_among(map(unknown_in, parts) if isinstance(parts, list) else [value])


def has_unknown(value: object) -> bool:
    """Whether a value or a part of it is unknown."""
    return unknown_in(value) is not None


def type_name(value: object) -> str:
    """The type of a value, as Azure's errors name it."""
    return next((name for kind, name in _TYPE_NAMES if isinstance(value, kind)), "Null")


def expect(value: object, *kinds: str) -> Any:
    """Return a value that has one of these types."""
    if type_name(value) not in kinds:
        raise TypeError(f"it expects {' or '.join(kinds)}, but got {type_name(value)}")
    return value


def text(value: object) -> str:
    """Return a value that is a string."""
    return str(expect(value, "String"))


def integer(value: object) -> int:
    """Return a value that is an integer of 64 bits."""
    number = int(expect(value, "Integer"))
    if not -(2**63) <= number < 2**63:
        raise ValueError("the number does not fit in 64 bits")
    return number


def boolean(value: object) -> bool:
    """Return a value that is true or false."""
    return bool(expect(value, "Boolean"))


def array(value: object) -> list[Any]:
    """Return a value that is an array."""
    found: list[Any] = expect(value, "Array")
    return found


def members(value: object) -> Mapping[str, Any]:
    """Return a value that is an object."""
    found: Mapping[str, Any] = expect(value, "Object")
    return found


def as_text(value: object) -> str:
    """Convert a string, number, boolean or null to text. As in .NET, true becomes ``True``."""
    return "" if value is None else str(expect(value, "String", "Integer", "Float", "Boolean"))


def as_string(value: object) -> str:
    """Convert any value to text; arrays and objects become compact JSON."""
    if isinstance(value, list | Mapping):
        return json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return as_text(value)


def lowered(value: object) -> dict[str, Any]:
    """The members of an object by their names in lower case; empty for another value."""
    found = value.items() if isinstance(value, Mapping) else ()
    return {str(name).lower(): inner for name, inner in found}


def fingerprint(value: object) -> Hashable:
    """A key that is equal for equal values. Unlike in Python, true is not 1."""
    if isinstance(value, Mapping):
        return frozenset((name, fingerprint(inner)) for name, inner in lowered(value).items())
    if isinstance(value, list):
        return tuple(map(fingerprint, value))
    return (bool, value) if isinstance(value, bool) else value


def check_size(size: int) -> None:
    """Raise ``ValueError`` if a value of this size is too large."""
    if size > MAX_SIZE:
        raise ValueError("the result is larger than 4 MB")


def bounded(value: object) -> object:
    """Return a value that is not too large. Shared parts count each time, because they are written each time."""
    size, waiting = 0, [value]
    while waiting:
        part = waiting.pop()
        if isinstance(part, str):
            size += len(part)
        elif isinstance(part, list | dict):
            size += 8 * len(part)
            waiting.extend(part.values() if isinstance(part, dict) else part)
        check_size(size)
    return value
