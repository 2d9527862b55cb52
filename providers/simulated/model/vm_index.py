"""An index of the region's VMs by id, by scale set and by the ids of related resources, with the vCPUs in use."""

from __future__ import annotations

from bisect import bisect_left, insort
from collections import defaultdict
from dataclasses import dataclass, field
from itertools import count, groupby, islice
from operator import attrgetter
from typing import TYPE_CHECKING

from providers.simulated.model.quota import Usage

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping
    from typing import TypeAlias

    from providers.base import ScaleSetRef
    from providers.simulated.model.records import InstanceRecord

    IdsOf: TypeAlias = Callable[[InstanceRecord], Iterable[str]]
    """Returns ARM ids that are related to a VM. They may depend on its ``document`` and its ``resources``."""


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
            self._members[record.ref.id.lower()][key] = None
            self.usage.add(record, 1)
        self._by_key[key] = record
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
        return self._oldest_first(vm for one in prefixes for _, vm in self.scan(ids_of, one))

    def with_id(self, ids_of: IdsOf, resource_id: str) -> list[InstanceRecord]:
        """The VMs that are related to this resource, oldest first."""
        wanted, found = resource_id.lower(), []
        for related, record in self.scan(ids_of, wanted):
            if related != wanted:
                break
            found.append(record)
        return self._oldest_first(found)

    def _oldest_first(self, records: Iterable[InstanceRecord]) -> list[InstanceRecord]:
        keys = {record.key for record in records}
        return [self._by_key[key] for key in sorted(keys, key=self._numbers.__getitem__)]

    def _relate(self, key: str, before: InstanceRecord | None, now: InstanceRecord | None) -> None:
        for ids_of, pairs in self._related.items():
            old, new = _ids(ids_of, before), _ids(ids_of, now)
            for one in old - new:
                del pairs[bisect_left(pairs, (one, key))]
            for one in new - old:
                insort(pairs, (one, key))


def _ids(ids_of: IdsOf, record: InstanceRecord | None) -> set[str]:
    return set() if record is None else {one.lower() for one in ids_of(record)}
