"""The guard: each test changes a plan so that it breaks one safety rule, and only that rule is reported."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.observed import Memory, Observed, Serials
from controller.core.model.reasons import Reason
from controller.core.model.steps import Create, Delete, Plan, Reservation, Victim
from controller.core.plan import plan
from controller.spec.values import Fleet, Hold, Limits, Override, Placement
from providers.base import Health, Lock, LockLevel, PowerState, Priority
from tests.harness.builders import (
    D2S,
    NOW,
    REF,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    a_scale_set,
    members_in,
    observed,
)

SIX = members_in({"1": 3, "2": 2, "3": 1})


def shrinking(replicas: int = 5) -> tuple[Fleet, Observed, Plan]:
    """A fleet of six VMs, and a plan that deletes the first."""
    fleet, seen = a_fleet(replicas), observed(SIX)
    return fleet, seen, plan(fleet, seen, Memory(), NOW)


def growing(creates: int = 1) -> tuple[Fleet, Observed, Plan]:
    """A fleet of six VMs, and a plan that creates more."""
    fleet, seen = a_fleet(6 + creates), observed(SIX)
    return fleet, seen, plan(fleet, seen, Memory(), NOW)


def a_delete(*names: str, reason: Reason = Reason.SCALE_IN, inferred: bool = False) -> Delete:
    return Delete(reason, tuple(Victim(name, "because") for name in names), inferred)


def a_create(name: str = "web-000007", zone: str | None = "1", **over: Any) -> Create:
    step = Create(name, "", zone, None, D2S, Priority.REGULAR, Reason.SCALE_OUT, "because")
    return replace(step, **over)


def violations(fleet: Fleet, seen: Observed, made: Plan) -> tuple[str, ...]:
    return guard.check(fleet, seen, made, NOW)


@pytest.mark.parametrize("made", [shrinking(), growing(), shrinking(6), growing(20)])
def test_planned_steps_pass(made: tuple[Fleet, Observed, Plan]) -> None:
    """The planner's own plans break no rule."""
    assert violations(*made) == ()


def test_unobserved_victim() -> None:
    """The deletion of a VM that was not observed is refused."""
    fleet, seen, made = shrinking()
    tampered = replace(made, steps=(a_delete("web-000099"),))
    assert violations(fleet, seen, tampered) == (
        "web-000099 would be deleted but was not observed",
    )


def test_unmanaged_victim() -> None:
    """The deletion of a VM without the fleet's owner tag is refused."""
    fleet, _, made = shrinking()
    seen = observed([*SIX[1:], replace(SIX[0], owned=False), a_member(7)])
    assert violations(fleet, seen, made) == (
        "web-000001 would be deleted but is not managed by this fleet",
    )


@pytest.mark.parametrize("by_tag", [True, False])
def test_held_victim(by_tag: bool) -> None:
    """The deletion of a VM under a hold is refused, whether the hold is in a tag or in the spec."""
    fleet, seen, made = shrinking()
    hold = Hold("ops", "", NOW + timedelta(seconds=1))
    if by_tag:
        seen = replace(seen, members=(replace(SIX[0], hold=hold), *SIX[1:]))
    else:
        fleet = replace(fleet, holds={"WEB-000001": hold})
    assert violations(fleet, seen, made) == ("web-000001 would be deleted but is held by ops",)


@pytest.mark.parametrize("by_tag", [True, False])
def test_hold_that_ends_now(by_tag: bool) -> None:
    """A hold has no effect from the moment at which it ends."""
    fleet, seen, made = shrinking()
    hold = Hold("ops", "", NOW)
    if by_tag:
        seen = replace(seen, members=(replace(SIX[0], hold=hold), *SIX[1:]))
    else:
        fleet = replace(fleet, holds={"web-000001": hold})
    assert violations(fleet, seen, made) == ()


def test_protected_victim() -> None:
    """The deletion of a VM under Azure's protection policy is refused."""
    fleet, seen, made = shrinking()
    first = replace(SIX[0], instance=replace(SIX[0].instance, protected=True))
    seen = replace(seen, members=(first, *SIX[1:]))
    assert violations(fleet, seen, made) == (
        "web-000001 would be deleted but is protected from scale-in",
    )


