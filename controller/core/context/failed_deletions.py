"""VMs whose deletion Azure accepted and then failed, for example because a disk is being exported.

The deletion is requested again after a delay that doubles from a minute to an hour. Until then it is reported, and no
other VM is deleted in its place.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.observed import FailedDelete
from controller.core.model.reasons import Blocked, Prevented

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member, Memory, Observed

FIRST_DELAY = timedelta(minutes=1)
LONGEST_DELAY = timedelta(hours=1)
_MOST_DOUBLINGS = 6


def remember(memory: Memory, observed: Observed, now: datetime) -> Memory:
    """Add new failures, and forget VMs that no longer exist."""
    known = {one.instance: one for one in memory.failed_deletes}
    found = (
        _latest(known.get(member.name), member, now)
        for member in observed.members
        if known or member.instance.deletion_failure
    )
    failed = tuple(one for one in found if one is not None)
    return replace(memory, failed_deletes=failed) if failed or known else memory


def blocker(context: PlanningContext, name: str) -> Blocked | None:
    """Return the reason if the deletion of a VM has failed and is not due again yet."""
    for one in context.memory.failed_deletes:
        if one.instance == name and one.until > context.now:
            return Blocked(Prevented.STUCK, one.detail, name, one.until)
    return None


def _latest(before: FailedDelete | None, member: Member, now: datetime) -> FailedDelete | None:
    failure = member.instance.deletion_failure
    if failure is None:
        return before
    failed_at = failure.at or now
    if before is not None and before.failed_at == failed_at:
        return before
    failures = before.failures + 1 if before else 1
    delay = min(FIRST_DELAY * 2 ** min(failures - 1, _MOST_DOUBLINGS), LONGEST_DELAY)
    return FailedDelete(
        member.name,
        failures=failures,
        failed_at=failed_at,
        until=failed_at + delay,
        detail=f"Azure accepted its deletion, which then failed: {failure.code}: {failure.message}",
    )
