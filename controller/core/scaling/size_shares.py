"""The order in which a scale-in deletes VMs so that the sizes keep their shares, with ``sizeAllocation: CapacitySpread``.

Each deletion changes which size is furthest above its share, so the VMs are chosen one by one. The order only decides
between choices that are equal in all criteria of ``spread``.
"""

from __future__ import annotations

from collections import Counter, deque
from dataclasses import replace
from math import inf
from typing import TYPE_CHECKING

from controller.core.placement import spread
from controller.core.scaling.victim_order import preference_of, rank_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.model.observed import Member
    from controller.core.placement.spread import Cell, DeletePreference
    from controller.core.scaling.victim_order import VictimRank, VictimSelection


def deletion_order(
    selection: VictimSelection, rows: Mapping[Cell, Sequence[Member]], units: int
) -> list[Member]:
    """Return all VMs of ``rows``: first ``units`` in the order of their deletion, then the others by rank."""
    weights = {choice.name.lower(): choice.weight for choice in selection.pool.sizes}
    present = Counter(member.instance.size.lower() for member in selection.members)
    counts = Counter(selection.layout.counts)
    queues: dict[tuple[Cell, str], deque[Member]] = {}
    for cell, row in rows.items():
        for member in row:
            queues.setdefault((cell, member.instance.size.lower()), deque()).append(member)

    def rank_of_first(
        cell_and_size: tuple[Cell, str],
    ) -> tuple[DeletePreference, float, VictimRank]:
        rank, size = rank_of(selection, queues[cell_and_size][0]), cell_and_size[1]
        load = present[size] / weights[size] if size in weights else inf
        return rank.preference, -load, rank

    order: list[Member] = []
    while len(order) < units and any(queues.values()):
        next_sizes: dict[Cell, str] = {}
        for cell, size in sorted((key for key in queues if queues[key]), key=rank_of_first):
            next_sizes.setdefault(cell, size)
        candidates = {
            cell: [preference_of(selection, queues[cell, size][0])._replace(age=place)]
            for place, (cell, size) in enumerate(next_sizes.items())
        }
        layout = replace(selection.layout, counts=dict(counts))
        (cell,) = spread.shrink(layout, candidates, selection.mix, 1)
        order.append(queues[cell, next_sizes[cell]].popleft())
        present[next_sizes[cell]] -= 1
        counts[cell] -= 1
    others = (member for queue in queues.values() for member in queue)
    return order + sorted(others, key=lambda member: rank_of(selection, member))
