"""Creation, change and deletion of VMs, compared with recorded responses."""

from __future__ import annotations

from typing import Any

import pytest

from providers.simulated.world.scenario import CapacityLimit, NotOffered
from tests.harness.fakes.arm_clients import (
    IMAGE,
    LOCKS,
    RESOURCE_GROUP,
    SCALE_SET,
    VM,
    VMS,
    a_client,
    a_client_with_scale_set,
    a_scale_set,
    a_vm,
)


def test_creation_returns_201() -> None:
    """A creation returns 201 with the URL of its operation."""
    client = a_client_with_scale_set()
    response = client.send("PUT", VM, a_vm())
    assert response.status == 201
    assert response.headers["azure-asyncnotification"] == "Enabled"
    assert response.headers["retry-after"] == "10"
    assert "location" not in response.headers
    assert response.headers["etag"] == response.json["etag"] == '"1"'
    assert client.poll(response).json["status"] == "InProgress"


def test_body_while_creating() -> None:
    """During its creation a VM has the image's exact version, but no disk id or password."""
    properties = a_client_with_scale_set().send("PUT", VM, a_vm()).json["properties"]
    assert properties["provisioningState"] == "Creating"
    storage = properties["storageProfile"]
    assert storage["imageReference"]["exactVersion"]
    assert storage["osDisk"]["managedDisk"] == {"storageAccountType": "Premium_LRS"}
    assert "adminPassword" not in properties["osProfile"]


def test_body_when_created() -> None:
    """A running VM has its disk, its NIC and Azure's defaults."""
    client = a_client_with_scale_set(instances=1)
    properties = client.get(VM).json["properties"]
    disk = properties["storageProfile"]["osDisk"]
    assert (
        disk["managedDisk"]["id"]
        == f"{RESOURCE_GROUP}/providers/Microsoft.Compute/disks/{disk['name']}"
    )
    assert disk["name"].startswith("web-000001_OsDisk_1_")
    nic = f"{RESOURCE_GROUP}/providers/Microsoft.Network/networkInterfaces/web-000001-nic"
    assert properties["networkProfile"] == {
        "networkInterfaces": [
            {"id": nic, "properties": {"primary": True, "deleteOption": "Delete"}}
        ]
    }
    assert properties["osProfile"]["requireGuestProvisionSignal"] is True
    assert properties["timeCreated"] == "2026-11-21T12:00:00.0000000+00:00"


@pytest.mark.parametrize("option", [None, "Delete", "Detach"])
def test_delete_option_defaults_to_detach(option: str | None) -> None:
    """The delete option of a disk is Detach by default."""
    disk = {"createOption": "FromImage"} | ({} if option is None else {"deleteOption": option})
    body = a_vm(storageProfile={"imageReference": IMAGE, "osDisk": disk})
    response = a_client_with_scale_set().send("PUT", VM, body)
    returned = response.json["properties"]["storageProfile"]["osDisk"]["deleteOption"]
    assert returned == (option or "Detach")


def test_false_capabilities_are_not_returned() -> None:
    """Additional capabilities are returned only if one is true."""
    client = a_client_with_scale_set()
    without = client.send("PUT", VM, a_vm(additionalCapabilities={"ultraSSDEnabled": False}))
    with_ultra = client.send(
        "PUT", f"{VM}x", a_vm(additionalCapabilities={"ultraSSDEnabled": True})
    )
    assert "additionalCapabilities" not in without.json["properties"]
    assert with_ultra.json["properties"]["additionalCapabilities"] == {"ultraSSDEnabled": True}


def test_fault_domain_as_text() -> None:
    """A fault domain that was sent as a string is returned as a number."""
    client = a_client_with_scale_set(zonal=False)
    response = client.send("PUT", VM, a_vm(zone=None, platformFaultDomain="2"))
    assert response.json["properties"]["platformFaultDomain"] == 2
    client.wait()
    assert client.get(f"{VM}/instanceView").json["platformFaultDomain"] == 2


def test_vm_without_a_scale_set() -> None:
    """A VM can be created outside a scale set."""
    client = a_client()
    response = client.send("PUT", VM, a_vm(in_scale_set=False))
    assert response.status == 201
    assert "virtualMachineScaleSet" not in response.json["properties"]
    client.wait()
    assert client.state_of(VM) == "Succeeded"


