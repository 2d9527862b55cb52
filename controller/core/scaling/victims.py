"""Choose the VMs that a scale-in deletes.

The order of importance is that of ``Tier``. Within the last tier the spread stays as even as possible; in the chosen
domain the criteria are: the priority with too many VMs, the quality, a lower deletion cost, a less preferred size (with
CapacitySpread, one that is further above its share), the age, and the name.

VMs that availability or the majority of a quorum needs are found while choosing: they are removed from the candidates,
and the choice is made again. So VMs that do not serve are deleted instead, whatever the order is, except starting
ones that the spread needs.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from itertools import accumulate
from typing import TYPE_CHECKING, Protocol

from controller.core.model.availability import FAILED_OR_EVICTED, classify, depends_on_unknown_power
from controller.core.model.reasons import SELF_ENDING, Blocked, Prevented
from controller.core.placement import spread
from controller.core.placement.spread import Cell, DeletePreference, cell_of
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.protection.disruption_blockers import LASTING
from controller.core.scaling import size_shares
from controller.core.scaling.victim_order import (
    Quality,
    Tier,
    VictimSelection,
    is_current,
    is_named,
    most_deleted,
    preference_of,
    rank_of,
)
from controller.core.scaling.victim_reasons import explain

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.core.model.observed import Member
    from controller.core.model.steps import Victim
    from controller.core.protection.deletion_blockers import DeletionBlockers

_NO_SUBSTITUTE = DeletionBlocker(
    Prevented.POWER_UNKNOWN,
    "Azure shows no power state for it, so it is not deleted in place of a VM that serves",
)


class DeletionGuard(Protocol):
    """A rule that depends on which VMs are deleted together. Guards are immutable."""

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM must not be deleted in addition to the others; None if it may be."""

    def without(self, member: Member) -> DeletionGuard:
        """Return the guard after the deletion of a VM."""


@dataclass(frozen=True, slots=True)
class ChosenVictims:
    """Victims in the order of deletion, and one entry for each VM that should be deleted but must not be.

    ``kept`` are all VMs that must not be deleted, ``guards`` the rules after the deletion of the victims. The victims
    are the first VMs of ``rows`` in each of ``cells``.
    """

    members: tuple[Member, ...]
    blocked: tuple[Blocked, ...]
    kept: Mapping[str, DeletionBlocker]
    guards: tuple[DeletionGuard, ...]
    selection: VictimSelection
    rows: Mapping[Cell, Sequence[Member]]
    cells: tuple[Cell, ...]

    def explain(self) -> tuple[Victim, ...]:
        """Return the victims with their reasons."""
        return explain(self.selection, self.rows, self.cells)


def choose(
    selection: VictimSelection,
    units: int,
    blockers: DeletionBlockers,
    guards: Sequence[DeletionGuard] = (),
) -> ChosenVictims:
    """Choose up to ``units`` victims among the VMs that may be deleted."""
    kept = {
        one.name: blockers.by_name[one.name]
        for one in selection.members
        if not blockers.may_delete(one.name)
    }
    most = _not_awaited(selection, units, kept)
    kept |= _needed_for_spread(selection, units, kept)
    candidates = [one for one in selection.members if one.name not in kept]
    # The usual case while new VMs are awaited: none may be deleted.
    if all(_first_blocker(guards, one) for one in candidates):
        kept |= _check(candidates, (), guards)[0]
    while True:
        candidates = [one for one in selection.members if one.name not in kept]
        rows, cells = _rows_and_cells(
            selection, candidates, min(most, _deletions_left(selection, units, kept))
        )
        chosen = _first_in(rows, cells)
        refused, after = _check(chosen, candidates, guards)
        if not refused:
            break
        taken = refused.keys() | {one.name for one in chosen}
        if substitutes := [one for one in candidates if one.name not in taken]:
            reordered = _substitutable_last(selection, chosen, substitutes, after)
            refused = _check(reordered, candidates, guards)[0] or refused
        kept |= refused
    return ChosenVictims(
        members=tuple(chosen),
        blocked=tuple(_blocked(selection, units - len(cells), kept)),
        kept=kept,
        guards=after,
        selection=selection,
        rows=rows,
        cells=cells,
    )


def chosen_in_the_end(
    selection: VictimSelection, units: int, blockers: DeletionBlockers
) -> Sequence[Member]:
    """Return the VMs that are deleted once no guard keeps any of them."""
    if units >= len(selection.members):
        return [one for one in selection.members if blockers.may_delete(one.name)]
    return choose(selection, units, blockers).members


