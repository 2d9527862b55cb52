"""A VM is lost while an operation restarts the others, with an additional VM in the zone of the first."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core import guard
from controller.core.model import tags
from controller.spec.values import Action
from providers.operations import SingleDelete, TagChange
from providers.simulated.world.scenario import Call, CallFailure, CallFault, CapacityLimit
from tests.harness.running_fleet import RunningFleet, pools, quick, vm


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


def test_helper_stays_without_surge() -> None:
    """After an edit to ``maxSurge: 0``, no VM is created beyond the replicas."""
    web = restarting(3)
    web.edit(update=quick(0, maxSurge=0, maxUnavailable=1))
    web.by_hand(vm(2), SingleDelete())
    web.converge()
    assert web.serving == {vm(1), vm(3), vm(4)}


def test_guard_allows_only_the_move() -> None:
    """The guard refuses a further VM in the zone of the helper, and one beside a helper that counts."""
    web = restarting(3)
    web.by_hand(vm(2), SingleDelete())
    # At the first two attempts, a minute apart, the record of the last restart still allows a VM.
    web.pass_seconds = 60
    web.scenario(failures=(CallFault(Call.CREATE, CallFailure.THROTTLED, times=2),))
    web.until(lambda: web.sent("create")[1:])
    beside = replace(web.plan.creates[0], zone=web.vms[vm(4)].zone)
    seen = web.last.observed
    for plan in (replace(web.plan, steps=(beside,)), replace(web.plan, substituted=())):
        found = guard.check(web.fleet, seen, plan, seen.observed_at)
        assert "the fleet would have 4 VMs; the spec wants 3" in found


def test_drained_vm_returns_to_its_zone() -> None:
    """A drained VM that is replaced on request does not leave its place to a leftover successor in another zone."""
    web = RunningFleet(update=quick(0, maxSurge=2, maxUnavailable=1))
    web.ask(vm(1), action=Action.DRAIN)
    web.run(5)
    web.ask(vm(3))
    web.until(lambda: web.sent("install"))
    drain = web.disruption_records[vm(1)]
    web.write_tags(web.tags | {tags.LEAVING: drain.text})
    web.run(10)
    assert len(web.vms) == 4
    web.ask(vm(1))
    web.converge()
    assert (len(web.zones), web.names("delete")) == (3, [vm(1), vm(4)])


def test_lost_vm_returns_after_other_scale_in() -> None:
    """The additional VM does not keep the place of a lost one because another pool is shrinking at that time."""
    web = RunningFleet(**pools(a=3, b=2), update=quick(0, maxSurge=1), drain={"timeoutMinutes": 9})
    first, lost, _ = sorted(name for name, one in web.vms.items() if one.tags[tags.POOL] == "a")
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [first]}])
    web.until(lambda: web.sent("restart"))
    web.by_hand(lost, SingleDelete())
    web.missing = 1
    web.edit(**pools(a=3, b=1))
    web.converge()
    assert len({one.zone for one in web.vms.values() if one.tags[tags.POOL] == "a"}) == 3
