"""Fleets with ``identity`` or ``admit``: edits after which no VM can be created, changes by people, and extreme sizes."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core.disruption.budget import fleet_budget
from controller.core.model import tag_values, tags
from controller.core.model.hooks import HookResult
from controller.core.stateful import record
from controller.core.stateful.names import DiskName, Slot
from providers.errors import Rejected
from providers.operations import PowerOperation
from providers.simulated import slot_resources
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import CapacityLimit, KnownSubnet
from providers.slots import ResourceRequest
from tests.harness.running_fleet import NEW, SIZES, RunningFleet, pools, quick, vm
from tests.harness.slot_fleet import SlotFleet, with_disks

pytestmark = pytest.mark.slow
VOTERS = {"quorum": {"admit": "etcd"}}


def mistyped_subnet(**disk: Any) -> dict[str, Any]:
    """A template whose subnet does not exist."""
    template = with_disks(**disk)
    template["network"]["subnet"] += "-typo"
    return template


def test_drained_slot_keeps_its_turn() -> None:
    """If only one of two surplus slots can be emptied, the drain that has begun is not undone for the higher slot."""
    web = SlotFleet(replicas=4, drain={"timeoutMinutes": 5})
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.hold(vm(4))
    web.edit(replicas=2)
    web.until(lambda: vm(3) in web.disruption_records, 5)
    web.hold(vm(4), value=None)
    web.run(15)
    assert web.names("delete") == [vm(3)]


def set_quota(web: SlotFleet, size: str, limit: int) -> None:
    """Limit the vCPUs of the family of a size."""
    web.scenario(quotas={web.last.observed.catalog.sizes[size].family: limit})


@pytest.mark.parametrize("is_asked", [False, True], ids=["rollout", "request"])
@pytest.mark.parametrize("kind", ["Premium_LRS", "Premium_ZRS"])
@pytest.mark.parametrize("reason", ["NetworkMissing", "Quota"])
def test_vm_is_kept_without_a_successor(reason: str, kind: str, *, is_asked: bool) -> None:
    """A VM that serves is not deleted while it is known that its slot could get no new one."""
    template = with_disks(storageAccountType=kind)
    web = SlotFleet(template=template, update=None if is_asked else quick(0))
    if reason == "Quota":
        set_quota(web, "Standard_E4s_v5", 0)
        web.edit(sizes=["Standard_E4s_v5"])
    else:
        network = template["network"]
        existing = (web.fleet.ref.resource_group_id, *network["loadBalancerBackendPools"])
        subnet = KnownSubnet(network["subnet"], nat_gateway=True)
        web.scenario(strict=True, resources=existing, subnets=(subnet,))
        web.edit(template=mistyped_subnet(storageAccountType=kind))
    if is_asked:
        web.ask(vm(1))
    web.run(6)
    assert (web.sent("delete"), web.stalled) == ([], reason if is_asked else "RolloutStuck")
    assert ("quota blocks no change" in web.said) is (reason != "Quota")
    assert "could get no new VM" in web.blocked


def test_full_quota_allows_a_rollout() -> None:
    """The new VM of a slot gets the quota of the old one."""
    web = SlotFleet()
    set_quota(web, SIZES[0], 6)
    web.edit(template=with_disks(NEW))
    web.converge()
    assert web.images == {NEW: 3}


class RefusingNics(SimulatedProvider):
    """Azure refuses a NIC for a reason that no read shows."""

    async def put_slot_resource(self, ref: Any, request: Any) -> None:
        """Refuse the mistyped subnet."""
        if "-typo" in str(request):
            raise Rejected("InvalidResourceReference", "The subnet cannot be used.")
        await super().put_slot_resource(ref, request)


def test_refused_nic_is_rolled_back() -> None:
    """If Azure refuses the NIC of a new template, the emptied slot gets a VM with the earlier one."""
    web = SlotFleet(connect=RefusingNics)
    before = web.identities
    web.edit(template=mistyped_subnet())
    web.settle("RolledBack", minutes=30)
    assert (web.identities, len(web.sent("delete"))) == (before, 1)


def test_one_zone_at_a_time() -> None:
    """No VM of another zone is deleted while a slot waits for its larger disk."""
    web = SlotFleet(replicas=6, update=quick(0, maxUnavailable=3))
    web.edit(template=with_disks(NEW, sizeGiB=64))
    web.converge()
    empty: list[str | None] = []
    for one in web.sent("delete", "create"):
        (empty.append if one.kind == "delete" else empty.remove)(one.zone)
        assert len(set(empty)) <= 1, web.transcript()


def test_nic_that_would_be_deleted() -> None:
    """A VM whose slot's NIC a person has set to Delete is not replaced, because the address would be lost."""
    web = SlotFleet()
    found = web.slots["2"]
    (nic,) = found.document["networkProfile"]["networkInterfaces"]
    network = {"networkInterfaces": [{**nic, "properties": {"deleteOption": "Delete"}}]}
    web.region.world.store(replace(found, document={**found.document, "networkProfile": network}))
    web.ask(found.name)
    web.run(5)
    assert (web.sent("delete"), "the NIC web-slot2-nic" in web.blocked) == ([], True)


