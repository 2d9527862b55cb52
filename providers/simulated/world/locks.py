"""Resource locks: which resources they cover, and which requests they block.

Azure: a lock on a subscription or resource group covers everything in it, including resources that are created
later. The most restrictive lock applies. CanNotDelete blocks DELETE; ReadOnly blocks every write, including POST.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.base import Lock, LockLevel
from providers.managed_locks import observed_lock
from providers.simulated.world import error_texts

if TYPE_CHECKING:
    from collections.abc import Iterable

    from providers.simulated.world.records import LockRecord


def covers(scope: str, target: str) -> bool:
    """Whether ``target`` is ``scope`` or inside it. Both are ARM ids, compared without regard to case."""
    upper, lower = scope.lower().rstrip("/"), target.lower()
    return lower == upper or lower.startswith(f"{upper}/")


def locked_by(
    locks: Iterable[LockRecord], target: str, levels: frozenset[LockLevel]
) -> tuple[str, ...]:
    """Scopes of the locks with these levels that cover ``target``."""
    return tuple(
        lock.scope for lock in locks if lock.level in levels and covers(lock.scope, target)
    )


_AGAINST_DELETE = frozenset({LockLevel.CAN_NOT_DELETE, LockLevel.READ_ONLY})
_AGAINST_WRITE = frozenset({LockLevel.READ_ONLY})


def check_delete(locks: Iterable[LockRecord], target: str) -> None:
    """Raise ``Locked`` if a lock blocks a DELETE of ``target``."""
    scopes = locked_by(locks, target, _AGAINST_DELETE)
    if scopes:
        raise error_texts.scope_locked(target, "delete", scopes)


def check_write(locks: Iterable[LockRecord], target: str) -> None:
    """Raise ``Locked`` if a lock blocks a PUT, PATCH or POST on ``target``."""
    scopes = locked_by(locks, target, _AGAINST_WRITE)
    if scopes:
        raise error_texts.scope_locked(target, "write", scopes)


def is_delete_locked(locks: Iterable[LockRecord], target: str) -> bool:
    """Whether a lock blocks the deletion of ``target``."""
    return bool(locked_by(locks, target, _AGAINST_DELETE))


def locks_around(locks: Iterable[LockRecord], group_scope: str) -> tuple[Lock, ...]:
    """All locks at, above and below a resource group."""
    return tuple(
        observed_lock(lock.level, lock.scope, lock.name, lock.notes)
        for lock in locks
        if covers(lock.scope, group_scope) or covers(group_scope, lock.scope)
    )
