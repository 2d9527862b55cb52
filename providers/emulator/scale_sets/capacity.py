"""VMs that a scale set with a profile creates and deletes to reach its capacity.

Recorded: names ``<scale set>_<8 hex digits>``, computer names with six more characters, the tag
``VirtualMachineProfileTimeCreated``, ``deleteOption`` Delete, no ``platformFaultDomain``.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from math import floor
from typing import TYPE_CHECKING, cast

from providers.base import InstanceRequest, Priority
from providers.documents import mapping_in, mappings_in
from providers.emulator.compute import image_sources
from providers.emulator.compute.machine_rules import check_architecture
from providers.simulated.world import error_texts, extensions, locks
from providers.simulated.world.documents import copy_document
from providers.simulated.world.lifecycle import Phase
from providers.sizes import size_facts

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.base import Document
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.scale_sets.set_bodies import SetModel
    from providers.simulated.world.records import InstanceRecord, ScaleSetRecord

# Assumed: seconds until the guest agent of a new VM starts to install the profile's extensions.
_BOOT_SECONDS = 30.0

_LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"


def check_growth(emulator: Emulator, record: ScaleSetRecord, model: SetModel, more: int) -> None:
    """Raise the errors that Azure returns at once for ``more`` VMs: unknown size, quota, size not offered."""
    facts = size_facts(model.vm_size)
    if facts is None:
        raise error_texts.size_unknown(model.vm_size)
    if not facts.memory_preserving and record.fault_domain_count > 1:
        raise error_texts.size_not_for_flexible(facts.name, record.ref.name)
    if more <= 0:
        return
    content = image_sources.content_for(emulator, model.profile, record.ref.location)
    image_sources.with_content(model.profile, content)
    check_architecture(model.vm_size, content.architecture if content else None)
    # Azure compares all new VMs together with the quota, and refuses them at once (409).
    all_vms = replace(facts, vcpus=facts.vcpus * more)
    priority = _priority(model)
    shortage = emulator.world.vms.usage.check(
        record.ref, all_vms, priority, emulator.region.scenario
    )
    if shortage is not None:
        raise error_texts.quota_exceeded(shortage, record.ref.location)


def adjust(emulator: Emulator, record: ScaleSetRecord, model: SetModel) -> tuple[str, ...]:
    """Create or delete VMs until the scale set has its capacity. Returns the keys of these VMs."""
    existing = active_members(emulator, record)
    missing = model.capacity - len(existing)
    if missing >= 0:
        return tuple(_create_member(emulator, record, model) for _ in range(missing))
    existing_locks = emulator.world.locks()
    deletable = [
        member
        for member in existing
        if not member.protected and not locks.is_delete_locked(existing_locks, member.id)
    ]
    victims = _victims(model, existing, deletable, -missing)
    if not victims:
        return ()
    emulator.region.delete_members(record.ref, [member.name for member in victims])
    return tuple(member.key for member in victims)


def _victims(
    model: SetModel, existing: list[InstanceRecord], deletable: list[InstanceRecord], count: int
) -> list[InstanceRecord]:
    """Azure's scale-in policies: from the fullest zone the newest VM or, with ``OldestVM``, the oldest."""
    is_oldest = mapping_in(model.properties, "scaleInPolicy").get("rules") == ["OldestVM"]
    candidates = list(deletable if is_oldest else reversed(deletable))
    sizes = Counter(member.zone for member in existing)
    victims: list[InstanceRecord] = []
    while candidates and len(victims) < count:
        fullest = max(range(len(candidates)), key=lambda at: sizes[candidates[at].zone])
        victims.append(candidates.pop(fullest))
        sizes[victims[-1].zone] -= 1
    return victims


def identity_ids(model: SetModel) -> tuple[str, ...]:
    """The user-assigned identities that the VMs of a scale set get."""
    return tuple(mapping_in(model.identity, "userAssignedIdentities"))


def active_members(emulator: Emulator, record: ScaleSetRecord) -> list[InstanceRecord]:
    """The VMs of a scale set that are not being deleted, oldest first."""
    members = emulator.world.vms.members(record.ref)
    return [member for member in members if member.life.phase is not Phase.DELETING]


