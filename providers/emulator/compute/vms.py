"""Microsoft.Compute/virtualMachines: create, change, show, list, delete."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.emulator.compute import availability_sets, image_sources
from providers.emulator.compute.disk_attaching import Place, hand_over, with_checked_disks
from providers.emulator.compute.machine_rules import check_architecture, check_new_machine
from providers.emulator.compute.vm_bodies import KIND, etag_of, vm_document
from providers.emulator.compute.vm_changes import store, updated_vm
from providers.emulator.compute.vm_disks import is_windows
from providers.emulator.compute.vm_nics import check_nics
from providers.emulator.compute.vm_requests import creation_of, wanted_vm
from providers.emulator.compute.vm_views import instance_view
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import (
    ArmError,
    entity_missing,
    invalid_query_value,
    resource_missing,
)
from providers.emulator.http.ids import (
    check_group,
    check_writable,
    known_region,
    ref_in,
    same_location,
    set_ref,
)
from providers.emulator.http.messages import Reply
from providers.emulator.http.operations import Operation
from providers.emulator.http.preconditions import check_preconditions
from providers.emulator.http.resource_rules import check_compute_name, check_zones
from providers.emulator.http.routes import Route
from providers.emulator.network.usage import check_nics_free
from providers.simulated.world import error_texts
from providers.simulated.world.records import CurrentPhase
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from providers import regions
    from providers.base import ScaleSetRef
    from providers.emulator.compute.vm_requests import WantedVm
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import InstanceRecord, Problem

# Recorded delays between status requests: 35 s for a creation, 30 s for everything else.
_CREATE_POLL, _OTHER_POLL = 35.0, 30.0

# Assumed: seconds for a change of properties and for a forced deletion.
_UPDATE_SECONDS = (2.0, 6.0)
_FORCED_SECONDS = (3.0, 8.0)

# Assumed: seconds during which Compute answers for a deleted VM, before ARM does. Both answers are recorded.
_REMEMBERED_SECONDS = 60.0

_LONGEST_NAME = 64


def put(emulator: Emulator, request: Request) -> Reply:
    """Create a VM (201) or change it (200)."""
    body = request.document()
    wanted = wanted_vm(body)
    record = _record(emulator, request)
    etag = None if record is None else etag_of(record)
    resource_id = ref_in(request).instance_id(request.params["name"])
    check_preconditions(request, body, etag, resource_id)
    if record is None:
        return _created(emulator, request, wanted)
    return _changed(emulator, request, record, wanted)


def patch(emulator: Emulator, request: Request) -> Reply:
    """Change properties of a VM. If the body has tags, they replace all tags."""
    body = request.document()
    record = existing(emulator, request)
    check_preconditions(request, body, etag_of(record), record.id)
    return _changed(emulator, request, record, wanted_vm(body))


def get(emulator: Emulator, request: Request) -> Reply:
    """Show a VM. ``$expand`` adds its instance view or user data."""
    record = existing(emulator, request)
    expand = request.query.get("$expand", "").lower()
    wanted = {part.strip() for part in expand.split(",") if part.strip()}
    if wanted - {"instanceview", "userdata", "resiliencyview"}:
        raise invalid_query_value("$expand", request.query["$expand"])
    body = vm_document(emulator, record, request.api_version, user_data="userdata" in wanted)
    if "instanceview" in wanted:
        properties = body["properties"]
        if isinstance(properties, dict):
            properties["instanceView"] = instance_view(emulator, record)
    return Reply(200, body, indented=True)


def view(emulator: Emulator, request: Request) -> Reply:
    """Show the instance view of a VM."""
    return Reply(200, instance_view(emulator, existing(emulator, request)), indented=True)


def delete(emulator: Emulator, request: Request) -> Reply:
    """Start to delete a VM (202); 204 if it does not exist, 409 under a lock."""
    check_group(emulator, request)
    record = _record(emulator, request)
    if record is None:
        return Reply(204)
    emulator.region.delete_one(record.ref, record.name)
    if request.query.get("forcedeletion", "").lower() == "true":
        shorten_deletion(emulator, record)
    operation = start_operation(emulator, record, deletes=True)
    return accepted(emulator, request, operation, status=202)


def shorten_deletion(emulator: Emulator, record: InstanceRecord) -> None:
    """Shorten a running deletion, as with ``forceDeletion``, which does not shut down the guest."""
    world = emulator.world
    deleting = world.vms.get(record.key)
    if deleting is None or deleting.life.due is None:
        return
    due = min(deleting.life.due, emulator.now + world.rng.uniform(*_FORCED_SECONDS))
    world.store(replace(deleting, life=CurrentPhase(deleting.life.phase, due, deleting.life.turn)))


def start_operation(
    emulator: Emulator,
    record: InstanceRecord,
    *,
    deletes: bool = False,
    creates: bool = False,
    result: object = None,
) -> Operation:
    """Start an operation that ends when the region reports that the VM has reached its next stable phase."""
    return emulator.operations.begin(
        Operation(
            name=emulator.new_guid(),
            subscription=record.ref.subscription,
            location=record.ref.location,
            target=record.id,
            started=emulator.now,
            poll_seconds=_CREATE_POLL if creates else _OTHER_POLL,
            pending=(record.key,),
            deletes=deletes,
            result=result,
        )
    )


def start_timed_operation(
    emulator: Emulator,
    record: InstanceRecord,
    seconds: float,
    problem: Problem | None = None,
    result: object = None,
) -> Operation:
    """Start an operation that ends after this many seconds, with an error if ``problem`` is set."""
    return emulator.operations.begin(
        Operation(
            name=emulator.new_guid(),
            subscription=record.ref.subscription,
            location=record.ref.location,
            target=record.id,
            started=emulator.now,
            poll_seconds=_OTHER_POLL,
            due=emulator.now + seconds,
            code=problem.code if problem else "",
            message=problem.message if problem else "",
            result=result,
        )
    )


def existing(emulator: Emulator, request: Request) -> InstanceRecord:
    """The VM of a request. Raises ``ArmError`` with one of Azure's two kinds of 404."""
    check_group(emulator, request)
    record = _record(emulator, request)
    if record is not None:
        return record
    name, group = request.params["name"], request.params["group"]
    resource_id = ref_in(request).instance_id(name)
    if emulator.was_deleted_recently(resource_id, _REMEMBERED_SECONDS):
        raise entity_missing()
    raise resource_missing(KIND, name, group)


