"""Changes of existing VMs: power state, eviction and extensions."""

from __future__ import annotations

import pytest

from tests.harness.fakes.arm_clients import LOCKS, VM, Client, a_client_with_scale_set, a_vm


def power_of(client: Client) -> str:
    """Return the power state of the first VM."""
    return str(client.get(f"{VM}/instanceView").json["statuses"][1]["code"])


@pytest.mark.parametrize(
    ("operation", "during", "after"),
    [
        ("powerOff", "stopping", "stopped"),
        ("deallocate", "deallocating", "deallocated"),
        ("restart", "running", "running"),
        ("redeploy", "starting", "running"),
        ("reimage", "starting", "running"),
        ("performMaintenance", "running", "running"),
    ],
)
def test_power_operations(operation: str, during: str, after: str) -> None:
    """Each power operation returns 202 and leads to the expected power state."""
    client = a_client_with_scale_set(instances=1)
    client.emulator.region.offer_maintenance()
    started = client.send("POST", f"{VM}/{operation}")
    assert (started.status, started.text) == (202, "")
    assert {"azure-asyncoperation", "location"} <= started.headers.keys()
    assert power_of(client) == f"PowerState/{during}"
    assert client.poll(started).json["status"] == "InProgress"
    client.wait(200)
    assert power_of(client) == f"PowerState/{after}"
    assert client.poll(started).json["status"] == "Succeeded"


def test_start_after_deallocation() -> None:
    """A deallocated VM can be started; the path's case is ignored."""
    client = a_client_with_scale_set(instances=1)
    client.send("POST", f"{VM}/deallocate")
    client.wait()
    assert client.send("POST", f"{VM}/START").status == 202
    client.wait()
    assert power_of(client) == "PowerState/running"


def test_operation_without_effect() -> None:
    """Starting a running VM succeeds immediately."""
    client = a_client_with_scale_set(instances=1)
    started = client.send("POST", f"{VM}/start")
    assert started.status == 202
    assert client.poll(started).json["status"] == "Succeeded"


def test_operation_on_deleted_vm() -> None:
    """A VM that is being deleted refuses power operations."""
    client = a_client_with_scale_set(instances=1)
    client.send("DELETE", VM)
    refused = client.send("POST", f"{VM}/restart")
    assert (refused.status, refused.code) == (409, "OperationNotAllowed")
    assert "since the VM is marked for deletion. You can only retry the Delete" in refused.message


def test_read_only_lock_prevents_power_operations() -> None:
    """A ReadOnly lock prevents power operations."""
    client = a_client_with_scale_set(instances=1)
    client.send("PUT", f"{VM}/{LOCKS}/frozen", {"properties": {"level": "ReadOnly"}})
    refused = client.send("POST", f"{VM}/restart")
    assert (refused.status, refused.code) == (409, "ScopeLocked")
    assert "cannot perform write operation" in refused.message


def test_eviction_of_regular_vm() -> None:
    """Only Spot VMs can be evicted."""
    refused = a_client_with_scale_set(instances=1).send("POST", f"{VM}/simulateEviction")
    assert (refused.status, refused.code) == (409, "OperationNotAllowed")
    assert refused.message == (
        "Operation 'simulateEviction' is allowed only for Spot Virtual Machines"
    )


@pytest.mark.parametrize(("policy", "status"), [("Deallocate", 200), ("Delete", 404)])
def test_eviction_of_spot_vm(policy: str, status: int) -> None:
    """An evicted VM is deallocated or deleted, depending on its eviction policy."""
    client = a_client_with_scale_set()
    client.send("PUT", VM, a_vm(priority="Spot", evictionPolicy=policy))
    client.wait()
    assert client.send("POST", f"{VM}/simulateEviction").status == 204
    client.wait()
    assert client.get(VM).status == status
    if status == 200:
        assert power_of(client) == "PowerState/deallocated"


def test_extension_lifecycle() -> None:
    """An extension can be installed, changed and deleted, and is part of the VM's document."""
    client = a_client_with_scale_set(instances=1)
    extension = f"{VM}/extensions/script"
    body = {"properties": {"type": "CustomScript", "protectedSettings": {"key": "secret"}}}
    response = client.send("PUT", extension, body)
    assert (response.status, response.json["properties"]["provisioningState"]) == (201, "Creating")
    assert "protectedSettings" not in response.json["properties"]
    client.wait()
    assert client.poll(response).json["status"] == "Succeeded"
    (listed,) = client.get(VM).json["resources"]
    assert (listed["id"], listed["properties"]["provisioningState"]) == (extension, "Succeeded")
    assert client.send("PUT", extension, body).status == 200
    assert client.send("DELETE", extension).status == 202
    client.wait()
    assert client.get(extension).status == 404
    assert client.send("DELETE", extension).status == 204


def test_missing_extension() -> None:
    """The error for a missing extension names its VM."""
    refused = a_client_with_scale_set(instances=1).get(f"{VM}/extensions/mine")
    assert refused.message.startswith(
        "The Resource 'Microsoft.Compute/virtualMachines/web-000001/extensions/mine' under resource group "
        "'web-rg' was not found."
    )


def test_health_extension_shows_health() -> None:
    """The instance view has the VM's health only if the Application Health extension is installed."""
    client = a_client_with_scale_set(instances=1)
    assert "vmHealth" not in client.get(f"{VM}/instanceView").json
    body = {"properties": {"type": "ApplicationHealthLinux"}}
    client.send("PUT", f"{VM}/extensions/health", body)
    client.wait()
    health = client.get(f"{VM}/instanceView").json["vmHealth"]
    assert health["status"]["code"] == "HealthState/healthy"


def test_patch_installs_no_extension() -> None:
    """A PATCH of a missing extension is a 404 and installs nothing."""
    client = a_client_with_scale_set(instances=1)
    extension = f"{VM}/extensions/health"
    response = client.send("PATCH", extension, {"properties": {}})
    assert (response.status, response.code) == (404, "ResourceNotFound")
    assert client.get(f"{VM}/extensions").json == {"value": []}


def test_new_vm_has_no_extensions() -> None:
    """A new VM with the same name has no extensions."""
    client = a_client_with_scale_set(instances=1)
    client.send("PUT", f"{VM}/extensions/script", {"properties": {"type": "CustomScript"}})
    client.send("DELETE", VM)
    client.wait()
    client.send("PUT", VM, a_vm())
    client.wait()
    assert client.get(f"{VM}/extensions").json == {"value": []}
