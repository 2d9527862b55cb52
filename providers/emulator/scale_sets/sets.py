"""Microsoft.Compute/virtualMachineScaleSets: create, change, show, delete."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import ProvisioningState
from providers.documents import mapping_in
from providers.emulator.compute.machine_rules import check_fits_size, check_new_machine
from providers.emulator.compute.marketplace_rules import check_image
from providers.emulator.compute.vm_disks import is_windows
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import ArmError, entity_missing, resource_missing
from providers.emulator.http.ids import (
    check_group,
    check_writable,
    known_region,
    ref_in,
    same_location,
)
from providers.emulator.http.messages import Reply, timestamp
from providers.emulator.http.operations import Operation
from providers.emulator.http.preconditions import check_preconditions
from providers.emulator.http.routes import Route
from providers.emulator.scale_sets import upgrades
from providers.emulator.scale_sets.capacity import active_members, adjust, check_growth
from providers.emulator.scale_sets.set_bodies import (
    KIND,
    SetModel,
    current_model,
    model_of,
    set_document,
    set_state,
    store_model,
)
from providers.emulator.scale_sets.set_requests import wanted_set
from providers.errors import ProviderError
from providers.simulated.world import error_texts, locks
from providers.simulated.world.images import image_of
from providers.simulated.world.lifecycle import AZURE_STATES
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers import regions
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import ScaleSetRecord
    from providers.simulated.world.scenario import Scenario

# Recorded delays between status requests: 61 s for a creation, 37 s for a change.
_CREATE_POLL, _OTHER_POLL = 61.0, 37.0

# Assumed: seconds for a change of a scale set that affects no VM.
_UPDATE_SECONDS = (1.0, 3.0)
_REMEMBERED_SECONDS = 60.0


def put(emulator: Emulator, request: Request) -> Reply:
    """Create a scale set (201) or change it (200). Properties that the body omits do not change."""
    body = request.document()
    record = _record(emulator, request)
    etag = None if record is None else record.shown_etag
    check_preconditions(request, body, etag, ref_in(request, request.params["name"]).id)
    if record is None:
        return _created(emulator, request, body)
    if body.get("location") and not same_location(str(body["location"]), record.ref.location):
        raise error_texts.location_fixed(record.ref, str(body["location"]))
    return _changed(emulator, request, record, body)


def patch(emulator: Emulator, request: Request) -> Reply:
    """Change tags, capacity or properties of a scale set."""
    body = request.document()
    record = existing_set(emulator, request)
    check_preconditions(request, body, record.shown_etag, record.ref.id)
    return _changed(emulator, request, record, body)


def get(emulator: Emulator, request: Request) -> Reply:
    """Show a scale set. ``$expand`` can add its user data."""
    record = existing_set(emulator, request)
    body = set_document(emulator, record, request.api_version)
    profile = mapping_in(body, "properties").get("virtualMachineProfile")
    user_data = model_of(emulator, record).profile.get("userData")
    if (
        user_data
        and isinstance(profile, dict)
        and request.query.get("$expand", "").lower() == "userdata"
    ):
        profile["userData"] = user_data
    return Reply(200, body, indented=True)


def delete(emulator: Emulator, request: Request) -> Reply:
    """Start to delete a scale set (202); 204 if it does not exist, 409 if it has VMs that it did not create."""
    check_group(emulator, request)
    record = _record(emulator, request)
    if record is None:
        return Reply(204)
    members = emulator.world.vms.members(record.ref)
    has_only_own = all(upgrades.is_created_by(record, one) for one in members)
    if record.is_uniform or (members and has_only_own and model_of(emulator, record).profile):
        _delete_with_vms(emulator, record)
    else:
        emulator.region.delete_set(record.ref)
    operation = _start_operation(emulator, record, (record.key,), deletes=True)
    return replace(accepted(emulator, request, operation, status=202), charge=1)


def _delete_with_vms(emulator: Emulator, record: ScaleSetRecord) -> None:
    """Azure deletes a scale set together with the VMs that it has created."""
    world = emulator.world
    existing_locks = world.locks()
    for target in (record.ref.id, *(one.id for one in world.vms.members(record.ref))):
        locks.check_delete(existing_locks, target)
    # Not as a batch, which would cancel a running scale-in and could be canceled itself.
    for member in world.vms.members(record.ref):
        emulator.region.delete_one(record.ref, member.name)
    ends = (one.life.due or emulator.now for one in world.vms.members(record.ref))
    seconds = max(ends, default=emulator.now) - emulator.now + 1
    deleting = replace(world.sets[record.key], state=ProvisioningState.DELETING)
    world.store_set(deleting, (seconds, seconds))


def instance_view(emulator: Emulator, request: Request) -> Reply:
    """Count the VMs of a Uniform scale set by state. Azure refuses that for a Flexible one."""
    record = existing_set(emulator, request)
    if not record.is_uniform:
        raise not_for_flexible("instanceView.GET", record)
    members = emulator.world.vms.members(record.ref)
    states = Counter(AZURE_STATES[one.life.phase][0].value.lower() for one in members)
    summary = [{"code": f"ProvisioningState/{state}", "count": n} for state, n in states.items()]
    state = set_state(emulator, record).lower()
    status = {
        "code": f"ProvisioningState/{state}",
        "level": "Info",
        "displayStatus": "Provisioning succeeded" if state == "succeeded" else state.capitalize(),
        "time": timestamp(emulator.region.clock.at(record.created_at)),
    }
    body: dict[str, object] = {"virtualMachine": {"statusesSummary": summary}, "statuses": [status]}
    if mapping_in(model_of(emulator, record).properties, "automaticRepairsPolicy").get("enabled"):
        is_suspended = upgrades.note(emulator, record, "repairs").get("suspended")
        service = {
            "serviceName": "AutomaticRepairs",
            "serviceState": "Suspended" if is_suspended else "Running",
        }
        body["orchestrationServices"] = [service]
    return Reply(200, body, indented=True)


def not_for_flexible(operation: str, record: ScaleSetRecord) -> ArmError:
    """Flexible scale sets do not have this operation."""
    text = (
        f"Operation 'VirtualMachineScaleSets.{operation}' is not allowed on Virtual Machine Scale Set "
        f"'{record.ref.name}'."
    )
    return ArmError(409, "OperationNotAllowed", text)


def existing_set(emulator: Emulator, request: Request) -> ScaleSetRecord:
    """The scale set of a request. Raises ``ArmError`` with one of Azure's two kinds of 404."""
    check_group(emulator, request)
    record = _record(emulator, request)
    if record is not None:
        return record
    name = request.params["name"]
    if emulator.was_deleted_recently(ref_in(request, name).id, _REMEMBERED_SECONDS):
        raise entity_missing()
    raise resource_missing(KIND, name, request.params["group"])


