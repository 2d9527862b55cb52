"""Times and numbers in a column of a CSV file. The whole column decides what an ambiguous cell means."""

from __future__ import annotations

import math
import re
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import tzinfo

_WRITE_TIME = "Write times like 2026-01-05T09:00:00Z, or as seconds since 1970."
_WRITE_NUMBER = "Write numbers like 1190.5, without a unit and without a separator of thousands."
_NO_VALUE = frozenset({"", "-", "nan", "null", "none", "na", "n/a", "#n/a", "undefined"})
_TIME = re.compile(
    r"(\d{1,4})([-/.])(\d{1,2})\2(\d{1,4})"
    r"(?:,?[t ] *(\d{1,2})(:\d\d(?::\d\d(?:[.,]\d+)?)?) ?([ap]m)? ?(z|utc|gmt|[+-]\d\d(?::?\d\d)?)?)?",
    re.ASCII,
)
_COUNTED = re.compile(r"\d+(?:[.,]\d+)?", re.ASCII)
_SPREADSHEET_EPOCH = datetime.fromisoformat("1899-12-30")
_AMBIGUOUS = re.compile(r"[1-9]\d{0,2}[.,]\d{3}", re.ASCII)
_NUMBER = {
    point: re.compile(
        rf"[+-]?(?:\d*|\d{{1,3}}(?:[{group}' ]\d{{3}})+)(?:[{point}]\d*)?(?:e[+-]?\d+)?", re.ASCII
    )
    for point, group in (".,", ",.")
}
_YEARS = range(1990, 2200)


class Cell(NamedTuple):
    """The text of a cell in lower case, and its line in the file."""

    line: int
    text: str


class CellError(ValueError):
    """A cell cannot be read. ``hint`` says what to do."""

    def __init__(self, cell: Cell, why: str, hint: str) -> None:
        shown = cell.text if len(cell.text) <= 40 else f"{cell.text[:39]}…"
        super().__init__(f"`{shown}` {why}")
        self.line, self.hint = cell.line, hint


def read_times(cells: Sequence[Cell], zone: tzinfo) -> tuple[list[datetime], bool]:
    """Return the times in UTC, and whether some had no offset and were read in ``zone``. Raises ``CellError``."""
    is_day_first = _is_day_first(cells)
    times, seen = [], set[datetime]()
    for cell in cells:
        try:
            time = _time(cell.text, is_day_first=is_day_first)
        except ValueError, OverflowError, OSError:
            raise CellError(cell, "is not a date with a time", _WRITE_TIME) from None
        if time.tzinfo is None:
            # When the clock is set back, the same times follow a second time.
            is_again = time in seen
            seen.add(time)
            time = time.replace(tzinfo=zone, fold=int(is_again))
        times.append(time.astimezone(UTC))
    return times, bool(seen)


def _is_day_first(cells: Sequence[Cell]) -> bool:
    dates = [(cell, found) for cell in cells if (found := _TIME.fullmatch(cell.text))]
    dates = [(cell, found) for cell, found in dates if len(found[1]) <= 2]
    if not dates or dates[0][1][2] == "." or any(int(found[1]) > 12 for _, found in dates):
        return True
    if any(int(found[3]) > 12 for _, found in dates):
        return False
    for cell, found in dates:
        if int(found[1]) != int(found[3]):
            raise CellError(cell, "does not say which number is the month", _WRITE_TIME)
    return True


def _time(text: str, *, is_day_first: bool) -> datetime:
    if _COUNTED.fullmatch(text):
        time = _counted_time(float(text.replace(",", ".")))
    elif found := _TIME.fullmatch(text):
        time = _written_time(found, is_day_first=is_day_first)
    else:
        time = datetime.fromisoformat(text.upper())
    if time.year not in _YEARS:
        raise ValueError(text)
    return time


def _counted_time(number: float) -> datetime:
    """Read days since 1900, as spreadsheets count, or seconds, milliseconds or smaller units since 1970."""
    if number < 100_000:
        return _SPREADSHEET_EPOCH + timedelta(seconds=round(number * 86_400))
    unit = next((one for one in (1, 1e3, 1e6) if number < one * 1e10), 1e9)
    return datetime.fromtimestamp(number / unit, UTC)


def _written_time(found: re.Match[str], *, is_day_first: bool) -> datetime:
    first, _, second, third, hours, rest, half, offset = found.groups("")
    year, month, day = first, second, third
    if len(first) <= 2:
        year = third if len(third) > 2 else f"20{third}"
        day, month = (first, second) if is_day_first else (second, first)
    hour = int(hours or 0)
    if half:
        hour = hour % 12 + (12 if half == "pm" else 0)
    offset = "Z" if offset.isalpha() else offset
    return datetime.fromisoformat(f"{year}-{month:0>2}-{day:0>2}T{hour:02}{rest or ':00'}{offset}")


def read_numbers(cells: Sequence[Cell], delimiter: str) -> list[float | None]:
    """Return the numbers; None for a cell without a value. Raises ``CellError``."""
    texts = [" ".join(cell.text.removesuffix("%").split()) for cell in cells]
    point = _decimal_point(
        [Cell(cell.line, text) for cell, text in zip(cells, texts, strict=True)], delimiter
    )
    return [
        None if text in _NO_VALUE else _number(cell, text, point)
        for cell, text in zip(cells, texts, strict=True)
    ]


def _decimal_point(cells: Sequence[Cell], delimiter: str) -> str:
    for cell in cells:
        fitting = [point for point, form in _NUMBER.items() if form.fullmatch(cell.text)]
        if len(fitting) == 1:
            return fitting[0]
    for cell in cells:
        # Where the comma is the decimal sign, spreadsheets separate cells by semicolons.
        if _AMBIGUOUS.fullmatch(cell.text) and ("," in cell.text or delimiter == ";"):
            raise CellError(cell, "can mean a fraction or thousands", _WRITE_NUMBER)
    return "."


def _number(cell: Cell, text: str, point: str) -> float:
    digits = re.sub(rf"[^\de+\-{point}]", "", text).replace(",", ".")
    try:
        number = float(digits) if _NUMBER[point].fullmatch(text) else math.nan
    except ValueError:
        number = math.nan
    if not math.isfinite(number):
        raise CellError(cell, "is not a number", _WRITE_NUMBER)
    if number < 0:
        raise CellError(cell, "is negative", "Correct the value, or leave the cell empty.")
    return number
