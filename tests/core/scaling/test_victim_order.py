"""Which VMs a scale-in deletes, in which order, and the reason of each."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from itertools import product
from typing import Any

import pytest

from controller.core.model.observed import Member, Memory
from controller.core.model.steps import Plan
from controller.core.model.tags import REPLACES
from controller.core.plan import plan
from controller.spec.values import (
    Placement,
    ScaleIn,
    SizeAllocation,
    SizeChoice,
    Spot,
    VictimAge,
    VictimOrder,
)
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
)

ONE_ZONE = Placement(zones=("1",))
DAY = timedelta(days=1)


def shrunk(members: list[Member], replicas: int, locked: str = "", **over: Any) -> Plan:
    """A plan for these VMs. ``over`` are fields of the fleet."""
    locks = [a_lock(locked)] if locked else []
    fleet = a_fleet(**{"replicas": replicas, "placement": ONE_ZONE, **over})
    seen = observed(members, locks=locks, placement=fleet.placement)
    return plan(fleet, seen, Memory(), NOW)


def reasons(made: Plan) -> dict[str, str]:
    """The reason of each victim."""
    return {victim.instance: victim.why for step in made.deletes for victim in step.victims}


@pytest.mark.parametrize(
    ("first", "second", "why"),
    [
        ({"fingerprint": "v1:old"}, {}, "has an outdated template"),
        ({"deletion_cost": -1}, {}, "has the lowest deletion cost (-1)"),
        ({}, {"deletion_cost": 1}, "has the lowest deletion cost (0)"),
        ({}, {}, "is the first by name"),
    ],
)
def test_reason_names_deciding_criterion(
    first: dict[str, Any], second: dict[str, Any], why: str
) -> None:
    """The reason is the first criterion in which a victim differs from the next VM."""
    pair = [replace(a_member(1), **first), replace(a_member(2), **second)]
    assert reasons(shrunk(pair, 1)) == {"web-000001": f"web-000001 {why}"}


@pytest.mark.parametrize(
    ("age", "victim", "why"),
    [
        (VictimAge.OLDEST, "web-000002", "is the oldest"),
        (VictimAge.NEWEST, "web-000003", "is the newest"),
    ],
)
def test_age_decides(age: VictimAge, victim: str, why: str) -> None:
    """The oldest or newest VM is deleted, as the spec says. VMs of unknown age come last."""
    row = [
        a_member(1, created_at=None),
        a_member(2, created_at=NOW - 2 * DAY),
        a_member(3, created_at=NOW - DAY),
    ]
    assert reasons(shrunk(row, 2, scale_in=ScaleIn(age=age))) == {victim: f"{victim} {why}"}


@pytest.mark.parametrize("size", [D2AS, D2AS.upper(), "Standard_F2s_v2"])
def test_less_preferred_size_first(size: str) -> None:
    """A VM with a less preferred size, or one that is not in the spec, is deleted first."""
    pool = a_pool(1, sizes=(SizeChoice(D2S, 0), SizeChoice(D2AS, 1)))
    pair = [a_member(1, size=D2S.lower()), a_member(2, size=size)]
    made = shrunk(pair, 1, pools=(pool,))
    assert reasons(made) == {"web-000002": f"web-000002 has the least preferred size ({size})"}


def with_shares(
    replicas: int, zones: list[list[str]], weight: int = 1
) -> tuple[Plan, list[Member]]:
    """A plan under CapacitySpread for VMs of these sizes in each zone, and the VMs that it leaves."""
    places = [(str(zone), size) for zone, sizes in enumerate(zones, 1) for size in sizes]
    members = [a_member(serial, zone, size=size) for serial, (zone, size) in enumerate(places, 1)]
    sizes = (SizeChoice(D2S, 0, weight), SizeChoice(D2AS, 1))
    pool = a_pool(replicas, sizes=sizes, size_allocation=SizeAllocation.CAPACITY_SPREAD)
    placement = Placement(zones=tuple(sorted({zone for zone, _ in places})))
    made = shrunk(members, replicas, pools=(pool,), placement=placement)
    return made, [one for one in members if one.name not in reasons(made)]


@pytest.mark.parametrize(
    ("zones", "weight", "left"),
    [
        ([[D2S, D2AS] * 3], 1, {D2S: 2, D2AS: 2}),
        ([[D2S, D2AS] * 3], 3, {D2S: 3, D2AS: 1}),
        ([[D2S, D2AS, D2S], [D2AS, D2S, D2AS], [D2S, D2AS, D2S]], 1, {D2S: 2, D2AS: 2}),
        ([[D2AS, D2AS], [D2S, D2S], [D2S, D2S]], 1, {D2S: 2, D2AS: 2}),
        ([[D2S, D2S], [D2S, D2S], [D2AS, D2AS]], 1, {D2S: 2, D2AS: 2}),
        ([[D2S, D2S, D2S, D2AS, "Standard_F2s_v2"]], 1, {D2S: 3, D2AS: 1}),
    ],
)
def test_scale_in_keeps_shares(zones: list[list[str]], weight: int, left: dict[str, int]) -> None:
    """Under CapacitySpread, a scale-in keeps the shares of the sizes, in one zone and among equally full ones."""
    made, members = with_shares(4, zones, weight)
    assert Counter(one.instance.size for one in members) == left
    assert not any("least preferred" in why for why in reasons(made).values())


def test_spread_counts_more_than_shares() -> None:
    """The fullest zone loses a VM, even if it has only the size that is below its share."""
    _, members = with_shares(6, [[D2AS] * 3, [D2S] * 2, [D2S] * 2])
    assert Counter(one.instance.zone for one in members) == {"1": 2, "2": 2, "3": 2}


def test_vm_being_created_is_deleted_first() -> None:
    """Of two VMs in one zone the one that is still being created is deleted."""
    pair = [a_member(1), a_member(2, provisioning_state=ProvisioningState.CREATING)]
    assert reasons(shrunk(pair, 1)) == {"web-000002": "web-000002 is still being created"}


@pytest.mark.parametrize("written", ["web-000003", "WEB-000003"])
def test_named_vm_is_deleted_first(written: str) -> None:
    """A VM in ``scaleIn.remove`` is deleted first, even if that makes the spread worse. Case is ignored."""
    members = list(members_in({"1": 3, "2": 1, "3": 1}))
    scale_in = ScaleIn(remove=(written.replace("3", "5"),))
    made = shrunk(members, 4, scale_in=scale_in, placement=Placement(zones=("1", "2", "3")))
    assert reasons(made) == {"web-000005": "named in scaleIn.remove"}


@pytest.mark.parametrize(
    ("replicas", "named", "victims"),
    [(3, ("WEB-000002",), 0), (2, ("WEB-000002",), 1), (3, ("web-000002", "web-000004"), 1)],
)
def test_named_and_locked_vm_is_not_substituted(
    replicas: int, named: tuple[str, ...], victims: int
) -> None:
    """If a named VM is locked, it is reported as blocked, and no other VM is deleted in its place."""
    members = [a_member(n) for n in range(1, 5)]
    made = shrunk(members, replicas, "web-000002", scale_in=ScaleIn(remove=named))
    assert len(made.victims) == victims
    assert set(made.victims) <= {"web-000004"} or len(named) == 1
    assert [one.instance for one in made.blocked] == ["web-000002"]


def test_unanswered_deletion_counts() -> None:
    """A VM that is now locked, but has an unanswered delete request, counts as deleted."""
    members, locks = members_in({"1": 1, "2": 1, "3": 1}), [a_lock("web-000003")]
    seen = observed(members, locks=locks)
    made = plan(a_fleet(2), seen, Memory(), NOW)
    assert (len(made.victims), made.blocked) == (1, ())
    unanswered = Memory(unanswered_deletes=(("web-000003", None),))
    assert plan(a_fleet(2), seen, unanswered, NOW).victims == ()
    assert len(plan(a_fleet(1), seen, unanswered, NOW).victims) == 1


def test_named_vm_is_kept_without_scale_in() -> None:
    """A VM in ``scaleIn.remove`` is deleted only if the fleet has too many VMs."""
    made = shrunk([a_member(1)], 1, "web-000001", scale_in=ScaleIn(remove=("web-000001",)))
    assert (made.steps, made.blocked) == ((), ())


@pytest.mark.parametrize(
    ("problem", "phase"),
    [
        ({"health": Health.UNHEALTHY}, "Unhealthy"),
        ({"power_state": PowerState.STOPPED}, "Stopped"),
        (
            {"provisioning_state": ProvisioningState.FAILED, "power_state": PowerState.STOPPED},
            "Failed",
        ),
    ],
)
def test_vm_not_serving_is_deleted_first(problem: dict[str, Any], phase: str) -> None:
    """Under HealthFirst a VM that is not serving is deleted, even if its zone is not the fullest."""
    members = [*members_in({"1": 3, "2": 2}), a_member(9, "3", **problem)]
    made = shrunk(members, 5, placement=Placement(zones=("1", "2", "3")))
    assert reasons(made) == {"web-000009": f"it is not serving ({phase})"}


@pytest.mark.parametrize(("replicas", "victims"), [(5, ("web-000009",)), (4, ("web-000001",))])
def test_spread_first_ignores_health(replicas: int, victims: tuple[str, ...]) -> None:
    """Under SpreadFirst a VM in the fullest zone is deleted regardless of health, if enough others serve."""
    members = [*members_in({"1": 3, "2": 2}), a_member(9, "3", health=Health.UNHEALTHY)]
    scale_in = ScaleIn(VictimOrder.SPREAD_FIRST)
    made = shrunk(members, replicas, scale_in=scale_in, placement=Placement(zones=("1", "2", "3")))
    assert made.victims[:1] == victims


@pytest.mark.parametrize(
    ("failed", "victim", "why"),
    [
        ("app", "web-000009", "is degraded: its last operation or an extension failed"),
        ("scanner", "web-000001", "is the first by name"),
    ],
)
def test_degraded_vm_is_deleted_first_in_zone(failed: str, victim: str, why: str) -> None:
    """Of the VMs in the fullest zone, the one with a failed extension is deleted, if the template has that extension."""
    states = {"app": ProvisioningState.SUCCEEDED, failed: ProvisioningState.FAILED}
    shown = tuple(Extension(name, state) for name, state in states.items())
    members = [*members_in({"1": 2, "2": 1, "3": 1}), a_member(9, "1", extensions=shown)]
    document = {**TEMPLATE.document, "extensions": [{"name": "app", "properties": {}}]}
    pool = a_pool(4, template=replace(TEMPLATE, document=document))
    made = shrunk(members, 4, placement=Placement(zones=("1", "2", "3")), pools=(pool,))
    assert reasons(made) == {victim: f"zone 1 has the most VMs (3; others 1 and 1); {victim} {why}"}


@pytest.mark.parametrize(("replicas", "regular"), [(3, 2), (2, 2), (1, 1)])
def test_regular_base_is_kept(replicas: int, regular: int) -> None:
    """Regular VMs of the base are kept, even if all of them are in one zone."""
    row = [a_mixed_member(1, "1", "Regular"), a_mixed_member(2, "1", "Regular")]
    row += [a_mixed_member(3, "2", "Spot"), a_mixed_member(4, "3", "Spot")]
    made = shrunk(row, replicas, spot=Spot(2), placement=Placement(zones=("1", "2", "3")))
    assert len(made.victims) == 4 - replicas
    assert len({"web-000001", "web-000002"} - set(made.victims)) == regular


def test_vm_in_excluded_zone_is_first() -> None:
    """A VM in an excluded zone is deleted before any other."""
    placement = Placement(zones=("1", "2", "3"), excluded=frozenset({"3"}))
    made = shrunk(list(members_in({"1": 3, "2": 3, "3": 1})), 6, placement=placement)
    assert reasons(made) == {"web-000007": "zone 3 is not eligible for this fleet"}


def test_fuller_fault_domain_loses_vm() -> None:
    """Within a zone the fuller fault domain loses a VM."""
    places = (1, 0, 0)
    members = [a_member(n, "1", fault_domain=place) for n, place in enumerate(places, 1)]
    made = shrunk(members, 2, placement=Placement(zones=("1",), fault_domains=2))
    assert made.victims == ("web-000002",)


@pytest.mark.parametrize(
    ("zones", "locked", "weights", "why"),
    [
        (
            {"1": 3, "2": 2, "3": 2},
            "",
            {},
            "zone 1 has the most VMs (3; others 2 and 2); web-000001 is the first by name",
        ),
        (
            {"1": 3, "2": 2},
            "web-000001",
            {"1": 4},
            "zone 2 has the most VMs for its weight (2; zone 1 has 3); web-000004 is the first by name",
        ),
    ],
)
def test_reason_compares_zones(
    zones: dict[str, int], locked: str, weights: dict[str, int], why: str
) -> None:
    """The reason compares the zone with the others, by weight if the weights differ."""
    placement = Placement(zones=tuple(zones), weights=weights)
    made = shrunk(list(members_in(zones)), sum(zones.values()) - 1, locked, placement=placement)
    assert list(reasons(made).values()) == [why]


def test_reason_names_locked_zone() -> None:
    """If no VM in the fullest zone can be deleted, the reason says so."""
    members = list(members_in({"1": 3, "2": 1}))
    locks = [a_lock(f"web-00000{n}") for n in (1, 2, 3)]
    fleet = a_fleet(3, placement=Placement(zones=("1", "2")))
    made = plan(fleet, observed(members, locks=locks), Memory(), NOW)
    assert reasons(made) == {
        "web-000004": "zone 1 is fuller, but none of its VMs can be deleted; "
        "web-000004 is the only deletable VM in zone 2"
    }


def test_surplus_priority_is_deleted() -> None:
    """Within a zone the priority with more VMs than wanted loses one."""
    row = [
        a_mixed_member(n, "1", priority) for n, priority in enumerate(["Regular", "Spot", "Spot"])
    ]
    made = shrunk(row, 2, spot=Spot(0, 50))
    assert reasons(made) == {"web-000001": "there are too many Spot VMs"}


def test_no_surplus_below_mix() -> None:
    """A victim is not explained by a surplus if its priority has too few VMs."""
    row = [a_mixed_member(n, "1", "Spot") for n in range(1, 5)]
    row += [a_mixed_member(n, "1", "Regular") for n in range(5, 9)]
    locks = [a_lock(f"web-00000{n}") for n in range(5, 9)]
    fleet = a_fleet(6, spot=Spot(0, 50), placement=ONE_ZONE)
    made = plan(fleet, observed(row, locks=locks), Memory(), NOW)
    assert list(reasons(made).values()) == [f"web-00000{n} is the first by name" for n in (1, 2)]


def test_single_spot_vm_is_surplus() -> None:
    """The only Spot VM of a zone is deleted because of the surplus, not because it is the only one."""
    row = [a_mixed_member(1, "1", "Regular"), a_mixed_member(2, "1", "Spot")]
    assert reasons(shrunk(row, 1, spot=Spot(5))) == {"web-000002": "there are too many Spot VMs"}


def test_spot_is_surplus_without_mix() -> None:
    """In a fleet that no longer uses Spot, Spot VMs are deleted first."""
    row = [a_member(1), a_member(2, priority=Priority.SPOT)]
    assert reasons(shrunk(row, 1)) == {"web-000002": "there are too many Spot VMs"}


def test_both_priorities_lose_vms() -> None:
    """If only one VM can be deleted, the reason is not a surplus."""
    priorities = ["Regular", "Regular", "Regular", "Regular", "Spot"]
    row = [a_mixed_member(n, "1", priority) for n, priority in enumerate(priorities, start=1)]
    locks = [a_lock(f"web-00000{n}") for n in range(1, 4)]
    fleet = a_fleet(3, spot=Spot(0, 50), placement=ONE_ZONE)
    made = plan(fleet, observed(row, locks=locks), Memory(), NOW)
    assert reasons(made) == {
        "web-000004": "there are too many Regular VMs",
        "web-000005": "web-000005 is the only deletable VM",
    }


def test_pool_is_named() -> None:
    """In a fleet with several pools the reason names the pool whose VMs are compared."""
    pools = (a_pool(1, name="linux"), a_pool(3, name="windows"))
    names = ["linux", "linux", "windows", "windows", "windows"]
    row = [
        replace(a_member(n, zone), pool=pool)
        for n, (zone, pool) in enumerate(zip("12222", names, strict=True), start=1)
    ]
    made = shrunk(row, 0, "web-000002", pools=pools, placement=Placement(zones=("1", "2")))
    assert reasons(made) == {
        "web-000001": "zones are equal (1 VM of pool linux each); web-000001 is the only deletable VM there"
    }


def test_runner_up_is_named() -> None:
    """Each victim names the VM that would be deleted next, if there is one."""
    made = shrunk(list(members_in({"1": 3})), 2)
    (step,) = made.deletes
    assert [victim.runner_up for victim in step.victims] == ["web-000002 would be next"]
    last = shrunk([a_member(1)], 0).deletes[0].victims[0]
    assert (last.why, last.runner_up) == ("web-000001 is the only deletable VM", "")


def test_locked_in_fullest_zone() -> None:
    """If all VMs in the fullest zone are locked, others are deleted, and the reachable skew is reported."""
    members = list(members_in({"1": 4, "2": 2, "3": 2}))
    locks = [a_lock(f"web-00000{n}") for n in range(1, 5)]
    made = plan(a_fleet(5), observed(members, locks=locks), Memory(), NOW)
    assert not {"web-000001", "web-000002", "web-000003", "web-000004"} & set(made.victims)
    assert sorted(made.spread.after.values()) == [0, 1, 4]
    assert (made.spread.skew_after, made.spread.reachable_skew) == (4, 4)


def test_starting_vms_do_not_empty_a_zone() -> None:
    """Whichever VMs are starting, a scale-in to three keeps one serving VM in each zone that has one."""
    zones = ("1", "2", "3")
    places = (*zones, *zones, "1")
    for states in product((PowerState.RUNNING, PowerState.STARTING), repeat=len(places)):
        members = [a_member(at + 1, zone, power_state=states[at]) for at, zone in enumerate(places)]
        serving = [one for one in members if one.instance.power_state is PowerState.RUNNING]
        if {one.instance.zone for one in serving} == set(zones):
            made = shrunk(members, 3, placement=Placement(zones=zones))
            left = sorted(str(one.instance.zone) for one in serving if one.name not in made.victims)
            assert (tuple(left), len(made.victims)) == (zones, 4), states


def created_for(original: int, serial: int, zone: str) -> Member:
    """A successor of the VM with the number ``original``."""
    vm = a_member(serial, zone)
    tagged = {**vm.instance.tags, REPLACES: a_member(original).name}
    return replace(vm, instance=replace(vm.instance, tags=tagged))


def test_second_successor_is_a_substitute_too() -> None:
    """Of a second successor and another substitute, the spread decides which one keeps a free place."""
    vms = [a_member(3, "3"), created_for(2, 4, "1"), created_for(2, 5, "1"), created_for(4, 6, "2")]
    assert reasons(shrunk(vms, 3, placement=Placement(zones=("1", "2", "3")))) == {
        "web-000005": "another VM has taken the place of web-000002, for which it was created"
    }


def test_second_successor_beside_one_of_a_rollout() -> None:
    """The spread also decides between a second successor and the successor of an outdated VM."""
    outdated = replace(a_member(3, "3"), fingerprint="old")
    vms = [outdated, created_for(2, 4, "1"), created_for(2, 5, "2"), created_for(3, 6, "3")]
    made = shrunk(vms, 3, placement=Placement(zones=("1", "2", "3")))
    assert list(made.victims) == ["web-000006"]
