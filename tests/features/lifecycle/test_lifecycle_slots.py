"""Fleets with ``identity``: a slot keeps its disks, address and host name while VMs come and go.

``SlotFleet`` checks after each request that no slot has two VMs, and that each VM has the files of its slot.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.later_steps import with_later_steps
from controller.core.model import tags
from controller.core.model.hooks import HookResult
from controller.core.model.steps import Create
from controller.engine.reconciler import apply_plan, run_pass
from providers.base import LockLevel, SingleDelete
from providers.simulated.world import attachments
from providers.simulated.world.scenario import (
    BadTemplate,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    NotOffered,
)
from providers.slots import ResourceType
from tests.harness.crash import Crash, CrashingProvider, When
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.running_fleet import NEW, OLD, SIZES, quick, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.slot_fleet import SlotFleet, disks_of, with_disks
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

DISKS = [f"web-slot{number}-lun0" for number in (1, 2, 3)]
pytestmark = pytest.mark.slow


def test_slot_outlives_its_vm() -> None:
    """L30: a slot keeps disks, address and host name under a new VM name, also after a day without a VM."""
    web = SlotFleet()
    before = web.identities
    assert [before[slot][3] for slot in "123"] == ["web-1", "web-2", "web-3"]
    assert len({one[2] for one in before.values()} - {None}) == 3
    web.edit(replicas=1)
    web.converge()
    web.run(60)
    web.skip(24 * 60)
    web.run(45)
    assert (list(web.slots), web.resources(), web.plan.notes) == (["1"], DISKS, ())
    web.edit(replicas=3)
    web.new_process()
    web.converge()
    assert (web.identities, set(web.vms)) == (before, {vm(1), vm(4), vm(5)})


def test_store_without_quorum_keeps_every_file() -> None:
    """L30: each of three VMs is replaced, the old one first and despite ``maxUnavailable: 0``, and every file is still there."""
    web = SlotFleet(update=quick(maxUnavailable=0))
    before = web.identities
    web.edit(template=with_disks(NEW))
    for serial in (4, 5, 6):
        web.until(lambda serial=serial: vm(serial) in web.serving)
        web.write(f"during-{serial}")
    web.converge()
    assert [one.kind for one in web.sent("create", "delete")] == ["delete", "create"] * 3
    assert (web.images, web.identities, web.resources()) == ({NEW: 3}, before, DISKS)
    assert [len(one) for one in web.files.values()] == [4, 4, 4]
    web.check()


@pytest.mark.slow
def test_rollout_through_the_azure_provider() -> None:
    """With the SDK and the emulator, a drained VM's successor gets its larger disk, its NIC and connections."""
    web = SlotFleet(
        connect=lambda region: EmulatedCloud(region).provider,
        replicas=2,
        drain={"timeoutMinutes": 1},
    )
    before = web.identities
    web.edit(template=with_disks(NEW, sizeGiB=64))
    web.converge()
    assert (web.images, web.identities, len(web.serving)) == ({NEW: 2}, before, 2)
    assert len(web.sent("drain")) == 2
    assert [size_of(web, name) for name in DISKS[:2]] == [64, 64]


def size_of(web: SlotFleet, disk: str) -> object:
    """The size of a disk in GiB."""
    return attachments.stored(web.region.world, web.disk_id(disk))["properties"]["diskSizeGB"]


def test_rollback_keeps_the_larger_disk() -> None:
    """A bad template with a larger and a second disk reaches one slot, which returns to the old one with its files."""
    web = SlotFleet()
    web.scenario(bad_templates=(BadTemplate(image=NEW),))
    before = web.identities
    web.edit(template=with_disks(NEW, luns=(0, 1), sizeGiB=64))
    web.settle("RolledBack")
    web.edit(template=with_disks(OLD))
    web.converge()
    assert (web.images, web.identities) == ({OLD: 3}, before)
    assert sorted(size_of(web, name) for name in DISKS) == [32, 32, 64]


def test_scale_in_takes_the_highest_slots() -> None:
    """A locked VM stays in its slot above the replicas, and no lower slot is emptied or left empty in its place."""
    web = SlotFleet(replicas=4)
    last = web.slots["4"].name
    web.lock(last)
    web.by_hand(web.slots["1"].name, SingleDelete())
    web.edit(replicas=2)
    web.run(20)
    assert (sorted(web.slots), web.waits) == (["1", "2", "4"], {"Locked"})
    web.region.remove_lock(web.fleet.ref.instance_id(last))
    web.converge()
    assert (sorted(web.slots), len(web.resources())) == (["1", "2"], 4)


def test_deleted_fleet_leaves_its_disks() -> None:
    """The disks and NICs stay when the fleet is deleted, and a new fleet of that name continues with them."""
    web = SlotFleet()
    before, web.missing = web.identities, 3
    web.edit(state="Absent", deletionPolicy="Delete")
    web.until(lambda: not web.tags)
    assert (web.resources(), len(web.resources(ResourceType.NIC))) == (DISKS, 3)
    web.edit(state=None)
    web.new_process()
    web.converge()
    assert web.identities == before


