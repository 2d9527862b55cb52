"""Parameters, loops, conditions, functions, nested deployments and symbolic names in deployments."""

from __future__ import annotations

import json
from typing import Any

import pytest

from providers.emulator.http.messages import Request
from providers.emulator.pipeline import answer
from providers.emulator.services import make_emulator
from tests.harness.fakes.arm_clients import RESOURCE_GROUP, SUBSCRIPTION_ID, Client
from tests.providers.emulator.deployments.stories import (
    NSG,
    NSGS,
    a_group,
    a_module,
    an_nsg,
    deployed,
    names_in,
    output,
    send,
)
from tests.providers.emulator.templates import (
    API_VERSION,
    DEPLOYMENT,
    a_network_resource,
    a_nic_resource,
    a_resource,
    a_template,
    deployment_properties,
    finish,
)

pytestmark = pytest.mark.slow


def symbolic(resources: dict[str, Any], **overrides: Any) -> dict[str, Any]:
    return a_template(languageVersion="2.0", **overrides) | {"resources": resources}


def test_body_as_az_sends_it() -> None:
    """A template with a comment, behind a key without quotes, is deployed."""
    client = a_group()
    template = json.dumps(a_template(an_nsg("a"))).replace("{", "{ // first\n", 1)
    content = f'{{"properties": {{"mode": "Incremental", template:{template}}}}}'.encode()
    headers, query = {"authorization": "Bearer any"}, {"api-version": API_VERSION}
    assert (
        answer(client.emulator, Request("PUT", DEPLOYMENT, query, headers, content)).status == 201
    )
    assert names_in(client) == ["a"]


def test_four_kinds_of_loops() -> None:
    """Resources, properties, variables and outputs are copied."""
    rule = {
        "name": "[concat('r', copyIndex(), '-', copyIndex('securityRules'))]",
        "properties": {
            "priority": "[copyIndex('securityRules', 100)]",
            "destinationPortRange": "[variables('ports')[copyIndex('securityRules')]]",
            **dict.fromkeys(("protocol", "sourcePortRange", "sourceAddressPrefix"), "*"),
            "destinationAddressPrefix": "*",
            "access": "Allow",
            "direction": "Inbound",
        },
    }
    groups = an_nsg(
        "[concat('n', copyIndex(1))]",
        copy={"name": "groups", "count": 2},
        properties={"copy": [{"name": "securityRules", "count": 2, "input": rule}]},
    )
    last = "[reference(concat('n', copyIndex(1))).securityRules[1].name]"
    template = a_template(
        groups,
        variables={
            "copy": [{"name": "ports", "count": 2, "input": "[string(copyIndex('ports', 80))]"}]
        },
        outputs={"last": {"type": "array", "copy": {"count": 2, "input": last}}},
    )
    client = a_group()
    assert deployed(client, template) == {"last": ["r0-1", "r1-1"]}
    rules = client.get(f"{NSGS}/n2").json["properties"]["securityRules"]
    assert [one["properties"]["destinationPortRange"] for one in rules] == ["80", "81"]


def test_serial_loop() -> None:
    """A serial loop creates one batch after the other."""
    loop = {"name": "all", "count": 3, "mode": "serial", "batchSize": 2}
    client = a_group()
    started = send(client, a_template(an_nsg("[concat('n', copyIndex())]", copy=loop)))
    assert names_in(client) == ["n0", "n1"]
    finish(client, started)
    assert names_in(client) == ["n0", "n1", "n2"]


def test_conditions_and_empty_loops() -> None:
    """What has a false condition or no iteration is left out, and others can still depend on it."""
    template = a_template(
        an_nsg("off", condition="[equals(1, 2)]", tags="[div(1, 0)]"),
        an_nsg("[string(copyIndex())]", copy={"name": "none", "count": 0}),
        an_nsg("on", "off", "none"),
        outputs={"off": output("[reference('off').id]", condition=False), "on": output("x")},
    )
    client = a_group()
    assert (deployed(client, template), names_in(client)) == ({"on": "x"}, ["on"])


def test_declarations_use_each_other() -> None:
    """Defaults, variables and functions use each other in any order and letter case."""
    name = {
        "parameters": [{"name": "p", "type": "string"}],
        "output": output("[toUpper(parameters('p'))]"),
    }
    template = a_template(
        parameters={
            "b": {"Type": "String", "DefaultValue": "[concat(parameters('A'), deployment().name)]"},
            "a": {"type": "string", "defaultValue": "[resourceGroup().tags.team]"},
            "day": {"type": "string", "defaultValue": "[utcNow('yyyy')]"},
            "none": {"type": "int", "nullable": True},
        },
        variables={"y": "[my.name(variables('x'))]", "x": "[parameters('b')]"},
        functions=[{"namespace": "my", "members": {"name": name}}],
        outputs={"y": output("[variables('y')]"), "day": output("[parameters('day')]")},
    )
    client = a_group()
    assert deployed(client, template) == {
        "y": "BLUEDEPLOY",
        "day": str(client.emulator.region.clock.now.year),
    }


