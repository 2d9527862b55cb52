"""A shortage that has ended does not decide where later VMs go."""

from __future__ import annotations

from typing import Any

import pytest

from providers.base import Priority
from providers.operations import SingleDelete
from providers.simulated.world.scenario import CapacityLimit, CreationFault, CreationOutcome
from tests.harness.running_fleet import RunningFleet, vm

pytestmark = pytest.mark.slow


def _peak_during(web: RunningFleet, shortage: CapacityLimit, replicas: int) -> None:
    """Grow during a shortage, shrink again, and go on for three hours after its end."""
    before = web.spec["replicas"]
    web.scenario(capacity=(shortage,))
    web.edit(replicas=replicas)
    web.run(20)
    web.edit(replicas=before)
    web.converge()
    web.scenario(capacity=())
    web.run(180)


@pytest.mark.parametrize("failures", [[], [CreationOutcome.ALLOCATION_FAILED]])
def test_next_peak_gets_spot(failures: list[CreationOutcome]) -> None:
    """The Regular VMs of the fallback are gone, which does not mean that Spot still fails."""
    web = RunningFleet(
        spot={"evictionPolicy": "Delete", "fallbackToRegular": True}, placement={"zones": ["1"]}
    )
    _peak_during(web, CapacityLimit(instances=0, priority=Priority.SPOT), 5)
    now = web.region.clock.elapsed
    web.scenario(creations=tuple(CreationFault(outcome, 1, at=now) for outcome in failures))
    web.edit(replicas=4)
    web.run(30)
    assert [one.priority for one in web.vms.values()] == [Priority.SPOT] * 4


def _after_full_zone(**spec: Any) -> RunningFleet:
    web = RunningFleet(**spec)
    _peak_during(web, CapacityLimit(instances=0, zone=web.vms[vm(1)].zone), 5)
    return web


def test_next_peak_uses_all_zones() -> None:
    """A zone that was full gets its share."""
    web = _after_full_zone(scaleIn={"age": "Newest"})
    web.new_process()
    web.edit(replicas=9)
    web.run(30)
    assert web.zones == {"1": 3, "2": 3, "3": 3}


@pytest.mark.parametrize("spec", [{}, {"quorum": {}}])
def test_lost_vm_returns_to_its_zone(spec: dict[str, Any]) -> None:
    """A lost VM is replaced in its zone, which was full three hours ago."""
    web = _after_full_zone(scaleIn={"age": "Newest"}, **spec)
    web.by_hand(vm(1), SingleDelete())
    web.run(60)
    assert web.zones == {"1": 1, "2": 1, "3": 1}
