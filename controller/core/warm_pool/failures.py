"""Stops the refilling of a warm pool whose new VMs hang in their creation, or serve and then fail in their drain.

Such a VM is deleted at once, so only a streak in ``evenkeel-disruptions`` shows that the next one would fail too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption.candidate import begun
from controller.core.disruption.pace import read_pace
from controller.core.disruption.progress import PROVEN_AFTER, streak_key
from controller.core.disruption.streaks import MAX_FAILURES, Streak
from controller.core.model.availability import Answer, Phase, classify
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.serials import number_of
from controller.core.warm_pool import fitness
from controller.core.warm_pool.record import is_deallocated

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


def streaks_after(context: PlanningContext) -> Iterator[Streak]:
    """Yield what to record about the warm pools."""
    return filter(None, (_streak(context, pool) for pool in context.fleet.pools))


def obstacle(context: PlanningContext, pool: Pool) -> Blocked | None:
    """Return that no VM is created for a warm pool, because the last ones have failed."""
    streak = _streak(context, pool)
    if streak is None or not streak.is_waiting(context.now):
        return None
    vms = f"new VMs of pool {pool.name}" if pool.name else "new VMs"
    words = (
        f"{MAX_FAILURES} or more {vms} have failed before they could be deallocated; "
        "an edit of the spec ends the wait"
    )
    return Blocked(Prevented.NO_PROGRESS, words, until=streak.continues_at)


def _streak(context: PlanningContext, pool: Pool) -> Streak | None:
    """Return the failures since the warm pool was last full, with those that this observation shows."""
    ready = (vm for vm in context.observed.warm if is_deallocated(vm))
    if sum(context.pool_of(vm) is pool for vm in ready) >= fitness.wanted(pool):
        return None
    key, now = streak_key(context, pool, Reason.WARM_POOL), context.now
    recorded = (streak for streak in read_pace(context.observed).streaks if streak.key == key)
    before = next((streak for streak in recorded if now < streak.continues_at + PROVEN_AFTER), None)
    first, failures = (before.first, before.failures) if before else (0, 0)
    failed = [serial for serial in _failed(context, pool) if serial >= first]
    if not failed or (before and before.is_waiting(now)):
        return before
    # After the first wait, all failures of one attempt count as one, because each doubles the next wait.
    count = min(failures + len(failed), max(MAX_FAILURES, failures + 1))
    return Streak(key, max(failed) + 1, 0, count, now)


def _failed(context: PlanningContext, pool: Pool) -> Iterator[int]:
    """Yield the serial numbers of the VMs that the warm pool would take if they had not hung, or failed young and in their drain."""
    hung = (vm for vm in context.observed.warm if classify(vm.instance, context.now) is Phase.HUNG)
    victims = begun(context, Reason.SCALE_IN)
    broken = (vm for vm, record in victims if _has_failed_in_drain(context, vm, record))
    for member in (*hung, *broken):
        if context.pool_of(member) is pool and not fitness.misfit(context, pool, member):
            yield number_of(member)


def _has_failed_in_drain(
    context: PlanningContext, member: Member, record: DisruptionRecord
) -> bool:
    is_young = context.now < (member.instance.created_at or context.now) + PROVEN_AFTER
    if member.adopted or not is_young or record.hooks_act_from is None:
        return False
    is_starting = context.availability[member.name].is_starting
    has_failed = context.health[member.name] is not Answer.YES and not is_starting
    return has_failed and context.since(member) >= record.hooks_act_from
