"""The interface between the controller and a cloud.

To add a cloud, write a class with the methods of ``Provider``, in the value types of this module, and let it pass the
tests in ``tests/providers/contract.py``. Optional methods are protocols in the module of their feature, such as
``providers.traffic``.

An *instance* is one VM of a scale set. Each fleet is one scale set.

What every provider guarantees, and what every caller must allow for:

1. *Eventual consistency.* A list may be outdated: a new instance may be missing from it, and a deleted one may
   still be in it. Instances that are read by name are always current.
2. *Asynchronous changes.* A change returns when the cloud has accepted it. To see whether it succeeded, observe the
   scale set later. A creation that fails after it was accepted leaves an instance in state ``Failed``.
3. *Idempotent by name.* ``create`` never changes an existing instance: it raises ``Conflict``. Deleting an instance
   that does not exist succeeds and does nothing.
4. *Unknown outcomes.* After ``OutcomeUnknown`` the change may or may not have been made. Observe the instance by
   name to find out.
5. *Bounded calls.* Every call ends within the provider's timeout. No call waits until a change is complete.
6. *No decisions.* A provider never chooses instances, zones or names, and never repeats a change.

Names and ARM ids are compared without regard to case, as in Azure. Times are timezone-aware datetimes in UTC.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Protocol

from providers.catalog import (
    BalancerFacts,
    Catalog,
    NatRule,
    NetworkFacts,
    NetworkQuestion,
    Quota,
    SizeFacts,
    SubnetFacts,
)
from providers.moved import forward
from providers.operations import (
    InstallExtension,
    InstallPatches,
    LockChange,
    Operation,
    OrphanQuery,
    PowerOperation,
    RemoveExtension,
    SetUserData,
    SingleDelete,
    SweepOperation,
    TagChange,
)
from providers.traffic import TrafficChange

if TYPE_CHECKING:
    from datetime import datetime

    from providers.patches import PatchResult

__all__ = [
    "BalancerFacts",
    "Catalog",
    "Document",
    "Extension",
    "Failure",
    "Health",
    "InstallExtension",
    "InstallPatches",
    "Instance",
    "InstanceRequest",
    "Json",
    "Lock",
    "LockChange",
    "LockLevel",
    "NatRule",
    "NetworkFacts",
    "NetworkQuestion",
    "Operation",
    "OrphanKind",
    "OrphanQuery",
    "OrphanedResource",
    "PowerOperation",
    "PowerState",
    "Priority",
    "Provider",
    "ProvisioningState",
    "Quota",
    "RemoveExtension",
    "ScaleSet",
    "ScaleSetRef",
    "ScaleSetRequest",
    "ScaleSetSnapshot",
    "SetUserData",
    "SingleDelete",
    "SizeFacts",
    "SubnetFacts",
    "SweepOperation",
    "TagChange",
    "TrafficChange",
    "balancer_of",
]

type Json = bool | int | float | str | Sequence[Json] | Mapping[str, Json] | None
type Document = Mapping[str, Json]


class Priority(StrEnum):
    """Whether Azure may evict an instance (Spot) or not (Regular)."""

    REGULAR = "Regular"
    SPOT = "Spot"


class ProvisioningState(StrEnum):
    """Azure's provisioning states of a VM or scale set."""

    CREATING = "Creating"
    UPDATING = "Updating"
    SUCCEEDED = "Succeeded"
    FAILED = "Failed"
    DELETING = "Deleting"
    MIGRATING = "Migrating"
    CANCELED = "Canceled"


class PowerState(StrEnum):
    """Azure's power states of a VM. ``UNKNOWN``: the cloud reports none."""

    UNKNOWN = "unknown"
    CREATING = "creating"
    STARTING = "starting"
    RUNNING = "running"
    STOPPING = "stopping"
    STOPPED = "stopped"
    DEALLOCATING = "deallocating"
    DEALLOCATED = "deallocated"


class Health(StrEnum):
    """Health of the application, as the Application Health extension reports it.

    ``UNKNOWN`` means that there is no report. An application that does not answer is ``UNHEALTHY``.
    """

    UNKNOWN = "Unknown"
    INITIALIZING = "Initializing"
    HEALTHY = "Healthy"
    UNHEALTHY = "Unhealthy"


class LockLevel(StrEnum):
    """Levels of an Azure resource lock."""

    CAN_NOT_DELETE = "CanNotDelete"
    READ_ONLY = "ReadOnly"


@dataclass(frozen=True, slots=True)
class ScaleSetRef:
    """The address of a scale set. Its ARM id identifies the fleet."""

    subscription: str
    resource_group: str
    name: str
    location: str

    @property
    def resource_group_id(self) -> str:
        """ARM id of the resource group."""
        return f"/subscriptions/{self.subscription}/resourceGroups/{self.resource_group}"

    @property
    def id(self) -> str:
        """ARM id of the scale set, in the case in which it was written."""
        return f"{self.resource_group_id}/providers/Microsoft.Compute/virtualMachineScaleSets/{self.name}"

    def instance_id(self, instance: str) -> str:
        """ARM id of an instance: a VM in the resource group of the scale set."""
        return f"{self.resource_group_id}/providers/Microsoft.Compute/virtualMachines/{instance}"


