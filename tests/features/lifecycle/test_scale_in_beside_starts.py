"""A scale-in while a VM is still starting."""

from __future__ import annotations

import pytest

from providers.base import Health
from tests.harness.running_fleet import RunningFleet, quick, vm
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow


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
    web = RunningFleet(replicas=4, update=quick())
    alone = next(name for name, one in web.vms.items() if web.zones[one.zone] == 1)
    web.region.delete_one(web.fleet.ref, alone)
    web.until(lambda: web.sent("install"))
    set_health(web, vm(5), Health.UNKNOWN)
    web.edit(replicas=3)
    web.run(2)
    assert (web.names("delete"), web.stalled) == ([], None)
    web.run(10)
    assert web.names("delete") == [vm(5)]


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
