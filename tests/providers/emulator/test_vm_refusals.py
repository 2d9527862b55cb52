"""VMs and scale sets that Azure refuses are refused, with its codes."""

from __future__ import annotations

from typing import Any

import pytest

from providers.emulator.compute.marketplace import IMAGES
from providers.emulator.compute.marketplace_rules import is_known
from providers.simulated.world.scenario import ImageChange
from tests.harness.fakes.arm_clients import (
    IMAGE,
    RESOURCE_GROUP,
    SCALE_SET,
    VM,
    VMS,
    Client,
    a_client,
    a_client_with_scale_set,
    a_scale_set_with_profile,
    a_vm,
)
from tests.providers.region_setup import ADDRESS

pytestmark = pytest.mark.slow

NICS = f"{RESOURCE_GROUP}/providers/Microsoft.Network/networkInterfaces"
KEY = {"path": "/home/me/.ssh/authorized_keys", "keyData": "ssh-ed25519 AAAAC3Nz"}


def guest(**changes: Any) -> dict[str, Any]:
    """Properties with a valid OS profile, except for the changes."""
    return {"osProfile": {"adminUsername": "me", "adminPassword": "Passw0rd!x12"} | changes}


def with_key(**changes: Any) -> dict[str, Any]:
    """Properties with an SSH key in place of a password."""
    linux = {"disablePasswordAuthentication": True, "ssh": {"publicKeys": [KEY | changes]}}
    return guest(adminPassword=None, linuxConfiguration=linux)


def storage(*luns: int, image: Any = None, **os_disk: Any) -> dict[str, Any]:
    """Properties with data disks at these LUNs."""
    disks = [{"lun": lun, "createOption": "Empty", "diskSizeGB": 4} for lun in luns]
    os_disk = {"createOption": "FromImage"} | os_disk
    return {
        "storageProfile": {
            "imageReference": IMAGE | (image or {}),
            "osDisk": os_disk,
            "dataDisks": disks,
        }
    }


REFUSED = [
    (storage(image={"publisher": "Nobody"}), "PlatformImageNotFound", "imageReference"),
    (storage(image={"offer": "nope"}), "PlatformImageNotFound", "imageReference"),
    (storage(image={"sku": "nope"}), "PlatformImageNotFound", "imageReference"),
    (storage(0, 1, 2, 3, 4), "OperationNotAllowed", "dataDisks"),
    (storage(0, 0), "InvalidParameter", "dataDisk.lun"),
    (storage(64), "InvalidParameter", "dataDisk.lun"),
    (storage(diskSizeGB=10), "OperationNotAllowed", "osDisk.diskSizeGB"),
    (storage(diskSizeGB=5000), "InvalidParameter", "osDisk.diskSizeGB"),
    ({"osProfile": None}, "InvalidParameter", "osProfile"),
    (guest(adminPassword=None), "InvalidParameter", "adminPassword"),
    (guest(adminPassword="aB1!"), "InvalidParameter", "adminPassword"),
    (guest(adminPassword="onlylowercase1"), "InvalidParameter", "adminPassword"),
    (guest(adminPassword="P@ssw0rd"), "InvalidParameter", "adminPassword"),
    (guest(adminUsername=None), "InvalidParameter", "adminUsername"),
    (guest(adminUsername="Admin"), "InvalidParameter", "adminUsername"),
    (guest(adminUsername="a:b"), "InvalidParameter", "adminUsername"),
    (guest(computerName="a" * 16, windowsConfiguration={}), "InvalidParameter", "computerName"),
    (guest(customData="#cloud-config"), "InvalidParameter", "customData"),
    (
        guest(linuxConfiguration={"disablePasswordAuthentication": True}),
        "InvalidParameter",
        "linuxConfiguration",
    ),
    (with_key(keyData="secret"), "InvalidParameter", "linuxConfiguration.ssh.publicKeys.keyData"),
    (with_key(path="/root/keys"), "InvalidParameter", "linuxConfiguration.ssh.publicKeys.path"),
]


@pytest.mark.parametrize(("properties", "code", "target"), REFUSED)
def test_invalid_machines(properties: dict[str, Any], code: str, target: str) -> None:
    """The same properties are refused in a VM and in the profile of a scale set, and nothing is created."""
    client = a_client()
    for path, body in (
        (VM, a_vm(in_scale_set=False, **properties)),
        (SCALE_SET, a_scale_set_with_profile(1, **properties)),
    ):
        error = client.send("PUT", path, body).json["error"]
        assert (error["code"], error["target"], client.get(path).status) == (code, target, 404)


@pytest.mark.parametrize("properties", [guest(), with_key(), storage(0, 1, 2, 63, diskSizeGB=30)])
def test_valid_machines(properties: dict[str, Any]) -> None:
    """The valid neighbours of the refused properties are accepted."""
    assert a_client().send("PUT", VM, a_vm(in_scale_set=False, **properties)).status == 201


