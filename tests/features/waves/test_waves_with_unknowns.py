"""Waves while a spec is invalid, or the earlier template is not stored."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.acceptance.acceptance import accept
from controller.core.acceptance.accepted_specs import (
    AcceptedSpecs,
    BrokenClaim,
    SourceContent,
    SourceContents,
    SourceError,
    key_of,
    unknown_specs,
)
from controller.core.acceptance.selector import parse_selector
from controller.core.model import tags
from controller.core.model.waves import Policy, Wave
from controller.core.rollout.wave_overview import build_overview
from controller.engine.observe.template_stores import MemoryTemplateStore
from providers.operations import PowerOperation, TagChange
from providers.simulated.world.scenario import BadTemplate
from tests.harness.builders import NOW, a_fleet
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, OLD, pools, quick, template
from tests.harness.scaling_fleet import autoscale

DEV_FIRST = Policy((Wave(parse_selector("env=dev"), timedelta(), "env=dev"),))
ENVS = {"dev": "dev", "prod": "prod"}
WEB = a_fleet(1)


@pytest.mark.slow
@pytest.mark.parametrize("change", ["edit", "version"])
def test_invalid_spec_holds_later_waves(change: str) -> None:
    """While a spec is invalid, a change reaches only the first wave, and the others name the file."""
    following = {"image": "latest", "update": quick(0, image={"follow": True, "minAgeDays": 0})}
    world = ManyFleets(DEV_FIRST, ENVS, **following if change == "version" else {})
    invalid = ["specs/test.yaml"]
    world.services[0].waves.invalid = invalid.copy
    if change == "edit":
        world.edit(*ENVS, template=template(NEW))
    else:
        world.region.publish_image("30.0.1")
        world.skip(1)
    world.run(15)
    assert list(world.started) == ["dev"]
    assert world.waits("prod").endswith("is invalid or unreadable (specs/test.yaml)")
    invalid.clear()
    world.until(lambda: "prod" in world.started, minutes=5)


@pytest.mark.slow
@pytest.mark.parametrize("change", ["edit", "version"])
def test_renamed_pool_holds_later_waves(change: str) -> None:
    """A first wave that has not yet seen the new name of its pool still has to try a change first."""
    image = OLD if change == "edit" else "latest"
    update = quick(0) if change == "edit" else quick(0, image={"follow": True, "minAgeDays": 0})
    world = ManyFleets(DEV_FIRST, ENVS, update=update, **pools(image, old=1))
    world.edit("dev", suspend=True)
    world.edit(*ENVS, **pools(NEW if change == "edit" else image, new=1))
    world.region.publish_image("30.0.1")
    world.skip(1)
    world.run(8)
    assert (world.state("prod"), world.started) == ("Waiting", {})
    assert "suspended: dev" in world.waits("prod")
    world.edit("dev", suspend=False)
    world.until(lambda: "prod" in world.started)
    assert list(world.started) == ["dev", "prod"]


@pytest.mark.parametrize(
    ("now", "unknown"),
    [
        ({"broken": (BrokenClaim(key_of(WEB), WEB.name, "web.yaml:3", "typo"),)}, []),
        ({"fleets": (WEB,), "broken": (BrokenClaim("id", "new", "a.yaml", "typo"),)}, ["a.yaml"]),
        ({"fleets": (WEB,), "broken": (BrokenClaim(None, None, "a.yaml", "typo"),)}, ["a.yaml"]),
        ({"error": SourceError("Missing", "it does not exist")}, ["specs"]),
    ],
    ids=["was valid", "never valid", "without a name", "unreadable source"],
)
def test_specs_unknown_to_a_daemon(now: dict[str, object], unknown: list[str]) -> None:
    """The wave of an invalid spec is known only from its last valid version."""
    accepted = AcceptedSpecs()
    for content in (SourceContent("specs", "1", (WEB,)), SourceContent("specs", "2", **now)):
        accepted = accept(accepted, SourceContents((content,)), NOW)
    assert list(unknown_specs(accepted, [content])) == unknown


@pytest.mark.slow
@pytest.mark.parametrize("first_wave", ["rolling", "paused", "failed"])
def test_waiting_template_is_no_fallback(first_wave: str) -> None:
    """Without the earlier template, a fleet that waits for its wave creates no VM, and is stalled unless that wave goes on."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.edit("dev", template=template(NEW), update=quick(10))
    world.run(1)
    if first_wave != "rolling":
        world.command("dev", "pause" if first_wave == "paused" else "undo")
    world.store = MemoryTemplateStore()
    world.new_processes()
    world.edit("prod", template=template(NEW), replicas=2)
    world.run(5)
    conditions = world.reports["prod"].status.conditions
    stalled = next(condition for condition in conditions if condition.type == "Stalled")
    assert world.images("prod") == [OLD]
    assert stalled.reason == ("Moving" if first_wave == "rolling" else "TemplateUnknown")
    world.command("dev", "restart" if first_wave == "failed" else "resume")
    world.until(lambda: world.images("prod") == [NEW, NEW])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("policy", "images"), [(DEV_FIRST, [OLD]), (Policy((), 1), [OLD, NEW])], ids=["wave", "limit"]
)
def test_adopted_vms_wait_for_their_wave(policy: Policy, images: list[str]) -> None:
    """A pool of adopted VMs has no proven template, so it creates no VM before its wave; ``maxFleetsRolling`` does not stop that."""
    world = ManyFleets(policy, ENVS)
    adopted = TagChange({tags.ADOPTED: "prod-000001", tags.TEMPLATE: None})
    world.region.operate(world.fleets["prod"].ref, "prod-000001", adopted)
    world.edit("dev", template=template(NEW), update=quick(15))
    world.run(3)
    world.edit("prod", template=template(NEW), adoptionPolicy="Replace", replicas=2)
    world.run(7)
    assert (world.state("prod"), world.images("prod")) == ("Waiting", images)
    world.converge()
    assert world.images("prod") == [NEW, NEW]


