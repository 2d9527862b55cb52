"""The VMs of a fleet as cells, grouped by zone or fault domain.

Kinds of cells differ in shape as well as in colour, for readers who cannot distinguish the colours.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.formats.views.domains import VmKind, domains_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from controller.core.model.steps import Plan
    from controller.formats.views.domains import PlacedVm
    from controller.formats.views.observed_fleet import ObservedFleet


class CellKind(StrEnum):
    """State of a VM, or the change planned for it. Cells are sorted in this order; values are CSS classes."""

    REGULAR = VmKind.REGULAR
    SPOT = VmKind.SPOT
    LOCKED = VmKind.LOCKED
    HELD = VmKind.HELD
    NOT_READY = VmKind.NOT_READY
    DRAINED = VmKind.DRAINED
    NEW_REGULAR = VmKind.NEW_REGULAR
    NEW_SPOT = VmKind.NEW_SPOT
    TO_CREATE = "to-create"
    TO_DELETE = "to-delete"
    DELETING = VmKind.DELETING
    UNMANAGED = "unmanaged"


LABELS: Mapping[CellKind, str] = {
    CellKind.REGULAR: "Regular",
    CellKind.SPOT: "Spot",
    CellKind.LOCKED: "locked",
    CellKind.HELD: "held or protected",
    CellKind.NOT_READY: "failed, stopped or unhealthy",
    CellKind.DRAINED: "drained or restarting",
    CellKind.NEW_REGULAR: "Regular, being created",
    CellKind.NEW_SPOT: "Spot, being created",
    CellKind.TO_CREATE: "to be created",
    CellKind.TO_DELETE: "to be deleted",
    CellKind.DELETING: "being deleted",
    CellKind.UNMANAGED: "not managed by Evenkeel",
}

_ORDER = {kind: number for number, kind in enumerate(CellKind)}
_NOT_COUNTED = frozenset({CellKind.TO_CREATE, CellKind.DELETING, CellKind.UNMANAGED})


@dataclass(frozen=True, slots=True)
class Cell:
    """An existing or planned VM. ``off``: it failed or was evicted, and does not count because it is replaced."""

    name: str
    kind: CellKind
    description: str
    off: bool = False


@dataclass(frozen=True, slots=True)
class Lane:
    """The cells of one zone or fault domain."""

    label: str
    cells: tuple[Cell, ...]

    @property
    def count(self) -> int:
        """Number of existing VMs, without those that are being deleted or replaced, or not managed by Evenkeel."""
        return sum(cell.kind not in _NOT_COUNTED and not cell.off for cell in self.cells)

    @property
    def description(self) -> str:
        """Text for screen readers, such as ``zone 1: 2 Regular; 1 locked``."""
        counts = Counter(cell.kind for cell in self.cells)
        parts = "; ".join(f"{counts[kind]} {LABELS[kind]}" for kind in CellKind if counts[kind])
        return f"{self.label}: {parts or 'empty'}"


def lanes_of(
    observed_fleet: ObservedFleet, plan: Plan, accepted: frozenset[str] = frozenset()
) -> tuple[Lane, ...]:
    """Return a lane for each zone or fault domain.

    ``accepted`` are the VMs whose creation or deletion Azure has accepted since the observation.
    """
    return tuple(
        Lane(domain.label, tuple(sorted((_cell(vm, accepted) for vm in domain.vms), key=_sort_key)))
        for domain in domains_of(observed_fleet, plan)
    )


def kinds_in(lanes: Iterable[Lane]) -> tuple[CellKind, ...]:
    """Return the kinds that occur in lanes, for the legend."""
    found = {cell.kind for lane in lanes for cell in lane.cells}
    return tuple(kind for kind in CellKind if kind in found)


def _sort_key(cell: Cell) -> tuple[int, str]:
    return _ORDER[cell.kind], cell.name


def _cell(vm: PlacedVm, accepted: frozenset[str]) -> Cell:
    kind = _kind_of(vm, accepted=vm.name in accepted)
    text = f"{vm.name}, {vm.priority} {vm.size}: {LABELS[kind]}"
    return Cell(vm.name, kind, f"{text}, {vm.detail}" if vm.detail else text, vm.off)


def _kind_of(vm: PlacedVm, *, accepted: bool) -> CellKind:
    if vm.planned and not accepted:
        return CellKind.TO_CREATE
    if vm.chosen:
        return CellKind.DELETING if accepted else CellKind.TO_DELETE
    return CellKind.UNMANAGED if vm.kind is None else CellKind(vm.kind)
