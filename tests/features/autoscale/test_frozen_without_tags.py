"""A scale set that loses its tags while its fleet is frozen ends as one whose fleet is not."""

from __future__ import annotations

from dataclasses import replace

import pytest

from providers.simulated.world.scenario import BadTemplate
from tests.features.lifecycle.test_adopted_vms import NAMES, create_by_hand
from tests.harness.running_fleet import NEW, OLD, RunningFleet, quick, template
from tests.harness.scaling_fleet import ScalingFleet, autoscale

pytestmark = pytest.mark.slow

LATER = "30.0.1"


def _lose_tags(web: RunningFleet, *, is_frozen: bool) -> None:
    web.write_tags({})
    web.fleet = replace(web.fleet, is_frozen=is_frozen)
    web.run(3)
    web.fleet = replace(web.fleet, is_frozen=False)


@pytest.mark.parametrize("is_frozen", [False, True])
def test_lost_tags_keep_lowest_version(*, is_frozen: bool) -> None:
    """The tags are lost while most VMs have a version that is still on trial: the trial goes on, and limits a scale-out."""
    update = quick(maxSurge=2, steps=[{"members": 2, "bakeMinutes": 600}])
    update["image"] = {"follow": True, "minAgeDays": 0}
    web = ScalingFleet(3, autoscale=autoscale(), template=template("latest"), update=update)
    web.missing = 9
    (proven,) = web.images
    web.region.publish_image(LATER)
    web.until(lambda: web.images == {proven: 1, LATER: 2})
    web.run(3)

    _lose_tags(web, is_frozen=is_frozen)
    web.needs = 6
    web.run(20)

    assert (web.rollout.state, web.images[proven] > 1) == ("Rolling", True), web.images


@pytest.mark.parametrize("is_frozen", [False, True])
def test_lost_tags_keep_proven_template(*, is_frozen: bool) -> None:
    """The tags are lost after a rollback: a scale-out gets the proven template."""
    web = ScalingFleet(3, autoscale=autoscale(), update=quick(maxSurge=1))
    web.missing = 9
    web.scenario(bad_templates=(BadTemplate(image=NEW),))
    web.edit(NEW)
    web.settle("RolledBack")

    web.needs = 5
    _lose_tags(web, is_frozen=is_frozen)
    web.run(15)

    assert web.images == {OLD: 5}


@pytest.mark.parametrize("is_frozen", [False, True])
def test_lost_tags_replace_no_adopted_vm(*, is_frozen: bool) -> None:
    """A person has paused the replacement of adopted VMs: it does not go on after a loss of the tags."""
    web = ScalingFleet(replicas=0, update=quick())
    web.missing = 9
    for name, zone in zip(NAMES, "123", strict=True):
        create_by_hand(web, name, zone, {})
    web.skip(2 * 24 * 60)
    web.edit(replicas=3, adopt=NAMES)
    web.run(3)
    web.needs = 4
    web.edit(replicas=None, autoscale=autoscale(4))
    web.run(15)
    web.edit(NEW, adoptionPolicy="Replace")
    web.until(lambda: web.sent("delete"))
    web.command("pause")
    web.run(20)
    web.forget()

    _lose_tags(web, is_frozen=is_frozen)
    web.run(30)

    assert (web.names("delete"), web.rollout.state) == ([], "Paused")
