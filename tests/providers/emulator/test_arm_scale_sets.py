"""Scale sets over ARM, with and without a VM profile, and batch deletions."""

from __future__ import annotations

import re
from typing import Any

import pytest

from providers.simulated.world.scenario import DeleteUnderLock
from tests.harness.fakes.arm_clients import (
    LOCKS,
    SCALE_SET,
    SCALE_SET_FILTER,
    VM,
    VMS,
    Client,
    a_client,
    a_client_with_scale_set,
    a_scale_set,
    a_scale_set_with_profile,
    a_vm,
)


def vms_in_scale_set(client: Client) -> list[dict[str, Any]]:
    """Return the scale set's rows of the VM list."""
    return list(client.get(VMS, filter=SCALE_SET_FILTER).json["value"])


def test_scale_set_without_profile() -> None:
    """A scale set without a profile has neither SKU nor upgrade policy, as recorded."""
    client = a_client()
    response = client.send("PUT", SCALE_SET, a_scale_set(zones=None, fault_domains=3))
    assert (response.status, response.headers["retry-after"]) == (201, "10")
    client.wait()
    scale_set = client.get(SCALE_SET).json
    unique_id = scale_set["properties"].pop("uniqueId")
    assert re.fullmatch(r"[0-9a-f-]{36}", unique_id)
    assert scale_set == {
        "name": "web",
        "id": SCALE_SET,
        "type": "Microsoft.Compute/virtualMachineScaleSets",
        "location": "westeurope",
        "etag": '"2"',
        "properties": {
            "singlePlacementGroup": False,
            "orchestrationMode": "Flexible",
            "provisioningState": "Succeeded",
            "platformFaultDomainCount": 3,
            "constrainedMaximumCapacity": False,
        },
    }


def test_false_capabilities_are_not_returned() -> None:
    """A scale set shows no additional capabilities unless one is true, or Terraform would see a change."""
    client, body = a_client(), a_scale_set()
    body["properties"]["additionalCapabilities"] = {"ultraSSDEnabled": False}
    assert "additionalCapabilities" not in client.send("PUT", SCALE_SET, body).json["properties"]


def test_zones_are_outside_properties() -> None:
    """A scale set's zones are outside its properties."""
    assert a_client_with_scale_set().get(SCALE_SET).json["zones"] == ["1", "2", "3"]


@pytest.mark.parametrize(
    ("body", "status", "code", "words"),
    [
        (
            a_scale_set(platformFaultDomainCount=None),
            400,
            "InvalidParameter",
            "Required parameter 'platformFaultDomainCount' is missing (null).",
        ),
        (
            a_scale_set(fault_domains=2),
            400,
            "InvalidParameter",
            (
                "Specifying Availability Zones is not allowed when Virtual Machine Scale Set has "
                "platformFaultDomainCount higher than 1 with OrchestrationMode: 'Flexible'."
            ),
        ),
        (
            a_scale_set(zones=None, fault_domains=5),
            400,
            "InvalidParameter",
            "The specified fault domain count 5 must fall in the range 1 to 3.",
        ),
        (
            a_scale_set(singlePlacementGroup=True),
            400,
            "InvalidParameter",
            "The value 'True' of parameter 'singlePlacementGroup' is not allowed.",
        ),
        (
            a_scale_set(orchestrationMode="Uniform"),
            400,
            "InvalidParameter",
            "'virtualMachineProfile' is missing",
        ),
        (
            a_scale_set() | {"sku": {"name": "Standard_D2s_v5", "capacity": 2}},
            409,
            "OperationNotAllowed",
            "without a virtualMachineProfile cannot create Virtual Machines",
        ),
        (
            a_scale_set_with_profile(1) | {"sku": {"capacity": 1}},
            400,
            "InvalidParameter",
            "'sku.name' is missing",
        ),
    ],
)
def test_refused_scale_sets(body: dict[str, Any], status: int, code: str, words: str) -> None:
    """Invalid combinations are refused with Azure's messages, and no scale set is created."""
    client = a_client()
    refused = client.send("PUT", SCALE_SET, body)
    assert (refused.status, refused.code) == (status, code)
    assert words in refused.message
    assert client.get(SCALE_SET).status == 404