def _record(emulator: Emulator, request: Request) -> ScaleSetRecord | None:
    return emulator.world.sets.get(ref_in(request, request.params["name"]).id.lower())


def _created(emulator: Emulator, request: Request, body: Mapping[str, object]) -> Reply:
    region = known_region(body.get("location"), "virtualMachineScaleSets")
    wanted = wanted_set(body, None, region)
    if wanted.request.zones and not region.zones:
        raise _no_zones(request, region)
    check_profile(emulator.region.scenario, wanted.model, SetModel())
    check_writable(emulator, request, region.location)
    ref = ref_in(request, request.params["name"], region.location)
    emulator.region.put_set(ref, wanted.request, etag=None)
    record = replace(emulator.world.sets[ref.id.lower()], is_uniform=wanted.is_uniform)
    emulator.world.sets[record.key] = record
    try:
        if wanted.model.profile:
            check_growth(emulator, record, wanted.model, wanted.model.capacity)
    except ProviderError, ArmError:
        # Azure checks the VMs before it creates the scale set, so nothing is created.
        del emulator.world.sets[record.key]
        raise
    store_model(emulator, record, wanted.model)
    keys = (record.key, *(adjust(emulator, record, wanted.model) if wanted.model.profile else ()))
    operation = _start_operation(emulator, record, keys)
    body = set_document(emulator, record, request.api_version)
    reply = accepted(emulator, request, operation, status=201, body=body)
    return replace(reply, charge=len(keys) - 1)


