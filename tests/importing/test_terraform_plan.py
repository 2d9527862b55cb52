"""Specs from the JSON of Terraform's plans."""

from __future__ import annotations

import json
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from tests.harness.thorough import one_in
from tests.importing.existing_sets import NETWORK, SUBNET, SUBSCRIPTION, parsed
from tests.importing.test_az_output import said, saved
from tests.importing.test_import_from_files import from_state, places

if TYPE_CHECKING:
    from tests.cli.command_line import Ran, Shell

pytestmark = pytest.mark.slow

WEB = "azurerm_orchestrated_virtual_machine_scale_set.web"


def from_plan(shell: Shell, plan: Any, name: str, *words: str) -> Ran:
    return from_state(shell, plan, f"shop-rg/{name}", "--subscription", SUBSCRIPTION, *words)


def expressions(plan: Any, address: str) -> Any:
    blocks = plan["configuration"]["root_module"]["resources"]
    return next(one["expressions"] for one in blocks if one["address"] == address)


def change(plan: Any, address: str) -> Any:
    return next(one["change"] for one in plan["resource_changes"] if one["address"] == address)


def test_new_resources_are_linked(shell: Shell) -> None:
    """Before anything exists, VMs find their scale set, interface, disk and extension through the references."""
    ran = from_plan(shell, saved("plan-new"), "db")
    spec = parsed(ran.out)["spec"]
    template, network = spec["template"], spec["template"]["network"]
    assert (spec["adopt"], spec["suspend"]) == (["db-1", "db-2"], True)
    assert (network["subnet"], network["outbound"]) == (SUBNET, "natGateway")
    assert network["loadBalancerBackendPools"] == [
        f"{NETWORK}/loadBalancers/shop/backendAddressPools/db"
    ]
    assert [one["sizeGiB"] for one in template["dataDisks"]] == [256]
    assert [one["name"] for one in template["extensions"]] == ["monitor"]
    assert "has not been applied" in said(ran)
    assert '"subnet_id", "virtual_machine_id", "virtual_machine_scale_set_id". Each is' in said(ran)
    assert [one for one in ("unknown", "ot imported", "by password") if one in said(ran)] == []


def test_references_pass_through_modules(shell: Shell) -> None:
    """A subnet is followed through an output and a variable. Unknown custom data is missing, and no secret is shown."""
    ran = from_plan(shell, saved("plan-modules"), "b")
    spec = parsed(ran.out)["spec"]
    assert spec["template"]["network"]["subnet"].endswith("/shop/subnets/inner")
    assert spec["migrateFrom"].endswith("/availabilitySets/b")
    assert "customData" in spec["template"]["missing"]
    assert ("Hunter2" in ran.out + ran.err, "removed {" in ran.err) == (False, False)


def test_unknown_is_not_absent(shell: Shell) -> None:
    """Unknown settings keep the spec from creating VMs, until ``--set`` gives them."""
    name = "azurerm_linux_virtual_machine_scale_set.old.extension.0.settings"
    ran = from_plan(shell, saved("plan-modules"), "old")
    assert "unknown.extension.0.settings" in parsed(ran.out)["spec"]["template"]["missing"]
    assert f"--set {name}=VALUE" in said(ran)
    ran = from_plan(shell, saved("plan-modules"), "old", "--set", f'{name}={{"port": 80}}')
    assert parsed(ran.out)["spec"]["template"]["extensions"][0]["settings"] == {"port": 80}


@pytest.mark.parametrize(
    "references",
    [
        ["local.subnet"],
        ["azurerm_subnet.apps.id", "azurerm_subnet.apps", "azurerm_subnet.app"],
        ["azurerm_virtual_network.shop.id", "azurerm_virtual_network.shop"],
        ["azurerm_subnet.apps.id", "azurerm_subnet.apps", "var.other"],
    ],
)
def test_subnet_is_not_guessed(shell: Shell, references: list[str]) -> None:
    """A local value, a resource of another type and a choice are unknown, and ``--set`` gives the subnet."""
    plan = saved("plan-new")
    address = expressions(plan, WEB)["network_interface"][0]["ip_configuration"][0]
    address["subnet_id"] = {"references": references}
    ran = from_plan(shell, plan, "web")
    assert (ran.code, ran.out, "ip_configuration.0.subnet_id=VALUE" in ran.err) == (1, "", True)
    ran = from_plan(shell, plan, "web", "--set", f"subnet_id={SUBNET}")
    assert parsed(ran.out)["spec"]["template"]["network"]["subnet"] == SUBNET


