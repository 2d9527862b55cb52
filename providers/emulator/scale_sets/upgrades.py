"""Which VMs of a scale set have an older model, and how they get the latest one.

Source: Microsoft's pages "Modify a Virtual Machine Scale Set" and "Upgrade policy modes". A rolling upgrade changes
all VMs at once here, without batches and health checks.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import PowerOperation
from providers.documents import mapping_in, mappings_in
from providers.emulator.compute import image_sources
from providers.emulator.compute.vm_changes import store, updated_vm
from providers.emulator.compute.vm_disks import storage_profile
from providers.emulator.compute.vm_requests import wanted_vm
from providers.emulator.http.stored_values import without_nulls
from providers.emulator.scale_sets.capacity import active_members, identity_ids
from providers.emulator.scale_sets.set_bodies import model_of, shown_profile
from providers.errors import ProviderError
from providers.simulated.world import error_texts, extensions, images
from providers.simulated.world.lifecycle import POWER_RULES, TRANSITIONS

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.scale_sets.set_bodies import SetModel
    from providers.simulated.world.records import InstanceRecord, ScaleSetRecord

SECONDS = 20.0
"""Assumed duration of an upgrade without a new image. Extensions are installed in that time."""

_COPIED = ("diagnosticsProfile", "licenseType", "scheduledEventsProfile", "userData")


def note(emulator: Emulator, record: ScaleSetRecord, name: str) -> dict[str, object]:
    """What is stored about a scale set under this name; empty if there is nothing."""
    return emulator.documents.get(f"{record.ref.id}/evenkeel/{name}") or {}


def set_note(
    emulator: Emulator, record: ScaleSetRecord, name: str, value: Mapping[str, object]
) -> None:
    """Replace a note. It is deleted with the scale set."""
    emulator.documents.put(f"{record.ref.id}/evenkeel/{name}", value)


def is_latest(emulator: Emulator, vm: InstanceRecord) -> bool:
    """Whether a VM has the latest model of its scale set."""
    return emulator.documents.get(f"{vm.id}/evenkeel/outdated") is None


def after_change(
    emulator: Emulator, record: ScaleSetRecord, before: SetModel
) -> list[InstanceRecord]:
    """Mark the VMs as outdated if the model has changed for them. Returns those that the upgrade policy has upgraded."""
    model = model_of(emulator, record)
    if not before.profile or _for_vms(before) == _for_vms(model):
        return []
    # Extensions that clients have installed on single VMs are not removed by an upgrade.
    set_note(
        emulator, record, "extensions", note(emulator, record, "extensions") | _extensions(before)
    )
    vms = created_by(emulator, record)
    for vm in vms:
        emulator.documents.put(f"{vm.id}/evenkeel/outdated", {})
    mode = mapping_in(model.properties, "upgradePolicy").get("mode", "Manual")
    if mode == "Manual":
        return []
    return upgrade_all(emulator, record, vms, is_rolling=mode == "Rolling")


def created_by(emulator: Emulator, record: ScaleSetRecord) -> list[InstanceRecord]:
    """The VMs that a scale set has created from its profile."""
    return [vm for vm in active_members(emulator, record) if is_created_by(record, vm)]


def is_created_by(record: ScaleSetRecord, vm: InstanceRecord) -> bool:
    """Whether a VM has a name as its scale set makes them."""
    return re.fullmatch(rf"{re.escape(record.ref.name)}_([0-9a-f]{{8}}|\d+)", vm.name) is not None


def upgrade_all(
    emulator: Emulator, record: ScaleSetRecord, vms: Sequence[InstanceRecord], *, is_rolling: bool
) -> list[InstanceRecord]:
    """Upgrade the VMs that are not protected, and return those for which that worked. The others stay outdated."""
    wanted, done = [vm for vm in vms if not is_shielded(emulator, vm)], []
    for vm in wanted:
        try:
            upgrade(emulator, record, vm)
        except ProviderError:
            continue
        done.append(vm)
    if is_rolling:
        ends = (emulator.world.vms.get(vm.key) for vm in done)
        end = max(
            (one.life.due for one in ends if one and one.life.due), default=emulator.now + SECONDS
        )
        progress = {"done": len(done), "failed": len(wanted) - len(done)}
        set_note(emulator, record, "rolling", {"start": emulator.now, "end": end, **progress})
    return done


def is_shielded(emulator: Emulator, vm: InstanceRecord) -> bool:
    """Whether a VM is protected from actions on its whole scale set."""
    policy = mapping_in(emulator.documents.get(vm.id) or {}, "protectionPolicy")
    return vm.protected and policy.get("protectFromScaleSetActions") is True


def upgrade(emulator: Emulator, record: ScaleSetRecord, vm: InstanceRecord) -> None:
    """Give a VM the size, image, data disks, identities and extensions of the model. Raises ``ProviderError``."""
    if vm.life.phase in TRANSITIONS:
        raise error_texts.another_operation("manualUpgrade", vm.name)
    model = model_of(emulator, record)
    image = _new_image(emulator, model, vm)
    newer = updated_vm(emulator, vm, wanted_vm(_body(model, vm))) or vm
    if image is not None:
        storage = {
            **mapping_in(newer.document, "storageProfile"),
            "imageReference": _image(model.profile),
        }
        newer = replace(
            newer,
            document={**newer.document, "storageProfile": storage},
            image_version=image or None,
        )
    vm = store(emulator, vm, replace(newer, identity_ids=identity_ids(model)))
    _upgrade_extensions(emulator, record, model, vm)
    emulator.documents.delete(f"{vm.id}/evenkeel/outdated")
    if image is not None and vm.life.phase in POWER_RULES[PowerOperation.REIMAGE].within:
        emulator.region.operate(record.ref, vm.name, PowerOperation.REIMAGE)


def _new_image(emulator: Emulator, model: SetModel, vm: InstanceRecord) -> str | None:
    """The version of the model's image (empty if it has none); None if the VM has that image already."""
    content = image_sources.content_for(emulator, model.profile, vm.ref.location)
    scenario = emulator.region.scenario
    version = (
        content.version
        if content
        else images.resolve(scenario, model.profile, vm.ref.location, emulator.now)
    )
    is_same = (
        images.image_of(model.profile) == images.image_of(vm.document)
        and version == vm.image_version
    )
    return None if is_same else version or ""


