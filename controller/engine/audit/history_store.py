"""The history of fleets beside the leases: the records about deleted VMs, and the VMs that were last observed.

Only the holder of a fleet's lease writes its documents. Methods raise the errors of ``providers.errors``.
"""

from __future__ import annotations

import hashlib
import json
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from controller.core.acceptance.labels import forms_of
from controller.core.audit.records import Entry
from controller.core.audit.shared_records import merged, retained
from controller.engine.audit import known_store
from controller.engine.system.host import HOST
from providers.errors import Rejected
from providers.leases import TEMPLATES

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.audit.known_vms import KnownFleet
    from controller.engine.system.host import Host
    from providers.leases import DocumentStore

FORMAT_VERSION = 1

_DAMAGED = (ValueError, LookupError, TypeError, AttributeError, RecursionError)


@dataclass(frozen=True, slots=True)
class HistoryStore:
    """``scope`` distinguishes clouds with the same ids. Fleets are given by key, and VMs by their names in lower case."""

    documents: DocumentStore
    scope: str = ""
    host: Host = HOST

    async def read_known(self, key: str) -> KnownFleet:
        """Return what the last holder knew of a fleet; nothing if that is not stored or damaged."""
        content = await self.documents.read_document(self._name(key, "vms"))
        return known_store.from_bytes(content or b"")

    async def write_known(self, key: str, known: KnownFleet) -> None:
        """Replace what is known of a fleet."""
        await self.documents.write_document(
            self._name(key, "vms"), known_store.to_bytes(key, known)
        )

    async def read_records(self, key: str) -> Mapping[str, Sequence[Entry]]:
        """Return the records about the VMs of a fleet."""
        name = self._name(key, "deletions")
        content = await self.documents.read_document(name)
        if content is None:
            return {}
        return await self.host.run_in_thread(
            partial(_parse_records, content, self.documents.place_of(name))
        )

    async def add_records(
        self, key: str, fleet: str, records: Mapping[str, Sequence[Entry]], now: datetime
    ) -> None:
        """Add records about VMs of the fleet with the name ``fleet``, and remove those that are no longer kept."""
        stored = await self.read_records(key)
        if not stored and key not in (keys := await self._keys_named(fleet)):
            await self.documents.write_document(
                self._name(fleet.lower(), "name"), json.dumps([*keys, key]).encode()
            )
        added = {name: merged(own, stored.get(name, ())) for name, own in records.items()}
        content = await self.host.run_in_thread(
            lambda: _format_records(key, retained({**stored, **added}, now))
        )
        await self.documents.write_document(self._name(key, "deletions"), content)

    async def read_records_of(self, fleet: str, vm: str) -> list[Entry]:
        """Return the records about one VM. ``fleet`` is a name, ``GROUP/NAME`` or key, also of a fleet without a spec."""
        wanted = fleet.lower()
        name = wanted.rpartition("/")[2]
        keys = [wanted] if wanted.startswith("/") else await self._keys_named(name)
        found: list[Entry] = []
        for key in keys:
            if wanted in forms_of(name, key):
                found += (await self.read_records(key)).get(vm.lower(), ())
        return found

    async def _keys_named(self, fleet: str) -> list[str]:
        content = await self.documents.read_document(self._name(fleet.lower(), "name"))
        with suppress(*_DAMAGED):
            return [str(key) for key in json.loads(content or b"[]")]
        return []

    def _name(self, fleet: str, kind: str) -> str:
        """Lists of leases end at the folder of the templates, so these documents are in it too."""
        digest = hashlib.sha256(f"{self.scope} {fleet}".encode(errors="replace")).hexdigest()
        return f"{TEMPLATES}history/{digest[:32]}.{kind}.json"


def _format_records(key: str, records: Mapping[str, Sequence[Entry]]) -> bytes:
    vms = {
        name: [{"seq": one.seq, "record": one.body, "result": one.result} for one in entries]
        for name, entries in records.items()
    }
    document = {"formatVersion": FORMAT_VERSION, "scaleSet": key, "vms": vms}
    return json.dumps(document, separators=(",", ":")).encode()


def _parse_records(content: bytes, place: str) -> dict[str, list[Entry]]:
    with suppress(*_DAMAGED):
        document = json.loads(content)
        if document["formatVersion"] == FORMAT_VERSION:
            return {name: list(map(_entry, rows)) for name, rows in document["vms"].items()}
    why = f"{place} is damaged or from a newer version of Evenkeel; restore or delete it"
    raise Rejected("HistoryDamaged", why)


def _entry(row: Mapping[str, Any]) -> Entry:
    return Entry(int(row["seq"]), dict(row["record"]), dict(row["result"]))
