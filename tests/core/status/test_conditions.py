"""Conditions from pass to pass: when they change, which spec they are about, and when they are Unknown."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.acceptance.accepted_specs import AcceptedSpec, Freeze, FreezeReason
from controller.core.model.conditions import TYPES, ConditionStatus
from controller.core.model.observed import Member, Memory
from controller.core.plan import plan
from controller.core.status.conditions import (
    ConditionHistory,
    PassFacts,
    StopCause,
    changed,
    conditions_after,
    spec_version,
    stop_cause,
)
from controller.core.status.status import Status, compute_status
from tests.harness.builders import NOW, a_fleet, a_lock, members_in, observed

EVEN = {"1": 2, "2": 2, "3": 2}
LATER = NOW + timedelta(minutes=5)
LATEST = NOW + timedelta(minutes=10)
DIGEST, OTHER = "a" * 64, "b" * 64
BROKEN = StopCause("SpecBroken", "web.yaml:7: replicas must be a number")


def status(replicas: int = 6, members: tuple[Member, ...] | None = None, **changes: Any) -> Status:
    fleet = a_fleet(replicas)
    seen = replace(observed(members_in(EVEN) if members is None else members), **changes)
    return compute_status(fleet, seen, plan(fleet, seen, Memory(), NOW))


def ready_facts(**over: Any) -> PassFacts:
    """The facts after a pass over a fleet that matches its spec."""
    return replace(PassFacts(DIGEST, status=status()), **over)


def summary(history: ConditionHistory, *names: str) -> list[str]:
    """``Ready=True AsDesired`` for each of the types."""
    found = [history.condition(name) for name in names]
    return [f"{one.type}={one.status} {one.reason}" for one in found]


def test_all_conditions_after_first_pass() -> None:
    """After the first pass a fleet has all conditions in a fixed order, each with a time and a generation."""
    history = conditions_after(None, ready_facts(), NOW)
    assert tuple(one.type for one in history.conditions) == TYPES
    assert {(one.since, one.generation) for one in history.conditions} == {(NOW, 1)}
    assert all(one.reason and one.message for one in history.conditions)


def test_conditions_before_first_observation() -> None:
    """Before the first observation all conditions that depend on one are Unknown."""
    history = conditions_after(None, PassFacts(DIGEST), NOW)
    unknown = {one.type for one in history.conditions if one.status is ConditionStatus.UNKNOWN}
    assert unknown == set(TYPES) - {"Stalled", "SpecValid", "Throttled"}
    ready, stalled = history.condition("Ready"), history.condition("Stalled")
    assert (ready.reason, ready.message) == ("NotLookedYet", "the fleet has not been observed yet")
    words = "retried automatically"
    assert (stalled.status, stalled.reason, stalled.message) == (
        ConditionStatus.FALSE,
        "Moving",
        words,
    )


def test_unknown_spec_is_not_invalid() -> None:
    """Without a known spec SpecValid is Unknown, and the spec version is empty."""
    condition = conditions_after(None, PassFacts(), NOW).condition("SpecValid")
    words = "no valid spec of this fleet is known"
    assert (condition.status, condition.reason, condition.message) == (
        ConditionStatus.UNKNOWN,
        "NoSpec",
        words,
    )
    unread = Freeze(FreezeReason.NOT_READ_YET, "because")
    assert spec_version(AcceptedSpec("k", "web", "/specs", None, unread, "content:1", NOW)) == ""


def test_fleet_is_not_throttled_by_default() -> None:
    """Without a throttled request Throttled is False."""
    condition = conditions_after(None, ready_facts(), NOW).condition("Throttled")
    words = "no request was throttled"
    assert (condition.status, condition.reason, condition.message) == (
        ConditionStatus.FALSE,
        "Clear",
        words,
    )


def test_time_changes_with_status_only() -> None:
    """``since`` changes with the status of a condition, not with its reason or message."""
    first = conditions_after(None, ready_facts(), NOW)
    fewer = ready_facts(status=status(6, members_in({"1": 2, "2": 2, "3": 1})))
    second = conditions_after(first, fewer, LATER)
    third = conditions_after(second, ready_facts(status=status(9)), LATEST)
    assert [one.condition("Ready").since for one in (first, second, third)] == [NOW, LATER, LATER]
    assert second.condition("Ready").message != third.condition("Ready").message
    assert third.condition("SpecValid").since == NOW


def test_generation_counts_specs() -> None:
    """Each change of the spec raises the generation, even a change back."""
    history = None
    seen = []
    for digest in (DIGEST, DIGEST, OTHER, DIGEST):
        history = conditions_after(history, ready_facts(digest=digest), NOW)
        seen.append(
            (history.generation, history.observed_generation, history.condition("Ready").generation)
        )
    assert seen == [(1, 1, 1), (1, 1, 1), (2, 2, 2), (3, 3, 3)]


def test_invalid_spec_freezes_fleet() -> None:
    """With an invalid spec SpecValid is False, and the other conditions are about the last valid one."""
    good = conditions_after(None, ready_facts(), NOW)
    held = conditions_after(good, ready_facts(freeze=BROKEN, spec_version="SpecBroken: 7"), LATER)
    assert summary(held, "Ready", "Reconciling", "Stalled", "SpecValid", "Frozen") == [
        "Ready=False SpecBroken",
        "Reconciling=False SpecBroken",
        "Stalled=True SpecBroken",
        "SpecValid=False SpecBroken",
        "Frozen=True SpecBroken",
    ]
    assert (held.generation, held.observed_generation) == (2, 1)
    assert (held.condition("SpecValid").generation, held.condition("Ready").generation) == (2, 1)
    again = conditions_after(held, ready_facts(digest=OTHER), LATEST)
    assert (again.generation, again.observed_generation) == (3, 3)
    assert summary(again, "SpecValid", "Frozen") == ["SpecValid=True Valid", "Frozen=False Clear"]


def test_unreadable_source_does_not_stall() -> None:
    """An unreadable source freezes the fleet, but needs no manual action and says nothing about the spec."""
    freeze = StopCause("SourceUnreadable", "/specs: no such directory", lasting=False)
    history = conditions_after(None, ready_facts(freeze=freeze), NOW)
    assert summary(history, "Ready", "Frozen", "Stalled", "SpecValid") == [
        "Ready=Unknown SourceUnreadable",
        "Frozen=True SourceUnreadable",
        "Stalled=False Moving",
        "SpecValid=True Valid",
    ]


def test_fleet_without_valid_spec() -> None:
    """A fleet that never had a valid spec is Unknown, Frozen and Stalled."""
    history = conditions_after(None, PassFacts(spec_version="x", freeze=BROKEN), NOW)
    assert (history.generation, history.observed_generation) == (1, 0)
    assert summary(history, "Ready", "SpecValid", "Stalled") == [
        "Ready=Unknown SpecBroken",
        "SpecValid=False SpecBroken",
        "Stalled=True SpecBroken",
    ]


@pytest.mark.parametrize(
    ("lasting", "stalled"), [(False, ConditionStatus.FALSE), (True, ConditionStatus.TRUE)]
)
def test_failed_observation_is_unknown(lasting: bool, stalled: ConditionStatus) -> None:
    """After a failed observation conditions are Unknown, and the fleet is Stalled only if it needs manual action."""
    before = conditions_after(None, ready_facts(), NOW)
    unread = StopCause("Unreachable", "the observation failed: no route", lasting=lasting)
    history = conditions_after(before, ready_facts(status=None, not_observed=unread), LATER)
    for name in ("Ready", "Reconciling", "SpreadSatisfied", "Locked", "QuotaBlocked", "Frozen"):
        one = history.condition(name)
        words = unread.detail if name == "Ready" else "not observed, see Ready"
        assert (one.status, one.since, one.message) == (ConditionStatus.UNKNOWN, LATER, words)
    assert history.condition("Stalled").status is stalled
    assert history.condition("SpecValid").status is ConditionStatus.TRUE


def test_refused_changes_replace_conditions() -> None:
    """Azure's answers to changes replace conditions of the observation before them."""
    no = StopCause("Locked", "ScopeLocked: no", lasting=False)
    limit = StopCause("Throttled", "TooManyRequests", lasting=False)
    history = conditions_after(None, ready_facts(refused=(("Locked", no),), throttled=limit), NOW)
    assert summary(history, "Locked", "Throttled") == [
        "Locked=True Locked",
        "Throttled=True Throttled",
    ]
    history = conditions_after(
        None, ready_facts(stalled=StopCause("NotRecorded", "the disk is full")), NOW
    )
    assert summary(history, "Stalled") == ["Stalled=True NotRecorded"]


