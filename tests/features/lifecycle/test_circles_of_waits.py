"""No work waits for other work that waits for it, and no two kinds of work undo each other."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import Any

import pytest

from controller.core.model import tags
from controller.core.model.hooks import HookCall, HookResult
from controller.core.model.tags import FORMER_POOL, POOL
from controller.spec.values import Action
from providers.base import Health, LockLevel, PowerOperation, TagChange
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    Cure,
    ExtensionFault,
    LockFault,
    TemplateOutcome,
)
from tests.features.lifecycle.test_lifecycle_cases_templates import LARGE, resize
from tests.features.lifecycle.test_promises import Web
from tests.harness.running_fleet import NEW, OLD, RunningFleet, pools, quick, template, vm
from tests.harness.slot_fleet import SlotFleet
from tests.harness.tangled_fleet import DrainingFleet, TangledFleet, degrade, set_health
from tests.harness.thorough import one_in

pytestmark = pytest.mark.slow

RESTART = {"id": "restart-1", "do": "Restart", "members": "all"}
NO_SURGE = quick(maxSurge=0, maxUnavailable=1)
DRAIN = {"timeoutMinutes": 1}
A_DAY = 25 * 60


@pytest.mark.parametrize("kind", [TangledFleet, DrainingFleet])
@pytest.mark.parametrize("seed", one_in(100, range(500)))
def test_tangled_work_ends(seed: int, kind: type[TangledFleet]) -> None:
    """Any work among any obstacles ends or stalls without a deadlock, and ends when the obstacles are removed."""
    tangled = kind(seed)
    assert next(tangled.faults(), None) is None, "\n".join(tangled.story)


@pytest.mark.parametrize("age", [0, A_DAY], ids=["young", "old"])
def test_down_vm_needs_no_turn(age: int) -> None:
    """An unhealthy VM gets an operation first, because the VM whose turn it is waits for it."""
    web = RunningFleet(update=NO_SURGE)
    web.skip(age)
    web.region.make_unhealthy(vm(3), cured_by=Cure.RESTART)
    web.edit(operations=[RESTART])
    web.converge(60)
    assert web.names("restart") == [vm(3), vm(1), vm(2)]


def stalled_by_silent_vm() -> RunningFleet:
    """Return a fleet whose restart has stopped, because its third VM has no health report."""
    web = RunningFleet(update=NO_SURGE)
    web.skip(30)
    set_health(web, vm(3), Health.UNKNOWN)
    web.edit(operations=[RESTART])
    web.until(lambda: web.stalled, 40)
    return web


def test_silent_vm_needs_no_turn() -> None:
    """A VM without a health report gets an operation first, and the operation stops there if none comes."""
    web = stalled_by_silent_vm()
    assert (web.names("restart"), web.stalled) == ([vm(3)], "NotServing")


def test_rollout_replaces_silent_restarted_vm() -> None:
    """A VM that has not served since an operation is replaced by a later rollout, as an unhealthy one is."""
    web = stalled_by_silent_vm()
    web.edit(NEW)
    web.converge()
    assert (web.names("delete")[0], web.images) == (vm(3), {NEW: 3})


def test_silent_vm_takes_the_step() -> None:
    """A VM that stays without a health report takes the step of a rollout from a marked one that waits for it."""
    web = RunningFleet(update=NO_SURGE)
    web.skip(30)
    web.edit(NEW)
    web.until(lambda: web.disruption_records)
    silent = min(web.vms.keys() - web.disruption_records.keys())
    set_health(web, silent, Health.UNKNOWN)
    web.until(lambda: web.sent("delete"), 30)
    assert web.names("delete") == [silent]


def test_dead_vm_takes_the_step() -> None:
    """An unhealthy VM takes the step of a rollout from a marked one that is only silent, and that the floor keeps."""
    web = RunningFleet(update=NO_SURGE)
    web.skip(A_DAY)
    set_health(web, vm(1), Health.UNKNOWN)
    web.run(20)
    web.edit(NEW)
    web.until(lambda: web.disruption_records)
    web.region.make_unhealthy(vm(3))
    web.missing = 1
    web.until(lambda: web.sent("delete"), 30)
    assert web.names("delete") == [vm(3)]


def test_vm_without_quota_holds_no_step() -> None:
    """Regular VMs that can get no successor leave the step to a Spot VM, and then the rollout is stuck and names the quota."""
    web = RunningFleet(update=NO_SURGE, spot={"baseRegular": 2, "evictionPolicy": "Delete"})
    web.scenario(quotas={"cores": 0})
    web.skip(A_DAY)
    web.edit(NEW)
    web.until(lambda: web.stalled, 30)
    assert (web.images[NEW], web.stalled, web.waits) == (1, "RolloutStuck", {"Quota"})


def test_impossible_restart_holds_no_place() -> None:
    """A restart that a stopped VM rules out leaves the budget and the step of a rollout to a VM that can be replaced."""
    web = RunningFleet(update=quick(maxSurge=1))
    web.missing = 1
    web.skip(A_DAY)
    web.by_hand(vm(3), PowerOperation.DEALLOCATE)
    web.ask(vm(1), action=Action.RESTART)
    web.edit(NEW)
    web.until(lambda: web.sent("delete"), 20)
    assert (web.names("delete"), web.sent("restart")) == ([vm(2)], [])


def test_changed_vm_keeps_its_step() -> None:
    """A VM that has got a part of a change in place counts against the step, also while a request for it cannot proceed."""
    web = RunningFleet(replicas=4, update=quick(30, maxSurge=3))
    web.missing = 2
    web.edit(template=template(userData={"inline": "new"}))
    web.until(lambda: web.sent("userData"))
    (first,) = web.names("userData")
    web.by_hand(vm(4), PowerOperation.DEALLOCATE)
    web.ask(first, action=Action.RESTART)
    web.run(15)
    assert web.names("userData") == [first]


def test_next_change_in_place_takes_turns() -> None:
    """A rollback has changed two VMs together, because one was down. When both serve, a further edit changes one at a time."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=1, maxUnavailable=0, steps=[]))
    web.missing = 2

    def being_changed() -> int:
        return sum(">" in found.tags[tags.TEMPLATE] for found in web.vms.values())

    web.edit(template=template(userData={"inline": "first"}))
    web.until(lambda: len(web.sent("userData")) == 2)
    down = web.names("userData")[-1]
    set_health(web, down, Health.UNHEALTHY)
    web.until(lambda: being_changed() == 2)
    web.until(lambda: not being_changed())
    set_health(web, down, Health.HEALTHY)
    web.edit(template=template(userData={"inline": "second"}))
    web.until(lambda: being_changed() > 1 or web.last.converged)
    assert being_changed() == 0