def test_put_keeps_missing_fields() -> None:
    """A PUT that has only a location keeps tags, zones and fault domains."""
    client = a_client()
    client.send("PUT", SCALE_SET, a_scale_set() | {"tags": {"team": "web"}})
    client.wait()
    response = client.send("PUT", SCALE_SET, {"location": "westeurope"})
    assert (response.status, response.json["properties"]["provisioningState"]) == (200, "Updating")
    assert (response.json["tags"], response.json["zones"]) == ({"team": "web"}, ["1", "2", "3"])


def test_zones_can_be_added() -> None:
    """Zones can be added but not removed."""
    client = a_client()
    client.send("PUT", SCALE_SET, a_scale_set(zones=("1",)))
    client.wait()
    assert client.send("PUT", SCALE_SET, a_scale_set(zones=("1", "2"))).json["zones"] == ["1", "2"]
    refused = client.send("PUT", SCALE_SET, a_scale_set(zones=("2",)))
    assert (refused.status, refused.code) == (409, "PropertyChangeNotAllowed")


def test_tags_with_if_match() -> None:
    """A write with an outdated etag is refused."""
    client = a_client_with_scale_set()
    etag = client.get(SCALE_SET).json["etag"]
    first = client.send("PATCH", SCALE_SET, {"tags": {"a": "1"}}, if_match=etag)
    assert (first.status, first.json["tags"]) == (200, {"a": "1"})
    second = client.send("PATCH", SCALE_SET, {"tags": {"a": "2"}}, if_match=etag)
    assert (second.status, second.code) == (412, "PreconditionFailed")
    assert client.get(SCALE_SET).json["tags"] == {"a": "1"}


def test_create_only_scale_set() -> None:
    """``If-None-Match: *`` does not change an existing scale set."""
    client = a_client_with_scale_set()
    assert client.send("PUT", SCALE_SET, a_scale_set(), if_none_match="*").status == 412


def test_scale_set_with_vms_is_kept() -> None:
    """A scale set can be deleted only when it has no VMs."""
    client = a_client_with_scale_set(instances=1)
    refused = client.send("DELETE", SCALE_SET)
    assert (refused.status, refused.code) == (409, "OperationNotAllowed")
    assert refused.message.startswith(
        "Deletion of Virtual Machine Scale Set is not allowed as it contains one or more VMs."
    )
    client.send("DELETE", VM)
    client.wait()
    deletion = client.send("DELETE", SCALE_SET)
    assert deletion.status == 202
    client.wait()
    assert client.poll(deletion).json["status"] == "Succeeded"
    assert client.send("DELETE", SCALE_SET).status == 204


def test_capacity_creates_vms() -> None:
    """A scale set with a profile creates as many VMs as its capacity, spread over its zones."""
    client = a_client()
    creation = client.send("PUT", SCALE_SET, a_scale_set_with_profile(3))
    assert creation.json["sku"] == {"name": "Standard_D2s_v5", "tier": "Standard", "capacity": 3}
    assert client.poll(creation).json["status"] == "InProgress"
    client.wait()
    assert client.poll(creation).json["status"] == "Succeeded"
    vms = vms_in_scale_set(client)
    assert sorted(vm["zones"][0] for vm in vms) == ["1", "2", "3"]


def test_vms_of_a_profile() -> None:
    """VMs created by a scale set have the recorded names, tags and delete options."""
    client = a_client()
    client.send("PUT", SCALE_SET, a_scale_set_with_profile(1))
    client.wait()
    (vm,) = vms_in_scale_set(client)
    properties = vm["properties"]
    assert re.fullmatch(r"web_[0-9a-f]{8}", vm["name"])
    assert re.fullmatch(r"web[A-Z2-7]{6}", properties["osProfile"]["computerName"])
    assert vm["tags"] == {"VirtualMachineProfileTimeCreated": "11/21/2026 12:00:00 PM +00:00"}
    assert properties["storageProfile"]["osDisk"]["deleteOption"] == "Delete"
    (nic,) = properties["networkProfile"]["networkInterfaces"]
    assert nic["properties"]["deleteOption"] == "Delete"
    assert "platformFaultDomain" not in properties


