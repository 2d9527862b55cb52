"""An edit is reverted while the only VM of a pool is being replaced."""

from __future__ import annotations

from datetime import timedelta
from itertools import pairwise

import pytest

from controller.core.acceptance.selector import parse_selector
from controller.core.model.waves import Policy, Wave
from controller.engine.daemon.pass_events import rollout_events
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, OLD, RunningFleet, quick, template, vm

pytestmark = pytest.mark.slow

DEV_FIRST = Policy((Wave(parse_selector("env=dev"), timedelta(hours=24), "env=dev"),))
NO_SURGE = {"maxSurge": 0, "maxUnavailable": 1}
LATER = "30.0.1"


def test_revert_without_vm_waits_for_no_wave() -> None:
    """A commit is reverted just after the only VM of a later wave was deleted: it gets a VM with the proven template at once."""
    world = ManyFleets(DEV_FIRST, {"dev": "dev", "prod": "prod"}, update=quick(0, **NO_SURGE))
    world.edit("dev", "prod", template=template(NEW))
    world.converge("dev")
    world.skip(25)
    world.until(lambda: world.reports["prod"].plan.deletes)

    world.edit("dev", "prod", template=template(OLD))
    world.run(40)

    assert world.images("prod") == [OLD], world.reports["prod"].plan.blocked


@pytest.mark.parametrize("follows", [False, True])
def test_revert_keeps_proven_image(*, follows: bool) -> None:
    """The successor of the only VM gets the proven version of ``latest`` after a revert, not one that was never tried."""
    update = quick(30, **NO_SURGE, **({"image": {"follow": True}} if follows else {}))
    web = RunningFleet(replicas=1, template=template("latest"), update=update)
    (proven,) = web.images
    web.region.publish_image(LATER)
    web.edit(template=template("latest", osDisk={"sizeGiB": 64}))
    web.until(lambda: vm(2) in web.serving)

    web.edit(template=template("latest"))
    web.converge()

    assert web.images == {proven: 1}


def test_revert_tells_its_end() -> None:
    """A revert that replaces the only VM ends with the event RolloutDone."""
    web = RunningFleet(replicas=1, update=quick(30, **NO_SURGE))
    web.edit(NEW)
    web.until(lambda: vm(2) in web.serving)
    web.forget()

    web.edit(OLD)
    web.converge()

    reports = [one.report for one in web.passes]
    reasons = [
        event.reason
        for before, one in pairwise(reports)
        for event in rollout_events(one.observed, one.plan, before.plan, one.ended_at)
    ]
    assert reasons == ["RolloutStarted", "RolloutDone"]
