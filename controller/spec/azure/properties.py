"""Helpers for building ARM properties."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from providers.base import Json

type Properties = dict[str, Json]


def omit_empty(**properties: Json) -> Properties:
    """Return the properties that are not None or empty, so that Azure's defaults apply to the others."""
    return {name: value for name, value in properties.items() if value not in (None, {}, [], ())}


def reference(arm_id: str | None) -> Properties | None:
    """Return a reference to a resource in ARM's format; None if there is no id."""
    return None if arm_id is None else {"id": arm_id}
