"""Operations, maintenance and repair while other things happen to the fleet."""

from __future__ import annotations

import asyncio

import pytest

from controller.core.model import tags
from controller.core.model.hooks import HookResult
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.reconciler import apply_plan
from controller.engine.services import Services
from controller.spec.values import Action
from providers.base import InstallPatches, PowerOperation, Priority, TrafficChange
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    Cure,
)
from tests.harness.running_fleet import NEW, RunningFleet, quick, template, vm

pytestmark = pytest.mark.slow

RESTART = {"id": "restart-1", "do": "Restart", "members": "all"}
PATCHES = {"id": "kernel-12", "do": "InstallPatches", "members": "all"}
ZONES = {"zones": ["1", "2", "3"]}
ONE_ZONE = {"zones": ["1"]}
DISKS = template(dataDisks=[{"lun": 0, "sizeGiB": 64, "deleteOption": "Detach"}])
NO_ANSWER = CallFault(Call.PUT_GROUP, CallFailure.OUTCOME_UNKNOWN, applied=False)
A_DAY = 25 * 60


def single_passes(web: RunningFleet, count: int, minutes: float) -> None:
    """Run ``reconcile`` from cron."""
    for _ in range(count):
        web.new_process()
        web.one_pass()
        web.skip(minutes)


def test_second_substitute_is_deleted_too() -> None:
    """If the creation of a substitute fails, the next one is deleted after the operation, and no original VM."""
    web = RunningFleet()
    web.scenario(creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED),))
    web.edit(operations=[RESTART])
    web.converge()
    assert (web.serving, len(web.sent("create")) > 1) == ({vm(1), vm(2), vm(3)}, True)


def test_restart_deletes_no_outdated_vm() -> None:
    """With ``replace: Never``, an operation does not keep its substitute instead of a VM with an earlier template."""
    web = RunningFleet(replicas=2, update=quick(replace="Never"))
    web.edit(NEW, operations=[RESTART])
    web.until(lambda: web.sent("delete"))
    assert web.names("delete") == [vm(3)]


def test_maintenance_deletes_no_older_vm() -> None:
    """Platform maintenance does not replace a VM that differed from the spec before ``update`` was added."""
    web = RunningFleet(replicas=2)
    web.edit(NEW, update=quick())
    web.region.offer_maintenance(vm(2))
    web.until(lambda: web.sent("delete"))
    assert web.names("delete") == [vm(3)]


def test_repair_hides_no_broken_operation() -> None:
    """With ``repair``, an operation that breaks its first VM still stops there."""
    web = RunningFleet(repair={"actions": ["Replace"], "graceMinutes": 1}, update=quick())
    for name in web.vms:
        web.region.make_unhealthy(name, after_restart=True)
    web.edit(operations=[RESTART])
    web.run(30)
    assert (web.names("restart"), web.sent("delete")) == ([vm(1)], [])


def test_unhealthy_vm_stops_no_operation() -> None:
    """An operation does not wait for an old unhealthy VM whose own turn comes later."""
    web = RunningFleet(placement=ONE_ZONE)
    web.missing = 1
    web.region.make_unhealthy(vm(3))
    web.skip(A_DAY)
    web.run(12)
    web.edit(operations=[RESTART])
    web.until(lambda: vm(1) in web.names("restart"), 20)


def test_vm_without_traffic_stops_no_rollout() -> None:
    """A rollout does not wait for a VM that a person has taken out of the load balancer."""
    web = RunningFleet(placement=ONE_ZONE, update=quick(0), drain={"timeoutMinutes": 1})
    web.missing = 1
    (backend,) = template()["network"]["loadBalancerBackendPools"]
    resources = web.last.observed.members[2].instance.resources
    change = TrafficChange(backend, stop={vm(3): resources}, restore={})
    web.region.change_traffic(web.fleet.ref, change)
    web.edit(NEW)
    web.until(lambda: web.sent("delete"), 30)


