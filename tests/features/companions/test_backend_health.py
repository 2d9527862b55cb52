"""A new VM counts as available when its load balancer or gateway shows it as healthy."""

from __future__ import annotations

from itertools import product
from typing import Any

import pytest

from providers.simulated.world.companions import FailedProbe
from providers.simulated.world.scenario import PoolFault, PoolProblem
from tests.features.companions.companion_fleet import ARM_FIRST, BOTH, CompanionFleet
from tests.harness.running_fleet import NETWORK, NEW, OLD, quick, template, vm
from tests.harness.thorough import one_in

pytestmark = pytest.mark.slow


def behind_gateway(image: str) -> dict[str, Any]:
    found = template(image)
    del found["network"]["loadBalancerBackendPools"]
    pool = f"{NETWORK}/applicationGateways/shop/backendAddressPools/web"
    found["network"]["applicationGatewayBackendPools"] = [pool]
    return found


@ARM_FIRST
@pytest.mark.parametrize("make", [template, behind_gateway])
def test_cutover_waits_for_probe(connect: Any, make: Any) -> None:
    """E6: No old VM is deleted while the backend pool does not show its successor as healthy, and then the rollout ends."""
    fleet = CompanionFleet(
        connect, replicas=2, template=make(OLD), update=quick(progressDeadlineMinutes=30)
    )
    fleet.scenario(failed_probes=(FailedProbe(image=NEW),))
    fleet.edit(template=make(NEW))
    fleet.run(10)
    assert not fleet.sent("delete")
    assert (fleet.last.status.ready, fleet.last.status.missing) == (2, 0)
    assert (
        f"shop/web does not show these new VMs as healthy, so they do not count as available: {vm(3)}"
        in fleet.said
    )
    fleet.scenario(failed_probes=())
    fleet.converge()
    assert fleet.images == {NEW: 2}


def test_unreachable_template_is_rolled_back() -> None:
    """E6: A template whose VMs are healthy but never pass the probe is rolled back, and no old VM is deleted."""
    fleet = CompanionFleet(update=quick())
    fleet.scenario(failed_probes=(FailedProbe(image=NEW),))
    fleet.edit(NEW)
    fleet.settle("RolledBack")
    assert sorted(fleet.vms) == [vm(1), vm(2), vm(3)]


def with_long_unhealthy_new_vm() -> CompanionFleet:
    """A rollout whose scale set records that its first new VM has been down for longer than the deadline."""
    fleet = CompanionFleet(update=quick())
    fleet.edit(NEW)
    fleet.until(lambda: fleet.sent("install"))
    fleet.region.make_unhealthy(vm(4))
    fleet.new_process()
    fleet.run(2)
    fleet.skip(10)
    return fleet


def test_unread_pool_continues_no_failure() -> None:
    """A new VM that has recovered does not fail by the recorded time of its illness, only because its backend pool cannot be read."""
    fleet = with_long_unhealthy_new_vm()
    fleet.scenario(unhealthy=())
    fleet.fail("unavailable")
    fleet.run(5)
    assert (fleet.sent("delete"), fleet.rollout.failed) == ([], 0)


def test_probe_outage_continues_no_failure() -> None:
    """A new VM that has recovered does not fail by the recorded time of its illness while all VMs fail the probe."""
    fleet = with_long_unhealthy_new_vm()
    fleet.scenario(unhealthy=(), failed_probes=(FailedProbe(image=OLD), FailedProbe(image=NEW)))
    fleet.missing = 3
    fleet.run(5)
    assert (fleet.sent("delete"), fleet.rollout.failed) == ([], 0)


def test_rollout_repairs_unreachable_vms() -> None:
    """E6: A rollout replaces VMs that all fail the probe by VMs that pass it."""
    fleet = CompanionFleet(update=quick())
    fleet.scenario(failed_probes=(FailedProbe(image=OLD),))
    fleet.edit(NEW)
    fleet.converge()
    assert fleet.images == {NEW: 3}


@BOTH
def test_unknown_health_deletes_nothing(connect: Any) -> None:
    """E6: While the health report is unavailable, that is said, and neither old nor new VMs are deleted."""
    fleet = CompanionFleet(connect, replicas=2, update=quick())
    fleet.fail("unavailable")
    fleet.edit(NEW)
    fleet.run(25)
    assert (fleet.sent("delete"), fleet.rollout.failed) == ([], 0)
    assert "the health of backend pool shop/web cannot be read (ServiceUnavailable" in fleet.said
    fleet.fail(None)
    fleet.converge()


