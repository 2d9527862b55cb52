"""Recognizes edits that delete and replace nothing even if they are only the first part of a larger one.

Nothing shows that an edit in a plain directory is complete: a script can close a file and append to it later, and a copy
can pause between two files. So the decision depends on what the new specs would do, and not on how they were written.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from controller.spec.compile import SpecSet
    from controller.spec.values import Fleet, Pool


def only_adds(before: SpecSet, after: SpecSet, *, may_grow: bool) -> bool:
    """Whether the new specs differ only in further holds and suspensions, or with ``may_grow`` in higher numbers of VMs."""
    if before.broken != after.broken or len(before.fleets) != len(after.fleets):
        return False
    changed = [pair for pair in zip(before.fleets, after.fleets, strict=True) if pair[0] != pair[1]]
    if not may_grow and any(old.pools != new.pools for old, new in changed):
        return False
    return bool(changed) and all(_only_adds_to(*pair) for pair in changed)


def _only_adds_to(old: Fleet, new: Fleet) -> bool:
    if len(old.pools) != len(new.pools) or not all(
        map(_is_raised, old.pools, new.pools, strict=True)
    ):
        return False
    keeps_holds = all(new.holds.get(name) == hold for name, hold in old.holds.items())
    keeps_suspensions = all(one in new.suspensions for one in old.suspensions)
    if not (keeps_holds and keeps_suspensions and new.suspended >= old.suspended):
        return False
    return old == replace(
        new,
        pools=old.pools,
        holds=old.holds,
        suspensions=old.suspensions,
        suspended=old.suspended,
        spec_digest=old.spec_digest,
        source=old.source,
    )


def _is_raised(old: Pool, new: Pool) -> bool:
    return new.replicas >= old.replicas and old == replace(
        new, replicas=old.replicas, spare=old.spare
    )
