"""Reads a resource of any type by its id, and finds the scope of a request."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from providers.emulator.http.errors import (
    ArmError,
    group_missing,
    resource_missing,
)
from providers.emulator.http.ids import check_group
from providers.emulator.http.messages import Reply, Request
from providers.emulator.http.versions import COMPUTE_VERSIONS
from providers.errors import ProviderError

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator

SUBSCRIPTION = "/subscriptions/{subscription}"
GROUP = f"{SUBSCRIPTION}/resourceGroups/{{group}}"
COMPUTE_LOCATION = f"{SUBSCRIPTION}/providers/Microsoft.Compute/locations/{{location}}"


def resource(emulator: Emulator, resource_id: object, *types: str) -> dict[str, object] | None:
    """The document that a GET shows, without rate limits and faults.

    None if the resource does not exist, or if ``types`` are given and it has another one.
    """
    try:
        body = send(emulator, "GET", str(resource_id)).body
    except ProviderError:
        return None
    if not isinstance(body, dict) or "id" not in body:
        return None
    return body if not types or body.get("type") in types else None


def send(emulator: Emulator, method: str, path: str, body: object = None) -> Reply:
    """Pass a request to its service, without rate limits and faults. Raises ``ProviderError``."""
    found = emulator.router.find(method, path)
    if found is None or found[0].anonymous:
        raise ArmError(
            404, "ResourceNotFound", f"The resource with id '{path}' was not found.", gateway=True
        )
    content = b"" if body is None else json.dumps(body).encode()
    request = Request(
        method, path, {"api-version": COMPUTE_VERSIONS[0]}, content=content, params=found[1]
    )
    return found[0].handler(emulator, request)


def scope_of(emulator: Emulator, request: Request) -> str:
    """Id of the request's resource group or, if it names none, of its subscription."""
    if "group" in request.params:
        return check_group(emulator, request)
    return SUBSCRIPTION.format(**request.params)


def check_scope(emulator: Emulator, scope: str) -> None:
    """Raise ``ArmError`` (404) if the group or compute resource for a lock or role assignment does not exist."""
    parts = scope.split("/")
    if len(parts) < 5 or parts[3].lower() != "resourcegroups":
        return
    if not emulator.group_is_known("/".join(parts[:5])):
        raise group_missing(parts[4])
    if "/providers/microsoft.compute/" in scope.lower() and resource(emulator, scope) is None:
        raise resource_missing("/".join(parts[6:8]), "/".join(parts[8:]), parts[4])


def is_resource(scope: str) -> bool:
    """Whether a scope is a resource, and not a resource group or something above one."""
    return "/resourcegroups/" in scope.lower() and "/providers/" in scope.lower()