def _changed(
    emulator: Emulator, request: Request, record: ScaleSetRecord, body: Mapping[str, object]
) -> Reply:
    before = current_model(emulator, record)
    region = known_region(record.ref.location, "virtualMachineScaleSets")
    wanted = wanted_set(body, (record, before), region, is_patch=request.method == "PATCH")
    check_profile(emulator.region.scenario, wanted.model, before)
    grows = bool(wanted.model.profile) and wanted.model.capacity != before.capacity
    if grows:
        more = wanted.model.capacity - len(active_members(emulator, record))
        check_growth(emulator, record, wanted.model, more)
    emulator.region.put_set(record.ref, wanted.request, etag=record.shown_etag)
    record = emulator.world.sets[record.key]
    store_model(emulator, record, wanted.model)
    upgraded = upgrades.after_change(emulator, record, before)
    # The change has canceled a running scale-in, so the VMs are counted again.
    shrinks = wanted.model.capacity < len(active_members(emulator, record))
    keys = adjust(emulator, record, wanted.model) if wanted.model.profile else ()
    ends = (one.life.due for one in map(emulator.world.vms.get, (vm.key for vm in upgraded)) if one)
    seconds = max((end - emulator.now if end else upgrades.SECONDS for end in ends), default=0.0)
    operation = (
        _start_operation(emulator, record, keys, deletes=shrinks)
        if keys
        else _start_timed_operation(emulator, record, seconds)
    )
    document = set_document(emulator, record, request.api_version)
    properties = document["properties"]
    if isinstance(properties, dict) and properties["provisioningState"] == "Succeeded":
        properties["provisioningState"] = "Updating"
    reply = accepted(emulator, request, operation, status=200, body=document)
    return replace(reply, charge=len(keys))


def _no_zones(request: Request, region: regions.Region) -> ArmError:
    return ArmError(
        400,
        "ResourceTypeNotSupportAvailabilityZones",
        "The resource type 'virtualMachineScaleSets' does not support availability zones at location "
        f"'{region.location}' and api-version '{request.api_version}'.",
        gateway=True,
    )


def _start_operation(
    emulator: Emulator, record: ScaleSetRecord, keys: tuple[str, ...], *, deletes: bool = False
) -> Operation:
    creates = record.state is ProvisioningState.CREATING
    return emulator.operations.begin(
        Operation(
            name=emulator.new_guid(),
            subscription=record.ref.subscription,
            location=record.ref.location,
            target=record.ref.id,
            started=emulator.now,
            poll_seconds=_CREATE_POLL if creates else _OTHER_POLL,
            pending=keys,
            deletes=deletes,
        )
    )


def _start_timed_operation(emulator: Emulator, record: ScaleSetRecord, seconds: float) -> Operation:
    return emulator.operations.begin(
        Operation(
            name=emulator.new_guid(),
            subscription=record.ref.subscription,
            location=record.ref.location,
            target=record.ref.id,
            started=emulator.now,
            poll_seconds=_OTHER_POLL,
            due=emulator.now + seconds + emulator.world.rng.uniform(*_UPDATE_SECONDS),
        )
    )


_SET = (
    "/subscriptions/{subscription}/resourceGroups/{group}/providers/Microsoft.Compute"
    "/virtualMachineScaleSets/{name}"
)

ROUTES = (
    Route("PUT", _SET, put, ("CreateVMScaleSet",), call=Call.PUT_GROUP),
    Route("PATCH", _SET, patch, ("VMScaleSetActions",), call=Call.PUT_GROUP),
    Route("GET", _SET, get, ("GetVMScaleSet",), call=Call.OBSERVE),
    Route("DELETE", _SET, delete, ("DeleteVMScaleSet",), call=Call.DELETE_GROUP),
    Route("GET", f"{_SET}/instanceView", instance_view, ("HighCostGetVMScaleSet",)),
)


def check_profile(scenario: Scenario, model: SetModel, before: SetModel) -> None:
    """Raise ``ArmError`` if Azure would not create VMs from a new profile, or from what has changed in it."""
    if model.profile and not before.profile:
        check_new_machine(
            scenario,
            model.vm_size,
            model.profile,
            has_plan=bool(model.plan),
            windows=is_windows(model.profile),
        )
    elif (model.vm_size, model.profile) != (before.vm_size, before.profile):
        if image_of(model.profile) != image_of(before.profile):
            check_image(scenario, model.profile, has_plan=bool(model.plan))
        check_fits_size(model.vm_size, model.profile)
