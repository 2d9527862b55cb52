"""Draws lanes as SVG. Cells of one kind share a path, so that 1,000 VMs take only a few kilobytes.

A cell is 8 units wide, with a distance of 2 units to the next. Shapes are relative to the cell's upper left corner.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.web.zone_cells import CellKind

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.web.zone_cells import Lane

PITCH = 10

_POINT = "m4 4h0"

_SHAPES: Mapping[CellKind, str] = {
    # A point drawn with a square or round pen as wide as the cell. It is the shortest path, for the most frequent kinds.
    CellKind.REGULAR: _POINT,
    CellKind.SPOT: _POINT,
    # A square with a hole: the inner square is drawn in the opposite direction.
    CellKind.LOCKED: "h8v8h-8zm3 2v4h2v-4z",
    CellKind.HELD: "m4 0l4 4-4 4-4-4z",
    CellKind.NOT_READY: "m1 1l6 6m0-6l-6 6",
    CellKind.DRAINED: "h8l-4 8z",
    CellKind.NEW_REGULAR: "m1 1h6v6h-6z",
    CellKind.NEW_SPOT: "m1 4a3 3 0 1 0 6 0a3 3 0 1 0-6 0z",
    CellKind.TO_CREATE: "m4 1v6m-3-3h6",
    CellKind.TO_DELETE: "m0 0h8v8h-8zm1 4h6",
    CellKind.DELETING: "m1 4h6",
    CellKind.UNMANAGED: "m2 2h4v4h-4z",
}

_SCALES = ((18, 6, 1.8), (60, 8, 1.3), (200, 12, 0.9), (2_000, 18, 0.6))
"""(Most cells in a lane, cells in a row, pixels per unit): larger lanes get longer rows of smaller cells."""


@dataclass(frozen=True, slots=True)
class Stroke:
    """The path of all cells of one kind in a lane."""

    kind: CellKind
    path: str


@dataclass(frozen=True, slots=True)
class Picture:
    """A drawn lane. ``width`` and ``height`` are in units of the drawing, ``scale`` in pixels per unit."""

    label: str
    count: int
    description: str
    width: int
    height: int
    scale: float
    strokes: tuple[Stroke, ...]


def draw(lanes: Sequence[Lane]) -> tuple[Picture, ...]:
    """Draw lanes at the same scale."""
    largest = max((len(lane.cells) for lane in lanes), default=0)
    columns, scale = next((one[1:] for one in _SCALES if largest <= one[0]), _SCALES[-1][1:])
    rows = max(1, -(-largest // columns))
    return tuple(_draw_lane(lane, columns, rows, scale) for lane in lanes)


def symbol(kind: CellKind) -> str:
    """Return the path of one cell, for the legend."""
    return f"M1 1{_SHAPES[kind]}"


def _draw_lane(lane: Lane, columns: int, rows: int, scale: float) -> Picture:
    paths: dict[CellKind, list[str]] = defaultdict(list)
    for number, cell in enumerate(lane.cells):
        row, column = divmod(number, columns)
        # Cells fill a lane from the bottom, like a bar chart.
        x, y = column * PITCH + 1, (rows - 1 - row) * PITCH + 1
        shape = _SHAPES[cell.kind]
        if shape == _POINT:
            paths[cell.kind].append(f"M{x + 4} {y + 4}h0")
        else:
            paths[cell.kind].append(f"M{x} {y}{shape}")
    return Picture(
        label=lane.label,
        count=lane.count,
        description=lane.description,
        width=columns * PITCH,
        height=rows * PITCH,
        scale=scale,
        strokes=tuple(Stroke(kind, "".join(path)) for kind, path in paths.items()),
    )
