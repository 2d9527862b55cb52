"""Minimum-cost flow of whole units through a small network in which each further unit costs more.

Placing VMs is such a flow: each unit is a VM that goes from its priority through a domain to the sink. A flow has the
minimum cost exactly if its residual network has no cycle with negative cost. ``FlowNetwork.send`` first sends units
greedily, which is fast and usually optimal, and then cancels negative cycles until none is left.

Costs are integers. ``pack`` combines several criteria into one number, so that a less important one never outweighs a
more important one.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

LEVEL_BITS = 48
"""Bits for one criterion: enough for 1,000 VMs times the least common multiple of all weights, with sign."""

_INFINITE = 1 << 11 * LEVEL_BITS
"""More than any cost with eleven criteria."""
_FULL = _INFINITE << 8
"""The cost of a full arc, which the negative costs of a path cannot offset."""


def pack(costs: Sequence[int]) -> int:
    """Combine the costs of several criteria into one number, the most important first."""
    total = 0
    for cost in costs:
        total = (total << LEVEL_BITS) + cost
    return total


@dataclass(slots=True)
class Arc:
    """An arc of the network. Its n-th unit (from 0) costs ``base + slope * n``, plus ``extra[n]`` if given.

    ``slope`` must not be negative and ``extra`` must not decrease, so that no unit is cheaper than the one before.
    """

    tail: int
    head: int
    capacity: int
    base: int = 0
    slope: int = 0
    extra: tuple[int, ...] = ()
    flow: int = 0

    def next_cost(self) -> int:
        """Return the cost of one more unit."""
        cost = self.base + self.slope * self.flow
        return cost + self.extra[self.flow] if self.extra else cost

    def last_cost(self) -> int:
        """Return the cost of the last unit, which is saved when it is taken back."""
        cost = self.base + self.slope * (self.flow - 1)
        return cost + self.extra[self.flow - 1] if self.extra else cost


@dataclass(slots=True)
class FlowNetwork:
    """Arcs between numbered nodes. ``paths`` are the simple paths from source to sink, as sequences of arcs.

    ``sent`` has the index of the path of each unit that was sent along the cheapest one.
    """

    source: int
    sink: int
    arcs: list[Arc] = field(default_factory=list)
    paths: list[tuple[Arc, ...]] = field(default_factory=list)
    sent: list[int] = field(default_factory=list)

    def add(self, arc: Arc) -> Arc:
        """Add an arc and return it."""
        self.arcs.append(arc)
        return arc

    def send(self, units: int) -> int:
        """Send up to ``units`` units at minimum total cost. Return how many fit."""
        sent = self._send_greedily(units)
        self._cancel_negative_cycles()
        while sent < units and self._augment():
            sent += 1
        return sent

    def send_one(self) -> int | None:
        """Send one unit along the cheapest path. Return the index of the path, or None if all are full."""
        return self.sent[-1] if self._send_greedily(1) else None

    def _send_greedily(self, units: int) -> int:
        """Send each unit along the cheapest path, the first of equal ones. Return how many fit."""
        places = {id(arc): place for place, arc in enumerate(self.arcs)}
        paths = [[places[id(arc)] for arc in path] for path in self.paths]
        costs = [arc.next_cost() if arc.flow < arc.capacity else _FULL for arc in self.arcs]
        cost_of = costs.__getitem__
        for sent in range(units):
            totals = [sum(map(cost_of, path)) for path in paths]
            least = min(totals, default=_FULL)
            if least >= _INFINITE:
                return sent
            best = totals.index(least)
            self.sent.append(best)
            for place in paths[best]:
                arc = self.arcs[place]
                arc.flow += 1
                costs[place] = arc.next_cost() if arc.flow < arc.capacity else _FULL
        return units

    def _cancel_negative_cycles(self) -> None:
        """Reroute units along cycles of negative cost. Afterwards the flow is the cheapest of its size."""
        while (cycle := self._negative_cycle()) is not None:
            _reroute(cycle)

    def _augment(self) -> bool:
        """Send one more unit along the cheapest path of the residual network. Return False if there is none."""
        distance, cause = self._distances({self.source: 0})
        if distance.get(self.sink, _INFINITE) >= _INFINITE:
            return False
        path: list[tuple[Arc, bool]] = []
        node = self.sink
        while node != self.source:
            arc, forward = cause[node]
            path.append((arc, forward))
            node = arc.tail if forward else arc.head
        _reroute(path)
        return True

    def _distances(
        self, start: dict[int, int]
    ) -> tuple[dict[int, int], dict[int, tuple[Arc, bool]]]:
        """Run Bellman-Ford on the residual network, which must not contain a negative cycle."""
        distance = dict(start)
        cause: dict[int, tuple[Arc, bool]] = {}
        for _ in range(len(self.arcs) + 1):
            if not self._relax(distance, cause):
                break
        return distance, cause

    def _negative_cycle(self) -> list[tuple[Arc, bool]] | None:
        nodes = {end for arc in self.arcs for end in (arc.tail, arc.head)}
        distance = dict.fromkeys(nodes, 0)
        cause: dict[int, tuple[Arc, bool]] = {}
        changed = self._relax(distance, cause)
        for _ in nodes:
            if not changed:
                return None
            changed = self._relax(distance, cause)
        return _cycle_through(min(changed), cause, len(nodes)) if changed else None

    def _relax(self, distance: dict[int, int], cause: dict[int, tuple[Arc, bool]]) -> set[int]:
        changed: set[int] = set()
        for arc in self.arcs:
            if arc.flow < arc.capacity and arc.tail in distance:
                reached = distance[arc.tail] + arc.next_cost()
                if reached < distance.get(arc.head, _INFINITE):
                    distance[arc.head], cause[arc.head] = reached, (arc, True)
                    changed.add(arc.head)
            if arc.flow > 0 and arc.head in distance:
                reached = distance[arc.head] - arc.last_cost()
                if reached < distance.get(arc.tail, _INFINITE):
                    distance[arc.tail], cause[arc.tail] = reached, (arc, False)
                    changed.add(arc.tail)
        return changed


def _reroute(path: Sequence[tuple[Arc, bool]]) -> None:
    """Add one unit to each forward arc of a path, and take one from each backward arc."""
    for arc, forward in path:
        arc.flow += 1 if forward else -1


def _cycle_through(
    node: int, cause: dict[int, tuple[Arc, bool]], nodes: int
) -> list[tuple[Arc, bool]]:
    """Walk back from ``node`` until certainly on the cycle, then collect its arcs."""
    for _ in range(nodes):
        arc, forward = cause[node]
        node = arc.tail if forward else arc.head
    cycle: list[tuple[Arc, bool]] = []
    here = node
    while not cycle or here != node:
        arc, forward = cause[here]
        cycle.append((arc, forward))
        here = arc.tail if forward else arc.head
    return cycle
