"""New VMs that fail, failures that say nothing about a template, and the return to the last proven one."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.engine.converge import Convergence, EndReason, converge
from controller.engine.observe.template_stores import MemoryTemplateStore
from providers.errors import Transient
from providers.operations import PowerOperation
from providers.simulated.world.scenario import (
    BadTemplate,
    CreationFault,
    CreationOutcome,
    TemplateOutcome,
)
from tests.features.lifecycle.test_adopted_vms import create_by_hand
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.running_fleet import (
    DISRUPTIVE,
    NEW,
    OLD,
    RunningFleet,
    pools,
    quick,
    template,
    vm,
)

if TYPE_CHECKING:
    from controller.spec.values import PoolVersion
    from providers.base import ScaleSetRef

BAD = BadTemplate(image=NEW)


def until_converged(web: RunningFleet) -> Convergence:
    return asyncio.run(
        converge(
            [web.fleet],
            web.provider,
            web.region.clock,
            timeout_seconds=3600,
            on_pass=lambda _: None,
            services=web.services,
        )
    )


@pytest.mark.parametrize(
    "outcome", [TemplateOutcome.NEVER_HEALTHY, TemplateOutcome.PROVISIONING_FAILS]
)
@pytest.mark.slow
def test_two_failures_roll_back(outcome: TemplateOutcome) -> None:
    """L14, Story 4: a failed first VM is replaced from the new template, and the second failure rolls back."""
    web = RunningFleet(update=quick())
    web.region.add(BadTemplate(image=NEW, outcome=outcome))
    web.edit(NEW)
    web.settle("RolledBack")
    assert web.names("create") == web.names("delete") == [vm(4), vm(5)]
    assert web.serving == {vm(1), vm(2), vm(3)}


@pytest.mark.slow
def test_two_failures_of_ten_are_replaced() -> None:
    """L14: if two of ten new VMs fail, they are replaced, and the rollout ends."""
    update = quick(maxSurge=10, steps=[{"members": 10, "bakeMinutes": 10}])
    web = RunningFleet(replicas=10, update=update)
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) >= 9)
    new = [name for name, one in web.vms.items() if one.image_version == NEW]
    web.region.make_unhealthy(new[0])
    web.region.make_unhealthy(new[1])
    web.converge()
    assert "RolledBack" not in web.states
    assert set(new[:2]) < set(web.names("delete"))
    assert web.images == {NEW: 10}


@pytest.mark.slow
def test_refused_quota_is_no_failure() -> None:
    """L14: creations that Azure refuses for lack of quota cause no rollback."""
    web = RunningFleet(update=quick(maxUnavailable=0))
    web.scenario(quotas={"standardDSv5Family": 6})
    web.edit(NEW)
    web.run(40)
    assert "Quota" in web.waits
    web.scenario(quotas={})
    web.converge()
    assert ("RolledBack" in web.states, web.images) == (False, {NEW: 3})


@pytest.mark.slow
def test_missing_capacity_is_no_failure() -> None:
    """Story 5: a good template is not rolled back because its first two VMs found no capacity."""
    web = RunningFleet(update=quick())
    web.scenario(creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED, times=2),))
    web.edit(NEW)
    web.converge()
    assert {vm(4), vm(5)} < set(web.names("delete"))
    assert ("RolledBack" in web.states, web.images) == (False, {NEW: 3})


@pytest.mark.parametrize("policy", ["Delete", "Deallocate"])
@pytest.mark.slow
def test_evictions_are_no_failures(policy: str) -> None:
    """L14: the eviction of the first two new VMs causes no rollback."""
    web = RunningFleet(spot={"evictionPolicy": policy}, update=quick())
    web.edit(NEW)
    for name in (vm(4), vm(5)):
        web.until(lambda name=name: name in web.serving)
        web.evict(name)
    web.converge()
    assert ("RolledBack" in web.states, web.images) == (False, {NEW: 3})


@pytest.mark.slow
def test_outage_of_old_vms_only_delays() -> None:
    """L14, Story 10: while six of ten VMs are down, old and new, nothing is drained or rolled back."""
    update = quick(maxSurge=2, steps=[{"members": 2, "bakeMinutes": 2}])
    web = RunningFleet(replicas=10, update=update, drain={"timeoutMinutes": 1})
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 2)
    names = list(web.vms)
    for name in names[-6:]:
        web.region.make_unhealthy(name, seconds=40 * 60)
    web.forget()
    web.run(39)
    assert set(names[:4]) <= web.serving
    assert not set(web.names(*DISRUPTIVE)) & {*names[:4], *names[-2:]}
    web.converge()
    assert ("RolledBack" in web.states, web.images) == (False, {NEW: 10})


def test_vm_fails_at_the_deadline() -> None:
    """L15: a VM that never becomes healthy has failed after ``progressDeadlineMinutes``, not before."""
    web = RunningFleet(update={"progressDeadlineMinutes": 12})
    web.region.add(BAD)
    web.edit(NEW)
    web.until(lambda: web.rollout.failed)
    assert 12 <= web.minute - web.sent("create")[0].minute <= 13
    web.until(lambda: web.sent("delete"), 3)
    assert web.names("delete") == [vm(4)]
    web.skip(2)
    assert web.preview().plan.rollouts[0].failed == 1  # also without the VM, and without memory


@pytest.mark.slow
def test_rollback_keeps_serving_vms() -> None:
    """L16, L18: after ``undo``, each new VM serves until its successor does, and the undo lasts until the next edit."""
    web = RunningFleet(update=quick())
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 2)
    web.command("undo")
    web.forget()
    web.settle("RolledBack")
    assert {one.name: one.serving for one in web.sent("delete")} == {vm(4): 3, vm(5): 3}
    web.new_process()
    web.edit(replicas=4)
    web.run(30)
    assert (web.images, web.rollout.state) == ({OLD: 4}, "RolledBack")
    web.edit("3.0.0")
    web.converge()
    assert web.images == {"3.0.0": 4}


@pytest.mark.slow
def test_revert_without_working_vm_is_not_done() -> None:
    """An edit that is reverted to a template with which no VM has ever worked ends no rollout as done."""
    web = RunningFleet(replicas=0, update=quick(), template=template(NEW))
    web.scenario(bad_templates=(BAD,))
    web.edit(replicas=3)
    web.run(3)
    web.edit(image=OLD)
    web.one_pass()
    web.edit(image=NEW)
    web.run(10)
    assert (web.serving, web.rollout.state, web.states) == (set(), "Idle", {"Idle", "Rolling"})


def test_undo_after_the_end() -> None:
    """``undo`` after a complete rollout returns to the template before it."""
    web = RunningFleet(replicas=2, update=quick())
    web.edit(NEW)
    web.converge()
    web.new_process()
    web.command("undo")
    web.settle("RolledBack")
    assert web.images == {OLD: 2}


@pytest.mark.slow
def test_rejected_template_stays_rejected() -> None:
    """Story 7, Story 8: a template that was rolled back is neither tried again nor taken for proven."""
    web = RunningFleet(update=quick())
    proven = web.rollout.target
    web.region.add(BAD, BadTemplate(image="3.0.0"))
    web.edit(NEW)
    web.settle("RolledBack")
    web.forget()
    web.new_process()
    web.run(60)
    assert (web.requests, web.states, web.rollout.source) == ([], {"RolledBack"}, proven)
    web.edit("3.0.0")
    web.until(lambda: web.sent("create"))
    web.settle("RolledBack")
    assert (web.images, web.rollout.source) == ({OLD: 3}, proven)


def test_edit_back_ends_as_done() -> None:
    """An edit back to the proven template replaces only the new VMs, and ends as Done."""
    web = RunningFleet(update=quick(30))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.forget()
    web.edit(OLD)
    web.converge(20)
    assert (web.names("delete"), web.images, web.rollout.state) == ([vm(4)], {OLD: 3}, "Done")


@pytest.mark.slow
def test_second_edit_returns_to_proven() -> None:
    """Story 32: if a second edit fails while the first has reached half of the VMs, all return to the template before both."""
    web = RunningFleet(replicas=4, update=quick())
    web.region.add(BadTemplate(image="3.0.0"))
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 2)
    web.edit("3.0.0")
    web.settle("RolledBack")
    assert web.images == {OLD: 4}


@pytest.mark.slow
def test_broken_new_vms_are_no_outage() -> None:
    """L26, Story 6: new VMs that break later and fill half of a zone do not make it suspect, so they are rolled back."""
    update = quick(maxSurge=4, steps=[{"members": 4, "bakeMinutes": 60}])
    web = RunningFleet(replicas=6, update=update, repair={})
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 4)
    web.region.add(BAD)
    assert {web.vms[name].zone for name in web.serving} < {"1", "2", "3"}
    web.until(lambda: web.rollout.state == "RolledBack", 15)
    web.until(lambda: len(web.serving) == 6 and web.last.settled)
    assert web.images == {OLD: 6}


@pytest.mark.slow
def test_missing_image_pauses() -> None:
    """L38: if the proven image was deleted, a failing rollout pauses and says so, and the old VMs stay."""
    web = RunningFleet(update=quick())
    web.region.add(BAD)
    web.region.delete_image(OLD)
    web.edit(NEW)
    web.settle("Paused")
    assert web.stalled == "ImageMissing"
    assert web.serving == {vm(1), vm(2), vm(3)}


@pytest.mark.slow
def test_on_failure_pause() -> None:
    """With ``onFailure: Pause``, a failing rollout creates no more VMs and waits for a person."""
    web = RunningFleet(update=quick(onFailure="Pause"))
    web.region.add(BAD)
    web.edit(NEW)
    web.run(60)
    assert (web.rollout.state, web.names("create")) == ("Paused", [vm(4), vm(5)])
    assert web.stalled


@pytest.mark.slow
def test_single_vm_outlasts_bake_time() -> None:
    """L50: if a template breaks during its bake time, the only old VM has served throughout."""
    web = RunningFleet(replicas=1, update=quick(20), drain={"timeoutMinutes": 1})
    web.region.add(BadTemplate(image=NEW, outcome=TemplateOutcome.BECOMES_UNHEALTHY, after=600))
    web.edit(NEW)
    web.settle("RolledBack")
    assert (web.serving, web.kinds(vm(1))) == ({vm(1)}, [])


@pytest.mark.slow
def test_empty_pool_is_rolled_back() -> None:
    """L52, Story 25: a pool that was emptied and is filled from a bad template returns to the proven one."""
    web = RunningFleet(replicas=1, update=quick())
    web.edit(replicas=0)
    web.converge()
    web.region.add(BAD)
    web.edit(NEW)
    web.converge()
    web.edit(replicas=3)
    web.until(lambda: web.images == {NEW: 3})
    web.until(lambda: len(web.serving) == 3 and web.last.settled)
    assert (web.images, web.rollout.state) == ({OLD: 3}, "RolledBack")


@pytest.mark.slow
def test_command_completes_the_rollback() -> None:
    """L53: ``--until-converged`` completes a rollback and ends as blocked, and the next time it ends at once."""
    web = RunningFleet(replicas=1, update=quick())
    web.region.add(BAD)
    web.edit(NEW)
    assert until_converged(web).end is EndReason.BLOCKED
    assert (web.images, len(web.sent("create"))) == ({OLD: 1}, 2)
    again = until_converged(web)
    assert (again.end, again.seconds) == (EndReason.BLOCKED, 0)
    web.one_pass()
    assert web.stalled == "RolledBack"
    assert "as its spec says" not in web.said


def test_change_in_place_is_undone() -> None:
    """One VM that fails after a change in place rolls the change back, and is not replaced."""
    web = RunningFleet(update=quick(), template=template(userData={"inline": "mode=safe"}))
    web.region.add(BadTemplate(contains="mode=fast"))
    web.edit(template=template(userData={"inline": "mode=fast"}))
    web.settle("RolledBack")
    first, second = web.names("userData")
    assert first == second
    assert (len(web.serving), web.sent("create", *DISRUPTIVE)) == (3, [])


def test_lost_template_pauses() -> None:
    """Without the stored template, additional VMs get the spec's, a note says so, and a failure pauses the rollout."""
    web = RunningFleet(update=quick(30))
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.edit(replicas=4)
    web.run(5)
    assert web.images == {OLD: 2, NEW: 2}
    assert "is not stored here" in web.said
    web.region.add(BAD)
    web.until(lambda: web.rollout.state == "Paused")
    assert web.rollout.cause == "TemplateUnknown"


