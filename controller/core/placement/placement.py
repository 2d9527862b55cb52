"""Choose the domain, priority and size of each new VM of a pool, with the reason.

``spread.grow`` chooses the cells. This module determines which cells are available, applies
``whenUnsatisfiable: Block``, keeps within quotas, and reports why VMs could not be placed.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.model.reasons import Blocked, Prevented
from controller.core.placement import circuit_breaker, spot_mix, spread
from controller.core.placement.placement_reasons import Explainer
from controller.core.placement.spread import Cell, CellLimits, Layout
from controller.spec.values import SizeAllocation, WhenUnsatisfiable
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Hashable, Mapping, Sequence

    from controller.core.model.topology import Topology
    from controller.core.placement.offerings import PoolOfferings, QuotaBudget
    from controller.spec.values import Placement, Pool, SizeChoice

_UNLIMITED = 1 << 30


@dataclass(frozen=True, slots=True)
class PlacementRequest:
    """Everything that the placement of new VMs of one pool depends on.

    ``sizes`` counts the VMs of the pool by size in lower case. ``domain_room`` is how many more VMs each domain with a
    cap may get. ``limited_by`` says why a domain has less room than its cap leaves.
    """

    pool: Pool
    placement: Placement
    topology: Topology
    layout: Layout
    offers: PoolOfferings
    sizes: Counter[str]
    domain_room: Mapping[str, int]
    limited_by: Mapping[str, str] = field(default_factory=dict)

    def zone_of(self, domain: str) -> str | None:
        """Return the zone of a domain, or the fault domain as refusals name it; None if Azure chooses the place."""
        return self.topology.place_of(domain)


@dataclass(frozen=True, slots=True)
class PlacementChoice:
    """The cell and size of one new VM, and why. ``runner_up`` describes the second-best domain.

    ``is_earlier``: it gets the last proven template, not that of the spec. ``is_move``: it is created beyond the count,
    so that a scale-in can delete another VM in a fuller domain.
    """

    cell: Cell
    size: SizeChoice
    why: str
    runner_up: str
    is_earlier: bool = False
    is_move: bool = False


@dataclass(frozen=True, slots=True)
class PlacementResult:
    """New VMs in the order of creation, and one entry for each VM that could not be placed."""

    choices: tuple[PlacementChoice, ...]
    blocked: tuple[Blocked, ...]


def place(request: PlacementRequest, units: int, budget: QuotaBudget) -> PlacementResult:
    """Choose cells and sizes for ``units`` new VMs of one pool.

    Domains may offer different sizes, with different quotas. VMs that lack quota in one domain are placed in the others.
    """
    last = _place_evenly(request, units, budget)
    choices, blocked = last.choices, list(last.blocked)
    while lacking := [one for one in blocked if one.reason is Prevented.QUOTA]:
        # Without the sizes whose quota is used up.
        offers = replace(request.offers, spent=budget.copy())
        request = replace(after_choices(request, last.choices), offers=offers)
        if not _has_offers(request):
            break
        last = _place_evenly(request, len(lacking), budget)
        if not last.choices:
            break
        choices += last.choices
        for one in lacking[: len(last.choices)]:
            blocked.remove(one)
    return PlacementResult(choices, tuple(blocked))


def after_choices(
    request: PlacementRequest, choices: Sequence[PlacementChoice]
) -> PlacementRequest:
    """Return the request for further VMs."""
    counts = Counter(request.layout.counts)
    counts.update(choice.cell for choice in choices)
    gained = Counter(choice.cell.domain for choice in choices)
    return replace(
        request,
        layout=replace(request.layout, counts=counts),
        sizes=request.sizes + Counter(choice.size.name.lower() for choice in choices),
        domain_room={name: room - gained[name] for name, room in request.domain_room.items()},
    )


def _has_offers(request: PlacementRequest) -> bool:
    priorities = tuple(Priority) if request.pool.spot else (Priority.REGULAR,)
    domains = request.topology.eligible
    return any(_is_available(request, name, one) for name in domains for one in priorities)


def _place_evenly(request: PlacementRequest, units: int, budget: QuotaBudget) -> PlacementResult:
    """Place as many VMs as the quotas allow when all available domains get their share."""
    present = _by_priority(request.layout)
    to_add = spot_mix.split_by_priority(request.pool, present, units)
    possible = {**to_add, Priority.REGULAR: units} if _may_fall_back(request) else to_add
    request = circuit_breaker.choose_trials(request, possible, budget)
    wanted = _with_fallback(request, to_add, budget)
    blocked: list[Blocked] = []
    cells = _allowed_cells(request, wanted, units)
    unused = _unused_vacancies(request, wanted, budget)
    while True:
        remaining = budget.copy()
        choices, lacking = _choose(request, cells, budget, remaining)
        if not lacking:
            break
        # Spread the remaining VMs again: removing only those without quota could leave one zone with too few.
        for priority, why in lacking:
            wanted[priority] -= 1
            other = Priority.REGULAR if priority is Priority.SPOT else Priority.SPOT
            if (
                priority is Priority.SPOT
                and why.reason is Prevented.QUOTA
                and _may_fall_back(request)
            ):
                wanted[Priority.REGULAR] += 1
            elif why.reason is Prevented.COST_LIMIT and unused[other] > 0:
                # The mix gives way, because a VM that was deleted first must get a successor.
                unused[other] -= 1
                wanted[other] += 1
            else:
                blocked.append(why)
        cells = _allowed_cells(request, wanted, sum(wanted.values()))
    budget.continue_from(remaining)
    blocked += _unplaced(request, wanted, choices)
    return PlacementResult(choices, tuple(blocked))


def _unused_vacancies(
    request: PlacementRequest, wanted: Mapping[Priority, int], budget: QuotaBudget
) -> Counter[Priority]:
    """Count the VMs of each priority that the cost limits have allowed, beyond those that the Spot mix wants again."""
    if budget.costs is None or request.pool.spot is None:
        return Counter()
    domains = request.topology.eligible
    unused = budget.costs.vacancies(request.pool) - Counter(wanted)
    # The mix counts a VM that stands in for another with its own priority, and the limits with that of the other.
    return Counter(
        one
        for one in (unused + budget.costs.stand_ins(request.pool)).elements()
        if any(_is_available(request, name, one) for name in domains)
    )


def _with_fallback(
    request: PlacementRequest, wanted: dict[Priority, int], budget: QuotaBudget
) -> dict[Priority, int]:
    """Replace Spot VMs by Regular ones if the spec allows it and no domain that they may use has Spot capacity."""
    if not _may_fall_back(request):
        return wanted
    has_spot = any(
        _is_available(request, name, Priority.SPOT) for name in request.topology.eligible
    )
    if has_spot and not _only_regular_fits(request, budget):
        return wanted
    return {Priority.REGULAR: sum(wanted.values()), Priority.SPOT: 0}


def _only_regular_fits(request: PlacementRequest, budget: QuotaBudget) -> bool:
    """Whether the domains with room can take a Regular VM, and have refused Spot without another attempt under way."""
    offers = request.offers
    zones = [
        request.zone_of(name)
        for name in request.topology.eligible
        if request.domain_room.get(name, _UNLIMITED) > 0
    ]
    refusals = (
        offers.refusal(size, zone, Priority.SPOT) for zone in zones for size in offers.ranked
    )
    if any(found is None or found.reason is Prevented.PROBING for found in refusals):
        return False
    sizes = (offers.choose(zone, Priority.REGULAR, budget, request.sizes) for zone in zones)
    # In place of a size, ``choose`` returns the quota or the cost limit that forbids it.
    return any(not isinstance(size, str | Blocked) for size in sizes)


def _may_fall_back(request: PlacementRequest) -> bool:
    return request.pool.spot is not None and request.pool.spot.fallback_to_regular


def _is_available(request: PlacementRequest, domain: str, priority: Priority) -> bool:
    return bool(request.offers.available(request.zone_of(domain), priority))


def _limits(request: PlacementRequest, wanted: Mapping[Priority, int]) -> CellLimits:
    available = [
        (domain, priority)
        for domain in request.topology.eligible
        for priority in Priority
        if wanted[priority] and _is_available(request, domain, priority)
    ]
    cells = {
        cell: circuit_breaker.limit(request, cell, wanted[cell.priority])
        for domain, priority in available
        for cell in (Cell(priority, domain, inner) for inner in request.topology.inner)
    }
    return CellLimits(cells, wanted, request.domain_room)


def _allowed_cells(
    request: PlacementRequest, wanted: Mapping[Priority, int], units: int
) -> tuple[Cell, ...]:
    """Choose cells for as many VMs as caps, capacity and, under Block, ``maxSkew`` allow."""
    cells = spread.grow(request.layout, _limits(request, wanted), units)
    block = request.placement.when_unsatisfiable is WhenUnsatisfiable.BLOCK
    if block and not _within_skew(request, cells):
        cells = _most_within_skew(request, wanted, len(cells))
    if len(cells) < units:
        # Fewer VMs fit than wanted, so the mix of priorities must be that of the smaller fleet.
        fewer = _cells_for(request, wanted, len(cells))
        if len(fewer) == len(cells):
            return fewer
    return cells


def _most_within_skew(
    request: PlacementRequest, wanted: Mapping[Priority, int], too_many: int
) -> tuple[Cell, ...]:
    """Find by bisection the cells for the largest number of VMs below ``too_many`` within ``maxSkew``."""
    fits = 0
    while too_many - fits > 1:
        middle = (fits + too_many) // 2
        if _within_skew(request, _cells_for(request, wanted, middle)):
            fits = middle
        else:
            too_many = middle
    return _cells_for(request, wanted, fits)


def _cells_for(
    request: PlacementRequest, wanted: Mapping[Priority, int], units: int
) -> tuple[Cell, ...]:
    """Choose cells for ``units`` VMs, with at most ``wanted`` of each priority."""
    present = _by_priority(request.layout)
    to_add = spot_mix.split_by_priority(request.pool, present, units)
    limited = {priority: min(to_add[priority], wanted[priority]) for priority in Priority}
    if _may_fall_back(request):
        instead = to_add[Priority.SPOT] - limited[Priority.SPOT]
        limited[Priority.REGULAR] = min(
            limited[Priority.REGULAR] + instead, wanted[Priority.REGULAR]
        )
    return spread.grow(request.layout, _limits(request, limited), units)


def _within_skew(request: PlacementRequest, cells: Sequence[Cell]) -> bool:
    """Whether each domain that gains VMs is at most ``maxSkew`` above the emptiest one."""
    gained = Counter(cell.domain for cell in cells)
    after = request.layout.by_domain() + gained
    minimum = request.placement.min_domains
    return all(
        spread.lead(name, after, request.layout, minimum) <= request.placement.max_skew
        for name in gained
    )


def _choose(
    request: PlacementRequest, cells: Sequence[Cell], budget: QuotaBudget, remaining: QuotaBudget
) -> tuple[tuple[PlacementChoice, ...], list[tuple[Priority, Blocked]]]:
    """Return the choices for all cells and take them from ``remaining``, a copy of the budget; or else what is lacking."""
    if preferred := _take_preferred(request, cells, remaining):
        explainer = Explainer(request.topology, request.layout, request.offers, request.limited_by)
        return _explain_alike(
            _Alike(explainer.facts(preferred), tuple(cells), preferred, explainer)
        ), []
    sized, lacking = _fit_sizes(request, cells, remaining)
    return () if lacking else _explain(request, sized, budget), lacking


def _fit_sizes(
    request: PlacementRequest, cells: Sequence[Cell], budget: QuotaBudget
) -> tuple[list[tuple[Cell, SizeChoice]], list[tuple[Priority, Blocked]]]:
    """Choose a size for each cell. For cells beyond a quota or a cost limit, return the priority and the reason."""
    sized: list[tuple[Cell, SizeChoice]] = []
    lacking: list[tuple[Priority, Blocked]] = []
    sizes = Counter(request.sizes)
    zones = {name: request.zone_of(name) for name in request.topology.eligible}
    for cell in cells:
        zone = zones[cell.domain]
        choice = request.offers.choose(zone, cell.priority, budget, sizes)
        if isinstance(choice, str):
            choice = Blocked(Prevented.QUOTA, f"{cell.priority}: {budget.describe(choice)}")
        if isinstance(choice, Blocked):
            lacking.append((cell.priority, choice))
            continue
        _take(request, zone, cell.priority, choice, budget)
        sizes[choice.name.lower()] += 1
        sized.append((cell, choice))
    return sized, lacking


def _take_preferred(
    request: PlacementRequest, cells: Sequence[Cell], budget: QuotaBudget
) -> dict[Cell, SizeChoice]:
    """The usual case: all VMs get the first available size of their cell. Return it; nothing if they must be chosen one by one."""
    offers = request.offers
    is_ranked = request.pool.size_allocation is SizeAllocation.RANKED
    if budget.costs or offers.memory.half_open or not is_ranked:
        return {}
    numbers = Counter(cells)
    first = {one: offers.available(request.zone_of(one.domain), one.priority)[0] for one in numbers}
    vms = ((offers.counted(first[one].name), one.priority, numbers[one]) for one in numbers)
    return first if budget.take_all(vms) else {}


def _take(
    request: PlacementRequest,
    zone: str | None,
    priority: Priority,
    size: SizeChoice,
    budget: QuotaBudget,
) -> None:
    tries = request.offers.tries(size, zone, priority)
    budget.take(request.offers.counted(size.name), priority, tries)
    if budget.costs:
        budget.costs = budget.costs.after(request.pool, size.name, priority)


def _explain(
    request: PlacementRequest, sized: Sequence[tuple[Cell, SizeChoice]], budget: QuotaBudget
) -> tuple[PlacementChoice, ...]:
    explainer = Explainer(request.topology, request.layout, request.offers, request.limited_by)
    choices: list[PlacementChoice] = []
    costs = budget.costs
    for cell, size in sized:
        why, runner_up = explainer.explain(cell, size)
        if costs:
            first = request.offers.available(request.zone_of(cell.domain), cell.priority)[0]
            why += costs.why_size(request.pool, size.name, first.name, cell.priority)
            costs = costs.after(request.pool, size.name, cell.priority)
        choices.append(PlacementChoice(cell, size, why, runner_up))
        explainer.count(cell)
    return tuple(choices)


@dataclass(frozen=True, slots=True)
class _Alike:
    """New VMs whose size depends only on their cell. Equal ``facts`` and ``cells`` give equal choices."""

    facts: Hashable
    cells: tuple[Cell, ...]
    sizes: Mapping[Cell, SizeChoice] = field(compare=False)
    explainer: Explainer = field(compare=False)


@lru_cache(maxsize=32)  # fleets of the same size differ only in the order of their domains
def _explain_alike(vms: _Alike) -> tuple[PlacementChoice, ...]:
    choices: list[PlacementChoice] = []
    for cell in vms.cells:
        size = vms.sizes[cell]
        choices.append(PlacementChoice(cell, size, *vms.explainer.explain(cell, size)))
        vms.explainer.count(cell)
    return tuple(choices)


def _unplaced(
    request: PlacementRequest,
    wanted: Mapping[Priority, int],
    choices: Sequence[PlacementChoice],
) -> tuple[Blocked, ...]:
    if len(choices) >= sum(wanted.values()):
        return ()
    placed = Counter(choice.cell.priority for choice in choices)
    gained = Counter(choice.cell.domain for choice in choices)
    blocked: tuple[Blocked, ...] = ()
    for priority in Priority:
        if (missing := wanted[priority] - placed[priority]) > 0:
            blocked += (_cause(request, priority, gained),) * missing
    return blocked


def _cause(request: PlacementRequest, priority: Priority, gained: Counter[str]) -> Blocked:
    """Return why one more VM of a priority could not be placed, preferring causes that a user can remove."""
    names = request.topology.eligible
    if not names:
        return Blocked(
            Prevented.NOT_OFFERED,
            "no zone is eligible: each is excluded or offers none of the sizes",
        )
    refusals = {
        name: request.offers.first_refusal(request.zone_of(name), priority) for name in names
    }
    available = [name for name in names if _is_available(request, name, priority)]
    if not available:
        return _first_to_end([one for one in refusals.values() if one])
    trials = [
        name for name in available if request.offers.is_trial(request.zone_of(name), priority)
    ]
    half_open = [circuit_breaker.waiting(request, name, priority) for name in trials]
    if len(trials) == len(available):
        return half_open[0]
    full = [name for name in available if request.domain_room.get(name, _UNLIMITED) <= gained[name]]
    if len(full) == len(available):
        return Blocked(Prevented.DOMAIN_CAP, _why_full(request, full))
    elsewhere = [one for name, one in refusals.items() if one and name not in available]
    return _skew_exceeded(request, full, [*elsewhere, *half_open])


def _why_full(request: PlacementRequest, full: Sequence[str]) -> str:
    name_of, limited_by = request.topology.name, request.limited_by
    capped = ", ".join(name_of(name) for name in full if name not in limited_by)
    words = [f"the cap on VMs is reached in {capped}"] if capped else []
    words += [
        f"{name_of(name)} is left out: {limited_by[name]}" for name in full if name in limited_by
    ]
    return "; ".join(words)


def _skew_exceeded(
    request: PlacementRequest, full: Sequence[str], elsewhere: Sequence[Blocked]
) -> Blocked:
    """Return that one more VM would exceed ``maxSkew``, and why the other domains cannot take it."""
    skew = f"would exceed maxSkew {request.placement.max_skew}"
    detail = f"adding a VM in any available {request.topology.noun} {skew}"
    if full:
        raising = "raise the cap or " if set(full) - request.limited_by.keys() else ""
        detail = (
            f"{_why_full(request, full)}, and adding a VM elsewhere {skew}; "
            f"{raising}use `whenUnsatisfiable: Relax`"
        )
    if not elsewhere:
        return Blocked(Prevented.SPREAD, detail)
    cause = _first_to_end(elsewhere)
    return Blocked(Prevented.SPREAD, f"{detail}; {cause.detail}", until=cause.until)


def _first_to_end(found: Sequence[Blocked]) -> Blocked:
    """Return the entry that ends first. Entries without a known end come last."""
    return min(found, key=lambda one: (one.until is None, str(one.until), one.detail))


def _by_priority(layout: Layout) -> Counter[Priority]:
    present: Counter[Priority] = Counter()
    for cell, number in layout.counts.items():
        present[cell.priority] += number
    return present