@dataclass(frozen=True, slots=True)
class Failure:
    """Why the last operation on an instance or extension failed, in the cloud's own words."""

    code: str
    message: str
    at: datetime | None = None


@dataclass(frozen=True, slots=True)
class Extension:
    """A VM extension. ``state`` is None if the extension exists but its state is not reported.

    The controller sets ``is_foreign`` on an extension that the spec does not have, if it or its VM has failed.
    It is also ``is_dropped``, unless the fleet has rollouts and so may still create VMs from an earlier template.
    """

    name: str
    state: ProvisioningState | None = None
    failure: Failure | None = None
    is_foreign: bool = False
    is_dropped: bool = False


@dataclass(frozen=True, slots=True)
class Instance:
    """One instance: a VM of a scale set.

    Attributes:
        zone: None in a regional scale set.
        fault_domain: None if the cloud does not report it.
        size: Azure's name of the VM size, such as ``Standard_D2s_v5``.
        resources: ARM ids of its NICs and disks, as far as they are known.
        failure: Why its last operation failed, if it did.
        protected: Whether the cloud protects it from deletion when the scale set shrinks.
        document: ARM ``properties`` of the VM (Compute REST API), as far as they were read; None if they were not.
        extensions: Empty if it has none; None if the cloud does not show them.
        owned_resources: Those of ``resources`` that the cloud deletes together with it, by their delete options.
        deletion_failure: Why its last deletion failed after the cloud had accepted it, as far as this process knows.
        image_version: The exact version of the image that it was created from; None if unknown.
        maintenance_until: Until when its owner may start a planned maintenance of its host; None if none is offered.
        is_patching: Whether updates of its guest are being installed.
        identity_ids: ARM ids of its user-assigned identities; None if they were not read.
        unique_id: Azure's ``vmId`` in lower case, by which eviction notices name it. Only Spot VMs need one.
        is_brief: Whether only its power and provisioning state are shown, not health, extension states, patches and maintenance.
        last_patches: The result of the last installation of updates; None if there was none, or one is in progress.
        host_name: Its computer name, unless ``document`` has it; None if unknown.
    """

    name: str
    zone: str | None
    fault_domain: int | None
    size: str
    priority: Priority
    provisioning_state: ProvisioningState
    power_state: PowerState
    health: Health = Health.UNKNOWN
    created_at: datetime | None = None
    tags: Mapping[str, str] = field(default_factory=dict)
    resources: tuple[str, ...] = ()
    failure: Failure | None = None
    protected: bool = False
    document: Document | None = None
    extensions: tuple[Extension, ...] | None = None
    owned_resources: tuple[str, ...] = ()
    deletion_failure: Failure | None = None
    image_version: str | None = None
    maintenance_until: datetime | None = None
    is_patching: bool = False
    identity_ids: tuple[str, ...] | None = None
    unique_id: str | None = field(default=None, repr=False, compare=False)
    is_brief: bool = field(default=False, repr=False, compare=False)
    last_patches: PatchResult | None = None
    host_name: str | None = field(default=None, repr=False, compare=False)


@dataclass(frozen=True, slots=True)
class Lock:
    """An Azure resource lock. ``scope`` is the ARM id of the locked resource; everything below it is locked, too.

    ``is_known`` is False if the locks in the scope could not be read, so that there may be one. ``name`` and ``notes``
    are empty unless they are like those of ``providers.managed_locks``.
    """

    level: LockLevel
    scope: str
    is_known: bool = True
    name: str = ""
    notes: str = ""


@dataclass(frozen=True, slots=True)
class ScaleSet:
    """A scale set. Pass its ``etag`` to the next ``put_group``, so that no change by others is overwritten.

    ``location`` is empty if the cloud does not report it.
    """

    etag: str
    provisioning_state: ProvisioningState
    zones: tuple[str, ...]
    fault_domain_count: int
    tags: Mapping[str, str]
    flexible: bool = True
    single_placement_group: bool = False
    location: str = ""


class OrphanKind(StrEnum):
    """Kinds of resources that can remain after their VM is deleted, by Azure's names."""

    INTERFACE = "networkInterface"
    DISK = "disk"
    ADDRESS = "publicIPAddress"


