"""Requests that delete instances, scale sets, and NICs, disks and addresses that remained."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import ProvisioningState
from providers.simulated.world import attachments, error_texts, locks, scale_sets
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import DeleteUnderLock

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.base import ScaleSetRef
    from providers.simulated.world.world import World


def delete_members(world: World, ref: ScaleSetRef, names: Sequence[str]) -> None:
    """Start a batch deletion, which replaces one that is running. Names that do not exist are skipped."""
    scale_set = world.existing_set(ref)
    if not names:
        raise error_texts.required("instanceIds")
    existing_locks = world.locks()
    # The batch deletion is a POST on the scale set: ReadOnly blocks it, CanNotDelete only if the scenario says so.
    locks.check_write(existing_locks, ref.id)
    if world.scenario.delete_under_lock is DeleteUnderLock.REFUSE:
        for name in names:
            locks.check_delete(existing_locks, ref.instance_id(name))
    world.preempt(ref)
    batch = world.next_turn()
    for name in names:
        record = world.vms.member(ref, name)
        if record is not None and record.life.phase is not Phase.DELETING:
            marked = replace(record, batch=batch, former=record.life)
            world.begin(marked, Phase.DELETING, world.clock.elapsed)
    world.sets[scale_set.key] = replace(scale_set, etag=scale_set.etag + 1)


def delete_one(world: World, ref: ScaleSetRef, name: str) -> None:
    """Start to delete one VM with a DELETE, which Azure refuses under a lock. Does nothing if it does not exist."""
    record = world.vms.find(ref, name)
    if record is None:
        return
    locks.check_delete(world.locks(), record.id)
    if record.life.phase is not Phase.DELETING:
        world.begin(record, Phase.DELETING, world.clock.elapsed)
    elif record.batch is not None:
        # When the batch is cancelled, a VM that was also deleted on its own continues to be deleted.
        world.store(replace(record, batch=None, former=None))


def delete_set(world: World, ref: ScaleSetRef) -> None:
    """Start to delete a scale set without instances. Does nothing if it does not exist."""
    record = world.sets.get(ref.id.lower())
    if record is None or record.state is ProvisioningState.DELETING:
        return
    locks.check_delete(world.locks(), ref.id)
    if world.vms.count(ref):
        raise error_texts.set_has_members()
    leaving = replace(record, state=ProvisioningState.DELETING, etag=record.etag + 1)
    world.store_set(leaving, scale_sets.DELETE_SECONDS)


def delete_orphan(world: World, resource_id: str) -> None:
    """Delete a NIC, disk or public IP address whose VM is deleted. Does nothing if it does not exist."""
    locks.check_delete(world.locks(), resource_id)
    key = resource_id.lower()
    for record in world.vms.with_id(attachments.ids_of, key):
        if any(key == part.id.lower() for part in record.resources):
            raise error_texts.resource_in_use(resource_id, record.id)
    orphan = world.orphans.get(key)
    if orphan is not None and orphan.reserved_until > world.clock.elapsed:
        raise error_texts.nic_reserved(orphan.instance_id)
    if orphan is not None and (orphan.used_by or "").lower() in world.orphans:
        raise error_texts.resource_in_use(resource_id, str(orphan.used_by))
    world.orphans.pop(key, None)
    # The emulator may store a document for it.
    world.documents.pop(key, None)
    world.changes += 1
