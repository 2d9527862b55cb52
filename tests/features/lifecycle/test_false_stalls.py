"""A fleet that reaches its spec without a person is not stalled on the way."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.acceptance.selector import parse_selector
from controller.core.model import tag_values, tags
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.spot_notices import NoticeType
from controller.core.model.waves import Policy, Wave
from controller.core.status.stalled import stalled_condition
from controller.spec.values import Action
from providers.base import Health, InstanceRequest, LockLevel, PowerOperation, Priority, TagChange
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    HealthFault,
    RefusedChange,
)
from tests.features.autoscale.test_warm_pool import warm_fleet
from tests.features.cost.priced import OTHER, PricedFleet
from tests.features.lifecycle.test_adopted_vms import create_by_hand, image, rendered
from tests.features.lifecycle.test_lifecycle_admission import group
from tests.features.lifecycle.test_promises import Web
from tests.features.spot_notices.test_noticed_vms import SpotFleet
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, OLD, SIZES, RunningFleet, pools, quick, template, vm
from tests.harness.slot_fleet import SlotFleet
from tests.harness.tangled_fleet import set_health
from tests.harness.worker_fleet import WorkerFleet

if TYPE_CHECKING:
    from collections.abc import Callable

pytestmark = pytest.mark.slow


def stall_before(web: RunningFleet, is_reached: Callable[[], object]) -> str | None:
    """Make passes until a condition holds or the fleet is stalled, and return the reason of that."""
    web.until(lambda: web.stalled or is_reached())
    return web.stalled


def test_failed_creations_await_a_late_request() -> None:
    """Failed creations that are kept only until no late request can arrive stop other creations, but stall nothing."""
    web = RunningFleet(replicas=1)
    web.scenario(
        creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED, times=3),),
        failures=(CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN),),
    )
    web.edit(replicas=2)
    assert stall_before(web, lambda: "Overshoot" in web.waits) is None
    assert stall_before(web, lambda: web.last.converged) is None


def test_drained_vm_awaits_a_late_request() -> None:
    """A drained VM needs no person while the scale-in that will take it waits until no late request can arrive."""
    web = RunningFleet(scaleIn={"age": "Newest"}, drain={"timeoutMinutes": 1})
    web.scenario(failures=(CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN),))
    web.edit(replicas=4)
    web.until(lambda: len(web.serving) == 4)
    web.missing = 1
    web.ask(vm(2), action=Action.DRAIN)
    web.edit(replicas=3)
    assert stall_before(web, lambda: web.last.converged) is None, web.transcript()


@pytest.mark.parametrize("others", [2, 1])
def test_drained_vm_stalls_beside_a_flapping_one(others: int) -> None:
    """The grace period of another VM does not interrupt the stall for a drained VM, which no scale-in of its pool will take."""
    web = RunningFleet(drain={"timeoutMinutes": 2}, repair={"graceMinutes": 20}, **pools(a=4, b=2))
    web.missing = 2
    drained, flapping, *_ = (name for name, one in web.vms.items() if one.tags[tags.POOL] == "a")
    web.ask(drained, action=Action.DRAIN)
    web.until(lambda: web.stalled)
    suspend_deletions(web, 600)
    web.edit(**pools(a=4, b=others))
    set_health(web, flapping, Health.UNHEALTHY)
    web.run(3)
    assert web.stalled == "InstancesDrained"


def suspend_deletions(web: RunningFleet, minutes: int) -> None:
    until = web.region.clock.at(web.region.clock.elapsed + 60 * minutes).isoformat()
    web.edit(suspend=[{"process": "delete", "owner": "ops", "reason": "audit", "until": until}])


@pytest.mark.parametrize(("locked", "stalled"), [(0, None), (1, None), (2, "Overshoot")])
def test_failed_creations_await_a_suspension(locked: int, stalled: str | None) -> None:
    """Failed creations stall a fleet during a suspension of deletions only if too many of them stay afterwards."""
    web = RunningFleet(replicas=1)
    web.scenario(creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED, times=3),))
    suspend_deletions(web, 20)
    web.edit(replicas=2)
    web.until(lambda: "Overshoot" in web.waits)
    for name in web.plan.undeleted_failures[:locked]:
        web.lock(name)
    assert stall_before(web, lambda: len(web.serving) == 2) == stalled


@pytest.mark.parametrize(("replicas", "stalled"), [(2, None), (3, "RepairFailed")])
def test_broken_surplus_awaits_a_suspension(replicas: int, stalled: str | None) -> None:
    """A VM that repair has given up needs no person if a scale-in deletes it when a suspension ends."""
    web = RunningFleet(repair={"graceMinutes": 1, "actions": ["Restart"]})
    web.scenario(unhealthy=(HealthFault(vm(1)),))
    suspend_deletions(web, 60)
    web.edit(replicas=replicas)
    assert stall_before(web, lambda: vm(1) not in web.vms) == stalled


@pytest.mark.parametrize(("minutes", "stalled"), [(8, None), (60, "RepairFailed")])
def test_needed_vm_awaits_no_long_suspension(minutes: int, stalled: str | None) -> None:
    """A broken VM that the fleet needs stalls it, unless the rollout that replaces it resumes within ten minutes."""
    web = RunningFleet(update=quick(0), repair={"graceMinutes": 1, "actions": ["Restart"]})
    web.scenario(unhealthy=(HealthFault(vm(1)),))
    web.until(lambda: web.stalled)
    suspend_deletions(web, minutes)
    web.edit(NEW)
    web.run(2)
    assert stall_before(web, lambda: vm(1) not in web.vms) == stalled


@pytest.mark.parametrize(
    ("cost", "cores", "stalled"), [(3, 8, None), (4, 6, None), (4, 4, "Quota")]
)
def test_room_awaits_a_suspension(cost: int, cores: int, stalled: str | None) -> None:
    """A pool that needs the money or quota of another pool's surplus VM is stalled only if that does not suffice."""
    before, after = pools(a=2, b=1), pools(a=1, b=2)
    before["pools"][-1]["sizes"] = after["pools"][-1]["sizes"] = [OTHER]
    web = PricedFleet(cost, **before)
    web.missing = 1
    web.scenario(quotas={"cores": cores})
    suspend_deletions(web, 30)
    web.edit(**after)
    assert stall_before(web, lambda: web.last.converged) == stalled


