"""Spot VMs that are replaced before Azure evicts them.

Azure vouches for who sent a notice, but not for its content. So a notice never deletes a VM before another one serves,
and stays within the disruption budget.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption.budget import budget_of
from controller.core.disruption.candidate import Candidate, begun
from controller.core.disruption.disruption_records import key_of, read_records
from controller.core.disruption.pace import read_pace
from controller.core.model.availability import Answer
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Reason
from controller.core.model.spot_notices import NoticeType
from controller.core.model.tags import REPLACES
from controller.core.protection.disruption_blockers import protection
from controller.core.scaling.kept_workers import is_switched_off
from controller.spec.values import Action
from providers.base import PowerState, Priority

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet, Pool

_HOUR = timedelta(hours=1)
_WHY = {
    NoticeType.PREEMPT: "it reported that Azure is about to evict it",
    NoticeType.EARLY: "it reported that Azure may evict it soon",
    None: "it reported an eviction notice",
}


def refusal(fleet: Fleet, member: Member) -> str | None:
    """Return why notices of a VM have no effect."""
    if member.instance.priority is not Priority.SPOT:
        return f"{member.name} is not a Spot VM"
    if fleet.quorum or fleet.identity:
        return f"fleet {fleet.title} has quorum or identity, and takes no notices"
    return None


def find_noticed(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs with a notice, and those whose replacement has gone too far to end with their notice."""
    notices = context.observed.notices
    marked = {one.name: record for one, record in begun(context, Reason.EVICTION_NOTICE)}
    surplus, early = context.surplus(), []
    for member in context.by_phase.active:
        kind = notices.by_vm.get(member.instance.unique_id or "") if notices else None
        record = marked.get(member.name)
        if not (kind or record) or refusal(context.fleet, member):
            continue
        is_running = member.instance.power_state is PowerState.RUNNING
        is_imminent = kind is NoticeType.PREEMPT and is_running
        if not _can_be_replaced(context, member, is_imminent=is_imminent):
            continue
        found = Candidate(member, Reason.EVICTION_NOTICE, _WHY[kind], is_imminent=is_imminent)
        if record is None and not is_imminent:
            early += [found] if is_running and member.name not in context.disruption_records else []
        elif kind or (record and _has_gone_far(record, surplus[context.pools[member.name].name])):
            yield found
    if notices and early:
        yield from _within_limit(context, early, notices.early_percent, set(marked))


def _has_gone_far(record: DisruptionRecord, surplus: int) -> bool:
    """Whether a replacement is completed after its notice has ended. A request that it has deferred applies again instead."""
    return bool(surplus or record.drained_at) and record.deferred is None


@once_per_context
def about_to_be_evicted(context: PlanningContext) -> set[str]:
    """Return the VMs that are drained at once for a ``Preempt`` notice."""
    noticed = find_noticed(context) if context.observed.notices else ()
    return {candidate.member.name for candidate in noticed if candidate.is_imminent}


def _can_be_replaced(context: PlanningContext, member: Member, *, is_imminent: bool) -> bool:
    """Whether a VM has a successor or can get one. Otherwise it would block the budget, or lose disks that a scale-in keeps."""
    pool = context.pools[member.name]
    if is_imminent:
        return not is_switched_off(context, pool)
    present, replaced = context.cached((_active, pool.name), lambda facts: _active(facts, pool))
    if context.fleet.scale_in.deallocates and len(present - replaced) > pool.count:
        # The lower count would let it be deleted before its successor has served.
        return any(
            one.instance.tags.get(REPLACES) == member.name
            and context.serving[one.name] is Answer.YES
            for one in (context.by_phase.active if member.name in replaced else ())
        )
    return member.name in replaced or budget_of(context.fleet, pool).surge > 0


def _active(context: PlanningContext, pool: Pool) -> tuple[set[str], set[str]]:
    """Return the names of the VMs of a pool, and of those for which they were created."""
    members = context.members_of(pool, context.by_phase.active)
    return {one.name for one in members}, {one.instance.tags.get(REPLACES, "") for one in members}


def _within_limit(
    context: PlanningContext, early: list[Candidate], percent: int, marked: set[str]
) -> Iterator[Candidate]:
    """Yield as many as the last hour leaves room for. They are counted from tags, which a restart does not reset."""
    recent = (one for one in context.observed.managed if _is_new(context, one))
    replaced = {one.instance.tags.get(REPLACES, "") for one in recent} - {""}
    # Successors show replacements for all reasons, but only until they are evicted or scaled in themselves.
    used = max(len(replaced | marked), _recorded(context))
    room = -(-context.fleet.count * percent // 100) - used
    # A new VM often gets the same notice as the one that it replaces. One that is kept must not use up the room.
    possible = (
        one
        for one in early
        if not _is_new(context, one.member) and not protection(context, one.member, Action.REPLACE)
    )
    yield from sorted(possible, key=lambda one: one.member.name)[: max(0, room)]


def _recorded(context: PlanningContext) -> int:
    """Count the replacements for notices that are in progress, or have ended in the last hour."""
    marked = {
        one.key for one in read_records(context.observed) if one.reason is Reason.EVICTION_NOTICE
    }
    # An evicted VM keeps its record for as long as a hold or a lock keeps the VM.
    marked -= {
        key_of(one) for one in context.by_phase.failed if context.since(one) + _HOUR <= context.now
    }
    return len(marked) + sum(number for _, number in read_pace(context.observed).noticed)


def _is_new(context: PlanningContext, member: Member) -> bool:
    created = member.instance.created_at
    return created is None or context.now < created + _HOUR


def is_urgent(context: PlanningContext, draft: PlanDraft) -> bool:
    """Whether the next pass brings a VM that is about to be evicted closer to its successor or its drain."""
    imminent = about_to_be_evicted(context)
    for one in draft.disruptions:
        if one.instance not in imminent or one.stage not in {Stage.MARKED, Stage.DRAINING}:
            continue
        record = context.disruption_records.get(one.instance)
        if record is None or record.is_provisional or record.reason is not one.reason:
            return True
        if one.stage is Stage.DRAINING and record.drained_at is None:
            return True
    return False
