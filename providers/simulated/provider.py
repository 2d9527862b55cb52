"""The provider interface for a simulated region."""

from __future__ import annotations

from collections import Counter
from contextlib import contextmanager
from typing import TYPE_CHECKING

from providers.early_warnings import ImageFacts
from providers.errors import ProviderError
from providers.images import ImageKind, parse_image
from providers.simulated import old_sets, slot_resources
from providers.simulated.addresses import names_by_address
from providers.simulated.companion_provider import SimulatedCompanions
from providers.simulated.world import images, instances, metrics
from providers.simulated.world.scenario import Call
from providers.summary import VmSummary

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from providers.base import (
        Catalog,
        Document,
        Instance,
        InstanceRequest,
        NetworkQuestion,
        Operation,
        OrphanQuery,
        ScaleSet,
        ScaleSetRef,
        ScaleSetRequest,
        ScaleSetSnapshot,
        SweepOperation,
        TrafficChange,
    )
    from providers.early_warnings import CapacityReservation
    from providers.migration import OldSet, OldVmChange
    from providers.monitoring import MetricQuestion, MetricSeries
    from providers.simulated.region import SimulatedRegion
    from providers.simulated.world.world import World
    from providers.slots import DiskGrowth, ResourceRequest, SlotResource


class SimulatedProvider(SimulatedCompanions):
    """A cloud in memory. ``on_change`` is called after each call during which the region changed.

    That includes changes by the passage of time and the counts of faults. If ``on_change`` saves the region to a
    file, the next process continues exactly where this one ended.
    """

    def __init__(
        self, region: SimulatedRegion, on_change: Callable[[SimulatedRegion], None] | None = None
    ) -> None:
        self.region = region
        self._on_change = on_change

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Read the scale set, its instances and locks, and with ``leftovers`` also orphaned resources."""
        return self._call(
            Call.OBSERVE, names or (), lambda: self.region.observe(ref, names, leftovers)
        )

    async def protected_instances(
        self, ref: ScaleSetRef, names: Sequence[str]
    ) -> frozenset[str] | None:
        """Read which instances are protected from scale-in."""
        # No fault applies, so that those of existing scenarios still match the same calls.
        return self.region.protected(ref, names)

    async def summarize(self, subscriptions: Sequence[str]) -> Mapping[str, VmSummary]:
        """Count the VMs of all scale sets."""
        return summarize(self.region.world, subscriptions)

    async def catalog(
        self, subscription: str, location: str, network: NetworkQuestion | None = None
    ) -> Catalog:
        """Read VM sizes, quotas and parts of the network."""
        return self._call(
            Call.CATALOG, (), lambda: self.region.catalog(subscription, location, network)
        )

    async def put_group(
        self, ref: ScaleSetRef, request: ScaleSetRequest, *, etag: str | None
    ) -> ScaleSet:
        """Create the scale set, or change it if its etag is still ``etag``."""
        return self._call(Call.PUT_GROUP, (), lambda: self.region.put_set(ref, request, etag=etag))

    async def create(self, ref: ScaleSetRef, request: InstanceRequest) -> None:
        """Start to create an instance."""
        self._call(Call.CREATE, (request.name,), lambda: self.region.create(ref, request))

    async def delete(self, ref: ScaleSetRef, names: Sequence[str]) -> None:
        """Start to delete these instances as one batch."""
        self._call(Call.DELETE, names, lambda: self.region.delete_members(ref, names))

    async def operate(self, ref: ScaleSetRef, name: str, operation: Operation) -> None:
        """Start an operation on one instance: a power operation, patches, a change in place, or its deletion."""
        self._call(Call.OPERATE, (name,), lambda: self.region.operate(ref, name, operation))

    async def sweep(self, ref: ScaleSetRef, leftover: str, operation: SweepOperation) -> None:
        """Delete one orphaned resource or change its tags."""
        names = (leftover.rpartition("/")[2], ref.name)
        self._call(Call.SWEEP, names, lambda: self.region.sweep(leftover, operation))

    async def delete_group(self, ref: ScaleSetRef) -> None:
        """Delete the scale set."""
        self._call(Call.DELETE_GROUP, (), lambda: self.region.delete_set(ref))

    async def traffic(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> Mapping[str, bool]:
        """Read whether a backend pool may send new connections to each of these instances that is in it."""
        names = [one.name for one in instances]
        return self._call(Call.OBSERVE, names, lambda: self.region.traffic(ref, pool, names))

    async def change_traffic(self, ref: ScaleSetRef, change: TrafficChange) -> None:
        """Set admin states in a backend pool."""
        self._call(Call.TRAFFIC, change.names, lambda: self.region.change_traffic(ref, change))

    async def addresses(self, group_id: str, location: str) -> Mapping[str, str]:
        """Return the names of the VMs in a resource group by their addresses. No fault applies."""
        del location
        return names_by_address(self.region.world, group_id)

    async def image_exists(self, ref: ScaleSetRef, image: Document) -> bool | None:
        """Whether instances can be created from an ARM ``imageReference``; None if the call fails."""
        del ref
        try:
            return self._call(Call.CATALOG, (), lambda: self.region.image_exists(image))
        except ProviderError:
            return None

    async def image_versions(self, ref: ScaleSetRef, image: Document) -> Sequence[str] | None:
        """List the versions of an image that ``latest`` chooses from."""
        del ref
        found, region = parse_image(image), self.region
        if found is None or found.kind is ImageKind.MANAGED:
            return None
        return self._call(
            Call.CATALOG, (), lambda: images.versions(region.scenario, found, region.clock.elapsed)
        )

    async def image_facts(self, ref: ScaleSetRef, image: Document) -> ImageFacts | None:
        """Whether an image exists. No dates are announced, and the failures of a scenario are left for other calls."""
        del ref
        return ImageFacts(self.region.image_exists(image))

    async def capacity_reservations(
        self, ref: ScaleSetRef, group: str
    ) -> Sequence[CapacityReservation] | None:
        """Return None: the size of reservations is not simulated."""
        del ref, group
        return None

    async def metric(self, location: str, question: MetricQuestion) -> tuple[MetricSeries, ...]:
        """Read a metric that the scenario defines."""
        del location
        return metrics.read(self.region.world, question)

    async def slot_resources(
        self, ref: ScaleSetRef, ids: Sequence[str], prefixes: Sequence[str] = ()
    ) -> tuple[SlotResource, ...]:
        """Read disks, snapshots and NICs by id, and the listed disks with these prefixes."""
        names, world = [one.rpartition("/")[2] for one in ids], self.region.world
        return self._call(
            Call.OBSERVE, names, lambda: slot_resources.read(world, ref, ids, prefixes)
        )

    async def put_slot_resource(
        self, ref: ScaleSetRef, request: ResourceRequest | DiskGrowth
    ) -> None:
        """Start to create a disk, snapshot or NIC, to change a NIC, or to enlarge a disk."""
        names, world = (request.id.rpartition("/")[2],), self.region.world
        self._call(Call.OPERATE, names, lambda: slot_resources.put(world, ref, request))

    @contextmanager
    def _world(self) -> Iterator[World]:
        world = self.region.world
        before = world.changes
        world.run_due_events()
        try:
            yield world
        finally:
            if self._on_change is not None and world.changes != before:
                self._on_change(self.region)

    async def old_set(self, ref: ScaleSetRef, set_id: str, *, traffic: bool) -> OldSet | None:
        """Read a Uniform scale set or an availability set; None if it does not exist."""
        del ref
        names = (set_id.rpartition("/")[2],)
        return self._call(
            Call.OBSERVE, names, lambda: old_sets.read(self.region.world, set_id, traffic=traffic)
        )

    async def change_old_vm(self, ref: ScaleSetRef, change: OldVmChange) -> None:
        """Start, deallocate or drain one of its VMs."""
        del ref
        call = Call.TRAFFIC if change.pools else Call.OPERATE
        self._call(call, (change.vm.name,), lambda: old_sets.change(self.region.world, change))

    def _call[T](self, call: Call, names: Sequence[str], action: Callable[[], T]) -> T:
        before = self.region.world.changes
        try:
            return self.region.attempt(call, names, action)
        finally:
            if self._on_change is not None and self.region.world.changes != before:
                self._on_change(self.region)


def summarize(world: World, subscriptions: Sequence[str]) -> dict[str, VmSummary]:
    """The summary of each scale set of these subscriptions that has VMs."""
    world.run_due_events()
    wanted, clock, scenario = {one.lower() for one in subscriptions}, world.clock, world.scenario
    found: dict[str, VmSummary] = {}
    for key, scale_set in world.sets.items():
        records = world.vms.members(scale_set.ref)
        if records and scale_set.ref.subscription.lower() in wanted:
            counts = Counter([instances.states(one, clock, scenario) for one in records])
            found[key] = VmSummary(dict(counts), clock.at(max(one.created_at for one in records)))
    return found
