"""Resources of Microsoft.Network: create, show, list, tag, delete. All types have the same handlers."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from providers import regions
from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError, resource_missing
from providers.emulator.http.ids import check_group, check_writable, ref_in, tags_in
from providers.emulator.http.messages import Reply
from providers.emulator.http.paging import paged
from providers.emulator.http.preconditions import check_preconditions
from providers.emulator.http.resource_rules import (
    changed_children,
    check_location,
    check_not_deleted,
)
from providers.emulator.http.routes import Route
from providers.emulator.network.addresses import check_free_address, release_public
from providers.emulator.network.admin_states import check_readable
from providers.emulator.network.checks import check_resource
from providers.emulator.network.documents import document_to_store, etag_of
from providers.emulator.network.nics import (
    configurations_of,
    delete_nic,
    frontend_addresses,
    is_ipv6,
    private_addresses,
    release_unused,
    subnet_of,
)
from providers.emulator.network.operations import start_operation
from providers.emulator.network.references import resolve_references, store_children
from providers.emulator.network.types import (
    BALANCERS,
    KINDS,
    NAMESPACE,
    NETWORKS,
    NICS,
    PUBLIC_ADDRESSES,
    Kind,
    kind_of,
)
from providers.emulator.network.usage import check_deletable, check_unused
from providers.emulator.network.views import view
from providers.simulated.world import locks

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_NIC_REFERENCES = {
    "backendAddressPools": "loadBalancerBackendAddressPools",
    "inboundNatRules": "loadBalancerInboundNatRules",
}


def put(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """Create a resource (201) or replace its properties (200)."""
    body = request.document()
    resource_id = id_of(kind, request)
    before = emulator.network.get(resource_id)
    location = _location(kind, body)
    check_writable(emulator, request, location)
    locks.check_write(emulator.world.locks(), resource_id)
    # Only headers count: clients send back the etag in the body that they read, which can be outdated.
    check_preconditions(request, {}, None if before is None else etag_of(before), resource_id)
    check_location(before, location)
    stored_id = resource_id if before is None else str(before["id"])
    document = {**document_to_store(kind, stored_id, body, before), "location": location}
    _check_removed(emulator, kind, document, before)
    prepare(emulator, kind, document, before or {})
    return store_and_answer(emulator, request, kind, document, is_new=before is None)


def prepare(
    emulator: Emulator, kind: Kind, document: Mapping[str, object], before: Mapping[str, object]
) -> None:
    """Check a new or changed resource, create what it implies, and assign its addresses. Raises ``ArmError``."""
    check_not_deleted(before)
    resolve_references(emulator, document, str(document["location"]), before)
    check_resource(emulator, kind, document, before)
    if kind is NICS:
        _check_addresses(emulator, document)
    if kind in (NICS, BALANCERS):
        release_unused(emulator, before, document)
    if kind is BALANCERS:
        frontend_addresses(emulator, document)
        _leave_removed(emulator, before, document)


def _leave_removed(
    emulator: Emulator, before: Mapping[str, object], balancer: Mapping[str, object]
) -> None:
    """Take NICs out of the pools and NAT rules that a load balancer no longer has."""
    for collection, name in _NIC_REFERENCES.items():
        ids = [
            {
                f"{one['id']}/{collection}/{child}".lower()
                for child, _ in changed_children(one, {}, collection)
            }
            for one in (before, balancer)
        ]
        removed = ids[0] - ids[1]
        users = {
            user.rsplit("/", 2)[0] for one in removed for user in emulator.network.users_of(one)
        }
        for nic in filter(None, map(emulator.documents.get, sorted(users))):
            for properties in configurations_of(nic).values():
                if isinstance(properties, dict) and name in properties:
                    properties[name] = [
                        one
                        for one in mappings_in(properties, name)
                        if str(one.get("id")).lower() not in removed
                    ]
            emulator.documents.put(str(nic["id"]), nic)


def store_and_answer(
    emulator: Emulator,
    request: Request,
    kind: Kind,
    document: Mapping[str, object],
    *,
    is_new: bool,
) -> Reply:
    """Store a document and create the answer to its PUT request."""
    stored = store(emulator, kind, document)
    headers = start_operation(
        emulator,
        request,
        str(document["id"]),
        seconds=kind.seconds,
        location=str(document["location"]),
    )
    return Reply(201 if is_new else 200, view(emulator, stored), headers, indented=True)


def store(emulator: Emulator, kind: Kind, document: Mapping[str, object]) -> dict[str, object]:
    """Store a document. Its state is ``Updating`` for the duration of a change of its type."""
    resource_id = str(document["id"])
    store_children(emulator, kind, document)
    state = "Updating" if kind.seconds else None
    sent_properties = mapping_in(document, "properties")
    properties = {
        name: value for name, value in sent_properties.items() if name != "provisioningState"
    }
    plain = {**document, "properties": properties}
    return emulator.documents.put(resource_id, plain, state=state, seconds=kind.seconds)


def get(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """Show a resource with the references to it."""
    document = existing(kind, emulator, request)
    check_readable(emulator, document)
    return Reply(200, view(emulator, document), indented=True)


def patch(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """Replace the tags of a resource. Other properties cannot be patched."""
    document = existing(kind, emulator, request)
    locks.check_write(emulator.world.locks(), str(document["id"]))
    check_not_deleted(document)
    tags = tags_in(request.document())
    if tags is not None:
        document = store(emulator, kind, {**document, "tags": tags})
        orphan = emulator.world.orphans.get(str(document["id"]).lower())
        if orphan is not None:
            emulator.world.orphans[orphan.id.lower()] = replace(orphan, tags=tags)
    return Reply(200, view(emulator, document), indented=True)


def delete(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """Start to delete a resource (202); 204 if it does not exist, 400 while it is in use."""
    check_group(emulator, request)
    document = emulator.network.get(id_of(kind, request))
    if document is None:
        return Reply(204)
    check_deletable(emulator, kind, document)
    resource_id = str(document["id"])
    release_parts(emulator, document)
    if emulator.documents.get(resource_id) is not None:
        emulator.documents.start_deletion(resource_id, kind.delete_seconds)
    headers = start_operation(
        emulator,
        request,
        resource_id,
        seconds=kind.delete_seconds,
        location=str(document["location"]),
    )
    return Reply(202, None, headers)


def release_parts(emulator: Emulator, document: Mapping[str, object]) -> None:
    """Release the addresses and pools of a resource that is deleted. A NIC is gone afterwards."""
    kind, resource_id = kind_of(str(document["type"])), str(document["id"])
    if kind is BALANCERS:
        release_unused(emulator, document, {})
        _leave_removed(emulator, document, {})
    elif kind is NICS:
        delete_nic(emulator, document)
    elif kind is PUBLIC_ADDRESSES:
        release_public(emulator, resource_id)
        emulator.world.orphans.pop(resource_id.lower(), None)


def in_group(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """List the resources of a type in a resource group."""
    return _listed(kind, emulator, request, check_group(emulator, request))


def in_subscription(kind: Kind, emulator: Emulator, request: Request) -> Reply:
    """List the resources of a type in a subscription."""
    return _listed(kind, emulator, request, f"/subscriptions/{request.params['subscription']}")


def existing(kind: Kind, emulator: Emulator, request: Request) -> dict[str, object]:
    """The stored document of a request's resource. Raises ``ArmError`` (404) if it does not exist."""
    check_group(emulator, request)
    document = emulator.network.get(id_of(kind, request))
    if document is None:
        refusal = resource_missing(kind.type, request.params["name"], request.params["group"])
        refusal.implied = True
        raise refusal
    return document


