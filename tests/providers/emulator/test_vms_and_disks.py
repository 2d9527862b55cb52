"""VMs and disks know each other; requests are those of az and the Python SDK."""

from __future__ import annotations

from random import Random
from typing import Any

import pytest

from providers.emulator.services import make_emulator
from providers.simulated.region_file import decode, encode
from tests.harness.fakes.arm_clients import (
    COMPUTE,
    IMAGE,
    RESOURCE_GROUP,
    SCALE_SET,
    VM,
    VMS,
    Answer,
    Client,
    a_client,
    a_scale_set_with_profile,
    a_vm,
)
from tests.providers.emulator.test_arm_fuzz import damaged

pytestmark = pytest.mark.slow

DISKS = f"{COMPUTE}/disks"
DATA, OTHER = f"{DISKS}/data", f"{VMS}/other"


def put_disk(client: Client, path: str = DATA, top: Any = None, **properties: Any) -> Answer:
    """Create an empty disk of 8 GiB in zone 1."""
    sent = {"creationData": {"createOption": "Empty"}, "diskSizeGB": 8} | properties
    answer = client.send(
        "PUT", path, {"location": "westeurope", "zones": ["1"], "properties": sent} | (top or {})
    )
    client.wait()
    return answer


def put_vm(client: Client, *disks: Any, path: str = VM, zone: str = "1", **os_disk: Any) -> Answer:
    """Create a VM with these data disks."""
    storage = {
        "imageReference": IMAGE,
        "osDisk": {"createOption": "fromImage"} | os_disk,
        "dataDisks": disks,
    }
    answer = client.send("PUT", path, a_vm(in_scale_set=False, zone=zone, storageProfile=storage))
    client.wait()
    return answer


def storage_of(client: Client, path: str = VM) -> Any:
    """The storage profile that a VM shows."""
    return client.get(path).json["properties"]["storageProfile"]


def send_back(client: Client, path: str = VM, **storage: Any) -> Answer:
    """Change a VM as az does: read it, remove the image, and send everything back."""
    body = client.get(path).json
    body["properties"]["storageProfile"] |= {"imageReference": None} | storage
    answer = client.send("PUT", path, body)
    client.wait()
    return answer


def existing(path: str = DATA, lun: int = 0, **more: Any) -> dict[str, Any]:
    """The entry for a disk that exists."""
    return {"lun": lun, "createOption": "Attach", "managedDisk": {"id": path}} | more


def empty(lun: int = 0, **more: Any) -> dict[str, Any]:
    """The entry for a new disk."""
    return {"lun": lun, "createOption": "Empty", "diskSizeGB": 16} | more


def use_of(client: Client, path: str = DATA) -> tuple[str, str | None]:
    """The state of a disk and its VM."""
    disk = client.get(path).json
    return disk["properties"]["diskState"], disk.get("managedBy")


def names(client: Client) -> list[str]:
    """The names of all disks."""
    return sorted(disk["name"] for disk in client.get(DISKS).json["value"])


def act(client: Client, method: str, path: str, body: Any = None) -> Answer:
    """Send a request and wait for its end."""
    answer = client.send(method, path, body)
    client.wait()
    return answer


def test_new_disk_outlives_its_attachment() -> None:
    """A disk that was attached as a new one keeps name, size, type and zone when it is detached."""
    client = a_client()
    put_vm(client)
    send_back(
        client,
        dataDisks=[empty(name="data", managedDisk={"storageAccountType": "StandardSSD_LRS"})],
    )
    assert use_of(client) == ("Attached", VM)
    send_back(client, dataDisks=[])
    disk = client.get(DATA).json
    assert use_of(client) == ("Unattached", None)
    assert (disk["properties"]["diskSizeGB"], disk["sku"]["name"], disk["zones"]) == (
        16,
        "StandardSSD_LRS",
        ["1"],
    )


