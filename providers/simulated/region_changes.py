"""The changes of a large region since it was last saved, as one line of JSON that is appended to its file.

A line without its line break was cut short by a crash, and is ignored.
"""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from providers.simulated.world.saved_state import convertible, instance_converter, saved_converter
from providers.simulated.world.vm_index import VmChanges

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.saved_state import Saved
    from providers.simulated.world.world import World


class ChangeLog:
    """Follows the changes of a region from the state ``saved`` on."""

    def __init__(self, world: World, saved: Saved) -> None:
        self._world, self._scenario = world, world.scenario
        self._tables = _tables(saved)
        self._vms = world.vms.changes = VmChanges()

    def follows(self, world: World) -> bool:
        """Whether a line can describe all changes of this region."""
        return world.vms.changes is self._vms and world.scenario is self._scenario

    def next_line(self, saved: Saved) -> str:
        """The changes since the previous line. ``saved`` is the current state."""
        tables, vms = _tables(saved), self._world.vms
        dropped, put = {}, {}
        for name, table in tables.items():
            dropped[name], put[name] = _difference(self._tables[name], table)
        line = {
            "dropped": {**dropped, "instances": list(self._vms.dropped)},
            "region": saved_converter().dump_python(_with_tables(saved, put), mode="json"),
            "instances": [
                instance_converter().dump_python(convertible(record), mode="json")
                for key in self._vms.put
                if (record := vms.get(key)) is not None
            ],
        }
        self._tables = tables
        self._vms = vms.changes = VmChanges()
        return f"{json.dumps(line)}\n"


def replay(
    saved: Saved, records: Iterable[InstanceRecord], lines: Iterable[str]
) -> tuple[Saved, dict[str, InstanceRecord]]:
    """The state and the VMs by key after these lines. Raises ``ValueError``, ``LookupError`` or ``TypeError`` for a damaged one."""
    tables = {**_tables(saved), "instances": _by_key(records)}
    for line in filter(str.strip, lines):
        change = json.loads(line)
        saved = saved_converter().validate_python(change["region"])
        changed = map(instance_converter().validate_python, change["instances"])
        put = {**_tables(saved), "instances": _by_key(changed)}
        for name, table in tables.items():
            for key in change["dropped"][name]:
                table.pop(key, None)
            table.update(put[name])
    return _with_tables(saved, tables), tables["instances"]


def _by_key(records: Iterable[InstanceRecord]) -> dict[str, InstanceRecord]:
    """The records by their ``key``. Building that from its parts for each VM would take four times as long."""
    found, ref, prefix = {}, None, ""
    for record in records:
        if record.ref is not ref:
            ref, prefix = record.ref, record.ref.instance_id("").lower()
        found[prefix + record.name.lower()] = record
    return found


def _tables(saved: Saved) -> dict[str, dict[str, Any]]:
    """The parts of the state that grow with the region. A line contains only their changed entries."""
    return {
        "sets": {record.key: record for record in saved.sets},
        "leftovers": {orphan.id.lower(): orphan for orphan in saved.leftovers},
        "documents": dict(saved.documents),
    }


def _with_tables(saved: Saved, tables: Mapping[str, dict[str, Any]]) -> Saved:
    sets, leftovers = tuple(tables["sets"].values()), tuple(tables["leftovers"].values())
    return replace(saved, sets=sets, leftovers=leftovers, documents=tables["documents"])


def _difference(old: dict[str, Any], new: dict[str, Any]) -> tuple[list[str], dict[str, Any]]:
    """The keys to remove and the entries to store, so that ``old`` becomes ``new`` with the same order."""
    kept = [key for key in old if key in new]
    if kept != list(new)[: len(kept)]:
        return list(old), new
    changed = {key: value for key, value in new.items() if old.get(key) is not value}
    return [key for key in old if key not in new], changed
