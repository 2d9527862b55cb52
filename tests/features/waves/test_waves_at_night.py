"""Waves with fleets whose VMs are deallocated at night, and with the subscription's list of scale sets."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.acceptance.selector import parse_selector
from controller.core.model import tags
from controller.core.model.waves import Policy, Wave
from controller.engine.observe.other_fleets import SourcedFleet
from controller.engine.observe.waves import WaveReader
from providers.errors import Transient
from providers.operations import TagChange
from providers.simulated.world.scenario import BadTemplate
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, OLD, quick, template

pytestmark = pytest.mark.slow

DEV_FIRST = Policy((Wave(parse_selector("env=dev"), timedelta(), "env=dev"),))
ENVS = {"dev": "dev", "prod": "prod"}
NIGHT = {"name": "night", "from": "13:00", "until": "16:00", "running": 0}
PAST = {
    "name": "fair",
    "date": "2020-01-01",
    "readyAt": "08:00",
    "until": "09:00",
    "minReplicas": 1,
}


class _NoMetrics:
    def samples(self, *_: object) -> dict[str, Any]:
        return {}


def _with_nights(**spec: Any) -> ManyFleets:
    """The night of ``dev`` is from minute 60 to minute 240."""
    world = ManyFleets(DEV_FIRST, ENVS, **spec)
    del world.specs["dev"]["replicas"]
    rules = {"minReplicas": 1, "maxReplicas": 1, "schedules": [NIGHT]}
    world.edit("dev", autoscale=rules, scaleIn={"how": "Deallocate"})
    world.services = [replace(one, samples=_NoMetrics()) for one in world.services]
    return world


def _stalled(world: ManyFleets) -> dict[str, str]:
    return {
        name: found.reason
        for name, report in world.reports.items()
        for found in report.status.conditions
        if (found.type, found.status) == ("Stalled", "True")
    }


def _skip_to(world: ManyFleets, minute: int) -> None:
    world.skip((minute - world.minute) / 60)


@pytest.mark.parametrize("change", ["edit", "version"])
def test_change_at_night(change: str) -> None:
    """A change that comes while the first wave is deallocated reaches the next wave only after it has run there."""
    following = {"image": "latest", "update": quick(0, image={"follow": True, "minAgeDays": 0})}
    world = _with_nights(**following if change == "version" else {})
    _skip_to(world, 60)
    world.run(3)
    if change == "edit":
        world.edit(*ENVS, template=template(NEW))
    else:
        world.region.publish_image("30.0.1")
        world.skip(1)
    world.run(4)
    assert (world.started, world.state("prod")) == ({}, "Waiting")
    assert (world.state("dev"), world.reports["dev"].converged) == ("Waiting", True)
    assert "when its deallocated VMs run again" in world.waits("dev")
    _skip_to(world, 240)
    world.until(lambda: "prod" in world.started, minutes=20)
    assert list(world.started) == ["dev", "prod"]


def test_night_during_the_rollout() -> None:
    """A rollout that the night interrupts does not complete its wave, and the next wave says why."""
    world = _with_nights()
    _skip_to(world, 57)
    world.edit(*ENVS, template=template(NEW))
    world.run(6)
    assert world.waits("prod").endswith("(no VM runs to try it: dev)")
    assert (world.state("dev"), _stalled(world)) == ("Waiting", {})
    assert world.waits("dev") == "it continues when its deallocated VMs run again"


@pytest.mark.parametrize("obstacle", ["edit", "version", "limit"])
def test_fleet_without_load(obstacle: str) -> None:
    """A fleet is stalled while it waits for one whose VMs no schedule starts, and goes on when these run."""
    following = {"image": "latest", "update": quick(0, image={"follow": True, "minAgeDays": 0})}
    policy = Policy((), max_rolling=1) if obstacle == "limit" else DEV_FIRST
    world = ManyFleets(policy, ENVS, **following if obstacle == "version" else {})
    del world.specs["dev"]["replicas"]
    world.services = [replace(one, samples=_NoMetrics()) for one in world.services]
    one_vm = {"minReplicas": 1, "maxReplicas": 1, "stabilizationMinutes": 1}
    world.edit("dev", autoscale=one_vm, scaleIn={"how": "Deallocate"})
    world.run(2)
    if obstacle == "limit":
        world.edit("dev", template=template(NEW))
        world.until(lambda: "dev" in world.started)
    world.edit("dev", autoscale=one_vm | {"minReplicas": 0, "schedules": [PAST]})
    world.run(10)
    if obstacle == "version":
        world.region.publish_image("30.0.1")
        world.skip(1)
    else:
        world.edit(*ENVS, template=template(NEW))
    world.run(6)
    assert _stalled(world) == {"prod": "Wave"}
    assert world.waits("prod").endswith("and no schedule starts one: dev)")
    world.edit("dev", autoscale=one_vm)
    world.until(lambda: "prod" in world.started, minutes=30)
    assert _stalled(world) == {}


def test_untried_template_without_load() -> None:
    """A fleet is stalled while it waits for one that got its template together with `update`, and whose VMs no schedule starts."""
    world = ManyFleets(DEV_FIRST, ENVS)
    del world.specs["dev"]["replicas"]
    update = world.specs["dev"].pop("update")
    world.services = [replace(one, samples=_NoMetrics()) for one in world.services]
    one_vm = {"minReplicas": 1, "maxReplicas": 1, "stabilizationMinutes": 1}
    world.edit("dev", autoscale=one_vm, scaleIn={"how": "Deallocate"})
    world.run(2)
    world.edit(*ENVS, template=template(NEW), update=update)
    world.run(4)
    assert "no VM has served with its template" in world.waits("prod")
    world.edit("dev", autoscale=one_vm | {"minReplicas": 0, "schedules": [PAST]})
    world.run(12)
    assert _stalled(world) == {"prod": "Wave"}
    assert world.waits("prod").endswith("and no schedule starts one: dev)")


def test_suspended_untried_fleet_is_named() -> None:
    """A wave that waits for a suspended fleet says so, also if no VM has served with the template of that fleet."""
    world = ManyFleets(DEV_FIRST, ENVS)
    update = world.specs["dev"].pop("update")
    world.edit("dev")
    world.run(2)
    world.edit(*ENVS, template=template(NEW), update=update)
    world.run(4)
    world.edit("dev", suspend=True)
    world.run(4)
    assert "suspended: dev" in world.waits("prod")


def test_untried_pool_hides_no_stall() -> None:
    """A rollout that no schedule starts stalls the next wave, although another pool runs and has an untried template."""
    world = ManyFleets(DEV_FIRST, ENVS)
    dev = world.specs["dev"]
    update, common = dev.pop("update"), {name: dev.pop(name) for name in ("sizes", "template")}
    del dev["replicas"]
    world.services = [replace(one, samples=_NoMetrics()) for one in world.services]
    one_vm = {"minReplicas": 1, "maxReplicas": 1, "stabilizationMinutes": 1}
    first, second = (common | {"name": name, "autoscale": one_vm} for name in "ab")
    world.edit("dev", pools=[first, second], scaleIn={"how": "Deallocate"})
    world.run(6)
    first |= {"autoscale": one_vm | {"minReplicas": 0, "schedules": [PAST]}}
    second |= {"template": template(NEW)}
    world.edit("dev", pools=[first, second], update=update)
    world.run(12)
    world.edit("dev", pools=[first | {"template": template(NEW)}, second])
    world.edit("prod", template=template(NEW))
    world.run(12)
    assert _stalled(world) == {"prod": "Wave"}


class _Listing:
    """Lists the scale sets of some fleets, or fails with None, and records which are read by name."""

    def __init__(self, world: ManyFleets, listed: tuple[str, ...] | None) -> None:
        self.world, self.listed, self.by_name = world, listed, []

    async def scale_sets(self, _subscription: str) -> dict[Any, Any]:
        if self.listed is None:
            raise Transient("InternalServerError", "try again")
        refs = [self.world.fleets[one].ref for one in self.listed]
        # Azure's lists have the names of resource groups in capitals.
        return {
            replace(ref, resource_group=ref.resource_group.upper()): self.world.region.observe(
                ref, ()
            ).scale_set.tags
            for ref in refs
        }

    async def observe(self, ref: Any, names: tuple[str, ...]) -> Any:
        self.by_name.append(ref.name)
        return await self.world.provider.observe(ref, names)


def test_list_of_the_subscription() -> None:
    """Only fleets that the list lacks are read by name, all if it fails, and the answer is the same."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.edit(*ENVS, template=template(NEW))
    world.run(1)
    known = [SourcedFleet("", one) for one in world.fleets.values()]
    for listed, by_name in ((("dev", "prod"), []), (("prod",), ["dev"]), (None, ["dev", "prod"])):
        provider = _Listing(world, listed)
        reader = WaveReader(DEV_FIRST, provider, world.region.clock)
        before = world.reports["prod"].observed
        seen = asyncio.run(reader.add_to(world.fleets["prod"], before, lambda: known))
        assert seen.waves.overview.edit_obstacle(1).detail.endswith("(rolling out: dev)")
        assert sorted(provider.by_name) == by_name