@pytest.mark.parametrize(
    "scope",
    [
        REF.instance_id("web-000001"),
        REF.instance_id("WEB-000001").upper(),
        f"{REF.instance_id('web-000001')}/extensions/health",
        f"{REF.id}/",
        REF.resource_group_id,
        f"/subscriptions/{REF.subscription}",
        f"{REF.resource_group_id}/providers/Microsoft.Network/networkInterfaces/nic-x",
        f"{REF.resource_group_id}/providers/Microsoft.Network/networkInterfaces/NIC-X",
    ],
)
def test_locked_victim(scope: str) -> None:
    """The deletion of a VM is refused if a lock applies to the VM or its NIC, at any level."""
    fleet, seen, made = shrinking()
    nic = f"{REF.resource_group_id}/providers/Microsoft.Network/networkInterfaces/NIC-X"
    first = replace(SIX[0], instance=replace(SIX[0].instance, resources=(nic,)))
    lock = Lock(LockLevel.CAN_NOT_DELETE, scope)
    seen = replace(seen, members=(first, *SIX[1:]), locks=(lock,))
    assert violations(fleet, seen, made) == ("web-000001 would be deleted but is locked",)


def test_victim_with_open_serial() -> None:
    """A VM with an open serial number is not deleted while another open number has no VM."""
    fleet, seen, made = shrinking()
    seen = replace(seen, serials=Serials(1, 9), scale_set=a_scale_set(9, 1))
    words = ("web-000001 would be deleted while its creation may still be in progress",)
    assert violations(fleet, seen, made) == words


@pytest.mark.parametrize(("number", "is_refused"), [(1, False), (9, True)])
def test_victim_outside_open_serials(number: int, is_refused: bool) -> None:
    """While open numbers are missing, a VM with a lower one can be deleted. A higher one would be forgotten and used again."""
    members = (*SIX, a_member(9))
    fleet, seen = a_fleet(6), observed(members, serials=Serials(7, 9), scale_set=a_scale_set(9, 7))
    made = plan(fleet, seen, Memory(), NOW)
    tampered = replace(made, steps=(a_delete(f"web-{number:06d}"),))
    assert bool(violations(fleet, seen, tampered)) is is_refused


def test_unknown_locks() -> None:
    """Deletions are refused while the locks are unknown, with one sentence for the whole plan."""
    fleet, seen, made = shrinking()
    words = ("VMs would be deleted although the locks could not be read",)
    assert violations(fleet, replace(seen, locks=None), made) == words


def test_victim_twice() -> None:
    """Deleting a VM in two steps is refused."""
    fleet, seen, made = shrinking()
    tampered = replace(made, steps=(*made.steps, a_delete("web-000001")))
    assert violations(fleet, seen, tampered) == ("web-000001 would be deleted 2 times",)


def test_empty_deletion() -> None:
    """A deletion without VM names is refused, because Azure could take it for all VMs."""
    fleet, seen, made = shrinking()
    tampered = replace(made, steps=(*made.steps, a_delete()))
    assert violations(fleet, seen, tampered) == ("a deletion has no VM names",)


@pytest.mark.parametrize(
    ("limits", "words"),
    [
        (Limits(), ("2 VMs would be deleted automatically; the limit is 1",)),
        (Limits(max_delete=0), ("2 VMs would be deleted automatically; the limit is 0",)),
        (Limits(max_delete=2), ()),
        (Limits(overrides=(Override("maxDelete", "ops", NOW + timedelta(hours=1)),)), ()),
        (
            Limits(overrides=(Override("maxDelete", "ops", NOW),)),
            ("2 VMs would be deleted automatically; the limit is 1",),
        ),
        (
            Limits(overrides=(Override("meltdown", "ops", NOW + timedelta(hours=1)),)),
            ("2 VMs would be deleted automatically; the limit is 1",),
        ),
    ],
)
def test_automatic_deletion_limit(limits: Limits, words: tuple[str, ...]) -> None:
    """Automatic deletions above the limit are refused, unless an override of this guard is in force."""
    fleet, seen, made = shrinking()
    step = a_delete("web-000001", "web-000002", reason=Reason.FAILED_CREATE, inferred=True)
    assert violations(replace(fleet, limits=limits), seen, replace(made, steps=(step,))) == words


def test_automatic_deletion_limit_is_a_tenth() -> None:
    """By default a tenth of the VMs may be deleted automatically in one pass."""
    seen = observed(members_in({"1": 7, "2": 7, "3": 6}))
    made = plan(a_fleet(20), seen, Memory(), NOW)
    step = a_delete("web-000001", "web-000002", reason=Reason.FAILED_CREATE, inferred=True)
    assert violations(a_fleet(20), seen, replace(made, steps=(step,))) == ()