def id_of(kind: Kind, request: Request) -> str:
    """Id of a request's resource; for a child, that of its parent."""
    return f"{ref_in(request).resource_group_id}/providers/{kind.type}/{request.params['name']}"


def _listed(kind: Kind, emulator: Emulator, request: Request, scope: str) -> Reply:
    found = {
        str(document["id"]).lower(): document
        for document in emulator.network.inside(scope, kind.type)
    }
    return paged(emulator, request, list(found), lambda key: view(emulator, found[key]))


def _location(kind: Kind, body: Mapping[str, object]) -> str:
    location = body.get("location")
    region = regions.region(location) if isinstance(location, str) else None
    if region is not None:
        return region.location
    if not location:
        text = "The location property is required for this definition."
        raise ArmError(400, "LocationRequired", text, gateway=True)
    raise ArmError(
        400,
        "LocationNotAvailableForResourceType",
        f"The provided location '{location}' is not available for resource type '{kind.type}'. List of available "
        f"regions for the resource type is '{','.join(regions.known_locations())}'.",
        gateway=True,
    )


def _check_removed(
    emulator: Emulator,
    kind: Kind,
    document: Mapping[str, object],
    before: Mapping[str, object] | None,
) -> None:
    # A PUT that omits a subnet deletes it. Azure refuses that while the subnet is in use.
    if before is None or kind is not NETWORKS:
        return
    stay = {
        str(entry.get("name")).lower()
        for entry in mappings_in(mapping_in(document, "properties"), "subnets")
    }
    for entry in mappings_in(mapping_in(before, "properties"), "subnets"):
        if str(entry.get("name")).lower() not in stay:
            check_unused(emulator, kind, f"{document['id']}/subnets/{entry.get('name')}")


def _check_addresses(emulator: Emulator, document: Mapping[str, object]) -> None:
    addresses = private_addresses(emulator, document)
    for entry in mappings_in(mapping_in(document, "properties"), "ipConfigurations"):
        properties = mapping_in(entry, "properties")
        check_free_address(
            emulator,
            subnet_of(document, properties),
            addresses.get(str(entry["name"])),
            ipv6=is_ipv6(properties),
        )


_OWN = "/subscriptions/{subscription}"


def _routes(kind: Kind) -> tuple[Route, ...]:
    collection = f"{_OWN}/resourceGroups/{{group}}/providers/{NAMESPACE}/{kind.name}"
    one = f"{collection}/{{name}}"
    return (
        Route("PUT", one, partial(put, kind)),
        Route("GET", one, partial(get, kind)),
        Route("PATCH", one, partial(patch, kind)),
        Route("DELETE", one, partial(delete, kind)),
        Route("GET", collection, partial(in_group, kind)),
        Route("GET", f"{_OWN}/providers/{NAMESPACE}/{kind.name}", partial(in_subscription, kind)),
    )


ROUTES = tuple(route for kind in KINDS for route in _routes(kind))