def test_busy_vm_goes_instead_of_held() -> None:
    """A hold is not in the way of a scale-in that can take a busy VM when its job has ended."""
    web = WorkerFleet()
    web.jobs = dict.fromkeys(web.vms, 1)
    web.hold(vm(3))
    web.run(2)
    web.edit(replicas=2)
    web.run(2)
    assert (web.waits, web.stalled) == ({"Busy"}, None)


def test_hold_stalls_after_the_other_work() -> None:
    """A hold stalls a scale-in only when the other VMs are gone, if these are idle."""
    web = WorkerFleet()
    web.run(3)
    web.hold(vm(1), vm(2))
    web.edit(replicas=1)
    assert stall_before(web, lambda: web.sent("delete")) is None
    web.until(lambda: web.stalled == "Held", 10)


def test_quota_during_patches() -> None:
    """A second substitute that lacks quota is no stall while the first one lets the work go on."""
    web = RunningFleet(update={"maxSurge": 2, "maxUnavailable": 0})
    web.scenario(quotas={"cores": 8})
    web.edit(operations=[{"id": "patch", "do": "InstallPatches", "members": "all"}])
    assert stall_before(web, lambda: len(web.sent("installPatches")) == 2) is None


def test_restart_awaits_a_vacated_place() -> None:
    """A restart that gets its substitute once the place of a deleted VM is filled is in no deadlock, also in late passes."""
    web = RunningFleet(update=quick(0) | {"maxSurge": 0, "maxUnavailable": 1})
    web.missing = 1
    web.ask(vm(1))
    web.until(lambda: web.sent("delete"))
    web.edit(update=None, operations=[{"id": "boot", "do": "Restart", "members": "all"}])
    web.pass_seconds = 1200
    assert stall_before(web, lambda: web.sent("restart")) is None


def test_unwritable_vacated_place_hides_no_stall() -> None:
    """A record that a lock keeps from ending is no progress."""
    web = RunningFleet(update=quick(0) | {"maxSurge": 0, "maxUnavailable": 1})
    web.missing = 1
    web.ask(vm(1))
    web.until(lambda: web.sent("install"))
    web.region.add_lock(LockLevel.READ_ONLY, web.fleet.ref.id)
    web.edit(replicas=2)
    assert web.stalls_of_single_passes(2) == ["Locked", "Locked"]
    assert tags.VACATED in dict(web.plan.records)


def test_warm_vm_is_started_as_substitute() -> None:
    """A VM that waits for a substitute from the warm pool stalls nothing."""
    web = warm_fleet(update={"maxSurge": 1}, scaleIn={"how": "Deallocate"})
    for name in ("first", "second"):
        web.skip(30)
        web.edit(operations=[{"id": name, "do": "Restart", "members": [vm(2)]}])
        web.one_pass()
        assert stall_before(web, lambda: web.last.converged) is None
    assert web.sent("start")


def test_eviction_is_awaited() -> None:
    """A VM that is about to be evicted and can get no successor before stalls nothing."""
    web = SpotFleet(replicas=1, update={"maxSurge": 0, "maxUnavailable": 1})
    web.reporting = {vm(1): NoticeType.PREEMPT}
    web.run(3)
    assert (web.waits, web.stalled) == ({"Availability"}, None)


def test_rollout_behind_delayed_maintenance() -> None:
    """A rollout whose next VM first gets a maintenance that waits for ``perHour`` is no deadlock."""
    web = RunningFleet(update=quick(perHour=1))
    web.region.offer_maintenance(vm(3))
    web.until(lambda: web.sent("delete"))
    web.region.offer_maintenance(vm(1))
    web.edit(NEW)
    assert stall_before(web, lambda: web.minute > 30) is None


