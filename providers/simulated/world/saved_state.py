"""The part of a region file that describes everything but the VMs, and the conversion of records to JSON and back."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cache

from pydantic import ConfigDict, TypeAdapter, with_config

from providers.simulated.world.records import (
    DeletedInstance,
    InstanceRecord,
    LockRecord,
    OrphanRecord,
    ScaleSetRecord,
)


@with_config(ConfigDict(extra="forbid"))
@dataclass(frozen=True, slots=True)
class Saved:
    """The saved state of a region, without its start time, scenario and VMs. Field names are part of the file format.

    ``calls``, ``creations``, ``installations`` and ``deletions`` count how often each fault was matched.
    ``pending`` and ``waiting`` are indexes of the scenario's events. See ``World`` for the others.
    Unknown fields are errors, also in the records that it contains.
    """

    elapsed: float
    seed: int
    drawn: int
    turn: int
    changes: int
    sets: tuple[ScaleSetRecord, ...]
    ghosts: tuple[DeletedInstance, ...]
    leftovers: tuple[OrphanRecord, ...]
    locks: tuple[LockRecord, ...]
    calls: tuple[int, ...]
    creations: tuple[int, ...]
    pending: tuple[int, ...]
    waiting: tuple[int, ...]
    documents: Mapping[str, Mapping[str, object]] = field(default_factory=dict)
    installations: tuple[int, ...] = ()
    deletions: tuple[int, ...] = ()
    operations_of_deleted: Mapping[str, tuple[str, ...]] = field(default_factory=dict)


@cache
def saved_converter() -> TypeAdapter[Saved]:
    """Converts ``Saved``. It is built on first use, because many commands read and write no file."""
    return TypeAdapter(Saved)


@cache
def instance_converter() -> TypeAdapter[InstanceRecord]:
    """Converts the record of a VM. Unknown fields are ignored."""
    return TypeAdapter(InstanceRecord)


def convertible(record: InstanceRecord) -> InstanceRecord:
    """The record with its document as a dictionary, which is the only mapping that the converters write."""
    is_plain = isinstance(record.document, dict)
    return record if is_plain else replace(record, document=dict(record.document))
