"""A pool that a cost limit leaves without VMs is not one that the spec has emptied."""

from __future__ import annotations

from datetime import timedelta

import pytest

from controller.core.acceptance.selector import parse_selector
from controller.core.model.waves import Policy, Wave
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, template

pytestmark = pytest.mark.slow


def test_first_wave_without_vms() -> None:
    """A change does not reach the next wave while a missing price keeps the first one from trying it."""
    dev_first = Policy((Wave(parse_selector("env=dev"), timedelta(), "env=dev"),))
    world = ManyFleets(dev_first, {"dev": "dev", "prod": "prod"})
    world.edit("dev", replicas=0)
    world.converge()
    world.edit("dev", replicas=1, limits={"maxHourlyCost": 1})
    world.edit("dev", "prod", template=template(NEW))
    world.run(6)
    assert world.state("prod") == "Waiting"
