"""Associations of VMs with data collection rules (Monitor REST API 2023-03-11). The rules themselves cannot be edited."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.companions import RULES, is_id_of
from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.ids import ref_in
from providers.emulator.http.messages import Reply
from providers.emulator.http.paging import paged
from providers.emulator.http.routes import Route
from providers.simulated import data_collection
from providers.simulated.data_collection import INFIX

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_GROUP = "/subscriptions/{subscription}/resourceGroups/{group}/providers"
_ASSOCIATION = f"{_GROUP}/Microsoft.Compute/virtualMachines/{{vm}}{INFIX}{{association}}"

RULE_ASSOCIATIONS_ACTION = f"{RULES}/associations/read"
"""The permission that the path of a rule's list implies. It is not known whether Azure has it."""


def list_associations(emulator: Emulator, request: Request) -> Reply:
    """List the associations of a rule."""
    rule = f"{ref_in(request).resource_group_id}/providers/{RULES}/{request.params['rule']}"
    found = data_collection.associations(emulator.world, rule)
    ids = [f"{one.vm}{INFIX}{one.name}" for one in found]
    return paged(emulator, request, ids, lambda one: _document(one, rule))


def list_of_resource(emulator: Emulator, request: Request) -> Reply:
    """List the associations of a VM or a scale set."""
    owner = "/".join(
        (
            ref_in(request).resource_group_id,
            "providers/Microsoft.Compute",
            request.params["kind"],
            request.params["name"],
        )
    )
    rules = data_collection.rules_of(emulator.world, owner)
    return paged(emulator, request, list(rules), lambda one: _document(one, rules[one]))


def put_association(emulator: Emulator, request: Request) -> Reply:
    """Associate a VM with a rule."""
    rule = str(mapping_in(request.document(), "properties").get("dataCollectionRuleId"))
    if not is_id_of(RULES, rule):
        raise ArmError(400, "InvalidPayload", "dataCollectionRuleId is not the id of a rule.")
    vm, name = ref_in(request).instance_id(request.params["vm"]), request.params["association"]
    is_new = f"{vm}{INFIX}{name}".lower() not in emulator.world.documents
    data_collection.associate(emulator.world, vm, name, rule)
    return Reply(201 if is_new else 200, _document(f"{vm}{INFIX}{name}", rule))


def delete_association(emulator: Emulator, request: Request) -> Reply:
    """Delete an association."""
    vm = ref_in(request).instance_id(request.params["vm"])
    existed = data_collection.dissociate(emulator.world, vm, request.params["association"])
    return Reply(200 if existed else 204)


def _document(association: str, rule: str) -> dict[str, object]:
    return {
        "id": association,
        "name": association.rpartition("/")[2],
        "type": "Microsoft.Insights/dataCollectionRuleAssociations",
        "properties": {"dataCollectionRuleId": rule, "provisioningState": "Succeeded"},
    }


ROUTES = (
    Route("GET", f"{_GROUP}/{RULES}/{{rule}}/associations", list_associations),
    Route(
        "GET", f"{_GROUP}/Microsoft.Compute/{{kind}}/{{name}}{INFIX.rstrip('/')}", list_of_resource
    ),
    Route("PUT", _ASSOCIATION, put_association),
    Route("DELETE", _ASSOCIATION, delete_association),
)
