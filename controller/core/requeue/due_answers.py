"""While VMs are replaced, drained or restarted, a fleet is observed when the next answer is due, and not at a fixed interval.

Each delay repeats in every round, and each observation in vain costs requests. Times are in seconds.
"""

from __future__ import annotations

from dataclasses import replace
from math import ceil
from typing import TYPE_CHECKING

from controller.core.model.disruptions import Stage
from controller.core.model.waits import ABOUT_TO_SERVE, Awaiting, Wait
from controller.core.requeue.next_observation import (
    ACTING_SECONDS,
    ROLLING_SECONDS,
    SETTLING_SECONDS,
)
from controller.core.requeue.polling import SETTLED_SECONDS
from controller.core.requeue.read_budget import LISTS_PER_SECOND, list_pages

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator
    from datetime import datetime

    from controller.core.model.disruptions import Disruption
    from controller.core.model.observed import Memory
    from controller.core.model.steps import Plan

_SHARE_FOR_ONE, _SHARE_FOR_SEVERAL = 0.1, 0.04
"""An answer that is late is looked for at intervals of this share of the time so far. Several VMs share the cost of a look."""
_EARLIEST = 0.8
"""Work that is found done is taken to have ended since the last look, and not before this share of the time."""
_SHORTEST_SECONDS = 2
_FOLLOW_UPS = 4
"""A drain needs this many passes in a row. More would be a write that somebody else undoes."""


def after_pass(
    memory: Memory,
    plan: Plan,
    requested: Collection[Awaiting],
    now: datetime,
    *,
    has_recorded: bool,
) -> Memory:
    """Learn from the work that has ended, and note the work that was ``requested``.

    ``has_recorded``: the pass has changed the marks of VMs or a backend pool.
    """
    known, running = {wait.kind: wait for wait in memory.waits}, _in_progress(plan)
    waits = (
        _updated(known.get(kind, Wait(kind)), now, kind in running, kind in requested)
        for kind in Awaiting
    )
    is_batch_sent = Awaiting.DELETION in requested
    continues = has_recorded and not is_batch_sent and any(map(_can_continue, plan.disruptions))
    is_held = any(one.waits == ABOUT_TO_SERVE for one in plan.disruptions)
    return replace(
        memory,
        round_held_since=(memory.round_held_since or now) if is_held else None,
        waits=tuple(wait for wait in waits if wait != Wait(wait.kind)),
        follow_ups=memory.follow_ups + 1 if continues else 0,
    )


def _can_continue(one: Disruption) -> bool:
    """Whether the work on a VM may need only another observation: it has just been marked, or its drain begins or is undone."""
    if one.stage is Stage.MARKED:
        return one.waits is None
    return one.stage in {Stage.DRAINING, Stage.RESTORING} and not (one.waits and one.waits.until)


def _in_progress(plan: Plan) -> set[Awaiting]:
    is_starting = any(
        found.is_starting and name not in plan.creating
        for name, found in plan.not_available.items()
    )
    found = {
        Awaiting.CREATION: bool(plan.creating),
        Awaiting.SET_UP: bool(plan.installing) or is_starting,
        Awaiting.DELETION: bool(plan.deleting),
    }
    return {kind for kind, is_running in found.items() if is_running}


def _updated(wait: Wait, now: datetime, is_running: bool, is_requested: bool) -> Wait:
    if wait.since is not None:
        waited = max(0.0, (now - wait.since).total_seconds())
        if is_running:
            wait = replace(wait, unfinished=waited)
        else:
            usual = (max(wait.unfinished, waited * _EARLIEST) + waited) / 2
            wait = Wait(wait.kind, usual=usual)
    if is_requested or (is_running and wait.since is None):
        return Wait(wait.kind, since=now, usual=wait.usual)
    return wait


def seconds_to_answer(memory: Memory, plan: Plan, now: datetime) -> int | None:
    """Return the wait until the work on marked VMs can continue; None if there is no such work, or nothing of it is timed."""
    if not (plan.disruptions or any(one.proving for one in plan.rollouts)):
        return None
    if 0 < memory.follow_ups <= _FOLLOW_UPS:
        return SETTLED_SECONDS
    running = [wait for wait in memory.waits if wait.since]
    deadlines = ((end - now).total_seconds() for end in plan.continues_at if end > now)
    marked = sum(one.stage is not Stage.PENDING for one in plan.disruptions)
    share = _SHARE_FOR_SEVERAL if marked > 1 else _SHARE_FOR_ONE
    # Azure's limit on lists would not bear more for long.
    shortest = max(_SHORTEST_SECONDS, list_pages(plan.observed) / LISTS_PER_SECOND)
    answers = (max(shortest, seconds) for seconds in _answers(running, share, now))
    due = min((*deadlines, *answers), default=None)
    if due is None:
        return None
    longest = ROLLING_SECONDS if running and _waits_only_for_azure(plan) else plan.next_pass_seconds
    return max(1, min(ceil(due), longest))


def _answers(running: Collection[Wait], share: float, now: datetime) -> Iterator[float]:
    for wait in running:
        waited = (now - (wait.since or now)).total_seconds()
        if wait.usual is None:
            yield ACTING_SECONDS
        elif waited < wait.usual:
            yield wait.usual - waited
        else:
            yield min(waited * share, ACTING_SECONDS)


def _waits_only_for_azure(plan: Plan) -> bool:
    """Whether nothing else needs the usual interval: no hook, drain, restart or eviction, and no change that is blocked."""
    is_watched = any(one.is_in_flight or one.stage is Stage.RESTORING for one in plan.disruptions)
    is_urgent = plan.next_pass_seconds < SETTLING_SECONDS
    return not (is_watched or is_urgent or plan.hook_calls or plan.obstacles or plan.is_migrating)