@dataclass(frozen=True, slots=True)
class OrphanedResource:
    """A NIC, disk or public IP address that may have remained after its VM was deleted.

    Attributes:
        confirmed: Whether it was read by its id, which is always current. If not, ``used_by`` and ``owner_exists``
            are unknown.
        used_by: The resource that uses it or that it is reserved for; None if it is free.
        owner_exists: Whether a VM with the name given in the query exists, in this scale set or outside.
        created_at: Creation time of a disk; None for other kinds, for which Azure reports none.
        owner_created_at: Creation time of that VM and its OS disk; None if it is unknown or if the VM was created
            from an existing disk.
        os_disk: Whether it is a disk with an operating system.
        deleted_with_nic: Whether it is an address that the cloud deletes together with the VM of its NIC.
        deleted_vm: The VM with which the cloud should have deleted it. Set by the controller, not by providers.
        last_used_at: When a disk was last attached or detached; None if unknown, and for other kinds.
    """

    id: str
    kind: OrphanKind
    tags: Mapping[str, str] = field(default_factory=dict)
    confirmed: bool = False
    used_by: str | None = None
    owner_exists: bool = True
    created_at: datetime | None = None
    owner_created_at: datetime | None = None
    os_disk: bool = False
    deleted_with_nic: bool = False
    deleted_vm: str | None = None
    last_used_at: datetime | None = None

    @property
    def name(self) -> str:
        """Name of the resource: the last part of its id."""
        return self.id.rpartition("/")[2]


@dataclass(frozen=True, slots=True)
class ScaleSetSnapshot:
    """The state of a scale set at one moment.

    Attributes:
        scale_set: None if it does not exist.
        instances: All instances, or those that were requested by name.
        locks: All locks at, above and below the resource group; None if they could not be read.
        complete: Whether ``instances`` is the whole list. False if instances were requested by name.
        orphans: None if they were not requested or if the identity may not list them.
        list_requests: How many requests the list of instances took; None if the provider does not count them.
    """

    observed_at: datetime
    scale_set: ScaleSet | None
    instances: tuple[Instance, ...]
    locks: tuple[Lock, ...] | None
    complete: bool = True
    orphans: tuple[OrphanedResource, ...] | None = None
    list_requests: int | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True)
class ScaleSetRequest:
    """The wanted state of a scale set: always Flexible, without a VM profile, ``singlePlacementGroup`` false."""

    zones: tuple[str, ...]
    fault_domain_count: int
    tags: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class InstanceRequest:
    """An instance to create.

    Attributes:
        document: ARM ``properties`` of the VM (``storageProfile``, ``osProfile``, ``networkProfile`` and so on)
            without size, priority, zone and fault domain. ``extensions`` in it are ignored: install each with
            ``operate``.
        identity_ids: ARM ids of user-assigned identities.
    """

    name: str
    zone: str | None
    fault_domain: int | None
    size: str
    priority: Priority
    tags: Mapping[str, str]
    document: Document = field(repr=False)
    eviction_policy: str | None = None
    max_price: float | None = None
    identity_ids: tuple[str, ...] = ()


_POOL = "/backendaddresspools/"


def balancer_of(pool: str) -> str:
    """ARM id of the load balancer that a backend pool belongs to."""
    at = pool.lower().rfind(_POOL)
    return pool if at < 0 else pool[:at]


class Provider(Protocol):
    """A cloud. Methods raise the errors of ``providers.errors`` and no others."""

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Read the scale set, its instances and locks, and with ``leftovers`` also orphaned resources.

        Without ``names``, all instances are listed; the list may be outdated. With ``names``, each of these
        instances is read by name, which is always current; those that do not exist are left out.

        Raises an error if the list is incomplete. If only the locks cannot be read, they are None.
        """
        ...

    async def catalog(
        self, subscription: str, location: str, network: NetworkQuestion | None = None
    ) -> Catalog:
        """Read VM sizes, the fault domain limit and quotas; with ``network`` also these parts of the network.

        Parts of the network that cannot be read are left out and raise no error.
        """
        ...

    async def put_group(
        self, ref: ScaleSetRef, request: ScaleSetRequest, *, etag: str | None
    ) -> ScaleSet:
        """Create the scale set (``etag`` None), or change it if its etag is still ``etag``.

        Raises ``Conflict`` if it exists already or was changed since, and ``Rejected`` if the request is invalid.
        """
        ...

    async def create(self, ref: ScaleSetRef, request: InstanceRequest) -> None:
        """Start to create an instance. Raises ``Conflict`` if the name exists, and changes nothing then."""
        ...

    async def delete(self, ref: ScaleSetRef, names: Sequence[str]) -> None:
        """Start to delete these instances as one batch. Raises ``Rejected`` for an empty list."""
        ...

    async def operate(self, ref: ScaleSetRef, name: str, operation: Operation) -> None:
        """Start an operation on one instance: a power operation, patches, a change in place, or its deletion."""
        ...

    async def sweep(self, ref: ScaleSetRef, leftover: str, operation: SweepOperation) -> None:
        """Delete one orphaned resource or change its tags. ``leftover`` is its ARM id.

        Deleting one that does not exist succeeds; tagging it raises ``NotFound``. Raises ``Conflict`` while the
        resource is in use or reserved for its VM.
        """
        ...

    async def delete_group(self, ref: ScaleSetRef) -> None:
        """Delete the scale set. Raises ``Rejected`` while it has instances."""
        ...


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