class UnreadableStore(MemoryTemplateStore):
    """A store whose storage account does not answer."""

    async def read(self, ref: ScaleSetRef) -> tuple[PoolVersion, ...]:
        raise Transient("NoAnswer", f"the templates of {ref.name} cannot be read")


def test_unreadable_store_delays_rollout() -> None:
    """While the stored templates cannot be read, a rollout waits and says why, and after the progress deadline it is stalled."""
    web = RunningFleet(replicas=2, update=quick())
    working, web.services = web.services, replace(web.services, templates=UnreadableStore())
    web.new_process()
    web.edit(NEW)
    web.run(3)
    assert (web.stalled, "cannot be read" in web.said) == (None, True)
    web.run(30)
    assert (web.requests, web.stalled) == ([], "RolloutStuck")
    web.services = working
    web.converge()
    assert web.images == {NEW: 2}


@pytest.mark.slow
def test_rollback_through_azure_adapter() -> None:
    """Over ARM, a rollout drains and replaces VMs, and a bad one after it is rolled back."""
    web = RunningFleet(
        connect=lambda region: EmulatedCloud(region).provider,
        replicas=2,
        update=quick(),
        drain={"timeoutMinutes": 1},
    )
    web.edit(NEW)
    web.converge()
    assert web.kinds(vm(1)) == web.kinds(vm(2)) == ["drain", "delete"]
    web.edit("3.0.0")
    web.until(lambda: len(web.sent("create")) == 4)
    web.region.add(BadTemplate(image="3.0.0"))
    web.until(lambda: web.rollout.state == "RolledBack")
    web.until(lambda: len(web.serving) == 2 and web.last.settled)
    assert web.images == {NEW: 2}


