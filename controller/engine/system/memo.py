"""Values that are derived from an immutable object. They are kept in the object, so that they are freed with it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable


class Memo:
    """One value for each name. ``inputs`` is whatever else the value depends on."""

    __slots__ = ("_values",)

    def __init__(self) -> None:
        self._values: dict[str, tuple[object, Any]] = {}

    def __contains__(self, name: str) -> bool:
        return name in self._values

    def find(self, name: str, inputs: object = None) -> Any:
        """Return the value that was stored for equal inputs, or None."""
        found = self._values.get(name)
        return found[1] if found is not None and found[0] == inputs else None

    def keep[T](self, name: str, value: T, inputs: object = None) -> T:
        """Store a value, and return it."""
        self._values[name] = (inputs, value)
        return value

    def get[T](self, name: str, compute: Callable[[], T], inputs: object = None) -> T:
        """Return the stored value, or compute and store it."""
        found: T | None = self.find(name, inputs)
        return self.keep(name, compute(), inputs) if found is None else found
