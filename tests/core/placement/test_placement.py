"""Which domains new VMs of a pool may use, and what is reported about VMs that cannot be placed."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.observed import Memory, UnavailableOffering
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.spec.values import Placement, SizeChoice, Spot, WhenUnsatisfiable
from providers.base import Catalog, Priority
from tests.harness.builders import D2AS, D2S, NOW, a_catalog, a_fleet, a_pool, members_in, observed

SOON = NOW + timedelta(minutes=10)
BOTH = (SizeChoice(D2S, 0), SizeChoice(D2AS, 1))
IN_TWO_ZONES = Placement(zones=("1", "2"))


def placed(
    replicas: int,
    *unavailable: UnavailableOffering,
    placement: Placement = IN_TWO_ZONES,
    catalog: Catalog | None = None,
    present: dict[str, int] | None = None,
    **pool: Any,
) -> Plan:
    """A plan for a fleet of one pool, with ``present`` Regular VMs by zone."""
    fleet = a_fleet(pools=(a_pool(replicas, **pool),), placement=placement)
    seen = observed(members_in(present or {}), catalog=catalog, placement=placement)
    return plan(fleet, seen, Memory(unavailable), NOW)


def test_fault_domains_need_no_zone() -> None:
    """In a scale set without zones, the zones in the catalog do not matter."""
    rules = Placement(fault_domains=2)
    made = placed(2, placement=rules, catalog=a_catalog())
    assert sorted((one.zone, one.fault_domain) for one in made.creates) == [(None, 0), (None, 1)]
    assert made.blocked == ()


def test_full_fault_domain_is_avoided() -> None:
    """A VM that a full fault domain refuses is created in another one."""
    full = UnavailableOffering("fd0", D2S, None, SOON, "ZoneFull")
    made = placed(2, full, placement=Placement(fault_domains=2))
    assert [one.fault_domain for one in made.creates] == [1, 1]


def test_fallback_replaces_spot_vms() -> None:
    """If Regular VMs replace unavailable Spot VMs, no Spot VM is reported as blocked."""
    none = UnavailableOffering(None, D2S, Priority.SPOT, SOON, "NoSpot")
    made = placed(4, none, spot=Spot(0, 0, fallback_to_regular=True))
    assert [one.priority for one in made.creates] == [Priority.REGULAR] * 4
    assert made.blocked == ()


def test_capped_fleet_has_own_mix() -> None:
    """If a cap allows fewer VMs than wanted, their mix of priorities is that of the smaller fleet."""
    capped = Placement(zones=("1",), max_per_domain=3)
    made = placed(4, placement=capped, spot=Spot(0, 50))
    priorities = sorted(one.priority for one in made.creates)
    assert priorities == [Priority.REGULAR, Priority.SPOT, Priority.SPOT]
    assert [one.reason for one in made.blocked] == [Prevented.DOMAIN_CAP]


@pytest.mark.parametrize("replicas", [3, 6])
def test_block_can_prevent_all_creations(replicas: int) -> None:
    """Under Block no VM is created if the first one already exceeds the skew."""
    rules = replace(IN_TWO_ZONES, when_unsatisfiable=WhenUnsatisfiable.BLOCK)
    full = UnavailableOffering("2", D2S, None, SOON, "ZoneFull")
    made = placed(replicas, full, placement=rules, present={"1": 1})
    assert (made.creates, len(made.blocked)) == ((), replicas - 1)


def test_each_vm_without_quota_is_reported() -> None:
    """Each VM without quota has its own entry, and the others are created."""
    quotas = {"standardDSv5Family": (4, 0), "lowPriorityCores": (2, 0)}
    made = placed(8, catalog=a_catalog(quotas), spot=Spot(0, 50))
    assert sorted(one.priority for one in made.creates) == [Priority.REGULAR] * 2 + [Priority.SPOT]
    assert sorted(one.detail for one in made.blocked) == [
        *["Regular: standardDSv5Family: 0 of 4 vCPUs left after this plan"] * 2,
        *["Spot: lowPriorityCores: 0 of 2 vCPUs left after this plan"] * 3,
    ]


def test_temporary_cause_is_reported_first() -> None:
    """If one zone lacks Spot capacity for now and another permanently, the temporary cause is reported."""
    catalog = a_catalog(d2as=frozenset({"2"}))
    catalog = replace(
        catalog, sizes={**catalog.sizes, D2S: replace(catalog.sizes[D2S], spot=False)}
    )
    full = UnavailableOffering("2", D2AS, Priority.SPOT, SOON, "ZoneFull")
    made = placed(1, full, catalog=catalog, sizes=BOTH, spot=Spot(0, 0))
    words = "no Spot capacity for Standard_D2as_v5 in zone 2 (ZoneFull)"
    assert made.blocked == (Blocked(Prevented.NO_CAPACITY, words, until=SOON),)


def test_cause_that_ends_first_is_reported() -> None:
    """Of several zones without capacity, the one that is available again first is reported."""
    late, soon = (
        UnavailableOffering("1", D2S, None, SOON + timedelta(minutes=1), "Late"),
        UnavailableOffering("2", D2S, None, SOON, "Soon"),
    )
    (block,) = placed(1, late, soon).blocked
    assert (block.until, block.detail.rpartition(" ")[2]) == (SOON, "(Soon)")


@pytest.mark.parametrize("zone", ["1", "2", "3"])
def test_flexible_pool_leaves_room(zone: str) -> None:
    """A pool that can use any zone leaves the only zone of another pool's size to that pool."""
    sizes = (SizeChoice(D2AS, 0),)
    fleet = a_fleet(pools=(a_pool(1, name="free"), a_pool(1, name="bound", sizes=sizes)))
    seen = observed(catalog=a_catalog(d2as=frozenset({zone})))
    free, bound = plan(fleet, seen, Memory(), NOW).creates
    assert bound.zone == zone
    assert free.zone != zone


def test_other_pool_waits_for_trial() -> None:
    """While a VM of one pool tries a refused size in a zone, the VMs of another pool wait."""
    half_open = UnavailableOffering("1", D2S, None, NOW - timedelta(minutes=1), "ZoneFull")
    pools = (a_pool(1, name="a"), a_pool(1, name="b"))
    fleet = a_fleet(pools=pools, placement=Placement(zones=("1",)))
    made = plan(fleet, observed(), Memory(half_open=(half_open,)), NOW)
    assert [one.pool for one in made.creates] == ["a"]
    assert [one.reason for one in made.blocked] == [Prevented.PROBING]
