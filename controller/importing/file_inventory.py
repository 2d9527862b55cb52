"""Finds the scale sets among the resources of a file, with their VMs and all that refers to them."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.importing.inventory import (
    AUTOSCALE,
    AVAILABILITY_SETS,
    SETS,
    VMS,
    Inventory,
    at,
    entries,
    is_autoscale_of,
    text,
)
from controller.importing.old_sets import any_set_ref
from providers.migration import is_availability_set

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.importing.inventory import Resource

_CONVERTED = frozenset(
    kind.lower()
    for kind in (
        "",
        SETS,
        VMS,
        AVAILABILITY_SETS,
        AUTOSCALE,
        f"{SETS}/extensions",
        f"{VMS}/extensions",
        "Microsoft.Compute/disks",
        "Microsoft.Network/networkInterfaces",
        "Microsoft.Network/networkSecurityGroups",
        "Microsoft.Network/publicIPAddresses",
    )
)
"""Types that an inventory has in other places. Disks and addresses of Terraform have none."""


def inventories_in(resources: Sequence[Resource], file: str) -> list[Inventory]:
    """Return the scale sets and availability sets that a file defines or that its VMs belong to. Each resource has ``id`` and ``type``."""
    related = {text(one, "id").lower(): one for one in resources if text(one, "id")}
    for network in _of_type(resources, "Microsoft.Network/virtualNetworks"):
        for subnet in entries(network, "properties.subnets"):
            related[f"{text(network, 'id')}/subnets/{text(subnet, 'name')}".lower()] = subnet
    vms = [_with_extensions(one, VMS, resources) for one in _of_type(resources, VMS)]
    ids = [
        *map(_set_of, vms),
        *(
            text(one, "id")
            for kind in (SETS, AVAILABILITY_SETS)
            for one in _of_type(resources, kind)
        ),
    ]
    found = []
    for key, arm_id in {one.lower(): one for one in ids}.items():
        scale_set = _with_profile_extensions(related.get(key, {}), resources)
        members = tuple(one for one in vms if _set_of(one).lower() == key)
        if not scale_set and is_availability_set(arm_id):
            # Its VMs say all that a migration needs.
            scale_set = {"id": arm_id, "location": at(list(members), "0.location")}
        ref = any_set_ref(arm_id, text(scale_set, "location"))
        if ref is None:
            continue
        settings = (one for one in _of_type(resources, AUTOSCALE) if is_autoscale_of(one, ref))
        inventory = Inventory(ref, scale_set, members, related, tuple(settings), file)
        found.append(replace(inventory, associated=tuple(_associated(resources, inventory))))
    return found


def _set_of(vm: Resource) -> str:
    model = at(vm, "properties")
    return text(model, "virtualMachineScaleSet.id") or text(model, "availabilitySet.id")


def _of_type(resources: Sequence[Resource], kind: str) -> list[Resource]:
    return [one for one in resources if text(one, "type").lower() == kind.lower()]


def _with_extensions(parent: Resource, kind: str, resources: Sequence[Resource]) -> Resource:
    below = f"{text(parent, 'id').lower()}/extensions/"
    extensions = _of_type(resources, f"{kind}/extensions")
    return {
        **parent,
        "resources": [one for one in extensions if text(one, "id").lower().startswith(below)],
    }


def _with_profile_extensions(scale_set: Resource, resources: Sequence[Resource]) -> Resource:
    return _with_extensions(scale_set, SETS, resources) if scale_set else {}


def _associated(resources: Sequence[Resource], inventory: Inventory) -> Iterator[Resource]:
    """Yield the resources below a set, its VMs or their parts, and those that name one of these."""
    owners = {one.lower() for one in inventory.own_ids() if one}
    for resource in resources:
        if text(resource, "type").lower() in _CONVERTED:
            continue
        owner = "/".join(text(resource, "id").lower().split("/")[:9])
        if owners & {owner, *(one.lower() for one in _texts(at(resource, "properties")))}:
            yield resource


def _texts(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from _texts(inner)
