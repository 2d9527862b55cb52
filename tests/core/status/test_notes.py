"""Notes of plans, and the example plan of the documentation."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.observed import Memory, Serials, UnavailableOffering
from controller.core.model.reasons import Reason
from controller.core.model.steps import Plan, Reservation, SpreadReport
from controller.core.plan import plan
from controller.spec.values import Hold, Limits, Override, Placement, ScaleIn, SizeChoice, Spot
from providers.base import Extension, Health, PowerState, Priority, ProvisioningState
from tests.harness.builders import (
    D2AS,
    D2S,
    NOW,
    TEMPLATE,
    a_fleet,
    a_lock,
    a_member,
    a_mixed_member,
    a_pool,
    members_in,
    observed,
    with_extensions,
)

FAILED = {"provisioning_state": ProvisioningState.FAILED}


def planned(replicas: int, *members: Any, **changes: Any) -> Plan:
    return plan(a_fleet(replicas), observed(members, **changes), Memory(), NOW)


def test_documented_example() -> None:
    """The documented example gives exactly this plan."""
    pool = a_pool(6, sizes=(SizeChoice(D2S, 0), SizeChoice(D2AS, 1)))
    members = [a_member(1, "1"), a_member(2, "1"), a_member(3, "2"), a_member(4, "3")]
    seen = observed(members, locks=[a_lock("web-000001")])
    seen = replace(seen, serials=None, scale_set=None)
    seen = replace(seen, members=(*seen.members[:3], a_member(6, "3")))
    made = plan(a_fleet(pools=(pool,)), seen, Memory(), NOW)
    assert [(create.zone, create.why) for create in made.creates] == [
        ("2", "no zone has fewer VMs than zone 2 (1; others 2 and 1)"),
        ("3", "zone 3 has the fewest VMs (1; others 2 and 2)"),
    ]
    assert [(one.instance, one.size, one.priority, one.reason) for one in made.creates] == [
        ("web-000007", D2S, Priority.REGULAR, Reason.SCALE_OUT),
        ("web-000008", D2S, Priority.REGULAR, Reason.SCALE_OUT),
    ]
    assert (made.desired, made.observed, made.unchanged, made.blocked) == (6, 4, 4, ())
    assert made.spread == SpreadReport(
        domain="zone",
        before={"1": 2, "2": 1, "3": 1},
        after={"1": 2, "2": 2, "3": 2},
        skew_before=1,
        skew_after=0,
        reachable_skew=0,
        wanted_skew=1,
    )
    assert made.notes == ("web-000001 is locked (CanNotDelete); it does not affect this plan",)
    assert (made.approval, made.next_pass_seconds) == (None, 30)
    assert made.reservation == Reservation(floor=7, next=7, floor_to=7, reserve_to=9)


def test_slow_creation_is_noted() -> None:
    """A running VM whose creation takes too long is named and not replaced."""
    made = planned(1, a_member(1, provisioning_state=ProvisioningState.CREATING))
    words = "web-000001 has been Creating for more than 30 minutes but is running; a running VM does not count as a failed creation"
    assert made.notes == ("1 VM is being created", words)


def test_creation_of_thirty_minutes() -> None:
    """After exactly 30 minutes a creation does not count as slow yet."""
    begun = NOW - timedelta(minutes=30)
    due = a_member(1, provisioning_state=ProvisioningState.CREATING, created_at=begun)
    assert planned(1, due).notes == ("1 VM is being created",)


@pytest.mark.parametrize(
    ("change", "note"),
    [
        (
            {"health": Health.UNHEALTHY},
            "web-000001 is unhealthy; Evenkeel does not replace it automatically; `evenkeel explain web/web-000001` says what to do",
        ),
        (
            {"power_state": PowerState.STOPPED},
            "web-000001 is stopped; Evenkeel does not start it; `evenkeel explain web/web-000001` says what to do",
        ),
        (
            {"power_state": PowerState.DEALLOCATED},
            "web-000001 is stopped; Evenkeel does not start it; `evenkeel explain web/web-000001` says what to do",
        ),
        (
            FAILED,
            "web-000001 is running, but its last operation or an extension failed; Evenkeel does not replace it",
        ),
        (
            {**FAILED, "power_state": PowerState.STOPPED},
            "web-000001 failed after it had run and may hold data; Evenkeel does not delete it",
        ),
        (
            {"provisioning_state": ProvisioningState.CREATING, "created_at": NOW},
            "1 VM is being created",
        ),
        (
            {"owned": False, "name": "other-1"},
            "other-1 is not managed by Evenkeel and not counted; to take it over, add it to spec.adopt",
        ),
        (
            {"protected": True},
            "web-000001 is protected from scale-in; it does not affect this plan",
        ),
    ],
)
def test_vm_that_needs_attention_is_noted(change: dict[str, Any], note: str) -> None:
    """Each VM that is not simply running has a note that says what happens to it."""
    owned = change.get("owned", True)
    made = planned(1 if owned else 0, a_member(1, **change))
    assert made.notes == (note,)


def test_deletions_in_progress_are_noted() -> None:
    """VMs that are being deleted are counted in a note."""
    made = planned(0, a_member(1, provisioning_state=ProvisioningState.DELETING))
    assert made.notes == ("1 VM is being deleted",)


def test_held_vm_is_noted() -> None:
    """A hold without effect on the plan is a note with its owner and reason."""
    made = planned(1, replace(a_member(1), hold=Hold("ops", "a backup runs")))
    assert made.notes == ("web-000001 is held by ops: a backup runs; it does not affect this plan",)


def test_unconfirmed_vm_is_noted() -> None:
    """A VM with an open serial number is noted as not yet confirmed."""
    late = observed([replace(a_member(1), listed=False)], serials=Serials(1, 2))
    made = plan(a_fleet(1), late, Memory(), NOW)
    assert made.notes == (
        "web-000001 is not yet confirmed as created; it does not affect this plan",
    )


def test_notes_show_three_names() -> None:
    """Of many names three are shown, and the number of others."""
    made = planned(0, *(a_member(n, owned=False, name=f"other-{n}") for n in range(1, 6)))
    assert made.notes == (
        "other-1, other-2, other-3 and 2 more are not managed by Evenkeel and not counted; to take them over, add them to spec.adopt",
    )


def test_three_names_are_shown() -> None:
    """Three names are shown in full."""
    made = planned(0, *(a_member(n, owned=False, name=f"other-{n}") for n in range(1, 4)))
    assert made.notes == (
        "other-1, other-2, other-3 are not managed by Evenkeel and not counted; to take them over, add them to spec.adopt",
    )


def test_each_protected_vm_is_noted() -> None:
    """A blocked deletion does not hide the notes about other protected VMs."""
    members = [a_member(1), a_member(2, protected=True), a_member(3), a_member(4)]
    fleet = a_fleet(3, placement=Placement(zones=("1",)), scale_in=ScaleIn(remove=("web-000001",)))
    seen = observed(members, locks=[a_lock("web-000001"), a_lock("web-000004")])
    made = plan(fleet, seen, Memory(), NOW)
    assert ([one.instance for one in made.blocked], made.notes) == (
        ["web-000001"],
        (
            "web-000002 is protected from scale-in; it does not affect this plan",
            "web-000004 is locked (CanNotDelete); it does not affect this plan",
        ),
    )


def test_override_without_effect_is_not_noted() -> None:
    """An override of the overshoot guard is noted only if the fleet has too many VMs."""
    until = Override("overshoot", "ana", NOW + timedelta(hours=1))
    fleet = a_fleet(1, limits=Limits(overrides=(until,)))
    assert plan(fleet, observed([a_member(1)]), Memory(), NOW).notes == ()


@pytest.mark.parametrize(
    ("count", "words"),
    [
        (1, "web-000001 lacks extensions"),
        (2, "web-000001, web-000002 lack extensions"),
    ],
)
def test_missing_extensions_are_noted(count: int, words: str) -> None:
    """VMs that are not running and lack extensions are named."""
    off = [a_member(n, extensions=(), power_state=PowerState.STOPPED) for n in range(1, count + 1)]
    pool = a_pool(count, template=with_extensions(TEMPLATE, "agent"))
    made = plan(a_fleet(pools=(pool,)), observed(off), Memory(), NOW)
    assert f"{words}, which can be installed only on running VMs" in made.notes


def test_failed_extension_without_reason_is_noted() -> None:
    """If Azure gives no reason for a failed extension, the note says so."""
    broken = a_member(1, extensions=(Extension("agent", ProvisioningState.FAILED),))
    assert (
        "web-000001: extension agent failed (Azure gives no reason); "
        "it is not in the spec, so that changes nothing"
    ) in planned(1, broken).notes


def test_unknown_locks_have_one_note() -> None:
    """Unknown locks are noted once, not for each VM."""
    made = planned(2, *members_in({"1": 1, "2": 1}), locks=None)
    assert made.notes == ("the locks could not be read, so no VM is deleted",)


@pytest.mark.parametrize(
    ("locked", "words"),
    [
        (False, "the skew is 3, above the maximum of 1"),
        (True, "the skew is 3, above the maximum of 1: some VMs must not be deleted"),
    ],
)
def test_skew_is_explained(locked: bool, words: str) -> None:
    """A skew above the maximum is noted, with the reason."""
    members = members_in({"1": 3})
    locks = [a_lock(member.name) for member in members] if locked else []
    fleet = a_fleet(3, placement=Placement(zones=("1", "2")))
    made = plan(fleet, observed(members, locks=locks), Memory(), NOW)
    assert words in made.notes


def test_skew_without_capacity() -> None:
    """If a zone has no capacity, the note says so."""
    memory = Memory((UnavailableOffering(None, D2S, None, NOW.replace(hour=13), "RegionFull"),))
    made = plan(a_fleet(4), observed(members_in({"1": 3})), memory, NOW)
    assert "the skew is 3, above the maximum of 1: a zone has no capacity" in made.notes


def test_possible_skew_is_noted() -> None:
    """If a lower skew was possible, the note has it."""
    members = [*members_in({"1": 4, "2": 1}), a_member(9, "2", health=Health.UNHEALTHY)]
    fleet = a_fleet(5, placement=Placement(zones=("1", "2")))
    made = plan(fleet, observed(members), Memory(), NOW)
    assert made.victims == ("web-000009",)
    assert "the skew will be 3 (1 would be possible), above the maximum of 1" in made.notes
    assert (made.spread.skew_after, made.spread.reachable_skew) == (3, 1)


@pytest.mark.parametrize(
    ("pool", "note"),
    [
        ("", "2 of 2 VMs will be Spot instead of 1; later scaling corrects this"),
        ("linux", "pool linux: 2 of 2 VMs will be Spot instead of 1; later scaling corrects this"),
    ],
)
def test_wrong_spot_mix_is_noted(pool: str, note: str) -> None:
    """A Spot mix that differs from the spec is noted."""
    members = [replace(a_mixed_member(n, str(n), "Spot"), pool=pool) for n in (1, 2)]
    fleet = a_fleet(pools=(a_pool(2, name=pool, spot=Spot(0, 50)),))
    made = plan(fleet, observed(members), Memory(), NOW)
    assert (made.steps, made.notes) == ((), (note,))


def test_spot_mix_is_noted_for_its_pool() -> None:
    """The note is about the pool with the wrong mix, not about other pools."""
    pools = (
        a_pool(0, name="plain"),
        a_pool(2, name="mixed", spot=Spot(0, 50)),
        a_pool(2, name="new", spot=Spot(0, 50)),
    )
    members = [replace(a_mixed_member(n, str(n), "Spot"), pool="mixed") for n in (1, 2)]
    made = plan(a_fleet(pools=pools), observed(members), Memory(), NOW)
    assert [create.pool for create in made.creates] == ["new", "new"]
    assert made.notes == (
        "pool mixed: 2 of 2 VMs will be Spot instead of 1; later scaling corrects this",
    )


def test_spot_mix_includes_new_vms() -> None:
    """New VMs count for the mix, and only the remaining difference is noted."""
    members = [a_mixed_member(n, str(n), "Regular") for n in (1, 2, 3)]
    even = plan(a_fleet(6, spot=Spot(0, 50)), observed(members), Memory(), NOW)
    assert [create.priority for create in even.creates] == [Priority.SPOT] * 3
    assert even.notes == ()
    odd = plan(a_fleet(4, spot=Spot(0, 50)), observed(members), Memory(), NOW)
    assert odd.notes == ("1 of 4 VMs will be Spot instead of 2; later scaling corrects this",)


def test_drifted_vm_is_noted() -> None:
    """A VM that differs from the template is noted."""
    made = planned(1, replace(a_member(1), fingerprint="v1:old"))
    assert made.notes == ("web-000001 differs from the template; Evenkeel does not replace it",)


@pytest.mark.parametrize(
    ("there", "runner_up"),
    [
        ({"1": 1, "2": 2}, "zone 2 has 2 VMs"),
        ({"1": 2, "2": 1}, "zone 1 has 2 VMs"),
        ({"1": 1, "2": 1}, "zone 1 is equal; this fleet prefers zone 2"),
    ],
)
def test_runner_up_of_place(there: dict[str, int], runner_up: str) -> None:
    """A creation names the place that came second, and why it did."""
    fleet = a_fleet(1 + sum(there.values()), placement=Placement(zones=("1", "2")))
    made = plan(fleet, observed(members_in(there)), Memory(), NOW)
    assert [step.runner_up for step in made.creates] == [runner_up]


def test_runner_up_by_class() -> None:
    """Where two zones hold as many, the one with fewer of the class comes first, and it says so."""
    members = [a_mixed_member(1, "1", "Spot"), a_mixed_member(2, "2", "Regular")]
    fleet = a_fleet(3, spot=Spot(0, 50), placement=Placement(zones=("1", "2")))
    made = plan(fleet, observed(members), Memory(), NOW)
    assert [(one.zone, one.priority, one.runner_up) for one in made.creates] == [
        ("2", Priority.SPOT, "zone 1 has as many VMs, but more Spot ones (1 instead of 0)")
    ]


def test_deleted_names_are_not_noted() -> None:
    """Names in ``scaleIn.remove`` that no longer exist need no note."""
    fleet = a_fleet(1, scale_in=ScaleIn(remove=("web-000077",)))
    made = plan(fleet, observed([a_member(1)], serials=Serials(78, 78)), Memory(), NOW)
    assert (made.steps, made.blocked, made.notes) == ((), (), ())


def test_protection_beside_a_scale_in() -> None:
    """A protected VM that a scale-in passes over is not said to have no effect on the plan."""
    fleet = a_fleet(2, holds={"web-000003": Hold("ops", "a backup runs")})
    made = plan(fleet, observed(members_in({"1": 3})), Memory(), NOW)
    assert "web-000003" not in made.victims
    assert [note for note in made.notes if "web-000003" in note] == [
        "web-000003 is held by ops: a backup runs"
    ]
