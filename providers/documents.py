"""Reads JSON documents whose shape is not known: parts that are missing or of another type count as empty.

Many documents are read faster without garbage collection, and need less memory if they share what is equal.
"""

from __future__ import annotations

import gc
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

type Places = Mapping[str | int, Places]
"""The keys and indexes that lead to some texts of a document, as a tree."""

NAME_MARK = "\0"
"""Stands for the name of a VM in the texts of a pattern."""

_MAPPINGS = (dict, Mapping)
"""A union would be created again for each check."""


def mapping_in[T](parent: Mapping[str, T], name: str) -> Mapping[str, T]:
    """The mapping under ``name``; empty if there is none."""
    value = parent.get(name)
    # Most are missing or dictionaries; checking for Mapping alone takes ten times as long.
    return value if value is not None and isinstance(value, _MAPPINGS) else {}


def mappings_in[T](parent: Mapping[str, T], name: str) -> list[Mapping[str, T]]:
    """The mappings in the list under ``name``; empty if there is none."""
    value = parent.get(name)
    if not value:
        return []
    entries = value if isinstance(value, Sequence) and not isinstance(value, str) else ()
    return [entry for entry in entries if isinstance(entry, _MAPPINGS)]


class NamedDocument(Mapping[str, Any]):
    """The document of a VM, stored as the VM's name and a ``pattern`` that many VMs share.

    The pattern has ``NAME_MARK`` for the name in the texts at ``places``. The name is filled in when a part is read.
    """

    __slots__ = ("name", "pattern", "places")

    def __init__(self, pattern: Mapping[str, Any], places: Places, name: str) -> None:
        self.pattern = pattern
        self.places = places
        self.name = name

    def __getitem__(self, key: str) -> Any:
        value = self.pattern[key]
        return _with_name(value, self.places[key], self.name) if key in self.places else value

    def __iter__(self) -> Iterator[str]:
        return iter(self.pattern)

    def __len__(self) -> int:
        return len(self.pattern)

    def __repr__(self) -> str:
        return repr(dict(self))


def places_of_name(part: object) -> Places:
    """Where the texts with ``NAME_MARK`` are in a part of a pattern. Raises ``ValueError`` if a key has the mark."""
    if not isinstance(part, dict | list):
        return {}
    found: dict[str | int, Places] = {}
    for key, value in part.items() if isinstance(part, dict) else enumerate(part):
        if isinstance(key, str) and NAME_MARK in key:
            raise ValueError("the name of the VM is part of a key")
        if isinstance(value, str):
            if NAME_MARK in value:
                found[key] = {}
        elif inner := places_of_name(value):
            found[key] = inner
    return found


def _with_name(part: Any, places: Places, name: str) -> Any:
    if isinstance(part, str):
        return part.replace(NAME_MARK, name)
    filled = part.copy()
    for key, inner in places.items():
        filled[key] = _with_name(part[key], inner, name)
    return filled


@contextmanager
def without_gc() -> Iterator[None]:
    """Pause garbage collection while many documents are read.

    A page of 1,000 VMs creates 20,000 objects, and 5,000 specs create a million, which all remain in use. The collector
    would check them, and all others, again and again.
    """
    enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if enabled:
            gc.enable()
