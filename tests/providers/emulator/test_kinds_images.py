"""Snapshots, managed images, galleries and the marketplace's lists in the emulator."""

from __future__ import annotations

import pytest

from providers.emulator.compute.marketplace import IMAGES
from providers.emulator.services import make_emulator
from providers.simulated.region_file import decode, encode
from tests.harness.fakes.arm_clients import COMPUTE, IMAGE, SUBSCRIPTION_ID, VM, VMS, Client, a_vm
from tests.providers.emulator.owner import HERE, Owner

pytestmark = pytest.mark.slow

SNAPSHOT, MANAGED, GALLERY = (
    f"{COMPUTE}/snapshots/s",
    f"{COMPUTE}/images/golden",
    f"{COMPUTE}/galleries/shop",
)
WEB = f"{GALLERY}/images/web"
DEFINITION = {
    "osType": "linux",
    "osState": "Generalized",
    "identifier": {"publisher": "a", "offer": "b", "sku": "c"},
}
FROM_SNAPSHOT = {"osDiskImage": {"source": {"id": SNAPSHOT}}}
PUBLISHERS = f"{SUBSCRIPTION_ID}/providers/Microsoft.Compute/locations/westeurope/publishers"


def from_image(image_id: str) -> dict[str, object]:
    return {"imageReference": {"id": image_id}, "osDisk": {"createOption": "FromImage"}}


@pytest.fixture
def owner() -> Owner:
    """A client with a snapshot, and a gallery that has an image without versions."""
    found = Owner()
    found.put(SNAPSHOT, creationData={"createOption": "Empty"}, diskSizeGB=40)
    found.put(GALLERY)
    found.put(WEB, **DEFINITION)
    return found


def test_snapshot_copies_its_source() -> None:
    """A snapshot has the size and system of its disk, which must exist, and its operation ends with the snapshot."""
    owner = Owner()
    disk = owner.vm()["storageProfile"]["osDisk"]["managedDisk"]["id"]
    assert (
        owner.refused_put(
            SNAPSHOT, creationData={"createOption": "Copy", "sourceResourceId": f"{disk}x"}
        )
        == "NotFound"
    )
    copy = {"creationData": {"createOption": "Copy", "sourceResourceId": disk}}
    made = owner.do("PUT", SNAPSHOT, HERE | {"properties": copy})
    assert made == owner.get(SNAPSHOT).json
    assert (made["properties"]["diskSizeGB"], made["properties"]["osType"]) == (30, "Linux")
    assert owner.do("PATCH", SNAPSHOT, {"tags": {"a": "b"}}) == made | {"tags": {"a": "b"}}
    assert (
        owner.refused_put(SNAPSHOT, creationData={"createOption": "Empty"})
        == "PropertyChangeNotAllowed"
    )
    assert owner.names(f"{SUBSCRIPTION_ID}/providers/Microsoft.Compute/snapshots") == ["s"]


def test_export_of_a_snapshot(owner: Owner) -> None:
    """An export changes the state of a snapshot until it is revoked, and its URL says that it has no content."""
    url = owner.do(
        "POST", f"{SNAPSHOT}/beginGetAccess", {"access": "Read", "durationInSeconds": 600}
    )["accessSAS"]
    assert (owner.properties(SNAPSHOT)["diskState"], owner.follow(url).code) == (
        "ActiveSAS",
        "NotEmulated",
    )
    owner.do("POST", f"{SNAPSHOT}/endGetAccess")
    assert owner.properties(SNAPSHOT)["diskState"] == "Unattached"


def test_image_of_a_generalized_vm() -> None:
    """Only a stopped and generalized VM becomes an image; it never starts again, and new VMs get its disks."""
    owner = Owner()
    disks = [{"lun": 2, "createOption": "Empty", "diskSizeGB": 8}]
    owner.vm(
        storageProfile={
            "imageReference": IMAGE,
            "osDisk": {"createOption": "FromImage"},
            "dataDisks": disks,
        }
    )
    assert owner.refusal("POST", f"{VM}/generalize") == "OperationNotAllowed"
    owner.do("POST", f"{VM}/deallocate")
    assert owner.refused_put(MANAGED, sourceVirtualMachine={"id": VM}) == "OperationNotAllowed"
    owner.do("POST", f"{VM}/generalize")
    assert owner.get(f"{VM}/instanceView").json["statuses"][1]["code"] == "OSState/generalized"
    assert "generalized" in owner.send("POST", f"{VM}/start").message
    owner.put(MANAGED, sourceVirtualMachine={"id": VM})
    owner.do("DELETE", VM)
    clone = owner.vm(storageProfile=from_image(MANAGED))["storageProfile"]
    assert [(one["lun"], one["diskSizeGB"]) for one in clone["dataDisks"]] == [(2, 8)]
    owner.do("POST", f"{VM}/restart")


