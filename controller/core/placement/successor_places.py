"""Places the successors of VMs that are replaced voluntarily. ``Relax`` is for missing VMs: a successor keeps the promises."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.gate.promises import moved
from controller.core.model.reasons import Blocked, Prevented
from controller.core.placement import placement
from controller.core.placement.placement import PlacementResult
from controller.spec.values import WhenUnsatisfiable
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.gate.promises import Counts, Promises
    from controller.core.model.topology import Topology
    from controller.core.placement.offerings import QuotaBudget
    from controller.core.placement.placement import PlacementChoice, PlacementRequest


@dataclass(frozen=True, slots=True)
class Awaited:
    """The successors that a fleet waits for.

    ``origins`` counts the VMs that they replace, which are among the ``counts`` of the fleet. Of these, the ``vacant`` ones were
    deleted before this plan. ``unproven`` has the pool, origin and target of each earlier successor that may still fail.
    The ``untagged`` ones of the ``counts`` have lost their tags, and may never be members again.
    """

    promises: Promises
    counts: Counts
    origins: Counts
    vacant: Counts
    unproven: Sequence[tuple[str, str, str]] = ()
    untagged: Counts = field(default_factory=Counter)

    def broken_by_move(self, pool: str, origin: str, target: str) -> str | None:
        """Name the promise that a successor weakens, also if the unproven ones fail, or without the untagged VMs; None if there is none."""
        withdrawn = self.counts
        for name, home, away in self.unproven:
            withdrawn = moved(withdrawn, name, away, home)
        outcomes = [self.counts, withdrawn] if self.unproven else [self.counts]
        if self.untagged and self.origins[pool, origin] > self.vacant[pool, origin]:
            # Once the successor exists, it is judged without them, unless its VM is gone.
            outcomes += [counts - self.untagged for counts in outcomes]
        broken = (self.promises.broken_by_move(counts, pool, origin, target) for counts in outcomes)
        return next(filter(None, broken), None)

    def origins_of(self, pool: str) -> list[str]:
        """Return the domain of each VM of a pool that waits for a successor."""
        return [domain for name, domain in self.origins.elements() if name == pool]

    def origin_for(self, pool: str, target: str) -> str | None:
        """Return the domain of a VM whose successor may be in ``target``; None if there is no such VM."""
        origins = sorted(set(self.origins_of(pool)), key=lambda name: (name != target, name))
        allowed = (origin for origin in origins if not self.broken_by_move(pool, origin, target))
        return next(allowed, None)

    def after(self, pool: str, choices: Sequence[PlacementChoice]) -> Awaited:
        """Return what is awaited after these VMs are created. One that can succeed no VM was missing."""
        left = self
        targets = Counter(choice.cell.domain for choice in choices)
        at_home = targets & Counter(self.origins_of(pool))
        for target in (*at_home.elements(), *(targets - at_home).elements()):
            origin = left.origin_for(pool, target)
            counts = moved(left.counts, pool, origin, target)
            left = replace(left, counts=counts, origins=moved(left.origins, pool, origin, None))
        return left


def refusal(topology: Topology, home: str, promise: str, cause: Blocked | None) -> Blocked:
    """Say that a successor cannot be created in ``home``, where it keeps a promise, and what ends the wait."""
    place = topology.name(home)
    words = (
        f"a successor outside {place} would weaken {promise}{f', and {cause.detail}' if cause else ''}; "
        f"add sizes, or give {place} up in spec.placement.exclude"
    )
    return Blocked(Prevented.PROMISE, words, until=cause.until if cause else None)


def place(
    request: PlacementRequest, units: int, budget: QuotaBudget, awaited: Awaited, lacking: int
) -> PlacementResult:
    """Place ``units`` of the ``lacking`` VMs of a pool. Those that are no awaited successors may be anywhere."""
    pool = request.pool.name
    successors = len(awaited.origins_of(pool))
    if not successors:
        return placement.place(request, units, budget)
    missing, remaining = max(0, lacking - successors), budget.copy()
    together = placement.place(request, units, remaining)
    succeeded = successors - len(awaited.after(pool, together.choices).origins_of(pool))
    if len(together.choices) - succeeded <= missing:
        budget.continue_from(remaining)
        return together
    first = placement.place(request, min(units, missing), budget)
    rest = _one_by_one(
        placement.after_choices(request, first.choices),
        units - min(units, missing),
        budget,
        awaited.after(pool, first.choices),
    )
    return PlacementResult((*first.choices, *rest.choices), (*first.blocked, *rest.blocked))


def _one_by_one(
    request: PlacementRequest, units: int, budget: QuotaBudget, awaited: Awaited
) -> PlacementResult:
    """Place successors one after the other, because each changes where the next may be."""
    pool, choices = request.pool.name, list["PlacementChoice"]()
    while len(choices) < units:
        origins = awaited.origins_of(pool)
        closed = [name for name in request.topology.eligible if not awaited.origin_for(pool, name)]
        # A missing VM may have been placed where it serves as a successor, so that this one is the missing one.
        room = dict.fromkeys(closed if origins else (), 0)
        why = "a successor there would weaken a promise of the spec"
        # A successor adds no VM, so the promises judge it. ``Block`` could forbid the only domain that they allow.
        relaxed = replace(request.placement, when_unsatisfiable=WhenUnsatisfiable.RELAX)
        judged = replace(request, placement=relaxed) if origins else request
        result = placement.place(within(judged, room, why), 1, budget)
        if not result.choices:
            blocked = _explained(request, awaited, closed, result.blocked[0])
            return PlacementResult(tuple(choices), (blocked,) * (units - len(choices)))
        choices += result.choices
        request = placement.after_choices(request, result.choices)
        awaited = awaited.after(pool, result.choices)
    return PlacementResult(tuple(choices), ())


def _explained(
    request: PlacementRequest, awaited: Awaited, closed: Sequence[str], found: Blocked
) -> Blocked:
    """Name the promise, unless the successor lacks something that it would lack in any domain."""
    pool = request.pool.name
    origins = awaited.origins_of(pool)
    if not (origins and closed) or found.reason not in {Prevented.DOMAIN_CAP, Prevented.SPREAD}:
        return found
    promise = awaited.broken_by_move(pool, origins[0], closed[0])
    priority = Priority.SPOT if request.pool.spot else Priority.REGULAR
    home = awaited.promises.homes(awaited.counts, pool, origins[0])[0]
    cause = request.offers.first_refusal(request.zone_of(home), priority)
    return refusal(request.topology, home, promise or "", cause)


def within(request: PlacementRequest, room: Mapping[str, int], why: str) -> PlacementRequest:
    """Return a request that puts no more VMs into some domains than they have ``room`` for, for this reason."""
    before = request.domain_room
    less = {name: most for name, most in room.items() if name not in before or most < before[name]}
    limited_by = {**request.limited_by, **dict.fromkeys(less, why)}
    return replace(request, domain_room={**before, **less}, limited_by=limited_by)
