"""Drains before replacements and scale-in, and maintenance windows."""

from __future__ import annotations

from datetime import datetime, timedelta

import pytest

from controller.core.model.hooks import HookCall, HookPhase, HookResult
from providers.simulated.world.scenario import PoolFault, PoolProblem
from tests.harness.running_fleet import NEW, OLD, RunningFleet, quick, vm

pytestmark = pytest.mark.slow

DRAIN = {"hooks": ["consul"], "timeoutMinutes": 10}
WAIT = {**DRAIN, "onFailure": "Wait"}
UNTIL_ONE = {"allow": [{"from": "11:00", "until": "13:00"}]}
"""The region begins at noon, so this window closes in minute 60."""


def never_drained(call: HookCall) -> HookResult:
    return HookResult.DONE if call.phase is HookPhase.CANCEL else HookResult.PENDING


BUSY = {"consul": never_drained}


def test_draining_vm_gets_no_connections() -> None:
    """L23: a VM is out of the load balancer before its hook is called, and is deleted when that answers done."""
    seen: list[bool] = []

    def consul(call: HookCall) -> HookResult:
        seen.append(web.region.gets_connections(call.member))
        return HookResult.DONE if len(seen) == 3 else HookResult.PENDING

    web = RunningFleet({"consul": consul}, drain=DRAIN)
    web.ask(vm(1))
    web.converge(12)
    assert seen == [False] * 3
    assert web.kinds(vm(1)) == ["drain", "delete"]


@pytest.mark.parametrize("answer", [HookResult.PENDING, HookResult.FAILED])
@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.slow
def test_continue_deletes_at_the_deadline(answer: HookResult, *, is_restarted: bool) -> None:
    """L24, L40: with ``Continue`` the VM is deleted at the deadline, which a new process does not move."""
    web = RunningFleet({"consul": answer}, drain=DRAIN)
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    while not web.sent("delete") and web.minute < 60:
        if is_restarted:
            web.new_process()
        web.run(1)
    (deadline,) = {one.call.deadline for one in web.hooks.called}
    drain, deletion = web.sent("drain", "delete")
    assert 10 <= round(deletion.minute - drain.minute) <= 12
    assert web.region.clock.at(60 * deletion.minute) >= deadline


@pytest.mark.slow
def test_wait_keeps_the_vm() -> None:
    """L24: with ``Wait`` the VM stays after the deadline; after a day it is DrainStuck and leaves the budget to others."""
    web = RunningFleet(BUSY, drain=WAIT)
    web.ask(vm(1), vm(2))
    web.run(30)
    assert (web.names("drain"), web.sent("delete")) == ([vm(1)], [])
    web.skip(24 * 60)
    web.one_pass()
    assert (web.stalled, "consul" in web.said) == ("DrainStuck", True)
    web.spec["update"] = {"maxSurge": 2}  # for the harness only: the stuck VM is outside the surge
    web.until(lambda: vm(2) in web.names("drain"), 10)
    assert web.sent("delete") == []


def test_undefined_hook_stops_the_drain() -> None:
    """A hook that is not defined keeps the VM also with ``Continue``, and the fleet says so."""
    web = RunningFleet(drain=DRAIN)
    web.ask(vm(1))
    web.run(30)
    assert web.sent("delete") == []
    assert "consul" in web.said


def test_hooks_must_agree_in_one_pass() -> None:
    """A hook that answered done in an earlier pass does not count when the other one does."""
    done, pending = HookResult.DONE, HookResult.PENDING
    drain = {"hooks": ["a", "b"], "timeoutMinutes": 60}
    web = RunningFleet({"a": [done, pending], "b": [pending, done]}, drain=drain)
    web.ask(vm(1))
    web.run(15)
    assert (web.names("drain"), web.sent("delete")) == ([vm(1)], [])
    web.hooks.scripts["a"] = done
    web.until(lambda: web.sent("delete"), 2)


def test_dead_vm_does_not_wait() -> None:
    """Story 14: an unhealthy VM is replaced although its hook fails and ``onFailure`` is ``Wait``."""
    repair = {"actions": ["Replace"], "graceMinutes": 1}
    web = RunningFleet({"consul": HookResult.FAILED}, replicas=6, drain=WAIT, repair=repair)
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.sent("delete"), 20)
    assert web.names("delete") == [vm(1)]


