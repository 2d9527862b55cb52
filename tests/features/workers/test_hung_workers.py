"""Repair does not wait for the job of a worker that hangs, whichever reason has marked it first."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core import guard
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.spec.values import Action
from providers.base import Health
from tests.harness.running_fleet import NEW, quick, vm
from tests.harness.tangled_fleet import set_health
from tests.harness.worker_fleet import WorkerFleet

pytestmark = pytest.mark.slow

WORK = ["rollout", "scale-in", "operation", "request"]


def closed_for(work: str) -> tuple[WorkerFleet, str]:
    """Six busy workers with repair, and the one that was just closed for some work."""
    drain = {"hooks": ["runner"], "timeoutMinutes": 240}
    web = WorkerFleet(replicas=6, update=quick(), repair={"graceMinutes": 3}, drain=drain)
    web.jobs, web.missing = dict.fromkeys(web.vms, 1), 1
    if work == "rollout":
        web.edit(image=NEW)
    elif work == "scale-in":
        web.edit(replicas=5, scaleIn={"idleFirst": "jobs", "remove": [vm(1)]})
    elif work == "operation":
        web.edit(operations=[{"id": "once", "do": "Restart", "members": [vm(1)]}])
    else:
        web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.closed)
    (name,) = web.closed
    return web, name


@pytest.mark.parametrize("work", WORK)
def test_vm_hangs_during_its_drain(work: str) -> None:
    """A closed VM that has served since and then hangs loses its job after the grace period, also with a new process."""
    web, name = closed_for(work)
    web.run(6)
    web.region.make_unhealthy(name)
    web.new_process()
    web.run(2)
    web.given_up = {name}
    web.until(lambda: web.sent("delete", "restart"), minutes=10)
    assert web.names("delete", "restart") == [name]


@pytest.mark.parametrize("work", WORK[:2])
def test_hook_makes_the_probe_fail(work: str) -> None:
    """A VM that fails its probe as soon as it is closed keeps its job, also with a new process."""
    web, name = closed_for(work)
    web.region.make_unhealthy(name)
    web.run(8)
    web.new_process()
    web.run(8)
    assert web.sent("delete", "restart") == []


@pytest.mark.parametrize(
    ("report", "has_new_processes"),
    [
        (Health.UNKNOWN, False),
        (Health.UNKNOWN, True),
        (Health.INITIALIZING, False),
        (Health.HEALTHY, False),
    ],
)
def test_only_a_recovery_ends_a_failure(report: Health, *, has_new_processes: bool) -> None:
    """A failure from before the drain is not blamed on the hook, unless the VM has passed its probe in between."""
    drain = {"hooks": ["runner"], "timeoutMinutes": 240}
    web = WorkerFleet(replicas=6, repair={"graceMinutes": 10}, drain=drain)
    web.jobs, web.missing, web.given_up = dict.fromkeys(web.vms, 1), 1, {vm(1)}

    def make_pass(health: Health) -> None:
        set_health(web, vm(1), health)
        if has_new_processes:
            web.new_process()
        web.one_pass()
        web.skip(0.5)

    make_pass(Health.UNHEALTHY)
    web.edit(operations=[{"id": "once", "do": "Restart", "members": [vm(1)]}])
    while not web.closed:
        make_pass(Health.UNHEALTHY)
    for health in (Health.UNHEALTHY, report, Health.UNHEALTHY):
        make_pass(health)
    web.run(20)
    assert web.names("restart")[:1] == ([] if report is Health.HEALTHY else [vm(1)])


def test_other_vm_hangs_in_a_rollout() -> None:
    """While one VM ends its job for a rollout, another one that hangs is restarted or replaced."""
    web, name = closed_for("rollout")
    web.given_up = {vm(6)}
    web.region.make_unhealthy(vm(6))
    web.until(lambda: web.sent("delete", "restart"), minutes=15)
    assert (web.names("delete", "restart"), name in web.vms) == ([vm(6)], True)


@pytest.mark.parametrize("is_suspended", [False, True])
def test_job_is_kept_until_repair(is_suspended: bool) -> None:
    """The guard lets a scale-in end the job of an unhealthy VM only after the grace period, and not while repair is suspended."""
    web, name = closed_for("scale-in")
    web.run(6)
    if is_suspended:
        until = "2099-01-01T00:00:00Z"
        web.edit(suspend=[{"process": "repair", "until": until, "owner": "ana", "reason": "test"}])
    web.region.make_unhealthy(name)
    web.given_up = {name}
    step = Delete(Reason.SCALE_IN, (Victim(name, ""),), inferred=False)
    rejected = []
    for minutes in (1, 3):
        web.run(minutes)
        seen, plan = web.last.observed, replace(web.plan, steps=(step,))
        rejected.append(bool(guard.check(web.fleet, seen, plan, seen.observed_at, web.memory)))
    assert rejected == [True, is_suspended]


def test_restarted_worker_gets_time_to_register() -> None:
    """A restarted worker that the metric lacks is starting until the progress deadline, although its drain was undone before."""
    web = WorkerFleet(replicas=2, repair={"graceMinutes": 1})
    # With faster passes the record of the restart would outlast the drain.
    web.missing, web.pass_seconds = 1, 60
    web.skip(60)
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    web.jobs[vm(1)] = None
    web.run(8)
    assert web.plan.not_available[vm(1)].is_starting
    assert (web.disruption_records, web.stalled) == ({}, None)
    web.until(lambda: web.stalled == "AvailabilityUnknown", minutes=20)
