"""New versions of an image are rolled out when they are old enough (L44)."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.acceptance.selector import parse_selector
from controller.core.model import tags
from controller.core.model.waves import Policy, Wave
from controller.core.plan import observe_context
from controller.engine.actions import rollout
from controller.engine.actions.changes import Situation
from controller.engine.actions.requests import ActionRequest, Person
from controller.engine.actions.table import ActionName
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.spec.values import Action
from providers.base import PowerOperation
from providers.operations import SingleDelete
from providers.simulated.world.scenario import BadTemplate
from tests.features.lifecycle.test_adopted_vms import create_by_hand
from tests.features.lifecycle.test_false_stalls import stall_before, suspend_deletions
from tests.features.workers.test_kept_disks import at_night, morning
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import OLD, SIZES, RunningFleet, pools, quick, template, vm

if TYPE_CHECKING:
    from collections.abc import Callable

pytestmark = pytest.mark.slow

DAY = 24 * 60
V1, V2, V3 = "30.0.1", "30.0.2", "30.0.10"


def _following(**image: Any) -> dict[str, Any]:
    return quick(0, maxSurge=2, image={"follow": True, **image})


def _web(**image: Any) -> tuple[RunningFleet, str]:
    web = RunningFleet(replicas=2, template=template("latest"), update=_following(**image))
    return web, next(iter(web.images))


def test_age() -> None:
    """A version starts no rollout before it is seven days old, a restart does not reset its age, and then all VMs get it."""
    web, first = _web()
    web.region.publish_image(V1)
    web.run(1)
    assert f"version {V1} of the image is younger than update.image.minAgeDays" in web.said
    web.skip(7 * DAY - 10)
    web.new_process()
    web.run(5)
    assert not web.requests
    assert web.last.converged
    web.until(lambda: web.requests, minutes=15)
    assert web.rollout.changes == (f"image.version {first} -> {V1}",)
    web.converge()
    assert web.images == {V1: 2}


def test_frequent_versions() -> None:
    """If versions come faster than they age, the fleet gets the highest one that is old enough."""
    web, _ = _web(minAgeDays=3)
    for version in (V1, V2, V3):
        web.region.publish_image(version)
        web.run(1)
        web.skip(DAY - 2)
    web.skip(DAY)
    web.converge()
    assert web.images == {V2: 2}


@pytest.mark.parametrize("how", ["skipped", "deleted"])
def test_version_that_is_not_wanted(how: str) -> None:
    """A version that is skipped, or deleted while it ages, starts no rollout."""
    web, _ = _web(minAgeDays=1)
    web.region.publish_image(V1)
    web.run(1)
    if how == "skipped":
        web.edit(update=_following(minAgeDays=1, skip=[V1]))
    else:
        web.region.delete_image(V1)
    web.skip(2 * DAY)
    web.run(3)
    assert not web.requests
    assert web.last.converged


def test_edit_while_a_version_ages() -> None:
    """Neither an edit that replaces the VMs nor a restart gives them a version that is too young."""
    web, first = _web()
    web.region.publish_image(V1)
    web.edit(template=template("latest", osDisk={"sizeGiB": 64}))
    web.converge()
    web.command("restart")
    web.converge()
    assert (len(web.sent("delete")), web.images) == (4, {first: 2})


def test_edit_after_lost_templates() -> None:
    """An edit gives the VMs no version that is too young, although the process does not know their earlier template."""
    web, first = _web()
    web.region.publish_image(V1)
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.edit(template=template("latest", osDisk={"sizeGiB": 64}))
    web.converge()
    assert (len(web.sent("delete")), web.images) == (2, {first: 2})


def test_bad_version() -> None:
    """A version whose VMs fail is rolled back and not tried again; the next one is rolled out without a command."""
    web, first = _web(minAgeDays=0)
    web.region.add(BadTemplate(image=V1))
    web.region.publish_image(V1)
    web.settle("RolledBack")
    web.forget()
    web.skip(DAY)
    web.run(2)
    assert (web.requests, web.images) == ([], {first: 2})
    assert "add the version to update.image.skip, wait for the next one" in web.plan.notes[0]
    web.region.publish_image(V2)
    web.converge()
    assert web.images == {V2: 2}


def test_next_version_ends_a_rollback() -> None:
    """A fleet is not stalled by the rollback of a version if a later one is waiting."""
    web, _ = _web(minAgeDays=0)
    web.edit(update={**_following(minAgeDays=0), "steps": [{"members": 2, "bakeMinutes": 60}]})
    web.missing = 2
    web.region.publish_image(V1)
    web.until(lambda: V1 in web.images)
    web.region.publish_image(V2)
    web.new_process()
    web.run(1)
    for name in web.names("create"):
        web.by_hand(name, PowerOperation.POWER_OFF)
    stalls = set()
    web.until(lambda: stalls.add(web.stalled) or V2 in web.images)
    assert "RolledBack" in web.states
    assert stalls == {None}


def test_later_version_behind_a_held_rollback() -> None:
    """If a held VM keeps a skipped version, the fleet stays stalled and names the hold, although a later version is due."""
    web, _ = _web(minAgeDays=0)
    web.edit(update={**_following(minAgeDays=0), "steps": [{"members": 1, "bakeMinutes": 60}]})
    web.region.publish_image(V1)
    web.until(lambda: V1 in web.images)
    web.run(5)
    web.hold(*web.names("create"))
    web.edit(update=_following(minAgeDays=0, skip=[V1]))
    web.region.publish_image(V2)
    web.new_process()
    web.run(30)
    assert V2 not in web.images
    assert web.stalled == "RolledBack"
    assert "held by ops" in web.rollout.waits


def _with_one_new_vm(**spec: Any) -> tuple[RunningFleet, str]:
    """Return a fleet that follows its image, and the name of the only VM with the new version, which may go out of service."""
    web, _ = _web(minAgeDays=0)
    steps = [{"members": 1, "bakeMinutes": 60}]
    web.edit(update={**_following(minAgeDays=0), "steps": steps}, **spec)
    web.region.publish_image(V1)
    web.until(lambda: V1 in web.images)
    web.run(15)
    web.missing = 1
    return web, web.names("create")[0]


def _stalls_until(web: RunningFleet, is_reached: Callable[[], object]) -> set[str | None]:
    stalls: set[str | None] = set()
    web.until(lambda: stalls.add(web.stalled) or is_reached())
    return stalls


@pytest.mark.parametrize("removal", ["replace", "scale-in"])
def test_rollback_whose_drained_vm_goes(removal: str) -> None:
    """A rollback that waits only for a VM which a person has drained is no longer stalled once other work removes that VM."""
    web, new = _with_one_new_vm(drain={"timeoutMinutes": 5})
    web.ask(new, action=Action.DRAIN)
    web.run(10)
    web.edit(update=_following(minAgeDays=0, skip=[V1]))
    web.run(10)
    assert web.stalled == "RolledBack"
    if removal == "replace":
        web.ask(new)
    else:
        web.edit(replicas=1)
    assert _stalls_until(web, lambda: web.last.converged) == {None}


def test_rollback_whose_vm_has_shut_down() -> None:
    """A rollback that waits only for a VM which is stopping or stopped is not stalled if repair will start that VM."""
    web, new = _with_one_new_vm(repair={})
    web.pass_seconds = 20
    web.by_hand(new, PowerOperation.POWER_OFF)
    web.edit(update=_following(minAgeDays=0, skip=[V1]))
    assert _stalls_until(web, lambda: web.last.converged) == {None}


def test_restart_ends_no_held_rollback() -> None:
    """A rollback that waits for a locked VM stays stalled while that VM is restarted on request."""
    web, new = _with_one_new_vm()
    web.lock(new)
    web.edit(update=_following(minAgeDays=0, skip=[V1]))
    web.run(10)
    web.ask(new, action=Action.RESTART)
    assert _stalls_until(web, lambda: web.names("restart")) == {"RolledBack"}


def test_later_version_in_a_suspended_fleet() -> None:
    """The rollback of a suspended fleet names no time at which it ends, although a later version is due."""
    web, _ = _web(minAgeDays=0)
    web.region.add(BadTemplate(image=V1))
    web.region.publish_image(V1)
    web.settle("RolledBack")
    web.edit(suspend=True)
    web.region.publish_image(V2)
    web.new_process()
    web.run(5)
    assert (web.rollout.until, web.rollout.held) == (None, True)


def test_following_ends_after_a_bad_version() -> None:
    """A fleet that stops following its image after a rollback matches its spec, and new VMs get the version that works."""
    web, first = _web(minAgeDays=0)
    web.region.add(BadTemplate(image=V1))
    web.region.publish_image(V1)
    web.settle("RolledBack")
    web.edit(update=quick(0, maxSurge=2), replicas=3)
    web.converge(minutes=20)
    assert (web.images, web.stalled) == ({first: 3}, None)


def test_skip_during_the_rollout() -> None:
    """A version that is skipped during its rollout is rolled back, and the fleet then matches its spec."""
    web, first = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.until(lambda: web.images[V1])
    web.edit(update=_following(minAgeDays=0, skip=[V1]))
    web.converge()
    assert web.images == {first: 2}


def _dev_and_prod() -> ManyFleets:
    policy = Policy((Wave(parse_selector("env=dev"), timedelta(hours=30), "env=dev"),))
    envs = {"dev": "dev", "prod": "prod"}
    return ManyFleets(policy, envs, image="latest", update=_following(minAgeDays=0))


def test_waves_with_daily_versions() -> None:
    """The later wave gets the version whose bake time is over, although the first wave already has a newer one."""
    world = _dev_and_prod()
    for version in (V1, V2):
        world.region.publish_image(version)
        world.skip(1)
        world.converge("dev")
        assert (world.images("dev"), world.state("prod")) == ([version], "Waiting")
        world.skip(20)
    world.until(lambda: world.images("prod") == [V1])


def test_version_that_failed_in_an_earlier_wave() -> None:
    """A version that failed in the first wave never reaches the second, which waits for the next good one."""
    world = _dev_and_prod()
    world.region.add(BadTemplate(image=V1))
    world.region.publish_image(V1)
    world.skip(1)
    world.until(lambda: world.state("dev") == "RolledBack")
    world.skip(48)
    world.run(2)
    assert world.waits("prod") == f"wave 1 (env=dev) has not completed version {V1} (failed: dev)"
    world.region.publish_image(V2)
    world.skip(1)
    world.converge("dev")
    world.skip(30)
    world.until(lambda: "prod" in world.started)
    assert V1 not in world.images("prod")
    assert V2 in world.images("prod")


def test_bad_version_makes_no_zone_suspect() -> None:
    """The VMs of a version that has failed are no sign of an outage of their zone, so an edit that names another replaces them."""
    update = _following(minAgeDays=0) | {"maxSurge": "100%", "onFailure": "Pause", "steps": []}
    web = RunningFleet(replicas=4, template=template("latest"), update=update)
    web.region.add(BadTemplate(image=V1))
    web.region.publish_image(V1)
    web.until(lambda: web.rollout.state == "Paused")
    web.edit(V2)
    web.converge(60)
    assert web.images == {V2: 4}


def test_tags_lost_in_the_rollout() -> None:
    """If the record is lost when most VMs have a new version, the others still get it."""
    update = _following(minAgeDays=0) | {"maxSurge": 1}
    web = RunningFleet(replicas=3, template=template("latest"), update=update)
    web.region.publish_image(V1)
    web.until(lambda: web.images[V1] == 3)
    web.write_tags({})
    web.new_process()
    web.until(lambda: web.images == {V1: 3}, 60)


def test_tags_lost_during_an_edit() -> None:
    """If the record is lost before any VM has an edit of the template, new VMs still get no version that is too young."""
    web, first = _web()
    web.region.publish_image(V1)
    web.edit(template=template("latest", userData={"inline": "second"}))
    web.one_pass()
    web.write_tags({})
    web.edit(replicas=3)
    web.until(lambda: len(web.vms) == 3)
    assert web.images == {first: 3}


def test_empty_pool_after_lost_tags() -> None:
    """If the record is lost, a pool without VMs gets the version that the other pools have, and not one that is too young."""
    web = RunningFleet(**pools("latest", a=1, b=0), update=_following())
    (first,) = web.images
    web.region.publish_image(V1)
    web.write_tags({})
    web.new_process()
    web.edit(**pools("latest", a=1, b=1))
    web.converge()
    assert web.images == {first: 2}


def test_sleeping_pool_after_lost_tags() -> None:
    """If the record is lost while all VMs are deallocated, they get a new version when it is old enough."""
    web = at_night(template=template("latest"), update=_following(minAgeDays=1))
    (first,) = web.images
    web.region.publish_image(V1)
    web.write_tags({})
    web.new_process()
    web.run(3)
    morning(web)
    assert web.images == {first: 3}
    web.skip(DAY)
    web.until(lambda: web.images == {V1: 3}, minutes=60)


def test_vms_without_tags_show_their_version() -> None:
    """If the record is lost while the VMs lack their tags, they get a new version when they have them back."""
    web, _ = _web(minAgeDays=0)
    before = dict(web.vms)
    for record in before.values():
        web.region.world.store(replace(record, tags={}))
    web.region.publish_image(V1)
    web.write_tags({})
    web.new_process()
    web.run(3)
    for record in before.values():
        web.region.world.store(record)
    web.until(lambda: web.images == {V1: 2}, minutes=60)


def test_pinned_pool_lends_no_version() -> None:
    """If the record is lost, a pool without VMs does not get the version that the spec names for another pool."""
    spec = pools("latest", pinned=1, following=0)
    spec["pools"][0]["template"] = template(OLD)
    web = RunningFleet(**spec, update=_following(skip=[OLD]))
    web.write_tags({})
    web.new_process()
    spec["pools"][1]["replicas"] = 1
    web.edit(**spec)
    web.converge()
    assert (web.images.total(), web.images[OLD]) == (2, 1)


def test_pause_holds_a_version() -> None:
    """A version is not rolled out while rollouts are paused, and a note says so."""
    web, _ = _web(minAgeDays=0)
    web.command("pause")
    web.region.publish_image(V1)
    web.run(2)
    assert not web.requests
    assert f"version {V1} of the image waits for `evenkeel rollout resume web`" in web.said


def test_following_begins_with_the_usual_version() -> None:
    """When a fleet begins to follow its image, new VMs get the version that most have, and not that of the oldest."""
    web = RunningFleet(replicas=1, template=template("latest"))
    web.region.publish_image(V1)
    web.edit(replicas=3)
    web.converge()
    web.edit(update=_following(minAgeDays=7), replicas=4)
    web.converge()
    assert web.images[V1] == 3


def test_edit_during_a_bad_version() -> None:
    """The VMs of a bad version do not count against an edit in place, which all VMs get with the version that works."""
    web, first = _web(minAgeDays=0)
    web.region.add(BadTemplate(image=V1))
    web.region.publish_image(V1)
    web.until(lambda: web.images[V1])
    web.edit(template=template("latest", userData={"inline": "second"}))
    web.settle("RolledBack")
    assert web.rollout.changes == (f"image.version {first} -> {V1}",)
    assert (web.images, len(web.serving)) == ({first: 2}, 2)
    assert {vm.document.get("userData") for vm in web.vms.values()} == {"c2Vjb25k"}


def test_edit_during_an_undo() -> None:
    """An edit in place does not keep the VMs of a version that a person has undone, although they serve."""
    web, first = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.until(lambda: web.images == {V1: 2} and web.last.converged)
    web.command("undo")
    web.one_pass()
    web.edit(template=template("latest", userData={"inline": "second"}))
    web.converge()
    assert web.images == {first: 2}


@pytest.mark.parametrize("event", ["edit", "edit and lost store", "edit and pause", "version"])
def test_undo_that_no_pass_has_seen(event: str) -> None:
    """An undone version leaves the fleet for good, also if an edit or a later version that is skipped comes before the next pass."""
    web, first = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.until(lambda: web.images == {V1: 2} and web.last.converged)
    web.command("undo")
    if "lost store" in event:
        web.services = replace(web.services, templates=MemoryTemplateStore())
        web.new_process()
    if "edit" in event:
        web.edit(template=template("latest", userData={"inline": "second"}))
    else:
        web.region.publish_image(V2)
        web.one_pass()
        web.edit(update=_following(minAgeDays=0, skip=[V2]))
    if "pause" in event:
        web.command("pause")
        web.command("resume")
    web.run(30)
    assert (web.images, web.last.converged) == ({first: 2}, True)


@pytest.mark.parametrize("loses_store", [False, True])
def test_undo_spares_another_image(*, loses_store: bool) -> None:
    """If a pool changes its image after an undo, the version of the same name of that image still reaches other pools."""
    spec, other = pools("latest", a=1, b=1), template("latest")
    other["image"]["sku"] = "minimal"
    spec["pools"][1]["template"] = other
    web = RunningFleet(**spec, update=_following(minAgeDays=0))
    web.command("pause", "b")
    web.region.publish_image(V1)
    web.run(20)
    web.command("undo", "a")
    web.run(15)
    if loses_store:
        web.services = replace(web.services, templates=MemoryTemplateStore())
        web.new_process()
    spec["pools"][0]["template"] = other
    web.edit(**spec)
    web.run(15)
    web.command("resume", "b")
    web.run(30)
    assert web.images == {V1: 2}


def test_pause_records_a_skipped_version() -> None:
    """A version whose rollback only a command has stored stays undone, although an edit takes it out of `skip` before the next pass."""
    update = _following(minAgeDays=0) | {"steps": [{"members": 1, "bakeMinutes": 60}]}
    web = RunningFleet(replicas=2, template=template("latest"), update=update)
    first = next(iter(web.images))
    web.region.publish_image(V1)
    web.run(8)
    web.edit(update=update | {"image": update["image"] | {"skip": [V1]}})
    web.command("pause")
    web.command("resume")
    web.edit(update=update, template=template("latest", userData={"inline": "second"}))
    web.converge(200)
    assert web.images == {first: 2}


def test_undo_command_records_the_version() -> None:
    """The command itself records the undone version as failed, in the request that writes the rollback."""
    web, _ = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.until(lambda: web.images == {V1: 2} and web.last.converged)
    seen = web.preview()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    request = ActionRequest(action=ActionName.ROLLOUT_UNDO, person=Person("ops", "user"))
    change = rollout.decide(request, Situation(web.fleet, context, seen.plan))
    assert (tags.ROLLOUT in change.tags, f"{V1}!" in change.tags[tags.IMAGES]) == (True, True)


def test_edit_during_a_good_version() -> None:
    """A VM that serves with a new version gets an edit in place, and does not go back to the earlier version."""
    update = _following(minAgeDays=0) | {"steps": [{"members": 1, "bakeMinutes": 10}]}
    web = RunningFleet(replicas=2, template=template("latest"), update=update)
    web.region.publish_image(V1)
    web.until(lambda: web.sent("delete"))
    web.forget()
    web.edit(template=template("latest", userData={"inline": "second"}))
    web.until(lambda: len(web.sent("userData")) == 2)
    assert not web.sent("create", "delete")


def test_later_version_begins_the_steps_again() -> None:
    """If a pool is emptied late in a rollout and takes a later version, that one is not proven by the steps of the earlier."""
    web, first = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.until(lambda: web.rollout.step == 2)
    web.region.publish_image(V2)
    for name in web.vms:
        web.by_hand(name, SingleDelete())
    web.edit(replicas=0)
    web.until(lambda: web.rollout.image_version == V2, 5)
    assert (web.rollout.step, web.rollout.changes) == (1, (f"image.version {first} -> {V2}",))


def test_first_version_must_serve() -> None:
    """The version with which a fleet is created counts as proven for later waves only when a VM serves with it."""
    web = RunningFleet(replicas=0)
    web.region.add(BadTemplate(image=V1))
    web.region.publish_image(V1)
    web.edit(replicas=1, template=template("latest"), update=_following())
    web.run(5)
    assert web.images == {V1: 1}
    assert f"{V1}+" not in web.tags["evenkeel-images"]


def test_empty_pool_settles_on_a_version() -> None:
    """A later wave without VMs does not alternate between a version that is proven and a later one that is not."""
    world = _dev_and_prod()
    world.edit("prod", replicas=0)
    world.region.publish_image(V1)
    world.skip(1)
    world.converge("dev")
    world.skip(31)
    world.run(5)
    world.region.publish_image(V2)
    world.skip(1)
    world.run(5)
    recorded = set()
    for _ in range(6):
        world.run(1)
        recorded.add(world.reports["prod"].observed.scale_set.tags["evenkeel-rollout"])
    assert len(recorded) == 1
    world.edit("prod", replicas=1)
    world.until(lambda: world.images("prod") == [V1])


def test_edited_empty_pool_holds_no_version() -> None:
    """A first wave whose edit has no VM to be tried on does not keep a new version from the second."""
    world = _dev_and_prod()
    world.edit("dev", replicas=0)
    world.converge("dev")
    world.edit("dev", template=template("latest", userData={"inline": "edited"}))
    world.run(5)
    world.region.publish_image(V1)
    world.skip(1)
    world.run(5)
    world.skip(31)
    world.until(lambda: world.images("prod") == [V1])


def test_return_to_image_after_lost_templates() -> None:
    """After an edit to another image and back, the VMs get no version that is too young."""
    web, first = _web()
    web.region.publish_image(V1)
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    other = template("latest")
    web.edit(template=other | {"image": other["image"] | {"sku": "minimal"}})
    web.one_pass()
    web.edit(template=template("latest", osDisk={"sizeGiB": 64}))
    web.converge()
    assert web.images == {first: 2}


def test_held_vm_gets_version_after_edit() -> None:
    """A VM that missed a version while it was held still gets it, also after a change in place in between."""
    web, _ = _web(minAgeDays=0)
    web.hold(vm(1))
    web.region.publish_image(V1)
    web.settle("Done")
    web.edit(template=template("latest", userData={"inline": "edited"}))
    web.run(30)
    web.hold(vm(1), value=None)
    web.converge()
    assert web.images == {V1: 2}


@pytest.mark.parametrize("is_edited", [False, True])
def test_adopted_vm_with_version_stays(is_edited: bool) -> None:
    """An adopted VM that has the version is not replaced because a held VM has missed it."""
    web, _ = _web(minAgeDays=0)
    web.hold(vm(1))
    web.region.publish_image(V1)
    web.settle("Done")
    if is_edited:
        web.edit(sizes=[*SIZES, "Standard_D4s_v5"])
        web.run(10)
    create_by_hand(web, "anna", "3", {})
    web.edit(replicas=3, adopt=["anna"], adoptionPolicy="Replace")
    web.run(30)
    assert "anna" in web.serving


def test_missed_version_is_no_restart() -> None:
    """After an edit, the replacement of a VM that missed a version is still explained by that version."""
    web, _ = _web(minAgeDays=0)
    web.hold(vm(1))
    web.region.publish_image(V1)
    web.settle("Done")
    web.edit(sizes=[*SIZES, "Standard_D4s_v5"])
    web.run(10)
    web.hold(vm(1), value=None)
    web.run(1)
    assert [one.why for one in web.plan.disruptions] == [f"version {V1} of its image is rolled out"]


def test_revert_beside_held_vm_skips_steps() -> None:
    """An edit that is undone waits for no step, although a held VM has missed a version."""
    web = RunningFleet(replicas=5, template=template("latest"), update=_following(minAgeDays=0))
    web.hold(vm(1))
    web.region.publish_image(V1)
    web.settle("Done")
    steps = [{"members": 1, "bakeMinutes": 1}, {"members": 2, "bakeMinutes": 600}]
    web.edit(update=_following(minAgeDays=0) | {"steps": steps})
    web.edit(template=template("latest", osDisk={"sizeGiB": 64}))
    web.run(20)
    web.edit(template=template("latest"))
    web.settle("Done", 40)
    web.hold(vm(1), value=None)
    web.converge()
    assert web.images == {V1: 5}


def test_edit_after_deleted_version_replaces_nothing() -> None:
    """A VM that got an earlier version because the proven one was deleted is still changed in place."""
    web, first = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.settle("Done")
    web.edit(template=template("latest", userData={"inline": "first"}))
    web.run(25)
    web.region.delete_image(V1)
    web.skip(120)
    web.edit(replicas=3)
    web.converge()
    assert web.images == {V1: 2, first: 1}
    web.forget()
    web.edit(template=template("latest", userData={"inline": "second"}))
    web.converge()
    assert not web.sent("delete")


def test_other_image_has_missed_no_version() -> None:
    """VMs that try another image with lower version numbers are still changed in place."""
    web = RunningFleet(replicas=4, template=template("latest"), update=_following(minAgeDays=0))
    image = template("latest")["image"]
    web.region.publish_image(V1, ":".join(image[key] for key in ("publisher", "offer", "sku")))
    web.settle("Done")
    other = {"image": image | {"sku": "minimal"}}
    steps = [{"members": 2, "bakeMinutes": 600}]
    web.edit(
        template=template("latest") | other, update=_following(minAgeDays=0) | {"steps": steps}
    )
    web.run(20)
    trying = {name for name, one in web.vms.items() if "minimal" in str(one.document)}
    assert len(trying) == 2
    web.edit(template=template("latest", userData={"inline": "edited"}) | other)
    web.run(25)
    assert trying <= web.vms.keys()


def test_growth_after_deleted_version_ends() -> None:
    """If the version that was rolled out is deleted, a new VM with the one before it is not replaced again and again."""
    web, first = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.settle("Done")
    web.region.delete_image(V1)
    web.skip(120)
    web.forget()
    web.edit(replicas=3)
    web.run(30)
    assert not web.sent("delete")
    assert web.images == {V1: 2, first: 1}


def test_vm_held_through_many_versions() -> None:
    """A VM that was held through seven versions and an edit gets the latest version, although only six are on record."""
    web, _ = _web(minAgeDays=0)
    web.hold(vm(1))
    for number in range(1, 8):
        web.region.publish_image(f"30.0.{number}")
        web.settle("Done")
    web.edit(template=template("latest", userData={"inline": "edited"}))
    web.run(30)
    assert len(web.tags["evenkeel-images"].split()) == 6
    web.hold(vm(1), value=None)
    web.converge()
    assert web.images == {"30.0.7": 2}


@pytest.mark.parametrize("cause", ["skipped", "not followed", "undone"])
def test_suspended_rollback(cause: str) -> None:
    """A suspended rollback stalls its fleet only if the spec will still want the other version afterwards."""
    web, first = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.until(lambda: web.images[V1])
    if cause == "skipped":
        web.edit(update=_following(minAgeDays=0, skip=[V1]))
    else:
        web.command("undo")
    if cause == "not followed":
        web.edit(update=quick(0, maxSurge=2))
    suspend_deletions(web, 30)
    stall = stall_before(web, lambda: web.last.converged)
    assert (stall, V1 in web.images) == (
        ("RolledBack", True) if cause == "undone" else (None, False)
    )
    assert web.images[first] == 2


def test_only_vm_is_replaced_once() -> None:
    """A pool that has deleted its only VM for a version goes on with that one, although a later one waits for the first wave."""
    world = _dev_and_prod()
    world.edit("prod", update=_following(minAgeDays=0) | {"maxSurge": 0, "maxUnavailable": 1})
    for version in (V1, V2):
        world.region.publish_image(version)
        world.skip(1)
        world.converge("dev")
        world.skip(20)
    world.run(30)
    members = world.reports["prod"].observed.members
    assert [(one.name, one.instance.image_version) for one in members] == [("prod-000002", V1)]


@pytest.mark.parametrize("is_skipped", [False, True], ids=["deleted", "skipped"])
def test_version_is_withdrawn_without_vms(*, is_skipped: bool) -> None:
    """If a version is withdrawn after the only VM was deleted for it, the next VM gets the proven one."""
    deletes_first = {"maxSurge": 0, "maxUnavailable": 1}
    update = _following(minAgeDays=0) | deletes_first
    web = RunningFleet(replicas=1, template=template("latest"), update=update)
    (first,) = web.images
    published = web.region.scenario.images
    web.region.publish_image(V1)
    web.until(lambda: not web.vms)
    if is_skipped:
        web.edit(update=_following(minAgeDays=0, skip=[V1]) | deletes_first)
    else:
        web.scenario(images=published)
    web.converge()
    assert (web.images, web.names("create")) == ({first: 1}, [vm(2)])


def test_lock_stalls_rollback_beside_a_hold() -> None:
    """A lock needs a person although the hold of another VM ends in twenty days."""
    web, _ = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.until(lambda: web.images[V1] == 2)
    web.edit(update=_following(minAgeDays=0, skip=[V1]))
    web.lock(vm(3))
    web.hold(vm(4), value=f"owner=o;reason=a;until={web.region.clock.at(20 * 86400):%FT%TZ}")
    web.run(40)
    assert web.stalled == "RolledBack"


def test_later_version_after_lost_vms() -> None:
    """A pool that loses its VMs and still wants them begins the steps again for a later version."""
    web, _ = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.until(lambda: web.rollout.step == 2)
    web.region.publish_image(V2)
    for name in web.vms:
        web.by_hand(name, SingleDelete())
    web.until(lambda: web.rollout.image_version == V2)
    assert web.rollout.step == 1
    web.converge()
    assert web.images == {V2: 2}


def test_skip_before_the_first_new_vm() -> None:
    """A version that is skipped before any VM has it needs no rollback, and stalls nothing."""
    web, first = _web(minAgeDays=0)
    web.region.publish_image(V1)
    web.until(lambda: web.rollout.state == "Rolling")
    web.edit(update=_following(minAgeDays=0, skip=[V1]))
    web.one_pass()
    assert (web.rollout.state, web.stalled) == ("Done", None)
    web.converge()
    assert (web.images, web.requests) == ({first: 2}, [])
