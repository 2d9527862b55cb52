"""VMs of a scale set: batch deletion and lists; and lists of scale sets."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.emulator.compute.vm_bodies import etag_of
from providers.emulator.compute.vms import shorten_deletion, start_timed_operation
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import required
from providers.emulator.http.ids import check_group, same_location
from providers.emulator.http.messages import Reply
from providers.emulator.http.operations import Operation
from providers.emulator.http.paging import paged
from providers.emulator.http.routes import Route
from providers.emulator.scale_sets import uniform_vms
from providers.emulator.scale_sets.capacity import active_members
from providers.emulator.scale_sets.set_bodies import KIND, model_of, set_document, store_model
from providers.emulator.scale_sets.sets import existing_set, not_for_flexible
from providers.simulated.old_sets import vm_id
from providers.simulated.world.locks import check_delete, covers
from providers.simulated.world.scale_sets import MAX_MEMBERS
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Callable

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import InstanceRecord, ScaleSetRecord

_BATCH_POLL = 30.0
# Recorded: pages have 120 VMs.
_MEMBERS_A_PAGE = 120


def delete_members(emulator: Emulator, request: Request) -> Reply:
    """Start to delete the named VMs as one batch (202). ``["*"]`` means all VMs."""
    record = existing_set(emulator, request)
    listed = request.document().get("instanceIds")
    if not isinstance(listed, list) or not listed:
        raise required("instanceIds")
    return _delete(emulator, request, record, [str(name) for name in listed])


def delete_member(emulator: Emulator, request: Request) -> Reply:
    """Start to delete one VM (202)."""
    vm, record = uniform_vms.existing_vm(emulator, request), existing_set(emulator, request)
    check_delete(emulator.world.locks(), vm_id(vm) if record.is_uniform else vm.id)
    return _delete(emulator, request, record, [request.params["member"]])


def _delete(
    emulator: Emulator, request: Request, record: ScaleSetRecord, names: list[str]
) -> Reply:
    if record.is_uniform:
        uniform_vms.check_numbers(emulator, record, names)
        names = [one.name for one in uniform_vms.chosen(emulator, record, names)]
    existing = active_members(emulator, record)
    if names == ["*"]:
        names = [member.name for member in existing]
    wanted = {name.casefold() for name in names}
    victims = [member for member in existing if member.name.casefold() in wanted]
    # For a scale set without VMs, ``["*"]`` succeeds. The region would refuse an empty list.
    if names:
        emulator.region.delete_members(record.ref, names)
    if request.query.get("forcedeletion", "").lower() == "true":
        for victim in victims:
            shorten_deletion(emulator, victim)
    _reduce_capacity(emulator, record, len(victims))
    operation = _start_operation(emulator, record, victims)
    reply = accepted(emulator, request, operation, status=202)
    return replace(reply, charge=len(victims))


def members(emulator: Emulator, request: Request) -> Reply:
    """List the VMs. For a Flexible scale set, Azure does not show their properties here."""
    record = existing_set(emulator, request)
    if request.query.get("$expand") and not record.is_uniform:
        raise not_for_flexible("virtualMachines.GET", record)
    found = {member.key: member for member in emulator.region.listed(record.ref)}
    return paged(
        emulator,
        request,
        list(found),
        lambda key: (
            uniform_vms.document(emulator, request, found[key])
            if record.is_uniform
            else _row(record, found[key])
        ),
        usual=_MEMBERS_A_PAGE,
    )


def member(emulator: Emulator, request: Request) -> Reply:
    """Show one VM, of a Flexible scale set without its properties."""
    return Reply(
        200, _document(emulator, request, uniform_vms.existing_vm(emulator, request)), indented=True
    )


def put_member(emulator: Emulator, request: Request) -> Reply:
    """Change the instance protection or the data disks of a VM."""
    vm = uniform_vms.change(emulator, request)
    body = _document(emulator, request, vm) | {"etag": etag_of(vm)}
    return accepted(
        emulator, request, start_timed_operation(emulator, vm, 0.0), status=200, body=body
    )


def _document(emulator: Emulator, request: Request, vm: InstanceRecord) -> dict[str, object]:
    record = existing_set(emulator, request)
    if record.is_uniform:
        return uniform_vms.document(emulator, request, vm)
    properties = uniform_vms.protection(emulator, vm)
    return _row(record, vm) | ({"properties": properties} if properties else {})


def sizes(emulator: Emulator, request: Request) -> Reply:
    """List the VM size of the scale set, with its possible capacity."""
    record = existing_set(emulator, request)
    size = model_of(emulator, record).size
    capacity = {
        "minimum": 0,
        "maximum": MAX_MEMBERS,
        "defaultCapacity": 1,
        "scaleType": "Automatic",
    }
    row = {
        "resourceType": KIND,
        "sku": {"name": size, "tier": size.partition("_")[0]},
        "capacity": capacity,
    }
    return Reply(200, {"value": [row] if size else []}, indented=True)


def sets_in_group(emulator: Emulator, request: Request) -> Reply:
    """List the scale sets of a resource group."""
    scope = check_group(emulator, request)
    return _sets(emulator, request, lambda record: covers(scope, record.key))


def sets_in_subscription(emulator: Emulator, request: Request) -> Reply:
    """List the scale sets of a subscription."""
    scope = f"/subscriptions/{request.params['subscription']}"
    return _sets(emulator, request, lambda record: covers(scope, record.key))


def sets_in_location(emulator: Emulator, request: Request) -> Reply:
    """List the scale sets of a subscription in one location."""
    scope, region = f"/subscriptions/{request.params['subscription']}", request.params["location"]
    return _sets(
        emulator,
        request,
        lambda record: covers(scope, record.key) and same_location(record.ref.location, region),
    )


def _sets(emulator: Emulator, request: Request, fits: Callable[[ScaleSetRecord], bool]) -> Reply:
    found = {record.key: record for record in emulator.world.sets.values() if fits(record)}
    if not found:
        return Reply(200, {"value": []}, by_arm=True)
    return paged(
        emulator,
        request,
        list(found),
        lambda key: set_document(emulator, found[key], request.api_version),
    )


def _row(record: ScaleSetRecord, member: InstanceRecord) -> dict[str, object]:
    # Recorded for a regional VM: the list contains null.
    return {
        "name": member.name,
        "id": f"{record.ref.id}/virtualMachines/{member.name}",
        "type": f"{KIND}/virtualMachines",
        "location": record.ref.location,
        "instanceId": member.name,
        "zones": [member.zone],
    }


def _reduce_capacity(emulator: Emulator, record: ScaleSetRecord, deleted: int) -> None:
    model = model_of(emulator, record)
    if model.profile:
        remaining = max(0, model.capacity - deleted)
        store_model(emulator, record, replace(model, capacity=remaining))


def _start_operation(
    emulator: Emulator, record: ScaleSetRecord, victims: list[InstanceRecord]
) -> Operation:
    operation = Operation(
        name=emulator.new_guid(),
        subscription=record.ref.subscription,
        location=record.ref.location,
        target=record.ref.id,
        started=emulator.now,
        poll_seconds=_BATCH_POLL,
        pending=tuple(victim.key for victim in victims),
        deletes=True,
    )
    if not victims:
        operation = replace(operation, due=emulator.now)
    return emulator.operations.begin(operation)


_OWN = "/subscriptions/{subscription}"
_SETS = "providers/Microsoft.Compute/virtualMachineScaleSets"
_SET = f"{_OWN}/resourceGroups/{{group}}/{_SETS}/{{name}}"
_VIEWS = ("HighCostGetVMScaleSet", "VMScaleSetVMViews")
_LIST = ("ListVMScaleSets",)

ROUTES = (
    *uniform_vms.ROUTES,
    Route(
        "PUT",
        f"{_SET}/virtualMachines/{{member}}",
        put_member,
        ("VMScaleSetActions",),
        call=Call.OPERATE,
    ),
    Route(
        "DELETE",
        f"{_SET}/virtualMachines/{{member}}",
        delete_member,
        ("VMScaleSetActions",),
        call=Call.DELETE,
    ),
    Route("POST", f"{_SET}/delete", delete_members, ("VMScaleSetBatchDelete",), call=Call.DELETE),
    Route("GET", f"{_SET}/virtualMachines", members, _VIEWS, call=Call.OBSERVE),
    Route(
        "GET",
        f"{_SET}/virtualMachines/{{member}}",
        member,
        ("GetVMScaleSetVM", "VMScaleSetVMViews"),
        call=Call.OBSERVE,
    ),
    Route("GET", f"{_SET}/skus", sizes, ("GetVMScaleSet",)),
    Route(
        "GET",
        f"{_OWN}/resourceGroups/{{group}}/{_SETS}",
        sets_in_group,
        _LIST,
        call=Call.OBSERVE,
    ),
    Route("GET", f"{_OWN}/{_SETS}", sets_in_subscription, _LIST, call=Call.OBSERVE),
    Route(
        "GET",
        f"{_OWN}/providers/Microsoft.Compute/locations/{{location}}/virtualMachineScaleSets",
        sets_in_location,
        _LIST,
        call=Call.OBSERVE,
    ),
)