def test_edit_of_sizes_proves_nothing() -> None:
    """A template that has failed on the only VM is not proven by an edit of the sizes in a process without the earlier one."""
    web = RunningFleet(replicas=1, update=quick(onFailure="Pause", maxSurge=0, maxUnavailable=1))
    web.region.add(BAD)
    web.edit(NEW)
    web.until(lambda: web.rollout.state == "Paused")
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.edit(sizes=["Standard_D2s_v5", "Standard_D4s_v5"])
    web.run(2)
    assert web.images == {NEW: 1}
    assert web.rollout.state != "Done"


@pytest.mark.parametrize("last_request", ["userData", "tag"])
def test_held_vm_stops_the_rollout(last_request: str) -> None:
    """New user data that breaks the first VM reaches no second one, also if the first is held before its closing tag."""
    web = RunningFleet(replicas=4, update=quick())
    web.region.add(BadTemplate(contains="mode=fast"))
    web.edit(template=template(userData={"inline": "mode=fast"}))
    web.until(lambda: web.sent("userData") and web.requests[-1].kind == last_request)
    (first,) = web.names("userData")
    web.hold(first)
    web.run(30)
    assert web.names("userData") == [first]
    assert web.rollout.state == {"userData": "Rolling", "tag": "RolledBack"}[last_request]


