"""The methods of ``CompanionProvider`` for Azure."""

from __future__ import annotations

from abc import ABC, abstractmethod
from functools import cached_property
from typing import TYPE_CHECKING

from providers.azure import data_collection, nat
from providers.azure.backend_health import BackendHealth
from providers.azure.backup import Backups
from providers.azure.companion_requests import bounded, checked_name
from providers.companions import Associate, Dissociate
from providers.errors import NotFound

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.azure.http.pipeline import Connection
    from providers.base import Instance, ScaleSetRef
    from providers.companions import Association, CompanionChange, NatPort, Vault

_COMPUTE_QUERY = {"api-version": "2024-07-01"}


class AzureCompanions(ABC):
    """The part of the Azure provider for the services beside a scale set."""

    async def associations(self, ref: ScaleSetRef, rule: str) -> Sequence[Association]:
        """List the associations of a data collection rule."""
        async with bounded():
            return await data_collection.associations(self._connection(), ref, rule)

    async def vault(self, ref: ScaleSetRef, vault: str) -> Vault:
        """List the VMs in a vault."""
        async with bounded():
            return await self._backups.read(self._connection(), ref, vault)

    async def vm_exists(self, ref: ScaleSetRef, name: str) -> bool:
        """Whether the resource group has a VM of this name now, in the scale set or not."""
        vm = ref.instance_id(checked_name(name))
        try:
            async with bounded():
                await self._connection().get(vm, _COMPUTE_QUERY, region=ref.location)
        except NotFound:
            return False
        return True

    async def change_companion(self, ref: ScaleSetRef, change: CompanionChange) -> None:
        """Send one change of an association or a protected item."""
        async with bounded(mutation=True):
            if isinstance(change, Associate | Dissociate):
                await data_collection.change(self._connection(), ref, change)
            else:
                await self._backups.change(self._connection(), ref, change)

    async def backend_health(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> frozenset[str] | None:
        """Return which of these instances pass all probes of a backend pool; None if it has none."""
        return await self._health.healthy(self._connection(), ref, pool, instances)

    async def nat_ports(
        self, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> Mapping[str, Sequence[NatPort]]:
        """Return the ports that the NAT rules of a backend pool give these instances."""
        async with bounded():
            return await nat.ports(self._connection(), ref.location, pool, instances)

    @abstractmethod
    def _connection(self) -> Connection: ...

    @cached_property
    def _backups(self) -> Backups:
        return Backups()

    @cached_property
    def _health(self) -> BackendHealth:
        return BackendHealth()
