"""Failed creations and evicted Spot VMs are deleted, and replaced in the same plan."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.observed import FailedDelete, Member, Memory
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.steps import Tag
from controller.core.model.tags import HOLD, parse_hold
from controller.core.plan import plan
from controller.spec.values import Hold, Limits, Override, Spot
from providers.base import Failure, Health, PowerState, Priority, ProvisioningState
from providers.operations import PowerOperation
from providers.simulated.world.scenario import CapacityLimit
from tests.harness.builders import (
    NOW,
    a_catalog,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    members_in,
    observed,
)
from tests.harness.running_fleet import RunningFleet, template, vm

FAILED: dict[str, Any] = {
    "provisioning_state": ProvisioningState.FAILED,
    "power_state": PowerState.UNKNOWN,
    "created_at": NOW - timedelta(minutes=5),
}
# Old enough that the zone is used again.
REFUSED = Failure("ZonalAllocationFailed", "There is no room.", NOW - timedelta(hours=3))
NOT_ALLOCATED = {**FAILED, "failure": REFUSED}
WITHOUT_ERROR = {**NOT_ALLOCATED, "failure": None}
NO_POWER_STATE: dict[str, Any] = {"power_state": PowerState.UNKNOWN}
HUNG: dict[str, Any] = {
    "provisioning_state": ProvisioningState.CREATING,
    "power_state": PowerState.CREATING,
    "created_at": NOW - timedelta(minutes=31),
}
EVICTED: dict[str, Any] = {
    "priority": Priority.SPOT,
    "power_state": PowerState.DEALLOCATED,
}
LAST_MAY = NOW - timedelta(days=200)
LATER = NOW + timedelta(hours=1)


def unhealthy(count: int, first: int) -> list[Member]:
    """Running VMs that are reported unhealthy."""
    return [a_member(first + n, health=Health.UNHEALTHY) for n in range(count)]


@pytest.mark.parametrize(
    ("state", "reason", "inferred"),
    [
        (NOT_ALLOCATED, Reason.FAILED_CREATE, False),
        ({**WITHOUT_ERROR, "power_state": PowerState.STOPPED}, Reason.FAILED_CREATE, False),
        (WITHOUT_ERROR, Reason.FAILED_CREATE, True),
        (FAILED, Reason.FAILED_CREATE, True),
        ({**FAILED, "created_at": None}, Reason.FAILED_CREATE, True),
        (EVICTED, Reason.EVICTED, True),
        (HUNG, Reason.FAILED_CREATE, True),
    ],
)
def test_failed_vm_is_replaced(state: dict[str, Any], reason: Reason, inferred: bool) -> None:
    """A failed or evicted VM is deleted, and its replacement names it."""
    members = [*members_in({"2": 1, "3": 1}), a_member(9, "1", **state)]
    made = plan(a_fleet(3), observed(members), Memory(), NOW)
    (step,) = made.deletes
    assert (step.reason, step.inferred, made.victims) == (reason, inferred, ("web-000009",))
    assert [(one.zone, one.reason, one.replaces) for one in made.creates] == [
        ("1", reason, "web-000009")
    ]


@pytest.mark.parametrize(
    ("state", "why"),
    [
        (WITHOUT_ERROR, "its creation failed"),
        (HUNG, "it has been Creating for more than 30 minutes"),
        (
            NOT_ALLOCATED,
            "its creation failed: ZonalAllocationFailed",
        ),
        (EVICTED, "Azure evicted it, and it is deallocated"),
    ],
)
def test_reason_names_azure_error(state: dict[str, Any], why: str) -> None:
    """The reason of a deletion contains Azure's error code if there is one."""
    made = plan(a_fleet(1), observed([a_member(1, **state)]), Memory(), NOW)
    assert [victim.why for victim in made.deletes[0].victims] == [why]


