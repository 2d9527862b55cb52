"""All work is admitted against one ledger: VMs that are down have places of their own, and each missing VM counts."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.model import tags
from controller.spec.values import Action
from providers.base import Health, PowerOperation, Priority
from providers.operations import SingleDelete, TagChange
from providers.simulated.world.scenario import CapacityLimit, HealthFault
from tests.harness.running_fleet import NEW, OLD, RunningFleet, pools, quick, template, vm
from tests.harness.tangled_fleet import set_health
from tests.harness.watched_fleet import SILENCE, WatchedFleet

pytestmark = pytest.mark.slow

REPAIR = {"actions": ["Replace"], "graceMinutes": 5}
DRAIN = {"timeoutMinutes": 1}


def _with_first_pool(image: str, **second: Any) -> dict[str, Any]:
    spec = pools(front=3, back=3)
    spec["pools"][0]["template"] = template(image)
    spec["pools"][1] |= second
    return spec


@pytest.mark.parametrize("more", [{}, {"drain": DRAIN}, {"quorum": {}}])
def test_rollout_and_repair_both_end(more: dict[str, Any]) -> None:
    """With one additional VM, a rollout in one pool and the repair of a dead VM in another both end, and no VM is missed."""
    web = RunningFleet(**pools(front=3, back=4), update=quick(maxSurge=1), repair=REPAIR, **more)
    web.skip(70)
    web.region.add(HealthFault(instance=vm(5)))
    web.spec["pools"][0]["template"] = template(NEW)
    web.edit()
    web.converge()
    assert (web.images[NEW], vm(5) in web.vms, len(web.serving)) == (3, False, 7)


def test_stopped_vm_uses_max_unavailable() -> None:
    """While a person has stopped one VM, a rollout with maxUnavailable: 1 and no surge takes no second one."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=0, maxUnavailable=1))
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.run(5)
    web.edit(NEW)
    web.run(90)
    assert (web.sent("delete"), web.stalled is not None) == ([], True)
    assert vm(1) in web.said
    web.by_hand(vm(1), PowerOperation.START)
    web.converge()
    assert web.images == {NEW: 4}


def test_successors_need_no_budget() -> None:
    """Two stopped VMs use up maxUnavailable: 1, and the others are still replaced, each after its successor serves."""
    web = RunningFleet(replicas=5, update=quick(maxSurge=1, maxUnavailable=1))
    for serial in (1, 2):
        web.by_hand(vm(serial), PowerOperation.DEALLOCATE)
    web.missing = 1
    web.run(5)
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 3)
    assert [request.serving for request in web.sent("delete")] == [3, 3, 3]


def test_stopped_successor_replaces_nothing() -> None:
    """A VM stays while a person has switched off its successor, and goes when that one serves."""
    web = RunningFleet(replicas=2, update=quick(maxSurge=1))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.skip(3)
    web.by_hand(vm(3), PowerOperation.DEALLOCATE)
    web.run(20)
    assert (web.sent("delete"), web.stalled is not None) == ([], True), web.transcript()
    web.by_hand(vm(3), PowerOperation.START)
    web.converge()
    assert web.images == {NEW: 2}


def test_pool_without_quota_stops_no_other() -> None:
    """A pool that cannot get its VMs does not stop the rollout of another, which keeps all its own VMs serving."""
    web = RunningFleet(**_with_first_pool(OLD, replicas=0), update=quick())
    web.scenario(quotas={"standardDASv5Family": 0})
    web.missing = 3
    web.edit(**_with_first_pool(NEW, sizes=["Standard_D2as_v5"]))
    web.until(lambda: len(web.sent("delete")) == 3)
    assert [request.serving for request in web.sent("delete")] == [3, 3, 3]


def test_unhealthy_vms_wait_for_successors() -> None:
    """If all VMs are unhealthy and the new size has no quota, a rollout without a surge deletes only one."""
    steps = [{"members": "100%"}]
    web = RunningFleet(replicas=6, update={"maxSurge": 0, "maxUnavailable": 1, "steps": steps})
    web.scenario(quotas={"standardDASv5Family": 0})
    web.region.add(HealthFault())
    web.run(40)
    web.edit(sizes=["Standard_D2as_v5"])
    web.run(20)
    assert (len(web.vms), web.stalled) == (5, "Quota")


def test_broken_vm_is_no_successor() -> None:
    """After the count fell, a VM that works is not deleted for a size without quota as if a broken one, which goes too, stayed."""
    update = quick(maxSurge=0, maxUnavailable=1)
    web = RunningFleet(replicas=4, update=update, drain={"timeoutMinutes": 8})
    web.scenario(quotas={"standardDASv5Family": 0})
    web.skip(1500)
    web.missing = 2
    web.edit(NEW)
    web.until(lambda: web.sent("drain"))
    web.edit(replicas=3)
    web.run(3)
    web.region.make_unhealthy(min(web.serving))
    web.edit(sizes=["Standard_D2as_v5"])
    web.run(60)
    assert len(web.serving) == 3


def _rolling_beside(**second: Any) -> RunningFleet:
    """Return a fleet, more than a day old, whose first pool has the only additional VM."""
    web = RunningFleet(**_with_first_pool(OLD, **second), update=quick(maxSurge=1), repair=REPAIR)
    web.skip(1500)
    web.edit(**_with_first_pool(NEW, **second))
    web.until(lambda: web.sent("create"))
    return web