def test_sorted_and_dynamic_blocks(shell: Shell) -> None:
    """Unknown settings of an extension that Terraform has moved, and dynamic data disks, are not taken for absent."""
    plan = saved("plan-new")
    web, kind = change(plan, WEB), {"publisher": "P", "type_handler_version": "1.0"}
    expressions(plan, WEB)["extension"] = [{"name": {}, "settings": {}}, {"name": {}}]
    web["after"]["extension"] = [kind | {"name": one, "type": one} for one in ("a", "z")]
    web["after_unknown"] |= {"extension": [{}, {"settings": True}], "data_disk": True}
    missing = parsed(from_plan(shell, plan, "web").out)["spec"]["template"]["missing"]
    assert sorted(missing) == ["unknown.data_disk", "unknown.extension.1.settings"]


def test_computed_index_is_not_guessed(shell: Shell) -> None:
    """With more disks than attachments, the plan does not show which disk an attachment gets."""
    plan = saved("plan-new")
    disk = next(one for one in plan["resource_changes"] if one["type"] == "azurerm_managed_disk")
    plan["resource_changes"].append(disk | {"address": "azurerm_managed_disk.db[2]", "index": 2})
    assert "managed_disk_id=VALUE" in said(from_plan(shell, plan, "db"))


def test_resource_of_unknown_vm_is_named(shell: Shell) -> None:
    """An extension whose VM is unknown is not dropped without a word."""
    plan = saved("plan-new")
    monitor = "azurerm_virtual_machine_extension.monitor"
    expressions(plan, monitor)["virtual_machine_id"] = {"references": ["each.value"]}
    assert f"{monitor}[1].virtual_machine_id=VALUE" in said(from_plan(shell, plan, "db"))


def test_deleted_and_forgotten_resources(shell: Shell) -> None:
    """A VM that the plan deletes is not adopted, and a scale set that it forgets is still imported."""
    plan = saved("plan-new")
    change(plan, "azurerm_linux_virtual_machine.db[1]").update(actions=["delete"], after=None)
    assert parsed(from_plan(shell, plan, "db").out)["spec"]["adopt"] == ["db-1"]
    web = change(plan, WEB)
    web.update(actions=["forget"], before=web["after"], after=None)
    assert from_plan(shell, plan, "web").code == 0


def test_incomplete_plans_are_refused(shell: Shell) -> None:
    """A plan that has failed, has targets or names no subscription, gets an error and no spec."""
    for ran, words in (
        (from_plan(shell, saved("plan-new") | {"errored": True}, "db"), "has failed"),
        (from_plan(shell, saved("plan-new") | {"complete": False}, "db"), "without -target"),
        (from_state(shell, saved("plan-new")), "add --subscription"),
    ):
        assert (ran.code, ran.out, words in said(ran)) == (1, "", True)


@pytest.mark.parametrize("seed", one_in(41, range(160)))
def test_damaged_files_cause_no_crash(shell: Shell, seed: int) -> None:
    """With values of a wrong type anywhere in a plan or in the output of az, there is a spec or an ordinary error."""
    random = Random(seed)
    az = [saved("az-vmss-show"), saved("az-vmss-show-db"), *saved("az-vm-list")]
    document = (saved("plan-new"), saved("plan-modules"), az, az + saved("az-nic-list"))[seed % 4]
    for parent, key in random.sample(places(document), 25):
        parent[key] = random.choice([None, True, -1, "", "a\n#b", [], [[1]], [{}], {"a": {}}])
    option = "--from-az" if isinstance(document, list) else "--from-terraform"
    file = shell.write("f", json.dumps(document))
    assert (
        "internal error"
        not in shell.run("import", option, file, "--subscription", SUBSCRIPTION).err
    )