def test_opening_tag_fails_no_template() -> None:
    """A VM that has got only the opening tag is held, and its application is stopped. That says nothing about the template."""
    web = RunningFleet(replicas=4, update=quick(bake=10, maxUnavailable=2))
    web.edit(template=template(userData={"inline": "mode=fast"}))
    web.until(lambda: web.sent("tag"))
    (first,) = web.names("tag")
    web.hold(first)
    web.run(6)
    web.region.make_unhealthy(first)
    web.run(60)
    assert first not in web.names("userData")
    assert f"{first} is being changed to the new template" in web.rollout.waits
    assert "RolledBack" not in web.states


def test_held_vm_is_named_as_obstacle() -> None:
    """A step that waits for a VM which was held during its change, and is down, says that it is stuck because of it."""
    update = quick(maxUnavailable=2, steps=[{"members": 6, "bakeMinutes": 2}])
    web = RunningFleet(replicas=8, update=update)
    web.edit(template=template(userData={"inline": "mode=fast"}))
    web.until(lambda: len(web.sent("userData")) == 6)
    last = web.names("userData")[-1]
    web.hold(last)
    web.region.make_unhealthy(last)
    web.run(120)
    assert (web.rollout.stuck, last in web.rollout.waits) == (True, True)


def test_held_vm_stops_its_step() -> None:
    """While a VM is down with the new user data, no other VM of its step gets them, during its hold or after it."""
    web = RunningFleet(replicas=6, update=quick(steps=[{"members": 3, "bakeMinutes": 2}]))
    web.missing = 3
    web.region.add(BadTemplate(contains="mode=fast"))
    web.edit(template=template(userData={"inline": "mode=fast"}))
    web.until(lambda: web.sent("userData"))
    first = web.names("userData")
    web.hold(*first)
    web.run(30)
    assert web.names("userData") == first
    web.edit(update=web.spec["update"] | {"maxUnavailable": 2})
    web.run(10)
    web.hold(*first, value=None)
    web.run(30)
    assert (set(web.names("userData")), web.rollout.state) == (set(first), "RolledBack")