def test_half_changed_vm_uses_the_budget() -> None:
    """A VM that fails during a change in place counts against the budget, also after its record was lost."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=0, maxUnavailable=1, steps=[]))
    web.missing = 2
    web.edit(template=template(userData={"inline": "new"}))
    web.until(lambda: len(web.sent("userData")) == 4)
    first, *_, last = web.names("userData")
    set_health(web, last, Health.UNHEALTHY)
    web.write_tags({name: value for name, value in web.tags.items() if name != tags.LEAVING})
    web.ask(first, action=Action.RESTART)
    web.one_pass()
    waits = {work.instance: work.waits and work.waits.reason for work in web.plan.disruptions}
    assert waits[first] == "Budget"


def test_operation_stops_in_a_meltdown() -> None:
    """While all voters fail their probe, an operation stops at the first, because nothing shows that a VM survives it."""
    web = RunningFleet(quorum={})
    for name in web.vms:
        web.region.make_unhealthy(name)
    web.edit(operations=[RESTART])
    web.run(20)
    assert len(web.sent("restart")) == 1


def test_dead_vm_stops_no_operation() -> None:
    """A VM that was down before an operation says nothing about it, so the others get it too."""
    web = RunningFleet(replicas=2, drain=DRAIN)
    web.missing = 1
    web.region.make_unhealthy(vm(1))
    web.skip(A_DAY)
    web.edit(operations=[RESTART])
    web.until(lambda: web.names("restart") == [vm(1), vm(2)], 60)


def test_failed_start_gets_no_maintenance() -> None:
    """Maintenance passes over a VM that Azure could not start, and does not hide that it needs a person."""
    web = RunningFleet(update=NO_SURGE)
    web.skip(A_DAY)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(5)
    web.scenario(capacity=(CapacityLimit(0),))
    web.by_hand(vm(1), PowerOperation.START)
    web.skip(5)
    web.region.offer_maintenance(vm(1))
    web.run(2)
    assert (web.disruption_records, web.stalled) == ({}, "InstancesFailed")


@pytest.mark.parametrize(
    ("edit", "reason"),
    [
        ({"operations": [RESTART]}, "RequestRefused"),
        ({"template": template(userData={"inline": "new"})}, "RolloutStuck"),
    ],
    ids=["operation", "update"],
)
def test_missing_right_stalls(edit: dict[str, object], reason: str) -> None:
    """Work on all VMs that the identity has no right to do stalls its fleet, and says so."""
    web = RunningFleet(update=NO_SURGE, template=template(userData={"inline": "old"}))
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.FORBIDDEN, times=99),))
    web.edit(**edit)
    web.run(10)
    assert (web.stalled, "AuthorizationFailed" in web.said) == (reason, True)


def test_deallocated_vm_makes_no_deadlock() -> None:
    """If the floor keeps silent VMs because a person has deallocated another, that VM is the cause, and no circle of waits."""
    web = RunningFleet(update=quick(maxSurge=0, maxUnavailable=1, steps=[]))
    web.skip(A_DAY)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    for name in (vm(2), vm(3)):
        set_health(web, name, Health.UNKNOWN)
    web.edit(NEW)
    web.run(30)
    assert (web.stalled, web.sent("delete")) == ("Availability", [])


def test_surge_passes_to_a_silent_vm() -> None:
    """A VM whose successor serves does not wait for a silent VM of another pool that needs the surge for its own."""
    web = RunningFleet(**pools(front=2, back=2), update=quick(maxSurge=1))
    web.missing = 1
    by_pool = {found.tags[tags.POOL]: name for name, found in web.vms.items()}
    web.skip(30)
    web.ask(by_pool["front"])
    web.until(lambda: web.sent("create"))
    set_health(web, by_pool["back"], Health.UNKNOWN)
    web.ask(by_pool["back"])
    web.converge(60)
    assert web.names("delete") == [by_pool["front"], by_pool["back"]]


def test_silent_vm_exceeds_the_proven_surge() -> None:
    """If a refusal has narrowed the surge to the successor of another VM, a silent VM that the other one waits for still gets its own."""
    web = RunningFleet(update=quick(maxSurge=2, steps=[]))
    web.missing = 1
    web.skip(A_DAY)
    until = web.region.clock.elapsed + 8 * 60
    web.scenario(capacity=(CapacityLimit(1, web.vms[vm(2)].zone, until=until),))
    web.ask(vm(1), vm(2))
    web.until(lambda: web.sent("create"))
    set_health(web, vm(2), Health.UNKNOWN)
    web.converge(40)
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_silent_voter_gets_the_surge() -> None:
    """A restart that the majority refuses leaves the surge to a silent voter of another pool, whose vote it waits for."""
    web = RunningFleet(
        **pools(front=2, back=1), quorum={}, update=quick(maxSurge=2, maxUnavailable=0)
    )
    web.missing = 1
    web.skip(A_DAY)
    web.edit(operations=[RESTART])
    web.until(lambda: web.sent("create"))
    (marked,) = web.disruption_records
    pool = web.vms[marked].tags[tags.POOL]
    silent = min(name for name, found in web.vms.items() if found.tags[tags.POOL] != pool)
    set_health(web, silent, Health.UNKNOWN)
    web.until(lambda: web.sent("restart"), 40)
    assert web.names("restart") == [silent]


def test_leftover_vm_uses_the_surge() -> None:
    """While the additional VM of a restart in one pool is being drained, another pool gets none."""
    web = RunningFleet(**pools(a=1, b=1), update=quick(maxSurge=1), drain=DRAIN)
    web.edit(operations=[RESTART])
    web.converge()
    assert max(done.zones.total() for done in web.passes) == 3
    assert len(web.sent("restart")) == 2


def test_scale_in_undoes_no_restart() -> None:
    """A scale-in that the floor stops does not take over the drain of a restart, only to undo it."""
    web = SlotFleet(drain=DRAIN)
    web.skip(30)
    set_health(web, web.slots["1"].name, Health.UNKNOWN)
    surplus = web.slots["3"].name
    web.edit(replicas=2)
    web.ask(surplus, action=Action.RESTART)
    web.run(15)
    assert web.kinds(surplus) == ["drain", "restart", "restore"]


def test_scale_in_takes_a_drained_vm() -> None:
    """A VM that a person has drained stands in for no silent one, so a scale-in deletes it."""
    web = RunningFleet(update=NO_SURGE, drain=DRAIN)
    web.ask(vm(1), action=Action.DRAIN)
    web.run(5)
    set_health(web, vm(2), Health.UNKNOWN)
    web.edit(replicas=2)
    web.run(8)
    assert web.names("delete") == [vm(1)]


def test_scale_in_awaits_a_requested_drain() -> None:
    """A VM whose drain is only recorded still has traffic, so the floor keeps it until that has been stopped."""
    web = RunningFleet(update=NO_SURGE)
    web.ask(vm(1), action=Action.DRAIN)
    web.until(lambda: web.disruption_records and web.disruption_records[vm(1)].drained_at)
    assert vm(1) in web.serving
    set_health(web, vm(2), Health.UNKNOWN)
    web.edit(replicas=2)
    web.run(8)
    assert web.kinds(vm(1)) == ["drain", "delete"]


@pytest.mark.parametrize("reason", ["Expired", "Misplaced"])
def test_replacement_ends_a_failed_repair(reason: str) -> None:
    """A dead VM that is due for replacement after its repair has failed is replaced, and not restarted again."""
    web = RunningFleet(replicas=6, repair={"actions": ["Restart"], "graceMinutes": 1})
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.stalled == "RepairFailed", 40)
    web.skip(A_DAY)
    if reason == "Expired":
        web.edit(update=quick(expireAfterDays=1))
    else:
        placement = {"zones": ["1", "2", "3"], "exclude": [web.vms[vm(1)].zone]}
        web.edit(placement=placement, rebalance={"cooldownMinutes": 1})
    web.until(lambda: vm(1) not in web.vms, 20)
    assert web.names("restart") == [vm(1)]


@pytest.mark.parametrize("reason", ["Drifted", "Expired", "Misplaced"])
def test_dead_vm_needs_no_window(reason: str) -> None:
    """A dead VM that is due for replacement is replaced while the windows are closed, and the healthy ones wait."""
    web = RunningFleet(repair={"actions": ["Restart"], "graceMinutes": 1}, update=quick())
    web.skip(A_DAY)
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.stalled == "RepairFailed", 40)
    closed = quick(windows={"deny": [{"from": "13:00", "until": "15:00", "timeZone": "UTC"}]})
    placement = {"zones": ["1", "2", "3"], "exclude": [web.vms[vm(1)].zone]}
    edits = {
        "Drifted": {"image": NEW},
        "Expired": {"update": closed | {"expireAfterDays": 1}},
        "Misplaced": {"placement": placement, "rebalance": {"cooldownMinutes": 1}},
    }
    web.edit(**{"update": closed, **edits[reason]})
    web.run(30)
    assert (web.names("delete"), web.stalled) == ([vm(1)], None)


def test_rebalancing_resets_no_repair() -> None:
    """A dead VM in an excluded zone is restarted once and then replaced, although no VM can be created to rebalance it."""
    repair = {"actions": ["Restart", "Replace"], "graceMinutes": 1}
    web = RunningFleet(repair=repair, drain={"timeoutMinutes": 3})
    web.skip(A_DAY)
    web.missing = 1
    web.scenario(quotas={"cores": 0})
    web.region.make_unhealthy(vm(1))
    placement = {"zones": ["1", "2", "3"], "exclude": [web.vms[vm(1)].zone]}
    web.edit(placement=placement, rebalance={"cooldownMinutes": 1})
    web.run(40)
    assert (web.names("restart"), web.names("delete")) == ([vm(1)], [vm(1)])


def test_pending_cancel_hides_no_stall() -> None:
    """A dead VM that gets no successor stalls its fleet, although its hook never finishes putting it back."""
    repair = {"actions": ["Redeploy", "Replace"], "graceMinutes": 1}
    drain = {"timeoutMinutes": 10, "hooks": ["node"]}
    web = RunningFleet({"node": HookResult.PENDING}, repair=repair, drain=drain)
    web.skip(A_DAY)
    web.missing = 1
    web.scenario(quotas={"cores": 0})
    web.region.make_unhealthy(vm(1))
    web.run(30 + web.fleet.update.progress_deadline_minutes)
    assert web.stalled == "Quota"
    web.scenario(quotas={"cores": 100})
    web.converge()
    assert web.names("redeploy", "delete") == [vm(1), vm(1)]


def _with_pending_cancel() -> RunningFleet:
    """Return a fleet whose first VM has just been restarted, and whose hook answers pending from now on."""
    web = RunningFleet({"node": HookResult.DONE}, drain={"timeoutMinutes": 10, "hooks": ["node"]})
    web.missing = 1
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    web.hooks.scripts["node"] = HookResult.PENDING
    return web


def test_pending_cancel_has_a_deadline() -> None:
    """A hook that does not finish putting a restarted VM back stalls the fleet after the progress deadline, until it is done."""
    web = _with_pending_cancel()
    web.run(15)
    assert not web.stalled
    web.run(15)
    assert web.stalled == "DrainStuck"
    assert vm(1) not in web.serving
    web.hooks.scripts["node"] = HookResult.DONE
    web.converge()
    assert vm(1) in web.serving


def _single_passes(web: RunningFleet, minutes: int) -> None:
    for _ in range(minutes // 5):
        web.skip(5)
        web.new_process()
        web.one_pass()


@pytest.mark.parametrize("was_off", [False, True])
def test_single_passes_time_a_pending_cancel(was_off: bool) -> None:
    """Single passes report a Cancel that has been pending for the progress deadline since its VM last began to run."""
    web = _with_pending_cancel()
    if was_off:
        _single_passes(web, 15)
        web.by_hand(vm(1), PowerOperation.DEALLOCATE)
        _single_passes(web, 30)
        web.by_hand(vm(1), PowerOperation.START)
    _single_passes(web, 20)
    assert not web.stalled
    _single_passes(web, 20)
    assert web.stalled == "DrainStuck"
    web.hooks.scripts["node"] = HookResult.DONE
    _single_passes(web, 10)
    assert vm(1) in web.serving
    assert "<" not in web.tags.get(tags.DISRUPTIONS, "")


def test_request_inherits_a_recorded_drain() -> None:
    """A person replaces a VM whose drain a scale-in has only recorded. It serves again while the other VM is replaced first."""
    drain = {"timeoutMinutes": 1, "hooks": ["node"]}
    web = RunningFleet({"node": HookResult.DONE}, replicas=2, drain=drain)
    web.ask(vm(1))
    web.edit(replicas=1)
    web.one_pass()
    assert web.disruption_records[vm(2)].is_provisional
    web.ask(vm(2))
    web.converge()
    assert list(web.vms) == [vm(3)]


def test_drained_request_behind_a_silent_vm() -> None:
    """A drained VM whose request waits for the replacement of a silent one serves again, so that both are replaced."""
    drain = {"timeoutMinutes": 10, "hooks": ["node"]}
    web = RunningFleet({"node": HookResult.PENDING}, replicas=2, drain=drain)
    web.missing = 1
    web.edit(replicas=1)
    web.run(3)
    assert web.serving == {vm(1)}
    web.ask(vm(2), vm(1))
    set_health(web, vm(1), Health.UNKNOWN)
    web.run(1)
    web.hooks.scripts["node"] = HookResult.DONE
    web.converge(60)
    assert list(web.vms) == [vm(3)]


def test_persons_drain_behind_a_silent_vm() -> None:
    """A silent VM is replaced although the request for a VM that a person has drained waits behind it."""
    web = RunningFleet(replicas=3, drain={"timeoutMinutes": 1})
    web.missing = 2
    web.ask(vm(3), action=Action.DRAIN)
    web.run(3)
    web.ask(vm(1), vm(3))
    set_health(web, vm(1), Health.UNKNOWN)
    web.converge(60)
    assert (list(web.vms), web.sent("restore")) == ([vm(2), vm(4), vm(5)], [])


@pytest.mark.parametrize("action", [Action.RESTART, Action.REIMAGE, Action.DEALLOCATE])
def test_no_wait_for_a_drained_vm(action: Action) -> None:
    """A replacement does not wait for a VM that a person has drained, whose next request leaves it drained."""
    web = RunningFleet(replicas=3, drain={"timeoutMinutes": 1})
    web.missing = 1
    web.ask(vm(3), action=Action.DRAIN)
    web.run(3)
    web.ask(vm(1))
    web.one_pass()
    web.ask(vm(3), action=action)
    web.until(lambda: action.lower() in web.kinds(vm(3)) and web.sent("delete"), 60)
    assert (web.names("delete"), web.sent("restore")) == ([vm(1)], [])


def test_drained_surplus_is_no_substitute() -> None:
    """A scale-in deletes the drained VM that the spec names, although the replacement of another is requested meanwhile."""
    web = RunningFleet(replicas=4, drain={"timeoutMinutes": 20})
    web.missing = 1
    web.ask(vm(4), action=Action.DRAIN)
    web.run(2)
    web.edit(replicas=3, scaleIn={"remove": [vm(4)]})
    web.run(1)
    web.missing = 0
    web.ask(vm(1))
    web.converge(60)
    assert web.names("delete") == [vm(4), vm(1)]


def _beside_drained_vm() -> RunningFleet:
    """Return a fleet of six VMs with a surge of two, whose last VM a person has drained."""
    web = RunningFleet(replicas=6, update=quick(maxSurge=2, maxUnavailable=0))
    web.missing = 1
    web.ask(vm(6), action=Action.DRAIN)
    web.run(3)
    return web


def test_successors_stay_beside_a_drained_vm() -> None:
    """Two replacements beside a VM that a person has drained create two VMs, and delete only the two that they replace."""
    web = _beside_drained_vm()
    web.ask(vm(1), vm(2))
    web.run(20)
    assert sorted(web.names("delete")) == [vm(1), vm(2)]
    assert web.names("create") == [vm(7), vm(8)]


def test_drained_vm_takes_no_surge() -> None:
    """A second replacement gets its successor while the first one drains, although a person has drained a third VM."""
    web = _beside_drained_vm()
    web.edit(drain={"timeoutMinutes": 20})
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    web.ask(vm(2))
    web.run(10)
    assert (web.names("create"), web.names("delete")) == ([vm(7), vm(8)], [])


def test_reimage_of_a_deallocated_vm() -> None:
    """A request to reimage a deallocated VM is not sent, stalls the fleet, and holds up no replacement."""
    web = RunningFleet(replicas=3)
    web.missing = 1
    web.ask(vm(3), action=Action.DEALLOCATE)
    web.run(4)
    web.ask(vm(1))
    web.one_pass()
    web.ask(vm(3), action=Action.REIMAGE)
    web.run(60)
    assert (web.names("delete"), web.last.error_messages) == ([vm(1)], ())
    assert web.stalled


def test_scale_in_names_the_failing_cancel() -> None:
    """If a scale-in waits for a VM that a failing hook does not put back, the hook is the reason for the stall."""
    drain = {"timeoutMinutes": 10, "hooks": ["node"]}
    web = RunningFleet({"node": HookResult.FAILED}, replicas=4, drain=drain)
    web.missing = 3
    only_one_of_its_zone = {"remove": [vm(2)]}
    for replicas, scale_in in ((3, only_one_of_its_zone), (4, None), (3, None)):
        web.edit(replicas=replicas, scaleIn=scale_in)
        web.run(4)
    assert "other VMs must get connections first" in web.said
    assert web.stalled == "DrainStuck"


def test_cancel_deadline_restarts_with_vm() -> None:
    """A hook that was not called while its VM was off for an hour has the whole progress deadline to put it back."""
    web = _with_pending_cancel()
    web.run(4)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.run(60)
    web.by_hand(vm(1), PowerOperation.START)
    web.run(15)
    assert not web.stalled
    web.run(15)
    assert web.stalled == "DrainStuck"


def test_degraded_vm_waits_for_its_window() -> None:
    """An expired VM with a failed operation may serve, so it is replaced only in the next window, and needs no person shortly before."""
    closed = {"deny": [{"from": "11:00", "until": "15:00", "timeZone": "UTC"}]}
    web = RunningFleet(update=quick(windows=closed, expireAfterDays=1))
    web.missing = 1
    web.skip(A_DAY)
    degrade(web, vm(1))
    web.run(40)
    assert web.stalled == "InstancesFailed"
    web.until(lambda: web.stalled is None, 180)
    assert (web.requests, f"{web.region.clock.now:%H:%M}"[:4]) == ([], "14:5")
    web.until(lambda: vm(1) not in web.vms)


def test_meltdown_deletes_no_expired_vm() -> None:
    """Expired VMs that wait for a window are not replaced because all of them fail their probes at once."""
    closed = {"deny": [{"from": "11:00", "until": "18:00", "timeZone": "UTC"}]}
    update = quick(windows=closed, expireAfterDays=1)
    web = RunningFleet(replicas=6, repair={"graceMinutes": 2}, update=update)
    web.skip(A_DAY)
    web.region.make_unhealthy()
    web.run(30)
    assert (web.sent("create", "delete"), web.stalled) == ([], "Meltdown")


def test_blocked_replacement_keeps_a_failed_repair() -> None:
    """A dead VM that has expired and can get no successor is restarted only once."""
    repair = {"actions": ["Restart"], "graceMinutes": 1}
    web = RunningFleet(replicas=6, repair=repair, update=quick(expireAfterDays=1))
    web.scenario(quotas={"cores": 0})
    web.skip(A_DAY)
    web.region.make_unhealthy(vm(1))
    web.run(30)
    assert web.names("restart", "delete") == [vm(1)]
    assert "RepairFailed" in web.waits


def test_vms_joining_empty_pool_get_replaced() -> None:
    """The VMs of a removed pool that join an empty pool with another size get that size, as they do in a new pool."""
    small = {"name": "small", "replicas": 2, "sizes": ["Standard_D2s_v5"], "template": template()}
    large = small | {"name": "large", "sizes": ["Standard_E2s_v5"]}
    spec = pools() | {"pools": [small, large | {"replicas": 0}]}
    web = RunningFleet(update=quick(), **spec)
    web.missing = 2
    web.edit(pools=[large])
    web.converge(60)


def test_dead_vm_goes_for_its_successor() -> None:
    """A dead VM is deleted once one that serves has the tag of its successor, although its pool lacks others that it cannot get."""
    web = RunningFleet(replicas=4, repair={"graceMinutes": 1, "actions": ["Replace"]})
    web.skip(120)
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(replicas=6)
    web.run(30)
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.disruption_records)
    web.by_hand(vm(4), TagChange({tags.REPLACES: vm(1)}))
    web.until(lambda: vm(1) not in web.vms, 5)
    assert web.serving == {vm(2), vm(3), vm(4)}


def test_broken_surge_lowers_no_floor() -> None:
    """A silent VM that waits for the surge lets no VM go that serves in its stead, if the additional VM is broken."""
    placement = {"zones": ["1", "2", "3"], "maxSkew": 3}
    web = RunningFleet(
        update=quick(maxSurge=1), drain=DRAIN, placement=placement, **pools(a=2, b=2)
    )
    web.skip(30)
    set_health(web, vm(3), Health.UNKNOWN)
    web.region.make_unhealthy(vm(5))
    web.ask(vm(1))
    web.run(8)
    web.ask(vm(3))
    web.run(20)
    web.edit(**pools(a=1, b=2))
    web.until(lambda: web.sent("drain"), 5)
    assert web.names("drain") == [vm(5)]


def test_locked_hung_successor_gets_no_other() -> None:
    """A successor whose creation hangs under a lock still uses the surge, and the replacement ends when the lock is gone."""
    web = RunningFleet(update=quick(maxSurge=1))
    lock = LockFault(LockLevel.CAN_NOT_DELETE, instance=vm(4), at=600, until=3600)
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK),), locks=(lock,))
    web.ask(vm(1))
    web.run(45)
    assert (web.names("create", "delete"), web.stalled) == ([vm(4)], "Locked")
    web.converge()
    assert web.serving == {vm(2), vm(3), vm(5)}


@pytest.mark.parametrize("seconds", [20, 60])
def test_scale_in_and_replacement_never_alternate(seconds: int) -> None:
    """If the floor can spare one VM, a scale-in and a replacement do not begin and withdraw their drains for ever."""
    web = RunningFleet(replicas=5, update=quick(), drain=DRAIN, placement={"zones": ["1"]})
    web.pass_seconds = seconds
    web.skip(A_DAY)
    web.region.make_unhealthy(vm(1))
    web.hold(vm(1))
    web.run(30)
    web.ask(vm(5))
    web.one_pass()
    web.edit(replicas=3)
    web.run(20)
    assert (web.names("delete"), len(web.serving), web.stalled) == ([vm(5)], 3, "Held")


@pytest.mark.parametrize("is_leftover", [False, True])
def test_surge_passes_to_a_later_step(*, is_leftover: bool) -> None:
    """A VM whose successor serves waits for no silent VM of another pool, also if that belongs to a later step of its rollout."""
    web = RunningFleet(**pools(front=8, back=3), update=quick(maxSurge=1))
    web.missing = 2
    front, back = (
        [name for name, found in web.vms.items() if found.tags[POOL] == pool]
        for pool in ("front", "back")
    )
    web.skip(30)
    web.ask(front[0])
    web.until(lambda: web.sent("create"))
    for name in back[:2]:
        set_health(web, name, Health.UNKNOWN)
    if is_leftover:
        web.by_hand(back[1], TagChange({tags.REPLACES: back[0]}))
    web.edit(pools=pools(front=8)["pools"] + pools(NEW, back=3)["pools"])
    web.converge()
    assert web.names("delete")[0] == front[0]
    assert sorted(web.names("delete")[1:]) == back


def test_surplus_vms_lower_no_floor() -> None:
    """A replacement waits for a new VM of another pool, although its own pool has surplus VMs that are off for good."""
    web = Web(**pools(a=5, b=1), update=quick(maxSurge=1))
    web.missing = 2
    asked, *others = (name for name, found in web.vms.items() if found.tags[POOL] == "a")
    web.hold(*others)
    for name in others[:2]:
        web.by_hand(name, PowerOperation.DEALLOCATE)
    web.skip(10)
    web.ask(asked)
    web.one_pass()
    web.edit(**pools(a=2, b=2))
    web.until(lambda: web.sent("delete"))
    assert web.serving_by_pool() == {"a": 2, "b": 2, None: 4}


def test_silent_vms_in_two_pools() -> None:
    """An old VM that is silent is replaced, although a young one of another pool never reports either."""
    web = RunningFleet(update=quick(maxSurge=0, maxUnavailable=1), **pools(a=2, b=1))
    web.skip(A_DAY)
    web.missing = 2
    set_health(web, vm(1), Health.UNKNOWN)
    web.edit(**pools(a=2, b=2))
    web.one_pass()
    set_health(web, vm(4), Health.UNKNOWN)
    web.run(30)
    web.ask(vm(1))
    web.until(lambda: web.sent("delete"), 30)
    assert web.names("delete") == [vm(1)]


def test_degraded_vm_beside_a_silent_pool() -> None:
    """A VM with a failed extension is replaced, although a young one of another pool never reports."""
    web = RunningFleet(update=quick(maxSurge=0, maxUnavailable=1), **pools(a=2, b=2))
    web.missing = 2
    web.scenario(extensions=(ExtensionFault(times=1),))
    web.edit(**pools(a=2, b=3))
    set_health(web, vm(1), Health.UNKNOWN)
    web.run(30)
    web.ask(vm(5))
    web.until(lambda: web.sent("delete"), 30)
    assert web.names("delete") == [vm(5)]


def test_leftover_substitute_keeps_the_quorum() -> None:
    """A silent voter is deleted if the leftover substitute of another one serves in its zone."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=1))
    web.skip(A_DAY)
    ((fullest, _),) = web.zones.most_common(1)
    silent, substitute = sorted(name for name in web.vms if web.vms[name].zone == fullest)
    original = min(web.vms.keys() - {silent, substitute})
    web.by_hand(substitute, TagChange({tags.REPLACES: original}))
    set_health(web, silent, Health.UNKNOWN)
    web.edit(replicas=3, quorum={})
    web.ask(silent)
    web.converge()
    assert web.names("create", "delete") == [silent]


