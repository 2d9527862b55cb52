"""Stories about kept VMs that were deallocated while a new version of their image was rolled out."""

from __future__ import annotations

import pytest

from tests.features.workers.test_kept_disks import KEEP
from tests.harness.running_fleet import quick, template
from tests.harness.scaling_fleet import ScalingFleet

pytestmark = pytest.mark.slow

VERSION = "30.0.1"


def test_earlier_version_after_lost_tags() -> None:
    """If the record is lost while a kept VM lacks the latest version, a note names it when it runs again, with a remedy that works."""
    update = quick(0, maxSurge=2, image={"follow": True, "minAgeDays": 0})
    both = {"minReplicas": 2, "maxReplicas": 2}
    web = ScalingFleet(template=template("latest"), update=update, autoscale=both, scaleIn=KEEP)
    web.edit(autoscale=both | {"minReplicas": 1})
    web.until(lambda: web.deallocated)
    (kept,) = web.deallocated
    web.region.publish_image(VERSION)
    web.until(lambda: web.images[VERSION] and web.last.converged)
    web.write_tags({})
    web.new_process()
    web.run(3)
    web.edit(autoscale=both)
    web.converge()
    assert f"{kept} has an earlier version of the image than {VERSION}" in web.said
    web.command("restart")
    web.until(lambda: web.images == {VERSION: 2})