def test_changed_conditions() -> None:
    """Only conditions with a new status count as changed; the first time those that are not False."""
    first = conditions_after(None, ready_facts(), NOW)
    assert [one.type for one in changed(None, first)] == ["Ready", "SpecValid", "SpreadSatisfied"]
    assert changed(first, conditions_after(first, ready_facts(), LATER)) == ()
    locked = ready_facts(status=status(0, locks=(a_lock("web-000001"),)))
    after = conditions_after(first, locked, LATER)
    assert [one.type for one in changed(first, after)] == ["Ready", "Reconciling", "Locked"]


@pytest.mark.parametrize("reason", list(FreezeReason))
def test_every_freeze_reason_is_shown(reason: FreezeReason) -> None:
    """Each reason for a freeze is shown in Frozen, and in Stalled if it needs manual action."""
    freeze = Freeze(reason, "because")
    in_force = AcceptedSpec("k", "web", "/specs", a_fleet(), freeze, "content:1", NOW)
    stop = stop_cause(in_force)
    history = conditions_after(
        None, ready_facts(freeze=stop, spec_version=spec_version(in_force)), NOW
    )
    assert history.condition("Frozen").reason == reason.value
    passing = reason.value in {"NotReadYet", "SourceUnreadable", "SourceIncomplete"}
    assert (history.condition("Stalled").status is ConditionStatus.TRUE) is not passing
    assert spec_version(in_force) == (a_fleet().spec_digest if passing else f"{reason}: because")
    assert stop_cause(replace(in_force, freeze=None)) is None


def test_approval_ends_a_freeze() -> None:
    """If a change that froze a fleet can be approved, Stalled says so."""
    freeze = Freeze(FreezeReason.NAME_MOVED, "because", token="0123456789ab")  # noqa: S106 -- not a secret
    stop = stop_cause(AcceptedSpec("k", "web", "/specs", a_fleet(), freeze, "content:1", NOW))
    stalled = conditions_after(None, ready_facts(freeze=stop), NOW).condition("Stalled")
    assert stalled.message == "the fleet stays frozen until the change is approved or undone"


def test_failed_observation_does_not_end_stalled() -> None:
    """A fleet that needs manual action still needs it after an observation failed, so its alert does not start again."""
    locked = StopCause("Locked", "a lock prevents the change")
    before = conditions_after(None, ready_facts(stalled=locked), NOW)
    unreachable = StopCause("Unreachable", "no answer", lasting=False)
    after = conditions_after(before, PassFacts(DIGEST, not_observed=unreachable), LATER)
    assert summary(after, "Ready", "Stalled") == [
        "Ready=Unknown Unreachable",
        "Stalled=True Locked",
    ]
    assert after.condition("Stalled").since == NOW
    assert summary(conditions_after(after, ready_facts(), LATEST), "Stalled") == [
        "Stalled=False Moving"
    ]