def test_gate_hides_no_missing_quota() -> None:
    """A fleet that lacks quota for its replicas is stalled, although a gate of its rollout has yet to answer."""
    step = {"members": 1, "bakeMinutes": 1, "gate": "smoke"}
    web = RunningFleet({"smoke": HookResult.PENDING}, update={"steps": [step]})
    web.edit(NEW)
    web.until(lambda: web.plan.hook_calls)
    web.scenario(quotas={"cores": 6})
    web.edit(replicas=6)
    web.missing = 3
    web.until(lambda: web.stalled == "Quota", 10)


def test_patches_hide_no_missing_quota() -> None:
    """A fleet that lacks quota for its replicas is stalled while a VM is being patched, which frees none."""
    web = RunningFleet(update={"maxSurge": 0, "maxUnavailable": 1})
    web.edit(operations=[{"id": "patch", "do": "InstallPatches", "members": "all"}])
    web.until(lambda: web.sent("installPatches"))
    web.scenario(quotas={"cores": 6})
    web.edit(replicas=6)
    web.missing = 3
    web.until(lambda: web.stalled, 10)
    assert (web.stalled, "InProgress" in web.waits) == ("Quota", True)


def test_job_hides_no_hold() -> None:
    """A scale-in that needs both a busy VM and a held one is stalled before the job ends."""
    web = WorkerFleet()
    web.jobs = dict.fromkeys(web.vms, 1)
    web.hold(vm(1), vm(2))
    web.edit(replicas=1)
    web.until(lambda: web.stalled == "Held", 10)


def test_paused_rollout_of_an_emptied_pool() -> None:
    """A rollout that a refused change has paused stalls nothing once the spec wants no VMs."""
    web = RunningFleet(update=quick(), drain={"timeoutMinutes": 1})
    web.region.add(RefusedChange())
    web.edit(template=template(userData={"inline": "new"}))
    web.until(lambda: web.stalled == "NeedsReplacement")
    web.edit(replicas=0)
    web.one_pass()
    assert stall_before(web, lambda: web.last.converged) is None


def test_started_voter_is_awaited() -> None:
    """A stall ends when the voter that was off for long runs again, and its hook has answered."""
    web, _ = group(update=quick(0, maxSurge=0, maxUnavailable=1))
    web.missing = 1
    web.by_hand(vm(3), PowerOperation.POWER_OFF)
    web.edit(NEW)
    web.run(30)
    assert web.stalled
    web.by_hand(vm(3), PowerOperation.START)
    web.skip(5)
    web.one_pass()
    assert (web.tags[tags.ADMITTED], web.stalled) == ("1 2 3", None)


def test_hold_during_short_bake_time() -> None:
    """A hold is no stall while a rollout is about to take its next step."""
    web = RunningFleet(update=quick(5), **pools(front=3, back=1))
    front, back = pools(NEW, front=3)["pools"][0], web.spec["pools"][1]
    web.edit(pools=[front, back])
    web.until(lambda: "must serve until" in web.said)
    web.hold(*(name for name, found in web.vms.items() if found.tags[tags.POOL] == "back"))
    web.edit(pools=[front, {**back, "replicas": 0}])
    web.run(2)
    assert ("Held" in web.waits, web.stalled) == (True, None)


def test_surplus_worker_awaits_its_repair() -> None:
    """A dead worker that a scale-in must keep stalls nothing, if a repair replaces it later."""
    web = WorkerFleet(repair={"graceMinutes": 1, "actions": ["Replace"]}, replicas=2)
    web.region.make_unhealthy(vm(2))
    web.jobs[vm(2)] = None
    web.given_up = {vm(2)}
    web.edit(replicas=1)
    assert stall_before(web, lambda: web.minute > 30) is None
    assert web.waits == {"IdleUnknown", "Cooldown"}
    assert stall_before(web, lambda: web.last.converged) is None


@pytest.mark.parametrize("is_refused", [False, True])
def test_request_for_stopped_vm_stalls_last(*, is_refused: bool) -> None:
    """A restart that waits for a deallocated VM stalls its fleet only when no other work is left that could delete that VM."""
    web = RunningFleet(drain={"timeoutMinutes": 5})
    web.missing = 1
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(5)
    web.ask(vm(1), action=Action.RESTART)
    web.ask(vm(2))
    if is_refused:
        web.edit(sizes=[*SIZES, OTHER], placement={"zones": ["1", "2", "3"], "maxSkew": 2})
        web.scenario(capacity=(CapacityLimit(0, zone=web.vms[vm(2)].zone),))
        web.until(lambda: web.sent("drain"))
    assert stall_before(web, lambda: vm(2) in web.names("delete")) is None
    web.until(lambda: web.stalled == "SwitchedOff", 10)


@pytest.mark.parametrize("replicas", [3, 2])
def test_edit_is_large_by_hung_creation(replicas: int) -> None:
    """An edit that has asked for an approval stalls its fleet at once, and still waits when a hung creation is deleted."""
    web = RunningFleet(replicas=13)
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, 1, at=web.region.clock.elapsed),))
    web.edit(replicas=14)
    web.run(2)
    web.skip(60)
    web.edit(replicas=replicas)
    assert web.one_pass().awaits_approval
    assert web.stalled == "ApprovalNeeded"
    web.run(30)
    assert (web.stalled, web.names("delete")) == ("ApprovalNeeded", [vm(14)])


