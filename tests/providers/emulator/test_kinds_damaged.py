"""Damaged requests for the emulator's resource types: each gets an answer, and reads and saving still work."""

from __future__ import annotations

from random import Random
from typing import Any

import pytest

from providers.simulated.region_file import decode, encode
from tests.harness.fakes.arm_clients import RESOURCE_GROUP, SCALE_SET, VM, VMS, a_vm
from tests.providers.emulator import test_kinds_identities as identities
from tests.providers.emulator import test_kinds_images as images
from tests.providers.emulator import test_kinds_scale_sets as sets
from tests.providers.emulator.owner import HERE
from tests.providers.emulator.test_arm_fuzz import INVALID_VALUES

pytestmark = pytest.mark.slow

SNAPSHOT = {"id": images.SNAPSHOT}
DISK = {"lun": 1, "createOption": "Empty", "diskSizeGB": 8}
PROPERTIES: dict[str, dict[str, object]] = {
    images.SNAPSHOT: {"creationData": {"createOption": "Empty"}, "diskSizeGB": 40},
    images.MANAGED: {
        "storageProfile": {
            "osDisk": {
                "osType": "Linux",
                "osState": "Generalized",
                "diskSizeGB": 40,
                "snapshot": SNAPSHOT,
            },
            "dataDisks": [{"lun": 0, "diskSizeGB": 40, "snapshot": SNAPSHOT}],
        }
    },
    images.GALLERY: {"description": "images"},
    images.WEB: dict(images.DEFINITION),
    f"{images.WEB}/versions/1.0.0": {
        "storageProfile": {
            **images.FROM_SNAPSHOT,
            "dataDiskImages": [{"lun": 0, "source": SNAPSHOT}],
        },
        "publishingProfile": {"replicaCount": 1, "targetRegions": [{"name": "westeurope"}]},
    },
    f"{RESOURCE_GROUP}/{identities.ASSIGNMENTS}/{identities.FIRST}": dict(identities.READER),
    f"{identities.ROLES}/{identities.SECOND}": {
        "roleName": "a",
        "assignableScopes": ["/"],
        "permissions": [{"actions": ["*"]}],
    },
    f"{VM}/runCommands/job": {"source": {"script": "true"}},
    f"{SCALE_SET}/extensions/script": dict(sets.SCRIPT),
    f"{sets.MEMBERS}/0": {
        "storageProfile": {"dataDisks": [DISK]},
        "protectionPolicy": {"protectFromScaleIn": True},
    },
    SCALE_SET: {
        "virtualMachineProfile": {"storageProfile": {"dataDisks": [DISK]}},
        "scaleInPolicy": {"rules": ["OldestVM"]},
    },
}
REQUESTS: list[tuple[str, str, dict[str, Any]]] = [
    *(
        ("PUT", path, HERE | {"tags": {"a": "b"}, "properties": one})
        for path, one in PROPERTIES.items()
    ),
    *(
        (
            "PUT",
            f"{VMS}/{name}",
            a_vm(zone=None, in_scale_set=False, storageProfile=images.from_image(image)),
        )
        for name, image in (("managed", images.MANAGED), ("gallery", images.WEB))
    ),
    (
        "PATCH",
        SCALE_SET,
        {"identity": {"type": "UserAssigned", "userAssignedIdentities": {identities.IDENTITY: {}}}},
    ),
    ("POST", f"{SCALE_SET}/manualupgrade", {"instanceIds": ["0"]}),
    ("POST", f"{VM}/runCommand", {"commandId": "RunShellScript", "script": ["true"]}),
    (
        "POST",
        f"{RESOURCE_GROUP}/validateMoveResources",
        {"resources": [VM], "targetResourceGroup": RESOURCE_GROUP},
    ),
]


def damaged(value: object, random: Random) -> object:
    """Replace one random part of a value."""
    if random.random() < 0.1 or not value or not isinstance(value, dict | list):
        return random.choice(INVALID_VALUES)
    if isinstance(value, list):
        return [damaged(value[0], random), *value[1:]]
    name = random.choice(sorted(value))
    return value | {name: damaged(value[name], random)}


@pytest.mark.parametrize("seed", range(3))
def test_damaged_bodies(seed: int) -> None:
    """A request with one wrong value is accepted or refused, and breaks no later request."""
    random, owner = Random(seed), sets.with_set("Uniform", 1, upgradePolicy={"mode": "Automatic"})
    owner.vm()
    for method, path, body in REQUESTS:
        for sent in (*(damaged(body, random) for _ in range(4)), body):
            assert owner.send(method, path, sent).status < 500, (path, sent)
            owner.wait(200)
            assert owner.get(path, expand="instanceView").status < 500, (path, sent)
    assert encode(decode(encode(owner.emulator.region))) == encode(owner.emulator.region)