def test_silent_substitute_goes_before_needed_voter() -> None:
    """A silent voter that its zone needs gets a successor after the silent leftover substitute in another zone is deleted."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=1))
    web.skip(A_DAY)
    web.missing = 1
    ((fullest, _),) = web.zones.most_common(1)
    original, substitute = sorted(name for name in web.vms if web.vms[name].zone == fullest)
    needed = min(web.vms.keys() - {original, substitute})
    web.ask(needed)
    web.until(lambda: web.disruption_records[needed].asks_for_successor)
    web.by_hand(substitute, TagChange({tags.REPLACES: original}))
    for name in (needed, substitute):
        set_health(web, name, Health.UNKNOWN)
    web.edit(replicas=3, quorum={})
    web.converge()
    assert web.names("delete") == [substitute, needed]
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_own_substitute_keeps_no_voter_unmarked() -> None:
    """A rollout replaces a silent voter that its zone needs, although its own substitute serves in another zone."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=1))
    web.skip(A_DAY)
    ((fullest, _),) = web.zones.most_common(1)
    substitute = max(name for name in web.vms if web.vms[name].zone == fullest)
    needed = min(name for name in web.vms if web.vms[name].zone != fullest)
    web.by_hand(substitute, TagChange({tags.SUBSTITUTE_FOR: needed}))
    set_health(web, needed, Health.UNKNOWN)
    web.edit(NEW, replicas=3, quorum={}, update=quick(maxSurge=2))
    web.converge()
    assert web.images == {NEW: 3}
    assert web.zones == {"1": 1, "2": 1, "3": 1}