def test_restart_of_two_voters_stalls_last() -> None:
    """An operation that two voters cannot afford stalls their fleet only when a replacement has ended."""
    web = RunningFleet(replicas=2, quorum={"zoneLossSafe": "Warn"})
    web.ask(vm(2))
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(1)]}])
    assert stall_before(web, lambda: web.sent("delete")) is None
    web.until(lambda: web.stalled == "Quorum", 10)


def test_hung_creations_hide_no_waiting_restart() -> None:
    """A replacement whose creations keep hanging does not hide an operation that two voters cannot afford."""
    web = RunningFleet(replicas=2, quorum={"zoneLossSafe": "Warn"})
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, 99, at=web.region.clock.elapsed),))
    web.ask(vm(2))
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.stalled == "Quorum", 90)


def test_earlier_refusals_stall_no_waiting_restart() -> None:
    """After refusals from before the last new VM, a restart that two voters cannot afford stalls only when other work has ended."""
    web = RunningFleet(replicas=2, quorum={"zoneLossSafe": "Warn"})
    refusals = CreationFault(CreationOutcome.ALLOCATION_FAILED, 2, at=web.region.clock.elapsed)
    web.scenario(creations=(refusals,))
    web.ask(vm(2))
    web.converge()
    assert tags.UNAVAILABLE_SIZES in web.tags
    web.ask(vm(1))
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [max(web.vms)]}])
    assert stall_before(web, lambda: vm(1) in web.names("delete")) is None
    web.until(lambda: web.stalled == "Quorum")


def test_warm_vm_may_take_a_place() -> None:
    """A stopped VM stalls its fleet only when the warm pool is filled, beginning with the creation."""
    web = warm_fleet()
    web.missing = 1
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    assert stall_before(web, lambda: web.sent("create")) is None
    web.until(lambda: web.stalled == "InstancesStopped")


def test_busy_substitute_keeps_the_surge() -> None:
    """An operation whose substitute has to wait for the job of an earlier substitute stalls nothing."""
    web = WorkerFleet(update={"maxSurge": 1}, **pools(a=1, b=1))
    web.jobs = {vm(3): 1}
    web.edit(operations=[{"id": "restart", "do": "Restart", "members": "all"}])
    assert stall_before(web, lambda: web.minute > 30) is None
    assert len(web.sent("restart")) == 1
    web.jobs = {}
    assert stall_before(web, lambda: web.last.converged) is None


def test_busy_scale_in_keeps_the_surge() -> None:
    """A restart stalls nothing while the surge is in another pool, whose scale-in waits for any of its jobs to end."""
    web = WorkerFleet(update={"maxSurge": 1}, **pools(a=2, b=1))
    web.edit(operations=[{"id": "first", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.sent("restart"))
    web.jobs = dict.fromkeys(web.vms.keys() - {vm(3)}, 1)
    web.edit(**pools(a=1, b=1))
    web.edit(operations=[{"id": "second", "do": "Restart", "members": [vm(3)]}])
    assert stall_before(web, lambda: web.minute > 45) is None
    assert web.waits == {"Availability", "Busy"}
    web.jobs = {}
    assert stall_before(web, lambda: vm(3) in web.names("restart")) is None


def test_stuck_victim_that_is_spared() -> None:
    """The overdue drain of a scale-in stalls nothing while the replacement of another VM is about to end that scale-in."""
    web = WorkerFleet(update=quick(maxSurge=1, maxUnavailable=1))
    web.edit(replicas=2)
    web.until(lambda: web.closed)
    (victim,) = web.closed
    other = min(web.vms.keys() - {victim})
    web.jobs = {victim: None, other: 1}
    web.run(5)
    web.region.make_unhealthy(victim)
    web.run(15)
    web.ask(other)
    later = web.minute + 20
    assert stall_before(web, lambda: web.minute > later) is None
    web.jobs = {victim: None}
    assert stall_before(web, lambda: web.sent("delete")) is None
    assert web.names("delete") == [other]


def test_job_hides_no_lack_of_capacity() -> None:
    """The end of a job in another pool gives no capacity to a substitute, so that fleet is stalled meanwhile."""
    web = WorkerFleet(update={"maxSurge": 3}, **pools(a=1, b=2))
    web.jobs = {vm(2): 1, vm(3): 1}
    web.given_up = {vm(serial) for serial in range(4, 99)}  # Their creation fails.
    web.edit(**pools(a=1, b=1))
    web.run(5)
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(operations=[{"id": "restart", "do": "Restart", "members": [vm(1)]}])
    assert stall_before(web, lambda: web.minute > 90) == "NoCapacity"


def test_earlier_refusal_prolongs_no_stall() -> None:
    """A stall ends when the missing VM is back, although a creation that nothing waits for was refused before."""
    web = RunningFleet(replicas=2, update=quick(maxSurge=0, maxUnavailable=1))
    web.missing = 2
    web.scenario(capacity=(CapacityLimit(0, zone=({"1", "2", "3"} - set(web.zones)).pop()),))
    web.edit(replicas=3)
    web.converge()
    web.skip(15)
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    web.ask(vm(2), action=Action.RESTART)
    web.until(lambda: web.stalled == "Availability", 30)
    web.by_hand(vm(1), PowerOperation.START)
    web.skip(5)
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, ""))
    web.ask(vm(1), vm(2), action=Action.RESTART)
    web.one_pass()
    assert (web.waits, web.stalled) == ({"Budget"}, None)


