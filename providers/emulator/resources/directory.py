"""The part of Microsoft Graph with which az finds the principals of role assignments."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers.emulator.http.messages import Reply
from providers.emulator.http.resource_rules import not_emulated
from providers.emulator.http.routes import Route
from providers.emulator.resources import managed_identities
from providers.emulator.resources.role_assignments import GUID

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_FILTERS = {
    "appId": re.compile(r"(?:servicePrincipalNames/any\(\w+: ?\w+|appId) eq '([^']*)'\)?"),
    "displayName": re.compile(r"(?:startswith\(displayName, ?|displayName eq )'([^']*)'\)?"),
}


def service_principals(emulator: Emulator, request: Request) -> Reply:
    """List the service principals of user-assigned identities, by client id or name."""
    text, rows = request.query.get("$filter", ""), _principals(emulator)
    for name, pattern in _FILTERS.items():
        if found := pattern.fullmatch(text):
            wanted, is_prefix = found[1].lower(), text.startswith("startswith")
            end = len(wanted) if is_prefix else None
            return Reply(
                200, {"value": [one for one in rows if str(one[name]).lower()[:end] == wanted]}
            )
    return unsupported(emulator, request) if text else Reply(200, {"value": rows})


def by_ids(emulator: Emulator, request: Request) -> Reply:
    """Find objects by id. The emulator has no directory, so every GUID is a service principal."""
    ids = request.document().get("ids")
    known = {one["id"]: one for one in _principals(emulator)}
    wanted = (
        [str(one).lower() for one in ids if GUID.fullmatch(str(one))]
        if isinstance(ids, list)
        else []
    )
    return Reply(200, {"value": [known.get(one) or _principal(one, one, one) for one in wanted]})


def unsupported(_emulator: Emulator, request: Request) -> Reply:
    """Refuse all other requests to Microsoft Graph."""
    raise not_emulated(f"'{request.method} {request.path}' of Microsoft Graph")


def _principals(emulator: Emulator) -> list[dict[str, object]]:
    rows = []
    for one in emulator.documents.inside("", managed_identities.TYPE):
        ids = managed_identities.ids_of(str(one["id"]))
        rows.append(_principal(ids["principalId"], ids["clientId"], str(one["name"])))
    return rows


def _principal(object_id: str, client_id: str, name: str) -> dict[str, object]:
    return {
        "@odata.type": "#microsoft.graph.servicePrincipal",
        "id": object_id,
        "appId": client_id,
        "displayName": name,
        "servicePrincipalNames": [client_id],
        "servicePrincipalType": "ManagedIdentity",
    }


# Requests to Microsoft Graph have no api-version.
ROUTES = (
    Route("GET", "/v1.0/servicePrincipals", service_principals, anonymous=True),
    Route("POST", "/v1.0/directoryObjects/getByIds", by_ids, anonymous=True),
    *(
        Route(method, path, unsupported, anonymous=True)
        for method in ("GET", "POST", "PATCH", "DELETE")
        for path in ("/v1.0/{collection}", "/v1.0/{collection}/{object}")
    ),
)
