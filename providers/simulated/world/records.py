"""What the region stores, as immutable values that can be saved to a file and loaded again.

Field names are part of the file format. Times are seconds since the region's start. ARM ids keep their case;
dictionaries of records use the id in lower case as key, because Azure ignores the case of ids.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from hashlib import blake2b

from providers.base import Health, LockLevel, Priority, ProvisioningState, ScaleSetRef
from providers.simulated.world.lifecycle import Phase


@dataclass(frozen=True, slots=True)
class Problem:
    """Why an operation failed after it was accepted: Azure's code and text, and the time of the failure."""

    code: str
    message: str
    at: float = 0.0


@dataclass(frozen=True, slots=True)
class PlannedFailure:
    """How a creation or start will fail: after phase ``after`` follows ``to`` instead of the usual phase.

    ``to`` None: phase ``after`` never ends. ``seconds`` replaces the duration of that phase.
    """

    after: Phase
    to: Phase | None
    problem: Problem | None = None
    seconds: float | None = None


@dataclass(frozen=True, slots=True)
class CurrentPhase:
    """The current phase, the time when it ends on its own (None: never), and its sequence number."""

    phase: Phase
    due: float | None = None
    turn: int = 0


@dataclass(frozen=True, slots=True)
class Resource:
    """A NIC or disk of a VM. ``kept``: its delete option keeps it when the VM is deleted."""

    id: str
    kept: bool


@dataclass(frozen=True, slots=True)
class ExtensionRecord:
    """An extension of a VM.

    Attributes:
        properties: As in the request, without secrets.
        due: When the installation ends, successfully or with ``problem``.
        again: Whether it was installed before.
        gone: When its removal ends; None if it is not being removed.
    """

    name: str
    properties: Mapping[str, object]
    due: float
    again: bool = False
    problem: Problem | None = None
    gone: float | None = None
    tags: Mapping[str, str] | None = None


@dataclass(frozen=True, slots=True)
class PastOperation:
    """A power operation or ``installPatches`` that was started on a VM, by its name in ARM."""

    operation: str
    at: float


@dataclass(frozen=True, slots=True)
class InstanceRecord:
    """A VM.

    Attributes:
        listed_from: When lists start to contain it.
        document: ARM properties as in the request, without secrets.
        health: What the application reports. Visible only while the Application Health extension is installed.
        batch: Number of the batch deletion that is deleting it.
        former: The phase to return to if that batch is cancelled.
        protected: Whether a protection policy forbids scale-in.
        image_version: The exact version of its image; None if that has no versions, and in older files.
        down_in: The backend pools in which its admin state is Down, in lower case.
        updating_until: When its last change of user data ends.
        custom_data_contains: The texts of the scenario's bad templates that its custom data contained.
    """

    ref: ScaleSetRef
    name: str
    zone: str | None
    fault_domain: int | None
    size: str
    priority: Priority
    created_at: float
    listed_from: float
    life: CurrentPhase
    document: Mapping[str, object] = field(repr=False)
    tags: Mapping[str, str] = field(default_factory=dict)
    resources: tuple[Resource, ...] = ()
    eviction_policy: str | None = None
    identity_ids: tuple[str, ...] = ()
    etag: int = 1
    fate: PlannedFailure | None = None
    problem: Problem | None = None
    health: Health = Health.HEALTHY
    extensions: tuple[ExtensionRecord, ...] = ()
    batch: int | None = None
    former: CurrentPhase | None = None
    protected: bool = False
    image_version: str | None = None
    operations: tuple[PastOperation, ...] = ()
    down_in: tuple[str, ...] = ()
    updating_until: float = 0.0
    custom_data_contains: tuple[str, ...] = ()

    @property
    def id(self) -> str:
        """ARM id of the VM."""
        return self.ref.instance_id(self.name)

    @property
    def key(self) -> str:
        """The id in lower case."""
        return self.id.lower()

    @property
    def unique_id(self) -> str:
        """Azure's ``vmId``. Another VM with the same name has another one."""
        digits = blake2b(f"{self.key}@{self.created_at}".encode(), digest_size=16).hexdigest()
        return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))


@dataclass(frozen=True, slots=True)
class DeletedInstance:
    """A deleted VM that lists still contain until ``until``."""

    record: InstanceRecord
    until: float


@dataclass(frozen=True, slots=True)
class OrphanRecord:
    """A NIC, disk or public IP address whose VM is deleted.

    Attributes:
        reserved_until: Azure reserves the NIC of a failed creation for its VM for 180 s.
        used_by: The NIC that a public IP address is attached to.
        created_at: Creation time of a disk; None for other kinds and in older files.
        deleted_with_nic: Whether it is an address that is deleted together with the VM of its NIC.
    """

    id: str
    instance_id: str
    since: float
    reserved_until: float = 0.0
    tags: Mapping[str, str] = field(default_factory=dict)
    used_by: str | None = None
    created_at: float | None = None
    deleted_with_nic: bool = False


@dataclass(frozen=True, slots=True)
class ScaleSetRecord:
    """A scale set. ``etag`` increases with each change.

    ``due`` is when the state ends on its own: Creating becomes Succeeded, Deleting removes the scale set.
    """

    ref: ScaleSetRef
    zones: tuple[str, ...]
    fault_domain_count: int
    tags: Mapping[str, str]
    state: ProvisioningState
    etag: int = 1
    due: float | None = None
    turn: int = 0
    created_at: float = 0.0
    is_uniform: bool = False

    @property
    def key(self) -> str:
        """The ARM id in lower case."""
        return self.ref.id.lower()

    @property
    def shown_etag(self) -> str:
        """The etag in Azure's format: a quoted number."""
        return f'"{self.etag}"'


@dataclass(frozen=True, slots=True)
class LockRecord:
    """A resource lock."""

    name: str
    level: LockLevel
    scope: str
    notes: str = ""