def test_states_of_an_attached_disk() -> None:
    """An existing disk is Attached, Reserved while its VM is deallocated, and Unattached after the VM."""
    client = a_client()
    put_disk(client)
    put_vm(client)
    send_back(client, dataDisks=[existing()])
    (shown,) = storage_of(client)["dataDisks"]
    assert (shown["name"], shown["diskSizeGB"], use_of(client)) == ("data", 8, ("Attached", VM))
    assert "data" in [one["name"] for one in client.get(f"{VM}/instanceView").json["disks"]]
    assert client.send("DELETE", DATA).code == "OperationNotAllowed"
    act(client, "POST", f"{VM}/deallocate")
    assert use_of(client) == ("Reserved", VM)
    act(client, "DELETE", VM)
    assert use_of(client) == ("Unattached", None)


@pytest.mark.parametrize("at_creation", [True, False])
@pytest.mark.parametrize(
    ("disk", "code"),
    [
        (existing(), "OperationNotAllowed"),
        (existing(f"{DISKS}/missing"), "NotFound"),
        (existing(f"{DISKS}/zone2"), "BadRequest"),
        (existing(f"{DISKS}/far"), "NotFound"),
        (empty(name="zone2"), "ConflictingUserInput"),
        (empty(diskSizeGB=None), "InvalidParameter"),
        (empty(diskSizeGB=40_000), "InvalidParameter"),
        ({"lun": 0, "createOption": "Attach"}, "InvalidParameter"),
        ({"lun": 0, "createOption": "Restore"}, "NotEmulated"),
    ],
)
def test_disks_that_a_vm_cannot_have(disk: Any, code: str, *, at_creation: bool) -> None:
    """A disk that is in use, missing, elsewhere or incomplete is refused, and nothing changes."""
    client = a_client()
    put_disk(client)
    put_disk(client, f"{DISKS}/zone2", {"zones": ["2"]})
    put_disk(client, f"{DISKS}/far", {"location": "northeurope"})
    put_vm(client, existing(), path=OTHER)
    if not at_creation:
        put_vm(client)
    before = client.get(DISKS).json
    refused = put_vm(client, disk) if at_creation else send_back(client, dataDisks=[disk])
    assert (refused.code, client.get(DISKS).json) == (code, before)


def test_shared_disk() -> None:
    """A disk can be on as many VMs as ``maxShares`` says, and stays while one of them has it."""
    client = a_client()
    put_disk(client, maxShares=2)
    put_vm(client, existing(deleteOption="Delete"))
    put_vm(client, existing(), path=OTHER)
    assert client.get(DATA).json["managedByExtended"] == [VM, OTHER]
    assert put_vm(client, existing(), path=f"{VMS}/third").status == 409
    act(client, "DELETE", VM)
    assert use_of(client) == ("Attached", OTHER)


def test_named_disks() -> None:
    """Disks get the names in the request, and the same request again changes nothing."""
    client = a_client()
    for _ in range(2):
        put_vm(client, empty(name="data"), empty(1), name="system")
    send_back(client, dataDisks=storage_of(client)["dataDisks"])
    before = names(client)
    assert put_vm(client, empty(name="data"), empty(1), name="system").status == 200
    assert (names(client), before[:2], len(before)) == (before, ["data", "system"], 3)


def test_names_in_a_scale_set() -> None:
    """A disk name in the profile of a scale set does not give its VMs the same disk."""
    client = a_client()
    storage = {"imageReference": IMAGE, "osDisk": {"createOption": "FromImage", "name": "system"}}
    act(client, "PUT", SCALE_SET, a_scale_set_with_profile(2, storageProfile=storage))
    assert len(names(client)) == 2


