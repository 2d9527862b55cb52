"""How long to wait before a fleet is observed again."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.cleanup import fleet_deletion
from controller.core.disruption.spot_notices import is_urgent
from controller.core.model.availability import is_being_stopped
from controller.core.model.disruptions import Stage
from controller.core.rollout import advance, steps

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext

ACTING_SECONDS = 30
"""Wait after a plan with steps."""

EVICTION_SECONDS = 2
"""Wait until a VM that is about to be evicted has a successor and is drained."""

SETTLING_SECONDS = 15
"""Wait while VMs or the scale set are being created or deleted, and the shortest other wait."""

STOPPING_SECONDS = 90
"""Wait while a Spot VM is being deallocated or changed: if it is only resized, it runs again after a minute."""

ROLLING_SECONDS = 60
"""Wait while a rollout observes new VMs before it continues, and while VMs of a failed zone have substitutes."""

LONGEST_WAIT_SECONDS = 300
"""Longest wait that a plan asks for: there is nothing to do.

The daemon observes idle fleets more often, every ``RESYNC_SECONDS``.
"""

RESYNC_SECONDS = 60.0
"""How often the daemon observes an idle fleet by default, so that a lost VM is noticed within two minutes."""


def seconds_to_next_observation(context: PlanningContext, draft: PlanDraft) -> int:
    """Seconds after which the next observation may lead to another plan, if the spec does not change."""
    if context.observed.notices and is_urgent(context, draft):
        return EVICTION_SECONDS
    return _usual_seconds(context, draft)


def _usual_seconds(context: PlanningContext, draft: PlanDraft) -> int:
    has_begun = any(one.stage not in {Stage.PENDING, Stage.RESTING} for one in draft.disruptions)
    has_begun |= draft.migration is not None and draft.migration.is_running and not draft.blocked
    if draft.steps or has_begun or draft.leaving is not None:
        return ACTING_SECONDS
    by_phase = context.by_phase
    is_starting = any((draft.installing, draft.warming, draft.preparing, draft.unadmitted))
    members = by_phase.creating or by_phase.deleting or is_starting
    serials = context.open_serials
    unsettled = not serials.closed and (not serials.all_listed or serials.can_close)
    if members or fleet_deletion.is_set_deleting(context) or unsettled:
        return SETTLING_SECONDS
    if any(
        is_being_stopped(member.instance) for member in by_phase.staying if not member.is_normal
    ):
        return STOPPING_SECONDS
    in_step = any(
        pool.replicas and steps.present_step(context.fleet, one)
        for pool, one in advance.running(context)
    )
    if in_step or advance.all_outdated(context) or context.lost:
        return ROLLING_SECONDS
    waits = (one.waits for one in draft.disruptions if one.waits)
    moments = (*(one.until for one in (*draft.blocked, *waits)), serials.late_retries_until)
    ends = [moment for moment in (*moments, *draft.grace_ends) if moment is not None]
    wait = min(((end - context.now).total_seconds() for end in ends), default=LONGEST_WAIT_SECONDS)
    return int(min(max(wait, SETTLING_SECONDS), LONGEST_WAIT_SECONDS))
