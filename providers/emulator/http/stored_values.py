"""Reads and checks the values in a request's body."""

from __future__ import annotations

from collections.abc import Mapping

from providers.documents import mapping_in
from providers.emulator.http.errors import (
    property_fixed,
    required,
)
from providers.emulator.http.resource_rules import invalid


def without_nulls(values: Mapping[str, object]) -> dict[str, object]:
    """A copy without null properties at any depth. az sends null for values that were not given."""
    return {name: _cleaned(value) for name, value in values.items() if value is not None}


def _cleaned(value: object) -> object:
    if isinstance(value, Mapping):
        return without_nulls(value)
    return [_cleaned(entry) for entry in value] if isinstance(value, list) else value


def merged(old: Mapping[str, object], new: Mapping[str, object]) -> dict[str, object]:
    """``old`` with the values of ``new``. Objects are merged, lists are replaced."""
    found = dict(old)
    for name, value in new.items():
        before = old.get(name)
        both = isinstance(value, Mapping) and isinstance(before, Mapping)
        found[name] = merged(mapping_in(old, name), mapping_in(new, name)) if both else value
    return found


def choice(values: Mapping[str, object], name: str, *allowed: str, default: str = "") -> str:
    """One of the allowed values in its proper spelling. Without a default the parameter is required."""
    value = values.get(name) or default
    if not value:
        raise required(name)
    for one in allowed:
        if one.lower() == str(value).lower():
            return one
    raise invalid(
        name,
        f"The value '{value}' of parameter '{name}' is not allowed. Allowed values are: {', '.join(allowed)}.",
    )


def check_unchanged(before: Mapping[str, object], now: Mapping[str, object], *names: str) -> None:
    """Raise ``ArmError`` (409) if one of these properties had another value before."""
    for name in names:
        if name in before and before[name] != now.get(name):
            raise property_fixed(name)
