"""Reads the VMs of a large region file, with far less time and memory than the converter needs.

The VMs of a fleet differ in little but their names, so they share their scale set's address, their document and equal values.
"""

from __future__ import annotations

import dataclasses
import json
import re
from collections import defaultdict
from functools import cache
from typing import TYPE_CHECKING, Any, get_type_hints

import msgspec
from pydantic_core import from_json

from providers.base import ScaleSetRef
from providers.documents import NAME_MARK, NamedDocument, places_of_name
from providers.simulated.world.records import InstanceRecord

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from providers.documents import Places

MAX_PATTERNS = 12
"""Of one scale set. If it has more, its VMs differ in more than their names, as those of Windows do in their host names."""

_SAME_IN_JSON = re.compile(r"[\w.-]+", re.ASCII)
_MARK = json.dumps(NAME_MARK).strip('"').encode()


@dataclasses.dataclass(frozen=True, slots=True)
class _Pattern:
    """The JSON around the name of a VM, and what ``NamedDocument`` needs."""

    pieces: tuple[bytes, ...]
    document: Mapping[str, object]
    places: Places


class VmReader:
    """Reads the lines of one file. Unusual and damaged lines are left to ``plain``."""

    def __init__(self, plain: Callable[[str], InstanceRecord]) -> None:
        self._plain = plain
        self._decode = msgspec.json.Decoder(_row_type()).decode
        self._ref = cache(msgspec.json.Decoder(ScaleSetRef).decode)
        self._patterns: defaultdict[ScaleSetRef, dict[tuple[bytes, ...], _Pattern | None]] = (
            defaultdict(dict)
        )
        self._values: dict[object, object] = {}
        self._last: _Pattern | None = None

    def read(self, line: bytes) -> InstanceRecord:
        """The VM of a line. Raises ``ValueError``."""
        try:
            # msgspec does not check the encoding of what it skips.
            record = self._shared(line) if line.isascii() else None
        except ValueError, msgspec.MsgspecError:
            record = None
        return record or self._plain(line.decode())

    def _shared(self, line: bytes) -> InstanceRecord:
        row, share = self._decode(line), self._values.setdefault
        row.ref = self._ref(bytes(row.ref))
        row.document = self._document(bytes(row.document), row.name, row.ref)
        row.zone, row.size = share(row.zone, row.zone), share(row.size, row.size)
        row.image_version = share(row.image_version, row.image_version)
        row.created_at = share(row.created_at, row.created_at)
        row.listed_from = share(row.listed_from, row.listed_from)
        row.updating_until = share(row.updating_until, row.updating_until)
        tags = row.tags
        for key, value in tags.items():
            tags[key] = share(value, value)
        return InstanceRecord(*msgspec.structs.astuple(row))

    def _document(self, text: bytes, name: str, ref: ScaleSetRef) -> Mapping[str, object]:
        if not _SAME_IN_JSON.fullmatch(name):
            return _parsed(text)
        # Most VMs have the pattern of the previous one, and joining is faster than searching.
        if self._last is None or name.encode().join(self._last.pieces) != text:
            pieces, known = tuple(text.split(name.encode())), self._patterns[ref]
            if pieces not in known and len(known) < MAX_PATTERNS:
                known[pieces] = _pattern(pieces)
            self._last = known.get(pieces)
        if self._last is None:
            return _parsed(text)
        return NamedDocument(self._last.document, self._last.places, name)


def _parsed(text: bytes) -> dict[str, object]:
    document = from_json(text)
    if not isinstance(document, dict):
        raise ValueError("the document is no object")  # noqa: TRY004 -- the file is damaged
    return document


def _pattern(pieces: tuple[bytes, ...]) -> _Pattern | None:
    """Parse a document that was split at the name of its VM; None if a name could not be put back exactly.

    Raises ``ValueError`` if the name was outside of a text or in a key.
    """
    if any(piece.endswith(b"\\") or _MARK in piece for piece in pieces):
        return None
    document = _parsed(_MARK.join(pieces))
    return _Pattern(pieces, document, places_of_name(document))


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
