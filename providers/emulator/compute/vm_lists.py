"""Lists of VMs: by resource group, subscription, location and scale set."""

from __future__ import annotations

from functools import partial
from heapq import merge
from operator import attrgetter
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.compute.vm_bodies import extension_documents, vm_document
from providers.emulator.compute.vm_views import instance_view, status_row
from providers.emulator.compute.vms import is_in_uniform_set
from providers.emulator.http.errors import ArmError, invalid_query_value
from providers.emulator.http.filters import parse_filter
from providers.emulator.http.ids import check_group, same_location, set_ref
from providers.emulator.http.messages import Reply
from providers.emulator.http.paging import paged, paged_rows
from providers.emulator.http.routes import Route
from providers.simulated.world.locks import covers
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.http.paging import Row
    from providers.simulated.world.records import InstanceRecord

_BY_SET = "virtualmachinescaleset/id"
# Azure does not document the page sizes of VM lists.
_PAGE_ROWS = 1000
_STATUS_PAGE_ROWS = 300


def in_group(emulator: Emulator, request: Request) -> Reply:
    """List the VMs of a resource group."""
    return _listed(emulator, request, check_group(emulator, request))


def in_subscription(emulator: Emulator, request: Request) -> Reply:
    """List the VMs of a subscription, or those in one of its locations."""
    return _listed(emulator, request, f"/subscriptions/{request.params['subscription']}")


def listed_after(emulator: Emulator, scope: str, after: str) -> Iterator[InstanceRecord]:
    """The VMs in a scope that a list shows now and whose keys follow ``after``, sorted by key."""
    world = emulator.world
    existing = (
        record
        for _, record in world.vms.scan(_own_id, f"{scope}/", after)
        if record.listed_from <= emulator.now
    )
    deleted = {
        key: recent.record
        for recent in world.recently_deleted
        if (key := recent.record.key) > after and covers(scope, key) and world.vms.get(key) is None
    }
    return merge(existing, map(deleted.__getitem__, sorted(deleted)), key=attrgetter("key"))


def _own_id(record: InstanceRecord) -> tuple[str]:
    return (record.id,)


def _listed(emulator: Emulator, request: Request, scope: str) -> Reply:
    wanted, location = _filter(request), request.params.get("location")

    def fits(record: InstanceRecord) -> bool:
        is_here = location is None or same_location(record.ref.location, location)
        return is_here and not is_in_uniform_set(emulator, record)

    if wanted is not None:
        ref = set_ref(wanted, "")
        # Recorded: if the scale set does not exist, the list is empty and there is no error.
        members = [] if ref is None else emulator.region.listed(ref)
        found = {one.key: one for one in members if covers(scope, one.key) and fits(one)}
        row = _row(emulator, request, by_set=True)
        return paged(emulator, request, list(found), lambda key: row(found[key]))
    if not any(map(fits, listed_after(emulator, scope, ""))):
        # Recorded: ARM itself answers with an empty list: compact, and without using Compute's rate limits.
        return Reply(200, {"value": []}, by_arm=True)
    build = _row(emulator, request, by_set=False)

    def rows_after(after: str) -> Iterator[Row]:
        records = filter(fits, listed_after(emulator, scope, after))
        return ((record.key, partial(build, record)) for record in records)

    size = _STATUS_PAGE_ROWS if _is_status_only(request) else _PAGE_ROWS
    return paged_rows(emulator, request, rows_after, usual=size)


def _is_status_only(request: Request) -> bool:
    return request.query.get("statusonly", "").lower() == "true"


def _filter(request: Request) -> str | None:
    found = parse_filter(request.query.get("$filter", ""))
    unknown = found.keys() - {_BY_SET}
    if unknown:
        text = f"The filter '{request.query['$filter']}' is not supported."
        raise ArmError(400, "InvalidParameter", text, target="$filter")
    return found.get(_BY_SET)


def _row(
    emulator: Emulator, request: Request, *, by_set: bool
) -> Callable[[InstanceRecord], dict[str, object]]:
    expand = request.query.get("$expand", "").lower()
    if expand not in {"", "instanceview"}:
        raise invalid_query_value("$expand", request.query["$expand"])
    if expand and not by_set and "group" in request.params:
        text = "The $expand query parameter can only be specified if a valid $filter option is specified."
        raise ArmError(400, "InvalidParameter", text, target="$expand")
    status_only = _is_status_only(request)

    def build(record: InstanceRecord) -> dict[str, object]:
        if status_only:
            return status_row(emulator, record)
        row = vm_document(emulator, record, request.api_version)
        if "resources" in row:
            # Recorded: lists contain only the ids of extensions.
            row["resources"] = [{"id": one["id"]} for one in extension_documents(emulator, record)]
        properties = row["properties"]
        if expand and isinstance(properties, dict):
            properties["instanceView"] = instance_view(emulator, record)
        return _with_upper_case_group(row) if by_set else row

    return build


def _with_upper_case_group(row: dict[str, object]) -> dict[str, object]:
    # Recorded: ids in the list of a scale set's VMs have the resource group in upper case.
    row["id"] = _upper_group(str(row["id"]))
    properties = row["properties"]
    if isinstance(properties, dict):
        scale_set_id = mapping_in(properties, "virtualMachineScaleSet").get("id")
        properties["virtualMachineScaleSet"] = {"id": _upper_group(str(scale_set_id))}
    return row


def _upper_group(resource_id: str) -> str:
    parts = resource_id.split("/")
    parts[4] = parts[4].upper()
    return "/".join(parts)


_OWN = "/subscriptions/{subscription}"
_VMS = "providers/Microsoft.Compute/virtualMachines"
_IN_LOCATION = f"{_OWN}/providers/Microsoft.Compute/locations/{{location}}/virtualMachines"

ROUTES = (
    Route(
        "GET",
        f"{_OWN}/resourceGroups/{{group}}/{_VMS}",
        in_group,
        ("HighCostGet",),
        call=Call.OBSERVE,
    ),
    Route("GET", f"{_OWN}/{_VMS}", in_subscription, ("HighCostGet",), call=Call.OBSERVE),
    Route("GET", _IN_LOCATION, in_subscription, ("HighCostGet",), call=Call.OBSERVE),
)
