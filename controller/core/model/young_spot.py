"""Spot VMs that Azure deletes when it evicts them. One that disappears in its first hour without a request of ours was evicted.

Such an eviction leaves nothing to observe, so young VMs are remembered. For the next process, ``evenkeel-scarcity`` also has the
youngest VM of each place and size, as ``zone/size/serial@creation``. Earlier versions ignore these entries.
"""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model import unavailable_offerings as offerings
from controller.core.model.observed import YoungSpotVm
from controller.core.model.serials import serial_of
from providers.base import Priority, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.core.model.observed import Member, Memory, Observed

_ROUNDING = timedelta(seconds=2)
"""The times of a creation and of a failure are both stored in whole seconds."""
_ENTRY = re.compile(
    r"(?P<place>[^/]+)/(?P<size>[^/]+)/(?P<serial>\d{1,8})@(?P<created>[0-9a-f]{1,8})(?:/(?P<within>\w+))?"
)


def after_observation(memory: Memory, observed: Observed, wanted: int, now: datetime) -> Memory:
    """Learn an eviction from each young VM that has disappeared, and remember the others. The fleet should have ``wanted`` VMs."""
    if observed.scale_set is None:
        return replace(memory, young_spot=())
    watched = tuple(_watched(observed.managed))
    value = observed.scale_set.tags.get(tags.UNAVAILABLE_SIZES, "")
    # The usual case.
    if not (watched or value or memory.young_spot):
        return memory
    present = {serial_of(vm.name) for vm in observed.members if not _is_being_deleted(vm)}
    # An earlier process could not write the tag while it deleted VMs. But a VM that it has deleted is not missed.
    lacks_vms = sum(not _is_being_deleted(member) for member in observed.owned) < wanted
    stored = _decode(value) if lacks_vms else ()
    known = {vm.serial: vm for vm in (*stored, *watched, *memory.young_spot)}
    kept: list[YoungSpotVm] = []
    for vm in known.values():
        if now - vm.created_at > offerings.EARLY_EVICTION:
            continue
        if vm.is_deleted or vm.serial in present:
            kept.append(vm)
        else:
            memory = offerings.learn(memory, _eviction(vm, now), now)
    return replace(memory, young_spot=tuple(kept))


def after_deletions(memory: Memory, names: Iterable[str]) -> Memory:
    """Remember that these VMs disappear because Evenkeel deletes them."""
    serials = set(map(serial_of, names))
    young = (
        replace(vm, is_deleted=True) if vm.serial in serials else vm for vm in memory.young_spot
    )
    return replace(memory, young_spot=tuple(young))


def _is_being_deleted(member: Member) -> bool:
    return member.instance.provisioning_state is ProvisioningState.DELETING


def _watched(members: Iterable[Member]) -> Iterator[YoungSpotVm]:
    for member in members:
        found = member.instance
        if found.priority is not Priority.SPOT or _is_being_deleted(member):
            continue
        policy, serial = (found.document or {}).get("evictionPolicy"), serial_of(member.name)
        if policy == "Delete" and serial and found.created_at:
            place, within = offerings.place_of_member(member), offerings.within(found.document)
            yield YoungSpotVm(serial, place, found.size, within, found.created_at)


def _eviction(vm: YoungSpotVm, now: datetime) -> offerings.FailedCreation:
    return offerings.FailedCreation(
        code=offerings.EVICTED,
        zone=vm.place,
        size=vm.size,
        priority=Priority.SPOT,
        template=None,
        requested_at=vm.created_at,
        # Before this pass, so that the VM which the pass creates counts as the next attempt.
        failed_at=now - _ROUNDING,
        within=vm.within,
    )


def tag_value(memory: Memory) -> str:
    """Return the value of ``evenkeel-scarcity``: the refusals, and as many young VMs as have room."""
    by_age = sorted(memory.young_spot, key=lambda vm: vm.serial)
    youngest = {(vm.place, vm.size.lower(), vm.within): vm for vm in by_age if not vm.is_deleted}
    value = offerings.encode(memory)
    for vm in sorted(youngest.values(), key=lambda vm: -vm.serial):
        birth = f"{vm.serial}@{int(vm.created_at.timestamp()):x}"
        parts = (vm.place or "*", offerings.short_size(vm.size), birth, vm.within)
        longer = f"{value},{'/'.join(filter(None, parts))}".removeprefix(",")
        if len(longer) > tags.VALUE_LIMIT:
            break
        value = longer
    return value


def without_expired(value: str, now: datetime) -> str:
    """Return a value of ``evenkeel-scarcity`` without the VMs that are no longer young."""

    def is_expired(entry: str) -> bool:
        return any(now - vm.created_at > offerings.EARLY_EVICTION for vm in _decode(entry))

    return ",".join(entry for entry in value.split(",") if not is_expired(entry))


def _decode(value: str) -> Iterator[YoungSpotVm]:
    for entry in filter(None, map(_ENTRY.fullmatch, value.split(","))):
        yield YoungSpotVm(
            serial=int(entry["serial"]),
            place=None if entry["place"] == "*" else entry["place"],
            size=offerings.full_size(entry["size"]),
            within=entry["within"] or "",
            created_at=datetime.fromtimestamp(int(entry["created"], 16), UTC),
        )
