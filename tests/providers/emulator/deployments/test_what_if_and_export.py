"""The mode Complete, what-if, and the export of a resource group."""

from __future__ import annotations

from typing import Any

import pytest

from tests.harness.fakes.arm_clients import LOCKS, RESOURCE_GROUP, Answer, Client
from tests.providers.emulator.deployments.stories import (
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
    a_network_resource,
    a_nic_resource,
    a_template,
    a_vm_resource,
    finish,
)

pytestmark = pytest.mark.slow

PASSWORD = "Not-to-be-sh0wn"  # noqa: S105 -- of an emulated VM


def a_machine(password: str = PASSWORD) -> list[dict[str, Any]]:
    profile = {"computerName": "vm1", "adminUsername": "azureuser", "adminPassword": password}
    vm = a_vm_resource(properties={"virtualMachineScaleSet": None, "osProfile": profile})
    return [vm, a_nic_resource(), a_network_resource()]


def kinds_of(answer: Answer) -> dict[str, str]:
    changes = answer.json["properties"]["changes"]
    return {one["resourceId"].rpartition("/")[2]: one["changeType"] for one in changes}


def test_complete_deletes_the_rest() -> None:
    """The mode Complete deletes what is not in the template or its modules, in an order that works."""
    client = a_group()
    deployed(client, a_template(*a_machine(), an_nsg("a"), an_nsg("b"), an_nsg("c")))
    template = a_template(
        an_nsg("a"), an_nsg("b", condition=False), a_module("m", a_template(an_nsg("c")))
    )
    deployed(client, template, "Complete")
    assert names_in(client) == ["a", "c"]


def test_complete_keeps_the_os_disk() -> None:
    """The OS disk of a VM in the template stays."""
    client = a_group()
    deployed(client, a_template(*a_machine()))
    before = names_in(client)
    deployed(client, a_template(*a_machine()), "Complete")
    assert (names_in(client), len(before)) == (before, 4)


def test_complete_respects_locks() -> None:
    """A locked resource stays, and the deployment fails with that reason."""
    client = a_group()
    deployed(client, a_template(an_nsg("a"), an_nsg("b")))
    client.send("PUT", f"{NSGS}/a/{LOCKS}/keep", {"properties": {"level": "CanNotDelete"}})
    result = finish(client, send(client, a_template(), "", "Complete"))
    assert [one["code"] for one in result["error"]["details"]] == ["ScopeLocked"]
    assert "a" in names_in(client)
    assert "b" not in names_in(client)


def test_failed_deployment_deletes_nothing() -> None:
    """The mode Complete deletes nothing if a resource of the template fails."""
    client = a_group()
    deployed(client, a_template(an_nsg("a")))
    broken = a_template(a_network_resource(), an_nsg("lost", location="nowhere"))
    assert finish(client, send(client, broken, "", "Complete"))["status"] == "Failed"
    assert names_in(client) == ["a", "net"]


@pytest.mark.parametrize(("mode", "other"), [("Incremental", "Ignore"), ("Complete", "Delete")])
def test_what_if(mode: str, other: str) -> None:
    """What-if names the change of each resource, also inside modules, and makes none."""
    client = a_group()
    deployed(
        client,
        a_template(an_nsg("same"), an_nsg("other"), an_nsg("tagged", tags={"a": "1", "b": "1"})),
    )
    module = a_module("m", a_template(an_nsg("new")))
    template = a_template(
        an_nsg("same", location="West Europe"), an_nsg("tagged", tags={"a": "2"}), module
    )
    answer = send(client, template, "whatIf", mode)
    assert kinds_of(answer) == {
        "same": "NoChange",
        "tagged": "Modify",
        "new": "Create",
        "other": other,
    }
    delta = answer.json["properties"]["changes"][1]["delta"]
    assert [(one["path"], one["propertyChangeType"]) for one in delta] == [
        ("tags.a", "Modify"),
        ("tags.b", "Delete"),
    ]
    assert names_in(client) == ["other", "same", "tagged"]


def test_what_if_inside_arrays() -> None:
    """Subnets are compared by their names."""
    client = a_group()
    deployed(client, a_template(a_network_resource()))
    network = a_network_resource()
    network["properties"]["subnets"].insert(
        0, {"name": "db", "properties": {"addressPrefix": "10.0.1.0/24"}}
    )
    (delta,) = send(client, a_template(network), "whatIf").json["properties"]["changes"][0]["delta"]
    assert delta["path"] == "properties.subnets"
    assert [(one["path"], one["propertyChangeType"]) for one in delta["children"]] == [
        ("0", "Create")
    ]


def test_what_if_hides_secrets() -> None:
    """A secure value is not shown, and a deployed VM has no change."""
    resources = [
        *a_machine("[parameters('p')]"),
        an_nsg("a", tags={"t": "[concat('x', parameters('p'))]"}),
    ]
    template = a_template(*resources, parameters={"p": {"type": "securestring"}})
    client = a_group()
    assert PASSWORD not in send(client, template, "whatIf", p=PASSWORD).text
    deployed(client, template, p=PASSWORD)
    assert set(kinds_of(send(client, template, "whatIf", p=PASSWORD)).values()) == {
        "NoChange",
        "Ignore",
    }


def test_what_if_names_undecided_modules() -> None:
    """A module whose resources depend on an output is reported, and not counted as empty."""
    first = a_module("one", a_template(outputs={"o": output("x")}))
    inner = a_template(an_nsg("[parameters('p')]"), parameters={"p": {"type": "string"}})
    template = a_template(first, a_module("two", inner, p="[reference('one').outputs.o.value]"))
    (note,) = send(a_group(), template, "whatIf").json["properties"]["diagnostics"]
    assert (note["code"], note["target"][-4:]) == ("NestedDeploymentShortCircuited", "/two")


def exported(client: Client, options: str, *ids: str) -> dict[str, Any]:
    body = {"resources": ids or ["*"], "options": options}
    found: dict[str, Any] = client.send("POST", f"{RESOURCE_GROUP}/exportTemplate", body).json[
        "template"
    ]
    return found


def test_export_can_be_deployed() -> None:
    """An exported group is deployed to an empty one with another name, once its password is added."""
    client = a_group()
    deployed(client, a_template(*a_machine(), an_nsg("a", tags={"t": "[[text]"})))
    template = exported(client, "IncludeParameterDefaultValue")
    (vm,) = (one for one in template["resources"] if one["type"].endswith("/virtualMachines"))
    vm["properties"]["osProfile"]["adminPassword"] = PASSWORD
    assert RESOURCE_GROUP not in str(template)
    other = a_group()
    deployed(other, template, networkSecurityGroups_a_name="b")
    assert other.get(f"{NSGS}/b").json["tags"] == {"t": "[text]"}
    assert {"vm1", "vm1VMNic", "net"} < set(names_in(other))


def test_export_of_one_resource() -> None:
    """Only the named resources are exported, on request without parameters."""
    client = a_group()
    deployed(client, a_template(an_nsg("a"), an_nsg("b")))
    template = exported(client, "SkipAllParameterization", f"{NSGS}/b")
    assert (template["parameters"], [one["name"] for one in template["resources"]]) == ({}, ["b"])
