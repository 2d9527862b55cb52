"""Repair, rebalancing, the return to Spot, expiry, platform maintenance and operations."""

from __future__ import annotations

from collections import Counter
from itertools import pairwise

import pytest

from controller.core.model.tags import DISRUPTIONS
from controller.spec.values import Action
from providers.base import PowerOperation, Priority
from providers.simulated.world.scenario import Call, CallFailure, CallFault, CapacityLimit, Cure
from tests.harness.running_fleet import DISRUPTIVE, NEW, RunningFleet, pools, quick, vm

pytestmark = pytest.mark.slow

ZONES = {"zones": ["1", "2", "3"]}
COOLDOWN = {"cooldownMinutes": 15}
FALLBACK = {"evictionPolicy": "Delete", "fallbackToRegular": True}
NO_SPOT = CapacityLimit(0, priority=Priority.SPOT)


def skew(zones: Counter[str | None]) -> int:
    counts = [zones[one] for one in "123"]
    return max(counts) - min(counts)


def priorities(web: RunningFleet) -> Counter[str]:
    return Counter(one.priority for one in web.vms.values())


@pytest.mark.slow
def test_repair_escalates() -> None:
    """L25: an unhealthy VM is restarted, redeployed and replaced, each after the grace period, and only the last creates a VM."""
    web = RunningFleet(replicas=6, repair={"graceMinutes": 6})
    web.region.make_unhealthy(vm(1))
    broken_at = web.minute
    web.converge()
    done = web.sent("restart", "redeploy", "create", "delete")
    assert web.kinds(vm(1)) == ["restart", "redeploy", "delete"]
    times = [broken_at, *(one.minute for one in done[:3])]
    assert all(later - earlier >= 6 for earlier, later in pairwise(times))
    assert [one.kind for one in done[:2]] == ["restart", "redeploy"]
    assert web.names("create") == [vm(7)]


def test_repair_ends_when_vm_recovers() -> None:
    """A VM that a restart cures is neither redeployed nor replaced, and gets its traffic back."""
    web = RunningFleet(replicas=6, repair={"graceMinutes": 2}, drain={"timeoutMinutes": 1})
    web.region.make_unhealthy(vm(1), cured_by=Cure.RESTART)
    web.run(20)
    assert web.kinds(vm(1)) == ["drain", "restart", "restore"]
    assert (len(web.serving), web.sent("create"), web.disruption_records) == (6, [], {})


def test_deallocated_vm_stays_so() -> None:
    """L25, Story 21: repair does not touch a VM that a person has deallocated."""
    web = RunningFleet(replicas=6, repair={"graceMinutes": 1})
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.run(60)
    assert (web.requests, web.vms[vm(1)].life.phase) == ([], "deallocated")


def test_stopped_vm_is_started_once() -> None:
    """Story 21: repair starts a stopped VM once, and does not replace it if it stops again at once."""
    web = RunningFleet(replicas=6, repair={"graceMinutes": 2})
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    web.until(lambda: web.requests)
    web.skip(0.75)
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    web.run(40)
    assert [(one.kind, one.name) for one in web.requests] == [("start", vm(1))]


@pytest.mark.slow
def test_young_successor_is_not_replaced() -> None:
    """Repair does not replace a VM that has replaced another one less than an hour ago, and says so."""
    web = RunningFleet(replicas=6, repair={"actions": ["Replace"], "graceMinutes": 1})
    web.region.make_unhealthy(vm(1))
    web.converge()
    web.region.make_unhealthy(vm(7))
    web.run(45)
    assert (web.names("create"), vm(7) in web.said) == ([vm(7)], True)
    web.converge(40)
    assert web.names("delete") == [vm(1), vm(7)]


@pytest.mark.slow
def test_suspect_zone_is_left_alone() -> None:
    """L26: while two of the four VMs of a zone are unhealthy, none is repaired, and a new template is tried on one."""
    web = RunningFleet(replicas=12, repair={"graceMinutes": 1}, update=quick())
    for name in [name for name, one in web.vms.items() if one.zone == "2"][:2]:
        web.region.make_unhealthy(name)
    web.run(10)
    assert "ZoneSuspect" in web.waits
    assert web.requests == []
    web.edit(NEW)
    web.until(lambda: web.sent("delete"), 20)
    assert [request.zone for request in web.sent("create", "delete")] == ["2", "2"]


@pytest.mark.slow
def test_outage_keeps_marked_vm() -> None:
    """If an outage begins when the successor of a marked VM exists, both serve on, and the disruption record stays."""
    web = RunningFleet(replicas=6, update=quick(), drain={"timeoutMinutes": 1})
    web.edit(NEW)
    web.until(lambda: web.sent("install"))
    (marked,) = web.disruption_records
    zone = next(one for one in "123" if one != web.vms[marked].zone)
    web.region.make_unhealthy(zone=zone)
    web.run(30)
    assert {marked, vm(7)} <= web.serving
    assert (marked in web.disruption_records, web.sent(*DISRUPTIVE)) == (True, [])


