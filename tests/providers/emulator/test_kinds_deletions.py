"""Deletions that meet locks, other changes, and resources in other groups."""

from __future__ import annotations

from typing import Any

import pytest

from tests.harness.fakes.arm_clients import (
    API_VERSION,
    LOCKS,
    RESOURCE_GROUP,
    SCALE_SET,
    SUBSCRIPTION_ID,
    VM,
    VMS,
    Answer,
    a_scale_set_with_profile,
    a_vm,
)
from tests.providers.emulator.deployments.stories import send
from tests.providers.emulator.owner import HERE, Owner
from tests.providers.emulator.templates import a_template

pytestmark = pytest.mark.slow

OTHER = f"{SUBSCRIPTION_ID}/resourceGroups/other"
NETWORK = f"{OTHER}/providers/Microsoft.Network"
SUBNET = f"{NETWORK}/virtualNetworks/net/subnets/one"
NSG = f"{NETWORK}/networkSecurityGroups/rules"
NIC = f"{RESOURCE_GROUP}/providers/Microsoft.Network/networkInterfaces/nic"
DISK = f"{OTHER}/providers/Microsoft.Compute/disks/data"
LOCK = {"properties": {"level": "CanNotDelete"}}
TAGS = {"tags": {"a": "b"}}
DATA_DISK = {"lun": 0, "createOption": "Attach", "managedDisk": {"id": DISK}}
ATTACH = {"properties": {"storageProfile": {"dataDisks": [DATA_DISK]}}}


def with_vm_and_disk() -> Owner:
    owner = Owner()
    owner.vm()
    owner.put(DISK, creationData={"createOption": "Empty"}, diskSizeGB=4)
    return owner


def with_nic() -> Owner:
    """A NIC with a static address in a subnet of another group, which has a security group."""
    owner = Owner()
    owner.put(NSG)
    subnet = {"addressPrefix": "10.0.0.0/24", "networkSecurityGroup": {"id": NSG}}
    owner.put(
        f"{NETWORK}/virtualNetworks/net",
        addressSpace={"addressPrefixes": ["10.0.0.0/16"]},
        subnets=[{"name": "one", "properties": subnet}],
    )
    put_nic(owner, NIC)
    return owner


def put_nic(owner: Owner, path: str) -> Any:
    address = {"privateIPAllocationMethod": "Static", "privateIPAddress": "10.0.0.9"}
    properties = {"subnet": {"id": SUBNET}, **address}
    return owner.put(path, ipConfigurations=[{"name": "ip", "properties": properties}])


def with_set(capacity: int, **profile: Any) -> Owner:
    owner = Owner()
    owner.do("PUT", SCALE_SET, a_scale_set_with_profile(capacity, **profile))
    return owner


def outcome(owner: Owner, started: Answer) -> Answer:
    """The last answer of a deletion."""
    for _ in range(4):
        owner.wait()
        answer = owner.follow(started.headers["location"])
    return answer


def test_lock_during_group_deletion() -> None:
    """A lock that is added while a group is being deleted ends the deletion, which works again without the lock."""
    owner, lock = with_set(1), f"{SUBSCRIPTION_ID}/{LOCKS}/keep"
    started = owner.send("DELETE", RESOURCE_GROUP)
    owner.do("PUT", lock, LOCK)
    assert outcome(owner, started).code == "ResourceGroupDeletionBlocked"
    assert owner.state_of(RESOURCE_GROUP) == owner.state_of(SCALE_SET) == "Succeeded"
    owner.do("DELETE", lock)
    assert outcome(owner, owner.send("DELETE", RESOURCE_GROUP)).status == 200


def test_no_changes_during_group_deletion() -> None:
    """A group that is being deleted accepts no tags, no new VMs and no moved resources."""
    owner = with_set(1)
    owner.put(NSG)
    started = owner.send("DELETE", RESOURCE_GROUP)
    move = {"resources": [NSG], "targetResourceGroup": RESOURCE_GROUP}
    assert {
        owner.refusal("PATCH", RESOURCE_GROUP, TAGS),
        owner.refusal("PATCH", SCALE_SET, {"sku": {"capacity": 3}}),
        owner.refusal("POST", f"{OTHER}/moveResources", move),
    } == {"ResourceGroupBeingDeleted"}
    assert outcome(owner, started).status == 200


def test_group_keeps_attached_disk() -> None:
    """The deletion of a group leaves only the disk that a VM in another group has."""
    owner = with_vm_and_disk()
    owner.put(NSG)
    owner.do("PATCH", VM, ATTACH)
    assert outcome(owner, owner.send("DELETE", OTHER)).code == "ResourceGroupDeletionBlocked"
    assert owner.names(f"{OTHER}/resources") == ["data"]


def test_group_keeps_used_network() -> None:
    """A network that another group uses stays with its security group, unless that group is deleted too."""
    owner = with_nic()
    assert outcome(owner, owner.send("DELETE", OTHER)).status == 409
    assert sorted(owner.names(f"{OTHER}/resources")) == ["net", "rules"]
    owner.vm(networkProfile={"networkInterfaces": [{"id": NIC}]})
    owner.send("DELETE", RESOURCE_GROUP)
    assert outcome(owner, owner.send("DELETE", OTHER)).status == 200


