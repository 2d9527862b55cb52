"""Resources that the simulated region does not know, as JSON documents by ARM id.

They are stored in ``World.documents``, and so in the region file. An entry contains the ``document``. Its
``provisioningState`` is ``state`` until the time ``until``, and ``Succeeded`` after that. An entry with ``gone`` is
deleted at that time. Documents without a ``type`` are additional data that the emulator stores for a VM or scale
set.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.simulated.world.documents import copy_document
from providers.simulated.world.locks import covers

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.simulated.world.world import World


class DocumentStore:
    """The documents of one region."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._children: defaultdict[str, dict[str, None]] = defaultdict(dict)
        for key in world.documents:
            self._children[_parent(key)][key] = None

    def get(self, resource_id: str) -> dict[str, object] | None:
        """A copy of a document with its current state; None if it does not exist."""
        key = resource_id.lower()
        entry = self._world.documents.get(key)
        if entry is None:
            return None
        if self._reached(entry.get("gone")):
            self.delete(key)
            return None
        return self._shown(entry)

    def put(
        self,
        resource_id: str,
        document: Mapping[str, object],
        *,
        state: str | None = None,
        seconds: float = 0.0,
    ) -> dict[str, object]:
        """Store a document. It shows ``state`` for this many seconds. Returns it as it is shown.

        A document that was read during its creation or deletion and is stored again continues it.
        """
        key = resource_id.lower()
        entry: dict[str, object] = {"document": copy_document(document)}
        before = self._world.documents.get(key, {})
        if state is not None:
            entry |= {"state": state, "until": self._world.clock.elapsed + seconds}
        elif "state" in before and before["state"] == state_of(document):
            entry = {**before, **entry}
        self._world.documents[key] = entry
        self._children[_parent(key)][key] = None
        self._world.changes += 1
        return self._shown(entry)

    def start_deletion(self, resource_id: str, seconds: float) -> None:
        """Show a document as ``Deleting`` for this many seconds, then delete it."""
        key = resource_id.lower()
        deleted_at = self._world.clock.elapsed + seconds
        entry = {
            **self._world.documents[key],
            "state": "Deleting",
            "until": deleted_at,
            "gone": deleted_at,
        }
        self._world.documents[key] = entry
        self._world.changes += 1

    def delete(self, resource_id: str) -> None:
        """Delete a document. Does nothing if it does not exist."""
        key = resource_id.lower()
        if self._world.documents.pop(key, None) is not None:
            self._children[_parent(key)].pop(key, None)
            self._world.changes += 1

    def inside(self, scope: str, kind: str | None = None) -> list[dict[str, object]]:
        """Resources with this id or inside it, of one type or all (None), oldest first."""
        wanted = None if kind is None else kind.lower()
        found = []
        for key in list(self._world.documents):
            document = self.get(key) if covers(scope, key) else None
            if document is None or "type" not in document:
                continue
            if wanted is None or str(document["type"]).lower() == wanted:
                found.append(document)
        return found

    def children(self, parent_id: str) -> list[dict[str, object]]:
        """Direct children of a resource, such as the extensions of a VM."""
        keys = list(self._children.get(parent_id.lower(), ()))
        found = [document for key in keys if (document := self.get(key)) is not None]
        return [document for document in found if "type" in document]

    def delete_tree(self, scope: str) -> None:
        """Delete a resource with its additional data and its children."""
        self.delete(scope)
        for key in list(self._children.get(scope.lower(), ())):
            self.delete_tree(key)

    def delete_group(self, scope: str) -> None:
        """Delete a resource group and everything in it."""
        for key in [key for key in self._world.documents if covers(scope, key)]:
            self.delete(key)

    def _shown(self, entry: Mapping[str, object]) -> dict[str, object]:
        document = copy_document(mapping_in(entry, "document"))
        if "state" in entry:
            settled = self._reached(entry.get("until"))
            state = "Succeeded" if settled else str(entry["state"])
            document["properties"] = {
                **mapping_in(document, "properties"),
                "provisioningState": state,
            }
        return document

    def _reached(self, moment: object) -> bool:
        return isinstance(moment, int | float) and moment <= self._world.clock.elapsed


def state_of(document: Mapping[str, object]) -> object:
    """The ``provisioningState`` of a document; None if it has none."""
    return mapping_in(document, "properties").get("provisioningState")


def _parent(key: str) -> str:
    return key.rsplit("/", 2)[0]
