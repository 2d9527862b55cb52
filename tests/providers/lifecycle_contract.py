"""Tests for providers that drain, repair and roll out: operations, backend pools and images.

Subclass ``LifecycleContract`` like ``ProviderContract``. The provider also needs ``TrafficControl``, ``ImageReader`` and
``ImageVersionReader``.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

import pytest

from providers.base import (
    Health,
    InstallExtension,
    InstallPatches,
    LockLevel,
    PowerOperation,
    ProvisioningState,
    RemoveExtension,
    SetUserData,
    TrafficChange,
)
from providers.errors import Conflict, Forbidden, Locked, NotFound, ProviderError, Rejected
from providers.images import ImageReader, ImageVersionReader
from providers.simulated.world.scenario import Cure, PoolFault, PoolProblem, RefusedChange
from providers.traffic import TrafficControl
from tests.providers.cloud_under_test import create_instance, create_scale_set, list_instances
from tests.providers.region_setup import BALANCER, GALLERY_IMAGE, IMAGES, POOL, a_request, run

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.base import Document, Instance, Operation
    from tests.providers.cloud_under_test import Cloud

VM, OTHER = "web-000001", "web-000002"
LONGEST_SECONDS = 300.0
IDENTITY = "Microsoft.ManagedIdentity/userAssignedIdentities/web"
AGENT = InstallExtension("agent", {"type": "Agent", "settings": {"level": "info"}})
VERSIONED = [kind for kind in IMAGES if kind != "managed"]


def start(cloud: Cloud, *names: str) -> None:
    """Create the scale set with instances in the backend pool."""
    create_scale_set(cloud)
    for name in names:
        create_instance(cloud, name)


def carry_out(cloud: Cloud, operation: Operation) -> tuple[Instance, Instance]:
    """Return the first instance during an operation and after it."""
    run(cloud.provider.operate(cloud.ref, VM, operation))
    during = list_instances(cloud)[VM]
    cloud.advance(LONGEST_SECONDS)
    return during, list_instances(cloud)[VM]


def traffic(cloud: Cloud) -> Mapping[str, bool]:
    """Return the admin states of all instances in the backend pool."""
    assert isinstance(cloud.provider, TrafficControl)
    return run(cloud.provider.traffic(cloud.ref, POOL, list(list_instances(cloud).values())))


def change_traffic(cloud: Cloud, stop: Sequence[str] = (), restore: Sequence[str] = ()) -> None:
    """Stop and restore the traffic of these instances."""
    assert isinstance(cloud.provider, TrafficControl)
    found = list_instances(cloud)
    stopped, restored = ({name: found[name].resources for name in one} for one in (stop, restore))
    run(cloud.provider.change_traffic(cloud.ref, TrafficChange(POOL, stopped, restored)))


def exists(cloud: Cloud, image: Document) -> bool | None:
    """Return whether an image exists."""
    assert isinstance(cloud.provider, ImageReader)
    return run(cloud.provider.image_exists(cloud.ref, image))


def with_version(image: Document, version: str) -> Document:
    """Return the reference to one version of an image."""
    if "publisher" in image:
        return {**image, "version": version}
    ((key, image_id),) = image.items()
    return {key: f"{str(image_id).removesuffix('/Versions/latest')}/versions/{version}"}


class LifecycleContract:
    """What drain, repair and rollouts need from a provider."""

    @pytest.mark.parametrize("operation", [PowerOperation.REIMAGE, InstallPatches("Linux")])
    def test_operations_take_time(self, cloud: Cloud, operation: Operation) -> None:
        """An instance is Updating during a reimage or patches, and refuses other operations."""
        start(cloud, VM)
        run(cloud.provider.operate(cloud.ref, VM, operation))
        during = list_instances(cloud)[VM]
        with pytest.raises(Conflict, match="another operation"):
            run(cloud.provider.operate(cloud.ref, VM, PowerOperation.RESTART))
        cloud.advance(LONGEST_SECONDS)
        found = [
            (one.provisioning_state, one.is_patching) for one in (during, list_instances(cloud)[VM])
        ]
        is_patch = isinstance(operation, InstallPatches)
        assert found == [("Updating", is_patch), ("Succeeded", False)]
        assert cloud.region.operations_of(VM) == ("installPatches" if is_patch else "reimage",)

    def test_deallocated_instance_refuses(self, cloud: Cloud) -> None:
        """A deallocated instance cannot be restarted, redeployed or patched."""
        start(cloud, VM)
        carry_out(cloud, PowerOperation.DEALLOCATE)
        for operation in (PowerOperation.RESTART, PowerOperation.REDEPLOY, InstallPatches("Linux")):
            with pytest.raises(Conflict, match="deallocated"):
                carry_out(cloud, operation)

    def test_read_only_lock_refuses_everything(self, cloud: Cloud) -> None:
        """A ReadOnly lock blocks operations, changes in place and changes of a pool."""
        start(cloud, VM)
        cloud.add_lock(LockLevel.READ_ONLY, cloud.ref.resource_group_id)
        for operation in (
            PowerOperation.REIMAGE,
            InstallPatches("Linux"),
            SetUserData("YQ=="),
            RemoveExtension("agent"),
        ):
            with pytest.raises(Locked):
                carry_out(cloud, operation)
        with pytest.raises(Locked):
            change_traffic(cloud, stop=[VM])

    def test_restart_cures(self, cloud: Cloud) -> None:
        """An unhealthy instance shows no health during its restart, and is healthy afterwards."""
        start(cloud, VM)
        cloud.region.make_unhealthy(VM, cured_by=Cure.RESTART)
        _, before = carry_out(cloud, InstallExtension("health", {"type": "ApplicationHealthLinux"}))
        found = [one.health for one in (before, *carry_out(cloud, PowerOperation.RESTART))]
        assert found == [Health.UNHEALTHY, Health.UNKNOWN, Health.HEALTHY]

    @pytest.mark.parametrize(
        "operation", [PowerOperation.PERFORM_MAINTENANCE, PowerOperation.REDEPLOY]
    )
    def test_maintenance_ends_on_new_host(self, cloud: Cloud, operation: Operation) -> None:
        """An offer of maintenance is shown until the instance has moved; then maintenance is refused."""
        start(cloud, VM)
        cloud.region.offer_maintenance(VM)
        end = cloud.region.clock.now + timedelta(days=7)
        assert [one.maintenance_until for one in carry_out(cloud, operation)] == [end, None]
        with pytest.raises(Rejected, match="not eligible"):
            carry_out(cloud, PowerOperation.PERFORM_MAINTENANCE)

    def test_identities_are_shown(self, cloud: Cloud) -> None:
        """The list shows the user-assigned identities of an instance, and that another one has none."""
        start(cloud, OTHER)
        ids = (f"{cloud.ref.resource_group_id}/providers/{IDENTITY}",)
        run(cloud.provider.create(cloud.ref, replace(a_request(VM), identity_ids=ids)))
        cloud.advance(LONGEST_SECONDS)
        found = list_instances(cloud)
        assert (found[VM].identity_ids, found[OTHER].identity_ids) == (ids, ())

    def test_user_data_changes_in_place(self, cloud: Cloud) -> None:
        """User data is set and removed while the instance runs, and is never shown."""
        start(cloud, VM)
        for user_data, stored in (("aHVzaA==", "aHVzaA=="), ("", None)):
            during, after = carry_out(cloud, SetUserData(user_data))
            record = cloud.region.vm(VM)
            assert record is not None
            assert record.document.get("userData") == stored
            assert (during.provisioning_state, during.power_state) == ("Updating", "running")
            assert after.provisioning_state is ProvisioningState.SUCCEEDED
            assert "aHVzaA" not in repr((after, record, SetUserData(user_data)))

    def test_extensions_change_in_place(self, cloud: Cloud) -> None:
        """An extension is replaced by its next installation, and removing it twice succeeds."""
        start(cloud, VM)
        carry_out(cloud, AGENT)
        carry_out(cloud, InstallExtension("agent", {"type": "Agent"}))
        record = cloud.region.vm(VM)
        assert record is not None
        assert [one.properties for one in record.extensions] == [{"type": "Agent"}]
        for _ in range(2):
            assert not carry_out(cloud, RemoveExtension("agent"))[1].extensions

    def test_change_in_place_is_refused(self, cloud: Cloud) -> None:
        """A change in place that the cloud does not allow is rejected with its code."""
        start(cloud, VM)
        cloud.region.add(RefusedChange())
        carry_out(cloud, AGENT)
        for operation in (SetUserData("YQ=="), AGENT, RemoveExtension("agent")):
            with pytest.raises(Rejected, match="PropertyChangeNotAllowed"):
                carry_out(cloud, operation)

    def test_traffic_stops_and_returns(self, cloud: Cloud) -> None:
        """A change affects only the named instances, and ignores those outside the pool."""
        start(cloud, VM, OTHER)
        run(cloud.provider.create(cloud.ref, a_request("web-000003")))
        assert traffic(cloud) == {VM: True, OTHER: True}
        change_traffic(cloud, stop=[VM, "web-000003"])
        assert [cloud.region.gets_connections(name) for name in (VM, OTHER)] == [False, True]
        change_traffic(cloud, stop=[OTHER])
        assert traffic(cloud) == {VM: False, OTHER: False}
        change_traffic(cloud, restore=[VM])
        assert traffic(cloud) == {VM: True, OTHER: False}

    @pytest.mark.parametrize(
        ("problem", "error"),
        [(PoolProblem.NO_PROBE, Rejected), (PoolProblem.WRITE_FORBIDDEN, Forbidden)],
    )
    def test_pool_refuses_a_change(
        self, cloud: Cloud, problem: PoolProblem, error: type[ProviderError]
    ) -> None:
        """Without a probe or the permission, traffic cannot be stopped, but it can be read."""
        start(cloud, VM)
        cloud.region.add(PoolFault(problem, "web"))
        with pytest.raises(error):
            change_traffic(cloud, stop=[VM])
        change_traffic(cloud, restore=[VM])
        assert traffic(cloud) == {VM: True}

    @pytest.mark.parametrize(
        ("problem", "error"), [(PoolProblem.MISSING, NotFound), (PoolProblem.FORBIDDEN, Forbidden)]
    )
    def test_pool_cannot_be_read(
        self, cloud: Cloud, problem: PoolProblem, error: type[ProviderError]
    ) -> None:
        """A pool that is missing or may not be read is an error, not an empty answer."""
        start(cloud, VM)
        cloud.region.add(PoolFault(problem, f"{BALANCER}/backendAddressPools/WEB"))
        with pytest.raises(error):
            traffic(cloud)

    @pytest.mark.parametrize("kind", VERSIONED)
    def test_image_versions(self, cloud: Cloud, kind: str) -> None:
        """An instance keeps the version that was the latest; a deleted version cannot be used."""
        start(cloud)
        latest, second = IMAGES[kind], with_version(IMAGES[kind], "2.0.0")
        first = create_instance(cloud, VM, latest).image_version
        cloud.region.publish_image("2.0.0")
        assert create_instance(cloud, OTHER, latest).image_version == "2.0.0"
        assert list_instances(cloud)[VM].image_version == first not in {None, "2.0.0"}
        assert exists(cloud, second) is True
        cloud.region.delete_image("2.0.0")
        assert (exists(cloud, second), exists(cloud, latest)) == (False, True)
        with pytest.raises(NotFound, match=r"(Platform|Gallery)ImageNotFound"):
            create_instance(cloud, "web-000003", second)

    @pytest.mark.parametrize("kind", VERSIONED)
    def test_listed_versions(self, cloud: Cloud, kind: str) -> None:
        """The versions of an image include a new one, and no longer a deleted one; a managed image has none."""
        assert isinstance(cloud.provider, ImageVersionReader)
        # The emulator lists the versions of a private gallery only if it has that gallery.
        cloud.region.use(replace(cloud.region.scenario, resources=(GALLERY_IMAGE,)))
        read = partial(cloud.provider.image_versions, cloud.ref)
        (first,) = run(read(IMAGES[kind]))
        cloud.region.publish_image("30.0.0")
        cloud.region.publish_image("30.0.1")
        assert set(run(read(IMAGES[kind]))) == {first, "30.0.0", "30.0.1"}
        cloud.region.delete_image("30.0.0")
        assert set(run(read(IMAGES[kind]))) == {first, "30.0.1"}
        assert run(read(IMAGES["managed"])) is None

    @pytest.mark.parametrize("kind", IMAGES)
    def test_deleted_image(self, cloud: Cloud, kind: str) -> None:
        """An image of any kind exists until it is deleted; a reference without an image is unknown."""
        assert exists(cloud, IMAGES[kind]) is True
        cloud.region.delete_image()
        assert (exists(cloud, IMAGES[kind]), exists(cloud, {})) == (False, None)