@pytest.mark.parametrize(
    ("there", "gone", "asked"),
    [
        (30, 10, False),
        (30, 11, True),
        (40, 12, False),
        (40, 13, True),
        (100, 30, False),
        (100, 31, True),
    ],
)
def test_large_deletion_needs_approval(there: int, gone: int, asked: bool) -> None:
    """A requested deletion of more than 30 % and more than 10 VMs needs an approval."""
    fleet = a_fleet(there - gone)
    seen = observed(members_in({"1": there}))
    made = plan(fleet, seen, Memory(), NOW)
    assert (made.approval is not None) == asked
    words = (f"{gone} of {there} VMs would be deleted without approval",) if asked else ()
    assert violations(fleet, seen, replace(made, approval=None)) == words


@pytest.mark.parametrize("name", ["web-000001", "WEB-000001"])
def test_name_that_exists(name: str) -> None:
    """Creating a VM under the name of an existing one is refused, in upper or lower case."""
    fleet, seen, made = growing()
    reservation = Reservation(7, 7, 7, 8)
    seen = replace(seen, serials=Serials(1, 1), scale_set=None)
    tampered = replace(made, steps=(a_create(name),), reservation=reservation)
    found = violations(fleet, seen, tampered)
    assert "web-000001 would be created but exists" in found


def test_name_twice() -> None:
    """Two creations with one name are refused."""
    fleet, seen, made = growing(2)
    twice = (a_create("web-000007"), a_create("WEB-000007"))
    tampered = replace(made, steps=twice)
    assert violations(fleet, seen, tampered) == ("web-000007 would be created 2 times",)


@pytest.mark.parametrize("name", ["web-000006", "web-000008", "web-7", "legacy"])
def test_serial_not_reserved(name: str) -> None:
    """A creation is refused if its serial number is settled, not reserved or missing."""
    fleet, seen, made = growing()
    seen = observed([*SIX[:5], a_member(6, name="web-x")], serials=Serials(7, 7))
    tampered = replace(made, steps=(a_create(name),))
    words = (f"{name} would be created but its serial number is not reserved",)
    assert violations(fleet, seen, tampered) == words


def test_zone_not_in_spec() -> None:
    """A creation in a zone that is not in the spec is refused."""
    fleet, seen, made = growing()
    tampered = replace(made, steps=(a_create(zone="4"),))
    words = ("web-000007 would be created in zone 4, which is not in the spec",)
    assert violations(fleet, seen, tampered) == words


@pytest.mark.parametrize(
    ("placement", "step", "place"),
    [
        (
            Placement(zones=("1", "2", "3"), excluded=frozenset({"1"})),
            a_create(zone="1"),
            "zone 1",
        ),
        (
            Placement(fault_domains=3, excluded=frozenset({"1"})),
            a_create(zone=None, fault_domain=1),
            "fault domain 1",
        ),
    ],
)
def test_excluded_place(placement: Placement, step: Create, place: str) -> None:
    """A creation in an excluded zone or fault domain is refused."""
    fleet, seen, made = growing()
    seen = replace(seen, scale_set=a_scale_set(7, placement=placement))
    tampered = replace(made, steps=(step,))
    words = (f"web-000007 would be created in {place}, which the spec excludes",)
    assert violations(replace(fleet, placement=placement), seen, tampered) == words


def test_too_many_vms() -> None:
    """Creations beyond the replicas in the spec are refused."""
    fleet, seen, made = growing()
    words = ("the fleet would have 7 VMs; the spec wants 6",)
    assert violations(replace(fleet, pools=(a_pool(6),)), seen, made) == words


@pytest.mark.parametrize(("managed_image", "limit"), [(False, 1000), (True, 600)])
def test_scale_set_above_limit(managed_image: bool, limit: int) -> None:
    """Creations above Azure's limit for the scale set are refused; unmanaged VMs count as well."""
    foreign = [a_member(n, owned=False, name=f"other-{n}") for n in range(limit)]
    fleet = a_fleet(1, managed_image=managed_image)
    made = plan(a_fleet(1), observed(), Memory(), NOW)
    words = (f"the scale set would have {limit + 1} VMs; Azure's limit is {limit}",)
    assert violations(fleet, observed(foreign, serials=Serials(1, 1)), made) == words


@pytest.mark.parametrize(("managed_image", "limit"), [(False, 1000), (True, 600)])
def test_scale_set_at_limit(managed_image: bool, limit: int) -> None:
    """A creation that fills the scale set to Azure's limit is allowed."""
    foreign = [a_member(n, owned=False, name=f"other-{n}") for n in range(limit - 1)]
    fleet = a_fleet(1, managed_image=managed_image)
    made = plan(a_fleet(1), observed(), Memory(), NOW)
    assert violations(fleet, observed(foreign, serials=Serials(1, 1)), made) == ()