def test_vm_from_the_disk_of_another() -> None:
    """The OS disk of a deleted VM starts a new one, also after a restart of the emulator, and no disk is added."""
    client = a_client()
    put_vm(client, name="system", diskSizeGb=64)
    act(client, "DELETE", VM)
    client = Client(make_emulator(decode(encode(client.emulator.region))))
    os_disk = {
        "createOption": "attach",
        "managedDisk": {"id": f"{DISKS}/system"},
        "deleteOption": "Delete",
    }
    body = a_vm(
        in_scale_set=False,
        osProfile=None,
        storageProfile={"osDisk": os_disk, "dataDisks": [empty(name="data")]},
    )
    assert act(client, "PUT", OTHER, body).status == 201
    shown = storage_of(client, OTHER)
    assert [shown["osDisk"][key] for key in ("name", "osType", "diskSizeGB")] == [
        "system",
        "Linux",
        64,
    ]
    assert shown["dataDisks"][0]["managedDisk"]["id"] == DATA
    assert (names(client), use_of(client, f"{DISKS}/system")) == (
        ["data", "system"],
        ("Attached", OTHER),
    )
    act(client, "DELETE", OTHER)
    listed = client.get(f"{RESOURCE_GROUP}/resources").json["value"]
    assert [one["name"] for one in listed if "/disks/" in one["id"]] == ["data"]


def test_swap_of_the_os_disk() -> None:
    """``az vm update --os-disk`` attaches the other disk and leaves the former one."""
    client = a_client()
    put_vm(client, name="system", deleteOption="Delete")
    put_disk(
        client,
        creationData={"createOption": "Copy", "sourceResourceId": f"{DISKS}/system"},
        diskSizeGB=None,
    )
    assert client.get(DATA).json["properties"]["osType"] == "Linux"
    send_back(
        client, osDisk=storage_of(client)["osDisk"] | {"name": "data", "managedDisk": {"id": DATA}}
    )
    assert (use_of(client), use_of(client, f"{DISKS}/system")) == (
        ("Attached", VM),
        ("Unattached", None),
    )
    act(client, "DELETE", VM)
    assert names(client) == ["system"]


def test_forced_detachment() -> None:
    """``toBeDetached`` detaches a disk."""
    client = a_client()
    put_vm(client, empty(name="data"))
    send_back(client, dataDisks=[storage_of(client)["dataDisks"][0] | {"toBeDetached": True}])
    assert (storage_of(client)["dataDisks"], use_of(client)) == ([], ("Unattached", None))


def test_attach_detach_operation() -> None:
    """``attachDetachDataDisks`` chooses a free LUN, and its result is the storage profile."""
    client = a_client()
    put_disk(client)
    put_vm(client, empty(name="first"), empty(1, name="second"))
    body = {
        "dataDisksToAttach": [{"diskId": DATA}],
        "dataDisksToDetach": [{"diskId": f"{DISKS}/first"}],
    }
    started = act(client, "POST", f"{VM}/attachDetachDataDisks", body)
    result = client.follow(started.headers["location"]).json
    assert [(one["name"], one["lun"]) for one in result["dataDisks"]] == [
        ("second", 1),
        ("data", 0),
    ]
    assert use_of(client, f"{DISKS}/first") == ("Unattached", None)
    assert client.send("POST", f"{VM}/attachDetachDataDisks", body).code == "InvalidParameter"


@pytest.mark.parametrize("method", ["PUT", "PATCH"])
def test_results_carry_the_disk(method: str) -> None:
    """Both last answers of an operation have the disk, whose tier follows its size."""
    client = a_client()
    put_disk(client, top={"sku": {"name": "premium_lrs"}})
    body = client.get(DATA).json if method == "PUT" else {"properties": {}}
    body["properties"]["diskSizeGB"] = 200
    started = act(client, method, DATA, body)
    disk = client.get(DATA).json
    assert (disk["properties"]["tier"], disk["properties"]["diskIOPSReadWrite"]) == ("P15", 1100)
    assert client.follow(started.headers["location"]).json == disk
    assert client.poll(started).json["properties"]["output"] == disk


def test_result_of_installed_patches() -> None:
    """The last answer of ``installPatches`` has its summary."""
    client = a_client()
    put_vm(client)
    started = client.send("POST", f"{VM}/installPatches", {"rebootSetting": "Never"})
    client.wait(3000)
    assert client.follow(started.headers["location"]).json["status"] == "Succeeded"


