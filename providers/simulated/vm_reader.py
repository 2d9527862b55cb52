"""Reads the VMs of a large region file, several times faster than the converter and into a quarter of the memory.

The VMs of a fleet differ in little but their names, so they share their scale set's address, their document and equal
texts. Small files are read without this module, because importing msgspec would take longer than it saves.
"""

from __future__ import annotations

import dataclasses
import json
import re
from functools import cache
from typing import TYPE_CHECKING, Any, get_type_hints

import msgspec

from providers.base import ScaleSetRef
from providers.documents import NAME_MARK, NamedDocument, places_of_name
from providers.simulated.model.records import InstanceRecord

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from providers.documents import Places

_SAME_IN_JSON = re.compile(r"[\w.-]+", re.ASCII)
_MARK = NAME_MARK.encode()
"""JSON has this byte only in its escaped form."""
_ESCAPED_MARK = json.dumps(NAME_MARK).strip('"').encode()


class VmReader:
    """Reads the lines of one file. Unusual and damaged lines are left to ``plain``."""

    def __init__(self, plain: Callable[[str], InstanceRecord]) -> None:
        self._plain = plain
        self._decode = msgspec.json.Decoder(_row_type()).decode
        self._ref = cache(msgspec.json.Decoder(ScaleSetRef).decode)
        self._pattern = cache(_pattern)
        self._texts: dict[str | None, str | None] = {}

    def read(self, line: bytes) -> InstanceRecord:
        """The VM of a line. Raises ``ValueError``."""
        try:
            record = self._shared(line) if line.isascii() else None
        except (ValueError, msgspec.MsgspecError):
            record = None
        return record or self._plain(line.decode())

    def _shared(self, line: bytes) -> InstanceRecord | None:
        row, share = self._decode(line), self._texts.setdefault
        if not _SAME_IN_JSON.fullmatch(row.name):
            return None
        pattern = self._pattern(bytes(row.document).replace(row.name.encode(), _MARK))
        if pattern is None:
            return None
        row.document = NamedDocument(*pattern, row.name)
        row.ref = self._ref(bytes(row.ref))
        row.zone, row.size = share(row.zone, row.zone), share(row.size, row.size)
        row.image_version = share(row.image_version, row.image_version)
        tags = row.tags
        for name, value in tags.items():
            tags[name] = share(value, value)
        return InstanceRecord(*msgspec.structs.astuple(row))


def _pattern(marked: bytes) -> tuple[Mapping[str, object], Places] | None:
    """Parse a document that has a mark for each occurrence of its VM's name; None if no name could be put back exactly.

    Raises ``ValueError`` if a mark is outside of a text or in a key.
    """
    if b"\\" + _MARK in marked or _ESCAPED_MARK in marked:
        return None
    document = msgspec.json.decode(marked.replace(_MARK, _ESCAPED_MARK), type=dict[str, Any])
    return document, places_of_name(document)


def _row_type() -> Any:
    """A mutable copy of ``InstanceRecord`` in which ``ref`` and ``document`` stay text."""
    types = get_type_hints(InstanceRecord) | {"ref": msgspec.Raw, "document": msgspec.Raw}
    fields = [
        (one.name, types[one.name], _default(one)) for one in dataclasses.fields(InstanceRecord)
    ]
    return msgspec.defstruct("Row", fields, gc=False)


def _default(field: dataclasses.Field[Any]) -> object:
    if field.default_factory is not dataclasses.MISSING:
        return msgspec.field(default_factory=field.default_factory)
    return msgspec.NODEFAULT if field.default is dataclasses.MISSING else field.default
