"""Changes the settings of a NIC that a template has or had, and keeps all others, such as a security group that a person attached.

A setting is a value, or one entry of a list of references. As with ``kubectl apply``, each request leaves a record of its settings, by
which the next one knows what the template has lost. The record must fit into a tag, so it has a short digest for each.
"""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Iterator, Mapping
from typing import Any

from providers.documents import mapping_in, mappings_in

DIGEST_LENGTH = 4
_ADDRESSES = "ipConfigurations"
_PRIMARY = ""
"""Identifies the primary address. No other one has an empty name."""
_Document = Mapping[str, Any]


def digests_of(document: _Document, path: str = "") -> Iterator[str]:
    """Yield a digest for each setting in the ARM ``properties`` of a NIC."""
    for key, value in document.items():
        here = f"{path}/{key}"
        if rows := _rows(document, key):
            for name, row in rows.items():
                yield _digest(here, name)
                yield from digests_of(mapping_in(row, "properties"), f"{here}/{name}")
        elif _is_group(value):
            yield from digests_of(value, here)
        else:
            yield _digest(here, value)


def changed(found: _Document, wanted: _Document, earlier: frozenset[str]) -> dict[str, Any] | None:
    """Return the properties of a NIC with the ``wanted`` settings in place of the ``earlier`` ones; None if nothing is to be written."""
    is_edited = frozenset(digests_of(wanted)) != earlier
    merged = _merged(found, wanted, earlier, "")
    if _text(_subnet(merged)) != _text(_subnet(found)):
        merged[_ADDRESSES] = [
            _moved(row, _subnet(merged)) for row in mappings_in(merged, _ADDRESSES)
        ]
    return merged if is_edited and merged != found else None


def _subnet(nic: _Document) -> _Document:
    primary = _rows(nic, _ADDRESSES).get(_PRIMARY, {})
    return mapping_in(mapping_in(primary, "properties"), "subnet")


def _moved(address: _Document, subnet: _Document) -> _Document:
    """All IP configurations of a NIC must be in one subnet, also those that a person has added. None can keep its address."""
    moved = {
        **mapping_in(address, "properties"),
        "subnet": subnet,
        "privateIPAllocationMethod": "Dynamic",
    }
    moved.pop("privateIPAddress", None)
    return {**address, "properties": moved}


def _merged(
    found: _Document, wanted: _Document, earlier: frozenset[str], path: str
) -> dict[str, Any]:
    merged = dict(found)
    for key in {**found, **wanted}:
        here, old, new = f"{path}/{key}", found.get(key), wanted.get(key)
        if _rows(found, key) or _rows(wanted, key):
            merged[key] = _merged_rows(_rows(found, key), _rows(wanted, key), earlier, here)
        elif _is_group(old):
            merged[key] = _merged(old or {}, mapping_in(wanted, key), earlier, here)
        elif key in wanted and _text(old) != _text(new):
            merged[key] = new
        elif key not in wanted and _digest(here, old) in earlier:
            del merged[key]
    return merged


def _merged_rows(
    found: Mapping[str, _Document],
    wanted: Mapping[str, _Document],
    earlier: frozenset[str],
    path: str,
) -> list[_Document]:
    rows: list[_Document] = []
    for name, row in found.items():
        if name in wanted and "properties" in row:
            old, new = mapping_in(row, "properties"), mapping_in(wanted[name], "properties")
            rows.append({**row, "properties": _merged(old, new, earlier, f"{path}/{name}")})
        elif name in wanted or _digest(path, name) not in earlier:
            rows.append(row)
    return [*rows, *(row for name, row in wanted.items() if name not in found)]


def _rows(document: _Document, key: str) -> dict[str, _Document]:
    """Return the entries of a list by what identifies them. The primary address is the same one under any name."""
    rows = mappings_in(document, key)
    if key != _ADDRESSES:
        return {_text(row): row for row in rows}
    return {
        _PRIMARY if mapping_in(row, "properties").get("primary") else _text(row.get("name")): row
        for row in rows
    }


def _is_group(value: object) -> bool:
    return isinstance(value, Mapping) and "id" not in value


def _text(value: object) -> str:
    """Azure changes the case of ids, and adds to references."""
    if isinstance(value, list | tuple):
        return " ".join(map(_text, value))
    return str(value.get("id", value) if isinstance(value, Mapping) else value).lower()


def _digest(path: str, value: object) -> str:
    digest = hashlib.sha256(f"{path}={_text(value)}".encode()).digest()
    return base64.urlsafe_b64encode(digest).decode()[:DIGEST_LENGTH]
