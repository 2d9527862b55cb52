"""The simulated region: the calls of the provider interface as ordinary functions, and some for simulations only.

Each call first applies everything that was due by now. Changes return when they are accepted.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from providers import regions
from providers.base import Catalog, ScaleSetRef, ScaleSetSnapshot
from providers.errors import ProviderError
from providers.images import parse_image
from providers.simulated import creations, deletions, operations, orphans
from providers.simulated.world import (
    backend_pools,
    balancers,
    error_texts,
    images,
    instances,
    locks,
    scale_sets,
)
from providers.simulated.world.clock import VirtualClock
from providers.simulated.world.faults import changes_nothing, error_of
from providers.simulated.world.networks import network_facts
from providers.simulated.world.offers import sizes_in
from providers.simulated.world.records import LockRecord
from providers.simulated.world.rng import SeededRng
from providers.simulated.world.scenario import (
    HealthFault,
    ImageChange,
    Maintenance,
    Scenario,
    with_addition,
)
from providers.simulated.world.world import World

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from datetime import datetime

    from providers.base import (
        Document,
        InstanceRequest,
        LockLevel,
        NetworkQuestion,
        Operation,
        OrphanQuery,
        ScaleSet,
        ScaleSetRequest,
        SweepOperation,
        TrafficChange,
    )
    from providers.simulated.world.records import InstanceRecord, OrphanRecord
    from providers.simulated.world.scenario import Addition, Call, Cure


class SimulatedRegion:
    """One subscription with scale sets. All locations of ``providers.regions`` exist."""

    def __init__(self, world: World) -> None:
        self.world = world

    @classmethod
    def fresh(
        cls, start: datetime, *, seed: int = 0, scenario: Scenario | None = None
    ) -> SimulatedRegion:
        """Create an empty region whose clock starts at ``start``."""
        return cls(World(VirtualClock(start), SeededRng(seed), scenario or Scenario()))

    @property
    def clock(self) -> VirtualClock:
        """The region's time."""
        return self.world.clock

    @property
    def scenario(self) -> Scenario:
        """The current scenario."""
        return self.world.scenario

    def use(self, scenario: Scenario) -> None:
        """Replace the scenario. Does nothing if it is the same."""
        self.world.use(scenario)

    def attempt[T](self, call: Call, names: Sequence[str], action: Callable[[], T]) -> T:
        """Carry out ``action``, unless the scenario makes this call fail."""
        self.world.run_due_events()
        fault = self.world.faults.call(call, names, self.clock.elapsed)
        if fault is None:
            return action()
        self.world.changes += 1
        if not changes_nothing(fault):
            try:
                action()
            except ProviderError as error:
                raise error_texts.no_answer() from error
        raise error_of(fault, self.clock.now)

    def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Read a scale set, its instances, locks and orphaned resources; see ``Provider.observe``."""
        self.world.run_due_events()
        scale_set = self.world.sets.get(ref.id.lower())
        records = self.listed(ref) if names is None else self._asked(ref, names)
        return ScaleSetSnapshot(
            observed_at=self.clock.now,
            scale_set=None if scale_set is None else scale_sets.shown(scale_set),
            instances=instances.all_shown(records, self.clock, self.scenario),
            locks=None
            if self._locks_unreadable()
            else locks.locks_around(self.world.locks(), ref.resource_group_id),
            complete=names is None,
            orphans=None if leftovers is None else orphans.search(self.world, ref, leftovers),
        )

    def protected(self, ref: ScaleSetRef, names: Sequence[str]) -> frozenset[str]:
        """Those of these instances that are protected from scale-in."""
        return frozenset(record.name for record in self._asked(ref, names) if record.protected)

    def listed(self, ref: ScaleSetRef | None = None) -> list[InstanceRecord]:
        """The VMs that a list shows now, which may be outdated: of one scale set, or of the whole region (None)."""
        now, vms = self.clock.elapsed, self.world.vms
        found = list(vms) if ref is None else vms.members(ref)
        deleted = [
            recent.record
            for recent in self.world.recently_deleted
            if (ref is None or recent.record.ref.id.lower() == ref.id.lower())
            and vms.get(recent.record.key) is None
        ]
        return [record for record in found if record.listed_from <= now] + deleted

    def catalog(
        self, subscription: str, location: str, network: NetworkQuestion | None = None
    ) -> Catalog:
        """Read VM sizes and quotas of a location, and parts of the network."""
        self.world.run_due_events()
        known = regions.region(location)
        if known is None:
            raise error_texts.location_unknown(location, "skus", regions.known_locations())
        ref = ScaleSetRef(subscription, "", "", known.location)
        return Catalog(
            location=known.location,
            max_fault_domains=known.max_fault_domains,
            sizes=sizes_in(known, self.scenario),
            quotas=self.world.vms.usage.report(ref, self.scenario),
            network=None if network is None else network_facts(self.world, network),
        )

    def put_set(self, ref: ScaleSetRef, request: ScaleSetRequest, *, etag: str | None) -> ScaleSet:
        """Create a scale set (``etag`` None), or change it if its etag is ``etag``."""
        self.world.run_due_events()
        return scale_sets.shown(creations.put_set(self.world, ref, request, etag))

    def create(self, ref: ScaleSetRef, request: InstanceRequest) -> None:
        """Start to create an instance."""
        self.world.run_due_events()
        if self.world.vms.member(ref, request.name) is None:
            balancers.check_ports(self.world, request.document)
        creations.create(self.world, ref, request)

    def create_standalone(self, ref: ScaleSetRef, request: InstanceRequest) -> None:
        """Start to create a VM outside of any scale set. ``ref`` has an empty name."""
        self.world.run_due_events()
        creations.create_standalone(self.world, ref, request)

    def delete_members(self, ref: ScaleSetRef, names: Sequence[str]) -> None:
        """Start a batch deletion, which replaces one that is running. Names that do not exist are skipped."""
        self.world.run_due_events()
        deletions.delete_members(self.world, ref, names)

    def delete_one(self, ref: ScaleSetRef, name: str) -> None:
        """Start to delete one VM by DELETE, which Azure refuses under a lock. Does nothing if it does not exist."""
        self.world.run_due_events()
        deletions.delete_one(self.world, ref, name)

    def delete_set(self, ref: ScaleSetRef) -> None:
        """Start to delete a scale set without instances. Does nothing if it does not exist."""
        self.world.run_due_events()
        deletions.delete_set(self.world, ref)

    def operate(self, ref: ScaleSetRef, name: str, operation: Operation) -> None:
        """Start an operation on one instance: power operation, patches, deletion, or a change in place."""
        self.world.run_due_events()
        operations.operate(self.world, ref, name, operation)

    def traffic(self, ref: ScaleSetRef, pool: str, names: Sequence[str]) -> dict[str, bool]:
        """For each of these instances that is in a backend pool, whether its admin state allows new connections."""
        self.world.run_due_events()
        return backend_pools.traffic(self.world, ref, pool, names)

    def change_traffic(self, ref: ScaleSetRef, change: TrafficChange) -> None:
        """Set admin states in a backend pool."""
        self.world.run_due_events()
        backend_pools.change_traffic(self.world, ref, change)

    def image_exists(self, reference: Document) -> bool | None:
        """Whether VMs can be created from an ARM ``imageReference``; None if it names no image."""
        image = parse_image(reference)
        return None if image is None else images.exists(self.scenario, image, self.clock.elapsed)

    def sweep(self, orphan: str, operation: SweepOperation) -> None:
        """Tag or delete an orphaned resource."""
        self.world.run_due_events()
        orphans.sweep(self.world, orphan, operation)

    def delete_orphan(self, resource_id: str) -> None:
        """Delete a NIC, disk or public IP address whose VM is deleted. Does nothing if it does not exist.

        Raises ``Conflict`` while it is in use or reserved, and ``Locked`` under a lock.
        """
        self.world.run_due_events()
        deletions.delete_orphan(self.world, resource_id)

    def orphans(self, ref: ScaleSetRef) -> tuple[OrphanRecord, ...]:
        """Orphaned resources in the resource group of a scale set, oldest first."""
        self.world.run_due_events()
        found = self.world.orphans.values()
        return tuple(orphan for orphan in found if locks.covers(ref.resource_group_id, orphan.id))

    def add_lock(
        self, level: LockLevel, scope: str, name: str = "lock", *, notes: str = ""
    ) -> None:
        """Set a lock on an ARM id, or replace the one of the same name."""
        self.remove_lock(scope, name)
        self.world.own_locks.append(LockRecord(name, level, scope, notes))

    def remove_lock(self, scope: str, name: str = "lock") -> None:
        """Remove a lock. Does nothing if it does not exist."""
        self.world.run_due_events()
        self.world.changes += 1
        self.world.own_locks = [
            lock
            for lock in self.world.own_locks
            if (lock.scope.lower(), lock.name) != (scope.lower(), name)
        ]

    def add(self, *additions: Addition) -> None:
        """Add parts to the scenario. Unlike ``use``, this keeps the counts of faults."""
        self.world.run_due_events()
        for addition in additions:
            self.world.scenario = with_addition(self.scenario, addition)
        self.world.changes += 1

    def make_unhealthy(
        self,
        name: str | None = None,
        *,
        zone: str | None = None,
        seconds: float = inf,
        cured_by: Cure | None = None,
        after_restart: bool = False,
    ) -> None:
        """Make one VM, or those of a zone, unhealthy from now on; see ``HealthFault``."""
        now = self.clock.elapsed
        self.add(HealthFault(name, zone, now, now + seconds, cured_by, after_restart))

    def offer_maintenance(self, name: str | None = None, *, zone: str | None = None) -> None:
        """Offer planned maintenance for a week: for one VM, or for those that exist now."""
        self.add(Maintenance(self.clock.elapsed, name, zone))

    def publish_image(self, version: str, image: str | None = None) -> None:
        """Make ``version`` the latest of an image, or of every image."""
        self.add(ImageChange(self.clock.elapsed, image, version))

    def delete_image(self, version: str | None = None, image: str | None = None) -> None:
        """Delete one version or all versions of an image, or of every image."""
        self.add(ImageChange(self.clock.elapsed, image, version, delete=True))

    def vm(self, name: str) -> InstanceRecord | None:
        """The record of the VM with this name, with user data and settings of extensions; None if there is none."""
        self.world.run_due_events()
        return next((one for one in self.world.vms if one.name.lower() == name.lower()), None)

    def gets_connections(self, name: str, pool: str | None = None) -> bool:
        """Whether a VM runs, is healthy and is not Down in the backend pool; without ``pool``, in one of its pools."""
        record = self.vm(name)
        return record is not None and backend_pools.gets_connections(self.world, record, pool)

    def operations_of(self, name: str) -> tuple[str, ...]:
        """The power operations and ``installPatches`` that were started on a VM, in order, also after its deletion."""
        record = self.vm(name)
        if record is None:
            return self.world.operations_of_deleted.get(name.lower(), ())
        return tuple(one.operation for one in record.operations)

    def _asked(self, ref: ScaleSetRef, names: Sequence[str]) -> list[InstanceRecord]:
        found = {name.casefold(): self.world.vms.member(ref, name) for name in names}
        return [record for record in found.values() if record is not None]

    def _locks_unreadable(self) -> bool:
        now = self.clock.elapsed
        return any(window.since <= now < window.until for window in self.scenario.locks_unreadable)
