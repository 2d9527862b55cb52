"""Microsoft.Compute/availabilitySets: create, change, show, list, delete. A VM joins one when it is created."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.errors import property_fixed, resource_missing
from providers.emulator.http.ids import check_group, check_writable, known_region, tags_in
from providers.emulator.http.messages import Reply
from providers.emulator.http.resource_rules import invalid
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_values import choice, merged, without_nulls
from providers.simulated.old_sets import members
from providers.simulated.world import error_texts, locks
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import InstanceRecord

KIND = "Microsoft.Compute/availabilitySets"
_FAULT_DOMAINS, _UPDATE_DOMAINS = "platformFaultDomainCount", "platformUpdateDomainCount"
_PROXIMITY = "proximityPlacementGroup"
_MAX_UPDATE_DOMAINS = 20


def put(emulator: Emulator, request: Request) -> Reply:
    """Create or replace an availability set (200). Its numbers of domains are fixed."""
    return _store(emulator, request, request.document())


def patch(emulator: Emulator, request: Request) -> Reply:
    """Change the tags, the SKU or the proximity placement group of an availability set."""
    before, body = existing(emulator, request), request.document()
    tags = tags_in(body)
    return _store(
        emulator,
        request,
        merged(before, without_nulls(body)) | ({} if tags is None else {"tags": tags}),
    )


def _store(emulator: Emulator, request: Request, body: Mapping[str, object]) -> Reply:
    set_id = _id(emulator, request)
    region = known_region(body.get("location"), "availabilitySets")
    check_writable(emulator, request, region.location)
    locks.check_write(emulator.world.locks(), set_id)
    before = emulator.documents.get(set_id) or {}
    sent = without_nulls(mapping_in(body, "properties"))
    sku = choice(mapping_in(body, "sku"), "name", "Aligned", "Classic", default="Classic")
    if sku == "Classic" and mapping_in(before, "sku").get("name") == "Aligned":
        raise error_texts.not_allowed(
            "Changing availability set SKU from 'Aligned' to 'Classic' is not allowed."
        )
    properties = _domain_counts(sent, mapping_in(before, "properties"), region.max_fault_domains)
    if mapping_in(sent, _PROXIMITY).get("id"):
        properties[_PROXIMITY] = sent[_PROXIMITY]
    document = {
        "name": request.params["name"],
        "id": set_id,
        "type": KIND,
        "location": region.location,
        "tags": tags_in(body) or {},
        "properties": properties,
        "sku": {"name": sku},
    }
    return Reply(200, _shown(emulator, emulator.documents.put(set_id, document)))


def _domain_counts(
    sent: Mapping[str, object], before: Mapping[str, object], most: int
) -> dict[str, object]:
    counts: dict[str, object] = {}
    for name, default, limit in (
        (_UPDATE_DOMAINS, 5, _MAX_UPDATE_DOMAINS),
        (_FAULT_DOMAINS, most, most),
    ):
        value = sent.get(name, before.get(name, default))
        if not str(value).isdecimal():
            raise invalid(name, f"The value '{value}' is not a number.")
        count = counts[name] = int(str(value))
        if count != before.get(name, count):
            raise property_fixed(name)
        if not 1 <= count <= limit:
            what = "fault" if name == _FAULT_DOMAINS else "update"
            raise invalid(
                name,
                f"The specified {what} domain count {count} must fall in the range 1 to {limit}.",
            )
    return counts


def place(emulator: Emulator, vm: InstanceRecord) -> None:
    """Give a new VM the fault domain and the update domain of its availability set that have the fewest VMs."""
    set_id = str(mapping_in(vm.document, "availabilitySet").get("id"))
    counts = mapping_in(emulator.documents.get(set_id) or {}, "properties")
    if _FAULT_DOMAINS not in counts:
        return
    others = [domains_of(emulator, one) for one in members(emulator.world, set_id)]
    domains = {}
    for name in (_FAULT_DOMAINS, _UPDATE_DOMAINS):
        used = Counter(one.get(name.removesuffix("Count")) for one in others)
        domains[name.removesuffix("Count")] = min(
            range(int(str(counts[name]))), key=used.__getitem__
        )
    emulator.documents.put(f"{vm.id}/evenkeel/domains", domains)


def domains_of(emulator: Emulator, vm: InstanceRecord) -> dict[str, object]:
    """The fault domain and the update domain of a VM, as in its instance view; empty outside an availability set."""
    is_member = "availabilitySet" in vm.document
    return (emulator.documents.get(f"{vm.id}/evenkeel/domains") if is_member else None) or {}


def get(emulator: Emulator, request: Request) -> Reply:
    """Show an availability set with the ids of its VMs."""
    return Reply(200, _shown(emulator, existing(emulator, request)), indented=True)


def delete(emulator: Emulator, request: Request) -> Reply:
    """Delete an availability set (200); 204 if it does not exist, 409 if it has VMs."""
    set_id = _id(emulator, request)
    if emulator.documents.get(set_id) is None:
        return Reply(204)
    locks.check_delete(emulator.world.locks(), set_id)
    if members(emulator.world, set_id):
        raise error_texts.not_allowed(
            f"Availability Set '{request.params['name']}' cannot be deleted. Before deleting an Availability Set please "
            "ensure that it does not contain any VM."
        )
    emulator.documents.delete(set_id)
    return Reply(200)


def listed(emulator: Emulator, request: Request) -> Reply:
    """List the availability sets of a resource group or subscription."""
    is_group = "group" in request.params
    scope = check_group(emulator, request) if is_group else _OWN.format(**request.params)
    found = emulator.documents.inside(scope, KIND)
    return Reply(200, {"value": [_shown(emulator, one) for one in found]})


def _id(emulator: Emulator, request: Request) -> str:
    return f"{check_group(emulator, request)}/providers/{KIND}/{request.params['name']}"


def existing(emulator: Emulator, request: Request) -> dict[str, object]:
    """The stored document of a request's availability set. Raises ``ArmError`` (404)."""
    found = emulator.documents.get(_id(emulator, request))
    if found is None:
        raise resource_missing(KIND, request.params["name"], request.params["group"])
    return found


def _shown(emulator: Emulator, document: Mapping[str, object]) -> dict[str, object]:
    # Azure writes the names of the VMs in upper case here.
    vms = [
        {"id": one.ref.instance_id(one.name.upper())}
        for one in members(emulator.world, str(document["id"]))
    ]
    return {
        **document,
        "properties": {**mapping_in(document, "properties"), "virtualMachines": vms},
    }


_OWN = "/subscriptions/{subscription}"
_IN_GROUP = f"{_OWN}/resourceGroups/{{group}}/providers/{KIND}"

ROUTES = (
    Route("PUT", f"{_IN_GROUP}/{{name}}", put),
    Route("PATCH", f"{_IN_GROUP}/{{name}}", patch),
    Route("GET", f"{_IN_GROUP}/{{name}}", get, call=Call.OBSERVE),
    Route("DELETE", f"{_IN_GROUP}/{{name}}", delete),
    Route("GET", _IN_GROUP, listed),
    Route("GET", f"{_OWN}/providers/{KIND}", listed),
)
