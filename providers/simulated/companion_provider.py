"""The methods of ``CompanionProvider`` for a simulated region."""

from __future__ import annotations

from abc import ABC, abstractmethod
from functools import cached_property
from typing import TYPE_CHECKING

from providers.companions import (
    Associate,
    BackupItem,
    Dissociate,
    NatPort,
    Protect,
    Protection,
    Vault,
    parent_of,
)
from providers.simulated import backup, companion_faults, data_collection
from providers.simulated.world import backend_pools, balancers
from providers.simulated.world.scenario import PoolProblem

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from contextlib import AbstractContextManager

    from providers.base import Instance, ScaleSetRef
    from providers.companions import Association, CompanionChange
    from providers.simulated.world.world import World


class SimulatedCompanions(ABC):
    """The part of the simulated provider for the services beside a scale set. The scenario's ``failures`` do not apply."""

    async def associations(self, ref: ScaleSetRef, rule: str) -> Sequence[Association]:
        """List the associations of a data collection rule."""
        del ref
        with self._world() as world:
            return data_collection.associations(world, rule)

    async def vault(self, ref: ScaleSetRef, vault: str) -> Vault:
        """List the VMs in a vault."""
        with self._world() as world:
            items, failures = backup.items(world, vault), {}
            names = self._changing.get((vault.lower(), ref.id.lower()), set())
            for name in sorted(names):
                has_ended, failure = backup.result(world, vault, ref.instance_id(name))
                if has_ended:
                    names.remove(name)
                if failure:
                    failures[name] = f"{failure.code}: {failure.message}"
            own = ref.instance_id("").lower()
            jobs = {
                vm.removeprefix(own): f"{why.code}: {why.message}"
                for vm, _, why in backup.ended_changes(world, vault)
                if why and vm.startswith(own)
            }
            return Vault(tuple(items), backup.is_immutable(world, vault), failures, jobs)

    async def vm_exists(self, ref: ScaleSetRef, name: str) -> bool:
        """Whether the resource group has a VM of this name now, in the scale set or not."""
        with self._world() as world:
            return world.vms.get(ref.instance_id(name).lower()) is not None

    async def change_companion(self, ref: ScaleSetRef, change: CompanionChange) -> None:
        """Make one change of an association, or start one of a protected item."""
        vm = ref.instance_id(change.instance)
        with self._world() as world:
            if isinstance(change, Associate):
                data_collection.associate(world, vm, change.name, change.resource)
            elif isinstance(change, Dissociate):
                data_collection.dissociate(world, vm, change.name)
            else:
                wanted = (
                    BackupItem(vm, Protection.ACTIVE, change.policy)
                    if isinstance(change, Protect)
                    else BackupItem(vm, change.protection)
                )
                backup.change(world, change.resource, wanted)
                key = (change.resource.lower(), ref.id.lower())
                self._changing.setdefault(key, set()).add(change.instance.lower())

    async def backend_health(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> frozenset[str] | None:
        """Return which of these instances pass the probe of a backend pool; None if it has none."""
        with self._world() as world:
            backend_pools.check_read(world, pool)
            if PoolProblem.NO_PROBE in backend_pools.problems(world, pool):
                return None
            companion_faults.check_read(world, pool)
            up = {
                one.key
                for one in balancers.members(world, pool)
                if balancers.is_up(world, one, pool)
            }
            return frozenset(
                one.name for one in instances if ref.instance_id(one.name).lower() in up
            )

    async def nat_ports(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> Mapping[str, Sequence[NatPort]]:
        """Return the ports that the NAT rules of a backend pool give these instances."""
        found: dict[str, list[NatPort]] = {}
        with self._world() as world:
            backend_pools.check_read(world, pool)
            for rule in balancers.nat_ranges(world, parent_of(pool)):
                ports = balancers.ports(world, rule) if rule.pool.lower() == pool.lower() else {}
                for one in instances:
                    if port := ports.get(ref.instance_id(one.name).lower()):
                        found.setdefault(one.name, []).append(
                            NatPort(rule.name, rule.address, port)
                        )
        return found

    @cached_property
    def _changing(self) -> dict[tuple[str, str], set[str]]:
        """The VMs whose items this process has asked to change, by vault and scale set."""
        return {}

    @abstractmethod
    def _world(self) -> AbstractContextManager[World]:
        """The region's present state, which is saved afterwards if it has changed."""
