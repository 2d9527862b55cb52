"""The pass after a restart comes late, and a drain hook makes the probe fail until it gets ``Cancel``."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.spec.values import Action
from providers.base import Health
from tests.harness.running_fleet import NEW, RunningFleet, quick, vm
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow


def with_hook(after_cancel: Health = Health.HEALTHY, **spec: Any) -> RunningFleet:
    def leave(call: HookCall) -> HookResult:
        is_drain = call.phase is HookPhase.DRAIN
        set_health(web, call.member, Health.UNHEALTHY if is_drain else after_cancel)
        return HookResult.DONE

    drain = {"hooks": ["leave"], "timeoutMinutes": 5}
    web = RunningFleet({"leave": leave}, drain=drain, **{"update": quick(), **spec})
    return web


def from_cron(web: RunningFleet) -> None:
    """Make a pass with a new process every quarter of an hour, until the fleet matches its spec."""
    for _ in range(40):
        web.skip(15)
        web.new_process()
        if web.one_pass().converged:
            return
    pytest.fail(web.transcript())


def test_operation_goes_on() -> None:
    """A restarted VM is put back into service, also after its progress deadline."""
    web = with_hook()
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    from_cron(web)
    assert web.names("restart") == web.names("restore") == [vm(1), vm(2), vm(3)]


@pytest.mark.parametrize("single_passes", [False, True])
def test_repaired_vm_stays(*, single_passes: bool) -> None:
    """A VM that a restart has repaired is neither redeployed nor replaced."""
    web = with_hook(repair={"graceMinutes": 10})
    set_health(web, vm(1), Health.UNHEALTHY)
    while not web.sent("restart") and web.minute < 120:
        web.new_process()
        web.one_pass()
        web.skip(15)
    if single_passes:
        from_cron(web)
    else:
        web.new_process()
        web.converge()
    assert web.kinds(vm(1)) == ["drain", "restart", "restore"]


def test_broken_vm_is_replaced() -> None:
    """A VM that stays unhealthy after ``Cancel`` gets all actions of the repair."""
    web = with_hook(Health.UNHEALTHY, repair={"graceMinutes": 10})
    set_health(web, vm(1), Health.UNHEALTHY)
    from_cron(web)
    assert web.names("restart") == web.names("redeploy") == web.names("delete") == [vm(1)]


def suspend_for_a_while(web: RunningFleet) -> None:
    web.edit(suspend=True)
    web.run(30)
    web.edit(suspend=None)


@pytest.mark.parametrize("is_held", [False, True])
def test_daemon_keeps_repaired_vm(*, is_held: bool) -> None:
    """A daemon that remembers the failure also sends ``Cancel`` before it judges the restart."""
    web = with_hook(repair={"graceMinutes": 10})
    set_health(web, vm(1), Health.UNHEALTHY)
    web.until(lambda: web.sent("restart"))
    if is_held:
        web.hold(vm(1))
    suspend_for_a_while(web)
    web.run(30)
    assert web.kinds(vm(1)) == ["drain", "restart", "restore"]


def reimaging_a_new_vm() -> RunningFleet:
    """Return a fleet in a rollout whose first new VM is drained and being reimaged."""
    web = with_hook(update=quick(bake=300))
    web.missing = 1
    web.edit(NEW)
    web.run(20)
    web.ask(vm(4), action=Action.REIMAGE)
    web.until(lambda: web.sent("reimage"))
    return web


def test_no_rollback_for_a_drained_vm() -> None:
    """The time for which a reimaged VM has waited for ``Cancel`` does not count against its template."""
    web = reimaging_a_new_vm()
    suspend_for_a_while(web)
    web.run(30)
    assert web.rollout.state == "Rolling"
    assert vm(4) in web.serving


@pytest.mark.parametrize("passes", range(6))
def test_pause_causes_no_rollback(passes: int) -> None:
    """A daemon can pause after any pass between the reimage of a new VM and its ``Cancel``."""
    web = reimaging_a_new_vm()
    web.run(passes)
    web.skip(15)
    web.run(10)
    assert (web.rollout.state, vm(4) in web.serving) == ("Rolling", True)


def test_cancel_is_repeated_while_repair_waits() -> None:
    """A held VM serves again when its hook recovers, also after the grace period."""

    def leave(call: HookCall) -> HookResult:
        if call.phase is HookPhase.CANCEL:
            if web.minute < 60:
                return HookResult.FAILED
            set_health(web, call.member, Health.HEALTHY)
        return HookResult.DONE

    drain = {"hooks": ["leave"], "timeoutMinutes": 5}
    web = RunningFleet({"leave": leave}, drain=drain, repair={"graceMinutes": 10})
    set_health(web, vm(1), Health.UNHEALTHY)
    web.until(lambda: web.sent("restart"))
    web.hold(vm(1))
    web.run(35)
    assert web.stalled
    web.until(lambda: vm(1) in web.serving)