def test_pause_before_the_last_step() -> None:
    """A paused rollout that keeps its last old VM until the steps have passed is no deadlock."""
    web = RunningFleet(replicas=1, update=quick(5))
    web.edit(NEW)
    web.until(lambda: "RolloutStep" in web.waits)
    web.command("pause")
    assert stall_before(web, lambda: web.minute > 40) is None
    assert web.images == {OLD: 1, NEW: 1}


def test_running_vm_ends_lack_of_capacity() -> None:
    """The pass that sees a VM run where Azure had no capacity is not stalled for the others that it creates."""
    web = RunningFleet(replicas=1, placement={"zones": ["1"]})
    web.scenario(capacity=(CapacityLimit(1),))
    web.edit(replicas=3)
    web.until(lambda: "times in a row" in web.said)
    web.scenario(capacity=())
    web.until(lambda: len(web.vms) == 3)
    assert web.stalled is None


def test_deleted_vm_ends_lack_of_capacity() -> None:
    """Refusals from before a VM that ran do not stall the next replacement, although that VM is gone."""
    web = Web(replicas=1, update=quick(0))
    web.edit(placement={"zones": [web.vms[vm(1)].zone]})
    web.fill(web.vms[vm(1)].zone, room=1)
    web.edit(replicas=2)
    web.until(lambda: "times in a row" in web.said)
    web.edit(placement={"zones": ["1", "2", "3"]})
    web.converge()
    web.edit(replicas=1, scaleIn={"age": "Newest"})
    web.converge()
    web.skip(10)
    web.edit(NEW)
    assert web.stalls_of_single_passes(1) == [None]


def test_removed_pool_behind_an_approved_scale_in() -> None:
    """A removed pool stalls its fleet when there is a token to approve, and not while an approved scale-in waits for jobs."""
    web = WorkerFleet(**pools(jobs=13, blue=1))
    web.jobs = dict.fromkeys(web.vms, 1)
    web.edit(**pools(jobs=1))
    web.until(lambda: web.stalled == "ApprovalNeeded")
    web.approve()
    web.run(10)
    assert (web.stalled, web.waits) == (None, {"Approval", "Busy"})
    web.jobs = {}
    assert stall_before(web, lambda: web.last.converged) == "ApprovalNeeded"


def test_retried_creation_hides_no_approval() -> None:
    """A removed pool stalls its fleet also while the first VM of another pool fails and is created again."""
    spec = pools(a=2, b=1, c=0)
    for pool, version in zip(spec["pools"], (OLD, NEW, "3.0.0"), strict=True):
        pool["template"] = template(version)
    web = Web(**spec)
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    web.scenario(
        creations=(
            CreationFault(CreationOutcome.ALLOCATION_FAILED, 1, at=web.region.clock.elapsed),
        )
    )
    spec["pools"][2]["replicas"] = 1
    web.edit(**spec)
    web.one_pass()
    web.skip(3)
    del spec["pools"][1]
    web.edit(**spec)
    web.one_pass()
    assert (len(web.plan.creates), web.stalled) == (1, "ApprovalNeeded")


@pytest.mark.parametrize(("minutes", "stalled"), [(8, None), (60, "RepairFailed")])
def test_rebalancing_replaces_a_given_up_vm(minutes: int, stalled: str | None) -> None:
    """A VM that repair has given up stalls its fleet only while the rebalancing that replaces it stays suspended for long."""
    web = RunningFleet(repair={"graceMinutes": 1, "actions": ["Restart"]}, rebalance={})
    web.missing = 1
    web.region.add(HealthFault(vm(1), since=web.region.clock.elapsed))
    web.until(lambda: web.stalled == "RepairFailed")
    suspend_deletions(web, minutes)
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": [web.vms[vm(1)].zone]})
    web.run(2)
    assert web.stalled == stalled
    web.converge()


@pytest.mark.parametrize("obstacle", ["data disk", "suspension"])
def test_short_suspension_hides_no_lasting_obstacle(obstacle: str) -> None:
    """A VM that repair has given up keeps its fleet stalled if its rebalancing cannot go on after a short suspension either."""
    disks = [{"lun": 0, "sizeGiB": 32}] if obstacle == "data disk" else None
    repair, update = {"graceMinutes": 1, "actions": ["Restart"]}, {"type": "OnDelete"}
    web = RunningFleet(
        template=template(dataDisks=disks),
        repair=repair,
        rebalance={},
        update=update | {"dataDisks": "Discard"},
    )
    web.edit(template=template(), update=update)
    web.missing = 1
    web.region.add(HealthFault(vm(1), since=web.region.clock.elapsed))
    web.until(lambda: web.stalled == "RepairFailed")
    suspend_deletions(web, 8)
    if obstacle == "suspension":
        (short,) = web.spec["suspend"]
        until = (web.region.clock.now + timedelta(hours=2)).isoformat()
        web.edit(suspend=[short, short | {"process": "rebalance", "until": until}])
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": [web.vms[vm(1)].zone]})
    web.run(2)
    assert web.stalled == "RepairFailed"


