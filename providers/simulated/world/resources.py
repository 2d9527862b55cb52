"""NICs and disks: those created with a VM, those that remain after it, and those that a strict region knows."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.simulated.world import error_texts
from providers.simulated.world.documents import references
from providers.simulated.world.records import OrphanRecord, Resource

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from providers.base import InstanceRequest, ScaleSetRef
    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.rng import SeededRng
    from providers.simulated.world.world import World

# Azure: the NIC of a failed creation is reserved for its VM for three minutes.
NIC_RESERVED_SECONDS = 180.0


def created_with(
    ref: ScaleSetRef, request: InstanceRequest, rng: SeededRng
) -> tuple[Resource, ...]:
    """NICs and managed disks that are created with a VM, NICs first.

    Azure: for VMs that are created directly, the default delete option is Detach, so they remain after the VM.
    """
    profile = mapping_in(request.document, "networkProfile")
    nics = mappings_in(profile, "networkInterfaceConfigurations") or [{}]
    if mappings_in(profile, "networkInterfaces"):
        nics = []
    storage = mapping_in(request.document, "storageProfile")
    disks = [disk for disk in mappings_in(storage, "dataDisks") if _is_new(disk)]
    interfaces = (
        f"{ref.resource_group_id}/providers/Microsoft.Network/networkInterfaces/{request.name}-nic"
    )
    volumes = f"{ref.resource_group_id}/providers/Microsoft.Compute/disks"
    os_disk = mapping_in(storage, "osDisk")
    named = [(os_disk, "OsDisk_1")] if _is_new(os_disk) else []
    named += [(disk, f"disk{number}") for number, disk in enumerate(disks, start=2)]
    return (
        *(
            Resource(interfaces + (f"-{number}" if number > 1 else ""), _is_kept(nic))
            for number, nic in enumerate(nics, start=1)
        ),
        *(
            Resource(
                f"{volumes}/{disk.get('name') or f'{request.name}_{usual}_{rng.hexadecimal(32)}'}",
                _is_kept(disk),
            )
            for disk, usual in named
        ),
    )


def _is_new(disk: Mapping[str, object]) -> bool:
    return not mapping_in(disk, "managedDisk").get("id")


def _is_kept(entry: Mapping[str, object]) -> bool:
    option = entry.get("deleteOption") or mapping_in(entry, "properties").get("deleteOption")
    return option != "Delete"


def is_nic(resource_id: str) -> bool:
    """Whether an ARM id is that of a NIC."""
    return "/networkinterfaces/" in resource_id.lower()


def is_os_disk(resource_id: str) -> bool:
    """Whether an ARM id is that of a disk with an operating system, as the region names them."""
    return is_disk(resource_id) and "_osdisk_" in resource_id.lower()


def is_disk(resource_id: str) -> bool:
    """Whether an ARM id is that of a disk."""
    return "/disks/" in resource_id.lower()


def address_id(ref: ScaleSetRef, vm: str, configuration: Mapping[str, object]) -> str:
    """ARM id of the public IP address that a VM's NIC declares."""
    name = f"{vm}-{configuration.get('name') or 'publicIP'}"
    return f"{ref.resource_group_id}/providers/Microsoft.Network/publicIPAddresses/{name}"


def addresses_of(record: InstanceRecord) -> Iterator[tuple[str, str, bool]]:
    """The public IP addresses that a VM declares: the NIC's id, the address's id, and whether it is deleted with the VM."""
    profile = mapping_in(record.document, "networkProfile")
    nics = mappings_in(profile, "networkInterfaceConfigurations")
    nic_resources = [part for part in record.resources if is_nic(part.id)]
    for part, nic in zip(nic_resources, nics, strict=False):
        for entry in mappings_in(mapping_in(nic, "properties"), "ipConfigurations"):
            properties = mapping_in(entry, "properties")
            configuration = mapping_in(properties, "publicIPAddressConfiguration")
            if configuration:
                address = address_id(record.ref, record.name, configuration)
                yield part.id, address, not _is_kept(configuration)


