"""Edits that would separate running VMs from their data. The fleet is not changed at all until they are undone."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.reasons import Blocked, Prevented
from controller.core.stateful import documents, inventory
from controller.core.stateful.names import disks_of, slot_of
from providers.documents import mapping_in, mappings_in

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.stateful.names import Slot

_WAY = "undo the edit, or first scale the fleet to 0 with the earlier spec"


def refusal(context: PlanningContext) -> Blocked | None:
    """Return why the spec does not fit the slots of the VMs; None if it does. A fleet can always be deleted."""
    fleet, members = context.fleet, (*context.by_phase.active, *context.by_phase.failed)
    has_slots = fleet.identity or [one for one in members if tags.SLOT in one.instance.tags]
    if fleet.absent or not has_slots:
        return None
    problems = (
        *(words for one in members for words in _of_member(context, one)),
        *_shared(context),
    )
    return Blocked(Prevented.IDENTITY, problems[0]) if problems else None


def _of_member(context: PlanningContext, member: Member) -> Iterator[str]:
    fleet, name = context.fleet, member.name
    slot = slot_of(fleet.ref, member.instance)
    if fleet.identity is None:
        if slot:
            yield f"{name} has slot {slot.key}, and without spec.identity its replacement would not get its disks and address; {_WAY}"
    elif slot is None and not member.owned:
        yield f"{name} has no disk or NIC of a slot, so it cannot be adopted; remove it from spec.adopt"
    elif slot is None:
        yield f"{name} was created without spec.identity, and its disks and address belong to no slot; {_WAY}"
    elif slot.pool != context.pools[name].name:
        yield f"{name} has slot {slot.key}, and slots cannot move to another pool or get another pool name; {_WAY}"
    else:
        yield from _of_disks(context, member)


def _of_disks(context: PlanningContext, member: Member) -> Iterator[str]:
    fleet, found = context.fleet, member.instance
    of_slot = {one.lun for one in disks_of(fleet.ref, found)}
    if of_slot and fleet.identity and not fleet.identity.keeps_disks:
        yield f"{member.name} has the disks of its slot, and identity.keep no longer has dataDisks; {_WAY}"
    kept = documents.kept_disks(fleet, context.pools[member.name].template)
    for disk in mappings_in(mapping_in(found.document or {}, "storageProfile"), "dataDisks"):
        if (lun := disk.get("lun")) in kept and lun not in of_slot:
            yield f"the data disk with LUN {lun} of {member.name} {_not_of_slot(context, member, lun)}"


def _not_of_slot(context: PlanningContext, member: Member, lun: object) -> str:
    """If the slot has had a disk at this LUN, no edit is the cause: a person has swapped it, as a restore does."""
    ref = context.fleet.ref
    place = (slot_of(ref, member.instance), lun)
    own = [one for one in inventory.recorded(context) if (one.slot, one.lun) == place]
    if not own:
        return f"belongs to no slot, so its replacement would get an empty one; {_WAY}"
    latest = max(own)
    following = replace(latest, copy=latest.copy + 1).name(ref)
    return (
        f"is not {latest.name(ref)}, which its replacement would get; attach that one again, "
        f"or stop the VM, copy the present disk to the name {following} and attach the copy"
    )


def _shared(context: PlanningContext) -> Iterator[str]:
    """Azure attaches a disk or NIC to one VM only, so this needs a tag that a person has copied."""
    first: dict[Slot | None, str] = {}
    for one in context.by_phase.active:
        slot = slot_of(context.fleet.ref, one.instance)
        if slot and first.setdefault(slot, one.name) != one.name:
            yield f"{first[slot]} and {one.name} both have slot {slot.key}; delete the one without its disks"
