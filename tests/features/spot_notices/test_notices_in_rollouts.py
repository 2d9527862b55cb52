"""Eviction notices beside a rollout."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.disruption.disruption_records import DisruptionRecord, format_records
from controller.core.model import tag_values, tags
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Reason
from controller.spec.values import Action
from tests.features.spot_notices.test_noticed_vms import PREEMPT, SpotFleet
from tests.harness.running_fleet import NEW, vm

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("restoring", [False, True])
def test_notice_holds_up_other_zones(restoring: bool) -> None:
    """While a VM is drained for its eviction, a rollout drains none in another zone, also none whose drain it was undoing."""
    web = SpotFleet(replicas=6, update={"maxSurge": 4, "maxUnavailable": 2, "steps": []})
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    assert not any(record.drained_at for record in web.disruption_records.values())
    noticed = max(web.disruption_records, key=lambda name: web.vms[name].zone)
    records = (
        replace(record, restoring=restoring and name == vm(1))
        for name, record in web.disruption_records.items()
    )
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, format_records(records)))
    web.reporting = {noticed: PREEMPT}
    web.run(1)
    drained = [name for name, record in web.disruption_records.items() if record.drained_at]
    assert {web.vms[name].zone for name in drained} == {web.vms[noticed].zone}


def test_notice_precedes_a_recorded_drain() -> None:
    """A drain that is only recorded is not sent if the eviction of another VM is announced meanwhile."""
    web = SpotFleet(update={"maxSurge": 1, "maxUnavailable": 1, "steps": []})
    web.ask(vm(1))
    web.until(lambda: web.disruption_records[vm(1)].drained_at)
    web.write_tags(web.tags | {tags.LEAVING: f"{web.disruption_records[vm(1)].text} 2n"})
    web.missing, web.reporting = 2, {vm(2): PREEMPT}
    web.run(3)
    assert web.names("drain") == [vm(2)]


def test_last_vm_outlasts_an_undone_drain() -> None:
    """A VM that is about to be evicted keeps its connections while the only other one still waits to get its own back."""
    web = SpotFleet(replicas=2, update={"maxSurge": 0, "maxUnavailable": 1, "steps": []})
    web.ask(vm(1), action=Action.DRAIN)
    web.run(3)
    drained = web.disruption_records[vm(1)]
    noticed = DisruptionRecord("2", Reason.EVICTION_NOTICE).draining(web.region.clock.now)
    records = format_records([drained.undrained(), noticed])
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, records))
    web.hooks.scripts["runner"] = HookResult.PENDING
    web.missing, web.reporting = 2, {vm(2): PREEMPT}
    web.run(1)
    assert web.serving == {vm(2)}


def test_one_of_two_noticed_stays() -> None:
    """Of two VMs that are about to be evicted, only one keeps its connections while the third still waits to get its own back."""
    web = SpotFleet(replicas=3, update={"maxSurge": 0, "maxUnavailable": 2, "steps": []})
    web.ask(vm(1), action=Action.DRAIN)
    web.run(3)
    drained = web.disruption_records[vm(1)]
    noticed = [
        DisruptionRecord(key, Reason.EVICTION_NOTICE).draining(web.region.clock.now) for key in "23"
    ]
    records = format_records([drained.undrained(), *noticed])
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, records))
    web.hooks.scripts["runner"] = HookResult.PENDING
    web.missing, web.reporting = 3, {vm(2): PREEMPT, vm(3): PREEMPT}
    web.run(3)
    assert len(web.serving) == 1, web.transcript()
