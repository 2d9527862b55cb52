"""Conditions that outlast the faults of a run, until people end them. Faults that end by themselves hide deadlocks."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from typing import TYPE_CHECKING

from providers.base import Health, InstanceRequest, LockLevel
from providers.simulated.world.scenario import CapacityLimit, HealthFault
from tests.harness.simulation.moments import domain_of
from tests.harness.simulation.options import Event
from tests.harness.simulation.spec_text import MANAGED_LOCK, SCARCE_FAMILY

if TYPE_CHECKING:
    from collections.abc import Callable

    from providers.base import ScaleSetRef, ScaleSetSnapshot
    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.scenario import Scenario
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.world import World

_LOCK = "lasting"


class LastingConditions:
    """Starts and ends the conditions.

    ``quotas``, ``full_zones`` and ``locked`` say which are in force. ``dead`` are VMs whose application never works
    again. VMs that are created after ``silent_since`` do not work either, and Azure shows no health for them.
    ``protected`` says since when VMs have Azure's instance protection.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self.quotas: dict[str, int] = {}
        self.full_zones: set[str] = set()
        self.locked: set[str] = set()
        self.dead: set[str] = set()
        self.silent_since = inf
        self.protected: dict[str, float] = {}
        self.actions: dict[Event, Callable[[ScaleSetRef], object]] = {
            Event.NO_QUOTA: lambda _: self.take_quota("cores"),
            Event.DEAD_VM: self._kill_vm,
            Event.FULL_ZONE: self._fill_zone,
            Event.GROUP_LOCK: self._lock_group,
            Event.INSTANCE_PROTECTION: self._protect_vm,
            Event.NO_HEALTH_REPORT: self._silence_new_vms,
        }

    @property
    def are_in_force(self) -> bool:
        """Whether any condition lasts."""
        is_silent = self.silent_since < inf
        return any(
            (self.quotas, self.full_zones, self.locked, self.dead, self.protected, is_silent)
        )

    def take_quota(self, name: str = SCARCE_FAMILY) -> None:
        """Set a quota to 0."""
        self.quotas[name] = 0
        self._apply()

    def _kill_vm(self, ref: ScaleSetRef) -> bool:
        if vm := self._world.events.choose_vm(ref):
            self.dead.add(vm.name)
            self._apply()
        return vm is not None

    def _fill_zone(self, _ref: ScaleSetRef) -> None:
        self.full_zones.add(self._world.options.traits.domain(self._world.rng.choice("123")))
        self._apply()

    def fail_in_full_domain(self, change: Change) -> None:
        """Let a creation in a full fault domain fail. The region limits only the capacity of zones."""
        vm = change.request
        if isinstance(vm, InstanceRequest) and not vm.zone and domain_of(vm) in self.full_zones:
            self._world.record.hit("fault domain full")
            self._world.actors.rare.let_creation_fail(change.ref, vm.name, "AllocationFailed")

    def _lock_group(self, ref: ScaleSetRef) -> None:
        self.locked.add(ref.resource_group_id)
        self._world.region.add_lock(LockLevel.CAN_NOT_DELETE, ref.resource_group_id, _LOCK)
        self._world.lock_times[_LOCK] = self._world.now

    def _protect_vm(self, ref: ScaleSetRef) -> bool:
        if vm := self._world.events.choose_vm(ref):
            self.protected.setdefault(vm.name, self._world.now)
            self._world.region.world.store(replace(vm, protected=True))
        return vm is not None

    def _silence_new_vms(self, _ref: ScaleSetRef) -> None:
        self.silent_since = self._world.now

    def is_silent(self, vm: InstanceRecord) -> bool:
        """Whether the health report of a VM never comes."""
        return vm.created_at >= self.silent_since and vm.name not in self._world.checker.adopted

    def as_shown(self, ref: ScaleSetRef, seen: ScaleSetSnapshot) -> ScaleSetSnapshot:
        """Return an observation without the health reports that never come."""
        silent = {vm.name for vm in self._world.checker.members(ref) if self.is_silent(vm)}
        shown = (
            replace(vm, health=Health.UNKNOWN) if vm.name in silent else vm for vm in seen.instances
        )
        return replace(seen, instances=tuple(shown)) if silent else seen

    def added_to(self, scenario: Scenario) -> Scenario:
        """Return a scenario with the conditions."""
        full = (CapacityLimit(0, zone=zone) for zone in sorted(self.full_zones))
        dead = (HealthFault(name, since=self._world.now) for name in sorted(self.dead))
        return replace(
            scenario,
            quotas={**scenario.quotas, **self.quotas},
            capacity=(*scenario.capacity, *full),
            unhealthy=(*scenario.unhealthy, *dead),
        )

    def keeps_lock(self, name: str) -> bool:
        """Whether a lock outlasts the faults. People leave those of Evenkeel alone."""
        return name.startswith(MANAGED_LOCK) or (name == _LOCK and bool(self.locked))

    def _apply(self) -> None:
        self._world.actors.use_scenario(self.added_to(self._world.region.scenario))

    def forget(self) -> None:
        """Forget all conditions, so that they end with the next faults that are ended."""
        self.quotas, self.full_zones, self.locked, self.dead = {}, set(), set(), set()
        self.silent_since, self.protected = inf, {}
        region = self._world.region.world
        for vm in [vm for vm in region.vms if vm.protected]:
            region.store(replace(vm, protected=False))