def test_instance_view_of_running_vm() -> None:
    """The instance view of a running VM is the same by ``$expand`` and by its own URL."""
    client = a_client_with_scale_set(instances=1)
    view = client.get(VM, expand="instanceView").json["properties"]["instanceView"]
    assert [status["code"] for status in view["statuses"]] == [
        "ProvisioningState/succeeded",
        "PowerState/running",
    ]
    assert view["statuses"][1]["displayStatus"] == "VM running"
    assert view["vmAgent"]["statuses"][0]["displayStatus"] == "Ready"
    assert client.get(f"{VM}/instanceView").json == view


def test_user_data_on_request() -> None:
    """User data is returned only with ``$expand=userData``."""
    client = a_client_with_scale_set()
    client.send("PUT", VM, a_vm(userData="aGVsbG8="))
    assert "userData" not in client.get(VM).json["properties"]
    assert client.get(VM, expand="userData").json["properties"]["userData"] == "aGVsbG8="


def test_put_without_changes() -> None:
    """A PUT without changes returns Updating but starts no operation."""
    client = a_client_with_scale_set(instances=1)
    before = client.get(VM).json["etag"]
    response = client.send("PUT", VM, a_vm())
    assert (response.status, response.json["properties"]["provisioningState"]) == (200, "Updating")
    assert "azure-asyncoperation" not in response.headers
    assert response.json["etag"] != before
    assert client.state_of(VM) == "Succeeded"


def test_put_of_own_document() -> None:
    """Sending a VM's own document back changes nothing."""
    client = a_client_with_scale_set(instances=1)
    response = client.send("PUT", VM, client.get(VM).json)
    assert response.status == 200
    nics = client.get(VM).json["properties"]["networkProfile"]["networkInterfaces"]
    assert len(nics) == 1


def test_put_with_changes() -> None:
    """A PUT with changes starts an operation."""
    client = a_client_with_scale_set(instances=1)
    response = client.send(
        "PUT", VM, a_vm(diagnosticsProfile={"bootDiagnostics": {"enabled": True}})
    )
    assert (response.status, response.json["properties"]["provisioningState"]) == (200, "Updating")
    assert client.state_of(VM) == "Updating"
    client.wait(10)
    assert client.poll(response).json["status"] == "Succeeded"
    properties = client.get(VM).json["properties"]
    assert properties["provisioningState"] == "Succeeded"
    assert properties["diagnosticsProfile"] == {"bootDiagnostics": {"enabled": True}}


def test_patch_replaces_tags() -> None:
    """A PATCH replaces all tags."""
    client = a_client_with_scale_set()
    client.send("PUT", VM, a_vm(tags={"old": "1"}))
    client.wait()
    patched = client.send("PATCH", VM, {"tags": {"new": "2"}})
    assert (patched.status, patched.json["tags"]) == (200, {"new": "2"})


@pytest.mark.parametrize(
    ("properties", "target"),
    [
        ({"priority": "Spot"}, "priority"),
        ({"platformFaultDomain": 1}, "platformFaultDomain"),
        ({"virtualMachineScaleSet": {"id": f"{SCALE_SET}-other"}}, "virtualMachineScaleSet.id"),
        ({"osProfile": {"computerName": "other"}}, "osProfile.computerName"),
    ],
)
def test_fixed_properties(properties: dict[str, Any], target: str) -> None:
    """Changing a fixed property is refused with the recorded message."""
    client = a_client_with_scale_set(instances=1)
    refused = client.send("PATCH", VM, {"properties": properties})
    assert (refused.status, refused.code) == (409, "PropertyChangeNotAllowed")
    assert refused.message == f"Changing property '{target}' is not allowed."
    assert refused.json["error"]["target"] == target


def test_resize_changes_usage() -> None:
    """Resizing a VM changes the number of cores in use."""
    client = a_client_with_scale_set(instances=1)
    resized = {"properties": {"hardwareProfile": {"vmSize": "Standard_D8s_v5"}}}
    assert client.send("PATCH", VM, resized).status == 200
    place = VM.partition("/resourceGroups")[0]
    usages = client.get(f"{place}/providers/Microsoft.Compute/locations/westeurope/usages").json
    used = {line["name"]["value"]: line["currentValue"] for line in usages["value"]}
    assert (used["cores"], used["standardDSv5Family"]) == (8, 8)


