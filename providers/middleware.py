"""A provider that wraps another one, to record, refuse or time the calls on their way to the cloud.

``Middleware`` passes every call on. Subclasses override ``on_read``, which is called around each read, or
``on_change``, which is called around each change. Both receive a description of the call and a function that
carries it out.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, cast

from providers.companions import CompanionProvider
from providers.early_warnings import ExpiryReader, ImageFacts
from providers.errors import Rejected
from providers.images import ImageReader, ImageVersionReader
from providers.migration import old_set_control
from providers.monitoring import AddressReader, MetricReader
from providers.moved import forward
from providers.observation import PartReader
from providers.protection import ProtectionReader
from providers.slots import slot_control
from providers.traffic import TrafficControl

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from providers.base import (
        Catalog,
        Document,
        Instance,
        InstanceRequest,
        NetworkQuestion,
        Operation,
        OrphanQuery,
        Provider,
        ScaleSet,
        ScaleSetRef,
        ScaleSetRequest,
        ScaleSetSnapshot,
        SweepOperation,
        TrafficChange,
    )
    from providers.companions import Association, CompanionChange, NatPort, Vault
    from providers.early_warnings import CapacityReservation
    from providers.migration import OldSet, OldVmChange
    from providers.monitoring import MetricQuestion, MetricSeries
    from providers.slots import DiskGrowth, ResourceRequest, SlotResource


def reads_parts(provider: Provider) -> bool:
    """Whether the provider behind all middleware is a ``PartReader``."""
    if isinstance(provider, Middleware):
        return reads_parts(provider.inner)
    return isinstance(provider, PartReader)


class Call(StrEnum):
    """The calls of a provider. ``observe`` counts as two, because a list costs other requests than named instances."""

    LIST = "observe"
    NAMED = "observeNamed"
    CATALOG = "catalog"
    PUT_GROUP = "putGroup"
    CREATE = "create"
    DELETE = "delete"
    OPERATE = "operate"
    SWEEP = "sweep"
    DELETE_GROUP = "deleteGroup"
    TRAFFIC = "traffic"
    READ_TRAFFIC = "observeTraffic"
    PREPARE = "prepare"
    READ_SLOTS = "observeSlots"
    READ_OLD_SET = "observeOldSet"
    MIGRATE = "migrate"
    READ_IMAGE = "observeImage"
    READ_METRIC = "observeMetric"
    READ_ADDRESSES = "observeAddresses"
    READ_COMPANION = "observeCompanion"
    COMPANION = "companion"


@dataclass(frozen=True, slots=True)
class Change:
    """A change that is about to be sent.

    Attributes:
        names: Names of instances, or the ARM id of the orphaned resource or that of a slot.
        request: Argument of the call, if it has one besides names.
        etag: Only for ``PUT_GROUP``: the scale set's etag, or None to create it.
    """

    call: Call
    ref: ScaleSetRef
    names: tuple[str, ...] = ()
    request: (
        ScaleSetRequest
        | InstanceRequest
        | Operation
        | SweepOperation
        | TrafficChange
        | CompanionChange
        | ResourceRequest
        | DiskGrowth
        | OldVmChange
        | None
    ) = None
    etag: str | None = None


@dataclass(eq=False)
class Middleware:
    """Passes every call on to ``inner``, through ``on_read`` or ``on_change``."""

    inner: Provider

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Called around each read."""
        del call
        return await call_next()

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Called around each change. To stop a change, raise a ``ProviderError`` instead of calling ``call_next``."""
        del change
        return await call_next()

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Read the scale set, its instances, locks and orphaned resources."""
        return await self.on_read(
            Call.LIST if names is None else Call.NAMED,
            lambda: self.inner.observe(ref, names, leftovers),
        )

    async def observe_scale_set(self, ref: ScaleSetRef) -> ScaleSet | None:
        """Read only the scale set. Needs ``reads_parts``."""
        inner = cast("PartReader", self.inner)
        return await self.on_read(Call.NAMED, lambda: inner.observe_scale_set(ref))

    async def observe_instances(
        self, ref: ScaleSetRef, known: ScaleSetSnapshot
    ) -> ScaleSetSnapshot:
        """List only the instances. Needs ``reads_parts``."""
        inner = cast("PartReader", self.inner)
        return await self.on_read(Call.LIST, lambda: inner.observe_instances(ref, known))

    async def protected_instances(
        self, ref: ScaleSetRef, names: Sequence[str]
    ) -> frozenset[str] | None:
        """Read which instances the cloud protects, if the inner provider can."""
        inner = self.inner
        if not isinstance(inner, ProtectionReader):
            return None
        return await self.on_read(Call.NAMED, lambda: inner.protected_instances(ref, names))

    async def catalog(
        self, subscription: str, location: str, network: NetworkQuestion | None = None
    ) -> Catalog:
        """Read VM sizes, quotas and the network."""
        return await self.on_read(
            Call.CATALOG, lambda: self.inner.catalog(subscription, location, network)
        )

    async def put_group(
        self, ref: ScaleSetRef, request: ScaleSetRequest, *, etag: str | None
    ) -> ScaleSet:
        """Create or change the scale set."""
        return await self.on_change(
            Change(Call.PUT_GROUP, ref, request=request, etag=etag),
            lambda: self.inner.put_group(ref, request, etag=etag),
        )

    async def create(self, ref: ScaleSetRef, request: InstanceRequest) -> None:
        """Start to create an instance."""
        await self.on_change(
            Change(Call.CREATE, ref, (request.name,), request=request),
            lambda: self.inner.create(ref, request),
        )

    async def delete(self, ref: ScaleSetRef, names: Sequence[str]) -> None:
        """Start a batch deletion."""
        await self.on_change(
            Change(Call.DELETE, ref, tuple(names)), lambda: self.inner.delete(ref, names)
        )

    async def operate(self, ref: ScaleSetRef, name: str, operation: Operation) -> None:
        """Start an operation on one instance."""
        await self.on_change(
            Change(Call.OPERATE, ref, (name,), request=operation),
            lambda: self.inner.operate(ref, name, operation),
        )

    async def sweep(self, ref: ScaleSetRef, leftover: str, operation: SweepOperation) -> None:
        """Tag or delete an orphaned resource."""
        await self.on_change(
            Change(Call.SWEEP, ref, (leftover,), request=operation),
            lambda: self.inner.sweep(ref, leftover, operation),
        )

    async def delete_group(self, ref: ScaleSetRef) -> None:
        """Delete the scale set."""
        await self.on_change(Change(Call.DELETE_GROUP, ref), lambda: self.inner.delete_group(ref))

    async def traffic(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> Mapping[str, bool]:
        """Read which instances a backend pool may send new connections to. Raises ``Rejected`` if the provider cannot."""
        inner = self._traffic_control()
        return await self.on_read(Call.READ_TRAFFIC, lambda: inner.traffic(ref, pool, instances))

    async def change_traffic(self, ref: ScaleSetRef, change: TrafficChange) -> None:
        """Change a backend pool. Raises ``Rejected`` if the provider cannot."""
        inner = self._traffic_control()
        await self.on_change(
            Change(Call.TRAFFIC, ref, change.names, request=change),
            lambda: inner.change_traffic(ref, change),
        )

    async def image_exists(self, ref: ScaleSetRef, image: Document) -> bool | None:
        """Read whether an image exists, if the inner provider can."""
        inner = self.inner
        if not isinstance(inner, ImageReader):
            return None
        return await self.on_read(Call.READ_IMAGE, lambda: inner.image_exists(ref, image))

    async def image_versions(self, ref: ScaleSetRef, image: Document) -> Sequence[str] | None:
        """Read the versions of an image, if the inner provider can."""
        inner = self.inner
        if not isinstance(inner, ImageVersionReader):
            return None
        return await self.on_read(Call.READ_IMAGE, lambda: inner.image_versions(ref, image))

    async def image_facts(self, ref: ScaleSetRef, image: Document) -> ImageFacts | None:
        """Read until when an image can be used, if the inner provider can."""
        inner = self.inner
        if not isinstance(inner, ExpiryReader):
            return ImageFacts(None)
        return await self.on_read(Call.READ_IMAGE, lambda: inner.image_facts(ref, image))

    async def capacity_reservations(
        self, ref: ScaleSetRef, group: str
    ) -> Sequence[CapacityReservation] | None:
        """List the reservations of a group, if the inner provider can."""
        inner = self.inner
        if not isinstance(inner, ExpiryReader):
            return None
        return await self.on_read(Call.CATALOG, lambda: inner.capacity_reservations(ref, group))

    async def metric(self, location: str, question: MetricQuestion) -> tuple[MetricSeries, ...]:
        """Read a metric of the cloud. Raises ``Rejected`` if the provider cannot."""
        inner = self.inner
        if not isinstance(inner, MetricReader):
            raise Rejected("MetricsNotSupported", "this provider cannot read metrics")
        return await self.on_read(Call.READ_METRIC, lambda: inner.metric(location, question))

    async def addresses(self, group_id: str, location: str) -> Mapping[str, str]:
        """Read the names of VMs by their addresses, if the inner provider can."""
        inner = self.inner
        if not isinstance(inner, AddressReader):
            return {}
        return await self.on_read(Call.READ_ADDRESSES, lambda: inner.addresses(group_id, location))

    async def slot_resources(
        self, ref: ScaleSetRef, ids: Sequence[str], prefixes: Sequence[str] = ()
    ) -> tuple[SlotResource, ...]:
        """Read disks, snapshots and NICs. Raises ``Rejected`` if the provider cannot."""
        inner = slot_control(self.inner)
        return await self.on_read(Call.READ_SLOTS, lambda: inner.slot_resources(ref, ids, prefixes))

    async def put_slot_resource(
        self, ref: ScaleSetRef, request: ResourceRequest | DiskGrowth
    ) -> None:
        """Create or change a disk, snapshot or NIC. Raises ``Rejected`` if the provider cannot."""
        inner = slot_control(self.inner)
        await self.on_change(
            Change(Call.PREPARE, ref, (request.id,), request=request),
            lambda: inner.put_slot_resource(ref, request),
        )

    async def associations(self, ref: ScaleSetRef, rule: str) -> Sequence[Association]:
        """List the associations of a data collection rule."""
        inner = self._companions()
        return await self.on_read(Call.READ_COMPANION, lambda: inner.associations(ref, rule))

    async def vault(self, ref: ScaleSetRef, vault: str) -> Vault:
        """List the VMs in a backup vault."""
        inner = self._companions()
        return await self.on_read(Call.READ_COMPANION, lambda: inner.vault(ref, vault))

    async def vm_exists(self, ref: ScaleSetRef, name: str) -> bool:
        """Read whether a VM exists, in the scale set or not."""
        inner = self._companions()
        return await self.on_read(Call.READ_COMPANION, lambda: inner.vm_exists(ref, name))

    async def change_companion(self, ref: ScaleSetRef, change: CompanionChange) -> None:
        """Change an association or a protected item."""
        inner = self._companions()
        await self.on_change(
            Change(Call.COMPANION, ref, (change.instance,), request=change),
            lambda: inner.change_companion(ref, change),
        )

    async def backend_health(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> frozenset[str] | None:
        """Read which instances pass the probes of a backend pool."""
        inner = self._companions()
        return await self.on_read(
            Call.READ_COMPANION, lambda: inner.backend_health(ref, pool, instances)
        )

    async def nat_ports(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> Mapping[str, Sequence[NatPort]]:
        """Read the ports that NAT rules give instances."""
        inner = self._companions()
        return await self.on_read(
            Call.READ_COMPANION, lambda: inner.nat_ports(ref, pool, instances)
        )

    def _companions(self) -> CompanionProvider:
        if not isinstance(self.inner, CompanionProvider):
            raise Rejected("NotSupported", "this provider does not support that service")
        return self.inner

    async def old_set(self, ref: ScaleSetRef, set_id: str, *, traffic: bool) -> OldSet | None:
        """Read the set from which a fleet migrates. Raises ``Rejected`` if the provider cannot."""
        inner = old_set_control(self.inner)
        return await self.on_read(
            Call.READ_OLD_SET, lambda: inner.old_set(ref, set_id, traffic=traffic)
        )

    async def change_old_vm(self, ref: ScaleSetRef, change: OldVmChange) -> None:
        """Start, deallocate or drain one of its VMs. Raises ``Rejected`` if the provider cannot."""
        inner = old_set_control(self.inner)
        await self.on_change(
            Change(Call.MIGRATE, ref, (change.vm.name,), request=change),
            lambda: inner.change_old_vm(ref, change),
        )

    def _traffic_control(self) -> TrafficControl:
        if not isinstance(self.inner, TrafficControl):
            raise Rejected(
                "TrafficControlNotSupported",
                "this provider cannot take VMs out of a load balancer; stop their traffic with a drain hook",
            )
        return self.inner


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