@pytest.mark.parametrize(
    ("state", "left"),
    [
        ({"provisioning_state": ProvisioningState.FAILED}, 1),
        (
            {"provisioning_state": ProvisioningState.FAILED, "power_state": PowerState.STOPPED},
            1,
        ),
        ({"power_state": PowerState.DEALLOCATED}, 1),
        ({"health": Health.UNHEALTHY}, 1),
        (
            {
                **NOT_ALLOCATED,
                "failure": Failure("OSProvisioningTimedOut", "The VM did not answer."),
            },
            1,
        ),
        ({**FAILED, "failure": Failure("VMExtensionProvisioningError", "It failed.")}, 1),
        ({**FAILED, "created_at": LAST_MAY}, 1),
        ({**NOT_ALLOCATED, "created_at": LAST_MAY}, 1),
        ({**EVICTED, "power_state": PowerState.DEALLOCATING}, 1),
        ({**EVICTED, "provisioning_state": ProvisioningState.UPDATING}, 1),
        ({**EVICTED, "document": {"evictionPolicy": "Delete"}}, 1),
    ],
)
def test_vms_with_data_are_kept(state: dict[str, Any], left: int) -> None:
    """Failed VMs that run or may have data are reported and kept."""
    made = plan(a_fleet(left), observed([a_member(1, **state)]), Memory(), NOW)
    assert made.steps == ()
    assert [note for note in made.notes if note.startswith("web-000001 ")] != []


@pytest.mark.parametrize("state", [WITHOUT_ERROR, FAILED, {**HUNG, **NO_POWER_STATE}])
def test_unknown_power_states_prevent_deletion(state: dict[str, Any]) -> None:
    """If a provisioned VM has no power state, VMs without one in the same domain are not deleted."""
    members = [a_member(1, "1", **NO_POWER_STATE), a_member(2, "1", **state), a_member(3, "2")]
    made = plan(a_fleet(3), observed(members), Memory(), NOW)
    assert made.steps == ()
    assert [(one.instance, one.reason) for one in made.blocked] == [
        ("web-000002", Prevented.POWER_UNKNOWN)
    ]
    elsewhere = [a_member(1, "2", **NO_POWER_STATE), a_member(2, "1", **state), a_member(3, "2")]
    assert plan(a_fleet(3), observed(elsewhere), Memory(), NOW).victims == ("web-000002",)


def test_removed_pool_shows_hidden_power_states() -> None:
    """A provisioned VM without a power state prevents an inferred deletion also if its pool is no longer in the spec."""
    first = a_member(1, "1", **NO_POWER_STATE)
    instance = replace(first.instance, tags={**first.instance.tags, "evenkeel-pool": "old"})
    members = [replace(first, instance=instance, pool="old"), a_member(2, "1", **WITHOUT_ERROR)]
    made = plan(a_fleet(1), observed([*members, a_member(3, "2")]), Memory(), NOW)
    assert not any(step.inferred for step in made.deletes)


def test_unallocated_vm_needs_no_power_state() -> None:
    """A VM that was not allocated is deleted even if power states are missing."""
    members = [a_member(1, "1", **NO_POWER_STATE), a_member(2, "1", **NOT_ALLOCATED)]
    assert plan(a_fleet(2), observed(members), Memory(), NOW).victims == ("web-000002",)


def test_hung_creation_needs_no_power_state() -> None:
    """A hung creation with a power state is deleted even if another VM has none."""
    members = [a_member(1, "1", **NO_POWER_STATE), a_member(2, "1", **HUNG)]
    assert plan(a_fleet(2), observed(members), Memory(), NOW).victims == ("web-000002",)


def test_guard_checks_power_states() -> None:
    """The guard rejects deletions of VMs without a power state where no VM has one."""
    failed = a_member(2, "1", **WITHOUT_ERROR)
    with_power = observed([a_member(1, "1"), failed])
    made = plan(a_fleet(2), with_power, Memory(), NOW)
    without_power = observed([a_member(1, "1", **NO_POWER_STATE), failed])
    assert guard.check(a_fleet(2), with_power, made, NOW) == ()
    assert guard.check(a_fleet(2), without_power, made, NOW) == (
        "web-000002 would be deleted as never started, but provisioned VMs in the same place show no power state either",
    )


def test_surplus_failed_vms_are_not_replaced() -> None:
    """If fewer VMs are wanted, failed ones are deleted and not replaced."""
    members = [
        *members_in({"1": 1, "2": 1}),
        a_member(8, "3", **NOT_ALLOCATED),
        a_member(9, "3", **NOT_ALLOCATED),
    ]
    made = plan(a_fleet(2), observed(members), Memory(), NOW)
    assert (made.victims, made.creates) == (("web-000008", "web-000009"), ())


@pytest.mark.parametrize(("regular", "spot"), [(1, 2), (2, 1)])
def test_failed_vm_keeps_its_priority(regular: int, spot: int) -> None:
    """An evicted Spot VM and a failed Regular VM are each replaced by one of the same priority."""
    members = [a_member(regular, "1", **NOT_ALLOCATED), a_member(spot, "2", **EVICTED)]
    made = plan(a_fleet(2, spot=Spot(1)), observed(members), Memory(), NOW)
    assert {one.replaces: one.priority for one in made.creates} == {
        f"web-{regular:06d}": Priority.REGULAR,
        f"web-{spot:06d}": Priority.SPOT,
    }


