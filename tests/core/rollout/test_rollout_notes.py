"""What people see of a rollout: how far it is, what it waits for, and whether they must act."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.core.model.conditions import ConditionStatus
from controller.core.model.observed import Serials
from controller.core.model.tag_values import format_time
from controller.core.model.tags import ADOPTED, DISRUPTIONS, LEAVING, REPLACES, ROLLOUT
from controller.core.rollout.progress import Pause, State
from controller.core.status.spec_match import will_change
from controller.core.status.status import Status, compute_status
from controller.formats.views.plan_rows import blocked_sentences, notes_of
from controller.spec.values import Process, Share, Suspension, UpdateStep
from providers.base import Health, PowerState, ProvisioningState
from tests.core.disruption.test_repair import NINE, ONE_FAILING, failing, fleet_of, plan_after
from tests.core.rollout.test_rollout import (
    CREATING,
    SIX,
    edited_pool,
    plan_with,
    progress,
    rolling,
    updated,
)
from tests.harness.builders import NOW, a_catalog, a_fleet, a_lock, a_member, observed

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.observed import Member
    from controller.core.model.steps import Plan

MARKED = {LEAVING: "1d"}
HOUR_AGO = NOW - timedelta(hours=1)


def status_of(made: Plan, members: Sequence[Member]) -> Status:
    """The status of a fleet that rolls out."""
    return compute_status(rolling(), observed(members), made)


def reason(status: Status, name: str) -> tuple[str, ConditionStatus]:
    """The reason and the status of a condition."""
    found = next(one for one in status.conditions if one.type == name)
    return found.reason, found.status


@pytest.mark.parametrize(
    ("members", "tag", "waits"),
    [
        (SIX, progress(), ""),
        ([*SIX, updated(7, "1", **CREATING)], progress() | MARKED, "web-000007 is being created"),
        (
            [*SIX[1:], updated(7, "1")],
            progress(serving_since=NOW - timedelta(minutes=2)),
            f"the new VMs must serve until {NOW + timedelta(minutes=3):%H:%M} UTC",
        ),
        (
            [*SIX[1:], updated(7, "1", health=Health.UNHEALTHY)],
            progress(),
            "web-000007 has the new template and does not serve",
        ),
        (SIX, progress(pause=Pause.ASKED), "it is paused"),
    ],
    ids=["begins", "creates", "observes", "unhealthy", "paused"],
)
def test_rollout_says_what_it_waits_for(
    members: Sequence[Member], tag: dict[str, str], waits: str
) -> None:
    """Each state of a rollout has its own sentence."""
    (found,) = plan_with(tag, members).rollouts
    assert found.waits == waits


def test_condition_names_the_rollout() -> None:
    """While a rollout observes its first VM, the fleet is Reconciling, although nothing is planned."""
    members = [*SIX[1:], updated(7, "1")]
    made = plan_with(progress(serving_since=NOW), members)
    status = status_of(made, members)
    assert made.steps == ()
    assert reason(status, "Reconciling") == ("RollingOut", ConditionStatus.TRUE)
    assert reason(status, "Stalled")[1] is ConditionStatus.FALSE
    assert "1 of 6 VMs is up to date" in status.mismatch


@pytest.mark.parametrize(
    "broken",
    [
        {"health": Health.UNHEALTHY},
        {"provisioning_state": ProvisioningState.FAILED, "power_state": PowerState.RUNNING},
    ],
    ids=["unhealthy", "failed extension"],
)
def test_rollout_with_a_broken_vm_is_stalled(broken: dict[str, object]) -> None:
    """A new VM that has not served for an hour needs a person if the rollout pauses for it. One that has just started does not."""
    for created, expected in ((HOUR_AGO, True), (NOW - timedelta(minutes=2), False)):
        members = [
            *SIX,
            updated(7, "1", created_at=created, tags={REPLACES: "web-000001"}, **broken),
        ]
        seen = MARKED | {DISRUPTIONS: f"?7:{format_time(created)}"}
        made = plan_with(progress(failed=1) | seen, members)
        made = plan_with({ROLLOUT: made.rollout, **seen}, members) if made.rollout else made
        status = status_of(made, members)
        assert (reason(status, "Stalled")[0] == "RolloutStuck") is expected
        assert will_change(made) is not expected
        assert all(one.lasting for one in status.mismatches if one.reason == "NotAsDesired") is (
            expected
        )


def test_held_rollout_needs_a_person() -> None:
    """A rollout that is paused, or whose last VM is locked, waits for a person and says why."""
    members = [SIX[0], *(updated(serial, str(serial % 3 + 1)) for serial in range(7, 12))]
    (found,) = plan_with(progress(step=2), members, locks=[a_lock("web-000001")]).rollouts
    assert found.held
    assert "lock" in found.waits
    made = plan_with(progress(pause=Pause.ASKED))
    assert status_of(made, SIX).summary == "Outdated"


def test_allowed_missing_vms_are_not_reported() -> None:
    """With maxUnavailable, a VM that is missing during a rollout causes no alert."""
    fleet = rolling(edited_pool(), max_surge=Share(0), max_unavailable=Share(1))
    for tag, missing in ((progress(), 0), (progress(State.IDLE), 1)):
        made = plan_with(tag, SIX[1:], fleet)
        assert compute_status(fleet, observed(SIX[1:]), made).missing == missing


def test_rollout_names_the_missing_capacity() -> None:
    """If no new VM can be created, the rollout waits for that, not for VMs that serve."""
    fleet = rolling(max_unavailable=Share(0))
    full = a_catalog(quotas={"cores": (12, 12)})
    made = plan_with(progress() | MARKED, SIX, fleet, catalog=full)
    assert made.creates == ()
    assert made.rollouts[0].waits == made.obstacles[0].detail


@pytest.mark.parametrize("tag", ["1A", "99a"], ids=["requested", "complete"])
def test_requested_replacement_is_in_progress(tag: str) -> None:
    """A fleet is Reconciling before a new VM is created in place of another, and until the record of that is removed."""
    made = plan_with({LEAVING: tag}, SIX, a_fleet(6))
    assert made.steps == ()
    assert reason(status_of(made, SIX), "Reconciling") == ("UnderWay", ConditionStatus.TRUE)


@pytest.mark.parametrize(
    "stopped",
    [
        {"suspended": True},
        {"absent": True},
        {"suspensions": (Suspension(Process.CREATE, "ana", "audit", NOW + timedelta(days=1)),)},
    ],
    ids=["suspended", "released", "no creations"],
)
def test_stopped_fleet_does_not_roll_out(stopped: dict[str, object]) -> None:
    """A fleet in which no VM may be created is not Reconciling because of its outdated VMs."""
    fleet = replace(rolling(), **stopped)
    status = compute_status(fleet, observed(SIX), plan_with(progress(), SIX, fleet))
    assert reason(status, "Reconciling")[1] is ConditionStatus.FALSE


def test_rollout_without_quota_is_not_reconciling() -> None:
    """A rollout that is Stalled is not in progress at the same time."""
    full = a_catalog(quotas={"cores": (12, 12)})
    made = plan_with(progress() | MARKED, SIX, rolling(max_unavailable=Share(0)), catalog=full)
    assert reason(status_of(made, SIX), "Reconciling")[1] is ConditionStatus.FALSE


def test_unhealthy_fleet_stalls_rollout() -> None:
    """While too many VMs are unhealthy, a rollout replaces only those, and needs a person if it cannot."""
    members = [failing(one) if number % 2 else one for number, one in enumerate(SIX)]
    assert plan_with(progress(), members).leaving == "2d"
    made = plan_with(progress(), members, locks=[a_lock(one.name) for one in members[1::2]])
    assert reason(status_of(made, members), "Stalled") == ("RolloutStuck", ConditionStatus.TRUE)
    assert made.rollouts[0].waits == "3 of 6 VMs are unhealthy"


@pytest.mark.parametrize(("minutes", "summary"), [(11, "Reconciling"), (21, "Stalled")])
def test_broken_successor_stalls_fleet(minutes: int, summary: str) -> None:
    """A requested replacement needs a person if its new VM does not serve after the progress deadline."""
    created = NOW - timedelta(minutes=minutes)
    members = [*SIX, failing(a_member(7, "1", tags={REPLACES: "web-000001"}, created_at=created))]
    made = plan_with({LEAVING: "1a"}, members, a_fleet(6))
    assert compute_status(a_fleet(6), observed(members), made).summary == summary


def test_skipped_vm_is_listed_as_blocked() -> None:
    """A lock that keeps a VM out of a rollout is a blocked change, which stalls nothing."""
    made = plan_with(progress(), locks=[a_lock("web-000001")])
    assert reason(status_of(made, SIX), "Locked")[1] is ConditionStatus.TRUE
    assert status_of(made, SIX).summary == "Reconciling"
    assert "does not affect" not in " ".join(made.notes)


def test_paused_rollout_excuses_no_missing_vm() -> None:
    """A VM that is missing while a rollout is paused is reported in spite of maxUnavailable."""
    fleet = rolling(max_unavailable=Share(1))
    made = plan_with(progress(pause=Pause.ASKED), SIX[1:], fleet)
    assert compute_status(fleet, observed(SIX[1:]), made).missing == 1


def test_replaced_vms_need_no_work() -> None:
    """No note asks to delete or tag a VM that repair or a rollout will replace."""
    due = f"{NOW + timedelta(minutes=7):%H:%M} UTC"
    assert plan_after(3, ONE_FAILING).notes == (
        f"web-000001 is unhealthy; unless it recovers, it is replaced at {due}",
    )
    made = plan_with(
        progress(), [failing(SIX[0]), *SIX[1:]], replace(rolling(), tags={"team": "b"})
    )
    assert "yourself" not in " ".join(made.notes)


def test_long_step_has_a_date() -> None:
    """A step that ends on another day names that day."""
    fleet = rolling(steps=(UpdateStep(Share(1), 2880),))
    made = plan_with(progress(serving_since=NOW), [*SIX[1:], updated(7, "1")], fleet)
    assert f"{NOW + timedelta(days=2):%Y-%m-%d}" in made.rollouts[0].waits


def test_adopted_vm_is_not_updated() -> None:
    """A rollout does not count a VM whose template is unknown as up to date."""
    members = [a_member(1, "1", tags={ADOPTED: "web-000001"}), *SIX[1:]]
    assert plan_with(progress(), members).rollouts[0].updated == 0


def test_unreadable_locks_block_rollout() -> None:
    """Locks that cannot be read stall a rollout, unless it is paused anyway."""
    made = plan_with(progress(), locks=None)
    assert reason(status_of(made, SIX), "Stalled") == ("LocksUnreadable", ConditionStatus.TRUE)
    assert plan_with(progress(pause=Pause.ASKED), locks=None).obstacles == ()


def test_rollout_waits_for_retried_creations() -> None:
    """A rollout whose VMs may still get a late creation request continues automatically at a known time."""
    made = plan_with(progress(), serials=Serials(1, 7), reserved_at=NOW, retried_at=NOW)
    assert reason(status_of(made, SIX), "Reconciling") == ("RollingOut", ConditionStatus.TRUE)
    assert made.continues_at


def test_obstacle_of_rollout_is_printed_once() -> None:
    """The note on a rollout does not repeat a lock or quota that is listed as blocked."""
    full = a_catalog(quotas={"cores": (12, 12)})
    for made in (
        plan_with(progress(), locks=[a_lock(one.name) for one in SIX]),
        plan_with(progress() | MARKED, SIX, rolling(max_unavailable=Share(0)), catalog=full),
    ):
        text = " ".join([*blocked_sentences(made), *notes_of(made)])
        assert text.count(made.blocked[0].detail) == 1
        assert "0 of 6 VMs are up to date" in text


@pytest.mark.parametrize("process", [Process.DELETE, Process.REPAIR])
def test_suspended_repair_is_announced(process: Process) -> None:
    """The note on an unhealthy VM says that repair replaces it after a suspension."""
    fleet = fleet_of(9, suspensions=(Suspension(process, "ana", "", NOW + timedelta(days=1)),))
    note = plan_after(3, ONE_FAILING, fleet).notes[-1]
    assert note.startswith("web-000001 is unhealthy")
    assert "postponed" in note or "suspended by ana" in note


def test_repairs_share_one_note() -> None:
    """All VMs that repair will replace are named in one note."""
    (note,) = plan_after(3, [*ONE_FAILING[:-1], failing(NINE[-1])]).notes
    assert note.startswith("web-000001, web-000009 are unhealthy; unless they recover")