@pytest.mark.slow
def test_traffic_returns_before_mark_ends() -> None:
    """Story 13: if the spec is reverted while no process runs, a drained VM keeps its disruption record until it has its traffic back."""
    web = RunningFleet(BUSY, update=quick(), drain=DRAIN)
    web.edit(NEW)
    web.until(lambda: web.sent("drain"))
    (drained,) = web.names("drain")
    web.new_process()
    web.edit(OLD)
    web.until(lambda: drained not in web.disruption_records)
    assert drained in web.serving
    assert (drained, "Cancel") in {(one.call.member, one.call.phase) for one in web.hooks.called}
    web.converge()
    assert web.serving == {vm(1), vm(2), vm(3)}


@pytest.mark.slow
def test_scale_in_drains_during_rollout() -> None:
    """Story 11: a scale-in from ten to six in the middle of a rollout drains its four VMs, outside the budget."""
    hooks = {"consul": [HookResult.PENDING, HookResult.DONE]}
    web = RunningFleet(hooks, replicas=10, update=quick(0, maxSurge=2), drain=DRAIN)
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) >= 5)
    web.edit(replicas=6)
    web.converge()
    asked = {one.call.member for one in web.hooks.called}
    assert all(web.kinds(name)[-2:] == ["drain", "delete"] for name in web.names("delete"))
    assert set(web.names("delete")) <= asked
    assert max(len(one.disruption_records) for one in web.passes) >= 4
    assert web.images == {NEW: 6}


def test_returning_demand_keeps_vms() -> None:
    """L35, Story 12: if twelve VMs are needed again while four drain for a scale-in, these serve on, and none is created."""
    web = RunningFleet(BUSY, replicas=12, drain=DRAIN)
    web.edit(replicas=8)
    web.until(lambda: len(web.serving) == 8)
    web.run(3)
    web.edit(replicas=12)
    web.converge(5)
    assert (len(web.serving), web.sent("create", "delete"), web.disruption_records) == (12, [], {})


@pytest.mark.slow
def test_no_drain_before_approval() -> None:
    """L35: a large scale-in marks and drains no VM before it is approved."""
    web = RunningFleet(replicas=12, drain={"timeoutMinutes": 1})
    web.edit(replicas=1)
    web.run(15)
    assert (web.last.awaits_approval, web.requests, web.disruption_records) == (True, [], {})
    web.approve()
    web.converge()
    assert sorted(web.names("drain")) == sorted(web.names("delete"))
    assert len(web.serving) == 1


def test_deleted_fleet_is_not_drained() -> None:
    """Story 28: a tombstone deletes the fleet without waiting for drains, and the disruption records go with the scale set."""
    drain = {**WAIT, "timeoutMinutes": 600}
    web = RunningFleet(BUSY, drain=drain, deletionPolicy="Delete")
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    web.missing = 3
    web.edit(state="Absent")
    web.until(lambda: not web.tags)
    assert (web.names("drain"), len(web.sent("delete"))) == ([vm(1)], 4)


def test_cancelled_tombstone_continues_drains() -> None:
    """Story 28: after ``state: Present``, the next passes read the disruption records and complete the replacement."""
    web = RunningFleet(BUSY, drain=WAIT, deletionPolicy="Delete")
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    web.edit(state="Absent")
    web.run(3)
    web.edit(state="Present")
    web.hooks.scripts["consul"] = HookResult.DONE
    web.converge()
    assert web.serving == {vm(2), vm(3), vm(4)}


@pytest.mark.parametrize("problem", [PoolProblem.WRITE_FORBIDDEN, PoolProblem.FORBIDDEN])
@pytest.mark.slow
def test_older_role_cannot_stop_traffic(problem: PoolProblem) -> None:
    """Without rights for the backend pool, the fleet says so, and hooks, rollouts and scaling still work."""
    web = RunningFleet({"consul": HookResult.DONE}, replicas=2, update=quick(), drain=DRAIN)
    web.region.add(PoolFault(problem))
    web.edit(NEW)
    web.until(lambda: "AuthorizationFailed" in web.said)
    web.edit(replicas=3)
    web.converge()
    assert (web.images, web.sent("drain")) == ({NEW: 3}, [])
    assert {one.call.member for one in web.hooks.called} == {vm(1), vm(2)}


@pytest.mark.parametrize("had_right", [True, False])
def test_unreadable_pool_undoes_no_drain(*, had_right: bool) -> None:
    """A drain is undone only when its backend pool can be read again, unless the drain could not read it either."""
    web = RunningFleet(BUSY, drain=WAIT)
    forbidden = (PoolFault(PoolProblem.FORBIDDEN),)
    web.scenario(backend_pools=() if had_right else forbidden)
    web.edit(replicas=2)
    web.until(lambda: web.hooks.called)
    web.scenario(backend_pools=forbidden)
    web.edit(replicas=3)
    web.new_process()
    web.run(3)
    assert web.stalled == ("DrainStuck" if had_right else None)
    web.scenario(backend_pools=())
    web.converge()
    assert len(web.serving) == 3


