"""Creates and removes Evenkeel's lock on a VM. Shapes: Management Locks REST API 2020-05-01.

Locks have no etags, so each change follows directly on a read of the lock.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from providers.azure.companion_requests import checked_name
from providers.azure.reading import LOCKS_API
from providers.azure.views import decode
from providers.base import LockChange, LockLevel
from providers.documents import mapping_in
from providers.errors import NotFound
from providers.managed_locks import check_unchanged, managed_lock, observed_lock

if TYPE_CHECKING:
    from providers.azure.http.pipeline import Connection
    from providers.base import Lock, ScaleSetRef

_QUERY = {"api-version": LOCKS_API}


async def change_lock(
    connection: Connection, ref: ScaleSetRef, instance: str, change: LockChange
) -> None:
    """Create or remove the lock, unless that is done already. Azure completes both at once."""
    own = managed_lock(ref, checked_name(instance))
    found = await _read(connection, ref, own)
    if found is not None:
        check_unchanged(ref, found)
    if change is LockChange.ADD and found is None:
        body = {"properties": {"level": own.level.value, "notes": own.notes}}
        await connection.change("PUT", _path(own), _QUERY, region=ref.location, body=body)
    elif change is LockChange.REMOVE and found is not None:
        with suppress(NotFound):
            await connection.change("DELETE", _path(own), _QUERY, region=ref.location)


async def _read(connection: Connection, ref: ScaleSetRef, own: Lock) -> Lock | None:
    try:
        answer = await connection.get(_path(own), _QUERY, region=ref.location)
    except NotFound:
        return None
    properties = mapping_in(decode(answer.body, dict[str, Any]), "properties")
    level = own.level if properties.get("level") == own.level.value else LockLevel.READ_ONLY
    return observed_lock(level, own.scope, own.name, str(properties.get("notes")))


def _path(lock: Lock) -> str:
    return f"{lock.scope}/providers/Microsoft.Authorization/locks/{lock.name}"
