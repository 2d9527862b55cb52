"""Microsoft.Authorization/roleAssignments at every scope. They are stored, but restrict no request."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.errors import (
    ArmError,
)
from providers.emulator.http.messages import Reply, timestamp
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import check_scope, resource
from providers.emulator.http.stored_values import without_nulls
from providers.emulator.resources import role_definitions as roles
from providers.emulator.resources.role_definitions import ASSIGNMENT
from providers.simulated.world import locks
from providers.simulated.world.locks import covers

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

GUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
_TERM = re.compile(
    r"atScope\(\)|principalId eq '?([\w-]+)'?|assignedTo\('([\w-]+)'\)", re.IGNORECASE
)
_IDENTIFYING = ("roleDefinitionId", "principalId", "scope")


def put(emulator: Emulator, request: Request) -> Reply:
    """Assign a role (201), or change the description or condition of an assignment (200)."""
    scope, name = request.params["scope"], request.params["name"]
    if not GUID.fullmatch(name):
        text = (
            f"The role assignment ID '{name}' is not valid. The role assignment ID must be a GUID."
        )
        raise ArmError(400, "InvalidRoleAssignmentId", text)
    check_scope(emulator, scope)
    locks.check_write(emulator.world.locks(), _id(request))
    properties = _properties(emulator, scope, mapping_in(request.document(), "properties"))
    before = mapping_in(emulator.documents.get(_id(request)) or {}, "properties")
    if before and _identity(before) != _identity(properties):
        text = "Tenant ID, application ID, principal ID, and scope are not allowed to be updated."
        raise ArmError(400, "RoleAssignmentUpdateNotPermitted", text)
    others = (mapping_in(one, "properties") for one in emulator.documents.inside(scope, ASSIGNMENT))
    if not before and _identity(properties) in map(_identity, others):
        raise ArmError(409, "RoleAssignmentExists", "The role assignment already exists.")
    now = timestamp(emulator.region.clock.now)
    properties |= {"createdOn": before.get("createdOn", now), "updatedOn": now}
    document = {"properties": properties, "id": _id(request), "type": ASSIGNMENT, "name": name}
    return Reply(200 if before else 201, emulator.documents.put(_id(request), document))


def _properties(emulator: Emulator, scope: str, sent: Mapping[str, object]) -> dict[str, object]:
    principal = str(sent.get("principalId") or "")
    if not GUID.fullmatch(principal):
        text = f"The Principal ID '{principal}' is not valid. Principal ID must be a GUID."
        raise ArmError(400, "InvalidPrincipalId", text)
    role = str(sent.get("roleDefinitionId") or "").rpartition("/")[2]
    if not GUID.fullmatch(role):
        raise ArmError(
            400, "InvalidRoleDefinitionId", f"The role definition ID '{role}' is not valid."
        )
    # Azure has hundreds of built-in roles that the emulator does not list.
    if emulator.region.scenario.strict and roles.find(emulator, scope, role) is None:
        raise roles.missing(400, role)
    own = {"roleDefinitionId": roles.role_id(scope, role), "scope": scope or "/"}
    return {"principalType": "ServicePrincipal", **without_nulls(sent), **own}


def get(emulator: Emulator, request: Request) -> Reply:
    """Show an assignment."""
    found = emulator.documents.get(_id(request))
    if found is None or not _is_current(emulator, found):
        text = f"The role assignment '{request.params['name']}' is not found."
        raise ArmError(404, "RoleAssignmentNotFound", text)
    return Reply(200, found)


def delete(emulator: Emulator, request: Request) -> Reply:
    """Delete an assignment (200); 204 if it does not exist. A lock above it forbids that."""
    locks.check_delete(emulator.world.locks(), _id(request))
    found = emulator.documents.get(_id(request))
    emulator.documents.delete(_id(request))
    return Reply(204) if found is None else Reply(200, found)


def list_at(emulator: Emulator, request: Request) -> Reply:
    """List the assignments at, above and below a scope; with ``atScope()`` not those below it."""
    scope, text = request.params["scope"], request.query.get("$filter", "")
    if _TERM.sub("", text).lower().replace("and", "").strip():
        why = f"The filter '{text}' is not supported. Use 'atScope()', 'principalId eq' or 'assignedTo()'."
        raise ArmError(400, "UnsupportedQuery", why)
    principals = {one.lower() for term in _TERM.findall(text) for one in term if one}
    rows = []
    for one in emulator.documents.inside("", ASSIGNMENT):
        _, principal, own = _identity(mapping_in(one, "properties"))
        is_near = covers(own, scope) or ("atscope()" not in text.lower() and covers(scope, own))
        if is_near and principals <= {principal} and _is_current(emulator, one):
            rows.append(one)
    return Reply(200, {"value": rows})


def permissions(emulator: Emulator, request: Request) -> Reply:
    """List what the caller may do in a scope: everything."""
    if emulator.region.scenario.strict:
        check_scope(emulator, request.params["scope"])
    everything = {"actions": ["*"], "notActions": [], "dataActions": [], "notDataActions": []}
    return Reply(200, {"value": [everything]})


def _is_current(emulator: Emulator, assignment: Mapping[str, object]) -> bool:
    """Whether an assignment still exists. Azure deletes it with the resource that is its scope."""
    scope = str(mapping_in(assignment, "properties")["scope"])
    if "/providers/microsoft.compute/" not in scope.lower() or resource(emulator, scope):
        return True
    emulator.documents.delete(str(assignment["id"]))
    return False


def _identity(properties: Mapping[str, object]) -> tuple[str, ...]:
    return tuple(str(properties[name]).lower() for name in _IDENTIFYING)


def _id(request: Request) -> str:
    return f"{request.params['scope']}/providers/{ASSIGNMENT}/{request.params['name']}"


_ALL = f"{{+scope}}/providers/{ASSIGNMENT}"

ROUTES = (
    Route("PUT", f"{_ALL}/{{name}}", put),
    Route("GET", f"{_ALL}/{{name}}", get),
    Route("DELETE", f"{_ALL}/{{name}}", delete),
    Route("GET", _ALL, list_at),
    Route("GET", "{+scope}/providers/Microsoft.Authorization/permissions", permissions),
)
