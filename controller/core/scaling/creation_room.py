"""Which creations can be sent while some deletions of the same plan have not been accepted."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.availability import Phase, classify, is_surely_off
from controller.core.model.pools import read_pools
from controller.core.model.reasons import Reason

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Create
    from controller.spec.values import Fleet

_BEYOND_COUNT = frozenset({Reason.WARM_POOL, Reason.SCALE_IN})
WAITS_FOR_DELETION = "it waits until other VMs are being deleted"
"""Why a creation is postponed together with a deletion."""


@dataclass(frozen=True, slots=True)
class CreationBatch:
    """Creations to send now, and those that wait for deletions; both in the order of the plan."""

    ready: tuple[Create, ...]
    waiting: tuple[Create, ...]


def missing_by_pool(fleet: Fleet, observed: Observed, deleted: Collection[str]) -> dict[str, int]:
    """Return how many VMs each pool lacks, by pool name, when only the VMs in ``deleted`` are deleted.

    Failed and evicted VMs that are certainly off do not count, so their replacements do not wait.
    """
    pools = read_pools(fleet, observed)
    present = Counter(
        pools[member.name].name
        for member in observed.owned
        if member.name in pools
        and member.name not in deleted
        and classify(member.instance, observed.observed_at) is not Phase.DELETING
        and not is_surely_off(member.instance, observed.observed_at)
    )
    return {pool.name: pool.count - present[pool.name] for pool in fleet.pools}


def split_creations(steps: Sequence[Create], missing: Mapping[str, int]) -> CreationBatch:
    """Choose the creations after which no pool has too many VMs. ``missing`` is how many each pool lacks.

    The last creations wait: the first ones have names that may already have been requested.
    """
    room = dict(missing)
    ready: list[Create] = []
    waiting: list[Create] = []
    for step in steps:
        has_room = room[step.pool] > 0
        room[step.pool] -= has_room
        (ready if has_room or step.reason in _BEYOND_COUNT else waiting).append(step)
    return CreationBatch(tuple(ready), tuple(waiting))
