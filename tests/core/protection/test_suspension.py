"""Suspensions of single processes: what they stop, and how they are reported."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta

import pytest

from controller.core import guard
from controller.core.model.conditions import ConditionStatus
from controller.core.model.observed import Memory, Observed
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.core.status.status import compute_status
from controller.spec.values import Fleet, Process, Suspension
from providers.base import PowerState, ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_member, members_in, observed

LATER = NOW + timedelta(hours=1)
LACKING, EXCESS = observed(members_in({"1": 1})), observed(members_in({"1": 4, "2": 4}))
FAILED = observed(
    [
        a_member(
            1,
            provisioning_state=ProvisioningState.FAILED,
            power_state=PowerState.UNKNOWN,
            created_at=NOW,
        )
    ]
)
NO_SET = observed(exists=False, scale_set=None)


def fleet_suspending(*processes: str, until: datetime = LATER, replicas: int = 3) -> Fleet:
    """A fleet whose spec suspends these processes."""
    rows = tuple(Suspension(Process(one), "ana", "the audit runs", until) for one in processes)
    return a_fleet(replicas, suspensions=rows)


def planned(fleet: Fleet, seen: Observed) -> Plan:
    """The plan for a fleet, after a check that the guard accepts it."""
    made = plan(fleet, seen, Memory(), NOW)
    assert guard.check(fleet, seen, made, NOW) == ()
    return made


@pytest.mark.parametrize("seen", [LACKING, NO_SET])
def test_suspended_creations(seen: Observed) -> None:
    """No VM or scale set is created, and each missing VM is reported with the owner and end of the suspension."""
    made = planned(fleet_suspending("create"), seen)
    missing = 3 - made.observed
    words = "creations are suspended by ana: the audit runs"
    assert made.steps == ()
    assert [(one.reason, one.detail, one.until) for one in made.blocked] == [
        (Prevented.SUSPENDED, words, LATER)
    ] * missing
    assert f"{words}, until 2026-11-21 13:00 UTC" in made.notes


def test_suspended_deletions() -> None:
    """No VM is deleted for any reason; creations continue."""
    shrinking, broken = (
        planned(fleet_suspending("delete"), EXCESS),
        planned(fleet_suspending("delete"), FAILED),
    )
    assert (shrinking.victims, broken.victims) == ((), ())
    assert {(one.reason, one.until) for one in shrinking.blocked} == {(Prevented.SUSPENDED, LATER)}
    assert [one.instance for one in broken.blocked] == ["web-000001"]
    assert len(broken.creates) == 2
    assert not any("do not affect this plan" in note for note in shrinking.notes)


def test_suspended_creations_allow_deletions() -> None:
    """A failed VM is deleted although its replacement cannot be created."""
    made = planned(fleet_suspending("create"), FAILED)
    assert (made.victims, made.creates) == (("web-000001",), ())


@pytest.mark.parametrize(
    ("process", "seen", "words"),
    [("create", LACKING, "creations"), ("delete", EXCESS, "deletions")],
)
def test_ended_suspension_has_no_effect(process: str, seen: Observed, words: str) -> None:
    """An ended suspension stops nothing, and a note asks to remove it from the spec."""
    made = planned(fleet_suspending(process, until=NOW), seen)
    assert (bool(made.steps), made.blocked) == (True, ())
    assert made.notes[0] == (
        f"the suspension of {words} by ana ended at 2026-11-21 12:00 UTC; remove it from the spec"
    )


def test_guard_checks_suspensions() -> None:
    """The guard refuses plans that do what is suspended."""
    growing, shrinking = planned(a_fleet(3), LACKING), planned(a_fleet(3), EXCESS)
    assert guard.check(fleet_suspending("create"), LACKING, growing, NOW) == (
        "VMs would be created while creations are suspended",
    )
    assert guard.check(fleet_suspending("delete"), EXCESS, shrinking, NOW) == (
        "VMs or the scale set would be deleted while deletions are suspended",
    )


def test_frozen_condition_names_the_suspension() -> None:
    """The condition Frozen has the owner and reason of a suspension, and is also True for a suspended fleet."""
    fleet = fleet_suspending("create")
    status = compute_status(fleet, LACKING, planned(fleet, LACKING))
    frozen = next(one for one in status.conditions if one.type == "Frozen")
    assert (frozen.status, frozen.reason) == (ConditionStatus.TRUE, "Suspended")
    assert frozen.message == "creations are suspended by ana: the audit runs (and 1 more)"
    whole = replace(a_fleet(3), suspended=True)
    status = compute_status(whole, LACKING, planned(whole, LACKING))
    frozen = next(one for one in status.conditions if one.type == "Frozen")
    assert (frozen.status, frozen.reason) == (ConditionStatus.TRUE, "Suspended")