def reachable(
    selection: VictimSelection, units: int, kept: Mapping[str, DeletionBlocker]
) -> Counter[str]:
    """Count the VMs by domain after the most even deletion of ``units`` VMs that are not ``kept``."""
    if not units:
        return selection.layout.by_domain()
    deletable = Counter(
        cell_of(selection.topology, one) for one in selection.members if one.name not in kept
    )
    equal = {cell: [DeletePreference(Tier.SPREAD)] * number for cell, number in deletable.items()}
    lost = Counter(cell.domain for cell in _shrink(selection, equal, units))
    return selection.layout.by_domain() - lost


def _deletions_left(
    selection: VictimSelection, units: int, kept: Mapping[str, DeletionBlocker]
) -> int:
    """Return how many VMs may be deleted now, if ``units`` are to be deleted in the end.

    A kept VM counts as deleted if an earlier delete request for it may still take effect, if it is named in
    ``scaleIn.remove``, or if it is broken and its deletion is only delayed: no other VM is deleted in its place.
    """
    unanswered = sum(name in kept for name in selection.unanswered)
    named = [one.name for one in selection.members if is_named(selection, one.name)]
    deletable = sum(name not in kept for name in named)
    broken = sum(
        _is_delayed(selection, selection.by_name[name], blocker) for name, blocker in kept.items()
    )
    left = max(0, units - unanswered)
    return min(left, deletable) + max(0, left - len(named) - broken)


def _is_delayed(selection: VictimSelection, member: Member, blocker: DeletionBlocker) -> bool:
    """Whether a VM does not serve and only awaits the end of other work, or is a failed creation that goes when its protection ends."""
    if blocker.reason is Prevented.IN_PROGRESS:
        return preference_of(selection, member).tier in {Tier.FAILED, Tier.NOT_SERVING}
    is_protected = blocker.reason in LASTING and not is_named(selection, member.name)
    return is_protected and classify(member.instance, selection.now) in FAILED_OR_EVICTED


def _not_awaited(
    selection: VictimSelection, units: int, kept: Mapping[str, DeletionBlocker]
) -> int:
    """Return how many of ``units`` victims need not wait for their creation to end.

    That takes minutes, and another VM that is deleted in place of such a victim could leave the spread uneven for good.
    """
    if not any(one.reason is Prevented.OPEN_SERIAL for one in kept.values()):
        return units
    return sum(one.name not in kept for one in _best_victims(selection, units, kept))


def _needed_for_spread(
    selection: VictimSelection, units: int, kept: Mapping[str, DeletionBlocker]
) -> dict[str, DeletionBlocker]:
    """Return the starting VMs that stay even if they go first among equals. Once they serve, the floor lets others go."""
    starting = {
        vm.name
        for vm in selection.members
        if vm.name in selection.starting and vm.name not in kept
        if preference_of(selection, vm).tier == Tier.SPREAD and is_current(selection, vm)
    }
    if not starting:
        return {}
    ranks = {}
    for name in starting:
        rank = rank_of(selection, selection.by_name[name])
        # Before all other qualities, and in their own order.
        first = rank.preference._replace(quality=rank.preference.quality - len(Quality))
        ranks[name] = rank._replace(preference=first)
    preferring = replace(selection, ranks=selection.ranks | ranks)
    needed = starting - {vm.name for vm in _best_victims(preferring, units, kept)}
    words = "the scale-in chooses when it has started"
    return {
        name: DeletionBlocker(Prevented.IN_PROGRESS, words, selection.starting[name])
        for name in sorted(needed)
    }


def _best_victims(
    selection: VictimSelection, units: int, kept: Mapping[str, DeletionBlocker]
) -> list[Member]:
    """Return the victims if no guard kept any VM, and no creation could still arrive."""
    lasting = {name: one for name, one in kept.items() if one.reason is not Prevented.OPEN_SERIAL}
    members = [one for one in selection.members if one.name not in lasting]
    rows, cells = _rows_and_cells(selection, members, _deletions_left(selection, units, lasting))
    return _first_in(rows, cells)


def _check(
    chosen: Sequence[Member], candidates: Iterable[Member], guards: Sequence[DeletionGuard]
) -> tuple[dict[str, DeletionBlocker], tuple[DeletionGuard, ...]]:
    """Return the VMs that the guards keep, if they keep any of the chosen ones, and the guards after the deletions."""
    refused: dict[str, DeletionBlocker] = {}
    after = tuple(guards)
    allowed: set[str] = set()
    for member in chosen:
        blocker = _first_blocker(after, member)
        if blocker:
            refused[member.name] = blocker
        else:
            after = tuple(guard.without(member) for guard in after)
            allowed.add(member.name)
    if refused:
        for member in candidates:
            if member.name not in allowed and member.name not in refused:
                blocker = _first_blocker(after, member)
                if blocker is None and depends_on_unknown_power(member.instance):
                    blocker = _NO_SUBSTITUTE
                if blocker:
                    refused[member.name] = blocker
    return refused, after


