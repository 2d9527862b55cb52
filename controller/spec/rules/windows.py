"""Rules for maintenance windows: each is either weekly or between two dates."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.error_codes import Code
from controller.spec.model.windows import END_OF_DAY, is_date, local_time
from controller.spec.rules.view import SPEC, Finding

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.windows import Window
    from controller.spec.yaml.nodes import Path


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield at most one finding for each window."""
    windows = document.spec.update.windows if document.spec.update else None
    if windows is None:
        return
    for name, entries in (("allow", windows.allow or ()), ("deny", windows.deny)):
        for index, window in enumerate(entries):
            path = (*SPEC, "update", "windows", name, index)
            if fault := _fault(window):
                below, message, remedy = fault
                yield Finding(Code.WINDOW, (*path, *below), message, remedy, also=(path,))


def _fault(window: Window) -> tuple[Path, str, str] | None:
    """Return the field that is wrong, why, and what to do."""
    start, end = window.start, window.until
    if start is None and end is None:
        remedy = "add `days`, or `from` and `until`"
        return None if window.days else ((), "the window has neither days nor times", remedy)
    if start is None or end is None:
        given, missing = ("until", "from") if start is None else ("from", "until")
        return (given,), f"the window has `{given}`, but no `{missing}`", f"add `{missing}`"
    if is_date(start) != is_date(end):
        message = "only one of `from` and `until` has a date"
        return ("until",), message, "write two times, or two dates"
    if is_date(start):
        return _fault_of_dates(window, start, end)
    if start == END_OF_DAY:
        return ("from",), "a window cannot start at 24:00", 'write `"00:00"` and the next day'
    return None


def _fault_of_dates(window: Window, start: str, end: str) -> tuple[Path, str, str] | None:
    if window.days:
        remedy = "remove `days`, or write times of day in `from` and `until`"
        return ("days",), "`days` cannot be combined with dates", remedy
    if local_time(end, is_end=True) <= local_time(start, is_end=False):
        return ("until",), f"`{end}` is not after `{start}`", "check the year, or swap the dates"
    return None
