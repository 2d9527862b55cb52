"""Drains of VMs whose backend pool the spec no longer names, in a fleet without ``update``."""

import pytest

from providers.simulated.world.scenario import ExtensionFault
from tests.harness.running_fleet import RunningFleet, template

pytestmark = pytest.mark.slow


def _change_backend_pool(web: RunningFleet, replicas: int) -> None:
    edited = template()
    edited["network"]["loadBalancerBackendPools"][0] += "2"
    web.edit(replicas=replicas, template=edited)
    web.run(30)


def test_former_backend_pool_is_drained() -> None:
    """A scale-in stops the connections from the backend pool of an earlier template."""
    web = RunningFleet(drain={"timeoutMinutes": 10})
    web.run(90)
    _change_backend_pool(web, 2)
    assert [request.kind for request in web.sent("drain", "delete")] == ["drain", "delete"]


def test_backend_pool_outlasts_new_update() -> None:
    """The backend pool of an earlier template is still drained after the spec has got ``update``."""
    web = RunningFleet(drain={"timeoutMinutes": 10})
    _change_backend_pool(web, 3)
    web.edit(replicas=2, update={})
    web.run(30)
    assert [request.kind for request in web.sent("drain", "delete")] == ["drain", "delete"]


def test_former_backend_pool_is_restored() -> None:
    """A drain is undone also if its backend pool has left the spec meanwhile."""
    web = RunningFleet(drain={"timeoutMinutes": 10})
    web.run(90)
    web.edit(replicas=2)
    web.until(lambda: web.sent("drain"))
    _change_backend_pool(web, 3)
    assert len(web.serving) == 3


def test_removed_extension_is_not_awaited() -> None:
    """What is remembered for drains keeps no VM waiting for an extension that has left the spec."""
    web = RunningFleet(drain={"timeoutMinutes": 10}, template=template(health=None))
    web.scenario(extensions=(ExtensionFault(times=1),))
    web.edit(replicas=4, template=template())
    web.run(10)
    web.edit(template=template(health=None))
    web.run(30)
    assert (web.stalled, list(web.plan.not_available)) == (None, [])