def _substitutable_last(
    selection: VictimSelection,
    chosen: Sequence[Member],
    substitutes: Iterable[Member],
    exhausted: Sequence[DeletionGuard],
) -> list[Member]:
    """Move the VMs to the end in whose place another VM of the same cell can be deleted.

    The guards keep the last VMs, and keeping these does not change the spread.
    """
    spare = Counter(cell_of(selection.topology, one) for one in substitutes)
    last: set[str] = set()
    for member in reversed(chosen):
        cell = cell_of(selection.topology, member)
        is_for_spread = preference_of(selection, member).tier == Tier.SPREAD
        if spare[cell] and is_for_spread and _first_blocker(exhausted, member):
            spare[cell] -= 1
            last.add(member.name)
    return sorted(chosen, key=lambda one: one.name in last)


def _first_blocker(guards: Iterable[DeletionGuard], member: Member) -> DeletionBlocker | None:
    for guard in guards:
        if blocker := guard.blocker(member):
            return blocker
    return None


def _rows(selection: VictimSelection, members: Iterable[Member]) -> dict[Cell, list[Member]]:
    """Return VMs by cell, in the order in which they are deleted."""
    rows: dict[Cell, list[Member]] = {}
    for member in sorted(members, key=lambda one: rank_of(selection, one)):
        rows.setdefault(cell_of(selection.topology, member), []).append(member)
    return rows


def _first_in(rows: Mapping[Cell, Sequence[Member]], cells: Iterable[Cell]) -> list[Member]:
    """Return for each cell the first VM of its row that is left."""
    taken: Counter[Cell] = Counter()
    members: list[Member] = []
    for cell in cells:
        members.append(rows[cell][taken[cell]])
        taken[cell] += 1
    return members


def _rows_and_cells(
    selection: VictimSelection, members: Sequence[Member], units: int
) -> tuple[dict[Cell, list[Member]], tuple[Cell, ...]]:
    """Return VMs by cell, and the cells that lose one. The shares or the age decide between equal domains too."""
    rows, order = _rows(selection, members), []
    if selection.keeps_shares:
        order = size_shares.deletion_order(selection, rows, units)
        rows = {}
        for member in order:
            rows.setdefault(cell_of(selection.topology, member), []).append(member)
    elif selection.pool.autoscale is not None:
        # So a scale-in can undo exactly the scale-out before it.
        order = sorted(members, key=lambda one: rank_of(selection, one).by_age)
    candidates = {
        cell: [preference_of(selection, one) for one in row] for cell, row in rows.items()
    }
    if order:
        candidates = _with_places(order, rows, candidates)
    return rows, _shrink(selection, candidates, units)


def _with_places(
    order: Sequence[Member],
    rows: Mapping[Cell, Sequence[Member]],
    candidates: Mapping[Cell, Sequence[DeletePreference]],
) -> dict[Cell, list[DeletePreference]]:
    """Add the place of each VM in ``order`` as the last criterion."""
    places = {one.name: place for place, one in enumerate(order)}
    # The search needs costs that do not fall along a row.
    ages = {cell: accumulate((places[one.name] for one in row), max) for cell, row in rows.items()}
    return {
        cell: [one._replace(age=age) for one, age in zip(row, ages[cell], strict=True)]
        for cell, row in candidates.items()
    }


def _shrink(
    selection: VictimSelection, candidates: Mapping[Cell, Sequence[DeletePreference]], units: int
) -> tuple[Cell, ...]:
    return spread.shrink(
        selection.layout, candidates, selection.mix, units, most=most_deleted(selection)
    )


def _blocked(
    selection: VictimSelection, missing: int, kept: Mapping[str, DeletionBlocker]
) -> Iterable[Blocked]:
    """Return the VMs that would be deleted if they were not kept: named ones, and as many as are missing."""
    members = [one for one in selection.members if one.name in kept]
    names = [one.name for one in members if is_named(selection, one.name)]
    # The scale-in takes the VMs that become free first, so a hold is in its way only if those are too few.
    passing = {name for name, one in kept.items() if one.reason in SELF_ENDING or one.until}
    for is_passing in (True, False):
        group = [one for one in members if (one.name in passing) is is_passing]
        if missing >= len(group):
            names += [one.name for one in group]
        elif missing > 0:
            names += [one.name for one in _first_in(*_rows_and_cells(selection, group, missing))]
        missing -= len(group)
    for name in dict.fromkeys(names):
        blocker = kept[name]
        yield Blocked(blocker.reason, blocker.detail, name, blocker.until)