def test_rollout_awaits_repair_of_young_vm() -> None:
    """A rollout is not stuck at a new VM whose failure an outage excuses, if repair replaces it when it is an hour old."""
    repair = {"graceMinutes": 1, "actions": ["Restart", "Replace"]}
    web = RunningFleet(
        replicas=9, update=quick(maxSurge=3), limits={"unhealthyPercent": 90}, repair=repair
    )
    web.missing = 2
    web.skip(120)
    web.edit(NEW)
    web.until(lambda: vm(10) in web.serving)
    elsewhere = [name for name, one in web.vms.items() if one.zone != web.vms[vm(10)].zone]
    web.hold(*elsewhere[:2])
    for name in (*elsewhere[:2], vm(10)):
        web.region.make_unhealthy(name)
    web.run(30)
    assert web.stalled is None
    web.until(lambda: vm(10) not in web.vms, 40)


def test_surplus_vm_awaits_no_refused_successor() -> None:
    """A stall ends when a VM is marked whose place another has taken, although a creation was refused before."""
    web = RunningFleet(replicas=0, update=quick(maxSurge=0, maxUnavailable=1))
    web.missing = 2
    web.scenario(capacity=(CapacityLimit(0, zone="2"), CapacityLimit(0, zone="3")))
    web.edit(replicas=1)
    web.converge()
    (own,) = web.vms
    for name in ("anna", "bert"):
        create_by_hand(web, name, "1", image(OLD))
    web.edit(replicas=3, adopt=["anna", "bert"])
    web.run(15)
    web.by_hand("anna", PowerOperation.POWER_OFF)
    web.ask(own, action=Action.RESTART)
    web.until(lambda: web.stalled == "Availability", 30)
    web.by_hand("anna", PowerOperation.START)
    web.skip(5)
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, ""))
    web.hold("anna", "bert")
    web.edit(NEW, replicas=2)
    web.metadata["annotations"] = {"evenkeel/approve": web.preview().plan.approval.token}
    web.edit()
    web.one_pass()
    assert ([work.stage for work in web.plan.disruptions], web.stalled) == (["Marked"], None)


