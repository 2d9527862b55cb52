"""A scale-in while a VM is still starting."""

from __future__ import annotations

import pytest

from providers.base import Health
from tests.harness.running_fleet import RunningFleet, pools, quick, vm
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow


def _with_silent_successor(replicas: int, lost: int) -> RunningFleet:
    """A fleet in which the successor of a lost VM is starting. Of four VMs, the second and third are alone in their zones."""
    web = RunningFleet(replicas=replicas, update=quick())
    web.region.delete_one(web.fleet.ref, vm(lost))
    web.until(lambda: web.sent("install"))
    set_health(web, vm(replicas + 1), Health.UNKNOWN)
    return web


@pytest.mark.parametrize("lost", range(1, 5))
def test_scale_in_awaits_starting_vm(lost: int) -> None:
    """If four VMs become three while the successor of any lost one starts, each zone keeps a VM."""
    web = RunningFleet(replicas=4, update=quick())
    web.region.delete_one(web.fleet.ref, vm(lost))
    web.until(lambda: vm(5) in web.vms)
    web.edit(replicas=3)
    web.converge()
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_silent_vm_is_not_awaited_forever() -> None:
    """A starting VM that the spread needs and that never reports goes after the progress deadline, and the others stay."""
    web = _with_silent_successor(4, lost=2)
    web.edit(replicas=3)
    web.run(2)
    assert (web.names("delete"), web.stalled) == ([], None)
    web.run(10)
    assert web.names("delete") == [vm(5)]


@pytest.mark.parametrize("lost", range(1, 7))
def test_starting_vm_goes_before_its_neighbour(lost: int) -> None:
    """If each zone has to give one of two VMs, a starting one goes rather than the one that serves beside it."""
    web = _with_silent_successor(6, lost)
    web.edit(replicas=3)
    web.converge()
    assert (web.zones, vm(7) in web.vms) == ({"1": 1, "2": 1, "3": 1}, False)


def test_plan_names_the_awaited_vm() -> None:
    """The plan says which VM it waits for and until when, and does not blame a hold that is in nobody's way."""
    web = _with_silent_successor(4, lost=2)
    web.hold(vm(1))
    web.edit(replicas=3)
    web.run(2)
    assert [(one.instance, bool(one.until)) for one in web.plan.blocked] == [(vm(5), True)]


@pytest.mark.parametrize("why", ["named", "unhealthy", "excluded"])
def test_first_victim_leaves_starting_vm(why: str) -> None:
    """If one zone's only VM goes whatever the spread, the starting VM of another zone is still waited for."""
    web = _with_silent_successor(4, lost=2)
    if why == "unhealthy":
        set_health(web, vm(3), Health.UNHEALTHY)
    elif why == "named":
        web.edit(scaleIn={"remove": [vm(3)]})
    else:
        web.edit(placement={"zones": ["1", "2", "3"], "exclude": [web.vms[vm(3)].zone]})
    web.edit(replicas=2)
    web.run(2)
    assert vm(5) in web.vms


@pytest.mark.parametrize("replicas", [3, 4, 5])
def test_undone_scale_out_does_not_wait(replicas: int) -> None:
    """The VMs of a scale-out that is undone while they start go at once, and the earlier ones stay."""
    web = RunningFleet(replicas=replicas, update=quick())
    earlier = set(web.vms)
    web.edit(replicas=9)
    web.until(lambda: web.sent("install"))
    for name in web.vms.keys() - earlier:
        set_health(web, name, Health.UNKNOWN)
    web.edit(replicas=replicas)
    web.one_pass()
    assert set(web.names("delete")) == {vm(serial) for serial in range(1, 10)} - earlier


def test_quota_limit_takes_starting_vm() -> None:
    """If a pool gives a VM to another at the quota limit, and either of two starting VMs may go, one of them goes at once."""
    web = RunningFleet(**pools(a=3, b=1), update=quick(progressDeadlineMinutes=15))
    web.floor = lambda _: 0
    web.skip(60)
    web.scenario(startup=420)
    earlier = set(web.vms)
    web.edit(**pools(a=5, b=1))
    web.run(3)
    web.scenario(default_quota=12)
    web.edit(**pools(a=4, b=2))
    web.converge()
    assert earlier <= web.vms.keys()


def test_unfinished_vm_goes_before_booting_one() -> None:
    """Of two equal starting VMs, the one that is still being created goes."""
    web = RunningFleet(placement={"zones": ["1"]}, update=quick(progressDeadlineMinutes=15))
    web.skip(60)
    web.scenario(startup=420)
    web.edit(replicas=4)
    web.run(6)
    web.edit(replicas=5)
    web.one_pass()
    web.skip(0.1)
    web.edit(replicas=4)
    web.one_pass()
    web.converge()
    assert web.names("delete") == [vm(5)]