def _record(emulator: Emulator, request: Request) -> InstanceRecord | None:
    found = emulator.world.vms.find(ref_in(request), request.params["name"])
    return None if found is None or is_in_uniform_set(emulator, found) else found


def is_in_uniform_set(emulator: Emulator, record: InstanceRecord) -> bool:
    """Whether a VM exists only below its scale set, and is no resource of its own."""
    scale_set = emulator.world.sets.get(record.ref.id.lower())
    return scale_set is not None and scale_set.is_uniform


def _created(emulator: Emulator, request: Request, wanted: WantedVm) -> Reply:
    region = known_region(wanted.location, "virtualMachines")
    _check_zone(request, wanted, region)
    check_writable(emulator, request, region.location)
    content = image_sources.content_for(emulator, wanted.document, region.location)
    wanted = replace(wanted, document=image_sources.with_content(wanted.document, content))
    creation = creation_of(request.params["name"], _checked(emulator, request, wanted, region))
    check_architecture(creation.size, content.architecture if content else None)
    ref = _set_for(emulator, request, wanted, region.location)
    if ref is None:
        ref = ref_in(request, "", region.location)
        emulator.region.create_standalone(ref, creation)
    elif (scale_set := emulator.world.sets.get(ref.id.lower())) and scale_set.is_uniform:
        raise error_texts.not_allowed(
            f"A Virtual Machine cannot be added to '{ref.name}', which has Uniform orchestration."
        )
    else:
        emulator.region.create(ref, creation)
    image_sources.record_version(emulator, ref.instance_id(creation.name), content)
    record = existing(emulator, request)
    availability_sets.place(emulator, record)
    hand_over(emulator, None, record)
    _store_extra(emulator, record, wanted)
    operation = start_operation(emulator, record, creates=True)
    body = vm_document(emulator, record, request.api_version)
    return accepted(emulator, request, operation, status=201, body=body)


