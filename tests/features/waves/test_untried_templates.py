"""A template with which no VM has served holds later waves, also after rollouts that were withdrawn."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.acceptance.selector import parse_selector
from controller.core.model.waves import Policy, Wave
from providers.operations import PowerOperation
from providers.simulated.world.scenario import BadTemplate
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, OLD, pools, quick, template

pytestmark = pytest.mark.slow

DEV_FIRST = Policy((Wave(parse_selector("env=dev"), timedelta(), "env=dev"),))
ENVS = {"dev": "dev", "prod": "prod"}
BROKEN, LATER = "30.0.1", "30.0.2"
FOLLOW = {"follow": True, "minAgeDays": 0}


def _edit(world: ManyFleets, image: str, **following: Any) -> None:
    """Give the added pool of dev an image, which it follows if that is ``latest``."""
    added = pools(image, new=1)["pools"][0] | {"sizes": ["Standard_E2s_v5"]}
    follow = FOLLOW | following
    update = quick(0, image=follow) if image == "latest" else quick(0)
    world.edit("dev", pools=[*pools(old=1)["pools"], added], update=update)
    world.run(1)


def _switch_off(world: ManyFleets, name: str = "dev-000002") -> None:
    world.region.operate(world.fleets["dev"].ref, name, PowerOperation.DEALLOCATE)
    world.run(3)


def _untried(image: str) -> ManyFleets:
    """Add a pool to dev whose only VM never serves and is switched off."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    world.region.publish_image(BROKEN)
    world.region.add(BadTemplate(image=BROKEN))
    _edit(world, image)
    world.run(2)
    _switch_off(world)
    return world


def _assert_prod_waits(world: ManyFleets, why: str = "no VM has served with its template") -> None:
    world.edit("prod", **pools(BROKEN, old=1))
    world.run(12)
    assert world.images("prod") == [OLD]
    assert why in world.waits("prod")


def test_revert_after_a_retry() -> None:
    """An edit that is undone, restarted and reverted does not prove the template before it."""
    world = _untried(BROKEN)
    _edit(world, NEW)
    for command in ("undo", "restart"):
        world.command("dev", command)
        world.run(1)
    _edit(world, BROKEN)
    _assert_prod_waits(world)


def test_undone_restart_after_a_revert() -> None:
    """A restart that is undone proves nothing, also if an edit was made and reverted meanwhile."""
    world = _untried(BROKEN)
    world.command("dev", "restart")
    for image in (NEW, BROKEN):
        _edit(world, image)
    world.command("dev", "undo")
    _assert_prod_waits(world)


@pytest.mark.parametrize("is_edited", [True, False])
def test_skipped_version(*, is_edited: bool) -> None:
    """A followed version that no VM got proves nothing, whether a reverted edit or ``skip`` ends its rollout."""
    world = _untried("latest")
    world.region.publish_image(LATER)
    world.skip(1)
    world.run(2)
    if is_edited:
        _edit(world, NEW)
    _edit(world, "latest", skip=[LATER])
    _assert_prod_waits(world)


def _assert_prod_begins(world: ManyFleets) -> None:
    world.edit("prod", **pools(NEW, old=1))
    world.until(lambda: "prod" in world.started, 12)


