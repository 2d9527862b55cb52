"""Models that validate an observation document and convert it to the controller's values.

Fields that the provider may not report are optional. Fields that a plan needs are required, so that a misspelled key is
an error.
"""

from __future__ import annotations

from collections import Counter
from datetime import UTC, date, datetime
from typing import Annotated, Self

from pydantic import AfterValidator, AwareDatetime, Field, JsonValue, model_validator

from controller.core.model.observed import BackendPool, Serials
from controller.formats.documents.old_set_shape import OldSetShape  # noqa: TC001 -- for pydantic
from controller.formats.documents.reading import Shape
from controller.formats.documents.slot_entries import SlotResourceShape  # noqa: TC001 -- pydantic looks for it
from providers.base import (
    BalancerFacts,
    Catalog,
    Extension,
    Failure,
    Health,
    Instance,
    Lock,
    LockLevel,
    NatRule,
    NetworkFacts,
    OrphanedResource,
    OrphanKind,
    PowerState,
    Priority,
    ProvisioningState,
    Quota,
    ScaleSet,
    SizeFacts,
    SubnetFacts,
)
from providers.patches import PatchResult

_FIRST_YEAR, _LAST_YEAR = 1970, 2199


_MAX_OPEN_SERIALS = 10_000
"""Ten times the size limit of a scale set. Each open number is looked up, so a typing error must not take forever."""
_MAX_FAULT_DOMAINS = 100
"""Far more than Azure has. A plan lists every fault domain, so a typing error must not fill the memory."""


def _plausible(moment: datetime) -> datetime:
    """Return a time in UTC. Implausible years are errors; adding a duration to them could overflow."""
    if not _FIRST_YEAR <= moment.year <= _LAST_YEAR:
        raise ValueError(f"expected a time between {_FIRST_YEAR} and {_LAST_YEAR}, found {moment}")
    return moment.astimezone(UTC)


Moment = Annotated[AwareDatetime, AfterValidator(_plausible)]
Text = Annotated[str, Field(min_length=1)]
Count = Annotated[int, Field(ge=0)]


class LockShape(Shape):
    """A lock, with its level and the ARM id of the locked resource."""

    level: LockLevel
    scope: Text
    is_known: bool = True
    name: str = ""
    notes: str = ""

    def value(self) -> Lock:
        """Return the controller's value."""
        return Lock(self.level, self.scope, self.is_known, self.name, self.notes)


class FailureShape(Shape):
    """The error of the last operation."""

    code: str
    message: str
    at: Moment | None = None

    def value(self) -> Failure:
        """Return the controller's value."""
        return Failure(self.code, self.message, self.at)


class ExtensionShape(Shape):
    """An extension. ``state`` is absent if the provider did not report it."""

    name: Text
    state: ProvisioningState | None = None
    failure: FailureShape | None = None

    def value(self) -> Extension:
        """Return the controller's value."""
        return Extension(self.name, self.state, self.failure.value() if self.failure else None)


class PatchesShape(Shape):
    """The result of the last installation of patches. Numbers that the provider did not report are absent."""

    status: Text
    started_at: Moment | None = None
    installed: Count | None = None
    failed: Count | None = None
    pending: Count | None = None
    excluded: Count | None = None
    not_selected: Count | None = None
    error: str = ""

    def value(self) -> PatchResult:
        """Return the controller's value."""
        return PatchResult(**dict(self))


