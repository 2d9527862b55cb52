"""Microsoft.Compute/disks: create, change, show, list, delete, and grant access."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.compute import disk_documents as documents
from providers.emulator.compute.disk_attaching import update_users
from providers.emulator.compute.disk_changes import changed_disk, new_disk
from providers.emulator.compute.disk_documents import KIND
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import required, resource_missing
from providers.emulator.http.ids import check_group, check_writable, known_region, ref_in, tags_in
from providers.emulator.http.messages import Reply
from providers.emulator.http.operations import Operation
from providers.emulator.http.paging import paged
from providers.emulator.http.resource_rules import check_not_deleted, not_allowed, not_emulated
from providers.emulator.http.routes import Route
from providers.simulated.world import attachments, locks
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

# Recorded: Retry-After 2, and complete in less than a second of Compute's time.
_POLL_SECONDS = 2.0
_SECONDS = (0.5, 2.0)
_CONTENT = "/evenkeel/disk-content"


def put(emulator: Emulator, request: Request) -> Reply:
    """Create or change a disk. Recorded: Azure answers with 202 and both headers, not with 201."""
    body = request.document()
    region = known_region(body.get("location"), "disks")
    check_writable(emulator, request, region.location)
    disk_id = id_of(request)
    locks.check_write(emulator.world.locks(), disk_id)
    before = documents.find(emulator, disk_id)
    check_not_deleted(before)
    if before is None:
        document = new_disk(emulator, disk_id, body)
    else:
        document = changed_disk(emulator, before, body, is_put=True)
    return _store(emulator, request, document)


def patch(emulator: Emulator, request: Request) -> Reply:
    """Change size, type, tags or other properties of a disk."""
    body, before = request.document(), _existing(emulator, request)
    locks.check_write(emulator.world.locks(), id_of(request))
    check_not_deleted(before)
    return _store(emulator, request, changed_disk(emulator, before, body, is_put=False))


def _store(emulator: Emulator, request: Request, document: Mapping[str, object]) -> Reply:
    world, disk_id = emulator.world, str(document["id"])
    properties = dict(mapping_in(document, "properties"))
    properties.pop("provisioningState", None)
    document = {**document, "properties": properties}
    seconds = world.rng.uniform(*_SECONDS)
    # Recorded: the first answer contains only what was requested. Azure's defaults appear in the result.
    first = emulator.documents.put(disk_id, document, state="Updating", seconds=seconds)
    first["properties"] = {
        name: one for name, one in mapping_in(first, "properties").items() if name != "timeCreated"
    }
    if orphan := world.orphans.get(disk_id.lower()):
        world.orphans[disk_id.lower()] = replace(orphan, tags=tags_in(document) or {})
    update_users(emulator, document)
    result = documents.shown(emulator, document)
    operation = start_operation(emulator, request, seconds, result)
    return accepted(emulator, request, operation, status=202, body=first)


def get(emulator: Emulator, request: Request) -> Reply:
    """Show a disk."""
    return Reply(200, documents.shown(emulator, _existing(emulator, request)), indented=True)


def delete(emulator: Emulator, request: Request) -> Reply:
    """Start to delete a disk (202); 204 if it does not exist, 409 while it is in use."""
    check_group(emulator, request)
    disk_id = id_of(request)
    locks.check_delete(emulator.world.locks(), disk_id)
    if (user := attachments.user_of(emulator.world, disk_id)) is not None:
        raise attachments.disk_in_use(disk_id, user)
    found = documents.find(emulator, disk_id)
    if found is None:
        return Reply(204)
    if documents.state_of(emulator, found) in {"ActiveSAS", "ActiveUpload"}:
        raise not_allowed(
            f"There is an active shared access signature outstanding for disk {found['name']}. Call "
            "EndGetAccess before attaching or deleting the disk."
        )
    seconds = emulator.world.rng.uniform(*_SECONDS)
    if disk_id.lower() in emulator.world.orphans:
        emulator.region.delete_orphan(disk_id)
    else:
        emulator.documents.start_deletion(disk_id, seconds)
    return accepted(emulator, request, start_operation(emulator, request, seconds), status=202)


def grant_access(emulator: Emulator, request: Request) -> Reply:
    """Start to export or upload a disk (202). The result has a URL, but the emulator has no content behind it."""
    disk_id = str(_existing(emulator, request)["id"])
    locks.check_write(emulator.world.locks(), disk_id)
    duration = request.document().get("durationInSeconds")
    if not isinstance(duration, int):
        raise required("durationInSeconds")
    if (user := documents.allocated_user(emulator, disk_id)) is not None:
        # "Download a Linux VHD from Azure": the VM must be deallocated. The text is assumed.
        raise not_allowed(
            f"Cannot grant access to disk {request.params['name']} while it is attached to running VM {user.id}."
        )
    emulator.documents.put(f"{disk_id}/evenkeel/access", {"until": float(emulator.now + duration)})
    result = {"accessSAS": f"{request.origin}{_CONTENT}?sig={emulator.new_guid()}"}
    return accepted(
        emulator, request, start_operation(emulator, request, 1.0, result=result), status=202
    )


def revoke_access(emulator: Emulator, request: Request) -> Reply:
    """End the export or upload of a disk (202)."""
    disk = _existing(emulator, request)
    disk_id = str(disk["id"])
    locks.check_write(emulator.world.locks(), disk_id)
    if documents.state_of(emulator, disk) == "ActiveUpload":
        properties = {**mapping_in(disk, "properties"), "diskState": "Unattached"}
        emulator.documents.put(disk_id, {**disk, "properties": properties})
    emulator.documents.delete(f"{disk_id}/evenkeel/access")
    return accepted(emulator, request, start_operation(emulator, request, 1.0), status=202)


def _content(_emulator: Emulator, _request: Request) -> Reply:
    raise not_emulated("reading or writing the content of disks")


def in_group(emulator: Emulator, request: Request) -> Reply:
    """List the disks of a resource group."""
    return _listed(emulator, request, check_group(emulator, request))


def in_subscription(emulator: Emulator, request: Request) -> Reply:
    """List the disks of a subscription."""
    return _listed(emulator, request, f"/subscriptions/{request.params['subscription']}")


def disk_documents(emulator: Emulator, scope: str) -> list[dict[str, object]]:
    """All disks with this id or inside this scope."""
    return [documents.shown(emulator, one) for one in documents.find_all(emulator, scope).values()]


def disk_document(emulator: Emulator, disk_id: str) -> dict[str, object] | None:
    """The disk with this id; None if it does not exist."""
    found = documents.find(emulator, disk_id)
    return None if found is None else documents.shown(emulator, found)


def _listed(emulator: Emulator, request: Request, scope: str) -> Reply:
    found = documents.find_all(emulator, scope)
    return paged(emulator, request, list(found), lambda key: documents.shown(emulator, found[key]))


def _existing(emulator: Emulator, request: Request) -> dict[str, object]:
    check_group(emulator, request)
    found = documents.find(emulator, id_of(request))
    if found is None:
        raise resource_missing(KIND, request.params["name"], request.params["group"])
    return found


def id_of(request: Request) -> str:
    """The ARM id of the disk of a request."""
    return f"{ref_in(request).resource_group_id}/providers/{KIND}/{request.params['name']}"


def start_operation(
    emulator: Emulator, request: Request, seconds: float, result: object = None
) -> Operation:
    """Start an operation on a disk that ends after this many seconds."""
    return emulator.operations.begin(
        Operation(
            name=emulator.new_guid(),
            subscription=request.params["subscription"],
            location=emulator.settings.location,
            target=id_of(request),
            started=emulator.now,
            poll_seconds=_POLL_SECONDS,
            path="DiskOperations",
            due=emulator.now + seconds,
            result=result,
        )
    )


_OWN = "/subscriptions/{subscription}"
_DISKS = "providers/Microsoft.Compute/disks"
_IN_GROUP = f"{_OWN}/resourceGroups/{{group}}/{_DISKS}"
_DISK = f"{_IN_GROUP}/{{name}}"

ROUTES = (
    Route("PUT", _DISK, put, ("PutDisk",), call=Call.OPERATE),
    Route("PATCH", _DISK, patch, ("PutDisk",), call=Call.OPERATE),
    Route("GET", _DISK, get, ("GetDisk",), call=Call.OBSERVE),
    Route("DELETE", _DISK, delete, ("DeleteDisk",), call=Call.OPERATE),
    Route("POST", f"{_DISK}/beginGetAccess", grant_access, ("PutDisk",), call=Call.OPERATE),
    Route("POST", f"{_DISK}/endGetAccess", revoke_access, ("PutDisk",), call=Call.OPERATE),
    Route("GET", _IN_GROUP, in_group, ("ListDisks",), call=Call.OBSERVE),
    Route("GET", f"{_OWN}/{_DISKS}", in_subscription, ("ListDisks",), call=Call.OBSERVE),
    *(Route(method, _CONTENT, _content, anonymous=True) for method in ("GET", "HEAD", "PUT")),
)
