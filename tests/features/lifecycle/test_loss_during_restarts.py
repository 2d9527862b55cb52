"""A VM is lost while an operation restarts the others, with an additional VM in the zone of the first."""

from __future__ import annotations

import pytest

from controller.core.model import tags
from providers.operations import SingleDelete, TagChange
from providers.simulated.world.scenario import CapacityLimit
from tests.harness.running_fleet import RunningFleet, quick, vm


def restarting(count: int) -> RunningFleet:
    """Three VMs and an additional one, just after this many restarts were requested."""
    web = RunningFleet(update=quick(0, maxSurge=1))
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: len(web.sent("restart")) == count)
    return web


@pytest.mark.parametrize("restarts", [1, 2, 3])
@pytest.mark.parametrize("lost", [2, 3])
def test_lost_vm_returns_to_its_zone(restarts: int, lost: int) -> None:
    """Each zone has a VM in the end, and only the additional VM is deleted, also with a new process for each pass."""
    web = restarting(restarts)
    web.by_hand(vm(lost), SingleDelete())
    web.until(lambda: web.new_process() or web.last.converged)
    assert (len(web.zones), web.names("delete")) == (3, [vm(4)])


def test_helper_stays_if_zone_is_full() -> None:
    """If the zone of the lost VM has no capacity, the additional VM keeps the place and loses its tag."""
    web = restarting(3)
    web.scenario(capacity=(CapacityLimit(0, zone=web.vms[vm(2)].zone),))
    web.by_hand(vm(2), SingleDelete())
    web.run(60)
    assert (web.serving, web.stalled) == ({vm(1), vm(3), vm(4)}, None)
    assert tags.REPLACES not in web.vms[vm(4)].tags


def test_old_tag_moves_no_vm() -> None:
    """A VM that has had its place for days stays, although it has the tag of an additional VM and a new zone is empty."""
    web = RunningFleet(update=quick(), placement={"zones": ["1", "2"]}, replicas=4)
    web.skip(2 * 24 * 60)
    web.by_hand(vm(4), TagChange({tags.REPLACES: vm(1)}))
    web.edit(placement={"zones": ["1", "2", "3"]})
    web.run(20)
    assert not web.sent("create", "delete")
