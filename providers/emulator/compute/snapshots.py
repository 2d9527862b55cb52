"""Microsoft.Compute/snapshots: copies of disks and of other snapshots. Recorded: ``Test_Compute_v1api_CreationAndDeletion``."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.compute.image_sources import DISK, SNAPSHOT
from providers.emulator.http import stored_handlers
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import (
    ArmError,
    property_fixed,
    required,
)
from providers.emulator.http.ids import check_writable, known_region, tags_in
from providers.emulator.http.messages import Reply, timestamp
from providers.emulator.http.operations import Operation
from providers.emulator.http.resource_rules import invalid, not_emulated
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_kinds import Change, Kind
from providers.emulator.http.stored_lookup import GROUP, SUBSCRIPTION, resource
from providers.emulator.http.stored_values import choice, merged, without_nulls
from providers.emulator.network.documents import guid
from providers.simulated import slot_resources
from providers.simulated.world import locks
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

KIND = SNAPSHOT
_SECONDS = (0.5, 2.0)
_ACTION_SECONDS = 1.0
_POLL_SECONDS = 2.0
_CONTENT = "/evenkeel/snapshots/content"
_OF_THE_SOURCE = (
    "osType",
    "hyperVGeneration",
    "diskSizeGB",
    "supportedCapabilities",
    "securityProfile",
)
_CHANGEABLE = (
    "osType",
    "networkAccessPolicy",
    "publicNetworkAccess",
    "diskAccessId",
    "encryption",
    "dataAccessAuthMode",
)


def put(emulator: Emulator, request: Request) -> Reply:
    """Create or change a snapshot (202)."""
    return _store(emulator, request, without_nulls(request.document()))


def patch(emulator: Emulator, request: Request) -> Reply:
    """Change the tags, the SKU or the access settings of a snapshot (202)."""
    before, body = stored_handlers.existing(_SNAPSHOTS, emulator, request), request.document()
    tags = tags_in(body)
    return _store(
        emulator,
        request,
        merged(before, without_nulls(body)) | ({} if tags is None else {"tags": tags}),
    )


def _store(emulator: Emulator, request: Request, body: Mapping[str, object]) -> Reply:
    location = known_region(body.get("location"), "snapshots").location
    check_writable(emulator, request, location)
    snapshot_id = stored_handlers.id_of(_SNAPSHOTS, emulator, request)
    locks.check_write(emulator.world.locks(), snapshot_id)
    before, sent = emulator.documents.get(snapshot_id) or {}, mapping_in(body, "properties")
    if before.get("location", location) != location:
        raise property_fixed("location")
    sku = choice(
        mapping_in(body, "sku"),
        "name",
        "Standard_LRS",
        "Standard_ZRS",
        "Premium_LRS",
        default="Standard_LRS",
    )
    tags = tags_in(body)
    head = {"name": request.params["name"], "id": snapshot_id, "type": KIND, "location": location}
    document = {
        **head,
        **({} if tags is None else {"tags": tags}),
        "sku": {"name": sku, "tier": sku.partition("_")[0]},
        "properties": _properties(
            emulator, Change(snapshot_id, location, sent, mapping_in(before, "properties"))
        ),
    }
    seconds = emulator.world.rng.uniform(*_SECONDS)
    emulator.documents.put(snapshot_id, document, state="Updating", seconds=seconds)
    done = merged(document, {"properties": {"provisioningState": "Succeeded"}})
    # The first answer contains only what was requested.
    first = {**body, **head, "properties": {**sent, "provisioningState": "Updating"}}
    return accepted(
        emulator, request, _start(emulator, request, done, seconds), status=202, body=first
    )


def _properties(emulator: Emulator, change: Change) -> Mapping[str, object]:
    sent, before = change.properties, change.before
    if before:
        was, wanted = mapping_in(before, "creationData"), mapping_in(sent, "creationData")
        if any(str(was.get(name)).lower() != str(value).lower() for name, value in wanted.items()):
            raise property_fixed("creationData")
        return {**before, **{name: sent[name] for name in _CHANGEABLE if name in sent}}
    properties = {
        **_of_source(emulator, change),
        **slot_resources.new_content(emulator.world, change.id, sent),
    }
    size = properties.get("diskSizeGB")
    if not isinstance(size, int) or size < 1:
        raise required("diskSizeGB")
    return {
        "encryption": {"type": "EncryptionAtRestWithPlatformKey"},
        "incremental": False,
        "networkAccessPolicy": "AllowAll",
        "publicNetworkAccess": "Enabled",
        **properties,
        **({"completionPercent": 100.0} if properties.get("incremental") else {}),
        "timeCreated": timestamp(emulator.region.clock.now),
        "diskState": "Unattached",
        "diskSizeBytes": size << 30,
        "uniqueId": guid(f"{change.id.lower()}@{emulator.now}"),
    }


def _of_source(emulator: Emulator, change: Change) -> dict[str, object]:
    creation = mapping_in(change.properties, "creationData")
    option = choice(creation, "createOption", "Copy", "CopyStart", "Empty", "Import")
    if option == "Import":
        raise not_emulated("snapshots of blobs (createOption Import)")
    if option == "Empty":
        return {}
    source_id = creation.get("sourceResourceId")
    if not source_id:
        raise required("creationData.sourceResourceId")
    source = resource(emulator, source_id, DISK, SNAPSHOT)
    if source is None:
        raise ArmError(
            404, "NotFound", f"Resource {str(source_id).rpartition('/')[2]} is not found."
        )
    if option == "Copy" and source["location"] != change.location:
        text = f"The source '{source_id}' is in another location. Use createOption CopyStart to copy it."
        raise invalid("creationData.sourceResourceId", text)
    properties = mapping_in(source, "properties")
    return {name: properties[name] for name in _OF_THE_SOURCE if name in properties}


def delete(emulator: Emulator, request: Request) -> Reply:
    """Start to delete a snapshot (202); 204 if it does not exist."""
    snapshot_id = stored_handlers.id_of(_SNAPSHOTS, emulator, request)
    locks.check_delete(emulator.world.locks(), snapshot_id)
    if emulator.documents.get(snapshot_id) is None:
        return Reply(204)
    emulator.documents.start_deletion(snapshot_id, _ACTION_SECONDS)
    return accepted(emulator, request, _start(emulator, request, None, _ACTION_SECONDS), status=202)


def set_access(state: str, emulator: Emulator, request: Request) -> Reply:
    """Start or end the export of a snapshot (202). The result has a URL, but there is no content behind it."""
    document = stored_handlers.existing(_SNAPSHOTS, emulator, request)
    locks.check_write(emulator.world.locks(), str(document["id"]))
    result = None
    if state == "ActiveSAS":
        if not isinstance(request.document().get("durationInSeconds"), int):
            raise required("durationInSeconds")
        result = {"accessSAS": f"{request.origin}{_CONTENT}?sig={emulator.new_guid()}"}
    changes = {"diskState": state, "provisioningState": "Succeeded"}
    emulator.documents.put(str(document["id"]), merged(document, {"properties": changes}))
    return accepted(
        emulator, request, _start(emulator, request, result, _ACTION_SECONDS), status=202
    )


def _content(_emulator: Emulator, _request: Request) -> Reply:
    raise not_emulated("reading the content of snapshots")


def _start(emulator: Emulator, request: Request, result: object, seconds: float) -> Operation:
    return emulator.operations.begin(
        Operation(
            name=emulator.new_guid(),
            subscription=request.params["subscription"],
            location=emulator.settings.location,
            target=stored_handlers.id_of(_SNAPSHOTS, emulator, request),
            started=emulator.now,
            poll_seconds=_POLL_SECONDS,
            path="DiskOperations",
            due=emulator.now + seconds,
            result=result,
        )
    )


_SNAPSHOTS = Kind(KIND, _properties)
_ONE = f"{GROUP}/{_SNAPSHOTS.path}"

ROUTES = (
    Route("PUT", _ONE, put, ("PutDisk",), call=Call.OPERATE),
    Route("PATCH", _ONE, patch, ("PutDisk",), call=Call.OPERATE),
    Route("GET", _ONE, partial(stored_handlers.get, _SNAPSHOTS), ("GetDisk",), call=Call.OBSERVE),
    Route("POST", f"{_ONE}/beginGetAccess", partial(set_access, "ActiveSAS"), ("PutDisk",)),
    Route("POST", f"{_ONE}/endGetAccess", partial(set_access, "Unattached"), ("PutDisk",)),
    Route("GET", _CONTENT, _content, anonymous=True),
    Route("DELETE", _ONE, delete, ("DeleteDisk",), call=Call.OPERATE),
    *(
        Route(
            "GET",
            f"{scope}/providers/{KIND}",
            partial(stored_handlers.list_all, _SNAPSHOTS),
            ("ListDisks",),
            call=Call.OBSERVE,
        )
        for scope in (GROUP, SUBSCRIPTION)
    ),
)
