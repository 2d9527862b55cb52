"""Disks, snapshots and NICs that outlive VMs: the same rules in the simulated region, and through the Azure provider."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from providers.base import SingleDelete, TrafficChange
from providers.errors import Conflict, NotFound, Rejected
from providers.simulated import slot_resources
from providers.simulated.provider import SimulatedProvider
from providers.slots import DiskGrowth, ResourceRequest, ResourceState, ResourceType
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.providers.cloud_under_test import create_scale_set
from tests.providers.region_setup import (
    ADDRESS,
    POOL,
    REF,
    SETTLE_SECONDS,
    VM_DOCUMENT,
    a_request,
    run,
)

DISK, COPY = (ResourceType.DISK.id_of(REF, name) for name in ("web-slot1-lun0", "web-slot1-copy"))
SNAPSHOT = ResourceType.SNAPSHOT.id_of(REF, "web-slot1-copy")
NIC = ResourceType.NIC.id_of(REF, "web-slot1-nic")
EMPTY = {"creationData": {"createOption": "Empty"}, "diskSizeGB": 8}
NEW_DISK = ResourceRequest(DISK, {"slot": "1"}, EMPTY, "1", "Premium_LRS")


class Slots:
    """A cloud with a scale set, a disk in zone 1 and a NIC."""

    def __init__(self, kind: str) -> None:
        self.cloud = EmulatedCloud()
        self.world = self.cloud.region.world
        self.provider: Any = (
            self.cloud.provider if kind == "azure" else SimulatedProvider(self.cloud.region)
        )
        create_scale_set(self.cloud)
        self.put(NEW_DISK)
        inner = {**ADDRESS["properties"], "loadBalancerBackendAddressPools": [{"id": POOL}]}
        self.put(ResourceRequest(NIC, {}, {"ipConfigurations": [{**ADDRESS, "properties": inner}]}))

    def put(self, request: ResourceRequest | DiskGrowth) -> None:
        run(self.provider.put_slot_resource(REF, request))
        self.cloud.advance(30)

    def read(self, *ids: str) -> Any:
        return run(self.provider.slot_resources(REF, ids))

    def create(self, name: str, zone: str = "1", disk: str = DISK, nic: str | None = None) -> None:
        attached = {"lun": 0, "createOption": "Attach", "managedDisk": {"id": disk}}
        storage = {**VM_DOCUMENT["storageProfile"], "dataDisks": [attached]}
        network = {"networkProfile": {"networkInterfaces": [{"id": nic}]}} if nic else {}
        document = {**VM_DOCUMENT, "storageProfile": storage, **network}
        run(self.provider.create(REF, a_request(name, zone, document=document)))
        self.cloud.advance(SETTLE_SECONDS)

    def delete(self, name: str) -> None:
        run(self.provider.operate(REF, name, SingleDelete()))
        self.cloud.advance(SETTLE_SECONDS)


@pytest.fixture(params=["simulated", "azure"])
def slots(request: pytest.FixtureRequest) -> Slots:
    """Each of the two providers."""
    return Slots(request.param)


def test_resources_are_read_and_listed(slots: Slots) -> None:
    """A disk is found by id and by prefix, and ids that do not exist are left out."""
    (disk,) = run(slots.provider.slot_resources(REF, [COPY, SNAPSHOT], ["web-slot1-"]))
    assert (disk.id, disk.zone, disk.size_gib, disk.sku) == (DISK, "1", 8, "Premium_LRS")
    assert (disk.state, disk.tags, disk.used_by) == (ResourceState.READY, {"slot": "1"}, None)


def test_next_vm_gets_the_resources(slots: Slots) -> None:
    """A disk and a NIC show their VM, stay after its deletion, and can then be attached to another."""
    slots.create("web-000001", nic=NIC)
    assert {one.used_by for one in slots.read(DISK, NIC)} == {REF.instance_id("web-000001")}
    slots.delete("web-000001")
    disk, nic = slots.read(DISK, NIC)
    assert (disk.used_by, nic.used_by, disk.last_used_at > disk.created_at) == (None, None, True)
    slots.create("web-000002", nic=NIC)
    (found,) = run(slots.provider.observe(REF, ["web-000002"])).instances
    assert {DISK, NIC} <= set(found.resources) - set(found.owned_resources)


def test_unsuitable_attachments_are_refused(slots: Slots) -> None:
    """No VM is created with a disk of another zone, a missing one, or a disk or NIC that a VM has."""
    with pytest.raises(Rejected, match="not in the same zone"):
        slots.create("web-000001", zone="2")
    with pytest.raises(NotFound):
        slots.create("web-000001", disk=COPY)
    slots.create("web-000001", nic=NIC)
    with pytest.raises(Conflict, match="is attached to VM"):
        slots.create("web-000002")
    slots.put(replace(NEW_DISK, id=COPY))
    with pytest.raises(Conflict, match="NicInUse"):
        slots.create("web-000002", disk=COPY, nic=NIC)
    assert [one.name for one in slots.world.vms] == ["web-000001"]


def test_content_survives_changes(slots: Slots) -> None:
    """A disk keeps its files when it grows, cannot shrink or be created again, and its copy in another zone has them."""
    slot_resources.write_file(slots.world, DISK, "a", "text")
    slots.put(DiskGrowth(DISK, 16))
    with pytest.raises(Rejected, match="only be increased"):
        slots.put(DiskGrowth(DISK, 8))
    with pytest.raises(Conflict):
        slots.put(NEW_DISK)
    for target, source, zone in ((SNAPSHOT, DISK, None), (COPY, SNAPSHOT, "2")):
        creation = {"creationData": {"createOption": "Copy", "sourceResourceId": source}}
        slots.put(ResourceRequest(target, {}, creation, zone, "Standard_LRS"))
    assert [(one.zone, one.size_gib) for one in slots.read(DISK, COPY)] == [("1", 16), ("2", 16)]
    assert slot_resources.files_on(slots.world, COPY) == {"a": "text"}


def test_admin_state_stays_with_the_nic(slots: Slots) -> None:
    """The next VM of a drained NIC gets no connections, unless the NIC is restored before."""
    slots.create("web-000001", nic=NIC)
    run(slots.provider.change_traffic(REF, TrafficChange(POOL, {"web-000001": (NIC,)}, {})))
    slots.delete("web-000001")
    slots.create("web-000002", nic=NIC)
    assert not slots.cloud.region.gets_connections("web-000002", POOL)
    slots.delete("web-000002")
    run(slots.provider.change_traffic(REF, TrafficChange(POOL, {}, {"web-000003": (NIC,)})))
    slots.create("web-000003", nic=NIC)
    assert slots.cloud.region.gets_connections("web-000003", POOL)
