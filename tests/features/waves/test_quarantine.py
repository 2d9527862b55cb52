"""VMs that are kept for analysis (L46)."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.core import guard
from controller.core.model import tag_values
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.core.plan import observe_context
from controller.core.scaling.deletion_check import confirm_victims
from controller.engine.actions import quarantine
from controller.engine.actions.requests import ActionRequest, Person
from controller.engine.actions.table import ActionName
from providers.base import Health, LockLevel, PowerState, ScaleSetSnapshot, SingleDelete
from providers.middleware import Middleware
from providers.simulated.world.scenario import Call, CallFailure, CallFault, CapacityLimit
from tests.features.lifecycle.test_adopted_vms import create_by_hand
from tests.harness.running_fleet import NEW, RunningFleet, pools, quick, vm
from tests.harness.tangled_fleet import set_health

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

pytestmark = pytest.mark.slow

KEEPING = {"actions": ["Replace"], "graceMinutes": 1, "keepFailed": {"hours": 5}}


def request_quarantine(web: RunningFleet, name: str, hours: int = 0) -> None:
    """Write what the command writes; without ``hours``, with ``--cancel``."""
    seen, tags = web.preview(), web.tags
    request = ActionRequest(
        action=ActionName.QUARANTINE,
        person=Person("ana", "user"),
        instance=name,
        seconds=timedelta(hours=hours).total_seconds(),
        cancel=not hours,
    )
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    for tag, value in quarantine.new_tags(request, context).items():
        tags = tag_values.with_value(tags, tag, value)
    web.write_tags(tags)


def quarantined_fleet(**spec: object) -> RunningFleet:
    web = RunningFleet(**spec)
    web.missing = 1
    request_quarantine(web, vm(1), hours=48)
    web.until(lambda: web.sent("create"), minutes=6)
    web.converge()
    return web


@pytest.mark.parametrize("spec", [{}, {"drain": {"timeoutMinutes": 60}}], ids=["plain", "drain"])
def test_whole_quarantine(spec: dict[str, object]) -> None:
    """The VM neither serves nor counts, is replaced within minutes, and a new process deletes it when its time ends."""
    web = quarantined_fleet(**spec)
    assert (web.serving, web.plan.observed) == ({vm(2), vm(3), vm(4)}, 3)
    assert sorted(web.zones.values()) == [1, 1, 2]
    web.skip(48 * 60 - 30)
    web.new_process()
    web.run(10)
    assert vm(1) in web.vms
    web.until(lambda: web.sent("delete"), minutes=30)
    web.run(15)
    assert (web.names("create", "delete"), web.last.converged) == ([vm(4), vm(1)], True)
    assert "evenkeel-quarantine" not in web.tags


def test_left_alone() -> None:
    """No rollout or scale-in touches the VM, and a hold keeps it beyond its time."""
    web = quarantined_fleet(update=quick(0, maxSurge=3))
    web.edit(NEW, replicas=2)
    web.converge()
    web.hold(vm(1))
    web.skip(49 * 60)
    web.run(3)
    assert (web.kinds(vm(1)), web.last.converged) == (["drain"], True)
    web.hold(vm(1), value=None)
    web.until(lambda: vm(1) not in web.vms, minutes=10)


def test_cancel() -> None:
    """After `--cancel` the VM gets its traffic back."""
    web = quarantined_fleet()
    web.edit(replicas=4)
    request_quarantine(web, vm(1))
    web.converge()
    assert web.serving == {vm(1), vm(2), vm(3), vm(4)}


def test_hook_comes_first() -> None:
    """While a drain hook is not done, the VM stays a member and is not deleted, also after its time."""
    web = RunningFleet(
        {"jobs": HookResult.PENDING},
        drain={"hooks": ["jobs"], "timeoutMinutes": 5, "onFailure": "Wait"},
    )
    web.missing = 1
    request_quarantine(web, vm(1), hours=1)
    web.run(4)
    web.skip(120)
    web.run(3)
    assert web.names("create", "delete") == []


def test_quarantine_needs_no_person() -> None:
    """No pass between the request and the new VM reports a stall, although the drain ends before the quarantine begins."""
    web = RunningFleet({"jobs": HookResult.DONE}, drain={"hooks": ["jobs"], "timeoutMinutes": 2})
    web.missing = 1
    request_quarantine(web, vm(1), hours=1)
    web.until(lambda: web.sent("create") or web.stalled or web.last.needs_person, minutes=10)
    assert web.names("create") == [vm(4)]


def test_guard() -> None:
    """The guard rejects the deletion of a VM before the end of its quarantine, and that of a member for this reason."""
    web = quarantined_fleet()
    step = Delete(Reason.QUARANTINE, (Victim(vm(1), ""), Victim(vm(2), "")), inferred=False)
    found = guard.check(
        web.fleet, web.last.observed, replace(web.plan, steps=(step,)), web.region.clock.now
    )
    assert found == (
        f"{vm(1)} would be deleted before its quarantine has ended",
        f"{vm(2)} would be deleted after a quarantine, but the scale set records none",
    )


def test_guard_in_a_scale_in() -> None:
    """The guard rejects a scale-in that takes a VM which is being drained for its quarantine."""
    web = RunningFleet()
    web.edit(replicas=2)
    plan = web.preview().plan
    (name,) = plan.victims
    request_quarantine(web, name, hours=48)
    found = guard.check(web.fleet, web.preview().observed, plan, web.region.clock.now)
    assert found == (
        f"{name} would be removed by a scale-in although its quarantine was requested",
    )


def test_named_for_removal() -> None:
    """A VM that `scaleIn.remove` names after its quarantine was requested is kept, and the guard has no objection."""
    web = RunningFleet()
    web.missing = 1
    request_quarantine(web, vm(1), hours=48)
    web.edit(replicas=2, scaleIn={"remove": [vm(1)]})
    web.run(8)
    assert ([one.name for one in web.last.observed.quarantined], web.sent("delete")) == (
        [vm(1)],
        [],
    )


class _WithKeptVm(RunningFleet):
    def ceiling(self) -> int:
        return super().ceiling() + 1


def test_keep_failed() -> None:
    """The last VM that a repair has replaced is kept without traffic, the one before it is deleted, and so is the last in time."""
    web = _WithKeptVm(repair=KEEPING, drain={"timeoutMinutes": 1})
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.last.observed.quarantined and web.last.converged)
    assert (web.kinds(vm(1)), web.serving) == (["drain"], {vm(2), vm(3), vm(4)})
    web.region.make_unhealthy(vm(2))
    web.until(lambda: web.sent("delete"))
    assert web.names("delete") == [vm(1)]
    web.skip(5 * 60)
    web.run(3)
    assert web.names("delete") == [vm(1), vm(2)]


@pytest.mark.parametrize("hook", [HookResult.DONE, HookResult.PENDING])
def test_scale_in_after_the_request(hook: HookResult) -> None:
    """A scale-in that comes before the drain has ended does not delete the VM."""
    web = RunningFleet({"jobs": hook}, drain={"hooks": ["jobs"], "timeoutMinutes": 3})
    web.missing = 1
    request_quarantine(web, vm(1), hours=48)
    web.edit(replicas=2)
    web.run(8)
    assert [one.name for one in web.last.observed.quarantined] == [vm(1)]
    assert (web.sent("create", "delete"), web.serving) == ([], {vm(2), vm(3)})


def test_request_just_before_a_deletion() -> None:
    """A quarantine that is requested between the plan and its deletion keeps the VM."""
    web = RunningFleet()
    web.edit(replicas=2)
    plan = web.preview().plan
    (name,) = plan.victims
    request_quarantine(web, name, hours=48)
    fresh = web.preview().observed
    found = confirm_victims(web.fleet, plan, fresh, [name], fresh.observed_at)
    assert found.kept == {name: "its quarantine was requested"}


def _two_pools(**spec: object) -> tuple[RunningFleet, dict[str, object]]:
    """Return a fleet whose third and fourth VM are in a pool with another size, and the fields without that pool."""
    fields = pools(a=2, b=2)
    fields["pools"][1]["sizes"] = ["Standard_D4s_v5"]
    web = RunningFleet({"jobs": HookResult.PENDING}, **fields, **spec)
    web.missing = 1
    return web, pools(a=2)


@pytest.mark.parametrize("passes", [0, 1])
@pytest.mark.parametrize("drain", [None, {"hooks": ["jobs"], "timeoutMinutes": 5}])
def test_pool_removed_after_the_request(drain: dict[str, object] | None, passes: int) -> None:
    """An approved removal of its pool deletes the other VMs, and this one is drained and kept until its time ends."""
    web, without = _two_pools(drain=drain)
    request_quarantine(web, vm(3), hours=2)
    web.run(passes)
    web.edit(**without)
    web.run(1)
    web.approve()
    web.converge()
    assert (web.names("create", "delete"), web.serving) == ([vm(4)], {vm(1), vm(2)})
    assert [one.name for one in web.last.observed.quarantined] == [vm(3)]
    web.skip(120)
    web.until(lambda: vm(3) not in web.vms, minutes=5)


def test_request_just_before_a_pool_is_removed() -> None:
    """The guard and the check before the request both keep a VM that an earlier plan deletes with its pool."""
    web, without = _two_pools()
    before = web.fleet
    web.edit(**without)
    web.run(1)
    web.approve()
    plan, fleet = web.preview().plan, web.fleet
    web.fleet = before
    request_quarantine(web, vm(3), hours=2)
    fresh = web.preview().observed
    found = confirm_victims(fleet, plan, fresh, [vm(3), vm(4)], fresh.observed_at)
    assert found.kept == {vm(3): "its quarantine was requested"}
    assert guard.check(fleet, fresh, plan, fresh.observed_at) == (
        f"{vm(3)} would be removed with its pool although its quarantine was requested",
    )


@pytest.mark.parametrize("minutes", [5, 10])
@pytest.mark.parametrize("how", ["quarantined", "deleted"])
def test_substitute_in_gap_keeps_spare_zone(how: str, minutes: int) -> None:
    """The additional VM of an operation does not stay in place of a VM of another zone that the promise needs."""
    web = RunningFleet(replicas=2, spare="Zone", update=quick(0, maxSurge=1))
    web.ceiling = lambda: 5  # With the spare VM and the one in quarantine.
    web.edit(operations=[{"id": "first", "do": "Restart", "members": "all"}])
    web.run(minutes)
    if how == "quarantined":
        request_quarantine(web, vm(2), hours=48)
    else:
        web.by_hand(vm(2), SingleDelete())
    web.run(30)
    assert sorted(web.vms[name].zone for name in web.serving) == ["1", "2", "3"]
    assert (web.last.converged, web.names("delete")) == (True, [vm(4)])


def _adopt_during_drain(answer: HookResult, **more: object) -> RunningFleet:
    """Adopt a VM into a full pool while another one is being drained for its quarantine."""
    drain = {"timeoutMinutes": 5, "hooks": ["leave"], "onFailure": "Wait"} | more
    web = RunningFleet({"leave": answer}, drain=drain)
    web.missing = 1
    create_by_hand(web, "db1", "1", {})
    web.skip(15)
    request_quarantine(web, vm(1), hours=48)
    web.edit(adopt=["db1"])
    return web


def test_replacement_ends_the_excuse() -> None:
    """The approval is asked for at once if a replacement takes the place of the quarantine."""
    web = _adopt_during_drain(HookResult.DONE)
    web.ask(*web.disruption_records)
    web.one_pass()
    assert web.stalled == "ApprovalNeeded"


def test_quarantine_makes_room_for_an_adoption() -> None:
    """The fleet is never stalled for an approval that the quarantine makes needless."""
    web = _adopt_during_drain(HookResult.DONE)
    web.until(lambda: web.stalled or web.last.converged)
    assert (web.stalled, web.sent("create", "delete")) == (None, [])


def test_quarantine_behind_a_replacement_makes_room() -> None:
    """A quarantine that waits for the drain of a replaced VM also spares the fleet the stall for an adoption."""
    web = RunningFleet(drain={"timeoutMinutes": 5})
    web.missing = 1
    web.ask(vm(2))
    web.until(lambda: web.sent("drain"))
    create_by_hand(web, "db1", "1", {})
    request_quarantine(web, vm(1), hours=48)
    web.edit(adopt=["db1"])
    web.until(lambda: web.stalled or web.last.converged)
    assert web.stalled is None


def test_quarantine_without_a_turn_makes_no_room() -> None:
    """The approval is asked for if the drain waits for VMs that nothing brings back."""
    web = _adopt_during_drain(HookResult.DONE)
    web.missing = 3
    for serial in (2, 3):
        set_health(web, vm(serial), Health.UNHEALTHY)
    web.run(30)
    assert web.stalled == "ApprovalNeeded"


def test_giving_up_the_turn_ends_no_stall() -> None:
    """The fleet stays stalled in the pass which records that the drain for a quarantine has lost its turn."""
    web = _adopt_during_drain(HookResult.DONE)
    web.missing = 3
    for serial in (2, 3):
        set_health(web, vm(serial), Health.UNHEALTHY)
    web.until(lambda: web.stalled)
    web.until(lambda: web.plan.leaving is not None)
    assert web.stalled == "ApprovalNeeded"


def test_two_quarantines_make_room() -> None:
    """The fleet is not stalled in a pass that only records the progress of one of two quarantines."""
    drain = {"timeoutMinutes": 2, "hooks": ["leave"]}
    update = quick(maxUnavailable=2)
    web = RunningFleet({"leave": HookResult.DONE}, drain=drain, replicas=6, update=update)
    for zone in "12":
        create_by_hand(web, f"db{zone}", zone, {})
    web.skip(15)
    for serial in (1, 2):
        request_quarantine(web, vm(serial), hours=48)
    web.edit(adopt=["db1", "db2"])
    web.until(lambda: web.stalled or web.last.converged)
    assert web.stalled is None


class _NoPowerStates(Middleware):
    async def on_read[T](self, _: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        seen = await call_next()
        if not isinstance(seen, ScaleSetSnapshot):
            return seen
        shown = (
            replace(one, power_state=PowerState.UNKNOWN)
            if one.name in {vm(1), vm(2), "db1"}
            else one
            for one in seen.instances
        )
        return replace(seen, instances=tuple(shown))


def test_quarantine_waits_for_power_states() -> None:
    """No person is called if the VM to be quarantined and others have no power state for a few minutes."""
    web = _adopt_during_drain(HookResult.DONE)
    healthy, web.provider = web.provider, _NoPowerStates(web.provider)
    for _ in range(8):
        web.run(1)
        assert (web.stalled, web.plan.awaits_approval) == (None, True)
    assert "Availability" in web.waits
    web.provider = healthy
    web.until(lambda: web.stalled or web.last.converged)
    assert (web.stalled, web.sent("create", "delete")) == (None, [])


@pytest.mark.parametrize("process", ["daemon", "single passes"])
def test_missing_power_states_make_no_room(process: str) -> None:
    """The approval is asked for if the power states do not return."""
    web = _adopt_during_drain(HookResult.DONE)
    web.provider = _NoPowerStates(web.provider)
    if process == "daemon":
        web.until(lambda: web.stalled, minutes=12)
    else:
        assert web.stalls_of_single_passes(6)[3:] == ["ApprovalNeeded"] * 3
    assert web.stalled == "ApprovalNeeded"


def test_quarantine_elsewhere_makes_no_room() -> None:
    """The pass that adopts a VM into a full pool asks for the approval, although a quarantine will leave room in another pool."""
    web = RunningFleet(**pools(a=2, b=2), drain={"timeoutMinutes": 5})
    web.missing = 1
    create_by_hand(web, "db1", "1", {})
    web.skip(15)
    request_quarantine(web, vm(3), hours=48)
    web.edit(adopt=["db1"])
    web.one_pass()
    assert web.stalled == "ApprovalNeeded"


def test_locked_quarantine_makes_no_room() -> None:
    """The approval is asked for at once if a ReadOnly lock on the scale set keeps the quarantine from being recorded."""
    web = _adopt_during_drain(HookResult.DONE)
    web.region.add_lock(LockLevel.READ_ONLY, web.fleet.ref.id)
    web.run(2)
    assert web.stalled == "ApprovalNeeded"


def test_stuck_quarantine_makes_no_room() -> None:
    """The approval is asked for if the drain does not end."""
    web = _adopt_during_drain(HookResult.FAILED)
    web.run(30)
    assert web.stalled == "ApprovalNeeded"


@pytest.mark.parametrize("call", [Call.TRAFFIC, Call.PUT_GROUP])
@pytest.mark.parametrize("error", [CallFailure.FORBIDDEN, CallFailure.SERVER_ERROR])
def test_failing_drain_hides_no_approval(call: Call, error: CallFailure) -> None:
    """Single passes ask for the approval if a request of the drain keeps failing."""
    web = _adopt_during_drain(HookResult.DONE)
    web.scenario(failures=(CallFault(call, error, times=9999),))
    web.stalls_of_single_passes(12)
    assert web.stalled == "ApprovalNeeded"


@pytest.mark.parametrize("process", ["daemon", "single passes"])
def test_long_drain_makes_room(process: str) -> None:
    """The fleet is not stalled while a hook uses the time that the spec gives it."""
    web = _adopt_during_drain(HookResult.PENDING, timeoutMinutes=30, onFailure="Continue")
    if process == "daemon":
        web.until(lambda: web.stalled or web.last.converged)
    else:
        assert not any(web.stalls_of_single_passes(14))
    assert (web.stalled, web.last.converged, web.sent("create", "delete")) == (None, True, [])


def test_long_drain_makes_room_until_its_timeout() -> None:
    """With ``onFailure: Wait``, the approval is asked for when the drain is overdue."""
    web = _adopt_during_drain(HookResult.PENDING, timeoutMinutes=30)
    began = web.minute
    web.until(lambda: web.stalled)
    assert web.stalled == "ApprovalNeeded"
    assert 30 <= web.minute - began <= 35


def test_unrecorded_quarantine_hides_no_approval() -> None:
    """Single passes ask for the approval if the scale set cannot be written any more after the drain has begun."""
    web = _adopt_during_drain(HookResult.PENDING, onFailure="Continue")
    web.until(lambda: not web.disruption_records[vm(1)].is_provisional)
    web.scenario(failures=(CallFault(Call.PUT_GROUP, CallFailure.SERVER_ERROR, times=9999),))
    assert web.stalls_of_single_passes(6)[3:] == ["ApprovalNeeded"] * 3


def test_late_drain_makes_room_once_begun() -> None:
    """A drain that has not begun for ten minutes may never begin, so the approval is asked for, but only until it does."""
    web = _adopt_during_drain(HookResult.PENDING, onFailure="Continue")
    web.skip(17)
    web.one_pass()
    assert web.stalled == "ApprovalNeeded"
    web.until(lambda: not web.disruption_records[vm(1)].is_provisional)
    web.until(lambda: web.stalled or web.last.converged)
    assert (web.stalled, web.sent("create", "delete")) == (None, [])


@pytest.mark.parametrize("number", [1, 2, 3])
def test_new_vm_joins_the_drained_one(number: int) -> None:
    """A VM that is added during the drain for a quarantine gets that zone, so the spread is even if the count falls again."""
    web = RunningFleet(
        hooks={"jobs": HookResult.PENDING}, drain={"timeoutMinutes": 10, "hooks": ["jobs"]}
    )
    web.missing = 1
    request_quarantine(web, vm(number), hours=48)
    web.run(2)
    web.edit(replicas=4)
    web.run(3)
    web.edit(replicas=3)
    web.converge()
    assert sorted(web.vms[name].zone for name in web.serving) == ["1", "2", "3"]


def test_pool_goes_before_the_drain_begins() -> None:
    """A VM whose drain had to wait goes into quarantine when the removal of its pool is approved."""
    web = RunningFleet(**pools(a=2, b=2))
    web.missing = 2
    request_quarantine(web, vm(3), hours=48)
    web.lock(vm(3), LockLevel.READ_ONLY)
    web.run(5)
    web.edit(**pools(a=2))
    web.run(2)
    web.region.world.own_locks.clear()
    web.approve()
    web.converge()
    assert [member.name for member in web.last.observed.quarantined] == [vm(3)]
    assert (web.serving, web.names("delete")) == ({vm(1), vm(2)}, [vm(4)])


def test_quarantine_counts_in_a_pool_removal() -> None:
    """The one VM that the fleet can spare is not spent on both a quarantine and a deletion."""
    other = pools(NEW, b=3)["pools"][0] | {"sizes": ["Standard_D4s_v5"]}
    web = RunningFleet(**pools() | {"pools": [*pools(a=1)["pools"], other]}, update={"maxSurge": 3})
    request_quarantine(web, vm(4), hours=48)
    web.lock(vm(4), LockLevel.READ_ONLY)
    web.run(3)
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(**pools(a=3))
    web.run(2)
    web.region.world.own_locks.clear()
    web.approve()
    web.run(12)
    assert web.serving == {vm(1), vm(2), vm(3)}


@pytest.mark.parametrize("number", [2, 3, 4])
def test_quarantine_takes_no_free_place(number: int) -> None:
    """If two of three VMs of a removed pool can join another, the one that awaits its quarantine is left, and none is deleted."""
    web = RunningFleet(**pools(a=1, b=3), update={"maxSurge": 3})
    request_quarantine(web, vm(number), hours=48)
    web.lock(vm(number), LockLevel.READ_ONLY)
    web.run(3)
    web.edit(**pools(a=3))
    web.run(2)
    web.region.world.own_locks.clear()
    web.approve()
    web.converge()
    assert [member.name for member in web.last.observed.quarantined] == [vm(number)]
    assert web.sent("create", "delete") == []


@pytest.mark.parametrize("others", [0, 1])
def test_quarantine_in_emptied_pool(others: int) -> None:
    """The last VM of a pool that wants none goes into the quarantine that was requested before the edit."""
    web = RunningFleet(**pools(steady=2, burst=others), drain={"timeoutMinutes": 1})
    request_quarantine(web, vm(1), hours=48)
    web.edit(**pools(steady=0, burst=others))
    web.converge(minutes=30)
    assert (web.kinds(vm(1)), web.names("delete")) == (["drain"], [vm(2)])


def test_unapproved_edit_keeps_last_vm() -> None:
    """While the edit that empties a pool awaits its approval, its last VM that serves does not go into quarantine."""
    web = RunningFleet(replicas=12, drain={"timeoutMinutes": 1})
    request_quarantine(web, vm(1), hours=48)
    for serial in range(2, 13):
        web.region.make_unhealthy(vm(serial))
    web.edit(replicas=0)
    web.run(15)
    assert (web.stalled, web.serving) == ("ApprovalNeeded", {vm(1)})
