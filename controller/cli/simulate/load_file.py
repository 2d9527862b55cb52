"""Reads a recorded load from a CSV file, as monitoring systems and spreadsheets save it."""

from __future__ import annotations

import csv
import io
import re
from collections import defaultdict
from datetime import UTC
from itertools import pairwise
from typing import TYPE_CHECKING, NamedTuple

from controller.cli.output.exit_codes import CommandError
from controller.cli.simulate.load_cells import Cell, CellError, read_numbers, read_times
from controller.core.autoscale.score import MINUTE, Load
from providers.encodings import NotTextError, decode_text, read_limited

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime, tzinfo
    from pathlib import Path

_MOST_BYTES = 64 * 1024 * 1024
_MOST_DAYS = 366
_HEADER_WITHIN = 50
_TIME_COLUMNS = ("time", "timestamp", "datetime", "date")
_DELIMITERS = ",;\t|"
_NOT_CSV = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0", b"\x1f\x8b")


class _Row(NamedTuple):
    line: int
    cells: list[str]

    def cell(self, column: int) -> Cell:
        return Cell(self.line, self.cells[column].lower() if column < len(self.cells) else "")


class _Table(NamedTuple):
    header: _Row
    rows: list[_Row]
    delimiter: str
    time_column: int


def read_load(path: Path, metrics: Sequence[str], zone: tzinfo = UTC) -> tuple[Load, list[str]]:
    """Return the load of these metrics for each minute, and notes on what was assumed. Raises ``CommandError``.

    Times without an offset are in ``zone``. Minutes between two rows are interpolated.
    """
    notes: list[str] = []
    try:
        table = _table(path, _text(path), metrics)
        rows = _data_rows(table, notes)
        if len(rows) < 2:
            raise CommandError(f"{path} needs at least two rows below its header")
        times, is_local = read_times([row.cell(table.time_column) for row in rows], zone)
        if is_local:
            notes.append(f"times without an offset are read as {zone}")
        start = _start(path, times)
        totals = {}
        for name in metrics:
            column = _column(path, table, name, metrics, notes)
            values = read_numbers([row.cell(column) for row in rows], table.delimiter)
            known = _by_minute(rows, times, values, start, table.time_column)
            if not known:
                raise CommandError(f"{path} has no value in the column `{name}`")
            notes += _gaps(name, known, values.count(None))
            totals[name] = _interpolated(known, (max(times) - start) // MINUTE)
    except CellError as error:
        raise CommandError(f"{path}, line {error.line}: {error}", hint=error.hint) from None
    return Load(start, totals), notes


def _text(path: Path) -> str:
    try:
        content = read_limited(path, _MOST_BYTES)
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from None
    if content.startswith(_NOT_CSV):
        raise CommandError(f"{path} is a workbook or an archive", hint="Save the table as CSV.")
    try:
        return decode_text(content)
    except NotTextError:
        # Times, numbers and the names of metrics are ASCII, so the code page matters only for other cells.
        return content.decode("latin-1")


def _rows(path: Path, text: str, delimiter: str) -> Iterator[_Row]:
    reader = csv.reader(io.StringIO(text, newline=""), delimiter=delimiter, skipinitialspace=True)
    try:
        for cells in reader:
            stripped = [" ".join(cell.replace("\ufeff", "").split()).strip("'") for cell in cells]
            while stripped and not stripped[-1]:
                stripped.pop()
            if stripped:
                yield _Row(reader.line_num, stripped)
    except csv.Error as error:
        message = f"{path}, line {reader.line_num}: this is not CSV: {error}"
        raise CommandError(message, hint="Look for a quote that is not closed.") from None


def _key(title: str) -> str:
    """Return the title of a column without case, separators and a unit in brackets."""
    return re.sub(r"\(.*\)$|\[.*\]$|[\s_#-]", "", title).lower()


def _table(path: Path, text: str, metrics: Sequence[str]) -> _Table:
    """Find the header, which may be below a title."""
    for delimiter in _DELIMITERS:
        rows = _rows(path, text, delimiter)
        for _, row in zip(range(_HEADER_WITHIN), rows, strict=False):
            keys = [_key(cell) for cell in row.cells]
            name = next((one for one in _TIME_COLUMNS if one in keys), None)
            is_title = len(keys) == 2 and row.cells[1][:1].isdigit()
            if name and len(keys) > 1 and not is_title:
                table = _Table(row, list(rows), delimiter, keys.index(name))
                return (
                    _with_dates(table, keys.index("date"))
                    if name == "time" and "date" in keys
                    else table
                )
    raise CommandError(
        f"{path} has no header with a column `time` and a column for each metric",
        hint=f"Its first line should be: {','.join(('time', *metrics))}",
    )


def _with_dates(table: _Table, date_column: int) -> _Table:
    """Join the date and the time of day where they are in two columns."""
    at = table.time_column
    for row in table.rows:
        if max(at, date_column) < len(row.cells) and re.match(r"\d\d?:", row.cells[at]):
            row.cells[at] = f"{row.cells[date_column]} {row.cells[at]}"
    return table


def _data_rows(table: _Table, notes: list[str]) -> list[_Row]:
    """Leave out comments, sums and repeated headers: rows without a digit in their time."""
    rows, others = [], []
    for row in table.rows:
        time = row.cell(table.time_column).text
        if row.cells[0].startswith("#") or not any(one.isdigit() for one in time):
            others.append(row.line)
        elif len(row.cells) > len(table.header.cells):
            why = f"has {len(row.cells)} cells, but the header has {len(table.header.cells)}"
            hint = "Put values with a comma in quotes, or write numbers like 1190.5."
            raise CellError(Cell(row.line, table.delimiter.join(row.cells)), why, hint)
        else:
            rows.append(row)
    if others:
        more = f" and {len(others) - 1:,} more" if others[1:] else ""
        notes.append(f"ignored because there is no time: line {others[0]}{more}")
    return rows


def _start(path: Path, times: Sequence[datetime]) -> datetime:
    first, last = min(times), max(times)
    if not MINUTE <= last - first <= _MOST_DAYS * 1440 * MINUTE:
        message = f"{path} lasts from {first:%Y-%m-%d %H:%M} to {last:%Y-%m-%d %H:%M} UTC"
        raise CommandError(message, hint=f"A load must last from a minute to {_MOST_DAYS} days.")
    return first.replace(second=0, microsecond=0)


def _column(path: Path, table: _Table, name: str, metrics: Sequence[str], notes: list[str]) -> int:
    titles = {
        at: title
        for at, title in enumerate(table.header.cells)
        if title and at != table.time_column
    }
    found = [at for at, title in titles.items() if title == name]
    found = found or [at for at, title in titles.items() if _key(title) == _key(name)]
    if not found and len(metrics) == len(titles) == 1:
        found = list(titles)
        notes.append(f"the column `{titles[found[0]]}` is read as the metric `{name}`")
    if len(found) == 1:
        return found[0]
    raise CommandError(
        f"{path}, line {table.header.line}: there is {'more than one' if found else 'no'} column `{name}`",
        hint=f"Each metric of the spec needs one column with its total for the fleet. The file has: {', '.join(list(titles.values())[:20])}",
    )


def _by_minute(
    rows: Sequence[_Row],
    times: Sequence[datetime],
    values: Sequence[float | None],
    start: datetime,
    time_column: int,
) -> dict[int, float]:
    """Return the average of each minute that has values, in order."""
    first: dict[datetime, tuple[int, float]] = {}
    for row, time, value in zip(rows, times, values, strict=True):
        if value is not None and first.setdefault(time, (row.line, value))[1] != value:
            why = f"is also the time of line {first[time][0]}, which has another value"
            hint = "Write one row for each time, with the total of all VMs."
            raise CellError(row.cell(time_column), why, hint)
    minutes = defaultdict(list)
    for time, (_, value) in sorted(first.items()):
        minutes[(time - start) // MINUTE].append(value)
    return {minute: sum(one / len(found) for one in found) for minute, found in minutes.items()}


def _gaps(name: str, known: dict[int, float], empty: int) -> Iterator[str]:
    longest = max((later - earlier for earlier, later in pairwise(known)), default=1)
    if empty:
        yield f"`{name}` has no value in {empty:,} of the rows"
    if longest > 1:
        yield f"`{name}` has values up to {longest:,} minutes apart; the minutes between are interpolated"


def _interpolated(known: dict[int, float], last: int) -> list[float]:
    values = [known[min(known)]] * (min(known) + 1)
    for (start, first), (end, second) in pairwise(known.items()):
        values += (
            first + (second - first) * ((step + 1) / (end - start)) for step in range(end - start)
        )
    return values + values[-1:] * (last + 1 - len(values))
