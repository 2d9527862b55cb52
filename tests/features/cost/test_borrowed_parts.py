"""An edit wants surplus VMs again, while no VM could be created with their part of the cost limit."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.model import tags
from providers.simulated.world.scenario import CapacityLimit, CreationFault, CreationOutcome
from tests.features.cost.priced import LARGE, SMALL, PricedFleet
from tests.harness.running_fleet import pools, quick, vm

pytestmark = pytest.mark.slow


def edit_without_capacity(web: PricedFleet, *edits: dict[str, Any]) -> None:
    """Make the edits while each creation fails, and let a new process continue when capacity is back."""
    web.scenario(capacity=(CapacityLimit(instances=0),))
    for edit in edits:
        web.edit(**edit)
        web.run(10)
    web.scenario(capacity=())
    web.new_process()
    web.run(40)


def sized(large: int, small: int) -> dict[str, Any]:
    spec = pools(a=large, b=small)
    spec["pools"][0]["sizes"], spec["pools"][1]["sizes"] = [LARGE], [SMALL]
    return spec


def lose_vm_of(web: PricedFleet, pool: str) -> None:
    web.lose(next(name for name, record in web.vms.items() if record.tags[tags.POOL] == pool))


@pytest.mark.parametrize(("limit", "stalled"), [(3, "CostLimit"), (4, None)])
def test_pool_takes_its_part_back(limit: int, stalled: str | None) -> None:
    """The pool that had borrowed the part grows only within the limit."""
    web = PricedFleet(limit, **pools(a=2, b=1))
    edit_without_capacity(web, pools(a=1, b=2), pools(a=2, b=2))
    assert (len(web.vms), web.stalled) == (limit, stalled)
    assert {vm(1), vm(2), vm(3)} <= web.serving


def test_large_vm_takes_two_parts_back() -> None:
    """Two small VMs that fitted in place of a large one are both not created."""
    web = PricedFleet(5, **sized(2, 1))
    edit_without_capacity(web, sized(1, 3), sized(2, 3))
    assert web.sizes == {LARGE: 2, SMALL: 1}


@pytest.mark.parametrize(("growing", "short"), ["bc", "cb"])
def test_third_pool_keeps_its_part(growing: str, short: str) -> None:
    """A pool that has borrowed nothing gets its lost VM again."""
    web, others = PricedFleet(4, **pools(a=2, b=1, c=1)), {growing: 2, short: 1}
    lose_vm_of(web, short)
    edit_without_capacity(web, pools(a=1, **others), pools(a=2, **others))
    assert (web.serving_by_pool()[short], len(web.vms)) == (1, 4)


def test_undone_edit_takes_no_part() -> None:
    """Above the limit, a lost VM is replaced although the scale-in of another pool is undone."""
    web = PricedFleet(3, **pools(a=2, b=2))
    lose_vm_of(web, "b")
    edit_without_capacity(web, pools(a=1, b=2), pools(a=2, b=2))
    assert web.serving_by_pool()["b"] == 2


@pytest.mark.parametrize("wanted", [2, 3])
def test_half_undone_move(wanted: int) -> None:
    """Above the limit, a fleet keeps its four VMs if one of two surplus ones is wanted again."""
    web = PricedFleet(3, **pools(a=3, b=1))
    web.missing = wanted - 2
    edit_without_capacity(web, pools(a=1, b=3), pools(a=2, b=wanted))
    assert (web.serving_by_pool()["b"], len(web.serving)) == (2, 4)


def test_lost_vm_gets_its_part_back() -> None:
    """Above the limit, a pool replaces its lost VM after a move to another pool is undone."""
    web = PricedFleet(3, **pools(a=3, b=1))
    lose_vm_of(web, "a")
    edit_without_capacity(web, pools(a=1, b=3), pools(a=3, b=1))
    assert web.serving_by_pool()["a"] == 3


def test_half_of_a_move_to_smaller_vms() -> None:
    """Above the limit, the large VM that is still surplus gets its small successor."""
    web = PricedFleet(5, **sized(3, 1))
    edit_without_capacity(web, sized(1, 3), sized(2, 2))
    assert web.sizes == {LARGE: 2, SMALL: 2}


def test_spot_part_goes_back() -> None:
    """A pool that has borrowed the part of a Spot VM keeps that of its lost Regular one."""

    def mixed(**replicas: int) -> dict[str, Any]:
        spec = pools(**replicas)
        for pool, base in zip(spec["pools"], (0, 2), strict=True):
            pool.update(sizes=[SMALL], spot={"evictionPolicy": "Delete", "baseRegular": base})
        return spec

    web = PricedFleet(2, **mixed(a=2, b=2))
    lose_vm_of(web, "b")
    edit_without_capacity(web, mixed(a=1, b=3), mixed(a=2, b=3))
    assert sum(record.priority == "Regular" for record in web.vms.values()) == 2


def test_removed_pool_counts_before_the_move() -> None:
    """Above the limit, both large VMs of a removed pool get small successors, although another large one is wanted again."""

    def mixed(**replicas: int) -> dict[str, Any]:
        spec = pools(**replicas)
        for pool in spec["pools"]:
            pool["sizes"] = [SMALL if pool["name"] == "b" else LARGE]
        return spec

    web = PricedFleet(5, update=quick(maxSurge=3), **mixed(a=2, b=1, c=2))
    web.scenario(capacity=(CapacityLimit(instances=0),))
    for edit in (mixed(b=4, c=1), mixed(b=3, c=2)):
        web.edit(**edit)
        web.run(2)
        web.approve()
        web.run(6)
    web.scenario(capacity=())
    web.converge()
    assert web.sizes == {LARGE: 2, SMALL: 3}


@pytest.mark.parametrize("edits", [[(1, 3)], [(1, 3), (2, 2)], [(1, 3), (2, 3)], [(2, 2)]], ids=str)
def test_empty_slot_keeps_its_part(edits: list[tuple[int, int]]) -> None:
    """The first slot gets its lost VM again while higher slots give their parts to another pool."""
    web = PricedFleet(4, identity={"keep": ["address"]}, **pools(a=3, b=1))
    web.missing = 2
    lose_vm_of(web, "a")
    edit_without_capacity(web, *(pools(a=a, b=b) for a, b in edits))
    slots = {record.tags[tags.SLOT] for record in web.vms.values()}
    assert ("a/1" in slots, len(web.serving)) == (True, 4)


@pytest.mark.parametrize(("limit", "other"), [(4, 2), (3, 1)])
def test_slot_that_is_wanted_again(limit: int, other: int) -> None:
    """A slot whose removal is undone does not take the part of an empty one."""
    web = PricedFleet(limit, identity={"keep": ["address"]}, **pools(a=3, b=1))
    web.pass_seconds = 20  # Passes then see the creations before they fail.
    lose_vm_of(web, "a")
    edit_without_capacity(web, pools(a=2, b=other), pools(a=3, b=other))
    assert (web.serving_by_pool()["a"], len(web.vms)) == (3, 4)


def test_held_slot_keeps_its_part() -> None:
    """No lower slot can go in place of a held one, so the other pool does not grow."""
    web = PricedFleet(4, identity={"keep": ["address"]}, **pools(a=3, b=1))
    web.hold(next(name for name, record in web.vms.items() if record.tags[tags.SLOT] == "a/3"))
    web.edit(**pools(a=2, b=2))
    web.run(20)
    assert len(web.vms) == 4


def test_slot_is_locked_after_lending_its_part() -> None:
    """A slot that is locked and then wanted again takes its part back."""
    web = PricedFleet(4, identity={"keep": ["address"]}, **pools(a=3, b=1))
    web.scenario(capacity=(CapacityLimit(instances=0),))
    web.edit(**pools(a=2, b=2))
    web.run(4)
    web.lock(next(name for name, record in web.vms.items() if record.tags[tags.SLOT] == "a/3"))
    web.run(4)
    edit_without_capacity(web, pools(a=3, b=2))
    assert len(web.vms) == 4


def test_failing_creation_uses_no_part() -> None:
    """A part is taken back also if an attempt to use it is under way at the edit, and fails afterwards."""
    web = PricedFleet(3, **pools(a=2, b=1))
    web.pass_seconds = 10
    web.scenario(capacity=(CapacityLimit(instances=0),))
    web.edit(**pools(a=1, b=2))
    web.until(lambda: web.sent("create"))
    edit_without_capacity(web, pools(a=2, b=2))
    assert (len(web.vms), web.stalled) == (3, "CostLimit")


def test_loss_beside_an_undecided_part() -> None:
    """While the creation with a borrowed part hangs, a VM that is wanted again and then lost gets a successor."""
    web = PricedFleet(3, **pools(a=2, b=1))
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK),))
    web.edit(**pools(a=1, b=2))
    web.until(lambda: web.sent("create"))
    web.edit(**pools(a=2, b=2))
    web.run(2)
    web.region.delete_one(web.fleet.ref, vm(1))
    web.run(90)
    serving = web.serving_by_pool()
    assert (serving["a"], serving["b"], web.stalled) == (2, 1, "CostLimit")
