"""Specs from the saved output of az."""

from __future__ import annotations

import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from tests.harness.migrating_fleet import AVAILABILITY_SET
from tests.importing.existing_sets import NETWORK, SUBNET, parsed

if TYPE_CHECKING:
    from tests.cli.command_line import Ran, Shell

pytestmark = pytest.mark.slow

SAVED = Path(__file__).with_name("saved")


def saved(name: str) -> Any:
    return json.loads((SAVED / f"{name}.json").read_text())


def from_az(shell: Shell, *documents: Any, words: tuple[str, ...] = ()) -> Ran:
    files = (shell.write(f"{at}.json", json.dumps(one)) for at, one in enumerate(documents))
    return shell.run("import", *(word for one in files for word in ("--from-az", one)), *words)


def said(ran: Ran) -> str:
    return " ".join(ran.err.split())


def test_profile_and_list_of_vms(shell: Shell) -> None:
    """The list names the VMs that Azure created, and the VM profile gives the network that the list lacks."""
    ran = from_az(shell, saved("az-vmss-show"), saved("az-vm-list")[2:])
    spec = parsed(ran.out)["spec"]
    assert (spec["adopt"], spec["suspend"]) == (["web_187cd166", "web_cc6b1ace"], True)
    assert spec["template"]["network"]["subnet"] == SUBNET
    assert ("but not the names" in said(ran), "VMs differ" in said(ran)) == (False, False)
    assert "but not the names" in said(from_az(shell, saved("az-vmss-show")))


def test_vms_of_other_sets_are_skipped(shell: Shell) -> None:
    """The list of a whole group also has VMs of a scale set or an availability set that the files do not describe."""
    vms = saved("az-vm-list")
    vms[0] |= {"virtualMachineScaleSet": None, "availabilitySet": {"id": AVAILABILITY_SET}}
    ran = from_az(shell, saved("az-vmss-show"), vms)
    assert (parsed(ran.out)["metadata"]["name"], ran.err.count("skipped: ")) == ("web", 2)


def test_single_vms(shell: Shell) -> None:
    """VMs get their interfaces and extensions from the other lists, also if all are in one file in UTF-16."""
    documents = [saved(one) for one in ("az-vmss-show-db", "az-vm-list-details", "az-nic-list")]
    spec = parsed(from_az(shell, *documents).out)["spec"]
    template = spec["template"]
    assert (spec["adopt"], spec["tags"]) == (["db-1", "db-2"], {"team": "shop"})
    assert template["network"]["networkSecurityGroup"].endswith("/db")
    assert [one["type"] for one in template["extensions"]] == ["AzureMonitorLinuxAgent"]
    (shell.folder / "all.json").write_text("\n\ufeff".join(map(json.dumps, documents)), "utf-16")
    assert parsed(shell.run("import", "--from-az", "all.json").out)["spec"] == spec


def test_missing_lists_are_named(shell: Shell) -> None:
    """What ``az vm list`` only refers to is not taken for absent: the command that prints it is named."""
    scale_set, vms = saved("az-vmss-show-db"), saved("az-vm-list")[:2]
    ran = from_az(shell, scale_set, vms)
    assert (ran.code, "az network nic list" in said(ran)) == (1, True)
    ran = from_az(shell, scale_set, vms, words=("--set", f"subnet={SUBNET}"))
    template = parsed(ran.out)["spec"]["template"]
    assert (template["network"]["subnet"], len(template["missing"])) == (SUBNET, 3)
    ran = from_az(shell, scale_set, vms, saved("az-nic-list"))
    assert parsed(ran.out)["spec"]["template"]["missing"] == ["extensions"]
    assert "az vm list --show-details" in said(ran)


@pytest.mark.parametrize(
    ("front", "outbound"), [("publicIPAddress", "loadBalancer"), ("subnet", None)]
)
def test_load_balancer_gives_outbound(shell: Shell, front: str, outbound: str | None) -> None:
    """A saved load balancer is the way out only if it is public."""
    balancer = {
        "id": f"{NETWORK}/loadBalancers/shop",
        "frontendIPConfigurations": [{"name": "front", front: {"id": "/any"}}],
        "loadBalancingRules": [{"name": "http", "disableOutboundSnat": False}],
    }
    subnet = {"id": SUBNET, "addressPrefix": "10.0.0.0/24"}
    ran = from_az(shell, saved("az-vmss-show"), subnet, balancer)
    assert parsed(ran.out)["spec"]["template"]["network"].get("outbound") == outbound


def test_older_az(shell: Shell) -> None:
    """Nulls and older spellings change nothing, and the settings of an extension stay as they are."""
    settings = {"resourceGroup": "mine", "resources": [{"a": 1}]}
    scale_set = saved("az-vmss-show") | {"plan": None, "hostGroup": None}
    profile = scale_set["virtualMachineProfile"]
    disk = profile["storageProfile"]["osDisk"]
    disk |= {"diskSizeGb": disk.pop("diskSizeGB"), "diffDiskSettings": None}
    extension = {"name": "e", "publisher": "P", "type": None, "typePropertiesType": "T"}
    profile["extensionProfile"]["extensions"] = [
        extension | {"id": None, "typeHandlerVersion": "1.0", "settings": settings}
    ]
    template = parsed(from_az(shell, scale_set).out)["spec"]["template"]
    assert template["osDisk"] == {"storageAccountType": "Premium_LRS", "sizeGiB": 30}
    assert [(one["type"], one["settings"]) for one in template["extensions"]] == [("T", settings)]


def test_evicted_vm_is_not_adopted(shell: Shell) -> None:
    """A deallocated Spot VM is left out, as when Azure is read."""
    vms = saved("az-vm-list-details")
    vms[1] |= {"priority": "Spot", "powerState": "VM deallocated"}
    ran = from_az(shell, saved("az-vmss-show-db"), vms, saved("az-nic-list"))
    assert parsed(ran.out)["spec"]["adopt"] == ["db-1"]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("", "is not JSON"),
        ("Name  Location\n----  --------", "--output json"),
        ('[{"name": "web"}]', "without --query"),
        ("[1]", "without --query"),
        ("[]", "has no scale set"),
    ],
)
def test_bad_output_is_reported(shell: Shell, content: str, message: str) -> None:
    """Output that is empty, a table or filtered gets an error and no spec."""
    ran = shell.run("import", "--from-az", shell.write("f", content))
    assert (ran.code, ran.out, message in said(ran)) == (1, "", True)
