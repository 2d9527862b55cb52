"""A text picture of zones or fault domains: one letter for each VM, before and after a plan.

::

              before       after
      zone 1  RRS·   3  →  RRS·   3
      zone 2  RL··   2  →  RLrs   4

In a large fleet one letter stands for several VMs of a kind; a line below the picture says for how many.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from enum import StrEnum
from functools import lru_cache
from itertools import chain
from operator import attrgetter
from typing import TYPE_CHECKING

from controller.cli.output.columns import pad
from controller.cli.output.screen import Paint
from controller.formats.views.domains import (
    NEW_KINDS,
    VmKind,
    domain_label,
    domains_and_creations,
    domains_in_order,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.cli.output.screen import Screen
    from controller.core.model.steps import Plan, SpreadReport
    from controller.formats.views.observed_fleet import ObservedFleet


class Letter(StrEnum):
    """The letters of a picture, in the order in which they are drawn."""

    REGULAR = "R"
    SPOT = "S"
    LOCKED = "L"
    HELD = "H"
    NOT_READY = "!"
    DRAINED = "D"
    NEW_REGULAR = "r"
    NEW_SPOT = "s"
    DELETING = "-"
    ANY = "■"


_MEANINGS: Mapping[Letter, str] = {
    Letter.REGULAR: "Regular",
    Letter.SPOT: "Spot",
    Letter.LOCKED: "locked",
    Letter.HELD: "held or protected",
    Letter.NOT_READY: "not ready",
    Letter.DRAINED: "drained or restarting",
    Letter.NEW_REGULAR: "new Regular",
    Letter.NEW_SPOT: "new Spot",
    Letter.DELETING: "being deleted",
    Letter.ANY: "VM",
}

_LETTERS = {kind: Letter[kind.name] for kind in VmKind}
_DELETING, _IS_OFF = VmKind.DELETING, attrgetter("off")
_INDENT = "    "
_LONGEST_BAR = 24
_COMPACT_LETTERS = 24
_PAINTS = {
    Letter.REGULAR: Paint.REGULAR_CELL,
    Letter.SPOT: Paint.SPOT_CELL,
    Letter.LOCKED: Paint.LOCKED_CELL,
    Letter.HELD: Paint.HELD_CELL,
    Letter.NOT_READY: Paint.BROKEN_CELL,
    Letter.DRAINED: Paint.WARNED,
    Letter.NEW_REGULAR: Paint.ADDED,
    Letter.NEW_SPOT: Paint.ADDED,
    Letter.DELETING: Paint.REMOVED,
    Letter.ANY: Paint.REGULAR_CELL,
}


@dataclass(frozen=True, slots=True)
class DomainRow:
    """One line of a picture: the letters of one domain before and after the plan, in order.

    ``off``: how many of them are VMs that failed or were evicted, and do not count because they are replaced.
    """

    label: str
    before: tuple[Letter, ...]
    after: tuple[Letter, ...]
    off: tuple[int, int] = (0, 0)

    @property
    def counts(self) -> tuple[int, int]:
        """VMs before and after. One that is being deleted is drawn, but not counted."""
        return (
            len(self.before) - self.before.count(Letter.DELETING) - self.off[0],
            len(self.after) - self.after.count(Letter.DELETING) - self.off[1],
        )


def planned_rows(plan: Plan, observed_fleet: ObservedFleet | None) -> tuple[DomainRow, ...]:
    """The picture of a plan. Without an observation, all VMs have the same letter."""
    if observed_fleet is None:
        return _counted_rows(plan.spread)
    placement = {*plan.spread.before, *plan.spread.outside}
    rows: list[DomainRow] = []
    for domain, creates in domains_and_creations(observed_fleet, plan):
        managed = [vm for vm in domain.vms if vm.kind is not None]
        adopted = [vm for vm in domain.vms if vm.adopted_as is not None]
        if managed or adopted or creates or domain.name in placement:
            before = _letters([vm.kind for vm in managed if not vm.planned])
            remaining = [vm for vm in managed if not vm.chosen and vm.kind is not _DELETING]
            remaining += adopted
            new = [NEW_KINDS[step.priority] for step in creates]
            after = _letters([*(vm.kind or vm.adopted_as for vm in remaining), *new])
            off = sum(map(_IS_OFF, managed)), sum(map(_IS_OFF, remaining))
            rows.append(DomainRow(domain.label, before, after, off))
    return tuple(rows)


def current_rows(plan: Plan, observed_fleet: ObservedFleet) -> tuple[DomainRow, ...]:
    """The picture of the VMs that exist, without the plan's changes."""
    return tuple(
        DomainRow(row.label, row.before, row.before, (row.off[0], row.off[0]))
        for row in planned_rows(plan, observed_fleet)
    )


