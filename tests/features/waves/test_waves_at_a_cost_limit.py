"""A pool that a cost limit or a migration leaves without VMs is not one that the spec has emptied."""

from __future__ import annotations

from datetime import timedelta

import pytest

from controller.core.acceptance.selector import parse_selector
from controller.core.model import tags
from controller.core.model.waves import Policy, Wave
from providers.base import TagChange
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, template
from tests.harness.simulation.old_set import create_old_set, old_ref

pytestmark = pytest.mark.slow

DEV_FIRST = Policy((Wave(parse_selector("env=dev"), timedelta(), "env=dev"),))


def test_first_wave_without_vms() -> None:
    """A change does not reach the next wave while a missing price keeps the first one from trying it."""
    world = ManyFleets(DEV_FIRST, {"dev": "dev", "prod": "prod"})
    world.edit("dev", replicas=0)
    world.converge()
    world.edit("dev", replicas=1, limits={"maxHourlyCost": 1})
    world.edit("dev", "prod", template=template(NEW))
    world.run(6)
    assert world.state("prod") == "Waiting"


def test_first_wave_with_adopted_vm() -> None:
    """An adopted VM does not fill a pool of two, although a missing price keeps the second from being created."""
    world = ManyFleets(DEV_FIRST, {"dev": "dev", "prod": "prod"})
    adopted = TagChange({tags.ADOPTED: "dev-000001", tags.TEMPLATE: None})
    world.region.operate(world.fleets["dev"].ref, "dev-000001", adopted)
    world.edit("dev", replicas=2, limits={"maxHourlyCost": 1})
    world.edit("dev", "prod", template=template(NEW))
    world.run(6)
    assert world.state("prod") == "Waiting"


def test_first_wave_before_its_migration() -> None:
    """A change does not reach the next wave while the migration of the first one waits for a longer window."""
    world = ManyFleets(DEV_FIRST, {"dev": "dev", "prod": "prod"})
    world.edit("dev", replicas=0)
    world.converge()
    ref = world.fleets["dev"].ref
    create_old_set(world.region.world, ref, 1)
    soon = world.region.clock.now + timedelta(minutes=10)
    closed = {"deny": [{"from": f"{soon:%H:%M}", "until": "18:00", "timeZone": "UTC"}]}
    world.edit("dev", replicas=1, migrateFrom=old_ref(ref).id, update={"windows": closed})
    world.run(1)
    world.edit("dev", "prod", template=template(NEW))
    world.run(6)
    assert (world.images("dev"), world.state("prod")) == ([], "Waiting")
