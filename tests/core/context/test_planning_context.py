"""The data that a plan depends on: how VMs are distributed, and which VMs are adopted."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

import pytest

from controller.core.context.planning_context import (
    UNDECIDED,
    Decisions,
    PlanningContext,
    build_context,
    once_per_context,
    once_per_decisions,
)
from controller.core.model.observed import Memory
from controller.core.model.reasons import Reason
from controller.core.placement.spread import Cell
from controller.spec.values import Placement
from providers.base import PowerState, Priority
from tests.harness.builders import NOW, a_catalog, a_fleet, a_member, a_pool, members_in, observed


def test_layout_counts_vms_by_cell() -> None:
    """The VMs of a pool are counted by cell, including excluded zones, and running ones also separately."""
    where = Placement(zones=("1", "2", "3"), excluded=frozenset({"3"}))
    pools = (a_pool(4, name="linux"), a_pool(1, name="windows"))
    running = members_in({"1": 2, "3": 1})
    stopped = a_member(8, "1", power_state=PowerState.STOPPED)
    mine = [replace(one, pool="linux") for one in (*running, stopped)]
    other = replace(a_member(9, "2"), pool="windows")
    fleet = a_fleet(pools=pools, placement=where)
    context = build_context(fleet, observed([*mine, other]), Memory(), NOW)
    layout = context.layout(pools[0], context.by_phase.active, Counter({"2": 1}))
    assert layout.counts == {
        Cell(Priority.REGULAR, "1"): 3,
        Cell(Priority.REGULAR, "2"): 0,
        Cell(Priority.REGULAR, "3"): 1,
        Cell(Priority.SPOT, "1"): 0,
        Cell(Priority.SPOT, "2"): 0,
    }
    assert (layout.active, layout.others) == ({"1": 2, "3": 1}, {"2": 1})


def test_layout_contains_all_fault_domains() -> None:
    """The layout contains each fault domain of each zone, even if it has no VM."""
    fleet = a_fleet(1, placement=Placement(zones=("1", "2"), fault_domains=2))
    seen = observed(placement=fleet.placement)
    layout = build_context(fleet, seen, Memory(), NOW).layout(fleet.pools[0], (), Counter())
    places = {(cell.domain, cell.fault_domain) for cell in layout.counts}
    assert places == {("1", "0"), ("1", "1"), ("2", "0"), ("2", "1")}


def test_zone_without_size_is_not_eligible() -> None:
    """A zone that does not offer the fleet's VM size is not eligible."""
    seen = observed(catalog=a_catalog(d2s=frozenset({"1", "3"})))
    assert build_context(a_fleet(3), seen, Memory(), NOW).topology.eligible == ("1", "3")


def test_listing_order_does_not_matter() -> None:
    """VMs in another order give the same context."""
    seen = observed(members_in({"1": 2, "2": 1}))
    reversed_order = replace(seen, members=seen.members[::-1])
    assert build_context(a_fleet(3), reversed_order, Memory(), NOW) == build_context(
        a_fleet(3), seen, Memory(), NOW
    )


@pytest.mark.parametrize(("absent", "adopted"), [(False, ["legacy"]), (True, [])])
def test_deleted_fleet_adopts_no_vm(absent: bool, adopted: list[str]) -> None:
    """A VM that the spec adopts becomes a member, unless the fleet is to be deleted."""
    seen = observed([a_member(9, name="legacy", owned=False)])
    context = build_context(a_fleet(1, adopt=("legacy",), absent=absent), seen, Memory(), NOW)
    assert [one.name for one in context.adopting] == adopted


REPLACING = Decisions(replacing={"web-000001": Reason.DRIFTED})


def test_facts_are_computed_once_and_without_decisions() -> None:
    """A function of the facts sees no decisions even if it is first called after them, and runs again only for other facts."""
    seen: list[Decisions] = []

    @once_per_context
    def count(context: PlanningContext) -> int:
        seen.append(context.decisions)
        return context.fleet.replicas

    context = build_context(a_fleet(3), observed(members_in({"1": 3})), Memory(), NOW)
    decided = context.with_decisions(REPLACING)
    assert (count(decided), count(context), seen) == (3, 3, [UNDECIDED])
    assert (count(replace(decided, fleet=a_fleet(5))), seen) == (5, [UNDECIDED, UNDECIDED])


def test_results_of_decisions_are_not_inherited() -> None:
    """A function that reads decisions is computed again for other decisions."""

    @once_per_decisions
    def replaced(context: PlanningContext) -> list[str]:
        return list(context.decisions.replacing)

    context = build_context(a_fleet(3), observed(members_in({"1": 3})), Memory(), NOW)
    assert replaced(context) == []
    decided = context.with_decisions(REPLACING)
    assert replaced(decided) == ["web-000001"]
    assert replaced(decided) is replaced(decided)
    assert replaced(decided.with_decisions(Decisions())) == []