@pytest.mark.slow
def test_scale_in_awaits_the_wave() -> None:
    """A scale-in is not stalled if it waits for VMs of another pool, which are created when the earlier wave is complete."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.edit("prod", **pools(front=0, back=2))
    world.run(30)
    world.edit("dev", template=template(NEW), update=quick(10))
    world.run(1)
    world.store = MemoryTemplateStore()
    world.new_processes()
    world.edit("prod", **pools(NEW, front=2, back=1))
    world.run(5)
    plan = world.reports["prod"].plan
    assert {blocked.reason for blocked in plan.obstacles} == {"TemplateUnknown", "Availability"}
    assert plan.lasting_wait is None
    world.until(lambda: world.images("prod") == [NEW] * 3)


@pytest.mark.slow
def test_queued_rollout_replaces_dead_vms() -> None:
    """Work that waits for an outage to end is not stalled while the rollout that replaces the dead VMs waits for its wave."""
    repair = {"actions": ["Restart"], "graceMinutes": 1}
    world = ManyFleets(DEV_FIRST, ENVS, repair=repair, **pools(main=4, other=1))
    vms = world.region.world.vms.members(world.fleets["prod"].ref)
    (healthy,) = (found.name for found in vms if found.tags[tags.POOL] == "other")
    for name in {found.name for found in vms} - {healthy}:
        world.region.make_unhealthy(name)
    edited = [*pools(NEW, main=4)["pools"], *pools(other=1)["pools"]]
    world.edit(*ENVS, pools=edited, update=quick(20))
    world.edit("prod", operations=[{"id": "restart", "do": "Restart", "members": [healthy]}])
    world.run(15)
    conditions = world.reports["prod"].status.conditions
    stalled = next(condition for condition in conditions if condition.type == "Stalled")
    assert (world.state("prod"), stalled.reason) == ("Waiting", "Moving"), stalled.message


@pytest.mark.parametrize("way", ["restart", "scale-out"])
def test_edit_with_update_holds_later_waves(way: str) -> None:
    """An image that the first wave gets together with ``update`` reaches the next only after it has served there for the bake time."""
    first = Wave(parse_selector("env=dev"), timedelta(hours=1), "env=dev")
    world = ManyFleets(Policy((first,)), ENVS)
    world.edit("dev", update=None)
    world.run(2)
    world.edit("dev", "prod", template=template(NEW), update=quick(0))
    world.run(6)
    assert (world.images("dev"), world.images("prod")) == ([OLD], [OLD])
    assert "`rollout restart` would try: dev" in world.waits("prod")
    assert not world.reports["prod"].plan.rollouts[0].stuck
    if way == "restart":
        world.command("dev", "restart")
    else:
        world.edit("dev", replicas=2)
    world.until(lambda: world.waits("prod").endswith("is in its bake time"), minutes=20)
    world.skip(1)
    world.until(lambda: world.images("prod") == [NEW])


def test_wave_without_record_holds_later_ones() -> None:
    """A fleet that has got ``update`` holds the later waves until a pass has compared its VMs with the template."""
    world = ManyFleets(DEV_FIRST, {"dev": "dev"}, update=None)
    world.edit("dev", template=template(NEW), update=quick(0))
    found = [(world.fleets["dev"], world.reports["dev"].observed.scale_set.tags)]
    assert build_overview(DEV_FIRST, found, world.region.clock.now).edit_obstacle(1)


def with_untried_template() -> ManyFleets:
    """Return two waves with a new image, which the first has got together with ``update``."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.edit("dev", update=None)
    world.run(2)
    world.edit("dev", "prod", template=template(NEW), update=quick(0))
    world.run(2)
    return world


