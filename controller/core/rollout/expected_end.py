"""When a rollout will probably end. The creation times of its new VMs show how long a round takes, so every process agrees.

There is no answer until a whole round has been seen, or if the end depends on a person, a gate, a window or other fleets.
"""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import replace
from datetime import timedelta
from statistics import median_low
from typing import TYPE_CHECKING

from controller.core.disruption import bound
from controller.core.disruption.windows import next_slot
from controller.core.model import tag_values
from controller.core.model.reasons import Prevented
from controller.core.rollout import failures, members, steps
from controller.core.rollout.progress import State

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool

_IN_LINE = frozenset(
    {
        Prevented.BUDGET,
        Prevented.ROLLOUT_STEP,
        Prevented.AVAILABILITY,
        Prevented.OTHER_ZONE,
        Prevented.DRAINING,
        Prevented.QUORUM,
        Prevented.OPEN_SERIAL,
    }
)
"""What VMs wait for in a rollout that advances."""
_LATE_ROUNDS = 2
"""If no VM has been created for so many rounds, the earlier ones say nothing about the next."""


def expected_end(
    context: PlanningContext, pool: Pool, progress: Progress, draft: PlanDraft
) -> datetime | None:
    """Return the minute in which a running rollout is expected to end; None if that is unknown."""
    if not _is_predictable(context, pool, progress, draft):
        return None
    new = (
        vm for vm in members.updated(context, pool, progress) if members.was_created(vm, progress)
    )
    created = sorted(filter(None, (member.instance.created_at for member in new)))
    each = _shown_round(context, pool, progress, created)
    end = _end(context, pool, progress, each, created[-1]) if each else None
    if end is None or not _stays_open(context, end):
        return None
    return tag_values.next_minute(max(end, context.now))


def _is_predictable(
    context: PlanningContext, pool: Pool, progress: Progress, draft: PlanDraft
) -> bool:
    update = context.fleet.update
    ahead = update.steps[progress.step :]
    if progress.state is not State.ROLLING or update.per_hour or any(one.gate for one in ahead):
        return False
    own = [one for one in draft.disruptions if one.pool == pool.name and one.is_outstanding]
    waits = (*(one.waits for one in own), *(one for one in draft.blocked if not one.optional))
    is_in_line = all(one is None or one.reason in _IN_LINE for one in waits)
    return is_in_line and not any(one.needs_person for one in own)


def _shown_round(
    context: PlanningContext, pool: Pool, progress: Progress, created: Sequence[datetime]
) -> bound.Round | None:
    """Measure from each creation to the next in the same place of the budget, unless a bake time lies between them."""
    fleet = context.fleet
    planned = bound.replacement_round(fleet, pool, 0, 0)
    ends = sorted(
        steps.allowed(fleet, pool, replace(progress, step=number))
        for number in range(len(fleet.update.steps))
    )
    rounds = [
        (later - created[position]).total_seconds()
        for position, later in enumerate(created[planned.places :])
        if bisect_right(ends, position) == bisect_right(ends, position + planned.places)
    ]
    # A longer round was interrupted, by a pause or a closed window, or while no process was running.
    draining = fleet.drain.timeout_minutes * 60 if fleet.drain else 0
    longest = failures.progress_deadline(fleet).total_seconds() + draining
    rounds = [seconds for seconds in rounds if seconds <= longest]
    if not rounds:
        return None
    # Nothing shows when a VM began to serve, so the time beside the drain is taken to be half start and half deletion.
    half = max(0.0, median_low(rounds) - planned.out) / 2
    return replace(planned, start=half, out=planned.out + half)


def _end(
    context: PlanningContext, pool: Pool, progress: Progress, each: bound.Round, latest: datetime
) -> datetime | None:
    """Add the remaining rounds and bake times to the ``latest`` creation, or to the start of the present bake time."""
    fleet, outdated = context.fleet, members.outdated(context, pool, progress)
    left = pool.count - len(members.updated(context, pool, progress))
    ahead = fleet.update.steps[progress.step :] or tuple(
        filter(None, [steps.present_step(fleet, progress)])
    )
    domains = _last(sorted(context.domains(outdated).items()), left)
    seconds = sum(map(sum, bound.through_steps(each, ahead, pool.count, domains)))
    seconds += each.out * bound.keeps_last_vm(fleet, pool)
    if progress.serving_since:
        return progress.serving_since + timedelta(seconds=seconds)
    cycle = each.start + each.out
    if context.now > latest + timedelta(seconds=_LATE_ROUNDS * cycle) and ahead:
        return None
    is_step_created = pool.count - left >= steps.allowed(fleet, pool, progress)
    # The place of the latest VM is free when that serves, or with a surge when the old one is gone.
    return latest + timedelta(
        seconds=seconds + (cycle if each.has_surge and not is_step_created else each.start)
    )


def _last(domains: Sequence[tuple[str, int]], number: int) -> list[int]:
    """Count the last ``number`` VMs by domain. The first ones have their successors, or were deleted before these."""
    counts = [count for _, count in domains] or [0]
    surplus = sum(counts) - number
    for position, count in enumerate(counts):
        counts[position] -= min(count, surplus)
        surplus -= min(count, surplus)
    return counts


def _stays_open(context: PlanningContext, end: datetime) -> bool:
    """Whether the window lets the last VM begin."""
    fleet, now = context.fleet, context.now
    if fleet.update.windows is None:
        return True
    needed = max(end - now, timedelta()) + failures.progress_deadline(fleet)
    return next_slot(fleet.update.windows, now, needed) == now
