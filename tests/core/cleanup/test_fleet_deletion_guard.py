"""The checks before a fleet is deleted: the guard, and the observation immediately before the deletion."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core import guard
from controller.core.cleanup.fleet_deletion import MARK_VALIDITY
from controller.core.model.observed import Memory, Observed
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.core.scaling import deletion_check
from controller.spec.values import DeletionPolicy, Fleet
from tests.core.cleanup.ending_fleets import (
    DELETED,
    DUE,
    HOLD,
    NO_MARKS,
    ON_GROUP,
    THREE,
    observed_fleet,
    planned,
)
from tests.harness.builders import NOW, a_fleet, members_in, observed


def violations(fleet: Fleet, seen: Observed, made: Plan) -> tuple[str, ...]:
    """What the guard reports for a plan."""
    return guard.check(fleet, seen, made, NOW)


@pytest.mark.parametrize(
    ("fleet", "seen", "ends"),
    [
        (DELETED, observed_fleet(since=DUE), True),
        (DELETED, observed_fleet(since=NOW - HOLD - MARK_VALIDITY), True),
        (DELETED, observed_fleet(since=DUE + timedelta(seconds=1)), False),
        (DELETED, observed_fleet(), False),
        (replace(DELETED, suspended=True), observed_fleet(since=DUE), False),
        (replace(DELETED, deletion_hold_minutes=11), observed_fleet(since=DUE), False),
        (a_fleet(3), observed_fleet(since=DUE), False),
    ],
)
def test_mark_is_checked_before_deletion(fleet: Fleet, seen: Observed, *, ends: bool) -> None:
    """Before VMs are deleted with their fleet, the mark must exist, be old enough and fit the spec."""
    words = "" if ends else "the scale set is no longer marked for deletion"
    assert deletion_check.why_cancelled(fleet, seen, NOW) == words
    made = planned(DELETED, observed_fleet(since=DUE))
    verdict = deletion_check.confirm_victims(fleet, made, seen, made.victims, NOW)
    assert verdict.confirmed == (made.victims if ends else ())
    if fleet.suspended:
        words = "the fleet is suspended by its spec: it is observed but not changed"
    assert verdict.kept == ({} if ends else dict.fromkeys(made.victims, words))


def test_guard_refuses_interrupted_spec() -> None:
    """The guard refuses to delete a fleet whose spec was not in force all the time since the mark."""
    seen = observed_fleet(since=DUE)
    made = planned(DELETED, seen)
    later = replace(DELETED, in_force_since=DUE + timedelta(seconds=1))
    assert guard.check(later, seen, made, NOW) == (
        "the fleet would be deleted but its spec was not in force all the time since it was marked",
    )


def test_guard_needs_spec_and_mark() -> None:
    """The guard refuses to delete a fleet without a request in the spec, a valid mark and the full hold time."""
    seen = observed_fleet(since=DUE)
    made = planned(DELETED, seen)
    not_said = ("the fleet would be deleted although its spec does not ask for it",)
    assert violations(replace(DELETED, absent=False), seen, made) == not_said
    assert (
        violations(replace(DELETED, deletion_policy=DeletionPolicy.RETAIN), seen, made) == not_said
    )
    unmarked = (
        "the fleet would be deleted but its scale set is not marked for deletion with this spec",
    )
    assert [violations(DELETED, other, made) for other in NO_MARKS[:4]] == [unmarked] * 4
    young = observed_fleet(since=DUE + timedelta(seconds=1))
    assert violations(DELETED, young, made) == (
        "the fleet would be deleted but has been marked for deletion only since 2026-11-21 11:50:01+00:00",
    )


def test_guard_keeps_used_scale_set() -> None:
    """The guard refuses to delete a scale set with VMs, under a lock, or with unknown locks."""
    made = planned(DELETED, observed_fleet((), since=DUE))
    assert violations(DELETED, observed_fleet(THREE[:1], since=DUE), made) == (
        "the scale set would be deleted with 1 VMs in it",
    )
    assert violations(DELETED, observed_fleet((), since=DUE, locks=[ON_GROUP]), made) == (
        "the scale set would be deleted but is locked",
    )
    assert violations(DELETED, observed_fleet((), since=DUE, locks=None), made) == (
        "the scale set would be deleted although the locks could not be read",
    )


def test_guard_needs_approval() -> None:
    """The guard refuses a large deletion without an approval, and creations in an absent fleet."""
    twelve = observed_fleet(members_in({"1": 4, "2": 4, "3": 4}), since=DUE)
    made = planned(DELETED, twelve)
    assert violations(DELETED, twelve, replace(made, approval=None)) == (
        "12 of 12 VMs would be deleted without approval",
    )
    growing = plan(a_fleet(4), observed(THREE), Memory(), NOW)
    assert violations(replace(a_fleet(4), absent=True), observed(THREE), growing) == (
        "VMs would be created although the spec says `state: Absent`",
    )
