"""Recovery Services vaults. Their items are kept in ``World.documents``, and stay when a VM is deleted.

A change is accepted at once, and completes or fails after ``SECONDS``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from providers.base import Failure
from providers.companions import BackupItem, Protection
from providers.errors import NotFound
from providers.simulated import companion_faults
from providers.simulated.world.companions import ServiceProblem

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from providers.simulated.world.world import World

SECONDS = 40.0
_ITEMS = "/items"


def items(world: World, vault: str) -> list[BackupItem]:
    """List the items of a vault."""
    companion_faults.check_read(world, vault)
    prefix = f"{vault}{_ITEMS}/".lower()
    found = (
        _item(world, entry) for key, entry in world.documents.items() if key.startswith(prefix)
    )
    return [one for one in found if one]


def vaults(world: World) -> list[str]:
    """Return the ids of the vaults that have items, in lower case."""
    parts = (key.partition(f"{_ITEMS}/;") for key in world.documents)
    return sorted({vault for vault, is_item, _ in parts if is_item})


def is_immutable(world: World, vault: str) -> bool:
    """Whether the scenario makes a vault immutable."""
    return any(companion_faults.is_named(name, vault) for name in world.scenario.immutable_vaults)


def change(world: World, vault: str, wanted: BackupItem) -> None:
    """Start to create or change an item."""
    companion_faults.check_write(world, vault, vault)
    key = _key(vault, wanted.vm)
    before = _item(world, world.documents.get(key, {}))
    if before is None and wanted.protection is not Protection.ACTIVE:
        raise NotFound("ResourceNotFound", f"The vault has no item for '{wanted.vm}'.")
    failure = _failure(world, vault, wanted)
    after = before if failure else wanted
    world.documents[key] = {
        "before": before and [before.vm, str(before.protection), before.policy],
        "after": after and [after.vm, str(after.protection), after.policy],
        "stops": wanted.protection is not Protection.ACTIVE,
        "due": world.clock.elapsed + SECONDS,
        "failure": failure and [failure.code, failure.message],
    }
    world.changes += 1


def result(world: World, vault: str, vm: str) -> tuple[bool, Failure | None]:
    """Return whether the last change of an item has ended, and why it has failed."""
    entry: Mapping[str, Any] = world.documents.get(_key(vault, vm), {})
    has_ended = world.clock.elapsed >= entry.get("due", 0)
    return has_ended, Failure(*entry["failure"]) if has_ended and entry.get("failure") else None


def ended_changes(world: World, vault: str) -> Iterator[tuple[str, bool, Failure | None]]:
    """Yield the last change of each item if it has ended: the VM's id in lower case, whether it was a stop, and why it has failed."""
    prefix = _key(vault, "")
    for key, entry in world.documents.items():
        if key.startswith(prefix):
            vm = key.removeprefix(prefix).replace(";", "/")
            has_ended, failure = result(world, vault, vm)
            if has_ended:
                yield vm, bool(entry.get("stops")), failure


def _key(vault: str, vm: str) -> str:
    return f"{vault}{_ITEMS}/{vm.replace('/', ';')}".lower()


def _item(world: World, entry: Mapping[str, Any]) -> BackupItem | None:
    fields = entry.get("after" if world.clock.elapsed >= entry.get("due", 0) else "before")
    return BackupItem(fields[0], Protection(fields[1]), fields[2]) if fields else None


def _failure(world: World, vault: str, wanted: BackupItem) -> Failure | None:
    if ServiceProblem.OPERATION_FAILS in companion_faults.problems(world, vault):
        return Failure(
            "CloudInternalError", "Microsoft Azure Backup encountered an internal error."
        )
    if wanted.protection is Protection.SUSPENDED and not is_immutable(world, vault):
        # Azure's code, although the vault is not immutable: azure-rest-api-specs#32688.
        return Failure("UserErrorOperationDeniedOnImmutableItem", "The operation is not allowed.")
    if wanted.protection is not Protection.ACTIVE:
        return None
    if world.vms.get(wanted.vm.lower()) is None:
        return Failure("UserErrorVmNotFoundV2", "The virtual machine does not exist.")
    own, anywhere = _key(vault, wanted.vm), _key("", wanted.vm)
    others = (
        entry for key, entry in world.documents.items() if key != own and key.endswith(anywhere)
    )
    if any(_item(world, entry) for entry in others):
        return Failure("UserErrorVmAlreadyProtected", "The VM is protected with another vault.")
    return None
