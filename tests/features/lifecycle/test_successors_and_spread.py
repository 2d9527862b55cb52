"""Stories about successors that the spread or the Spot mix could keep beside their VMs for good."""

from __future__ import annotations

import pytest

from providers.base import Health, Priority
from providers.simulated.world.scenario import BadTemplate, Call, CallFailure, CallFault
from tests.features.lifecycle.test_promises import THREE_ZONES, Web
from tests.harness.running_fleet import NEW, pools, quick, vm
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow


def test_one_of_two_moves_goes_on() -> None:
    """If the helpers of a restart become successors, and the spread allows only one of the moves, the rollout still ends."""
    web = Web(**pools(a=2, b=1, c=2), update=quick(0, maxSurge="50%"), drain={"timeoutMinutes": 1})
    web.fill("2")
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: len(web.serving) == 8)
    web.edit(**pools(NEW, a=2, b=1, c=2))
    web.fill()
    web.converge()
    assert web.images == {NEW: 5}


def test_regular_successor_is_withdrawn() -> None:
    """A successor that no rollout needs any more is deleted, also if it has become the only Regular VM."""
    web = Web(replicas=2, spot={"baseRegular": 0}, update=quick(30))
    web.edit(NEW, spot={"baseRegular": 1})
    web.until(lambda: vm(3) in web.vms)
    web.edit(update=None)
    web.run(20)
    assert (web.names("delete"), web.stalled) == ([vm(3)], None)


@pytest.mark.parametrize(("replicas", "base"), [(2, 1), (4, 2)])
def test_withdrawal_leaves_the_regular_base(replicas: int, base: int) -> None:
    """If all VMs get successors at once and the Spot VMs are then kept, the pool still has ``baseRegular`` Regular ones."""
    web = Web(replicas=replicas, spot={"baseRegular": base}, update=quick(0, maxSurge=replicas))
    spot = [name for name, one in web.vms.items() if one.priority is Priority.SPOT]
    web.ask(*web.vms)
    web.until(lambda: web.sent("create"))
    web.hold(*spot)
    web.run(10)
    regular = sum(one.priority is Priority.REGULAR for one in web.vms.values())
    assert (len(web.vms), regular) == (replicas, base)


def test_advice_names_the_full_zone() -> None:
    """If a VM in an excluded zone waits for its successor, the advice names the zone that lacks capacity, and ends the wait."""
    web = Web(replicas=6, update=quick())
    web.fill("2")
    web.edit(placement={**THREE_ZONES, "exclude": ["1"]})
    web.ask(*(name for name, one in web.vms.items() if one.zone == "1"))
    web.run(30)
    notes = [note for done in web.passes for note in done.report.plan.notes]
    assert "give zone 2 up" in web.said
    assert not any("give zone 1 up" in note for note in notes)
    web.edit(placement={**THREE_ZONES, "exclude": ["1", "2"]})
    web.until(lambda: "1" not in web.zones)


@pytest.mark.parametrize("pass_seconds", [20, 60])
def test_full_zone_keeps_its_vm(pass_seconds: int) -> None:
    """Despite ``maxUnavailable``, a VM whose successor Azure has refused does not go on account of the successor of another."""
    web = Web(update=quick(maxUnavailable=1, maxSurge=1))
    web.pass_seconds = pass_seconds
    zone = str(web.vms[vm(2)].zone)
    web.fill(zone)
    web.edit(replicas=6)
    web.run(1)
    web.edit(replicas=3)
    web.converge()
    web.run(5)
    web.ask(*web.vms)
    web.run(12)
    assert {vm(1), vm(2), vm(3)} & web.vms.keys() == {vm(2)}


def test_marked_vm_lends_no_place() -> None:
    """A VM in a zone that has refused all sizes stays, although a marked VM in another zone could get a successor."""
    sizes = ["Standard_D2s_v5", "Standard_D2as_v5"]
    web = Web(sizes=sizes, update=quick(maxUnavailable=1, maxSurge=2))
    web.pass_seconds, web.missing = 120, 2
    web.fill(str(web.vms[vm(2)].zone))
    web.edit(replicas=5)
    web.ask(vm(2), vm(3))
    web.run(30)
    assert {vm(2), vm(3)} & web.vms.keys() == {vm(2)}


def test_silent_vm_waits_for_no_surge() -> None:
    """With ``maxUnavailable``, a silent VM is replaced although the VM that has the only successor must serve until then."""
    web = Web(update=quick(0, maxSurge=1, maxUnavailable=1))
    web.missing = 2
    set_health(web, vm(3), Health.UNKNOWN)
    web.ask(vm(2))
    web.until(lambda: web.sent("create"))
    assert not web.sent("delete")
    set_health(web, vm(1), Health.UNKNOWN)
    web.ask(vm(1))
    web.until(lambda: not {vm(1), vm(2)} & web.vms.keys(), 60)


def test_withdrawn_successor_takes_no_other_place() -> None:
    """Despite ``maxUnavailable``, no VM goes first while a VM in another zone has a successor and could stay in its place."""
    web = Web(replicas=6, update=quick(0, maxSurge=2, maxUnavailable=2))
    assert [web.vms[vm(serial)].zone for serial in (1, 2, 5)] == ["2", "1", "1"]
    web.ask(vm(1), vm(2))
    web.one_pass()
    web.ask(vm(5))
    web.until(lambda: web.sent("create"))
    web.fill("1")
    web.until(lambda: web.sent("delete"))
    web.hold(vm(1))
    web.run(10)
    assert web.zones == {"1": 2, "2": 2, "3": 2}


def test_unproven_successor_frees_no_place() -> None:
    """The last VM of a zone gets no successor elsewhere on account of a new VM there, which has a bad image."""
    web = Web(placement={"zones": ["1", "3"]}, update=quick(maxSurge=2))
    (alone,) = (name for name, found in web.vms.items() if found.zone == "3")
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    assert web.zones == {"1": 2, "3": 2}
    # The new VM has no probe yet when the next successor is placed.
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.TRANSIENT, times=2),))
    web.ask(alone)
    web.run(60)
    assert web.zones == {"1": 2, "3": 1}