def test_victim_makes_room() -> None:
    """A VM that the plan deletes makes room for one that it creates."""
    fleet, seen, made = growing()
    failed = a_delete("web-000001", reason=Reason.FAILED_CREATE, inferred=True)
    both = replace(made, steps=(failed, *made.steps))
    assert violations(replace(fleet, pools=(a_pool(6),)), seen, both) == ()


def test_too_few_left() -> None:
    """A scale-in below the replicas in the spec is refused."""
    fleet, seen, made = shrinking()
    words = (
        "only 5 running VMs would be left; 6 are desired",
        "the fleet would be left with 5 VMs; the spec wants 6",
    )
    assert violations(replace(fleet, pools=(a_pool(6),)), seen, made) == words


@pytest.mark.parametrize("health", [Health.UNHEALTHY, Health.HEALTHY])
def test_replacement_beside_a_scale_in(health: Health) -> None:
    """A plan may delete a VM for a rollout besides the surplus one only if that VM serves nobody."""
    members = (*members_in({"1": 2}, health=health), *SIX[2:])
    scale_set = a_scale_set()
    marked = replace(scale_set, tags={**scale_set.tags, "evenkeel-leaving": "2d"})
    fleet, _, made = shrinking()
    steps = (a_delete("web-000001"), a_delete("web-000002", reason=Reason.DRIFTED))
    found = violations(fleet, observed(members, scale_set=marked), replace(made, steps=steps))
    is_refused = "the fleet would be left with 4 VMs; the spec wants 5" in found
    assert (bool(found), is_refused) == (health is Health.HEALTHY,) * 2


def two_pools(linux: int, windows: int) -> tuple[Fleet, Observed]:
    """A fleet with pools of one and three replicas, and this many VMs in each, all locked."""
    pools = (a_pool(1, name="linux"), a_pool(3, name="windows"))
    there = ["linux"] * linux + ["windows"] * windows
    members = [replace(a_member(n, "1"), pool=pool) for n, pool in enumerate(there, start=1)]
    locks = [a_lock(member.name) for member in members]
    return a_fleet(pools=pools), observed(members, locks=locks)


def test_pool_grows_beside_locked_pool() -> None:
    """A pool grows even if another pool has too many VMs that are locked."""
    fleet, seen = two_pools(linux=3, windows=2)
    made = plan(fleet, seen, Memory(), NOW)
    assert [step.pool for step in made.creates] == ["windows"]
    assert violations(fleet, seen, made) == ()


@pytest.mark.parametrize(
    ("pool", "words"),
    [
        ("linux", "pool linux would have 2 VMs; the spec wants 1"),
        ("mac", "VMs would be created in pool mac, which is not in the spec"),
    ],
)
def test_wrong_pool_grows(pool: str, words: str) -> None:
    """A creation in a full pool, or in one that is not in the spec, is refused."""
    fleet, seen = two_pools(linux=1, windows=2)
    made = plan(fleet, seen, Memory(), NOW)
    step = replace(made.creates[0], pool=pool)
    assert violations(fleet, seen, replace(made, steps=(step,))) == (words,)


def test_evicted_vm_excuses_no_scale_in() -> None:
    """The replacement of a VM that did not count anyway lets a scale-in delete no further VM."""
    evicted = members_in(
        {"1": 1}, first=7, priority=Priority.SPOT, power_state=PowerState.DEALLOCATED
    )
    scale_set = a_scale_set()
    marked = replace(scale_set, tags={**scale_set.tags, "evenkeel-leaving": "7d"})
    fleet, _, made = shrinking()
    steps = (a_delete("web-000001", "web-000002"), a_delete("web-000007", reason=Reason.DRIFTED))
    seen = observed(
        (*members_in({"1": 2}, health=Health.UNHEALTHY), *SIX[2:], *evicted), scale_set=marked
    )
    found = violations(fleet, seen, replace(made, steps=steps))
    assert "the fleet would be left with 4 VMs; the spec wants 5" in found


def test_evicted_victims_count_in_the_total() -> None:
    """Like the planner, the guard measures the evicted VMs of an emptied pool against a total that includes them."""
    off = {"priority": Priority.SPOT, "power_state": PowerState.DEALLOCATED}
    evicted = (replace(vm, pool="spot") for vm in members_in({"1": 12}, first=31, **off))
    base = (replace(vm, pool="base") for vm in members_in({"1": 10, "2": 10, "3": 10}))
    seen = observed((*base, *evicted))
    fleet = replace(a_fleet(30), pools=(a_pool(30, name="base"), a_pool(0, name="spot")))
    made = replace(plan(fleet, seen, Memory(), NOW), approval=None)
    assert (len(made.victims), violations(fleet, seen, made)) == (12, ())
