"""Drains of VMs that a person has added to a load balancer which no spec names."""

import json
from dataclasses import replace

import pytest

from providers.simulated.world import backend_pools
from providers.simulated.world.scenario import PoolFault, PoolProblem
from tests.harness.running_fleet import NETWORK, NEW, OLD, RunningFleet

pytestmark = pytest.mark.slow

OTHER = f"{NETWORK}/loadBalancers/other/backendAddressPools/other"


def _in_two_pools(*, is_down: bool = False) -> RunningFleet:
    web = RunningFleet(drain={"timeoutMinutes": 5, "onFailure": "Wait"})
    for record in web.vms.values():
        document = json.loads(json.dumps(record.document, default=dict))
        (nic,) = document["networkProfile"]["networkInterfaceConfigurations"]
        (address,) = nic["properties"]["ipConfigurations"]
        address["properties"]["loadBalancerBackendAddressPools"].append({"id": OTHER})
        backend_pools.set_down(
            web.region.world, replace(record, document=document), OTHER, is_down=is_down
        )
    return web


def test_down_elsewhere_still_serves() -> None:
    """VMs that a person has set to Down in another load balancer count as serving, and can be replaced."""
    web = _in_two_pools(is_down=True)
    web.edit(NEW)
    web.ask(*web.vms)
    web.until(lambda: web.images == {NEW: 3})
    assert web.sent("restore") == []


def test_down_elsewhere_outlasts_lost_tags() -> None:
    """A VM that its own load balancer uses is not taken for drained after a loss of the tags."""
    web = _in_two_pools(is_down=True)
    web.edit(NEW, drain=None)
    web.write_tags({})
    web.run(10)
    assert web.sent("restore") == []


def _draining_beside_forbidden_pool(image: str | None) -> RunningFleet:
    web = _in_two_pools()
    web.scenario(backend_pools=(PoolFault(PoolProblem.FORBIDDEN, "other"),))
    web.edit(image, replicas=2)
    web.until(lambda: web.sent("drain"))
    return web


@pytest.mark.parametrize("replicas", [2, 3])
def test_forbidden_pool_holds_no_drain(replicas: int) -> None:
    """A foreign load balancer that cannot be read holds up neither a drain nor its undoing."""
    web = _draining_beside_forbidden_pool(None)
    web.edit(NEW, replicas=replicas)
    web.run(30)
    assert (web.stalled, web.disruption_records) == (None, {})


def test_forbidden_pool_hides_no_drain() -> None:
    """Beside such a load balancer, a drain is still undone after the role was missing for a while."""
    web = _draining_beside_forbidden_pool(NEW)
    web.scenario(backend_pools=(PoolFault(PoolProblem.FORBIDDEN),))
    web.edit(replicas=3)
    web.run(30)
    web.scenario(backend_pools=())
    web.until(lambda: not any(record.down_in for record in web.vms.values()))


def test_revert_leaves_no_pool_down() -> None:
    """A drain is undone everywhere if a revert makes the template of its VM known again."""
    web = _in_two_pools()
    web.edit(NEW, replicas=2)
    web.until(lambda: web.sent("drain"))
    web.edit(OLD, replicas=3)
    web.run(30)
    assert not any(record.down_in for record in web.vms.values())
