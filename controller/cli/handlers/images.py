"""Prints the images that fleets need, one row for each image and fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.handlers.observe_fleets import observe_prepared, prepare, print_errors
from controller.cli.handlers.open_provider import open_provider
from controller.cli.output.columns import print_columns
from controller.cli.output.exit_codes import Exit
from controller.engine.observe.image_inventory import read_inventory

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from controller.engine.observe.image_inventory import ListedImage
    from providers.base import Json

_HEAD = ("IMAGE", "FLEET", "NEEDED FOR", "VMS", "STATUS")


def list_images(paths: Sequence[str], source: ProviderOptions, printer: Printer) -> int:
    """Print the list, and return the exit code."""
    prepared = prepare(paths, source, printer)
    with open_provider(source, read_only=True) as composition:
        result, reports = composition.run(observe_prepared(prepared, composition))
        seen = [
            (one.observed_fleet.fleet, one.observed_fleet.observed) for one in result.fleet_views
        ]
        reading = read_inventory(seen, composition.provider, composition.services.lookups)
        found, gaps = composition.run(reading)
    print_errors(reports, printer)
    gaps += [f"{one.name} was not observed" for one in result.unseen]
    is_complete = not (gaps or prepared.faulty)
    if printer.output != "text":
        printer.document({"complete": is_complete, "items": [_entry(one) for one in found]})
    elif found:
        rows = [_HEAD, *map(_row, found)]
        printer.data("\n".join(print_columns(rows, width=printer.out.table_width)))
    else:
        printer.message("no images found")
    for gap in gaps:
        printer.message(f"evenkeel: the list is incomplete: {gap}")
    return Exit.DONE if is_complete else result.code or Exit.ERROR


def _status(one: ListedImage) -> str:
    return {True: "Available", False: "Missing", None: "Unknown"}[one.facts.exists]


def _row(one: ListedImage) -> tuple[str, ...]:
    dates = {"deprecation": one.facts.deprecated_on, "end of life": one.facts.end_of_life}
    status = ", ".join((_status(one), *(f"{name} {day}" for name, day in dates.items() if day)))
    return one.name, one.fleet, ",".join(one.purposes), str(one.instances), status


def _entry(one: ListedImage) -> dict[str, Json]:
    deprecation, end = one.facts.deprecated_on, one.facts.end_of_life
    return {
        "image": one.name,
        "fleet": one.fleet,
        "neededFor": [purpose.value for purpose in one.purposes],
        "instances": one.instances,
        "status": _status(one),
        "deprecationDate": deprecation.isoformat() if deprecation else None,
        "endOfLifeDate": end.isoformat() if end else None,
    }
