"""Replacements and restarts while a scale-in waits, for its approval or for something else."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.model.hooks import HookResult
from controller.spec.values import Action
from providers.base import Health, PowerOperation
from providers.simulated.world.scenario import CapacityLimit, CreationFault, CreationOutcome
from tests.features.lifecycle.test_adopted_vms import create_by_hand
from tests.features.lifecycle.test_lifecycle_cases_drains import HOOK, fails_the_probe
from tests.features.lifecycle.test_promises import Web
from tests.features.lifecycle.test_zone_loss import Web as ZoneLossWeb
from tests.harness.running_fleet import NEW, OLD, RunningFleet, pools, quick, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.slot_fleet import SlotFleet, with_disks
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("surge", [0, 1])
@pytest.mark.parametrize("is_one_down", [False, True])
def test_rollout_makes_no_room_for_adoption(surge: int, *, is_one_down: bool) -> None:
    """A rollout with ``maxUnavailable`` deletes no VM in whose place an adopted one would stay without approval."""
    web = RunningFleet(update=quick(steps=[], maxSurge=surge, maxUnavailable=1))
    create_by_hand(web, "anna", "1", {})
    if is_one_down:
        set_health(web, vm(3), Health.UNHEALTHY)
    web.edit(NEW, adopt=["anna"])
    web.run(20)
    assert (web.stalled, web.names("delete")) == ("ApprovalNeeded", [])
    web.approve()
    web.until(lambda: (len(web.vms), web.images[NEW]) == (3, 2))


def test_wanted_slot_is_replaced() -> None:
    """A slot that stays gets a new VM on request while the removal of the others is not approved."""
    web = SlotFleet(replicas=15)
    web.ceiling = lambda: 15
    web.edit(replicas=3)
    web.ask(vm(1))
    web.run(20)
    assert (web.stalled, web.names("delete"), len(web.vms)) == ("ApprovalNeeded", [vm(1)], 15)


def test_wanted_slot_is_repaired() -> None:
    """A dead VM of a slot that stays is replaced, although the scale-in that waits for approval needs a surplus VM until then."""
    web = SlotFleet(replicas=15, repair={"actions": ["Replace"], "graceMinutes": 1})
    web.ceiling = lambda: 15
    web.skip(70)
    web.edit(replicas=3)
    set_health(web, vm(1), Health.UNHEALTHY)
    web.run(20)
    assert (web.stalled, web.names("delete"), len(web.serving)) == ("ApprovalNeeded", [vm(1)], 15)


def test_dead_victim_stays_a_voter() -> None:
    """Of four voters, no healthy one is restarted while the deletion of a dead one waits for approval."""
    web = RunningFleet(quorum={}, update=quick())
    create_by_hand(web, "anna", "1", {})
    web.edit(adopt=["anna"])
    set_health(web, vm(2), Health.UNHEALTHY)
    web.edit(operations=[{"id": "patch", "do": "Restart", "members": "all"}])
    web.missing = 1
    web.run(15)
    assert (web.stalled, web.names("restart", "delete")) == ("ApprovalNeeded", [])
    web.approve()
    web.until(lambda: web.sent("restart"))
    assert vm(2) not in web.vms


def test_lower_count_removes_no_dead_voter() -> None:
    """If two of five voters die and the count falls during the drain of a third, its restart waits until both are deleted."""
    web = RunningFleet(replicas=5, quorum={}, drain={"timeoutMinutes": 10})
    web.missing = 1
    web.ask(vm(3), action=Action.RESTART)
    web.until(lambda: web.sent("drain"))
    for name in (vm(1), vm(2)):
        set_health(web, name, Health.UNHEALTHY)
    web.edit(replicas=3)
    web.until(lambda: web.sent("restart"))
    assert sorted(web.names("delete")) == [vm(1), vm(2)]


@pytest.mark.parametrize(("replicas", "locked"), [(15, ()), (5, (4, 5))])
def test_surplus_slots_stand_in_for_none(replicas: int, locked: tuple[int, ...]) -> None:
    """Without capacity, a rollout empties only one wanted slot, although surplus slots serve until an approval or under locks."""
    web = SlotFleet(replicas=replicas, update=quick(steps=[]))
    web.ceiling = lambda: replicas
    for number in locked:
        web.lock(vm(number))
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(template=with_disks(NEW), replicas=3)
    web.run(20)
    assert len(web.serving) == replicas - 1


def test_restarted_vm_is_not_left_drained() -> None:
    """A restarted VM whose drain hook has made its probe fail serves again while a scale-in waits for approval."""
    web = RunningFleet(replicas=15, drain=HOOK)
    web.missing = 1
    fails_the_probe(web, HookResult.DONE)
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    web.region.make_unhealthy(vm(1))
    web.edit(replicas=3)
    web.run(20)
    assert (web.stalled, len(web.serving)) == ("ApprovalNeeded", 15)


def test_restarting_voter_has_a_vote_to_lose() -> None:
    """A scale-in does not take a voter for dead during its restart, and keeps it if the others are no majority."""
    web = RunningFleet(quorum={})
    web.missing = 1
    web.hold(vm(1))
    web.hold(vm(2))
    web.ask(vm(3), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    set_health(web, vm(1), Health.UNHEALTHY)
    web.edit(replicas=0)
    web.run(10)
    assert not web.sent("delete")


@pytest.mark.parametrize("comes_back", [True, False])
def test_restarted_voter_gets_time_to_start(*, comes_back: bool) -> None:
    """A voter whose probe fails after its restart is dead for a scale-in only when the progress deadline has passed."""
    web = RunningFleet(replicas=5, quorum={}, update=quick(progressDeadlineMinutes=10))
    web.missing = 3
    web.hold(vm(1))
    web.hold(vm(2))
    web.ask(vm(5), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    for number in (1, 2, 5):
        set_health(web, vm(number), Health.UNHEALTHY)
    web.edit(replicas=3)
    web.run(6)
    assert not web.sent("delete")
    if comes_back:
        set_health(web, vm(5), Health.HEALTHY)
    web.run(15)
    assert web.names("delete") == ([] if comes_back else [vm(5)])


def _stopped_beside_successor(**sizes: int) -> RunningFleet:
    """A person has cancelled the replacement of a VM of pool b, stopped it instead, and raised `replicas` to keep both VMs."""
    web = RunningFleet(**pools(**sizes), update=quick(maxSurge=1), drain={"timeoutMinutes": 5})
    web.ceiling, web.missing = lambda: 99, 1
    name = next(name for name, one in web.vms.items() if one.tags["evenkeel-pool"] == "b")
    web.ask(name)
    web.until(lambda: web.sent("create"))
    web.withdraw(name)
    web.ask(name, action=Action.STOP)
    web.edit(**pools(**sizes | {"b": sizes["b"] + 1}))
    web.run(40)
    web.forget()
    return web


def test_stopped_vm_makes_no_edit_small() -> None:
    """An edit from 13 VMs to 2 needs an approval, also if a person has stopped one that once had a successor."""
    web = _stopped_beside_successor(b=12)
    web.edit(**pools(b=2))
    web.run(30)
    assert (len(web.vms), web.stalled) == (13, "ApprovalNeeded")


def test_stopped_vm_waits_with_removed_pool() -> None:
    """While an edit from 18 VMs to 3 waits, a rollout does not delete the former successor of a stopped VM as its surplus."""
    web = _stopped_beside_successor(a=14, b=3)
    web.edit(**pools(NEW, b=3))
    web.run(60)
    assert len(web.vms) >= 18


def _with_large_surge() -> RunningFleet:
    web = RunningFleet(replicas=12, update=quick(0, maxSurge=12, progressDeadlineMinutes=15))
    web.scenario(startup=300)
    web.missing = 1
    return web


def _with_unused_successors() -> RunningFleet:
    """Twelve VMs whose replacement is cancelled while their successors start."""
    web = _with_large_surge()
    names = list(web.vms)
    web.ask(*names)
    web.until(lambda: web.sent("install"))
    web.withdraw(*names)
    return web


def test_repeated_replacement_needs_no_approval() -> None:
    """If twelve replacements are cancelled and requested again while the successors start, nothing waits for an approval."""
    web = _with_unused_successors()
    web.ask(*map(vm, range(1, 13)))
    web.run(40)
    assert (len(web.vms), any(one.report.plan.approval for one in web.passes)) == (12, False)


@pytest.mark.parametrize("is_rollout", [False, True])
def test_unused_successors_need_no_approval(*, is_rollout: bool) -> None:
    """If a large replacement is cancelled or a rollout undone, the successors go without an approval, and their VMs stay."""
    web = _with_large_surge()
    if is_rollout:
        web.edit(NEW)
    else:
        web.ask(*web.vms)
    web.until(lambda: len(web.vms) > 20)
    originals = {name for name in web.vms if name <= vm(12)}
    if is_rollout:
        web.command("undo")
    else:
        web.withdraw(*originals)
    web.run(60)
    assert (len(web.vms), any(one.report.plan.approval for one in web.passes)) == (12, False)
    assert originals <= web.vms.keys()


@pytest.mark.parametrize(
    "edit",
    [
        {"replicas": 11},
        {"scaleIn": {"remove": [vm(serial) for serial in range(1, 13)]}},
    ],
)
def test_edit_beside_unused_successors_waits(edit: dict[str, Any]) -> None:
    """If a scale-in is free to take the VMs instead of their unused successors, all of it is judged."""
    web = _with_unused_successors()
    web.edit(**edit)
    web.run(30)
    assert (len(web.vms), web.stalled) == (24, "ApprovalNeeded")


def test_tags_of_kept_successors_hide_no_edit() -> None:
    """Successors that a higher count has kept for days need an approval, although no pass has removed their tags."""
    web = _with_unused_successors()
    web.edit(replicas=24)
    web.one_pass()
    web.skip(3 * 24 * 60)
    web.new_process()
    web.edit(replicas=12)
    web.run(30)
    assert (len(web.vms), web.stalled) == (24, "ApprovalNeeded")


def test_successors_of_successors_go_too() -> None:
    """If starting successors are replaced in turn and everything is cancelled, only the first twelve VMs are left."""
    web = Web(replicas=12, update=quick(0, maxSurge=24, progressDeadlineMinutes=15))
    web.scenario(startup=300)
    originals = set(web.vms)
    web.ask(*originals)
    web.until(lambda: web.sent("install"))
    successors = web.vms.keys() - originals
    web.ask(*successors)
    web.until(lambda: len(web.vms) == 36)
    web.withdraw(*originals, *successors)
    web.run(30)
    assert web.vms.keys() == originals


def test_new_vms_of_excluded_zone_wait() -> None:
    """The VMs of an excluded zone are no unused successors, although they are new and their substitutes stay."""
    web = ZoneLossWeb(replicas=24, placement={"zones": ["1", "2"]})
    web.lose_zone(600, "unhealthy")
    web.grow()
    web.run(3)
    web.edit(placement={"zones": ["1", "2"], "exclude": ["2"]})
    web.run(30)
    assert (len(web.vms), web.stalled) == (36, "ApprovalNeeded")


def test_delayed_edit_beside_successors_waits() -> None:
    """An edit whose count falls only after an override needs its approval: by then the successors have places of their own."""
    update = quick(0, maxSurge=12, progressDeadlineMinutes=15)
    web = ScalingFleet(2, autoscale=autoscale(least=12), update=update)
    web.scenario(startup=300)
    originals = set(web.vms)
    web.ask(*originals)
    web.until(lambda: web.sent("install"))
    successors = sorted(web.vms.keys() - originals)
    web.withdraw(*originals)
    web.hold(*successors)
    web.edit(autoscale=autoscale(least=23))
    web.run(8)
    web.scale(23, 20, is_minimum=True)
    web.edit(autoscale=autoscale(least=12))
    web.run(3)
    web.hold(successors[0], value=None)
    web.run(40)
    assert (originals <= web.vms.keys(), web.stalled) == (True, "ApprovalNeeded")


def test_deleted_successors_are_no_recent_scale_in() -> None:
    """A small edit needs no approval just after twelve unused successors have gone."""
    web = _with_unused_successors()
    web.run(10)
    web.edit(replicas=11)
    web.run(5)
    assert len(web.vms) == 11


@pytest.mark.parametrize(("by_edit", "with_new"), [(True, False), (False, False), (True, True)])
def test_restart_in_rollout_needs_no_approval(*, by_edit: bool, with_new: bool) -> None:
    """If a person restarts the old VMs of a rollout, or all, while their successors start, nothing waits for an approval."""
    web = _with_large_surge()
    names = set(web.vms)
    if by_edit:
        web.edit(NEW)
    else:
        web.command("restart")
    web.until(lambda: len(web.vms) > 20)
    web.run(2)
    web.ask(*(name for name in web.vms if with_new or name in names), action=Action.RESTART)
    web.run(60)
    assert (len(web.vms), any(one.report.plan.approval for one in web.passes)) == (12, False)


@pytest.mark.parametrize("image", [OLD, NEW])
def test_large_restart_needs_no_approval(image: str) -> None:
    """The fourteen additional VMs of a restart with drains go without an approval, also if a rollout begins meanwhile."""
    update, drain = quick(10, maxSurge=14, progressDeadlineMinutes=15), {"timeoutMinutes": 3}
    web = RunningFleet(replicas=14, placement={"zones": ["1"]}, update=update, drain=drain)
    web.edit(operations=[{"id": "restart-1", "do": "Restart", "members": "all"}])
    web.until(lambda: web.sent("restart"))
    web.edit(image)
    web.converge(240)
    assert web.images == {image: 14}
    assert not any(one.report.plan.approval for one in web.passes)


def test_deallocated_substitute_goes_in_scale_in() -> None:
    """A lower count removes the deallocated additional VM of a restart first, although the next restart has taken it over."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=1))
    web.edit(operations=[{"id": "restart-1", "do": "Restart", "members": "all"}])
    web.until(lambda: web.sent("restart"))
    web.by_hand(vm(5), PowerOperation.DEALLOCATE)
    web.run(20)
    assert not web.sent("delete")
    web.edit(replicas=3, placement={"zones": ["1", "2", "3"], "exclude": ["3"]})
    web.converge()
    assert web.names("delete") == [vm(5), vm(3)]


def test_hung_creation_deletes_no_deallocated_substitute() -> None:
    """A creation that hangs is no request for fewer VMs."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=2))
    web.edit(operations=[{"id": "restart-1", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.sent("restart"))
    web.by_hand(vm(5), PowerOperation.DEALLOCATE)
    web.run(20)
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, times=3),))
    web.edit(NEW)
    web.run(100)
    assert vm(5) in web.vms
