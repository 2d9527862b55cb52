"""Template deployments, as the Azure CLI starts them."""

from __future__ import annotations

import json
from typing import Any

import pytest

from providers.emulator.services import make_emulator
from providers.simulated.world.scenario import Call, CallFailure, CallFault, CapacityLimit
from tests.harness.fakes.arm_clients import (
    LOCKS,
    RESOURCE_GROUP,
    SCALE_SET,
    VM,
    VMS,
    Client,
    a_client,
    a_client_with_scale_set,
    a_scale_set_with_profile,
)
from tests.providers.emulator.network_bodies import NICS, SUBNET, VNET
from tests.providers.emulator.templates import (
    API_VERSION,
    DEPLOYMENT,
    DEPLOYMENTS,
    a_network_resource,
    a_nic_resource,
    a_resource,
    a_scale_set_resource,
    a_template,
    a_vm_resource,
    deploy,
    deployment_properties,
    finish,
)

TEMPLATE = a_template(a_vm_resource(), a_nic_resource(), a_network_resource())


def test_vm_with_its_network() -> None:
    """Resources are created in the order of their dependencies."""
    client = a_client_with_scale_set()
    deployment = deploy(client, TEMPLATE)
    assert deployment.json["properties"]["provisioningState"] == "Accepted"
    assert finish(client, deployment) == {"status": "Succeeded"}
    assert client.state_of(VM.replace("web-000001", "vm1")) == "Succeeded"
    assert client.get(f"{NICS}/vm1VMNic").json["properties"]["virtualMachine"]["id"] == f"{VMS}/vm1"
    ids = [entry["id"] for entry in deployment_properties(client)["outputResources"]]
    assert ids == [f"{VMS}/vm1", f"{NICS}/vm1VMNic", VNET]


def test_deployment_as_recorded() -> None:
    """A deployment lists its providers and dependencies, and its operation has a number of 20 digits."""
    client = a_client_with_scale_set()
    started = deploy(client, TEMPLATE)
    operation = started.headers["azure-asyncoperation"].partition("?")[0].rpartition("/")[2]
    assert (len(operation), operation.isdigit()) == (20, True)
    properties = started.json["properties"]
    assert [entry["namespace"] for entry in properties["providers"]] == [
        "Microsoft.Compute",
        "Microsoft.Network",
    ]
    needs = {
        entry["resourceName"]: [need["id"] for need in entry["dependsOn"]]
        for entry in properties["dependencies"]
    }
    assert needs == {"vm1": [f"{NICS}/vm1VMNic"], "vm1VMNic": [VNET]}


def test_states_of_a_deployment() -> None:
    """A deployment is Running until all its resources exist."""
    client = a_client_with_scale_set()
    started = deploy(client, TEMPLATE)
    first = client.poll(started)
    assert (first.json, first.headers["retry-after"]) == ({"status": "Running"}, "5")
    assert client.get(VNET).status == 200
    assert client.get(f"{NICS}/vm1VMNic").status == 404
    client.wait(5)
    client.poll(started)
    assert client.get(f"{VMS}/vm1").json["properties"]["provisioningState"] == "Creating"


def test_output_names_start_in_lower_case() -> None:
    """The name of an output starts in lower case, as ``az vmss create`` expects."""
    version = "providers('Microsoft.Compute', 'virtualMachineScaleSets').apiVersions[0]"
    kind = "Microsoft.Compute/virtualMachineScaleSets"
    value = f"[reference(resourceId('{kind}', 'web'),{version})]"
    outputs = {"VMSS": {"type": "object", "value": value}}
    client = a_client()
    finish(client, deploy(client, a_template(a_scale_set_resource(), outputs=outputs)))
    output = deployment_properties(client)["outputs"]["vmss"]
    assert output["type"] == "Object"
    assert output["value"]["orchestrationMode"] == "Flexible"
    assert output["value"]["provisioningState"] == "Succeeded"


def test_secret_output_has_no_value() -> None:
    """A deployment shows the type of a secret output, but not its value."""
    outputs = {"key": {"type": "securestring", "value": "[concat('k', '1')]"}}
    client = a_client()
    finish(client, deploy(client, a_template(a_scale_set_resource(), outputs=outputs)))
    assert deployment_properties(client)["outputs"] == {"key": {"type": "SecureString"}}