class _WithSpare(RunningFleet):
    def ceiling(self) -> int:
        return super().ceiling() + len(self.fleet.pools)


class _WithHeldSurplus(_WithSpare):
    def ceiling(self) -> int:
        return super().ceiling() + 3


def _silence_beside_substitute(web: RunningFleet, pool: str) -> str:
    """Make one of the four VMs of a pool a leftover substitute. Silence a VM that is alone in its zone, and return it."""
    own = {name: found.zone for name, found in web.vms.items() if found.tags[tags.POOL] == pool}
    ((fullest, _),) = Counter(own.values()).most_common(1)
    original, substitute = sorted(name for name in own if own[name] == fullest)
    needed = min(own.keys() - {original, substitute})
    web.by_hand(substitute, TagChange({tags.REPLACES: original}))
    set_health(web, needed, Health.UNKNOWN)
    return needed


@pytest.mark.parametrize("is_quorum", [True, False])
def test_substitute_leaves_no_zone_empty(*, is_quorum: bool) -> None:
    """If a leftover substitute takes the place of a dead VM that its zone needs, that zone gets a VM again."""
    web = (RunningFleet if is_quorum else _WithSpare)(**pools(a=4), update=quick(maxSurge=1))
    web.skip(A_DAY)
    needed = _silence_beside_substitute(web, "a")
    web.edit(**pools(a=3) | {"quorum": {}} if is_quorum else pools(a=2) | {"spare": "Zone"})
    web.ask(needed)
    web.by_hand(needed, PowerOperation.DEALLOCATE)
    web.converge()
    assert web.zones == {"1": 1, "2": 1, "3": 1}
    assert web.names("delete") == [needed, vm(4)]


