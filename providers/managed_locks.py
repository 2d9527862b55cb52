"""How the locks that Evenkeel creates are told from all others.

Azure's locks have no tags, no etag and no author. So a lock is Evenkeel's only while its scope, name, level and notes all are
exactly as Evenkeel writes them. Locks in Azure outlive versions: neither name nor notes may ever change.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.base import Lock, LockLevel
from providers.errors import Conflict

if TYPE_CHECKING:
    from providers.base import ScaleSetRef

_PREFIX = "evenkeel-protection-"
_NOTES = (
    "Created by Evenkeel, because the spec of the fleet lists this VM in protection.instances. "
    "Evenkeel removes this lock when that entry ends, unless the lock was edited."
)


def managed_lock(ref: ScaleSetRef, instance: str) -> Lock:
    """Return the lock that Evenkeel creates for an instance."""
    name = f"{_PREFIX}{ref.name.lower()}"
    return Lock(LockLevel.CAN_NOT_DELETE, ref.instance_id(instance), name=name, notes=_NOTES)


def observed_lock(level: LockLevel, scope: str, name: str, notes: str) -> Lock:
    """Return a lock as a provider reports it. What people have named and noted stays out of observations."""
    if not name.lower().startswith(_PREFIX):
        return Lock(level, scope)
    return Lock(level, scope, name=name.lower(), notes=notes if notes == _NOTES else "")


def locked_instance(ref: ScaleSetRef, lock: Lock) -> str | None:
    """Return the instance for which Evenkeel has created a lock in this fleet; None for any other lock."""
    if not lock.name:
        return None
    instance = lock.scope.rpartition("/")[2]
    own = managed_lock(ref, instance)
    is_unchanged = (lock.level, lock.name, lock.notes) == (own.level, own.name, own.notes)
    return instance if is_unchanged and lock.scope.lower() == own.scope.lower() else None


def check_unchanged(ref: ScaleSetRef, found: Lock) -> None:
    """Raise ``Conflict`` unless the lock with Evenkeel's name is as Evenkeel has written it."""
    if locked_instance(ref, found) is None:
        raise Conflict("LockEdited", f"someone has edited the lock {found.name}, so it is theirs")
