"""After Azure had no capacity for a substitute, the surge of its pool is for an hour what has worked.

Otherwise each substitute that runs would end the refusal, and all the others would be requested and refused again.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model import unavailable_offerings
from controller.core.model.availability import LEAVING, classify
from controller.core.model.tags import REPLACES

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.model.observed import Member, Memory, Observed

_LASTS = timedelta(hours=1)


def limit(memory: Memory, pool: str, surge: int) -> int:
    """Return how many substitutes a pool may have now, if its spec allows ``surge``."""
    return min([surge, *(worked for name, worked, _ in memory.proven_surges if name == pool)])


def remember(memory: Memory, observed: Observed, now: datetime) -> Memory:
    """Remember how many substitutes each pool had when another one was refused."""
    if not (memory.proven_surges or memory.unavailable or memory.half_open or observed.abnormal):
        return memory
    known = {name: (worked, at) for name, worked, at in memory.proven_surges}
    for pool, substitutes in _substitutes(observed).items():
        working = [vm for vm in substitutes if classify(vm.instance, now) not in LEAVING]
        refused_at = max(_refusals(memory, substitutes), default=None)
        if working and refused_at and (pool not in known or refused_at > known[pool][1]):
            known[pool] = len(working), refused_at
    recent = ((name, worked, at) for name, (worked, at) in known.items() if abs(now - at) < _LASTS)
    return replace(memory, proven_surges=tuple(recent))


def _substitutes(observed: Observed) -> dict[str, list[Member]]:
    names = {vm.name for vm in observed.owned}
    found: dict[str, list[Member]] = {}
    for vm in observed.owned:
        if vm.instance.tags.get(REPLACES) in names:
            found.setdefault(vm.pool or "", []).append(vm)
    return found


def _refusals(memory: Memory, substitutes: list[Member]) -> Iterator[datetime]:
    """Yield when substitutes were refused: after Azure had accepted the request, or at once while others were created."""
    for vm in (substitute.instance for substitute in substitutes):
        failure = vm.failure
        if failure and failure.at and unavailable_offerings.is_for_capacity(failure.code):
            yield failure.at
        for refusal in (*memory.unavailable, *memory.half_open):
            refused_at = unavailable_offerings.last_failure(refusal)
            is_beside = vm.created_at is not None and vm.created_at <= refused_at
            is_alike = refusal.size.lower() == vm.size.lower()
            if is_beside and is_alike and unavailable_offerings.is_for_capacity(refusal.code):
                yield refused_at
