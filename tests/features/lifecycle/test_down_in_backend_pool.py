"""Work beside healthy VMs that somebody else has set to Down in their backend pool."""

from __future__ import annotations

from typing import Any

import pytest

from providers.errors import Transient
from providers.traffic import TrafficChange
from tests.features.lifecycle.test_lifecycle_cases_drains import FailingPool, record_drain
from tests.harness.running_fleet import NEW, RunningFleet, quick, template, vm

pytestmark = pytest.mark.slow

(BACKEND,) = template()["network"]["loadBalancerBackendPools"]
RESTART_ALL = [{"id": "kernel", "do": "Restart", "members": "all"}]
WITHOUT_SURGE = {
    "budget": {"update": quick(maxSurge=0, maxUnavailable=1)},
    "slots": {"update": quick(), "identity": {}},
    "voters": {"update": quick(), "quorum": {}},
}


def with_vms_down(*names: str, **spec: Any) -> RunningFleet:
    """Return a fleet of three in which these VMs get no connections."""
    web = RunningFleet(drain={"timeoutMinutes": 1}, **spec)
    web.skip(70)
    web.region.change_traffic(web.fleet.ref, TrafficChange(BACKEND, resources_of(web, *names), {}))
    web.missing = len(names)
    return web


def resources_of(web: RunningFleet, *names: str) -> dict[str, Any]:
    """Return what identifies these VMs in a backend pool."""
    members = web.last.observed.members
    return {member.name: member.instance.resources for member in members if member.name in names}


def is_at_rest(web: RunningFleet) -> bool:
    """Whether no VM was drained or put back, and the last passes have changed no mark."""
    plans = [done.report.plan for done in web.passes[-3:]]
    return not web.sent("drain", "restore") and all(plan.leaving is None for plan in plans)


def test_operation_waits_for_admin_state() -> None:
    """An operation without a surge names the VM that is Down as its obstacle, and goes on when that has connections again."""
    web = with_vms_down(vm(2), **WITHOUT_SURGE["budget"])
    web.edit(operations=RESTART_ALL)
    web.run(30)
    assert web.stalled == "Availability"
    assert f"{vm(2)} (its admin state in a backend pool is Down)" in str(web.last.status.conditions)
    web.region.change_traffic(web.fleet.ref, TrafficChange(BACKEND, {}, resources_of(web, vm(2))))
    web.converge()
    assert web.names("restart") == [vm(1), vm(2), vm(3)]


@pytest.mark.parametrize("kind", WITHOUT_SURGE)
def test_held_vm_stalls_an_operation(kind: str) -> None:
    """If the VM that is Down is also held, the marks come to rest and the fleet is stalled."""
    web = with_vms_down(vm(2), **WITHOUT_SURGE[kind])
    web.hold(vm(2))
    web.edit(operations=RESTART_ALL)
    web.run(30)
    assert is_at_rest(web)
    assert web.stalled == ("Quorum" if kind == "voters" else "Availability")


@pytest.mark.parametrize("kind", WITHOUT_SURGE)
def test_maintenance_waits_quietly(kind: str) -> None:
    """A VM whose maintenance the fleet cannot afford is not marked and unmarked in turns."""
    web = with_vms_down(vm(2), **WITHOUT_SURGE[kind])
    web.region.offer_maintenance(vm(1))
    web.run(30)
    assert is_at_rest(web)


@pytest.mark.parametrize("edit", [{"operations": RESTART_ALL}, {"image": NEW}, {"replicas": 2}])
def test_refused_work_leaves_vms_down(edit: dict[str, Any]) -> None:
    """Work for which too few VMs serve does not give a VM the connections that somebody else has stopped."""
    web = with_vms_down(vm(2), vm(3), **WITHOUT_SURGE["slots"])
    web.edit(**edit)
    web.run(30)
    assert is_at_rest(web)
    assert web.stalled == "Availability"


def test_scale_in_takes_vms_that_are_down() -> None:
    """If enough others serve, a scale-in deletes the VMs that are Down."""
    web = with_vms_down(vm(1), vm(2))
    web.edit(replicas=1)
    web.converge()
    assert set(web.vms) == {vm(3)}


def test_requested_drain_gives_no_connections() -> None:
    """A person's drain of a VM that is Down is carried out, however few others serve."""
    web = with_vms_down(vm(2), vm(3))
    record_drain(web, vm(2))
    web.run(30)
    assert is_at_rest(web)
    assert web.stalled == "InstancesDrained"


@pytest.mark.parametrize("edit", [{"operations": RESTART_ALL}, {"replicas": 2}])
def test_unread_pool_begins_no_drain(edit: dict[str, Any]) -> None:
    """A pass that cannot read the backend pool does not take the VMs that are Down for serving ones."""
    web = with_vms_down(vm(2), vm(3), **WITHOUT_SURGE["slots"])
    web.edit(**edit)
    web.run(10)
    web.provider = FailingPool(web.provider, on_reading=Transient("InternalServerError", "500"))
    web.run(20)
    assert is_at_rest(web)


def test_second_backend_pool_keeps_a_vm() -> None:
    """The drains of VMs that are Down in one backend pool do not take the last VM of another one."""
    with_two = template()
    with_two["network"]["loadBalancerBackendPools"] = [BACKEND, f"{BACKEND}2"]
    web = with_vms_down(vm(1), vm(2), replicas=2, template=with_two)
    for name in (vm(1), vm(2)):
        record_drain(web, name)
        web.run(5)
    assert len(set(web.names("drain"))) < 2


def test_request_does_not_end_admin_state() -> None:
    """A VM stays Down in a scale-in when the replacement of another one makes the probes of the backend pool count."""
    web = with_vms_down(vm(2), vm(3), update=quick(steps=[]))
    web.edit(replicas=2)
    web.run(5)
    web.ask(vm(2))
    web.run(15)
    assert not web.sent("restore")