def test_proof_during_a_rollout_counts() -> None:
    """A template whose first VM serves only after the next edit is proven, also if that VM is off at the revert."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    _edit(world, NEW)
    world.command("dev", "pause")
    _edit(world, LATER)
    world.run(8)
    _switch_off(world)
    _edit(world, NEW)
    world.command("dev", "resume")
    _assert_prod_begins(world)


def test_older_vm_takes_no_proof_away() -> None:
    """A template that has served beside an older VM stays proven if an edit is reverted while its own VM is off."""
    world = ManyFleets(DEV_FIRST, ENVS, update=None, **pools(old=1))
    world.edit("dev", **pools(NEW, old=1))
    world.run(2)
    world.edit(*ENVS, update=quick(0))
    world.run(2)
    world.edit("dev", **pools(NEW, old=2))
    world.run(8)
    _switch_off(world, "dev-000001")
    _switch_off(world)
    for image in (LATER, NEW):
        world.edit("dev", **pools(image, old=2))
        world.run(2)
    _assert_prod_begins(world)


@pytest.mark.parametrize("end", ["skip", "delete", "undo"])
def test_withdrawn_rollout_keeps_the_turn(end: str) -> None:
    """A pool of a later wave can still grow after a version or a restart that waited for dev is withdrawn."""
    world = ManyFleets(DEV_FIRST, ENVS, update=quick(0, image=FOLLOW), **pools("latest", old=1))
    world.region.add(BadTemplate(image=LATER))

    def edit_prod(count: int, **following: object) -> None:
        added = pools("latest", new=count)["pools"][0] | {"sizes": ["Standard_E2s_v5"]}
        update = quick(0, image=FOLLOW | following)
        world.edit("prod", pools=[*pools("latest", old=1)["pools"], added], update=update)

    edit_prod(1)
    world.run(1)
    world.skip(0.05)
    world.region.operate(world.fleets["prod"].ref, "prod-000002", PowerOperation.DEALLOCATE)
    world.run(5)
    world.region.publish_image(LATER)
    world.skip(1)
    world.until(lambda: world.state("dev") == "RolledBack", 40)
    skip = {} if end == "delete" else {"skip": [LATER]}
    if end == "delete":
        world.region.delete_image(LATER)
    edit_prod(1, **skip)
    world.skip(1)
    world.run(3)
    for command in ("restart", "undo") if end == "undo" else ():
        world.command("prod", command)
        world.run(3)
    edit_prod(2, **skip)
    world.run(10)
    assert len(world.images("prod")) == 3, world.reports["prod"].plan.notes


def _sizes(world: ManyFleets, *sizes: str) -> None:
    added = pools(BROKEN, new=1)["pools"][0] | {"sizes": ["Standard_E2s_v5", *sizes]}
    world.edit("dev", pools=[*pools(old=1)["pools"], added])
    world.run(1)


@pytest.mark.parametrize("between", ["image", "size"])
def test_added_size_proves_nothing(between: str) -> None:
    """A second edit that has the untried template and one more size is no trial."""
    world = _untried(BROKEN)
    if between == "image":
        _edit(world, NEW)
    else:
        _sizes(world, "Standard_E8s_v5")
    _sizes(world, "Standard_E4s_v5")
    _assert_prod_waits(world, "rolling out: dev")


def test_proof_during_a_restart_counts() -> None:
    """A template that has served during a restart stays proven if that is undone while its VM is off."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    _edit(world, NEW)
    world.command("dev", "pause")
    world.command("dev", "restart")
    world.command("dev", "pause")
    world.run(8)
    _switch_off(world)
    world.command("dev", "undo")
    world.command("dev", "resume")
    _assert_prod_begins(world)


def test_later_version_proves_no_earlier_one() -> None:
    """A VM that serves with a later version does not prove the version to return to."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    world.region.publish_image(BROKEN)
    world.region.add(BadTemplate(image=BROKEN))
    _edit(world, "latest")
    world.run(2)
    world.region.publish_image(LATER)
    world.skip(1)
    world.until(lambda: LATER in world.images("dev"), 10)
    world.command("dev", "pause")
    world.run(6)
    world.region.delete_one(world.fleets["dev"].ref, "dev-000003")
    _edit(world, "latest", skip=[LATER])
    world.run(4)
    _assert_prod_waits(world)


def test_undone_restart_keeps_the_version() -> None:
    """A restart that is undone after a revert leaves the pool on its version of the image."""
    world = _untried("latest")
    young = {"minAgeDays": 7}
    _edit(world, "latest", **young)
    world.command("dev", "restart")
    for image in (NEW, "latest"):
        _edit(world, image, **young)
    world.region.publish_image(LATER)
    world.skip(1)
    world.run(1)
    world.region.delete_one(world.fleets["dev"].ref, "dev-000002")
    world.command("dev", "undo")
    world.run(6)
    assert LATER not in world.images("dev")


def test_revert_beside_a_skipped_vm() -> None:
    """A revert that has to leave a VM of the edit does not prove the template before it."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    world.region.add(BadTemplate(image=BROKEN), BadTemplate(image=LATER))

    def edit(image: str, count: int) -> None:
        added = pools(image, new=count)["pools"][0] | {"sizes": ["Standard_E2s_v5"]}
        world.edit("dev", pools=[*pools(old=1)["pools"], added])
        world.run(3)

    edit(BROKEN, 1)
    _switch_off(world)
    edit(LATER, 2)
    _switch_off(world, "dev-000003")
    edit(BROKEN, 2)
    _assert_prod_waits(world, "rolling out: dev")


def _both_untried(version: str, **update: object) -> ManyFleets:
    """Give both fleets a broken template together with ``update``, so that prod waits for a trial in dev."""
    world = ManyFleets(DEV_FIRST, ENVS, update=None, **pools(old=1))
    world.region.publish_image(BROKEN)
    world.region.add(BadTemplate(image=BROKEN))
    world.edit(*ENVS, update=quick(0, **update), **pools(version, old=1))
    world.run(4)
    return world


def test_undone_restart_gives_no_turn() -> None:
    """A pool that waits for dev still does after a restart is undone while it has no VM."""
    world = _both_untried(BROKEN)
    world.command("prod", "restart")
    world.edit("prod", **pools(BROKEN, old=0))
    world.until(lambda: not world.images("prod"), 15)
    world.command("prod", "undo")
    world.run(2)
    world.edit("prod", **pools(BROKEN, old=1))
    world.run(6)
    assert world.images("dev") == [OLD]
    assert BROKEN not in world.images("prod")