def test_spot_vm_is_replaced_by_regular() -> None:
    """If a fleet no longer uses Spot, an evicted VM is replaced by a Regular one."""
    made = plan(a_fleet(1), observed([a_member(1, **EVICTED)]), Memory(), NOW)
    (step,) = made.creates
    assert (step.replaces, step.priority) == ("web-000001", Priority.REGULAR)


def test_evicted_zone_is_restored() -> None:
    """If all Spot VMs of a zone are evicted, they are replaced at once, and deleted one after the other."""
    regular = members_in({"1": 2, "2": 2, "3": 2})
    spot = members_in({"1": 2, "3": 2}, first=7, priority=Priority.SPOT)
    deleted = members_in({"2": 2}, first=11, **EVICTED)
    made = plan(a_fleet(12, spot=Spot(6)), observed([*regular, *spot, *deleted]), Memory(), NOW)
    assert made.victims == ("web-000011",)
    assert [(one.instance, one.reason, one.optional) for one in made.blocked] == [
        ("web-000012", Prevented.MAX_DELETE, True)
    ]
    assert Counter((one.zone, one.priority) for one in made.creates) == {("2", Priority.SPOT): 2}
    assert made.spread.after == {"1": 4, "2": 4, "3": 4}


@pytest.mark.parametrize(
    ("state", "replaced"),
    [
        (NOT_ALLOCATED, True),
        ({**WITHOUT_ERROR, "power_state": PowerState.STOPPED}, True),
        (EVICTED, True),
        (WITHOUT_ERROR, False),
        (HUNG, False),
    ],
)
def test_locked_vm_that_is_off_is_replaced(state: dict[str, Any], replaced: bool) -> None:
    """A failed VM with a lock is replaced, unless it may run or may still be created."""
    seen = observed([a_member(1, **state)], locks=[a_lock("web-000001")])
    made = plan(a_fleet(1), seen, Memory(), NOW)
    assert (made.victims, len(made.creates)) == ((), replaced)
    assert [(one.instance, one.reason, one.optional) for one in made.blocked] == [
        ("web-000001", Prevented.LOCKED, replaced)
    ]
    assert (made.observed, made.undeleted_failures) == (
        (0, ("web-000001",)) if replaced else (1, ())
    )


def test_replaced_vm_is_not_replaced_again() -> None:
    """A locked evicted VM neither counts nor leads to further VMs, once the fleet has enough others."""
    seen = observed([a_member(1, **EVICTED), a_member(2)], locks=[a_lock("web-000001")])
    made = plan(a_fleet(1), seen, Memory(), NOW)
    assert (made.steps, made.obstacles, made.observed) == ((), (), 1)


def test_adopted_vm_is_replaced_but_not_deleted() -> None:
    """An evicted VM that was adopted is kept, because only a spec may ask for its deletion."""
    adopted = replace(a_member(1, **EVICTED), fingerprint=None)
    made = plan(a_fleet(2), observed([adopted, a_member(2)]), Memory(), NOW)
    assert (made.victims, len(made.creates)) == ((), 1)
    assert [one.reason for one in made.blocked] == [Prevented.NOT_OURS]


def test_evicted_vms_of_empty_pool_are_deleted() -> None:
    """If a pool should have no VMs, its evicted ones are deleted because of that, without a limit."""
    members = [a_member(n, **EVICTED) for n in range(1, 4)]
    made = plan(a_fleet(0, limits=Limits(max_delete=0)), observed(members), Memory(), NOW)
    assert [(step.reason, len(step.victims)) for step in made.deletes] == [(Reason.SCALE_IN, 3)]


def test_vms_switched_off_together_are_held() -> None:
    """If all VMs are deallocated at once, they are replaced, and kept for a day in case a person did that."""
    members = [a_member(n, str(n), **EVICTED) for n in (1, 2, 3)]
    fleet = a_fleet(3, spot=Spot())
    made = plan(fleet, observed(members), Memory(), NOW)
    tags = [step for step in made.steps if isinstance(step, Tag)]
    assert [(one.instance, one.reason) for one in tags] == [
        (member.name, Reason.ALL_STOPPED) for member in members
    ]
    assert (made.victims, len(made.creates), made.obstacles) == ((), 3, ())
    assert guard.check(fleet, observed(members), made, NOW) == ()
    hold = parse_hold(tags[0].tags[HOLD])
    assert hold == Hold("evenkeel", "all VMs were deallocated at once", NOW + timedelta(days=1))