def test_refused_drain_waits_for_returning_vms() -> None:
    """A VM that has kept its connections in a drain loses them only when the VMs that are needed again have theirs."""
    web = RunningFleet(replicas=6, drain={"timeoutMinutes": 30})
    web.edit(replicas=4)
    web.until(lambda: web.sent("drain"))
    drained = web.names("drain")
    web.scenario(backend_pools=(PoolFault(PoolProblem.WRITE_FORBIDDEN),))
    web.edit(replicas=3)
    web.run(4)
    (refused,) = web.disruption_records.keys() - drained
    web.scenario(backend_pools=())
    web.edit(replicas=5, scaleIn={"remove": [refused]})
    web.new_process()
    web.converge()
    assert (web.names("delete"), len(web.serving)) == ([refused], 5)


@pytest.mark.slow
def test_denied_hour_on_clock_change() -> None:
    """L21: on the night when Berlin's clocks go back, a rollout waits through both of the denied hours."""
    zone = {"timeZone": "Europe/Berlin"}
    windows = {
        "allow": [{"from": "02:00", "until": "06:00", **zone}],
        "deny": [{"from": "02:00", "until": "03:00", **zone}],
    }
    web = RunningFleet(update=quick(windows=windows))
    web.region.clock.advance_to(datetime.fromisoformat("2027-10-31T02:00+02:00"))
    web.edit(NEW)
    web.until(lambda: web.disruption_records, 180)
    opens = datetime.fromisoformat("2027-10-31T03:00+01:00")
    assert opens <= web.region.clock.now <= opens + timedelta(minutes=1)


@pytest.mark.slow
def test_no_mark_that_would_end_late() -> None:
    """L43: a VM is marked only if the window stays open for the progress deadline and the drain timeout."""
    update = quick(0, windows=UNTIL_ONE)
    web = RunningFleet(replicas=6, update=update, drain={"timeoutMinutes": 3})
    web.skip(35 - web.minute)
    web.edit(NEW)
    web.run(60)
    first = {name: one.minute for one in reversed(web.passes) for name in one.disruption_records}
    assert 0 < len(first) < 6
    assert max(first.values()) <= 60 - 5 - 3
    assert (len(web.sent("delete")), web.disruption_records, "Window" in web.waits) == (
        len(first),
        {},
        True,
    )


@pytest.mark.slow
def test_no_drain_after_window_closes() -> None:
    """L43: a marked VM whose successor exists keeps its disruption record and serves while the window is closed."""
    web = RunningFleet(update=quick(windows=UNTIL_ONE), drain={"timeoutMinutes": 3})
    web.edit(NEW)
    web.until(lambda: web.sent("install"))
    marked = set(web.disruption_records)
    web.skip(60)
    web.run(30)
    assert (set(web.disruption_records), len(web.serving), web.sent("drain", "delete")) == (
        marked,
        4,
        [],
    )
    web.skip(22 * 60 - 30)
    web.converge()
    assert web.images == {NEW: 3}


def test_drain_ends_after_window_closes() -> None:
    """A VM that is draining when the window closes is still deleted, and no other one is marked."""
    web = RunningFleet(BUSY, update=quick(windows=UNTIL_ONE), drain=WAIT)
    web.edit(NEW)
    web.until(lambda: web.sent("drain"))
    web.skip(60)
    web.hooks.scripts["consul"] = HookResult.DONE
    web.run(15)
    assert (web.names("delete"), web.disruption_records) == (web.names("drain"), {})


@pytest.mark.slow
def test_rollback_ignores_windows() -> None:
    """Story 15: VMs with a rejected template are replaced although the window has closed, also the healthy ones."""
    update = quick(windows=UNTIL_ONE, maxSurge=3, steps=[{"members": 3, "bakeMinutes": 120}])
    web = RunningFleet(replicas=5, update=update)
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 3)
    web.skip(60)
    web.region.make_unhealthy(vm(6))
    web.region.make_unhealthy(vm(7))
    web.settle("RolledBack", 40)
    assert web.images == {OLD: 5}


def test_requests_and_repairs_ignore_windows() -> None:
    """A person's request and a repair are carried out while the window is closed."""
    update = quick(windows={"allow": [{"from": "22:00", "until": "05:00"}]})
    web = RunningFleet(
        replicas=6, update=update, repair={"actions": ["Replace"], "graceMinutes": 1}
    )
    web.ask(vm(1))
    web.converge(10)
    web.region.make_unhealthy(vm(2))
    web.converge(15)
    assert web.names("delete") == [vm(1), vm(2)]
