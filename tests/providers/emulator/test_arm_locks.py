"""Locks at every scope, compared with recorded responses."""

from __future__ import annotations

import pytest

from providers.simulated.world.scenario import Window
from tests.harness.fakes.arm_clients import (
    LOCKS,
    RESOURCE_GROUP,
    SCALE_SET,
    SUBSCRIPTION_ID,
    VM,
    a_client,
)

NIC = f"{RESOURCE_GROUP}/providers/Microsoft.Network/networkInterfaces/nic"


@pytest.mark.parametrize(
    "scope", [SUBSCRIPTION_ID, RESOURCE_GROUP, VM, f"{NIC}/ipConfigurations/one"]
)
def test_lock_at_scope(scope: str) -> None:
    """At every scope, a lock can be created, changed, read and deleted."""
    client, lock = a_client(), f"{scope}/{LOCKS}/keep"
    response = client.send(
        "PUT", lock, {"properties": {"level": "CanNotDelete"}}, version="2016-09-01"
    )
    assert response.status == 201
    assert response.text == (
        f'{{"properties":{{"level":"CanNotDelete"}},"id":"{lock}","type":"Microsoft.Authorization/locks",'
        '"name":"keep"}'
    )
    changed = {"properties": {"level": "ReadOnly", "notes": "somenotes"}}
    assert client.send("PUT", lock, changed).status == 200
    assert client.get(lock).json["properties"] == changed["properties"]
    assert [client.send("DELETE", lock).status for _ in range(2)] == [200, 204]
    assert client.get(lock).code == "LockNotFound"


def test_list_of_locks() -> None:
    """A list has the locks on, above and below a scope; with atScope() not those below."""
    client = a_client()
    for name, scope in (
        ("above", SUBSCRIPTION_ID),
        ("here", RESOURCE_GROUP),
        ("below", VM),
        ("aside", f"{RESOURCE_GROUP}-2"),
    ):
        client.send("PUT", f"{scope}/{LOCKS}/{name}", {"properties": {"level": "ReadOnly"}})
    names = {
        text: [
            row["name"]
            for row in client.get(f"{RESOURCE_GROUP}/{LOCKS}", filter=text).json["value"]
        ]
        for text in ("", "atScope()")
    }
    assert names == {"": ["above", "here", "below"], "atScope()": ["above", "here"]}
    all_locks = client.get(f"{SUBSCRIPTION_ID}/{LOCKS}").json["value"]
    assert len(all_locks) == 4


def test_scopes_compare_without_case() -> None:
    """A lock is found with any spelling of its scope."""
    client = a_client()
    body = {"properties": {"level": "CanNotDelete"}}
    client.send("PUT", f"{SCALE_SET.upper()}/{LOCKS.upper()}/KEEP", body)
    assert client.get(f"{SCALE_SET}/{LOCKS}/keep").status == 200


def test_unknown_level() -> None:
    """An unknown lock level is refused."""
    refused = a_client().send(
        "PUT", f"{RESOURCE_GROUP}/{LOCKS}/x", {"properties": {"level": "Never"}}
    )
    assert (refused.status, refused.code) == (400, "InvalidLockLevel")


def test_unreadable_locks() -> None:
    """A scenario can make locks unreadable for some time."""
    client = a_client(locks_unreadable=(Window(0, 60),), resources=(RESOURCE_GROUP,))
    refused = client.get(f"{RESOURCE_GROUP}/{LOCKS}")
    assert (refused.status, refused.code) == (403, "AuthorizationFailed")
    client.wait(60)
    assert client.get(f"{RESOURCE_GROUP}/{LOCKS}").json == {"value": []}
