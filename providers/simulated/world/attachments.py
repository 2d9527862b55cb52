"""Disks, snapshots and NICs that exist on their own, and the VMs that attach them.

They are stored in ``World.documents`` as the emulator stores them, so that the same rules apply to both. A disk has files,
which only simulations can write and read.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.errors import Conflict, Rejected
from providers.simulated.world import error_texts, locks
from providers.simulated.world.documents import copy_document
from providers.simulated.world.resources import NIC_RESERVED_SECONDS, addresses_of, is_disk, is_nic

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.world import World

LAST_USED = "LastOwnershipUpdateTime"


def attached_to(document: Mapping[str, object]) -> Iterator[tuple[str, bool]]:
    """The ids of the existing NICs and disks that a VM names, and whether each is deleted with it."""
    for nic in mappings_in(mapping_in(document, "networkProfile"), "networkInterfaces"):
        yield str(nic.get("id")), mapping_in(nic, "properties").get("deleteOption") == "Delete"
    storage = mapping_in(document, "storageProfile")
    for disk in (mapping_in(storage, "osDisk"), *mappings_in(storage, "dataDisks")):
        if disk_id := mapping_in(disk, "managedDisk").get("id"):
            yield str(disk_id), disk.get("deleteOption") == "Delete"


def ids_of(record: InstanceRecord) -> Iterator[str]:
    """The ids of a VM, its NICs, its disks and the public IP addresses that it declares; for searches in ``VmIndex``."""
    yield record.id
    yield from (part.id for part in record.resources)
    yield from (one for one, _ in attached_to(record.document))
    yield from (address for _, address, _ in addresses_of(record))


def user_of(world: World, resource_id: str) -> InstanceRecord | None:
    """The VM that has a disk or NIC, also while it is being deleted."""
    return next(iter(users_of(world, resource_id)), None)


def users_of(world: World, resource_id: str) -> list[InstanceRecord]:
    """The VMs that have a disk or NIC, oldest first. Only a shared disk has several."""
    if not (is_disk(resource_id) or is_nic(resource_id)):
        return []
    return world.vms.with_id(ids_of, resource_id)


def stored(world: World, key: str) -> Mapping[str, object]:
    """The document that is stored under an id; empty if there is none."""
    entry = world.documents.get(key.lower(), {})
    gone = entry.get("gone")
    is_gone = isinstance(gone, int | float) and gone <= world.clock.elapsed
    return {} if is_gone else mapping_in(entry, "document")


def store(world: World, key: str, document: Mapping[str, object], seconds: float = 0.0) -> None:
    """Store a document, which is Updating for this many seconds."""
    state = {"state": "Updating", "until": world.clock.elapsed + seconds} if seconds else {}
    world.documents[key.lower()] = {"document": copy_document(document), **state}
    world.changes += 1


def note(world: World, resource_id: str, name: str) -> Mapping[str, object]:
    """What the region knows about a resource besides its document: ``files``, ``down`` or ``reserved``."""
    return stored(world, f"{resource_id}/evenkeel/{name}")


def set_note(world: World, resource_id: str, name: str, value: Mapping[str, object]) -> None:
    """Replace a note about a resource."""
    if value != note(world, resource_id, name):
        store(world, f"{resource_id}/evenkeel/{name}", value)


def remove(world: World, resource_id: str) -> None:
    """Delete a resource with its notes."""
    key = resource_id.lower()
    for one in [one for one in world.documents if one == key or one.startswith(f"{key}/evenkeel/")]:
        del world.documents[one]
    world.changes += 1


def exists(world: World, resource_id: str) -> bool:
    """Whether a disk or snapshot exists: on its own, with a VM, or left behind by one."""
    is_left = resource_id.lower() in world.orphans
    return bool(stored(world, resource_id)) or is_left or user_of(world, resource_id) is not None


def check_attachable(
    world: World, vm_id: str, document: Mapping[str, object], zone: str | None
) -> None:
    """Raise Azure's error if a new VM cannot have a disk or NIC that it names."""
    for resource_id, _ in attached_to(document):
        locks.check_write(world.locks(), resource_id)
        user = user_of(world, resource_id)
        if is_nic(resource_id):
            _check_nic(world, resource_id, user, vm_id)
        else:
            check_disk(world, resource_id, user, zone)