def test_vms_are_held_only_once() -> None:
    """If all VMs are still off when their holds end, they are deleted: a full quota may have prevented replacements."""
    hold = Hold("evenkeel", "", NOW)
    members = [replace(a_member(n, str(n), **EVICTED), hold=hold) for n in (1, 2, 3)]
    seen = observed(members, catalog=a_catalog({"lowPriorityCores": (6, 6)}))
    made = plan(a_fleet(3, spot=Spot()), seen, Memory(), NOW)
    assert [step.reason for step in made.steps] == [Reason.EVICTED]


def test_hold_ends_after_restart() -> None:
    """When held VMs run again and their replacements are deleted, the holds end, so that the next switch-off is noticed."""
    hold = Hold("evenkeel", "", LATER)
    members = [replace(a_member(n, str(n)), hold=hold) for n in (1, 2, 3)]
    made = plan(a_fleet(3), observed(members), Memory(), NOW)
    assert [step.tags for step in made.steps if isinstance(step, Tag)] == [{HOLD: None}] * 3


def test_restarted_vms_stay_without_their_replacements() -> None:
    """Held VMs that are started again stay, and the scale-in deletes the VMs that replaced them."""
    hold = Hold("evenkeel", "", LATER)
    restarted = [replace(a_member(n, str(n)), hold=hold) for n in (1, 2, 3)]
    others = [a_member(n, str(n - 3), created_at=NOW) for n in (4, 5, 6)]
    made = plan(a_fleet(3), observed([*restarted, *others]), Memory(), NOW)
    assert set(made.victims) == {one.name for one in others}


@pytest.mark.parametrize("others", [{}, HUNG])
def test_fewer_evicted_vms_are_not_held(others: dict[str, Any]) -> None:
    """Evicted VMs are not held if the fleet has another VM that is on or coming."""
    members = [*(a_member(n, **EVICTED) for n in (1, 2, 3)), a_member(4, **others)]
    made = plan(a_fleet(4), observed(members), Memory(), NOW)
    assert made.victims != ()
    assert not any(isinstance(step, Tag) for step in made.steps)


def test_surplus_failed_vm_is_reported_once() -> None:
    """A held VM that has failed and is surplus counts as one blocked change."""
    fleet = a_fleet(1, holds=dict.fromkeys(("web-000001", "web-000002"), Hold("ana", "", LATER)))
    members = [a_member(1), a_member(2, **FAILED)]
    made = plan(fleet, observed(members), Memory(), NOW)
    assert [one.instance for one in made.blocked] == ["web-000002"]


def test_held_failed_vm_is_kept() -> None:
    """A failed VM with a hold is reported with the end of the hold."""
    fleet = a_fleet(1, holds={"web-000001": Hold("ana", "", LATER)})
    (one,) = plan(fleet, observed([a_member(1, **NOT_ALLOCATED)]), Memory(), NOW).blocked
    assert (one.instance, one.reason, one.until) == ("web-000001", Prevented.HELD, LATER)


@pytest.mark.parametrize(
    ("limits", "deleted"),
    [
        (Limits(), 1),
        (Limits(max_delete=0), 0),
        (Limits(max_delete=3), 3),
        (Limits(max_delete=99), 5),
        (Limits(max_delete=0, overrides=(Override("maxDelete", "ops", LATER),)), 5),
        (Limits(max_delete=0, overrides=(Override("maxDelete", "ops", NOW),)), 0),
    ],
)
def test_inferred_deletions_are_limited(limits: Limits, deleted: int) -> None:
    """Inferred deletions are limited to ``maxDelete`` in each pass, unless the guard is overridden."""
    members = [a_member(n, **FAILED) for n in range(1, 6)]
    made = plan(a_fleet(5, limits=limits), observed(members), Memory(), NOW)
    assert len(made.victims) == deleted
    words = (
        "is reached; the next pass continues"
        if deleted
        else "is 0; raise it, or delete the VM yourself"
    )
    waiting = [(Prevented.MAX_DELETE, f"limits.maxDelete {words}")] * (5 - deleted)
    assert [(one.reason, one.detail) for one in made.blocked] == waiting
    victims = set(made.victims)
    assert {one.instance for one in made.blocked} == {member.name for member in members} - victims


