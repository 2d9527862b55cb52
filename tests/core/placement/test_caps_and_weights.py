"""Caps and weights of domains, fault domains, max spreading, and the size limit of a scale set."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import EnsureSet, Plan
from controller.core.plan import plan
from controller.spec.values import Fleet, Placement
from tests.harness.builders import NOW, REF, a_fleet, a_lock, a_member, a_pool, members_in, observed

ZONES = ("1", "2", "3")


def placed(replicas: int, present: dict[str, int], **rules: Any) -> Plan:
    fleet = a_fleet(replicas, placement=Placement(**{"zones": ZONES, **rules}))
    return plan(fleet, observed(members_in(present)), Memory(), NOW)


def after(made: Plan) -> tuple[int, ...]:
    return tuple(made.spread.after.values())


@pytest.mark.parametrize(
    ("replicas", "present", "rules", "wanted"),
    [
        (9, {}, {"max_per_domain": 2}, (2, 2, 2)),
        (9, {}, {"max_per_domain": 0}, (0, 0, 0)),
        (9, {"1": 5}, {"max_per_domain": 2}, (5, 2, 2)),
        (9, {}, {"max_percent_per_domain": 34}, (3, 3, 3)),
        (9, {}, {"max_percent_per_domain": 20}, (2, 2, 2)),
        (10, {}, {"max_percent_per_domain": 21}, (3, 3, 3)),
        (9, {}, {"max_per_domain": 3, "max_percent_per_domain": 10}, (1, 1, 1)),
        (9, {}, {"max_percent_per_domain": 100}, (3, 3, 3)),
    ],
)
def test_caps_are_kept(
    replicas: int, present: dict[str, int], rules: dict[str, Any], wanted: tuple[int, ...]
) -> None:
    """No domain gains VMs beyond its cap, given as a number or as a percentage, rounded up."""
    assert after(placed(replicas, present, **rules)) == wanted


def test_reached_caps_are_reported() -> None:
    """VMs that no zone may take are blocked, and the zones with reached caps are named."""
    made = placed(3, {}, max_per_domain=0)
    words = "the cap on VMs is reached in zone 1, zone 2, zone 3"
    assert made.blocked == (Blocked(Prevented.DOMAIN_CAP, words),) * 3


def test_capped_zone_is_explained() -> None:
    """The reason for a zone names an emptier one whose cap is reached."""
    pools = (a_pool(2, name="linux"), a_pool(2, name="windows"))
    placement = Placement(zones=("1", "2"), max_per_domain=2)
    present = [replace(a_member(n, "1"), pool="linux") for n in (1, 2)]
    made = plan(a_fleet(pools=pools, placement=placement), observed(present), Memory(), NOW)
    assert [step.why for step in made.creates] == [
        "zones are equal (0 VMs of pool windows each)",
        (
            "zone 2 has the fewest VMs of the available zones (1); "
            "zone 1 has 0, but its cap is reached"
        ),
    ]


def test_caps_count_all_pools() -> None:
    """A cap applies to the VMs of all pools together."""
    pools = (a_pool(3, name="linux"), a_pool(3, name="windows"))
    fleet = a_fleet(pools=pools, placement=Placement(zones=ZONES, max_per_domain=1))
    made = plan(fleet, observed(), Memory(), NOW)
    assert (after(made), len(made.blocked)) == ((1, 1, 1), 3)


@pytest.mark.parametrize(
    ("weights", "wanted"),
    [
        ({}, (4, 4, 4)),
        ({"1": 2}, (6, 3, 3)),
        ({"1": 2, "2": 1, "3": 3}, (4, 2, 6)),
        ({"1": 10}, (10, 1, 1)),
        ({"1": 2, "2": 2, "3": 2}, (4, 4, 4)),
    ],
)
def test_weights_are_followed(weights: dict[str, int], wanted: tuple[int, ...]) -> None:
    """Zones get VMs in proportion to their weights when a fleet grows and when it shrinks, and the skew is 0."""
    made = placed(12, {}, weights=weights)
    assert (after(made), made.spread.skew_after) == (wanted, 0)
    down = placed(12, dict.fromkeys(ZONES, 10), weights=weights)
    assert after(down) == wanted


def test_weights_are_explained() -> None:
    """If weights differ, the reason says that it considers them."""
    made = placed(4, {"1": 1, "2": 1, "3": 1}, weights={"1": 2})
    assert made.creates[0].why == ("zone 1 has the fewest VMs for its weight (1; others 1 and 1)")


@pytest.mark.parametrize(
    ("present", "skew"),
    [({"1": 4, "2": 2, "3": 2}, 0), ({"1": 5, "2": 2, "3": 2}, 1), ({"1": 2, "2": 2, "3": 2}, 1)],
)
def test_weighted_skew(present: dict[str, int], skew: int) -> None:
    """The skew is measured in VMs of weight 1, rounded up."""
    assert placed(sum(present.values()), present, weights={"1": 2}).spread.skew_before == skew


def a_regional_fleet(replicas: int, domains: int, **rules: Any) -> Fleet:
    return a_fleet(replicas, placement=Placement(fault_domains=domains, **rules))


@pytest.mark.parametrize(("domains", "wanted"), [(2, (3, 3)), (3, (2, 2, 2))])
def test_vms_are_spread_over_fault_domains(domains: int, wanted: tuple[int, ...]) -> None:
    """In a regional scale set VMs are spread over fault domains, and each creation names its own."""
    fleet = a_regional_fleet(6, domains)
    made = plan(fleet, observed(placement=fleet.placement), Memory(), NOW)
    assert after(made) == wanted
    assert made.spread.domain == "faultDomain"
    assert {step.zone for step in made.creates} == {None}
    assert {step.fault_domain for step in made.creates} == set(range(domains))
    assert made.creates[0].why.startswith("fault domains are equal")


@pytest.mark.parametrize(
    ("shown", "tag", "outside"),
    [(1, "", {}), (None, "1", {}), (1, "2", {}), (None, "", {"?": 1}), (None, "x", {"x": 1})],
)
def test_unknown_fault_domain(shown: int | None, tag: str, outside: dict[str, int]) -> None:
    """The fault domain of a VM is the one that Azure shows, else the one in its tag, else unknown."""
    marks = {tags.PLACE: tag} if tag else {}
    one = a_member(1, None, fault_domain=shown, tags=marks)
    fleet = a_regional_fleet(1, 3)
    made = plan(fleet, observed([one], placement=fleet.placement), Memory(), NOW)
    assert made.spread.outside == outside
    assert sum(made.spread.before.values()) == 1 - len(outside)


def test_fault_domains_inside_zones() -> None:
    """With fault domains inside zones, zones are evenly filled first, then fault domains."""
    fleet = a_fleet(6, placement=Placement(zones=("1", "2"), fault_domains=2))
    present = [a_member(1, "1", fault_domain=0), a_member(2, "2", fault_domain=1)]
    made = plan(fleet, observed(present, placement=fleet.placement), Memory(), NOW)
    cells = [(step.zone, step.fault_domain) for step in made.creates]
    cells += [(one.instance.zone, one.instance.fault_domain) for one in present]
    assert after(made) == (3, 3)
    assert all(1 <= cells.count((zone, inner)) <= 2 for zone in ("1", "2") for inner in (0, 1))


def test_max_spreading_names_no_domain() -> None:
    """With one fault domain Azure spreads the VMs, and the plan names no domain."""
    fleet = a_regional_fleet(2, 1)
    made = plan(fleet, observed(placement=fleet.placement), Memory(), NOW)
    assert {(step.zone, step.fault_domain, step.runner_up) for step in made.creates} == {
        (None, None, "")
    }
    words = "Azure chooses the fault domain (max spreading)"
    assert {step.why for step in made.creates} == {words}
    assert made.spread.domain == "region"
    assert "Azure spreads the VMs (max spreading) and does not report where they are" in made.notes


def test_max_spreading_victims() -> None:
    """Without domains only the properties of the VMs decide which one is deleted."""
    fleet = a_regional_fleet(1, 1)
    seen = observed(members_in({"": 2}), placement=fleet.placement)
    made = plan(fleet, seen, Memory(), NOW)
    assert made.deletes[0].victims[0].why == "web-000001 is the first by name"


def test_single_zone() -> None:
    """With one zone there is no choice, no second-best domain and no skew."""
    made = placed(2, {}, zones=("2",))
    assert {step.why for step in made.creates} == {"zone 2 is the only eligible zone"}
    assert (made.spread.skew_after, made.creates[0].runner_up) == (0, "")


@pytest.mark.parametrize(
    ("where", "zones", "count"),
    [
        (Placement(zones=("1", "3")), ("1", "3"), 1),
        (Placement(fault_domains=3), (), 3),
        (Placement(fault_domains=1), (), 1),
    ],
)
def test_scale_set_is_created_first(where: Placement, zones: tuple[str, ...], count: int) -> None:
    """A missing scale set is created before its VMs; if it has zones, it has one fault domain, as Azure requires."""
    missing = observed(exists=False, scale_set=None)
    made = plan(a_fleet(1, placement=where), missing, Memory(), NOW)
    wanted = EnsureSet(Reason.SET_MISSING, "scale set web does not exist in web-rg", zones, count)
    assert (made.steps[0], len(made.creates)) == (wanted, 1)


@pytest.mark.parametrize("locked", [False, True])
def test_scale_set_limit(locked: bool) -> None:
    """A scale set with 999 other VMs gets one more VM, and the others are blocked."""
    foreign = [a_member(n, owned=False, name=f"other-{n}") for n in range(999)]
    locks = [a_lock("other-1")] if locked else []
    made = plan(a_fleet(3), observed(foreign, locks=locks), Memory(), NOW)
    words = "a scale set can have at most 1000 VMs, including unmanaged ones"
    assert len(made.creates) == 1
    assert made.blocked == (Blocked(Prevented.SET_LIMIT, words),) * 2


def test_full_scale_set() -> None:
    """No VM is created in a full scale set."""
    foreign = [a_member(n, owned=False, name=f"other-{n}") for n in range(1000)]
    made = plan(a_fleet(1), observed(foreign), Memory(), NOW)
    assert (made.creates, [one.reason for one in made.blocked]) == ((), [Prevented.SET_LIMIT])


def test_pools_share_scale_set_limit() -> None:
    """The VMs of one pool count towards the limit for the next pool."""
    foreign = [a_member(n, owned=False, name=f"other-{n}") for n in range(997)]
    fleet = a_fleet(pools=(a_pool(2, name="linux"), a_pool(2, name="windows")))
    made = plan(fleet, observed(foreign), Memory(), NOW)
    assert [one.pool for one in made.creates] == ["linux", "linux", "windows"]
    assert [one.reason for one in made.blocked] == [Prevented.SET_LIMIT]


def test_spread_covers_all_pools() -> None:
    """The reported spread and the reachable skew include the deletions of all pools."""
    pools = (a_pool(1, name="linux"), a_pool(1, name="windows"))
    present = [replace(a_member(n, str(n % 2 + 1)), pool="linux") for n in (1, 2)]
    present += [replace(a_member(n, str(n % 2 + 1)), pool="windows") for n in (3, 4)]
    fleet = a_fleet(pools=pools, placement=Placement(zones=("1", "2")))
    made = plan(fleet, observed(present), Memory(), NOW)
    assert len(made.victims) == 2
    assert made.spread is not None
    assert made.spread.after == {"1": 1, "2": 1}
    assert made.spread.reachable_skew == 0


def test_percentage_cap_is_rounded_up() -> None:
    """With a cap of 67 % all three VMs may be in one zone; with 66 % two."""
    for percent, allowed in ((67, 3), (66, 2)):
        where = Placement(zones=("1",), max_percent_per_domain=percent)
        made = plan(a_fleet(3, placement=where), observed(), Memory(), NOW)
        assert len(made.creates) == allowed


def test_managed_image_limit() -> None:
    """A scale set with a managed image has at most 600 VMs."""
    made = plan(a_fleet(601, managed_image=True), observed(), Memory(), NOW)
    assert (len(made.creates), len(made.blocked)) == (600, 1)


def test_uniform_scale_set_is_not_changed() -> None:
    """A Uniform scale set cannot become Flexible, so the plan has only this reason and a hash."""
    seen = observed(members_in({"1": 2}))
    assert seen.scale_set is not None
    uniform = replace(seen, scale_set=replace(seen.scale_set, flexible=False))
    made = plan(a_fleet(6), uniform, Memory(), NOW)
    words = "scale set web has Uniform orchestration, which cannot be changed; use another name in spec.azure.scaleSet"
    assert (made.steps, made.blocked) == ((), (Blocked(Prevented.UNIFORM_SET, words),))
    assert made.hash.startswith("sha256:")


def test_empty_fleet_needs_no_change() -> None:
    """A fleet with 0 replicas has an empty plan."""
    made = plan(a_fleet(0), observed(), Memory(), NOW)
    assert (made.steps, made.blocked, made.next_pass_seconds) == ((), (), 300)


def test_fleets_prefer_different_zones() -> None:
    """Fleets with one VM do not all use zone 1, because each has its own order of zones."""
    zones = {
        plan(a_fleet(1, ref=replace(REF, name=f"set{n}")), observed(), Memory(), NOW)
        .creates[0]
        .zone
        for n in range(12)
    }
    assert zones == {"1", "2", "3"}