def test_changes_of_disks_in_use() -> None:
    """A data disk grows at any time; an OS disk and the type change only while the VM is deallocated."""
    client = a_client()
    put_vm(client, empty(name="data"), name="system", deleteOption="Delete")
    larger, cheaper = {"properties": {"diskSizeGB": 100}}, {"sku": {"name": "Standard_LRS"}}
    changes = ((DATA, larger), (f"{DISKS}/system", larger), (DATA, cheaper))
    assert [act(client, "PATCH", *change).status for change in changes] == [202, 409, 409]
    act(client, "POST", f"{VM}/deallocate")
    assert [act(client, "PATCH", *change).status for change in changes] == [202, 202, 202]
    shown = storage_of(client)
    (data,) = shown["dataDisks"]
    assert (shown["osDisk"]["diskSizeGB"], data["diskSizeGB"]) == (100, 100)
    assert data["managedDisk"]["storageAccountType"] == "Standard_LRS"
    assert send_back(client, dataDisks=[data | {"diskSizeGB": 200}]).code == "ResizeDiskError"
    act(client, "DELETE", VM)
    assert names(client) == ["data"]


@pytest.mark.parametrize(
    ("top", "properties", "code"),
    [
        ({}, {"creationData": None}, "InvalidParameter"),
        ({}, {"diskSizeGB": None}, "InvalidParameter"),
        ({}, {"diskSizeGB": 0}, "InvalidParameter"),
        ({}, {"tier": "P30"}, "InvalidParameter"),
        (
            {},
            {"creationData": {"createOption": "Copy", "sourceResourceId": f"{DISKS}/x"}},
            "NotFound",
        ),
        ({}, {"creationData": {"createOption": "Import"}}, "NotEmulated"),
        ({"zones": ["4"]}, {}, "InvalidAvailabilityZone"),
        ({"sku": {"name": "Premium_ZRS"}}, {}, "InvalidParameter"),
        ({"sku": {"name": "Fast_LRS"}}, {}, "InvalidParameter"),
    ],
)
def test_invalid_disks(top: Any, properties: Any, code: str) -> None:
    """An invalid disk is refused and not created."""
    client = a_client()
    assert (put_disk(client, DATA, top, **properties).code, names(client)) == (code, [])


def test_access_to_a_disk() -> None:
    """While a disk is exported it cannot be attached or deleted, and its content is not emulated."""
    client = a_client()
    put_disk(client)
    started = act(
        client, "POST", f"{DATA}/beginGetAccess", {"access": "Read", "durationInSeconds": 3600}
    )
    assert (
        client.follow(client.follow(started.headers["location"]).json["accessSAS"]).code
        == "NotEmulated"
    )
    assert use_of(client) == ("ActiveSAS", None)
    assert (client.send("DELETE", DATA).status, put_vm(client, existing()).status) == (409, 409)
    act(client, "POST", f"{DATA}/endGetAccess")
    assert put_vm(client, existing()).status == 201


@pytest.mark.parametrize("seed", range(2))
def test_damaged_disk_bodies(seed: int) -> None:
    """After VMs and disks were sent back with random damage, each disk of the VM exists and names the VM."""
    print("seed", seed)
    client, random = a_client(), Random(seed)
    put_disk(client)
    put_vm(client, existing(), empty(1, name="own"))
    bodies = {path: client.get(path).json | {"etag": None} for path in (VM, DATA, f"{DISKS}/own")}
    for _ in range(60):
        path = random.choice(list(bodies))
        assert (
            act(client, random.choice(("PUT", "PATCH")), path, damaged(bodies[path], random)).status
            < 500
        )
        shown = storage_of(client)
        for disk in (shown["osDisk"], *shown["dataDisks"]):
            assert use_of(client, disk["managedDisk"]["id"]) == ("Attached", VM)
