"""Adds the availability of the members to the context, and the two answers that follow from it: ``health`` and ``serving``."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records
from controller.core.lifecycle import availability, backend_health
from controller.core.model.availability import AVAILABLE, Answer, Phase
from controller.core.model.reasons import Reason

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.availability import Availability


def with_serving(context: PlanningContext) -> PlanningContext:
    """Return the context with the availability of each member, and with whether it serves despite drains and restarts."""
    if unreached := backend_health.unreached(context):
        context = replace(context, unreached=unreached)
    found = availability.of_members(context)
    health = dict.fromkeys(found, Answer.YES)
    health |= {name: answer(judged) for name, judged in found.items() if judged is not AVAILABLE}
    # Voters and VMs with data matter without traffic too.
    without_traffic = () if context.fleet.quorum or context.fleet.identity else unreached
    out = disruption_records.out_of_service(context.observed) - _counted_by_scale_in(context)
    serving = {
        **health,
        **dict.fromkeys(_being_changed(context, health), Answer.UNKNOWN),
        **dict.fromkeys((*without_traffic, *out), Answer.NO),
    }
    return replace(context, availability=found, health=health, serving=serving)


def answer(found: Availability) -> Answer:
    """Whether a VM serves. One that is not available may do so all the same."""
    if found.is_available:
        return Answer.YES
    return Answer.NO if found.is_unavailable or found.phase is Phase.CREATING else Answer.UNKNOWN


def _being_changed(context: PlanningContext, health: Mapping[str, Answer]) -> Iterator[str]:
    """Yield the VMs that may not serve although they seem to. Only replacements and rollouts take that into account."""
    is_relevant = context.fleet.update.is_given or context.disruption_records
    for member in context.by_phase.active if is_relevant else ():
        if health[member.name] is Answer.YES and disruption_records.hides_health(member.instance):
            yield member.name


def _counted_by_scale_in(context: PlanningContext) -> set[str]:
    """Return drained VMs that count as serving, so that the scale-in decides again whether it can do without them.

    So do VMs that are being put back, or it would choose them again at once. No other VM is drained in their place meanwhile.
    """
    records = context.disruption_records if context.fleet.drain else {}
    chosen = {
        name
        for name, record in records.items()
        if record.reason is Reason.SCALE_IN and context.blockers.may_delete(name)
        if not record.stays_drained
    }
    ending = {name for name, record in records.items() if record.reason is Reason.DRAIN_ENDED}
    if ending and (context.surplus() or context.by_phase.outside):
        chosen |= ending
    # A closed VM may be dead, so it stands in for no other. The floor keeps it all the same.
    return chosen and chosen - {vm.name for vm in context.by_phase.active if vm.is_closed}
