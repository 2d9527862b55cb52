"""The custom role allows exactly what the provider sends, and what Azure checks with it."""

from __future__ import annotations

import json
import re
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from providers.base import (
    InstallExtension,
    InstallPatches,
    LockChange,
    NetworkQuestion,
    OrphanQuery,
    PowerOperation,
    RemoveExtension,
    SetUserData,
    SingleDelete,
    TagChange,
    TrafficChange,
)
from providers.monitoring import Aggregation, MetricQuestion
from providers.simulated.world.scenario import MetricValue, Scenario
from providers.slots import DiskGrowth, ResourceRequest, ResourceType
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import Reply, SentRequest, azure_setup
from tests.providers.azure.arm_documents import a_vm, an_instance_view, arm_with
from tests.providers.cloud_under_test import create_instance, create_scale_set
from tests.providers.region_setup import (
    GALLERY_IMAGE,
    IMAGES,
    POOL,
    REF,
    SUBSCRIPTION,
    ZONAL,
    a_request,
    run,
)

ROLE = Path(__file__).parents[3] / "deploy" / "azure" / "role.json"
NETWORK = f"{REF.resource_group_id}/providers/Microsoft.Network"

ORPHANS = (
    f"{NETWORK}/networkInterfaces/web-000001-nic",
    f"{NETWORK}/publicIPAddresses/web-000001-ip",
    f"{REF.resource_group_id}/providers/Microsoft.Compute/disks/web-000001_OsDisk_1_0",
)

IMPLIED_ACTIONS = {
    "Microsoft.Compute/capacityReservationGroups/deploy/action": "a VM in a capacity reservation",
    "Microsoft.Compute/disks/beginGetAccess/action": "a snapshot of a disk, and a disk from it",
    "Microsoft.Compute/disks/write": "the OS disk and data disks of a VM",
    "Microsoft.Compute/diskEncryptionSets/read": "disks under a key of the customer's",
    "Microsoft.Compute/proximityPlacementGroups/write": "a VM in a placement group",
    "Microsoft.KeyVault/vaults/deploy/action": "an extension with settings from a key vault",
    "Microsoft.ManagedIdentity/userAssignedIdentities/assign/action": "a VM with an identity",
    "Microsoft.Network/applicationGateways/backendAddressPools/join/action": "a NIC in its pool",
    "Microsoft.Network/applicationSecurityGroups/joinIpConfiguration/action": "a NIC in the group",
    "Microsoft.Network/loadBalancers/backendAddressPools/join/action": "a NIC in its pool",
    "Microsoft.Network/loadBalancers/inboundNatRules/join/action": "the NIC of a slot with a NAT rule",
    "Microsoft.Network/networkInterfaces/join/action": "a VM with its NIC",
    "Microsoft.Network/networkInterfaces/write": "the NIC that is declared inside a VM",
    "Microsoft.Network/networkSecurityGroups/join/action": "a NIC with a security group",
    "Microsoft.Network/publicIPAddresses/join/action": "a NIC with a public address",
    "Microsoft.Network/publicIPAddresses/write": "the public address inside a NIC",
    "Microsoft.Network/publicIPPrefixes/join/action": "a public address of a prefix",
    "Microsoft.Network/virtualNetworks/subnets/join/action": "a NIC in a subnet",
}
"""Never sent by the provider. Azure checks these actions for resources that a VM declares or refers to."""

RESERVATIONS = f"{REF.resource_group_id}/providers/Microsoft.Compute/capacityReservationGroups/web"
DELETION_ROLE = ROLE.with_name("ending-role.json")
"""A separate role, needed only to delete a fleet: it can delete empty scale sets."""
SNAPSHOT_ROLE = ROLE.with_name("snapshot-role.json")
"""A separate role, needed only to copy disks to another zone: it can read their content."""


