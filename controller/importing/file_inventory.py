"""Finds the scale sets among the resources of a file, and what only the file knows about them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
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
from controller.importing.vm_template import profile_as_vm
from providers.migration import is_availability_set

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.importing.inventory import Resource


def inventories_in(resources: Sequence[Resource], file: str) -> list[Inventory]:
    """Return the scale sets and availability sets that a file defines or that its VMs belong to. Each resource has ``id`` and ``type``."""
    related = {text(one, "id").lower(): one for one in resources}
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
        warnings = tuple(_write_only(file, scale_set, members))
        found.append(
            Inventory(ref, scale_set, members, related, tuple(settings), file, warnings=warnings)
        )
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


def _write_only(file: str, scale_set: Resource, vms: Sequence[Resource]) -> Iterator[str]:
    """Name what Azure does not return, and what must not be copied to a spec."""
    models = [*vms, *filter(None, [profile_as_vm(scale_set)])]
    if any(at(one, "properties.osProfile.customData") for one in models):
        yield (
            f"{quoted(file)} has custom data for these VMs. It was not copied, because it may contain secrets. "
            "Save it as a file beside the spec, without the base64 encoding, and name that file in `customData`"
        )
    protected = {
        quoted(text(extension, "name").rpartition("/")[2])
        for one in models
        for extension in entries(one, "resources")
        if at(extension, "properties.protectedSettings")
    }
    if protected:
        yield (
            f"{quoted(file)} has protected settings for {some(sorted(protected))}. "
            "Store them in a key vault, and add `protectedSettingsFromKeyVault`"
        )