def test_repair_without_quota_stops_after_one() -> None:
    """A pool without quota and surge loses only one of two dead VMs, and the VM with a successor does not wait for the other."""
    web = _rolling_beside(replicas=9, sizes=["Standard_D2as_v5"])
    first = sorted(name for name, found in web.vms.items() if found.tags[tags.POOL] == "back")[:2]
    web.scenario(quotas={"standardDASv5Family": 0})
    web.region.add(*(HealthFault(instance=name) for name in first))
    web.missing = 2
    web.run(40)
    assert (len(web.vms.keys() & first), len(web.sent("delete"))) == (1, 2)


def test_evicted_pool_stops_no_other() -> None:
    """The rollout of one pool ends while the held VMs of another are evicted and get no successors."""
    web = _rolling_beside(spot={"evictionPolicy": "Deallocate"})
    spot = [name for name, found in web.vms.items() if found.tags[tags.POOL] == "back"]
    web.hold(*spot)
    web.scenario(capacity=(CapacityLimit(0, priority=Priority.SPOT),))
    for name in spot:
        web.evict(name)
    web.missing = 3
    web.until(lambda: web.images == {NEW: 3})


def test_no_drain_while_room_is_made() -> None:
    """A drain is not begun and undone because another pool lacks a VM until a kept VM has given way."""
    spec = _with_first_pool(OLD, replicas=6)
    repair = {**REPAIR, "keepFailed": {}}
    web = RunningFleet(**spec, update=quick(maxSurge=1), repair=repair, drain=DRAIN)
    web.skip(1500)
    web.scenario(quotas={"standardDSv5Family": 20})
    web.edit(**_with_first_pool(NEW, replicas=6))
    web.until(lambda: web.sent("create"))
    web.region.add(HealthFault(instance=vm(4)))
    web.missing = 1
    web.until(lambda: vm(1) not in web.vms)
    assert web.kinds(vm(1)) == ["drain", "delete"]


def test_impossible_request_takes_no_place() -> None:
    """A restart of the only VM of a pool waits for a person, and the rollout of another pool does not wait for it."""
    spec = pools(front=2, back=1)
    web = RunningFleet(**spec, update=quick(maxSurge=1))
    (only,) = (name for name, found in web.vms.items() if found.tags[tags.POOL] == "back")
    web.ask(only, action=Action.RESTART)
    web.run(3)
    web.spec["pools"][0]["template"] = template(NEW)
    web.edit()
    web.until(lambda: web.images == {NEW: 2, OLD: 1} and web.stalled, 40)
    assert (web.sent("restart"), web.stalled) == ([], "Availability")


def test_substitute_does_not_excuse_itself() -> None:
    """An outdated successor stays while it stands in for a VM that another pool cannot get."""
    web = RunningFleet(update=quick(), **pools(a=1, b=1))
    first, second = pools(a=1, b=2)["pools"]
    web.edit(pools=[first | {"template": template(NEW)}, second | {"replicas": 1}])
    web.until(lambda: web.sent("install"))
    web.hold(vm(1), vm(2))
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(pools=[first | {"template": template(NEW)}, second])
    web.run(30)
    web.edit(pools=[first, second])
    web.run(20)
    assert web.serving == {vm(1), vm(2), vm(3)}


def test_late_request_lowers_no_floor() -> None:
    """A silent, outdated VM that only a late creation request keeps for some minutes does not count as missing for good."""
    update = quick(steps=[], maxSurge=2, progressDeadlineMinutes=4)
    spec = {"update": update, "repair": {"graceMinutes": 1}, **pools(front=3, back=0)}
    web = WatchedFleet("create", SILENCE, **spec)
    web.edit(drain=None, **pools(front=3, back=1))
    web.one_pass()
    web.azure.kind = ""
    web.until(lambda: web.sent("install"))
    set_health(web, vm(4), Health.UNKNOWN)
    web.edit(**pools(NEW, front=3, back=1))
    web.run(1)
    assert "OpenSerial" in web.waits
    web.converge()
    assert web.images == {NEW: 4}
    assert min(request.serving for request in web.sent("delete") if request.name != vm(4)) >= 4


@pytest.mark.parametrize(("replicas", "surge", "replaced"), [(3, 0, 0), (3, 1, 0), (4, 1, 1)])
def test_untagged_vm_is_no_successor(replicas: int, surge: int, replaced: int) -> None:
    """Beside a VM without its tags, a VM that works is deleted only if its successor is created."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=surge, maxUnavailable=1))
    web.by_hand(vm(4), TagChange({tags.OWNER: None}))
    web.edit(replicas=replicas)
    web.ask(vm(1))
    web.run(15)
    assert (len(web.sent("create")), len(web.sent("delete"))) == (replaced, replaced)
    assert web.stalled == "UnknownMember"


def test_leftover_in_vacancy_is_no_successor() -> None:
    """Beside a VM without its tags, no VM is deleted for the successor of a withdrawn request that has filled a vacancy."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=1))
    web.by_hand(vm(4), TagChange({tags.OWNER: None}))
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    web.write_tags({name: value for name, value in web.tags.items() if name != tags.LEAVING})
    web.run(8)
    web.by_hand(vm(3), SingleDelete())
    web.edit(replicas=3, update=quick(maxSurge=1, maxUnavailable=1))
    web.run(8)
    web.ask(vm(2))
    web.run(15)
    assert (web.sent("delete"), web.stalled) == ([], "UnknownMember")
