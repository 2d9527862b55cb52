"""Creates, changes, shows, lists and deletes the resources of a ``Kind``."""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import (
    ArmError,
    resource_missing,
)
from providers.emulator.http.ids import (
    check_group,
    check_writable,
    known_region,
    tags_in,
)
from providers.emulator.http.messages import Reply
from providers.emulator.http.operations import Operation
from providers.emulator.http.paging import paged
from providers.emulator.http.resource_rules import check_location, check_not_deleted, invalid
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_kinds import Change
from providers.emulator.http.stored_lookup import GROUP, SUBSCRIPTION, resource, scope_of
from providers.emulator.http.stored_values import merged, without_nulls
from providers.simulated.world import locks
from providers.simulated.world.scale_sets import check_tags

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.http.stored_kinds import Kind

_POLL_SECONDS = 10.0


def put(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """Create a resource or replace it."""
    body, resource_id = request.document(), id_of(kind, emulator, request)
    _check_parent(kind, emulator, request)
    before = emulator.documents.get(resource_id)
    name = resource_id.rpartition("/")[2]
    if not re.fullmatch(kind.names, name):
        raise invalid(
            "name",
            f"The entity name '{name}' is invalid according to its validation rule: ^{kind.names}$.",
        )
    location = emulator.settings.location
    if kind.tracked:
        location = known_region(body.get("location"), kind.type.partition("/")[2]).location
        check_location(before, location)
    check_writable(emulator, request, location)
    head: dict[str, object] = {"name": name, "id": resource_id, "type": kind.type}
    head |= {part: before[part] for part in head} if before else {}
    head |= {"location": location} if kind.tracked else {}
    return _store(kind, emulator, request, {**body, **head}, before)


def patch(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """Change some properties of a resource. Tags in the body replace all tags."""
    before, body = existing(kind, emulator, request), request.document()
    changes = {name: body.get(name) for name in ("properties", *kind.fields)}
    wanted = merged(before, without_nulls(changes))
    if (tags := tags_in(body)) is not None:
        wanted["tags"] = tags
    return _store(kind, emulator, request, wanted, before)


def _store(
    kind: Kind,
    emulator: Emulator,
    request: Request,
    body: Mapping[str, object],
    before: Mapping[str, object] | None,
) -> Reply:
    resource_id, location = str(body["id"]), str(body.get("location", ""))
    locks.check_write(emulator.world.locks(), resource_id)
    former = mapping_in(before or {}, "properties")
    check_not_deleted(before)
    document = without_nulls(
        {name: body.get(name) for name in ("name", "id", "type", *kind.fields)}
    )
    if kind.tracked:
        tags = tags_in(body)
        check_tags(tags or {})
        document |= {"location": location} | ({} if tags is None else {"tags": tags})
    properties = without_nulls(mapping_in(body, "properties"))
    properties.pop("provisioningState", None)
    document["properties"] = kind.build(emulator, Change(resource_id, location, properties, former))
    status = 200 if before else kind.created
    if not kind.seconds:
        return Reply(
            status, shown(kind, emulator, request, emulator.documents.put(resource_id, document))
        )
    state = "Updating" if before else "Creating"
    stored = emulator.documents.put(resource_id, document, state=state, seconds=kind.seconds)
    operation = start_operation(emulator, request, stored, kind.seconds)
    return accepted(
        emulator, request, operation, status=status, body=shown(kind, emulator, request, stored)
    )


def get(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """Show a resource."""
    return Reply(
        200, shown(kind, emulator, request, existing(kind, emulator, request)), indented=True
    )


def delete(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """Delete a resource: 200, or 202 if that takes time; 204 if it does not exist."""
    resource_id = id_of(kind, emulator, request)
    locks.check_delete(emulator.world.locks(), resource_id)
    document = emulator.documents.get(resource_id)
    if document is None:
        return Reply(204)
    if kind.check_delete is not None:
        kind.check_delete(emulator, document)
    if not kind.seconds:
        emulator.documents.delete_tree(resource_id)
        return Reply(200)
    emulator.documents.start_deletion(resource_id, kind.seconds)
    operation = start_operation(emulator, request, document, kind.seconds)
    return accepted(emulator, request, operation, status=202)


def list_all(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """List the resources in a parent, a resource group or a subscription."""
    if kind.is_child:
        documents = emulator.documents.children(_check_parent(kind, emulator, request))
    else:
        documents = emulator.documents.inside(scope_of(emulator, request), kind.type)
    found = {str(one["id"]).lower(): one for one in documents if one["type"] == kind.type}
    return paged(
        emulator, request, list(found), lambda key: shown(kind, emulator, request, found[key])
    )


def id_of(kind: Kind, emulator: Emulator, request: Request) -> str:
    """Id of a request's resource."""
    return f"{check_group(emulator, request)}/{kind.path.format(**request.params)}"


def existing(kind: Kind, emulator: Emulator, request: Request) -> dict[str, object]:
    """The stored document of a request's resource. Raises ``ArmError`` (404)."""
    resource_id = id_of(kind, emulator, request)
    found = emulator.documents.get(resource_id)
    if found is None:
        _check_parent(kind, emulator, request)
        _, _, _, _, group, _, namespace, first, name = resource_id.split("/", 8)
        raise resource_missing(f"{namespace}/{first}", name, group)
    return found


def shown(
    kind: Kind, emulator: Emulator, request: Request, document: Mapping[str, object]
) -> dict[str, object]:
    """A stored document as a GET shows it."""
    added = {} if kind.show is None else kind.show(emulator, request, document)
    return {**document, "properties": {**mapping_in(document, "properties"), **added}}


def start_operation(
    emulator: Emulator,
    request: Request,
    document: Mapping[str, object],
    seconds: float,
    result: object = None,
) -> Operation:
    """Start an operation on a resource that ends after this many seconds, with ``result`` as its last answer."""
    return emulator.operations.begin(
        Operation(
            name=emulator.new_guid(),
            subscription=request.params["subscription"],
            location=str(document.get("location", emulator.settings.location)),
            target=str(document["id"]),
            started=emulator.now,
            poll_seconds=_POLL_SECONDS,
            due=emulator.now + seconds,
            result=result,
        )
    )


def _check_parent(kind: Kind, emulator: Emulator, request: Request) -> str:
    """Id of a child's parent. Raises ``ArmError`` (404) if it does not exist."""
    if not kind.is_child:
        return ""
    path = kind.path.rsplit("/", 2)[0].format(**request.params)
    parent_id = f"{check_group(emulator, request)}/{path}"
    if resource(emulator, parent_id) is None:
        raise parent_missing(request, kind.type, parent_id)
    return parent_id


def parent_missing(request: Request, child_type: str, parent_id: str) -> ArmError:
    """ARM's 404 for a child whose parent does not exist. Recorded for an extension of a scale set."""
    action = {"GET": "read", "DELETE": "delete"}.get(request.method, "write")
    text = (
        f"Failed to perform '{action}' on resource(s) of type '{child_type.partition('/')[2]}', because the "
        f"parent resource '{parent_id}' could not be found."
    )
    return ArmError(404, "ParentResourceNotFound", text, gateway=True)


def routes_of(kind: Kind) -> tuple[Route, ...]:
    """The routes of a resource type."""
    one = f"{GROUP}/{kind.path}"
    lists = [one.rpartition("/")[0]]
    if not kind.is_child:
        lists.append(f"{SUBSCRIPTION}/providers/{kind.type}")
    handlers = {"PUT": put, "PATCH": patch, "GET": get, "DELETE": delete}
    return (
        *(Route(method, one, partial(handler, kind)) for method, handler in handlers.items()),
        *(Route("GET", path, partial(list_all, kind)) for path in lists),
    )
