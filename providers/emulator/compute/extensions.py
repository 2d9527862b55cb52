"""Extensions of a VM as resources. The simulated region stores them and determines their state."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.compute.vm_bodies import KIND as VM
from providers.emulator.compute.vm_bodies import extension_document, extension_documents
from providers.emulator.compute.vm_views import extension_view
from providers.emulator.compute.vms import existing, start_timed_operation
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import resource_missing
from providers.emulator.http.ids import tags_in
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.simulated.world import error_texts, extensions, locks
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import ExtensionRecord, InstanceRecord


def put(emulator: Emulator, request: Request) -> Reply:
    """Install an extension (201) or replace it (200). Answers never contain protected settings."""
    return _install(emulator, request, {})


def _install(emulator: Emulator, request: Request, kept: Mapping[str, object]) -> Reply:
    record = _vm(emulator, request)
    body = request.document()
    extension = extensions.install(
        emulator.world,
        record,
        request.params["extension"],
        {**kept, **mapping_in(body, "properties")},
        tags=tags_in(body),
    )
    operation = start_timed_operation(
        emulator, record, extension.due - emulator.now, extension.problem
    )
    status = 200 if extension.again else 201
    document = extension_document(record, extension, emulator.now)
    return accepted(emulator, request, operation, status=status, body=document)


def change(emulator: Emulator, request: Request) -> Reply:
    """Change an existing extension; 404 if it does not exist."""
    return _install(emulator, request, _extension(emulator, request).properties)


def get(emulator: Emulator, request: Request) -> Reply:
    """Show an extension. ``$expand`` can add its instance view."""
    found = _extension(emulator, request)
    body = extension_document(existing(emulator, request), found, emulator.now)
    if request.query.get("$expand", "").lower() == "instanceview":
        body["properties"] = {
            **mapping_in(body, "properties"),
            "instanceView": extension_view(emulator, found),
        }
    return Reply(200, body, indented=True)


def _extension(emulator: Emulator, request: Request) -> ExtensionRecord:
    record = existing(emulator, request)
    name = request.params["extension"]
    found = extensions.find(record, name, emulator.now)
    if found is None:
        raise resource_missing(VM, f"{record.name}/extensions/{name}", request.params["group"])
    return found


def list_all(emulator: Emulator, request: Request) -> Reply:
    """List the extensions of a VM."""
    record = existing(emulator, request)
    return Reply(200, {"value": extension_documents(emulator, record)}, indented=True)


def delete(emulator: Emulator, request: Request) -> Reply:
    """Start to remove an extension (202); 204 if it does not exist."""
    record = _vm(emulator, request)
    name = request.params["extension"]
    seconds = extensions.uninstall(emulator.world, record, name)
    if not seconds:
        return Reply(204)
    return accepted(emulator, request, start_timed_operation(emulator, record, seconds), status=202)


def _vm(emulator: Emulator, request: Request) -> InstanceRecord:
    record = existing(emulator, request)
    locks.check_write(emulator.world.locks(), record.id)
    if record.life.phase is Phase.DELETING:
        raise error_texts.marked_for_deletion("Update VM", record.name)
    return record


_ALL = (
    "/subscriptions/{subscription}/resourceGroups/{group}/providers/Microsoft.Compute"
    "/virtualMachines/{name}/extensions"
)
_ONE = f"{_ALL}/{{extension}}"

ROUTES = (
    Route("PUT", _ONE, put, ("UpdateVM",), call=Call.OPERATE),
    Route("PATCH", _ONE, change, ("UpdateVM",), call=Call.OPERATE),
    Route("GET", _ONE, get, ("LowCostGet",), call=Call.OBSERVE),
    Route("DELETE", _ONE, delete, ("UpdateVM",), call=Call.OPERATE),
    Route("GET", _ALL, list_all, ("LowCostGet",), call=Call.OBSERVE),
)