def test_surplus_slot_needs_no_restart() -> None:
    """The restart of the last VM that serves stalls nothing if its slot is surplus, so that it goes when the other slot has a VM."""
    web = SlotFleet(replicas=2)
    web.region.delete_one(web.fleet.ref, vm(1))
    web.skip(15)
    web.edit(replicas=1, operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    assert stall_before(web, lambda: web.last.converged) is None


def test_unwanted_failure_stalls_no_scale_in() -> None:
    """A new process does not blame an old failed creation, which no pool needs, for a scale-in that waits for a deletion."""
    web = RunningFleet(replicas=5, quorum={})
    web.missing = 2
    refused = CreationFault(CreationOutcome.ALLOCATION_FAILED, 2, at=web.region.clock.elapsed)
    web.scenario(creations=(refused,))
    web.edit(replicas=7)
    web.until(lambda: web.sent("create"))
    web.skip(45)
    web.edit(replicas=3)
    web.region.delete_one(web.fleet.ref, vm(1))
    web.new_process()
    web.one_pass()
    assert (web.plan.deleting, web.stalled) == ((vm(1),), None)


def test_unwanted_failure_stalls_no_bake() -> None:
    """A new process does not blame an old failed creation, which no pool needs, for VMs that wait for a later step of a rollout."""
    web = RunningFleet(update=quick(60))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.run(15)
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(replicas=4)
    web.one_pass()
    web.skip(15)
    web.scenario(capacity=())
    web.edit(replicas=3)
    web.new_process()
    web.one_pass()
    assert (web.names("delete")[-1], web.waits, web.stalled) == (vm(5), {"RolloutStep"}, None)


@pytest.mark.parametrize(
    ("reason", "expected"), [(Prevented.IN_PROGRESS, "Moving"), (Prevented.HELD, "Held")]
)
def test_other_work_causes_no_stall(reason: Prevented, expected: str) -> None:
    """Unlike a hold, other work that keeps a VM for an unknown time is no reason for a stall: that work reports its own."""
    web = RunningFleet()
    plan = replace(web.plan, blocked=(Blocked(reason, "it is kept", vm(1)),))
    assert stalled_condition(web.fleet, plan, (), web.region.clock.now).reason == expected


def test_deep_scale_in_needs_no_cancel() -> None:
    """A scale-in that needs all drained VMs takes them after a whole new drain, although a hook does not put them back."""
    drain = {"timeoutMinutes": 10, "hooks": ["node"]}
    web = RunningFleet({"node": HookResult.FAILED}, replicas=4, drain=drain)
    web.missing = 3
    for replicas in (1, 4):
        web.edit(replicas=replicas)
        web.run(4)
    began = web.minute
    web.edit(replicas=1)
    assert stall_before(web, lambda: web.last.converged) is None
    assert sorted(web.names("delete")) == sorted(web.names("drain"))
    assert web.sent("delete")[0].minute >= began + 10


def test_moved_lone_vm_needs_no_restart() -> None:
    """The only VM of a pool cannot be restarted, which stalls nothing while a scale-in replaces it in another zone."""
    web = RunningFleet(quorum={}, update=quick(), **pools(a=1, b=1, c=2))
    web.missing = 2
    web.edit(operations=[{"id": "boot", "do": "Restart", "members": "all"}], **pools(a=1, b=0, c=2))

    web.until(lambda: web.sent("create"))
    assert web.stalled is None

    web.converge()
    assert vm(1) not in web.vms


@pytest.mark.parametrize(
    ("outcome", "edit"),
    [
        (CreationOutcome.STUCK, {"image": NEW}),
        (CreationOutcome.STUCK, {"sizes": ["Standard_D2as_v5"]}),
        (CreationOutcome.ALLOCATION_FAILED, {"sizes": ["Standard_D2as_v5"]}),
        (CreationOutcome.ALLOCATION_FAILED, {"sizes": ["Standard_D2s_v5", "Standard_D2as_v5"]}),
    ],
)
def test_edit_ends_stall_of_creations(outcome: CreationOutcome, edit: dict[str, Any]) -> None:
    """Failed creations stall no single pass once the spec asks for something that has not failed."""
    web = RunningFleet()
    web.skip(40)
    web.scenario(creations=(CreationFault(outcome, 99, at=web.region.clock.elapsed),))
    web.ask(vm(2))
    assert web.stalls_of_single_passes(32)[-1]
    web.scenario(creations=())
    web.edit(**edit)
    assert web.stalls_of_single_passes(10) == [None] * 10
    assert vm(2) not in web.vms


@pytest.mark.parametrize("outcome", [CreationOutcome.STUCK, CreationOutcome.ALLOCATION_FAILED])
def test_failing_warm_vms_stall_nothing(outcome: CreationOutcome) -> None:
    """A fleet that has all its members is not stalled by the attempts to fill its warm pool."""
    web = warm_fleet()
    web.skip(40)
    web.scenario(creations=(CreationFault(outcome, 99, at=web.region.clock.elapsed),))
    web.edit(autoscale={**web.spec["autoscale"], "warm": {"members": 3}})
    assert not any(web.stalls_of_single_passes(24))


def test_new_size_ends_lack_of_capacity() -> None:
    """A fleet that lacks a VM is not stalled while one of a newly listed size is being created."""
    web = RunningFleet()
    web.scenario(creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED, 99, size=SIZES[0]),))
    web.edit(replicas=4)
    web.until(lambda: web.stalled == "NoCapacity" and not (web.plan.steps or web.plan.creating))
    web.edit(sizes=["Standard_D2as_v5"])
    assert stall_before(web, lambda: web.sent("install")) is None


def test_paused_fleet_asks_for_no_approval() -> None:
    """The approval for a removed pool is asked for when the pause ends, like that of a large scale-in."""
    web = RunningFleet(**pools(a=2, b=2))
    web.edit(suspend=True, **pools(a=2))
    assert not web.one_pass().awaits_approval
    web.edit(suspend=None)
    web.run(5)
    assert (web.stalled, web.sent("delete")) == ("ApprovalNeeded", [])


def test_suspended_start_is_no_stall() -> None:
    """A rollout needs no person if the outdated voter that has shut down is started when a suspension ends."""
    web = Web(quorum={}, update=quick(), repair={"graceMinutes": 1}, drain={"timeoutMinutes": 2})
    web.by_hand(vm(3), PowerOperation.POWER_OFF)
    suspension = {"process": "repair", "owner": "ops", "reason": "audit"}
    web.edit(NEW, suspend=[suspension | {"until": "2026-11-21T12:50:00Z"}])
    web.run(35)
    assert web.stalled is None
    web.converge()


def test_old_refusal_prolongs_no_stall() -> None:
    """A stall ends with its meltdown, although Azure refused a creation long before."""
    web = Web(replicas=5, update=quick())
    web.fill("3", minutes=3)
    web.edit(replicas=6)
    web.converge()
    web.run(15)
    for serial in (1, 2, 3):
        set_health(web, vm(serial), Health.UNHEALTHY)
    web.run(12)
    web.edit(operations=[{"id": "boot", "do": "Restart", "members": [vm(5), vm(4)]}])
    web.until(lambda: web.stalled and web.plan.lasting_wait)
    for serial in (1, 2, 3):
        set_health(web, vm(serial), Health.HEALTHY)
    web.ask(vm(4))
    web.one_pass()
    assert web.stalled is None


