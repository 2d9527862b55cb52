"""Keeps the VMs of a round together.

A batch deletion stops every other batch, every creation and every new mark until its slowest VM is gone (decision 0005). So a VM
that goes a few seconds before the others costs them a whole deletion. Both waits here end by themselves within a minute.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption import marking
from controller.core.disruption.causes import find_candidates
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.waits import ABOUT_TO_SERVE, Awaiting
from controller.spec.values import DeletionMode

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

_NEARLY_SECONDS = 30
"""A new VM is waited for from this long before it usually serves until this long after."""


def obstacle(context: PlanningContext, member: Member) -> Blocked | None:
    """Return what a replacement that is not urgent waits for, so that the round ends sooner."""
    is_batch = context.fleet.deletion is DeletionMode.BATCH and not context.memory.is_batch_refused
    if not (is_batch and context.memory.waits):
        return None
    candidate = find_candidates(context).get(member.name)
    return _awaited(context) if candidate and candidate.is_scheduled else None


@once_per_context
def _awaited(context: PlanningContext) -> Blocked | None:
    """Return why the next batch should wait: for the marks of the next round, or for new VMs that are about to serve."""
    selection, waits = marking.select(context), {one.kind: one for one in context.memory.waits}
    deletion = waits.get(Awaiting.DELETION)
    has_batch_ended = deletion and deletion.since and not context.by_phase.deleting
    if has_batch_ended and selection.new:
        return Blocked(Prevented.BUDGET, "the next VMs are marked first")
    # Other work can create VMs without end, so the wait for new ones has a limit.
    held = context.now - (context.memory.round_held_since or context.now)
    if held.total_seconds() >= 2 * _NEARLY_SECONDS:
        return None
    usual_start = sum(one.usual or 0 for one in waits.values() if one.kind is not Awaiting.DELETION)
    for member in context.by_phase.active if usual_start and len(selection.active) > 1 else ():
        created = member.instance.created_at
        if created and context.availability[member.name].is_starting:
            age = (context.now - created).total_seconds()
            if abs(age - usual_start) <= _NEARLY_SECONDS:
                return ABOUT_TO_SERVE
    return None