def test_request_loses_no_operation() -> None:
    """A VM that a person restarts while it waits for patches gets them afterwards."""
    web = RunningFleet(replicas=2)
    web.missing = 1
    web.edit(operations=[PATCHES])
    web.run(1)
    web.ask(vm(2), action=Action.RESTART)
    web.converge()
    assert sorted(web.names("installPatches")) == [vm(1), vm(2)]


def test_operation_outlasts_a_merge() -> None:
    """An operation that was missing from the spec for a minute is made once on each VM."""
    web = RunningFleet(replicas=2)
    for operations in ([RESTART], None, [RESTART]):
        web.edit(operations=operations)
        web.run(1)
    web.converge()
    assert sorted(web.names("restart")) == [vm(1), vm(2)]


def test_held_vm_stops_no_later_operation() -> None:
    """The other VMs get a second operation while a VM on hold still waits for the first."""
    web = RunningFleet(replicas=2)
    web.hold(vm(1))
    web.edit(operations=[RESTART])
    web.until(lambda: web.sent("restart"))
    web.edit(operations=[RESTART, PATCHES])
    web.until(lambda: web.sent("installPatches"), 30)
    assert web.kinds(vm(1)) == []


def test_operation_goes_by_serial_number() -> None:
    """VMs are restarted in the order of their numbers, whatever their zones."""
    web = RunningFleet(replicas=2, update=quick(maxSurge=0, maxUnavailable=1))
    web.edit(operations=[RESTART])
    web.converge()
    assert web.names("restart") == [vm(1), vm(2)]


@pytest.mark.parametrize("failure", [CallFailure.FORBIDDEN, CallFailure.THROTTLED])
def test_single_passes_repeat_refused_operation(failure: CallFailure) -> None:
    """An operation that Azure has refused or throttled is requested again, also by a new process."""
    web = RunningFleet(replicas=2, update=quick(maxSurge=0, maxUnavailable=1))
    web.scenario(failures=(CallFault(Call.OPERATE, failure, instance=vm(1)),))
    web.edit(operations=[PATCHES])
    single_passes(web, 10, minutes=15)
    assert sorted(web.names("installPatches")) == [vm(1), vm(2)]


def test_single_passes_repair() -> None:
    """Repair restarts an unhealthy VM after the grace period, also if each pass is made by a new process."""
    web = RunningFleet(placement=ONE_ZONE, repair={})
    web.region.make_unhealthy(vm(1), cured_by=Cure.RESTART)
    single_passes(web, 5, minutes=15)
    assert web.kinds(vm(1)) == ["restart"]


def test_single_passes_replace_beside_unhealthy_vm() -> None:
    """A requested replacement ends although another VM has long been unhealthy, also if each pass is a new process."""
    web = RunningFleet(placement=ONE_ZONE)
    web.missing = 1
    web.region.make_unhealthy(vm(3))
    web.skip(A_DAY)
    web.ask(vm(1))
    single_passes(web, 7, minutes=60)
    assert web.names("delete") == [vm(1)]


def test_failed_start_deletes_no_vm() -> None:
    """Repair does not replace a deallocated VM for which Azure had no capacity when a person started it."""
    web = RunningFleet(placement=ONE_ZONE, repair={"graceMinutes": 1})
    web.skip(A_DAY)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.run(3)
    web.scenario(capacity=(CapacityLimit(0),))
    web.ask(vm(1), action=Action.START)
    web.run(40)
    assert (set(web.kinds(vm(1))), web.sent("create")) == ({"start"}, [])


def test_request_deletes_nothing_outside_window() -> None:
    """A restart of another VM does not delete a VM that waits for the next window with its substitute."""
    web = RunningFleet(update=quick())
    web.missing = 1
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.edit(update=quick(windows={"allow": [{"from": "18:00", "until": "20:00"}]}))
    web.run(5)
    (other, _) = sorted({vm(1), vm(2), vm(3)} - web.disruption_records.keys())
    web.ask(other, action=Action.RESTART)
    web.run(8)
    assert (web.names("restart"), web.sent("delete")) == ([other], [])