def test_rollout_passes_a_vm_that_stays_off() -> None:
    """The other VMs are replaced although a hold keeps repair from starting one that has shut down."""
    web = Web(update=quick(steps=[]), repair={"graceMinutes": 3})
    web.missing = 1
    web.skip(70)
    web.by_hand(vm(3), PowerOperation.POWER_OFF)
    web.hold(vm(3))
    web.edit(NEW)
    web.run(40)
    assert set(web.names("delete")) == {vm(1), vm(2)}


def test_late_passes_keep_the_stall() -> None:
    """A lasting lack of capacity stalls a replacement in each pass, also if passes come long after an attempt is due."""
    web = Web(update=quick(steps=[]))
    web.fill("1", "2", "3")
    web.ask(vm(1))
    web.run(40)
    for _ in range(8):
        web.skip(30)
        web.one_pass()
        assert web.stalled


@pytest.mark.parametrize("single", [False, True])
def test_refused_zone_stalls_after_the_others(single: bool) -> None:
    """A slot that keeps its VM because its zone was full stalls the fleet only when the other slots have their new VMs."""
    web = SlotFleet()
    web.scenario(capacity=(CapacityLimit(0, zone="1"),))
    for replicas, minutes in ((6, 50), (3, 20)):
        web.edit(replicas=replicas)
        web.run(minutes)
    old = web.vms
    web.ask(*old)
    if single:
        assert any(web.stalls_of_single_passes(1) != [None] for _ in range(8))
    else:
        web.until(lambda: web.stalled, 30)
    assert [record.zone for name, record in web.vms.items() if name in old] == ["1"]
    assert len(web.serving) == 3


def _dev_first(**spec: Any) -> ManyFleets:
    policy = Policy((Wave(parse_selector("env=dev"), timedelta(), "env=dev"),))
    return ManyFleets(policy, {"dev": "dev", "prod": "prod"}, **spec)


def _stall_of_prod(world: ManyFleets) -> str | None:
    conditions = world.reports["prod"].status.conditions
    stalls = (one.reason for one in conditions if (one.type, one.status) == ("Stalled", "True"))
    return next(stalls, None)


def test_wave_hides_no_other_stall() -> None:
    """A scale-in that a promise blocks stays stalled when its fleet gets a rollout that waits for a wave."""
    world = _dev_first(placement={"zones": ["1", "2", "3"]})
    counts = {"a": 1, "b": 1, "c": 2}
    world.edit("prod", quorum={}, **pools(**counts))
    world.run(20)
    world.region.use(replace(world.region.scenario, capacity=(CapacityLimit(0, size=SIZES[0]),)))
    voters = list(world.region.world.vms.members(world.fleets["prod"].ref))
    zones = [voter.zone for voter in voters]
    counts[next(one.tags[tags.POOL] for one in voters if zones.count(one.zone) == 1)] -= 1
    world.edit("prod", **pools(**counts))
    world.until(lambda: _stall_of_prod(world) == "Promise")
    world.edit("dev", template=template(NEW), sizes=[OTHER], update=quick(1440))
    world.edit("prod", **pools(NEW, **counts))

    world.run(25)

    assert (world.state("prod"), _stall_of_prod(world)) == ("Waiting", "Promise")


def test_last_proven_vm_awaits_its_wave() -> None:
    """A scale-in that keeps the last VM with the earlier template needs no person while the rollout waits for a wave."""
    world = _dev_first()
    prod = world.fleets["prod"]
    made = rendered(prod.pools[0].template.document, "db1")
    request = InstanceRequest("db1", None, None, SIZES[0], Priority.REGULAR, {}, made)
    world.region.create(prod.ref, request)
    world.run(5)
    world.edit("prod", replicas=2, adopt=["db1"])
    world.run(5)
    world.edit("prod", adopt=None)
    world.region.operate(prod.ref, "db1", TagChange({tags.HOLD: "owner=ops;reason=data"}))
    world.edit("dev", update=quick(20))
    world.edit("dev", "prod", template=template(NEW))
    world.run(1)
    world.edit("prod", replicas=1)

    world.run(10)

    assert "the last VM with the earlier" in world.reports["prod"].plan.blocked[0].detail
    assert _stall_of_prod(world) is None
    world.until(lambda: len(world.images("prod")) == 1)


@pytest.mark.parametrize("has_surplus", [False, True])
def test_only_additional_vm_ends_stall(*, has_surplus: bool) -> None:
    """Neither a hung creation nor a held VM of another pool passes for the additional VM of other work, so the stall lasts."""
    web = RunningFleet(**pools(a=3, b=1), update={"maxSurge": 2})
    web.missing = 2
    own = [name for name, one in web.vms.items() if one.tags[tags.POOL] == "a"]
    web.by_hand(own[0], PowerOperation.DEALLOCATE)
    web.skip(5)
    if has_surplus:
        web.hold(*(web.vms.keys() - set(own)))
        web.edit(**pools(a=3, b=0))
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, 99, at=web.region.clock.elapsed),))
    web.ask(own[0], action=Action.RESTART)
    web.ask(own[1])
    web.until(lambda: web.stalled, 90)
    for _ in range(45):
        web.run(1)
        assert web.stalled
