"""Rollouts, drains and repairs while something else happens to the same VMs."""

from __future__ import annotations

import pytest

from controller.core.model.hooks import HookResult
from controller.spec.values import Action
from providers.base import InstallPatches, PowerOperation, SingleDelete
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    TemplateOutcome,
)
from tests.harness.running_fleet import NEW, OLD, SIZES, RunningFleet, pools, quick, vm

pytestmark = pytest.mark.slow

ONE_ZONE = {"zones": ["1"]}
CLOSED = {"deny": [{"from": "2020-01-01", "until": "2030-01-01"}]}


def test_patched_vms_wait_for_their_successors() -> None:
    """Old VMs on which somebody installs patches are not deleted for new ones that have only started."""
    web = RunningFleet(placement=ONE_ZONE, update=quick(maxSurge=3, steps=[]))
    web.scenario(bad_templates=(BadTemplate(image=NEW),))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    for serial in (1, 2, 3):
        web.by_hand(vm(serial), InstallPatches(web.fleet.pools[0].template.os))
    web.run(3)
    assert web.names("delete") == []


def test_last_old_vm_is_kept_while_patched() -> None:
    """The last VM with the proven template stays until the bake time is over, also if somebody installs patches on it."""
    web = RunningFleet(replicas=1, update=quick(30))
    web.edit(NEW)
    web.until(lambda: vm(2) in web.serving)
    web.by_hand(vm(1), InstallPatches(web.fleet.pools[0].template.os))
    web.run(3)
    assert web.names("delete") == []


def test_closed_window_keeps_second_canary() -> None:
    """If the window closes after a failed canary was replaced, no scale-in deletes a VM that a person has deallocated."""
    web = RunningFleet(replicas=4, placement=ONE_ZONE, update=quick(maxSurge=2))
    web.missing = 1
    web.by_hand(vm(4), PowerOperation.DEALLOCATE)
    web.run(3)
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.region.make_unhealthy(vm(5))
    web.until(lambda: len(web.sent("create")) > 1)
    web.edit(update=quick(maxSurge=2, windows=CLOSED))
    web.run(5)
    assert web.names("delete") == [vm(5)]


def test_forbidden_redeployment_repeats_no_restart() -> None:
    """If the identity may restart a VM but not redeploy it, repair reports that and does not begin again."""
    web = RunningFleet(placement=ONE_ZONE, repair={"graceMinutes": 5})
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.sent("restart"))
    forbidden = CallFault(Call.OPERATE, CallFailure.FORBIDDEN, times=99, instance=vm(1))
    for _ in range(45):
        record = web.disruption_records.get(vm(1))
        web.scenario(failures=(forbidden,) if record and record.action is Action.REDEPLOY else ())
        web.skip(1)
        web.one_pass()
    assert (web.kinds(vm(1)), bool(web.stalled)) == (["restart"], True)


def test_stuck_drain_frees_the_surge() -> None:
    """A drain that is overdue for a day no longer keeps the VMs of another pool from being replaced."""
    web = RunningFleet(
        hooks={"h": lambda call: HookResult.PENDING if call.member == vm(1) else HookResult.DONE},
        placement=ONE_ZONE,
        update=quick(maxSurge=1),
        drain={"hooks": ["h"], "onFailure": "Wait", "timeoutMinutes": 1},
        **pools(a=2, b=2),
    )
    web.ceiling = lambda: 6  # The stuck VM is outside the budget.
    web.ask(vm(1))
    web.until(lambda: web.stalled)
    web.skip(25 * 60)
    web.ask(vm(3))
    web.run(20)
    assert web.names("delete") == [vm(3)]


def test_revert_after_undo_of_sizes() -> None:
    """If an edit of the sizes is undone by command and then reverted in the spec, the VMs with its size are replaced."""
    web = RunningFleet(update=quick(30))
    web.edit(sizes=["Standard_D4s_v5"])
    web.until(lambda: web.sent("delete"))
    web.run(2)
    web.command("undo")
    web.one_pass()
    web.edit(sizes=SIZES)
    web.run(20)
    assert {one.size for one in web.vms.values()} == set(SIZES)


