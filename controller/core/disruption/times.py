"""Updates the times in the tag ``evenkeel-disruptions``."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption import rebalance
from controller.core.disruption.marks import key_of, read_marks
from controller.core.disruption.pace import MAX_NOT_SERVING, read_pace
from controller.core.model import tag_values
from controller.core.model.availability import UNHEALTHY_PHASES, Phase, classify
from controller.core.model.reasons import Reason
from controller.core.model.serials import serial_of
from controller.core.protection.disruption_blockers import is_off_on_purpose
from controller.core.rollout import advance, outage
from controller.core.rollout.progress import State

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.marks import Mark


def new_tag_value(context: PlanningContext, marked: int, marks: Sequence[Mark]) -> str:
    """Return the value of the tag after a plan has marked this many VMs on schedule, and has left these marks."""
    pace, wanted = read_pace(context.observed), context.fleet.rebalance
    not_serving = _not_serving(context, dict(pace.not_serving))
    recovered = tuple(sorted(outage.recoveries(context).items()))
    pace = replace(pace, not_serving=not_serving, recovered=recovered)
    if marked and context.fleet.update.per_hour is not None:
        pace = pace.with_marks(marked, context.now)
    if ended := _ended_notices(context, marks):
        pace = pace.with_noticed(ended, context.now)
    if rebalance.is_refused(context):
        return replace(pace, refused_at=tag_values.next_minute(context.now)).text
    cooldown = timedelta(minutes=wanted.cooldown_minutes if wanted else 0)
    is_over = pace.refused_at is not None and pace.refused_at + cooldown <= context.now
    return replace(pace, refused_at=None).text if is_over else pace.text


def _ended_notices(context: PlanningContext, marks: Sequence[Mark]) -> int:
    """Count the marks for eviction notices that end, unless their VMs stay. Both tags are written in one request."""
    before = (one for one in read_marks(context.observed) if one.reason is Reason.EVICTION_NOTICE)
    ended = {one.key for one in before}
    if not ended:
        return 0
    reasons = {one.key: one.reason for one in marks}
    staying = (key_of(one) for one in context.by_phase.staying)
    ended -= {key for key in staying if reasons.get(key) in {None, Reason.DRAIN_ENDED}}
    return sum(reasons.get(key) is not Reason.EVICTION_NOTICE for key in ended)


def _not_serving(
    context: PlanningContext, stored: Mapping[int, datetime]
) -> tuple[tuple[int, datetime], ...]:
    """Return since when VMs have not served, as far as the next process may need that."""
    is_needed = (
        context.fleet.repair
        or context.marks
        or any(one.state is State.ROLLING for _, one in advance.running(context))
    )
    is_added = is_needed and context.memory.is_first_pass
    grows = context.fleet.grows_after_zone_loss
    # A daemon records these too, so that a dry run or its successor creates the substitutes at the same time.
    failing = outage.half_down(context) if grows else ()
    if not (is_added or failing or (is_needed and stored)):
        return ()
    down = {*UNHEALTHY_PHASES, Phase.STOPPED}
    of_outage = {one.name for one in outage.down_members(context)} if grows else ()
    members = (
        one
        for one in context.by_phase.staying
        if (classify(one.instance, context.now) in down or one.name in of_outage)
        and not one.adopted
        and not is_off_on_purpose(context, one)
        # After a request, the time starts again.
        if not (
            one.name in context.marks
            and context.marks[one.name].is_in_progress(one.instance, context.now)
        )
    )
    found = (
        (serial, stored.get(serial) or tag_values.next_minute(context.since(one)))
        for one in members
        if (serial := serial_of(one.name) or 0) in stored
        or is_added
        or one.instance.zone in failing
    )
    return tuple(sorted(found, key=lambda one: one[::-1])[:MAX_NOT_SERVING])
