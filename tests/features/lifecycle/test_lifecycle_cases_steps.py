"""Steps, bake times and failures of a rollout while other things happen to the fleet."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from controller.core.later_steps import with_later_steps
from controller.core.model.hooks import HookResult
from controller.core.model.steps import Create
from controller.engine.converge import converge
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.services import Services
from providers.base import PowerOperation
from providers.simulated.world.scenario import BadTemplate, ExtensionFault, HealthFault
from tests.harness.running_fleet import NEW, OLD, SIZES, RunningFleet, pools, quick, template, vm

pytestmark = pytest.mark.slow
AGENT = {
    "name": "agent",
    "publisher": "Microsoft.Azure.Extensions",
    "type": "CustomScript",
    "typeHandlerVersion": "2.1",
}

MORE_SIZES = [*SIZES, "Standard_D2ds_v5"]
PENDING = {"tests": HookResult.PENDING}
GATED = {"members": 1, "bakeMinutes": 0, "gate": "tests"}


def with_data(text: str) -> dict[str, Any]:
    return template(userData={"inline": text})


def until_converged(web: RunningFleet) -> None:
    """Do what ``reconcile --until-converged`` does, with a timeout of ten hours."""
    options = {"timeout_seconds": 36000, "services": web.services, "on_pass": lambda _: None}
    asyncio.run(converge([web.fleet], web.provider, web.region.clock, **options))


def forecast(web: RunningFleet) -> int:
    """Return how many VMs ``plan`` says will be created."""
    seen = web.preview()
    plan = with_later_steps(web.fleet, seen.observed, seen.memory, seen.plan)
    return sum(isinstance(one, Create) for one in (*plan.steps, *plan.later))


def test_bake_time_is_never_shortened() -> None:
    """The second step begins a whole bake time after the first VM served, also if that was late in a minute."""
    web = RunningFleet(replicas=2, update=quick(2))
    web.edit(NEW)
    web.until(lambda: web.sent("install"))
    web.skip(2 - web.minute % 1 + 0.8)
    web.one_pass()
    serves_at = web.minute
    assert vm(3) in web.serving
    while web.rollout.step == 1 and web.minute < serves_at + 4:
        web.run(0.5)
    assert serves_at + 2 <= web.minute < serves_at + 4


def test_more_sizes_still_roll_back() -> None:
    """A bad image is rolled back, although a size was added while its first VM was tried."""
    web = RunningFleet(update=quick())
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.until(lambda: web.sent("install"))
    web.edit(sizes=MORE_SIZES)
    web.settle("RolledBack", 60)
    assert web.serving == {vm(1), vm(2), vm(3)}


def test_more_sizes_skip_no_bake_time() -> None:
    """Adding a size does not end the bake time of a change in place."""
    web = RunningFleet(update=quick(30))
    web.skip(600)
    web.edit(template=with_data("A"))
    web.run(5)
    web.edit(sizes=MORE_SIZES)
    web.run(10)
    assert len(web.sent("userData")) == 1


def test_more_sizes_skip_no_gate() -> None:
    """Adding a size does not end a rollout whose only VM waits for a gate."""
    web = RunningFleet(PENDING, replicas=1, update=quick(steps=[GATED]))
    web.edit(template=with_data("A"))
    web.until(lambda: web.hooks.called)
    web.edit(sizes=MORE_SIZES)
    web.run(3)
    assert web.rollout.state == "Rolling"


def test_fewer_steps_skip_no_gate() -> None:
    """If the step before a gate is removed while the rollout waits there, the rollout keeps waiting."""
    gated = {**GATED, "members": 2}
    web = RunningFleet(PENDING, update=quick(steps=[{"members": 1, "bakeMinutes": 0}, gated]))
    web.edit(NEW)
    web.until(lambda: web.hooks.called)
    web.edit(update=quick(steps=[gated]))
    web.run(6)
    assert web.images == {OLD: 1, NEW: 2}


def test_unhealthy_vm_fails_no_change() -> None:
    """A VM that was unhealthy before a change in place gets it last, and causes no rollback."""
    web = RunningFleet(replicas=4, placement={"zones": ["1"]}, update=quick(0))
    web.region.make_unhealthy(vm(2))
    web.run(15)
    web.edit(template=with_data("A"))
    web.until(lambda: len(web.sent("userData")) == 4, 40)
    assert (web.names("userData")[-1], "RolledBack" in web.states) == (vm(2), False)


def test_unknown_image_version_rolls_back() -> None:
    """If Azure refuses every VM with the new image version, the edit is rolled back, and missing VMs are created."""
    web = RunningFleet(replicas=2, update=quick())
    web.region.delete_image("9.9.9")
    web.edit("9.9.9", replicas=3)
    web.until(lambda: web.stalled and len(web.serving) == 3, 60)
    assert (web.rollout.state, web.images) == ("RolledBack", {OLD: 3})


def test_deallocated_first_vm_stops_nothing() -> None:
    """If a person deallocates the VM of the first step, another one takes its place, and the rollout ends."""
    web = RunningFleet(update=quick(5))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.by_hand(vm(4), PowerOperation.DEALLOCATE)
    web.missing = 1
    web.until(lambda: web.images == {NEW: 3}, 40)


def test_repair_of_template_reaches_last_zone() -> None:
    """If a template has broken all VMs, the rollout of the next one does not take the last zone for an outage."""
    web = RunningFleet(replicas=4, placement={"zones": ["1", "2"]}, update=quick(0))
    for name in web.vms:
        web.region.make_unhealthy(name)
    web.run(12)
    web.edit(NEW)
    web.until(lambda: web.images == {NEW: 4}, 40)


def test_second_edit_keeps_a_proven_vm() -> None:
    """If a broken template is edited again, the last VM that works stays, although ``maxUnavailable`` would let it go."""
    web = RunningFleet(replicas=1, update=quick(60, maxSurge=1, maxUnavailable=1))
    web.scenario(unhealthy=(HealthFault(vm(2)),))
    web.edit(NEW)
    web.until(lambda: vm(2) in web.vms)
    web.run(3)
    web.edit("3.0.0")
    web.until(lambda: vm(3) in web.serving, 30)
    assert web.names("delete") == [vm(2)]


def test_scale_in_keeps_a_proven_vm() -> None:
    """A scale-in to one VM during the first step keeps one with the earlier template."""
    web = RunningFleet(update=quick(60))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.edit(replicas=1)
    web.run(5)
    assert web.images[OLD] == 1


@pytest.mark.parametrize(("named", "left"), [(vm(99), 1), (None, 0)], ids=["outdated", "last"])
def test_proven_vm_goes_only_by_name(named: str | None, left: int) -> None:
    """A scale-in takes the last VM with the earlier template in place of a held one only if ``scaleIn.remove`` names it."""
    web = RunningFleet(replicas=2, update=quick(60))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    old, new = sorted(web.vms)
    web.hold(new)
    web.edit(replicas=1, scaleIn={"remove": [named or old]})
    web.run(4)
    assert web.images[OLD] == left


def test_paused_pool_grows_with_proven_template() -> None:
    """While a rollout is paused, a pool that has lost all its VMs is filled with the earlier template."""
    web = RunningFleet(replicas=2, update=quick(60))
    web.edit(NEW)
    web.command("pause")
    web.edit(replicas=0)
    web.until(lambda: not web.vms)
    web.edit(replicas=3)
    web.until(lambda: len(web.vms) == 3)
    assert web.images == {OLD: 3}


def test_missing_quota_stops_no_change() -> None:
    """A change in place begins and ends in a pool that lacks the quota for one of its VMs."""
    web = RunningFleet(replicas=2, update=quick(0))
    web.scenario(default_quota=4)
    web.edit(replicas=3)
    web.run(3)
    web.edit(template=with_data("A"))
    web.until(lambda: web.rollout.state == "Done", 30)
    assert sorted(web.names("userData")) == [vm(1), vm(2)]


def test_new_vm_gets_the_grace_period() -> None:
    """A new VM that has served is not deleted for two minutes of bad health, also while its predecessor waits."""
    web = RunningFleet(replicas=1, update=quick(60))
    web.edit(NEW)
    web.run(15)
    now = web.region.clock.elapsed
    web.region.add(HealthFault(instance=vm(2), since=now, until=now + 150))
    for _ in range(6):
        web.run(1)
    assert web.sent("delete") == []


def test_single_passes_roll_back() -> None:
    """A change in place that breaks its VM is rolled back, also if each pass is made by a new process."""
    web = RunningFleet(update=quick(30))
    web.missing = 1
    web.region.add(BadTemplate(contains="BAD"))
    web.edit(template=with_data("BAD"))
    web.until(lambda: web.new_process() or "RolledBack" in web.states, 40)


def test_locked_failed_vm_stops_no_rollback() -> None:
    """A new VM that is unhealthy and locked for analysis does not keep the others from being rolled back."""
    web = RunningFleet(replicas=4, placement={"zones": ["1"]}, update=quick(0, maxSurge=4))
    web.edit(NEW)
    web.converge()
    web.lock(vm(5))
    web.region.make_unhealthy(vm(5))
    web.missing = 1
    web.command("undo")
    web.until(lambda: web.images == {OLD: 3, NEW: 1}, 40)


def test_command_outlasts_obstacle_of_other_pool() -> None:
    """``--until-converged`` completes a rollout, although a lock prevents the scale-in of another pool."""
    web = RunningFleet(update=quick(5), **pools(front=2, old=1))
    web.lock(vm(3))
    web.edit(**pools(NEW, front=2, old=0))
    until_converged(web)
    assert web.images == {NEW: 2, OLD: 1}


def test_command_waits_for_a_gate() -> None:
    """``--until-converged`` waits for a gate that takes a quarter of an hour."""
    web = RunningFleet(replicas=2, update=quick(steps=[GATED]))
    web.hooks.scripts["tests"] = lambda _: (
        HookResult.DONE if web.minute > 22 else HookResult.PENDING
    )
    web.edit(NEW)
    until_converged(web)
    assert web.images == {NEW: 2}


def test_forecast_of_rollback_counts_once() -> None:
    """The forecast of a paused rollback replaces each VM once."""
    web = RunningFleet(replicas=2, update=quick(0))
    web.edit(NEW)
    web.converge()
    web.command("undo")
    web.command("pause")
    assert forecast(web) == 2


def test_scale_in_keeps_the_first_step() -> None:
    """A scale-in during the bake time keeps the new VM if the step still allows it."""
    web = RunningFleet(placement={"zones": ["1"]}, update=quick(30))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.edit(replicas=2)
    web.run(5)
    assert (web.images, web.names("create")) == ({OLD: 1, NEW: 1}, [vm(4)])


def test_step_without_bake_time_never_waits() -> None:
    """A step with ``bakeMinutes: 0`` ends in the pass that sees its VM serve."""
    web = RunningFleet(replicas=2, update=quick(0))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    assert web.rollout.step == 2


def test_vm_without_probe_does_not_count() -> None:
    """A VM that never got its health extension, because its template is no longer known, does not count as serving."""
    web = RunningFleet(replicas=2, update=quick(0))
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.edit("3.0.0")
    web.services = Services(web.hooks, MemoryTemplateStore())
    web.new_process()
    web.until(lambda: web.sent("delete"))
    assert web.names("delete") == [vm(3)]


def test_new_vm_outlasts_edit_without_extensions() -> None:
    """Without `update`, a new VM gets the extension of its template also if the spec lacks all extensions for a while."""
    web = RunningFleet(replicas=1)
    web.edit(replicas=2)
    web.until(lambda: web.sent("create"))
    web.edit(template=template(health=None))
    web.run(10)
    web.edit(template=template())
    web.converge()
    assert web.kinds(vm(2)) == ["create", "install"]


@pytest.mark.parametrize("probe", [{"health": None}, {}], ids=["last", "beside-probe"])
def test_failed_extension_leaves_the_spec(probe: dict[str, None]) -> None:
    """A new VM does not wait for a failed extension of its template that a person has removed from the spec."""
    web = RunningFleet(replicas=1, template=template(**probe))
    web.scenario(extensions=(ExtensionFault("agent", times=1000),))
    web.edit(template=template(**probe, extensions=[AGENT]), replicas=2)
    web.run(15)
    web.edit(template=template(**probe))
    web.run(60)
    assert (web.stalled, web.plan.not_available) == (None, {})


def test_earlier_template_keeps_its_extensions() -> None:
    """After a rollback, a new VM whose extension has failed replaces no VM, although the spec lacks that extension."""
    web = RunningFleet(template=template(extensions=[AGENT]), update=quick())
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.settle("RolledBack")
    web.scenario(extensions=(ExtensionFault("agent", times=1000),))
    web.ask(vm(1))
    web.run(30)
    assert vm(1) in web.vms
    assert any("installed again, remove it from the VM" in note for note in web.plan.notes)


@pytest.mark.slow
def test_forecast_of_rebalancing_counts_once() -> None:
    """The forecast for an excluded zone replaces each of its VMs once."""
    web = RunningFleet(rebalance={}, replicas=60, update={"maxSurge": 1})
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["3"]})
    assert forecast(web) == 20


def test_broken_substitute_lowers_no_floor() -> None:
    """A healthy VM is not deleted for an unhealthy substitute that an edit of user data has made outdated."""
    web = RunningFleet(replicas=2, update=quick(0, progressDeadlineMinutes=30))
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.until(lambda: web.sent("install"))
    web.run(2)
    web.edit(template=template(NEW, userData={"inline": "A"}))
    web.run(15)
    assert {vm(1), vm(2)} <= web.serving


def test_hold_empties_no_zone() -> None:
    """If a VM is put on hold when its substitute exists, the rollout still leaves a VM in each zone."""
    web = RunningFleet(update=quick(0), drain={"timeoutMinutes": 1})
    web.edit(NEW)
    web.until(lambda: web.sent("drain"))
    web.hold(*web.disruption_records)
    web.settle("Done")
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_waiting_unhealthy_vm_lowers_no_floor() -> None:
    """An outdated VM that is unhealthy, and only waits for its turn, is no reason to delete a healthy one."""
    web = RunningFleet(
        replicas=5,
        placement={"zones": ["1"]},
        update=quick(0, maxSurge=1, maxUnavailable=1, progressDeadlineMinutes=30),
        drain={"timeoutMinutes": 1},
    )
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.one_pass()
    web.region.make_unhealthy(min(web.vms.keys() - web.disruption_records.keys()))
    web.run(20)
    assert len(web.serving) == 4


def test_no_bake_time_beside_unhealthy_vm() -> None:
    """While a new VM is unhealthy, others that serve start no bake time, so the record of the rollout is not written again and again."""
    web = RunningFleet(update=quick(30, progressDeadlineMinutes=60))
    # Without the earlier template, all new VMs get the new one: more than the step needs.
    web.services = Services(web.hooks, MemoryTemplateStore())
    web.new_process()
    web.edit(NEW, replicas=5)
    web.missing = 2
    web.until(lambda: web.images[NEW] > 1)
    web.run(5)
    web.region.make_unhealthy(max(web.vms))
    web.run(2)
    web.forget()
    web.run(5)
    assert [one.report.plan.rollout for one in web.passes[1:] if one.report.plan.rollout] == []
