"""What a source does not give is named and never guessed, secrets stay out, and no VM is created without what it needs."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.importing.secrets import is_secret, under_secret_names
from tests.importing.existing_sets import (
    GROUP,
    KEY,
    MONITOR,
    NETWORK,
    SUBNET,
    Shop,
    comments,
    parsed,
)
from tests.importing.source_files import arm_template
from tests.importing.test_accounting import NIC, PROFILE, imported, set_at
from tests.importing.test_import_from_files import from_template
from tests.importing.test_real_sources import PLACE, SIZED, module_of

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

OUTPUT = "[reference(resourceId('Microsoft.Resources/deployments', 'net'), '2022-09-01').outputs.subnet.value]"
VNET = "resourceId('Microsoft.Network/virtualNetworks', 'shop')"
SCRIPT = {"publisher": "A.B", "type": "CustomScript", "typeHandlerVersion": "2.1"}
HEALTH = {"publisher": "Microsoft.ManagedServices", "type": "ApplicationHealthLinux", "typeHandlerVersion": "1.0"}  # fmt: skip
VAULT = {
    "secretUrl": "https://shop.vault.azure.net/secrets/agent/1",
    "sourceVault": {"id": f"{GROUP}/providers/Microsoft.KeyVault/vaults/shop"},
}


def with_network_module(subnet: str) -> Any:
    """Return a template whose VMs get their subnet from the output of a module that is declared after them."""
    template = arm_template()
    vnet = {"type": "Microsoft.Network/virtualNetworks", "name": "shop", "properties": {"subnets": [{"name": "apps"}]}}  # fmt: skip
    outputs = {"subnet": {"value": subnet}, "other": {"value": "[reference('ip').ipAddress]"}}
    module = {"expressionEvaluationOptions": {"scope": "inner"}, "template": {"resources": [vnet], "outputs": outputs}}  # fmt: skip
    template["resources"].append({"type": "Microsoft.Resources/deployments", "name": "net", "properties": module})  # fmt: skip
    template["resources"][0]["properties"]["parameters"]["subnet"] = {"value": OUTPUT}
    module_of(template)["parameters"]["subnet"] = {"type": "string"}
    path = f"resources.vms.{NIC}.ipConfigurations.0.properties.subnet.id"
    set_at(module_of(template), path.split("."), "[parameters('subnet')]")
    return template


@pytest.mark.parametrize("output", [SUBNET, f"[reference({VNET}, '2023-11-01').subnets[0].id]"])
def test_output_of_a_module_is_evaluated(shell: Shell, output: str) -> None:
    """The subnet from another module needs no option. As the template shows no way out of it, that is missing."""
    ran = from_template(shell, *PLACE, template=with_network_module(output), **SIZED)
    template = parsed(ran.out)["spec"]["template"]
    assert template["network"] == {"subnet": SUBNET}
    assert template["missing"] == ["customData", "network.outbound"]


def test_output_can_be_a_list_of_subnets(shell: Shell) -> None:
    """A module can hand on all subnets of its network, and another can use one of them whole as a reference."""
    template = with_network_module(f"[reference({VNET}).subnets]")
    path = f"resources.vms.{NIC}.ipConfigurations.0.properties.subnet"
    set_at(module_of(template), path.split("."), "[parameters('subnet')[0]]")
    ran = from_template(shell, *PLACE, template=template, **SIZED)
    assert parsed(ran.out)["spec"]["template"]["network"] == {"subnet": SUBNET}
    assert "ot imported" not in ran.err


def test_set_supplies_an_unknown_value(shell: Shell) -> None:
    """The error names only the output that is needed, and the option that it prints leads to a spec."""
    template = with_network_module("[reference('elsewhere').id]")
    ran = from_template(shell, *PLACE, template=template, **SIZED)
    said = " ".join(ran.err.split())
    assert (ran.code, "does not show the subnet" in said, "other" in said) == (1, True, False)
    assert "--set net.outputs.subnet=VALUE" in said
    for name in ("net.outputs.subnet", "subnet"):
        given = ("--set", f"{name}={SUBNET}", "--set", "size=Standard_E8s_v5")
        spec = parsed(from_template(shell, *PLACE, *given, template=template).out)["spec"]
        assert (spec["template"]["network"]["subnet"], spec["sizes"]) == (
            SUBNET,
            ["Standard_E8s_v5"],
        )


@pytest.mark.parametrize(
    ("option", "code", "message"),
    [("sise=a", 1, '"sise"'), ("size", 64, "NAME=VALUE"), ("tags={a", 1, "is not JSON")],
)
def test_wrong_set_is_an_error(shell: Shell, option: str, code: int, message: str) -> None:
    """A value that goes nowhere or cannot be read gives no spec."""
    ran = from_template(shell, *PLACE, "--set", option, **SIZED)
    assert (ran.code, ran.out, message in ran.err) == (code, "", True)


def test_unknown_value_stops_creations(shell: Shell) -> None:
    """A parameter without a value is named, and new VMs do not get the default in its place."""
    template = arm_template()
    module_of(template)["parameters"]["priority"] = {"type": "string"}
    module_of(template)["resources"]["vms"]["properties"]["priority"] = "[parameters('priority')]"
    ran = from_template(shell, *PLACE, template=template, **SIZED)
    assert "--set db.priority=VALUE" in comments(ran.out)
    assert "properties.priority" in parsed(ran.out)["spec"]["template"]["missing"]


def test_vm_of_an_unknown_set_is_named(shell: Shell) -> None:
    """A VM that may be in the scale set is not left out silently."""
    template = arm_template()
    model = module_of(template)["resources"]["vms"]["properties"]
    model["virtualMachineScaleSet"]["id"] = "[reference('a').id]"
    ran = from_template(shell, *PLACE, template=template, **SIZED)
    assert "db.vms.properties.virtualMachineScaleSet.id=VALUE" in ran.err


def test_unknown_system_is_named(shell: Shell) -> None:
    """An image of one's own with a password shows no operating system, until an option gives it."""
    template = arm_template()
    model = module_of(template)["resources"]["vms"]["properties"]
    model["osProfile"] = {"adminUsername": "ops", "adminPassword": "Not-a-real-0ne!"}
    model["storageProfile"]["imageReference"] = {"publisher": "a", "offer": "b", "sku": "c"}
    del module_of(template)["resources"]["monitors"]
    ran = from_template(shell, *PLACE, template=template, **SIZED)
    assert parsed(ran.out)["spec"]["template"]["missing"] == ["os"]
    assert "the operating system is unknown" in " ".join(ran.err.lower().split())
    ran = from_template(shell, *PLACE, "--set", "osType=Windows", template=template, **SIZED)
    found = parsed(ran.out)["spec"]["template"]
    assert (found["os"], "missing" in found) == ("Windows", False)