def test_profile_is_returned() -> None:
    """The VM profile is returned with defaults and without the password."""
    client = a_client()
    secret = {"computerNamePrefix": "web", "adminUsername": "me", "adminPassword": "Passw0rd!x"}
    client.send("PUT", SCALE_SET, a_scale_set_with_profile(0, osProfile=secret))
    properties = client.get(SCALE_SET).json["properties"]
    profile = properties["virtualMachineProfile"]
    assert "adminPassword" not in profile["osProfile"]
    assert profile["storageProfile"]["osDisk"]["managedDisk"] == {
        "storageAccountType": "Premium_LRS"
    }
    assert profile["networkProfile"]["networkApiVersion"] == "2020-11-01"
    assert properties["upgradePolicy"] == {"mode": "Manual"}
    assert profile["timeCreated"] == properties["timeCreated"]


@pytest.mark.parametrize("method", ["PUT", "PATCH"])
def test_scaling_keeps_the_profile(method: str) -> None:
    """A request with only location and SKU, as the Azure CLI sends it, scales and keeps the profile."""
    client = a_client()
    client.send("PUT", SCALE_SET, a_scale_set_with_profile(2))
    client.wait()
    body = {"location": "westeurope", "sku": {"name": "Standard_D2s_v5", "capacity": 4}}
    assert client.send(method, SCALE_SET, body).status == 200
    client.wait()
    assert len(vms_in_scale_set(client)) == 4
    assert "virtualMachineProfile" in client.get(SCALE_SET).json["properties"]
    client.send(method, SCALE_SET, body | {"sku": {"capacity": 1}})
    client.wait()
    assert len(vms_in_scale_set(client)) == 1


def test_quota_refuses_the_scale_set() -> None:
    """A scale set whose VMs would exceed the quota is refused."""
    client = a_client(quotas={"cores": 5})
    refused = client.send("PUT", SCALE_SET, a_scale_set_with_profile(3))
    assert (refused.status, refused.code) == (409, "OperationNotAllowed")
    assert "Current Limit: 5, Current Usage: 0, Additional Required: 6" in refused.message
    assert client.get(SCALE_SET).status == 404


def test_spot_priority_mix() -> None:
    """Spot and Regular VMs are created according to the priority mix policy."""
    client = a_client()
    mix = {"baseRegularPriorityCount": 1, "regularPriorityPercentageAboveBase": 50}
    body = a_scale_set_with_profile(5, priority="Spot", evictionPolicy="Delete")
    body["properties"]["priorityMixPolicy"] = mix
    client.send("PUT", SCALE_SET, body)
    client.wait()
    spot = [row for row in vms_in_scale_set(client) if row["properties"].get("priority") == "Spot"]
    assert len(spot) == 2


def test_batch_delete() -> None:
    """A batch deletion returns 202 and ends when all named VMs are deleted."""
    client = a_client_with_scale_set(instances=3)
    ids = {"instanceIds": ["web-000001", "WEB-000002"]}
    deletion = client.send("POST", f"{SCALE_SET}/delete", ids, query={"forceDeletion": "false"})
    assert (deletion.status, deletion.text) == (202, "")
    assert {"azure-asyncoperation", "location"} <= deletion.headers.keys()
    assert deletion.headers["x-ms-request-charge"] == "2"
    assert client.poll(deletion).json["status"] == "InProgress"
    client.wait()
    assert client.poll(deletion).json["status"] == "Succeeded"
    assert [row["name"] for row in vms_in_scale_set(client)] == ["web-000003"]


def test_batch_delete_of_all() -> None:
    """``*`` deletes all VMs of a scale set and reduces its capacity."""
    client = a_client()
    client.send("PUT", SCALE_SET, a_scale_set_with_profile(3))
    client.wait()
    client.send("POST", f"{SCALE_SET}/delete", {"instanceIds": ["*"]})
    client.wait()
    assert vms_in_scale_set(client) == []
    assert client.get(SCALE_SET).json["sku"]["capacity"] == 0


@pytest.mark.parametrize("body", [{}, {"instanceIds": []}, {"instanceIds": "web-000001"}])
def test_batch_delete_without_names(body: dict[str, Any]) -> None:
    """A batch deletion without names is refused."""
    client = a_client_with_scale_set(instances=1)
    refused = client.send("POST", f"{SCALE_SET}/delete", body)
    assert (refused.status, refused.code) == (400, "InvalidParameter")
    assert refused.message == "Required parameter 'instanceIds' is missing (null)."
    assert client.state_of(VM) == "Succeeded"


