"""Say in words how the number of VMs in one domain compares with the others."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.model.topology import Topology
    from controller.core.placement.spread import Layout


@dataclass(frozen=True, slots=True)
class DomainComparison:
    """Compares domains by their VMs of one pool, and by weight if the weights differ.

    ``pool`` is empty in a fleet with one pool. ``members`` in the methods are the VMs by domain.
    """

    topology: Topology
    layout: Layout
    pool: str

    def most(self, members: Mapping[str, int], domain: str) -> str:
        """Say that a domain has the most VMs: ``zone 1 has the most VMs (3; others 2 and 2)``."""
        return self._compare(members, domain, "the most", "more")

    def fewest(self, members: Mapping[str, int], domain: str) -> str:
        """Say that a domain has the fewest VMs: ``zone 1 has the fewest VMs (0; others 1 and 1)``."""
        return self._compare(members, domain, "the fewest", "fewer")

    def _compare(
        self, members: Mapping[str, int], domain: str, superlative: str, comparative: str
    ) -> str:
        layout, noun = self.layout, self.topology.noun
        loads = [members[one] * layout.load_per_vm(one) for one in self.topology.eligible]
        if len(set(loads)) == 1:
            return f"{noun}s are equal{self._equal_counts(members, domain)}"
        weight = " for its weight" if self._is_weighted() else ""
        name, counts = self.topology.name(domain), self._counts(members, domain)
        if loads.count(members[domain] * layout.load_per_vm(domain)) > 1:
            return f"no {noun} has {comparative} {self._vms()}{weight} than {name} {counts}"
        return f"{name} has {superlative} {self._vms()}{weight} {counts}"

    def _equal_counts(self, members: Mapping[str, int], domain: str) -> str:
        if self._is_weighted():
            counts = _listed([str(members[one]) for one in self.topology.eligible])
            return f" for their weights ({counts} {self._vms()})"
        return f" ({members[domain]} {self._vms(members[domain])} each)"

    def _counts(self, members: Mapping[str, int], domain: str) -> str:
        others = [one for one in self.topology.eligible if one != domain]
        if len(others) == 1:
            return f"({members[domain]}; {self.topology.name(others[0])} has {members[others[0]]})"
        return f"({members[domain]}; others {_listed([str(members[one]) for one in others])})"

    def _is_weighted(self) -> bool:
        return len({self.layout.weights.get(one, 1) for one in self.topology.eligible}) > 1

    def _vms(self, count: int = 2) -> str:
        noun = "VM" if count == 1 else "VMs"
        return f"{noun} of pool {self.pool}" if self.pool else noun


def _listed(words: Sequence[str]) -> str:
    """Join words: ``2``, ``2 and 1``, ``3, 2 and 1``."""
    *firsts, last = words
    return f"{', '.join(firsts)} and {last}" if firsts else last