@pytest.mark.parametrize("is_quorum", [True, False])
def test_needed_substitute_outlasts_move(*, is_quorum: bool) -> None:
    """A leftover substitute that is alone in its zone stays, so that one move is enough."""
    web = (RunningFleet if is_quorum else _WithSpare)(**pools(a=4), update=quick(maxSurge=1))
    web.skip(A_DAY)
    web.by_hand(vm(3), TagChange({tags.REPLACES: vm(1)}))
    web.edit(**pools(a=3) | {"quorum": {}} if is_quorum else pools(a=2) | {"spare": "Zone"})
    web.ask(vm(2))
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.converge()
    assert vm(3) in web.vms
    assert (web.zones, web.names("create")) == ({"1": 1, "2": 1, "3": 1}, [vm(5)])


def test_owed_move_keeps_no_tag_elsewhere() -> None:
    """A substitute with a place of its own loses its tag, although another pool waits for a move to a full zone."""
    web = _WithSpare(**pools(a=4, b=2), update=quick(maxSurge=1))
    web.skip(A_DAY)
    needed = _silence_beside_substitute(web, "a")
    web.scenario(capacity=(CapacityLimit(0, zone=web.vms[needed].zone),))
    web.edit(**pools(a=2, b=1), spare="Zone")
    web.ask(needed)
    web.by_hand(needed, PowerOperation.DEALLOCATE)
    web.run(10)
    original, substitute = sorted(name for name in web.vms if web.vms[name].tags[POOL] == "b")
    web.by_hand(substitute, TagChange({tags.REPLACES: original}))
    web.run(30)
    assert tags.REPLACES not in web.vms[substitute].tags


def test_serving_substitute_leaves_surge_for_move() -> None:
    """A silent VM that ``spare: Zone`` needs is replaced if the surge has room beside a leftover substitute that serves."""
    web = _WithSpare(**pools(a=4), update=quick(maxSurge=2, maxUnavailable=1))
    web.skip(A_DAY)
    needed = _silence_beside_substitute(web, "a")
    web.edit(**pools(a=2), spare="Zone")
    web.ask(needed)
    web.converge()
    assert needed not in web.vms
    assert web.zones == {"1": 1, "2": 1, "3": 1}


@pytest.mark.parametrize(("surge", "replaced"), [(2, 0), (3, 2), (4, 2)])
def test_moves_keep_surge_of_fleet(surge: int, replaced: int) -> None:
    """The leftover substitutes and the moves of two pools share the surge of the fleet."""
    web = _WithSpare(**pools(a=4, b=4), update=quick(maxSurge=surge))
    web.skip(A_DAY)
    silent = {_silence_beside_substitute(web, pool) for pool in "ab"}
    web.edit(**pools(a=2, b=2), spare="Zone")
    web.ask(*silent)
    web.run(60)
    assert max(done.zones.total() for done in web.passes) <= web.fleet.count + surge
    assert len(silent - web.vms.keys()) == replaced


