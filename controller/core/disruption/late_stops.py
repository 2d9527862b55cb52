"""Gives a VM its connections back if a request to stop them arrives after its drain was undone.

The process that sent the request may have died, so no other knows of it. The backend pools are therefore read until no request can
be on its way. Other VMs without connections are left alone, because a person may have taken them out.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import (
    key_of,
    with_drains_undone,
    without_traffic,
)
from controller.core.disruption.pace import read_pace
from controller.core.model import tag_values
from controller.core.model.serials import LATE_REQUEST, number_of

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord


def with_late_stops_undone(
    context: PlanningContext, records: Sequence[DisruptionRecord]
) -> Sequence[DisruptionRecord]:
    """Return the records of a plan, with those that restore the watched VMs that have lost their connections again."""
    watched = dict(read_pace(context.observed).undrained)
    stopped = without_traffic(context.observed) if watched else frozenset()
    if not stopped:
        return records
    # A VM whose record ends in this plan becomes warm or is deleted, and must stay without connections.
    drained = {name for name, record in context.disruption_records.items() if record.has_no_traffic}
    late = (
        member
        for member in context.by_phase.active
        if member.name in stopped - drained and number_of(member) in watched
    )
    return with_drains_undone(records, map(key_of, late))


def watched_after(
    context: PlanningContext, records: Sequence[DisruptionRecord]
) -> tuple[tuple[int, datetime], ...]:
    """Return the VMs to watch after a plan that leaves these records, and when their drains were undone."""
    watched = dict(read_pace(context.observed).undrained)
    if not (watched or context.disruption_records):
        return ()
    pools = context.observed.backend_pools.values()
    is_unread = any(pool.error and not pool.is_lasting for pool in pools)
    drained = {record.key: record for record in records if record.has_no_traffic}
    found = {}
    for member in context.by_phase.active:
        since, drain_record = watched.get(number_of(member)), drained.get(key_of(member))
        before = context.disruption_records.get(member.name)
        is_undone = before is not None and before.restoring and drain_record is None
        if since is None and is_undone and any(pool.enabled.get(member.name) for pool in pools):
            since = tag_values.next_minute(context.now)
        is_drained_again = drain_record is not None and drain_record.drained_at is not None
        if since is None or is_drained_again:
            continue
        # While the watch itself restores a VM, its entry stays, so that this does not begin another watch.
        is_being_restored = drain_record is not None
        if is_being_restored or is_unread or context.now < since + LATE_REQUEST:
            found[number_of(member)] = since
    return tuple(sorted(found.items()))
