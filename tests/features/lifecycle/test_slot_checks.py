"""The disks of a slot are checked before its working VM is replaced."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.later_steps import later_steps
from controller.core.model.hooks import HookResult
from controller.core.model.steps import Create, Delete
from providers.base import Health
from providers.simulated import slot_resources
from providers.slots import ResourceRequest
from tests.features.lifecycle.test_lifecycle_cases_drains import HOOK, fails_the_probe
from tests.harness.running_fleet import NEW, vm
from tests.harness.slot_fleet import SlotFleet, with_disks
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow


def add_stray_disk(web: SlotFleet, name: str) -> None:
    """Create a disk in a zone that slot 2 is not in."""
    zone = web.slots["1"].zone
    request = ResourceRequest(web.disk_id(name), {}, {"diskSizeGB": 32}, zone, "Premium_LRS")
    slot_resources.put(web.region.world, web.fleet.ref, request)


def delete_disk(web: SlotFleet, name: str) -> None:
    del web.region.world.documents[web.disk_id(name).lower()]


def lose_second_disk(web: SlotFleet, slot: str) -> None:
    record = web.slots[slot]
    storage = record.document["storageProfile"]
    storage = {**storage, "dataDisks": storage["dataDisks"][:1]}
    web.region.world.store(replace(record, document={**record.document, "storageProfile": storage}))
    delete_disk(web, f"web-slot{slot}-lun1")


@pytest.mark.parametrize("stray", ["web-slot2-lun1", "web-slot2-lun0-copy1"])
def test_stray_disk_stops_the_rollout(stray: str) -> None:
    """A VM is neither drained nor deleted until the disk that would block its successor is gone."""
    web = SlotFleet(drain={"timeoutMinutes": 5})
    add_stray_disk(web, stray)
    web.edit(template=with_disks(NEW, luns=(0, 1)))
    web.run(40)
    assert (web.kinds(vm(2)), len(web.serving), web.stalled) == ([], 3, "SlotUnusable")
    delete_disk(web, stray)
    web.until(lambda: web.images[NEW] == 3)


def test_missing_disk_needs_consent() -> None:
    """The requested replacement of a VM that has lost a disk waits for ``startEmpty``."""
    web = SlotFleet(template=with_disks(luns=(0, 1)))
    lose_second_disk(web, "2")
    web.ask(vm(2))
    web.run(20)
    assert (web.names("delete"), web.stalled) == ([], "SlotUnusable")
    assert "web-slot2-lun1 is missing" in web.blocked
    web.edit(identity={"startEmpty": ["2"]})
    web.until(lambda: vm(4) in web.serving)


def test_one_unusable_slot_is_read() -> None:
    """If all slots have lost a disk, a pass reads only the one whose turn it is."""
    web = SlotFleet(template=with_disks(luns=(0, 1)))
    for slot in web.slots:
        lose_second_disk(web, slot)
    web.edit(template=with_disks(NEW, luns=(0, 1)))
    web.run(20)
    assert (web.names("delete"), len(web.one_pass().observed.slots)) == ([], 1)


def test_repair_passes_an_unusable_slot() -> None:
    """A broken VM is replaced while the replacement of another waits for its disks."""
    web = SlotFleet(repair={"actions": ["Replace"]})
    add_stray_disk(web, "web-slot2-lun0-copy1")
    web.ask(vm(2))
    web.run(5)
    set_health(web, vm(1), Health.UNHEALTHY)
    web.until(lambda: vm(4) in web.serving)
    assert web.names("delete") == [vm(1)]


def test_unusable_slot_behind_a_protected_vm() -> None:
    """The VM that takes the turn of a protected one is checked before it is marked."""
    web = SlotFleet(template=with_disks(luns=(0, 1)))
    lose_second_disk(web, "1")
    web.region.world.store(replace(web.slots["2"], protected=True))
    web.edit(template=with_disks(NEW, luns=(0, 1)))
    web.run(20)
    assert not any(one.disruption_records for one in web.passes)
    assert web.stalls_of_single_passes(2) == ["SlotUnusable"] * 2


def test_protected_vm_holds_up_no_other() -> None:
    """The disks of a VM that stays anyway do not stop a rollout."""
    web = SlotFleet()
    add_stray_disk(web, "web-slot2-lun0-copy1")
    web.region.world.store(replace(web.slots["2"], protected=True))
    web.edit(template=with_disks(NEW))
    web.until(lambda: web.images[NEW] == 2)
    assert vm(2) in web.serving


def test_forecast_moves_redundant_disks() -> None:
    """A dry run shows the replacement of a VM whose zone-redundant disk leaves a removed zone."""
    web = SlotFleet(template=with_disks(storageAccountType="Premium_ZRS"))
    new = with_disks(NEW, storageAccountType="Premium_ZRS")
    web.edit(template=new, placement={"zones": ["1", "2"]})
    seen = web.preview()
    steps = later_steps(web.fleet, seen.observed, seen.memory, seen.plan)
    assert [type(step) for step in steps] == [Delete, Create] * 3
    web.until(lambda: web.images[NEW] == 3)


def test_slot_breaks_during_the_drain() -> None:
    """A VM whose probe fails by a drain hook serves again if its slot becomes unusable during the drain."""
    web = SlotFleet(drain=HOOK)
    fails_the_probe(web, HookResult.PENDING)
    web.ask(vm(2))
    web.run(5)
    add_stray_disk(web, "web-slot2-lun0-copy1")
    web.run(30)
    assert web.kinds(vm(2)) == ["drain", "restore"]
    assert (len(web.serving), web.stalled) == (3, "SlotUnusable")


def test_repair_needs_a_usable_slot() -> None:
    """An unhealthy VM that runs is replaced only when its slot can get another one."""
    web = SlotFleet(repair={"actions": ["Replace"]})
    add_stray_disk(web, "web-slot2-lun0-copy1")
    set_health(web, vm(2), Health.UNHEALTHY)
    web.run(90)
    assert (web.names("delete"), web.stalled) == ([], "SlotUnusable")
    delete_disk(web, "web-slot2-lun0-copy1")
    web.until(lambda: vm(4) in web.serving)