@pytest.mark.slow
def test_older_role_cannot_restart() -> None:
    """Without the right to restart, the fleet says so, no other VM is taken out of service, and rollouts still work."""
    web = RunningFleet(update=quick(0), drain={"timeoutMinutes": 1})
    refusals = (CallFault(Call.OPERATE, CallFailure.FORBIDDEN, instance=name) for name in web.vms)
    web.edit(operations=[{"id": "a", "do": "Restart", "members": "all"}])
    web.until(lambda: web.sent("drain"))
    web.scenario(failures=tuple(refusals))
    web.until(lambda: "AuthorizationFailed" in web.said)
    web.run(8)
    assert "AuthorizationFailed" in web.said
    assert len({vm(1), vm(2), vm(3)} & set(web.names("drain"))) == 1
    assert {vm(1), vm(2), vm(3)} <= web.serving
    web.scenario(failures=())
    web.edit(NEW)
    web.settle("Done")
    assert web.images == {NEW: 3}


def uneven_fleet() -> RunningFleet:
    """Return six VMs in two zones, whose third zone is no longer excluded."""
    web = RunningFleet(replicas=6, rebalance=COOLDOWN, placement={**ZONES, "exclude": ["3"]})
    web.edit(placement=ZONES)
    return web


@pytest.mark.slow
def test_rebalancing_ends() -> None:
    """L27: after the cooldown two VMs move to the empty zone, the skew never grows, and then nothing more happens."""
    web = uneven_fleet()
    web.run(90)
    skews = [skew(one.zones) for one in web.passes]
    assert all(later <= earlier for earlier, later in pairwise(skews))
    assert [one.zone for one in web.sent("create")] == ["3", "3"]
    assert web.requests[0].minute >= 15
    assert (web.zones, web.last.converged) == ({"1": 2, "2": 2, "3": 2}, True)


@pytest.mark.slow
def test_full_zone_stops_rebalancing() -> None:
    """L27: if the empty zone refuses creations, no VM is replaced, and none is created elsewhere."""
    web = uneven_fleet()
    web.scenario(capacity=(CapacityLimit(0, zone="3"),))
    web.run(60)
    assert {one.zone for one in web.sent("create", "delete")} == {"3"}
    assert web.serving == {vm(serial) for serial in range(1, 7)}


def test_new_process_remembers_full_zone() -> None:
    """After the empty zone has refused a VM, a new process also waits for the cooldown before it tries again."""
    web = uneven_fleet()
    web.scenario(capacity=(CapacityLimit(0, zone="3"),))
    web.until(lambda: web.sent("delete") and not web.disruption_records)
    assert DISRUPTIONS in web.tags
    web.forget()
    web.new_process()
    web.run(10)
    assert web.sent("create") == []


def test_stopped_vm_is_not_moved() -> None:
    """Rebalancing leaves a deallocated VM in an excluded zone."""
    web = RunningFleet(rebalance={"cooldownMinutes": 1})
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.edit(placement={**ZONES, "exclude": [web.vms[vm(1)].zone]})
    web.run(30)
    assert web.requests == []


def test_excluded_zone_is_emptied() -> None:
    """With ``rebalance``, the VMs of an excluded zone are replaced in the others."""
    web = RunningFleet(rebalance=COOLDOWN)
    web.edit(placement={**ZONES, "exclude": ["3"]})
    web.until(lambda: web.sent("delete"))
    assert ([one.zone for one in web.sent("delete")], web.zones["3"]) == (["3"], 0)


def fleet_with_substitute() -> RunningFleet:
    """Return a Spot fleet in which a Regular VM has replaced an evicted one, while there is no Spot capacity."""
    web = RunningFleet(spot=FALLBACK, rebalance=COOLDOWN)
    web.scenario(capacity=(NO_SPOT,))
    web.evict(vm(1))
    web.until(lambda: len(web.serving) == 3)
    assert priorities(web) == {"Spot": 2, "Regular": 1}
    web.forget()
    return web


@pytest.mark.slow
def test_substitute_returns_to_spot() -> None:
    """L28: a Regular substitute stays while Spot is refused, and a Spot VM replaces it when there is capacity."""
    web = fleet_with_substitute()
    before = web.serving
    web.run(60)
    assert web.serving == before
    web.scenario(capacity=())
    web.until(lambda: priorities(web) == {"Spot": 3}, 180)
    plans = [one.report.plan for one in web.passes[1:]]
    assert {step.priority for plan in plans for step in plan.creates} == {"Spot"}


