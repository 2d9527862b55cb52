"""Remembers which NICs and disks Azure deletes together with the VMs that this process deletes.

Nothing else is ever deleted as orphaned. A disk that a person detached to keep its data looks the same afterwards:
it has the name of a deleted VM, and the tags that Azure copied from it. Only the VM itself shows what belongs to it.
"""

from __future__ import annotations

from dataclasses import replace
from posixpath import dirname
from typing import TYPE_CHECKING

from controller.core.model import tags

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from controller.core.model.observed import Member, Memory, Observed
    from providers.base import OrphanedResource

EARLIER_VM = ""
"""Stands for a deleted VM whose name another one has by now, as after the loss of the tags."""
_MAX_RESOURCES = 20_000
"""Only a complete search ends an entry, and a fleet may never have one. Beyond this number, the oldest are forgotten."""


def note_deletions(memory: Memory, members: Iterable[Member]) -> Memory:
    """Remember what belongs to VMs that were read immediately before their deletion was requested."""
    members = tuple(members)
    found = {
        one.lower(): member.name for member in members for one in member.instance.owned_resources
    }
    oldest_first = list((dict(memory.owned_by_deleted) | found).items())
    owned = dict(oldest_first[-_MAX_RESOURCES:])
    names = set(owned.values())
    created = dict(memory.deleted_created_at) | {vm.name: vm.instance.created_at for vm in members}
    return replace(
        memory,
        owned_by_deleted=tuple(owned.items()),
        deleted_created_at=tuple((vm, at) for vm, at in created.items() if at and vm in names),
    )


def after_observation(memory: Memory, observed: Observed) -> Memory:
    """Forget what has been detached from a VM that still exists, and what a later VM of its name uses."""
    if not memory.owned_by_deleted:
        return memory
    present = {member.name: member.instance for member in observed.members}
    created, kept = dict(memory.deleted_created_at), list[tuple[str, str]]()
    for resource, vm in memory.owned_by_deleted:
        found = present.get(vm)
        if found and found.created_at and vm in created and found.created_at > created[vm]:
            if resource not in map(str.lower, found.resources):
                kept.append((resource, EARLIER_VM))
        elif found is None or resource in map(str.lower, found.owned_resources):
            kept.append((resource, vm))
    return replace(memory, owned_by_deleted=tuple(kept))


def has_new_loss(memory: Memory, observed: Observed) -> bool:
    """Whether a VM that this process deleted has disappeared since the last observation."""
    present = {member.name for member in observed.members}
    before = set(memory.members or ())
    return any(vm in before and vm not in present for _, vm in memory.owned_by_deleted)


def after_search(
    memory: Memory, present: Collection[str], listed: Iterable[OrphanedResource]
) -> Memory:
    """Forget resources of VMs that no longer exist if Azure has deleted them or if their mark says the same.

    ``present`` are the names of existing VMs in lower case.
    """
    is_marked = {one.id.lower(): bool(tags.parse_orphan_mark(one.tags)) for one in listed}
    # Each type has a list of its own, and an empty one does not show that Azure has deleted anything.
    types = set(map(dirname, is_marked))
    kept = tuple(
        (resource, vm)
        for resource, vm in memory.owned_by_deleted
        if vm.lower() in present or not is_marked.get(resource, dirname(resource) in types)
    )
    return replace(memory, owned_by_deleted=kept)