def test_latest_version_of_a_gallery(owner: Owner) -> None:
    """A VM gets the highest version that is not excluded, with its disk size, and none from an image without versions."""
    body = a_vm(zone=None, in_scale_set=False, storageProfile=from_image(WEB))
    assert owner.refusal("PUT", VM, body) == "GalleryImageNotFound"
    for name, excluded in (("1.9.0", False), ("1.10.0", False), ("2.0.0", True)):
        owner.put(
            f"{WEB}/versions/{name}",
            storageProfile=FROM_SNAPSHOT,
            publishingProfile={"excludeFromLatest": excluded},
        )
    storage = owner.vm(storageProfile=from_image(WEB))["storageProfile"]
    assert (storage["imageReference"]["exactVersion"], storage["osDisk"]["diskSizeGB"]) == (
        "1.10.0",
        40,
    )
    assert (
        owner.refusal("PUT", f"{VMS}/far", body | {"location": "northeurope"})
        == "GalleryImageNotFound"
    )


def test_gallery_rules(owner: Owner) -> None:
    """Names, identifiers, parents and target regions are checked, and a gallery is deleted only when it is empty."""
    elsewhere = {"targetRegions": [{"name": "North Europe"}]}
    assert [
        owner.refused_put(f"{COMPUTE}/galleries/a-b"),
        owner.refused_put(f"{GALLERY}/images/twin", **DEFINITION),
        owner.refused_put(WEB, **DEFINITION | {"osType": "Windows"}),
        owner.refused_put(f"{GALLERY}/images/none/versions/1.0.0", storageProfile=FROM_SNAPSHOT),
        owner.refused_put(f"{WEB}/versions/one", storageProfile=FROM_SNAPSHOT),
        owner.refused_put(
            f"{WEB}/versions/1.0.0", storageProfile=FROM_SNAPSHOT, publishingProfile=elsewhere
        ),
        owner.refusal("PUT", GALLERY, {"location": "northeurope"}),
        owner.refusal("DELETE", GALLERY),
    ] == [
        "InvalidParameter",
        "OperationNotAllowed",
        "PropertyChangeNotAllowed",
        "ParentResourceNotFound",
        "InvalidParameter",
        "InvalidParameter",
        "InvalidResourceLocation",
        "CannotDeleteResource",
    ]
    owner.do("DELETE", WEB)
    owner.do("DELETE", GALLERY)
    assert owner.names(f"{COMPUTE}/galleries") == []


def test_images_that_nobody_created(owner: Owner) -> None:
    """An image that was not created is a 404, which says that it is implied unless a client has its gallery."""
    paths = (MANAGED, f"{COMPUTE}/galleries/other/images/web", f"{GALLERY}/images/other")
    answers = [owner.get(path) for path in paths]
    assert [(one.status, "x-evenkeel-implied" in one.headers) for one in answers] == [
        (404, True),
        (404, True),
        (404, False),
    ]
    assert Owner(strict=True, resources=(WEB,)).names(f"{WEB}/versions") == ["1.0.0"]


def test_galleries_are_saved(owner: Owner) -> None:
    """An emulator on the saved region shows the same images."""
    again = Client(make_emulator(decode(encode(owner.emulator.region))))
    assert again.get(f"{GALLERY}/images").json == {"value": [owner.get(WEB).json]}


def test_marketplace_lists() -> None:
    """Publishers lead to offers, SKUs and versions of extensions; an unknown one is a 404."""
    owner = Owner()
    for path, name in (
        ("", "Canonical"),
        ("/canonical/artifacttypes/vmimage/offers/ubuntu-24_04-lts/skus", "server"),
        (
            "/Microsoft.OSTCExtensions/artifacttypes/vmextension/types/VMAccessForLinux/versions",
            "1.5.11",
        ),
    ):
        assert name in [one["name"] for one in owner.get(PUBLISHERS + path).json]
    assert owner.refusal("GET", f"{PUBLISHERS}/nobody/artifacttypes/vmimage/offers") == "NotFound"


def test_listed_images_exist() -> None:
    """Each image in the marketplace's lists has a version, and a misspelled offer has none."""
    owner = Owner()
    path = PUBLISHERS + "/{}/artifacttypes/vmimage/offers/{}/skus/{}/versions"
    for publisher, offers in IMAGES.items():
        for offer, skus in offers.items():
            assert {owner.get(path.format(publisher, offer, sku)).status for sku in skus} == {
                200
            }, offer
    assert owner.refusal("GET", path.format("Canonical", "ubunto", "server")) == "NotFound"