def test_scale_set_with_vms() -> None:
    """The deployment of a scale set with a VM profile ends when its VMs exist."""
    body = a_scale_set_with_profile(2)
    resource = a_scale_set_resource(sku=body["sku"]) | {"properties": body["properties"]}
    client = a_client()
    assert finish(client, deploy(client, a_template(resource))) == {"status": "Succeeded"}
    rows = client.get(VMS).json["value"]
    assert [row["properties"]["provisioningState"] for row in rows] == ["Succeeded", "Succeeded"]


def test_copies_of_vms() -> None:
    """Copy loops create several VMs, as for ``az vm create --count 3``."""
    loop = {"name": "vmcopy", "mode": "parallel", "count": "[parameters('count')]"}
    nics = a_nic_resource(
        "[concat('vmVMNic', copyIndex())]",
        "Microsoft.Network/virtualNetworks/net",
        copy=loop | {"name": "niccopy"},
    )
    machines = a_vm_resource(
        "[concat('vm', copyIndex())]",
        "niccopy",
        nic=f"[concat('{NICS}/vmVMNic', copyIndex())]",
        copy=loop,
    )
    parameters = {"count": {"type": "int"}}
    template = a_template(machines, nics, a_network_resource(), parameters=parameters)
    client = a_client_with_scale_set()
    assert finish(client, deploy(client, template, count=3)) == {"status": "Succeeded"}
    names = sorted(row["name"] for row in client.get(VMS).json["value"])
    assert names == ["vm0", "vm1", "vm2"]
    owner = client.get(f"{NICS}/vmVMNic2").json["properties"]["virtualMachine"]["id"]
    assert owner == f"{VMS}/vm2"


@pytest.mark.parametrize(
    ("kind", "name"),
    [("subnets", "inner"), ("microsoft.network/virtualNetworks/subnets", "net/inner")],
)
def test_children_inside_resources(kind: str, name: str) -> None:
    """A resource can be declared inside its parent."""
    inner = {
        "type": kind,
        "name": name,
        "apiVersion": "2024-05-01",
        "properties": {"addressPrefix": "10.0.1.0/24"},
    }
    outer = a_resource(
        "Microsoft.Network/virtualNetworks/subnets",
        "net/outer",
        "[resourceId('Microsoft.Network/virtualNetworks', 'net')]",
        properties={"addressPrefix": "10.0.2.0/24"},
    )
    client = a_client()
    template = a_template(outer, a_network_resource() | {"resources": [inner]})
    assert finish(client, deploy(client, template)) == {"status": "Succeeded"}
    names = {entry["name"] for entry in client.get(f"{VNET}/subnets").json["value"]}
    assert names == {"web", "inner", "outer"}


def test_referenced_resource_comes_first() -> None:
    """A resource that refers to another one's properties is created after it."""
    kind = "Microsoft.Network/networkSecurityGroups"
    place = "[reference(resourceId('Microsoft.Network/virtualNetworks', 'net')).provisioningState]"
    template = a_template(a_resource(kind, "nsg", tags={"seen": place}), a_network_resource())
    client = a_client()
    assert finish(client, deploy(client, template)) == {"status": "Succeeded"}
    assert client.get(f"{RESOURCE_GROUP}/providers/{kind}/nsg").json["tags"]["seen"] in {
        "Updating",
        "Succeeded",
    }


def test_secure_parameters_are_not_returned() -> None:
    """A secure parameter is used, but neither returned nor saved."""
    parameters = {"adminPassword": {"type": "securestring"}}
    profile = {"adminUsername": "azureuser", "adminPassword": "[parameters('adminPassword')]"}
    machine = a_vm_resource(properties={"osProfile": profile})
    template = a_template(machine, a_nic_resource(), a_network_resource(), parameters=parameters)
    client = a_client_with_scale_set()
    started = deploy(client, template, adminPassword="N0t to be saved")
    assert finish(client, started) == {"status": "Succeeded"}
    assert deployment_properties(client)["parameters"] == {
        "adminPassword": {"type": "SecureString"}
    }
    documents = json.dumps(dict(client.emulator.world.documents), default=str)
    assert "N0t to be saved" not in documents


