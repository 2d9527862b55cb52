"""Half-open circuit breaker: a size that Azure refused is tried with a single VM before it is used again.

The end of a refusal does not mean that there is capacity again. So if several VMs need the size, only one is created.
The others follow when it runs, or get another size or zone if it is refused again.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.placement.offerings import half_open_block
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.observed import UnavailableOffering
    from controller.core.model.reasons import Blocked
    from controller.core.placement.offerings import QuotaBudget
    from controller.core.placement.placement import PlacementRequest
    from controller.core.placement.spread import Cell

type _Place = tuple[str | None, Priority]
"""A zone (None in a regional scale set) and a priority."""


def choose_trials(
    request: PlacementRequest, wanted: Mapping[Priority, int], budget: QuotaBudget
) -> PlacementRequest:
    """Choose where each half-open refusal is tried, unless it is being tried: where the fewest VMs are.

    A refusal that no creation of this pool would try stays in effect.
    """
    if not request.offers.memory.half_open:
        return request
    trials: dict[UnavailableOffering, _Place] = {}
    for one in request.offers.memory.half_open:
        for place in _places(request, wanted):
            tried = _tried_at(request, place, one)
            if tried and not any(other in budget.tried or other in trials for other in tried):
                trials |= dict.fromkeys(tried, place)
                break
    return replace(request, offers=replace(request.offers, trials=trials))


def limit(request: PlacementRequest, cell: Cell, wanted: int) -> int:
    """Return how many VMs may be added to a cell: at most one, in one domain, if all sizes there are half-open."""
    zone = request.zone_of(cell.domain)
    if not request.offers.is_trial(zone, cell.priority):
        return wanted
    same_zone = [name for name in _by_members(request) if request.zone_of(name) == zone]
    is_first = cell.domain == same_zone[0] and cell.fault_domain == request.topology.inner[0]
    return min(wanted, 1) if is_first else 0


def waiting(request: PlacementRequest, domain: str, priority: Priority) -> Blocked:
    """Return why a VM waits for the one that tries the size."""
    zone = request.zone_of(domain)
    size = request.offers.available(zone, priority)[0]
    return half_open_block(size, request.offers.tries(size, zone, priority)[0])


def _places(request: PlacementRequest, wanted: Mapping[Priority, int]) -> tuple[_Place, ...]:
    """Return the zones and priorities in which VMs are wanted, the best for an even spread first."""
    return tuple(
        dict.fromkeys(
            (request.zone_of(name), priority)
            for name in _by_members(request)
            for priority in Priority
            if wanted[priority]
        )
    )


def _by_members(request: PlacementRequest) -> list[str]:
    """Return the eligible domains, those with the fewest VMs first."""
    present = request.layout.by_domain()
    ranks = {name: number for number, name in enumerate(request.topology.eligible)}
    return sorted(ranks, key=lambda name: (present[name], ranks[name]))


def _tried_at(
    request: PlacementRequest, place: _Place, one: UnavailableOffering
) -> tuple[UnavailableOffering, ...]:
    """Return all refusals that a creation in a place would try together with ``one``. Empty if it would not try it."""
    zone, priority = place
    without_half_open = replace(request.offers, memory=replace(request.offers.memory, half_open=()))
    for size in without_half_open.available(zone, priority):
        tried = request.offers.tries(size, zone, priority)
        if one in tried:
            return tried
    return ()
