"""Changes of an existing VM: which properties can change, and the resulting VM."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.compute.disk_attaching import hand_over, with_changed_disks
from providers.emulator.compute.machine_rules import check_fits_size
from providers.emulator.compute.vm_disks import storage_profile
from providers.emulator.compute.vm_nics import check_changed_nics, nic_ids
from providers.emulator.http.errors import property_fixed
from providers.emulator.http.ids import same_location
from providers.emulator.http.resource_rules import not_emulated
from providers.simulated.operations import with_user_data
from providers.simulated.world import error_texts, locks, scale_sets
from providers.simulated.world.capacity import not_offered
from providers.simulated.world.documents import copy_document
from providers.simulated.world.lifecycle import TRANSITIONS, Phase
from providers.sizes import size_facts

if TYPE_CHECKING:
    from providers.emulator.compute.vm_requests import WantedVm
    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import InstanceRecord

# Properties that cannot change after creation. ``priority`` is recorded, the others are documented.
_FIXED = (
    "osProfile.computerName",
    "osProfile.adminUsername",
    "storageProfile.imageReference.publisher",
    "storageProfile.imageReference.offer",
    "storageProfile.imageReference.sku",
    "storageProfile.imageReference.id",
    "storageProfile.osDisk.createOption",
)
# Azure never returns these.
_SECRETS = ("adminPassword", "customData")


def updated_vm(
    emulator: Emulator, record: InstanceRecord, wanted: WantedVm
) -> InstanceRecord | None:
    """The VM after a change; None if the request changes nothing.

    Raises ``ArmError`` or an error of the region if a property cannot be changed.
    """
    world = emulator.world
    locks.check_write(world.locks(), record.id)
    if record.life.phase is Phase.DELETING:
        raise error_texts.marked_for_deletion("Update VM", record.name)
    _check_fixed(record, wanted)
    before, user_data = record, wanted.document.get("userData")
    if user_data is not None and user_data != record.document.get("userData", ""):
        record = with_user_data(world, record, str(user_data))
    document = _document(record, wanted)
    tags = dict(record.tags if wanted.tags is None else wanted.tags)
    scale_sets.check_tags(tags)
    ids = record.identity_ids
    if wanted.identity is not None:
        ids = tuple(mapping_in(wanted.identity, "userAssignedIdentities"))
    size = _size(emulator, record, wanted)
    newer = replace(record, document=document, tags=tags, identity_ids=ids, size=size)
    if newer == before:
        return None
    if record.life.phase in TRANSITIONS:
        raise error_texts.another_operation("Update VM", record.name)
    check_changed_nics(emulator, record, document)
    sent = mapping_in(wanted.document, "storageProfile")
    if sent:
        newer = with_changed_disks(emulator, record, newer, sent)
    if sent or "networkProfile" in wanted.document or size != record.size:
        check_fits_size(size, {**newer.document, "storageProfile": storage_profile(newer)})
    return None if newer == before else newer


def store(emulator: Emulator, before: InstanceRecord, newer: InstanceRecord) -> InstanceRecord:
    """Store a changed VM, whose size may be different."""
    hand_over(emulator, before, newer)
    usage = emulator.world.vms.usage
    # A resize frees the vCPUs of the old family and uses those of the new one.
    usage.add(before, -1)
    stored = emulator.world.store(replace(newer, etag=before.etag + 1))
    usage.add(stored, 1)
    return stored


def _check_fixed(record: InstanceRecord, wanted: WantedVm) -> None:
    if wanted.location and not same_location(wanted.location, record.ref.location):
        raise error_texts.location_fixed(replace(record.ref, name=record.name), wanted.location)
    if wanted.leaves_set if record.ref.name else wanted.scale_set:
        raise not_emulated("attaching an existing VM to a scale set, or detaching it")
    # Properties that the request omits do not change. The others must have their present value.
    own_set = record.ref.id.lower()
    for name, requested, current in (
        ("zones", wanted.zone, record.zone),
        ("virtualMachineScaleSet.id", (wanted.scale_set or own_set).lower(), own_set),
        ("platformFaultDomain", wanted.fault_domain, record.fault_domain),
        ("priority", wanted.priority, record.priority),
        ("evictionPolicy", wanted.eviction_policy, record.eviction_policy),
    ):
        if requested is not None and requested != current:
            raise property_fixed(name)
    for path in _FIXED:
        was, is_now = _at(record.document, path), _at(wanted.document, path)
        if is_now is not None and was is not None and is_now != was:
            raise property_fixed(path)


def _size(emulator: Emulator, record: InstanceRecord, wanted: WantedVm) -> str:
    if not wanted.size or wanted.size.casefold() == record.size.casefold():
        return record.size
    old, new = size_facts(record.size), size_facts(wanted.size)
    if new is None:
        raise error_texts.size_unknown(wanted.size)
    scenario = emulator.region.scenario
    if not_offered(scenario, new.name, record.zone):
        raise error_texts.sku_not_available(new.name, record.ref.location)
    # Only the additional vCPUs must fit: the present ones are already counted.
    more = new.vcpus - (old.vcpus if old is not None else 0)
    if more > 0:
        facts = replace(new, vcpus=more)
        usage = emulator.world.vms.usage
        shortage = usage.check(record.ref, facts, record.priority, scenario)
        if shortage is not None:
            raise error_texts.quota_exceeded(shortage, record.ref.location)
    return new.name


def _document(record: InstanceRecord, wanted: WantedVm) -> dict[str, object]:
    document = copy_document(wanted.document)
    document.pop("userData", None)
    profile = document.get("osProfile")
    if isinstance(profile, dict):
        for secret in _SECRETS:
            profile.pop(secret, None)
    return _merged(record.document, _without_shown_nics(record, document))


def _without_shown_nics(record: InstanceRecord, document: dict[str, object]) -> dict[str, object]:
    # Clients send back the whole document. Properties that are only shown are not changes.
    profile = document.get("networkProfile")
    has_nics = isinstance(profile, Mapping) and "networkInterfaces" in profile
    stored_profile = mapping_in(record.document, "networkProfile")
    if has_nics and "networkInterfaces" not in stored_profile:
        if nic_ids(document) - {part.id.lower() for part in record.resources}:
            raise not_emulated(
                "adding NICs to a VM that declares its NICs in networkInterfaceConfigurations"
            )
        del document["networkProfile"]
    return document


def _merged(old: Mapping[str, object], new: Mapping[str, object]) -> dict[str, object]:
    found = dict(old)
    for name, value in new.items():
        before = old.get(name)
        if isinstance(value, Mapping) and isinstance(before, Mapping):
            found[name] = _merged(before, value)
        elif value is not None:
            found[name] = value
    return found


def _at(document: Mapping[str, object], path: str) -> object:
    *parents, last = path.split(".")
    for parent in parents:
        document = mapping_in(document, parent)
    return document.get(last)
