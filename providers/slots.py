"""Disks, snapshots and NICs that exist without a VM, and that a new VM attaches.

A provider with the methods of ``SlotControl`` guarantees that ``create`` refuses a VM whose disk or NIC another VM has, and that a missing
disk is never created in its place.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

from providers.errors import Rejected
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from providers.base import Provider, ScaleSetRef


class InGroup(Protocol):
    """Something in a resource group, such as a scale set."""

    @property
    def resource_group_id(self) -> str:
        """ARM id of the resource group."""
        ...


class ResourceState(StrEnum):
    """Whether the last change of a resource has ended."""

    READY = "Ready"
    BUSY = "Busy"
    FAILED = "Failed"

    @classmethod
    def of(cls, provisioning_state: str) -> ResourceState:
        """Translate Azure's state. One that this version does not know does not count as ready."""
        ended = {"succeeded": cls.READY, "failed": cls.FAILED, "canceled": cls.FAILED}
        return ended.get(provisioning_state.lower(), cls.BUSY)


class ResourceType(StrEnum):
    """ARM types of the resources of a slot."""

    DISK = "Microsoft.Compute/disks"
    SNAPSHOT = "Microsoft.Compute/snapshots"
    NIC = "Microsoft.Network/networkInterfaces"

    def id_of(self, ref: InGroup, name: str) -> str:
        """Return the ARM id of a resource of this type in the resource group of a scale set."""
        return f"{ref.resource_group_id}/providers/{self}/{name}"

    def includes(self, resource_id: str) -> bool:
        """Whether an ARM id is that of a resource of this type."""
        return resource_id.lower().rpartition("/")[0].endswith(f"/providers/{self.lower()}")


@dataclass(frozen=True, slots=True)
class SlotResource:
    """A disk, snapshot or NIC, as read by its id.

    Attributes:
        zone: The zone that a disk is bound to; None if VMs in any zone can attach it.
        used_by: The VM that has it; None if it is free.
        size_gib: Size of a disk; 0 if unknown, and for other types.
        sku: Storage type of a disk, such as ``Premium_LRS``.
        last_used_at: When a disk was last attached or detached; None if unknown.
    """

    id: str
    state: ResourceState
    tags: Mapping[str, str] = field(default_factory=dict)
    zone: str | None = None
    used_by: str | None = None
    size_gib: int = 0
    sku: str = ""
    created_at: datetime | None = None
    last_used_at: datetime | None = None

    @property
    def name(self) -> str:
        """The last part of its id."""
        return self.id.rpartition("/")[2]


@dataclass(frozen=True, slots=True)
class ResourceRequest:
    """Create a disk or snapshot, or create or change a NIC. ``document`` is its ARM ``properties``.

    A NIC that exists keeps its other tags and settings, except the ``earlier`` ones: the digests of those that the last request had
    (``providers.nic_settings``).
    """

    id: str
    tags: Mapping[str, str]
    document: Mapping[str, Any]
    zone: str | None = None
    sku: str = ""
    earlier: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class DiskGrowth:
    """Enlarge a disk that no VM has. Its content stays."""

    id: str
    size_gib: int


@runtime_checkable
class SlotControl(Protocol):
    """A provider that can keep disks and NICs for later VMs. Providers need not have these methods."""

    async def slot_resources(
        self, ref: ScaleSetRef, ids: Sequence[str], prefixes: Sequence[str] = ()
    ) -> tuple[SlotResource, ...]:
        """Read resources by id, which is always current; those that do not exist are left out.

        So are read the listed disks of the resource group whose names begin with one of ``prefixes``. The list may be outdated.
        """
        ...

    async def put_slot_resource(
        self, ref: ScaleSetRef, request: ResourceRequest | DiskGrowth
    ) -> None:
        """Start a change. Raises ``Conflict`` for a disk or snapshot to create that exists, and changes nothing then."""
        ...


def slot_control(provider: Provider) -> SlotControl:
    """Return a provider with its methods for slots. Raises ``Rejected`` if it has none."""
    if not isinstance(provider, SlotControl):
        raise Rejected(
            "SlotsNotSupported",
            "this provider cannot keep disks and NICs for later VMs; remove spec.identity",
        )
    return provider


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
