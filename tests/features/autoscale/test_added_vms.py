"""The VMs that the autoscaler adds for those that are not available."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.model.autoscale import Members
from controller.spec.values import Action
from providers.base import PowerOperation
from providers.simulated.world.scenario import ZoneOutage
from tests.features.autoscale.decisions import BY_CPU, DecidedPool, stored
from tests.harness.running_fleet import template, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.worker_fleet import WorkerFleet


class Web(ScalingFleet):
    """A fleet that may have substitutes for the two VMs of a zone."""

    def ceiling(self) -> int:
        """How many VMs may exist."""
        return super().ceiling() + 2 * self.fleet.grows_after_zone_loss


def fleet_of_six(**spec: Any) -> ScalingFleet:
    web = Web(6, **{"autoscale": autoscale(), "template": template(), **spec})
    web.run(40)
    return web


def lose_zone(web: ScalingFleet) -> None:
    web.missing = 2
    web.region.add(ZoneOutage("2", web.region.clock.elapsed))


@pytest.mark.parametrize(
    ("members", "count"),
    [
        (Members(12, stuck=4, meltdown=True, zones=3, lost_with_zone=4), 16),
        (Members(12, stuck=6, meltdown=True, zones=3, lost_with_zone=6), 18),
        (Members(12, stuck=12, meltdown=True, zones=3), 16),
        (Members(12, stuck=12, meltdown=True, zones=2), 18),
        (Members(12, stuck=12), 16),
    ],
)
def test_at_most_one_zones_share(members: Members, count: int) -> None:
    """However many VMs are down and for however long, those of one zone are added, and none is removed."""
    pool = DecidedPool(BY_CPU, stored(12), members)
    pool.run(60, cpu=720)
    assert set(pool.counts) == {count}


@pytest.mark.slow
@pytest.mark.parametrize(
    "spec",
    [
        {},
        {"repair": {"zoneLoss": "Grow", "graceMinutes": 5}},
        {"repair": {"graceMinutes": 5}},
        {"autoscale": autoscale(warm={"members": 3})},
    ],
    ids=["plain", "Grow", "repair", "warm"],
)
def test_lost_zone_is_made_up_for_once(spec: dict[str, Any]) -> None:
    """After the loss of a zone, as many VMs serve as the load needs, and never more."""
    web = fleet_of_six(**spec)
    lose_zone(web)
    web.until(lambda: len(web.serving) == 4)
    web.until(lambda: len(web.serving) == 6, minutes=15)
    web.run(45)
    assert len(web.serving) == 6
    assert max(done.report.decisions[""].count for done in web.passes) == (
        6 if "zoneLoss" in spec.get("repair", {}) else 8
    )


@pytest.mark.slow
def test_broken_surge_vm_adds_nothing() -> None:
    """A successor that never serves is not made up for while the VM that it should replace does."""
    web = fleet_of_six()
    web.ask(vm(1))
    web.until(lambda: vm(7) in web.vms)
    web.region.make_unhealthy(vm(7))
    web.run(50)
    assert {done.report.decisions[""].stuck for done in web.passes} == {0}


@pytest.mark.slow
def test_unknown_workers() -> None:
    """A worker that its metric lacks is made up for, but nothing is added if the metric cannot be read at all."""
    web = WorkerFleet(3, autoscale=autoscale())
    web.run(40)
    web.problem = "no answer"
    web.run(10)
    assert web.recorded() == 3
    web.problem, web.jobs = "", {vm(1): None}
    web.run(10)
    assert web.recorded() == 4


@pytest.mark.slow
def test_new_process_extends_no_start() -> None:
    """VMs that fail while they are young are made up for when their time to start is over, whenever the process began."""
    web = Web(6, autoscale=autoscale(), template=template())
    web.run(20)
    lose_zone(web)
    web.new_process()
    web.until(lambda: web.recorded() == 8, minutes=15)


@pytest.mark.slow
def test_drain_pairs_no_former_successor() -> None:
    """If a person drains a VM in place of its replacement, and its former successor is deallocated, a VM is added for each."""
    web = fleet_of_six(drain={"timeoutMinutes": 1})
    web.missing = 2
    web.ask(vm(1))
    web.until(lambda: vm(7) in web.serving)
    web.ask(vm(1), action=Action.DRAIN)
    web.by_hand(vm(7), PowerOperation.DEALLOCATE)
    web.run(60)
    assert (web.recorded(), len(web.serving)) == (8, 6)


@pytest.mark.slow
def test_broken_successor_adds_nothing_during_the_drain() -> None:
    """A successor that fails while its original is drained is not made up for: the original gets its traffic back."""
    web = fleet_of_six(drain={"timeoutMinutes": 20})
    web.ask(vm(1))
    web.until(lambda: web.names("drain"))
    web.region.make_unhealthy(vm(7))
    web.run(30)
    assert (web.names("create"), len(web.serving)) == ([vm(7)], 6)
