"""VMs that keep their disks, when tags are lost or full, or the fleet is to be deleted."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model import tags
from controller.core.protection import large_removal
from controller.spec.values import Action
from providers.base import PowerOperation, TagChange
from providers.operations import SingleDelete
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CreationFault,
    CreationOutcome,
)
from tests.features.workers.test_kept_disks import (
    ALL,
    KEEP,
    NIGHT_BEGINS,
    NIGHT_ENDS,
    at_night,
    before_night,
    morning,
    rules,
)
from tests.harness.running_fleet import NEW, RunningFleet, pools, quick, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale, fleet_of
from tests.harness.worker_fleet import WorkerFleet

if TYPE_CHECKING:
    from collections.abc import Mapping

pytestmark = pytest.mark.slow
SPOT = {"spot": {"regularPercentageAboveBase": 0, "evictionPolicy": "Deallocate"}}


@pytest.mark.parametrize("spec", [{}, SPOT], ids=["regular", "spot"])
def test_lost_tags_noticed_in_the_morning(spec: dict[str, object]) -> None:
    """VMs whose record is lost when the night ends are started, and not taken for stopped or evicted."""
    web = at_night(**spec)
    web.skip(NIGHT_ENDS - web.minute)
    web.write_tags({})
    web.new_process()
    web.run(8)
    assert (web.serving, web.sent("create", "delete")) == (ALL, [])


@pytest.mark.parametrize("spec", [{}, SPOT], ids=["regular", "spot"])
def test_deletion_at_night(spec: dict[str, object]) -> None:
    """The deallocated VMs of a deleted fleet count when the deletions of several fleets are added up for an approval."""
    web = at_night(**spec)
    web.edit(state="Absent", deletionPolicy="Delete")
    seen = web.preview()
    assert large_removal.is_requested(web.fleet, seen.observed, seen.plan)
    found = large_removal.removal_of(web.fleet, seen.observed, frozenset(), seen.ended_at)
    assert (found.before, found.removed) == (3, 3)


@pytest.mark.parametrize("left", [3, 0])
def test_hung_creations_are_not_kept(left: int) -> None:
    """VMs that are no longer wanted and never finish their creation are deleted, because they cannot be deallocated."""
    web = ScalingFleet(autoscale=rules(), scaleIn=KEEP)
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, times=2),))
    web.edit(autoscale={"minReplicas": 5, "maxReplicas": 5})
    web.until(lambda: len(web.sent("create")) == 2)
    day = {"name": "day", "from": "00:00", "until": "24:00", "running": left}
    web.edit(autoscale=rules(day, most=5))
    web.run(3)
    web.skip(31)
    web.converge(30)
    assert web.vms.keys() == ALL


def kept_by_override(needs: int) -> ScalingFleet:
    """An override has deallocated all but one of the VMs that the load needs."""
    web = ScalingFleet(needs, autoscale=autoscale(least=1), scaleIn=KEEP)
    web.reach(needs)
    web.scale(1, minutes=600)
    web.until(lambda: len(web.deallocated) == needs - 1 and web.last.converged, 30)
    return web


def test_started_vms_end_no_override() -> None:
    """If a person starts the VMs that an override has deallocated, it still holds, and they are deallocated again."""
    web = kept_by_override(6)
    for name in web.deallocated:
        web.by_hand(name, PowerOperation.START)
    web.run(20)
    assert (len(web.deallocated), web.decision.cause) == (5, "Override")


def test_stopped_vms_end_no_override() -> None:
    """An override still holds if a person starts its deallocated VMs and stops them before the next pass."""
    web = kept_by_override(6)
    for name in web.deallocated:
        web.by_hand(name, PowerOperation.START)
        web.skip(2)
        web.by_hand(name, PowerOperation.POWER_OFF)
    web.skip(2)
    web.run(10)
    assert web.decision.cause == "Override"


def test_started_vms_outlast_a_lost_block() -> None:
    """If the spec has lost ``scaleIn``, 13 kept VMs that a person starts are not deleted for an earlier override."""
    web = kept_by_override(14)
    web.edit(scaleIn=None)
    web.run(3)
    for name in web.deallocated:
        web.by_hand(name, PowerOperation.START)
    web.run(10)
    assert web.sent("delete") == []


def test_low_minimum_at_night() -> None:
    """If ``minReplicas`` is raised above the minimum of an override at night, no further VM runs and nothing more is written."""
    web = at_night()
    web.scale(3, is_minimum=True)
    web.edit(autoscale=web.spec["autoscale"] | {"minReplicas": 4, "maxReplicas": 4})
    web.run(15)
    assert (web.serving, web.last.outcomes) == (ALL, ())


def test_released_vms_end_no_override() -> None:
    """VMs whose deallocation has failed, and whose zones are then excluded, are deallocated for the override all the same."""
    web = ScalingFleet(9, autoscale=autoscale(least=1), scaleIn=KEEP)
    web.reach(9)
    web.missing = 9
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.TRANSIENT, times=1000),))
    web.scale(1, minutes=600)
    web.run(2)
    (zone,) = {web.vms[member.name].zone for member in web.last.observed.owned}
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": sorted({"1", "2", "3"} - {zone})})
    web.scenario(failures=())
    web.run(30)
    assert (len(web.deallocated), web.decision.cause) == (8, "Override")


def test_room_for_records() -> None:
    """A spec must leave tags for the lists of kept VMs and of VMs to clean up."""
    spec = {"autoscale": rules(), "scaleIn": KEEP, "goneHooks": ["runner"]}
    fleet_of(tags={f"t{number}": "x" for number in range(23)}, **spec)
    with pytest.raises(AssertionError, match="24 tags exceed the limit of 23"):
        fleet_of(tags={f"t{number}": "x" for number in range(24)}, **spec)


def test_successors_lose_their_tag() -> None:
    """If a job removes ``evenkeel-replaces`` from each new VM, a rollout still creates one VM for each old one, and keeps none."""
    web = ScalingFleet(autoscale=rules(), scaleIn=KEEP, update=quick(0))
    web.edit(NEW)

    def untag() -> bool:
        for name in [name for name, found in web.vms.items() if tags.REPLACES in found.tags]:
            web.region.world.store(replace(web.vms[name], tags=_untagged(web.vms[name].tags)))
        return web.last.converged

    web.until(untag)
    assert (web.images, len(web.sent("create")), web.deallocated) == ({NEW: 3}, 3, set())


def _untagged(found: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in found.items() if name != tags.REPLACES}


def test_rollout_awaits_no_busy_surplus() -> None:
    """A rollout ends although the scale-in of its pool waits for workers that are busy until they are closed."""
    scale_in = KEEP | {"idleFirst": "jobs"}
    web = WorkerFleet(4, autoscale=autoscale(), scaleIn=scale_in, update=quick(0))
    web.reach(4)
    web.jobs, web.needs = {vm(serial): 1 for serial in range(1, 20)}, 3
    web.run(45)
    web.edit(NEW)

    def end_jobs() -> bool:
        web.jobs |= dict.fromkeys(web.closed, 0)
        return web.rollout.state == "Done"

    web.until(end_jobs)
    assert web.images[NEW] == 3


def test_night_begins_during_a_replacement() -> None:
    """If the night begins before the successor of a VM serves, that VM is deallocated, and replaced in the morning."""
    web = at_night(update=quick(0))
    morning(web)
    web.edit(NEW)
    web.until(lambda: web.disruption_records)
    web.edit(autoscale=rules({"name": "day", "from": "00:00", "until": "24:00", "running": 0}))
    web.run(12)
    assert (web.deallocated >= ALL, web.serving, web.sent("delete")) == (True, set(), [])
    web.edit(autoscale=rules())
    web.until(lambda: web.last.converged and web.images == {NEW: 3})
    assert len(web.sent("create")) == 3


def test_named_vm_is_deleted_at_night() -> None:
    """While a deallocated VM of ``scaleIn.remove`` is deleted, no note asks for fewer replicas."""
    web = at_night()
    web.edit(scaleIn=KEEP | {"remove": [vm(1)]})
    web.until(lambda: web.sent("delete"), 5)
    assert "replicas is lowered" not in web.said


def test_named_vm_of_a_removed_pool() -> None:
    """While a VM of ``scaleIn.remove`` is drained because its pool is removed, no note asks for fewer replicas."""
    web = RunningFleet(**pools(a=2, b=1), drain={"timeoutMinutes": 5})
    web.edit(**pools(a=2), scaleIn={"remove": [vm(3)]})
    web.run(1)
    web.approve()
    web.until(lambda: web.sent("drain"), 5)
    assert "replicas is lowered" not in web.said


def test_stalled_names_the_vm() -> None:
    """If a VM that a person has drained keeps running at night, the condition Stalled says which one."""
    web = ScalingFleet(autoscale=rules(), scaleIn=KEEP)
    web.missing = 1
    web.ask(vm(1), action=Action.DRAIN)
    web.run(3)
    web.edit(autoscale=rules({"name": "day", "from": "00:00", "until": "24:00", "running": 0}))
    web.until(lambda: web.stalled == "SwitchedOff", 10)
    assert f"{vm(1)}: a person has taken it out of service" in web.said


def test_no_schedule_raises_the_count() -> None:
    """With ``minReplicas: 0`` and only schedules with ``running``, the error does not ask for schedules."""
    night = {"name": "night", "from": "19:00", "until": "07:00", "running": 0}
    with pytest.raises(AssertionError, match="schedules with `running` only limit the count"):
        fleet_of(autoscale=rules(night) | {"minReplicas": 0}, scaleIn=KEEP)


def scaled_pools(**counts: int) -> dict[str, Any]:
    """The fields of a spec with pools whose ``autoscale`` allows only these counts."""
    spec = pools(**counts)
    for pool in spec["pools"]:
        pool["autoscale"] = dict.fromkeys(("minReplicas", "maxReplicas"), pool.pop("replicas"))
    return spec


def test_repeated_deallocation_keeps_the_floor() -> None:
    """A deallocation that has failed is repeated only when the VMs that another pool has come to lack are there."""
    web = ScalingFleet(**scaled_pools(a=2, b=1), scaleIn=KEEP)
    web.run(20)
    web.edit(**scaled_pools(a=1, b=1))
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.OUTCOME_UNKNOWN, times=99),))
    web.until(lambda: web.plan.operations, 5)
    web.scenario(failures=())
    web.edit(**scaled_pools(a=1, b=3))
    web.converge()
    assert [request.serving for request in web.sent("deallocate")] == [4]


def test_drain_is_undone_in_the_morning() -> None:
    """A VM that is deallocated before its drain is undone gets its traffic back at its start, also without ``drain``."""
    web = ScalingFleet(autoscale=rules(), scaleIn=KEEP, drain={"timeoutMinutes": 10})
    web.run(20)
    web.edit(autoscale=rules({"name": "day", "from": "00:00", "until": "24:00", "running": 0}))
    web.until(lambda: web.sent("drain"), 10)
    web.edit(drain=None)
    web.until(lambda: web.deallocated == ALL and web.last.converged, 20)
    web.edit(autoscale=rules())
    web.converge()
    assert web.serving == ALL


def test_starting_vm_is_no_substitute() -> None:
    """A deallocation that has failed is not repeated while the only other VM is starting."""
    web = ScalingFleet(**scaled_pools(a=2), scaleIn=KEEP)
    web.run(20)
    web.edit(**scaled_pools(a=1))
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.OUTCOME_UNKNOWN, times=99),))
    web.until(lambda: web.plan.operations, 5)
    (other,) = web.vms.keys() - {web.plan.operations[0].instance}
    web.scenario(failures=())
    web.by_hand(other, PowerOperation.POWER_OFF)
    web.skip(2)
    web.by_hand(other, PowerOperation.START)
    web.one_pass()
    web.converge()
    assert [request.serving for request in web.sent("deallocate")] == [1]


def test_kept_vm_must_suit_the_fleet() -> None:
    """Rebalancing starts no earlier successor whose zone leaves its pool and the fleet as uneven as they are."""
    zones = {"zones": ["1", "2", "3"]}
    web = ScalingFleet(**scaled_pools(a=2, b=2), scaleIn=KEEP, placement=zones | {"exclude": ["3"]})
    web.edit(**scaled_pools(a=1, b=2))
    web.until(lambda: web.deallocated)
    web.by_hand(vm(1), TagChange({tags.REPLACES: vm(2)}))
    web.edit(placement=zones, rebalance={"cooldownMinutes": 1}, update=quick(maxSurge=2))
    web.run(30)
    assert (web.sent("start"), len(web.sent("create")), web.last.converged) == ([], 1, True)


def test_kept_vm_rebalances_nothing() -> None:
    """Rebalancing creates a VM in an empty zone, and does not keep starting an earlier successor that is in the full one."""
    zones = {"zones": ["1", "2", "3"]}
    web = ScalingFleet(**scaled_pools(a=3), scaleIn=KEEP, placement=zones | {"exclude": ["2", "3"]})
    web.edit(**scaled_pools(a=2))
    web.until(lambda: web.deallocated)
    web.by_hand(vm(1), TagChange({tags.REPLACES: vm(2)}))
    web.edit(placement=zones, rebalance={"cooldownMinutes": 1}, update=quick(maxSurge=2))
    web.run(40)
    assert (web.sent("start"), len(web.sent("create")), web.last.converged) == ([], 1, True)


def test_rollout_takes_over_no_surplus() -> None:
    """Outdated VMs that become surplus during their operation are deallocated after it, not deleted without successors."""
    update = quick(bake=0, maxSurge=1, maxUnavailable=1)
    web = ScalingFleet(3, autoscale=autoscale(1, 3), scaleIn={"how": "Deallocate"}, update=update)
    web.reach(3)
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    outdated = [name for name, found in web.vms.items() if found.image_version != NEW]
    web.edit(operations=[{"id": "move", "do": "Redeploy", "members": outdated}])
    web.until(lambda: web.sent("redeploy"))
    web.forget()
    web.scale(1, 600)
    web.run(20)
    assert (sorted(web.names("deallocate")), web.names("delete")) == (outdated, [])


def test_morning_with_rare_passes() -> None:
    """VMs that run when the pass after their start comes, a quarter of an hour later, get no new VMs beside them."""
    web = at_night()
    web.skip(NIGHT_ENDS - web.minute)
    for _ in range(4):
        web.as_command()
        web.skip(15)
    assert (web.serving, web.sent("create", "delete")) == (ALL, [])


def test_started_successor_gets_no_twin() -> None:
    """If a kept VM is started as the successor of one VM, the VM that is created with it succeeds the other."""
    web = ScalingFleet(**scaled_pools(a=3), scaleIn=KEEP, placement={"zones": ["1"]})
    web.edit(**scaled_pools(a=2), update=quick(maxSurge=2))
    web.until(lambda: web.deallocated and web.last.converged)
    (kept,), (first, second) = web.deallocated, sorted(web.serving)
    web.by_hand(kept, TagChange({tags.REPLACES: first}))
    web.ask(first, second)
    web.until(lambda: web.sent("create"))
    assert (web.names("start"), web.vms[vm(4)].tags[tags.REPLACES]) == ([kept], second)


def test_broken_kept_successor_is_started_once() -> None:
    """An unhealthy former successor is not switched on and off without end while it stands in for a lost VM and another is replaced."""
    repair = {"actions": ["Replace"], "graceMinutes": 10}
    web = ScalingFleet(4, autoscale=autoscale(), scaleIn={"how": "Deallocate"}, repair=repair)
    web.scale(3, minutes=600)
    web.converge()
    (kept,) = web.names("deallocate")
    original, asked, lost = sorted(web.serving)
    web.by_hand(kept, TagChange({tags.REPLACES: original}))
    web.region.make_unhealthy(kept)
    web.by_hand(lost, SingleDelete())
    web.ask(asked)
    web.run(120)
    assert (web.names("start"), web.names("delete")) == ([kept], [kept, asked]), web.transcript()


def test_broken_successor_gives_way_to_substitute() -> None:
    """A restart gets a substitute of its own, and the unhealthy successor of a VM that stays after all keeps its disks."""
    web = ScalingFleet(
        3, autoscale=autoscale(), scaleIn={"how": "Deallocate"}, update=quick(maxSurge=2)
    )
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    web.region.make_unhealthy(vm(4))
    web.run(3)
    web.hold(vm(1))
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(2)]}])
    web.until(lambda: web.sent("restart"), 20)
    assert web.kinds(vm(4))[-1] == "deallocate"


def test_evicted_vm_is_drained_after_a_start() -> None:
    """An evicted VM that the night has just kept is drained before its deallocation if a person starts it."""
    web = before_night(drain={"timeoutMinutes": 2}, **SPOT)
    web.missing = 1
    web.skip(NIGHT_BEGINS - web.minute)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(3)
    web.until(lambda: "1dk" in web.tags.get(tags.WARM, ""))
    web.skip(3)
    web.forget()
    web.by_hand(vm(1), PowerOperation.START)
    web.until(lambda: vm(1) in web.names("deallocate"))
    assert web.kinds(vm(1))[-2:] == ["drain", "deallocate"]
