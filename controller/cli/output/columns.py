"""Tables of text: columns padded to their widest cell, three spaces apart, as kubectl prints them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rich.cells import cell_len

from controller.cli.output.screen import legible, wrap_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.suggestions import Invocation

GAP = "   "
NARROW_GAP = "  "
_MIN_WRAP_WIDTH = 24
"""The last column is not wrapped if it would be narrower than this."""


def print_columns(
    rows: Sequence[Sequence[str]],
    *,
    gap: str = GAP,
    width: int | None = None,
    fold: bool = False,
    at_least: Sequence[int] = (),
    invocation: Invocation | None = None,
) -> list[str]:
    """Return the lines of a table. All rows must have the same number of cells.

    If the table is wider than ``width``, its columns are two spaces apart. ``fold``: if that is still too wide, the
    last column is wrapped. ``at_least`` are the widths of the columns in earlier parts of the table.
    ``invocation`` completes the commands in the last column.
    """
    if invocation is not None:
        rows = [(*row[:-1], invocation.complete(row[-1])) for row in rows]
    shown = [[legible(cell).replace("\n", " ") for cell in row] for row in rows]
    widths = [max(map(display_width, column)) for column in zip(*shown, strict=True)]
    widths = list(map(max, widths, at_least, strict=False)) or widths
    if width is not None and sum(widths) + len(gap) * (len(widths) - 1) > width:
        gap = min(gap, NARROW_GAP, key=len)
    room = None if width is None or not fold else width - _start_of_last(widths, gap)
    return [line for row in shown for line in _lines(row, widths, gap, room)]


def pad(text: str, width: int) -> str:
    """Pad a text with spaces to ``width`` columns of a terminal."""
    return text + " " * (width - display_width(text))


def display_width(text: str) -> int:
    """Return the columns of a terminal that a text takes: two for wide characters, none for combining ones."""
    if text.isascii():
        return len(text)
    return cell_len(text)


def _start_of_last(widths: Sequence[int], gap: str) -> int:
    return sum(widths[:-1]) + len(gap) * (len(widths) - 1)


def _lines(row: Sequence[str], widths: Sequence[int], gap: str, room: int | None) -> list[str]:
    *cells, last = row
    parts = [last] if room is None or room < _MIN_WRAP_WIDTH else _broken(last, room)
    head = gap.join([*(pad(cell, width) for cell, width in zip(cells, widths, strict=False)), ""])
    indent = " " * _start_of_last(widths, gap)
    return [f"{indent if number else head}{part}".rstrip() for number, part in enumerate(parts)]


def _broken(text: str, room: int) -> list[str]:
    return wrap_text(text, room, "", "").split("\n")
