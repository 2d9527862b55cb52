"""Lists of missing groups, architectures, primary NICs, mixes of sizes, and secure values in recorded traffic."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from providers.emulator.http.messages import Reply, Request
from providers.emulator.traffic import Traffic
from tests.harness.fakes.arm_clients import (
    ADDRESS,
    IMAGE,
    RESOURCE_GROUP,
    SCALE_SET,
    VM,
    VMS,
    a_scale_set_with_profile,
    a_vm,
)
from tests.providers.emulator.owner import HERE, Owner

if TYPE_CHECKING:
    from pathlib import Path


@pytest.mark.parametrize("strict", [False, True])
@pytest.mark.parametrize(
    "kind",
    [
        "resources",
        "providers/Microsoft.Compute/virtualMachines",
        "providers/Microsoft.Compute/virtualMachineScaleSets",
        "providers/Microsoft.Compute/disks",
        "providers/Microsoft.Network/networkInterfaces",
        "providers/Microsoft.Authorization/locks",
        "providers/Microsoft.Storage/storageAccounts",
    ],
)
def test_lists_need_their_group(kind: str, *, strict: bool) -> None:
    """A list is not found before its resource group is created, and empty afterwards."""
    owner = Owner(strict=strict)
    assert owner.refusal("GET", f"{RESOURCE_GROUP}/{kind}") == "ResourceGroupNotFound"
    owner.do("PUT", RESOURCE_GROUP, HERE)
    assert owner.names(f"{RESOURCE_GROUP}/{kind}") == []


@pytest.mark.parametrize(
    ("size", "sku", "status"),
    [
        ("Standard_D2ps_v5", "server", 400),
        ("Standard_D2ps_v5", "server-arm64", 201),
        ("Standard_D2s_v5", "server-arm64", 400),
    ],
)
def test_image_fits_the_architecture(size: str, sku: str, status: int) -> None:
    """A VM is created only if its size and its image have the same CPU architecture."""
    body = a_vm(zone=None, in_scale_set=False, size=size)
    image = IMAGE | {"offer": "ubuntu-24_04-lts", "sku": sku}
    body["properties"]["storageProfile"]["imageReference"] = image
    assert Owner().send("PUT", VM, body).status == status


def test_only_nic_is_primary() -> None:
    """A VM shows its only NIC as the primary one, also if the request did not say so."""
    owner, nic = Owner(), f"{RESOURCE_GROUP}/providers/Microsoft.Network/networkInterfaces/one"
    owner.put(nic, ipConfigurations=[ADDRESS])
    shown = owner.vm(networkProfile={"networkInterfaces": [{"id": nic}]})["networkProfile"]
    assert shown["networkInterfaces"] == [{"id": nic, "properties": {"primary": True}}]


def test_mix_of_sizes() -> None:
    """A scale set with the sku Mix needs known sizes, and creates its VMs with the one of the best rank."""
    owner, body = Owner(), a_scale_set_with_profile(1)
    body["sku"]["name"] = "Mix"
    assert owner.refusal("PUT", SCALE_SET, body) == "InvalidParameter"
    sizes = [{"name": "Standard_D4s_v5", "rank": 1}, {"name": "Standard_D2s_v5", "rank": 0}]
    body["properties"]["skuProfile"] = {"vmSizes": [*sizes, {"name": "Huge", "rank": 2}]}
    assert owner.refusal("PUT", SCALE_SET, body) == "InvalidParameter"
    body["properties"]["skuProfile"] = {"vmSizes": sizes}
    owner.do("PUT", SCALE_SET, body)
    assert owner.get(SCALE_SET).json["sku"] == {"name": "Mix", "capacity": 1}
    (created,) = owner.get(VMS).json["value"]
    assert created["properties"]["hardwareProfile"] == {"vmSize": "Standard_D2s_v5"}


def test_traffic_has_no_secure_values(tmp_path: Path) -> None:
    """Given values, defaults and outputs of secure types are hidden in requests and answers, also in nested templates."""
    secure = {"$ref": "#/definitions/login"}
    template = {
        "contentVersion": "1.0.0.0",
        "definitions": {"login": {"type": "object", "properties": {"a": {"type": "secureString"}}}},
        "parameters": {
            "Login": secure,
            "key": {"type": "securestring", "defaultValue": "canary"},
            "size": {"type": "string"},
        },
        "outputs": {"made": {"type": "secureObject", "value": {"a": "canary"}}},
    }
    given = {"login": {"value": {"a": "canary"}}, "size": {"value": "small"}}
    inner = {"properties": {"template": template, "parameters": given}}
    outer = {"properties": {"template": {**template, "resources": [inner]}, "parameters": given}}
    path = f"{RESOURCE_GROUP}/providers/Microsoft.Resources/deployments/d"
    request = Request("PUT", path, {}, {}, json.dumps(outer).encode(), "https://localhost")
    Traffic(tmp_path).record(request, path, Reply(200, {"template": template}))
    (file,) = tmp_path.glob("*.json")
    assert ("canary" in file.read_text(), file.read_text().count("small")) == (False, 2)
