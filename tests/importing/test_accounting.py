"""No property of a source is lost without a word, whether or not anybody has thought of it."""

from __future__ import annotations

import json
from copy import deepcopy
from typing import TYPE_CHECKING, Any

import pytest

from controller.importing import left_over
from controller.importing.file_inventory import inventories_in
from controller.importing.fleet_spec import describe
from controller.importing.inventory import SETS as SET_TYPE
from controller.importing.inventory import VMS as VM_TYPE
from controller.importing.inventory import CannotImportError, at
from controller.importing.terraform_state import inventories_in_state
from controller.importing.valid_spec import finish
from tests.harness.conformance.corpus_gate import the_corpus
from tests.harness.conformance.openapi import OpenApi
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
    from collections.abc import Iterator

    from controller.importing.valid_spec import ImportedSpec

PROFILE = "properties.virtualMachineProfile"
RULE = f"{GROUP}/providers/Microsoft.Insights/dataCollectionRules/logs"
NAMES = ("id", "name", "type", "location", "tags", "zones.0", "primary")
"""What identifies or places a part. The fleet has its own names, tags and zones."""
ONLY_WITH = ("evictionPolicy", "maxPrice", "adminPassword")
"""What has an effect only with Spot, or with a login by password."""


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
        set_at(found, path.split("."), value)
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


def outcome(changes: dict[str, Any]) -> str:
    """Return the specs of both scale sets with all that is said about them, before they are validated."""
    try:
        drafts = [describe(one, "x") for one in inventories_in(resources(**changes), "main.json")]
    except CannotImportError as error:
        return str(error)
    return repr([(one.document, one.warnings, one.remarks) for one in drafts])


def properties(schema: Any, path: str) -> Iterator[tuple[str, list[Any]]]:
    """Yield the path of each value in a model, with values that it can have."""
    if "properties" in schema:
        for name, inner in schema["properties"].items():
            if name not in {"instanceView", "resources"}:
                yield from properties(inner, f"{path}.{name}")
    elif "items" in schema:
        yield from properties(schema["items"], f"{path}.0")
    else:
        samples = {
            "boolean": [True, False],
            "integer": [2],
            "number": [0.5],
            "object": [{"a": "b"}],
        }
        yield path, schema.get("enum") or samples.get(schema.get("type"), ["unusual"])


@pytest.mark.slow
def test_each_described_property_counts() -> None:
    """Each property of Azure's models changes the spec, is reported with its path, or is on the list of harmless ones."""
    api, usual = OpenApi(the_corpus("properties for import", 400)), outcome({})
    listed = tuple(
        f".{end}" for end in (*left_over.STATE, *left_over.OF_ONE_VM, *NAMES, *ONLY_WITH)
    )
    silent, count = [], 0
    for name, arm_id in (("web", f"{SETS}/web"), ("vm", f"{VMS}/db-1"), ("extension", f"{VMS}/db-1/extensions/a")):  # fmt: skip
        for path, values in properties(api.request_schema("PUT", arm_id), name):
            count += 1
            outcomes = [outcome({path: value}) for value in values]
            # One of several values can be the default.
            if outcomes.count(usual) > (len(values) > 1) and not path.endswith(listed):
                silent.append(path)
            # VM applications are copied as they are.
            if values == [True, False] and "galleryApplications" not in path:
                assert [outcome({path: text}) for text in ("true", "False")] == outcomes, path
    assert (silent, count > 400) == ([], True)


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
    nic, address, disk = f"{NETWORK}/networkInterfaces/a", f"{NETWORK}/publicIPAddresses/a", f"{GROUP}/providers/Microsoft.Compute/disks/a"  # fmt: skip
    configuration = {"properties": {"subnet": {"id": SUBNET}, "publicIPAddress": {"id": address}}}
    changes = {
        "vm.properties.networkProfile": {"networkInterfaces": [{"id": nic}]},
        "vm.properties.storageProfile.osDisk.managedDisk.id": disk,
        "nic": {"id": nic, "properties": {"ipConfigurations": [configuration], "disableTcpStateTracking": True}},
        "address": {"id": address, "properties": {"ipTags": [{"tag": "Internet"}], "ipAddress": "203.0.113.1"}},
        "disk": {"id": disk, "properties": {"burstingEnabled": True, "tier": "P6", "diskIOPSReadWrite": 240}},
    }  # fmt: skip
    [rest] = (one for one in imported("db", changes).warnings if one.startswith("Not imported"))
    names = [path.rpartition(".")[2] for path in rest.split('"')[1::2]]
    assert sorted(names) == ["burstingEnabled", "disableTcpStateTracking", "tag"]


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


def test_terraform_attributes_are_reported() -> None:
    """Attributes and resources of a state that have no conversion are named, and those that are not set are not."""
    state = terraform_state()
    for one in instances(state, "linux_virtual_machine"):
        one["attributes"] = deepcopy(one["attributes"]) | {"edge_zone": "a", "unset": False, "provision_vm_agent": False}  # fmt: skip
        one["attributes"]["os_disk"][0]["future"] = 2
    backup = {"attributes": {"id": "/a", "source_vm_id": f"{VMS}/db-1"}}
    state["resources"].append({"mode": "managed", "type": "azurerm_backup_protected_vm", "instances": [backup]})  # fmt: skip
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