def _body(model: SetModel, vm: InstanceRecord) -> dict[str, object]:
    profile = without_nulls(model.profile)
    present = {one.get("lun"): one for one in mappings_in(storage_profile(vm), "dataDisks")}
    wanted = {
        one.get("lun"): one
        for one in mappings_in(mapping_in(profile, "storageProfile"), "dataDisks")
    }
    properties = {name: profile[name] for name in _COPIED if name in profile}
    properties["hardwareProfile"] = {"vmSize": model.vm_size}
    # Disks that were attached to this VM alone stay.
    kept = {
        lun: one
        for lun, one in present.items()
        if lun in wanted or one.get("createOption") == "Attach"
    }
    disks = {
        lun: {"deleteOption": "Delete", **one, "name": None} for lun, one in wanted.items()
    } | kept
    if disks != present:
        properties["storageProfile"] = {"dataDisks": list(disks.values())}
    return {"properties": properties}


def _upgrade_extensions(
    emulator: Emulator, record: ScaleSetRecord, model: SetModel, vm: InstanceRecord
) -> None:
    world, wanted = emulator.world, _extensions(model)
    for name in note(emulator, record, "extensions").keys() - wanted.keys():
        extensions.remove(world, world.vms.get(vm.key) or vm, name)
    for name, properties in wanted.items():
        present = extensions.find(vm, name, emulator.now)
        if (
            present is None
            or present.gone is not None
            or without_nulls(present.properties) != properties
        ):
            extensions.begin(world, world.vms.get(vm.key) or vm, name, properties)


def _extensions(model: SetModel) -> dict[str, Mapping[str, object]]:
    rows = mappings_in(mapping_in(shown_profile(model), "extensionProfile"), "extensions")
    return {str(row.get("name")): without_nulls(mapping_in(row, "properties")) for row in rows}


def _image(profile: Mapping[str, object]) -> Mapping[str, object]:
    return mapping_in(mapping_in(profile, "storageProfile"), "imageReference")


def _for_vms(model: SetModel) -> object:
    """What VMs get from a model. Clients send back the defaults that they were shown, which is no change."""
    profile = without_nulls(shown_profile(model))
    profile.pop("timeCreated", None)
    return model.vm_size.lower(), profile, model.profile.get("userData"), model.identity