@pytest.mark.parametrize("keep", [["dataDisks"], ["dataDisks", "address"]])
def test_disk_of_another_slot(keep: list[str]) -> None:
    """A VM keeps its slot when a person attaches the disk of another one, and that slot says what it waits for."""
    web = SlotFleet(replicas=4, identity={"keep": keep})
    web.edit(replicas=3)
    web.converge()
    web.forget()
    web.files.clear()
    web.check = lambda: None
    found = web.slots["1"]
    storage = found.document["storageProfile"]
    other = {"lun": 5, "managedDisk": {"id": web.disk_id("web-slot4-lun0")}}
    storage = {**storage, "dataDisks": [other, *storage["dataDisks"]]}
    web.region.world.store(replace(found, document={**found.document, "storageProfile": storage}))
    web.run(3)
    assert (web.requests, "slot 1 waits" in web.said) == ([], False)
    web.edit(replicas=4)
    web.run(3)
    assert (web.requests, web.stalled) == ([], "SlotUnusable")
    assert f"web-slot4-lun0 is attached to {found.name}; detach it" in web.blocked


def test_swapped_disk() -> None:
    """After a restore has swapped the disk of a VM, the advice leads to a next VM with the restored data."""
    web = SlotFleet()
    world, found = web.region.world, web.slots["1"]

    def swap(name: str) -> None:
        disk = ResourceRequest(web.disk_id(name), {}, {"diskSizeGB": 32}, found.zone, "Premium_LRS")
        slot_resources.put(world, web.fleet.ref, disk)
        slot_resources.write_file(world, disk.id, "restored", "yes")
        storage = found.document["storageProfile"]
        disks = [{**storage["dataDisks"][0], "managedDisk": {"id": disk.id}}]
        document = {**found.document, "storageProfile": {**storage, "dataDisks": disks}}
        world.store(replace(found, document=document))

    web.files["1"] = {"restored": "yes"}
    swap("from-backup")
    web.run(2)
    assert "copy the present disk to the name web-slot1-lun0-copy1" in web.blocked
    swap("web-slot1-lun0-copy1")
    web.ask(found.name)
    web.converge()
    assert (web.names("delete"), len(web.serving)) == ([found.name], 3)


def test_all_spot_vms_deallocated() -> None:
    """If all VMs are held after an eviction, the fleet is stalled and says that their slots wait, and how to end that."""
    web = SlotFleet(spot={"evictionPolicy": "Deallocate"})
    for name in list(web.vms):
        web.evict(name)
    web.until(lambda: "its slot waits: start or delete it" in web.blocked, 10)
    assert web.stalled == "Held"


