"""Deletes the content of resource groups: first the VMs, then the scale sets, then everything else.

As on Azure, resources that are locked or used from another group remain, and so does their group.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.compute import disk_documents as disks
from providers.emulator.http.errors import ArmError
from providers.emulator.network.resources import release_parts
from providers.emulator.network.usage import dependents_of
from providers.simulated.world import attachments
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.locks import covers

if TYPE_CHECKING:
    from collections.abc import Collection

    from providers.emulator.http.emulator import Emulator

_BLOCKED = "evenkeel/blocked"
# A group is deleted when it is empty, not at a given time. This value is never reached.
_UNTIL_EMPTY = 1e9


def start(emulator: Emulator, scope: str) -> None:
    """Start to delete a group that exists."""
    emulator.documents.delete(f"{scope}/{_BLOCKED}")
    emulator.documents.start_deletion(scope, _UNTIL_EMPTY)
    emulator.deleting_groups.add(scope.lower())
    _delete_vms(emulator, scope)


def continue_all(emulator: Emulator) -> None:
    """Continue the deletion of groups as far as possible."""
    for scope in sorted(emulator.deleting_groups):
        _continue(emulator, scope)


def check_not_blocked(emulator: Emulator, scope: str) -> None:
    """Raise ``ArmError`` (409) if the last deletion of a group has failed."""
    if note := emulator.documents.get(f"{scope}/{_BLOCKED}"):
        raise ArmError(
            409,
            "ResourceGroupDeletionBlocked",
            f"Deletion of resource group '{scope.rpartition('/')[2]}' failed as resources with identifiers "
            f"'{note['resources']}' could not be deleted. The provisioning state of the resource group will be "
            "rolled back.",
            gateway=True,
        )


def _continue(emulator: Emulator, scope: str) -> None:
    world = emulator.world
    if any(covers(scope, vm.id) and vm.life.phase is Phase.DELETING for vm in world.vms):
        return
    # A lock can have been added since the deletion began.
    scopes = (lock.scope for lock in world.locks())
    if locked := {one for one in scopes if covers(scope, one) or covers(one, scope)}:
        _roll_back(emulator, scope, locked)
        return
    if _delete_vms(emulator, scope):
        return
    scale_sets = [record for record in world.sets.values() if covers(scope, record.key)]
    for record in scale_sets:
        emulator.region.delete_set(record.ref)
    if not scale_sets:
        _delete_rest(emulator, scope)


def _delete_vms(emulator: Emulator, scope: str) -> bool:
    found = [record for record in emulator.world.vms if covers(scope, record.id)]
    for record in found:
        emulator.region.delete_one(record.ref, record.name)
    return bool(found)


def _delete_rest(emulator: Emulator, scope: str) -> None:
    world, kept = emulator.world, _in_use(emulator, scope)
    for document in emulator.network.inside(scope):
        if _top_level(str(document["id"])) not in kept:
            release_parts(emulator, document)
    for key in [key for key in world.orphans if covers(scope, key) and key not in kept]:
        del world.orphans[key]
    if not kept:
        emulator.documents.delete_group(scope)
        emulator.deleting_groups.discard(scope)
        return
    # The group keeps its deployments and role assignments.
    own = tuple(f"{scope}/providers/microsoft.{one}/" for one in ("resources", "authorization"))
    for key in list(world.documents):
        is_resource = key.startswith(f"{scope}/providers/") and not key.startswith(own)
        if is_resource and _top_level(key) not in kept:
            emulator.documents.delete(key)
    _roll_back(emulator, scope, kept)


def _in_use(emulator: Emulator, scope: str) -> set[str]:
    """The resources that are used from a group that stays, and those that they use in turn."""
    users = {
        key: [vm.id for vm in attachments.users_of(emulator.world, key)]
        for key in disks.find_all(emulator, scope)
    }
    for document in emulator.network.inside(scope):
        users[str(document["id"]).lower()] = dependents_of(emulator, document)
    kept: set[str] = set()

    def stays(user: str) -> bool:
        is_doomed = any(covers(group, user) for group in emulator.deleting_groups)
        return not is_doomed or _top_level(user) in kept

    while more := {key for key in users.keys() - kept if any(map(stays, users[key]))}:
        kept |= more
    return kept


def _roll_back(emulator: Emulator, scope: str, remaining: Collection[str]) -> None:
    emulator.documents.put(scope, mapping_in(emulator.world.documents[scope], "document"))
    emulator.documents.put(f"{scope}/{_BLOCKED}", {"resources": ",".join(sorted(remaining))})
    emulator.deleting_groups.discard(scope)


def _top_level(resource_id: str) -> str:
    return "/".join(resource_id.lower().split("/")[:9])
