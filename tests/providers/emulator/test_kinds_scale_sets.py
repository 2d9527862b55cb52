"""Actions, upgrades, extensions and identities of scale sets in the emulator."""

from __future__ import annotations

from typing import Any

import pytest

from tests.harness.fakes.arm_clients import (
    LOCKS,
    RESOURCE_GROUP,
    SCALE_SET,
    VMS,
    a_scale_set_with_profile,
    a_vm,
)
from tests.providers.emulator.owner import Owner

pytestmark = pytest.mark.slow

MEMBERS = f"{SCALE_SET}/virtualMachines"
LARGER = {"sku": {"name": "Standard_D4s_v5"}}
SCRIPT = {
    "publisher": "Microsoft.Azure.Extensions",
    "type": "CustomScript",
    "typeHandlerVersion": "2.1",
}
IDENTITIES = f"{RESOURCE_GROUP}/providers/Microsoft.ManagedIdentity/userAssignedIdentities"


def with_set(mode: str, capacity: int = 3, **properties: object) -> Owner:
    owner, body = Owner(), a_scale_set_with_profile(capacity)
    body["properties"] |= {"orchestrationMode": mode, **properties}
    owner.do("PUT", SCALE_SET, body)
    return owner


def ids(owner: Owner) -> list[str]:
    """The instance ids, oldest first."""
    rows = {one["name"]: one["instanceId"] for one in owner.get(MEMBERS).json["value"]}
    return [rows[vm.name] for vm in owner.emulator.world.vms]


def phases(owner: Owner) -> list[str]:
    return [vm.life.phase.value for vm in owner.emulator.world.vms]


def of_members(owner: Owner, name: str) -> list[Any]:
    return [one["properties"][name] for one in owner.get(MEMBERS).json["value"]]


@pytest.mark.parametrize("mode", ["Flexible", "Uniform"])
def test_power_operations(mode: str) -> None:
    """Operations apply to the named VMs, or to all for which they make sense; a refused one changes nothing."""
    owner = with_set(mode)
    first, second, _ = ids(owner)
    owner.do("POST", f"{MEMBERS}/{second}/deallocate")
    assert (
        owner.refusal("POST", f"{SCALE_SET}/poweroff", {"instanceIds": [first, second]})
        == "OperationNotAllowed"
    )
    assert (
        owner.refusal("POST", f"{SCALE_SET}/poweroff", {"instanceIds": [first, "9"]})
        == "InvalidParameter"
    )
    assert phases(owner) == ["running", "deallocated", "running"]
    owner.do("POST", f"{SCALE_SET}/poweroff", {"instanceIds": ["*"]})
    assert phases(owner) == ["stopped", "deallocated", "stopped"]
    owner.do("POST", f"{SCALE_SET}/start")
    owner.send("POST", f"{SCALE_SET}/reimageall", {"instanceIds": [first]})
    assert phases(owner) == ["reimaging", "running", "running"]


def test_manual_upgrade() -> None:
    """A changed model reaches only the VMs that are upgraded; a model that is sent back unchanged outdates none."""
    owner = with_set("Uniform")
    owner.do("PUT", SCALE_SET, owner.get(SCALE_SET).json)
    assert of_members(owner, "latestModelApplied") == [True] * 3
    disks = {
        "storageProfile": {"dataDisks": [{"lun": 0, "createOption": "Empty", "diskSizeGB": 8}]}
    }
    owner.do("PATCH", SCALE_SET, LARGER | {"properties": {"virtualMachineProfile": disks}})
    owner.do("POST", f"{SCALE_SET}/manualupgrade", {"instanceIds": ["1"]})
    assert of_members(owner, "latestModelApplied") == [False, True, False]
    assert [len(one["dataDisks"]) for one in of_members(owner, "storageProfile")] == [0, 1, 0]
    assert [vm.size[9:12] for vm in owner.emulator.world.vms] == ["D2s", "D4s", "D2s"]


def test_rolling_upgrade_reimages() -> None:
    """With the policy Rolling a new image reimages all VMs that are not protected, and the upgrade is reported."""
    owner, latest = (
        with_set("Uniform", upgradePolicy={"mode": "Rolling"}),
        f"{SCALE_SET}/rollingUpgrades/latest",
    )
    assert owner.refusal("GET", latest) == "NotFound"
    owner.do(
        "PUT",
        f"{MEMBERS}/0",
        {"properties": {"protectionPolicy": {"protectFromScaleSetActions": True}}},
    )
    image = {"storageProfile": {"imageReference": {"sku": "minimal"}}}
    owner.send("PATCH", SCALE_SET, {"properties": {"virtualMachineProfile": image}})
    assert phases(owner) == ["running", "reimaging", "reimaging"]
    assert owner.properties(latest)["runningStatus"]["code"] == "RollingForward"
    owner.wait(200)
    assert owner.properties(latest)["progress"]["successfulInstanceCount"] == 2
    assert [one["imageReference"]["sku"] for one in of_members(owner, "storageProfile")] == [
        "server",
        "minimal",
        "minimal",
    ]
    assert owner.refusal("POST", f"{SCALE_SET}/rollingUpgrades/cancel") == "OperationNotAllowed"