@pytest.mark.slow
def test_eviction_starts_a_cooldown() -> None:
    """Story 27: the return to Spot waits for a whole cooldown after the latest eviction."""
    web = fleet_with_substitute()
    (regular,) = (name for name, one in web.vms.items() if one.priority == "Regular")
    web.scenario(capacity=())
    web.run(8)
    web.evict(vm(2))
    evicted_at = web.minute
    web.until(lambda: web.disruption_records, 180)
    assert web.minute >= evicted_at + 15
    web.until(lambda: priorities(web) == {"Spot": 3}, 180)
    assert regular in web.names("delete")


@pytest.mark.slow
def test_old_vms_expire() -> None:
    """VMs are replaced at ``expireAfterDays``, or up to a fifth earlier, one at a time."""
    web = RunningFleet(update=quick(expireAfterDays=10))
    web.skip(8 * 24 * 60 - 30)
    web.run(20)
    assert web.requests == []
    web.skip(2 * 24 * 60 + 30)
    web.run(30)
    assert [one.kind for one in web.sent("create", "delete")] == ["create", "delete"] * 3
    assert web.serving == {vm(4), vm(5), vm(6)}


def test_locked_expiry_is_reported() -> None:
    """The condition Locked is True while a lock keeps an expired VM."""
    web = RunningFleet(replicas=1, update=quick(expireAfterDays=1))
    web.lock(vm(1))
    web.skip(25 * 60)
    status = web.one_pass().status
    assert status is not None
    assert [one.status for one in status.conditions if one.type == "Locked"] == ["True"]


@pytest.mark.slow
def test_per_hour_covers_all_reasons() -> None:
    """L45: a rollout, rebalancing and expiry share ``perHour``, also if each pass is made by a new process."""
    update = quick(0, perHour=1, expireAfterDays=1)
    web = RunningFleet(replicas=2, update=update, rebalance={"cooldownMinutes": 1})
    web.skip(25 * 60)
    reasons = []
    for edit in ({}, {"placement": {**ZONES, "exclude": ["1", "2"]}}, {"image": NEW}):
        if edit.keys() == {"placement"}:
            edit["update"] = quick(0, perHour=1)
        web.edit(**edit)
        count = len(web.sent("delete"))
        web.until(lambda: web.new_process() or web.disruption_records, 70)
        reasons += [one.reason for one in web.disruption_records.values()]
        web.until(lambda count=count: web.new_process() or web.sent("delete")[count:], 10)
    assert reasons == ["Expired", "Misplaced", "Drifted"]
    times = [one.minute for one in web.sent("create")]
    assert all(later - earlier >= 59 for earlier, later in pairwise(times))


def test_requests_do_not_count_per_hour() -> None:
    """``perHour`` does not delay replacements that a person asks for."""
    web = RunningFleet(update=quick(perHour=1))
    web.ask(vm(1), vm(2))
    web.converge(15)
    assert sorted(web.names("delete")) == [vm(1), vm(2)]


@pytest.mark.slow
def test_platform_maintenance() -> None:
    """A VM for which Azure offers maintenance is drained and maintained once; its substitute is deleted afterwards."""
    web = RunningFleet(update=quick(), drain={"timeoutMinutes": 1})
    web.region.offer_maintenance(vm(2))
    web.run(30)
    assert web.kinds(vm(2)) == ["drain", "performMaintenance", "restore"]
    assert web.names("create") == web.names("delete") == [vm(4)]
    assert web.serving == {vm(1), vm(2), vm(3)}


@pytest.mark.slow
def test_patches_in_order() -> None:
    """Patches are installed once on each VM while it is drained, in the order of their numbers, and no original VM is deleted."""
    web = RunningFleet(drain={"timeoutMinutes": 1})
    originals = list(web.vms)
    web.edit(operations=[{"id": "kernel-12", "do": "InstallPatches", "members": "all"}])
    web.converge()
    assert web.names("installPatches") == originals
    assert all(web.kinds(name) == ["drain", "installPatches", "restore"] for name in originals)
    assert web.serving == set(originals)


@pytest.mark.slow
def test_operation_stops_at_broken_vm() -> None:
    """An operation does not go on after a VM that does not serve again."""
    web = RunningFleet(update=quick())
    web.region.make_unhealthy(vm(1), after_restart=True)
    web.edit(operations=[{"id": "a", "do": "Restart", "members": "all"}])
    web.run(60)
    assert web.names("restart") == [vm(1)]
    assert vm(1) in web.said


def test_voters_restart_without_substitute() -> None:
    """An operation on a voting group creates no VM, and takes one voter out of service at a time."""
    web = RunningFleet(quorum={})
    web.missing = 1
    web.edit(operations=[{"id": "a", "do": "Restart", "members": "all"}])
    web.converge()
    assert (web.names("restart"), web.sent("create")) == ([vm(1), vm(2), vm(3)], [])


