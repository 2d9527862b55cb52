"""Copies JSON documents, and finds the ARM ids in them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator


# Most values are scalars; checking for Mapping first takes ten times as long.
_SCALARS = (str, int, float, type(None))


def copy_json(value: object) -> object:
    """Copy a JSON value into new dictionaries and lists."""
    if isinstance(value, _SCALARS):
        return value
    if isinstance(value, Mapping):
        return {str(name): copy_json(inner) for name, inner in value.items()}
    if isinstance(value, Sequence):
        return [copy_json(inner) for inner in value]
    return value


def copy_document(document: Mapping[str, object]) -> dict[str, object]:
    """Copy a JSON document into new dictionaries and lists."""
    return {name: copy_json(inner) for name, inner in document.items()}


def references(value: object) -> Iterator[str]:
    """All ARM ids in ``id`` properties of a document."""
    if isinstance(value, Mapping):
        for name, inner in value.items():
            if name == "id" and isinstance(inner, str) and inner.startswith("/subscriptions/"):
                yield inner
            else:
                yield from references(inner)
    elif isinstance(value, Sequence) and not isinstance(value, str):
        for inner in value:
            yield from references(inner)
