"""How many VMs an edit of the spec takes from a fleet, however long that takes and whichever VMs these will be.

Locks, holds, jobs, drains and lost tags only delay the removal. If they made it smaller, a large one would pass in small parts.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import only_for_overrides
from controller.core.context.planning_context import once_per_context
from controller.core.lifecycle import adoption
from controller.core.migration import share
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import PLANNED_RESTARTS, REPLACEMENTS, Reason
from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR
from controller.core.protection.large_removal import with_substitute
from controller.core.protection.limits import is_observe_only
from controller.core.scaling import substitutes
from controller.spec.values import Action

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member


@once_per_context
def requested_removal(context: PlanningContext) -> int:
    """Count the existing VMs, available or not, beyond those that the spec will leave in each pool."""
    fleet = context.fleet
    if is_observe_only(fleet) or fleet.is_frozen:
        return 0
    if fleet.absent:
        return len(context.by_phase.live)
    existing, left = _existing(context), _left(context)
    with_old_vms = existing.total() + old_vms(context) - left.total()
    return max((existing + awaited(context) - left).total(), with_old_vms)


def size_before(context: PlanningContext) -> int:
    """Count the VMs of which ``requested_removal`` is a share."""
    if context.fleet.absent:
        return len(context.by_phase.live)
    existing = context.size + len(evicted_of_emptied_pools(context)) + old_vms(context)
    existing -= len(_doubled(context))
    return existing + awaited(context).total() - added_by_overrides(context)


def judged_removal(context: PlanningContext) -> int:
    """Return ``requested_removal``, or 0 if it consists of unused successors and no other VM can go in their place."""
    removed = requested_removal(context)
    if not removed or context.fleet.absent or adoption.surplus(context) or context.by_phase.outside:
        return removed
    # Until a count has fallen, successors can get places and lose their tags. Then any VM may go.
    if any(pool.count > pool.wanted.left for pool in context.fleet.pools):
        return removed
    by_pool = _existing(context) + awaited(context) - _left(context)
    is_spare = removed == by_pool.total() and by_pool <= _certain_victims(context)
    return 0 if is_spare else removed


def _certain_victims(context: PlanningContext) -> Counter[str]:
    """Count the unused successors of the pools in which a scale-in keeps all other VMs, unless one is old enough to have had a place."""
    active, since = context.by_phase.active, context.now - substitutes.TEMPORARY_FOR
    kept = {name for guard in substitutes.guards(context, active) for name in guard.kept}
    doubles, found = substitutes.find_doubles(context, active), Counter[str]()
    # Of two VMs with one place, the double is the one that goes. In an excluded zone that is the original, which has no such tag.
    additional = {
        vm.name
        for vm in active
        if vm.name in doubles
        if doubles[vm.name] in map(vm.instance.tags.get, (REPLACES, SUBSTITUTE_FOR))
        if (vm.instance.created_at or since) > since
    }
    for pool in context.fleet.pools:
        members = context.members_of(pool, active)
        deletable = {vm.name for vm in members} - kept
        # If some of them are to stay, a higher count may have given all of them places.
        are_all_surplus = len(members) - len(deletable) == pool.count
        if deletable <= additional and are_all_surplus:
            found[pool.name] = len(deletable)
    # Successors that are still needed count once with their VMs already.
    return found - Counter(context.pools[name].name for name in _doubled(context))


def unused_successors(context: PlanningContext) -> int:
    """Count the surplus VMs that were created for others which are no longer marked. No edit has made them surplus."""
    surplus = context.surplus()
    active = context.by_phase.active if surplus else ()
    replaced = {vm.instance.tags.get(REPLACES) for vm in active}
    replaced -= _needing_another(context) | context.marked_for_scale_in
    kept = Counter(context.pools[vm.name].name for vm in active if vm.name in replaced)
    return (kept & surplus & (_existing(context) - _left(context))).total()


@once_per_context
def awaited(context: PlanningContext) -> Counter[str]:
    """Count the VMs that shrinking pools are still to get, and that the edit removes again.

    They are created because the count does not follow the edit yet, or they exist and get their tags back.
    """
    existing, found = _existing(context), Counter[str]()
    for pool in context.fleet.pools:
        if max(pool.count, existing[pool.name]) > pool.wanted.left:
            untagged = context.members_of(pool, context.unclaimed)
            found[pool.name] = max(pool.count - existing[pool.name], len(untagged))
    return found


def added_by_overrides(context: PlanningContext) -> int:
    """Count the VMs that stay only for an override."""
    staying = (_existing(context) + awaited(context)) & _left(context)
    return only_for_overrides(context.fleet, context.observed, staying)


@once_per_context
def old_vms(context: PlanningContext) -> int:
    """Count the old VMs of a migration that count as VMs of the fleet."""
    if context.fleet.migration is None:
        return 0
    return share.old_vms_in_place(context.fleet, context.observed, _existing(context).total())


def evicted_of_emptied_pools(context: PlanningContext) -> list[Member]:
    """Return the evicted VMs that the scale-in of their pool to 0 deletes. They take no place, but have disks."""
    return [
        vm
        for vm in context.by_phase.failed
        if not context.pools[vm.name].wanted.desired
        and classify(vm.instance, context.now) is Phase.EVICTED
    ]


def _left(context: PlanningContext) -> Counter[str]:
    """Count the VMs that the spec leaves, by pool name."""
    # With adopted VMs, nothing shows which part of the surplus is that of lower demand.
    is_all_requested = adoption.surplus(context) > 0
    return Counter(
        {
            pool.name: min(pool.wanted.left, pool.wanted.total)
            if is_all_requested
            else pool.wanted.left
            for pool in context.fleet.pools
        }
    )


@once_per_context
def _existing(context: PlanningContext) -> Counter[str]:
    """Count the VMs by pool name. A VM and those that stand in for it count once."""
    pools, doubled = context.pools, _doubled(context)
    return Counter(pools[vm.name].name for vm in _members(context) if vm.name not in doubled)


@once_per_context
def _members(context: PlanningContext) -> tuple[Member, ...]:
    failed = filter(context.counts, context.by_phase.failed)
    return (*context.by_phase.active, *failed, *evicted_of_emptied_pools(context))


@once_per_context
def _doubled(context: PlanningContext) -> set[str]:
    """Return the VMs whose place another one has, so that one of the two would go without any edit."""
    members = _members(context)
    replaced = {vm.instance.tags.get(REPLACES, "") for vm in members}
    with_successor = replaced & _needing_another(context) & {vm.name for vm in members}
    return with_successor | with_substitute(context.fleet, members, is_given_up=False)


@once_per_context
def _needing_another(context: PlanningContext) -> set[str]:
    """Return the VMs whose marks ask for an additional VM, now or in their turn.

    A person's restart asks for none, but may only interrupt a replacement, as long as the successor is to stay.
    """
    records = context.disruption_records
    if not records:
        return set()
    passing = {name for name, record in records.items() if _is_passing(record)}
    staying = (vm for vm in context.by_phase.active if vm.name in passing or vm.name not in records)
    interrupted = passing & {vm.instance.tags.get(REPLACES, "") for vm in staying}
    return interrupted | {
        name
        for name, record in records.items()
        if record.reason in (REPLACEMENTS if record.action is Action.REPLACE else PLANNED_RESTARTS)
    }


def _is_passing(record: DisruptionRecord) -> bool:
    """Whether a VM serves again after the work on it."""
    is_deleted = record.action is Action.REPLACE or record.reason is Reason.SCALE_IN
    return not (is_deleted or record.is_by_person)
