"""The deletion of a fleet: mark, hold time, VMs, scale set, and what prevents each step."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any

import pytest

from controller.core.cleanup.fleet_deletion import MARK_VALIDITY, MAX_CLOCK_SKEW
from controller.core.model import tags
from controller.core.model.observed import Member, Memory, Observed, Serials
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.steps import Delete, DeleteSet, MarkSet, Victim
from controller.core.plan import plan
from controller.core.protection import limits
from controller.spec.values import Fleet, Hold, Process, Suspension
from providers.base import Lock, LockLevel, ProvisioningState
from tests.core.cleanup.ending_fleets import (
    DELETED,
    DUE,
    HOLD,
    HOLD_WORDS,
    LATER,
    MARK_STEP,
    NO_MARKS,
    ON_GROUP,
    THREE,
    blocked_reasons,
    observed_fleet,
    planned,
)
from tests.harness.builders import (
    NOW,
    REF,
    a_fleet,
    a_lock,
    a_member,
    a_scale_set,
    members_in,
    observed,
)

SUSPENDED = (Suspension(Process.DELETE, "ana", "audit", LATER),)


@pytest.mark.parametrize("seen", NO_MARKS)
def test_fleet_is_marked_first(seen: Observed) -> None:
    """Without a valid mark of the present spec the scale set is marked and no VM is deleted."""
    made = planned(DELETED, seen)
    (step,) = made.steps
    assert isinstance(step, MarkSet)
    assert step.marked
    assert step.why.endswith(HOLD_WORDS)
    assert [(one.reason, one.until) for one in made.blocked] == [
        (Prevented.TOMBSTONE_HOLD, NOW + HOLD)
    ]
    assert (made.desired, made.observed) == (0, 3)


def test_weekly_run_names_the_expired_mark() -> None:
    """If no pass ran while the mark was valid, the next one says so, and how soon another must follow."""
    made = planned(DELETED, observed_fleet(since=NOW - timedelta(days=7)))
    (step,) = made.steps
    assert isinstance(step, MarkSet)
    assert step.why == (
        f"marked for deletion again, because the last mark of 2026-11-14 12:00 UTC has expired; {HOLD_WORDS}"
    )


def test_interrupted_spec_is_marked_again() -> None:
    """If the spec was missing or invalid since the mark, the hold time starts again."""
    seen = observed_fleet(since=DUE)
    made = planned(replace(DELETED, in_force_since=DUE + timedelta(seconds=1)), seen)
    (step,) = made.steps
    assert isinstance(step, MarkSet)
    assert step.why == (
        "marked for deletion again, because the spec was missing, invalid or different since the last mark; "
        f"{HOLD_WORDS}"
    )
    assert made.victims == ()
    assert len(planned(replace(DELETED, in_force_since=DUE), seen).victims) == 3


@pytest.mark.parametrize(
    ("since", "deleted"),
    [(NOW + MAX_CLOCK_SKEW, False), (DUE, True), (NOW - HOLD - MARK_VALIDITY, True)],
)
def test_valid_marks(since: datetime, *, deleted: bool) -> None:
    """A mark is valid for a day after the hold time, and if it lies in the future by no more than clocks differ."""
    made = planned(DELETED, observed_fleet(since=since))
    assert (MARK_STEP in made.steps, len(made.victims)) == (False, 3 if deleted else 0)
    assert [one.until for one in made.blocked] == ([] if deleted else [since + HOLD])


def test_nothing_is_deleted_in_hold_time() -> None:
    """During the hold time nothing is deleted, and the plan says when it ends and how to cancel."""
    since = DUE + timedelta(seconds=1)
    made = planned(DELETED, observed_fleet(since=since))
    (one,) = made.blocked
    assert (made.steps, one.until) == ((), since + HOLD)
    assert one.detail == (
        "3 VMs and the scale set will be deleted 10 minutes after the mark; "
        "state: Present cancels that"
    )
    assert made.next_pass_seconds == 15
    assert "the fleet has been marked for deletion since 2026-11-21 11:50:01 UTC" in made.notes


@pytest.mark.parametrize(
    ("members", "words"),
    [
        ((), "the empty scale set"),
        (THREE[:1], "1 VM and the scale set"),
        (THREE[:2], "2 VMs and the scale set"),
    ],
)
def test_hold_names_what_will_be_deleted(members: tuple[Member, ...], words: str) -> None:
    """During the hold time the plan says how many VMs will be deleted with the scale set."""
    (one,) = planned(DELETED, observed_fleet(members, since=NOW)).blocked
    assert one.detail.startswith(f"{words} will be deleted 10 minutes after the mark")


@pytest.mark.parametrize(
    ("locked", "words"),
    [(1, "2 VMs will be deleted"), (3, "the deletion of the fleet will begin")],
)
def test_hold_does_not_announce_blocked_deletions(locked: int, words: str) -> None:
    """A locked VM and its scale set are not among what will be deleted after the hold time."""
    locks = tuple(a_lock(one.name) for one in THREE[:locked])
    *_, hold = planned(DELETED, observed_fleet(since=NOW, locks=locks)).blocked
    assert hold.detail.startswith(f"{words} 10 minutes after the mark")


def test_vms_are_deleted_after_hold_time() -> None:
    """After the hold time all VMs are deleted, with the time since when the spec asks for it."""
    made = planned(DELETED, observed_fleet(since=DUE))
    why = "the fleet is being deleted: state: Absent since 2026-11-21 11:50:00 UTC"
    victims = tuple(Victim(one.name, why) for one in THREE)
    assert made.steps == (Delete(Reason.TOMBSTONE, victims, inferred=False),)
    assert (made.blocked, made.unchanged, made.approval) == ((), 0, None)


def test_edited_spec_keeps_the_mark() -> None:
    """The mark identifies the scale set: a new label or build number does not restart the hold time."""
    edited = replace(DELETED, spec_digest="2" * 64)
    assert len(planned(edited, observed_fleet(since=DUE)).victims) == 3


def test_mark_of_version_0_1_0() -> None:
    """A mark of version 0.1.0 has the digest of the spec, and is valid for that spec."""
    old = observed_fleet(mark=f"{DUE.isoformat()};{DELETED.spec_digest[:16]}")
    assert len(planned(DELETED, old).victims) == 3
    assert planned(replace(DELETED, spec_digest="2" * 64), old).steps == (MARK_STEP,)


def test_corrected_clock_restarts_hold_time() -> None:
    """If the clock was corrected after the mark, the hold time counts from the correction."""
    believed = NOW - timedelta(minutes=3)
    made = planned(DELETED, replace(observed_fleet(since=DUE - HOLD), clock_since=believed))
    assert (made.steps, [one.until for one in made.blocked]) == ((), [believed + HOLD])


def test_hold_time_of_the_spec_counts() -> None:
    """A longer hold time in the spec is respected."""
    longer = replace(DELETED, deletion_hold_minutes=20)
    assert planned(longer, observed_fleet(since=DUE)).steps == ()
    assert len(planned(longer, observed_fleet(since=DUE - HOLD)).victims) == 3


@pytest.mark.parametrize(
    ("changes", "fleet", "reason"),
    [
        ({"locks": [a_lock("web-000001")]}, DELETED, "Locked"),
        ({}, replace(DELETED, holds={"web-000001": Hold("ops", "backup", LATER)}), "Held"),
    ],
)
@pytest.mark.parametrize("since", [None, NOW, DUE])
def test_protected_vms_are_named_early(
    changes: dict[str, Any], fleet: Fleet, reason: str, since: datetime | None
) -> None:
    """Locked and held VMs are reported before the hold time is over, and are never deleted."""
    made = planned(fleet, observed_fleet(since=since, **changes))
    kept = next(one for one in made.blocked if one.instance == "web-000001")
    assert (kept.reason.value, kept.until) == (reason, LATER if reason == "Held" else None)
    assert "web-000001" not in made.victims


def test_large_fleet_deletion_needs_approval() -> None:
    """Deleting more than ten VMs needs an approval, which can be given during the hold time."""
    twelve = members_in({"1": 4, "2": 4, "3": 4})
    early = planned(DELETED, observed_fleet(twelve, since=NOW))
    assert early.approval is not None
    assert (early.approval.given, early.steps) == (False, ())
    approved = replace(DELETED, approval=early.approval.token)
    late = planned(approved, observed_fleet(twelve, since=DUE))
    assert late.approval is not None
    assert (late.approval.given, len(late.victims)) == (True, 12)


def test_empty_scale_set_is_deleted() -> None:
    """When no VM is left, the scale set is deleted."""
    made = planned(DELETED, observed_fleet((), since=DUE))
    why = "the fleet is being deleted and has no VMs left"
    assert made.steps == (DeleteSet(Reason.TOMBSTONE, why),)


ON_SET = Lock(LockLevel.CAN_NOT_DELETE, REF.id)
INSIDE = Lock(LockLevel.CAN_NOT_DELETE, REF.id + "/extensions/x")
ELSEWHERE = Lock(LockLevel.CAN_NOT_DELETE, REF.id + "-other")


@pytest.mark.parametrize("lock", [ON_SET, INSIDE, ON_GROUP])
def test_locked_scale_set_is_kept(lock: Lock) -> None:
    """A lock on the scale set, in it or above it keeps it, and the plan says so."""
    made = planned(DELETED, observed_fleet((), since=DUE, locks=[lock]))
    assert (made.steps, blocked_reasons(made)) == ((), [(None, "Locked")])


def test_lock_on_similar_name_is_ignored() -> None:
    """A lock on another scale set with a similar name has no effect."""
    assert len(planned(DELETED, observed_fleet((), since=DUE, locks=[ELSEWHERE])).steps) == 1


def test_unreadable_locks_keep_scale_set() -> None:
    """The scale set is kept while the locks cannot be read."""
    made = planned(DELETED, observed_fleet((), since=DUE, locks=None))
    assert (made.steps, blocked_reasons(made)) == ((), [(None, "LocksUnreadable")])


def test_unmanaged_vm_keeps_scale_set() -> None:
    """An unmanaged VM is not deleted, so the scale set is kept too."""
    unmanaged = a_member(9, owned=False, name="legacy")
    made = planned(DELETED, observed_fleet((unmanaged,), since=DUE))
    assert (made.steps, blocked_reasons(made)) == ((), [("legacy", "NotOurs")])
    words = "it is not managed by Evenkeel, so it and the scale set are kept"
    assert made.blocked[0].detail == words


def test_absent_fleet_adopts_no_vm() -> None:
    """A VM in ``spec.adopt`` is not adopted by a fleet that is being deleted."""
    unmanaged = a_member(9, owned=False, name="legacy")
    made = planned(
        replace(DELETED, adopt=("legacy",)), observed_fleet((*THREE, unmanaged), since=DUE)
    )
    assert [type(step) for step in made.steps] == [Delete]
    assert "legacy" not in made.victims


def test_open_serials_keep_scale_set() -> None:
    """While a creation may still be in progress the empty scale set is kept."""
    seen = replace(
        observed_fleet((), since=DUE, scale_set=a_scale_set(5, 4)),
        serials=Serials(4, 5),
        reserved_at=NOW,
    )
    made = planned(DELETED, seen)
    assert (made.steps, made.next_pass_seconds) == ((), 15)


def test_plan_waits_for_scale_set_deletion() -> None:
    """While Azure deletes the scale set nothing is planned, and the deletion is reported."""
    seen = observed_fleet((), since=DUE)
    assert seen.scale_set is not None
    going = replace(seen.scale_set, provisioning_state=ProvisioningState.DELETING)
    made = planned(DELETED, replace(seen, scale_set=going))
    assert (made.steps, made.blocked, made.scale_set_deleting) == ((), (), True)
    assert made.notes == ("the fleet is being deleted: its scale set is being deleted",)


def test_deleted_fleet_needs_nothing() -> None:
    """Without a scale set nothing is planned."""
    made = planned(DELETED, observed(exists=False, scale_set=None))
    assert (made.steps, made.blocked, made.desired) == ((), (), 0)
    assert made.notes == ("the fleet is deleted: it has neither VMs nor a scale set",)


def test_suspended_deletions_keep_everything() -> None:
    """While deletions are suspended neither VMs nor the scale set are deleted."""
    suspended = replace(DELETED, suspensions=SUSPENDED)
    with_members = planned(suspended, observed_fleet(since=DUE))
    assert {reason for _, reason in blocked_reasons(with_members)} == {"Suspended"}
    empty = planned(suspended, observed_fleet((), since=DUE))
    assert (with_members.steps, empty.steps) == ((), ())
    assert blocked_reasons(empty) == [(None, "Suspended")]


@pytest.mark.parametrize(
    "fleet",
    [
        a_fleet(3),
        a_fleet(3, absent=True),
        a_fleet(3, suspended=True),
        replace(DELETED, suspended=True),
    ],
)
def test_cancelled_deletion_removes_mark(fleet: Fleet) -> None:
    """Present, Retain and a suspension remove the mark, so that a later deletion has its full hold time."""
    made = planned(fleet, observed_fleet(since=DUE))
    why = "the spec no longer asks for the deletion of the fleet, so its deletion mark is removed"
    assert made.steps == (MarkSet(Reason.TOMBSTONE_CANCELLED, why, marked=False),)


@pytest.mark.parametrize("is_suspended", [False, True])
def test_frozen_fleet_keeps_its_mark(*, is_suspended: bool) -> None:
    """A suspension allows no change that the freeze of the fleet forbids."""
    frozen = a_fleet(3, is_frozen=True, suspended=is_suspended)
    assert planned(frozen, observed_fleet(since=DUE)).steps == ()


def test_plan_hash_ignores_time() -> None:
    """A plan that marks the scale set has the same hash a minute later."""
    later = replace(observed_fleet(), observed_at=NOW + timedelta(minutes=1))
    again = plan(DELETED, later, Memory(), later.observed_at)
    assert planned(DELETED, observed_fleet()).hash == again.hash


def test_mark_time_is_rounded_up() -> None:
    """The time in the mark is rounded up to a full second, so the hold time is never too short."""
    words = tags.tombstone_mark(DELETED, NOW + timedelta(microseconds=1))
    mark = tags.parse_tombstone(words)
    assert mark is not None
    assert mark.since == NOW + timedelta(seconds=1)


def test_token_does_not_depend_on_mark() -> None:
    """The approval token depends on the spec, not on the mark."""
    assert limits.approval_token(DELETED) == limits.approval_token(replace(DELETED, approval="x"))