@pytest.mark.parametrize("restarts", [1, 2])
def test_undone_restart_proves_no_template(restarts: int) -> None:
    """A restart that is undone before a VM has served with the template lets no later wave begin."""
    world = with_untried_template()
    for command in (*["restart"] * restarts, "undo"):
        world.command("dev", command)
    world.run(8)
    assert (world.images("dev"), world.images("prod")) == ([OLD], [OLD])
    assert "`rollout restart` would try: dev" in world.waits("prod")


@pytest.mark.parametrize("way", ["wave", "promote"])
def test_edit_with_update_awaits_earlier_waves(way: str) -> None:
    """A later wave creates no VM with an image that came together with ``update`` before its turn, and names the way out."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.edit("prod", update=None)
    world.run(2)
    world.edit("dev", template=template(NEW), update=quick(5))
    world.edit("prod", template=template(NEW), update=quick(0), replicas=2)
    world.run(4)
    assert world.images("prod") == [OLD]
    assert "rollout promote" in world.reports["prod"].plan.obstacles[0].detail
    if way == "promote":
        world.command("prod", "promote")
    world.until(lambda: world.images("prod") == [OLD, NEW], minutes=20)
    assert (world.state("dev") == "Done") == (way == "wave")


def test_empty_pool_shares_an_unrecorded_edit() -> None:
    """A pool without VMs waits for the first wave if those of another pool show that an image came together with ``update``."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(a=1, b=0))
    world.edit("prod", update=None)
    world.run(2)
    world.edit("dev", update=quick(5), **pools(NEW, a=1, b=0))
    world.edit("prod", update=quick(0), **pools(NEW, a=1, b=1))
    world.run(4)
    assert world.images("prod") == [OLD]
    world.until(lambda: world.images("prod") == [OLD, NEW], minutes=20)


def test_pool_that_grows_later_waits_too() -> None:
    """A pool that wants no VM when an image comes together with ``update`` still waits for the first wave when it grows."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(a=1, b=0))
    world.edit("prod", update=None)
    world.run(2)
    world.edit("dev", update=quick(5), **pools(NEW, a=1, b=0))
    world.edit("prod", update=quick(0), **pools(NEW, a=1, b=0))
    world.run(1)
    world.edit("prod", **pools(NEW, a=1, b=1))
    world.run(3)
    assert world.images("prod") == [OLD]
    world.until(lambda: world.images("prod") == [OLD, NEW], minutes=20)


@pytest.mark.parametrize("then", ["restart", "edit"])
def test_untried_template_is_no_fallback(then: str) -> None:
    """A rollout that waits for its wave does not scale out with the image that came together with ``update``."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.edit("prod", update=None)
    world.run(2)
    world.edit("dev", template=template(NEW), update=quick(30))
    world.edit("prod", template=template(NEW), update=quick(0))
    world.run(2)
    if then == "restart":
        world.command("prod", "restart")
    else:
        world.edit("prod", template=template("3.0.0"))
    world.edit("prod", replicas=2)
    world.run(4)
    assert world.images("prod") == [OLD]
    assert "no template is proven yet" in world.reports["prod"].plan.obstacles[0].detail


