"""What a person has requested for a VM outlasts a scale-in that drains the VM and is then withdrawn."""

from __future__ import annotations

import pytest

from controller.spec.values import Action
from tests.harness.running_fleet import RunningFleet, quick, vm

pytestmark = pytest.mark.slow


def _taken_over(action: Action, **spec: object) -> RunningFleet:
    """A scale-in has begun to drain the third VM, for which a person had just requested an action."""
    web = RunningFleet(drain={"timeoutMinutes": 10}, **spec)
    web.missing = 1
    web.ask(vm(3), action=action)
    web.edit(replicas=2, scaleIn={"remove": [vm(3)]})
    web.run(3)
    assert (web.serving, web.sent("create", "delete")) == ({vm(1), vm(2)}, [])
    return web


@pytest.mark.parametrize(
    ("action", "kind"),
    [(Action.REPLACE, "delete"), (Action.RESTART, "restart"), (Action.STOP, "powerOff")],
)
def test_request_outlasts_a_withdrawn_scale_in(action: Action, kind: str) -> None:
    """The request is carried out once, also by a process that has never seen it."""
    web = _taken_over(action)
    web.edit(replicas=3, scaleIn=None)
    web.new_process()
    web.run(45)
    assert web.kinds(vm(3)).count(kind) == 1


def test_requested_drain_outlasts_a_scale_in() -> None:
    """A VM whose requested drain had not begun stays drained after the scale-in is withdrawn."""
    web = _taken_over(Action.DRAIN)
    web.edit(replicas=3, scaleIn=None)
    web.run(45)
    assert (len(web.vms), web.serving) == (3, {vm(1), vm(2)})


def test_scale_in_ends_the_request() -> None:
    """If the scale-in deletes the VM, no successor is created."""
    web = _taken_over(Action.REPLACE)
    web.converge()
    assert (web.names("create"), web.names("delete")) == ([], [vm(3)])


def test_requested_vm_is_no_substitute() -> None:
    """An operation does not win back the VM of a scale-in, whose request would displace the operation and so renew the scale-in."""
    web = _taken_over(Action.RESTART)
    restart = {"id": "kernel", "do": "Restart", "members": "all"}
    web.edit(operations=[restart], update=quick(maxSurge=1), scaleIn=None)
    web.converge()
    assert web.kinds(vm(3)) == ["drain", "delete"]