def remaining_after(
    record: InstanceRecord, locked: frozenset[str], at: float, *, everything: bool = False
) -> list[OrphanRecord]:
    """The resources that remain when a VM is deleted, because of their delete option or a lock.

    ``everything``: all of them remain. Public IP addresses remain if their NIC does.
    """
    orphans = [
        _left(record, part.id, at)
        for part in record.resources
        if everything or part.kept or part.id in locked
    ]
    remaining = {one.id for one in orphans}
    return orphans + [
        OrphanRecord(address, record.id, at, used_by=nic, deleted_with_nic=deleted)
        for nic, address, deleted in addresses_of(record)
        if nic in remaining
    ]


def _left(record: InstanceRecord, resource_id: str, at: float) -> OrphanRecord:
    if is_nic(resource_id):
        failed_at = record.problem.at if record.problem is not None else None
        reserved = 0.0 if failed_at is None else failed_at + NIC_RESERVED_SECONDS
        return OrphanRecord(resource_id, record.id, at, reserved)
    # Azure: a disk created with its VM gets the VM's tags; a NIC gets none.
    return OrphanRecord(
        resource_id, record.id, at, tags=dict(record.tags), created_at=record.created_at
    )


def detached_disks(
    record: InstanceRecord, remaining: Iterable[Resource], at: float
) -> list[OrphanRecord]:
    """The disks of a VM that are not in ``remaining``, as they exist without the VM."""
    kept = {part.id.lower() for part in remaining}
    return [
        _left(record, part.id, at)
        for part in record.resources
        if is_disk(part.id) and part.id.lower() not in kept
    ]


def check_references(ref: ScaleSetRef, request: InstanceRequest, world: World) -> None:
    """In a strict region, raise an error if a referenced resource or the outbound connectivity is missing."""
    scenario = world.scenario
    if not scenario.strict:
        return
    check_resource_group(ref, world)
    subnets = {subnet.id.lower(): subnet.nat_gateway for subnet in scenario.subnets}
    listed = {resource.lower() for resource in scenario.resources}
    existing = listed | subnets.keys() | world.documents.keys()
    wanted = [*references(request.document), *request.identity_ids]
    for reference in wanted:
        # The versions of a listed gallery image exist, too.
        if existing.isdisjoint({reference.lower(), reference.lower().partition("/versions/")[0]}):
            raise error_texts.reference_missing(reference, ref.instance_id(request.name))
    if not _has_way_out(request, _behind(wanted, world), subnets):
        raise error_texts.no_outbound()


def check_resource_group(ref: ScaleSetRef, world: World) -> None:
    """In a strict region, raise ``NotFound`` if the resource group is not listed and contains no listed resource."""
    scope, scenario = ref.resource_group_id.lower(), world.scenario
    if not scenario.strict or scope in world.documents:
        return
    listed = [*scenario.resources, *(subnet.id for subnet in scenario.subnets)]
    if not any(entry.lower() == scope or entry.lower().startswith(f"{scope}/") for entry in listed):
        raise error_texts.group_missing(ref.resource_group)


def _behind(wanted: Iterable[str], world: World) -> set[str]:
    # The referenced resources and those that they refer to: a NIC's subnet, a subnet's NAT gateway.
    found: set[str] = set()
    waiting = [reference.lower() for reference in wanted]
    while waiting:
        key = waiting.pop()
        if key not in found:
            found.add(key)
            document = mapping_in(world.documents.get(key, {}), "document")
            waiting += [reference.lower() for reference in references(document)]
    return found


def _has_way_out(request: InstanceRequest, wanted: set[str], subnets: Mapping[str, bool]) -> bool:
    # Azure: a NAT gateway or route table on the subnet, a load balancer, or a public IP address of the VM's own.
    ways = ("/backendaddresspools/", "/natgateways/", "/publicipaddresses/", "/routetables/")
    return (
        any(subnets.get(reference, False) for reference in wanted)
        or any(known_way in reference for reference in wanted for known_way in ways)
        or "publicIPAddressConfiguration" in str(request.document)
    )
