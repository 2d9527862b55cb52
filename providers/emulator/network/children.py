"""Child resources of Microsoft.Network that have routes of their own, such as subnets, pools and rules."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError, resource_missing
from providers.emulator.http.ids import check_group
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.network.addresses import use_of
from providers.emulator.network.admin_states import POOLS, set_states
from providers.emulator.network.derived import PEERINGS, disconnect
from providers.emulator.network.documents import child_to_store
from providers.emulator.network.operations import start_operation
from providers.emulator.network.resources import existing, id_of, prepare, store
from providers.emulator.network.types import GROUPS, KINDS, NAMESPACE, NETWORKS, NICS, Child, Kind
from providers.emulator.network.usage import check_unused
from providers.emulator.network.views import view
from providers.simulated.world import locks
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_DEFAULT_RULES = Child("defaultSecurityRules")


def put(kind: Kind, child: Child, emulator: Emulator, request: Request) -> Reply:
    """Create a child resource (201) or change it (200). This also changes its parent."""
    parent = existing(kind, emulator, request)
    child_id = _id(kind, child, request)
    locks.check_write(emulator.world.locks(), child_id)
    body = {**request.document(), "name": request.params["child"]}
    entry = child_to_store(f"{parent['id']}/{child.name}", body)
    before = _entries(parent, child)
    is_new = not any(_is(other, request) for other in before)
    others = [entry if _is(other, request) else other for other in before]
    newer = _with(parent, child, [*others, entry] if is_new else others)
    prepare(emulator, kind, newer, parent)
    pool = _shown(emulator, child, request, parent) if child.name == POOLS else None
    if pool is not None:
        set_states(emulator, request, pool)
    stored = store(emulator, kind, newer)
    headers = _start_operation(emulator, request, child_id, parent, seconds=kind.seconds)
    body_shown = _shown(emulator, child, request, stored)
    return Reply(201 if is_new else 200, body_shown, headers, indented=True)


def get(kind: Kind, child: Child, emulator: Emulator, request: Request) -> Reply:
    """Show a child resource."""
    parent = existing(kind, emulator, request)
    found = _shown(emulator, child, request, parent)
    if found is None:
        raise _missing(kind, child, request)
    return Reply(200, found, indented=True)


def list_all(kind: Kind, child: Child, emulator: Emulator, request: Request) -> Reply:
    """List the child resources of a resource."""
    parent = view(emulator, existing(kind, emulator, request))
    properties = mapping_in(parent, "properties")
    return Reply(200, {"value": mappings_in(properties, child.name)}, indented=True)


def usages(emulator: Emulator, request: Request) -> Reply:
    """Show the number of used addresses in each subnet of a network."""
    network = existing(NETWORKS, emulator, request)
    rows = []
    for entry in mappings_in(mapping_in(network, "properties"), "subnets"):
        subnet_id = f"{network['id']}/subnets/{entry.get('name')}"
        taken, size = use_of(emulator, subnet_id)
        rows.append(
            {
                "currentValue": taken,
                "id": subnet_id,
                "limit": size,
                "name": {"localizedValue": "Subnet size and usage", "value": "SubnetSpace"},
                "unit": "Count",
            }
        )
    return Reply(200, {"value": rows}, indented=True)


def delete(kind: Kind, child: Child, emulator: Emulator, request: Request) -> Reply:
    """Delete a child resource (202); 204 if it does not exist, 400 while it is in use."""
    check_group(emulator, request)
    parent = emulator.network.get(id_of(kind, request))
    child_id = _id(kind, child, request)
    if parent is None:
        name = request.params["name"]
        raise resource_missing(kind.type, name, request.params["group"])
    before = _entries(parent, child)
    remaining = [entry for entry in before if not _is(entry, request)]
    if len(remaining) == len(before):
        return Reply(204)
    locks.check_delete(emulator.world.locks(), child_id)
    if kind is NETWORKS:
        check_unused(emulator, kind, child_id)
    prepare(emulator, kind, _with(parent, child, remaining), parent)
    if child.name == PEERINGS:
        disconnect(emulator, str(parent["id"]), next(one for one in before if _is(one, request)))
    emulator.documents.delete_tree(child_id)
    store(emulator, kind, _with(parent, child, remaining))
    return Reply(
        202, None, _start_operation(emulator, request, child_id, parent, seconds=kind.seconds)
    )


def _start_operation(
    emulator: Emulator,
    request: Request,
    child_id: str,
    parent: Mapping[str, object],
    *,
    seconds: float,
) -> dict[str, str]:
    location = str(parent["location"])
    return start_operation(emulator, request, child_id, seconds=seconds, location=location)


def _shown(
    emulator: Emulator, child: Child, request: Request, parent: Mapping[str, object]
) -> Mapping[str, object] | None:
    properties = mapping_in(view(emulator, parent), "properties")
    entries = mappings_in(properties, child.name)
    return next((entry for entry in entries if _is(entry, request)), None)


def _entries(parent: Mapping[str, object], child: Child) -> list[Mapping[str, object]]:
    return mappings_in(mapping_in(parent, "properties"), child.name)


def _with(
    parent: Mapping[str, object], child: Child, entries: list[Mapping[str, object]]
) -> dict[str, object]:
    return {**parent, "properties": {**mapping_in(parent, "properties"), child.name: entries}}


def _is(entry: Mapping[str, object], request: Request) -> bool:
    return str(entry.get("name", "")).lower() == request.params["child"].lower()


def _id(kind: Kind, child: Child, request: Request) -> str:
    return f"{id_of(kind, request)}/{child.name}/{request.params['child']}"


def _missing(kind: Kind, child: Child, request: Request) -> ArmError:
    # If the parent exists, Microsoft.Network answers, not ARM.
    text = f"Resource {_id(kind, child, request)} not found."
    refusal = ArmError(404, "NotFound", text)
    refusal.implied = True
    return refusal


def _routes(kind: Kind, child: Child) -> tuple[Route, ...]:
    parent = (
        f"/subscriptions/{{subscription}}/resourceGroups/{{group}}/providers/{NAMESPACE}"
        f"/{kind.name}/{{name}}"
    )
    collection = f"{parent}/{child.name}"
    one = f"{collection}/{{child}}"
    reads = (
        Route("GET", one, partial(get, kind, child)),
        Route("GET", collection, partial(list_all, kind, child)),
    )
    if kind is NICS or child is _DEFAULT_RULES:
        return reads
    return (
        *reads,
        Route(
            "PUT",
            one,
            partial(put, kind, child),
            call=Call.TRAFFIC if child.name == POOLS else None,
        ),
        Route("DELETE", one, partial(delete, kind, child)),
    )


_USAGES = Route(
    "GET",
    f"/subscriptions/{{subscription}}/resourceGroups/{{group}}/providers/{NAMESPACE}"
    f"/{NETWORKS.name}/{{name}}/usages",
    usages,
)

ROUTES = (
    *(
        route
        for kind in KINDS
        for child in kind.children
        if child.served
        for route in _routes(kind, child)
    ),
    *_routes(GROUPS, _DEFAULT_RULES),
    _USAGES,
)
