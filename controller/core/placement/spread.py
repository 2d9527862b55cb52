"""Choose where VMs are added or deleted, so that a fleet is spread as evenly as possible.

The VMs of a pool are counted in cells: a priority (Regular or Spot), a domain (zone or fault domain) and, if VMs are
spread over two levels, a fault domain inside the zone. ``grow`` and ``shrink`` return the cells that gain or lose a VM,
in such an order that the spread is as even as possible after each of them.

Criteria for adding, the most important first: an even spread of the VMs of the pool over the domains; of all VMs of the
fleet over the domains; over the fault domains inside each zone; of each priority over the domains; of the running VMs
over the domains; the fleet's own order of domains; finally Regular VMs where Regular ones are being replaced. Criteria for
deleting: first the ``tier`` of each VM, then the same criteria, with the mix of priorities before the spread of each
priority, and VMs with an older template first.

The result is optimal (see ``min_cost_flow``), also with locked VMs, full domains and caps. The tests compare it with
brute force.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from functools import lru_cache
from math import lcm
from typing import TYPE_CHECKING, NamedTuple

from controller.core.placement.min_cost_flow import Arc, FlowNetwork, pack
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from controller.core.model.observed import Member
    from controller.core.model.topology import Topology

_UNLIMITED = 1 << 30
_CRITERIA = (
    "tier",
    "pool",
    "fleet",
    "fault_domain",
    "mix",
    "priority",
    "quality",
    "last",
    "age",
    "rank",
    "succession",
)
"""Criteria for the choice, the most important first. ``last`` are running VMs when adding, deletion costs when deleting."""
_WEIGHTS = {name: pack([name == one for one in _CRITERIA]) for name in _CRITERIA}

type _Items[Key] = tuple[tuple[Key, int], ...]
"""A mapping to numbers, as a tuple that can be the key of a cache."""


class Cell(NamedTuple):
    """A place for VMs: priority, domain, and fault domain inside the zone (empty if there is one level)."""

    priority: Priority
    domain: str
    fault_domain: str = ""


def cell_of(topology: Topology, member: Member) -> Cell:
    """Return the cell of a VM."""
    return Cell(member.instance.priority, topology.domain_of(member), topology.inner_of(member))


_FrozenLayout = tuple[
    _Items[Cell], tuple[str, ...], _Items[str], _Items[str], _Items[str], _Items[str], _Items[str]
]


@dataclass(frozen=True, slots=True)
class Layout:
    """How the VMs of a pool are distributed.

    Attributes:
        counts: Number of VMs in each cell, including empty cells.
        eligible: The domains over which VMs are spread.
        weights: Weight of each domain; 1 if missing.
        others: Number of VMs of other pools in each domain.
        active: Number of VMs of this pool in each domain that run, and whose drain no person has asked for.
        order: Rank of each domain, for domains that are otherwise equal.
        regular_leaving: Number of Regular VMs that are being replaced in each domain.
    """

    counts: Mapping[Cell, int]
    eligible: Sequence[str]
    weights: Mapping[str, int] = field(default_factory=dict)
    others: Mapping[str, int] = field(default_factory=dict)
    active: Mapping[str, int] = field(default_factory=dict)
    order: Mapping[str, int] = field(default_factory=dict)
    regular_leaving: Mapping[str, int] = field(default_factory=dict)

    def frozen(self) -> _FrozenLayout:
        """Return the same facts as a tuple that can be the key of a cache."""
        return (
            tuple(self.counts.items()),
            tuple(self.eligible),
            tuple(self.weights.items()),
            tuple(self.others.items()),
            tuple(self.active.items()),
            tuple(self.order.items()),
            tuple(self.regular_leaving.items()),
        )

    def by_domain(self) -> Counter[str]:
        """Return the number of VMs of the pool in each domain."""
        return _count(self.counts, lambda cell: cell.domain)

    def load_per_vm(self, domain: str) -> int:
        """Return the load of one VM in a domain: the larger the weight of the domain, the smaller the load."""
        if domain not in self.eligible:
            return 0
        return self.unit_load() // self.weights.get(domain, 1)

    def unit_load(self) -> int:
        """Return the load of one VM in a domain of weight 1."""
        if not self.weights:
            return 1
        return lcm(*(self.weights.get(name, 1) for name in self.eligible))


@dataclass(frozen=True, slots=True)
class CellLimits:
    """How many VMs may be added to each cell, of each priority, and to each domain (no limit if missing)."""

    cells: Mapping[Cell, int]
    priorities: Mapping[Priority, int]
    domains: Mapping[str, int] = field(default_factory=dict)


class DeletePreference(NamedTuple):
    """Which of two VMs is deleted first: the one with the lower value.

    ``tier`` counts more than an even spread. ``quality`` (lower for degraded and outdated VMs) and ``cost`` (the
    deletion cost that the user has set) count less, and ``age`` (a place in the order by age) least.
    """

    tier: int
    quality: int = 1
    cost: int = 0
    age: int = 0


def grow(layout: Layout, limits: CellLimits, units: int) -> tuple[Cell, ...]:
    """Choose cells for up to ``units`` new VMs; fewer if the limits do not allow more."""
    priorities, domains = tuple(limits.priorities.items()), tuple(limits.domains.items())
    return _grow(layout.frozen(), tuple(limits.cells.items()), priorities, domains, units)


# Fleets of the same size have the same layout, and so has a fleet that waits for quota in each pass.
@lru_cache(maxsize=128)
def _grow(
    frozen: _FrozenLayout,
    limits: _Items[Cell],
    priorities: _Items[Priority],
    domains: _Items[str],
    units: int,
) -> tuple[Cell, ...]:
    layout = _layout(frozen)

    def build(cells: Mapping[Cell, int]) -> tuple[FlowNetwork, tuple[Cell, ...]]:
        return _NetworkBuilder(layout, sign=1).build(
            cells, {}, priorities=dict(priorities), domains=dict(domains), mix={}
        )

    return _solve(build, dict(limits), units)


def shrink(
    layout: Layout,
    candidates: Mapping[Cell, Sequence[DeletePreference]],
    mix: Mapping[Priority, int],
    units: int,
    most: Mapping[Priority, int] | None = None,
) -> tuple[Cell, ...]:
    """Choose the cells of up to ``units`` VMs to delete.

    ``candidates`` are the deletable VMs of each cell, in the order in which they are deleted. ``mix`` is how many VMs
    of each priority should remain, ``most`` how many of a priority may be deleted at most.
    """
    rows = tuple((cell, tuple(row)) for cell, row in candidates.items())
    return _shrink(
        layout.frozen(), rows, tuple(mix.items()), units, tuple(most.items()) if most else ()
    )


# A fleet that waits is planned again in each pass, with the same VMs.
@lru_cache(maxsize=128)
def _shrink(
    frozen: _FrozenLayout,
    rows: tuple[tuple[Cell, tuple[DeletePreference, ...]], ...],
    mix: _Items[Priority],
    units: int,
    most: _Items[Priority],
) -> tuple[Cell, ...]:
    layout, candidates = _layout(frozen), dict(rows)
    costs = {one: _preference(one) for row in candidates.values() for one in set(row)}
    extra = {cell: tuple(costs[one] for one in row) for cell, row in candidates.items()}

    def build(cells: Mapping[Cell, int]) -> tuple[FlowNetwork, tuple[Cell, ...]]:
        return _NetworkBuilder(layout, sign=-1).build(
            cells, extra, priorities=dict(most), domains={}, mix=dict(mix)
        )

    return _solve(build, {cell: len(row) for cell, row in candidates.items()}, units)


def _layout(frozen: _FrozenLayout) -> Layout:
    counts, eligible, *by_domain = frozen
    return Layout(dict(counts), eligible, *map(dict, by_domain))


def skew(counts: Mapping[str, int], layout: Layout, minimum_domains: int = 1) -> int:
    """Return the difference between the fullest and the emptiest eligible domain, in VMs, rounded up.

    If there are fewer eligible domains than ``minimum_domains``, the emptiest counts as 0, as in the topology spread
    constraints of Kubernetes.
    """
    if not layout.eligible:
        return 0
    fullest = max(layout.eligible, key=lambda name: counts.get(name, 0) * layout.load_per_vm(name))
    return lead(fullest, counts, layout, minimum_domains)


def lead(domain: str, counts: Mapping[str, int], layout: Layout, minimum_domains: int = 1) -> int:
    """Return how far a domain is above the emptiest eligible one, in VMs of weight 1, rounded up."""
    loads = [counts.get(name, 0) * layout.load_per_vm(name) for name in layout.eligible]
    least = 0 if len(layout.eligible) < minimum_domains else min(loads)
    unit = layout.unit_load()
    return -(-(counts.get(domain, 0) * layout.load_per_vm(domain) - least) // unit)


def _solve(
    build: Callable[[Mapping[Cell, int]], tuple[FlowNetwork, tuple[Cell, ...]]],
    limits: Mapping[Cell, int],
    units: int,
) -> tuple[Cell, ...]:
    network, cells = build(limits)
    network.send(units)
    chosen = {cell: path[2].flow for cell, path in zip(cells, network.paths, strict=True)}
    greedy = tuple(cells[index] for index in network.sent)
    # The usual case: no unit was rerouted.
    if Counter(greedy) == Counter(chosen):
        return greedy
    # With the optimal counts as limits, sending units one by one gives the order.
    ordered, cells = build(chosen)
    order: list[Cell] = []
    while (index := ordered.send_one()) is not None:
        order.append(cells[index])
    return tuple(order)


def _preference(one: DeletePreference) -> int:
    return _cost(tier=one.tier, quality=one.quality, last=one.cost, age=one.age)


class _NetworkBuilder:
    """Builds the network: source, priorities, priorities by domain, fault domains, domains, sink.

    ``sign`` is 1 when VMs are added and -1 when they are deleted.
    """

    def __init__(self, layout: Layout, sign: int) -> None:
        self._layout = layout
        self._sign = sign
        self._nodes: dict[tuple[str, ...], int] = {}
        self._arcs: dict[tuple[str, ...], Arc] = {}
        counts = layout.counts
        self._by_priority = _count(counts, lambda cell: cell.priority)
        self._by_priority_and_domain = _count(counts, lambda cell: (cell.priority, cell.domain))
        self._by_fault_domain = _count(counts, lambda cell: (cell.domain, cell.fault_domain))
        self._by_domain = layout.by_domain()

    def build(
        self,
        limits: Mapping[Cell, int],
        extra: Mapping[Cell, tuple[int, ...]],
        *,
        priorities: Mapping[Priority, int],
        domains: Mapping[str, int],
        mix: Mapping[Priority, int],
    ) -> tuple[FlowNetwork, tuple[Cell, ...]]:
        network = FlowNetwork(self._node("source"), self._node("sink"))
        # The order of the paths decides between equal costs, so it must be fixed.
        cells = tuple(sorted(cell for cell, limit in limits.items() if limit > 0))
        for cell in cells:
            path = (
                self._priority_arc(network, cell, priorities, mix),
                self._priority_domain_arc(network, cell),
                network.add(
                    Arc(
                        self._node("cd", cell.priority, cell.domain),
                        self._node("df", cell.domain, cell.fault_domain),
                        limits[cell],
                        extra=extra.get(cell, ()),
                    )
                ),
                self._fault_domain_arc(network, cell),
                self._domain_arc(network, cell, domains),
            )
            network.paths.append(path)
        return network, cells

    def _node(self, *key: str) -> int:
        return self._nodes.setdefault(key, len(self._nodes))

    def _shared(self, network: FlowNetwork, key: tuple[str, ...], arc: Arc) -> Arc:
        """Return the arc with this key. Add ``arc`` if there is none yet."""
        if key not in self._arcs:
            self._arcs[key] = network.add(arc)
        return self._arcs[key]

    def _start(self, count: int) -> int:
        """Return the cost of the first unit: the VMs after adding one, or minus those before deleting one."""
        return count + 1 if self._sign > 0 else -count

    def _priority_arc(
        self,
        network: FlowNetwork,
        cell: Cell,
        priorities: Mapping[Priority, int],
        mix: Mapping[Priority, int],
    ) -> Arc:
        present = self._by_priority[cell.priority]
        wanted = mix.get(cell.priority)
        extra: tuple[int, ...] = ()
        if wanted is not None:
            too_many = max(0, present - wanted)
            extra = (_cost(mix=-1),) * too_many + (_cost(mix=1),) * (present - too_many)
        capacity = priorities.get(cell.priority, present if wanted is not None else _UNLIMITED)
        arc = Arc(self._node("source"), self._node("c", cell.priority), capacity, extra=extra)
        return self._shared(network, ("c", cell.priority), arc)

    def _priority_domain_arc(self, network: FlowNetwork, cell: Cell) -> Arc:
        present = self._by_priority_and_domain[(cell.priority, cell.domain)]
        weight = 1 if cell.domain in self._layout.eligible else 0
        is_succession = (
            cell.priority is Priority.REGULAR and cell.domain in self._layout.regular_leaving
        )
        arc = Arc(
            self._node("c", cell.priority),
            self._node("cd", cell.priority, cell.domain),
            _UNLIMITED,
            base=_cost(priority=self._start(present) * weight, succession=-is_succession),
            slope=_cost(priority=weight),
        )
        return self._shared(network, ("cd", cell.priority, cell.domain), arc)

    def _fault_domain_arc(self, network: FlowNetwork, cell: Cell) -> Arc:
        present = self._by_fault_domain[(cell.domain, cell.fault_domain)]
        arc = Arc(
            self._node("df", cell.domain, cell.fault_domain),
            self._node("d", cell.domain),
            _UNLIMITED,
            base=_cost(fault_domain=self._start(present)),
            slope=_cost(fault_domain=1),
        )
        return self._shared(network, ("df", cell.domain, cell.fault_domain), arc)

    def _domain_arc(self, network: FlowNetwork, cell: Cell, domains: Mapping[str, int]) -> Arc:
        name = cell.domain
        load = self._layout.load_per_vm(name)
        in_pool = self._by_domain[name]
        in_fleet = in_pool + self._layout.others.get(name, 0)
        running = self._start(self._layout.active.get(name, 0)) if self._sign > 0 else 0
        rank = self._layout.order.get(name, 0) * self._sign
        pool, fleet = self._start(in_pool) * load, self._start(in_fleet) * load
        arc = Arc(
            self._node("d", name),
            self._node("sink"),
            domains.get(name, _UNLIMITED),
            base=_cost(pool=pool, fleet=fleet, last=running, rank=rank),
            slope=_cost(pool=load, fleet=load, last=max(self._sign, 0)),
        )
        return self._shared(network, ("d", name), arc)


def _cost(**criteria: int) -> int:
    """Combine the costs of the named criteria."""
    return sum(cost * _WEIGHTS[name] for name, cost in criteria.items())


def _count[Key](counts: Mapping[Cell, int], key: Callable[[Cell], Key]) -> Counter[Key]:
    found: Counter[Key] = Counter()
    for cell, number in counts.items():
        found[key(cell)] += number
    return found