def test_repair_of_substitute_creates_no_more() -> None:
    """While repair restarts a substitute that never serves, no further substitutes are created."""
    web = RunningFleet(repair={"graceMinutes": 5})
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.ask(vm(1))
    web.run(20)
    assert (web.names("create"), web.sent("delete")) == ([vm(4)], [])


def test_undone_exclusion_deletes_the_substitute() -> None:
    """If a zone is no longer excluded when the substitute of its VM exists, the VM stays."""
    web = RunningFleet(rebalance={"cooldownMinutes": 1})
    web.edit(placement={**ZONES, "exclude": ["3"]})
    web.until(lambda: web.sent("create"))
    web.edit(placement=ZONES)
    web.until(lambda: web.sent("delete"))
    assert web.names("delete") == [vm(4)]


def test_return_to_spot_ends_at_refusal() -> None:
    """An attempt to return to Spot ends with the first VM for which Azure has no capacity."""
    web = RunningFleet(rebalance={"returnToSpot": True, "cooldownMinutes": 30})
    web.scenario(capacity=(CapacityLimit(0, priority=Priority.SPOT),))
    web.edit(spot={"evictionPolicy": "Delete"})
    web.until(lambda: web.sent("create"))
    web.run(15)
    assert (len(web.sent("create")), web.disruption_records) == (1, {})


def test_large_budget_stalls_no_operation() -> None:
    """An operation that may take more than twenty VMs at a time is not reported as stalled."""
    web = RunningFleet(replicas=24, update=quick(maxSurge="100%"))
    web.edit(operations=[RESTART])
    web.one_pass()
    assert (bool(web.disruption_records), web.stalled) == (True, None)


def test_only_vm_with_disk_names_remedy() -> None:
    """An operation on the only VM of a fleet with data disks is stalled, and names the field that allows it."""
    web = RunningFleet(replicas=1, template=DISKS)
    web.edit(operations=[PATCHES])
    web.run(2)
    assert (web.requests, bool(web.stalled), "update.maxUnavailable" in web.said) == (
        [],
        True,
        True,
    )


def test_deallocated_vm_stops_no_patches() -> None:
    """In a fleet with data disks, a deallocated VM counts against the budget, and the others are patched once that has room."""
    web = RunningFleet(placement=ONE_ZONE, template=DISKS)
    web.by_hand(vm(3), PowerOperation.DEALLOCATE)
    web.edit(operations=[PATCHES])
    web.until(lambda: web.stalled == "InstancesStopped", 40)
    assert (web.requests, web.disruption_records) == ([], {})
    web.edit(update={"maxSurge": 0, "maxUnavailable": 2})
    web.until(lambda: web.names("installPatches") == [vm(1), vm(2)], 40)


def test_suspended_repair_stops_no_request() -> None:
    """A requested replacement does not wait for an old unhealthy VM whose repair is suspended."""
    pause = {
        "process": "repair",
        "owner": "ana",
        "reason": "audit",
        "until": "2030-01-01T00:00:00Z",
    }
    web = RunningFleet(placement=ONE_ZONE, repair={}, suspend=[pause])
    web.missing = 1
    web.region.make_unhealthy(vm(3))
    web.skip(A_DAY)
    web.run(12)
    web.ask(vm(1))
    web.until(lambda: web.names("delete") == [vm(1)], 20)


@pytest.mark.parametrize("is_answered", [True, False])
def test_two_processes_send_once(*, is_answered: bool) -> None:
    """If two processes plan the same patches, the one whose write is refused or lost does not send them later."""
    web = RunningFleet(replicas=2, update=quick(maxSurge=0, maxUnavailable=1))
    web.edit(operations=[{**PATCHES, "members": [vm(1)]}])
    web.one_pass()
    web.scenario(failures=() if is_answered else (NO_ANSWER,))
    first, second = (
        asyncio.run(
            apply_plan(web.fleet, one, web.provider, web.region.clock, services=web.services)
        )
        for one in [web.preview(), web.preview()]
    )
    assert web.names("installPatches") == [vm(1)]
    web.memory = (second if is_answered else first).memory
    web.converge()
    # Azure refuses a second request while the first is carried out.
    refused = [
        one
        for done in web.passes
        for one in done.report.outcomes
        if one.verb == "operate" and one.error
    ]
    assert (web.names("installPatches"), refused) == ([vm(1)], [])


