"""No property of a source is lost without a word, whether or not anybody has thought of it."""

from __future__ import annotations

import json
from copy import deepcopy
from typing import TYPE_CHECKING, Any

import pytest

from controller.importing.file_inventory import inventories_in
from controller.importing.fleet_spec import describe
from controller.importing.inventory import RULE_ASSOCIATIONS, at
from controller.importing.inventory import SETS as SET_TYPE
from controller.importing.inventory import VMS as VM_TYPE
from controller.importing.terraform_state import inventories_in_state
from controller.importing.valid_spec import finish
from providers.companions import BackupItem, Protection
from providers.simulated import backup
from tests.harness.fakes.fake_arm import an_error
from tests.importing.existing_sets import (
    GROUP,
    MONITOR,
    NETWORK,
    SETS,
    SPOT,
    SUBNET,
    VMS,
    Shop,
    comments,
    parsed,
    vm_model,
)
from tests.importing.source_files import terraform_state
from tests.importing.test_real_sources import instances

if TYPE_CHECKING:
    from controller.importing.valid_spec import ImportedSpec

PROFILE = "properties.virtualMachineProfile"
RULE = f"{GROUP}/providers/Microsoft.Insights/dataCollectionRules/logs"
NIC_ID, ADDRESS_ID = f"{NETWORK}/networkInterfaces/a", f"{NETWORK}/publicIPAddresses/a"
DISK_ID = f"{GROUP}/providers/Microsoft.Compute/disks/a"
PARTS = {
    "vm.properties.networkProfile": {"networkInterfaces": [{"id": NIC_ID}]},
    "vm.properties.storageProfile.osDisk": {"managedDisk": {"id": DISK_ID}},
    "nic": {"id": NIC_ID, "properties": {"ipConfigurations": [{"properties": {"subnet": {"id": SUBNET}, "publicIPAddress": {"id": ADDRESS_ID}}}]}},
    "address": {"id": ADDRESS_ID},
    "disk": {"id": DISK_ID, "sku": {"name": "Premium_LRS"}, "properties": {"diskSizeGB": 64}},
}  # fmt: skip
"""The changes that give the VM an interface, an address and a disk as resources of their own."""


def resources(**changes: Any) -> list[dict[str, Any]]:
    """Return a scale set with a VM profile, and another with a VM, its interface, disk, address and extension."""
    flexible = {"orchestrationMode": "Flexible", "platformFaultDomainCount": 1}
    head = {"type": SET_TYPE, "location": "westeurope", "zones": ["1"]}
    extensions = {"extensionProfile": {"extensions": [{"name": "monitor", "properties": MONITOR}]}}
    vm = vm_model() | {
        "hardwareProfile": {"vmSize": "Standard_D2s_v5"},
        "virtualMachineScaleSet": {"id": f"{SETS}/db"},
    }
    found = {
        "web": head | {"id": f"{SETS}/web", "sku": {"name": "Standard_D2s_v5", "capacity": 1}, "properties": flexible | {"virtualMachineProfile": vm_model() | extensions}},
        "db": head | {"id": f"{SETS}/db", "properties": flexible},
        "vm": head | {"id": f"{VMS}/db-1", "type": VM_TYPE, "name": "db-1", "properties": vm},
        "extension": {"id": f"{VMS}/db-1/extensions/monitor", "type": f"{VM_TYPE}/extensions", "name": "monitor", "properties": MONITOR},
    }  # fmt: skip
    found = json.loads(json.dumps(found))
    for path, value in changes.items():
        set_at(found, path.split("."), deepcopy(value))
    return list(found.values())


def set_at(document: Any, path: list[str], value: Any) -> None:
    key: Any = int(path[0]) if path[0].isdecimal() else path[0]
    if isinstance(document, list) and not document:
        document.append({})
    if not path[1:]:
        document[key] = value
        return
    if isinstance(document, dict):
        document.setdefault(key, [] if path[1].isdecimal() else {})
    set_at(document[key], path[1:], value)


def imported(name: str, changes: dict[str, Any]) -> ImportedSpec:
    found = inventories_in(resources(**changes), "main.json")
    return finish(describe(next(one for one in found if one.ref.name == name), name))


