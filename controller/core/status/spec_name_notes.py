"""Notes about VM names in the spec that have no effect: misspelled, out of date, or without a scale-in."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason
from controller.core.model.serials import serial_of
from controller.core.model.steps import Delete
from controller.core.protection import adopted_commands

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Fleet

_FEWER = frozenset({Reason.SCALE_IN, Reason.POOL_REMOVED})


def notes(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """One note for each name that has no effect. None while the scale set does not exist."""
    fleet = context.fleet
    yield from adopted_commands.notes(context)
    if not context.observed.exists or not (fleet.adopt or fleet.holds or fleet.scale_in.remove):
        return
    present = {member.name.lower() for member in context.observed.members}
    for name in context.fleet.adopt:
        if name.lower() not in present:
            yield f"spec.adopt names {name}, but the scale set has no such VM; correct or remove the name"
    yield from _protected(context, present)
    yield from _removed(context, draft, present)


def ended_protections(fleet: Fleet, now: datetime) -> dict[str, str]:
    """One note for each VM whose protection in the spec has ended, by the name of the VM."""
    return {
        name: f"the protection of {name} by {hold.owner} ended at {hold.until:%Y-%m-%d %H:%M} UTC; remove it from the spec"
        for name, hold in fleet.holds.items()
        if hold.until is not None and hold.until <= now
    }


def _protected(context: PlanningContext, present: set[str]) -> Iterator[str]:
    ended = ended_protections(context.fleet, context.now)
    yield from ended.values()
    for name in context.fleet.holds:
        if name not in ended and name.lower() not in present:
            yield f"spec.protection names {name}, but the scale set has no such VM, so it protects none; correct or remove the name"


def _removed(context: PlanningContext, draft: PlanDraft, present: set[str]) -> Iterator[str]:
    handled = {member.name.lower() for member in draft.deleted}
    handled |= {str(one.instance).lower() for one in draft.blocked}
    handled |= {member.name.lower() for member in context.by_phase.deleting}
    handled |= {one.instance.lower() for one in draft.disruptions if one.reason in _FEWER}
    deletes = (step for step in draft.steps if isinstance(step, Delete))
    handled |= {one.instance.lower() for step in deletes for one in step.victims}
    for name in context.fleet.scale_in.remove:
        if name.lower() in handled:
            continue
        if name.lower() in present:
            yield f"spec.scaleIn.remove names {name}; it is deleted when replicas is lowered"
        elif not 0 < (serial_of(name) or 0) < context.open_serials.serials.next:
            yield f"spec.scaleIn.remove names {name}, but the scale set has no such VM; correct or remove the name"
