"""The extensions in the profile of a scale set, as resources. Recorded: ``Test_Compute_VMSS_20201201_CRUD``."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import (
    entity_missing,
    required,
)
from providers.emulator.http.ids import check_group
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_handlers import parent_missing, start_operation
from providers.emulator.http.stored_lookup import GROUP
from providers.emulator.http.stored_values import without_nulls
from providers.emulator.scale_sets import upgrades
from providers.emulator.scale_sets.set_bodies import KIND, model_of, store_model
from providers.simulated.world import error_texts, locks
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import ScaleSetRecord


def put(emulator: Emulator, request: Request) -> Reply:
    """Add an extension to the profile (201) or change it (200). A PATCH keeps the other properties."""
    record, name = _parent(emulator, request), request.params["extension"]
    locks.check_write(emulator.world.locks(), request.path)
    rows = _rows(emulator, record)
    is_new = name.lower() not in rows
    kept = (
        mapping_in(_existing(emulator, request), "properties") if request.method == "PATCH" else {}
    )
    properties = {**kept, **without_nulls(mapping_in(request.document(), "properties"))}
    properties.pop("provisioningState", None)
    for parameter in ("publisher", "type"):
        if not properties.get(parameter):
            raise required(parameter)
    row = {"name": name, "properties": {"autoUpgradeMinorVersion": False, **properties}}
    body = _shown(record, row, "Creating" if is_new else "Updating")
    return _store(emulator, request, rows | {name.lower(): row}, 201 if is_new else 200, body)


def get(emulator: Emulator, request: Request) -> Reply:
    """Show an extension."""
    return Reply(
        200, _shown(_parent(emulator, request), _existing(emulator, request)), indented=True
    )


def list_all(emulator: Emulator, request: Request) -> Reply:
    """List the extensions."""
    record = _parent(emulator, request)
    return Reply(
        200,
        {"value": [_shown(record, row) for row in _rows(emulator, record).values()]},
        indented=True,
    )


def delete(emulator: Emulator, request: Request) -> Reply:
    """Remove an extension from the profile (202); 204 if it does not exist."""
    rows = _rows(emulator, _parent(emulator, request))
    locks.check_delete(emulator.world.locks(), request.path)
    if rows.pop(request.params["extension"].lower(), None) is None:
        return Reply(204)
    return _store(emulator, request, rows, 202, None)


def _parent(emulator: Emulator, request: Request) -> ScaleSetRecord:
    set_id = f"{check_group(emulator, request)}/providers/{KIND}/{request.params['name']}"
    record = emulator.world.sets.get(set_id.lower())
    if record is None:
        raise parent_missing(request, f"{KIND}/extensions", set_id)
    return record


def _rows(emulator: Emulator, record: ScaleSetRecord) -> dict[str, Mapping[str, object]]:
    profile = mapping_in(model_of(emulator, record).profile, "extensionProfile")
    return {str(row.get("name")).lower(): row for row in mappings_in(profile, "extensions")}


def _existing(emulator: Emulator, request: Request) -> Mapping[str, object]:
    found = _rows(emulator, _parent(emulator, request)).get(request.params["extension"].lower())
    if found is None:
        raise entity_missing()
    return found


def _store(
    emulator: Emulator,
    request: Request,
    rows: Mapping[str, Mapping[str, object]],
    status: int,
    body: object,
) -> Reply:
    record = _parent(emulator, request)
    before = model_of(emulator, record)
    if not before.profile:
        raise error_texts.not_allowed(
            f"The Virtual Machine Scale Set '{record.ref.name}' has no virtualMachineProfile. Install the extension on its VMs."
        )
    extensions = {
        **mapping_in(before.profile, "extensionProfile"),
        "extensions": list(rows.values()),
    }
    store_model(
        emulator,
        record,
        replace(before, profile={**before.profile, "extensionProfile": extensions}),
    )
    emulator.world.sets[record.key] = replace(record, etag=record.etag + 1)
    upgrades.after_change(emulator, record, before)
    target = {"id": record.ref.id, "location": record.ref.location}
    operation = start_operation(emulator, request, target, upgrades.SECONDS)
    return accepted(emulator, request, operation, status=status, body=body)


def _shown(
    record: ScaleSetRecord, row: Mapping[str, object], state: str = "Succeeded"
) -> dict[str, object]:
    properties = {"settings": {}, **mapping_in(row, "properties"), "provisioningState": state}
    properties.pop("protectedSettings", None)
    return {
        "name": row.get("name"),
        "id": f"{record.ref.id}/extensions/{row.get('name')}",
        "type": f"{KIND}/extensions",
        "properties": properties,
    }


_ALL = f"{GROUP}/providers/{KIND}/{{name}}/extensions"
_ONE = f"{_ALL}/{{extension}}"

ROUTES = (
    Route("PUT", _ONE, put, ("VMScaleSetActions",), call=Call.PUT_GROUP),
    Route("PATCH", _ONE, put, ("VMScaleSetActions",), call=Call.PUT_GROUP),
    Route("DELETE", _ONE, delete, ("VMScaleSetActions",), call=Call.PUT_GROUP),
    Route("GET", _ONE, get, ("GetVMScaleSet",), call=Call.OBSERVE),
    Route("GET", _ALL, list_all, ("GetVMScaleSet",), call=Call.OBSERVE),
)
