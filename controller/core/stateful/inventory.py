"""What exists of a slot, and whether a new VM may get it. In doubt the slot stays without one."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from controller.core.context.planning_context import once_per_context
from controller.core.model import tags
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.serials import serial_of
from controller.core.protection.locks import describe_scope, read_only_lock
from controller.core.rollout.versions import known_templates
from controller.core.stateful import documents, record
from controller.core.stateful.names import (
    DiskName,
    disk_named,
    has_wanted_slot,
    slot_of,
    unusable_zone,
)
from controller.core.stateful.nat_rules import with_nat_rules
from providers.slots import ResourceState

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.stateful.names import Slot
    from controller.spec.values import Template
    from providers.base import Document, Instance
    from providers.slots import SlotResource


@dataclass(frozen=True, slots=True)
class Disk:
    """The latest copy of a data disk.

    Attributes:
        wanted: Its entry in the template.
        found: None if it does not exist.
        was_used: It may have data.
        snapshot: The snapshot for the next copy.
        moves: It is copied to another zone. A move that has begun is completed, or a later one would use an old snapshot.
        is_given_up: Its next copy is empty, because the spec allows that and its zone is lost.
    """

    name: DiskName
    wanted: Mapping[str, Any]
    found: SlotResource | None
    was_used: bool
    snapshot: SlotResource | None
    moves: bool
    is_given_up: bool


@dataclass(frozen=True, slots=True)
class Inventory:
    """The disks and NICs that the next VM of a slot needs. ``resources`` are all that exist, by id in lower case.

    ``templates`` are those that are known, which its NICs may have been written from.
    """

    slot: Slot
    disks: tuple[Disk, ...]
    nics: Mapping[str, Document]
    resources: Mapping[str, SlotResource]
    templates: tuple[Template, ...] = ()

    @property
    def needed(self) -> list[SlotResource]:
        """Those of the existing resources that the VM depends on."""
        found = [one.found for one in self.disks if not one.is_given_up] + [
            one.snapshot for one in self.disks if one.moves
        ]
        found += [self.resources.get(one.lower()) for one in self.nics]
        return [one for one in found if one is not None]

    @property
    def zones(self) -> list[str]:
        """The zones that its disks are bound to."""
        staying = (one.found for one in self.disks if not one.moves)
        return sorted({one.zone for one in staying if one and one.zone})

    @property
    def last_place(self) -> str | None:
        """The zone or fault domain for which its resources were created."""
        return next(filter(None, (one.tags.get(tags.PLACE) for one in self.needed)), None)


@once_per_context
def recorded(context: PlanningContext) -> set[DiskName]:
    """Return the disks that the scale set records."""
    return record.recorded_disks(context.observed)


@once_per_context
def taken_by_unmanaged(context: PlanningContext) -> list[tuple[Slot, Blocked]]:
    """Return the wanted slots that get no new VM because an unmanaged one has them, each with what to do."""
    found = []
    for member in context.by_phase.unmanaged:
        slot = slot_of(context.fleet.ref, member.instance)
        if slot and has_wanted_slot(context.fleet, member.instance):
            advice = _advice_for_unmanaged(context, slot, member.instance)
            words = f"slot {slot.key} is used by {member.name}, which is not managed; {advice}"
            found.append((slot, Blocked(Prevented.SLOT, words)))
    return found


def _advice_for_unmanaged(context: PlanningContext, slot: Slot, instance: Instance) -> str:
    """A second managed VM in a slot would stop the whole fleet, so adoption is advised only for the first."""
    ref, name = context.fleet.ref, instance.name
    if all(slot_of(ref, one.instance) != slot for one in context.by_phase.active):
        return "add the VM to spec.adopt, or delete it"
    if slot_of(ref, replace(instance, tags={})):
        return f"detach the disks and NICs of the slot from {name}"
    return f"remove the tag {tags.SLOT} from {name}, or delete {name}"


def take_inventory(context: PlanningContext, slot: Slot, template: Template) -> Inventory:
    """Compare the resources of a slot, which must have been read, with a template."""
    fleet, found = context.fleet, context.observed.slots[slot.key]
    resources = {one.id.lower(): replace(one, tags=tags.lower_case(one.tags)) for one in found}
    used = recorded(context) | record.disks_named_by(slot, resources.values())
    known = used | {name for one in found if (name := disk_named(fleet.ref, one.id))}
    disks = []
    for lun, wanted in documents.kept_disks(fleet, template).items():
        copies = (one for one in known if (one.slot, one.lun) == (slot, lun))
        name = max(copies, default=DiskName(slot, lun))
        disk = resources.get(name.id(fleet.ref).lower())
        snapshot = resources.get(replace(name, copy=name.copy + 1).snapshot_id(fleet.ref).lower())
        has_begun = snapshot is not None and snapshot.state is not ResourceState.FAILED
        moves = disk is not None and (has_begun or _is_lost(context, slot, disk))
        is_given_up = moves and not has_begun and may_start_empty(context, slot)
        snapshot = None if is_given_up else snapshot
        disks.append(Disk(name, wanted, disk, name in used, snapshot, moves, is_given_up))
    nics = with_nat_rules(documents.kept_nics(fleet, template, slot), fleet, slot, context.observed)
    templates = (template, *known_templates(fleet, context.observed))
    return Inventory(slot, tuple(disks), nics, resources, templates)


def _is_lost(context: PlanningContext, slot: Slot, disk: SlotResource) -> bool:
    identity = context.fleet.identity
    return identity is not None and identity.leaves(slot.key, disk.zone)


def obstacle(context: PlanningContext, inventory: Inventory) -> Blocked | None:
    """Return why a slot can get no VM before a person acts; None if nothing is wrong with it."""
    ref, where = context.fleet.ref, f"slot {inventory.slot.key}"
    for one in inventory.needed:
        if lock := read_only_lock(one.id, context.observed.locks):
            words = f"{lock.level} lock {describe_scope(ref, lock.scope)}"
            return Blocked(Prevented.LOCKED, f"{where}: {words}")
    problems = (
        *(
            words
            for one in inventory.needed
            for words in _of_resource(context, inventory.slot, one)
        ),
        *(words for one in inventory.disks for words in _of_disk(context, inventory, one)),
        *_of_zones(context, inventory),
    )
    return Blocked(Prevented.SLOT, f"{where}: {problems[0]}") if problems else None


def _of_resource(context: PlanningContext, slot: Slot, one: SlotResource) -> Iterator[str]:
    # One without ``evenkeel-owner`` is accepted: a person has restored it from a backup.
    ours = tags.owner_mark(context.fleet.ref)
    if one.tags.get(tags.OWNER, ours) != ours:
        yield f"{one.name} belongs to another fleet; to use it here, remove its tag {tags.OWNER}"
    if one.used_by and not _is_of_slot(context, slot, one.used_by):
        yield f"{one.name} is attached to {one.used_by.rpartition('/')[2]}; detach it"
    if one.state is ResourceState.FAILED:
        yield (
            f"{one.name} is in state Failed; see Azure's activity log. "
            "If its creation failed, delete it, and Evenkeel creates it again"
        )


def _is_of_slot(context: PlanningContext, slot: Slot, vm_id: str) -> bool:
    """Whether a VM may be one of a slot. An unlisted one may be deleted and not yet detached, or just created."""
    name = vm_id.rpartition("/")[2].lower()
    for member in context.by_phase.active:
        if member.name.lower() == name:
            return slot_of(context.fleet.ref, member.instance) == slot
    return (
        serial_of(name) is not None and name.rpartition("-")[0] == context.fleet.vm_prefix.lower()
    )


def _of_disk(context: PlanningContext, inventory: Inventory, disk: Disk) -> Iterator[str]:
    fleet, name = context.fleet, disk.name
    if disk.found is None:
        if disk.was_used and not may_start_empty(context, inventory.slot):
            yield (
                f"its disk {name.name(fleet.ref)} is missing; restore it under this name, "
                f'or add "{inventory.slot.key}" to identity.startEmpty'
            )
        return
    if disk.moves and disk.snapshot and _was_used_after(disk.found, disk.snapshot):
        yield f"{disk.found.name} was used after the snapshot {disk.snapshot.name} was taken; delete the snapshot"
    if name.copy and not disk.was_used:
        source = inventory.resources.get(replace(name, copy=name.copy - 1).id(fleet.ref).lower())
        copy = inventory.resources.get(name.snapshot_id(fleet.ref).lower(), disk.found)
        if source and disk.found.last_used_at is None and _was_used_after(source, copy):
            yield f"{source.name} was used after it was copied; delete the disk and the snapshot {copy.name}"


def may_start_empty(context: PlanningContext, slot: Slot) -> bool:
    """Whether the spec allows empty disks in place of missing ones."""
    return context.fleet.identity is not None and slot.key in context.fleet.identity.start_empty


def _was_used_after(disk: SlotResource, copy: SlotResource) -> bool:
    used, copied = disk.last_used_at, copy.created_at
    return disk.used_by is not None or (used is not None and copied is not None and used > copied)


def _of_zones(context: PlanningContext, inventory: Inventory) -> Iterator[str]:
    zones = inventory.zones
    if len(zones) > 1:
        yield f"its disks are in the zones {' and '.join(zones)}, and a VM needs all of them in one"
    elif zones and zones[0] not in context.topology.eligible:
        yield unusable_zone(zones[0], context.fleet.lost_zones)
