"""VMs of slots: those in a zone that the spec gives up, and those whose slot could get no new VM."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption.candidate import Candidate, Effect
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.protection import disruption_blockers
from controller.core.rollout import advance
from controller.core.rollout.progress import State
from controller.core.stateful.inventory import taken_by_unmanaged
from controller.core.stateful.names import bound_zone, slot_of, unusable_zone
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext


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
    """Return that the slot of a VM may get no new one: an unmanaged VM has it too, or its disks are in an unusable zone."""
    if one.action is not Action.REPLACE or context.fleet.identity is None:
        return None
    for slot, taken in taken_by_unmanaged(context):
        if slot == slot_of(context.fleet.ref, one.member.instance):
            return replace(taken, instance=one.member.name)
    zone = bound_zone(context.fleet, one.member.instance)
    if zone is None or zone in context.topology.eligible:
        return None
    return Blocked(Prevented.SLOT, unusable_zone(zone), one.member.name)


def depends_on_spec(context: PlanningContext, one: Candidate) -> bool:
    """Whether a VM is only replaced if the spec allows a new one. A broken one is no loss, and a rollback has other sizes."""
    if one.is_scheduled:
        return True
    progress = advance.advance(context).get(context.pools[one.member.name].name)
    is_rollback = progress is not None and progress.state is State.ROLLED_BACK
    is_broken = one.reason is Reason.FAILED or context.health[one.member.name] is Answer.NO
    return not (is_rollback or is_broken)