def test_refused_resource_fails_deployment() -> None:
    """A refused resource fails the deployment with the recorded error."""
    properties = {"orchestrationMode": "Flexible"}
    client = a_client()
    template = a_template(a_scale_set_resource() | {"properties": properties})
    result = finish(client, deploy(client, template))
    assert result["error"] == {
        "code": "DeploymentFailed",
        "target": DEPLOYMENT,
        "message": "At least one resource deployment operation failed. Please list deployment operations for "
        "details. Please see https://aka.ms/arm-deployment-operations for usage details.",
        "details": [
            {
                "code": "InvalidParameter",
                "target": "platformFaultDomainCount",
                "message": "Required parameter 'platformFaultDomainCount' is missing (null).",
            }
        ],
    }
    rows = client.get(f"{DEPLOYMENT}/operations").json["value"]
    assert [row["properties"]["statusCode"] for row in rows] == ["BadRequest"]


def test_failure_after_acceptance() -> None:
    """A VM that fails after it was accepted fails the deployment."""
    client = a_client_with_scale_set(capacity=(CapacityLimit(0, zone="1"),))
    machine = a_vm_resource()
    template = a_template(machine, a_nic_resource(), a_network_resource())
    result = finish(client, deploy(client, template))
    assert [entry["code"] for entry in result["error"]["details"]] == ["ZonalAllocationFailed"]
    assert deployment_properties(client)["provisioningState"] == "Failed"


@pytest.mark.parametrize(
    ("location", "zones", "code", "detail"),
    [
        ("westus", ["1"], "InvalidTemplateDeployment", None),
        ("westeurope", ["1"], "InvalidTemplateDeployment", "QuotaExceeded"),
    ],
)
def test_preflight_checks(location: str, zones: list[str], code: str, detail: str | None) -> None:
    """Unavailable zones and exceeded quotas are refused before any resource is created."""
    client = a_client_with_scale_set(quotas={"cores": 1})
    machine = a_vm_resource(location=location, zones=zones)
    answer = deploy(client, a_template(machine, a_nic_resource(), a_network_resource()))
    assert (answer.status, answer.code) == (400, code)
    details = answer.json["error"].get("details", [])
    assert [entry["code"] for entry in details] == ([] if detail is None else [detail])
    assert client.get(VNET).status == 404


@pytest.mark.parametrize(
    ("template", "needle"),
    [
        (a_template(a_network_resource(), a_network_resource()), "defined multiple times"),
        (a_template(a_nic_resource()), "is not defined in the template"),
        (a_template(a_resource("Microsoft.Network/x", "[nope('a')]")), "function 'nope'"),
        (a_template(a_resource("Microsoft.Network/x", "[concat('a']")), "ends too early"),
        (a_template(a_resource("Microsoft.Network/x/y", "one")), "incorrect segment length"),
        (a_template(a_resource("Microsoft.Network/x", "n", apiVersion="")), "no apiVersion"),
        (a_template(parameters={"a": {"type": "string"}}), "'a' is not provided"),
        (
            a_template(
                a_resource("Microsoft.Network/routeTables", "a", "b"),
                a_resource("Microsoft.Network/routeTables", "b", "a"),
            ),
            "Circular dependency",
        ),
        (a_template(variables={"a": "[variables('a')]"}), "refer to each other"),
    ],
)
def test_invalid_templates(template: dict[str, Any], needle: str) -> None:
    """An invalid template is refused with the reason, and no deployment is created."""
    client = a_client()
    answer = deploy(client, template)
    assert (answer.status, answer.code) == (400, "InvalidTemplate")
    assert needle in answer.message
    assert client.get(DEPLOYMENT).code == "DeploymentNotFound"


@pytest.mark.parametrize(
    "properties",
    [
        {"template": {}, "mode": "Partial"},
        {"template": {}, "onErrorDeployment": {"type": "LastSuccessful"}},
        {"templateLink": {"uri": "x"}},
        {"template": "text"},
        {},
    ],
)
def test_unsupported_modes(properties: dict[str, Any]) -> None:
    """Unknown modes, rollbacks and linked templates are refused."""
    answer = a_client().send("PUT", DEPLOYMENT, {"properties": properties}, version=API_VERSION)
    assert (answer.status, answer.code) == (400, "InvalidDeployment")


