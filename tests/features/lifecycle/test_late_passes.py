"""The pass after a restart comes late, and a drain hook makes the probe fail until it gets ``Cancel``."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.model.hooks import HookCall, HookPhase, HookResult
from providers.base import Health
from tests.harness.running_fleet import RunningFleet, quick, vm
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow


def with_hook(after_cancel: Health = Health.HEALTHY, **spec: Any) -> RunningFleet:
    def leave(call: HookCall) -> HookResult:
        is_drain = call.phase is HookPhase.DRAIN
        set_health(web, call.member, Health.UNHEALTHY if is_drain else after_cancel)
        return HookResult.DONE

    drain = {"hooks": ["leave"], "timeoutMinutes": 5}
    web = RunningFleet({"leave": leave}, drain=drain, update=quick(), **spec)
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