def action_of(sent: SentRequest) -> str:
    """Return the Azure RBAC action of a request."""
    tail = re.split("/providers/", sent.path)[-1].strip("/")
    if sent.path.endswith("/resources"):
        return "Microsoft.Resources/subscriptions/resourceGroups/resources/read"
    namespace, *parts = tail.split("/")
    kind = "/".join([namespace, *parts[::2]])
    if sent.method == "POST":
        return f"{kind}/action"
    return f"{kind}/" + {"GET": "read", "DELETE": "delete"}.get(sent.method, "write")


def sent_actions() -> set[str]:
    """Return the actions of all requests that the provider sends."""
    return {action_of(sent) for sent in all_requests()}


def all_requests() -> list[SentRequest]:
    """Return one request of each kind that the provider sends."""
    failed = a_vm(
        provisioningState="Failed", instanceView=an_instance_view("ProvisioningState/failed")
    )
    setup = azure_setup(_accept_all(arm_with(failed)))
    provider = setup.provider
    operations: list[Any] = [
        SingleDelete(),
        TagChange({"a": "b"}),
        InstallExtension("agent", {}),
        RemoveExtension("agent"),
        SetUserData(""),
        InstallPatches("Linux"),
        *PowerOperation,
    ]
    calls = [
        provider.put_group(REF, ZONAL, etag=None),
        provider.put_group(REF, ZONAL, etag='"7"'),
        provider.create(REF, a_request()),
        provider.observe(REF),
        provider.scale_sets(SUBSCRIPTION),
        provider.capacity_reservations(REF, RESERVATIONS),
        provider.observe(REF, ["web-000001"]),
        provider.catalog(SUBSCRIPTION, "westeurope", _network()),
        provider.delete(REF, ["web-000001"]),
        provider.protected_instances(REF, ["web-000001"]),
        provider.observe(REF, (), OrphanQuery("web-")),
        provider.observe(REF, (), OrphanQuery(named=dict.fromkeys(ORPHANS, "web-000001"))),
        *(provider.sweep(REF, one, TagChange({"a": "b"})) for one in ORPHANS),
        *(provider.sweep(REF, one, SingleDelete()) for one in ORPHANS),
        *(provider.operate(REF, "web-000001", operation) for operation in operations),
    ]
    for call in calls:
        run(call)
    empty = azure_setup(_accept_all(arm_with()))
    run(empty.provider.delete_group(REF))
    return [*setup.transport.sent, *empty.transport.sent, *_pool_and_image_requests()]


def _pool_and_image_requests() -> list[SentRequest]:
    cloud = EmulatedCloud()
    create_scale_set(cloud)
    instance = create_instance(cloud, "web-000001")
    cloud.transport.sent.clear()
    run(
        cloud.provider.change_traffic(
            REF, TrafficChange(POOL, {instance.name: instance.resources}, {})
        )
    )
    # Only the versions of a gallery image that exists are read.
    cloud.region.use(Scenario(resources=(GALLERY_IMAGE,)))
    for image in IMAGES.values():
        run(cloud.provider.image_exists(REF, image))
        run(cloud.provider.image_facts(REF, image))
    now = cloud.region.clock.now
    question = MetricQuestion(REF.id, "cpu", Aggregation.AVERAGE, now - timedelta(minutes=5), now)
    cloud.region.use(Scenario(metrics=(MetricValue("cpu", 1),)))
    run(cloud.provider.metric(REF.location, question))
    run(cloud.provider.addresses(REF.resource_group_id, REF.location))
    disk, snapshot, nic = ids = [kind.id_of(REF, "web-slot1") for kind in ResourceType]
    blank = {"creationData": {"createOption": "Empty"}, "diskSizeGB": 4}
    for one in (disk, snapshot):
        run(cloud.provider.put_slot_resource(REF, ResourceRequest(one, {}, blank)))
    addresses = {"ipConfigurations": [{"name": "ipv4"}]}
    run(cloud.provider.put_slot_resource(REF, ResourceRequest(nic, {}, addresses)))
    run(cloud.provider.put_slot_resource(REF, DiskGrowth(disk, 8)))
    run(cloud.provider.slot_resources(REF, ids, ["web-"]))
    return cloud.transport.sent


