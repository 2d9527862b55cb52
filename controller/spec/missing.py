"""Which entries of ``template.missing`` still keep VMs from being created."""

from __future__ import annotations

from collections.abc import Iterable, Mapping


def still_missing(entries: Iterable[str], template: Mapping[str, object]) -> tuple[str, ...]:
    """Return the entries that name no field which the template sets. ``template`` is as it is written."""
    return tuple(entry for entry in dict.fromkeys(entries) if not _is_set(template, entry))


def _is_set(value: object, path: str) -> bool:
    """Entries of lists are identified by their names, which can contain dots."""
    if isinstance(value, list | tuple):
        value = {entry.get("name"): entry for entry in value if isinstance(entry, Mapping)}
    if not isinstance(value, Mapping):
        return False
    if path in value:
        return value[path] not in (None, "", (), [], {})
    return any(
        _is_set(inner, path.removeprefix(f"{name}."))
        for name, inner in value.items()
        if path.startswith(f"{name}.")
    )