@pytest.mark.parametrize(
    ("path", "body", "code"),
    [
        (VM, a_vm(zone="4", in_scale_set=False), "InvalidAvailabilityZone"),
        (VM, a_vm() | {"location": "northeurope"}, "InvalidParameter"),
        (VM, a_vm(tags={"a/b": "c"}), "InvalidTagNameCharacters"),
        (f"{VMS}/web-", a_vm(), "InvalidParameter"),
        (f"{VMS}/{'w' * 65}", a_vm(), "InvalidParameter"),
        (
            VM,
            a_vm(
                size="Standard_D2_v5", **storage(managedDisk={"storageAccountType": "Premium_LRS"})
            ),
            "InvalidParameter",
        ),
    ],
)
def test_invalid_places_and_names(path: str, body: Any, code: str) -> None:
    """A VM in a missing zone, in another region than its scale set, or with an invalid name, tag or size is refused."""
    client = a_client_with_scale_set()
    assert (client.send("PUT", path, body).code, client.get(path).status) == (code, 404)


def test_images_of_other_publishers() -> None:
    """An unknown image exists with a purchase plan, or if the scenario names it; all listed images exist."""
    body = a_vm(in_scale_set=False, **storage(image={"publisher": "acme"}))
    assert a_client().send("PUT", VM, body | {"plan": {"name": "server"}}).status == 201
    named = ImageChange(image="acme:ubuntu-24_04-lts:server", version="1.0.0")
    assert a_client(images=(named,)).send("PUT", VM, body).status == 201
    listed = [
        (name, offer, sku)
        for name, offers in IMAGES.items()
        for offer in offers
        for sku in offers[offer]
    ]
    assert [image for image in listed if not is_known(*image)] == []


def test_resize_below_the_disks() -> None:
    """A VM cannot get a size that has too few data disks."""
    client = a_client()
    client.send("PUT", VM, a_vm(in_scale_set=False, size="Standard_D4s_v5", **storage(*range(5))))
    client.wait()
    refused = client.send(
        "PATCH", VM, {"properties": {"hardwareProfile": {"vmSize": "Standard_D2s_v5"}}}
    )
    assert refused.message.endswith("attached to a VM of this size is 4.")


def test_hibernation_is_not_emulated() -> None:
    """A request to hibernate a VM is refused, and does not deallocate it."""
    client = a_client_with_scale_set(instances=1)
    assert (
        client.send("POST", f"{VM}/deallocate", query={"hibernate": "true"}).code == "NotEmulated"
    )
    assert client.state_of(VM) == "Succeeded"


def nics(*names: str, primary: str = "a") -> dict[str, Any]:
    """Properties that name existing NICs."""
    entries = [
        {"id": f"{NICS}/{name}", "properties": {"primary": name == primary}} for name in names
    ]
    return {"networkProfile": {"networkInterfaces": entries}}


def a_vm_with_a_nic() -> Client:
    """A client with the NICs a, b and c, and a VM that has the first."""
    client = a_client()
    for name in "abc":
        client.send(
            "PUT",
            f"{NICS}/{name}",
            {"location": "westeurope", "properties": {"ipConfigurations": [ADDRESS]}},
        )
    assert client.send("PUT", VM, a_vm(in_scale_set=False, **nics("a"))).status == 201
    client.wait()
    return client


def test_nics_change_while_deallocated() -> None:
    """A NIC can be added to a deallocated VM only, and then belongs to it."""
    client, body = a_vm_with_a_nic(), {"properties": nics("a", "b")}
    assert client.send("PATCH", VM, body).code.startswith("AddingOrDeletingNetworkInterfaces")
    client.send("POST", f"{VM}/deallocate")
    client.wait()
    assert client.send("PATCH", VM, body).status == 200
    assert client.get(f"{NICS}/b").json["properties"]["virtualMachine"] == {"id": VM}


@pytest.mark.parametrize(
    ("properties", "code"),
    [
        (nics("a"), "NicInUse"),
        (nics("b", "c"), "VirtualMachineMustHaveOneNetworkInterfaceAsPrimary"),
        (nics("b", "c", "d", primary="b"), "NetworkInterfaceCountExceeded"),
        (nics("missing"), "InvalidResourceReference"),
    ],
)
def test_nics_that_a_vm_cannot_have(properties: Any, code: str) -> None:
    """NICs that are in use, too many, without a primary one, or missing in a client's own group are refused."""
    client = a_vm_with_a_nic()
    client.send("PUT", RESOURCE_GROUP, {"location": "westeurope"})
    assert client.send("PUT", f"{VMS}/other", a_vm(in_scale_set=False, **properties)).code == code
