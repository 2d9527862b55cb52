"""Changes single tags of a disk, NIC or address with the tags API, which leaves its other tags and its properties as they are."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.azure.http.pipeline import Connection

RESOURCES_API = "2021-04-01"


async def change_tags(
    connection: Connection, region: str, resource_id: str, tags: Mapping[str, str | None]
) -> None:
    """Set these tags. The value None removes one."""
    path = f"{resource_id}/providers/Microsoft.Resources/tags/default"
    operations = {
        "Merge": {name: value for name, value in tags.items() if value is not None},
        "Delete": {name: "" for name, value in tags.items() if value is None},
    }
    for operation, named in operations.items():
        if named:
            body = {"operation": operation, "properties": {"tags": named}}
            query = {"api-version": RESOURCES_API}
            await connection.change("PATCH", path, query, region=region, body=body)
