"""Associations of VMs with data collection rules. Shapes: Monitor REST API 2023-03-11."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from providers.azure.companion_requests import checked, checked_name, whole_list
from providers.azure.fallbacks import Fallback
from providers.azure.reading import Reader, gather_limited
from providers.companions import RULES, Associate, Association
from providers.documents import mapping_in
from providers.errors import Forbidden, NotFound, Transient

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.azure.http.pipeline import Connection
    from providers.base import ScaleSetRef
    from providers.companions import Dissociate

_QUERY = {"api-version": "2023-03-11"}
_ASSOCIATIONS = "/providers/Microsoft.Insights/dataCollectionRuleAssociations/"
_IMPLIED_ACTION = "datacollectionrules/associations/read"


async def associations(connection: Connection, ref: ScaleSetRef, rule: str) -> list[Association]:
    """List the associations of a rule; only those with the VMs of the scale set if the identity may not list all."""
    path = f"{checked(RULES, rule)}/associations"
    try:
        rows = await whole_list(connection, path, _QUERY, ref.location)
    except Forbidden as error:
        # The role cannot have this permission, because Azure may not know it.
        if _IMPLIED_ACTION not in error.message.lower():
            raise
        rows = [row for row in await _read_for_each_vm(connection, ref) if _is_with(row, rule)]
        connection.fallbacks.note(Fallback.ASSOCIATIONS_BY_VM)
    found = []
    for row in rows:
        vm, _, name = str(row.get("id")).lower().partition(_ASSOCIATIONS.lower())
        if not name:
            raise Transient("TornList", f"an association of {rule} has no id")
        found.append(Association(vm, name))
    return found


async def _read_for_each_vm(connection: Connection, ref: ScaleSetRef) -> list[dict[str, Any]]:
    async def read(name: str) -> list[dict[str, Any]]:
        path = f"{ref.instance_id(name)}{_ASSOCIATIONS.rstrip('/')}"
        try:
            return await whole_list(connection, path, _QUERY, ref.location)
        except NotFound:
            return []

    names = [vm.name for vm in await Reader(connection, ref).instances()]
    return [row for rows in await gather_limited(read, names, connection.clock) for row in rows]


def _is_with(association: Mapping[str, Any], rule: str) -> bool:
    named = mapping_in(association, "properties").get("dataCollectionRuleId")
    return str(named).lower() == rule.lower()


async def change(connection: Connection, ref: ScaleSetRef, wanted: Associate | Dissociate) -> None:
    """Create or delete an association. Azure completes both at once."""
    vm = ref.instance_id(checked_name(wanted.instance))
    path = f"{vm}{_ASSOCIATIONS}{checked_name(wanted.name)}"
    if isinstance(wanted, Associate):
        body = {"properties": {"dataCollectionRuleId": checked(RULES, wanted.resource)}}
        await connection.change("PUT", path, _QUERY, region=ref.location, body=body)
        return
    with suppress(NotFound):
        await connection.change("DELETE", path, _QUERY, region=ref.location)
