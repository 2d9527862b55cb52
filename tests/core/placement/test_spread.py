"""The spread alone: which cells gain or lose a VM, and how uneven a fleet is."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import Any

import pytest

from controller.core.placement.spread import (
    Cell,
    CellLimits,
    DeletePreference,
    Layout,
    grow,
    lead,
    shrink,
    skew,
)
from providers.base import Priority

REGULAR, SPOT = Priority.REGULAR, Priority.SPOT
MANY = 9


def in_zones(*counts: int) -> dict[Cell, int]:
    """This number of Regular VMs in zone 1, zone 2 and so on."""
    return {Cell(REGULAR, str(zone)): count for zone, count in enumerate(counts, 1)}


def limits_for(*cells: Cell, each: int = MANY) -> CellLimits:
    """No limits except ``each`` VMs in a cell."""
    return CellLimits(dict.fromkeys(cells, each), {REGULAR: MANY, SPOT: MANY})


@pytest.mark.parametrize(
    ("counts", "minimum", "wanted"),
    [
        ({"1": 3, "2": 1}, 1, 2),
        ({"1": 3, "2": 1}, 2, 2),
        ({"1": 3, "2": 1}, 3, 3),
        ({"1": 3}, 1, 3),
        ({"2": 3}, 1, 3),
        ({}, 1, 0),
    ],
    ids=[
        "largest minus smallest",
        "as many domains as required",
        "too few domains",
        "a missing domain is empty",
        "also the first one",
        "no VMs",
    ],
)
def test_skew_compares_fullest_and_emptiest(
    counts: dict[str, int], minimum: int, wanted: int
) -> None:
    """The skew is the fullest domain minus the emptiest, which counts as 0 if there are too few domains."""
    assert skew(counts, Layout({}, ("1", "2")), minimum) == wanted


def test_single_domain_has_no_skew() -> None:
    """A fleet in its only domain is even unless ``minDomains`` is larger."""
    only = Layout({}, ("1",))
    assert (skew({"1": 3}, only), lead("1", {"1": 3}, only)) == (0, 0)
    assert (skew({"1": 3}, only, 2), lead("1", {"1": 3}, only, 2)) == (3, 3)


def test_no_domain_has_no_skew() -> None:
    """If all domains are excluded, the skew is 0."""
    assert skew({"1": 3}, Layout({}, ())) == 0


def test_empty_domain_has_no_lead() -> None:
    """A domain without VMs is not above the others."""
    assert lead("2", {"1": 2}, Layout({}, ("1", "2"))) == 0


def test_excluded_domain_has_no_load() -> None:
    """VMs in an excluded domain do not affect the spread."""
    layout = Layout(in_zones(1, 1, 5), ("1", "2"))
    assert lead("3", {"1": 1, "2": 1, "3": 5}, layout) == -1
    assert layout.load_per_vm("3") == 0


def test_missing_weight_is_one() -> None:
    """A domain without a weight has weight 1: one VM more is a skew of 1."""
    layout = Layout({}, ("1", "2"), weights={"1": 3})
    assert lead("2", {"1": 3, "2": 2}, layout) == 1
    assert lead("1", {"1": 6, "2": 1}, layout) == 1


@pytest.mark.parametrize("zones", [("1", "2"), ("2", "1")])
def test_outdated_vm_is_deleted_first(zones: tuple[str, str]) -> None:
    """Of two equally full zones, the one that has the VM with the outdated template loses it."""
    layout = Layout(in_zones(2, 2), ("1", "2"))
    candidates = {
        Cell(REGULAR, zones[0]): (DeletePreference(0, quality=1),),
        Cell(REGULAR, zones[1]): (DeletePreference(0, quality=0),),
    }
    assert shrink(layout, candidates, {}, 1) == (Cell(REGULAR, zones[1]),)


@pytest.mark.parametrize("zones", [("1", "2"), ("2", "1")])
def test_lower_deletion_cost_first(zones: tuple[str, str]) -> None:
    """Of otherwise equal VMs, the one with the lower deletion cost is deleted."""
    layout = Layout(in_zones(2, 2), ("1", "2"))
    candidates = {
        Cell(REGULAR, zones[0]): (DeletePreference(0, cost=5),),
        Cell(REGULAR, zones[1]): (DeletePreference(0, cost=4),),
    }
    assert shrink(layout, candidates, {}, 1) == (Cell(REGULAR, zones[1]),)


def test_each_priority_is_spread() -> None:
    """Each priority is spread over the zones, even if the zones are equally full anyway."""
    layout = Layout(
        {Cell(REGULAR, "1"): 1, Cell(REGULAR, "2"): 0, Cell(SPOT, "1"): 0, Cell(SPOT, "2"): 1},
        ("1", "2"),
    )
    chosen = grow(layout, CellLimits(dict.fromkeys(layout.counts, MANY), {REGULAR: 1, SPOT: 1}), 2)
    assert set(chosen) == {Cell(REGULAR, "2"), Cell(SPOT, "1")}


def test_fault_domains_are_separate_by_zone() -> None:
    """Fault domains with the same number in different zones are different, and each zone fills its own evenly."""
    cells = [Cell(REGULAR, zone, inner) for zone in ("1", "2") for inner in ("0", "1")]
    layout = Layout(dict(zip(cells, (1, 0, 0, 1), strict=True)), ("1", "2"))
    assert set(grow(layout, limits_for(*cells), 2)) == {cells[1], cells[2]}


def test_domains_named_like_priorities() -> None:
    """Domains and fault domains may have the same names as priorities."""
    cells = [
        Cell(REGULAR, "Spot", "Spot"),
        Cell(REGULAR, "Spot", "Regular"),
        Cell(SPOT, "Regular", "Spot"),
        Cell(SPOT, "Regular", "Regular"),
    ]
    layout = Layout(dict.fromkeys(cells, 0), ("Regular", "Spot"))
    room = CellLimits(dict.fromkeys(cells, 1), {REGULAR: MANY, SPOT: MANY})
    assert sorted(grow(layout, room, 8)) == sorted(cells)


def test_cell_limits() -> None:
    """Each cell gains at most as many VMs as its limit allows."""
    layout = Layout(in_zones(0, 0, 0), ("1", "2", "3"))
    room = CellLimits(dict(zip(layout.counts, (0, 1, 2), strict=True)), {REGULAR: MANY})
    assert Counter(cell.domain for cell in grow(layout, room, 8)) == {"2": 1, "3": 2}


@pytest.mark.parametrize(
    ("active", "order", "wanted"),
    [
        ({"1": 2, "2": 1}, {"1": 0, "2": 1}, "2"),
        ({"1": 1, "2": 2}, {"1": 1, "2": 0}, "1"),
        ({"1": 1}, {"1": 0, "2": 1}, "2"),
        ({"1": 2, "2": 2}, {"1": 1, "2": 0}, "2"),
        ({"1": 2, "2": 2}, {"1": 1}, "2"),
    ],
    ids=["fewer run in 2", "fewer run in 1", "none runs in 2", "by order", "without a rank"],
)
def test_running_vms_are_spread(active: dict[str, int], order: dict[str, int], wanted: str) -> None:
    """Of equally full zones the one with fewer running VMs gets the new VM, then the first in order."""
    layout = Layout(in_zones(2, 2), ("1", "2"), active=active, order=order)
    assert grow(layout, limits_for(*layout.counts), 1) == (Cell(REGULAR, wanted),)


@pytest.mark.parametrize(
    ("active", "wanted"), [({}, {"1": 1, "2": 1}), ({"2": 1}, {"1": 2})], ids=["none", "one"]
)
def test_new_vms_count_as_running(active: dict[str, int], wanted: dict[str, int]) -> None:
    """A VM that was just placed counts as running when the next one is placed."""
    layout = Layout(in_zones(1, 2), ("1", "2"), active=active, order={"1": 0, "2": 1})
    chosen = grow(layout, limits_for(*layout.counts), 2)
    assert Counter(cell.domain for cell in chosen) == wanted


def test_deletion_cost_outweighs_running_vms() -> None:
    """Of equally full zones the one with the lower deletion cost loses a VM, regardless of how many VMs run."""
    layout = Layout(in_zones(2, 2), ("1", "2"), active={"1": 2})
    candidates = {
        Cell(REGULAR, "1"): (DeletePreference(0, cost=1),),
        Cell(REGULAR, "2"): (DeletePreference(0, cost=0),),
    }
    assert shrink(layout, candidates, {}, 1) == (Cell(REGULAR, "2"),)


def test_deletion_costs_do_not_rise() -> None:
    """The second VM that is deleted in a zone has only its own deletion cost."""
    layout = Layout(in_zones(3, 2), ("1", "2"), order={"1": 0, "2": 1})
    candidates = {
        Cell(REGULAR, "1"): (DeletePreference(0), DeletePreference(0)),
        Cell(REGULAR, "2"): (DeletePreference(0, cost=1),),
    }
    assert shrink(layout, candidates, {}, 2) == (Cell(REGULAR, "1"), Cell(REGULAR, "1"))


def test_excluded_zones_ignore_priority_spread() -> None:
    """Of two excluded zones the one with the outdated VM loses it, regardless of the priorities there."""
    counts = {Cell(REGULAR, "3"): 2, Cell(REGULAR, "4"): 1, Cell(SPOT, "4"): 1}
    candidates = {
        Cell(REGULAR, "3"): (DeletePreference(0, quality=1),),
        Cell(REGULAR, "4"): (DeletePreference(0, quality=0),),
    }
    assert shrink(Layout(counts, ("1", "2")), candidates, {}, 1) == (Cell(REGULAR, "4"),)


def test_priority_without_limit() -> None:
    """A priority without a limit is limited only by its cells."""
    layout = Layout(in_zones(0, 0), ("1", "2"))
    assert len(grow(layout, CellLimits(dict.fromkeys(layout.counts, 2), {}), 9)) == 4


def test_flexible_vm_leaves_room() -> None:
    """If a zone has room for one VM, it gets the one that fits nowhere else."""
    cells = [Cell(REGULAR, "1"), Cell(REGULAR, "2"), Cell(SPOT, "1")]
    layout = Layout(dict.fromkeys(cells, 0), ("1", "2"), order={"1": 0, "2": 1})
    room = CellLimits(dict.fromkeys(cells, 1), {REGULAR: 1, SPOT: 1}, {"1": 1, "2": 1})
    assert set(grow(layout, room, 2)) == {Cell(REGULAR, "2"), Cell(SPOT, "1")}


@pytest.mark.parametrize(
    ("changed", "wanted"),
    [
        ({}, "1"),
        ({"order": {"1": 1, "2": 2}}, "2"),
        ({"others": {"2": 1}}, "2"),
        ({"weights": {"1": 2}}, "2"),
        ({"eligible": ("2",)}, "2"),
        ({"counts": in_zones(2, 3)}, "2"),
    ],
    ids=["equal zones", "order", "other pools", "weights", "excluded zone", "counts"],
)
def test_remembered_choice_fits_the_layout(changed: dict[str, Any], wanted: str) -> None:
    """A choice that was made for one layout is not reused for another that differs in a single fact."""
    row = [DeletePreference(1)]
    candidates = {Cell(REGULAR, zone): row for zone in ("1", "2")}
    equal = Layout(in_zones(2, 2), ("1", "2"))
    assert shrink(equal, candidates, {}, 1) == (Cell(REGULAR, "1"),)
    assert shrink(replace(equal, **changed), candidates, {}, 1) == (Cell(REGULAR, wanted),)
