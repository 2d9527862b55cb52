"""Deletions in the simulated region: batches and what cancels them, locks, and orphaned resources."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from providers.base import LockLevel, PowerOperation
from providers.errors import Conflict, Locked
from providers.simulated.world.scenario import (
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    DeleteUnderLock,
)
from tests.providers.region_setup import (
    REF,
    SETTLE_SECONDS,
    ZONAL,
    a_region,
    a_request,
    instance_names,
    read_instance,
    states_of,
)

if TYPE_CHECKING:
    from providers.simulated.region import SimulatedRegion

ONE, TWO, THREE = "web-000001", "web-000002", "web-000003"


def write_tags(region: SimulatedRegion) -> None:
    """Write to the scale set with its current etag."""
    scale_set = region.observe(REF).scale_set
    assert scale_set is not None
    region.put_set(REF, ZONAL, etag=scale_set.etag)


def test_batch_deletion_takes_time() -> None:
    """The VMs of a batch deletion are Deleting immediately and deleted after 30 to 60 seconds."""
    region = a_region(instances=3)
    region.delete_members(REF, [ONE, TWO])
    during = [states_of(region, name)[0] for name in (ONE, TWO, THREE)]
    region.clock.advance(29.9)
    names_before = instance_names(region)
    region.clock.advance(30.2)
    assert during == ["Deleting", "Deleting", "Succeeded"]
    assert (names_before, instance_names(region)) == ([ONE, TWO, THREE], [THREE])


def test_tag_write_cancels_batch() -> None:
    """A write to the scale set cancels a batch deletion; VMs that were not deleted yet remain."""
    region = a_region(instances=2)
    region.delete_members(REF, [ONE, TWO])
    region.clock.advance(10)
    write_tags(region)
    region.clock.advance(SETTLE_SECONDS)
    assert [states_of(region, name) for name in (ONE, TWO)] == [("Succeeded", "running")] * 2


def test_second_batch_replaces_first() -> None:
    """A second batch deletion replaces the first one."""
    region = a_region(instances=3)
    region.delete_members(REF, [ONE, TWO])
    region.delete_members(REF, [TWO, THREE])
    region.clock.advance(SETTLE_SECONDS)
    assert instance_names(region) == [ONE]
    assert states_of(region, ONE) == ("Succeeded", "running")


def test_completed_batch_is_final() -> None:
    """A completed batch deletion cannot be canceled."""
    region = a_region(instances=1)
    region.delete_members(REF, [ONE])
    region.clock.advance(SETTLE_SECONDS)
    write_tags(region)
    assert instance_names(region) == []


def test_canceled_deletion_continues_creation() -> None:
    """If the deletion of a new VM is canceled, its creation continues."""
    region = a_region()
    region.create(REF, a_request())
    region.delete_members(REF, [ONE])
    write_tags(region)
    assert states_of(region) == ("Creating", "creating")
    region.clock.advance(SETTLE_SECONDS)
    assert states_of(region) == ("Succeeded", "running")


def test_canceled_deletion_restores_power_state() -> None:
    """If the deletion of a deallocated VM is canceled, the VM is deallocated again."""
    region = a_region(instances=1)
    region.operate(REF, ONE, PowerOperation.DEALLOCATE)
    region.clock.advance(SETTLE_SECONDS)
    region.delete_members(REF, [ONE])
    write_tags(region)
    assert states_of(region) == ("Succeeded", "deallocated")


def test_single_delete_is_final() -> None:
    """The deletion of a single VM is not canceled by a write to the scale set."""
    region = a_region(instances=2)
    region.delete_members(REF, [ONE, TWO])
    region.delete_one(REF, ONE)
    write_tags(region)
    region.clock.advance(SETTLE_SECONDS)
    assert instance_names(region) == [TWO]


def test_reads_do_not_cancel_batch() -> None:
    """Reads and creations do not cancel a batch deletion."""
    region = a_region(instances=1)
    region.delete_members(REF, [ONE])
    region.create(REF, a_request(TWO))
    region.observe(REF)
    region.clock.advance(SETTLE_SECONDS)
    assert instance_names(region) == [TWO]


SUBSCRIPTION_SCOPE = f"/subscriptions/{REF.subscription}"
SCOPES = [SUBSCRIPTION_SCOPE, REF.resource_group_id.upper(), REF.instance_id(ONE)]


@pytest.mark.parametrize("scope", [*SCOPES, REF.id])
def test_batch_bypasses_locks(scope: str) -> None:
    """By default a CanNotDelete lock does not prevent a batch deletion, because that is a POST."""
    region = a_region(instances=1)
    region.add_lock(LockLevel.CAN_NOT_DELETE, scope)
    region.delete_members(REF, [ONE])
    region.clock.advance(SETTLE_SECONDS)
    assert instance_names(region) == []


@pytest.mark.parametrize("scope", SCOPES)
def test_batch_can_respect_locks(scope: str) -> None:
    """With ``delete_under_lock: refuse``, one locked VM prevents the whole batch deletion."""
    region = a_region(instances=2, delete_under_lock=DeleteUnderLock.REFUSE)
    region.add_lock(LockLevel.CAN_NOT_DELETE, scope)
    with pytest.raises(Locked) as refusal:
        region.delete_members(REF, [TWO, ONE])
    region.clock.advance(SETTLE_SECONDS)
    assert f"following scope(s) are locked: '{scope}'" in str(refusal.value)
    assert instance_names(region) == [ONE, TWO]


@pytest.mark.parametrize("scope", SCOPES)
def test_single_delete_locked(scope: str) -> None:
    """The deletion of a single VM is refused if the VM or a scope above it has a lock."""
    region = a_region(instances=1)
    region.add_lock(LockLevel.CAN_NOT_DELETE, scope)
    with pytest.raises(Locked) as refusal:
        region.delete_one(REF, ONE)
    assert str(refusal.value) == (
        f"ScopeLocked: The scope '{REF.instance_id(ONE)}' cannot perform delete operation because following "
        f"scope(s) are locked: '{scope}'. Please remove the lock and try again."
    )


def test_read_only_lock_prevents_batch() -> None:
    """A ReadOnly lock on the scale set or above prevents a batch deletion."""
    region = a_region(instances=1)
    region.add_lock(LockLevel.READ_ONLY, REF.resource_group_id)
    with pytest.raises(Locked, match="cannot perform write operation"):
        region.delete_members(REF, [ONE])


def test_lock_prevents_scale_set_deletion() -> None:
    """A scale set with a lock cannot be deleted."""
    region = a_region()
    region.add_lock(LockLevel.CAN_NOT_DELETE, REF.id)
    with pytest.raises(Locked):
        region.delete_set(REF)
    region.remove_lock(REF.id)
    region.delete_set(REF)
    region.clock.advance(SETTLE_SECONDS)
    assert region.observe(REF).scale_set is None


def test_lock_scope_is_no_prefix() -> None:
    """A lock on web-r does not affect web-rg, although the names start alike."""
    region = a_region(instances=1)
    region.add_lock(LockLevel.CAN_NOT_DELETE, REF.resource_group_id[:-1])
    region.delete_one(REF, ONE)
    region.clock.advance(SETTLE_SECONDS)
    assert instance_names(region) == []


def test_delete_options_decide() -> None:
    """NIC and disks are deleted with their VM only if their delete option says so."""
    region = a_region(instances=1)
    region.create(REF, a_request(TWO, document={"storageProfile": {"dataDisks": [{"lun": 0}]}}))
    expected = read_instance(region, TWO).resources
    region.delete_members(REF, [ONE, TWO])
    region.clock.advance(SETTLE_SECONDS)
    assert tuple(orphan.id for orphan in region.orphans(REF)) == expected
    assert len(expected) == 3


def test_resource_names() -> None:
    """NIC and OS disk are named after their VM."""
    nic, disk = read_instance(a_region(instances=1)).resources
    assert nic.endswith("/Microsoft.Network/networkInterfaces/web-000001-nic")
    assert disk.rpartition("_")[0].endswith("/Microsoft.Compute/disks/web-000001_OsDisk_1")
    assert len(disk.rpartition("_")[2]) == 32


def test_locked_nic_is_kept() -> None:
    """A NIC with a lock of its own remains when its VM is deleted."""
    region = a_region(instances=1)
    nic = read_instance(region).resources[0]
    region.add_lock(LockLevel.CAN_NOT_DELETE, nic)
    region.delete_members(REF, [ONE])
    region.clock.advance(SETTLE_SECONDS)
    assert [orphan.id for orphan in region.orphans(REF)] == [nic]
    with pytest.raises(Locked):
        region.delete_orphan(nic)


def test_nic_in_use() -> None:
    """A NIC cannot be deleted while its VM exists."""
    region = a_region(instances=1)
    with pytest.raises(Conflict, match="is used by existing resource"):
        region.delete_orphan(read_instance(region).resources[0])


def test_failed_nic_is_reserved() -> None:
    """After a failed creation its NIC is reserved for 180 seconds."""
    region = a_region(capacity=(CapacityLimit(0),))
    region.create(REF, a_request(document={}))
    region.clock.advance(35)
    nic = read_instance(region).resources[0]
    region.delete_one(REF, ONE)
    region.clock.advance(SETTLE_SECONDS)
    with pytest.raises(Conflict) as refusal:
        region.delete_orphan(nic)
    assert str(refusal.value) == (
        "NicReservedForAnotherVm: Nic(s) in request is reserved for another Virtual Machine for 180 seconds. "
        "Please provide another nic(s) or retry after 180 seconds. Reserved VM: "
        f"{REF.instance_id(ONE)}"
    )
    region.clock.advance(180)
    region.delete_orphan(nic)
    assert nic not in {orphan.id for orphan in region.orphans(REF)}


def test_canceled_deletion_of_stuck_vm() -> None:
    """If the deletion of a stuck VM is canceled, the VM is stuck again."""
    region = a_region(creations=(CreationFault(CreationOutcome.STUCK),))
    region.create(REF, a_request())
    region.delete_members(REF, [ONE])
    write_tags(region)
    region.clock.advance(3600)
    assert states_of(region) == ("Creating", "creating")


def test_single_delete_of_missing_vm() -> None:
    """Deleting a VM that does not exist succeeds and does nothing."""
    region = a_region(instances=1)
    region.delete_one(REF, TWO)
    region.clock.advance(SETTLE_SECONDS)
    assert instance_names(region) == [ONE]