def test_group_deletion_frees_addresses() -> None:
    """The address of a NIC can be used again after its group was deleted."""
    owner = with_nic()
    owner.do("DELETE", RESOURCE_GROUP)
    made = put_nic(owner, f"{NETWORK}/networkInterfaces/next")
    assert made["ipConfigurations"][0]["properties"]["privateIPAddress"] == "10.0.0.9"


def test_locked_nic_outlives_its_vm() -> None:
    """A locked NIC remains although its delete option is Delete."""
    owner = with_nic()
    owner.vm(
        networkProfile={
            "networkInterfaces": [{"id": NIC, "properties": {"deleteOption": "Delete"}}]
        }
    )
    owner.do("PUT", f"{NIC}/{LOCKS}/keep", LOCK)
    owner.do("DELETE", VM)
    assert owner.state_of(NIC) == "Succeeded"


def test_changes_do_not_undo_a_deletion() -> None:
    """A disk or network resource that is being deleted cannot be changed or attached, and disappears."""
    owner = with_vm_and_disk()
    owner.put(NSG)
    for path in (DISK, NSG):
        owner.send("DELETE", path)
        assert owner.refusal("PATCH", path, TAGS) == "OperationNotAllowed"
        assert owner.refusal("PUT", path, HERE) == "OperationNotAllowed"
        owner.send(
            "PUT", f"{path}/providers/Microsoft.Resources/tags/default", {"properties": TAGS}
        )
    assert owner.refusal("PATCH", VM, ATTACH) == "OperationNotAllowed"
    owner.wait()
    assert owner.names(f"{OTHER}/resources") == []


def test_tags_during_creation() -> None:
    """A resource that is tagged while it is being created still becomes ready."""
    owner = Owner()
    owner.send("PUT", NSG, HERE)
    owner.do("PUT", f"{NSG}/providers/Microsoft.Resources/tags/default", {"properties": TAGS})
    assert owner.state_of(NSG) == "Succeeded"


@pytest.mark.parametrize("capacity", [0, 2])
def test_set_deletion_during_scale_in(capacity: int) -> None:
    """A scale set that is deleted during a scale-in leaves no VM."""
    owner = with_set(3)
    owner.send("PATCH", SCALE_SET, {"sku": {"capacity": capacity}})
    owner.do("DELETE", SCALE_SET)
    assert owner.names(VMS) == []


def test_tags_during_scale_in() -> None:
    """A scale-in is completed although the scale set is changed in the meantime."""
    owner = with_set(3)
    owner.send("PATCH", SCALE_SET, {"sku": {"capacity": 2}})
    owner.do("PATCH", SCALE_SET, TAGS)
    assert len(owner.names(VMS)) == 2


def test_capacity_follows_vms() -> None:
    """Deleting or adding a VM changes the capacity, so that scaling back to the former one has an effect."""
    owner = with_set(2)
    owner.do("DELETE", f"{VMS}/{owner.names(VMS)[0]}")
    assert owner.get(SCALE_SET).json["sku"]["capacity"] == 1
    owner.do("PATCH", SCALE_SET, {"sku": {"capacity": 2}})
    owner.do("PUT", VM, a_vm())
    assert owner.get(SCALE_SET).json["sku"]["capacity"] == len(owner.names(VMS)) == 3


def test_balancer_of_a_set() -> None:
    """A load balancer can be deleted only after the scale set that uses its pool."""
    balancer = f"{NETWORK}/loadBalancers/front"
    pools = [{"id": f"{balancer}/backendAddressPools/all"}]
    address = {
        "name": "ip",
        "properties": {"subnet": {"id": SUBNET}, "loadBalancerBackendAddressPools": pools},
    }
    nic = {"name": "nic", "properties": {"ipConfigurations": [address]}}
    owner = with_set(1, networkProfile={"networkInterfaceConfigurations": [nic]})
    assert owner.refusal("DELETE", balancer) == "LoadBalancerInUseByVirtualMachineScaleSet"
    owner.do("DELETE", SCALE_SET)
    assert owner.send("DELETE", balancer).status == 202


def test_complete_mode_keeps_parts_of_uniform_set() -> None:
    """The mode Complete does not delete the disks and NICs of a Uniform scale set that is in the template."""
    owner, body = Owner(), a_scale_set_with_profile(1)
    body["properties"] |= {"orchestrationMode": "Uniform", "upgradePolicy": {"mode": "Manual"}}
    owner.do("PUT", SCALE_SET, body)
    head = {
        "type": "Microsoft.Compute/virtualMachineScaleSets",
        "apiVersion": API_VERSION,
        "name": "web",
    }
    result = send(owner, a_template(head | body), "whatIf", "Complete").json
    deleted = [
        one["resourceId"]
        for one in result["properties"]["changes"]
        if one["changeType"] == "Delete"
    ]
    assert sorted(one.rpartition("/")[2] for one in deleted) == ["net", "net-nat"]
