"""The tag ``evenkeel-warm``: the VMs of the warm pool, such as ``41 42d 43n 44- 45+hu2x1``, or ``none``.

Each entry is a serial number. ``d``: the VM was drained. ``k``: it keeps its disks, and is deleted only by name.
``n``: it is new and not installed yet. ``-``: it is to be deallocated.
``+``: it has been starting since that time, or that of the previous entry. A listed VM is no member of the fleet, whatever its
power state.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import free_tags
from controller.core.disruption import disruption_records
from controller.core.model import roles, tag_values, tags
from controller.core.model.serials import member_name, serial_of
from providers.base import PowerState, Priority, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.spec.values import Fleet

EMPTY = "none"
"""The value while the spec wants a warm pool that has no VM, so that a lost tag is noticed."""
_LARGEST_POOL = 100
_FOR_TIMES = 60
"""Characters for the times of starts, which have a timeout of ten minutes."""


class WarmStage(StrEnum):
    """How far a VM is on its way into or out of the warm pool."""

    NEW = "n"
    DEALLOCATING = "-"
    WARM = ""
    STARTING = "+"


@dataclass(frozen=True, slots=True)
class WarmEntry:
    """One VM of the warm pool. ``was_drained``: its drain must be undone when it joins the fleet.

    ``is_kept``: ``scaleIn.how`` has deallocated it. That is recorded, so that an edit of the spec deletes no disks.
    """

    stage: WarmStage = WarmStage.WARM
    was_drained: bool = False
    started_at: datetime | None = None
    is_kept: bool = False


def parse_entries(value: str) -> dict[int, WarmEntry]:
    """Parse ``evenkeel-warm``. The keys are serial numbers."""
    entries: dict[int, WarmEntry] = {}
    latest = None
    for one in filter(None, map(tags.WARM_ENTRY.fullmatch, value.split())):
        stage = WarmStage(one["stage"][:1])
        latest = tag_values.parse_time(one["stage"][1:]) or latest
        started_at = latest if stage is WarmStage.STARTING else None
        entries[int(one["serial"])] = WarmEntry(
            stage, bool(one["drained"]), started_at, bool(one["kept"])
        )
    return entries


def format_entries(entries: Mapping[int, WarmEntry]) -> str:
    """Return the value of ``evenkeel-warm``; empty without entries. Each time is written once, so that starting all VMs fits."""
    times = {
        serial: tag_values.format_time(one.started_at) if one.started_at else ""
        for serial, one in entries.items()
    }
    words, previous = [], ""
    for serial in sorted(entries, key=lambda serial: (times[serial], serial)):
        one, time = entries[serial], times[serial]
        flags = "d" * one.was_drained + "k" * one.is_kept
        words.append(f"{serial}{flags}{one.stage}{time * (time != previous)}")
        previous = time
    return " ".join(words)


def capacity(fleet: Fleet, observed: Observed) -> int:
    """Return how many VMs ``evenkeel-warm`` has room for, whatever their stages."""
    of_counts = len(tag_values.split(tag_values.read(observed, tags.REPLICAS)))
    parts = max(1, min(tag_values.MAX_PARTS, free_tags(fleet, observed) - of_counts))
    highest = (observed.serials.next if observed.serials else 0) + _LARGEST_POOL
    length = len(f"{highest}d+ ") + fleet.scale_in.deallocates
    return (parts * (tags.VALUE_LIMIT - length) - _FOR_TIMES) // length


def read_entries(
    observed: Observed, written: Mapping[str, str] | None = None
) -> dict[int, WarmEntry]:
    """Return the entries in force. ``written`` are the records of a plan."""
    return parse_entries(roles.read_list(observed, tags.WARM, written))


def names_to_read(fleet: Fleet, observed: Observed) -> Iterator[str]:
    """Yield the VMs that are changing or missing, which a list may show as they were before."""
    entries = read_entries(observed)
    found = {serial_of(one.name): one for one in observed.members} if entries else {}
    for serial, entry in entries.items():
        member = found.get(serial)
        if member is None:
            yield member_name(fleet.vm_prefix, serial)
        elif entry.stage is not WarmStage.WARM or not is_deallocated(member):
            yield member.name


def is_named(fleet: Fleet, member: Member) -> bool:
    """Whether ``scaleIn.remove`` names a VM."""
    return fleet.scale_in.names(member.name)


def is_deallocated(member: Member) -> bool:
    """Whether a VM has no host, and Azure is not changing that."""
    found = member.instance
    return found.power_state is PowerState.DEALLOCATED and not disruption_records.is_busy(found)


def may_join(observed: Observed) -> set[str]:
    """Return the names of the warm VMs, without those that are listed to be deallocated."""
    entries = read_entries(observed).items()
    leaving = {serial for serial, entry in entries if entry.stage is WarmStage.DEALLOCATING}
    return {member.name for member in observed.warm if serial_of(member.name) not in leaving}


def with_recovered(fleet: Fleet, observed: Observed) -> Observed:
    """If the tags are lost, take deallocated Spot VMs without a role tag as kept, or they would be deleted as evicted.

    No other role is guessed: a VM that a person has deallocated looks the same.
    """
    is_lost = (
        observed.exists and observed.serials is None and not tag_values.read(observed, tags.WARM)
    )
    if not (is_lost and fleet.scale_in.deallocates):
        return observed
    return replace(observed, recovered_warm=frozenset(_probably_kept(observed)))


def _probably_kept(observed: Observed) -> Iterator[str]:
    """A VM is left out if a hold or a disruption record shows a person's intent."""
    marked = disruption_records.records_by_name(observed)
    for one in (vm for vm in observed.owned if vm.instance.priority is Priority.SPOT):
        is_off = one.instance.power_state in {PowerState.DEALLOCATED, PowerState.DEALLOCATING}
        is_deleting = one.instance.provisioning_state is ProvisioningState.DELETING
        if is_off and not (is_deleting or one.adopted or one.hold or one.name in marked):
            yield one.name
