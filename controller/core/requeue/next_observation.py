"""How long to wait before a fleet is observed again."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.cleanup import fleet_deletion
from controller.core.disruption.spot_notices import is_urgent
from controller.core.model.availability import is_being_stopped
from controller.core.model.disruptions import Stage
from controller.core.model.roles import ended_serials
from controller.core.model.tags import QUARANTINE, WARM
from controller.core.rollout import advance, members, steps

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext

ACTING_SECONDS = 30
"""Wait after a plan with steps."""

EVICTION_SECONDS = 2
"""Wait until a VM that is about to be evicted has a successor and is drained."""

SETTLING_SECONDS = 15
"""Wait while VMs or the scale set are being created or deleted, or VMs change their roles, and the shortest other wait."""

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
    if _is_acting(draft):
        return ACTING_SECONDS
    if _is_settling(context, draft):
        return SETTLING_SECONDS
    if _is_stopping(context):
        return STOPPING_SECONDS
    if _is_rolling(context) or context.lost:
        return ROLLING_SECONDS
    return _seconds_to_first_deadline(context, draft)


def _is_acting(draft: PlanDraft) -> bool:
    has_changes = bool(draft.steps) or draft.disruption_tag is not None
    is_disrupting = any(
        disruption.stage not in {Stage.PENDING, Stage.RESTING} for disruption in draft.disruptions
    )
    is_migrating = draft.migration is not None and draft.migration.is_running and not draft.blocked
    return has_changes or is_disrupting or is_migrating


def _is_settling(context: PlanningContext, draft: PlanDraft) -> bool:
    by_phase, serials = context.by_phase, context.open_serials
    is_starting = any(
        (by_phase.creating, draft.installing, draft.warming, draft.preparing, draft.unadmitted)
    )
    is_deleting = bool(by_phase.deleting) or fleet_deletion.is_set_deleting(context)
    awaits_serials = not serials.closed and (not serials.all_listed or serials.can_close)
    # The change of a role ends when an observation shows the list of the scale set without the VM's last entry.
    ends_role = bool(draft.records.keys() & {WARM, QUARANTINE} and ended_serials(context.observed))
    return is_starting or is_deleting or awaits_serials or ends_role


def _is_stopping(context: PlanningContext) -> bool:
    unusual = (member for member in context.by_phase.active if not member.is_normal)
    return any(is_being_stopped(member.instance) for member in unusual)


def _is_rolling(context: PlanningContext) -> bool:
    is_in_step = any(
        pool.count and steps.present_step(context.fleet, progress)
        for pool, progress in advance.running(context)
        if not members.has_no_place(context, pool, progress)
    )
    return is_in_step or bool(advance.all_outdated(context))


def _seconds_to_first_deadline(context: PlanningContext, draft: PlanDraft) -> int:
    waits = (disruption.waits for disruption in draft.disruptions if disruption.waits)
    deadlines = (
        *(blocked.until for blocked in (*draft.blocked, *waits)),
        context.open_serials.late_retries_until,
        *draft.grace_ends,
    )
    seconds = ((end - context.now).total_seconds() for end in deadlines if end is not None)
    wait = min(seconds, default=LONGEST_WAIT_SECONDS)
    return int(min(max(wait, SETTLING_SECONDS), LONGEST_WAIT_SECONDS))