def test_missing_permission_is_no_repair_attempt() -> None:
    """Repair does not go on to replace a VM that the identity may not restart, and says what is missing."""
    web = RunningFleet(placement=ONE_ZONE, repair={"graceMinutes": 1})
    web.scenario(
        failures=(CallFault(Call.OPERATE, CallFailure.FORBIDDEN, times=99, instance=vm(1)),)
    )
    web.region.make_unhealthy(vm(1), cured_by=Cure.RESTART)
    web.run(15)
    assert (web.requests, "AuthorizationFailed" in web.said) == ([], True)


def test_refused_request_is_kept() -> None:
    """A restart that a person has asked for and Azure has refused is made later, before the fleet has converged."""
    web = RunningFleet()
    web.missing = 1
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.FORBIDDEN, instance=vm(1)),))
    web.ask(vm(1), action=Action.RESTART)
    web.converge()
    assert web.names("restart") == [vm(1)]


def test_vm_without_probe_ends_operation() -> None:
    """An operation ends on a VM that never got its health extension, because its template is no longer known."""
    web = RunningFleet(replicas=1, update=quick(0, replace="Never"))
    web.edit(NEW, replicas=2)
    web.until(lambda: web.sent("create"))
    web.edit("3.0.0", operations=[{**RESTART, "members": [vm(2)]}])
    web.services = Services(web.hooks, MemoryTemplateStore())
    web.new_process()
    web.until(lambda: web.sent("restart") and vm(2) not in web.disruption_records, 30)


def test_vm_being_patched_does_not_count() -> None:
    """While somebody else installs patches on a VM, no other one is restarted."""
    web = RunningFleet(placement=ONE_ZONE, update=quick(maxSurge=0, maxUnavailable=1))
    web.by_hand(vm(3), InstallPatches(web.fleet.pools[0].template.os))
    web.edit(operations=[RESTART])
    web.run(3)
    assert web.last.observed.members[2].instance.is_patching
    assert web.requests == []


def test_repair_without_surge_waits_an_hour() -> None:
    """Repair does not replace an unhealthy successor at once, also if its predecessor was deleted before it was created."""
    repair = {"actions": ["Replace"], "graceMinutes": 1}
    web = RunningFleet(
        placement=ONE_ZONE, repair=repair, update=quick(maxSurge=0, maxUnavailable=1)
    )
    web.region.make_unhealthy(vm(1))
    web.converge()
    web.region.make_unhealthy(vm(4))
    web.run(20)
    assert web.names("delete") == [vm(1)]


@pytest.mark.parametrize("is_asked", [False, True], ids=["operation", "request"])
def test_unapproved_scale_in_leaves_none_drained(*, is_asked: bool) -> None:
    """A VM that was drained for a restart gets its traffic back, although a scale-in that waits for approval has chosen it."""
    web = RunningFleet(replicas=16, update=quick(), drain={"timeoutMinutes": 5})
    web.missing = 1
    if is_asked:
        web.ask(vm(1), action=Action.RESTART)
    else:
        web.edit(operations=[{**RESTART, "members": [vm(1)]}])
    web.until(lambda: vm(1) not in web.serving)
    web.edit(replicas=1)
    web.run(20)
    assert (web.stalled, web.sent("delete")) == ("ApprovalNeeded", [])
    assert web.serving == set(web.vms)


def test_restart_beside_an_unapproved_scale_in() -> None:
    """A restart ends although a scale-in that waits for approval would choose its VM as soon as that is drained."""
    web = RunningFleet(replicas=16, drain={"timeoutMinutes": 2})
    web.missing = 1
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: vm(1) not in web.serving)
    web.edit(replicas=1)
    web.run(15)
    assert (web.kinds(vm(1)), web.stalled) == (["drain", "restart", "restore"], "ApprovalNeeded")


