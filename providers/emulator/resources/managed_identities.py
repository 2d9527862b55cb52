"""Microsoft.ManagedIdentity: user-assigned identities and their federated credentials."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.errors import (
    ArmError,
)
from providers.emulator.http.stored_handlers import routes_of
from providers.emulator.http.stored_kinds import Kind
from providers.emulator.network.documents import guid

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.stored_kinds import Change

TYPE = "Microsoft.ManagedIdentity/userAssignedIdentities"


def ids_of(identity_id: str) -> dict[str, str]:
    """Principal id and client id of an identity. They follow from its ARM id, so it need not be stored."""
    principal = guid(identity_id.lower())
    digits = principal.replace("-", "")[::-1]
    client = "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))
    return {"principalId": principal, "clientId": client}


def _identity(emulator: Emulator, change: Change) -> Mapping[str, object]:
    return {**change.properties, "tenantId": emulator.settings.tenant, **ids_of(change.id)}


def _credential(emulator: Emulator, change: Change) -> Mapping[str, object]:
    properties = change.properties
    if not properties.get("issuer") or not properties.get("audiences"):
        raise ArmError(
            400,
            "BadRequest",
            "A federated identity credential must have an issuer and an audience.",
        )
    for other in emulator.documents.children(change.parent_id):
        theirs = mapping_in(other, "properties")
        is_same = all(theirs.get(name) == properties.get(name) for name in ("issuer", "subject"))
        if is_same and str(other["id"]).lower() != change.id.lower():
            raise ArmError(
                409,
                "Conflict",
                "Issuer and subject combination already exists for this Managed Identity.",
            )
    return properties


# The patterns of names are those of Azure's "Naming rules and restrictions".
IDENTITIES = Kind(TYPE, _identity, names=r"[a-zA-Z0-9][\w-]{0,127}")
CREDENTIALS = Kind(
    f"{TYPE}/federatedIdentityCredentials",
    _credential,
    tracked=False,
    names=r"[a-zA-Z0-9][\w-]{2,119}",
)

ROUTES = (*routes_of(IDENTITIES), *routes_of(CREDENTIALS))