def test_extensions_of_the_profile() -> None:
    """With the policy Automatic, VMs get and lose the scale set's extensions and keep their own."""
    owner = with_set("Flexible", 1, upgradePolicy={"mode": "Automatic"})
    of_vm = f"{VMS}/{ids(owner)[0]}/extensions"
    owner.put(f"{of_vm}/own", **SCRIPT | {"type": "DockerExtension"})
    assert "protectedSettings" not in owner.put(
        f"{SCALE_SET}/extensions/script", **SCRIPT, protectedSettings={"a": "b"}
    )
    assert owner.names(of_vm) == ["own", "script"]
    assert (
        owner.properties(f"{of_vm}/script", expand="instanceView")["instanceView"]["name"]
        == "script"
    )
    owner.do("DELETE", f"{SCALE_SET}/extensions/script")
    assert (owner.names(of_vm), owner.names(f"{SCALE_SET}/extensions")) == (["own"], [])


def test_identities_are_patched() -> None:
    """A PATCH adds identities and removes those that are null, and new VMs get the user-assigned ones."""
    owner = with_set("Flexible", 0)
    for change in ({"a": {}}, {"b": {}}, {"a": None}):
        assigned = {f"{IDENTITIES}/{name}": value for name, value in change.items()}
        owner.do(
            "PATCH",
            SCALE_SET,
            {"identity": {"type": "UserAssigned", "userAssignedIdentities": assigned}},
        )
    shown = owner.do("PATCH", SCALE_SET, {"sku": {"capacity": 1}})["identity"]
    assert list(shown["userAssignedIdentities"]) == [f"{IDENTITIES}/b"]
    assert owner.get(f"{VMS}/{ids(owner)[0]}").json["identity"] == shown
    assert "identity" not in owner.do("PATCH", SCALE_SET, {"identity": {"type": "None"}})


@pytest.mark.parametrize(
    ("rule", "left"), [("Default", ["0", "1", "2"]), ("OldestVM", ["1", "2", "3"])]
)
def test_scale_in_policy(rule: str, left: list[str]) -> None:
    """A scale-in deletes the newest or the oldest VM of the fullest zone."""
    owner = with_set("Uniform", 4, scaleInPolicy={"rules": [rule]})
    owner.do("PATCH", SCALE_SET, {"sku": {"capacity": 3}})
    assert ids(owner) == left


@pytest.mark.parametrize("capacity", [-1, 1001])
def test_capacity_has_limits(capacity: int) -> None:
    """A capacity out of range is refused before any VM is created or deleted."""
    owner = with_set("Uniform", 1)
    assert owner.refusal("PATCH", SCALE_SET, {"sku": {"capacity": capacity}}) == "InvalidParameter"
    assert (ids(owner), owner.get(SCALE_SET).json["sku"]["capacity"]) == (["0"], 1)


def test_uniform_vms_are_no_resources() -> None:
    """The VMs of a Uniform scale set are not in the list of resources, and only existing ones can be deleted."""
    owner = with_set("Uniform", 1)
    rows = owner.get(f"{RESOURCE_GROUP}/resources", expand="provisioningState").json["value"]
    assert [
        (one["name"], one["provisioningState"]) for one in rows if "/virtualMachine" in one["type"]
    ] == [("web", "Succeeded")]
    assert (
        owner.refusal("POST", f"{SCALE_SET}/delete", {"instanceIds": ["0", "9"]})
        == "InvalidParameter"
    )
    assert phases(owner) == ["running"]


def test_user_data_on_request() -> None:
    """The user data of a profile is shown only with ``$expand``."""
    owner = with_set("Flexible", 0)
    owner.do("PATCH", SCALE_SET, {"properties": {"virtualMachineProfile": {"userData": "aGk="}}})
    shown = [
        owner.properties(SCALE_SET, expand=one)["virtualMachineProfile"] for one in ("", "userData")
    ]
    assert [one.get("userData") for one in shown] == [None, "aGk="]


def test_deletion_with_own_vms() -> None:
    """A Flexible scale set is deleted with the VMs that it created, but not while it has others or a lock."""
    owner = with_set("Flexible", 2)
    owner.do("PUT", f"{VMS}/guest", a_vm())
    assert owner.refusal("DELETE", SCALE_SET) == "OperationNotAllowed"
    owner.do("DELETE", f"{VMS}/guest")
    lock = f"{VMS}/{ids(owner)[0]}/{LOCKS}/keep"
    owner.put(lock, level="CanNotDelete")
    assert owner.refusal("DELETE", SCALE_SET) == "ScopeLocked"
    owner.do("DELETE", lock)
    owner.do("DELETE", SCALE_SET)
    assert phases(owner) == []


def test_nics_and_repair_state() -> None:
    """A Uniform scale set lists the NICs of its VMs and shows whether automatic repairs are suspended."""
    owner = with_set("Uniform", 2, automaticRepairsPolicy={"enabled": True})
    nics = owner.send("GET", f"{SCALE_SET}/networkInterfaces", version="2018-10-01").json["value"]
    assert [one["properties"]["virtualMachine"]["id"] for one in nics] == [
        f"{MEMBERS}/0",
        f"{MEMBERS}/1",
    ]
    owner.do(
        "POST",
        f"{SCALE_SET}/setOrchestrationServiceState",
        {"serviceName": "AutomaticRepairs", "action": "Suspend"},
    )
    assert (
        owner.get(f"{SCALE_SET}/instanceView").json["orchestrationServices"][0]["serviceState"]
        == "Suspended"
    )