def test_restarted_successor_does_not_serve() -> None:
    """Without ``update`` too, a VM is not deleted for an unhealthy successor whose health a restart hides."""
    web = RunningFleet(replicas=1, placement=ONE_ZONE)
    web.region.make_unhealthy(vm(2))
    web.ask(vm(1))
    web.run(8)
    web.by_hand(vm(2), PowerOperation.RESTART)
    web.skip(0.1)
    web.missing = 1
    web.one_pass()
    assert web.names("delete") == []


def test_patched_canary_proves_nothing() -> None:
    """A canary that was never healthy does not pass its step while Azure hides its health."""
    update = {"maxSurge": 3, "steps": [{"members": 1, "bakeMinutes": 2}]}
    web = RunningFleet(replicas=4, placement=ONE_ZONE, update=update)
    web.scenario(bad_templates=(BadTemplate(image=NEW),))
    web.edit(NEW)
    web.run(8)
    web.by_hand(vm(5), InstallPatches(web.fleet.pools[0].template.os))
    web.run(8)
    assert web.names("create") == [vm(5)]


def test_waiting_maintenance_leaves_the_budget() -> None:
    """A maintenance that waits for a deallocated voter does not stop a rollout."""
    web = RunningFleet(replicas=5, quorum={"zoneLossSafe": "Warn"}, update=quick())
    web.missing = 9
    web.by_hand(vm(5), PowerOperation.DEALLOCATE)
    web.run(3)
    web.region.offer_maintenance(vm(1))
    web.run(10)
    assert web.stalled
    web.edit(NEW)
    web.until(lambda: web.images[NEW] >= 2, minutes=90)
    assert web.sent("performMaintenance") == []


def test_failure_without_room_rolls_back() -> None:
    """If broken VMs of an earlier edit fill the surge, the failure of the only new VM is enough for a rollback."""
    update = quick(maxSurge=2, steps=[{"members": "100%", "bakeMinutes": 1}])
    web = RunningFleet(update=update, drain={"timeoutMinutes": 1})
    unbootable = BadTemplate(image="3.0.0", outcome=TemplateOutcome.PROVISIONING_FAILS)
    web.scenario(bad_templates=(BadTemplate(image=NEW), unbootable))
    web.edit(NEW)
    web.until(lambda: len(web.sent("create")) == 2)
    web.edit("3.0.0")
    web.by_hand(vm(3), SingleDelete())
    web.skip(1)
    web.hold(vm(4), vm(5))
    web.run(4)
    web.hold(vm(4), vm(5), value=None)
    web.until(lambda: web.rollout.state == "RolledBack", minutes=40)


def test_failures_count_while_others_are_held() -> None:
    """A bad template is rolled back although all old VMs are on hold, so that failed VMs are not replaced without end."""
    web = RunningFleet(replicas=2, placement=ONE_ZONE, update=quick(steps=[]))
    web.scenario(bad_templates=(BadTemplate(image=NEW),))
    web.hold(vm(1), vm(2))
    web.edit(NEW, replicas=3)
    web.until(lambda: web.rollout.state == "RolledBack", minutes=40)


def test_undone_replacement_leaves_grace_period() -> None:
    """A marked VM that fails its probe for two minutes is not deleted by repair when its rollout is undone."""
    web = RunningFleet(update=quick(), repair={"graceMinutes": 10, "actions": ["Replace"]})
    web.edit(NEW)
    web.until(lambda: web.disruption_records)
    (marked,) = web.disruption_records
    web.edit(OLD)
    web.region.make_unhealthy(marked, seconds=120)
    web.run(20)
    assert web.sent("create", "delete") == []
