"""Region, zones and fault domains of an existing scale set override the spec."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core import guard
from controller.core.model.existing_set import as_it_exists, zones_to_write
from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.spec.values import Placement
from tests.harness.builders import NOW, REF, a_fleet, a_scale_set, members_in, observed

ZONES = Placement(zones=("1", "2", "3"))
REGIONAL = Placement(fault_domains=3)
SPREAD = Placement()


@pytest.mark.parametrize(
    ("wanted", "exists", "expected", "words"),
    [
        (SPREAD, ZONES, ZONES, "has zones 1, 2, 3, which cannot be changed to no zones"),
        (REGIONAL, ZONES, ZONES, "has zones 1, 2, 3, which cannot be changed to 3 fault domains"),
        (
            ZONES,
            REGIONAL,
            REGIONAL,
            "has 3 fault domains, which cannot be changed to zones 1, 2, 3",
        ),
        (SPREAD, REGIONAL, REGIONAL, "has 3 fault domains, which cannot be changed to no zones"),
        (Placement(zones=("1", "2")), ZONES, Placement(zones=("1", "2")), ""),
        (ZONES, Placement(zones=("1", "2")), ZONES, "gets zone 3 before the first VM"),
    ],
)
def test_placement_of_existing_set(
    wanted: Placement, exists: Placement, expected: Placement, words: str
) -> None:
    """New VMs are placed where the scale set has room for them, and a note reports what the spec asks for."""
    fleet, seen = a_fleet(6, placement=wanted), observed(placement=exists)
    assert as_it_exists(fleet, seen.scale_set).placement == expected
    made = plan(fleet, seen, Memory(), NOW)
    assert {one.zone for one in made.creates} <= {*expected.zones, None}
    assert len(made.creates) == 6
    assert any(words in note for note in made.notes) or not words
    assert guard.check(fleet, seen, made, NOW) == ()


def test_exclusions_of_other_domains_are_ignored() -> None:
    """An excluded fault domain 1 does not exclude zone 1."""
    wanted = Placement(fault_domains=3, excluded=frozenset({"1"}), weights={"1": 2})
    found = as_it_exists(a_fleet(1, placement=wanted), a_scale_set()).placement
    assert (found.excluded, found.weights) == (frozenset(), {})


def test_no_zone_is_emptied() -> None:
    """A scale-in after ``placement`` was changed to fault domains keeps a VM in each zone."""
    fleet = a_fleet(4, placement=REGIONAL)
    made = plan(fleet, observed(members_in({"1": 2, "2": 2, "3": 2})), Memory(), NOW)
    assert sorted(made.spread.after.values()) == [1, 1, 2]


@pytest.mark.parametrize("written", ["westeurope", "West Europe"])
def test_region_is_reported(written: str) -> None:
    """A scale set stays in its region, and a note reports that the spec names another one."""
    marked = replace(a_scale_set(), location=written)
    for location, notes in (("westeurope", 0), ("northeurope", 1)):
        fleet = a_fleet(0, ref=replace(REF, location=location))
        made = plan(fleet, observed(scale_set=marked), Memory(), NOW)
        assert len([note for note in made.notes if "cannot move" in note]) == notes
        assert as_it_exists(fleet, marked).ref.location == written


def test_zones_are_only_added() -> None:
    """A write keeps all zones of the scale set. A regional one gets none."""
    fleet = a_fleet(1, placement=Placement(zones=("2", "3")))
    assert zones_to_write(fleet, a_scale_set(placement=Placement(zones=("1", "2")))) == (
        "1",
        "2",
        "3",
    )
    assert zones_to_write(fleet, a_scale_set(placement=REGIONAL)) == ()
