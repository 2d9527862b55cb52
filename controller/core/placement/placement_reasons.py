"""Explain in a sentence why a new VM is created in a domain, and which domain was second-best."""

from __future__ import annotations

from collections import Counter
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.model.topology import REGION, Topology
from controller.core.placement.domain_comparison import DomainComparison
from controller.core.placement.spread import Layout

if TYPE_CHECKING:
    from collections.abc import Hashable, Mapping, Sequence

    from controller.core.placement.offerings import PoolOfferings
    from controller.core.placement.spread import Cell
    from controller.spec.values import SizeChoice
    from providers.base import Priority


class Explainer:
    """Explains the placement of VMs one after the other, and counts those that are already placed.

    ``limited_by`` has the domains that get fewer VMs for another reason than a cap.
    """

    def __init__(
        self,
        topology: Topology,
        layout: Layout,
        offers: PoolOfferings,
        limited_by: Mapping[str, str] | None = None,
    ) -> None:
        self._limited_by = limited_by or {}
        self._topology = topology
        self._layout = layout
        self._offers = offers
        self._preferred = next(iter(offers.ranked), None)
        self._index = {name: index for index, name in enumerate(topology.eligible)}
        by_domain = layout.by_domain()
        self._members = [by_domain[name] for name in topology.eligible]
        self._by_priority: dict[Priority, tuple[_Domains, list[int]]] = {}

    def count(self, cell: Cell) -> None:
        """Count a VM that was placed in a cell."""
        _, alike = self._by_priority.get(cell.priority) or self._start(cell.priority)
        index = self._index[cell.domain]
        self._members[index] += 1
        alike[index] += 1

    def explain(self, cell: Cell, size: SizeChoice) -> tuple[str, str]:
        """Return the reason for a cell, and a description of the second-best domain (empty if there is none)."""
        if self._topology.kind == REGION:
            why = "Azure chooses the fault domain (max spreading)"
            return why + self._why_size(cell, size), ""
        domains, alike = self._by_priority.get(cell.priority) or self._start(cell.priority)
        why, runner_up = _reasons(domains, cell.domain, tuple(self._members), tuple(alike))
        return why + self._why_size(cell, size), runner_up

    def facts(self, sizes: Mapping[Cell, SizeChoice]) -> Hashable:
        """Return all that the sentences depend on, if each VM of a cell gets the size that is given for it."""
        priorities = sorted({cell.priority for cell in sizes})
        known = [self._by_priority.get(one) or self._start(one) for one in priorities]
        return (
            tuple(self._members),
            tuple((domains, tuple(alike)) for domains, alike in known),
            tuple((cell, size, self._why_size(cell, size)) for cell, size in sizes.items()),
        )

    def _start(self, priority: Priority) -> tuple[_Domains, list[int]]:
        """Store and return the domains as they are for a priority, and how many VMs of it each has."""
        topology, layout = self._topology, self._layout
        alike: Counter[str] = Counter()
        for cell, number in layout.counts.items():
            alike[cell.domain] += number if cell.priority == priority else 0
        rows = tuple(
            (
                name,
                topology.order[name],
                layout.weights.get(name, 1),
                self._refusal(name, priority),
                self._limit(name, priority),
            )
            for name in topology.eligible
        )
        domains = _shared_domains(topology.kind, self._offers.pool.name, priority, rows)
        self._by_priority[priority] = domains, [alike[name] for name in topology.eligible]
        return self._by_priority[priority]

    def _refusal(self, domain: str, priority: Priority) -> str:
        """Return why no size is available in a domain; empty if one is."""
        zone = self._topology.place_of(domain)
        if self._offers.available(zone, priority):
            return ""
        refusal = self._offers.first_refusal(zone, priority)
        return refusal.detail if refusal else ""

    def _limit(self, domain: str, priority: Priority) -> str:
        """Return why a domain gets no further VM although a size is available in it."""
        if self._offers.is_trial(self._topology.place_of(domain), priority):
            return self._limited_by.get(domain, "its capacity has to be tested first")
        return self._limited_by.get(domain, "its cap is reached")

    def _why_size(self, cell: Cell, size: SizeChoice) -> str:
        """Return why the preferred size is not used; empty if it is."""
        first = self._preferred
        if first is None or size is first or size == first:
            return ""
        zone = self._topology.place_of(cell.domain)
        if refusal := self._offers.refusal(first, zone, cell.priority):
            return f"; {refusal.detail}"
        keeps_failing = self._offers.keeps_failing(first, zone, cell.priority)
        return f"; creations of {first.name} keep failing" if keeps_failing else ""