def test_adding_update_withholds_no_vm() -> None:
    """A later wave that gets ``update`` scales out at once if one of its VMs serves with the template."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.edit("prod", update=None, template=template(NEW), replicas=2)
    world.run(5)
    world.edit("dev", template=template(NEW), update=quick(30))
    world.edit("prod", update=quick(0), replicas=3)
    world.run(1)
    assert world.images("prod") == [OLD, NEW, NEW]


@pytest.mark.parametrize("is_begun", [False, True])
def test_reverted_edit_proves_no_template(is_begun: bool) -> None:
    """An edit that is reverted to an untried template lets no later wave begin before a VM serves with that."""
    world = with_untried_template()
    if not is_begun:
        world.command("dev", "pause")
    world.edit("dev", template=template("3.0.0"))
    world.run(1)
    world.edit("dev", template=template(NEW))
    world.command("dev", "resume")
    world.run(12)
    assert (world.images("dev"), world.images("prod")) == ([OLD], [OLD])
    assert "`rollout restart` would try: dev" in world.waits("prod")
    world.command("dev", "restart")
    world.until(lambda: world.images("prod") == [NEW])


@pytest.mark.parametrize("is_begun", [False, True])
@pytest.mark.parametrize("edit", [{"template": template(NEW)}, {"sizes": ["Standard_D8s_v5"]}])
def test_reverted_edit_proves_no_sizes(edit: dict[str, object], is_begun: bool) -> None:
    """Sizes that came together with ``update`` reach no later wave untried, also if a further edit is reverted."""
    world, larger = ManyFleets(DEV_FIRST, ENVS), ["Standard_D4s_v5"]
    world.edit("dev", update=None)
    world.run(2)
    world.edit("dev", "prod", sizes=larger, update=quick(0))
    world.run(2)
    if not is_begun:
        world.command("dev", "pause")
    world.edit("dev", **edit)
    world.run(1)
    world.edit("dev", template=template(OLD), sizes=larger)
    world.command("dev", "resume")
    world.run(12)
    assert "prod" not in world.started
    assert "`rollout restart` would try: dev" in world.waits("prod")
    world.command("dev", "restart")
    world.until(lambda: world.state("prod") == "Done")


@pytest.mark.parametrize("is_lost", [False, True])
def test_frozen_fleet_without_proof_grows(is_lost: bool) -> None:
    """A frozen fleet whose earlier template is untried or lost grows with the one that has passed the waves."""
    world = ManyFleets(DEV_FIRST, ENVS, replicas=None, autoscale=autoscale(1))
    world.command("dev", "pause")
    if is_lost:
        world.store = MemoryTemplateStore()
        world.new_processes()
    else:
        world.edit("prod", update=None)
        world.run(2)
        world.edit("dev", "prod", template=template("1.5.0"), update=quick(0))
        world.run(2)
    world.edit("dev", "prod", template=template(NEW))
    world.run(3)
    world.edit("prod", autoscale=autoscale(2))
    world.fleets["prod"] = replace(world.fleets["prod"], is_frozen=True)
    world.command("dev", "resume")
    world.until(lambda: world.images("prod") == [OLD, NEW], 30)


@pytest.mark.parametrize("is_tried", [False, True])
@pytest.mark.parametrize("edit", [{"template": template("1.5.0")}, {"sizes": ["Standard_D4s_v5"]}])
def test_admitted_edit_stays_usable(edit: dict[str, object], is_tried: bool) -> None:
    """While a further edit waits, new VMs get what came together with ``update`` only if that has passed the waves."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.edit("prod", update=None)
    world.run(2)
    if not is_tried:
        world.command("dev", "pause")
    world.edit("dev", "prod", update=quick(0), **edit)
    world.run(20)
    if is_tried:
        world.command("dev", "pause")
    world.edit("dev", "prod", template=template(NEW))
    world.run(3)
    world.edit("prod", replicas=2)
    world.run(5)
    assert len(world.images("prod")) == 1 + is_tried
    assert NEW not in world.images("prod")


