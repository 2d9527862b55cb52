"""Moves, tag names, features and unsupported services in the emulator."""

from __future__ import annotations

import pytest

from tests.harness.fakes.arm_clients import COMPUTE, LOCKS, RESOURCE_GROUP, SUBSCRIPTION_ID, VM
from tests.providers.emulator.owner import HERE, Owner

pytestmark = pytest.mark.slow

TARGET = f"{SUBSCRIPTION_ID}/resourceGroups/new-rg"
MOVE = f"{RESOURCE_GROUP}/moveResources"
TAGS = "providers/Microsoft.Resources/tags/default"


def moved(resource_id: str) -> str:
    return resource_id.replace(RESOURCE_GROUP, TARGET)


def move_of(*ids: str) -> dict[str, object]:
    return {"resources": ids, "targetResourceGroup": TARGET}


def test_vm_moves_with_its_parts() -> None:
    """A moved VM keeps its address, disk and extensions under new ids, and survives the deletion of its old group."""
    owner = Owner()
    owner.do("PUT", TARGET, HERE)
    vm = owner.vm()
    owner.put(
        f"{VM}/extensions/script",
        publisher="Microsoft.Azure.Extensions",
        type="CustomScript",
        typeHandlerVersion="2.1",
    )
    nic, disk = (
        vm["networkProfile"]["networkInterfaces"][0]["id"],
        vm["storageProfile"]["osDisk"]["managedDisk"]["id"],
    )
    address = owner.properties(nic)["ipConfigurations"][0]["properties"]["privateIPAddress"]
    assert owner.refusal("POST", MOVE, move_of(VM)) == "MissingMoveDependentResources"
    owner.do("POST", MOVE, move_of(VM, nic, disk))
    assert [owner.get(one).status for one in (VM, nic, disk)] == [404] * 3
    assert (
        owner.properties(moved(nic))["ipConfigurations"][0]["properties"]["privateIPAddress"]
        == address
    )
    owner.do("DELETE", RESOURCE_GROUP)
    assert owner.get(moved(disk)).json["managedBy"] == moved(VM)
    assert owner.names(f"{moved(VM)}/extensions") == ["script"]
    owner.do("POST", f"{moved(VM)}/restart")


def test_references_follow_a_move() -> None:
    """Resources that refer to a moved one get its new id."""
    owner, group, spread = (
        Owner(),
        f"{COMPUTE}/proximityPlacementGroups/near",
        f"{COMPUTE}/availabilitySets/as",
    )
    owner.do("PUT", TARGET, HERE)
    owner.put(group)
    owner.put(spread, proximityPlacementGroup={"id": group})
    owner.do("POST", MOVE, move_of(group))
    assert owner.properties(moved(group))["availabilitySets"] == [{"id": spread}]


def test_refused_moves() -> None:
    """A move is refused as a whole if a resource is missing, fixed, locked or already in the target."""
    owner, group, key = (
        Owner(),
        f"{COMPUTE}/proximityPlacementGroups/near",
        f"{COMPUTE}/sshPublicKeys/k",
    )
    owner.put(group)
    owner.put(key)
    codes = [owner.refusal("POST", MOVE, move_of(group))]
    owner.put(moved(group))
    codes += [owner.refusal("POST", MOVE, move_of(group, other)) for other in (VM, key, group)]
    owner.put(f"{TARGET}/{LOCKS}/keep", level="ReadOnly")
    assert [*codes, owner.refusal("POST", MOVE, move_of(group))] == [
        "ResourceGroupNotFound",
        "MoveResourcesNotFound",
        "ResourceMoveNotSupported",
        "ResourceMoveFailed",
        "ScopeLocked",
    ]
    assert owner.get(group).status == 200


def test_tag_names() -> None:
    """The list of tag names counts subscriptions, groups and predefined values; a name with values is not deleted."""
    owner, names = Owner(), f"{SUBSCRIPTION_ID}/tagNames"
    owner.do("PUT", TARGET, HERE | {"tags": {"env": "dev"}})
    owner.put(f"{SUBSCRIPTION_ID}/{TAGS}", tags={"env": "dev"})
    owner.do("PUT", f"{names}/env/tagValues/prod")
    (name,) = owner.get(names).json["value"]
    assert {one["tagValue"]: one["count"]["value"] for one in name["values"]} == {
        "dev": 2,
        "prod": 0,
    }
    assert owner.refusal("DELETE", f"{names}/env") == "TagInUse"
    assert owner.send("DELETE", f"{names}/env/tagValues/prod").status == 200


def test_tag_deletion_compares_values() -> None:
    """A tag that is given with a value is deleted only if it has that value."""
    owner = Owner()
    owner.do("PUT", TARGET, HERE | {"tags": {"a": "1", "b": "2", "c": "3"}})
    body = {"operation": "Delete", "properties": {"tags": {"a": "1", "b": "other", "c": ""}}}
    assert owner.do("PATCH", f"{TARGET}/{TAGS}", body)["properties"]["tags"] == {"b": "2"}


def test_lock_needs_its_vm() -> None:
    """In a strict region, a lock on a VM that does not exist is refused."""
    owner = Owner(strict=True)
    owner.do("PUT", RESOURCE_GROUP, HERE)
    assert owner.refused_put(f"{VM}/{LOCKS}/keep", level="ReadOnly") == "ResourceNotFound"


def test_features_are_registered() -> None:
    """A feature keeps the state that it was given."""
    owner = Owner()
    feature = f"{SUBSCRIPTION_ID}/providers/Microsoft.Features/providers/Microsoft.Compute/features/EncryptionAtHost"
    before = owner.properties(feature)["state"]
    owner.do("POST", f"{feature}/register")
    assert (before, owner.properties(feature)["state"]) == ("NotRegistered", "Registered")


@pytest.mark.parametrize("name", ["ends.", "a b", "x" * 91])
def test_invalid_group_names(name: str) -> None:
    """A resource group with an invalid name is refused."""
    assert (
        Owner().refusal("PUT", f"{SUBSCRIPTION_ID}/resourceGroups/{name}", HERE)
        == "InvalidResourceGroup"
    )


@pytest.mark.parametrize(
    "kind", ["Microsoft.Storage/storageAccounts", "Microsoft.Compute/hostGroups"]
)
def test_unsupported_types_are_named(kind: str) -> None:
    """The error for a type that is not emulated says so and names it."""
    assert (
        f"The emulator does not support {kind}"
        in Owner().send("PUT", f"{RESOURCE_GROUP}/providers/{kind}/one", {}).message
    )
