"""The flow network alone: minimum costs, rerouted units, longer paths, and combined costs."""

from __future__ import annotations

import random
from itertools import pairwise, product

import pytest

from controller.core.placement.min_cost_flow import Arc, FlowNetwork, pack

SOURCE, SINK = 0, 9


def a_network(*arcs: tuple[int, int, int, int, int]) -> FlowNetwork:
    """A network of arcs (tail, head, capacity, base, slope). Every path of two or three arcs is included."""
    network = FlowNetwork(SOURCE, SINK)
    made = [network.add(Arc(tail, head, cap, base, slope)) for tail, head, cap, base, slope in arcs]
    for path in [*product(made, repeat=2), *product(made, repeat=3)]:
        joined = all(one.head == other.tail for one, other in pairwise(path))
        if path[0].tail == SOURCE and path[-1].head == SINK and joined:
            network.paths.append(path)
    return network


def cost_of(network: FlowNetwork) -> int:
    return sum(
        arc.base * arc.flow
        + arc.slope * arc.flow * (arc.flow - 1) // 2
        + sum(arc.extra[: arc.flow])
        for arc in network.arcs
    )


@pytest.mark.parametrize(
    ("costs", "wanted"),
    [((0,), 0), ((5,), 5), ((1, 0), 1 << 48), ((1, -1), (1 << 48) - 1), ((-1, 5), 5 - (1 << 48))],
)
def test_costs_are_packed(costs: tuple[int, ...], wanted: int) -> None:
    """A less important criterion never outweighs a more important one."""
    assert pack(costs) == wanted


@pytest.mark.parametrize("units", range(6))
def test_rising_costs_distribute_units(units: int) -> None:
    """Units take the arc whose next unit is cheapest, so that equal arcs get equal flows."""
    network = a_network(
        (SOURCE, 1, 9, 0, 0),
        (1, 2, 9, 0, 1),
        (1, 3, 9, 0, 1),
        (2, SINK, 9, 0, 0),
        (3, SINK, 9, 0, 0),
    )
    assert network.send(units) == units
    flows = [arc.flow for arc in network.arcs[1:3]]
    assert (sum(flows), max(flows) - min(flows)) == (units, units % 2)


def test_full_network() -> None:
    """Only as many units are sent as fit, and their number is returned."""
    network = a_network((SOURCE, 1, 3, 0, 0), (1, SINK, 2, 0, 0))
    assert (network.send(5), network.send_one()) == (2, None)


def test_unit_is_rerouted_for_another() -> None:
    """A unit that was sent greedily is rerouted to make room for another, at minimum total cost."""
    network = a_network(
        (SOURCE, 1, 1, 0, 0),
        (SOURCE, 2, 1, 0, 0),
        (1, 3, 1, 0, 0),
        (1, 4, 1, 5, 0),
        (2, 3, 1, 1, 0),
        (3, SINK, 1, 0, 0),
        (4, SINK, 1, 0, 0),
    )
    assert network.send(2) == 2
    assert (cost_of(network), network.arcs[3].flow, network.arcs[4].flow) == (6, 1, 1)


def test_rising_cost_is_avoided() -> None:
    """A path whose second unit is expensive is left for one that is cheaper by then."""
    network = a_network(
        (SOURCE, 1, 2, 0, 0),
        (SOURCE, 2, 1, 10, 0),
        (1, 3, 2, 0, 50),
        (1, 4, 1, 20, 0),
        (2, 3, 1, 0, 0),
        (3, SINK, 2, 0, 0),
        (4, SINK, 1, 0, 0),
    )
    assert network.send(2) == 2
    assert cost_of(network) == 10


@pytest.mark.parametrize("units", range(1, 6))
def test_negative_cycles_are_cancelled(units: int) -> None:
    """If the cheapest path for the first unit is expensive for the next, units are rerouted."""
    arcs = [
        (SOURCE, 1, 2, 0, 0),
        (SOURCE, 2, 2, 0, 0),
        (1, 3, 2, 0, 0),
        (1, 4, 2, 1, 0),
        (2, 3, 2, 0, 0),
        (2, 4, 2, 20, 0),
        (3, SINK, 4, 0, 10),
        (4, SINK, 4, 0, 0),
    ]
    network = a_network(*arcs)
    assert (network.send(units), cost_of(network)) == best_of(arcs, units)


def test_last_cost_equals_next_cost() -> None:
    """Taking a unit back saves exactly what it cost."""
    arc = Arc(SOURCE, SINK, 3, base=1, slope=2, extra=(10, 20, 40))
    for cost in (11, 23, 45):
        assert arc.next_cost() == cost
        arc.flow += 1
        assert arc.last_cost() == cost
    plain = Arc(SOURCE, SINK, 3, base=1, slope=2, flow=2)
    assert (plain.last_cost(), plain.next_cost()) == (3, 5)


def test_cheapest_path_is_chosen() -> None:
    """The cost of a path is that of all its arcs. The first of equally cheap paths is chosen, and no full one."""
    network = a_network(
        (SOURCE, 1, 1, 5, 0),
        (SOURCE, 2, 1, 1, 0),
        (SOURCE, 3, 1, 3, 0),
        (1, SINK, 1, 0, 0),
        (2, SINK, 1, 3, 0),
        (3, SINK, 1, 1, 0),
    )
    assert [network.send_one() for _ in range(4)] == [1, 2, 0, None]


@pytest.mark.parametrize("seed", range(40))
def test_random_flows_are_cheapest(seed: int) -> None:
    """In random networks the flow is as large as possible, and none of its size is cheaper."""
    rng = random.Random(f"network {seed}")
    arcs = [
        (tail, head, rng.randint(0, 2), rng.randint(-2, 4), rng.randint(0, 3))
        for tail, heads in ((SOURCE, (1, 2)), (1, (3, 4)), (2, (3, 4)), (3, (SINK,)), (4, (SINK,)))
        for head in heads
    ]
    network = a_network(*arcs)
    units = rng.randint(0, 4)
    sent = network.send(units)
    size, cost = best_of(arcs, units)
    assert (sent, cost_of(network)) == (size, cost), f"seed {seed}"


def best_of(arcs: list[tuple[int, int, int, int, int]], units: int) -> tuple[int, int]:
    """Return the largest flow up to ``units`` and its minimum cost, by trying all flows."""
    best: dict[int, int] = {}
    for flows in product(*(range(arc[2] + 1) for arc in arcs)):
        kept = dict.fromkeys((1, 2, 3, 4), 0)
        for (tail, head, *_), flow in zip(arcs, flows, strict=True):
            for node, sign in ((head, 1), (tail, -1)):
                if node in kept:
                    kept[node] += sign * flow
        if any(kept.values()):
            continue
        size = sum(flow for arc, flow in zip(arcs, flows, strict=True) if arc[0] == SOURCE)
        cost = sum(
            arc[3] * flow + arc[4] * flow * (flow - 1) // 2
            for arc, flow in zip(arcs, flows, strict=True)
        )
        best[size] = min(cost, best.get(size, cost))
    size = min(units, max(best))
    return size, best[size]
