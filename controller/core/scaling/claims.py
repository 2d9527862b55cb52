"""The order of claims on quota, addresses and capacity.

1. Missing VMs, of whichever pool.
2. Replacements: the VMs that are created beside those which they replace.
3. Spare VMs: those of ``autoscale.warm`` and of ``keepFailed``.

Only spare VMs give way, to any pool, and only as many as help. VMs that keep their disks, and those that a person has put into
quarantine, are no spare VMs. Between fleets, see ``kept_quota``.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from typing import TYPE_CHECKING

from controller.core.context import failed_deletions
from controller.core.context.planning_context import once_per_context
from controller.core.disruption import quarantine_record
from controller.core.disruption.disruption_records import key_of
from controller.core.model import unavailable_offerings
from controller.core.model.reasons import Prevented
from controller.core.model.serials import serial_of
from controller.core.scaling import early_deletion
from controller.core.warm_pool import record as warm_record

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


def in_order(context: PlanningContext, counted: Sequence[Member]) -> list[tuple[Pool, int]]:
    """Return the pools in the order in which they are planned, each with the substitutes that wait for the next pass."""
    pools = context.fleet.pools
    substitutes = Counter(context.pools[name].name for name in context.decisions.replacing)
    if not substitutes or len(pools) == 1:
        return [(pool, 0) for pool in pools]
    present = Counter(context.pools[vm.name].name for vm in counted) + substitutes
    short = [pool for pool in pools if present[pool.name] < pool.count]
    last = [pool for pool in pools if substitutes[pool.name] and pool not in short]
    first = [pool for pool in pools if pool not in last]
    return [(pool, substitutes[pool.name] * (pool in short[:-1])) for pool in (*first, *last)]


@once_per_context
def spare_vms(context: PlanningContext) -> tuple[Member, ...]:
    """Return the VMs that can give way, the most valuable first: a warm VM can be made again, a failure cannot."""
    # A pool may have been removed by mistake, so its VMs stay as long as its members.
    removed = {vm.pool for vm in context.by_phase.outside}
    return tuple(
        vm
        for vm in (*_kept_failures(context), *_warm(context))
        if vm.pool not in removed
        if context.blockers.may_delete(vm.name) and not failed_deletions.blocker(context, vm.name)
    )


def _kept_failures(context: PlanningContext) -> Iterator[Member]:
    entries = quarantine_record.read_entries(context.observed)
    return (vm for vm in context.observed.quarantined if entries[key_of(vm)].has_failed)


def _warm(context: PlanningContext) -> Iterator[Member]:
    entries = warm_record.read_entries(context.observed)
    for vm in context.observed.warm:
        entry = entries.get(serial_of(vm.name) or 0)
        keeps_disks = entry.is_kept if entry else context.fleet.scale_in.deallocates
        if warm_record.is_deallocated(vm) and not keeps_disks:
            yield vm


def giving_way(
    context: PlanningContext, draft: PlanDraft, creatable: Callable[[Sequence[Member]], int]
) -> frozenset[str]:
    """Return the VMs for whose room creations wait: spare VMs, and those that are being deleted anyway.

    ``creatable`` counts the VMs that could be created without some others.
    """
    spare = [vm for vm in spare_vms(context) if vm not in draft.started]
    going = [*context.by_phase.deleting, *draft.deleted]
    found = [vm for vm in spare if _holds_capacity(context, draft, vm)][:1]
    if (spare or going) and early_deletion.lacks_room(draft.blocked):
        kinds: dict[tuple[object, ...], list[Member]] = {}
        for vm in spare:
            kind = (vm.pool, vm.instance.size, vm.instance.priority, vm.instance.power_state)
            kinds.setdefault(kind, []).append(vm)
        found += _fewest([*kinds.values(), going], creatable)
    return frozenset(vm.name for vm in found)


def _fewest(
    groups: list[list[Member]], creatable: Callable[[Sequence[Member]], int]
) -> list[Member]:
    """Return as few VMs as make the same room as all. The first groups are spared first."""
    chosen = [vm for group in groups for vm in group]
    most = creatable(chosen)
    for group in groups:
        # The group is at the front of the list, and its needed VMs move to the end.
        others = chosen[len(group) :]
        options = [others + group[:number] for number in range(len(group) + 1)]
        chosen = options[bisect_left(options, most, hi=len(group), key=creatable)]
    return chosen


def _holds_capacity(context: PlanningContext, draft: PlanDraft, spare: Member) -> bool:
    """Whether a creation waits for a host like that of a spare VM. A deallocated VM has none."""
    is_waiting = any(blocked.reason is Prevented.NO_CAPACITY for blocked in draft.blocked)
    if not is_waiting or context.by_phase.deleting or warm_record.is_deallocated(spare):
        return False
    return any(
        unavailable_offerings.covers(refusal, context.observed.catalog, spare)
        for refusal in context.memory.unavailable
        if unavailable_offerings.is_for_capacity(refusal.code)
    )