@pytest.mark.parametrize("surge", [2, "50%"])
def test_held_surplus_uses_no_surge(surge: int | str) -> None:
    """VMs that a hold keeps from the scale-in of one pool leave the surge to a move in another."""
    web = _WithHeldSurplus(**pools(a=4, b=6), update=quick(maxSurge=surge, maxUnavailable=1))
    web.skip(A_DAY)
    web.hold(*(name for name, found in web.vms.items() if found.tags[tags.POOL] == "b"))
    needed = _silence_beside_substitute(web, "a")
    web.edit(**pools(a=2, b=2), spare="Zone")
    web.ask(needed)
    web.run(30)
    assert needed not in web.vms


@pytest.mark.parametrize("quorum", [None, {}])
def test_drained_vm_is_no_deadlock(quorum: dict[str, str] | None) -> None:
    """A VM that stays drained after its restart is named as the cause if a replacement waits for it, and its restart for that."""
    web = RunningFleet(update=NO_SURGE, quorum=quorum, drain={"timeoutMinutes": 1})
    web.skip(A_DAY)
    web.ask(vm(1), action=Action.DRAIN)
    web.run(8)
    set_health(web, vm(2), Health.UNKNOWN)
    web.ask(vm(2))
    web.run(2)
    web.ask(vm(1), action=Action.RESTART)
    web.run(60)
    assert web.stalled == "Availability"
    assert f"not available: {vm(1)}" in web.said


def test_edit_outlasts_unfinished_move() -> None:
    """A renamed and edited pool rolls out to its VM, although that counted towards another pool while a lock kept its old tag."""

    def renamed(new: int, other: int) -> list[object]:
        return [*pools(NEW, new=new)["pools"], *pools(other=other)["pools"]]

    web = RunningFleet(update=quick(0), **pools(old=1, other=1))
    web.missing = 2
    web.lock(vm(1), LockLevel.READ_ONLY)
    web.edit(pools=renamed(new=0, other=2))
    web.run(2)
    web.region.remove_lock(web.fleet.ref.instance_id(vm(1)))
    web.edit(pools=renamed(new=1, other=1))
    web.converge(60)
    assert web.images[NEW] == 1


def _with_locked_pool(old: int, **edited: int) -> RunningFleet:
    """Return a fleet after an edit that removes the pool ``old``, whose VMs cannot get new tags."""
    web = RunningFleet(update=quick(0), **pools(old=old, other=1))
    web.missing = 3
    for serial in range(1, old + 1):
        web.lock(vm(serial), LockLevel.READ_ONLY)
    web.edit(**pools(**edited))
    web.run(3)
    return web


@pytest.mark.parametrize(
    ("old", "before", "after"),
    [
        (2, {"new": 1, "other": 2}, {"new": 1, "other": 2}),
        (1, {"new": 0, "other": 2}, {"new": 1, "other": 2}),
        (1, {"new": 0, "other": 2}, {"new": 1, "other": 1}),
    ],
    ids=["split", "empty pool grows", "empty pool is joined"],
)
def test_pause_outlasts_unfinished_move(
    old: int, before: dict[str, int], after: dict[str, int]
) -> None:
    """The record of a removed pool, which is kept for its locked VMs, ends no pause of another pool."""
    web = _with_locked_pool(old, **before)
    web.command("pause")
    web.edit(**pools(**after))
    web.run(10)
    for serial in range(1, old + 1):
        web.region.remove_lock(web.fleet.ref.instance_id(vm(serial)))
    web.run(10)
    web.edit(**pools(NEW, **after))
    web.run(20)
    assert not web.images[NEW]

    web.command("resume")
    web.converge()
    assert set(web.images) == {NEW}


def test_paused_rollout_outlasts_split() -> None:
    """A locked VM takes its paused rollout to a third pool, also after another VM has handed it on."""
    web = RunningFleet(update=quick(0), **pools(old=2, other=1))
    web.missing = 3
    web.command("pause")
    web.lock(vm(1), LockLevel.READ_ONLY)
    for counts in ({"old": 2, "other": 1}, {"new": 1, "other": 2}, {"new": 1, "other": 1, "c": 1}):
        web.edit(**pools(NEW, **counts))
        web.run(3)
    web.region.remove_lock(web.fleet.ref.instance_id(vm(1)))
    web.run(10)
    assert {rollout.state for rollout in web.plan.rollouts} == {"Paused"}

    web.command("resume")
    web.converge()
    assert set(web.images) == {NEW}


def test_edit_outlasts_half_tagged_pool() -> None:
    """VMs that join an empty pool get its template, also if one has its new tag before the scale set records the rollout."""
    new = pools(NEW, new=2)["pools"][0]
    spec = pools(old=2)
    spec["pools"].append(new | {"replicas": 0})
    web = RunningFleet(update=quick(0), **spec)
    web.missing = 2
    web.edit(pools=[new])
    web.by_hand(vm(1), TagChange({POOL: "new", FORMER_POOL: "old"}))
    web.converge(60)
    assert web.images == {NEW: 2}


def test_reused_name_starts_no_rollout() -> None:
    """A pool takes nothing from a later one with its former name, also if a lock has kept that name on its VMs."""
    web = RunningFleet(update=quick(0), **pools(old=1))
    web.missing = 3
    web.edit(**pools(new=1))
    web.run(3)
    resize(web, vm(1), LARGE)
    web.lock(vm(1), LockLevel.READ_ONLY)
    web.edit(pools=[*pools(new=1)["pools"], *pools(NEW, old=0)["pools"]])
    web.run(8)
    web.edit(**pools(new=1))
    web.run(3)
    web.region.remove_lock(web.fleet.ref.instance_id(vm(1)))
    web.run(30)
    assert vm(1) not in web.names("delete")


@pytest.mark.parametrize("promise", [{"quorum": {}}, {"spare": "Zone", "replicas": 2}])
def test_held_successor_ends_the_replacement(promise: dict[str, Any]) -> None:
    """If a replacement is cancelled and its successor held, the rollout uses that VM and waits for no scale-in."""
    web = RunningFleet(**promise, update=quick(maxSurge=1))
    web.ceiling = lambda: 4
    web.edit(NEW)
    web.until(lambda: web.sent("install"))
    web.write_tags({name: value for name, value in web.tags.items() if name != tags.LEAVING})
    web.hold(vm(4))
    web.settle("Done")
    assert (web.images, set(web.zones.values())) == ({NEW: 3}, {1})
    assert len(web.sent("create")) == 3


def silence_one_elsewhere(web: RunningFleet) -> None:
    """Let a VM lose its health report once the first successor is created, in a zone without marked VMs."""
    web.missing = 1
    web.until(lambda: web.sent("create"))
    zones = {web.vms[name].zone for name in web.disruption_records}
    silent = min(name for name, found in web.vms.items() if found.zone not in zones)
    set_health(web, silent, Health.UNKNOWN)


@pytest.mark.parametrize("is_requested", [False, True])
def test_silent_voter_lets_a_replacement_end(*, is_requested: bool) -> None:
    """A silent voter that its zone needs waits for the only additional VM, instead of ending the replacement that has it."""
    web = RunningFleet(update=quick(maxSurge=1, steps=[]), quorum={})
    web.ask(*web.vms) if is_requested else web.edit(NEW)
    silence_one_elsewhere(web)
    web.converge()
    assert web.names("delete") == [vm(1), vm(2), vm(3)]
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_silent_vm_waits_for_the_spread() -> None:
    """A silent VM that only `maxSkew` needs in its zone lets the replacement end that has the surge, too."""
    web = RunningFleet(replicas=4, update=quick(0, maxSurge=1))
    web.missing = 1
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    set_health(web, vm(3), Health.UNKNOWN)
    web.settle("Done")
    assert web.names("delete")[:2] == [vm(1), vm(3)]
    assert (web.images, len(web.zones), len(web.sent("create"))) == ({NEW: 4}, 3, 4)