def test_data_disk_can_be_added() -> None:
    """A data disk that a PATCH adds gets a name and an id."""
    client = a_client_with_scale_set(instances=1)
    disks = [{"lun": 0, "createOption": "Empty", "diskSizeGB": 32}]
    client.send("PATCH", VM, {"properties": {"storageProfile": {"dataDisks": disks}}})
    client.wait()
    (first,) = client.get(VM).json["properties"]["storageProfile"]["dataDisks"]
    (second,) = client.get(VM).json["properties"]["storageProfile"]["dataDisks"]
    assert first == second
    assert first["managedDisk"]["id"].endswith(f"/disks/{first['name']}")


def test_create_only_put() -> None:
    """``If-None-Match: *`` does not change an existing VM."""
    client = a_client_with_scale_set()
    assert client.send("PUT", VM, a_vm(), if_none_match="*").status == 201
    refused = client.send("PUT", VM, a_vm(size="Standard_D4s_v5"), if_none_match="*")
    assert (refused.status, refused.code) == (412, "PreconditionFailed")
    assert client.get(VM).json["properties"]["hardwareProfile"]["vmSize"] == "Standard_D2s_v5"


@pytest.mark.parametrize("where", ["header", "body"])
def test_outdated_etag(where: str) -> None:
    """An outdated etag is refused, in the header and in the body."""
    client = a_client_with_scale_set(instances=1)
    etag = client.get(VM).json["etag"]
    refused = (
        client.send("PATCH", VM, {"tags": {}}, if_match="invalid")
        if where == "header"
        else client.send("PATCH", VM, {"tags": {}, "etag": "invalid"})
    )
    assert (refused.status, refused.code) == (412, "PreconditionFailed")
    assert refused.message == (
        f'Etag provided in if-match header "invalid" does not match etag {etag} of resource.'
    )


def test_deletion_returns_202() -> None:
    """A deletion returns 202; until its end the VM is Deleting."""
    client = a_client_with_scale_set(instances=1)
    deletion = client.send("DELETE", VM)
    assert (deletion.status, deletion.text, deletion.headers["retry-after"]) == (202, "", "10")
    assert "&monitor=true&" in deletion.headers["location"]
    assert client.state_of(VM) == "Deleting"
    assert client.follow(deletion.headers["location"]).status == 202
    client.wait()
    assert client.poll(deletion).json["status"] == "Succeeded"
    result = client.follow(deletion.headers["location"])
    assert (result.status, result.text) == (200, "")


def test_two_kinds_of_404() -> None:
    """A deleted VM is first a 404 of Compute, and later one of ARM."""
    client = a_client_with_scale_set(instances=1)
    client.send("DELETE", VM)
    client.wait(60)
    soon = client.get(VM)
    assert (soon.status, soon.code) == (404, "NotFound")
    assert soon.message == "The entity was not found in this Azure location."
    assert "x-ms-failure-cause" not in soon.headers
    client.wait(600)
    later = client.get(VM)
    assert (later.status, later.code) == (404, "ResourceNotFound")
    assert later.message == (
        "The Resource 'Microsoft.Compute/virtualMachines/web-000001' under resource group 'web-rg' was not "
        "found. For more details please go to https://aka.ms/ARMResourceNotFoundFix"
    )
    assert later.headers["x-ms-failure-cause"] == "gateway"


def test_deleting_a_missing_vm() -> None:
    """Deleting a missing VM returns 204."""
    assert a_client().send("DELETE", VM).status == 204


def test_forced_deletion_is_faster() -> None:
    """``forceDeletion`` deletes a VM faster."""
    client = a_client_with_scale_set(instances=2)
    client.send("DELETE", VM, query={"forceDeletion": "true"})
    client.send("DELETE", f"{VMS}/web-000002")
    client.wait(10)
    assert [client.get(path).status for path in (VM, f"{VMS}/web-000002")] == [404, 200]


def test_lock_prevents_deletion() -> None:
    """A VM with a lock cannot be deleted; the error names both scopes."""
    client = a_client_with_scale_set(instances=1)
    client.send("PUT", f"{VM}/{LOCKS}/keep", {"properties": {"level": "CanNotDelete"}})
    refused = client.send("DELETE", VM)
    assert (refused.status, refused.code) == (409, "ScopeLocked")
    assert refused.message == (
        f"The scope '{VM}' cannot perform delete operation because following scope(s) are locked: '{VM}'. "
        "Please remove the lock and try again."
    )
    assert refused.headers["x-ms-failure-cause"] == "gateway"