class InstanceShape(Shape):
    """One VM. ``owned`` false: not managed by Evenkeel.

    Without ``fingerprint`` that of ``evenkeel-template`` is used, and without a tag the VM counts as up to date. If ``extensions`` is
    absent, its extensions are unknown, and no extension is installed.
    """

    name: Text
    zone: Text | None = None
    fault_domain: Count | None = None
    size: Text
    priority: Priority
    provisioning_state: ProvisioningState
    power_state: PowerState
    health: Health | None = None
    created_at: Moment | None = None
    owned: bool = True
    tags: dict[str, str] = Field(default_factory=dict)
    fingerprint: str | None = None
    listed: bool = True
    protected: bool = False
    resources: tuple[str, ...] = ()
    failure: FailureShape | None = None
    extensions: tuple[ExtensionShape, ...] | None = None
    document: dict[str, JsonValue] | None = None
    identities: tuple[str, ...] | None = None
    image_version: str | None = None
    maintenance_until: Moment | None = None
    patching: bool = False
    last_patches: PatchesShape | None = None

    def value(self) -> Instance:
        """Return the controller's value."""
        return Instance(
            name=self.name,
            zone=self.zone,
            fault_domain=self.fault_domain,
            size=self.size,
            priority=self.priority,
            provisioning_state=self.provisioning_state,
            power_state=self.power_state,
            health=self.health or Health.UNKNOWN,
            created_at=self.created_at,
            tags=self.tags,
            resources=self.resources,
            failure=self.failure.value() if self.failure else None,
            protected=self.protected,
            document=self.document,
            identity_ids=self.identities,
            image_version=self.image_version,
            maintenance_until=self.maintenance_until,
            is_patching=self.patching,
            last_patches=self.last_patches.value() if self.last_patches else None,
            extensions=None
            if self.extensions is None
            else tuple(extension.value() for extension in self.extensions),
        )


class SerialsShape(Shape):
    """Serial numbers. Those from ``floor`` up to, but not including, ``next`` are open."""

    floor: Annotated[int, Field(ge=1)]
    next: Annotated[int, Field(ge=1)]

    @model_validator(mode="after")
    def _in_order(self) -> Self:
        if self.next < self.floor:
            raise ValueError(f"next ({self.next}) is less than floor ({self.floor})")
        if self.next - self.floor > _MAX_OPEN_SERIALS:
            raise ValueError(f"more than {_MAX_OPEN_SERIALS} numbers between floor and next")
        return self

    def value(self) -> Serials:
        """Return the controller's value."""
        return Serials(self.floor, self.next)


class GroupShape(Shape):
    """The properties of the scale set that a plan needs."""

    etag: str = ""
    provisioning_state: ProvisioningState = ProvisioningState.SUCCEEDED
    zones: tuple[Text, ...] = ()
    fault_domain_count: Annotated[int, Field(ge=1, le=_MAX_FAULT_DOMAINS)] = 1
    tags: dict[str, str] = Field(default_factory=dict)
    flexible: bool = True
    single_placement_group: bool = False
    location: str = ""

    def value(self) -> ScaleSet:
        """Return the controller's value."""
        return ScaleSet(
            etag=self.etag,
            provisioning_state=self.provisioning_state,
            zones=self.zones,
            fault_domain_count=self.fault_domain_count,
            tags=self.tags,
            flexible=self.flexible,
            single_placement_group=self.single_placement_group,
            location=self.location,
        )


class SizeShape(Shape):
    """The properties of one VM size and its availability to the subscription."""

    family: str
    vcpus: Count
    memory_gib: float
    zones: frozenset[Text] = frozenset()
    architecture: str = "x64"
    spot: bool = True
    premium_storage: bool = True
    accelerated_networking: bool = True
    memory_preserving: bool = True
    restricted_zones: frozenset[Text] = frozenset()
    unavailable: str | None = None
    retires_on: date | None = None

    def value(self, name: str) -> SizeFacts:
        """Return the controller's value."""
        return SizeFacts(name=name, **dict(self))


class QuotaShape(Shape):
    """A quota and its usage in vCPUs."""

    limit: Count
    used: Count


class SubnetShape(Shape):
    """The outbound connections of a subnet. ``freeAddresses`` null: unknown."""

    nat_gateway: bool
    route_table: bool = False
    free_addresses: Count | None = None


class NatRuleShape(Shape):
    """An inbound NAT rule."""

    name: Text
    pool: str = ""
    ports: Count = 0
    used: Count = 0


class BalancerShape(Shape):
    """A load balancer with the ids of its backend pools."""

    standard: bool
    outbound: bool
    backend_pools: frozenset[Text] = frozenset()
    nat_rules: tuple[NatRuleShape, ...] = ()


