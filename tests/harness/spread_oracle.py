"""Brute force for the spread: tries every way of adding or deleting VMs and returns the best score.

It shares no code with ``controller.core``. It is for small fleets, because the number of ways grows quickly.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from operator import itemgetter

from providers.base import Priority

Place = tuple[str, ...]
"""A priority, a domain, and a fault domain inside the zone if VMs are spread over two levels."""


def ways(
    places: Sequence[Place], room: Mapping[Place, int], units: int
) -> Iterator[dict[Place, int]]:
    """Yield every way to distribute ``units`` over places with limited room."""
    if not places:
        if units == 0:
            yield {}
        return
    first, rest = places[0], places[1:]
    for share in range(min(room[first], units) + 1):
        for way in ways(rest, room, units - share):
            yield {first: share, **way}


def squares(counts: Mapping[Place, int], parts: Sequence[int], domains: Sequence[str]) -> int:
    """Return the sum of squares of the VMs in eligible domains, grouped by these parts of their place."""
    found: dict[object, int] = {}
    key_of = itemgetter(*parts)
    for place, number in counts.items():
        if place[1] in domains:
            key = key_of(place)
            found[key] = found.get(key, 0) + number
    return sum(number * number for number in found.values())


def skew(counts: Mapping[Place, int], domains: Sequence[str]) -> int:
    """Return the difference between the fullest and the emptiest domain, in VMs."""
    totals = [sum(n for place, n in counts.items() if place[1] == name) for name in domains]
    return max(totals) - min(totals)


def best_growth(
    counts: Mapping[Place, int],
    room: Mapping[Place, int],
    to_add: Mapping[Priority, int],
    domains: Sequence[str],
    domain_room: Mapping[str, int] | None = None,
) -> tuple[int, ...]:
    """Return the best ``score`` of all ways to add the VMs in ``to_add``.

    ``domain_room`` limits the VMs that each domain gains in total.
    """
    best: tuple[int, ...] | None = None
    by_priority = [
        list(ways([place for place in counts if place[0] == priority], room, units))
        for priority, units in to_add.items()
    ]
    for combination in product(*by_priority):
        added = {place: number for way in combination for place, number in way.items()}
        after = {place: number + added.get(place, 0) for place, number in counts.items()}
        if domain_room is not None and any(
            sum(n for place, n in added.items() if place[1] == name) > domain_room[name]
            for name in domains
        ):
            continue
        best = min(best, score(after, domains)) if best is not None else score(after, domains)
    assert best is not None, "the case is only valid if there is room for all VMs"
    return best


def best_loss(
    counts: Mapping[Place, int],
    room: Mapping[Place, int],
    units: int,
    domains: Sequence[str],
    mix: Mapping[Priority, int],
    most_regular: int | None = None,
) -> tuple[int, ...]:
    """Return the best ``loss_score`` of all ways to delete ``units`` VMs, at most ``room`` in each place.

    At most ``most_regular`` of them may be Regular.
    """
    return min(
        loss_score({p: n - way.get(p, 0) for p, n in counts.items()}, domains, mix)
        for way in ways(list(counts), room, units)
        if most_regular is None or total(way, Priority.REGULAR) <= most_regular
    )


def total(counts: Mapping[Place, int], priority: Priority) -> int:
    """Return the number of VMs of a priority."""
    return sum(number for place, number in counts.items() if place[0] == priority)


def score(after: Mapping[Place, int], domains: Sequence[str]) -> tuple[int, ...]:
    """Return how uneven the VMs are over domains, over fault domains, and over domains by priority."""
    inner = squares(after, (1, 2), domains) if any(len(p) > 2 for p in after) else 0
    return squares(after, (1,), domains), inner, squares(after, (0, 1), domains)


def loss_score(
    after: Mapping[Place, int], domains: Sequence[str], mix: Mapping[Priority, int]
) -> tuple[int, ...]:
    """Return the score after a deletion: VMs outside the domains first, and the deviation from ``mix`` before the last."""
    by_domain, by_fault_domain, by_priority = score(after, domains)
    outside = sum(number for place, number in after.items() if place[1] not in domains)
    deviation = sum(
        abs(sum(n for p, n in after.items() if p[0] == priority) - wanted)
        for priority, wanted in mix.items()
    )
    return outside, by_domain, by_fault_domain, deviation, by_priority
