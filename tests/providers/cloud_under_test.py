"""The cloud behind a provider under test, as the provider contract uses it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from providers.base import OrphanKind, OrphanQuery
from tests.providers.region_setup import (
    SETTLE_SECONDS,
    VM_WITH_PUBLIC_IP,
    ZONAL,
    a_request,
    a_vm_document,
    run,
)

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.base import (
        Document,
        Instance,
        LockLevel,
        NetworkFacts,
        NetworkQuestion,
        OrphanedResource,
        Provider,
        ScaleSet,
        ScaleSetRef,
    )
    from providers.simulated.region import SimulatedRegion


class Cloud(Protocol):
    """A provider under test, and methods that control the cloud behind it."""

    ref: ScaleSetRef
    region: SimulatedRegion
    """Only for ``LifecycleContract`` and edited locks."""

    @property
    def provider(self) -> Provider:
        """The provider under test."""
        ...

    def advance(self, seconds: float) -> None:
        """Advance the cloud's clock."""
        ...

    def delay_list(self, seconds: float) -> None:
        """Delay the instance list by this time from now on."""
        ...

    def lose_response(self, *, applied: bool) -> None:
        """Lose the response to the next creation. ``applied``: whether the cloud carries it out."""
        ...

    def remove_capacity(self) -> None:
        """Remove the capacity of all zones from now on."""
        ...

    def limit_quota(self, vcpus: int) -> None:
        """Set the vCPU quota for the family of Standard_D2s_v5."""
        ...

    def add_lock(self, level: LockLevel, scope: str) -> None:
        """Add a lock."""
        ...

    def leave_orphans(self) -> None:
        """Make every later deletion leave NICs, disks and public addresses behind."""
        ...

    def set_network(self, resources: Sequence[str], subnets: Mapping[str, bool]) -> None:
        """Let only these resources and subnets exist. Each subnet has a NAT gateway or not."""
        ...

    def deallocate(self, name: str) -> None:
        """Stop and deallocate an instance."""
        ...

    def fail_extension(self, name: str) -> None:
        """Make the next installation of an extension fail."""
        ...


def create_scale_set(cloud: Cloud, names: Sequence[str] = ()) -> None:
    """Create the scale set and instances with these names, and wait until they are running."""
    run(cloud.provider.put_group(cloud.ref, ZONAL, etag=None))
    cloud.advance(SETTLE_SECONDS)
    for name in names:
        run(cloud.provider.create(cloud.ref, a_request(name)))
    cloud.advance(SETTLE_SECONDS)


def create_instance(cloud: Cloud, name: str, image: Document | None = None) -> Instance:
    """Create an instance with an image and in a backend pool, and return it when it is running."""
    run(cloud.provider.create(cloud.ref, a_request(name, document=a_vm_document(image))))
    cloud.advance(SETTLE_SECONDS)
    return list_instances(cloud)[name]


def list_instances(cloud: Cloud) -> dict[str, Instance]:
    """Return the listed instances by name."""
    return {each.name: each for each in run(cloud.provider.observe(cloud.ref)).instances}


def read_scale_set(cloud: Cloud) -> ScaleSet:
    """Return the scale set; fail if it does not exist."""
    scale_set = run(cloud.provider.observe(cloud.ref)).scale_set
    assert scale_set is not None
    return scale_set


def orphans_of_deleted_instance(cloud: Cloud) -> dict[OrphanKind, OrphanedResource]:
    """Delete an instance whose NIC, disk and public address remain, and return these as they are listed."""
    create_scale_set(cloud)
    request = a_request("web-000001", tags={"evenkeel-owner": "me"}, document=VM_WITH_PUBLIC_IP)
    run(cloud.provider.create(cloud.ref, request))
    cloud.advance(SETTLE_SECONDS)
    cloud.leave_orphans()
    run(cloud.provider.delete(cloud.ref, ["web-000001"]))
    cloud.advance(SETTLE_SECONDS)
    return list_orphans(cloud)


def list_orphans(cloud: Cloud, prefix: str = "web-") -> dict[OrphanKind, OrphanedResource]:
    """Return the listed orphaned resources whose names start with this prefix."""
    orphans = run(cloud.provider.observe(cloud.ref, (), OrphanQuery(prefix))).orphans
    assert orphans is not None
    return {one.kind: one for one in orphans}


def read_orphans(cloud: Cloud, *ids: str) -> dict[OrphanKind, OrphanedResource]:
    """Return orphaned resources of web-000001, read by id."""
    search = OrphanQuery(named=dict.fromkeys(ids, "web-000001"))
    orphans = run(cloud.provider.observe(cloud.ref, (), search)).orphans
    assert orphans is not None
    return {one.kind: one for one in orphans}


def read_network(cloud: Cloud, question: NetworkQuestion) -> NetworkFacts:
    """Return the catalog's facts about these network resources."""
    catalog = run(cloud.provider.catalog(cloud.ref.subscription, cloud.ref.location, question))
    assert catalog.network is not None
    return catalog.network
