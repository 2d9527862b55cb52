"""The state that all services of the emulator share: region, documents, operations, rate limits, settings."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from math import ceil
from typing import TYPE_CHECKING, Protocol

from providers.documents import mapping_in
from providers.emulator.http.document_store import DocumentStore
from providers.emulator.http.operations import Operations
from providers.emulator.http.throttle import Throttle
from providers.simulated.world.locks import covers
from providers.simulated.world.rng import SeededRng

if TYPE_CHECKING:
    from collections.abc import Callable

    from providers.emulator.http.routes import Router
    from providers.simulated.region import SimulatedRegion
    from providers.simulated.world.records import InstanceRecord, ScaleSetRecord
    from providers.simulated.world.world import World

GROUP = "Microsoft.Resources/resourceGroups"


@dataclass(frozen=True, slots=True)
class Settings:
    """Settings of an emulator.

    ``speed`` is the number of seconds that pass in the region per real second; ``Retry-After`` headers are in real
    seconds. With 0, the region's clock only advances on request. ``throttle``: requests above the rate limits are
    refused. ``unhelpful``: each open question about Azure gets the least helpful answer.
    """

    subscription: str = "00000000-0000-0000-0000-000000000000"
    tenant: str = "11111111-1111-1111-1111-111111111111"
    location: str = "westeurope"
    throttle: bool = True
    speed: float = 1.0
    unhelpful: bool = False


class Network(Protocol):
    """What other services need from Microsoft.Network."""

    def get(self, resource_id: str) -> dict[str, object] | None:
        """A resource with its current state; None if it does not exist."""

    def inside(self, scope: str, resource_type: str | None = None) -> list[dict[str, object]]:
        """Resources with this id or inside it, of one type or all (None)."""

    def users_of(self, resource_id: str) -> list[str]:
        """Ids of the existing resources that refer to a resource."""

    def owner_of(self, nic_id: str) -> str | None:
        """Id of the VM that a NIC belongs to, even while the VM is being deleted."""

    def handle_transition(self, key: str, record: InstanceRecord | ScaleSetRecord | None) -> None:
        """Update the network after a VM has changed its phase."""


class Deployments(Protocol):
    """What the pipeline needs from deployments."""

    def run_due_steps(self) -> None:
        """Continue all running deployments as far as possible."""


@dataclass(frozen=True, slots=True)
class Services:
    """The services of an emulator. Created in ``providers.emulator.services``, so that none is imported here."""

    router: Router
    network: Callable[[Emulator], Network]
    deployments: Callable[[Emulator], Deployments]
    release_disks: Callable[[Emulator, InstanceRecord], None]


class Emulator:
    """An emulated ARM. Requests are answered by ``pipeline.answer``."""

    def __init__(
        self, region: SimulatedRegion, services: Services, settings: Settings | None = None
    ) -> None:
        self.region = region
        self._services = services
        self.settings = settings or Settings()
        self.documents = DocumentStore(region.world)
        self.operations = Operations(region.world)
        self.throttle = Throttle(region.clock, on=self.settings.throttle)
        region.world.on_transition = self._on_transition
        self._deleted_at: dict[str, float] = {}
        # Resource groups that are being deleted: their ids in lower case.
        self.deleting_groups = {
            str(mapping_in(entry, "document")["id"]).lower()
            for entry in region.world.documents.values()
            if "gone" in entry and mapping_in(entry, "document").get("type") == GROUP
        }
        # Request ids have a random generator of their own, so that reading does not influence what happens later.
        self._request_rng = SeededRng(region.world.rng.seed)

    @property
    def world(self) -> World:
        """The region's state."""
        return self.region.world

    @property
    def now(self) -> float:
        """Seconds since the region's start."""
        return self.region.clock.elapsed

    @cached_property
    def network(self) -> Network:
        """The resources of Microsoft.Network, including those that VMs declare."""
        return self._services.network(self)

    @cached_property
    def deployments(self) -> Deployments:
        """The deployments that were started by this process."""
        return self._services.deployments(self)

    @property
    def router(self) -> Router:
        """The router for all routes."""
        return self._services.router

    def was_deleted_recently(self, resource_id: str, within: float) -> bool:
        """Whether a VM or scale set with this id was deleted at most this many seconds ago."""
        deleted_at = self._deleted_at.get(resource_id.lower())
        return deleted_at is not None and self.now - deleted_at <= within

    def new_guid(self) -> str:
        """A new id for something that is stored, such as an operation."""
        return _guid(self.world.rng.hexadecimal(32))

    def request_guid(self) -> str:
        """A new id for one request."""
        return _guid(self._request_rng.hexadecimal(32))

    def retry_after(self, seconds: float) -> str:
        """A ``Retry-After`` value for this many seconds of the region, in real seconds; at least 1."""
        speed = self.settings.speed
        return str(max(1, ceil(seconds / speed))) if speed > 0 else "1"

    def group_is_known(self, scope: str) -> bool:
        """Whether a resource group exists. Unless the region is strict, every group exists that a request names.

        In a strict region, the groups of resources that the scenario lists exist, too.
        """
        scenario = self.region.scenario
        if not scenario.strict or self.documents.get(scope) is not None:
            return True
        listed = (*scenario.resources, *(subnet.id for subnet in scenario.subnets))
        return any(covers(scope, one) for one in listed)

    def _on_transition(
        self, key: str, record: InstanceRecord | ScaleSetRecord | None, at: float
    ) -> None:
        self.operations.handle_transition(key, record, at)
        self.network.handle_transition(key, record)
        if record is None:
            # The region has just added a deleted VM to the end of this list.
            for deleted in self.world.recently_deleted[-1:]:
                if deleted.record.key == key:
                    self._services.release_disks(self, deleted.record)
            self.documents.delete_tree(key)
            self._deleted_at[key] = at


def _guid(digits: str) -> str:
    return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))
