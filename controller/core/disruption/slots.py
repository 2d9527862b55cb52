"""VMs of slots: those in a zone that the spec gives up, and those whose slot could get no new VM."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption.candidate import Candidate, Effect
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.placement.network_preflight import creation_blocker
from controller.core.placement.offerings import PoolOfferings, QuotaBudget
from controller.core.protection import disruption_blockers
from controller.core.rollout import advance
from controller.core.rollout.progress import State
from controller.core.stateful.names import disks_of, slot_of, unusable_zone
from controller.spec.values import Action
from providers.base import Priority
from providers.documents import mapping_in, mappings_in

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def find_in_lost_zones(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs in ``identity.lostZones``. A person has asked for their replacement, so no outage or window delays it."""
    identity = context.fleet.identity
    for member in context.by_phase.active if identity and identity.lost_zones else ():
        zone = member.instance.zone
        if identity and zone in identity.lost_zones:
            found = Candidate(member, Reason.ASKED, f"identity.lostZones names zone {zone}")
            protected = disruption_blockers.protection(context, member, Action.REPLACE)
            is_known = context.observed.locks is not None
            yield found.hindered(protected if is_known else None, Effect.FORBIDS)


def replacement_obstacle(context: PlanningContext, one: Candidate) -> Blocked | None:
    """Return why the slot of a VM would stay without one. The VM is deleted first, so that must be known before."""
    identity, member = context.fleet.identity, one.member
    if identity is None or one.action is not Action.REPLACE:
        return None
    slot, zone = slot_of(context.fleet.ref, member.instance), member.instance.zone
    if slot is None:
        return None
    stays = not identity.leaves(slot.key, zone) and _has_zonal_disks(context, member)
    bound = zone if stays else None
    if bound and bound not in context.topology.eligible:
        return Blocked(Prevented.SLOT, unusable_zone(bound), member.name)
    if not depends_on_spec(context, one):
        return None
    found = creation_blocker(context, context.pools[member.name])
    found = found or _not_offered(context, member, bound)
    if found is None:
        return None
    words = f"slot {slot.key} could get no new VM: {found.detail}"
    return Blocked(found.reason, words, member.name, found.until)


def depends_on_spec(context: PlanningContext, one: Candidate) -> bool:
    """Whether a VM is only replaced if the spec allows a new one. A broken one is no loss, and a rollback has other sizes."""
    if one.is_scheduled:
        return True
    progress = advance.advance(context).get(context.pools[one.member.name].name)
    is_rollback = progress is not None and progress.state is State.ROLLED_BACK
    is_broken = one.reason is Reason.FAILED or context.health[one.member.name] is Answer.NO
    return not (is_rollback or is_broken)


def _not_offered(context: PlanningContext, member: Member, bound: str | None) -> Blocked | None:
    """Return why no size is available in the zone ``bound``, or anywhere, when the quota of this VM is free again."""
    pool, catalog, found = context.pools[member.name], context.observed.catalog, member.instance
    freed = QuotaBudget(catalog)
    freed.take(catalog.sizes.get(found.size) if catalog else None, found.priority)
    spent = QuotaBudget(catalog, Counter({name: -used for name, used in freed.taken.items()}))
    offers = PoolOfferings(pool, catalog, context.memory, spent=spent)
    priorities = tuple(Priority) if pool.spot else (Priority.REGULAR,)
    places = [bound] if bound else list(map(context.topology.place_of, context.topology.eligible))
    if any(offers.available(place, priority) for place in places for priority in priorities):
        return None
    refusal = offers.first_refusal(places[0], Priority.REGULAR) if places else None
    if refusal and bound:
        return replace(refusal, detail=f"its disks are in zone {bound}, and {refusal.detail}")
    return refusal


def _has_zonal_disks(context: PlanningContext, member: Member) -> bool:
    """A disk counts as bound to its zone unless the VM shows that it is zone-redundant."""
    shown = mappings_in(mapping_in(member.instance.document or {}, "storageProfile"), "dataDisks")
    redundant = {
        one.get("lun")
        for one in shown
        if str(mapping_in(one, "managedDisk").get("storageAccountType")).endswith("_ZRS")
    }
    return any(one.lun not in redundant for one in disks_of(context.fleet.ref, member.instance))
