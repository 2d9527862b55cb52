"""Scales a fleet with ``identity``: a pool has the slots from 1 to its replicas, and a scale-in begins with the highest."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.gate.gate import Gate
from controller.core.gate.ledger import ledger_for_scale_in
from controller.core.gate.proposal import Kind, Proposal
from controller.core.lifecycle.failed_instances import is_held_by_us
from controller.core.model import tag_values, tags
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import Create
from controller.core.stateful import filling, inventory, record
from controller.core.stateful.names import disk_named, disks_of, slot_of
from controller.core.stateful.reads import vacant_slots
from providers.slots import ResourceState

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.stateful.names import Slot
    from controller.spec.values import Pool

_NO_ROOM = Blocked(
    Prevented.SLOT, f"the tag {tags.SLOTS} has no room to record more disks; split the fleet"
)


def scale(context: PlanningContext, draft: PlanDraft, active: Sequence[Member]) -> None:
    """Add the steps after which each wanted slot has one VM, and no other slot has any."""
    _scale_in(context, draft, active)
    grow(context, draft, context.fleet.pools)


def grow(context: PlanningContext, draft: PlanDraft, pools: Sequence[Pool]) -> None:
    """Add the steps for the slots of these pools that have no VM, and record their disks."""
    filling.fill_slots(context, draft, pools)
    _explain_taken_slots(context, draft)
    text = _record(context, draft)
    if not record.fits(text):
        draft.withdraw_steps(Create)
        draft.blocked.append(_NO_ROOM)
    elif text != tag_values.read(context.observed, tags.SLOTS):
        draft.records[tags.SLOTS] = text


def _scale_in(context: PlanningContext, draft: PlanDraft, active: Sequence[Member]) -> None:
    by_pool = [(pool, context.members_of(pool, active)) for pool in context.fleet.pools]
    if all(len(members) <= pool.count for pool, members in by_pool):
        return
    gate = Gate(draft, ledger_for_scale_in(context, active))
    for pool, members in by_pool:
        admitted: list[Proposal] = []
        for slot, member in _above_replicas(context, pool, members):
            why = f"slot {slot.key} is not needed for {pool.count} replicas; its disks and NICs are kept"
            proposal = Proposal(member, Kind.SCALE_IN, Reason.SCALE_IN, why)
            if len(members) - len(admitted) > pool.count and gate.admit_or_report(proposal):
                admitted.append(proposal)
        gate.delete(admitted)


def _above_replicas(
    context: PlanningContext, pool: Pool, members: Sequence[Member]
) -> list[tuple[Slot, Member]]:
    """Return the highest slots first, except that a VM whose drain has begun keeps its turn."""
    slots = ((slot_of(context.fleet.ref, one.instance), one) for one in members)
    above = [(slot, one) for slot, one in slots if slot and slot.number > pool.count]
    drained = context.marked_for_scale_in
    return sorted(above, key=lambda one: (one[1].name in drained, one[0]), reverse=True)


def _explain_taken_slots(context: PlanningContext, draft: PlanDraft) -> None:
    """Say which slots wait for a VM that does not count. Elsewhere such a VM is replaced while it still exists."""
    kept = {
        member.name: member
        for member in context.decisions.undeleted_failures
        if (slot := slot_of(context.fleet.ref, member.instance))
        and slot.number <= context.pools[member.name].wanted.desired
    }
    # Evenkeel's own hold ends after a day, but it is there so that a person decides.
    draft.blocked = [
        replace(one, optional=False, stalls=is_held_by_us(context, kept[one.instance]))
        if one.instance in kept
        else one
        for one in draft.blocked
    ]
    draft.blocked += (blocked for _, blocked in inventory.taken_by_unmanaged(context))


def _record(context: PlanningContext, draft: PlanDraft) -> str:
    """Return the record with the disks that VMs have or are about to get. Nothing is ever removed from it."""
    ref = context.fleet.ref
    new = (one for step in draft.steps if isinstance(step, Create) for one in step.attached)
    return record.format_record(
        (
            *inventory.recorded(context),
            *(disk for one in context.observed.owned for disk in disks_of(ref, one.instance)),
            *(disk for one in new if (disk := disk_named(ref, one))),
        )
    )


def notes(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """Say which resources slots wait for, and remind of a consent that is no longer needed."""
    vacant = vacant_slots(context.fleet, context.observed) if draft.preparing else ()
    for key in (slot.key for slot in vacant):
        for one in context.observed.slots.get(key, ()):
            if one.state is ResourceState.BUSY:
                yield f"slot {key} waits until Azure has completed the change of {one.name}"
            elif one.used_by:
                yield f"slot {key} waits until {one.name} is detached from {one.used_by.rpartition('/')[2]}"
    identity = context.fleet.identity
    # A VM in a lost zone is what the consent is for.
    staying = (
        vm for vm in context.by_phase.active if vm.instance.zone not in context.fleet.lost_zones
    )
    taken = (slot_of(context.fleet.ref, vm.instance) for vm in staying)
    for slot in sorted(filter(None, taken)) if identity and identity.start_empty else ():
        if inventory.may_start_empty(context, slot):
            yield f"slot {slot.key} has a VM; remove it from identity.startEmpty, or a lost disk is replaced by an empty one"