PAIR = {
    "type": "object",
    "properties": {"a": {"type": "int"}, "b": {"type": "int", "nullable": True}},
}
UNION = {
    "type": "object",
    "discriminator": {"propertyName": "kind", "mapping": {"pair": {"$ref": "#/definitions/pair"}}},
}


@pytest.mark.parametrize(
    ("declaration", "good", "bad"),
    [
        ({"type": "int"}, 1, "1"),
        ({"type": "int"}, 1, True),
        ({"type": "string"}, "", None),
        ({"type": "int", "minValue": 1, "maxValue": 3}, 3, 4),
        ({"type": "securestring", "minLength": 3}, "abc", "ab"),
        ({"type": "array", "maxLength": 1}, [1], [1, 2]),
        ({"type": "string", "allowedValues": ["a"]}, "a", "b"),
        ({"type": "array", "allowedValues": ["a", "b"]}, ["b"], ["c"]),
        ({"$ref": "#/definitions/pair"}, {"a": 1}, {"b": 1}),
        (PAIR | {"additionalProperties": False}, {"a": 1}, {"a": 1, "c": 1}),
        ({"type": "array", "prefixItems": [{"type": "int"}], "items": False}, [1], [1, 2]),
        ({"type": "array", "items": {"$ref": "#/definitions/pair/properties/a"}}, [1], ["x"]),
        (UNION, {"kind": "pair", "a": 1}, {"kind": "other", "a": 1}),
    ],
)
def test_parameter_constraints(declaration: dict[str, Any], good: object, bad: object) -> None:
    """A value is accepted only if it has the declared type and keeps its constraints."""
    template = symbolic({}, parameters={"p": declaration}, definitions={"pair": PAIR})
    client = a_group()
    assert send(client, template, "validate", p=good).status == 200
    assert "parameter 'p' is not valid" in send(client, template, "validate", p=bad).message


ENDLESS = {"namespace": "my", "members": {"again": {"output": output("[my.again()]")}}}
INNER = a_template(
    an_nsg("[parameters('name')]"),
    parameters={"name": {"type": "string"}},
    outputs={"name": output("[parameters('name')]"), "key": output("k", "securestring")},
)


def test_modules_pass_outputs() -> None:
    """A nested deployment gets the output of another as its parameter."""
    second = a_module("two", INNER, name="[concat(reference('one').outputs.name.value, '2')]")
    key = "[listOutputsWithSecureValues('one', '2022-09-01').key]"
    client = a_group()
    template = a_template(second, a_module("one", INNER, name="a"), outputs={"key": output(key)})
    assert (deployed(client, template), names_in(client)) == ({"key": "k"}, ["a", "a2"])
    assert deployment_properties(client)["outputResources"] == [
        {"id": f"{NSGS}/a"},
        {"id": f"{NSGS}/a2"},
    ]


def test_nested_template_in_outer_scope() -> None:
    """With the outer scope, a nested template uses the variables of its parent, and can go to another group."""
    inner = a_template(an_nsg("[variables('v')]"), variables={"v": "inner"})
    module = a_module("m", inner, inner=False) | {"resourceGroup": "other"}
    client = a_group()
    deployed(client, a_template(module, variables={"v": "outer"}))
    assert names_in(client, f"{SUBSCRIPTION_ID}/resourceGroups/other") == ["outer"]


def test_failure_in_a_module() -> None:
    """A failed module fails its parent and stops what depends on it, but nothing else."""
    inner = a_template(an_nsg("lost", location="nowhere"))
    template = a_template(a_module("m", inner), an_nsg("after", "m"), an_nsg("a"), an_nsg("b", "a"))
    client = a_group()
    (nested,) = finish(client, send(client, template))["error"]["details"]
    assert (nested["code"], len(nested["details"])) == ("DeploymentFailed", 1)
    assert names_in(client) == ["a", "b"]


def test_symbolic_names() -> None:
    """Symbolic names work in dependencies and references, also for loops and existing resources."""
    client = a_group()
    deployed(client, a_template(a_network_resource()))
    network = {
        "type": "Microsoft.Network/virtualNetworks",
        "apiVersion": "2024-05-01",
        "name": "net",
    }
    resources = {
        "net": network | {"existing": True},
        "nics": a_nic_resource(
            "[format('nic{0}', copyIndex())]", "net", copy={"name": "nics", "count": 2}
        ),
        "nsg": an_nsg("nsg", "nics[1]", location="[resourceGroup().location]"),
    }
    outputs = {
        "subnet": output("[reference('net').subnets[0].name]"),
        "second": output("[reference(format('nics[{0}]', 1), '2024-05-01', 'full').name]"),
        "all": output("[length(references('nics'))]", "int"),
    }
    assert deployed(client, symbolic(resources, outputs=outputs)) == {
        "subnet": "web",
        "second": "nic1",
        "all": 2,
    }
    missing = symbolic({"net": network | {"existing": True, "name": "other"}})
    assert (
        finish(client, send(client, missing))["error"]["details"][0]["code"] == "ResourceNotFound"
    )


