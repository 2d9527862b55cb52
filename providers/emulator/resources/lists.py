"""Lists of resources of all types, and tags of any resource."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from heapq import merge
from itertools import groupby
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.compute.disks import disk_document, disk_documents
from providers.emulator.compute.vm_bodies import vm_document
from providers.emulator.compute.vm_lists import listed_after
from providers.emulator.compute.vms import is_in_uniform_set
from providers.emulator.http.emulator import GROUP
from providers.emulator.http.errors import ArmError
from providers.emulator.http.filters import matches, parse_alternatives
from providers.emulator.http.ids import check_group, tags_in
from providers.emulator.http.messages import Reply
from providers.emulator.http.paging import paged_rows
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import is_resource, resource, send
from providers.emulator.scale_sets.set_bodies import set_document
from providers.simulated.world import attachments, locks, scale_sets
from providers.simulated.world.events import with_tag_changes
from providers.simulated.world.locks import covers
from providers.simulated.world.resources import is_disk

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.http.paging import Row
    from providers.simulated.world.records import InstanceRecord

# The properties that ARM's own copy of a resource has.
_SHOWN = ("id", "name", "type", "location", "tags", "sku", "zones", "identity", "managedBy", "kind")
_PAGE_ROWS = 1000
_VM_TYPE = "/providers/microsoft.compute/virtualmachines"


def in_group(emulator: Emulator, request: Request) -> Reply:
    """List the resources of a group."""
    return _listed(emulator, request, check_group(emulator, request))


def in_subscription(emulator: Emulator, request: Request) -> Reply:
    """List the resources of a subscription."""
    return _listed(emulator, request, f"/subscriptions/{request.params['subscription']}")


def get_tags(emulator: Emulator, request: Request) -> Reply:
    """Show the tags of a resource or group."""
    scope = request.params["scope"]
    return Reply(200, _tags_document(scope, tags_of(emulator, scope)))


def put_tags(emulator: Emulator, request: Request) -> Reply:
    """Replace all tags (PUT), or merge, replace or delete some (PATCH)."""
    scope = request.params["scope"]
    locks.check_write(emulator.world.locks(), scope)
    body = request.document()
    wanted = tags_in(mapping_in(body, "properties")) or {}
    operation = str(body.get("operation", "Replace")).lower()
    before = tags_of(emulator, scope)
    if operation == "merge":
        wanted = with_tag_changes(before, wanted)
    elif operation == "delete":
        # Azure deletes a tag that is given with a value only if it has this value.
        values = {name.lower(): value for name, value in before.items()}
        named = [name for name, value in wanted.items() if value in {"", values.get(name.lower())}]
        wanted = with_tag_changes(before, dict.fromkeys(named))
    elif operation != "replace":
        text = f"The tags operation '{body.get('operation')}' is invalid."
        raise ArmError(400, "InvalidTagsOperation", text, gateway=True)
    scale_sets.check_tags(wanted)
    _write(emulator, scope, wanted)
    return Reply(200, _tags_document(scope, wanted))


def delete_tags(emulator: Emulator, request: Request) -> Reply:
    """Remove all tags."""
    scope = request.params["scope"]
    locks.check_write(emulator.world.locks(), scope)
    tags_of(emulator, scope)
    _write(emulator, scope, {})
    return Reply(200)


def _listed(emulator: Emulator, request: Request, scope: str) -> Reply:
    wanted = parse_alternatives(request.query.get("$filter", ""))
    # Building a document takes far longer than comparing its type, which its id contains.
    types = [f"/providers/{one.get('resourcetype', '')}".lower() for one in wanted]

    expanded = request.query.get("$expand", "").lower()

    def rows_after(after: str) -> Iterator[Row]:
        for key, document in _documents_after(emulator, scope, after, types):
            if any(matches(document, one) for one in wanted):
                yield key, partial(_shown, document, expanded)

    return replace(paged_rows(emulator, request, rows_after, usual=_PAGE_ROWS), indented=False)


def _shown(document: Mapping[str, object], expanded: str) -> dict[str, object]:
    properties = mapping_in(document, "properties")
    extra = {
        "provisioningState": properties.get("provisioningState", "Succeeded"),
        "createdTime": properties.get("timeCreated"),
    }
    row = {name: document.get(name) for name in _SHOWN}
    row |= {name: value for name, value in extra.items() if name.lower() in expanded}
    return {name: value for name, value in row.items() if value is not None}


def _documents_after(
    emulator: Emulator, scope: str, after: str, types: list[str]
) -> Iterator[tuple[str, dict[str, object]]]:
    """The resources in a scope whose keys follow ``after``, sorted. Of VMs and their parts, only those of ``types``."""
    world, prefix = emulator.world, f"{scope.lower()}/"
    stored = (*world.sets, *world.orphans, *world.documents)
    others = sorted(key for key in stored if key > after and key.startswith(prefix))
    parts = (key for key, _ in world.vms.scan(attachments.ids_of, prefix, after))
    vms = (record.key for record in listed_after(emulator, scope, after))
    deleted = {recent.record.key: recent.record for recent in world.recently_deleted}
    lists = [parts, vms] if any(one in _VM_TYPE for one in types) else [parts]
    of_types = (key for key in merge(*lists) if any(one in key for one in types))
    for key, _ in groupby(merge(others, of_types)):
        document = _document_of(emulator, key, deleted)
        if document is not None and _is_listed(document):
            yield key, document


def _is_listed(document: Mapping[str, object]) -> bool:
    # Resources without a location, such as role assignments, are not in ARM's lists.
    return document.get("type", GROUP) != GROUP and "location" in document


def _document_of(
    emulator: Emulator, key: str, deleted: Mapping[str, InstanceRecord]
) -> dict[str, object] | None:
    world = emulator.world
    if record := world.vms.get(key):
        is_listed = record.listed_from <= emulator.now and not is_in_uniform_set(emulator, record)
        return vm_document(emulator, record, "") if is_listed else None
    if key in deleted:
        return vm_document(emulator, deleted[key], "")
    if key in world.sets:
        return set_document(emulator, world.sets[key], "")
    return disk_document(emulator, key) if is_disk(key) else emulator.network.get(key)


def documents_below(emulator: Emulator, scope: str) -> list[dict[str, object]]:
    """All resources with this id or inside it: VMs, scale sets, disks, and everything that clients created."""
    found = [
        vm_document(emulator, record, "")
        for record in emulator.region.listed()
        if covers(scope, record.key)
    ]
    found += [
        set_document(emulator, record, "")
        for record in emulator.world.sets.values()
        if covers(scope, record.key)
    ]
    disks = disk_documents(emulator, scope) + emulator.network.inside(scope)
    disk_ids = {str(document["id"]).lower() for document in disks}
    kept = [
        document
        for document in emulator.documents.inside(scope)
        if _is_listed(document) and str(document["id"]).lower() not in disk_ids
    ]
    return found + disks + kept


def tags_of(emulator: Emulator, scope: str) -> Mapping[str, str]:
    """The tags of a resource, group or subscription. Raises ``ArmError`` (404)."""
    key = scope.lower()
    record = emulator.world.vms.get(key)
    if record is not None:
        return record.tags
    scale_set = emulator.world.sets.get(key)
    if scale_set is not None:
        return scale_set.tags
    document = emulator.documents.get(scope)
    orphan = emulator.world.orphans.get(key)
    if document is None and orphan is not None:
        return orphan.tags
    if document is None and scope.count("/") == 2 and key.startswith("/subscriptions/"):
        return {}
    document = document or resource(emulator, scope)
    if document is None:
        text = f"The resource with id '{scope}' was not found."
        raise ArmError(404, "ResourceNotFound", text, gateway=True)
    return {name: str(value) for name, value in mapping_in(document, "tags").items()}


def _write(emulator: Emulator, scope: str, tags: dict[str, str]) -> None:
    key, world = scope.lower(), emulator.world
    record, scale_set = world.vms.get(key), world.sets.get(key)
    if record is not None:
        world.store(replace(record, tags=tags, etag=record.etag + 1))
    elif scale_set is not None:
        world.sets[key] = replace(scale_set, tags=tags, etag=scale_set.etag + 1)
        world.changes += 1
    else:
        _write_document(emulator, scope, tags)


def _write_document(emulator: Emulator, scope: str, tags: dict[str, str]) -> None:
    """Write the tags of a stored document, of an orphaned resource, or of both."""
    orphan, document = emulator.world.orphans.get(scope.lower()), emulator.documents.get(scope)
    if orphan is not None:
        emulator.world.orphans[scope.lower()] = replace(orphan, tags=tags)
        emulator.world.changes += 1
    if document is not None or (orphan is None and not is_resource(scope)):
        emulator.documents.put(scope, (document or {}) | {"tags": tags})
    elif orphan is None:
        # What was created with a VM has no document of its own until its service changes it.
        send(emulator, "PATCH", scope, {"tags": tags})


def _tags_document(scope: str, tags: Mapping[str, str]) -> dict[str, object]:
    return {
        "id": f"{scope}/providers/Microsoft.Resources/tags/default",
        "name": "default",
        "type": "Microsoft.Resources/tags",
        "properties": {"tags": dict(tags)},
    }


_TAGS = "{+scope}/providers/Microsoft.Resources/tags/default"

ROUTES = (
    Route("GET", "/subscriptions/{subscription}/resources", in_subscription),
    Route("GET", "/subscriptions/{subscription}/resourceGroups/{group}/resources", in_group),
    Route("GET", _TAGS, get_tags),
    Route("PUT", _TAGS, put_tags),
    Route("PATCH", _TAGS, put_tags),
    Route("DELETE", _TAGS, delete_tags),
)