def test_voters_get_substitute_on_request() -> None:
    """With ``maxUnavailable: 0``, a voter is restarted only while a substitute serves."""
    web = RunningFleet(quorum={}, update=quick(maxUnavailable=0))
    web.edit(operations=[{"id": "a", "do": "Restart", "members": [vm(1)]}])
    web.converge()
    assert [(one.name, one.serving) for one in web.sent("restart")] == [(vm(1), 3)]
    assert web.serving == {vm(1), vm(2), vm(3)}


@pytest.mark.parametrize(("more", "lowest"), [({}, 2), ({"maxUnavailable": 2}, 1)])
def test_requested_restarts_take_turns(more: dict[str, int], lowest: int) -> None:
    """Restarts that a person asks for create no VM; one VM is missing at a time, or as many as ``maxUnavailable``."""
    web = RunningFleet(placement={"zones": ["1"]}, update=quick(maxSurge=3, **more))
    web.missing = 0 if more else 1
    web.ask(*web.vms, action=Action.RESTART)
    web.converge()
    assert min(one.serving for one in web.sent("restart")) == lowest
    assert (sorted(web.names("restart")), web.sent("create")) == ([vm(1), vm(2), vm(3)], [])


def test_last_vm_is_not_stopped() -> None:
    """A request to stop the only VM that serves waits."""
    web = RunningFleet(replicas=1)
    web.ask(vm(1), action=Action.STOP)
    web.run(10)
    assert (web.requests, web.serving) == ([], {vm(1)})


@pytest.mark.parametrize("action", ["Stop", "Start"])
def test_operations_neither_stop_nor_start(action: str) -> None:
    """Story 20: ``operations`` rejects Stop and Start; ``replicas: 0`` stops a fleet."""
    web = RunningFleet(replicas=1)
    with pytest.raises(AssertionError, match=action):
        web.edit(operations=[{"id": "a", "do": action, "members": "all"}])
    web.edit(operations=None, replicas=0)
    web.converge()
    assert web.vms == {}


def test_halted_repair_takes_no_mark() -> None:
    """A repair that a meltdown halts leaves the mark of a move alone, so the VM is not marked again and again."""
    web = RunningFleet(replicas=2, repair={"actions": ["Replace"], "graceMinutes": 1}, rebalance={})
    web.skip(120)
    for name in web.vms:
        web.region.make_unhealthy(name)
    web.run(3)
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": [web.vms[vm(1)].zone]})
    web.until(lambda: web.sent("create"), 5)


@pytest.mark.slow
def test_refused_move_is_no_replacement() -> None:
    """Attempts to rebalance into a full zone do not count towards ``perHour``, so a rollout begins at once."""
    web = RunningFleet(replicas=2, placement={"zones": ["1"]}, update=quick(perHour=1))
    web.scenario(capacity=(CapacityLimit(0, zone="2"),))
    web.edit(placement={"zones": ["1", "2"]}, rebalance={"cooldownMinutes": 5})
    web.until(lambda: web.sent("create"))
    web.until(lambda: not web.disruption_records)
    web.edit(NEW)
    web.until(lambda: web.images[NEW], 15)


@pytest.mark.slow
def test_old_move_frees_no_place() -> None:
    """A move that is given up after more than an hour takes back no mark of other work, so ``perHour`` holds."""
    web = RunningFleet(replicas=6, placement={"zones": ["1"]}, update=quick(perHour=1, maxSurge=2))
    web.edit(placement={"zones": ["1", "2"]}, rebalance={"cooldownMinutes": 5})
    web.until(lambda: web.sent("create"))
    web.region.make_unhealthy(vm(7))
    web.run(65)
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(4), vm(5)]}])
    web.until(lambda: vm(8) in web.vms)
    web.edit(placement={"zones": ["1"]})
    web.run(20)
    assert web.names("restart") == [vm(4)]


def test_broken_successor_is_no_substitute() -> None:
    """A restart gets a substitute of its own if the surplus VM is the unhealthy successor of a VM that stays after all."""
    web = RunningFleet(update=quick(maxSurge=2))
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    web.region.make_unhealthy(vm(4))
    web.run(3)
    web.hold(vm(1))
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(2)]}])
    web.until(lambda: web.sent("restart"), 20)
    assert web.names("delete") == [vm(4)]


@pytest.mark.slow
def test_successor_must_suit_the_fleet() -> None:
    """A marked VM gets no successor in another zone that is no emptier, if the empty one is excluded again."""
    without_third = {**ZONES, "exclude": ["3"]}
    web = RunningFleet(**pools(a=1, b=2), placement=without_third, update=quick())
    web.edit(placement=ZONES, rebalance={"cooldownMinutes": 1})
    web.until(lambda: web.disruption_records, 10)
    web.edit(placement=without_third)
    web.run(15)
    assert (web.sent("create", "delete"), web.disruption_records) == ([], {})