def _create_member(emulator: Emulator, record: ScaleSetRecord, model: SetModel) -> str:
    rng = emulator.world.rng
    suffix = _next_number(emulator, record) if record.is_uniform else rng.hexadecimal(8)
    name = f"{record.ref.name}_{suffix}"
    created = emulator.region.clock.at(record.created_at)
    stamped = f"{created.month}/{created.day}/{created.year} {created:%I:%M:%S %p} +00:00"
    existing = active_members(emulator, record)
    priority = _next_priority(model, existing)
    spot = priority is Priority.SPOT
    stamp = {} if record.is_uniform else {"VirtualMachineProfileTimeCreated": stamped}
    content = image_sources.content_for(emulator, model.profile, record.ref.location)
    request = InstanceRequest(
        name=name,
        zone=_smallest_zone(record, existing),
        fault_domain=None,
        size=model.vm_size,
        priority=priority,
        tags={**record.tags, **stamp},
        document=cast("Document", _document(model, content, rng.hexadecimal(12))),
        identity_ids=identity_ids(model),
        eviction_policy=str(model.profile.get("evictionPolicy") or "Deallocate") if spot else None,
    )
    emulator.region.create(record.ref, request)
    image_sources.record_version(emulator, record.ref.instance_id(name), content)
    _install_extensions(emulator, record, name, model)
    return record.ref.instance_id(name).lower()


def _next_number(emulator: Emulator, record: ScaleSetRecord) -> str:
    """The instance id of a new VM in a Uniform scale set. None is used twice."""
    key = f"{record.ref.id}/counters/instanceId"
    number = int(str((emulator.documents.get(key) or {}).get("next", 0)))
    emulator.documents.put(key, {"next": number + 1})
    return str(number)


def _install_extensions(
    emulator: Emulator, record: ScaleSetRecord, name: str, model: SetModel
) -> None:
    """Install the extensions of the profile on a new VM."""
    for row in mappings_in(mapping_in(model.profile, "extensionProfile"), "extensions"):
        member = emulator.world.vms.member(record.ref, name)
        if member is not None:
            properties = mapping_in(row, "properties")
            extensions.begin(
                emulator.world, member, str(row.get("name", "")), properties, after=_BOOT_SECONDS
            )


def _smallest_zone(record: ScaleSetRecord, existing: list[InstanceRecord]) -> str | None:
    counts = Counter(member.zone for member in existing)
    return min(record.zones, key=lambda zone: (counts[zone], zone), default=None)


def _priority(model: SetModel) -> Priority:
    wanted = str(model.profile.get("priority", "Regular"))
    return Priority.REGULAR if wanted == "Regular" else Priority.SPOT


def _next_priority(model: SetModel, existing: list[InstanceRecord]) -> Priority:
    # Azure's Spot Priority Mix: base + floor((n - base) * percentage / 100) VMs are Regular.
    mix = mapping_in(model.properties, "priorityMixPolicy")
    if not mix or _priority(model) is Priority.REGULAR:
        return _priority(model)
    base, share = (
        int(str(mix.get(name) or 0))
        for name in ("baseRegularPriorityCount", "regularPriorityPercentageAboveBase")
    )
    wanted = len(existing) + 1
    regular = min(wanted, base) + floor(max(0, wanted - base) * share / 100)
    regular_count = sum(member.priority is Priority.REGULAR for member in existing)
    return Priority.REGULAR if regular_count < regular else Priority.SPOT


def _document(
    model: SetModel, content: image_sources.Content | None, digits: str
) -> dict[str, object]:
    document = copy_document(image_sources.with_content(model.profile, content))
    for name in ("priority", "evictionPolicy", "extensionProfile", "timeCreated"):
        document.pop(name, None)
    profile = copy_document(mapping_in(document, "osProfile"))
    if profile:
        prefix = str(profile.pop("computerNamePrefix", ""))
        letters = (_LETTERS[int(digits[at : at + 2], 16) % 32] for at in range(0, 12, 2))
        profile["computerName"] = prefix + "".join(letters)
        document["osProfile"] = profile
    storage = copy_document(mapping_in(document, "storageProfile"))
    storage["osDisk"] = {"deleteOption": "Delete", **_unnamed(mapping_in(storage, "osDisk"))}
    disks = mappings_in(storage, "dataDisks")
    storage["dataDisks"] = [{"deleteOption": "Delete", **_unnamed(disk)} for disk in disks]
    document["storageProfile"] = storage
    network = copy_document(mapping_in(document, "networkProfile"))
    nics = mappings_in(network, "networkInterfaceConfigurations")
    network["networkInterfaceConfigurations"] = [_nic(nic) for nic in nics]
    document["networkProfile"] = network
    return document


def _unnamed(disk: Mapping[str, object]) -> dict[str, object]:
    # Each VM's disk needs a name of its own.
    return _given({**disk, "name": None})


def _given(entry: Mapping[str, object]) -> dict[str, object]:
    return {name: _without_nulls(value) for name, value in entry.items() if value is not None}


def _without_nulls(value: object) -> object:
    return _given(value) if isinstance(value, dict) else value


def _nic(nic: Mapping[str, object]) -> dict[str, object]:
    return {**nic, "properties": {"deleteOption": "Delete", **mapping_in(nic, "properties")}}
