"""Microsoft.Authorization/roleDefinitions: built-in and custom roles."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import (
    ArmError,
)
from providers.emulator.http.filters import parse_filter
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_values import without_nulls
from providers.emulator.resources.built_in_roles import ROLES

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

TYPE = "Microsoft.Authorization/roleDefinitions"
ASSIGNMENT = "Microsoft.Authorization/roleAssignments"
_LISTS = ("actions", "notActions", "dataActions", "notDataActions")


def put(emulator: Emulator, request: Request) -> Reply:
    """Create or replace a custom role. Azure answers both with 201."""
    scope, name = request.params["scope"], request.params["name"]
    sent = without_nulls(mapping_in(request.document(), "properties"))
    if name.lower() in ROLES:
        raise ArmError(400, "InvalidRoleDefinitionId", "A built-in role cannot be changed.")
    scopes = sent.get("assignableScopes")
    if not sent.get("roleName") or not isinstance(scopes, list) or not scopes:
        raise ArmError(
            400, "InvalidRoleDefinition", "A role needs a roleName and assignableScopes."
        )
    for other in _visible(emulator, scope):
        is_same = (
            str(mapping_in(other, "properties")["roleName"]).lower()
            == str(sent["roleName"]).lower()
        )
        if is_same and str(other["name"]).lower() != name.lower():
            text = "A custom role with the same name already exists in this directory. Use a different name."
            raise ArmError(409, "RoleDefinitionWithSameNameExists", text)
    empty: dict[str, object] = {one: [] for one in _LISTS}
    permissions = [{**empty, **one} for one in mappings_in(sent, "permissions")]
    properties = {**sent, "type": "CustomRole", "permissions": permissions}
    document = {"properties": properties, "id": role_id(scope, name), "type": TYPE, "name": name}
    return Reply(201, emulator.documents.put(role_id(scope, name), document))


def get(emulator: Emulator, request: Request) -> Reply:
    """Show a role."""
    name = request.params["name"]
    found = find(emulator, request.params["scope"], name)
    if found is None:
        raise missing(404, name)
    return Reply(200, found)


def delete(emulator: Emulator, request: Request) -> Reply:
    """Delete a custom role that is not assigned (200); 204 if it does not exist."""
    scope, name = request.params["scope"], request.params["name"]
    if name.lower() in ROLES:
        raise ArmError(400, "InvalidRoleDefinitionId", "A built-in role cannot be deleted.")
    found = find(emulator, scope, name)
    if found is None:
        return Reply(204)
    for one in emulator.documents.inside(subscription_of(scope), ASSIGNMENT):
        if str(mapping_in(one, "properties")["roleDefinitionId"]).lower().endswith(name.lower()):
            text = "There are existing role assignments referencing role."
            raise ArmError(409, "RoleDefinitionHasAssignments", text)
    emulator.documents.delete(str(found["id"]))
    return Reply(200, found)


def list_at(emulator: Emulator, request: Request) -> Reply:
    """List the roles; ``$filter`` can select by ``roleName`` or ``type``."""
    text = request.query.get("$filter", "")
    wanted = {} if text.lower() == "atscopeandbelow()" else parse_filter(text)
    rows = []
    for role in _visible(emulator, request.params["scope"]):
        own = {
            name.lower(): str(value).lower()
            for name, value in mapping_in(role, "properties").items()
        }
        if all(own.get(name) == value.lower() for name, value in wanted.items()):
            rows.append(role)
    return Reply(200, {"value": rows})


def find(emulator: Emulator, scope: str, name: str) -> dict[str, object] | None:
    """The role with this GUID; None if there is none."""
    if name.lower() in ROLES:
        return _built_in(scope, name.lower())
    return emulator.documents.get(role_id(scope, name))


def missing(status: int, name: str) -> ArmError:
    """A role does not exist."""
    text = f"The specified role definition with ID '{name}' does not exist."
    return ArmError(status, "RoleDefinitionDoesNotExist", text)


def role_id(scope: str, name: str) -> str:
    """Id of a role. It is in the subscription, whatever the scope of the request."""
    return f"{subscription_of(scope)}/providers/{TYPE}/{name}"


def subscription_of(scope: str) -> str:
    """Id of the subscription of a scope; empty above subscriptions."""
    is_inside = scope.lower().startswith("/subscriptions/")
    return f"/subscriptions/{scope.split('/')[2]}" if is_inside else ""


def _visible(emulator: Emulator, scope: str) -> list[dict[str, object]]:
    custom = emulator.documents.inside(subscription_of(scope), TYPE)
    return [*(_built_in(scope, name) for name in ROLES), *custom]


def _built_in(scope: str, name: str) -> dict[str, object]:
    role = ROLES[name]
    lists = (role.actions, role.not_actions, role.data_actions, ())
    properties = {
        "roleName": role.name,
        "type": "BuiltInRole",
        "assignableScopes": ["/"],
        "permissions": [dict(zip(_LISTS, map(list, lists), strict=True))],
    }
    return {"properties": properties, "id": role_id(scope, name), "type": TYPE, "name": name}


_ALL = f"{{+scope}}/providers/{TYPE}"

ROUTES = (
    Route("PUT", f"{_ALL}/{{name}}", put),
    Route("GET", f"{_ALL}/{{name}}", get),
    Route("DELETE", f"{_ALL}/{{name}}", delete),
    Route("GET", _ALL, list_at),
)
