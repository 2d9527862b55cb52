"""Half-open refusals: one creation tries a refused size in one zone before others follow."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.conditions import ConditionStatus
from controller.core.model.observed import Member, Memory, Observed, UnavailableOffering
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Plan
from controller.core.model.unavailable_offerings import (
    HALF_OPEN_TIME,
    in_effect,
    learn_from_failures,
    remember,
)
from controller.core.plan import plan
from controller.core.status.status import compute_status
from controller.spec.values import Fleet, Placement, SizeChoice, Spot, WhenUnsatisfiable
from providers.base import PowerState, Priority, ProvisioningState
from tests.harness.builders import D2AS, D2S, NOW, a_fleet, a_member, a_pool, members_in, observed

MINUTE = timedelta(minutes=1)
ENDED = NOW - MINUTE
ZONE_1 = UnavailableOffering("1", D2S, None, ENDED, "ZoneFull", includes_larger=True)
EVERYWHERE = UnavailableOffering(None, D2S, None, ENDED, "RegionFull")
EMPTY = observed()


def planned(fleet: Fleet, seen: Observed, *over: UnavailableOffering) -> Plan:
    return plan(fleet, seen, remember(Memory(), over, NOW), NOW)


def places(made: Plan) -> list[str | None]:
    return [create.zone for create in made.creates]


def waiting(made: Plan) -> int:
    return sum(one.reason is Prevented.PROBING for one in made.blocked)


def test_refused_zone_gets_one_vm() -> None:
    """One VM is created in the refused zone, the others in other zones."""
    made = planned(a_fleet(6), EMPTY, ZONE_1)
    assert places(made).count("1") == 1
    assert len(places(made)) == 6
    assert made.blocked == ()


def test_refused_region_gets_one_vm() -> None:
    """If the whole region refused, one VM is created, and the others wait and say why."""
    made = planned(a_fleet(6), EMPTY, EVERYWHERE)
    assert (len(made.creates), waiting(made)) == (1, 5)
    assert made.blocked[0].until == ENDED + HALF_OPEN_TIME
    assert made.blocked[0].detail == (
        f"Azure refused {D2S} (RegionFull); one VM is created as a test, and others follow when it runs"
    )


def test_trial_avoids_refused_zone() -> None:
    """The refusal of a region is not tried in a zone whose own refusal still applies."""
    made = planned(a_fleet(6), EMPTY, EVERYWHERE, replace(ZONE_1, until=NOW + 9 * MINUTE))
    assert len(made.creates) == 1
    assert places(made) != ["1"]


def test_each_refused_zone_gets_one_vm() -> None:
    """If three zones refused separately, one VM is created in each."""
    rows = [replace(ZONE_1, zone=zone) for zone in ("1", "2", "3")]
    made = planned(a_fleet(9), EMPTY, *rows)
    assert (sorted(map(str, places(made))), waiting(made)) == (["1", "2", "3"], 6)


def test_two_refusals_are_tried_together() -> None:
    """If two refusals apply to a zone, one VM tries both."""
    made = planned(a_fleet(6), EMPTY, EVERYWHERE, replace(ZONE_1, priority=Priority.REGULAR))
    assert len(made.creates) == 1


def test_trials_are_independent() -> None:
    """A refusal that is being tried does not prevent the trial of another."""
    seen = observed(
        [a_member(1, "1", provisioning_state=ProvisioningState.CREATING, created_at=NOW)]
    )
    rows = [ZONE_1, replace(ZONE_1, zone="2"), replace(ZONE_1, zone="3")]
    assert sorted(map(str, places(planned(a_fleet(6), seen, *rows)))) == ["2", "3"]


def test_trial_uses_emptiest_zone() -> None:
    """The refusal of a region is tried in the zone with the fewest VMs."""
    made = planned(a_fleet(6), observed(members_in({"1": 2, "3": 1})), EVERYWHERE)
    assert places(made) == ["2"]


def test_other_size_needs_no_trial() -> None:
    """One VM tries the refused size; the others get the next size of the spec."""
    sizes = (SizeChoice(D2S, 0), SizeChoice(D2AS, 1))
    made = planned(a_fleet(pools=(a_pool(4, sizes=sizes),)), EMPTY, EVERYWHERE)
    assert sorted(create.size for create in made.creates) == [D2AS] * 3 + [D2S]
    assert made.blocked == ()


@pytest.mark.parametrize("where", [Placement(fault_domains=3), Placement(fault_domains=1)])
def test_regional_scale_set_gets_one_vm(where: Placement) -> None:
    """Without zones, one VM tries the refusal for all fault domains."""
    made = planned(a_fleet(6, placement=where), EMPTY, EVERYWHERE)
    assert (len(made.creates), waiting(made)) == (1, 5)


def test_pools_share_a_trial() -> None:
    """If two pools need the same size, one VM is created in total."""
    fleet = a_fleet(pools=(a_pool(2, name="a"), a_pool(2, name="b")))
    made = planned(fleet, EMPTY, EVERYWHERE)
    assert (len(made.creates), waiting(made)) == (1, 3)


def test_priorities_share_a_trial() -> None:
    """A refusal for both priorities is tried by one VM of either."""
    made = planned(a_fleet(6, spot=Spot(2, 50)), EMPTY, EVERYWHERE)
    assert (len(made.creates), waiting(made)) == (1, 5)


def test_block_reports_trial() -> None:
    """Under Block the waiting VMs name the trial and its end."""
    where = Placement(zones=("1", "2", "3"), when_unsatisfiable=WhenUnsatisfiable.BLOCK)
    made = planned(a_fleet(9, placement=where), EMPTY, ZONE_1)
    assert len(made.creates) == 5
    assert {one.reason for one in made.blocked} == {Prevented.SPREAD}
    assert all("one VM is created as a test" in one.detail for one in made.blocked)
    assert {one.until for one in made.blocked} == {ENDED + HALF_OPEN_TIME}


def trial(**over: Any) -> Member:
    """A VM that was created after the refusal ended."""
    return a_member(1, "1", **{"created_at": NOW, **over})


CREATING = {
    "provisioning_state": ProvisioningState.CREATING,
    "power_state": PowerState.CREATING,
}


@pytest.mark.parametrize("created", [NOW, None])
def test_running_trial_blocks_others(created: Any) -> None:
    """While the trial VM is being created, no other VM of that size is."""
    seen = observed([trial(**CREATING, created_at=created)])
    made = planned(a_fleet(6), seen, EVERYWHERE)
    assert (made.creates, waiting(made)) == ((), 5)


def test_successful_trial_ends_refusal() -> None:
    """When the trial VM runs, the refusal is removed and all other VMs are created."""
    made = planned(a_fleet(6), observed([trial()]), EVERYWHERE)
    assert (len(made.creates), made.blocked) == (5, ())


@pytest.mark.parametrize(
    "member",
    [
        trial(created_at=NOW - timedelta(days=1)),
        trial(created_at=None),
        trial(size=D2AS),
        trial(power_state=PowerState.STOPPED),
        replace(trial(), owned=False),
    ],
)
def test_other_vms_do_not_end_refusal(member: Member) -> None:
    """VMs that are older, of unknown age or another size, not running or not managed do not end the refusal."""
    known = learn_from_failures(Memory(half_open=(EVERYWHERE,)), observed([member]), NOW)
    assert known.half_open == (EVERYWHERE,)


def test_refused_trial_restores_refusal() -> None:
    """If the trial is refused, the refusal applies again for its full time."""
    again = replace(EVERYWHERE, until=NOW + timedelta(hours=1))
    known = remember(Memory(half_open=(EVERYWHERE,)), [again], NOW)
    assert (known.unavailable, known.half_open) == ((again,), ())


@pytest.mark.parametrize(
    ("ago", "kept"),
    [(timedelta(0), True), (HALF_OPEN_TIME - MINUTE, True), (HALF_OPEN_TIME, False)],
)
def test_half_open_time_ends(ago: timedelta, kept: bool) -> None:
    """An expired refusal restricts plans for an hour."""
    one = replace(EVERYWHERE, until=NOW - ago)
    known = in_effect(remember(Memory(), [one], NOW), observed(), NOW)
    assert (known.unavailable, known.half_open) == ((), (one,) if kept else ())


def test_condition_reports_trial() -> None:
    """If VMs wait for a trial, the condition CapacityBlocked has the reason Probing."""
    fleet = a_fleet(6)
    status = compute_status(fleet, EMPTY, planned(fleet, EMPTY, EVERYWHERE))
    capacity = next(one for one in status.conditions if one.type == "CapacityBlocked")
    assert (capacity.status, capacity.reason) == (ConditionStatus.TRUE, "Probing")


def test_hash_includes_half_open_refusals() -> None:
    """A half-open refusal changes the hash of the plan."""
    fleet, seen = a_fleet(1), EMPTY
    bare, trial = planned(fleet, seen), planned(fleet, seen, EVERYWHERE)
    assert bare.creates[0].size == trial.creates[0].size
    assert bare.hash != trial.hash
