"""A fleet is stalled when it gets no further without a person, and not while it is about to remove a broken VM."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core.disruption.pace import MAX_NOT_SERVING
from controller.core.model.hooks import HookResult
from controller.spec.values import Action
from providers.base import Health, LockLevel, PowerOperation, PowerState
from providers.middleware import Middleware
from providers.simulated.world.scenario import (
    BadTemplate,
    CreationFault,
    CreationOutcome,
    HealthFault,
)
from tests.harness.running_fleet import NEW, RunningFleet, pools, quick, template, vm
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow

RESTART_ONLY = {"actions": ["Restart"], "graceMinutes": 1}
A_DAY = 25 * 60


def _converge_without_stall(web: RunningFleet) -> None:
    web.until(lambda: web.stalled or web.last.converged)
    assert web.stalled is None, web.said


def test_quarantine_stalls_nothing() -> None:
    """The pass that puts a VM into quarantine does not report it as unhealthy for good."""
    repair = {"actions": ["Replace"], "graceMinutes": 11, "keepFailed": {}}
    web = RunningFleet(replicas=6, repair=repair, drain={"timeoutMinutes": 1})
    web.region.make_unhealthy(vm(1))
    web.run(1)
    _converge_without_stall(web)


def test_rollout_gives_dead_vm_time() -> None:
    """A rollout that waits for an outage is not stuck before its dead VMs are due for the new template."""
    web = RunningFleet(replicas=6, update=quick())
    for name in (name for name, found in web.vms.items() if found.zone == "1"):
        web.region.make_unhealthy(name)
    web.edit(NEW)
    _converge_without_stall(web)


def test_rollout_may_follow_failed_repair() -> None:
    """A VM whose repair has failed stalls nothing while a rollout is still to replace it."""
    web = RunningFleet(replicas=6, repair=RESTART_ONLY, update=quick(30))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.region.make_unhealthy(max(name for name in web.vms if name < vm(7)))
    web.until(lambda: "RepairFailed" in web.waits, 20)
    _converge_without_stall(web)


def test_new_voter_gets_its_time() -> None:
    """A scale-in that waits for a voter to join says until when."""
    hooks = {"votes": lambda call: HookResult.PENDING if call.member == vm(4) else HookResult.DONE}
    web = RunningFleet(hooks, quorum={"admit": "votes"})
    web.edit(replicas=4)
    web.until(lambda: web.plan.unadmitted)
    web.edit(replicas=3)
    web.run(1)
    assert [bool(wait.until) for wait in web.plan.blocked if wait.reason == "Quorum"] == [True]


def test_held_rollout_hides_no_dead_vm() -> None:
    """An unhealthy VM stalls its fleet although a rollout, which a hold has stopped, is to change it later."""
    web = RunningFleet(replicas=2, update=quick(), template=template(userData={"inline": "a"}))
    web.region.make_unhealthy(vm(1))
    web.hold(vm(2))
    web.edit(template=template(userData={"inline": "b"}))
    web.until(lambda: web.stalled, 30)
    assert web.stalled == "InstancesUnhealthy"


def test_missing_quota_hides_no_wait() -> None:
    """A rollout is stalled if one of two voters lacks quota for a successor, and the other is needed for the majority."""
    spot = {"baseRegular": 1, "evictionPolicy": "Delete"}
    web = RunningFleet(replicas=2, spot=spot, quorum={}, update=quick(maxSurge=0, maxUnavailable=1))
    web.scenario(quotas={"cores": 0})
    web.edit(NEW)
    web.until(lambda: web.stalled, 30)
    assert web.waits == {"Quota", "Quorum"}


def test_expiry_without_quota_stalls() -> None:
    """An expired VM that can get no successor stalls its fleet, also without a surge."""
    web = RunningFleet(update=quick(maxSurge=0, maxUnavailable=1, expireAfterDays=1))
    web.scenario(quotas={"cores": 0})
    web.skip(A_DAY)
    web.run(2)
    assert web.stalled == "Quota"


def test_command_sees_the_stall_too() -> None:
    """A command beside the daemon learns from the scale set for how long a VM has been down."""
    web = RunningFleet(replicas=6, repair={"graceMinutes": 1})
    web.lock(vm(1), LockLevel.READ_ONLY)
    web.region.make_unhealthy(vm(1))
    web.run(20)
    (stalled,) = (found for found in web.preview().status.conditions if found.type == "Stalled")
    assert (stalled.status, stalled.reason) == ("True", web.stalled)


def test_started_vm_gets_the_deadline() -> None:
    """A VM that a person starts has as long for its first health report as one that Evenkeel restarts."""
    web = RunningFleet(repair={"actions": ["Replace"], "graceMinutes": 1}, update=quick())
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    web.run(30)
    web.by_hand(vm(1), PowerOperation.START)
    web.one_pass()
    web.skip(3)
    set_health(web, vm(1), Health.UNKNOWN)
    web.one_pass()
    assert web.stalled is None
    web.until(lambda: web.stalled == "AvailabilityUnknown", 10)


def test_silent_vm_beside_stopped_one() -> None:
    """A new VM without health reports stalls its rollout, also if a stopped old VM keeps that from counting as a failure."""
    network = {"subnet": template()["network"]["subnet"], "outbound": "natGateway"}
    web = RunningFleet(replicas=1, template=template(network=network), update=quick(30))
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    web.edit(template=template(NEW, network=network), replicas=2)
    web.run(8)
    set_health(web, vm(2), Health.UNKNOWN)
    web.until(lambda: web.stalled == "RolloutStuck", 30)
    assert f"{vm(2)} has the new template, and it is unknown whether it serves" in web.said


def test_outage_after_a_repair_attempt() -> None:
    """A restart that has not helped is no longer in progress, so an outage that forbids the next attempt stalls the fleet."""
    web = RunningFleet(repair={"actions": ["Restart", "Replace"], "graceMinutes": 5})
    web.scenario(unhealthy=(HealthFault(vm(1)),))
    web.until(lambda: web.sent("restart"))
    web.scenario(unhealthy=(HealthFault(vm(1)), HealthFault(vm(2))))
    web.until(lambda: web.stalled == "Meltdown", 60)


def test_single_passes_see_wide_outage() -> None:
    """Single passes find a fleet stalled also if more VMs are down than the scale set has times for."""
    web = RunningFleet(replicas=MAX_NOT_SERVING + 2, update=quick())
    web.missing = len(web.vms)
    for name in web.vms:
        web.region.make_unhealthy(name)
    web.edit(repair={"graceMinutes": 1})
    for _ in range(3):
        web.new_process()
        web.one_pass()
        web.skip(11)
    assert web.stalled == "Meltdown", web.said


def test_single_passes_time_a_waiting_vm() -> None:
    """Single passes find that a VM stays unhealthy, also if its only work is an expiry that waits."""
    web = RunningFleet(replicas=6, update=quick(expireAfterDays=1))
    web.command("pause")
    web.skip(A_DAY)
    web.region.make_unhealthy(vm(1))
    for _ in range(3):
        web.new_process()
        web.one_pass()
        web.skip(11)
    assert web.stalled == "InstancesUnhealthy", web.said


def test_held_operation_hides_nothing() -> None:
    """An operation that only a held VM still needs is not in progress, so a stopped VM stalls the fleet."""
    web = RunningFleet()
    web.hold(vm(1))
    web.edit(operations=[{"id": "restart", "do": "Restart", "members": [vm(1)]}])
    web.run(5)
    assert [(found.reason, found.lasting) for found in web.last.status.mismatches] == [
        ("Outdated", True)
    ]
    web.by_hand(vm(2), PowerOperation.POWER_OFF)
    web.until(lambda: web.stalled == "InstancesStopped", 20)


def test_single_passes_see_refused_move() -> None:
    """Single passes find a scale-in stalled while Azure refuses the VM that it needs first in another zone."""
    web = RunningFleet(spare="Zone", placement={"zones": ["1", "2"]}, update=quick(maxSurge=4))
    refused = CreationFault(CreationOutcome.ALLOCATION_FAILED, 999, at=web.region.clock.elapsed)
    web.scenario(creations=(refused,))
    web.edit(placement={"zones": ["1", "2", "3"]})
    found = []
    for _ in range(9):
        web.new_process()
        web.one_pass()
        found.append(web.stalled)
        web.skip(45)
    assert found[1:] == ["Promise"] * 8


def test_rare_passes_see_full_zone() -> None:
    """Single passes that are about as far apart as the attempts in a full zone find the fleet stalled after each attempt."""
    web = RunningFleet(update=quick(0))
    refused = CreationFault(CreationOutcome.ALLOCATION_FAILED, 999, at=web.region.clock.elapsed)
    web.scenario(creations=(refused,))
    web.ask(vm(1))
    after_attempts = []
    for _ in range(16):
        web.new_process()
        web.one_pass()
        after_attempts += [web.stalled] if web.plan.deletes else []
        web.skip(45)
    assert set(after_attempts) == {"NoCapacity", "Promise"}


def test_single_passes_try_an_edit() -> None:
    """A creation that failed before an edit of the template does not stall the single pass that tries the new one."""
    web = RunningFleet(update=quick(0))
    refused = CreationFault(CreationOutcome.ALLOCATION_FAILED, 1, at=web.region.clock.elapsed)
    web.scenario(creations=(refused,))
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    web.skip(45)
    web.edit(NEW)
    web.new_process()
    _converge_without_stall(web)


def _after_shutdown() -> RunningFleet:
    """Return four voters that were all off, of which the spec wants three. One VM of each zone has been started again."""
    web = RunningFleet({"votes": lambda _: HookResult.DONE}, quorum={"admit": "votes"})
    web.skip(A_DAY)
    web.edit(replicas=4)
    web.converge()
    for name in web.vms:
        web.by_hand(name, PowerOperation.DEALLOCATE)
    web.run(3)
    for name in (vm(1), vm(2), vm(3)):
        web.by_hand(name, PowerOperation.START)
    web.skip(5)
    web.edit(replicas=3)
    return web


def test_returning_voters_stall_nothing() -> None:
    """A stopped VM stalls nothing while its scale-in waits only for voters that the hook has just confirmed."""
    _converge_without_stall(_after_shutdown())


@pytest.mark.parametrize(("replicas", "reason"), [(3, "Locked"), (4, "InstancesStopped")])
def test_returning_voters_hide_no_stall(replicas: int, reason: str) -> None:
    """The fleet is stalled if a lock keeps the scale set from recording the voters that the hook confirms."""
    web = _after_shutdown()
    web.edit(replicas=replicas)
    web.region.add_lock(LockLevel.READ_ONLY, web.fleet.ref.id)
    web.run(30)
    assert web.stalled == reason, web.said


class _AllRunning(Middleware):
    async def observe(self, *arguments: Any, **keywords: Any) -> Any:
        found = await super().observe(*arguments, **keywords)
        running = (replace(one, power_state=PowerState.RUNNING) for one in found.instances)
        return replace(found, instances=tuple(running))


@pytest.mark.parametrize("edit", [{"image": NEW}, {"replicas": 4}])
def test_endless_creation_stalls(edit: dict[str, Any]) -> None:
    """A VM that runs but stays Creating is kept, and stalls its fleet after half an hour."""
    web = RunningFleet(update=quick())
    web.provider = _AllRunning(web.provider)
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, 1, at=web.region.clock.elapsed),))
    web.edit(**edit)
    web.run(25)
    assert web.stalled is None
    web.run(10)
    assert (web.stalled, web.sent("delete")) == ("Stuck", [])
    assert f"Azure does not finish creating {vm(4)}" in web.said


@pytest.mark.parametrize("outcome", [CreationOutcome.STUCK, CreationOutcome.ALLOCATION_FAILED])
@pytest.mark.parametrize("work", ["replacement", "replacement without surge", "scale-out"])
def test_attempts_are_no_progress(work: str, outcome: CreationOutcome) -> None:
    """Each single pass reports creations that have failed for long, until one succeeds."""
    web = RunningFleet(
        update=quick(maxSurge=0, maxUnavailable=1) if "without surge" in work else None
    )
    web.skip(40)
    web.scenario(creations=(CreationFault(outcome, 99, at=web.region.clock.elapsed),))
    if "replacement" in work:
        web.ask(vm(2))
    else:
        web.edit(replicas=4)
    stalls = web.stalls_of_single_passes(45)
    assert stalls[:2] == [None, None]
    assert all(stalls[16:]), stalls
    web.scenario(creations=())
    web.converge()
    assert web.stalled is None


def test_lock_does_not_hide_forbidden_replacement() -> None:
    """An edit that `replace: Never` forbids stalls the fleet, also if a lock keeps the rollout from all VMs."""
    web = RunningFleet(replicas=1, update=quick(0, replace="Never"))
    web.lock(vm(1))
    web.edit(NEW)
    web.run(5)
    assert web.stalled == "NeedsReplacement"


@pytest.mark.parametrize(
    "edit",
    [{"update": quick(0, replace="Never")}, {"template": template(NEW, missing=["customData"])}],
    ids=["never", "incomplete"],
)
def test_forbidden_rollout_hides_no_failed_repair(edit: dict[str, Any]) -> None:
    """The only VM is broken and repair has given it up. An edit whose rollout may not replace it leaves the fleet stalled."""
    web = RunningFleet(replicas=1, update=quick(0), repair=RESTART_ONLY)
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.stalled)
    web.edit(**{"template": template(NEW)} | edit)
    web.run(20)
    assert (web.stalled, web.names("create")) == ("RolloutStuck", [])


def test_forbidden_replacement_keeps_its_reason() -> None:
    """The stall has the reason whose remedy names `update.replace`, in the first pass and in later ones."""
    web = RunningFleet(replicas=1, update=quick(0, replace="Never"))
    web.edit(NEW)
    assert web.stalls_of_single_passes(3) == ["NeedsReplacement"] * 3


def test_forbidden_replacement_hides_no_failed_rollout() -> None:
    """A rollout whose new VMs have failed does not take its reason from another pool, whose remedy would spread the template."""
    web = RunningFleet(update=quick(0, replace="Never", onFailure="Pause"), **pools(a=2, b=2))
    web.region.add(BadTemplate(image=NEW))
    web.edit(**pools(NEW, a=3, b=2))
    web.run(40)
    assert (web.rollout.cause, web.stalled) == ("Failed", "RolloutStuck")


def test_repair_starts_no_vm_of_a_person() -> None:
    """Single passes report a restart that waits for a VM which a person has stopped: no repair will start that."""
    web = RunningFleet(repair=RESTART_ONLY)
    web.missing = 1
    web.ask(vm(1), action=Action.STOP)
    web.run(10)
    web.ask(vm(2), action=Action.RESTART)
    assert web.stalls_of_single_passes(6)[-1] == "Availability"