def silent_behind_last_proven(members: int | str = 1, **gate: str) -> RunningFleet:
    """Return three voters in a rollout. The second has its successor, and the third is silent and needs that surge."""
    steps = [{"members": members, "bakeMinutes": 30, **gate}]
    hooks = {"smoke": lambda _: HookResult.FAILED}
    web = RunningFleet(hooks, quorum={}, update=quick(maxSurge=1, steps=steps))
    web.missing = 1
    web.edit(NEW)
    web.until(lambda: len(web.sent("create")) == 2)
    set_health(web, vm(3), Health.UNKNOWN)
    return web


@pytest.mark.parametrize("members", [1, 2])
def test_last_proven_vm_frees_the_surge(members: int) -> None:
    """If a silent VM needs the surge, the last old VM that serves goes when the new ones have baked, and the rollout ends."""
    web = silent_behind_last_proven(members)
    web.run(30)
    assert vm(2) in web.serving
    web.settle("Done")
    assert (web.images, web.zones) == ({NEW: 3}, {"1": 1, "2": 1, "3": 1})


@pytest.mark.parametrize("is_paused", [False, True])
def test_silent_vm_skips_no_step(*, is_paused: bool) -> None:
    """The last old VM that serves stays for a failing gate and for a pause, although a silent one needs its surge."""
    web = silent_behind_last_proven("100%", **({} if is_paused else {"gate": "smoke"}))
    if is_paused:
        web.command("pause")
    web.run(90)
    assert vm(2) in web.serving


def test_requested_silent_vm_stops_no_step() -> None:
    """The rollout also ends if a person asks for the replacement of the silent VM."""
    web = silent_behind_last_proven()
    web.ask(vm(3))
    web.settle("Done")
    assert web.images == {NEW: 3}


def test_held_vm_is_not_the_last_proven() -> None:
    """A held old VM, which never gets a successor, does not keep the step from ending without a silent VM."""
    web = RunningFleet(replicas=4, update=quick(10, maxSurge=1))
    web.missing = 1
    web.hold(vm(1))
    web.edit(NEW)
    web.until(lambda: len(web.sent("create")) == 2)
    set_health(web, vm(3), Health.UNKNOWN)
    web.until(lambda: web.images[NEW] == len(web.vms) - 1 == 3)


@pytest.mark.parametrize(("replicas", "limits"), [(3, {}), (10, {"perHour": 1})])
def test_gate_sees_its_share(replicas: int, limits: dict[str, int]) -> None:
    """If all other old VMs go silent beside the first replacement, a gate is still called only with its share of new VMs."""
    new_at_gate = []

    def smoke(_: object) -> HookResult:
        new_at_gate.append(web.images[NEW])
        return HookResult.DONE

    steps = [{"members": 1, "bakeMinutes": 5}, {"members": "50%", "gate": "smoke"}]
    update = quick(maxSurge=1, steps=steps, **limits)
    web = RunningFleet({"smoke": smoke}, replicas=replicas, update=update)
    web.missing = replicas
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    for name in {vm(serial + 1) for serial in range(replicas)} - web.disruption_records.keys():
        set_health(web, name, Health.UNKNOWN)
    web.until(lambda: new_at_gate, 400)
    assert 2 * new_at_gate[0] >= replicas


@pytest.mark.parametrize("held", [(), (vm(4),)])
def test_silent_voter_goes_before_marked(held: tuple[str, ...]) -> None:
    """With `maxUnavailable`, a silent voter is replaced first, and the voter that had to wait for it keeps its successor."""
    web = RunningFleet(
        quorum={}, drain={"timeoutMinutes": 1}, update=quick(0, maxSurge=1, maxUnavailable=1)
    )
    web.edit(NEW)
    web.until(lambda: web.sent("install"))
    set_health(web, vm(2), Health.UNKNOWN)
    web.hold(*held)
    web.settle("Done")
    assert web.names("delete") == [vm(2), vm(1), vm(3)]
    assert web.zones == {"1": 1, "2": 1, "3": 1}


@pytest.mark.parametrize("surge", [2, "100%"])
def test_failed_successors_free_the_surge(surge: int | str) -> None:
    """Successors that did not boot make room for a corrected image, although `spare: Zone` has a VM in doubt wait for the surge."""
    web = RunningFleet(replicas=2, spare="Zone", update=quick(maxSurge=surge, steps=[]))
    web.ceiling = lambda: 6
    web.scenario(bad_templates=(BadTemplate(NEW, outcome=TemplateOutcome.PROVISIONING_FAILS),))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.edit("3.0.0")
    web.settle("Done")
    assert (web.images, web.zones) == ({"3.0.0": 3}, {"1": 1, "2": 1, "3": 1})


def test_silent_successor_yields_to_original() -> None:
    """An outdated successor that goes silent is deleted, because the VM that waits for it keeps `spare: Zone` in its place."""
    update = quick(maxSurge=2, steps=[])
    web = Web(replicas=2, spare="Zone", drain={"timeoutMinutes": 3}, update=update)
    web.missing = 3
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.run(4)
    set_health(web, vm(5), Health.UNKNOWN)
    web.edit("3.0.0")
    web.until(lambda: web.images == {"3.0.0": 3})
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_failed_successor_keeps_no_place() -> None:
    """A successor that did not boot is not kept for `maxSkew` while its original serves, so the corrected rollout ends."""
    web = Web(replicas=4, drain={"timeoutMinutes": 3}, update=quick(maxSurge="100%", steps=[]))
    web.missing = 4
    web.scenario(bad_templates=(BadTemplate(NEW, outcome=TemplateOutcome.PROVISIONING_FAILS),))
    web.edit(NEW)
    web.until(lambda: len(web.sent("create")) >= 2)
    web.run(1)
    for serial in (1, 2, 4):
        set_health(web, vm(serial), Health.UNKNOWN)
    web.edit("3.0.0")
    web.until(lambda: web.images == {"3.0.0": 4})
    assert sorted(web.zones.values()) == [1, 1, 2]


