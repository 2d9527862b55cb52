"""Lists the scale sets of a subscription with their tags."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import msgspec

from providers.azure.paging import read_list
from providers.azure.reading import COMPUTE_API
from providers.base import ScaleSetRef

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.azure.http.pipeline import Connection

_GROUP = re.compile(r"/resourceGroups/([^/]+)/", re.IGNORECASE)


class _Row(msgspec.Struct, frozen=True):
    id: str
    name: str
    location: str = ""
    tags: dict[str, str] | None = None


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_Row]
    next_link: str | None = None


async def list_scale_sets(
    connection: Connection, subscription: str
) -> dict[ScaleSetRef, Mapping[str, str]]:
    """The tags of all scale sets that the identity may read. Raises ``ProviderError``."""
    rows = await read_list(
        connection,
        f"/subscriptions/{subscription}/providers/Microsoft.Compute/virtualMachineScaleSets",
        {"api-version": COMPUTE_API},
        _Page,
        region="",
        name="the list of scale sets",
    )
    return {
        ScaleSetRef(subscription, group[1], row.name, row.location): row.tags or {}
        for row in rows
        if (group := _GROUP.search(row.id))
    }
