"""``scaleIn.idleFirst``: no scale-in costs a job. ``WorkerFleet`` checks that for each request."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace

import pytest

from controller.core import guard
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.core.requeue.schedule import backoff_seconds
from controller.engine.reconciler import run_pass
from controller.formats.views.disruption_entries import disruption_entry
from controller.formats.views.disruption_rows import changed_in_place, disruption_rows
from providers.base import PowerOperation
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import CreationFault, CreationOutcome
from tests.harness.running_fleet import quick, vm
from tests.harness.scaling_fleet import autoscale
from tests.harness.thorough import one_in
from tests.harness.worker_fleet import WorkerFleet

pytestmark = pytest.mark.slow


def closing() -> tuple[WorkerFleet, str]:
    """Three workers, of which one has just been closed for a scale-in."""
    web = WorkerFleet()
    web.edit(replicas=2)
    web.until(lambda: web.closed)
    (name,) = web.closed
    return web, name


def test_only_the_idle_vm_goes() -> None:
    """Of two surplus VMs the idle one goes, and the next one when its job has ended."""
    web = WorkerFleet()
    web.jobs = {vm(1): 1, vm(2): 2}
    web.edit(replicas=1)
    web.until(lambda: web.sent("delete"))
    web.run(5)
    assert (web.names("delete"), web.closed) == ([vm(3)], {vm(3)})
    assert (web.waits, web.stalled) == ({"Busy"}, None)
    web.jobs[vm(2)] = 0
    ended = web.minute
    web.reach(1)
    assert set(web.vms) == {vm(1)}
    assert web.sent("drain")[-1].minute >= ended + 2


def test_job_during_the_closing() -> None:
    """A job that the metric shows only after the VM was closed keeps it, also beyond the timeout of the drain."""
    web, name = closing()
    web.run(1)
    web.jobs[name] = 1
    web.run(5)
    assert web.waits == {"Draining"}
    web.skip(30)
    web.run(2)
    assert (web.sent("delete"), web.stalled) == ([], "DrainStuck")
    web.jobs[name] = 0
    web.converge()
    assert web.names("delete") == [name]


@pytest.mark.parametrize("quiet_seconds", [0, 60])
def test_scale_in_ends_during_a_backoff(quiet_seconds: int) -> None:
    """The quiet times of a worker and of its hook end although passes are as far apart as after many failures."""
    web = WorkerFleet()
    web.hooks.quiet_seconds = quiet_seconds
    web.edit(replicas=2)
    for _ in range(8):
        web.one_pass()
        web.skip(backoff_seconds(failures=20, fraction=0.99) / 60)
    assert len(web.vms) == 2


def test_quiet_time_is_not_called_a_timeout() -> None:
    """The end of the quiet time of a closed VM is shown as that, and not as the timeout of its drain."""
    web, _name = closing()
    web.until(lambda: "closed for new work" in web.said)
    assert "must be 0 for 120 seconds, until " in web.said
    assert "times out" not in web.said


def test_named_vm_that_is_being_closed() -> None:
    """While a VM of ``scaleIn.remove`` ends its job, no note asks for fewer replicas."""
    web = WorkerFleet()
    web.jobs = {vm(1): 1}
    web.edit(replicas=2, scaleIn={**web.spec["scaleIn"], "remove": [vm(1)]})
    web.until(lambda: web.closed)
    assert (web.closed, "replicas is lowered" in web.said) == ({vm(1)}, False)


def test_hook_that_cannot_close() -> None:
    """An idle VM whose hook fails is kept after the timeout, although ``onFailure`` is Continue."""
    web = WorkerFleet(drain={"hooks": ["runner"], "timeoutMinutes": 1})
    web.hooks.scripts["runner"] = HookResult.FAILED
    web.edit(replicas=2)
    web.run(12)
    assert (web.sent("delete"), web.stalled) == ([], "DrainStuck")


@pytest.mark.parametrize(
    ("fault", "words"),
    one_in(
        2,
        [("missing", "has no value for it"), ("failing", "cannot be read"), ("old", "not current")],
    ),
)
def test_unknown_is_not_idle(fault: str, words: str) -> None:
    """Without a current value no VM is closed, and the fleet says why."""
    web = WorkerFleet()
    web.skip(30)
    web.run(4)
    web.jobs = dict.fromkeys(web.vms) if fault == "missing" else {}
    web.frozen = asyncio.run(web.read(web.region.clock.now)) if fault == "old" else None
    web.problem = "no answer" * (fault == "failing")
    web.run(4)
    web.edit(replicas=2)
    web.run(5)
    assert (web.requests, web.stalled) == ([], "IdleUnknown")
    assert words in web.said
    assert re.search(r"^web-\d+: it may be busy", web.said, re.MULTILINE)


def test_slow_creation_gets_time_to_report() -> None:
    """A surplus VM whose creation has timed out stalls its fleet only if the metric still lacks it some minutes later."""
    web = WorkerFleet()
    web.scenario(creations=(CreationFault(CreationOutcome.OS_TIMED_OUT),))
    web.jobs[vm(4)] = None
    web.edit(replicas=4)
    web.run(5)
    web.edit(replicas=0)
    web.until(lambda: web.vms[vm(4)].life.phase is Phase.DEGRADED)
    web.one_pass()
    assert not web.stalled
    web.run(8)
    assert (list(web.vms), web.stalled) == ([vm(4)], "IdleUnknown")


def test_values_from_before_the_closing() -> None:
    """A source that stops when the VM is closed has not shown that it got no job."""
    web, _name = closing()
    web.frozen = asyncio.run(web.read(web.region.clock.now))
    web.run(8)
    assert not web.sent("delete")


def test_command_and_new_process() -> None:
    """A command leaves the closed VM as it is, and a new daemon waits the whole quiet time again."""
    web, name = closing()
    web.skip(5)
    (waits,) = web.as_command().plan.waiting
    assert "only a running daemon reads jobs" in waits.detail
    web.new_process()
    restarted = web.minute
    web.converge()
    (deleted,) = web.sent("delete")
    assert (deleted.name, deleted.minute >= restarted + 2) == (name, True)


def test_needed_again() -> None:
    """A closed VM takes jobs again when the count rises, and none is created."""
    web, _name = closing()
    web.edit(replicas=3)
    web.missing = 1
    web.converge()
    assert (web.closed, web.sent("create", "delete"), len(web.serving)) == (set(), [], 3)


def test_named_and_stopped_vms() -> None:
    """A deallocated VM needs no value, and a busy one in ``remove`` is closed at once but ends its job."""
    web = WorkerFleet()
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.jobs = {vm(2): 1}
    web.run(2)
    web.closed.add(vm(1))
    web.edit(replicas=1, scaleIn={"idleFirst": "jobs", "remove": [vm(2)]})
    web.run(8)
    assert (web.names("delete"), vm(2) in web.closed) == ([vm(1)], True)
    web.jobs = {}
    web.converge()
    assert set(web.vms) == {vm(3)}


def test_idle_before_deallocation() -> None:
    """A worker is deallocated when its job has ended, and takes jobs again after its start."""
    web = WorkerFleet(
        2,
        autoscale=autoscale(1, 2, stabilizationMinutes=1),
        scaleIn={"idleFirst": "jobs", "how": "Deallocate"},
    )
    web.reach(2)
    web.jobs, web.needs = {vm(2): 1}, 1
    web.until(lambda: web.deallocated)
    assert web.deallocated == {vm(1)}
    web.forget()
    web.needs = 2
    web.reach(2)
    assert (web.closed, web.sent("create", "delete")) == (set(), [])


def test_guard() -> None:
    """The guard rejects the deletion of a VM that was closed a moment ago."""
    web, name = closing()
    seen = web.last.observed
    step = Delete(Reason.SCALE_IN, (Victim(name, ""),), inferred=False)
    plan = replace(web.plan, steps=(step,))
    (found,) = guard.check(web.fleet, seen, plan, seen.observed_at)
    assert "has not been idle since its drain" in found
    (found,) = guard.check(web.fleet, replace(seen, jobs=None), plan, seen.observed_at)
    assert "is not known to be closed and idle" in found


def test_closed_vm_that_keeps_its_disks() -> None:
    """With ``how: Deallocate``, all outputs say of a closed VM that it is deallocated, and only of a named one that it is deleted."""
    rules = {"idleFirst": "jobs", "how": "Deallocate"}
    web = WorkerFleet(autoscale={"minReplicas": 3, "maxReplicas": 3}, scaleIn=rules)
    web.edit(autoscale={"minReplicas": 1, "maxReplicas": 1}, scaleIn=rules | {"remove": [vm(1)]})
    web.until(lambda: len(web.closed) == 2)
    (kept,) = web.closed - {vm(1)}
    assert f"{kept} is being drained, to be deallocated" in web.said
    assert f"{vm(1)} is being drained, to be deleted" in web.said
    rows = {one.names: one.action for one in disruption_rows(web.plan, None)}
    assert rows == {(kept,): "deallocate", (vm(1),): "delete"}
    entries = {one.instance: disruption_entry(one)["action"] for one in web.plan.disruptions}
    assert entries == {kept: "Deallocate", vm(1): "Delete"}
    assert [one.instance for one in changed_in_place(web.plan)] == [kept]


def test_large_edit_of_busy_workers() -> None:
    """An edit from 14 workers to 2 waits for an approval although only one is idle, and one approval covers all."""
    web = WorkerFleet(replicas=14)
    web.jobs = {vm(serial): 1 for serial in range(2, 15)}
    web.edit(replicas=2)
    web.run(8)
    assert (web.requests, web.stalled) == ([], "ApprovalNeeded")
    web.approve()
    web.until(lambda: web.sent("delete"))
    web.jobs = {}
    web.reach(2)


def test_no_stall_while_another_vm_goes() -> None:
    """A VM without a value does not stall its fleet while the scale-in closes another one."""
    web = WorkerFleet()
    web.jobs = {vm(1): 1, vm(2): None}
    web.run(8)
    web.edit(replicas=1)
    web.until(lambda: web.stalled or web.sent("delete"))
    assert web.stalled is None
    web.until(lambda: web.stalled == "IdleUnknown", 10)


def test_busy_substitute_is_closed() -> None:
    """The substitute of a restart is closed although it is never idle, because no other VM may go, and it ends its job."""
    web = WorkerFleet(update=quick())
    web.jobs = {vm(4): 1}
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: vm(4) in web.closed, 40)
    web.jobs = {}
    web.converge()
    assert web.names("delete") == [vm(4)]


class WithSpareZone(WorkerFleet):
    """Three workers with `spare: Zone`."""

    def ceiling(self) -> int:
        """How many VMs may run: twice the replicas in two zones, and one that is moved."""
        return 7


def test_busy_vm_holds_up_no_move() -> None:
    """A scale-in that must first add a VM in an empty zone does so although one of the workers stays busy."""
    web = WithSpareZone(replicas=3, spare="Zone", placement={"zones": ["1", "2"]})
    web.jobs = {vm(1): 1}
    web.edit(placement={"zones": ["1", "2", "3"]})
    web.converge(60)
    assert sorted(web.zones.values()) == [1, 2, 2]
    assert vm(1) in web.vms


@pytest.mark.parametrize("is_reported", [True, False])
def test_vms_of_another_process_get_time(*, is_reported: bool) -> None:
    """VMs that were created while a daemon made no pass stall its scale-in only after it has looked for their values in vain."""
    web = WorkerFleet(replicas=1)
    web.jobs = {vm(1): 1} if is_reported else {vm(1): 1, vm(2): None, vm(3): None}
    web.run(10)
    web.edit(replicas=3)
    for _ in range(3):
        asyncio.run(run_pass(web.fleet, web.provider, web.region.clock, services=web.services))
        web.skip(10)
    web.edit(replicas=2)
    web.one_pass()
    assert (len(web.vms), web.stalled) == (3, None)
    web.run(20)
    assert (len(web.vms), web.stalled) == ((2, None) if is_reported else (3, "IdleUnknown"))
