"""Counts the VMs of all scale sets with Azure Resource Graph.

Its queries do not count against the limits of ARM and Compute, and need no permission but that to read the VMs.
https://learn.microsoft.com/azure/governance/resource-graph/concepts/work-with-data
"""

from __future__ import annotations

from collections import Counter
from datetime import datetime  # noqa: TC003 -- msgspec looks for it when it decodes
from typing import TYPE_CHECKING

import msgspec

from providers.azure.states import in_utc, power_state, provisioning_state
from providers.azure.views import decode
from providers.errors import Transient
from providers.summary import VmSummary

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.azure.http.pipeline import Connection
    from providers.summary import VmState

PATH = "/providers/Microsoft.ResourceGraph/resources"
GRAPH_API = "2022-10-01"
MAX_PAGES = 100
MAX_SUBSCRIPTIONS = 250
"""Subscriptions in one query. Azure recommends fewer than 300."""

# Azure returns further pages only for rows that have a column `id`, and in a stable order only if they are sorted.
QUERY = """\
Resources
| where type =~ 'microsoft.compute/virtualmachines' and isnotempty(properties.virtualMachineScaleSet.id)
| summarize vms = count(), newest = max(todatetime(properties.timeCreated))
  by id = tolower(tostring(properties.virtualMachineScaleSet.id)),
  provisioning = tostring(properties.provisioningState),
  power = tostring(properties.extended.instanceView.powerState.code)
| order by id asc, provisioning asc, power asc"""


class _Row(msgspec.Struct, frozen=True):
    id: str
    vms: int
    provisioning: str | None = None
    power: str | None = None
    newest: datetime | None = None


class _Page(msgspec.Struct, frozen=True):
    data: list[_Row]
    skip_token: str | None = msgspec.field(default=None, name="$skipToken")
    truncated: str | bool = msgspec.field(default=False, name="resultTruncated")


async def summarize(connection: Connection, subscriptions: Sequence[str]) -> dict[str, VmSummary]:
    """The summary of each scale set that has VMs. Raises ``Transient`` if the answer is incomplete."""
    counts: dict[str, Counter[VmState]] = {}
    newest: dict[str, datetime] = {}
    for start in range(0, len(subscriptions), MAX_SUBSCRIPTIONS):
        for row in await _rows(connection, subscriptions[start : start + MAX_SUBSCRIPTIONS]):
            state = provisioning_state(row.provisioning or ""), power_state(row.power or "")
            counts.setdefault(row.id, Counter())[state] += row.vms
            if created := in_utc(row.newest):
                newest[row.id] = max(created, newest.get(row.id, created))
    return {key: VmSummary(dict(found), newest.get(key)) for key, found in counts.items()}


async def _rows(connection: Connection, subscriptions: Sequence[str]) -> list[_Row]:
    rows: list[_Row] = []
    options: dict[str, object] = {"resultFormat": "objectArray", "$top": 1000}
    for _ in range(MAX_PAGES):
        body = {"subscriptions": list(subscriptions), "query": QUERY, "options": options}
        answer = await connection.query(PATH, {"api-version": GRAPH_API}, body)
        page = decode(answer.body, _Page)
        rows += page.data
        if page.skip_token:
            options = options | {"$skipToken": page.skip_token}
        elif str(page.truncated).lower() == "true":
            break
        else:
            return rows
    raise Transient("TornList", "the answer of Resource Graph is incomplete")