def test_skipped_version_gives_no_turn() -> None:
    """A pool that waits for dev still does after a followed version is skipped while it has no VM."""
    world = _both_untried("latest", image=FOLLOW)
    world.command("dev", "pause")
    world.region.publish_image(LATER)
    world.skip(1)
    world.run(3)
    world.edit("prod", **pools("latest", old=0))
    world.until(lambda: not world.images("prod"), 15)
    world.edit("prod", update=quick(0, image=FOLLOW | {"skip": [LATER]}))
    world.run(3)
    world.edit("prod", **pools("latest", old=1))
    world.run(6)
    assert world.images("dev") == [OLD]
    assert not world.images("prod")


def test_waiting_restart_gives_no_turn() -> None:
    """A pool that waits for dev gets no untried template when its last VM is lost during a restart that waits."""
    world = _both_untried(BROKEN)
    world.command("prod", "restart")
    world.run(2)
    world.region.delete_one(world.fleets["prod"].ref, "prod-000001")
    world.run(8)
    assert BROKEN not in world.images("prod")


@pytest.mark.parametrize("has_waves", [True, False])
def test_template_from_before_the_waves_stays_usable(*, has_waves: bool) -> None:
    """A pool that could get its untried template before an edit still does while that edit waits."""
    world = ManyFleets(DEV_FIRST, ENVS, update=None, **pools(old=1))
    world.region.add(BadTemplate(image=BROKEN))
    if not has_waves:
        world.services = [replace(one, waves=None) for one in world.services]
    world.edit("prod", update=quick(0), **pools(NEW, old=1))
    world.run(5)
    world.edit("dev", update=quick(0))
    world.new_processes()
    world.run(5)
    assert not world.waits("prod")
    world.edit(*ENVS, **pools(BROKEN, old=1))
    world.run(3)
    world.region.delete_one(world.fleets["prod"].ref, "prod-000001")
    world.run(8)
    assert world.images("prod") == [NEW], world.reports["prod"].plan.notes


def _new_pool(world: ManyFleets, image: str, count: int, **spec: object) -> None:
    added = pools(image, new=count)["pools"][0] | {"sizes": ["Standard_E2s_v5"]}
    world.edit("dev", pools=[*pools(old=1)["pools"], added], **spec)
    world.run(2)


def test_pool_that_was_added_empty() -> None:
    """A pool that is added without VMs holds later waves from when it wants one until one serves."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    world.region.add(BadTemplate(image=BROKEN))
    for count in (0, 1):
        _new_pool(world, BROKEN, count)
    _assert_prod_waits(world)


def test_empty_pool_of_a_suspended_fleet() -> None:
    """A pool that was added without VMs also holds later waves if it gets replicas while no pass can record that."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    _new_pool(world, BROKEN, 0)
    _new_pool(world, BROKEN, 1, suspend=True)
    _assert_prod_waits(world, "suspended: dev")


def test_later_wave_passes_first_after_a_suspension() -> None:
    """The replicas that an empty pool has got hold a later wave also if that has its pass before the resumed fleet."""
    world = ManyFleets(DEV_FIRST, dict(reversed(ENVS.items())), **pools(old=1))
    world.region.add(BadTemplate(image=BROKEN))
    _new_pool(world, BROKEN, 0)
    _new_pool(world, BROKEN, 1, suspend=True)
    world.edit("prod", **pools(BROKEN, old=1))
    world.run(6)
    world.edit("dev", suspend=None)
    world.run(3)
    assert world.images("prod") == [OLD]


def test_suspended_fleet_of_adopted_vms_holds_nothing() -> None:
    """A pool that is full of adopted VMs will never try its template, so it holds no wave while it is suspended either."""
    world = ManyFleets(DEV_FIRST, ENVS, update=None)
    [vm] = world.region.world.vms.members(world.fleets["dev"].ref)
    world.region.world.store(replace(vm, tags={}))
    world.write_tags("dev", {})
    world.edit("dev", adopt=[vm.name])
    world.new_processes()
    world.run(4)
    world.edit("prod", update=quick(0))
    world.edit("dev", update=quick(0), template=template(NEW))
    world.run(8)
    world.edit("dev", suspend=True)
    world.run(2)
    world.edit("prod", template=template(NEW))
    world.run(15)
    assert world.images("prod") == [NEW], world.waits("prod")


@pytest.mark.parametrize("counts", [(0,), (0, 1), (0, 1, 0)])
def test_empty_or_proven_pool_holds_nothing(counts: tuple[int, ...]) -> None:
    """A pool that was added without VMs holds no wave while it wants none, or once one has served."""
    world = ManyFleets(DEV_FIRST, ENVS, **pools(old=1))
    for count in counts:
        _new_pool(world, NEW, count)
        world.run(4)
    _assert_prod_begins(world)
