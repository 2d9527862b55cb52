"""Fleets that are being deleted, and the plans for them, for tests of the planner and the guard."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any

from controller.core import guard
from controller.core.cleanup.fleet_deletion import MARK_VALIDITY
from controller.core.model import tags
from controller.core.model.observed import Member, Memory, Observed
from controller.core.model.reasons import Reason
from controller.core.model.steps import MarkSet, Plan
from controller.core.plan import plan
from controller.spec.values import DeletionPolicy, Fleet
from providers.base import Lock, LockLevel
from tests.harness.builders import NOW, REF, a_fleet, members_in, observed

DELETED = a_fleet(3, absent=True, deletion_policy=DeletionPolicy.DELETE)
THREE = members_in({"1": 1, "2": 1, "3": 1})
HOLD = timedelta(minutes=10)
LATER = NOW + timedelta(hours=1)
HOLD_WORDS = "VMs are deleted after 10 minutes, if a pass runs in the 24 hours after that"
MARK_STEP = MarkSet(
    Reason.TOMBSTONE,
    f"marked for deletion because the spec has state: Absent and deletionPolicy: Delete; {HOLD_WORDS}",
    marked=True,
)


def observed_fleet(
    members: tuple[Member, ...] = THREE,
    *,
    since: datetime | None = None,
    mark: str = "",
    **over: Any,
) -> Observed:
    """An observation of a scale set that was marked at ``since``, or has the tag value ``mark``."""
    words = tags.tombstone_mark(DELETED, since) if since else mark
    seen = observed(members, **over)
    assert seen.scale_set is not None
    return replace(
        seen, scale_set=replace(seen.scale_set, tags={**seen.scale_set.tags, tags.TOMBSTONE: words})
    )


def planned(fleet: Fleet, seen: Observed) -> Plan:
    """The plan for a fleet, after a check that the guard accepts it."""
    made = plan(fleet, seen, Memory(), NOW)
    assert guard.check(fleet, seen, made, NOW) == ()
    return made


def blocked_reasons(made: Plan) -> list[tuple[str | None, str]]:
    return [(one.instance, one.reason.value) for one in made.blocked]


DUE = NOW - HOLD
ON_GROUP = Lock(LockLevel.READ_ONLY, REF.resource_group_id)
NO_MARKS = [
    observed_fleet(),
    observed_fleet(mark="yesterday;0000000000000000"),
    observed_fleet(mark=f"{DUE.isoformat()};1111111111111111"),
    observed_fleet(mark=f"{DUE.isoformat()}"),
    observed_fleet(since=NOW - HOLD - MARK_VALIDITY - timedelta(seconds=1)),
    observed_fleet(since=NOW + timedelta(hours=1)),
    replace(observed_fleet(), scale_set=None),
]
