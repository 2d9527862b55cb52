"""Microsoft.Authorization/locks at every scope."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.base import LockLevel
from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.filters import parse_filter
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import check_scope
from providers.simulated.world.locks import covers

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import LockRecord

_KIND = "Microsoft.Authorization/locks"


def put(emulator: Emulator, request: Request) -> Reply:
    """Create a lock (201) or change it (200)."""
    properties = mapping_in(request.document(), "properties")
    level = str(properties.get("level", ""))
    if level not in {known.value for known in LockLevel}:
        text = f"The lock level '{level}' is invalid. Valid levels are: 'CanNotDelete, ReadOnly'."
        raise ArmError(400, "InvalidLockLevel", text, gateway=True)
    scope, name = request.params["scope"], request.params["name"]
    if emulator.region.scenario.strict:
        check_scope(emulator, scope)
    existing = _find(emulator, scope, name)
    emulator.region.add_lock(
        LockLevel(level),
        scope,
        name if existing is None else existing.name,
        notes=str(properties.get("notes", "")),
    )
    found = _existing(emulator, scope, name)
    return Reply(201 if existing is None else 200, _shown(found))


def get(emulator: Emulator, request: Request) -> Reply:
    """Show one lock."""
    return Reply(200, _shown(_existing(emulator, request.params["scope"], request.params["name"])))


def delete(emulator: Emulator, request: Request) -> Reply:
    """Delete a lock: 200, or 204 if it does not exist."""
    found = _find(emulator, request.params["scope"], request.params["name"])
    if found is None:
        return Reply(204)
    emulator.region.remove_lock(found.scope, found.name)
    return Reply(200)


def list_at(emulator: Emulator, request: Request) -> Reply:
    """List the locks on, above and inside a scope; with ``atScope()`` only those on and above it.

    Raises ``ArmError`` (403) while the scenario makes locks unreadable.
    """
    scope = request.params["scope"]
    _check_readable(emulator, scope)
    text = request.query.get("$filter", "")
    only_above = text.replace(" ", "").lower() == "atscope()"
    if not only_above:
        parse_filter(text)
    found = [
        _shown(lock)
        for lock in emulator.world.locks()
        if covers(lock.scope, scope) or (not only_above and covers(scope, lock.scope))
    ]
    return Reply(200, {"value": found})


def _check_readable(emulator: Emulator, scope: str) -> None:
    windows = emulator.region.scenario.locks_unreadable
    if any(window.since <= emulator.now < window.until for window in windows):
        raise ArmError(
            403,
            "AuthorizationFailed",
            f"The client does not have authorization to perform action '{_KIND}/read' over scope '{scope}' "
            "or the scope is invalid. If access was recently granted, please refresh your credentials.",
            gateway=True,
        )


def _find(emulator: Emulator, scope: str, name: str) -> LockRecord | None:
    wanted = (scope.lower(), name.lower())
    existing = (
        lock for lock in emulator.world.locks() if (lock.scope.lower(), lock.name.lower()) == wanted
    )
    return next(existing, None)


def _existing(emulator: Emulator, scope: str, name: str) -> LockRecord:
    found = _find(emulator, scope, name)
    if found is None:
        raise ArmError(404, "LockNotFound", f"The lock '{name}' could not be found.", gateway=True)
    return found


def _shown(lock: LockRecord) -> dict[str, object]:
    notes = {"notes": lock.notes} if lock.notes else {}
    return {
        "properties": {"level": lock.level.value, **notes},
        "id": f"{lock.scope}/providers/{_KIND}/{lock.name}",
        "type": _KIND,
        "name": lock.name,
    }


_LOCK = "{+scope}/providers/Microsoft.Authorization/locks/{name}"

ROUTES = (
    Route("PUT", _LOCK, put),
    Route("GET", _LOCK, get),
    Route("DELETE", _LOCK, delete),
    Route("GET", "{+scope}/providers/Microsoft.Authorization/locks", list_at),
)