def test_unapproved_edit_awaits_successor() -> None:
    """While an edit waits for approval, a replaced VM stays as long as its successor is drained for a restart."""
    web = RunningFleet(replicas=15, drain={"timeoutMinutes": 10}, update=quick(maxSurge=3))
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    web.ask(vm(16), action=Action.RESTART)
    web.missing = 1
    web.until(lambda: vm(16) not in web.serving)
    web.edit(replicas=2)
    web.until(lambda: web.sent("restart"))
    assert not web.sent("delete")


def test_unapproved_scale_in_awaits_broken_vm() -> None:
    """A scale-in that waits for approval shows no healthy victim in place of an unhealthy VM that is drained for its repair."""
    repair = {"actions": ["Restart"], "graceMinutes": 1}
    update = quick(maxSurge=2, maxUnavailable=2)
    web = RunningFleet(replicas=16, repair=repair, update=update, drain={"timeoutMinutes": 5})
    web.region.make_unhealthy(vm(16))
    web.until(lambda: vm(16) in web.disruption_records)
    # A VM that awaits its restart still serves, so the floor alone would let one more go.
    web.edit(operations=[{**RESTART, "members": [vm(15)]}])
    web.one_pass()
    web.edit(replicas=4)
    web.one_pass()
    assert (web.stalled, len(web.plan.victims)) == ("ApprovalNeeded", 10)
    assert [one.instance for one in web.plan.blocked] == [vm(16)]


def test_scale_in_takes_over_recorded_drain() -> None:
    """If an operation begins to drain a VM beside a scale-in, which then has to choose that one, both do not begin again for ever."""
    web = RunningFleet(replicas=4, placement=ONE_ZONE, template=DISKS, drain={"timeoutMinutes": 2})
    web.missing = 1
    web.edit(replicas=3, operations=[{**RESTART, "members": [vm(3)]}])
    web.converge(30)
    assert len(web.vms) == 3


def test_two_voters_get_no_restart() -> None:
    """An operation that a group of two can never afford is reported as such, and does not keep a rollout from its place."""
    web = RunningFleet(replicas=2, quorum={"zoneLossSafe": "Warn"}, update=quick())
    web.edit(operations=[PATCHES])
    web.run(20)
    assert (web.stalled, "add a third" in web.said) == ("Quorum", True)
    web.edit(image=NEW)
    web.until(lambda: web.images == {NEW: 2})


@pytest.mark.parametrize("replicas", [0, 1])
def test_typing_error_during_a_rollout(replicas: int) -> None:
    """While an edit to far fewer VMs waits for approval, a rollout deletes no VM whose successor does not serve."""
    web = RunningFleet(replicas=14, update={"maxSurge": 2, "steps": []})
    web.edit(NEW)
    web.until(lambda: len(web.vms) == 16)
    web.edit(replicas=replicas)
    for serial in (15, 16):
        web.region.make_unhealthy(vm(serial))
    web.run(4)
    assert (web.stalled, len(web.serving)) == ("ApprovalNeeded", 14)


def test_typing_error_during_a_drain() -> None:
    """While an edit to no VMs waits for approval, a drained VM serves again if its successor fails."""
    web = RunningFleet(
        replicas=14, update={"maxSurge": 1, "steps": []}, drain={"timeoutMinutes": 3}
    )
    web.edit(NEW)
    web.until(lambda: web.sent("drain"))
    web.edit(replicas=0)
    web.region.make_unhealthy(vm(15))
    web.run(5)
    assert (web.stalled, len(web.serving)) == ("ApprovalNeeded", 14)


def test_unhealthy_vm_needs_no_turn() -> None:
    """An unhealthy VM gets an operation out of turn, because the VM whose turn it is waits for it to serve."""
    web = RunningFleet(replicas=2, update=quick(maxSurge=1))
    web.region.make_unhealthy(vm(2), cured_by=Cure.RESTART)
    web.run(3)
    web.edit(operations=[RESTART])
    web.converge(60)
    assert web.names("restart") == [vm(2), vm(1)]


