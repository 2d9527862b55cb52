"""Associations of VMs with data collection rules. They are kept in ``World.documents``, and end with their VM."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.companions import Association
from providers.errors import NotFound
from providers.simulated import companion_faults

if TYPE_CHECKING:
    from providers.simulated.world.world import World

INFIX = "/providers/Microsoft.Insights/dataCollectionRuleAssociations/"


def associations(world: World, rule: str) -> list[Association]:
    """List the associations of a rule."""
    companion_faults.check_read(world, rule)
    found = []
    for key, entry in list(world.documents.items()):
        vm, _, name = key.partition(INFIX.lower())
        if name and world.vms.get(vm) is None:
            del world.documents[key]
        elif name and str(entry["rule"]).lower() == rule.lower():
            found.append(Association(vm, name))
    return found


def rules_of(world: World, resource: str) -> dict[str, str]:
    """Return the rules of a VM, by the ids of their associations."""
    start = f"{resource}{INFIX}".lower()
    return {
        f"{resource}{INFIX}{key.removeprefix(start)}": str(entry["rule"])
        for key, entry in world.documents.items()
        if key.startswith(start) and world.vms.get(resource.lower())
    }


def associate(world: World, vm: str, name: str, rule: str) -> None:
    """Create or replace an association of the VM with this ARM id."""
    companion_faults.check_write(world, rule, vm)
    if world.vms.get(vm.lower()) is None:
        raise NotFound("ResourceNotFound", f"The Resource '{vm}' was not found.")
    world.documents[f"{vm}{INFIX}{name}".lower()] = {"rule": rule}
    world.changes += 1


def dissociate(world: World, vm: str, name: str) -> bool:
    """Delete an association, and return whether it existed."""
    key = f"{vm}{INFIX}{name}".lower()
    if key not in world.documents:
        return False
    companion_faults.check_write(world, str(world.documents[key]["rule"]), vm)
    del world.documents[key]
    world.changes += 1
    return True
