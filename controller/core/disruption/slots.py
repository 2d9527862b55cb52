"""VMs of slots: those in a zone that the spec gives up, and those whose slot could get no new VM."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption.candidate import Candidate, Effect
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.protection import disruption_blockers
from controller.core.rollout import advance, sources
from controller.core.rollout.progress import State
from controller.core.stateful import inventory
from controller.core.stateful.names import bound_zone, has_surplus_slot, slot_of, unusable_zone
from controller.core.stateful.reads import slot_to_check
from controller.spec.values import Action, WhenUnsatisfiable

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext


def find_in_lost_zones(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs in ``identity.lostZones``. A person has asked for their replacement, so no outage or window delays it."""
    lost = context.fleet.lost_zones
    for member in context.by_phase.active if lost else ():
        zone = member.instance.zone
        if zone in lost:
            why = f"identity.lostZones names zone {zone}"
            found = Candidate(member, Reason.ASKED, why, is_for_zone=True)
            protected = disruption_blockers.protection(context, member, Action.REPLACE)
            is_known = context.observed.locks is not None
            yield found.hindered(protected if is_known else None, Effect.FORBIDS)


def replacement_obstacle(context: PlanningContext, one: Candidate) -> Blocked | None:
    """Return that the slot of a VM may get no new one: an unmanaged VM has it too, its disks are in an unusable zone, or no other has room."""
    if one.action is not Action.REPLACE or context.fleet.identity is None:
        return None
    for slot, taken in inventory.taken_by_unmanaged(context):
        if slot == slot_of(context.fleet.ref, one.member.instance):
            return replace(taken, instance=one.member.name)
    if context.topology.domain_of(one.member) in context.topology.eligible:
        return None
    if zone := bound_zone(context.fleet, one.member.instance):
        words = unusable_zone(zone, context.fleet.lost_zones)
        return Blocked(Prevented.SLOT, words, one.member.name)
    # A VM that is down is no loss, and its slot may get what room there is.
    is_down = context.health[one.member.name] is Answer.NO
    why = "" if is_down else _why_no_room(context)
    return Blocked(Prevented.SLOT, why, one.member.name) if why else None


@once_per_context
def _why_no_room(context: PlanningContext) -> str:
    """Say which limit keeps the eligible domains from holding all slots; empty if none does."""
    fleet, where, eligible = context.fleet, context.fleet.placement, context.topology.eligible
    needed = Counter({pool.name: pool.count for pool in fleet.pools})
    needed.update(
        context.pools[vm.name].name
        for vm in context.by_phase.active
        if has_surplus_slot(fleet, vm.instance) and context.topology.domain_of(vm) in eligible
        if disruption_blockers.protection(context, vm, Action.REPLACE)
    )
    cap, too_few = where.cap(fleet.count), "the other zones have no room for all slots"
    if cap is not None and needed.total() > cap * len(eligible):
        return f"{too_few}; raise maxPerZone or maxPercentPerZone"
    # With fewer domains than ``minDomains``, the skew is measured against an empty one.
    is_strict = where.when_unsatisfiable is WhenUnsatisfiable.BLOCK
    within_skew = sum(where.max_skew * where.weights.get(domain, 1) for domain in eligible)
    if is_strict and len(eligible) < where.min_domains and max(needed.values()) > within_skew:
        return f"{too_few} within maxSkew; lower minDomains"
    return ""


def unless_unusable(context: PlanningContext, one: Candidate) -> Candidate:
    """Keep a running VM whose successor could not get the disks and NICs of its slot.

    Working VMs wait behind it, because the search for a usable slot could take reads of all disks in each pass.
    """
    if one.action is not Action.REPLACE or not (unusable := _unusable(context)):
        return one
    if own := unusable.get(one.member.name):
        return one.hindered(own, Effect.FORBIDS, needs_person=True)
    slot = slot_to_check(context.fleet, context.observed, one.member)
    is_broken = context.health[one.member.name] is Answer.NO
    if slot is None or is_broken or slot.key in context.observed.slots:
        return one
    return one.hindered(unusable[min(unusable)], Effect.DELAYS, needs_person=True)


@once_per_context
def _unusable(context: PlanningContext) -> dict[str, Blocked]:
    """Return the obstacles in the slots that were read, by the names of their running VMs."""
    found = {}
    for member in context.by_phase.active if context.observed.slots else ():
        slot = slot_to_check(context.fleet, context.observed, member)
        if slot and slot.key in context.observed.slots:
            template = sources.successor_template(context, member)
            needed = inventory.take_inventory(context, slot, template)
            if obstacle := inventory.obstacle(context, needed):
                found[member.name] = obstacle
    return found


def depends_on_spec(context: PlanningContext, one: Candidate) -> bool:
    """Whether a VM is only replaced if the spec allows a new one. A broken one is no loss, and a rollback has other sizes."""
    if one.is_scheduled:
        return True
    progress = advance.advance(context).get(context.pools[one.member.name].name)
    is_rollback = progress is not None and progress.state is State.ROLLED_BACK
    is_broken = one.reason is Reason.FAILED or context.health[one.member.name] is Answer.NO
    return not (is_rollback or is_broken)
