"""Whether a person may stop, restart or drain a VM now: enough others must serve meanwhile."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records
from controller.core.disruption.budget import budget_of
from controller.core.model import tag_values
from controller.core.model.availability import Answer
from controller.core.protection.quorum import voting_group
from controller.spec.values import Action
from providers.base import PowerState, Priority, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member

_STOPPED = frozenset({PowerState.STOPPING, PowerState.STOPPED})


def refusal(context: PlanningContext, member: Member, action: Action) -> str:
    """Return why an action should not be taken now, or an empty text.

    One VM of each pool may be missing, or as many as ``maxUnavailable`` allows, but never the last one that serves.
    """
    if action is Action.DEALLOCATE and member.instance.priority is Priority.SPOT:
        return "a deallocated Spot VM looks evicted, so it would be replaced and deleted"
    if action is Action.START:
        return ""
    is_serving = context.serving.get(member.name) is not Answer.NO
    is_needed = is_serving and member.name in context.pools
    # A VM that is drained, or whose pool was removed, may still vote.
    may_vote = (
        is_serving if action is Action.DRAIN else context.health.get(member.name) is not Answer.NO
    )
    too_few = _too_few(context, member) if is_needed else ""
    return too_few or (_majority_at_risk(context, member) if may_vote else "")


def records_before_request(
    context: PlanningContext, member: Member, action: Action
) -> tuple[DisruptionRecord, ...]:
    """Return the records to write before a command sends its request itself, or drains a VM without waiting for its turn.

    With the record, a daemon counts the VM as out of service, and leaves it alone afterwards if it was stopped or drained.
    """
    key, moment = disruption_records.key_of(member), tag_values.next_minute(context.now)
    found = disruption_records.request(
        disruption_records.read_records(context.observed), [member], action
    )

    def started(record: DisruptionRecord) -> DisruptionRecord:
        if action is Action.DRAIN:
            # The floor is checked before a provisional drain begins. It knows nothing of ``--force``.
            is_forced = bool(refusal(context, member, action))
            begun = record.draining(context.now)
            return replace(
                begun, waits=False, is_provisional=begun.is_provisional and not is_forced
            )
        return replace(record, waits=False, acted_at=moment)

    return tuple(started(record) if record.key == key else record for record in found)


def stopped_among(members: Iterable[Member]) -> list[Member]:
    """Return the VMs that are stopped or stopping, but not deallocated."""
    return [one for one in members if one.instance.power_state in _STOPPED]


def with_stops(
    found: Sequence[DisruptionRecord], stopped: Sequence[Member], now: datetime
) -> tuple[DisruptionRecord, ...]:
    """Record VMs as stopped by a person: a withdrawn request may have overwritten that."""
    keys = {disruption_records.key_of(one) for one in stopped}
    return tuple(
        replace(record, waits=False, acted_at=tag_values.next_minute(now))
        if record.key in keys
        else record
        for record in disruption_records.request(found, stopped, Action.STOP)
    )


def _too_few(context: PlanningContext, member: Member) -> str:
    pool = context.pools[member.name]
    others = [
        one
        for one in context.members_of(pool, context.by_phase.active)
        if one.name != member.name and _serves(context, one)
    ]
    if not others:
        return "no other VM would serve"
    allowed = max(1, budget_of(context.fleet, pool).missing)
    if len(others) < pool.count - allowed:
        where = f" of pool {pool.name}" if pool.name else ""
        words = f"without it, {len(others)} of {pool.count} VMs{where} would serve"
        return f"{words}; only {'one' if allowed == 1 else allowed} may be unavailable at a time"
    return ""


def _serves(context: PlanningContext, member: Member) -> bool:
    """Whether a VM certainly serves. One that is being restarted may still be shown as running."""
    record = context.disruption_records.get(member.name)
    is_settled = member.instance.provisioning_state is ProvisioningState.SUCCEEDED
    return (
        is_settled
        and context.serving[member.name] is Answer.YES
        and not (record and record.has_no_traffic)
    )


def _majority_at_risk(context: PlanningContext, member: Member) -> str:
    voters = (*context.by_phase.active, *context.by_phase.outside)
    if context.fleet.quorum is None or member.name not in {one.name for one in voters}:
        return ""
    group = voting_group(context, voters)
    # It stays a member of the group.
    blocker = replace(group, desired=max(group.desired, group.left)).blocker(member)
    return blocker.detail if blocker else ""
