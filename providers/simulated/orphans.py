"""Orphaned resources as the provider interface shows them, and requests that tag or delete them."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import OrphanedResource, OrphanKind, SingleDelete
from providers.documents import mapping_in
from providers.simulated import deletions
from providers.simulated.world import attachments, error_texts, locks
from providers.simulated.world.events import with_tag_changes
from providers.simulated.world.resources import addresses_of, is_disk, is_nic, is_os_disk
from providers.simulated.world.vm_index import name_prefix_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from providers.base import OrphanQuery, ScaleSetRef, SweepOperation
    from providers.simulated.world.records import InstanceRecord, OrphanRecord
    from providers.simulated.world.world import World

NARROW_FROM_VMS = 500
"""With a NIC and a disk each, these fill a page of Azure's list."""

_TYPES = (
    "Microsoft.Network/networkInterfaces",
    "Microsoft.Compute/disks",
    "Microsoft.Network/publicIPAddresses",
)


def search(world: World, ref: ScaleSetRef, wanted: OrphanQuery) -> tuple[OrphanedResource, ...]:
    """The NICs, disks and public IP addresses that were requested and exist."""
    if wanted.named:
        owners = {key.lower(): owner for key, owner in wanted.named.items()}
        left = [world.orphans[key] for key in owners if key in world.orphans]
        existing = _existing(world, ref, tuple(owners), left)
        return tuple(
            _confirmed(world, existing[key], world.vms.find(ref, owner))
            for key, owner in owners.items()
            if key in existing
        )
    names = _prefixes(world, wanted)
    group = f"{ref.resource_group_id}/providers"
    ids = tuple(f"{group}/{kind}/{name}".lower() for kind in _TYPES for name in names)
    left = [one for key, one in world.orphans.items() if key.startswith(names, key.rfind("/") + 1)]
    return tuple(
        OrphanedResource(one.id, one.kind, one.tags)
        for one in _existing(world, ref, ids, left).values()
        if one.name.lower().startswith(names)
    )


def _prefixes(world: World, wanted: OrphanQuery) -> tuple[str, ...]:
    """What the listed names begin with, in lower case. In a large region, no fleet gets the resources of all others."""
    if wanted.prefix or not wanted.likely_prefixes or len(world.vms) < NARROW_FROM_VMS:
        return (wanted.prefix.lower(),)
    found = {one.lower() for one in wanted.likely_prefixes}
    if owner := wanted.owner:
        found |= world.vms.name_prefixes_with_tag(owner)
        found |= {
            name_prefix_of(one.id) for one in world.orphans.values() if owner in one.tags.values()
        }
    return tuple(found)


def _existing(
    world: World, ref: ScaleSetRef, prefixes: tuple[str, ...], left: Iterable[OrphanRecord]
) -> dict[str, OrphanedResource]:
    """The resources of the VMs that have an id with one of the prefixes, and ``left``, by id in lower case."""
    users = (
        record
        for record in world.vms.possible_owners(ref, {one.rpartition("/")[2] for one in prefixes})
        if any(one.lower().startswith(prefixes) for one in attachments.ids_of(record))
    )
    return {one.id.lower(): one for one in _all(world, ref, users, left)}


def _confirmed(
    world: World, found: OrphanedResource, owner: InstanceRecord | None
) -> OrphanedResource:
    if owner is None:
        return replace(found, confirmed=True, owner_exists=False)
    disk = mapping_in(mapping_in(owner.document, "storageProfile"), "osDisk")
    from_image = str(disk.get("createOption", "FromImage")).lower() == "fromimage"
    created_at = world.clock.at(owner.created_at) if from_image else None
    return replace(found, confirmed=True, owner_exists=True, owner_created_at=created_at)


def sweep(world: World, orphan: str, operation: SweepOperation) -> None:
    """Tag or delete an orphaned resource."""
    if isinstance(operation, SingleDelete):
        deletions.delete_orphan(world, orphan)
        return
    locks.check_write(world.locks(), orphan)
    tag(world, orphan, operation.tags)


def tag(world: World, orphan: str, tags: Mapping[str, str | None]) -> None:
    """Change tags of an orphaned resource and keep the others. Raises ``NotFound``."""
    record = world.orphans.get(orphan.lower())
    if record is None:
        raise error_texts.orphan_missing(orphan)
    world.orphans[orphan.lower()] = replace(record, tags=with_tag_changes(record.tags, tags))
    world.changes += 1


def _all(
    world: World, ref: ScaleSetRef, users: Iterable[InstanceRecord], left: Iterable[OrphanRecord]
) -> Iterator[OrphanedResource]:
    """The NICs, disks and public IP addresses that these VMs use, and those of ``left`` that are in the resource group."""
    for record in users:
        for part in record.resources:
            tags = {} if is_nic(part.id) else dict(record.tags)
            kind = _kind(part.id)
            created_at = world.clock.at(record.created_at) if kind is OrphanKind.DISK else None
            is_os = is_os_disk(part.id)
            yield OrphanedResource(
                part.id, kind, tags, used_by=record.id, created_at=created_at, os_disk=is_os
            )
        for nic, address, deleted in addresses_of(record):
            yield OrphanedResource(
                address, OrphanKind.ADDRESS, used_by=nic, deleted_with_nic=deleted
            )
    for orphan in left:
        if locks.covers(ref.resource_group_id, orphan.id):
            used = orphan.used_by if (orphan.used_by or "").lower() in world.orphans else None
            created_at = None if orphan.created_at is None else world.clock.at(orphan.created_at)
            yield OrphanedResource(
                orphan.id,
                _kind(orphan.id),
                dict(orphan.tags),
                used_by=used,
                created_at=created_at,
                os_disk=is_os_disk(orphan.id),
                deleted_with_nic=orphan.deleted_with_nic,
            )


def _kind(resource_id: str) -> OrphanKind:
    if is_nic(resource_id):
        return OrphanKind.INTERFACE
    return OrphanKind.DISK if is_disk(resource_id) else OrphanKind.ADDRESS
