"""VMs that are being deleted: since when, how long other changes wait for them, and what is reported."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.core.context.pending_deletions import (
    STUCK_AFTER,
    after_clock_change,
    after_interrupted_pass,
    note_unanswered_deletes,
    remember,
    stuck_names,
)
from controller.core.model.observed import Memory
from controller.core.model.reasons import Prevented
from controller.core.model.serials import LATE_REQUEST
from controller.core.plan import plan
from controller.core.scaling import batches
from controller.spec.values import Quorum
from providers.base import ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_lock, a_member, members_in, observed

if TYPE_CHECKING:
    from controller.core.model.observed import Observed

DELETING = a_member(9, "3", provisioning_state=ProvisioningState.DELETING)
FIVE = members_in({"1": 2, "2": 2, "3": 1})
SEEN = observed([*FIVE, DELETING])
LONG_AGO = Memory(deleting_since=(("web-000009", NOW - STUCK_AFTER),))
JUST_NOW = Memory(deleting_since=(("web-000009", NOW - STUCK_AFTER + timedelta(seconds=1)),))


def test_start_of_deletion_is_remembered() -> None:
    """The time when a VM was first observed being deleted is kept until the VM is deleted."""
    first = remember(Memory(), SEEN, NOW)
    later = remember(first, SEEN, NOW + STUCK_AFTER)
    assert first.deleting_since == later.deleting_since == (("web-000009", NOW),)
    assert remember(later, observed(FIVE), NOW).deleting_since == ()


def test_clock_change_resets_times() -> None:
    """After the clock was set, earlier times are ignored; without a change they are kept."""
    assert after_clock_change(LONG_AGO, 0, NOW) is LONG_AGO
    searched = replace(LONG_AGO, orphans_searched_at=NOW)
    assert after_clock_change(searched, 0, NOW).orphans_searched_at == NOW
    later = remember(after_clock_change(searched, 1, NOW), SEEN, NOW)
    assert (stuck_names(later, NOW), later.orphans_searched_at, later.epoch) == (
        frozenset(),
        None,
        1,
    )


def test_deletion_is_stuck_after_30_minutes() -> None:
    """A deletion counts as stuck after exactly 30 minutes."""
    assert stuck_names(JUST_NOW, NOW) == frozenset()
    assert stuck_names(LONG_AGO, NOW) == {"web-000009"}


def test_stuck_deletion_allows_next_batch() -> None:
    """A deletion in progress delays the next batch; a stuck one does not."""
    waiting = plan(a_fleet(4), SEEN, JUST_NOW, NOW)
    ignoring = plan(a_fleet(4), SEEN, LONG_AGO, NOW)
    assert (waiting.deleting, waiting.stuck) == (("web-000009",), ())
    assert (ignoring.deleting, ignoring.stuck) == ((), ("web-000009",))
    assert batches.delete_batch(a_fleet(4), waiting) == ()
    assert batches.delete_batch(a_fleet(4), ignoring) == waiting.victims


def test_stuck_deletion_is_reported() -> None:
    """A stuck deletion is reported with the time when it was first observed."""
    (one,) = plan(a_fleet(5), SEEN, LONG_AGO, NOW).blocked
    assert (one.reason, one.instance, one.until) == (Prevented.STUCK, "web-000009", None)
    assert one.detail == (
        "it has been Deleting since 2026-11-21 11:30 UTC; other changes no longer wait for it. "
        "See Azure's activity log for the cause"
    )


def test_stuck_voter_delays_scale_in() -> None:
    """In a quorum fleet a stuck deletion still counts as a voter that is leaving."""
    voters = replace(a_fleet(3), quorum=Quorum())
    made = plan(voters, SEEN, LONG_AGO, NOW)
    assert made.victims == ()
    assert Prevented.QUORUM in {one.reason for one in made.blocked}


def unanswered(*names: str) -> Memory:
    """Memory of delete requests that got no response a minute ago."""
    return note_unanswered_deletes(Memory(), names, NOW - timedelta(minutes=1))


@pytest.mark.parametrize(
    ("seen", "later", "kept"),
    [
        (SEEN, LATE_REQUEST - timedelta(seconds=1), True),
        (SEEN, LATE_REQUEST, False),
        (observed(FIVE[1:]), timedelta(0), False),
    ],
    ids=["may still arrive", "too late", "VM deleted"],
)
def test_unanswered_deletions_are_remembered(seen: Observed, later: timedelta, kept: bool) -> None:
    """A delete request without a response is remembered while it may arrive and its VM exists."""
    name = FIVE[0].name
    memory = note_unanswered_deletes(Memory(), [name], NOW)
    assert remember(memory, seen, NOW + later).unanswered_deletes == (
        ((name, NOW),) if kept else ()
    )


def test_started_deletion_was_answered() -> None:
    """When a VM is being deleted, its request has arrived and is no longer remembered."""
    memory = note_unanswered_deletes(Memory(), [DELETING.name], NOW)
    assert remember(memory, SEEN, NOW).unanswered_deletes == ()


def test_interrupted_pass_leaves_requests_open() -> None:
    """After an interrupted pass, requests for its victims and for all open serial numbers may still arrive."""
    before = replace(unanswered("web-000001"), answered_creates=("web-000007",))
    after = after_interrupted_pass(before, ["web-000002"], NOW)
    assert after.unanswered_deletes == (*before.unanswered_deletes, ("web-000002", NOW))
    assert after.answered_creates == ()


def test_clock_change_keeps_unanswered_deletions() -> None:
    """After the clock was set, unanswered delete requests count from the next observation."""
    other_clock = after_clock_change(unanswered(FIVE[0].name), 1, NOW)
    assert remember(other_clock, SEEN, NOW - STUCK_AFTER).unanswered_deletes == (
        (FIVE[0].name, NOW - STUCK_AFTER),
    )


def test_unanswered_deletion_is_repeated_first() -> None:
    """A VM whose delete request got no response is deleted before any other."""
    usual = plan(a_fleet(4), observed(FIVE), Memory(), NOW)
    (other,) = {member.name for member in FIVE[-1:]} - set(usual.victims)
    again = plan(a_fleet(4), observed(FIVE), unanswered(other), NOW)
    assert again.victims == (other,)
    (step,) = again.deletes
    assert step.victims[0].why == "its deletion was requested before, without success so far"


def test_locked_vm_with_unanswered_deletion_counts() -> None:
    """If such a VM is now locked, its deletion may still arrive, so one VM fewer is deleted."""
    first = FIVE[0].name
    made = plan(a_fleet(3), observed(FIVE, locks=[a_lock(first)]), unanswered(first), NOW)
    assert len(made.victims) == 1
    assert [one.instance for one in made.blocked] == [first]
