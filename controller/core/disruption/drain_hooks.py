"""The hooks that have drained VMs, as recorded in ``evenkeel-disruptions``: ``@consul`` or ``@consul:41,57``.

A drain is undone by the hooks that made it, also if the spec no longer has them: a warm or quarantined VM stays drained for weeks.
An entry applies to all drained VMs while the spec has its hook. Afterwards it lists those that are left, and ends with their drains.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.context.hook_answers import reopening
from controller.core.disruption.candidate import present_records
from controller.core.disruption.disruption_records import SETTLE_TIME, key_of, read_records
from controller.core.disruption.pace import read_pace
from controller.core.model import roles
from controller.core.model.availability import Phase
from controller.core.model.reasons import Reason
from controller.core.model.tags import VALUE_LIMIT
from controller.core.rollout.failures import grace_period

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member


def of_spec(context: PlanningContext) -> tuple[str, ...]:
    """Return the hooks with which a drain begins now."""
    return context.fleet.drain.hooks if context.fleet.drain else ()


def to_cancel(context: PlanningContext, member: Member) -> Iterable[str]:
    """Return the hooks that undo the drain of a VM."""
    stored = _stored(context).items()
    recorded = (hook for hook, keys in stored if not keys or key_of(member) in keys)
    return dict.fromkeys((*of_spec(context), *recorded))


def awaits_cancel(context: PlanningContext, member: Member, record: DisruptionRecord) -> bool:
    """Whether the work on a VM is over, and its hooks have yet to undo the drain. Until then they may make its probe fail."""
    if record.restoring:
        return member.name in reopening(context.fleet, context.observed, context.memory)
    is_back = record.is_back_but_drained(member.instance, context.now)
    return is_back and bool(to_cancel(context, member))


def hold_for_person(context: PlanningContext, member: Member) -> bool:
    """Whether hooks keep a VM out of service until a person cancels its drain."""
    record = context.disruption_records.get(member.name)
    is_drained = record is not None and record.is_drain_wanted and record.drained_at is not None
    return is_drained and bool(to_cancel(context, member))


def may_hide_result(context: PlanningContext, member: Member) -> bool:
    """Whether a VM may fail its probe after its request only because ``Cancel`` has not reopened it yet."""
    record = present_records(context).get(member.name)
    is_unhealthy = context.availability[member.name].phase is Phase.UNHEALTHY
    if not (is_unhealthy and record and record.acted_at and to_cancel(context, member)):
        return False
    if record.stays_drained:
        return False  # No ``Cancel`` follows the request.
    # The time of the failure starts again until ``Cancel`` is done. One that is new afterwards has another cause, or is not stored.
    failed_at = context.since(member)
    if not record.is_requested or not (record.has_no_traffic or failed_at < context.now):
        return False
    ends = max(failed_at, record.acted_at + SETTLE_TIME) + grace_period(context.fleet)
    return context.now < ends or awaits_cancel(context, member, record)


def may_hide_cure(context: PlanningContext, member: Member) -> bool:
    """Whether a VM whose drain has ended may be unhealthy only until ``Cancel`` has acted. That doubt ends with its grace period."""
    record = context.disruption_records.get(member.name)
    if not (record and record.reason is Reason.DRAIN_ENDED and to_cancel(context, member)):
        return False
    is_unhealthy = context.availability[member.name].phase is Phase.UNHEALTHY
    return is_unhealthy and context.now < context.since(member) + grace_period(context.fleet)


def entries_after(context: PlanningContext, records: Iterable[DisruptionRecord]) -> Iterator[str]:
    """Yield the entries, without ``@``, after a plan that leaves these records."""
    current, stored = of_spec(context), _stored(context)
    drained = _drained(context, records) if current or stored else set()
    if not drained:
        return
    yield from current
    for hook in sorted(stored.keys() - current):
        before = stored[hook] or _drained(context, read_records(context.observed))
        if left := sorted(before & drained):
            entry = f"{hook}:{','.join(left)}"
            yield entry if len(entry) < VALUE_LIMIT else hook


def may_have_stopped_traffic(context: PlanningContext, records: Iterable[DisruptionRecord]) -> bool:
    """Whether a migration, or the drains that a plan leaves, may have changed backend pools. A role that can never read these changes none."""
    pools, old_set = context.observed.backend_pools.values(), context.observed.old_set
    are_read = bool(pools) and not any(pool.error for pool in pools)
    is_stored = read_pace(context.observed).may_have_stopped_traffic
    are_old_read = context.fleet.drain and old_set and any(vm.traffic for vm in old_set.vms)
    if context.fleet.migration and (are_old_read or is_stored):
        return True
    return (are_read or is_stored) and bool(_drained(context, records))


def _stored(context: PlanningContext) -> dict[str, set[str]]:
    """Return the keys of the VMs of each hook; none stands for all."""
    entries = (entry.partition(":") for entry in read_pace(context.observed).drain_hooks)
    return {hook: set(keys.split(",")) - {""} for hook, _, keys in entries}


def _drained(context: PlanningContext, records: Iterable[DisruptionRecord]) -> set[str]:
    keys = {record.key for record in records if record.has_no_traffic}
    keys.update(map(key_of, context.observed.quarantined))
    return keys | roles.drained_warm_serials(context.observed)
