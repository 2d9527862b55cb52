"""``scaleIn.idleFirst``: a scale-in closes only idle VMs, and removes them only if they are idle afterwards, too.

A replacement or restart closes its VM whether it is busy or not, and then waits in the same way.

A job can reach a VM until its drain has closed it, and the metric shows that job late. So only values that were measured after
the drain count for the removal. A VM without a current value is never idle.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.context.planning_context import once_per_context
from controller.core.model.availability import Answer, is_degraded_since_creation, is_off
from controller.core.model.metric_samples import MAX_AHEAD
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.scaling import substitutes
from controller.core.warm_pool import record as warm_pool
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.hooks import HookCall
    from controller.core.model.metric_samples import MemberValue
    from controller.core.model.observed import Member


@dataclass(frozen=True, slots=True)
class OnlyIdle:
    """Keeps the VMs that a scale-in may not begin to close."""

    context: PlanningContext

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM is not chosen; None if it may be."""
        context, record = self.context, self.context.disruption_records.get(member.name)
        is_closed = record is not None and record.reason is Reason.SCALE_IN and record.drained_at
        if is_closed or is_off(member.instance, context.now):
            return None
        # Where no other VM could go instead, a busy one is closed at once: it might get one job after the other.
        is_named = warm_pool.is_named(context.fleet, member)
        is_certain = is_named or member.name in _surely_surplus(context)
        if is_certain and _current(context, member):
            return None
        return _objection(context, member, None)

    def without(self, member: Member) -> OnlyIdle:
        """Return the same rule: it does not depend on other deletions."""
        del member
        return self


@once_per_context
def _surely_surplus(context: PlanningContext) -> set[str]:
    """Return the VMs of the pools that leave a scale-in no choice: they want none, or keep all but their substitutes."""
    apart = {*context.decisions.replacing, *context.lost}
    counted = [vm for vm in context.by_phase.active if vm.name not in apart]
    kept = {name for guard in substitutes.guards(context, counted) for name in guard.kept}
    staying = Counter(context.pools[name].name for name in kept)
    return {
        name
        for name, pool in context.pools.items()
        if name not in kept and staying[pool.name] >= pool.count
    }


def scale_in_rule(context: PlanningContext) -> OnlyIdle | None:
    """Return the rule, if the spec names a metric that tells idle VMs."""
    return OnlyIdle(context) if context.fleet.scale_in.idle_metric else None


def after_drain(
    context: PlanningContext,
    member: Member,
    record: DisruptionRecord,
    calls: Iterable[HookCall],
    *,
    was_down: bool,
) -> Blocked | None:
    """Return why a VM whose drain is complete is not removed or restarted yet. There is no timeout.

    ``was_down``: it did not serve before its drain.
    """
    started = record.drained_at or context.now
    answers = (hook_answers.last_answer(context.memory, call) for call in calls)
    closed_at = max((started, *(one.done_since for one in answers if one and one.done_since)))
    found = _objection(context, member, closed_at)
    if found is None:
        return None
    if _is_broken(context, member, record, found, was_down=was_down):
        return None
    if member.instance.power_state in {PowerState.STOPPING, PowerState.DEALLOCATING}:
        return Blocked(Prevented.DRAINING, "it is being switched off")
    if _is_late(context, record, found):
        overdue = f"the drain is overdue: {found.detail}"
        return Blocked(Prevented.DRAIN_STUCK, overdue)
    words = f"it is closed for new work; {found.detail}"
    if found.reason is Prevented.BUSY and found.until and found.until > context.now:
        words += f", until {found.until:%H:%M} UTC"
    # The time of a drain would be shown as its timeout.
    return Blocked(Prevented.DRAINING, words)


def _is_late(context: PlanningContext, record: DisruptionRecord, found: DeletionBlocker) -> bool:
    """Whether the drain has timed out, and the end of the wait is unknown."""
    minutes = context.fleet.drain.timeout_minutes if context.fleet.drain else 0
    deadline = (record.drained_at or context.now) + timedelta(minutes=minutes)
    return found.until is None and context.now >= deadline


def _is_broken(
    context: PlanningContext,
    member: Member,
    record: DisruptionRecord,
    found: DeletionBlocker,
    *,
    was_down: bool,
) -> bool:
    """Whether the work on a broken VM amounts to a repair, which does not wait for a value that may never come."""
    if record.reason is Reason.SCALE_IN:
        return False
    series = context.observed.jobs
    is_lost = series is not None and not series.problem and member.name not in series.members
    is_lost_for_long = is_lost and _is_late(context, record, found)
    if context.health[member.name] is not Answer.NO and not member.is_closed:
        # A failed creation alone does not show that a VM has no job. A metric that has lost all VMs shows nothing.
        is_alone = is_lost_for_long and series is not None and bool(series.members)
        return is_alone and is_degraded_since_creation(member.instance, context.now)
    if record.reason is not Reason.ASKED:
        # A job can make the probe fail, so a VM that is known to have one is kept.
        return was_down and found.reason is Prevented.IDLE_UNKNOWN and found.until is None
    # If it has failed since it was closed, a hook may be the cause. So a metric that works must have lost it, too.
    return was_down or is_lost_for_long


def _current(context: PlanningContext, member: Member) -> MemberValue | None:
    series = context.observed.jobs
    found = series.members.get(member.name) if series else None
    is_current = series and found and -MAX_AHEAD <= context.now - found.at <= series.max_age
    return found if is_current else None


def _objection(
    context: PlanningContext, member: Member, closed_at: datetime | None
) -> DeletionBlocker | None:
    """Return why a VM is not known to have been idle for long enough, counted from ``closed_at`` at the earliest."""
    rules, found = context.fleet.scale_in, _current(context, member)
    if found is None:
        return _unknown(context, member)
    if found.idle_since is None:
        return DeletionBlocker(Prevented.BUSY, f"it is busy: {rules.idle_metric} is not 0")
    since = max(found.idle_since, closed_at or found.idle_since)
    due = since + timedelta(seconds=rules.quiet_seconds)
    if found.at >= due:
        return None
    words = f"{rules.idle_metric} must be 0 for {rules.quiet_seconds} seconds"
    return DeletionBlocker(Prevented.BUSY, words, max(due, context.now))


def _unknown(context: PlanningContext, member: Member) -> DeletionBlocker:
    series, metric, until = context.observed.jobs, context.fleet.scale_in.idle_metric, None
    if series is None:
        why = f"only a running daemon reads {metric}"
    elif series.problem:
        why = f"{metric} cannot be read: {series.problem}"
    elif member.name in series.members:
        why = f"its value of {metric} is not current"
    else:
        why = f"{metric} has no value for it"
        # Reads look only for the VMs that the last pass has found in a pool.
        will_be_sought = member.owned and member.name in context.pools
        sought = series.sought.get(member.name, context.now if will_be_sought else series.started)
        # A creation that has hung ends with a failure, and only then may the VM begin to report.
        vm = member.instance
        starts = (sought, vm.created_at, vm.failure.at if vm.failure else None)
        first = max(filter(None, starts), default=None)
        until = first + series.max_age if first and context.now < first + series.max_age else None
    return DeletionBlocker(Prevented.IDLE_UNKNOWN, f"it may be busy: {why}", until)