def test_pools_have_their_own_slots() -> None:
    """Each pool counts its slots from 1, and one VM of the whole fleet is replaced at a time."""

    def pools(image: str) -> list[dict[str, object]]:
        fields = {"replicas": 2, "sizes": SIZES, "template": with_disks(image)}
        return [{"name": name, **fields} for name in ("hot", "cold")]

    web = SlotFleet(pools=pools(OLD), replicas=None, sizes=None, template=None)
    before = web.identities
    assert (before["cold/2"][3], sorted(web.zones.values())) == ("web-cold-2", [1, 1, 2])
    web.edit(pools=pools(NEW))
    web.converge()
    assert (web.images, web.identities) == ({NEW: 4}, before)


def test_evicted_vm_is_deleted_first() -> None:
    """The slot of an evicted Spot VM waits while that VM cannot be deleted, and then gets a new one."""
    web = SlotFleet(spot={})
    before, evicted = web.identities, web.slots["2"].name
    web.lock(evicted)
    web.evict(evicted)
    web.run(15)
    assert (web.sent("create"), web.stalled) == ([], "Locked")
    web.region.remove_lock(web.fleet.ref.instance_id(evicted))
    web.converge()
    assert web.identities == before


def test_slot_waits_for_its_zone() -> None:
    """Without capacity in the zone of its disk, a slot gets no VM elsewhere, and one there when capacity returns."""
    web = SlotFleet()
    before, lost = web.identities, web.slots["2"]
    web.scenario(capacity=(CapacityLimit(0, zone=lost.zone, until=60 * (web.minute + 20)),))
    web.by_hand(lost.name, SingleDelete())
    web.until(lambda: "slot 2: no Regular capacity" in web.blocked)
    web.converge()
    assert (web.identities, {one.zone for one in web.sent("create")}) == (before, {lost.zone})


def test_reserved_nic_is_no_failed_template() -> None:
    """While Azure reserves the NIC for a failed creation, the next one waits, and the rollout is not rolled back."""
    web = SlotFleet(sizes=[*SIZES, "Standard_D2as_v5"])
    web.scenario(creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED),))
    web.edit(template=with_disks(NEW))
    web.converge()
    assert (web.images, "RolledBack" in web.states) == ({NEW: 3}, False)
    errors = {one.error.code for each in web.passes for one in each.report.outcomes if one.error}
    assert errors == {"NicReservedForAnotherVm"}
    assert not any(one.has_failed for each in web.passes for one in each.report.outcomes)


def test_autoscaling_fills_and_empties_slots() -> None:
    """The count decides how many slots have VMs, also in a frozen fleet: a new slot gets a disk, an old one has its own."""
    web = ScalingFleet(4, autoscale=autoscale(), identity={}, template=with_disks())
    web.reach(4)
    before = {one.tags[tags.SLOT]: disks_of(one) for one in web.vms.values()}
    web.needs = 2
    web.reach(2)
    assert sorted(one.tags[tags.SLOT] for one in web.vms.values()) == ["1", "2"]
    web.fleet, web.needs = replace(web.fleet, is_frozen=True), 5
    web.until(lambda: len(web.serving) == 5)
    after = {one.tags[tags.SLOT]: disks_of(one) for one in web.vms.values()}
    assert after == {**before, "5": after["5"]}


def test_size_must_exist_in_the_zone() -> None:
    """A VM is not deleted for a rollout to a size that the zone of its disk does not offer."""
    web = SlotFleet()
    kept = web.slots["2"]
    web.scenario(not_offered=(NotOffered("Standard_D4s_v5", (kept.zone,)),))
    web.edit(sizes=["Standard_D4s_v5"])
    web.run(40)
    assert web.slots["2"].name == kept.name
    assert f"its disks are in zone {kept.zone}" in web.blocked


@pytest.mark.parametrize("has_vm", [True, False])
def test_remedy_for_disks_in_a_lost_zone(has_vm: bool) -> None:
    """A slot that may not leave a lost zone names what the spec still lacks, and moves when it has that."""
    web = SlotFleet()
    first = web.slots["1"]
    if not has_vm:
        web.by_hand(first.name, SingleDelete())
    web.edit(identity={"lostZones": [first.zone]})
    web.run(10)
    assert "which is in identity.lostZones; take it out there, set identity.other" in web.blocked
    web.edit(identity={"lostZones": [first.zone], "otherZone": "Snapshot"})
    web.until(lambda: len(web.serving) == 3 and web.slots["1"].zone != first.zone)


def test_consent_is_kept_until_the_slot_moves() -> None:
    """A slot in `startEmpty` is not told to leave that list while its VM is in the lost zone."""
    web = SlotFleet(drain={"timeoutMinutes": 10})
    lost = web.slots["1"].zone
    web.edit(identity={"lostZones": [lost], "startEmpty": ["1"]})
    web.run(5)
    assert (web.slots["1"].zone, "remove it from" in web.said) == (lost, False)


