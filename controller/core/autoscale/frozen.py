"""The plan of a frozen fleet: pools with ``autoscale`` get the VMs that they lack, and nothing else changes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.context.planning_context import Decisions
from controller.core.disruption import record_updates
from controller.core.disruption.outcome import Outcomes
from controller.core.lifecycle import extensions, naming
from controller.core.rollout import sources
from controller.core.scaling import scaling
from controller.core.stateful import scaling as slot_scaling
from controller.core.warm_pool import starting

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext


def only_grow(context: PlanningContext, draft: PlanDraft) -> None:
    """Add the creations and the extensions of new VMs, and return VMs to service that a scale-in has drained."""
    if not context.observed.exists:
        return
    by_phase = context.by_phase
    undeleted_failures = tuple(member for member in by_phase.failed if not context.counts(member))
    draft.active = [*by_phase.active, *filter(context.counts, by_phase.failed)]
    # These decisions are only for the creations. The plan of a frozen fleet does not report failed VMs as replaced.
    context = context.with_decisions(
        Decisions(undeleted_failures, sources=sources.find_sources(context, {}))
    )
    starting.start_warm_vms(context, draft)
    scaled, counted = starting.with_started(context, draft), [*draft.active, *draft.started]
    for change in () if context.fleet.identity else scaling.scale(scaled, counted):
        if change.pool.autoscale and not change.victims:
            draft.blocked += change.blocked
            draft.placed += [(change.pool, change.placed)] if change.placed else []
    naming.add_creations(scaled, draft)
    if context.fleet.identity:
        slot_scaling.grow(context, draft, [pool for pool in context.fleet.pools if pool.autoscale])
    surplus = context.surplus()
    needed = (
        member
        for member in by_phase.active
        if member.name in context.disruption_records
        and context.disruption_records[member.name].serves_if_needed
        if context.pools[member.name].autoscale and not surplus[context.pools[member.name].name]
    )
    record_updates.end_only(Outcomes(context, draft), needed)
    extensions.install(context, draft)
    if draft.warm_pool:
        draft.warm_pool.record()
