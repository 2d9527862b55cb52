"""Tests that every provider must pass: the guarantees of ``providers.base``, by number.

To test a provider, subclass ``ProviderContract`` and add a fixture ``cloud``. In a new cloud the scale set
``cloud.ref`` does not exist. ``lifecycle_contract`` has the tests for drain, repair and rollouts.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from providers.base import (
    Extension,
    Health,
    InstallExtension,
    Lock,
    LockChange,
    LockLevel,
    NetworkQuestion,
    OrphanKind,
    PowerOperation,
    PowerState,
    ProvisioningState,
    SingleDelete,
    TagChange,
    balancer_of,
)
from providers.errors import Conflict, Locked, NotFound, OutcomeUnknown, QuotaExceeded, Rejected
from providers.managed_locks import managed_lock
from tests.providers.cloud_under_test import (
    create_scale_set,
    list_instances,
    list_orphans,
    orphans_of_deleted_instance,
    read_network,
    read_orphans,
    read_scale_set,
)
from tests.providers.region_setup import (
    SETTLE_SECONDS,
    VM_DOCUMENT,
    VM_WITH_PUBLIC_IP,
    ZONAL,
    a_request,
    run,
)

if TYPE_CHECKING:
    from providers.base import Document
    from tests.providers.cloud_under_test import Cloud

AGENT: Document = {
    "publisher": "Example.Agents",
    "type": "AgentLinux",
    "typeHandlerVersion": "1.0",
    "settings": {"level": "info"},
}


class ProviderContract:
    """The guarantees of every provider."""

    def test_missing_scale_set_is_none(self, cloud: Cloud) -> None:
        """A scale set that does not exist is None, with no instances and a complete list."""
        snapshot = run(cloud.provider.observe(cloud.ref))
        assert (snapshot.scale_set, snapshot.instances, snapshot.complete) == (None, (), True)

    def test_list_can_miss_new_instances(self, cloud: Cloud) -> None:
        """Guarantee 1: a new instance may be missing from the list, but is found by name."""
        create_scale_set(cloud)
        cloud.delay_list(60)
        run(cloud.provider.create(cloud.ref, a_request("web-000001")))
        by_name = run(cloud.provider.observe(cloud.ref, ["web-000001"]))
        assert "web-000001" not in list_instances(cloud)
        assert ([each.name for each in by_name.instances], by_name.complete) == (
            ["web-000001"],
            False,
        )

    def test_list_can_contain_deleted_instances(self, cloud: Cloud) -> None:
        """Guarantee 1: a deleted instance may still be listed, but is not found by name."""
        create_scale_set(cloud, ["web-000001"])
        cloud.delay_list(600)
        run(cloud.provider.delete(cloud.ref, ["web-000001"]))
        cloud.advance(SETTLE_SECONDS)
        by_name = run(cloud.provider.observe(cloud.ref, ["web-000001"]))
        assert "web-000001" in list_instances(cloud)
        assert by_name.instances == ()

    def test_missing_instances_are_left_out(self, cloud: Cloud) -> None:
        """Instances that do not exist are left out of the result, without an error."""
        create_scale_set(cloud, ["web-000001"])
        by_name = run(cloud.provider.observe(cloud.ref, ["web-000001", "web-000099"]))
        assert [each.name for each in by_name.instances] == ["web-000001"]

    def test_creation_is_asynchronous(self, cloud: Cloud) -> None:
        """Guarantee 2: a creation is accepted first and succeeds later."""
        create_scale_set(cloud)
        run(cloud.provider.create(cloud.ref, a_request("web-000001")))
        assert list_instances(cloud)["web-000001"].provisioning_state is ProvisioningState.CREATING
        cloud.advance(SETTLE_SECONDS)
        assert list_instances(cloud)["web-000001"].provisioning_state is ProvisioningState.SUCCEEDED
        assert list_instances(cloud)["web-000001"].power_state is PowerState.RUNNING

    def test_failed_creation_leaves_an_instance(self, cloud: Cloud) -> None:
        """Guarantee 2: an accepted creation that fails leaves an instance in state Failed, with the reason."""
        create_scale_set(cloud)
        cloud.remove_capacity()
        run(cloud.provider.create(cloud.ref, a_request("web-000001")))
        cloud.advance(SETTLE_SECONDS)
        failed = list_instances(cloud)["web-000001"]
        assert failed.provisioning_state is ProvisioningState.FAILED
        assert failed.failure is not None
        assert failed.failure.code == "ZonalAllocationFailed"

    def test_creation_changes_no_existing_instance(self, cloud: Cloud) -> None:
        """Guarantee 3: creating an existing instance raises Conflict and does not change it."""
        create_scale_set(cloud, ["web-000001"])
        before = list_instances(cloud)["web-000001"]
        with pytest.raises(Conflict):
            run(cloud.provider.create(cloud.ref, a_request("WEB-000001", zone="2")))
        assert list_instances(cloud) == {"web-000001": before}

    def test_delete_is_idempotent(self, cloud: Cloud) -> None:
        """Guarantee 3: deleting an instance that does not exist succeeds and does nothing."""
        create_scale_set(cloud, ["web-000001"])
        run(cloud.provider.delete(cloud.ref, ["web-000099"]))
        cloud.advance(SETTLE_SECONDS)
        assert list(list_instances(cloud)) == ["web-000001"]

    @pytest.mark.parametrize(("applied", "there"), [(True, ["web-000001"]), (False, [])])
    def test_outcome_can_be_unknown(self, cloud: Cloud, *, applied: bool, there: list[str]) -> None:
        """Guarantee 4: after OutcomeUnknown the instance may or may not exist."""
        create_scale_set(cloud)
        cloud.lose_response(applied=applied)
        with pytest.raises(OutcomeUnknown):
            run(cloud.provider.create(cloud.ref, a_request("web-000001")))
        by_name = run(cloud.provider.observe(cloud.ref, ["web-000001"]))
        assert [each.name for each in by_name.instances] == there

    def test_deletion_returns_on_acceptance(self, cloud: Cloud) -> None:
        """Guarantee 5: a deletion returns when it is accepted; the instance is deleted later."""
        create_scale_set(cloud, ["web-000001"])
        run(cloud.provider.delete(cloud.ref, ["web-000001"]))
        assert list_instances(cloud)["web-000001"].provisioning_state is ProvisioningState.DELETING
        cloud.advance(SETTLE_SECONDS)
        assert list_instances(cloud) == {}

    def test_only_named_instances_are_deleted(self, cloud: Cloud) -> None:
        """Guarantee 6: exactly the named instances are deleted, and name and zone are those of the request."""
        create_scale_set(cloud, ["web-000001", "web-000002", "web-000003"])
        run(cloud.provider.delete(cloud.ref, ["web-000002"]))
        cloud.advance(SETTLE_SECONDS)
        remaining = list_instances(cloud)
        assert {name: each.zone for name, each in remaining.items()} == {
            "web-000001": "1",
            "web-000003": "1",
        }

    def test_names_ignore_case(self, cloud: Cloud) -> None:
        """Names are compared without regard to case."""
        create_scale_set(cloud, ["web-000001"])
        run(cloud.provider.delete(cloud.ref, ["WEB-000001"]))
        cloud.advance(SETTLE_SECONDS)
        assert list_instances(cloud) == {}

    def test_times_are_utc(self, cloud: Cloud) -> None:
        """Times are timezone-aware datetimes in UTC."""
        create_scale_set(cloud, ["web-000001"])
        snapshot = run(cloud.provider.observe(cloud.ref))
        created = snapshot.instances[0].created_at
        assert created is not None
        assert [str(each.tzinfo) for each in (snapshot.observed_at, created)] == ["UTC", "UTC"]

    def test_existing_scale_set_conflicts(self, cloud: Cloud) -> None:
        """Without an etag, a write of an existing scale set raises Conflict."""
        create_scale_set(cloud)
        with pytest.raises(Conflict):
            run(cloud.provider.put_group(cloud.ref, ZONAL, etag=None))

    def test_outdated_etag_conflicts(self, cloud: Cloud) -> None:
        """A write with an outdated etag raises Conflict; one with the current etag succeeds."""
        create_scale_set(cloud)
        stale = read_scale_set(cloud).etag
        run(cloud.provider.put_group(cloud.ref, ZONAL, etag=stale))
        with pytest.raises(Conflict):
            run(cloud.provider.put_group(cloud.ref, ZONAL, etag=stale))

    def test_deletion_without_names_is_rejected(self, cloud: Cloud) -> None:
        """A deletion without names is rejected and deletes nothing."""
        create_scale_set(cloud, ["web-000001"])
        with pytest.raises(Rejected):
            run(cloud.provider.delete(cloud.ref, []))
        cloud.advance(SETTLE_SECONDS)
        assert list(list_instances(cloud)) == ["web-000001"]

    def test_only_empty_scale_set_is_deleted(self, cloud: Cloud) -> None:
        """A scale set is deleted only when it has no instances."""
        create_scale_set(cloud, ["web-000001"])
        with pytest.raises(Rejected):
            run(cloud.provider.delete_group(cloud.ref))
        run(cloud.provider.delete(cloud.ref, ["web-000001"]))
        cloud.advance(SETTLE_SECONDS)
        run(cloud.provider.delete_group(cloud.ref))
        cloud.advance(SETTLE_SECONDS)
        assert run(cloud.provider.observe(cloud.ref)).scale_set is None

    def test_instances_need_a_scale_set(self, cloud: Cloud) -> None:
        """Without the scale set, creating and deleting instances raises NotFound."""
        with pytest.raises(NotFound):
            run(cloud.provider.create(cloud.ref, a_request()))
        with pytest.raises(NotFound):
            run(cloud.provider.delete(cloud.ref, ["web-000001"]))

    def test_quota_error_names_the_quota(self, cloud: Cloud) -> None:
        """A creation above the quota raises QuotaExceeded with the quota's name."""
        create_scale_set(cloud)
        cloud.limit_quota(1)
        with pytest.raises(QuotaExceeded) as refusal:
            run(cloud.provider.create(cloud.ref, a_request()))
        assert refusal.value.quota == "standardDSv5Family"

    def test_catalog_counts_usage(self, cloud: Cloud) -> None:
        """The catalog has the size's facts and the number of vCPUs in use."""
        create_scale_set(cloud, ["web-000001", "web-000002"])
        catalog = run(cloud.provider.catalog(cloud.ref.subscription, cloud.ref.location))
        assert catalog.sizes["Standard_D2s_v5"].vcpus == 2
        assert catalog.quotas["standardDSv5Family"].used == 4
        assert catalog.max_fault_domains == 3

    def test_orphans_are_listed(self, cloud: Cloud) -> None:
        """Orphaned resources of a deleted VM are listed by name prefix; the disk has the VM's tags."""
        orphans = orphans_of_deleted_instance(cloud)
        assert set(orphans) == set(OrphanKind)
        assert all(one.name.lower().startswith("web-000001") for one in orphans.values())
        assert not any(one.confirmed for one in orphans.values())
        assert orphans[OrphanKind.DISK].tags == {"evenkeel-owner": "me"}
        assert orphans[OrphanKind.INTERFACE].tags == orphans[OrphanKind.ADDRESS].tags == {}
        assert list_orphans(cloud, "db-") == {}
        assert run(cloud.provider.observe(cloud.ref)).orphans is None

    def test_orphans_show_what_uses_them(self, cloud: Cloud) -> None:
        """A resource that is read by id shows what uses it and whether its VM exists."""
        create_scale_set(cloud)
        run(cloud.provider.create(cloud.ref, a_request("web-000001", document=VM_WITH_PUBLIC_IP)))
        cloud.advance(SETTLE_SECONDS)
        ids = [one.id for one in list_orphans(cloud).values()]
        in_use = read_orphans(cloud, *ids, f"{ids[0]}-no-such").values()
        assert [one.confirmed and one.owner_exists for one in in_use] == [True] * 3
        assert all(one.used_by for one in in_use)
        cloud.leave_orphans()
        run(cloud.provider.delete(cloud.ref, ["web-000001"]))
        cloud.advance(SETTLE_SECONDS)
        orphans = read_orphans(cloud, *ids)
        assert not any(one.owner_exists for one in orphans.values())
        free = {kind: one.used_by is None for kind, one in orphans.items()}
        assert free == {
            OrphanKind.INTERFACE: True,
            OrphanKind.DISK: True,
            OrphanKind.ADDRESS: False,
        }

    def test_orphans_are_tagged_and_deleted(self, cloud: Cloud) -> None:
        """Orphaned resources can be tagged and deleted; an address only after its NIC; repeating is harmless."""
        orphans = orphans_of_deleted_instance(cloud)
        sweep, ref = cloud.provider.sweep, cloud.ref
        for one in orphans.values():
            run(sweep(ref, one.id, TagChange({"seen": "1", "old": "2"})))
            run(sweep(ref, one.id, TagChange({"old": None})))
        tagged = read_orphans(cloud, *(one.id for one in orphans.values()))
        assert {one.tags["seen"] for one in tagged.values()} == {"1"}
        assert not any("old" in one.tags for one in tagged.values())
        assert tagged[OrphanKind.DISK].tags["evenkeel-owner"] == "me"
        assert list_orphans(cloud)[OrphanKind.INTERFACE].tags == {"seen": "1"}
        with pytest.raises(Conflict):
            run(sweep(ref, orphans[OrphanKind.ADDRESS].id, SingleDelete()))
        for kind in OrphanKind:
            for _ in range(2):
                run(sweep(ref, orphans[kind].id, SingleDelete()))
                cloud.advance(SETTLE_SECONDS)
        assert list_orphans(cloud) == {}
        with pytest.raises(NotFound):
            run(sweep(ref, orphans[OrphanKind.DISK].id, TagChange({"seen": "2"})))

    def test_resources_in_use_are_kept(self, cloud: Cloud) -> None:
        """Deleting a resource that a VM uses raises Conflict."""
        create_scale_set(cloud, ["web-000001"])
        for one in list_orphans(cloud).values():
            with pytest.raises(Conflict):
                run(cloud.provider.sweep(cloud.ref, one.id, SingleDelete()))

    def test_locked_orphans_are_kept(self, cloud: Cloud) -> None:
        """Deleting an orphaned resource with a lock raises Locked."""
        orphan = orphans_of_deleted_instance(cloud)[OrphanKind.INTERFACE]
        cloud.add_lock(LockLevel.CAN_NOT_DELETE, orphan.id)
        with pytest.raises(Locked):
            run(cloud.provider.sweep(cloud.ref, orphan.id, SingleDelete()))

    def test_catalog_contains_the_network(self, cloud: Cloud) -> None:
        """The catalog shows the requested subnets and load balancers, and which of them do not exist."""
        group = f"{cloud.ref.resource_group_id}/providers/Microsoft.Network"
        subnets = [f"{group}/virtualNetworks/Net/subnets/{name}" for name in ("a", "b", "c")]
        pools = [f"{group}/loadBalancers/{name}/backendAddressPools/p" for name in ("one", "two")]
        cloud.set_network([pools[0]], {subnets[0]: True, subnets[1]: False})
        network = read_network(cloud, NetworkQuestion(tuple(subnets), tuple(pools)))
        gateways = {name: facts.nat_gateway for name, facts in network.subnets.items()}
        assert gateways == {subnets[0].lower(): True, subnets[1].lower(): False}
        balancers = [balancer_of(pool).lower() for pool in pools]
        assert list(network.balancers) == balancers[:1]
        assert network.balancers[balancers[0]].pools == {pools[0].lower()}
        assert network.missing == {subnets[2].lower(), balancers[1]}

    def test_referenced_network_exists(self, cloud: Cloud) -> None:
        """The catalog shows subnets and load balancers before any instance refers to them."""
        group = f"{cloud.ref.resource_group_id}/providers/Microsoft.Network"
        subnet = f"{group}/virtualNetworks/net/subnets/web"
        pool = f"{group}/loadBalancers/lb/backendAddressPools/web"
        network = read_network(cloud, NetworkQuestion((subnet,), (pool,)))
        assert network.subnets[subnet.lower()].nat_gateway
        assert network.balancers[balancer_of(pool).lower()].pools == {pool.lower()}
        assert network.missing == frozenset()
        assert run(cloud.provider.catalog(cloud.ref.subscription, "westeurope")).network is None

    def test_tag_change_keeps_other_tags(self, cloud: Cloud) -> None:
        """A tag change sets the given tags, removes those that are None, and keeps the others."""
        create_scale_set(cloud, ["web-000001"])
        change = cloud.provider.operate
        run(change(cloud.ref, "web-000001", TagChange({"keep": "1", "old": "2"})))
        run(change(cloud.ref, "web-000001", TagChange({"old": None, "new": "3"})))
        assert list_instances(cloud)["web-000001"].tags == {"keep": "1", "new": "3"}

    def test_power_operations(self, cloud: Cloud) -> None:
        """An instance can be stopped, started and restarted, and shows it."""
        create_scale_set(cloud, ["web-000001"])
        for operation, state in (
            (PowerOperation.POWER_OFF, PowerState.STOPPED),
            (PowerOperation.START, PowerState.RUNNING),
            (PowerOperation.RESTART, PowerState.RUNNING),
            (PowerOperation.DEALLOCATE, PowerState.DEALLOCATED),
        ):
            run(cloud.provider.operate(cloud.ref, "web-000001", operation))
            cloud.advance(SETTLE_SECONDS)
            assert list_instances(cloud)["web-000001"].power_state is state

    def test_creation_installs_no_extensions(self, cloud: Cloud) -> None:
        """Extensions in the document of a creation are ignored."""
        create_scale_set(cloud)
        with_extension = {**VM_DOCUMENT, "extensions": [{"name": "agent", "properties": AGENT}]}
        run(cloud.provider.create(cloud.ref, a_request(document=with_extension)))
        cloud.advance(SETTLE_SECONDS)
        assert list_instances(cloud)["web-000001"].extensions == ()

    def test_installation_is_asynchronous(self, cloud: Cloud) -> None:
        """An installation is accepted first and completed later; until then the instance is Updating."""
        create_scale_set(cloud, ["web-000001"])
        run(cloud.provider.operate(cloud.ref, "web-000001", InstallExtension("agent", AGENT)))
        (updating,) = run(cloud.provider.observe(cloud.ref, ["web-000001"])).instances
        assert updating.provisioning_state is ProvisioningState.UPDATING
        assert updating.extensions == (Extension("agent", ProvisioningState.CREATING),)
        cloud.advance(SETTLE_SECONDS)
        done = list_instances(cloud)["web-000001"]
        assert done.provisioning_state is ProvisioningState.SUCCEEDED
        assert done.extensions == (Extension("agent", ProvisioningState.SUCCEEDED),)

    def test_failed_installation_is_shown(self, cloud: Cloud) -> None:
        """An extension that fails to install is Failed; the VM keeps running."""
        create_scale_set(cloud, ["web-000001"])
        cloud.fail_extension("agent")
        run(cloud.provider.operate(cloud.ref, "web-000001", InstallExtension("agent", AGENT)))
        cloud.advance(SETTLE_SECONDS)
        instance = list_instances(cloud)["web-000001"]
        (extension,) = instance.extensions or ()
        assert (extension.state, instance.power_state) == (
            ProvisioningState.FAILED,
            PowerState.RUNNING,
        )
        assert instance.provisioning_state is ProvisioningState.SUCCEEDED
        assert extension.failure is not None
        assert extension.failure.code == "VMExtensionProvisioningError"
        assert "processing extension 'agent'" in extension.failure.message

    def test_installation_needs_a_running_vm(self, cloud: Cloud) -> None:
        """Installing an extension raises Conflict on a deallocated instance, and NotFound on a missing one."""
        create_scale_set(cloud, ["web-000001"])
        install = InstallExtension("agent", AGENT)
        cloud.deallocate("web-000001")
        cloud.advance(SETTLE_SECONDS)
        with pytest.raises(Conflict):
            run(cloud.provider.operate(cloud.ref, "web-000001", install))
        with pytest.raises(NotFound):
            run(cloud.provider.operate(cloud.ref, "web-000099", install))

    def test_health_needs_its_extension(self, cloud: Cloud) -> None:
        """Health is Unknown until the Application Health extension is installed."""
        create_scale_set(cloud, ["web-000001"])
        assert list_instances(cloud)["web-000001"].health is Health.UNKNOWN
        probe = InstallExtension("probe", {**AGENT, "type": "ApplicationHealthLinux"})
        run(cloud.provider.operate(cloud.ref, "web-000001", probe))
        cloud.advance(SETTLE_SECONDS)
        assert list_instances(cloud)["web-000001"].health is Health.HEALTHY

    def test_only_the_managed_lock_is_changed(self, cloud: Cloud) -> None:
        """Creating and removing Evenkeel's lock can be repeated, and leaves another lock on the same VM."""
        create_scale_set(cloud, ["web-000001"])
        own = managed_lock(cloud.ref, "web-000001")
        other = Lock(LockLevel.READ_ONLY, own.scope)
        cloud.add_lock(other.level, other.scope)
        for change, left in ((LockChange.ADD, {own, other}), (LockChange.REMOVE, {other})):
            for _ in range(2):
                run(cloud.provider.operate(cloud.ref, "web-000001", change))
                assert set(run(cloud.provider.observe(cloud.ref)).locks or ()) == left

    @pytest.mark.parametrize("change", LockChange)
    def test_edited_lock_is_not_changed(self, cloud: Cloud, change: LockChange) -> None:
        """A lock with Evenkeel's name and other notes is neither overwritten nor removed."""
        create_scale_set(cloud, ["web-000001"])
        own = managed_lock(cloud.ref, "web-000001")
        cloud.region.add_lock(own.level, own.scope, own.name, notes="ana needs it")
        with pytest.raises(Conflict):
            run(cloud.provider.operate(cloud.ref, "web-000001", change))
        assert [one.notes for one in cloud.region.world.locks()] == ["ana needs it"]

    def test_locks_at_all_scopes_are_shown(self, cloud: Cloud) -> None:
        """All locks that affect the resource group are shown: on the subscription, the group and its resources."""
        create_scale_set(cloud, ["web-000001"])
        scopes = {
            f"/subscriptions/{cloud.ref.subscription}",
            cloud.ref.resource_group_id,
            cloud.ref.instance_id("web-000001"),
        }
        for scope in scopes:
            cloud.add_lock(LockLevel.CAN_NOT_DELETE, scope)
        locks = run(cloud.provider.observe(cloud.ref)).locks
        assert locks is not None
        assert {lock.scope for lock in locks} == scopes
