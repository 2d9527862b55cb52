"""Explain in a sentence why a VM is deleted on scale-in, and which one would be next.

Each sentence names only the criteria that decided.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.model.availability import classify
from controller.core.model.steps import Victim
from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR
from controller.core.placement.domain_comparison import DomainComparison
from controller.core.scaling.victim_order import Quality, Tier, preference_of, quality_of, rank_of
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.model.observed import Member
    from controller.core.placement.spread import Cell
    from controller.core.scaling.victim_order import VictimSelection

UNANSWERED = "its deletion was requested before, without success so far"

_TIERS: Mapping[int, str] = {
    Tier.UNANSWERED: UNANSWERED,
    Tier.NAMED: "named in scaleIn.remove",
    Tier.CLOSED: "the scale-in chose it earlier, and it was taken out of service",
    Tier.DRAINED: "the scale-in chose it earlier, and it was taken out of service",
}
_DEFECTS = {
    Quality.TO_DRAIN: "is to be drained, as a person has asked",
    Quality.DEGRADED: "is degraded: its last operation or an extension failed",
    Quality.OUTDATED: "has an outdated template",
    Quality.CREATING: "is still being created",
}


def explain(
    selection: VictimSelection, rows: Mapping[Cell, Sequence[Member]], cells: Sequence[Cell]
) -> tuple[Victim, ...]:
    """Return the victims with their reasons: for each of ``cells`` the first VM that is left in its row.

    ``rows`` are all deletable VMs by cell, in the order in which they are deleted.
    """
    explainer = _Explainer(selection, rows)
    taken = Counter(cells)
    spared = {cell: row[taken[cell]] for cell, row in rows.items() if len(row) > taken[cell]}
    victims: list[Victim] = []
    for cell in cells:
        runner_up = f"{spared[cell].name} would be next" if cell in spared else ""
        name, why = explainer.next_victim(cell)
        victims.append(Victim(name, why, runner_up))
    return tuple(victims)


class _Explainer:
    """Explains the victims one after the other, and counts the VMs that are left."""

    def __init__(self, selection: VictimSelection, rows: Mapping[Cell, Sequence[Member]]) -> None:
        self._selection = selection
        self._rows = rows
        self._deleted: Counter[Cell] = Counter()
        self._members = selection.layout.by_domain()

    def next_victim(self, cell: Cell) -> tuple[str, str]:
        """Return the next victim of a cell with its reason, and count it as deleted."""
        member = self._rows[cell][self._deleted[cell]]
        why = self._why(cell, member)
        self._deleted[cell] += 1
        self._members[cell.domain] -= 1
        return member.name, why

    def _why(self, cell: Cell, member: Member) -> str:
        why = self._why_tier(cell, member)
        if why:
            return why
        if len(self._selection.topology.eligible) == 1:
            return self._why_member(cell, member)
        return f"{self._why_domain(cell.domain)}; {self._why_member(cell, member)}"

    def _why_tier(self, cell: Cell, member: Member) -> str:
        """Return the reason of a VM that is deleted regardless of the spread; empty for others."""
        tier = preference_of(self._selection, member).tier
        match tier:
            case Tier.FAILED | Tier.NOT_SERVING:
                return f"it is not serving ({classify(member.instance, self._selection.now).value})"
            case Tier.SUBSTITUTE:
                return self._why_substitute(member)
            case Tier.OUTSIDE:
                name = self._selection.topology.name(cell.domain)
                return f"{name} is not eligible for this fleet"
        return _TIERS.get(tier, "")

    def _why_substitute(self, member: Member) -> str:
        if original := member.instance.tags.get(SUBSTITUTE_FOR):
            return f"it was the substitute for {original} while its zone had failed"
        original = member.instance.tags[REPLACES]
        if original in self._selection.restarted:
            return f"it was created only for the restart of {original}"
        if original in self._selection.by_name:
            return f"it was created to replace {original}, and is no longer needed"
        return f"another VM has taken the place of {original}, for which it was created"

    def _why_domain(self, domain: str) -> str:
        """Compare the domain of the victim with the others."""
        topology, layout = self._selection.topology, self._selection.layout
        if fuller := self._fuller_than(domain):
            return f"{topology.name(fuller)} is fuller, but none of its VMs can be deleted"
        comparison = DomainComparison(topology, layout, self._selection.pool.name)
        return comparison.most(self._members, domain)

    def _fuller_than(self, domain: str) -> str | None:
        """Return the fullest domain, unless this one is as full."""
        topology, layout = self._selection.topology, self._selection.layout
        loads = {one: self._members[one] * layout.load_per_vm(one) for one in topology.eligible}
        fullest = max(loads, key=loads.__getitem__)
        return None if loads[domain] == loads[fullest] else fullest

    def _why_member(self, cell: Cell, member: Member) -> str:
        """Return why this VM was chosen among those in its domain."""
        other = Priority.REGULAR if cell.priority is Priority.SPOT else Priority.SPOT
        if self._left(cell._replace(priority=other)):
            # Both priorities are left in this domain, so the one with too many VMs was chosen.
            return f"there are too many {cell.priority} VMs"
        if self._left(cell) > 1:
            return self._first_difference(member, self._rows[cell][self._deleted[cell] + 1])
        return f"{member.name} is the only deletable VM{self._place(cell.domain)}"

    def _place(self, domain: str) -> str:
        """Name the domain of a victim, unless the sentence has just done so, or there is no other."""
        topology = self._selection.topology
        if len(topology.eligible) == 1:
            return ""
        return f" in {topology.name(domain)}" if self._fuller_than(domain) else " there"

    def _left(self, cell: Cell) -> int:
        return len(self._rows.get(cell, ())) - self._deleted[cell]

    def _first_difference(self, member: Member, next_member: Member) -> str:
        """Return the first criterion in which the victim differs from the next one."""
        rank, next_rank = (rank_of(self._selection, one) for one in (member, next_member))
        if rank.preference.quality != next_rank.preference.quality:
            return f"{member.name} {_DEFECTS[quality_of(self._selection, member)]}"
        if rank.preference.cost != next_rank.preference.cost:
            return f"{member.name} has the lowest deletion cost ({rank.preference.cost})"
        size = member.instance.size
        if self._selection.keeps_shares and size.lower() != next_member.instance.size.lower():
            return f"deleting {member.name} ({size}) best keeps the shares of the sizes"
        if rank.size_rank != next_rank.size_rank:
            return f"{member.name} has the least preferred size ({size})"
        if (rank.age_unknown, rank.age) != (next_rank.age_unknown, next_rank.age):
            return f"{member.name} is the {self._selection.age.value.lower()}"
        return f"{member.name} is the first by name"