def test_batch_delete_of_unknown_names() -> None:
    """Unknown names in a batch deletion are ignored."""
    client = a_client_with_scale_set(instances=1)
    deletion = client.send("POST", f"{SCALE_SET}/delete", {"instanceIds": ["missing"]})
    assert client.poll(deletion).json["status"] == "Succeeded"
    assert client.state_of(VM) == "Succeeded"


@pytest.mark.parametrize(
    ("switch", "status"), [(DeleteUnderLock.ALLOW, 202), (DeleteUnderLock.REFUSE, 409)]
)
def test_batch_delete_under_lock(switch: DeleteUnderLock, status: int) -> None:
    """A scenario decides whether a CanNotDelete lock prevents a batch deletion."""
    client = a_client_with_scale_set(instances=1, delete_under_lock=switch)
    client.send("PUT", f"{VM}/{LOCKS}/keep", {"properties": {"level": "CanNotDelete"}})
    response = client.send("POST", f"{SCALE_SET}/delete", {"instanceIds": ["web-000001"]})
    assert response.status == status


def test_flexible_scale_sets_have_no_view() -> None:
    """Flexible scale sets have no instance view."""
    client = a_client_with_scale_set(instances=1)
    view = client.get(f"{SCALE_SET}/instanceView")
    assert (view.status, view.code) == (409, "OperationNotAllowed")
    assert view.message == (
        "Operation 'VirtualMachineScaleSets.instanceView.GET' is not allowed on Virtual Machine Scale Set "
        "'web'."
    )
    rows = client.get(f"{SCALE_SET}/virtualMachines", expand="instanceView")
    assert rows.message.startswith("Operation 'VirtualMachineScaleSets.virtualMachines.GET' is not")


def test_vm_below_its_scale_set() -> None:
    """A VM can be read by name below its scale set."""
    client = a_client_with_scale_set(instances=1)
    response = client.get(f"{SCALE_SET}/virtualMachines/web-000001")
    assert (response.json["instanceId"], response.json["zones"]) == ("web-000001", ["1"])
    assert client.get(f"{SCALE_SET}/virtualMachines/missing").code == "NotFound"


def test_sizes_of_a_scale_set() -> None:
    """The sizes of a scale set are those of its VM profile."""
    client = a_client_with_scale_set()
    assert client.get(f"{SCALE_SET}/skus").json == {"value": []}
    client.send("PUT", f"{SCALE_SET}-2", a_scale_set_with_profile(0))
    (row,) = client.get(f"{SCALE_SET}-2/skus").json["value"]
    assert (row["sku"]["name"], row["capacity"]["maximum"]) == ("Standard_D2s_v5", 1000)


def test_vm_joins_scale_set_with_profile() -> None:
    """A VM can be added to a scale set with a profile."""
    client = a_client()
    client.send("PUT", SCALE_SET, a_scale_set_with_profile(1))
    client.wait()
    assert client.send("PUT", VM, a_vm()).status == 201
    client.wait()
    assert len(vms_in_scale_set(client)) == 2


@pytest.mark.parametrize(("sent", "returned"), [(None, None), ({}, {}), ({"a": "b"}, {"a": "b"})])
def test_tags_are_returned_if_given(
    sent: dict[str, str] | None, returned: dict[str, str] | None
) -> None:
    """Tags are returned only if some were sent, even if empty."""
    client = a_client()
    body = a_scale_set() if sent is None else a_scale_set() | {"tags": sent}
    client.send("PUT", SCALE_SET, body)
    client.send("PUT", VM, a_vm(tags=sent))
    assert [client.get(path).json.get("tags") for path in (SCALE_SET, VM)] == [returned, returned]


def test_linux_settings_of_a_profile() -> None:
    """The Linux configuration of a profile has the recorded defaults."""
    client = a_client()
    client.send("PUT", SCALE_SET, a_scale_set_with_profile(0))
    profile = client.get(SCALE_SET).json["properties"]["virtualMachineProfile"]["osProfile"]
    assert profile["linuxConfiguration"] == {
        "disablePasswordAuthentication": False,
        "provisionVMAgent": True,
        "patchSettings": {"patchMode": "ImageDefault", "assessmentMode": "ImageDefault"},
    }
