"""The command ``top``: all fleets, what is wrong with them, and the latest events.

It never ends because of a temporary error, such as a restart of the daemon, and says how old its data is meanwhile.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import click

from controller.cli.handlers.daemon_client import Server, objects
from controller.cli.handlers.fetch_items import fetch_items
from controller.cli.handlers.watch_fleets import (
    AZURE_INTERVAL_SECONDS,
    INTERVAL_SECONDS,
    DataPrinter,
    heading,
)
from controller.cli.output.columns import print_columns
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.screen import legible
from controller.engine.system.clock import WallClock
from controller.formats.views.tables import name_of, table
lazy from controller.cli.output.live_view import live_table  # rich is slow to import

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from controller.cli.handlers.fetch_items import ViewRequest, ViewResult
    from controller.cli.output.printer import Printer
    from controller.cli.output.screen import Screen
    from controller.formats.views.tables import Item

MAX_EVENTS = 5
_PROBLEMS = (("Stalled", "True"), ("NeedsAttention", "True"))
_OTHERS = (("Frozen", "True"), ("Reconciling", "True"), ("Ready", "False"), ("Ready", "Unknown"))


@dataclass(frozen=True, slots=True)
class Sample:
    """The last known state. ``error`` says why it could not be renewed; ``notices`` are about the daemon as a whole."""

    fleets: ViewResult | None = None
    events: tuple[Item, ...] = ()
    notices: tuple[str, ...] = ()
    error: str = ""


def top(request: ViewRequest, printer: Printer, interval: float | None) -> int:
    """Show the fleets until the command is interrupted or the reader closes the pipe."""
    at_azure = request.server is None and request.source.provider == "azure"
    seconds = interval or (AZURE_INTERVAL_SECONDS if at_azure else INTERVAL_SECONDS)
    found = samples(request, printer, lambda: WallClock().wait(seconds))
    try:
        if printer.out.live:
            _redraw(found, printer.out)
        else:
            for line in changes(found):
                printer.line(line)
    except KeyboardInterrupt:
        raise click.exceptions.Exit(Exit.INTERRUPTED) from None
    return Exit.DONE


def _redraw(found: Iterator[Sample], screen: Screen) -> None:
    first = next(found)
    with live_table(screen) as draw:
        draw(frame(first, screen))
        for sample in found:
            draw(frame(sample, screen))


def samples(request: ViewRequest, printer: Printer, wait: Callable[[], None]) -> Iterator[Sample]:
    """Yield the state again and again. Raises ``CommandError`` if the first attempt shows a mistake in the command."""
    sample = Sample()
    while True:
        try:
            sample = _fetch(request, printer)
        except CommandError as error:
            if sample == Sample() and error.code not in {Exit.UNREACHABLE, Exit.THROTTLED}:
                raise
            # A daemon keeps the file of the simulated region for as long as it runs.
            is_file = request.server is None and request.source.provider == "simulated"
            hint = "; for a daemon, add --server" * (is_file and error.code is Exit.THROTTLED)
            sample = replace(sample, error=error.message + hint)
        yield sample
        printer = DataPrinter()
        wait()


def _fetch(request: ViewRequest, printer: Printer) -> Sample:
    fleets = fetch_items(request, printer)
    if request.server is None:
        return Sample(fleets)
    server, names = Server(request.server), {name_of(one) for one in fleets.items}
    events = [
        one for one in objects(server.listing("events")["items"]) if one.get("fleet") in names
    ]
    daemon = server.document("/api/v1/daemon")
    trouble = daemon.get("trouble")
    notices = (
        [f"All changes are stopped: {one}" for one in trouble] if isinstance(trouble, list) else []
    )
    notices += ["The daemon runs with --dry-run."] * bool(daemon.get("dryRun"))
    notices += ["The daemon uses a simulated region."] * (daemon.get("provider") == "simulated")
    latest = sorted(events, key=lambda one: str(one.get("at")), reverse=True)[:MAX_EVENTS]
    return Sample(fleets, tuple(latest), (*fleets.gaps, *notices))


def frame(sample: Sample, screen: Screen) -> list[str]:
    """Return the lines of the screen, the most important first: those at the end may not fit."""
    fleets = sample.fleets
    lines = [heading("fleets", fleets)] if fleets else []
    known = f"; this is the state of {fleets.now:%H:%M:%S} UTC" if fleets else ""
    warning = [f"NOT UP TO DATE: {sample.error}; retrying{known}"] if sample.error else []
    for notice in (*warning, *sample.notices):
        lines += screen.wrap(notice, "  ", first="").splitlines()
    if fleets is None or not fleets.items:
        return lines
    items = sorted(fleets.items, key=lambda one: (_rank(one), name_of(one)))
    lines += ["", *print_columns(table("fleets", items, fleets.now), width=screen.table_width)]
    causes = [f"{name_of(one)}: {cause}" for one in items if (cause := _cause(one))]
    lines += [""] * bool(causes)
    for cause in causes:
        lines += screen.wrap(cause, "    ", first="").splitlines()
    if sample.events:
        rows = table("events", sample.events, fleets.now)
        lines += [
            "",
            *print_columns(rows, width=screen.table_width, fold=True, invocation=screen.invocation),
        ]
    return lines


def changes(found: Iterable[Sample]) -> Iterator[str]:
    """Yield a line for each fleet, and then one whenever a fleet or the connection changes."""
    before, known = Sample(), dict[str, str]()
    for sample in found:
        time = f"{(sample.fleets.now if sample.fleets and not sample.error else WallClock().now):%H:%M:%S}"
        if sample.error != before.error:
            words = f"{sample.error}; retrying" if sample.error else "up to date again"
            yield legible(f"{time}  {words}")
        yield from (
            legible(f"{time}  {one}") for one in sample.notices if one not in before.notices
        )
        states = _states(sample)
        for name, state in {**dict.fromkeys(known, "Gone"), **states}.items():
            if state != known.get(name):
                yield legible(f"{time}  {name}  {state}")
        before, known = sample, dict(states)


def _states(sample: Sample) -> Mapping[str, str]:
    def state(item: Item) -> str:
        ready, desired = (item.get(name) for name in ("ready", "desired"))
        count = "" if ready is None or desired is None else f"{ready}/{desired} ready"
        return "  ".join(filter(None, (str(item.get("status")), count, _cause(item))))

    return {name_of(one): state(one) for one in sample.fleets.items} if sample.fleets else {}


def _message(item: Item, wanted: Iterable[tuple[str, str]]) -> str:
    conditions = {
        (one.get("type"), one.get("status")): one for one in objects(item.get("conditions"))
    }
    found = next((conditions[key] for key in wanted if key in conditions), None)
    return " ".join(str(found.get("message") or found.get("reason")).split()) if found else ""


def _cause(item: Item) -> str:
    return _message(item, (*_PROBLEMS, *_OTHERS))


def _rank(item: Item) -> int:
    if _message(item, _PROBLEMS) or item.get("status") == "Frozen":
        return 0
    return 2 if item.get("status") == "Ready" else 1
