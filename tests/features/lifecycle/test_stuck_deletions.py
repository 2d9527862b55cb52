"""A VM whose deletion never ends holds up no other change."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.spec.values import Action
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import CurrentPhase
from tests.features.lifecycle.test_promises import THREE_ZONES, TWO_ZONES, Web
from tests.harness.running_fleet import RunningFleet, pools, quick, vm

pytestmark = pytest.mark.slow


def _keep_deleting(web: RunningFleet, name: str) -> None:
    stuck = replace(web.region.vm(name), life=CurrentPhase(Phase.DELETING), batch=None)
    web.region.world.store(stuck)


def _with_stuck_deletion(**spec: object) -> Web:
    """The first VM was drained and replaced, and Azure has been deleting it for more than half an hour."""
    web = Web(drain={"timeoutMinutes": 3}, **spec)
    web.skip(60)
    web.ask(vm(1))
    web.until(lambda: web.sent("delete"))
    _keep_deleting(web, vm(1))
    web.run(35)
    web.forget()
    return web


def test_stuck_deletion_uses_no_surge() -> None:
    """A VM is replaced although another pool has a stuck deletion, and a surplus VM on hold."""
    web = _with_stuck_deletion(update=quick(maxSurge=1), **pools(a=3, b=2))
    web.hold(vm(2), vm(3), vm(6))
    web.edit(**pools(a=2, b=2))
    web.ask(vm(4))
    web.until(lambda: vm(4) not in web.vms, 20)


def test_stuck_deletion_hands_over_no_substitute() -> None:
    """A scale-in deletes a broken VM, and a restart gets a substitute of its own."""
    web = _with_stuck_deletion(replicas=4, update=quick(maxSurge=2))
    web.region.make_unhealthy(vm(4))
    web.run(3)
    web.edit(replicas=3, operations=[{"id": "kernel", "do": "Restart", "members": [vm(2)]}])
    web.until(lambda: web.sent("restart"), 30)
    assert web.names("delete") == [vm(4)]


def test_stuck_deletion_delays_no_move() -> None:
    """A scale-in from 3/3/0 to five VMs creates one in the empty zone first."""
    web = _with_stuck_deletion(spare="Zone", placement=TWO_ZONES, update=quick())
    web.edit(placement=THREE_ZONES)
    web.until(lambda: sorted(web.zones.values()) == [1, 2, 2], 40)


def test_stuck_victim_delays_no_replacement() -> None:
    """A VM is replaced although Azure never completes the deletion of a drained VM that a scale-in has chosen."""
    web = RunningFleet(replicas=4, drain={"timeoutMinutes": 5})
    web.missing = 1
    web.ask(vm(4), action=Action.DRAIN)
    web.run(2)
    web.edit(replicas=3)
    web.until(lambda: web.sent("delete"))
    _keep_deleting(web, vm(4))
    web.ask(vm(1))
    web.until(lambda: vm(1) in web.names("delete"), 60)
    assert web.serving == {vm(2), vm(3), vm(5)}