def test_validation_creates_nothing() -> None:
    """``validate`` returns the resources of a template without creating them."""
    client = a_client_with_scale_set()
    body = {"properties": {"template": TEMPLATE, "parameters": {}, "mode": "Incremental"}}
    answer = client.send("POST", f"{DEPLOYMENT}/validate", body, version=API_VERSION)
    ids = [entry["id"] for entry in answer.json["properties"]["validatedResources"]]
    assert (answer.status, len(ids)) == (200, 3)
    assert client.get(VNET).status == 404


def test_second_deployment_changes_nothing() -> None:
    """Deploying the same template again changes nothing."""
    client = a_client_with_scale_set()
    finish(client, deploy(client, TEMPLATE))
    before = client.get(f"{VMS}/vm1").json["properties"]["vmId"]
    again = deploy(client, TEMPLATE)
    assert again.status == 200
    assert finish(client, again) == {"status": "Succeeded"}
    assert client.get(f"{VMS}/vm1").json["properties"]["vmId"] == before


@pytest.mark.parametrize(
    ("failure", "status"),
    [
        (CallFailure.THROTTLED, "Succeeded"),
        (CallFailure.TRANSIENT, "Succeeded"),
        (CallFailure.OUTCOME_UNKNOWN, "Succeeded"),
        (CallFailure.FORBIDDEN, "Failed"),
    ],
)
def test_temporary_failures_are_retried(failure: CallFailure, status: str) -> None:
    """Temporary failures are retried; a forbidden request fails the deployment."""
    client = a_client_with_scale_set(failures=(CallFault(Call.CREATE, failure, times=2),))
    assert finish(client, deploy(client, TEMPLATE))["status"] == status


def test_cancel_and_delete() -> None:
    """A running deployment can be canceled but not deleted; its resources remain."""
    client = a_client_with_scale_set()
    started = deploy(client, TEMPLATE)
    client.poll(started)
    assert client.send("DELETE", DEPLOYMENT).code == "DeploymentBeingActive"
    assert client.send("POST", f"{DEPLOYMENT}/cancel").status == 204
    assert client.poll(started).json == {"status": "Canceled"}
    assert client.send("POST", f"{DEPLOYMENT}/cancel").code == "DeploymentCannotBeCancelled"
    assert client.send("DELETE", DEPLOYMENT).status == 204
    assert client.send("HEAD", DEPLOYMENT).status == 404
    assert client.get(VNET).status == 200


def test_list_and_head() -> None:
    """Deployments are listed with their states, but not as resources of their group."""
    client = a_client()
    finish(client, deploy(client, a_template(a_network_resource())))
    assert client.send("HEAD", DEPLOYMENT).status == 204
    rows = client.get(DEPLOYMENTS).json["value"]
    assert [(row["name"], row["properties"]["provisioningState"]) for row in rows] == [
        ("deploy", "Succeeded")
    ]
    assert [row["name"] for row in client.get(f"{RESOURCE_GROUP}/resources").json["value"]] == [
        "net"
    ]


def test_interrupted_deployment_is_canceled() -> None:
    """A deployment that was interrupted by a restart is Canceled."""
    client = a_client_with_scale_set()
    finish(client, deploy(client, a_template(a_network_resource())))
    deploy(client, TEMPLATE, path=f"{DEPLOYMENTS}/late")
    after = Client(make_emulator(client.emulator.region))
    assert deployment_properties(after)["provisioningState"] == "Succeeded"
    assert deployment_properties(after, f"{DEPLOYMENTS}/late")["provisioningState"] == "Canceled"


def test_lock_prevents_deployment() -> None:
    """A ReadOnly lock on a resource group prevents deployments."""
    client = a_client_with_scale_set()
    client.send("PUT", f"{RESOURCE_GROUP}/{LOCKS}/keep", {"properties": {"level": "ReadOnly"}})
    answer = deploy(client, TEMPLATE)
    assert (answer.status, answer.code) == (409, "ScopeLocked")


def test_vm_is_in_its_scale_set() -> None:
    """A deployed VM is in its scale set, and its NIC in its subnet."""
    client = a_client_with_scale_set()
    finish(client, deploy(client, TEMPLATE))
    vm = client.get(f"{VMS}/vm1").json["properties"]
    nic = client.get(f"{NICS}/vm1VMNic").json["properties"]
    assert vm["virtualMachineScaleSet"] == {"id": SCALE_SET}
    assert nic["ipConfigurations"][0]["properties"]["subnet"] == {"id": SUBNET}