class NetworkShape(Shape):
    """Subnets and load balancers by ARM id."""

    subnets: dict[str, SubnetShape] = Field(default_factory=dict)
    load_balancers: dict[str, BalancerShape] = Field(default_factory=dict)
    missing: frozenset[Text] = frozenset()

    def value(self) -> NetworkFacts:
        """Return the controller's value."""
        return NetworkFacts(
            subnets={
                name.lower(): SubnetFacts(**dict(facts)) for name, facts in self.subnets.items()
            },
            balancers={
                name.lower(): BalancerFacts(
                    facts.standard,
                    facts.outbound,
                    frozenset(pool.lower() for pool in facts.backend_pools),
                    tuple(NatRule(**dict(one)) for one in facts.nat_rules),
                )
                for name, facts in self.load_balancers.items()
            },
            missing=frozenset(one.lower() for one in self.missing),
        )


class CatalogShape(Shape):
    """VM sizes and quotas of one region."""

    location: Text
    max_fault_domains: Annotated[int, Field(ge=1)]
    sizes: dict[str, SizeShape] = Field(default_factory=dict)
    quotas: dict[str, QuotaShape] = Field(default_factory=dict)
    network: NetworkShape | None = None
    unread: tuple[str, ...] = ()

    def value(self) -> Catalog:
        """Return the controller's value."""
        return Catalog(
            location=self.location,
            max_fault_domains=self.max_fault_domains,
            sizes={name: facts.value(name) for name, facts in self.sizes.items()},
            quotas={
                name: Quota(name, quota.limit, quota.used) for name, quota in self.quotas.items()
            },
            network=self.network.value() if self.network else None,
            unread=self.unread,
        )


class OrphanShape(Shape):
    """An orphaned NIC, disk or public IP address. It is deleted only if it is ``confirmed`` and has a ``deletedVm``."""

    id: Text
    kind: OrphanKind
    tags: dict[str, str] = Field(default_factory=dict)
    confirmed: bool = False
    used_by: str | None = None
    owner_exists: bool = True
    created_at: Moment | None = None
    owner_created_at: Moment | None = None
    os_disk: bool = False
    deleted_with_nic: bool = False
    deleted_vm: str | None = None
    last_used_at: Moment | None = None

    def value(self) -> OrphanedResource:
        """Return the controller's value."""
        return OrphanedResource(**dict(self))


class BackendPoolShape(Shape):
    """Whether a backend pool sends new connections to each VM, or the ``error`` because of which that is unknown."""

    enabled: dict[str, bool]
    error: str = ""
    lasting: bool = False

    def value(self) -> BackendPool:
        """Return the controller's value."""
        return BackendPool(self.enabled, self.error, self.lasting)


class FleetShape(Shape):
    """One fleet. ``locks`` is absent if there are none, and null if they could not be read.

    ``leftovers`` is absent if orphaned resources were not searched; then none is deleted.
    """

    exists: bool
    instances: tuple[InstanceShape, ...] | None = None
    locks: tuple[LockShape, ...] | None = ()
    serials: SerialsShape | None = None
    reserved_at: Moment | None = None
    group: GroupShape | None = None
    catalog: CatalogShape | None = None
    leftovers: tuple[OrphanShape, ...] | None = None
    backend_pools: dict[str, BackendPoolShape] = Field(default_factory=dict)
    missing_images: frozenset[Text] = frozenset()
    old_set: OldSetShape | None = None
    old_set_error: str | None = None
    templates_error: str = ""
    slots: dict[str, tuple[SlotResourceShape, ...]] = Field(default_factory=dict)

    @model_validator(mode="after")
    def _possible(self) -> Self:
        if not self.exists and (self.instances or self.group):
            raise ValueError("exists is false, but there are instances or a group")
        # Unknown is not empty: a scale set without VMs needs an empty list.
        if self.exists and self.instances is None:
            raise ValueError("instances is missing; use [] for a scale set without VMs")
        names = Counter(instance.name.lower() for instance in self.instances or ())
        for name, count in names.items():
            if count > 1:
                raise ValueError(f"VM {name} is listed {count} times")
        return self


class ObservationShape(Shape):
    """The whole document."""

    format_version: str
    observed_at: Moment
    fleets: dict[str, FleetShape]
