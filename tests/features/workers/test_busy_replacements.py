"""With ``scaleIn.idleFirst``, replacements and restarts wait for jobs. The hook closes a VM at once, also a busy one."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.availability import Phase
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Reason
from controller.core.model.spot_notices import Notices, NoticeType
from controller.core.model.steps import Delete, Operate, Victim
from controller.core.plan import plan
from controller.spec.values import Action
from providers.base import PowerOperation, ProvisioningState
from providers.simulated.world.scenario import BadTemplate, TemplateOutcome
from tests.harness.builders import NOW
from tests.harness.running_fleet import NEW, OLD, quick, vm
from tests.harness.thorough import one_in
from tests.harness.worker_fleet import WorkerFleet

pytestmark = pytest.mark.slow


def busy(**spec: Any) -> WorkerFleet:
    """Three workers, each with a job."""
    web = WorkerFleet(**spec)
    web.jobs = dict.fromkeys(web.vms, 1)
    return web


def noticed(kind: NoticeType) -> WorkerFleet:
    """Busy Spot workers, the second of which keeps reporting a notice."""
    web = busy(spot={"evictionPolicy": "Delete"})
    web.skip(61)
    notices = Notices({web.vms[vm(2)].unique_id: kind}, 10)
    web.services = replace(web.services, notices=lambda _: notices)
    return web


def ends_its_job(web: WorkerFleet, request: str = "delete") -> None:
    """The first VM that is closed gets the request only after its job and the quiet time."""
    web.until(lambda: web.closed)
    (name,) = web.closed
    web.run(5)
    assert f"{name} is being drained" in web.said
    assert "it is closed for new work; it is busy" in web.said
    web.jobs[name], ended = 0, web.minute
    web.until(lambda: web.sent(request))
    assert [(one.name, one.minute >= ended + 2) for one in web.sent(request)] == [(name, True)]


def test_early_notice() -> None:
    """An eviction need not follow an early notice, so the VM ends its job."""
    ends_its_job(noticed(NoticeType.EARLY))


def test_preempt() -> None:
    """A VM that is about to be evicted is deleted when its successor serves, although it is busy."""
    web = noticed(NoticeType.PREEMPT)
    web.missing, web.given_up = 1, {vm(2)}
    web.until(lambda: web.sent("delete"), minutes=10)
    assert web.names("delete") == [vm(2)]


@pytest.mark.parametrize("cause", one_in(3, ["expiry", "rebalancing", "request"]))
def test_other_replacements(cause: str) -> None:
    """A VM that is too old, in an excluded zone or named in ``evenkeel replace`` ends its job."""
    web = busy()
    if cause == "expiry":
        web.edit(update={"expireAfterDays": 1})
        web.skip(25 * 60)
        web.new_process()
    elif cause == "rebalancing":
        web.edit(rebalance={}, placement={"zones": ["1", "2", "3"], "exclude": ["2"]})
    else:
        web.ask(vm(1))
    ends_its_job(web)


def test_restart() -> None:
    """A requested restart waits for the job, and the VM takes jobs again afterwards."""
    web = busy()
    web.missing = 1
    web.ask(vm(1), action=Action.RESTART)
    ends_its_job(web, "restart")
    web.converge()
    assert not web.closed


def test_always_busy_rollout() -> None:
    """Each open VM always has a job, which ends some minutes after it is closed, and the rollout ends."""
    web, closed_at = busy(update=quick()), dict[str, float]()

    def is_done() -> bool:
        for name in web.closed:
            closed_at.setdefault(name, web.minute)
        for name in web.vms:
            web.jobs[name] = web.minute < closed_at.get(name, web.minute) + 6
        return web.last.converged

    web.edit(image=NEW)
    web.until(is_done)
    assert (web.images, web.rollout.state) == ({NEW: 3}, "Done")


@pytest.mark.parametrize("cause", ["job", "no value", "hook"])
def test_rollout_after_the_timeout(cause: str) -> None:
    """A VM that is not known to be closed and idle at the timeout is kept, and the rollout is stalled but not rolled back."""
    web = WorkerFleet(update=quick(), drain={"hooks": ["runner"], "timeoutMinutes": 2})
    if cause == "hook":
        web.hooks.scripts["runner"] = HookResult.FAILED
    else:
        web.jobs = dict.fromkeys(web.vms, 1 if cause == "job" else None)
    web.edit(image=NEW)
    web.run(18)
    assert (web.sent("delete"), web.stalled, web.rollout.state) == ([], "DrainStuck", "Rolling")


def test_repair() -> None:
    """An unhealthy VM is replaced whatever the metric says."""
    web = busy(repair={"graceMinutes": 1, "actions": ["Replace"]})
    web.skip(61)
    web.given_up = {vm(1)}
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.sent("delete"), minutes=20)
    assert web.names("delete") == [vm(1)]


def test_rollout_and_an_unhealthy_vm() -> None:
    """A rollout keeps an unhealthy VM while it shows a job, and deletes it when it has no value."""
    web = busy(update=quick())
    web.region.make_unhealthy(vm(1))
    web.run(12)
    web.edit(image=NEW)
    web.until(lambda: web.closed)
    web.run(4)
    assert (web.closed, web.sent("delete")) == ({vm(1)}, [])
    web.jobs[vm(1)], web.given_up = None, {vm(1)}
    web.until(lambda: web.sent("delete"), minutes=5)


def test_vm_that_fails_just_before_drain() -> None:
    """A VM that was seen to fail seconds before its drain began is as broken as any other, so it needs no value."""
    web = busy(update=quick(maxSurge=0, maxUnavailable=1))
    web.skip(61.1 - web.minute % 1)
    web.pass_seconds = 5
    web.region.make_unhealthy(vm(1))
    web.jobs[vm(1)], web.given_up = None, {vm(1)}
    web.edit(image=NEW)
    web.until(lambda: web.sent("delete"), minutes=10)
    assert web.names("delete") == [vm(1)]


def test_vm_that_fails_while_it_is_closed() -> None:
    """A hook may make the probe fail, so a requested replacement goes on only if a metric that works lacks the VM."""
    web = busy(drain={"hooks": ["runner"], "timeoutMinutes": 2})
    web.ask(vm(1))
    web.until(lambda: web.closed)
    web.run(1)
    web.region.make_unhealthy(vm(1))
    web.run(4)
    assert web.stalled == "DrainStuck"
    web.problem = "no answer"
    web.run(3)
    assert web.sent("delete") == []
    web.problem, web.jobs[vm(1)], web.given_up = "", None, {vm(1)}
    web.until(lambda: web.sent("delete"), minutes=10)


def test_job_that_is_given_up() -> None:
    """A closed VM that a person deallocates is no longer called stuck, and is deleted when it is off."""
    web = busy(drain={"hooks": ["runner"], "timeoutMinutes": 1})
    web.ask(vm(1))
    web.until(lambda: web.stalled == "DrainStuck")
    web.given_up = {vm(1)}
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(0.1)
    web.one_pass()
    assert (web.waits, web.sent("delete")) == ({"Draining"}, [])
    web.until(lambda: web.sent("delete"), minutes=5)


def test_guard() -> None:
    """The guard rejects the replacement and the restart of a closed VM that is busy."""
    web = busy()
    web.ask(vm(1))
    web.until(lambda: web.closed)
    seen = web.last.observed
    for step in (
        Delete(Reason.ASKED, (Victim(vm(1), ""),), inferred=False),
        Operate(vm(1), Action.RESTART, "restart", Reason.OPERATION, "", PowerOperation.RESTART),
    ):
        found = guard.check(web.fleet, seen, replace(web.plan, steps=(step,)), seen.observed_at)
        assert any("is not known to be closed and idle" in one for one in found)


@pytest.mark.parametrize("cause", one_in(3, ["rollout", "request", "restart"]))
def test_preempt_while_another_vm_is_closed(cause: str) -> None:
    """A closed VM that fills the budget while it ends its job does not delay the drain of one other VM after a ``Preempt``."""
    web = busy(spot={"evictionPolicy": "Delete"}, update=quick())
    web.missing = 2
    if cause == "rollout":
        web.edit(image=NEW)
    else:
        web.ask(vm(1), action=Action.RESTART if cause == "restart" else Action.REPLACE)
    web.until(lambda: web.closed)
    others = {vm(2), vm(3)}
    notices = Notices({web.vms[name].unique_id: NoticeType.PREEMPT for name in others}, 10)
    web.services, web.given_up = replace(web.services, notices=lambda _: notices), others
    web.until(lambda: web.closed & others, minutes=5)
    assert web.closed == {vm(1), vm(2)}
    web.run(4)
    assert web.closed == {vm(1), vm(2)}
    for name in others & set(web.vms):
        web.region.delete_one(web.fleet.ref, name)
    web.jobs = {}
    web.converge(40)
    assert (len(web.vms), web.closed & set(web.vms)) == (3, set())


def test_creation_that_never_ends() -> None:
    """A VM that runs but stays ``Creating`` has never served, so the guard lets its replacement go on without a value."""
    web = WorkerFleet()
    web.jobs[vm(1)] = None
    web.ask(vm(1))
    web.until(lambda: web.closed)
    seen = web.last.observed
    first, *others = seen.members
    creating = replace(first.instance, provisioning_state=ProvisioningState.CREATING)
    seen = replace(seen, members=(replace(first, instance=creating), *others))
    memory = replace(web.last.memory, not_serving_since=((vm(1), Phase.CREATING, NOW),))
    planned = plan(web.fleet, seen, memory, seen.observed_at)
    assert [one.instance for step in planned.deletes for one in step.victims] == [vm(1)]
    assert not guard.check(web.fleet, seen, planned, seen.observed_at)


@pytest.mark.parametrize("metric", ["lacks it", "shows a job", "lacks all"])
def test_worker_that_never_booted(metric: str) -> None:
    """A corrected template replaces a VM whose creation has failed, if a metric that works lacks it."""
    drain = {"hooks": ["runner"], "timeoutMinutes": 2}
    web = WorkerFleet(update=quick() | {"onFailure": "Pause"}, drain=drain, replicas=1)
    fails = BadTemplate(image=NEW, outcome=TemplateOutcome.PROVISIONING_FAILS)
    web.scenario(bad_templates=(fails,))
    web.jobs = {vm(serial): None for serial in (2, 3)}
    web.given_up = set(web.jobs)
    web.edit(image=NEW)
    web.until(lambda: web.stalled, minutes=90)
    broken = web.jobs.keys() & web.vms.keys()
    if metric == "shows a job":
        web.jobs = dict.fromkeys(broken, 1)
    elif metric == "lacks all":
        web.jobs = {vm(serial): None for serial in range(1, 9)}
    web.edit(image=OLD)
    web.run(25)
    assert broken
    assert broken.isdisjoint(web.vms) is (metric == "lacks it"), web.transcript()