class _Domains:
    """All that the sentences depend on, but for the numbers of VMs.

    ``rows`` have the name, rank and weight of each eligible domain, why no size is available in it, and what else limits it.
    """

    def __init__(
        self,
        kind: str,
        pool: str,
        priority: Priority,
        rows: tuple[tuple[str, int, int, str, str], ...],
    ) -> None:
        self.names = tuple(row[0] for row in rows)
        self._priority = priority
        self._topology = Topology(kind, self.names, ("",), {row[0]: row[1] for row in rows})
        layout = Layout({}, self.names, {row[0]: row[2] for row in rows if row[2] != 1})
        self._comparison = DomainComparison(self._topology, layout, pool)
        self._load_per_vm = {name: layout.load_per_vm(name) for name in self.names}
        self._unavailable = {row[0]: row[3] for row in rows}
        self._limits = {row[0]: row[4] for row in rows}

    def explain(
        self, domain: str, members: Mapping[str, int], alike: Mapping[str, int]
    ) -> tuple[str, str]:
        """Return the reason for a domain, and the second-best one. ``alike`` counts the VMs of the priority."""
        loads = {name: members[name] * each for name, each in self._load_per_vm.items()}
        others = [name for name in self.names if name != domain]
        emptier = [name for name in others if loads[name] < loads[domain]]
        why = self._why(domain, members, emptier)
        available = [name for name in others if not self._unavailable[name] and name not in emptier]
        if not available:
            return why, ""
        order = self._topology.order
        second = min(available, key=lambda name: (loads[name], alike[name], order[name]))
        name, there, here = self._topology.name(second), alike[second], alike[domain]
        if loads[second] > loads[domain]:
            return why, f"{name} has {members[second]} VM{'' if members[second] == 1 else 's'}"
        if there > here:
            more = f"more {self._priority} ones ({there} instead of {here})"
            return why, f"{name} has as many VMs, but {more}"
        return why, f"{name} is equal; this fleet prefers {self._topology.name(domain)}"

    def _why(self, domain: str, members: Mapping[str, int], emptier: Sequence[str]) -> str:
        if self.names[1:] and not emptier:
            return self._comparison.fewest(members, domain)
        name, noun = self._topology.name(domain), self._topology.noun
        if not emptier:
            return f"{name} is the only eligible {noun}"
        unavailable = "; ".join(self._why_not(other, members[other]) for other in emptier)
        here = members[domain]
        return f"{name} has the fewest VMs of the available {noun}s ({here}); {unavailable}"

    def _why_not(self, domain: str, members: int) -> str:
        why = self._unavailable[domain] or self._limits[domain]
        return f"{self._topology.name(domain)} has {members}, but {why}"


_shared_domains = lru_cache(maxsize=128)(_Domains)


# Fleets with the same domains pass through the same numbers as they grow, so their plans share the sentences.
@lru_cache(maxsize=4096)
def _reasons(
    domains: _Domains, domain: str, members: tuple[int, ...], alike: tuple[int, ...]
) -> tuple[str, str]:
    names = domains.names
    return domains.explain(
        domain, dict(zip(names, members, strict=True)), dict(zip(names, alike, strict=True))
    )