def test_empty_pool_loses_its_evicted_vm() -> None:
    """A VM that is evicted when its pool is scaled to zero is deleted, although no running VM is surplus."""
    web = SlotFleet(replicas=1, spot={"evictionPolicy": "Deallocate"})
    web.evict(vm(1))
    web.edit(replicas=0)
    web.run(10)
    assert web.names("delete") == [vm(1)]


def test_unwanted_slot_waits_for_nothing() -> None:
    """A held, evicted VM stalls its fleet only while its slot is wanted."""
    web = SlotFleet(spot={"evictionPolicy": "Deallocate"})
    evicted = web.slots["3"].name
    web.hold(evicted)
    web.evict(evicted)
    web.until(lambda: web.stalled == "Held", 15)
    web.edit(replicas=2)
    web.run(2)
    assert (web.stalled, web.last.status.summary, web.sent("delete")) == (None, "Ready", [])


def test_record_of_a_large_fleet() -> None:
    """The tags have room for 1,000 slots after two zones were lost, and give the same disks back."""
    disks = {DiskName(Slot("data", n), lun, n % 3) for n in range(1, 1001) for lun in (0, 1)}
    text = record.format_record(disks)
    observed = RunningFleet(replicas=0).last.observed
    scale_set = replace(observed.scale_set, tags=tag_values.with_value({}, tags.SLOTS, text))
    assert record.fits(text)
    assert record.recorded_disks(replace(observed, scale_set=scale_set)) == disks


@pytest.mark.parametrize("kind", [RunningFleet, SlotFleet])
def test_single_voter_grows_by_one(kind: type[RunningFleet]) -> None:
    """The third voter is not created while the second one joins the first."""
    web = kind({"etcd": HookResult.DONE}, replicas=1, **VOTERS)
    web.hooks.scripts["etcd"] = lambda call: (
        HookResult.DONE if call.member == vm(1) else HookResult.PENDING
    )
    web.edit(replicas=5, update=quick(0, progressDeadlineMinutes=60))
    web.run(10)
    assert web.names("create") == [vm(2)]


@pytest.mark.parametrize("kind", [RunningFleet, SlotFleet])
def test_voters_are_scaled_to_zero(kind: type[RunningFleet]) -> None:
    """With ``replicas: 0``, the last voters are deleted although they have lost their majority."""
    web = kind({"etcd": HookResult.DONE}, replicas=5, **VOTERS)
    web.hooks.scripts["etcd"] = lambda _: (
        HookResult.DONE if len(web.vms) >= 3 else HookResult.PENDING
    )
    web.edit(replicas=0)
    web.converge(minutes=30)
    assert web.vms == {}


def test_percentage_with_small_pools() -> None:
    """Pools too small for a percentage of ``maxUnavailable`` empty one slot together, not one each."""
    web = RunningFleet(
        identity={"keep": ["address"]}, update=quick(0, maxUnavailable="34%"), **pools(a=2, b=2)
    )
    web.missing = 1
    web.edit(**pools(NEW, a=2, b=2))
    web.converge()
    assert (web.images, fleet_budget(web.fleet).missing) == ({NEW: 4}, 1)


@pytest.mark.parametrize(("first", "second"), [(1, 2), (4, 3)])
def test_empty_slot_stalls_no_other(first: int, second: int) -> None:
    """While one slot gets its next VM, the replacement of another is not reported as one that would weaken the spread."""
    spec = pools(a=2, b=2)
    for pool in spec["pools"]:
        pool["template"] = with_disks()
    web = SlotFleet(**spec)
    web.ask(vm(first))
    web.until(lambda: web.sent("delete"))
    web.ask(vm(second))
    web.until(lambda: web.stalled or web.last.converged)
    assert web.stalled is None


