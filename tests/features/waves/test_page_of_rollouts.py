"""The page that shows one change on its way through all fleets."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.acceptance.accepted_specs import AcceptedSpec
from controller.core.acceptance.selector import parse_selector
from controller.core.model.waves import Policy, Wave
from controller.engine.daemon.state_store import FleetState, StateSnapshot
from controller.web.pages import Pages
from tests.harness.builders import NOW
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, template

pytestmark = pytest.mark.slow


def _state(world: ManyFleets, name: str, label: str) -> FleetState:
    fleet, report = world.fleets[name], world.reports[name]
    spec = AcceptedSpec(fleet.ref.id.lower(), name, "specs", fleet, None, "1", NOW)
    return FleetState(spec, label, report, report)


def test_one_change_in_a_thousand_fleets() -> None:
    """The page has a square for each fleet by wave, names those at work, and says what the others wait for."""
    policy = Policy((Wave(parse_selector("env=dev"), timedelta(hours=24), "env=dev"),), 1)
    world = ManyFleets(policy, {"a": "dev", "b": "dev", "prod": "prod"})
    world.edit(*world.envs, template=template(NEW))
    world.until(lambda: "b" in world.started)
    world.run(1)
    states = [_state(world, "a", "a"), _state(world, "b", "<b>")]
    states += [_state(world, "prod", f"prod{number}") for number in range(998)]
    view, pages, now = (
        StateSnapshot(1, NOW, accepted=True, fleets=tuple(states)),
        Pages(),
        world.region.clock.now,
    )
    html = pages.rollouts(view, now)
    text = " ".join(re.sub(r"<[^>]+>", " ", html).split())
    assert "image.version → 2.0.0 1 of 1000 fleets done" in text
    assert (
        "Wave 1 env=dev, bake time 24h 1 done 1 rolling &lt;b&gt; : 1 of 1 VM is up to date" in text
    )
    assert "Wave 2 other fleets 998 waiting prod0 waits: wave 1 (env=dev) has not completed" in text
    assert html.count('tabindex="-1"></a>') == 1000
    index = pages.index(replace(view, fleets=view.fleets[:3]), now)
    assert "Rollout of image.version → 2.0.0: 1 of 3 fleets done, 1 rolling, 1 waiting" in index