NIC = "properties.networkProfile.networkInterfaceConfigurations.0.properties"


@pytest.mark.parametrize(
    ("name", "path"),
    [
        ("web", "web.properties"),
        ("web", f"web.{PROFILE}.storageProfile.osDisk.managedDisk"),
        ("web", f"web.{PROFILE}.extensionProfile.extensions.0.properties"),
        ("db", "db"),
        ("db", "vm.properties.osProfile.linuxConfiguration"),
        ("db", f"vm.{NIC}.ipConfigurations.0.properties"),
        ("db", "extension.properties"),
    ],
)
def test_future_property_is_reported(name: str, path: str) -> None:
    """A property that does not exist yet is named in a warning and in the spec, and its value in neither."""
    spec = imported(name, {f"{path}.future.level": "Hunter2xyz"})
    end = f'{path.partition(".")[2]}.future.level"'.lstrip(".")
    assert (end in " ".join(spec.warnings), end in comments(spec.text)) == (True, True)
    assert "Hunter2xyz" not in spec.text + " ".join(spec.warnings)


def test_settings_that_were_lost_are_kept() -> None:
    """The scale-in policy, the zone balance, Ultra disks and the guest agent are in the spec, also if written as text."""
    changes = {
        "web.properties.scaleInPolicy.rules": ["NewestVM"],
        "web.properties.zoneBalance": "true",
        "web.properties.additionalCapabilities.ultraSSDEnabled": True,
        "web.properties.automaticRepairsPolicy": {"enabled": "false", "gracePeriod": "PT30M"},
        f"web.{PROFILE}.osProfile.linuxConfiguration.provisionVMAgent": "false",
        f"web.{PROFILE}.diagnosticsProfile.bootDiagnostics.enabled": "false",
    } | {f"web.{PROFILE}.{key}": value for key, value in SPOT.items()}
    found = imported("web", changes | {f"web.{PROFILE}.billingProfile": {"maxPrice": "0.25"}})
    spec = parsed(found.text)["spec"]
    assert (spec["scaleIn"], spec["placement"]["whenUnsatisfiable"]) == ({"age": "Newest"}, "Block")
    assert (spec["template"]["bootDiagnostics"], spec["spot"]["maxPrice"]) == (
        {"enabled": False},
        0.25,
    )
    assert spec["template"]["overlay"] == {
        "additionalCapabilities": {"ultraSSDEnabled": True},
        "osProfile": {"linuxConfiguration": {"provisionVMAgent": False}},
    }
    assert [one for one in found.warnings if "repair" in one.lower() or "ot imported" in one] == []


def test_parts_of_a_vm_are_accounted_for() -> None:
    """What only the interface, its public address or the managed disk has is reported, and what they inherit is not."""
    changes = PARTS | {
        "nic.properties.disableTcpStateTracking": True,
        "address.properties": {"ipTags": [{"tag": "Internet"}], "ipAddress": "203.0.113.1"},
        "disk.properties": {"diskSizeGB": 64, "burstingEnabled": True, "tier": "P6", "diskIOPSReadWrite": 240, "creationData": {"createOption": "Empty", "logicalSectorSize": 512}},
    }  # fmt: skip
    [rest] = (one for one in imported("db", changes).warnings if one.startswith("Not imported"))
    names = [path.rpartition(".")[2] for path in rest.split('"')[1::2]]
    assert sorted(names) == [
        "burstingEnabled",
        "disableTcpStateTracking",
        "logicalSectorSize",
        "tag",
    ]


def test_associations_are_accounted_for() -> None:
    """A rule of all VMs is in the spec. A backup or schedule is reported, but not that of another VM."""
    below = f"{VMS}/db-1/providers/Microsoft.Insights/dataCollectionRuleAssociations/a"
    changes = {
        "rule": {"id": below, "type": "Microsoft.Insights/dataCollectionRuleAssociations", "properties": {"dataCollectionRuleId": RULE}},
        "backup": {"id": "/a", "type": "A/protectedItems", "properties": {"sourceResourceId": f"{VMS}/db-1"}},
        "other": {"id": "/b", "type": "A/schedules", "properties": {"targetResourceId": f"{VMS}/db-10"}},
    }  # fmt: skip
    spec = imported("db", changes)
    assert spec.fleet.data_collection_rules == (RULE,)
    assert ("protectedItems" in spec.text, "schedules" in spec.text) == (True, False)


