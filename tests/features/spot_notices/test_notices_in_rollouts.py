"""Eviction notices beside a rollout."""

from __future__ import annotations

import pytest

from tests.features.spot_notices.test_noticed_vms import PREEMPT, SpotFleet
from tests.harness.running_fleet import NEW

pytestmark = pytest.mark.slow


def test_notice_holds_up_other_zones() -> None:
    """While a VM is drained for its eviction, a rollout drains none in another zone."""
    web = SpotFleet(replicas=6, update={"maxSurge": 4, "maxUnavailable": 2, "steps": []})
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    assert not any(record.drained_at for record in web.disruption_records.values())
    noticed = max(web.disruption_records, key=lambda name: web.vms[name].zone)
    web.reporting = {noticed: PREEMPT}
    web.run(1)
    drained = [name for name, record in web.disruption_records.items() if record.drained_at]
    assert {web.vms[name].zone for name in drained} == {web.vms[noticed].zone}
