"""Measures how long new VMs take from the request until they serve."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.availability import CREATION_TIMEOUT, Answer, Phase, classify

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member, ScalingMemory

_CLOCK_DIFFERENCE = timedelta(minutes=1)
_LONGEST_GAP = timedelta(minutes=6)
"""After a longer time without an observation, it is too uncertain when a VM began to serve."""


def after_observation(context: PlanningContext) -> ScalingMemory:
    """Remember which VMs are starting, and the times of those that have begun to serve."""
    known, now = context.memory.scaling, context.now
    before = dict(known.starting)
    is_recent = known.observed_at is not None and abs(now - known.observed_at) <= _LONGEST_GAP
    deadline = max(
        CREATION_TIMEOUT, timedelta(minutes=context.fleet.update.progress_deadline_minutes)
    )
    starting, measured = [], []
    for member in context.by_phase.staying:
        pool = context.pools[member.name]
        since = before.get(member.name) or _first_seen(context, member, deadline)
        if since is None or pool.autoscale is None or now - since > deadline:
            continue
        if context.health[member.name] is not Answer.YES:
            starting.append((member.name, since))
        elif is_recent and since == member.instance.created_at and since < now:
            measured.append((pool.name, now - since))
    return replace(
        known,
        observed_at=now,
        members=frozenset(one.name for one in context.observed.owned),
        starting=tuple(starting),
        startups=(*known.startups, *measured),
    )


def _first_seen(context: PlanningContext, member: Member, deadline: timedelta) -> datetime | None:
    """Return since when a VM is starting that was no member at the last observation; None for others.

    That is the time of its creation only if it certainly has not served since.
    """
    known, created = context.memory.scaling, member.instance.created_at
    if member.name in known.members or member.adopted:
        return None
    is_new = (
        created is not None
        and known.observed_at is not None
        and created >= known.observed_at - _CLOCK_DIFFERENCE
    )
    if is_new or classify(member.instance, context.now) is Phase.CREATING:
        return created or context.now
    is_young = created is not None and context.now - created <= deadline
    return context.now if is_young or known.observed_at is not None else None