def test_extension_resource() -> None:
    """A lock with a scope is put on that resource."""
    lock = a_resource(
        "Microsoft.Authorization/locks",
        "keep",
        "a",
        scope=f"{NSG}/a",
        properties={"level": "CanNotDelete"},
    )
    client = a_group()
    deployed(client, a_template(lock, an_nsg("a")))
    assert client.send("DELETE", f"{NSGS}/a").code == "ScopeLocked"


def test_subscription_scope() -> None:
    """A deployment to a subscription creates a group, and resources in it with a module."""
    group = a_resource(
        "Microsoft.Resources/resourceGroups", "new", location="[deployment().location]"
    )
    needs = ["[subscriptionResourceId('Microsoft.Resources/resourceGroups', 'new')]"]
    inner = a_template(an_nsg("[resourceGroup().location]"))
    module = a_module("m", inner) | {"resourceGroup": "new", "dependsOn": needs}
    body = {"location": "northeurope", "properties": {"template": a_template(module, group)}}
    client = a_group(strict=True)
    path = f"{SUBSCRIPTION_ID}/providers/Microsoft.Resources/deployments/all"
    assert finish(client, client.send("PUT", path, body)) == {"status": "Succeeded"}
    assert names_in(client, f"{SUBSCRIPTION_ID}/resourceGroups/new") == ["northeurope"]
    assert client.get(path).json["location"] == "northeurope"


@pytest.mark.parametrize(
    ("template", "needle"),
    [
        ({"resources": []}, "'$schema' not found"),
        (a_template(resource=[]), "member 'resource'"),
        (a_template(an_nsg("a", propertes={})), "member 'propertes'"),
        (a_template() | {"resources": {"a": an_nsg("a")}}, "languageVersion"),
        (a_template() | {"resources": ["a"]}, "must be an object"),
        (a_template(an_nsg("a"), a_resource("Contoso.Things/things", "s")), "not emulated"),
        (a_template(an_nsg("a", f"{NSGS}/other")), "not defined in the template"),
        (a_template(an_nsg("a", condition="yes")), "neither true nor false"),
        (a_template(an_nsg("a", copy={"name": "c", "count": 801})), "from 0 to 800"),
        (a_template(an_nsg("a", resourceGroup="other")), "another scope"),
        (a_template(an_nsg("a", tags={"x": "[reference('a').x]"})), "Circular dependency"),
        (a_template(an_nsg("a", tags={"x": "[reference('b').x]"})), "could not find"),
        (a_template(an_nsg("[reference('b').x]"), an_nsg("b")), "not expected at this location"),
        (a_template(outputs={"o": output(1)}), "output 'o' is not valid"),
        (a_template(an_nsg("a"), a_module("m", INNER)), "'name' is not provided"),
        (a_template(functions=[ENDLESS], variables={"v": "[my.again()]"}), "calls itself"),
        (a_template(a_module("deploy", a_template())), "name of its parent"),
    ],
)
def test_refused_before_any_change(template: dict[str, Any], needle: str) -> None:
    """A template that cannot be carried out is refused with the reason, and nothing is created."""
    client = a_group()
    refusal = send(client, template)
    assert (refusal.status, names_in(client)) == (400, [])
    assert needle in refusal.message


def test_output_that_fails_late() -> None:
    """An output that names a missing property fails the deployment."""
    client = a_group()
    template = a_template(an_nsg("a"), outputs={"o": output("[reference('a').nothing]")})
    assert (
        finish(client, send(client, template))["error"]["code"]
        == "DeploymentOutputEvaluationFailed"
    )


def test_running_deployment_is_not_replaced() -> None:
    """A deployment with the name of a running one is refused."""
    client = a_group()
    send(client, a_template(an_nsg("a")))
    assert send(client, a_template()).code == "DeploymentActive"


def test_history_survives_a_restart() -> None:
    """Operations are saved with the region; the template and secure defaults are not."""
    parameters = {"p": {"type": "securestring", "defaultValue": "not to be saved"}}
    template = a_template(an_nsg("a"), parameters=parameters, outputs={"o": output("x")})
    client = a_group()
    deployed(client, template)
    assert client.send("POST", f"{DEPLOYMENT}/exportTemplate").json == {"template": template}
    assert "not to be saved" not in json.dumps(dict(client.emulator.world.documents))
    after = Client(make_emulator(client.emulator.region))
    rows = after.get(f"{RESOURCE_GROUP}/deployments/deploy/operations").json["value"]
    kinds = [row["properties"]["provisioningOperation"] for row in rows]
    assert kinds == ["Create", "EvaluateDeploymentOutput"]
    assert after.get(rows[0]["id"]).json == rows[0]
    assert after.send("POST", f"{DEPLOYMENT}/exportTemplate").status == 404