def test_set_without_a_mode_is_flexible() -> None:
    """A scale set without a VM profile cannot be Uniform, so its VMs are adopted."""
    assert imported("db", {"db.properties.orchestrationMode": None}).fleet.adopt == ("db-1",)


@pytest.mark.parametrize(
    ("settings", "is_one"),
    [
        ({"KeyEncryptionKeyURL": "https://kv.vault.azure.net/keys/kek/0123456789abcdef0123456789abcdef"}, False),
        ({"secretsManagementSettings": {"observedCertificates": ["https://kv.vault.azure.net/secrets/tls"], "pollingIntervalInS": "3600", "certificateStoreLocation": "/var/lib/waagent/Store"}}, False),
        ({"secretName": "db-2", "tokenLifetime": 3600, "usePassword": "false", "tokenEndpoint": "https://a.example/oauth2"}, False),
        ({"AdminCreds": {"Password": "PrivateSettingsRef:AdminPassword"}, "partitionKey": "tenant"}, False),
        ({"image": "WindowsServer2022DatacenterAzureEdition", "sha256": "9f86d081884c7d659a2feaa0c55ad015", "ssh_key": KEY}, False),
        ({"passwordAttempts": 5, "authorizationScheme": "Bearer", "token": "/etc/agent/token"}, False),
        ({"passwordHash": "$6$a1b2c3"}, True),
        ({"passwordForAdmins": "Hunter2xyz"}, True),
        ({"passwordValue": "letmein"}, True),
        ({"dbPass": "correcthorse"}, True),
        ({"licenseKey": "deadbeefcafe"}, True),
        ({"secrets": {"db": "correct-horse-battery"}}, True),
        ({"secret_id": "1f0e2d3c-1111-2222-3333-444455556666"}, True),
        ({"secretHook": "https://hooks.example/0123456789abcdef0123456789abcdef"}, True),
        ({"API_KEY": "letmein"}, True),
        ({"password": "abc"}, True),
        ({"password": 123456}, True),
        ({"secrets": {"db": "Hunter2xyz"}}, True),
        ({"KeyEncryptionKeyURL": "https://a.blob.core.windows.net/k?sv=1&sig=abc"}, True),
        ({"color": "q7Zr2LkP9xVb4TnW8yHc3JmD5sGf"}, True),
        ({"hook": "https://hooks.example/services/T0/B0/q7Zr2LkP9xVb4TnW8yHc3JmD"}, True),
    ],
)  # fmt: skip
def test_secret_is_known_by_its_value(settings: Any, is_one: bool) -> None:
    """Addresses, names and numbers are kept whatever their keys say, and a key is found under any name."""
    assert is_secret((), settings, ()) is is_one
    assert is_one or not list(under_secret_names(settings))