def test_locks_on_disks_are_respected() -> None:
    """A lock on a disk keeps its VM, and a ReadOnly lock keeps its slot without one."""
    web = SlotFleet()
    web.region.add_lock(LockLevel.READ_ONLY, web.disk_id(DISKS[0]))
    web.ask(web.slots["1"].name)
    web.run(5)
    assert (web.sent("delete"), web.waits) == ([], {"Locked"})
    web.by_hand(web.slots["1"].name, SingleDelete())
    web.run(5)
    assert (web.sent("create"), web.stalled) == ([], "Locked")


def test_plan_forecasts_each_slot() -> None:
    """The plan of an edit shows the deletion and the creation for each slot, in the zone of its disk."""
    web = SlotFleet(quorum={"admit": "etcd"}, hooks={"etcd": HookResult.DONE})
    web.edit(template=with_disks(NEW))
    seen = web.preview()
    later = with_later_steps(web.fleet, seen.observed, seen.memory, seen.plan).later
    places = {one.slot: one.zone for one in later if isinstance(one, Create)}
    assert (places, len(later)) == ({slot: one.zone for slot, one in web.slots.items()}, 6)


def after_crashes(prepare: Callable[[], SlotFleet], sample: int) -> Iterator[SlotFleet]:
    """Yield a converged fleet for each request, before or after which its first process was killed. Lists lag."""

    def lagging() -> SlotFleet:
        web = prepare()
        web.scenario(list_lag=90.0)
        return web

    web = lagging()
    web.provider = counting = CrashingProvider(web.provider)
    web.converge()
    points = [(at, when) for at in range(1, counting.mutations + 1) for when in When]
    for at, when in one_in(sample, points):
        print(f"killed {when} request {at}")  # shown if the test fails
        web = lagging()
        provider = web.provider
        web.provider = CrashingProvider(provider, at, when)
        with pytest.raises(Crash):
            web.converge()
        web.provider = provider
        web.new_process()
        web.converge()
        yield web


@pytest.mark.slow
def test_crash_during_rollout_of_slots() -> None:
    """L30: after a crash at any request of a rollout and a scale-out, each slot has one VM, one set of disks and its files."""

    def prepare() -> SlotFleet:
        web = SlotFleet(replicas=2)
        web.edit(template=with_disks(NEW, luns=(0, 1), sizeGiB=64), replicas=3)
        return web

    for web in after_crashes(prepare, sample=19):
        assert (web.images, len(web.serving)) == ({NEW: 3}, 3)
        assert web.resources() == [f"web-slot{n}-lun{lun}" for n in (1, 2, 3) for lun in (0, 1)]


@pytest.mark.slow
def test_crash_during_a_move() -> None:
    """L30: after a crash at any request of a move to another zone, the slot has one copy of each disk, with its files."""

    def prepare() -> SlotFleet:
        web = SlotFleet(replicas=2, template=with_disks(luns=(0, 1)))
        web.edit(identity={"otherZone": "Snapshot", "lostZones": [web.slots["1"].zone]})
        return web

    copies = ["web-slot1-lun0-copy1", "web-slot1-lun1-copy1"]
    for web in after_crashes(prepare, sample=11):
        assert [name for name in web.resources() if "copy" in name] == copies
        assert web.slots["1"].zone not in web.fleet.identity.lost_zones
        assert (web.resources(ResourceType.SNAPSHOT), len(web.serving)) == (copies, 2)


def test_second_process_with_old_plans() -> None:
    """A second process that sends each of its plans two passes late gives no slot a second VM or disk."""
    web = SlotFleet(replicas=2)
    web.scenario(list_lag=90.0)
    web.edit(template=with_disks(NEW), replicas=3)
    clock, waiting = web.region.clock, []
    for _ in range(20):
        waiting.append(web.preview())
        web.run(1)
        if len(waiting) > 2:
            late = asyncio.run(apply_plan(web.fleet, waiting.pop(0), web.provider, clock))
            assert not late.incident, late.incident.trace
    web.converge()
    assert (web.images, web.resources()) == ({NEW: 3}, DISKS)


def test_two_processes_choose_different_zones() -> None:
    """If two processes plan a new slot in different zones, both of its disks are in the zone of the first."""
    web = SlotFleet(replicas=1, template=with_disks(luns=(0, 1)))
    web.edit(replicas=2)
    first = web.preview()
    zone = first.plan.preparations[0].request.zone
    other = replace(web.fleet, placement=replace(web.fleet.placement, excluded=frozenset({zone})))
    second = asyncio.run(run_pass(other, web.provider, web.region.clock, dry_run=True))
    asyncio.run(apply_plan(web.fleet, first, web.provider, web.region.clock))
    # The first process has got no further than the first disk.
    attachments.remove(web.region.world, web.disk_id("web-slot2-lun1"))
    attachments.remove(web.region.world, ResourceType.NIC.id_of(web.fleet.ref, "web-slot2-nic"))
    asyncio.run(apply_plan(other, second, web.provider, web.region.clock))
    web.converge()
    assert (web.slots["2"].zone, web.tags[tags.SLOTS]) == (zone, "1-2:0-1")