def _check_nic(world: World, nic_id: str, user: InstanceRecord | None, vm_id: str) -> None:
    if user is not None:
        raise error_texts.resource_in_use(nic_id, user.id)
    reserved = note(world, nic_id, "reserved")
    until = reserved.get("until")
    is_for_other = str(reserved.get("instance")).lower() != vm_id.lower()
    if is_for_other and isinstance(until, float) and until > world.clock.elapsed:
        raise error_texts.nic_reserved(str(reserved.get("instance")))


def check_disk(world: World, disk_id: str, user: InstanceRecord | None, zone: str | None) -> None:
    """Raise an error if a disk is missing, belongs to ``user``, or is in another zone. The last text is from Azure's documentation."""
    shares = mapping_in(stored(world, disk_id), "properties").get("maxShares")
    is_shared = isinstance(shares, int) and len(users_of(world, disk_id)) < shares
    if user is not None and not is_shared:
        raise disk_in_use(disk_id, user)
    if not exists(world, disk_id):
        raise error_texts.orphan_missing(disk_id)
    zones = stored(world, disk_id).get("zones")
    if isinstance(zones, list) and zones and zone not in zones:
        raise Rejected(
            "BadRequest",
            f"Disk {disk_id} cannot be attached to the VM because it is not in the same zone as the VM. "
            f"VM zone: '{zone or ''}'. Disk zone: '{zones[0]}'.",
        )


def disk_in_use(disk_id: str, user: InstanceRecord) -> Conflict:
    """The error for a disk that a VM has."""
    text = f"Disk {disk_id.rpartition('/')[2]} is attached to VM {user.id}."
    return Conflict("OperationNotAllowed", text)


def with_disk_facts(world: World, document: Mapping[str, object]) -> Mapping[str, object]:
    """The document of a new VM with the size and the storage type of the disks that it attaches."""
    storage = mapping_in(document, "storageProfile")
    disks = [_with_facts(world, one) for one in mappings_in(storage, "dataDisks")]
    return {**document, "storageProfile": {**storage, "dataDisks": disks}} if disks else document


def _with_facts(world: World, disk: Mapping[str, object]) -> Mapping[str, object]:
    managed = mapping_in(disk, "managedDisk")
    found = stored(world, str(managed.get("id")))
    if not found:
        return disk
    return {
        **disk,
        "diskSizeGB": mapping_in(found, "properties").get("diskSizeGB"),
        "managedDisk": {**managed, "storageAccountType": mapping_in(found, "sku").get("name")},
    }


def down_in(world: World, document: Mapping[str, object]) -> tuple[str, ...]:
    """The backend pools in which the NICs of a new VM are Down. The admin state belongs to the NIC, not to the VM."""
    nics = (one for one, _ in attached_to(document) if is_nic(one))
    return tuple(pool for nic in nics for pool in note(world, nic, "down"))


def set_nic_down(world: World, nic_id: str, pool: str, *, is_down: bool) -> None:
    """Set the admin state of a NIC without a VM."""
    others = [one for one in note(world, nic_id, "down") if one != pool.lower()]
    pools = [*others, pool.lower()] if is_down else others
    set_note(world, nic_id, "down", dict.fromkeys(pools, True))


def release(world: World, record: InstanceRecord, at: float) -> None:
    """Detach the disks and NICs of a deleted VM, or delete the disks if their delete option says so."""
    for resource_id, is_deleted in attached_to(record.document):
        document = stored(world, resource_id)
        if not document:
            continue
        if not is_disk(resource_id):
            _release_nic(world, record, resource_id)
        elif is_deleted and _can_be_deleted(world, resource_id):
            remove(world, resource_id)
        else:
            used = {**mapping_in(document, "properties"), LAST_USED: world.clock.at(at).isoformat()}
            entry = world.documents[resource_id.lower()]
            world.documents[resource_id.lower()] = {
                **entry,
                "document": {**document, "properties": used},
            }


def _can_be_deleted(world: World, disk_id: str) -> bool:
    is_shared = len(users_of(world, disk_id)) > 1
    return not is_shared and not locks.is_delete_locked(world.locks(), disk_id)


def _release_nic(world: World, record: InstanceRecord, nic_id: str) -> None:
    set_note(world, nic_id, "down", dict.fromkeys(record.down_in, True))
    if record.problem is not None:
        until = record.problem.at + NIC_RESERVED_SECONDS
        set_note(world, nic_id, "reserved", {"until": until, "instance": record.id})
