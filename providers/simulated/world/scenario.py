"""Scenarios of a simulated region: limits, delays and faults, at times that count from the region's start.

These classes define the fields of scenario files (in camelCase there). All fields have defaults; without a scenario
nothing fails. Times and durations are in seconds.

They are pydantic's dataclasses, because programs that build a scenario may pass fields by position.
"""

from collections.abc import Mapping
from dataclasses import field, replace
from enum import StrEnum
from math import inf
from typing import Annotated, Any

from pydantic import Field
from pydantic.dataclasses import dataclass

from providers.base import Health, LockLevel, PowerOperation, Priority
from providers.simulated.world.companions import FailedProbe, NatRange, ServiceFault
from providers.simulated.world.scenario_fields import SCENARIO_CONFIG, Count, Seconds


class DeleteUnderLock(StrEnum):
    """Whether a batch deletion ignores CanNotDelete locks.

    ``ALLOW`` is the more dangerous behaviour, and Azure's likely one: locks apply to HTTP methods, and the batch
    deletion is a POST (azure-libraries-for-net#523).
    """

    ALLOW = "allow"
    REFUSE = "refuse"


class Call(StrEnum):
    """Calls that can be made to fail: those of the provider interface, and ARM's status requests of operations."""

    OBSERVE = "observe"
    CATALOG = "catalog"
    PUT_GROUP = "putGroup"
    CREATE = "create"
    DELETE = "delete"
    OPERATE = "operate"
    SWEEP = "sweep"
    DELETE_GROUP = "deleteGroup"
    POLL = "poll"
    TRAFFIC = "traffic"


class CallFailure(StrEnum):
    """How a call fails. Only after ``OUTCOME_UNKNOWN`` a change may have been made."""

    THROTTLED = "throttled"
    TRANSIENT = "transient"
    SERVER_ERROR = "serverError"
    OUTCOME_UNKNOWN = "outcomeUnknown"
    FORBIDDEN = "forbidden"


class Allocation(StrEnum):
    """Azure's codes for missing capacity. ``SKU_NOT_AVAILABLE`` is returned at once, the others after acceptance."""

    SKU_NOT_AVAILABLE = "SkuNotAvailable"
    ALLOCATION_FAILED = "AllocationFailed"
    ZONAL = "ZonalAllocationFailed"
    OVERCONSTRAINED = "OverconstrainedAllocationRequest"
    OVERCONSTRAINED_ZONAL = "OverconstrainedZonalAllocationRequest"


class CreationOutcome(StrEnum):
    """How a creation fails after it was accepted."""

    ALLOCATION_FAILED = "AllocationFailed"
    OS_TIMED_OUT = "OSProvisioningTimedOut"
    EXTENSION_FAILED = "VMExtensionProvisioningError"
    STUCK = "stuck"


class TemplateOutcome(StrEnum):
    """What happens to the VMs of a bad template."""

    NEVER_HEALTHY = "neverHealthy"
    BECOMES_UNHEALTHY = "becomesUnhealthy"
    PROVISIONING_FAILS = "provisioningFails"


class Cure(StrEnum):
    """What makes an unhealthy VM healthy again: any boot, another host, or a new OS disk."""

    RESTART = "restart"
    REDEPLOY = "redeploy"
    REIMAGE = "reimage"


class PoolProblem(StrEnum):
    """Why the admin state in a backend pool cannot be used."""

    NO_PROBE = "noProbe"
    WRITE_FORBIDDEN = "writeForbidden"
    FORBIDDEN = "forbidden"
    MISSING = "missing"