def test_promotion_proves_no_template() -> None:
    """If the last step is promoted before any new VM works, the rollout is not done, and its failures still roll it back."""
    web = RunningFleet(replicas=1, update=quick(steps=[], maxSurge=0, maxUnavailable=1))
    web.region.add(BAD)
    web.edit(NEW)
    web.one_pass()
    web.command("promote")
    web.run(90)
    assert "Done" not in web.states
    assert (web.rollout.state, web.images, len(web.serving)) == ("RolledBack", {OLD: 1}, 1)


@pytest.mark.parametrize(("replicas", "stopped"), [(3, [2]), (4, [1]), (9, [1, 2])])
def test_stopped_vms_are_no_outage(replicas: int, stopped: list[int]) -> None:
    """A bad image is rolled back although VMs have shut themselves down before the edit, and repair does not start them."""
    web = RunningFleet(replicas=replicas, update=quick(), repair={"actions": ["Replace"]})
    for number in stopped:
        web.by_hand(vm(number), PowerOperation.POWER_OFF)
    web.run(30)
    serving = web.serving
    web.region.add(BAD)
    web.edit(NEW)
    web.until(lambda: web.rollout.state == "RolledBack")
    assert serving <= web.serving


@pytest.mark.parametrize("single_passes", [False, True])
def test_one_unhealthy_vm_is_no_outage(*, single_passes: bool) -> None:
    """A bad image is rolled back although one of three old VMs stays unhealthy and held."""
    web = RunningFleet(update=quick())
    web.hold(vm(2))
    web.region.make_unhealthy(vm(2))
    web.run(30)
    web.region.add(BAD)
    web.edit(NEW)
    web.stalls_of_single_passes(24) if single_passes else web.run(120)
    assert web.rollout.state == "RolledBack"
    assert {vm(1), vm(3)} <= web.serving


def test_outage_of_one_pool() -> None:
    """A good image is not rolled back while all old VMs of its pool are down, although another pool serves."""
    web = RunningFleet(**pools(a=2, b=3), update=quick())
    web.missing = 2
    for serial in (1, 2, *range(6, 12)):
        web.region.make_unhealthy(vm(serial), seconds=5400)
    web.run(10)
    web.edit(pools=pools(NEW, a=2)["pools"] + pools(b=3)["pools"])
    web.run(150)
    assert "RolledBack" not in web.states


def test_stopped_pool_is_no_outage() -> None:
    """A bad image is rolled back although the only old VM of its pool is stopped, while those of another pool serve."""
    web = RunningFleet(**pools(a=1, b=3), update=quick(), repair={"actions": ["Replace"]})
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    web.run(30)
    web.missing = 1
    web.region.add(BAD)
    web.edit(pools=pools(NEW, a=2)["pools"] + pools(b=3)["pools"])
    web.until(lambda: web.rollout.state == "RolledBack", 240)


@pytest.mark.parametrize(
    ("replicas", "new", "stopped", "down"),
    [(6, 4, [], [0, 2, 3]), (12, 2, [0, 1, 2, 3], [8, 9, 10, 11])],
)
def test_outage_of_few_old_vms(
    replicas: int, new: int, stopped: list[int], down: list[int]
) -> None:
    """New VMs that fail together with one of the last two old ones, or a third of those that run, cause no rollback."""
    steps = [{"members": new, "bakeMinutes": 60}]
    web = RunningFleet(replicas=replicas, update=quick(maxSurge=2, steps=steps))
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == new)
    web.run(3)
    web.missing, names = replicas, sorted(web.vms)
    for index in stopped:
        web.by_hand(names[index], PowerOperation.POWER_OFF)
    for index in down:
        web.region.make_unhealthy(names[index], seconds=1800)
    web.run(60)
    assert "RolledBack" not in web.states


def test_unhealthy_adopted_vm_is_no_lasting_outage() -> None:
    """Single passes roll back a bad image although an adopted VM stays unhealthy."""
    web = RunningFleet(replicas=2, update=quick())
    create_by_hand(web, "legacy", "3", {})
    web.edit(replicas=3, adopt=["legacy"])
    web.run(5)
    web.region.make_unhealthy("legacy")
    web.missing = 1
    web.region.add(BAD)
    web.edit(NEW)
    web.stalls_of_single_passes(30)
    assert web.rollout.state == "RolledBack"
