"""The count falls while one VM is being replaced and another is down."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.model import tags
from controller.spec.values import Action
from providers.operations import PowerOperation, TagChange
from providers.simulated.world.scenario import Call, CallFailure, CallFault
from tests.harness.running_fleet import RunningFleet, quick, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale

A_DAY = 24 * 60


def marked_beside(state: str, *down: str, **spec: Any) -> RunningFleet:
    """Five VMs, of which the fifth was just marked for replacement, while others are in this state."""
    web = RunningFleet(replicas=5, update=quick(maxSurge=1), placement={"zones": ["1"]}, **spec)
    web.missing = len(down)
    web.skip(A_DAY)
    for name in down:
        if state == "off":
            web.by_hand(name, PowerOperation.DEALLOCATE)
        elif state == "unhealthy":
            web.region.make_unhealthy(name)
        else:
            web.ask(name, action=Action.DRAIN)
    web.run(30)
    web.ask(vm(5))
    web.one_pass()
    return web


def with_untagged_successor(web: RunningFleet) -> None:
    """Continue until the successor exists, and remove the tag that shows it as one."""
    web.until(lambda: web.sent("create"))
    web.skip(2)
    web.by_hand(vm(6), TagChange({tags.REPLACES: None}))


@pytest.mark.parametrize("order", ["HealthFirst", "SpreadFirst"])
@pytest.mark.parametrize(
    ("state", "drain"), [("off", None), ("unhealthy", None), ("unhealthy", {}), ("drained", {})]
)
def test_marked_vm_gets_its_successor(state: str, drain: object, order: str) -> None:
    """The scale-in deletes the VM that is down, and all wanted VMs serve throughout, also with a new process for each pass."""
    web = marked_beside(state, vm(2), drain=drain, scaleIn={"order": order})
    web.edit(replicas=4)
    web.missing = 0
    web.until(lambda: web.new_process() or web.last.converged)
    assert web.names("delete") == [vm(2), vm(5)]
    assert (len(web.serving), tags.DOWN in web.tags) == (4, False)


def test_deleted_successor_is_created_again() -> None:
    """If the scale-in takes the unhealthy successor first, the marked VM serves until it has another."""
    web = marked_beside("off", vm(2), scaleIn={"age": "Newest"})
    web.until(lambda: web.sent("install"))
    web.skip(5)
    web.region.make_unhealthy(vm(6))
    web.edit(replicas=4)
    web.missing = 0
    web.converge()
    assert web.names("delete") == [vm(6), vm(2), vm(5)]


def test_untagged_successor_is_no_scale_in() -> None:
    """While the count stays the same, a stopped VM is not deleted for a successor that has lost its tag."""
    web = marked_beside("off", vm(2))
    with_untagged_successor(web)
    web.run(30)
    assert web.names("delete") == [vm(5)]


def test_lower_count_is_used_once() -> None:
    """One replica less deletes one of two stopped VMs, also beside a successor that has lost its tag."""
    web = marked_beside("off", vm(1), vm(2))
    with_untagged_successor(web)
    web.edit(replicas=4)
    web.run(30)
    assert (web.names("delete"), len(web.serving)) == ([vm(1), vm(5)], 3)


def test_stopped_vm_that_no_scale_in_takes() -> None:
    """With `how: Deallocate`, a scale-in leaves a VM that a person has stopped, so no replacement waits for that."""
    web = ScalingFleet(5, autoscale=autoscale(5, 5), scaleIn={"how": "Deallocate"})
    web.missing = 1
    web.skip(A_DAY)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.run(30)
    web.ask(vm(5))
    web.one_pass()
    web.edit(autoscale=autoscale(4, 4))
    web.run(30)
    assert web.names("delete") == [vm(5)]


@pytest.mark.parametrize("named", [vm(3), vm(5)])
def test_named_vm_is_the_surplus(named: str) -> None:
    """If `scaleIn.remove` names a held VM or the marked one, the stopped VM keeps its place, and the replacement ends."""
    web = marked_beside("off", vm(2))
    web.hold(vm(3))
    web.edit(replicas=4, scaleIn={"remove": [named]})
    web.run(30)
    assert web.names("delete") == [vm(5)]


def test_failed_deallocation_is_repeated() -> None:
    """An unhealthy surplus VM is deallocated although the first requests for that fail."""
    web = ScalingFleet(3, autoscale=autoscale(3, 3), scaleIn={"how": "Deallocate"})
    web.missing = 1
    web.skip(70)
    web.region.make_unhealthy(vm(1))
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.SERVER_ERROR, times=3),))
    web.edit(autoscale=autoscale(2, 2))
    web.converge()
    assert set(web.names("deallocate")) == {vm(1)}