def test_maintenance_restarts_no_failed_repair() -> None:
    """Maintenance that is offered for a dead VM does not make its repair forget the attempts that it has made."""
    web = RunningFleet(update=quick(), repair={"actions": ["Restart"], "graceMinutes": 1})
    web.missing = 1
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.stalled == "RepairFailed", 40)
    web.region.offer_maintenance(vm(1))
    web.run(20)
    assert (web.names("restart"), web.stalled) == ([vm(1)], "RepairFailed"), web.transcript()


def test_lost_drain_keeps_one_zone() -> None:
    """If the spec loses its drain, the next zone waits until the restarted VM gets its connections back."""
    update = quick(maxSurge=0, maxUnavailable=2)
    web = RunningFleet(drain={"timeoutMinutes": 1}, update=update)
    web.edit(operations=[{"id": "op", "do": "Restart", "members": "all"}])
    web.until(lambda: web.sent("restart"))
    web.edit(drain=None)
    web.converge()
    assert [one.serving for one in web.sent("restart")] == [2, 2, 2]


def test_returning_vm_does_not_count() -> None:
    """No VM is drained for a restart while another, which is to be changed in place, has not got its connections back."""
    update = {"maxSurge": 2, "steps": [{"members": "100%", "bakeMinutes": 1}]}
    drain = {"hooks": ["leave"], "timeoutMinutes": 30}
    web = RunningFleet({"leave": HookResult.PENDING}, update=update, drain=drain)
    web.edit(operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: vm(1) not in web.serving)
    web.edit(operations=None, template=template(userData={"inline": "new"}))
    web.run(20)
    assert web.tags[tags.LEAVING] == "1d/u-"
    web.edit(operations=[RESTART | {"id": "restart-2", "members": [vm(2)]}])
    web.run(10)
    assert web.serving >= {vm(2), vm(3)}


@pytest.mark.parametrize(("restarted", "replaced"), [(1, 4), (2, 4), (2, 3), (4, 2)])
def test_restart_beside_replacement_keeps_mix(restarted: int, replaced: int) -> None:
    """If a VM is replaced while one of the other priority is restarted, the new VM that stays has the priority of the replaced one."""
    spot = {"baseRegular": 1, "regularPercentageAboveBase": 50}
    web = RunningFleet(replicas=4, spot=spot, update=quick(maxSurge=2))
    before = sorted(one.priority for one in web.vms.values())
    assert web.vms[vm(restarted)].priority is not web.vms[vm(replaced)].priority
    web.edit(operations=[RESTART | {"members": [vm(restarted)]}])
    web.ask(vm(replaced))
    web.converge()
    assert sorted(one.priority for one in web.vms.values()) == before


def test_release_gives_no_useless_advice() -> None:
    """The plan of a released fleet does not say that ``state: Present`` ends a drain which a person has asked for."""
    web = RunningFleet()
    web.missing = 1
    web.ask(vm(1), action=Action.DRAIN)
    web.run(5)
    web.edit(state="Absent")
    web.one_pass()
    assert not any("set state: Present" in note for note in web.plan.notes)


def test_release_names_the_drained_vm() -> None:
    """A fleet that is released during a drain is not changed any more, so its plan names the VM that is left without connections."""
    web = RunningFleet(drain={"timeoutMinutes": 10})
    web.missing = 1
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: vm(1) not in web.serving)
    web.edit(state="Absent")
    web.one_pass()
    assert any(f"nothing ends the drain of {vm(1)}" in note for note in web.plan.notes)


def test_repeated_restart_beside_a_scale_in() -> None:
    """The guard accepts a scale-in in the pass that repeats a restart which Azure had throttled."""
    web = RunningFleet(replicas=5, update=quick(maxSurge=0, maxUnavailable=1))
    web.ask(vm(1), action=Action.RESTART)
    web.one_pass()
    throttled = CallFault(Call.OPERATE, CallFailure.THROTTLED)
    web.scenario(failures=(throttled, CallFault(Call.PUT_GROUP, CallFailure.THROTTLED, skip=1)))
    web.one_pass()
    assert web.disruption_records[vm(1)].acted_at
    web.skip(5)
    web.edit(replicas=4)
    web.one_pass()
    assert (web.names("restart"), len(web.vms)) == ([vm(1)], 4)
