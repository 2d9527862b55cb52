"""Work on a marked VM: how far it is, and whether another VM serves in its place."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption.budget import restarts_with_substitute
from controller.core.disruption.disruption_records import without_traffic
from controller.core.model import tags
from controller.core.model.reasons import PLANNED_RESTARTS, REPLACEMENTS, Blocked, Prevented, Reason
from controller.core.protection.locks import describe_scope, scale_set_deletion_lock
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member
    from controller.spec.values import Pool

DRAIN_STUCK_AFTER = timedelta(hours=24)
"""A drain that is overdue for this long no longer uses the budget."""


@dataclass(frozen=True, slots=True)
class Work:
    """A candidate whose record was observed."""

    candidate: Candidate
    record: DisruptionRecord

    @property
    def member(self) -> Member:
        """The VM."""
        return self.candidate.member


def is_committed(record: DisruptionRecord) -> bool:
    """Whether a VM was taken out of service or is being changed, or its drain is recorded."""
    return record.acted_at is not None or (
        record.drained_at is not None and not record.stays_drained
    )


def is_under_way(context: PlanningContext, member: Member, record: DisruptionRecord) -> bool:
    """Whether work keeps its place. That needs more than the record of a drain whose VM still has its connections."""
    return is_committed(record) and not is_only_recorded(context, member, record)


def is_only_recorded(context: PlanningContext, member: Member, record: DisruptionRecord) -> bool:
    """Whether a drain is recorded, but its VM still has its connections."""
    is_unsent = record.may_be_refused and record.acted_at is None
    return is_unsent and member.name not in _without_traffic(context)


def awaits_drain(context: PlanningContext, member: Member, record: DisruptionRecord) -> bool:
    """Whether a VM still has its connections, although a person asked for its drain before the present work."""
    has_traffic = record.drained_at is None or is_only_recorded(context, member, record)
    return record.stays_drained and has_traffic


def is_kept_drained(context: PlanningContext, member: Member) -> bool:
    """Whether a person's drain has taken a VM out of service. Nothing counts on that VM, however long the work on it waits."""
    record = context.disruption_records.get(member.name)
    return record is not None and record.stays_drained and not awaits_drain(context, member, record)


def is_drained_by_others(context: PlanningContext, member: Member) -> bool:
    """Whether a backend pool sends no connections to a VM that Evenkeel has not drained."""
    record = context.disruption_records.get(member.name)
    return member.name in _without_traffic(context) and not (record and record.has_no_traffic)


@once_per_context
def _without_traffic(context: PlanningContext) -> frozenset[str]:
    return without_traffic(context.observed)


def is_overdue(context: PlanningContext, record: DisruptionRecord) -> bool:
    """Whether a drain has not ended a day after its deadline."""
    drain = context.fleet.drain
    if drain is None or record.drained_at is None or record.acted_at or record.stays_drained:
        return False
    return (
        context.now
        >= record.drained_at + timedelta(minutes=drain.timeout_minutes) + DRAIN_STUCK_AFTER
    )


@once_per_context
def successors(context: PlanningContext) -> Mapping[str | None, str]:
    """Return the VMs that were created in place of others, by the names of these."""
    return {vm.instance.tags.get(tags.REPLACES): vm.name for vm in context.by_phase.active}


def has_substitutes(context: PlanningContext, pool: Pool) -> bool:
    """Whether a VM of a pool was created for another that still exists. Otherwise a surplus is that of a scale-in."""
    return bool(substitutes_in(context, pool))


def substitutes_in(context: PlanningContext, pool: Pool) -> list[str]:
    """Return the names of the VMs of a pool that were created for others that still exist."""

    def find(facts: PlanningContext) -> list[str]:
        members = facts.members_of(pool, facts.by_phase.active)
        return [vm.name for vm in members if vm.instance.tags.get(tags.REPLACES) in facts.pools]

    return context.cached((substitutes_in, pool.name), find)


@once_per_context
def helper_obstacle(context: PlanningContext) -> Blocked | None:
    """Return the lock that would keep a VM which only serves while another is restarted."""
    ref = context.fleet.ref
    lock = scale_set_deletion_lock(ref, context.observed.locks or ())
    if lock is None:
        return None
    where = describe_scope(ref, lock.scope)
    return Blocked(Prevented.LOCKED, f"{lock.level} lock {where} would keep an additional VM")


def needs_substitute(context: PlanningContext, reason: Reason | None, action: Action) -> bool:
    """Whether another VM is created before a VM is taken out of service.

    A restart needs none if the VM does not serve anyway, or a person has asked for it.
    """
    if action is Action.REPLACE:
        return reason in REPLACEMENTS
    is_wanted = reason in PLANNED_RESTARTS and restarts_with_substitute(context.fleet)
    return is_wanted and helper_obstacle(context) is None
