"""Managed identities, roles and SSH keys in the emulator."""

from __future__ import annotations

import pytest
from cryptography.hazmat.primitives import serialization

from providers.emulator.network.documents import guid
from providers.simulated.region_file import encode
from tests.harness.fakes.arm_clients import COMPUTE, LOCKS, RESOURCE_GROUP, SUBSCRIPTION_ID, VM
from tests.providers.emulator.owner import Owner

pytestmark = pytest.mark.slow

IDENTITY = f"{RESOURCE_GROUP}/providers/Microsoft.ManagedIdentity/userAssignedIdentities/i"
ASSIGNMENTS = "providers/Microsoft.Authorization/roleAssignments"
ROLES = f"{SUBSCRIPTION_ID}/providers/Microsoft.Authorization/roleDefinitions"
READER = {
    "roleDefinitionId": f"{ROLES}/acdd72a7-3385-48ef-bd42-f606fba81ae7",
    "principalId": guid("somebody"),
}
FIRST, SECOND, THIRD = (guid(name) for name in "abc")


def test_identity_has_the_same_ids_everywhere() -> None:
    """An identity, a VM that has it and Microsoft Graph show the same ids; its credentials are deleted with it."""
    owner = Owner()
    own = owner.put(IDENTITY)
    owner.vm()
    vm = owner.do(
        "PATCH",
        VM,
        {"identity": {"type": "UserAssigned", "userAssignedIdentities": {IDENTITY: {}}}},
    )
    assert vm["identity"]["userAssignedIdentities"][IDENTITY].items() <= own.items()
    by_client = f"servicePrincipalNames/any(c:c eq '{own['clientId']}')"
    assert [
        one["id"] for one in owner.get("/v1.0/servicePrincipals", filter=by_client).json["value"]
    ] == [own["principalId"]]
    assert owner.refusal("GET", "/v1.0/users") == "NotEmulated"
    credentials, trust = (
        f"{IDENTITY}/federatedIdentityCredentials",
        {"issuer": "a", "subject": "b", "audiences": ["c"]},
    )
    owner.put(f"{credentials}/one", **trust)
    assert owner.refused_put(f"{credentials}/two", **trust) == "Conflict"
    owner.do("DELETE", IDENTITY)
    owner.put(IDENTITY)
    assert owner.names(credentials) == []


def test_assignments_follow_their_scope() -> None:
    """An assignment is unique, is listed above and below its scope but not as a resource, and ends with its VM."""
    owner = Owner()
    assert owner.refused_put(f"{VM}/{ASSIGNMENTS}/{FIRST}", **READER) == "ResourceNotFound"
    owner.vm()
    owner.put(f"{VM}/{ASSIGNMENTS}/{FIRST}", **READER)
    owner.put(f"{SUBSCRIPTION_ID}/{ASSIGNMENTS}/{SECOND}", **READER)
    assert owner.refused_put(f"{VM}/{ASSIGNMENTS}/{THIRD}", **READER) == "RoleAssignmentExists"
    assert owner.refused_put(f"{VM}/{ASSIGNMENTS}/name", **READER) == "InvalidRoleAssignmentId"
    assert (
        owner.refused_put(f"{VM}/{ASSIGNMENTS}/{FIRST}", **READER | {"principalId": THIRD})
        == "RoleAssignmentUpdateNotPermitted"
    )
    in_group = f"{RESOURCE_GROUP}/{ASSIGNMENTS}"
    assert owner.names(in_group) == [FIRST, SECOND]
    assert owner.names(in_group, filter="atScope()") == [SECOND]
    assert owner.names(in_group, filter=f"principalId eq '{THIRD}'") == []
    assert FIRST not in owner.names(f"{RESOURCE_GROUP}/resources")
    owner.do("DELETE", VM)
    assert owner.names(in_group) == [SECOND]


def test_custom_roles() -> None:
    """A custom role has a name of its own and cannot be deleted while it is assigned."""
    owner = Owner()
    role = {"roleName": "Restarter", "assignableScopes": [SUBSCRIPTION_ID]}
    owner.put(f"{ROLES}/{FIRST}", **role)
    assert (
        owner.refused_put(f"{ROLES}/{SECOND}", **role | {"roleName": "reader"})
        == "RoleDefinitionWithSameNameExists"
    )
    assert owner.names(ROLES, filter="roleName eq 'restarter'") == [FIRST]
    assignment = f"{RESOURCE_GROUP}/{ASSIGNMENTS}/{THIRD}"
    owner.put(assignment, **READER | {"roleDefinitionId": f"{ROLES}/{FIRST}"})
    assert owner.refusal("DELETE", f"{ROLES}/{FIRST}") == "RoleDefinitionHasAssignments"
    owner.do("DELETE", assignment)
    owner.do("DELETE", f"{ROLES}/{FIRST}")
    assert owner.refusal("GET", f"{ROLES}/{FIRST}") == "RoleDefinitionDoesNotExist"


def test_ssh_key_pair() -> None:
    """A generated pair fits together, only its public key is stored, and a lock protects it."""
    owner, key = Owner(), f"{COMPUTE}/sshPublicKeys/k"
    assert owner.refused_put(key, publicKey="not a key") == "InvalidParameter"
    owner.put(key)
    pair = owner.do("POST", f"{key}/generateKeyPair", {"encryptionType": "Ed25519"})
    public = serialization.load_ssh_private_key(pair["privateKey"].encode(), None).public_key()
    assert public == serialization.load_ssh_public_key(owner.properties(key)["publicKey"].encode())
    assert "PRIVATE" not in str(encode(owner.emulator.region))
    owner.put(f"{key}/{LOCKS}/keep", level="ReadOnly")
    assert {owner.refusal(method, key, {}) for method in ("PATCH", "DELETE")} == {"ScopeLocked"}