@pytest.mark.parametrize(
    ("overrides", "status", "code", "words"),
    [
        ({"zone": "9"}, 400, "InvalidAvailabilityZone", "The zone(s) '9'"),
        (
            {"size": "Standard_X99"},
            400,
            "InvalidParameter",
            "VM size Standard_X99 is not available",
        ),
        ({"size": ""}, 400, "InvalidParameter", "'hardwareProfile.vmSize' is missing (null)."),
        ({"priority": "Cheap"}, 400, "InvalidParameter", "'Cheap' of parameter 'priority'"),
        (
            {"virtualMachineScaleSet": {"id": f"{SCALE_SET}x"}},
            400,
            "InvalidParameter",
            f"The Virtual Machine Scale Set '{SCALE_SET}x' referenced by the Virtual Machine does not exist.",
        ),
    ],
)
def test_refused_creations(overrides: dict[str, Any], status: int, code: str, words: str) -> None:
    """Invalid VMs are refused with Azure's error code, and not created."""
    client = a_client_with_scale_set()
    refused = client.send("PUT", VM, a_vm(**overrides))
    assert (refused.status, refused.code) == (status, code)
    assert words in refused.message
    assert client.get(VM).status == 404


def test_zone_in_region_without_zones() -> None:
    """A zone in a location without zones is refused with the recorded message."""
    body = a_vm(in_scale_set=False) | {"location": "westus"}
    refused = a_client().send("PUT", VM, body)
    assert (refused.status, refused.headers["x-ms-failure-cause"]) == (400, "gateway")
    assert refused.code == "ResourceTypeNotSupportAvailabilityZones"
    assert refused.message == (
        "The resource type 'virtualMachines' does not support availability zones at location 'westus' and "
        "api-version '2024-07-01'."
    )


def test_exceeded_quota_is_refused() -> None:
    """A creation above the quota is refused with the recorded message."""
    client = a_client_with_scale_set(quotas={"cores": 3})
    assert client.send("PUT", VM, a_vm()).status == 201
    refused = client.send("PUT", f"{VMS}/web-000002", a_vm())
    assert (refused.status, refused.code) == (409, "OperationNotAllowed")
    assert refused.message.startswith(
        "Operation could not be completed as it results in exceeding approved Total Regional Cores quota. "
        "Additional details - Deployment Model: Resource Manager, Location: westeurope, Current Limit: 3, "
        "Current Usage: 2, Additional Required: 2, (Minimum) New Limit Required: 4."
    )


def test_unavailable_size_is_refused() -> None:
    """A creation with a size that is not available is refused."""
    client = a_client_with_scale_set(not_offered=(NotOffered("Standard_D2s_v5"),))
    refused = client.send("PUT", VM, a_vm())
    assert (refused.status, refused.code) == (409, "SkuNotAvailable")
    assert (
        "Following SKUs have failed for Capacity Restrictions: Standard_D2s_v5" in refused.message
    )


def test_allocation_fails_later() -> None:
    """Without capacity a creation is accepted and fails later; the failed VM remains."""
    client = a_client_with_scale_set(capacity=(CapacityLimit(0, zone="1"),))
    creation = client.send("PUT", VM, a_vm())
    assert creation.status == 201
    client.wait()
    operation = client.poll(creation)
    assert (operation.status, operation.json["status"]) == (200, "Failed")
    assert operation.json["error"]["code"] == "ZonalAllocationFailed"
    assert client.state_of(VM) == "Failed"
    (status,) = client.get(f"{VM}/instanceView").json["statuses"]
    assert status["code"] == "ProvisioningState/failed/ZonalAllocationFailed"


def test_location_is_required() -> None:
    """A VM needs a valid location."""
    client = a_client()
    nowhere = a_vm(in_scale_set=False) | {"location": ""}
    assert client.send("PUT", VM, nowhere).code == "LocationRequired"
    elsewhere = a_vm(in_scale_set=False) | {"location": "atlantis"}
    assert client.send("PUT", VM, elsewhere).code == "LocationNotAvailableForResourceType"


def test_scale_set_in_another_group() -> None:
    """A VM and its scale set must be in the same resource group."""
    client = a_client_with_scale_set()
    other = VM.replace("web-rg", "other-rg")
    refused = client.send("PUT", other, a_vm())
    assert (refused.status, refused.code) == (400, "InvalidParameter")
    assert client.send("PUT", SCALE_SET.replace("web-rg", "other-rg"), a_scale_set()).status == 201