@pytest.mark.parametrize(
    ("replicas", "then", "silent", "count"), [(4, 4, 7, 6), (5, 6, 11, 9), (2, 4, 6, 6)]
)
def test_rollout_outlasts_a_full_zone(replicas: int, then: int, silent: int, count: int) -> None:
    """With `spare: Zone`, a corrected rollout ends after a successor has gone silent in a zone that is full for a while."""
    update = quick(steps=[], maxSurge="100%")
    web = Web(replicas=replicas, spare="Zone", drain={"timeoutMinutes": 3}, update=update)
    web.missing = count
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.run(2)
    web.fill(web.vms[vm(silent)].zone, minutes=45)
    set_health(web, vm(silent), Health.UNKNOWN)
    web.edit("3.0.0", replicas=then)
    web.until(lambda: web.images == {"3.0.0": count}, minutes=300)
    assert set(web.zones.values()) == {count // 3}


@pytest.mark.parametrize(("replicas", "silent"), [(3, 6), (4, 7)])
def test_new_vm_succeeds_one_it_suits(replicas: int, silent: int) -> None:
    """A VM that is created while the zone of a silent one is full does not become the successor of that one, which would stall both."""
    web = Web(replicas=replicas, spare="Zone", update=quick(steps=[], maxSurge="100%"))
    web.missing = 6
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.run(2)
    web.fill(web.vms[vm(silent)].zone, minutes=45)
    set_health(web, vm(silent), Health.UNKNOWN)
    web.edit("3.0.0", replicas=4)
    web.until(lambda: web.images == {"3.0.0": 6}, minutes=300)
    assert web.zones == {"1": 2, "2": 2, "3": 2}


def test_marked_vms_do_not_keep_each_other() -> None:
    """Of two marked VMs in a zone that can spare only one, one goes at once, so the rollout ends within an hour."""
    update = quick(steps=[], maxSurge="100%", maxUnavailable=1)
    web = Web(replicas=4, spare="Zone", drain={"timeoutMinutes": 3}, update=update)
    web.missing = 8
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.run(2)
    web.fill("1", minutes=25)
    web.run(2)
    set_health(web, vm(8), Health.UNKNOWN)
    web.edit("3.0.0", replicas=5)
    web.run(9)
    web.ask(vm(10))
    web.converge(60)
    assert sorted(web.zones.values()) == [2, 3, 3]


def test_outdated_successor_costs_no_serving_vm() -> None:
    """If the successor that has the surge is outdated too, the silent VM goes first, and four VMs go on serving."""
    web = RunningFleet(replicas=4, update=quick(0, maxSurge=1))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    set_health(web, vm(3), Health.UNKNOWN)
    web.edit("3.0.0")
    web.settle("Done")
    assert web.names("delete")[0] == vm(3)
    assert (web.images, len(web.zones)) == ({"3.0.0": 4}, 3)


def test_silent_vm_waits_for_a_shared_surge() -> None:
    """A silent VM that `spare: Zone` needs also waits if two pools have used up the surge together."""

    class WithSpares(RunningFleet):
        def ceiling(self) -> int:
            return super().ceiling() + 2

    web = WithSpares(spare="Zone", update=quick(maxSurge=2, steps=[]), **pools(a=2, b=2))
    web.edit(**pools(NEW, a=2, b=2))
    silence_one_elsewhere(web)
    web.converge(240)
    assert web.images == {NEW: 6}


@pytest.mark.parametrize("images", [[NEW], [NEW, OLD]])
@pytest.mark.parametrize("had_vm", [False, True])
def test_vms_joining_edited_pool_get_replaced(images: list[str], *, had_vm: bool) -> None:
    """The VMs of a removed pool get the size of the empty pool that they join, also if that has had a rollout or an undone edit."""
    small = {"name": "small", "replicas": 2, "sizes": ["Standard_D2s_v5"]}
    small["template"] = template(images[-1])
    large = {"name": "large", "replicas": int(had_vm), "sizes": ["Standard_E2s_v5"]}
    spec = pools() | {"pools": [small, large | {"template": template()}]}
    web = RunningFleet(update=quick(), **spec)
    web.missing = 2
    for image in images:
        large["template"] = template(image)
        web.edit(pools=[small, large])
        web.converge()
    web.edit(pools=[small, large | {"replicas": 0}])
    web.run(5)
    web.edit(pools=[large | {"replicas": 2}])
    web.converge(60)
    assert {found.size for found in web.vms.values()} == {"Standard_E2s_v5"}


def test_successor_in_vacancy_takes_no_turn() -> None:
    """A voter whose earlier successor has filled a vacancy lets the replacement end that has the surge, since it needs that too."""
    web = Web(quorum={}, update=quick(0, maxSurge=1, maxUnavailable=1), **pools(a=2, b=1))
    web.missing = 2
    web.fill(web.vms[vm(1)].zone)
    web.edit(**pools(a=4, b=1))
    web.run(10)
    spec = pools(a=2, b=1)
    web.edit(**spec)
    web.converge()
    in_vacancy = max(web.vms)
    web.forget()
    spec["pools"][1]["template"] = template(NEW)
    web.edit(**spec)
    web.until(lambda: web.sent("create"))
    successor = max(web.vms)
    set_health(web, successor, Health.INITIALIZING)
    web.ask(vm(1))
    web.run(3)
    web.by_hand(in_vacancy, TagChange({tags.REPLACES: vm(1)}))
    set_health(web, successor, Health.HEALTHY)
    web.until(lambda: vm(3) not in web.vms, minutes=15)
    assert vm(1) in web.serving


@pytest.mark.parametrize("is_newest", [False, True])
def test_filled_vacancy_makes_no_successor(*, is_newest: bool) -> None:
    """When its successor is refused, a voter stays in its zone, although a VM in another one was once created for it."""
    web = Web(quorum={}, update=quick(0, maxSurge=1, maxUnavailable=1))
    web.missing = 2
    web.fill(web.vms[vm(1)].zone)
    web.edit(replicas=5)
    web.run(10)
    web.edit(replicas=3)
    web.converge()
    web.forget()
    _, second, third = sorted(web.vms)
    web.ask(third if is_newest else second)
    web.until(lambda: web.sent("create"))
    (successor,) = web.names("create")
    set_health(web, successor, Health.INITIALIZING)
    web.ask(vm(1))
    web.until(lambda: len(web.sent("create")) == 2)
    web.by_hand(successor if is_newest else third, TagChange({tags.REPLACES: vm(1)}))
    set_health(web, successor, Health.HEALTHY)
    web.run(20)
    assert vm(1) in web.serving


def test_successor_beside_vacancy_keeps_turn() -> None:
    """A request does not take the surge with which a vacancy is tried again, so the work goes on when its zone has room."""
    web = Web(update={"steps": [], "maxSurge": 1, "maxUnavailable": 1})
    web.missing = 1
    web.fill("1", minutes=15)
    web.edit(NEW)
    web.ask(vm(2))
    web.run(10)
    web.ask(vm(3))
    web.converge(30)
    assert web.images == {NEW: 3}


@pytest.mark.parametrize(
    ("health", "is_degraded"),
    [(Health.HEALTHY, False), (Health.HEALTHY, True), (Health.INITIALIZING, False)],
)
def test_recovery_is_recorded_before_hooks(health: Health, *, is_degraded: bool) -> None:
    """A VM that recovers just before its hook closes it keeps its drain, although the process dies before it has recorded that."""

    def leave(call: HookCall) -> HookResult:
        set_health(web, call.member, Health.UNHEALTHY)
        return HookResult.PENDING

    drain = {"hooks": ["leave"], "timeoutMinutes": 30}
    web = RunningFleet({"leave": leave}, drain=drain, repair={"graceMinutes": 60})
    web.missing = 1
    set_health(web, vm(1), Health.UNHEALTHY)
    if is_degraded:
        degrade(web, vm(1))
    web.new_process()
    web.run(3)
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    set_health(web, vm(1), health)
    web.scenario(failures=(CallFault(Call.PUT_GROUP, CallFailure.FORBIDDEN, times=1000),))
    web.run(1)
    web.scenario(failures=())
    web.new_process()
    web.run(15)
    assert (web.sent("delete"), web.vms[vm(1)].health) == ([], Health.UNHEALTHY)


@pytest.mark.parametrize(
    ("health", "unavailable", "minutes_up", "minutes_down"),
    [(Health.UNHEALTHY, 0, 1, 15), (Health.UNHEALTHY, 1, 1, 0), (Health.UNKNOWN, 0, 2, 0)],
)
def test_down_vm_beside_helper_gets_step(
    health: Health, unavailable: int, minutes_up: int, minutes_down: int
) -> None:
    """A broken or silent VM gets the step beside the additional VM of a restart if the cap leaves no zone for its successor."""
    placement = {"zones": ["1", "2", "3"], "maxSkew": 2, "maxPerZone": 1}
    web = RunningFleet(placement=placement, update=quick(0, maxSurge=1, maxUnavailable=unavailable))
    web.region.world.store(replace(web.region.vm(vm(3)), zone=web.region.vm(vm(2)).zone))
    web.edit(operations=[RESTART | {"members": [vm(1)]}])
    web.run(minutes_up)
    set_health(web, vm(3), health)
    web.missing = 1
    web.run(minutes_down)
    web.edit(NEW)
    web.converge(90)
    assert (web.images, set(web.zones.values())) == ({NEW: 3}, {1})


def test_helper_leaves_a_full_zone() -> None:
    """The additional VM of a restart does not stay above the cap in place of a silent VM that is replaced."""
    placement = {"zones": ["1", "2", "3"], "maxSkew": 2, "maxPerZone": 1}
    web = RunningFleet(placement=placement, update=quick(0, maxSurge=1, maxUnavailable=0))
    web.edit(operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: web.sent("create"))
    set_health(web, vm(3), Health.UNKNOWN)
    web.ask(vm(3))
    web.converge()
    assert (vm(3) in web.vms, list(web.zones.values())) == (False, [1, 1, 1])