def test_adopted_vm_runs_at_night() -> None:
    """A first wave in which only an adopted VM runs at night holds the next one until its other VM has tried the change."""
    world = _with_nights()
    rules = {"minReplicas": 2, "maxReplicas": 2, "schedules": [NIGHT | {"running": 1}]}
    world.edit("dev", autoscale=rules)
    world.run(10)
    adopted = TagChange({tags.ADOPTED: "dev-000001", tags.TEMPLATE: None})
    world.region.operate(world.fleets["dev"].ref, "dev-000001", adopted)
    _skip_to(world, 60)
    world.run(5)
    world.edit(*ENVS, template=template(NEW))
    world.run(10)
    assert (NEW in world.images("prod"), _stalled(world)) == (False, {})
    _skip_to(world, 240)
    world.until(lambda: world.images("prod") == [NEW])
    assert NEW in world.images("dev")


def test_empty_pool_keeps_warm_vm() -> None:
    """A pool without load gets a warm VM with the proven template while an earlier wave has failed, and a new one after the correction."""
    world = ManyFleets(DEV_FIRST, ENVS)
    del world.specs["prod"]["replicas"]
    world.services = [replace(found, samples=_NoMetrics()) for found in world.services]
    idle = {"minReplicas": 0, "maxReplicas": 1, "stabilizationMinutes": 1, "schedules": [PAST]}
    world.edit("prod", autoscale=idle)
    world.until(lambda: not world.images("prod"))
    world.region.add(BadTemplate(image=NEW))
    world.edit(*ENVS, template=template(NEW))
    world.edit("prod", autoscale=idle | {"warm": {"members": 1}})
    world.until(lambda: world.state("dev") == "RolledBack")
    world.run(10)
    assert _warm_images(world) == [OLD]
    world.edit(*ENVS, template=template("3.0.0"))
    world.until(lambda: _warm_images(world) == ["3.0.0"])


def _warm_images(world: ManyFleets) -> list[str]:
    return [vm.instance.image_version for vm in world.reports["prod"].observed.warm]


def test_emptied_fleet_waits_for_no_wave() -> None:
    """A fleet that waits for a wave which nothing starts is no longer stalled once its last VMs are being drained."""
    world = ManyFleets(DEV_FIRST, ENVS, drain={"timeoutMinutes": 5})
    world.services = [replace(one, samples=_NoMetrics()) for one in world.services]
    one_vm = {"minReplicas": 1, "maxReplicas": 1, "stabilizationMinutes": 1}
    world.edit("dev", replicas=None, autoscale=one_vm, scaleIn={"how": "Deallocate"})
    world.run(2)
    world.edit("dev", autoscale=one_vm | {"minReplicas": 0, "schedules": [PAST]})
    world.run(20)
    world.edit(*ENVS, template=template(NEW))
    world.run(6)
    assert _stalled(world) == {"prod": "Wave"}
    world.edit("prod", replicas=0)
    world.run(3)
    assert (world.reports["prod"].plan.observed > 0, _stalled(world)) == (True, {})