def test_resources_that_use_parts_are_reported() -> None:
    """A network resource that names a VM and a resource that names its disk are reported, too."""
    changes = PARTS | {
        "snapshots": {"id": "/a", "type": "A/backupInstances", "properties": {"dataSourceInfo": {"resourceID": DISK_ID}}},
        "probe": {"id": "/b", "type": "Microsoft.Network/networkWatchers/connectionMonitors", "properties": {"source": {"resourceId": f"{VMS}/db-1"}}},
    }  # fmt: skip
    said = " ".join(imported("db", changes).warnings)
    assert ("backupInstances" in said, "connectionMonitors" in said) == (True, True)


def test_too_many_rules_are_left_out() -> None:
    """More data collection rules than a spec can have give a warning, and still a spec."""
    changes = {
        f"rule{index}": {"id": f"{VMS}/db-1{RULE_ASSOCIATIONS}/a{index}", "type": "A/b", "properties": {"dataCollectionRuleId": f"{RULE}{index}"}}
        for index in range(11)
    }  # fmt: skip
    assert "dataCollectionRules is left out" in " ".join(imported("db", changes).warnings)


@pytest.mark.slow
def test_backups_in_azure_are_accounted_for() -> None:
    """The backup of some VMs is reported, that of all is in the spec, and a vault that may not be read is named."""
    shop, vault = Shop(), f"{GROUP}/providers/Microsoft.RecoveryServices/vaults/main"
    policy = f"{vault}/backupPolicies/daily"
    shop.scale_set("db")
    shop.vm("db-1")
    shop.vm("db-2", 2)

    def protected(name: str) -> ImportedSpec:
        backup.change(shop.emulator.world, vault, BackupItem(f"{VMS}/{name}", Protection.ACTIVE, policy))  # fmt: skip
        shop.settle()
        return shop.imported("db")

    spec = protected("db-1")
    assert not spec.fleet.backup_policy
    assert '"daily", because it is not that of db-2' in " ".join(spec.warnings)
    spec = protected("db-2")
    assert spec.fleet.backup_policy == policy
    shop.check_adoption(spec, 2)
    refusal = an_error(403, "AuthorizationFailed")
    shop.alter = lambda sent, reply: refusal if "/vaults/" in sent.path else reply
    assert 'did not show the vault "main"' in " ".join(shop.imported("db").warnings)


def test_terraform_attributes_are_reported() -> None:
    """Attributes and resources of a state that have no conversion are named, and those that are not set are not."""
    state = terraform_state()
    for one in instances(state, "linux_virtual_machine"):
        one["attributes"] = deepcopy(one["attributes"]) | {"edge_zone": "a", "unset": False, "provision_vm_agent": False}  # fmt: skip
        one["attributes"]["os_disk"][0]["future"] = 2
    item = {"attributes": {"id": "/a", "source_vm_id": f"{VMS}/db-1"}}
    state["resources"].append({"mode": "managed", "type": "azurerm_backup_protected_vm", "instances": [item]})  # fmt: skip
    spec = finish(describe(inventories_in_state(state, "s")[0], "db"))
    said = ("terraform.edge_zone", "terraform.os_disk.0.future", "azurerm_backup_protected_vm")
    assert [one for one in (*said, "terraform.unset") if one in " ".join(spec.warnings)] == [*said]
    assert "provisionVMAgent: false" in spec.text


@pytest.mark.slow
def test_profile_that_differs_is_reported() -> None:
    """What only the VM profile has is reported, although the template is that of the VMs."""
    shop = Shop()
    shop.scale_set("web", capacity=0, virtualMachineProfile={"licenseType": "UBUNTU_PRO", "userData": "YQ=="})  # fmt: skip
    shop.vm("web-1")
    spec = shop.imported("web")
    assert 'licenseType is "UBUNTU_PRO" in the VM profile' in " ".join(spec.warnings)
    assert at(parsed(spec.text), "spec.template.licenseType") is None