class InPlace(StrEnum):
    """What can be changed on a VM that keeps running, besides tags."""

    USER_DATA = "userData"
    EXTENSIONS = "extensions"


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class CapacityLimit:
    """Capacity for at most ``instances`` VMs of this zone, size and priority. Fields that are not set match all.

    ``failure`` None: the error code depends on zone and priority, as in Azure.
    """

    instances: Count
    zone: str | None = None
    size: str | None = None
    priority: Priority | None = None
    since: Seconds = 0.0
    until: Seconds = inf
    failure: Allocation | None = None


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class NotOffered:
    """A size that the subscription cannot use in these zones, or in the whole region if there are none."""

    size: str
    zones: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class ZoneOutage:
    """A zone outage: no VM can be created in the zone, and existing ones show no power state."""

    zone: str
    since: Seconds = 0.0
    until: Seconds = inf


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class Window:
    """A period of time."""

    since: Seconds = 0.0
    until: Seconds = inf


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class Eviction:
    """The eviction of Spot VMs: all that match, or the oldest ``count`` of them."""

    at: Seconds
    zone: str | None = None
    size: str | None = None
    instance: str | None = None
    count: Count | None = None


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class CallFault:
    """A call that fails ``times`` times, after ``skip`` successful ones and not before ``at``.

    ``applied``: whether a call with an unknown outcome was carried out.
    """

    call: Call
    error: CallFailure
    times: Count = 1
    skip: Count = 0
    at: Seconds = 0.0
    instance: str | None = None
    retry_after: Seconds = 30.0
    applied: bool = False


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class CreationFault:
    """Creations that fail after they were accepted: ``times`` of those that match, after ``skip`` successful ones."""

    outcome: CreationOutcome
    times: Count = 1
    skip: Count = 0
    at: Seconds = 0.0
    instance: str | None = None
    zone: str | None = None
    size: str | None = None


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class ExtensionFault:
    """Installations of extensions that fail: ``times`` of those that match, after ``skip``. The VM keeps running."""

    extension: str | None = None
    instance: str | None = None
    times: Count = 1
    skip: Count = 0
    at: Seconds = 0.0


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class DeletionFault:
    """Deletions that leave NICs, disks and addresses behind, whatever their delete options.

    This affects ``times`` of those that match, after ``skip``.
    """

    times: Count = 1
    skip: Count = 0
    at: Seconds = 0.0
    instance: str | None = None


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class LockFault:
    """An Azure lock on an ARM id or on the instance of that name, from ``at`` until ``until``.

    Exactly one of ``scope`` and ``instance`` is set.
    """

    level: LockLevel
    scope: str | None = None
    instance: str | None = None
    at: Seconds = 0.0
    until: Seconds = inf

    def __post_init__(self) -> None:
        if (self.scope is None) == (self.instance is None):
            raise ValueError("a lock needs either scope or instance")


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class ForeignInstance:
    """A VM that is created outside Evenkeel in a scale set: in the named one, or in each that exists."""

    at: Seconds
    name: str
    size: str = "Standard_D2s_v5"
    zone: str | None = None
    scale_set: str | None = None
    tags: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class ForeignEdit:
    """A change of an instance from outside Evenkeel. It waits until an instance of that name exists."""

    at: Seconds
    instance: str
    tags: Mapping[str, str | None] = field(default_factory=dict)
    operation: PowerOperation | None = None
    health: Health | None = None
    delete: bool = False
    detach_data_disks: bool = False
    protected: bool | None = None


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class KnownSubnet:
    """A subnet of a strict region, with or without outbound connectivity."""

    id: str
    nat_gateway: bool = True


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class BadTemplate:
    """VMs that do not work because of their image, or because their template contains a text.

    ``image`` is an exact version, or the name of an image with or without its version. ``after``: seconds from the
    creation or the last change in place until ``BECOMES_UNHEALTHY`` applies.
    """

    image: str | None = None
    contains: str | None = None
    outcome: TemplateOutcome = TemplateOutcome.NEVER_HEALTHY
    after: Seconds = 600.0
    since: Seconds = 0.0
    until: Seconds = inf

    def __post_init__(self) -> None:
        if not self.image and not self.contains:
            raise ValueError("a bad template needs image or contains")


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class HealthFault:
    """VMs that are unhealthy for a time: one, those of a zone, or all.

    ``after_restart``: only after the VM's first power operation or patch in that time.
    """

    instance: str | None = None
    zone: str | None = None
    since: Seconds = 0.0
    until: Seconds = inf
    cured_by: Cure | None = None
    after_restart: bool = False


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class PatchFault:
    """Installations of patches that begin in this time fail: on one VM, or on all."""

    instance: str | None = None
    since: Seconds = 0.0
    until: Seconds = inf


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class Maintenance:
    """Planned maintenance that is offered from ``at``: for one VM, or for those that exist at that time."""

    at: Seconds = 0.0
    instance: str | None = None
    zone: str | None = None
    duration: Annotated[float, Field(gt=0, le=365 * 86400)] = 7 * 86400.0


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class ImageChange:
    """A version of an image is published or deleted. Without ``version``, the whole image is deleted.

    ``image`` is ``publisher:offer:sku`` or an id without a version; None matches every image.
    """

    at: Seconds = 0.0
    image: str | None = None
    version: str | None = None
    delete: bool = False

    def __post_init__(self) -> None:
        if not self.version and not self.delete:
            raise ValueError("a change of an image needs version or delete")


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class PoolFault:
    """A backend pool whose admin states cannot be used. ``pool`` is its ARM id or name; None matches every pool."""

    problem: PoolProblem
    pool: str | None = None
    since: Seconds = 0.0
    until: Seconds = inf


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class RefusedChange:
    """Changes in place that fail with ``PropertyChangeNotAllowed``. New extensions can still be installed."""

    change: InPlace | None = None
    instance: str | None = None
    since: Seconds = 0.0
    until: Seconds = inf


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class MetricValue:
    """The value of a metric in Azure Monitor for a time, in every aggregation. Of several that match, the last counts.

    ``resource`` is an ARM id or its last part; None matches every resource. ``instance``: only for this value of the
    dimension ``VMName``. A minute is published ``delay`` after its end; until then it has no value, or 0 with
    ``zero_until_published``.
    """

    metric: str
    value: Annotated[float, Field(allow_inf_nan=False)]
    resource: str | None = None
    instance: str | None = None
    since: float = 0.0
    until: float = inf
    delay: Seconds = 120.0
    zero_until_published: bool = False


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class CommandOutput:
    """What a run command prints in the emulator, if its script contains a text. Of several that match, the first counts."""

    contains: str = ""
    instance: str | None = None
    stdout: str = ""
    stderr: str = ""
    exit_code: int = 0


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class Scenario:
    """The scenario of a region.

    Attributes:
        page_size: Number of rows on a page of the emulator's lists; 0 for Azure's number.
        empty_pages: Number of empty pages before the first row in the emulator's lists.
        quotas: Limits in vCPUs by quota name. Other families have ``default_quota``.
        startup: Time from the creation of a VM until its application is healthy, at least.
        strict: Only the listed ``resources`` and ``subnets`` exist. Otherwise everything exists that a request
            refers to.
    """

    list_lag: Seconds = 0.0
    page_size: Count = 0
    empty_pages: Count = 0
    delete_under_lock: DeleteUnderLock = DeleteUnderLock.ALLOW
    default_quota: Count = 100_000
    quotas: Mapping[str, Count] = field(default_factory=dict)
    capacity: tuple[CapacityLimit, ...] = ()
    not_offered: tuple[NotOffered, ...] = ()
    zone_outages: tuple[ZoneOutage, ...] = ()
    evictions: tuple[Eviction, ...] = ()
    failures: tuple[CallFault, ...] = ()
    creations: tuple[CreationFault, ...] = ()
    extensions: tuple[ExtensionFault, ...] = ()
    deletions: tuple[DeletionFault, ...] = ()
    locks: tuple[LockFault, ...] = ()
    locks_unreadable: tuple[Window, ...] = ()
    foreign_instances: tuple[ForeignInstance, ...] = ()
    foreign_edits: tuple[ForeignEdit, ...] = ()
    strict: bool = False
    resources: tuple[str, ...] = ()
    subnets: tuple[KnownSubnet, ...] = ()
    bad_templates: tuple[BadTemplate, ...] = ()
    unhealthy: tuple[HealthFault, ...] = ()
    maintenance: tuple[Maintenance, ...] = ()
    images: tuple[ImageChange, ...] = ()
    backend_pools: tuple[PoolFault, ...] = ()
    refused_changes: tuple[RefusedChange, ...] = ()
    metrics: tuple[MetricValue, ...] = ()
    metrics_forbidden: tuple[Window, ...] = ()
    services: tuple[ServiceFault, ...] = ()
    immutable_vaults: tuple[str, ...] = ()
    failed_probes: tuple[FailedProbe, ...] = ()
    nat_rules: tuple[NatRange, ...] = ()
    startup: Seconds = 0.0
    run_commands: tuple[CommandOutput, ...] = ()
    failed_patches: tuple[PatchFault, ...] = ()


Addition = (
    BadTemplate | HealthFault | Maintenance | ImageChange | PoolFault | RefusedChange | ZoneOutage
)
"""The parts of a scenario that have no state, so that they can be added to a running region."""

_FIELDS: Mapping[type, str] = {
    BadTemplate: "bad_templates",
    HealthFault: "unhealthy",
    Maintenance: "maintenance",
    ImageChange: "images",
    PoolFault: "backend_pools",
    RefusedChange: "refused_changes",
    ZoneOutage: "zone_outages",
}


def with_addition(scenario: Scenario, addition: Addition) -> Scenario:
    """The scenario with one more part."""
    name = _FIELDS[type(addition)]
    changed: dict[str, Any] = {name: (*getattr(scenario, name), addition)}
    return replace(scenario, **changed)
