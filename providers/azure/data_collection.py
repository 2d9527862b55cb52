"""Associations of VMs with data collection rules. Shapes: Monitor REST API 2024-03-11."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from providers.azure.companion_requests import checked, checked_name, whole_list
from providers.companions import RULES, Associate, Association
from providers.errors import NotFound, Transient

if TYPE_CHECKING:
    from providers.azure.http.pipeline import Connection
    from providers.base import ScaleSetRef
    from providers.companions import Dissociate

_QUERY = {"api-version": "2024-03-11"}
_ASSOCIATIONS = "/providers/Microsoft.Insights/dataCollectionRuleAssociations/"


async def associations(connection: Connection, ref: ScaleSetRef, rule: str) -> list[Association]:
    """List the associations of a rule with any resources."""
    path, found = f"{checked(RULES, rule)}/associations", []
    for row in await whole_list(connection, path, _QUERY, ref.location):
        vm, _, name = str(row.get("id")).lower().partition(_ASSOCIATIONS.lower())
        if not name:
            raise Transient("TornList", f"an association of {rule} has no id")
        found.append(Association(vm, name))
    return found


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