def with_corrected_template() -> ManyFleets:
    """Return a later wave that rolls out the correction of 1.5.0, which came together with ``update`` and was undone in the first."""
    world = ManyFleets(DEV_FIRST, ENVS, replicas=2)
    world.edit("prod", update=None)
    world.run(2)
    world.edit("dev", "prod", template=template("1.5.0"), update=quick(0))
    world.run(1)
    world.command("dev", "undo")
    world.run(3)
    world.edit("dev", "prod", template=template(NEW))
    world.edit("prod", update=quick(30))
    world.until(lambda: NEW in world.images("prod"))
    return world


def test_correction_admits_no_earlier_edit() -> None:
    """A template that the first wave has undone stays withheld although the edit after it has passed the waves."""
    world = with_corrected_template()
    world.command("dev", "pause")
    world.edit("dev", "prod", template=template("3.0.0"))
    world.run(3)
    world.edit("prod", replicas=5)
    world.run(5)
    assert set(world.images("prod")) == {OLD, NEW}


def test_admitted_sizes_outlast_two_edits() -> None:
    """Sizes that have passed the waves stay usable however many further edits wait."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.edit("prod", update=None)
    world.run(2)
    world.edit("dev", "prod", update=quick(0), sizes=["Standard_D4s_v5"])
    world.run(20)
    world.command("dev", "pause")
    for image in (NEW, "3.0.0"):
        world.edit("dev", "prod", template=template(image))
        world.run(3)
    world.edit("prod", replicas=2)
    world.run(5)
    assert world.images("prod") == [OLD, OLD]


def new_pool(image: str) -> list[dict[str, object]]:
    """A pool that takes over no VM, because it has another size."""
    return [pools(image, new=1)["pools"][0] | {"sizes": ["Standard_E2s_v5"]}]


@pytest.mark.slow
@pytest.mark.parametrize("how", ["replaces", "is added", "is edited and reverted"])
def test_new_pool_holds_later_waves(how: str) -> None:
    """Later waves wait until a VM of a new pool serves, because they may get its template as an edit."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    world.region.add(BadTemplate(image=NEW))
    kept = pools(old=1)["pools"] * (how == "is added")
    world.edit("dev", pools=kept + new_pool(NEW))
    world.edit("prod", **pools(NEW, old=1))
    world.run(3)
    for image in ("3.0.0", NEW) if how == "is edited and reverted" else ():
        world.edit("dev", pools=new_pool(image))
        world.run(1)
    world.run(15)
    assert (world.state("prod"), world.images("prod")) == ("Waiting", [OLD])
    world.edit("dev", pools=kept + new_pool("4.0.0"))
    world.edit("prod", **pools("4.0.0", old=1))
    world.until(lambda: "prod" in world.started)
    assert "4.0.0" in world.images("dev")


@pytest.mark.slow
def test_withdrawn_pool_holds_no_wave() -> None:
    """A pool that is removed before any of its VMs has served does not hold later waves while these wait for an approval."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    world.region.add(BadTemplate(image=NEW))
    world.edit("dev", pools=new_pool(NEW))
    world.run(4)
    world.edit(*ENVS, **pools("3.0.0", old=1))
    world.until(lambda: "prod" in world.started, 30)
    assert NEW in world.images("dev")


@pytest.mark.slow
@pytest.mark.parametrize("is_stored", [True, False])
def test_revert_keeps_an_earlier_proof(*, is_stored: bool) -> None:
    """A template that has served stays proven if an edit is made and reverted while its VM is switched off."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.region.operate(world.fleets["dev"].ref, "dev-000001", PowerOperation.DEALLOCATE)
    world.run(3)
    if not is_stored:
        world.store = MemoryTemplateStore()
        world.new_processes()
    for image in (NEW, OLD):
        world.edit("dev", template=template(image))
        world.run(2)
    world.edit("prod", template=template("3.0.0"))
    world.until(lambda: "prod" in world.started, 15)
