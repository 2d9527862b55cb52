"""A migration that is paused or goes back has not tried a change, so later waves keep waiting."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from controller.core.acceptance.selector import parse_selector
from controller.core.model.waves import Policy, Wave
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, OLD, quick, template
from tests.harness.simulation.old_set import create_old_set, old_ref

pytestmark = pytest.mark.slow

DEV_FIRST = Policy((Wave(parse_selector("env=dev"), timedelta(), "env=dev"),))


def _migrating(direction: str, policy: Policy = DEV_FIRST, **spec: Any) -> ManyFleets:
    """``prod`` has its pass first, so it sees each edit of ``dev`` before the scale set records it."""
    world = ManyFleets(policy, {"prod": "prod", "dev": "dev"}, **spec)
    world.edit("dev", replicas=0)
    world.converge()
    ref = world.fleets["dev"].ref
    create_old_set(world.region.world, ref, 1)
    world.edit("dev", replicas=1, migrateFrom=old_ref(ref).id, migration=direction)
    world.run(1)
    return world


def test_paused_before_the_first_vm() -> None:
    """The next wave gets a change only after the migration has gone on and tried it."""
    world = _migrating("Paused")
    world.edit("dev", "prod", template=template(NEW))
    world.run(8)
    assert (world.images("dev"), world.images("prod")) == ([], [OLD])
    assert "its migration is paused or goes back" in world.waits("prod")
    world.edit("dev", migration="Forward")
    world.until(lambda: NEW in world.images("prod"))
    assert (world.images("dev"), world.state("dev")) == ([NEW], "Done")


def test_back_during_the_trial() -> None:
    """Whoever goes back because of a new image does not send it to the next wave. Emptying the fleet does."""
    world = _migrating("Forward")
    world.converge()
    world.edit("dev", update=quick(60))
    world.edit("dev", "prod", template=template(NEW))
    world.until(lambda: NEW in world.images("dev"))
    world.edit("dev", migration="Back")
    world.converge("dev")
    world.run(8)
    assert (world.images("dev"), world.images("prod")) == ([], [OLD])
    assert "its migration is paused or goes back" in world.waits("prod")
    world.edit("dev", replicas=0)
    world.converge()
    assert world.images("prod") == [NEW]


@pytest.mark.parametrize("direction", ["Paused", "Back"])
def test_no_turn_without_a_vm(direction: str) -> None:
    """A fleet that cannot try a change leaves the only turn to another."""
    world = _migrating(direction, Policy(max_rolling=1))
    world.edit("dev", "prod", template=template(NEW))
    world.converge("prod")
    assert world.images("prod") == [NEW]


def test_followed_image() -> None:
    """A paused migration without a VM proves no version of an image."""
    following = quick(0, image={"follow": True, "minAgeDays": 0})
    world = _migrating("Paused", image="latest", update=following)
    before = world.images("prod")
    world.region.publish_image("30.0.1")
    world.skip(2)
    world.run(10)
    assert world.images("prod") == before
    assert "its migration is paused or goes back" in world.waits("prod")
    world.edit("dev", migration="Forward")
    world.until(lambda: "30.0.1" in world.images("prod"))
    assert world.images("dev") == ["30.0.1"]


def test_paused_fleet_with_a_vm_rolls_on() -> None:
    """The next wave gets its turn without a person, so a broken VM that its rollout will replace does not stall it."""
    repair = {"graceMinutes": 1, "actions": ["Restart"]}
    world = _migrating("Forward", replicas=4, repair=repair)
    world.region.make_unhealthy("prod-000003")
    world.until(lambda: any(work.needs_person for work in world.reports["prod"].plan.disruptions))
    world.edit("dev", migration="Paused", update=quick(10))
    world.edit("dev", "prod", template=template(NEW))
    drain = {"hooks": ["runner"], "timeoutMinutes": 30}
    world.edit("prod", replicas=3, scaleIn={"idleFirst": "jobs"}, drain=drain)
    world.run(8)
    conditions = world.reports["prod"].status.conditions
    assert {one.type: one.status for one in conditions}["Stalled"] == "False"
    assert "rolling out: dev" in world.waits("prod")
