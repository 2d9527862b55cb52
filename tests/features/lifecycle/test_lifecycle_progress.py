"""Replacements that do not help stop for a while, and waits that last are reported."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import pairwise
from typing import Any

import pytest

from controller.core.context.pending_deletions import note_unanswered_deletes
from controller.core.model.disruptions import Disruption, Stage
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.tags import DISRUPTIONS, POOL
from controller.core.plan import observe_context
from controller.core.status.lasting_waits import find_lasting_wait
from controller.engine.converge import EndReason, converge
from controller.spec.values import Action
from providers.base import LockLevel, PowerOperation, Priority
from providers.simulated.world.scenario import (
    BadTemplate,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    TemplateOutcome,
    ZoneOutage,
)
from tests.harness.running_fleet import NEW, OLD, RunningFleet, pools, quick, template, vm

pytestmark = pytest.mark.slow

REPLACE = {"actions": ["Replace"], "graceMinutes": 1}


def with_bad_image(**spec: Any) -> RunningFleet:
    """Six good VMs whose spec has an image that never works, and of which the first has just become unhealthy."""
    web = RunningFleet(**{"replicas": 6, "repair": REPLACE} | spec)
    web.scenario(bad_templates=(BadTemplate(image=NEW),))
    web.edit(image=NEW)
    web.region.make_unhealthy(vm(1))
    return web


def from_cron(web: RunningFleet, hours: int, every: int = 10) -> None:
    """Make single passes, each in a new process."""
    for _ in range(hours * 60 // every):
        web.skip(every)
        web.new_process()
        web.one_pass()


@pytest.mark.parametrize(
    "spec", [{}, {"update": {"type": "OnDelete", "maxSurge": 0, "maxUnavailable": 1}}]
)
def test_repair_waits_longer_each_time(spec: dict[str, Any]) -> None:
    """After three replacements in vain, single passes wait two hours and then four, also if VMs are deleted first."""
    web = with_bad_image(**spec)
    from_cron(web, hours=12)
    gaps = [int(b.minute - a.minute) // 60 for a, b in pairwise(web.sent("create"))]
    assert (gaps, web.stalled) == ([1, 1, 2, 4], "NoProgress")


def test_what_does_not_wait() -> None:
    """During the wait a request is carried out and a missing VM is created, and an edit ends it."""
    web = with_bad_image()
    web.until(lambda: web.stalled == "NoProgress", minutes=200)
    web.forget()
    web.ask(vm(9))
    web.until(lambda: web.names("delete") == [vm(9)], minutes=10)
    web.region.delete_one(web.fleet.ref, vm(2))
    web.until(lambda: len(web.sent("create")) == 2, minutes=10)
    web.run(65)
    assert (len(web.sent("create")), web.stalled) == (2, "NoProgress")
    web.edit(image=OLD)
    web.converge(20)


def test_repairs_that_help_never_wait() -> None:
    """Five VMs that fail one after the other are all replaced at once, and the record of that ends."""
    web = RunningFleet(replicas=6, repair=REPLACE)
    for serial in range(1, 6):
        web.region.make_unhealthy(vm(serial))
        web.converge(15)
    web.skip(7 * 60)
    web.converge(5)
    assert DISRUPTIONS not in web.tags


def test_spot_return_that_is_evicted_again() -> None:
    """If each Spot VM that replaces a Regular one is soon evicted, the fourth return waits."""
    spot = {"evictionPolicy": "Delete", "fallbackToRegular": True}
    web = RunningFleet(spot=spot, rebalance={"cooldownMinutes": 15})
    for _ in range(4):
        web.until(lambda: {one.priority for one in web.vms.values()} == {Priority.SPOT})
        web.converge()
        web.scenario(capacity=(CapacityLimit(0, priority=Priority.SPOT),))
        web.evict(max(web.vms))
        web.until(lambda: Priority.REGULAR in {one.priority for one in web.vms.values()})
        web.scenario(capacity=())
    web.run(90)
    assert (web.stalled, len(web.serving)) == ("NoProgress", 3)


def test_successors_that_never_start() -> None:
    """An expired VM whose successors all fail to start is kept, and no further one is created for two hours."""
    web = RunningFleet(update={"type": "OnDelete", "expireAfterDays": 1})
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, times=99),))
    web.skip(25 * 60)
    web.until(lambda: web.stalled == "NoProgress", minutes=200)
    web.run(100)
    assert (len(web.sent("create")), web.serving) == (3, {vm(1), vm(2), vm(3)})


def expired(startup_minutes: int, deadline: int) -> RunningFleet:
    """Five VMs that have expired, and whose successors take this long to become healthy."""
    update = {"type": "OnDelete", "expireAfterDays": 1, "progressDeadlineMinutes": deadline}
    web = RunningFleet(replicas=5, update=update)
    web.scenario(startup=60 * startup_minutes)
    web.skip(25 * 60)
    return web


def test_slow_successor_within_the_deadline() -> None:
    """A successor that starts slowly, but within the progress deadline, stalls nothing."""
    web = expired(startup_minutes=15, deadline=30)
    web.until(lambda: web.stalled or web.sent("delete"))
    assert web.stalled is None


def test_late_successors_have_helped() -> None:
    """Successors that become available soon after the progress deadline stall the fleet only until then, and cause no wait."""
    web = expired(startup_minutes=14, deadline=10)
    web.until(lambda: web.stalled == "ReplacementStuck", minutes=20)
    web.until(lambda: len(web.sent("delete")) == 5, minutes=100)


def test_scale_out_in_a_rollout() -> None:
    """VMs that a scale-out creates with the last proven template are no failed successors."""
    web = RunningFleet(replicas=1, update=quick(bake=10))
    web.edit(image=NEW)
    web.until(lambda: web.sent("create"))
    web.edit(replicas=6)
    web.converge(100)
    assert web.images == {NEW: 6}


def test_rollout_under_a_lock_is_stalled() -> None:
    """A rollout that a lock on the group stops is stalled, names the lock, and ends when that is removed."""
    web = RunningFleet(replicas=2, update=quick())
    web.region.add_lock(LockLevel.CAN_NOT_DELETE, web.fleet.ref.resource_group_id)
    web.edit(image=NEW)
    web.run(5)
    assert (web.stalled, "CanNotDelete lock" in web.said) == ("Locked", True)
    web.region.world.own_locks.clear()
    web.run(30)
    assert (web.stalled, len(web.sent("delete"))) == (None, 2)


def test_wait_for_a_vm_that_stays_down() -> None:
    """A restart that waits for a VM that has shut down is stalled after ten minutes, also for commands, names that VM, and goes on with it."""
    web = RunningFleet(replicas=2)
    web.by_hand(vm(2), PowerOperation.POWER_OFF)
    web.run(2)
    web.ask(vm(1), action=Action.RESTART)
    web.run(5)
    assert web.stalled is None
    web.run(20)
    assert (web.stalled, f"not available: {vm(2)}" in web.said) == ("Availability", True)
    assert web.preview().status.summary == "Stalled"
    web.missing = 1
    web.by_hand(vm(2), PowerOperation.START)
    web.converge(15)


def test_wait_for_a_successor_without_capacity() -> None:
    """A replacement whose successor is refused again and again is stalled, and says why."""
    web = RunningFleet(placement={"zones": ["1"]}, update={"maxUnavailable": 0})
    web.scenario(capacity=(CapacityLimit(0),))
    web.ask(vm(1))
    web.until(lambda: web.stalled, minutes=40)
    assert (web.stalled, "no VM can be created" in web.said) == ("NoCapacity", True)
    assert set(web.stalls_of_single_passes(12)) == {"NoCapacity"}


def test_hung_successor_is_no_lack_of_capacity() -> None:
    """Single passes do not blame capacity for successors whose creation hangs."""
    web = RunningFleet()
    hangs = CreationFault(CreationOutcome.STUCK, 1000, at=web.region.clock.elapsed)
    web.scenario(creations=(hangs,))
    web.ask(vm(1))
    reasons = web.stalls_of_single_passes(20)
    assert (any(reasons), "NoCapacity" in reasons) == (True, False)


@pytest.mark.parametrize("zones", [["1"], ["1", "2", "3"]])
def test_attempts_do_not_end_a_stall(zones: list[str]) -> None:
    """A rollout without capacity stays stalled through each further attempt, and no longer once a new VM runs."""
    web = RunningFleet(placement={"zones": zones}, update=quick())
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(image=NEW)
    web.until(lambda: web.stalled, minutes=60)
    first, attempts = web.stalled, len(web.sent("create"))
    web.until(lambda: web.stalled != first or len(web.sent("create")) > attempts + 3, minutes=180)
    assert web.stalled == first
    web.scenario(capacity=())
    web.until(lambda: web.stalled is None, minutes=70)
    assert web.images[NEW] == 1


@pytest.mark.parametrize("minutes", [15, 70])
@pytest.mark.parametrize("zones", [["1"], ["1", "2", "3"]])
def test_single_runs_see_a_stall(zones: list[str], minutes: int) -> None:
    """Runs without memory, each of which tries a refused creation again, report the stall until there is capacity."""
    web = RunningFleet(placement={"zones": zones}, update=quick())
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(image=NEW)

    def stalled_in(runs: int) -> list[str | None]:
        reasons = []
        for _ in range(runs):
            web.skip(minutes)
            web.new_process()
            web.one_pass()
            reasons.append(web.stalled)
        return reasons

    assert all(stalled_in(8)[2:])
    web.scenario(capacity=())
    assert stalled_in(7)[-1] is None


def test_outage_is_no_deadlock() -> None:
    """A rollout that waits behind a restarted VM whose zone has failed names that VM, and reports no circle."""
    disks = [{"lun": 0, "sizeGiB": 64, "storageAccountType": "Premium_LRS"}]
    web = RunningFleet(identity={}, template=template(dataDisks=disks), update=quick())
    web.missing = 1
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: web.sent("restart"))
    web.scenario(zone_outages=(ZoneOutage(str(web.vms[vm(1)].zone)),))
    web.run(30)
    web.edit(image=NEW)
    web.run(30)
    wait = web.plan.lasting_wait
    assert wait is not None
    assert (wait.reason, f"not available: {vm(1)}" in wait.detail) == ("Availability", True)


def test_next_step_ends_the_wait() -> None:
    """Replacements that failed before a rollout passed its first step do not hold up the second."""
    web = RunningFleet(update=quick(bake=10))
    web.edit(image=NEW)
    web.until(lambda: web.sent("delete"))
    recorded = web.tags[DISRUPTIONS]
    failed_three_times = re.sub(r"(#\w+:\d+):\d+:\d+:", r"\1:0:3:", recorded)
    assert failed_three_times != recorded
    web.write_tags({**web.tags, DISRUPTIONS: failed_three_times})
    web.converge(minutes=45)
    assert web.images == {NEW: 3}


def test_successors_that_fail_after_a_while() -> None:
    """Two VMs whose successors serve for half an hour each share one count, and repair stops for both."""
    web = RunningFleet(replicas=9, repair=REPLACE)
    bad = BadTemplate(image=NEW, outcome=TemplateOutcome.BECOMES_UNHEALTHY, after=1800)
    web.scenario(bad_templates=(bad,))
    web.edit(image=NEW)
    web.region.make_unhealthy(vm(1))
    web.run(20)
    web.region.make_unhealthy(vm(2))
    web.run(150)
    assert (len(web.sent("create")), web.stalled) == (4, "NoProgress")


@pytest.mark.parametrize(
    ("spec", "edit"),
    [
        ({"update": quick(0), "drain": {"timeoutMinutes": 5}}, {"image": NEW}),
        (pools(old=3, new=0), pools(old=1, new=2)),
        ({"quorum": {}}, {"replicas": 1, "quorum": {"zoneLossSafe": "Warn"}}),
    ],
    ids=["rollout", "other pool", "voters"],
)
def test_own_changes_stall_nothing(spec: dict[str, Any], edit: dict[str, Any]) -> None:
    """A change that waits for the quota of a VM that is leaving, or for the deletion of another voter, is not stalled."""
    web = RunningFleet(**spec)
    web.scenario(default_quota=6)
    web.missing = 1
    web.edit(**edit)
    while not web.last.converged or not web.requests:
        web.skip(0.25)
        web.one_pass()
        assert (web.stalled, web.minute < 60) == (None, True), web.said


@pytest.mark.parametrize(
    ("startup", "edit"), [(200, pools(old=1, new=1)), (900, pools(old=2, new=1))]
)
def test_command_waits_for_a_start(startup: int, edit: dict[str, Any]) -> None:
    """``--until-converged`` waits for a new VM within its progress deadline, and for the scale-in that needs it."""
    web = RunningFleet(update={"progressDeadlineMinutes": 20}, **pools(old=2, new=0))
    web.scenario(startup=startup)
    web.skip(30)
    web.edit(**edit)
    passes = converge(
        [web.fleet], web.provider, web.region.clock, timeout_seconds=3600, on_pass=lambda _: None
    )
    assert asyncio.run(passes).end is EndReason.CONVERGED


def test_scale_in_turns_to_stopped_vm() -> None:
    """A stopped VM stalls nothing if the scale-in takes it when the delete request for another can no longer arrive."""
    web = RunningFleet()
    web.edit(replicas=2)
    web.memory = note_unanswered_deletes(web.memory, [vm(3)], web.region.clock.now)
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.until(lambda: web.stalled or web.last.converged)
    assert (web.stalled, web.names("delete")) == (None, [vm(2)])


def test_unanswered_deletion_stalls_nothing() -> None:
    """A scale-in that waits until the delete request for another VM can no longer arrive is not stalled."""
    web = RunningFleet(**pools(old=1, new=1))
    web.edit(**pools(old=0, new=1))
    staying = [name for name, found in web.vms.items() if found.tags[POOL] == "new"]
    web.memory = note_unanswered_deletes(web.memory, staying, web.region.clock.now)
    web.one_pass()
    assert (web.waits, web.stalled) == ({"Availability"}, None)


@pytest.mark.parametrize("is_paused", [False, True])
def test_stall_names_what_holds_scale_in(is_paused: bool) -> None:
    """If a scale-in waits for a full zone, the stall names the zone, whether a rollout waits behind it or is paused."""
    voters = {"replicas": 4, "quorum": {"zoneLossSafe": "Warn"}, "update": quick(maxSurge=2)}
    web = RunningFleet(placement={"zones": ["1", "2"]}, **voters)
    web.scenario(capacity=(CapacityLimit(0, zone="3"),))
    web.edit(image=NEW, replicas=3, quorum={}, placement={"zones": ["1", "2", "3"]})
    if is_paused:
        web.command("pause")
    web.until(lambda: web.plan.lasting_wait, minutes=60)
    assert "to give zone 3 up" in web.plan.lasting_wait.detail


def test_last_vm_is_no_deadlock() -> None:
    """A restart that waits because its VM has become the only one is stalled for availability, and not for other work."""
    web = RunningFleet(replicas=1)
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.stalled, minutes=15)
    assert web.stalled == "Availability"


def test_two_voters_are_no_deadlock() -> None:
    """A rollout that has to delete one of two voters first is stalled for its quorum, and not for other work."""
    update = quick(maxSurge=0, maxUnavailable=1)
    web = RunningFleet(replicas=2, quorum={"zoneLossSafe": "Warn"}, update=update)
    web.edit(image=NEW)
    web.until(lambda: web.stalled, minutes=30)
    assert (web.stalled, web.sent("delete")) == ("Quorum", [])


def test_circle_of_waits() -> None:
    """Work that only waits for other work is a deadlock, unless one of the waits has an end."""
    web = RunningFleet()
    now = web.region.clock.now
    context = observe_context(web.fleet, web.last.observed, web.memory, now)
    other_zone = Blocked(Prevented.OTHER_ZONE, "another zone comes first")
    first = Disruption(vm(1), "", Reason.ASKED, Action.REPLACE, "", Stage.MARKED, other_zone)

    def lasting_wait(until: datetime | None) -> Blocked | None:
        full = Blocked(Prevented.BUDGET, "the budget is full", until=until)
        second = replace(first, instance=vm(2), stage=Stage.PENDING, waits=full)
        return find_lasting_wait(context, replace(web.plan, disruptions=(first, second)))

    found = lasting_wait(None)
    assert found.reason is Prevented.DEADLOCK
    assert (vm(1) in found.detail, vm(2) in found.detail) == (True, True)
    assert lasting_wait(now + timedelta(hours=1)) is None


def test_lost_majority_is_no_deadlock() -> None:
    """If the quorum keeps one voter that is down, another one that waits for its turn is in no circle."""
    web = RunningFleet(quorum={})
    for serial in (1, 2):
        web.region.make_unhealthy(vm(serial))
    web.run(30)
    context = observe_context(web.fleet, web.last.observed, web.memory, web.region.clock.now)
    kept, queued = Blocked(Prevented.QUORUM, "no majority"), Blocked(Prevented.BUDGET, "full")
    first = Disruption(vm(1), "", Reason.ASKED, Action.REPLACE, "", Stage.MARKED, kept)
    second = replace(first, instance=vm(2), stage=Stage.PENDING, waits=queued)
    found = find_lasting_wait(context, replace(web.plan, disruptions=(first, second)))
    assert found.reason is Prevented.QUORUM


def test_stopped_vm_is_no_deadlock() -> None:
    """While a VM is down that no work brings back, the work that waits is in no circle."""
    web = RunningFleet()
    for serial in (1, 2):
        web.region.make_unhealthy(vm(serial))
    web.run(30)
    context = observe_context(web.fleet, web.last.observed, web.memory, web.region.clock.now)
    behind = Blocked(Prevented.BUDGET, "a scale-in comes first")
    work = Disruption(vm(1), "", Reason.DRIFTED, Action.REPLACE, "", Stage.PENDING, behind)
    found = find_lasting_wait(context, replace(web.plan, disruptions=(work,)))
    assert found.reason is Prevented.AVAILABILITY


def test_maintenance_hides_no_operation() -> None:
    """An operation that cannot begin stalls its fleet, also if maintenance waits on the same VMs."""
    web = RunningFleet(replicas=2, quorum={"zoneLossSafe": "Warn"}, update=quick())
    for serial in (1, 2):
        web.region.offer_maintenance(vm(serial))
    web.edit(operations=[{"id": "once", "do": "Restart", "members": "all"}])
    web.run(5)
    assert web.stalled == "Quorum"


def test_deleted_first_without_capacity() -> None:
    """A marked VM whose successor may only be in a full zone stalls its fleet, although enough VMs run."""
    placement = {"zones": ["1", "2", "3"], "whenUnsatisfiable": "Block"}
    web = RunningFleet(placement=placement, update=quick(maxSurge=1, maxUnavailable=1))
    web.scenario(capacity=(CapacityLimit(0, zone="1"),))
    web.edit(image=NEW)
    web.until(lambda: web.stalled, minutes=90)
    assert web.stalled == "Spread"


def test_empty_slot_without_capacity() -> None:
    """A slot whose VM Azure keeps refusing stalls its fleet, also while the VM of a higher slot makes up the number."""
    disks = [{"lun": 0, "sizeGiB": 64, "storageAccountType": "Premium_LRS"}]
    web = RunningFleet(identity={}, template=template(dataDisks=disks))
    web.scenario(capacity=(CapacityLimit(0),))
    web.region.delete_one(web.fleet.ref, vm(1))
    web.edit(replicas=2)
    web.until(lambda: web.stalled, minutes=60)
    assert (web.stalled, len(web.serving)) == ("NoCapacity", 2)


def test_request_leaves_a_serving_successor() -> None:
    """A request for a voter does not take the turn of one whose successor serves, or each would undo the other for ever."""
    web = RunningFleet(quorum={}, update=quick(), drain={"timeoutMinutes": 1})
    web.edit(image=NEW)
    web.until(lambda: web.sent("create"))
    (first,) = web.disruption_records
    web.until(lambda: web.sent("install"))
    web.skip(4)
    asked = min({vm(1), vm(2)} - {first})
    web.ask(asked)
    web.converge(60)
    assert web.names("delete")[:2] == [first, asked]


def test_wait_for_a_promise() -> None:
    """A rollout that could only go on by emptying a full zone is stalled, and names the remedy."""
    web = RunningFleet(update=quick())
    web.scenario(capacity=(CapacityLimit(0, zone="2"),))
    web.edit(image=NEW)
    web.until(lambda: web.stalled, minutes=90)
    assert (web.stalled, "placement.exclude" in web.said) == ("Promise", True)


def test_vm_that_stays_dead_stalls() -> None:
    """Without repair, an unhealthy VM gets ten minutes to recover; then the fleet is stalled until it does."""
    web = RunningFleet()
    web.region.make_unhealthy(vm(1), seconds=20 * 60)
    web.run(8)
    assert web.stalled is None
    web.run(6)
    assert web.stalled == "InstancesUnhealthy"
    web.converge(15)
    assert web.stalled is None


def test_region_that_stays_full_stalls() -> None:
    """A fleet whose missing VM Azure keeps refusing is stalled through the attempts, which go on until one succeeds."""
    web = RunningFleet(sizes=["Standard_D2s_v5"])
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(replicas=len(web.vms) + 1)
    web.run(3)
    assert web.stalled is None
    web.until(lambda: web.stalled == "NoCapacity", minutes=40)
    attempts = len(web.sent("create"))
    while len(web.sent("create")) < attempts + 2:
        web.run(2)
        assert web.stalled == "NoCapacity", web.transcript()
    web.scenario(capacity=())
    web.converge(90)


@pytest.mark.parametrize(
    ("down", "reason"), [((1, 4), "ZoneSuspect"), ((1, 2, 3, 4, 5), "Meltdown")]
)
def test_outage_that_lasts_stalls(down: tuple[int, ...], reason: str) -> None:
    """Repairs that wait for the end of an outage stall the fleet after ten minutes, until the VMs recover."""
    web = RunningFleet(replicas=6, repair=REPLACE)
    web.skip(61)
    for serial in down:
        web.region.make_unhealthy(vm(serial), seconds=20 * 60)
    web.run(8)
    assert web.stalled is None
    web.run(6)
    assert web.stalled == reason, web.transcript()
    web.converge(15)
    assert web.stalled is None


def test_operation_waits_for_a_stopped_vm() -> None:
    """An operation that only waits for a stopped VM does not hide that this VM needs a person."""
    web = RunningFleet(replicas=6)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.edit(operations=[{"id": "once", "do": "Restart", "members": [vm(1)]}])
    web.run(3)
    assert web.stalled == "InstancesStopped", web.transcript()


@pytest.mark.parametrize("new", [2, 3])
def test_rollout_without_running_vm_stalls(new: int) -> None:
    """If people switch off all VMs during a rollout, the fleet is stalled until they start them."""
    steps = [{"members": 2, "bakeMinutes": 20}]
    web = RunningFleet(update=quick(steps=steps, maxSurge=0, maxUnavailable=1))
    web.edit(NEW)
    web.until(lambda: web.images[NEW] == new and len(web.serving) == len(web.vms) == 3)
    web.missing = 3
    for name in web.vms:
        web.by_hand(name, PowerOperation.DEALLOCATE)
    web.run(3)
    assert web.stalled == "InstancesStopped", web.transcript()
    assert "it continues when one of its new VMs serves again" in web.said
    for name in web.vms:
        web.by_hand(name, PowerOperation.START)
    web.converge()
    assert web.images == {NEW: 3}


def test_stopped_vm_stalls_single_passes() -> None:
    """A VM that a person has stopped stalls its fleet, also for a process that does not know since when it is off."""
    web = RunningFleet()
    web.missing = 1
    web.ask(vm(1), action=Action.STOP)
    web.until(lambda: vm(1) not in web.serving)
    web.run(20)
    web.new_process()
    web.one_pass()
    assert web.stalled == "InstancesStopped", web.transcript()


def test_broken_leftover_is_no_substitute() -> None:
    """A broken VM that a scale-in drains is deleted, and not kept for a rollout that would update and drain it in turns."""
    web = RunningFleet(update=quick(), drain={"timeoutMinutes": 5})
    web.scenario(bad_templates=(BadTemplate(image=NEW),))
    web.edit(NEW)
    web.until(lambda: vm(4) in web.vms)
    web.hold(vm(2), vm(3), vm(4))
    web.edit(replicas=2, template=template(NEW, userData={"inline": "second"}))
    web.until(lambda: vm(1) not in web.vms, 20)
    web.hold(vm(2), vm(3), vm(4), value=None)
    web.settle("RolledBack")
    assert web.kinds(vm(4)) == ["create", "install", "drain", "delete"]
    assert web.serving == {vm(2), vm(3)}


def test_end_of_work_is_no_stall() -> None:
    """A fleet is not stalled in the pass that records that a patched VM serves again, so that its substitute can go."""
    web = RunningFleet(replicas=1, drain={"timeoutMinutes": 1}, update={"maxSurge": 1})
    web.edit(operations=[{"id": "patch", "do": "InstallPatches", "members": "all"}])
    web.until(lambda: web.sent("installPatches"))
    web.edit(drain=None)
    web.skip(60)
    web.until(lambda: web.stalled or web.sent("delete"))
    assert web.stalled is None
