"""The provider interface for Azure Resource Manager."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

from providers.azure import backend_pools, images, metrics, old_sets
from providers.azure.account import AzureAccount
from providers.azure.catalog import SkuCatalog
from providers.azure.companion_provider import AzureCompanions
from providers.azure.deletion_results import DeletionResults
from providers.azure.failure_details import FailureDetails
from providers.azure.fallbacks import Fallback
from providers.azure.group_lists import GroupLists
from providers.azure.http.pipeline import Connection
from providers.azure.instance_protection import InstanceProtection
from providers.azure.locks import change_lock
from providers.azure.network import NetworkCache
from providers.azure.orphans import OrphanedResources
from providers.azure.patch_results import PatchResults
from providers.azure.plain_requests import AzurePlainRequests
from providers.azure.reading import Reader
from providers.azure.resource_graph import summarize
from providers.azure.resources import (
    list_reservations,
    list_resources,
    list_scale_sets,
    list_vm_states,
    read_resources,
)
from providers.azure.scale_set_lists import ScaleSetLists
from providers.azure.shared_reads import SharedReads
from providers.azure.slot_resources import SlotResources
from providers.azure.views import instances_of
from providers.azure.writing import Writer
from providers.base import (
    InstallPatches,
    LockChange,
    PowerOperation,
    PowerState,
    RemoveExtension,
    ScaleSetSnapshot,
    SetUserData,
    SingleDelete,
    TagChange,
)
from providers.errors import NotFound
from providers.operations import Reimage

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence

    from providers.azure.http.pipeline import ConnectionOptions, Endpoint, Transports
    from providers.azure.stored_sizes import StoredSizes
    from providers.azure.views import Vm
    from providers.base import (
        Catalog,
        Document,
        Failure,
        Instance,
        InstanceRequest,
        Lock,
        NetworkQuestion,
        Operation,
        OrphanQuery,
        ScaleSet,
        ScaleSetRef,
        ScaleSetRequest,
        SweepOperation,
        TrafficChange,
    )
    from providers.early_warnings import CapacityReservation, ImageFacts
    from providers.migration import OldSet, OldVmChange
    from providers.monitoring import MetricQuestion, MetricSeries
    from providers.slots import DiskGrowth, ResourceRequest, SlotResource
    from providers.summary import VmState, VmSummary


class AzureProvider(AzureAccount, AzurePlainRequests, AzureCompanions):
    """A cloud behind ARM: Azure or the emulator.

    The first call opens a connection, which is kept until ``close``. The next call opens another one, which may be
    in another event loop. Rate limits, VM sizes and operations are remembered.
    """

    def __init__(
        self,
        endpoint: Endpoint,
        options: ConnectionOptions,
        *,
        transports: Transports | None = None,
        stored_sizes: StoredSizes | None = None,
    ) -> None:
        self._endpoint = endpoint
        self._options = options
        self._transports = transports
        self._open: Connection | None = None
        self._sizes = SkuCatalog(stored_sizes)
        self._failures = FailureDetails()
        self._deletions = DeletionResults()
        self._patches = PatchResults()
        self._protection = InstanceProtection()
        self._network = NetworkCache()
        self._group_lists = GroupLists()
        self._set_lists = ScaleSetLists()
        self._locks: SharedReads[tuple[Lock, ...] | None] = SharedReads()
        self._catalogs: SharedReads[Catalog] = SharedReads()

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Read the scale set, its instances and locks, and with ``leftovers`` also orphaned resources.

        ``observed_at`` is the time before the first request, so nothing in the snapshot is older, but for the locks of a
        list while many fleets share them, and its scale set with the option ``lists_scale_sets``.
        """
        connection = self._connection()
        reader = Reader(connection, ref)
        observed_at = connection.clock.now
        if names is None:
            self._start_reading_sizes(ref)
        else:
            names = await self._deletions.without_deleted(connection, ref, names)
        lists = self._set_lists if names is None and self._options.lists_scale_sets else None
        vms, (group, locks) = await _read_all(reader, names, self._locks, lists)
        known = ScaleSetSnapshot(observed_at, group, (), locks, complete=names is None)
        found = await self._with_instances(reader, known, vms)
        if leftovers is None:
            return found
        orphans = await OrphanedResources(connection, ref, self._group_lists).search(leftovers)
        return replace(found, orphans=orphans)

    async def observe_scale_set(self, ref: ScaleSetRef) -> ScaleSet | None:
        """Read only the scale set; None if it does not exist."""
        return await Reader(self._connection(), ref).scale_set()

    async def observe_instances(
        self, ref: ScaleSetRef, known: ScaleSetSnapshot
    ) -> ScaleSetSnapshot:
        """List the instances. The scale set and the locks of its resource group are those of ``known``."""
        reader = Reader(self._connection(), ref)
        known = replace(known, observed_at=reader.connection.clock.now, complete=True)
        self._start_reading_sizes(ref)
        return await self._with_instances(reader, known, await reader.instances())

    def _start_reading_sizes(self, ref: ScaleSetRef) -> None:
        if self._options.early_sizes:
            self._sizes.start_reading(self._connection(), ref.subscription, ref.location)

    async def _with_instances(
        self, reader: Reader, known: ScaleSetSnapshot, vms: Sequence[Vm]
    ) -> ScaleSetSnapshot:
        """Add VMs to a snapshot, with the reasons of their failures and the locks of their disks in other groups."""
        if known.complete:
            self._deletions.note_list(reader.ref, vms)
        reasons = await self._failures.find(reader.connection, reader.ref, vms)
        undeleted = await self._deletions.find(reader.connection, reader.ref, vms)
        instances = _with_failed_deletions(instances_of(vms, reasons), undeleted)
        if known.complete and any(map(_lacks_guest_report, instances)):
            reader.connection.fallbacks.note(Fallback.READS_BY_NAME)
        instances = await self._patches.with_results(reader.connection, reader.ref, instances)
        locks = known.locks
        if locks is not None:
            owned = [one for found in instances for one in found.owned_resources]
            locks += tuple(one for one in await reader.locks_elsewhere(owned) if one not in locks)
        pages = reader.list_requests if known.complete else None
        return replace(known, instances=instances, locks=locks, list_requests=pages)

    async def protected_instances(
        self, ref: ScaleSetRef, names: Sequence[str]
    ) -> frozenset[str] | None:
        """Read Azure's instance protection, one request for each instance."""
        return await self._protection.protected(Reader(self._connection(), ref), names)

    async def scale_sets(self, subscription: str) -> Mapping[ScaleSetRef, Mapping[str, str]]:
        """List the scale sets of a subscription with their tags."""
        return await list_scale_sets(self._connection(), subscription)

    async def summarize(self, subscriptions: Sequence[str]) -> Mapping[str, VmSummary]:
        """Count the VMs of all scale sets with Resource Graph."""
        return await summarize(self._connection(), subscriptions)

    def vm_states(self, subscription: str, location: str) -> AsyncIterator[Mapping[str, VmState]]:
        """List the states of all VMs of a subscription."""
        return list_vm_states(self._connection(), subscription, location)

    async def resources(
        self, ids: Sequence[str], query: Mapping[str, str]
    ) -> Sequence[Document | None]:
        """Read whole resources by ARM id; None for one that does not exist."""
        return await read_resources(self._connection(), ids, query)

    async def resource_list(self, path: str) -> Sequence[Document]:
        """Read the whole list of resources at a path."""
        return await list_resources(self._connection(), path)

    async def catalog(
        self, subscription: str, location: str, network: NetworkQuestion | None = None
    ) -> Catalog:
        """Read VM sizes, quotas and parts of the network."""
        connection = self._connection()
        reading = self._catalogs.read(
            f"{subscription}/{location}",
            connection.clock,
            lambda: self._sizes.catalog(connection, subscription, location),
        )
        if network is None:
            return await reading
        catalog, facts = await asyncio.gather(
            reading, self._network.facts(connection, location, network), return_exceptions=True
        )
        if isinstance(catalog, BaseException):
            raise catalog
        if isinstance(facts, BaseException):
            raise facts
        return replace(catalog, network=facts)

    async def put_group(
        self, ref: ScaleSetRef, request: ScaleSetRequest, *, etag: str | None
    ) -> ScaleSet:
        """Create the scale set (``etag`` None), or change its tags and zones if its etag is still ``etag``."""
        writer = Writer(self._connection(), ref)
        if etag is None:
            return await writer.create_scale_set(request)
        return await writer.change_scale_set(request, etag)

    async def create(self, ref: ScaleSetRef, request: InstanceRequest) -> None:
        """Start to create an instance."""
        self._group_lists.note_change(ref)
        self._deletions.note_creation(ref, request.name)
        operation = await Writer(self._connection(), ref).create(request)
        self._failures.remember(ref, request.name, operation)

    async def delete(self, ref: ScaleSetRef, names: Sequence[str]) -> None:
        """Start to delete these instances as one batch."""
        operation = await Writer(self._connection(), ref).delete(names)
        self._deletions.remember_batch(ref, names, operation)

    async def operate(self, ref: ScaleSetRef, name: str, operation: Operation) -> None:
        """Start an operation on one instance: a power operation, patches, a change in place, or its deletion."""
        connection = self._connection()
        writer = Writer(connection, ref)
        if isinstance(operation, TagChange):
            vm = await Reader(connection, ref).instance(name)
            if vm is None:
                raise NotFound(
                    "ResourceNotFound", f"the scale set {ref.name} has no instance {name}"
                )
            await writer.tag(vm, operation.tags)
        elif isinstance(operation, SingleDelete):
            self._deletions.remember(ref, [name], await writer.delete_one(name))
        elif isinstance(operation, PowerOperation):
            self._failures.remember(ref, name, await writer.power(name, operation))
        elif isinstance(operation, InstallPatches):
            url = await writer.install_patches(name, operation)
            self._failures.remember(ref, name, url)
            self._patches.remember(ref, name, url)
        elif isinstance(operation, Reimage):
            self._failures.remember(ref, name, await writer.reimage(name, operation))
        elif isinstance(operation, SetUserData):
            self._failures.remember(ref, name, await writer.set_user_data(name, operation))
        elif isinstance(operation, LockChange):
            await change_lock(connection, ref, name, operation)
        elif isinstance(operation, RemoveExtension):
            await writer.remove_extension(name, operation.name)
        else:
            url = await writer.install(name, operation)
            self._failures.remember(ref, f"{name}/{operation.name}", url)

    async def sweep(self, ref: ScaleSetRef, leftover: str, operation: SweepOperation) -> None:
        """Delete one orphaned resource or change its tags."""
        self._group_lists.note_change(ref)
        await OrphanedResources(self._connection(), ref, self._group_lists).sweep(
            leftover, operation
        )

    async def delete_group(self, ref: ScaleSetRef) -> None:
        """Delete the scale set. Raises ``Rejected`` while it has instances."""
        await Writer(self._connection(), ref).delete_group()

    async def traffic(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> Mapping[str, bool]:
        """Read whether a backend pool may send new connections to each of these instances that is in it."""
        return await backend_pools.traffic(self._connection(), ref.location, pool, instances)

    async def change_traffic(self, ref: ScaleSetRef, change: TrafficChange) -> None:
        """Read a backend pool, and set admin states in it if its etag is unchanged."""
        await backend_pools.change_traffic(self._connection(), ref.location, change)

    async def image_exists(self, ref: ScaleSetRef, image: Document) -> bool | None:
        """Whether instances can be created from an ARM ``imageReference``; None if that cannot be read."""
        return await images.image_exists(self._connection(), ref, image)

    async def image_versions(self, ref: ScaleSetRef, image: Document) -> Sequence[str] | None:
        """List the versions of an image that ``latest`` chooses from."""
        return await images.image_versions(self._connection(), ref, image)

    async def image_facts(self, ref: ScaleSetRef, image: Document) -> ImageFacts | None:
        """Read whether an image exists, and its announced dates."""
        return await images.image_facts(self._connection(), ref, image)

    async def capacity_reservations(
        self, ref: ScaleSetRef, group: str
    ) -> Sequence[CapacityReservation] | None:
        """List the reservations of a capacity reservation group."""
        return await list_reservations(self._connection(), ref.location, group)

    async def metric(self, location: str, question: MetricQuestion) -> tuple[MetricSeries, ...]:
        """Read a metric from Azure Monitor."""
        return await metrics.read_metric(self._connection(), location, question)

    async def addresses(self, group_id: str, location: str) -> Mapping[str, str]:
        """Read the names of the VMs in the resource group, by their private IP addresses."""
        return await metrics.read_addresses(self._connection(), group_id, location)

    async def slot_resources(
        self, ref: ScaleSetRef, ids: Sequence[str], prefixes: Sequence[str] = ()
    ) -> tuple[SlotResource, ...]:
        """Read disks, snapshots and NICs by id, and the listed disks with these prefixes."""
        return await SlotResources(self._connection(), ref).read(ids, prefixes)

    async def put_slot_resource(
        self, ref: ScaleSetRef, request: ResourceRequest | DiskGrowth
    ) -> None:
        """Start to create a disk, snapshot or NIC, to change a NIC, or to enlarge a disk."""
        await SlotResources(self._connection(), ref).put(request)

    async def old_set(self, ref: ScaleSetRef, set_id: str, *, traffic: bool) -> OldSet | None:
        """Read a Uniform scale set or an availability set; None if it does not exist."""
        return await old_sets.read_old_set(
            self._connection(), ref.location, set_id, traffic=traffic
        )

    async def change_old_vm(self, ref: ScaleSetRef, change: OldVmChange) -> None:
        """Start, deallocate or drain one of its VMs."""
        await old_sets.change_old_vm(self._connection(), ref.location, change)

    async def close(self) -> None:
        """Close the connection and the credential."""
        for shared in (self._group_lists, self._set_lists, self._locks, self._catalogs):
            await shared.close()
        connection, self._open = self._open, None
        await self._sizes.stop_reading()
        if connection is not None:
            await connection.close()

    def _connection(self) -> Connection:
        if self._open is None:
            self._open = Connection(self._endpoint, self._options, self._transports)
        return self._open


def _lacks_guest_report(instance: Instance) -> bool:
    return instance.is_brief and instance.power_state is PowerState.RUNNING


def _with_failed_deletions(
    instances: tuple[Instance, ...], failures: Mapping[str, Failure]
) -> tuple[Instance, ...]:
    if not failures:
        return instances
    return tuple(
        replace(one, deletion_failure=failures[one.name]) if one.name in failures else one
        for one in instances
    )


async def _read_all(
    reader: Reader,
    names: Sequence[str] | None,
    shared: SharedReads[tuple[Lock, ...] | None],
    lists: ScaleSetLists | None,
) -> tuple[tuple[Vm, ...], tuple[ScaleSet | None, tuple[Lock, ...] | None]]:
    """Instances, scale set and locks, read at the same time. Waits for all of them before it raises an error."""
    members = reader.instances() if names is None else reader.named(names)
    # Deletions rely on reads by name, so these always get the present locks.
    key, clock = reader.ref.resource_group_id.lower(), reader.connection.clock
    read_locks = shared.read(key, clock, reader.locks) if names is None else reader.locks()
    scale_set = lists.scale_set(reader, clock) if lists else reader.scale_set()
    answers = await asyncio.gather(members, scale_set, read_locks, return_exceptions=True)
    vms, group, locks = answers
    if isinstance(vms, BaseException):
        raise vms
    if isinstance(group, BaseException):
        raise group
    if isinstance(locks, BaseException):
        raise locks
    return vms, (group, locks)