def test_broken_probe_deletes_nothing() -> None:
    """E6: If no VM passes the probe, the template is not blamed, and the rollout waits."""
    fleet = CompanionFleet(update=quick())
    fleet.scenario(failed_probes=(FailedProbe(),))
    fleet.edit(NEW)
    fleet.run(25)
    assert not fleet.sent("delete")
    assert "no VM passes its probe" in fleet.said


@BOTH
@pytest.mark.parametrize("cause", ["forbidden", "noProbe"])
def test_unreadable_pool_is_said(connect: Any, cause: str) -> None:
    """E6: Without the permission or a probe, the plan says so; `Required` waits, and by default the VMs' own health counts."""
    fleet = CompanionFleet(connect, replicas=1, update=quick(backendHealth="Required"))
    if cause == "forbidden":
        fleet.fail(cause)
    else:
        fleet.region.add(PoolFault(problem=PoolProblem.NO_PROBE))
    fleet.edit(NEW)
    fleet.run(12)
    assert not fleet.sent("delete")
    fleet.edit(update=quick())
    fleet.one_pass()
    assert "new VMs count as available by their own health" in fleet.said
    fleet.converge()


def test_lost_permission_admits_no_vm() -> None:
    """E6: A VM that was seen to fail the probe does not become available when the permission is lost."""
    fleet = CompanionFleet(update=quick(progressDeadlineMinutes=8))
    fleet.scenario(failed_probes=(FailedProbe(image=NEW),))
    fleet.edit(NEW)
    fleet.until(lambda: "does not show" in fleet.said)
    fleet.fail("forbidden")
    fleet.run(25)
    assert not fleet.sent("delete")


def test_check_can_be_turned_off() -> None:
    """E6: With `backendHealth: Ignore`, the rollout does not ask the load balancer."""
    fleet = CompanionFleet(replicas=1, update=quick(backendHealth="Ignore"))
    fleet.fail("unavailable")
    fleet.edit(NEW)
    fleet.converge()
    assert fleet.images == {NEW: 1}


def test_starting_vm_makes_pools_read() -> None:
    """E6: The pool is read in each pass with a new VM, because one that is listed as starting may serve when it is read by name."""
    fleet = CompanionFleet(replicas=1, update=quick())
    fleet.edit(NEW)
    fleet.until(lambda: fleet.sent("create"))
    fleet.skip(0.1)
    seen = fleet.preview()
    assert seen.plan.creating
    assert [one.healthy for one in seen.memory.companions.pools.values()] == [{vm(1)}]


STANDBY = tuple(FailedProbe(instance=vm(serial)) for serial in range(2, 9))


@pytest.mark.parametrize(
    ("work", "cause"),
    one_in(2, list(product(("rollout", "replace"), ("standby", "forbidden", "unavailable")))),
)
def test_endless_wait_is_stalled(work: str, cause: str) -> None:
    """E6: After the progress deadline, a wait for the load balancer needs a person, and ends with the setting that it names."""
    fleet = CompanionFleet(replicas=2, update=quick(backendHealth="Required"))
    if cause == "standby":
        fleet.scenario(failed_probes=STANDBY)
    else:
        fleet.fail(cause)
    fleet.edit(NEW) if work == "rollout" else fleet.ask(vm(2))
    fleet.run(5)
    assert not fleet.stalled
    fleet.until(lambda: fleet.stalled, 15)
    assert fleet.stalled == ("RolloutStuck" if work == "rollout" else "NotServing")
    assert (fleet.last.needs_person, fleet.sent("delete")) == (True, [])
    # A command sees it too, unless the pool has only failed to answer once.
    (stalled,) = (one for one in fleet.preview().status.conditions if one.type == "Stalled")
    assert ("set update.backendHealth: Ignore" in stalled.message) is (cause != "unavailable")
    fleet.edit(update=quick(backendHealth="Ignore"))
    fleet.converge()


def test_failing_vm_is_left_to_the_rollback() -> None:
    """E6: Single passes say what ends the wait for an unreachable VM, and a process that starts late still rolls back."""
    fleet = CompanionFleet(replicas=2, update=quick())
    fleet.scenario(failed_probes=(FailedProbe(image=NEW),))
    fleet.edit(NEW)
    for _ in range(4):
        fleet.skip(10)
        fleet.new_process()
        fleet.one_pass()
    assert "`reconcile --until-converged` counts a VM that keeps failing" in fleet.said
    fleet.until(lambda: fleet.stalled)
    assert fleet.stalled == "RolledBack"