def test_only_the_secret_is_left_out() -> None:
    """The values beside a secret stay. A warning names it, and new VMs wait for protected settings."""
    path = f"web.{PROFILE}.extensionProfile.extensions.0.properties.settings"
    spec = imported("web", {path: {"db": {"host": "db-1", "password": "Hunter2xyz"}}})
    assert parsed(spec.text)["spec"]["template"]["extensions"][0]["settings"] == {
        "db": {"host": "db-1"}
    }
    assert [one for one in spec.warnings if '"db.password" of "monitor"' in one]
    assert spec.fleet.pools[0].missing == ("extensions.monitor.protectedSettingsFromKeyVault",)


@pytest.mark.parametrize(
    "model",
    [
        MONITOR | {"settings": {"env": [{"name": "DB_PASSWORD", "value": "Hunter2xyz"}]}},
        HEALTH | {"settings": {"protocol": "http", "requestPath": "/up?token=Hunter2xyz"}},
        MONITOR | {"settings": {"password": "Hunter2xyz"}, "protectedSettingsFromKeyVault": VAULT},
    ],
)
def test_secret_stops_creations_wherever_it_is(model: Any) -> None:
    """New VMs wait for a secret of a named entry or a probe, also if the extension has other protected settings."""
    spec = imported("db", {"extension.properties": model})
    assert "Hunter2xyz" not in spec.text + " ".join(spec.warnings)
    assert spec.fleet.pools[0].missing


def test_own_identity_is_missing_beside_another() -> None:
    """A user-assigned identity that the VM has already does not stand in for its system-assigned one."""
    other = f"{GROUP}/providers/Microsoft.ManagedIdentity/userAssignedIdentities/logs"
    identity = {"type": "SystemAssigned, UserAssigned", "userAssignedIdentities": {other: {}}}
    missing = imported("db", {"vm.identity": identity}).fleet.pools[0].missing
    assert missing == ("the rest of identity.userAssigned",)


@pytest.mark.slow
def test_incomplete_fleet_is_only_adopted() -> None:
    """A script without its command has protected settings. Its VM is adopted, and no second one is created."""
    shop = Shop()
    shop.scale_set("db")
    shop.vm("db-1")
    shop.extension("db-1", "setup", SCRIPT | {"protectedSettings": {"commandToExecute": "sh a"}})
    spec = shop.imported("db")
    shop.check_adoption(spec, 1)
    larger = replace(spec.fleet, pools=(replace(spec.fleet.pools[0], replicas=2),))
    plan = shop.one_pass(replace(spec, fleet=larger))
    assert (plan.steps, [str(one.reason) for one in plan.blocked]) == ((), ["TemplateIncomplete"])


@pytest.mark.parametrize(
    ("rules", "outbound"),
    [
        ({"outboundRules": [{"name": "out"}]}, "loadBalancer"),
        ({"loadBalancingRules": [{"properties": {"disableOutboundSnat": "true"}}]}, None),
        ({"loadBalancingRules": [{"name": "a"}], "frontendIPConfigurations": [{"properties": {"subnet": {"id": SUBNET}}}]}, None),
    ],
)  # fmt: skip
def test_load_balancer_shows_outbound(rules: Any, outbound: str | None) -> None:
    """Outbound access is missing if the load balancer is internal, or has no rule that provides it."""
    balancer = f"{NETWORK}/loadBalancers/lb"
    pools = f"vm.{NIC}.ipConfigurations.0.properties.loadBalancerBackendAddressPools"
    changes = {
        "subnet": {"id": SUBNET},
        "balancer": {"id": balancer, "properties": rules},
        pools: [{"id": f"{balancer}/backendAddressPools/all"}],
    }
    spec = imported("db", changes)
    assert parsed(spec.text)["spec"]["template"]["network"].get("outbound") == outbound
    assert spec.fleet.pools[0].missing == (() if outbound else ("network.outbound",))
