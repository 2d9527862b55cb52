"""Requests for the disks, snapshots and NICs of slots, and the files on disks."""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING

from providers import nic_settings
from providers.documents import mapping_in, mappings_in
from providers.simulated.world import attachments, error_texts, locks, resources
from providers.simulated.world.capacity import zone_is_down
from providers.simulated.world.documents import copy_document
from providers.slots import DiskGrowth, ResourceState, ResourceType, SlotResource

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.base import ScaleSetRef
    from providers.simulated.world.world import World
    from providers.slots import ResourceRequest

# Assumed: seconds until a new or changed resource is ready.
_SECONDS = 2.0


def read(
    world: World, ref: ScaleSetRef, ids: Sequence[str], prefixes: Sequence[str]
) -> tuple[SlotResource, ...]:
    """These resources as far as they exist, and the disks with these prefixes that lists show."""
    starts = tuple(ResourceType.DISK.id_of(ref, one).lower() for one in prefixes)
    listed = [key for key in world.documents if key.startswith(starts) and _is_listed(world, key)]
    keys = dict.fromkeys((*(one.lower() for one in ids), *listed))
    return tuple(_shown(world, key) for key in keys if attachments.stored(world, key))


def _is_listed(world: World, key: str) -> bool:
    created = _time(mapping_in(attachments.stored(world, key), "properties").get("timeCreated"))
    age = (world.clock.now - created).total_seconds() if created else -1
    return age >= world.scenario.list_lag


def _shown(world: World, key: str) -> SlotResource:
    document, user = attachments.stored(world, key), attachments.user_of(world, key)
    properties, zones = mapping_in(document, "properties"), document.get("zones")
    until, size = world.documents[key].get("until"), properties.get("diskSizeGB")
    is_busy = isinstance(until, float) and until > world.clock.elapsed
    state = "Updating" if is_busy else properties.get("provisioningState", "Succeeded")
    return SlotResource(
        id=str(document["id"]),
        state=ResourceState.of(str(state)),
        tags={name: str(value) for name, value in mapping_in(document, "tags").items()},
        zone=str(zones[0]) if isinstance(zones, list) and zones else None,
        used_by=user.id if user else None,
        size_gib=size if isinstance(size, int) else 0,
        sku=str(mapping_in(document, "sku").get("name", "")),
        created_at=_time(properties.get("timeCreated")),
        last_used_at=_time(properties.get(attachments.LAST_USED)),
    )


def _time(value: object) -> datetime | None:
    return datetime.fromisoformat(value) if isinstance(value, str) else None


def put(world: World, ref: ScaleSetRef, request: ResourceRequest | DiskGrowth) -> None:
    """Start to create a resource, to change a NIC, or to enlarge a disk."""
    resources.check_resource_group(ref, world)
    locks.check_write(world.locks(), request.id)
    if isinstance(request, DiskGrowth):
        attachments.store(world, request.id, grown(world, request.id, request.size_gib), _SECONDS)
        return
    found = attachments.stored(world, request.id)
    if ResourceType.NIC.includes(request.id):
        properties = _nic_properties(world, request, mapping_in(found, "properties"))
    elif found:
        raise error_texts.exists(request.id)
    else:
        properties = new_content(world, request.id, request.document)
        properties["timeCreated"] = world.clock.now.isoformat()
    document = {
        "name": request.id.rpartition("/")[2],
        "id": request.id,
        "type": next(str(one) for one in ResourceType if one.includes(request.id)),
        "location": ref.location,
        "tags": {**mapping_in(found, "tags"), **request.tags},
        "properties": properties,
        **({"sku": {"name": request.sku}} if request.sku else {}),
        **({"zones": [request.zone]} if request.zone else {}),
    }
    attachments.store(world, request.id, document, _SECONDS)


def grown(world: World, disk_id: str, size_gib: int) -> dict[str, object]:
    """The document of a disk with another size. Raises an error if it is missing or would shrink."""
    document = attachments.stored(world, disk_id)
    if not document:
        raise error_texts.orphan_missing(disk_id)
    properties = mapping_in(document, "properties")
    before = properties.get("diskSizeGB")
    if isinstance(before, int) and size_gib < before:
        raise error_texts.invalid(
            f"Disk {disk_id} has {before} GiB; its size can only be increased."
        )
    return {**document, "properties": {**properties, "diskSizeGB": size_gib}}


def new_content(world: World, target: str, properties: Mapping[str, object]) -> dict[str, object]:
    """Give a new disk or snapshot the files of its source, and return its properties.

    Assumed: a disk cannot be read while its zone is down.
    """
    source = str(mapping_in(properties, "creationData").get("sourceResourceId") or "")
    document = attachments.stored(world, source)
    zones = document.get("zones")
    zone = str(zones[0]) if isinstance(zones, list) and zones else None
    if zone and zone_is_down(world.scenario, zone, world.clock.elapsed):
        raise error_texts.not_allowed(f"The source {source} cannot be read: zone {zone} is down.")
    if source and world.scenario.strict and not attachments.exists(world, source):
        raise error_texts.orphan_missing(source)
    attachments.set_note(world, target, "files", attachments.note(world, source, "files"))
    size = mapping_in(document, "properties").get("diskSizeGB")
    return {**({"diskSizeGB": size} if size else {}), **properties}


def _nic_properties(
    world: World, request: ResourceRequest, found: Mapping[str, object]
) -> dict[str, object]:
    """The properties of a NIC. It keeps its address as long as it exists."""
    wanted = copy_document(request.document)
    changed = nic_settings.changed(found, wanted, request.earlier) if found else wanted
    properties = changed or found
    number = world.next_turn()
    address = address_of(world, request.id) or f"10.0.{number // 250 % 256}.{4 + number % 250}"
    first, *others = mappings_in(properties, "ipConfigurations")
    inner = {**mapping_in(first, "properties"), "privateIPAddress": address}
    return {**properties, "ipConfigurations": [{**first, "properties": inner}, *others]}


def address_of(world: World, nic_id: str) -> str | None:
    """The primary private address of a NIC that exists on its own."""
    properties = mapping_in(attachments.stored(world, nic_id), "properties")
    found = mappings_in(properties, "ipConfigurations")
    address = mapping_in(found[0], "properties").get("privateIPAddress") if found else None
    return None if address is None else str(address)


def files_on(world: World, disk_id: str) -> dict[str, str]:
    """The content of a disk or snapshot, by file name."""
    return {name: str(text) for name, text in attachments.note(world, disk_id, "files").items()}


def write_file(world: World, disk_id: str, name: str, text: str) -> None:
    """Write a file to a disk, as the guest of its VM would."""
    attachments.set_note(world, disk_id, "files", files_on(world, disk_id) | {name: text})