def _checked(
    emulator: Emulator, request: Request, wanted: WantedVm, region: regions.Region
) -> WantedVm:
    """The request for a new VM, completed from the disks that it names. Raises what Azure refuses."""
    ref, name = ref_in(request, "", region.location), request.params["name"]
    check_compute_name(name, "vmName", _LONGEST_NAME)
    check_zones(ref.instance_id(name), [wanted.zone] if wanted.zone else [], region)
    document = with_checked_disks(emulator, Place(ref, wanted.zone), wanted.document)
    check_new_machine(
        emulator.region.scenario,
        wanted.size,
        document,
        has_plan="plan" in document,
        windows=is_windows(document),
    )
    check_nics(emulator, ref.instance_id(name), region.location, document)
    check_nics_free(emulator, document, ref.instance_id(name))
    return replace(wanted, document=document)


def _store_extra(emulator: Emulator, record: InstanceRecord, wanted: WantedVm) -> None:
    extra: dict[str, object] = {}
    if wanted.tags is not None:
        extra["tagged"] = True
    if wanted.priority is not None:
        extra["priority"] = wanted.priority.value
    if wanted.identity is not None:
        extra["identity"] = {"type": wanted.identity.get("type", "")}
    before = emulator.documents.get(record.id) or {}
    if extra or before:
        emulator.documents.put(record.id, before | extra)


def _set_for(
    emulator: Emulator, request: Request, wanted: WantedVm, location: str
) -> ScaleSetRef | None:
    if not wanted.scale_set:
        return None
    ref = set_ref(wanted.scale_set, location)
    if ref is None:
        raise error_texts.set_missing(wanted.scale_set)
    if ref.resource_group_id.lower() != ref_in(request).resource_group_id.lower():
        raise error_texts.invalid(
            f"The Virtual Machine '{request.params['name']}' and the Virtual Machine Scale Set '{ref.id}' "
            "must be in the same resource group."
        )
    scale_set = emulator.world.sets.get(ref.id.lower())
    if scale_set is not None and not same_location(scale_set.ref.location, location):
        # "Attach or detach a Virtual Machine to or from a Virtual Machine Scale Set". The text is assumed.
        raise error_texts.invalid(
            f"The Virtual Machine '{request.params['name']}' in '{location}' and the Virtual Machine Scale Set "
            f"'{ref.id}' in '{scale_set.ref.location}' must be in the same region."
        )
    return ref


def _changed(
    emulator: Emulator, request: Request, record: InstanceRecord, wanted: WantedVm
) -> Reply:
    newer = updated_vm(emulator, record, wanted)
    _store_extra(emulator, record, wanted)
    if newer is None:
        # Recorded: the etag changes, the body has the state Updating, and there is no operation.
        stored = emulator.world.store(replace(record, etag=record.etag + 1))
        body = _updating(vm_document(emulator, stored, request.api_version))
        return Reply(200, body, indented=True)
    stored = store(emulator, record, newer)
    seconds = emulator.world.rng.uniform(*_UPDATE_SECONDS)
    operation = start_timed_operation(emulator, stored, seconds)
    body = _updating(vm_document(emulator, stored, request.api_version))
    return accepted(emulator, request, operation, status=200, body=body)


def _updating(body: dict[str, object]) -> dict[str, object]:
    properties = body["properties"]
    if isinstance(properties, dict) and properties["provisioningState"] == "Succeeded":
        properties["provisioningState"] = "Updating"
    return body


def _check_zone(request: Request, wanted: WantedVm, region: regions.Region) -> None:
    if wanted.zone is None or region.zones:
        return
    raise ArmError(
        400,
        "ResourceTypeNotSupportAvailabilityZones",
        f"The resource type 'virtualMachines' does not support availability zones at location "
        f"'{region.location}' and api-version '{request.api_version}'.",
        gateway=True,
    )


_VM = (
    "/subscriptions/{subscription}/resourceGroups/{group}/providers/Microsoft.Compute"
    "/virtualMachines/{name}"
)

ROUTES = (
    Route("PUT", _VM, put, ("PutVM",), call=Call.CREATE),
    Route("PATCH", _VM, patch, ("UpdateVM",), call=Call.OPERATE),
    Route("GET", _VM, get, ("LowCostGet",), call=Call.OBSERVE),
    Route("DELETE", _VM, delete, ("DeleteVM",), call=Call.DELETE),
    Route("GET", f"{_VM}/instanceView", view, ("LowCostGet",), call=Call.OBSERVE),
)
