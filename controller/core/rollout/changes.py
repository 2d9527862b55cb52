"""What an edit changes, in a few words. Only values that cannot be secret are shown."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.values import PoolVersion
    from providers.base import Json

_SHORT = {"storageProfile.imageReference": "image", "storageProfile.osDisk": "osDisk"}
"""Parts of a template whose values are shown, and their names in the spec."""


def describe_changes(before: PoolVersion, after: PoolVersion) -> tuple[str, ...]:
    """Return the differences, such as ``image.version 1.2 -> 1.3`` or ``userData``."""
    old, new = (", ".join(one.name for one in version.sizes) for version in (before, after))
    sizes = [f"sizes {old} -> {new}"] if sorted(old.lower()) != sorted(new.lower()) else []
    return (*_differences("", before.template.document, after.template.document), *sizes)


def _differences(path: str, before: Json, after: Json) -> Iterator[str]:
    if before == after:
        return
    path = _SHORT.get(path, path)
    is_shown = path.partition(".")[0] in _SHORT.values()
    if isinstance(before, Mapping) and isinstance(after, Mapping) and (is_shown or "." not in path):
        for key in sorted({*before, *after}):
            yield from _differences(f"{path}.{key}".lstrip("."), before.get(key), after.get(key))
    elif is_shown and not any(isinstance(one, Mapping | list) for one in (before, after)):
        yield f"{path} {_value(before)} -> {_value(after)}"
    else:
        yield path


def _value(value: Json) -> str:
    """Shorten an ARM id to its last name."""
    return "none" if value is None else str(value).rpartition("/")[2]
