"""``get --watch``: observes repeatedly and shows changes.

On a terminal, the table is redrawn in place. Otherwise all items are printed once, and then a line for each item that is
new, has changed or no longer exists.
"""

from __future__ import annotations

import json
from collections import Counter
from dataclasses import fields
from typing import TYPE_CHECKING

import click

from controller.cli.handlers.fetch_items import ViewResult, fetch_items
from controller.cli.handlers.print_items import PrintOptions, in_order, lines_of, print_items
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.printer import Printer
from controller.engine.system.clock import WallClock
from controller.formats.redact import redact
from controller.formats.views.phrases import counted
lazy from controller.cli.output.live_view import live_table  # rich is slow to import

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from controller.cli.handlers.fetch_items import ViewRequest
    from controller.formats.views.tables import Item

INTERVAL_SECONDS, AZURE_INTERVAL_SECONDS = 2.0, 15.0
GONE = "Gone"
"""The state in the last line about an item that no longer exists."""

_STATE = {"fleets": "status", "instances": "state"}


class DataPrinter(Printer):
    """Prints only data. Messages were printed with the first observation and must not be repeated."""

    def message(self, text: str) -> None:
        """Drop the message."""


def watch_fleets(
    request: ViewRequest, printing: PrintOptions, printer: Printer, interval: float | None
) -> int:
    """Observe until the command is interrupted or the reader closes the pipe."""
    if not printing.is_table and printing.form.word != "json":
        raise click.UsageError("--watch supports tables and -o json")
    if interval is None:
        at_azure = request.server is None and request.source.provider == "azure"
        interval = AZURE_INTERVAL_SECONDS if at_azure else INTERVAL_SECONDS
    clock = WallClock()
    try:
        results = _observations(request, printer, lambda: clock.wait(interval))
        if printer.out.live and printing.is_table:
            _redraw(request.kind, results, printing, printer)
        else:
            _follow(request.kind, results, printing, printer)
    except KeyboardInterrupt:
        # Ctrl-C is the normal end of a watch, so nothing is reported.
        raise click.exceptions.Exit(Exit.INTERRUPTED) from None
    return Exit.DONE


def _observations(
    request: ViewRequest, printer: Printer, wait: Callable[[], None]
) -> Iterator[ViewResult]:
    """Yield one observation after the other. Errors after the first one are reported once and retried."""
    yield fetch_items(request, printer)
    quiet = DataPrinter(**{field.name: getattr(printer, field.name) for field in fields(Printer)})
    reported = ""
    while True:
        wait()
        try:
            result = fetch_items(request, quiet)
        except CommandError as error:
            if error.message != reported:
                printer.message(f"evenkeel: {error.message}; retrying")
            reported = error.message
            continue
        reported = ""
        yield result


def _redraw(
    kind: str, results: Iterator[ViewResult], printing: PrintOptions, printer: Printer
) -> None:
    with live_table(printer.out) as draw:
        for result in results:
            items = in_order(result.items, printing.sort_by)
            lines = lines_of(kind, items, result.now, printing, printer) if items else []
            gaps = (printer.out.wrap(one, "  ", first="") for one in result.gaps)
            draw([heading(kind, result), *"\n".join(gaps).splitlines(), "", *lines])


def heading(kind: str, result: ViewResult) -> str:
    """Return the line above a live table: the time, and the number of items in each state."""
    states = Counter(str(item.get(_STATE.get(kind, "type"))) for item in result.items)
    by_state = ", ".join(f"{count} {state}" for state, count in states.most_common())
    words = counted(len(result.items), kind.removesuffix("s"))
    return f"{result.now:%H:%M:%S} UTC   {words}{f': {by_state}' if by_state else ''}"


def _follow(
    kind: str, results: Iterator[ViewResult], printing: PrintOptions, printer: Printer
) -> None:
    first = next(results)
    known = _by_key(first)
    if printing.is_table:
        print_items(kind, first, printing, printer)
    else:
        _print_changes(kind, first, list(known.values()), printing, printer)
    headless = PrintOptions(printing.form, headers=False, sort_by=printing.sort_by)
    gaps = _report_gaps(first, [], printer)
    for result in results:
        gaps = _report_gaps(result, gaps, printer)
        # Nothing is known of the VMs and events of a missing fleet, so they are not gone.
        unknown = {key: item for key, item in known.items() if item.get("fleet") in result.missing}
        found = {**unknown, **_by_key(result)}
        changed = [item for key, item in found.items() if item != known.get(key)]
        changed += [_gone(kind, item) for key, item in known.items() if key not in found]
        if changed:
            _print_changes(kind, result, changed, headless, printer)
        known = found


def _report_gaps(result: ViewResult, reported: list[str], printer: Printer) -> list[str]:
    """Name the missing fleets, unless that was done for the previous observation."""
    for gap in result.gaps:
        if gap not in reported:
            printer.message(f"evenkeel: {gap}; retrying")
    return result.gaps


def _print_changes(
    kind: str, result: ViewResult, changed: list[Item], printing: PrintOptions, printer: Printer
) -> None:
    if printing.form.word == "json":
        for item in changed:
            printer.data(json.dumps(redact(item), ensure_ascii=False))
    else:
        printer.data("\n".join(lines_of(kind, changed, result.now, printing, printer)))


def _by_key(result: ViewResult) -> Mapping[str, Item]:
    return {_key(item): item for item in result.items}


def _key(item: Item) -> str:
    """Return what identifies an item across observations: fleet, name and scale set, or the text of an event."""
    if "message" in item and "object" in item:
        return json.dumps([item.get(name) for name in ("fleet", "object", "reason", "message")])
    return json.dumps([item.get("fleet"), item.get("name"), item.get("scaleSet")])


def _gone(kind: str, item: Item) -> Item:
    state = _STATE.get(kind)
    return item if state is None else {**item, state: GONE}