def test_default_limit_is_a_tenth() -> None:
    """By default a tenth of the VMs may be deleted by inference in one pass."""
    members = [a_member(n, **FAILED) for n in range(1, 21)]
    assert len(plan(a_fleet(20), observed(members), Memory(), NOW).victims) == 2


def test_certain_deletions_are_not_limited() -> None:
    """VMs whose creation has certainly failed are all deleted at once."""
    members = [a_member(n, **NOT_ALLOCATED) for n in range(1, 6)]
    made = plan(a_fleet(5, limits=Limits(max_delete=0)), observed(members), Memory(), NOW)
    assert len(made.victims) == 5


def test_steps_are_sorted() -> None:
    """Failed creations come before evictions, and certain deletions before inferred ones."""
    members = [a_member(1, **EVICTED), a_member(2, **FAILED), a_member(3, **NOT_ALLOCATED)]
    made = plan(a_fleet(3, limits=Limits(max_delete=3)), observed(members), Memory(), NOW)
    assert [(step.reason, step.inferred) for step in made.deletes] == [
        (Reason.FAILED_CREATE, False),
        (Reason.FAILED_CREATE, True),
        (Reason.EVICTED, True),
    ]


def test_failed_vm_is_replaced_in_its_pool() -> None:
    """A failed VM is replaced only in its own pool."""
    pools = (a_pool(1, name="linux"), a_pool(2, name="windows"))
    members = [
        replace(a_member(1, "1"), pool="linux"),
        replace(a_member(2, "2", **NOT_ALLOCATED), pool="windows"),
    ]
    made = plan(a_fleet(pools=pools), observed(members), Memory(), NOW)
    assert sorted((one.pool, one.replaces or "") for one in made.creates) == [
        ("windows", ""),
        ("windows", "web-000002"),
    ]


@pytest.mark.parametrize(("state", "creates"), [(HUNG, 0), (FAILED, 0), (NOT_ALLOCATED, 1)])
def test_failed_deletion_is_not_replaced_twice(state: dict[str, Any], creates: int) -> None:
    """While the deletion of a failed VM waits to be repeated, only a VM that is certainly off is replaced."""
    broken = a_member(9, "1", **state)
    seen = observed([*members_in({"2": 1, "3": 1}), broken])
    failed = FailedDelete(broken.name, 1, NOW, NOW + timedelta(minutes=1), "its disk is exported")
    made = plan(a_fleet(3), seen, Memory(failed_deletes=(failed,)), NOW)
    assert guard.check(a_fleet(3), seen, made, NOW) == ()
    assert (made.victims, len(made.creates)) == ((), creates)
    assert [one.reason for one in made.blocked] == [Prevented.STUCK]


@pytest.mark.parametrize("hold", [None, Hold("evenkeel", "", LATER)])
@pytest.mark.parametrize(("quota", "helps"), [(6, True), (0, False)])
def test_held_vms_using_quota_are_started(hold: Hold | None, quota: int, *, helps: bool) -> None:
    """If VMs that were deallocated together use the quota of their replacements, they are started once they are held."""
    members = [replace(a_member(n, str(n), **EVICTED), hold=hold) for n in (1, 2, 3)]
    seen = observed(members, catalog=a_catalog({"lowPriorityCores": (quota, 6)}))
    made = plan(a_fleet(3, spot=Spot()), seen, Memory(), NOW)
    assert (made.victims, made.creates) == ((), ())
    assert len(made.operations) == (3 if helps and hold else 0)
    assert guard.check(a_fleet(3, spot=Spot()), seen, made, NOW) == ()


@pytest.mark.parametrize("age", [timedelta(minutes=10), timedelta(days=10)])
def test_unwanted_evicted_vms_get_no_hold(age: timedelta) -> None:
    """With no replicas, the scale-in deletes VMs that were all evicted at once, however young they are."""
    evicted = [a_member(serial, **EVICTED, created_at=NOW - age) for serial in (1, 2, 3)]
    made = plan(a_fleet(0), observed(evicted), Memory(), NOW)
    assert len(made.victims) == 3
    assert {step.reason for step in made.steps} == {Reason.SCALE_IN}


def test_failed_start_is_no_failed_creation() -> None:
    """A young VM without extensions that has run is kept if it finds no capacity when a person starts it again."""
    web = RunningFleet(template=template(health=None))
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.run(3)
    web.scenario(capacity=(CapacityLimit(0),))
    web.by_hand(vm(1), PowerOperation.START)
    web.run(10)
    assert web.last.observed.members[0].instance.failure
    assert web.requests == []
