"""An index of the region's VMs by id, by scale set and by the ids of related resources, with the vCPUs in use."""

from __future__ import annotations

import re
import sys
from bisect import bisect_left, insort
from collections import defaultdict
from dataclasses import dataclass, field
from itertools import count, groupby, islice
from operator import attrgetter
from typing import TYPE_CHECKING

from providers.simulated.world.quota import Usage

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord

    type IdsOf = Callable[[InstanceRecord], Iterable[str]]
    """Returns ARM ids that are related to a VM. They may depend on its ``document`` and its ``resources``."""

_LAST_LETTER = chr(0x10FFFF)
_NAME_PREFIX = re.compile(r"[^_]*-(?=\d{6})|[^_]*")


@dataclass(slots=True)
class VmChanges:
    """The keys of the VMs that were removed, and of those that were added or changed afterwards, in order."""

    dropped: dict[str, None] = field(default_factory=dict)
    put: dict[str, None] = field(default_factory=dict)


class VmIndex:
    """All existing VMs. Change it only with ``put`` and ``drop``.

    If ``changes`` is set, all changes are noted in it.
    """

    def __init__(self) -> None:
        self._by_key: dict[str, InstanceRecord] = {}
        self._members: defaultdict[str, dict[str, None]] = defaultdict(dict)
        # Sorted pairs of a related id and the key of its VM. Each list is built when it is first searched.
        self._related: dict[IdsOf, list[tuple[str, str]]] = {}
        # The keys, sorted. None until the first search by name.
        self._sorted: list[str] | None = None
        # The prefixes of the names of disks, by the values of their VMs' tags. None until it is first searched.
        self._name_prefixes: defaultdict[str, set[str]] | None = None
        # The order of the VMs. Only these searches need it, so it is empty until the first.
        self._numbers: dict[str, int] = {}
        self._added = 0
        self.usage = Usage()
        self.changes: VmChanges | None = None

    @classmethod
    def of(cls, records: Mapping[str, InstanceRecord]) -> VmIndex:
        """The index of these VMs, given by key and oldest first. It is the same as after a ``put`` of each."""
        index, keys = cls(), iter(records)
        index._by_key = dict(records)
        index._added = len(records)
        for (ref, _, _), group in groupby(records.values(), attrgetter("ref", "size", "priority")):
            alike = list(group)
            index._members[ref.id.lower()].update(dict.fromkeys(islice(keys, len(alike))))
            index.usage.add(alike[0], len(alike))
        return index

    def __len__(self) -> int:
        return len(self._by_key)

    def __iter__(self) -> Iterator[InstanceRecord]:
        return iter(self._by_key.values())

    def get(self, key: str) -> InstanceRecord | None:
        """The VM with this ARM id in lower case, or None."""
        return self._by_key.get(key)

    def find(self, ref: ScaleSetRef, name: str) -> InstanceRecord | None:
        """The VM of this name in the resource group, in the scale set or not; None if there is none."""
        return self._by_key.get(ref.instance_id(name).lower())

    def member(self, ref: ScaleSetRef, name: str) -> InstanceRecord | None:
        """The instance of this name in the scale set, or None."""
        record = self.find(ref, name)
        belongs = record is not None and record.ref.id.lower() == ref.id.lower()
        return record if belongs else None

    def put(self, record: InstanceRecord) -> None:
        """Add a VM, or replace its record. Its size and scale set never change."""
        key = record.key
        before = self._by_key.get(key)
        if before is None:
            self._added += 1
            if self._related:
                self._numbers[key] = self._added
            if self._sorted is not None:
                insort(self._sorted, key)
            self._members[record.ref.id.lower()][key] = None
            self.usage.add(record, 1)
        self._by_key[key] = record
        if self._name_prefixes is not None:
            _add_name_prefixes(self._name_prefixes, record)
        if self.changes is not None:
            self.changes.put[key] = None
        if (
            before is None
            or before.document is not record.document
            or before.resources is not record.resources
        ):
            self._relate(key, before, record)

    def drop(self, record: InstanceRecord) -> None:
        """Remove a VM."""
        key = record.key
        self._relate(key, self._by_key.pop(key), None)
        del self._members[record.ref.id.lower()][key]
        self._numbers.pop(key, None)
        if self._sorted is not None:
            del self._sorted[bisect_left(self._sorted, key)]
        self.usage.add(record, -1)
        if self.changes is not None:
            self.changes.put.pop(key, None)
            self.changes.dropped[key] = None

    def members(self, ref: ScaleSetRef) -> list[InstanceRecord]:
        """All instances of a scale set, oldest first."""
        return [self._by_key[key] for key in self._members[ref.id.lower()]]

    def count(self, ref: ScaleSetRef) -> int:
        """Number of instances of a scale set."""
        return len(self._members[ref.id.lower()])

    def scan(
        self, ids_of: IdsOf, prefix: str, after: str = ""
    ) -> Iterator[tuple[str, InstanceRecord]]:
        """The related ids that begin with ``prefix`` and follow ``after``, in lower case and sorted, each with its VM."""
        if not self._related:
            self._numbers = dict(zip(self._by_key, count(1)))
        if ids_of not in self._related:
            self._related[ids_of] = sorted(
                (one, key) for key, record in self._by_key.items() for one in _ids(ids_of, record)
            )
        pairs, prefix = self._related[ids_of], prefix.lower()
        first = bisect_left(pairs, (max(prefix, f"{after}\0"),))
        for position in range(first, len(pairs)):
            related, key = pairs[position]
            if not related.startswith(prefix):
                return
            yield related, self._by_key[key]

    def with_prefix(self, ids_of: IdsOf, prefixes: Iterable[str]) -> list[InstanceRecord]:
        """The VMs with a related id that begins with one of the prefixes, oldest first."""
        return self._oldest_first(vm.key for one in prefixes for _, vm in self.scan(ids_of, one))

    def with_id(self, ids_of: IdsOf, resource_id: str) -> list[InstanceRecord]:
        """The VMs that are related to this resource, oldest first."""
        wanted, found = resource_id.lower(), []
        for related, record in self.scan(ids_of, wanted):
            if related != wanted:
                break
            found.append(record.key)
        return self._oldest_first(found)

    def possible_owners(self, ref: ScaleSetRef, prefixes: Iterable[str]) -> list[InstanceRecord]:
        """The VMs of the resource group that may own a NIC, disk or address whose name has one of the prefixes, oldest first.

        Nearly all these names begin with the name of their VM. So only the others are indexed, and no document is read.
        """
        if self._sorted is None:
            self._sorted = sorted(self._by_key)
        keys: set[str] = set()
        for prefix in prefixes:
            start = ref.instance_id(prefix).lower()
            keys.update(record.key for _, record in self.scan(_other_names, start))
            first, last = (bisect_left(self._sorted, one) for one in (start, start + _LAST_LETTER))
            keys.update(self._sorted[first:last])
            shorter = (start[:-cut] for cut in range(1, len(prefix) + 1))
            keys.update(self._by_key.keys() & shorter)
        return self._oldest_first(keys)

    def name_prefixes_with_tag(self, value: str) -> frozenset[str]:
        """The ``name_prefix_of`` each disk whose VM has this value in a tag. Those of VMs that had it may be among them."""
        if self._name_prefixes is None:
            self._name_prefixes = defaultdict(set)
            for record in self._by_key.values():
                _add_name_prefixes(self._name_prefixes, record)
        return frozenset(self._name_prefixes.get(value, ()))

    def _oldest_first(self, keys: Iterable[str]) -> list[InstanceRecord]:
        return [self._by_key[key] for key in sorted(set(keys), key=self._numbers.__getitem__)]

    def _relate(self, key: str, before: InstanceRecord | None, now: InstanceRecord | None) -> None:
        for ids_of, pairs in self._related.items():
            old, new = _ids(ids_of, before), _ids(ids_of, now)
            for one in old - new:
                del pairs[bisect_left(pairs, (one, key))]
            for one in new - old:
                insort(pairs, (one, key))


def name_prefix_of(resource_id: str) -> str:
    """What the names of similar resources begin with, in lower case: ``web-`` for ``web-000001_OsDisk_1``."""
    found = _NAME_PREFIX.match(resource_id.rpartition("/")[2].lower())
    return sys.intern(found[0]) if found else ""


def _add_name_prefixes(name_prefixes: defaultdict[str, set[str]], record: InstanceRecord) -> None:
    for part in record.resources:
        if "/networkinterfaces/" not in part.id.lower():
            name_prefix = name_prefix_of(part.id)
            for value in record.tags.values():
                name_prefixes[value].add(name_prefix)


def _other_names(record: InstanceRecord) -> Iterator[str]:
    """The names of a VM's NICs and disks that do not begin with its own, each as the id of a VM of that name."""
    for part in record.resources:
        name = part.id.rpartition("/")[2]
        if not name.startswith(record.name):
            yield record.ref.instance_id(name)


def _ids(ids_of: IdsOf, record: InstanceRecord | None) -> set[str]:
    return set() if record is None else {one.lower() for one in ids_of(record)}
