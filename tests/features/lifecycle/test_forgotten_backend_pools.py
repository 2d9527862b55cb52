"""Drains of VMs whose backend pool the spec no longer names, in a fleet without ``update``."""

import json
from dataclasses import replace

import pytest

from controller.core.model import tags
from providers.operations import TagChange
from providers.simulated.world import backend_pools
from providers.simulated.world.scenario import ExtensionFault, PoolFault, PoolProblem
from tests.harness.builders import SUBSCRIPTION
from tests.harness.running_fleet import NETWORK, NEW, OLD, RunningFleet, template

pytestmark = pytest.mark.slow


def _change_backend_pool(web: RunningFleet, replicas: int) -> None:
    edited = template()
    edited["network"]["loadBalancerBackendPools"][0] += "2"
    web.edit(replicas=replicas, template=edited)
    web.new_process()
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


@pytest.mark.parametrize(("forbidden", "sent"), [("web", ["drain", "delete"]), ("web2", [])])
def test_vms_moved_to_new_pool(forbidden: str, sent: list[str]) -> None:
    """After a person has moved VMs to the new backend pool of the spec, a drain needs that pool and not the former one."""
    web = RunningFleet(drain={"timeoutMinutes": 5, "onFailure": "Wait"})
    new = f"{NETWORK}/loadBalancers/shop/backendAddressPools/web2"
    for record in web.vms.values():
        text = json.dumps(record.document, default=dict).replace(new[:-1], new)
        moved = replace(record, document=json.loads(text))
        backend_pools.set_down(web.region.world, moved, new, is_down=False)
    web.scenario(backend_pools=(PoolFault(PoolProblem.FORBIDDEN, forbidden),))
    _change_backend_pool(web, 2)
    assert [request.kind for request in web.sent("drain", "delete")] == sent


def test_one_of_two_pools_is_removed() -> None:
    """A VM is drained in both its backend pools after the one in another subscription has left the spec."""
    in_both = template()
    ids = in_both["network"]["loadBalancerBackendPools"]
    ids.append(ids[0].replace(SUBSCRIPTION, SUBSCRIPTION.replace("0", "a")))
    web = RunningFleet(drain={"timeoutMinutes": 10}, template=in_both)
    web.edit(OLD, replicas=2)
    web.new_process()
    web.until(lambda: web.sent("drain"))
    assert set(web.vms[web.names("drain")[0]].down_in) == set(map(str.lower, ids))


@pytest.mark.parametrize("value", ["", "shop/web", "../../web", "web-rg/shop?x=1/web"])
def test_damaged_tag_names_no_pool(value: str) -> None:
    """A tag that is no list of backend pools is ignored, and the VM is drained in those of the spec."""
    web = RunningFleet(drain={"timeoutMinutes": 10})
    for name in web.vms:
        web.by_hand(name, TagChange({tags.BACKEND_POOLS: value}))
    web.edit(NEW, replicas=2)
    web.until(lambda: web.sent("drain"))
    assert len(web.last.observed.backend_pools) == 1


def test_removed_extension_is_not_awaited() -> None:
    """In a fleet with drains, no VM waits for an extension that has left the spec."""
    web = RunningFleet(drain={"timeoutMinutes": 10}, template=template(health=None))
    web.scenario(extensions=(ExtensionFault(times=1),))
    web.edit(replicas=4, template=template())
    web.run(10)
    web.edit(template=template(health=None))
    web.run(30)
    assert (web.stalled, list(web.plan.not_available)) == (None, [])
