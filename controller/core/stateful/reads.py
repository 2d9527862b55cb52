"""Which disks, snapshots and NICs a pass reads: those of slots that lack a VM or are about to. A fleet at rest costs no request."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.availability import Phase, classify
from controller.core.model.disruptions import Stage
from controller.core.rollout.versions import known_templates
from controller.core.stateful import documents, record
from controller.core.stateful.names import DiskName, Slot, disk_named, has_wanted_slot, slot_of
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet
    from providers.slots import SlotResource

_MAY_WORK = frozenset({Phase.RUNNING, Phase.DEGRADED, Phase.UNHEALTHY})
"""An unhealthy VM may recover, or fail its probe only because of a drain hook."""


def vacant_slots(fleet: Fleet, observed: Observed) -> list[Slot]:
    """Return the slots that the spec wants and that no VM has, in whichever state."""
    if fleet.identity is None or fleet.absent:
        return []
    taken = {slot_of(fleet.ref, one.instance) for one in observed.members}
    wanted = (Slot(pool.name, n + 1) for pool in fleet.pools for n in range(pool.count))
    return [one for one in wanted if one not in taken]


def slot_to_check(fleet: Fleet, observed: Observed, member: Member) -> Slot | None:
    """Return the slot that must be usable before a VM is replaced. One that is off is no loss, and its disks may be unreadable."""
    may_work = classify(member.instance, observed.observed_at) in _MAY_WORK
    is_wanted = fleet.identity is not None and has_wanted_slot(fleet, member.instance)
    return slot_of(fleet.ref, member.instance) if may_work and is_wanted else None


def slots_to_vacate(fleet: Fleet, observed: Observed, plan: Plan) -> list[Slot]:
    """Return the slots that were not read, although a plan begins or continues to replace their VMs."""
    if fleet.identity is None:
        return []
    replaced = {
        work.instance
        for work in plan.disruptions
        if work.action is Action.REPLACE and work.stage not in {Stage.PENDING, Stage.RESTING}
    }
    slots = (slot_to_check(fleet, observed, vm) for vm in observed.managed if vm.name in replaced)
    return [slot for slot in slots if slot and slot.key not in observed.slots]


def ids_to_read(
    fleet: Fleet, observed: Observed, slots: Sequence[Slot], found: Sequence[SlotResource]
) -> list[str]:
    """Return the ids that the resources of slots can have. Each disk that was ``found`` may have a later copy."""
    ref, templates = fleet.ref, list(known_templates(fleet, observed))
    luns = {lun for template in templates for lun in documents.kept_disks(fleet, template)}
    disks = {DiskName(slot, lun) for slot in slots for lun in luns}
    disks |= {one for one in record.recorded_disks(observed) if one.slot in slots}
    disks |= {name for one in found if (name := disk_named(ref, one.id)) and name.slot in slots}
    ids = [
        nic for one in slots for each in templates for nic in documents.kept_nics(fleet, each, one)
    ]
    for disk in sorted(disks):
        following = replace(disk, copy=disk.copy + 1)
        ids += [disk.id(ref), following.id(ref), following.snapshot_id(ref)]
    return list(dict.fromkeys(ids))


def by_slot(
    fleet: Fleet, slots: Iterable[Slot], found: Sequence[SlotResource]
) -> dict[str, tuple[SlotResource, ...]]:
    """Return the resources of each slot, by its key."""
    starts = {slot.key: f"{slot.prefix(fleet.ref)}-".lower() for slot in slots}
    return {
        key: tuple(one for one in found if one.name.lower().startswith(start))
        for key, start in starts.items()
    }