@pytest.mark.parametrize("mode", ["Block", "Relax"])
def test_moving_slot_keeps_the_spread(mode: str) -> None:
    """A slot with zone-redundant disks leaves an excluded zone only if its next VM fits where the spread needs it."""
    place = {"zones": ["1", "2", "3"], "whenUnsatisfiable": mode}
    disks = with_disks(storageAccountType="Premium_ZRS")
    web = SlotFleet(replicas=6, template=disks, placement=place)
    web.scenario(capacity=(CapacityLimit(0, zone="2"),))
    web.edit(placement=place | {"exclude": ["1"]})
    web.ask(*(name for name, one in web.vms.items() if one.zone == "1"))
    web.run(60)
    assert (len(web.serving), web.zones["1"]) == (6, 1)


def without_first_slot(replicas: int, **spec: Any) -> SlotFleet:
    """A fleet whose first slot has lost its VM, and gets no new one because its disk is gone."""
    web = SlotFleet(replicas=replicas, **spec)
    web.missing = replicas
    web.region.delete_one(web.fleet.ref, vm(1))
    web.skip(15)
    del web.region.world.documents[web.disk_id("web-slot1-lun0").lower()]
    return web


def test_surplus_slot_is_not_rolled_out() -> None:
    """A VM that serves while a lower slot is empty is not deleted for a successor that its slot would never get."""
    web = without_first_slot(2, update=quick(0, maxUnavailable=1))
    web.edit(replicas=1, template=with_disks(NEW))
    web.run(20)
    assert web.serving == {vm(2)}


def test_surplus_slot_is_updated_last() -> None:
    """A change in place reaches the locked VM of a surplus slot after the others, and the rollout ends."""
    web = SlotFleet(update=quick(0, maxUnavailable=1))
    web.lock(vm(3))
    web.edit(replicas=2)
    web.run(3)
    web.edit(template=with_disks() | {"userData": {"inline": "second"}})
    web.until(lambda: web.rollout.state == "Done", 60)
    assert web.names("userData")[2:] == [vm(3)]


def test_surplus_slot_widens_no_step() -> None:
    """While an empty slot has the one place of the first step, no other gets a new VM with the earlier template."""
    web = without_first_slot(3, update=quick(0, maxUnavailable=1))
    web.edit(replicas=2, template=with_disks(NEW))
    web.run(30)
    assert (web.names("delete"), web.stalled) == ([], "SlotUnusable")


def test_locked_surplus_slot_stops_no_rollout() -> None:
    """The wanted slots get a new image although a lock keeps the VM of a surplus slot."""
    web = SlotFleet(replicas=4, update=quick(0, maxUnavailable=1))
    web.lock(vm(4))
    web.edit(replicas=3)
    web.run(3)
    web.edit(template=with_disks(NEW))
    web.until(lambda: web.rollout.state == "Done", 60)
    assert web.serving == {vm(4), vm(5), vm(6), vm(7)}
    assert web.images[NEW] == 3


def test_step_waits_for_a_full_zone() -> None:
    """If a surplus VM serves while an empty slot has the place in the step, the stall names the capacity that this lacks."""
    web = SlotFleet()
    web.scenario(capacity=(CapacityLimit(0, web.vms[vm(1)].zone),))
    web.region.delete_one(web.fleet.ref, vm(1))
    web.edit(replicas=2, template=with_disks(NEW))
    web.until(lambda: web.stalled, 60)
    assert web.stalled == "NoCapacity"


def test_surplus_slot_waits_for_approval() -> None:
    """A request to replace the VM of a surplus slot does not delete it before the scale-in is approved."""
    web = without_first_slot(16)
    web.edit(replicas=2)
    web.ask(vm(3))
    web.run(20)
    assert (web.names("delete"), web.stalled) == ([], "ApprovalNeeded")


class _WithSurplus(SlotFleet):
    def ceiling(self) -> int:
        return 16


def test_surplus_slots_keep_no_wanted_one() -> None:
    """The last wanted slot gets a new image although the deletion of the surplus ones is not approved."""
    web = _WithSurplus(replicas=16, update=quick(0, maxUnavailable=1))
    web.edit(replicas=2, template=with_disks(NEW))
    web.until(lambda: web.images[NEW] == 2, 60)