def _network() -> NetworkQuestion:
    subnet = f"{NETWORK}/virtualNetworks/net/subnets/web"
    pool = f"{NETWORK}/loadBalancers/lb/backendAddressPools/web"
    return NetworkQuestion((subnet,), (pool,))


def _accept_all(arm: Any) -> Any:
    size = {"resourceType": "virtualMachines", "name": "Standard_D2s_v5"}
    pages = {"skus": {"value": [size]}, "usages": {"value": []}}

    def answer(sent: SentRequest) -> Reply | Exception:
        last = sent.path.rpartition("/")[2]
        if last in pages:
            return Reply(200, pages[last])
        if last in {"resources", "virtualMachineScaleSets", "capacityReservations"}:
            return Reply(200, {"value": []})
        if last == "default" or "/disks/" in sent.path:
            return Reply(200, {"id": sent.path})
        if "/operations/" in sent.path or "Microsoft.Network" in sent.path:
            return Reply(200, {"id": sent.path, "properties": {}})
        reply: Reply | Exception = arm(sent)
        return reply

    return answer


def test_role_is_exact() -> None:
    """The roles allow exactly the actions that are sent or checked."""
    allowed = json.loads(ROLE.read_text())["Actions"]
    allowed += json.loads(SNAPSHOT_ROLE.read_text())["Actions"]
    deletion = json.loads(DELETION_ROLE.read_text())["Actions"]
    assert sorted({*allowed, *deletion}) == sorted([*allowed, *deletion])
    assert {*allowed, *deletion} == sent_actions() | set(IMPLIED_ACTIONS)
    assert deletion == ["Microsoft.Compute/virtualMachineScaleSets/delete"]


def test_lock_role_is_exact() -> None:
    """The role for locks allows exactly what their creation and removal send beyond the operator's role."""
    cloud = EmulatedCloud()
    create_scale_set(cloud, ["web-000001"])
    cloud.transport.sent.clear()
    for change in LockChange:
        run(cloud.provider.operate(REF, "web-000001", change))
    sent = set(map(action_of, cloud.transport.sent)) - set(json.loads(ROLE.read_text())["Actions"])
    assert sorted(sent) == json.loads(ROLE.with_name("lock-role.json").read_text())["Actions"]


def test_role_has_no_broad_permissions() -> None:
    """The role has no wildcards, and cannot remove locks, assign roles, or delete scale sets or groups."""
    role = json.loads(ROLE.read_text())
    assert not any("*" in action for action in role["Actions"])
    authorization = [
        action for action in role["Actions"] if action.startswith("Microsoft.Authorization")
    ]
    assert authorization == ["Microsoft.Authorization/locks/read"]
    groups = [action for action in role["Actions"] if "resourceGroups" in action]
    assert groups == ["Microsoft.Resources/subscriptions/resourceGroups/resources/read"]
    assert "Microsoft.Compute/virtualMachineScaleSets/delete" not in role["Actions"]
    assert (role["IsCustom"], role["DataActions"]) == (True, [])


@pytest.mark.parametrize(
    ("method", "path", "action"),
    [
        ("GET", "/subscriptions/s/providers/Microsoft.Compute/skus", "Microsoft.Compute/skus/read"),
        (
            "POST",
            "/subscriptions/s/resourceGroups/g/providers/Microsoft.Compute/virtualMachines/a/start",
            "Microsoft.Compute/virtualMachines/start/action",
        ),
        (
            "GET",
            "/subscriptions/s/providers/Microsoft.Compute/locations/l/operations/1",
            "Microsoft.Compute/locations/operations/read",
        ),
    ],
)
def test_actions_are_read_from_paths(method: str, path: str, action: str) -> None:
    """A request's action follows Azure's naming."""
    assert action_of(SentRequest(method, path, {}, {})) == action