def draw(rows: Sequence[DomainRow], screen: Screen) -> list[str]:
    """The lines of a picture. If the plan changes nothing, there is only one column."""
    if not rows:
        return []
    changed = any(row.before != row.after for row in rows)
    scale = scale_of(rows)
    label = max(len(row.label) for row in rows)
    bars = [bar for row in rows for bar in (row.before, row.after)]
    length = max(len(_scaled(bar, scale)) for bar in bars)
    digits = max(len(str(count)) for row in rows for count in row.counts)
    lines = [_head(label, max(length, 6) + digits + 2)] if changed else []
    for row in rows:
        line = f"{_INDENT}{pad(row.label, label)}  " + _bar(row.before, scale, length, screen)
        line += f"  {row.counts[0]:>{digits}}"
        if changed:
            gap = " " * max(0, 6 - length)
            arrow = screen.glyph("→", ">")
            line += f"{gap}  {arrow}  " + _bar(row.after, scale, length, screen)
            line += f"  {row.counts[1]:>{digits}}"
        lines.append(line)
    if scale > 1:
        lines.append(f"{_INDENT}each letter stands for up to {scale} VMs")
    return lines


def scale_of(rows: Sequence[DomainRow]) -> int:
    """The number of VMs for each letter, so that the longest bar fits."""
    bars = [bar for row in rows for bar in (row.before, row.after)]
    # No smaller one can be enough.
    scale = max(1, max(map(len, bars), default=0) // _LONGEST_BAR)
    while any(len(_scaled(bar, scale)) > _LONGEST_BAR for bar in bars):
        scale += 1
    return scale


def compact(rows: Sequence[DomainRow], screen: Screen) -> str:
    """The current VMs on one line, for progress: ``1 RRS  2 RRs  3 RR``.

    In a large fleet one letter stands for n VMs of a kind, and ``x n`` is at the end.
    """
    bars = [row.before for row in rows]
    scale = 1
    while sum(len(_scaled(bar, scale)) for bar in bars) > _COMPACT_LETTERS and scale < max(
        map(len, bars)
    ):
        scale += 1
    parts = [_compact_row(row, scale, screen) for row in rows]
    return "  ".join([*parts, f"x{scale}"] if scale > 1 else parts)


def legend(rows: Iterable[DomainRow], screen: Screen) -> list[str]:
    """The letters that occur in pictures, with their meanings: ``R Regular``, ``L locked``."""
    found = set[Letter]().union(*(bar for row in rows for bar in (row.before, row.after)))
    return [f"{_shown(one, screen)} {_MEANINGS[one]}" for one in Letter if one in found]


def _letters(kinds: Iterable[VmKind | None]) -> tuple[Letter, ...]:
    counts = Counter(kinds)
    return tuple(chain(*([_LETTERS[kind]] * counts[kind] for kind in _LETTERS if kind in counts)))


def _counted_rows(spread: SpreadReport) -> tuple[DomainRow, ...]:
    before = {**spread.outside, **spread.before}
    after = {**spread.outside, **spread.after}
    return tuple(
        DomainRow(
            domain_label(spread, name),
            (Letter.ANY,) * before.get(name, 0),
            (Letter.ANY,) * after.get(name, 0),
        )
        for name in domains_in_order(spread, before.keys() | after.keys())
    )


def _compact_row(row: DomainRow, scale: int, screen: Screen) -> str:
    name = row.label.removeprefix("zone ").replace("fault domain ", "FD")
    drawn = _painted(_scaled(row.before, scale), screen)
    return f"{name} {drawn or screen.glyph('·', '.')}"


def _painted(letters: Sequence[Letter], screen: Screen) -> str:
    painted = {one: screen.paint(_shown(one, screen), _PAINTS[one]) for one in set(letters)}
    return "".join([painted[one] for one in letters])


def _head(label: int, column: int) -> str:
    return f"{_INDENT}{' ' * label}  {'before':<{column}}     after"


def _bar(letters: tuple[Letter, ...], scale: int, length: int, screen: Screen) -> str:
    scaled = _scaled(letters, scale)
    return _painted(scaled, screen) + screen.paint(
        screen.glyph("·", ".") * (length - len(scaled)), Paint.MUTED
    )


def _shown(letter: Letter, screen: Screen) -> str:
    return screen.glyph(letter, "#") if letter is Letter.ANY else letter


@lru_cache(maxsize=128)  # each picture asks several times for each bar
def _scaled(letters: tuple[Letter, ...], scale: int) -> tuple[Letter, ...]:
    # Rounded up for each kind, so that one locked VM among a thousand still has its letter.
    counts = Counter(letters)
    return tuple(letter for letter in Letter for _ in range(-(-counts[letter] // scale)))
